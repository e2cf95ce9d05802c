"""Recognize URLs among paths. Only a results folder may be a URL, and no URL may become a local folder `s3:`."""

import os
import re
from collections.abc import Mapping

from bench._system.console import escape_text, log_message
from bench.errors import ConfigError

URL = re.compile(r"[a-z][a-z0-9+.:-]+://", re.IGNORECASE)

COLLAPSED_URL = re.compile(r"(s3a?|r2|gs|gcs|az|abfss?|adl|oss|hdfs|hf|https?|s?ftp|ssh|smb|file|memory):[/\\](?!/)")
"""The start of a URL after `pathlib` has merged its slashes. Other words before a colon may name real folders."""

PROMPT_ARGUMENTS = frozenset({"prompts", "score_prompt"})
INPUT_ARGUMENTS = PROMPT_ARGUMENTS | {
    *("file", "files", "imports", "manifest", "paths", "plugins", "profile", "reference", "report_folder", "table"),
    *("columns", "timing", "video"),
}
OUTPUT_ARGUMENTS = frozenset({"bundle", "json_path", "junit", "markdown"})
WEIGHTS_ARGUMENTS = frozenset({"flow_weights", "weights_dir"})
"""A command may finish without these weights, so a URL gets only a warning."""


def find_url(path: object) -> str:
    """Return the URL that a string or a `Path` stands for, or "" if it is local.

    Example:
        >>> find_url("s3:/bucket/run"), find_url("results/run")
        ('s3://bucket/run', '')
    """
    text = str(path)
    if match := COLLAPSED_URL.match(text):
        slashes = "///" if match[1] == "file" else "//"
        return f"{match[1]}:{slashes}{text[match.end() :].replace(os.sep, '/')}"
    return text if URL.match(text) else ""


def require_local_input(path: object) -> None:
    """Raise ConfigError for a URL, unless a local file has that name."""
    if (url := find_url(path)) and not os.path.lexists(str(path)):
        raise ConfigError(
            f"{escape_text(url)} is a URL, but this input must be local. Download it, and pass the local copy"
        )


def require_local_output(path: object) -> None:
    """Raise ConfigError for a URL."""
    if url := find_url(path):
        raise ConfigError(
            f"{escape_text(url)} is a URL, but this output must be local. Pass a local path, and upload it afterward"
        )


def check_local_arguments(arguments: Mapping[str, object]) -> None:
    """Raise ConfigError if a command or an API function gets a URL for one of the arguments that are named above."""
    for name, value in arguments.items():
        if name in PROMPT_ARGUMENTS and (isinstance(value, list | tuple) or " " in str(value)):
            continue  # The text of a prompt may start with a URL.
        if name == "prompts" and str(value).endswith("/run.json"):
            continue  # A results folder may be in object storage.
        for path in value if isinstance(value, list | tuple) else [value]:
            if name == "imports":
                require_local_input(str(path).partition("=")[2])  # MODEL=FILE
            if name in INPUT_ARGUMENTS:
                require_local_input(path)
            elif name in OUTPUT_ARGUMENTS:
                require_local_output(path)
            elif name in WEIGHTS_ARGUMENTS and (url := find_url(path)):
                log_message(f"warning: weights cannot be read from the URL {escape_text(url)}. Pass a local copy")
