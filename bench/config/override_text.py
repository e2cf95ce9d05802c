"""Parse the text after the equals sign of a `--set` option, while the type of its setting is not yet known."""

import ast
import json
import re
import tomllib
import warnings
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import date, time
from pathlib import Path

from bench.errors import ConfigError

_PYTHON_VALUE = re.compile(r"True|False|None|[+-]?(\d+\.|\.\d+)([eE][+-]?\d+)?|\(.*,.*\)|\[.*\]|\{.*\}", re.DOTALL)
"""Text that may be a value in Python's syntax. Without parentheses, "0,1" is text, as in CUDA_VISIBLE_DEVICES."""

_TOKEN = re.compile(r"""("(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[A-Za-z_][\w-]*)(\s*=)?""")
"""A string or a word, and the equals sign that makes it a key of a TOML table."""


@dataclass(frozen=True)
class Override:
    """A value that `--set` or the Python API has set.

    Attributes:
        value: The value, as far as it can be told without the setting's type.
        text: The text that the user typed, or None for a value from the Python API.
    """

    value: object
    text: str | None


def parse_text(text: str) -> object:
    """Return the value that some text has in TOML, or else in Python. Any other text is a string.

    Example:
        >>> [parse_text(text) for text in ("false", "False", ".5", "[true, None]", "'False'", "a cat")]
        [False, False, 0.5, [True, None], 'False', 'a cat']
    """
    if (value := parse_toml(text)) is not None:
        return value
    if not _PYTHON_VALUE.fullmatch(text):
        return text
    try:
        with warnings.catch_warnings(action="ignore"):  # Python warns about some text that is not meant as code.
            return to_plain_value(ast.literal_eval(_TOKEN.sub(_translate_token, text)), "")
    except ValueError, TypeError, SyntaxError, RecursionError, MemoryError, ConfigError:
        return text


def parse_toml(text: str) -> object:
    """Return the value that some text has in TOML, or None if it has none. A date or a time stays text."""
    try:
        value = tomllib.loads(f"value = {text}")["value"]
    except ValueError, RecursionError:
        return None
    return text if isinstance(value, date | time) else value


def _translate_token(match: re.Match[str]) -> str:
    """Translate TOML's keys and booleans to Python, so that a value may mix both, as `{ tiled = False }` does."""
    token, equals = match.groups()
    if equals:
        return f"{token}:" if token[0] in "\"'" else f"{token!r}:"
    return {"true": "True", "false": "False", "null": "None"}.get(token, token)


def to_plain_value(value: object, key: str) -> object:
    """Return a deep copy of a value that uses only the types of JSON."""
    if isinstance(value, Mapping):
        return {str(name): to_plain_value(item, key) for name, item in value.items()}
    if isinstance(value, list | tuple):
        return [to_plain_value(item, key) for item in value]
    if isinstance(value, Path):
        return str(value)
    if value is None or isinstance(value, str | int | float):
        return json.loads(json.dumps(value))  # Drops subclasses such as enums and numpy.float64.
    raise ConfigError(f"{key}: a setting must be a string, number, boolean, list or dictionary, got {value!r}")
