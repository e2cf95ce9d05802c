"""Keep secrets out of logs, error messages and records.

Example:
    >>> secrets = find_secrets({"HF_TOKEN": "hf_0123456", "HOME": "/home/ada"})
    >>> redact("401 for hf_0123456 in /home/ada", secrets)
    '401 for $HF_TOKEN in /home/ada'
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from itertools import pairwise

MIN_SECRET_LENGTH = 6
"""Shorter values are not redacted, because they would also match ordinary text."""

SECRET_VARIABLE = re.compile(r"(key|token|pass|passwd|passphrase|credentials?|auth)$|password|secret", re.IGNORECASE)

SECRET_OPTION = re.compile(
    r"-*((\w+[-_.])*(api|access|auth|hf|hub|licen[cs]e|private|wandb)[-_.]?)?(key|token)|[\w.-]*(password|secret)[\w-]*",
    re.IGNORECASE,
)
"""Matches --api-key and --token, but not --tokenizer or --checkpoint-key, which a user needs to repeat a call."""

URL_PASSWORD = re.compile(r"(://[^/\s:@]*:)[^/\s@]+@")


def find_secrets(environment: Mapping[str, str], argv: Sequence[str] = ()) -> dict[str, str]:
    """Return the values of the variables and options whose names suggest a secret, by name.

    Example:
        >>> find_secrets({}, ["run", "--api-key", "sk-0123", "--hf_token=hf_4567", "--ckpt_key", "generator"])
        {'API_KEY': 'sk-0123', 'HF_TOKEN': 'hf_4567'}
    """
    secrets = {name: value for name, value in environment.items() if SECRET_VARIABLE.search(name)}
    for word, following in pairwise([*argv, ""]):
        name, has_value, value = word.partition("=")
        is_option = word.startswith("-") and not following.startswith("-")
        if SECRET_OPTION.fullmatch(name) and (has_value or is_option):
            variable = re.sub(r"\W", "_", name.lstrip("-")).upper()
            while variable in secrets:
                variable += "_"
            secrets[variable] = value if has_value else following
    return secrets


def redact(text: str, secrets: Mapping[str, str]) -> str:
    """Replace each secret with `$NAME`, and hide the passwords in URLs. Secrets are matched line by line."""
    parts = [(line, name) for name, value in secrets.items() for line in value.splitlines()]
    for part, name in sorted(parts, key=lambda item: -len(item[0])):
        if len(part) >= MIN_SECRET_LENGTH:
            text = text.replace(part, f"${name}")
    return URL_PASSWORD.sub(r"\1***@", text)
