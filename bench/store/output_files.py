"""The rule for a file that an option such as `--json` names: it replaces only an earlier output of that option.

An output is recognized by its content, so a CI job can restore it from a cache and write it again.
"""

import json
import re
import zipfile
import zlib
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from tempfile import TemporaryFile

from bench.errors import ConfigError, ConflictError
from bench.store.bundles import BUNDLE_FORMAT, LISTING_FILE
from bench.store.own_files import find_free_path
from generators.paths import exists, is_dir, is_file

MARKDOWN_PATTERN = (
    r"### .+ against .+\n\n(.+\n\n){1,3}"  # The title and the verdict.
    r"\| metric \| old \| new \|.*\n(\|.*\n)+(\n[^#\n].*\n)?"  # The table and its legend.
    r"(\n|- .*\n|</?details>.*\n)*"  # The notes.
)
"""The whole text of `compare --markdown`. A document that only quotes a comparison does not match."""

JUNIT_PATTERN = r'(?s)<\?xml[^>]*>\n<testsuite name="[^"]* against (?!.*<testcase (?!classname="bench\.compare")).*'
"""The text of `compare --junit`. A file that also has the test cases of another program does not match."""


@dataclass(frozen=True)
class OutputKind:
    """The files that one option writes.

    Attributes:
        extension: The required file extension. It prevents `--json *.mp4` from overwriting a video.
        recognize: Returns whether a file is of this kind. It raises a parser's error for a file in another format.
    """

    command: str
    option: str
    extension: str
    recognize: Callable[[Path], bool]


def _is_empty(path: Path) -> bool:
    """Return whether a file has at most a line break, as after `echo > FILE`."""
    return path.stat().st_size <= len(b"\r\n") and not path.read_bytes().strip()


def _has_fields(names: set[str], path: Path) -> bool:
    content = json.loads(path.read_bytes())
    return isinstance(content, dict) and names <= content.keys()


def _is_scores_json(path: Path) -> bool:
    """Return whether a file has videos and their summaries, under either name that `score --json` has used."""
    return any(_has_fields({summaries, "videos"}, path) for summaries in ("rows", "groups"))


def _has_text(pattern: str, path: Path) -> bool:
    return re.fullmatch(pattern, path.read_text(encoding="utf-8")) is not None


def _is_bundle(path: Path) -> bool:
    """Return whether a ZIP file is a bundle to which nobody has added a file."""
    with zipfile.ZipFile(path) as archive:
        names = set(archive.namelist())
        match json.loads(archive.read(LISTING_FILE)) if LISTING_FILE in names else None:
            case {"format": found, "files": dict(files)}:
                return found == BUNDLE_FORMAT and names <= {LISTING_FILE, *files}
    return False


SCORES_JSON = OutputKind("score", "--json", ".json", _is_scores_json)
COMPARISON_JSON = OutputKind("compare", "--json", ".json", partial(_has_fields, {"old", "new", "pairs", "passed"}))
COMPARISON_JUNIT = OutputKind("compare", "--junit", ".xml", partial(_has_text, JUNIT_PATTERN))
COMPARISON_MARKDOWN = OutputKind("compare", "--markdown", ".md", partial(_has_text, MARKDOWN_PATTERN))
BUNDLE = OutputKind("report", "--bundle", ".zip", _is_bundle)


def check_output(path: Path, kind: OutputKind, *, made: Path = Path(), inputs: Iterable[str] = ()) -> None:
    """Raise ConfigError unless a command can write an output file without destroying anything. Nothing is written.

    Args:
        path: The output file. It must be new, empty, or an earlier output of this kind.
        kind: What the command writes.
        made: A folder that the command will create, and that therefore need not exist yet.
        inputs: The arguments that may name a file that the command reads.
    """
    where = f"{kind.option} {path}"
    parent = path.absolute().parent
    while not exists(parent) and parent in (made.absolute(), *made.absolute().parents):
        parent = parent.parent
    try:
        if is_dir(path):
            raise ConfigError(f"{where}: this is a folder; specify a file")
        if path.suffix != kind.extension:
            raise ConfigError(f"{where}: the file name must end in {kind.extension}")
        if exists(path) and not is_file(path):
            raise ConfigError(f"{where}: this is a pipe or a device; specify a regular file")
        TemporaryFile(dir=parent).close()
        conflict = _find_conflict(path, kind, made, inputs)
    except OSError as cause:
        raise ConfigError(f"{where}: cannot write this file ({cause.strerror}); choose a writable folder") from cause
    if conflict:
        raise ConflictError(f"{where}: {conflict}", {"To write another file": {kind.option: str(find_free_path(path))}})


def _find_conflict(path: Path, kind: OutputKind, made: Path, inputs: Iterable[str]) -> str:
    """Return why a file must not be replaced, or ""."""
    if kind is SCORES_JSON and path.resolve() == (made / "run.json").resolve():
        return "the results folder needs this name for its own file"
    if not exists(path):
        return ""
    if any(path.resolve() == Path(argument).resolve() for argument in inputs):
        return "this command reads the file, and would overwrite it"
    try:
        is_replaceable = _is_empty(path) or kind.recognize(path)
    except ValueError, zipfile.BadZipFile, zlib.error:
        is_replaceable = False
    return "" if is_replaceable else f"this file exists, and is not an output of `{kind.command} {kind.option}`"
