"""The one rule for what is a secret. Logs, records, run.json and reports all follow it.

Example:
    >>> secrets = find_secrets({"argv": ["infer", "--api-key", "sk-0123", "--ckpt-key", "generator"]})
    >>> redact("401 for sk-0123 while loading generator", secrets)
    '401 for $API_KEY while loading generator'
"""

import hashlib
import json
import os
import re
from collections.abc import Callable, Mapping
from functools import lru_cache
from itertools import pairwise
from typing import Any
from urllib.parse import quote, quote_plus

Secrets = dict[str, str]
"""Maps each secret to the name of its variable, option or setting."""

ENVIRONMENT = "env"
"""The name of the settings tables whose values are never stored."""

NOT_STORED = "not stored"
"""The text that is stored in place of such a value."""

MIN_SECRET_LENGTH = 6
"""Shorter values are not redacted, because they would also match ordinary text."""

SECRET_NAME = re.compile(
    r"(?i)api[-_]?key|passw(or)?d|passphrase|secret(?![a-z])|authorization$|^-*token$"
    r"|(api|access|auth|bearer|hf|hub|licen[cs]e|private|wandb)[-_.]?(key|token)$"
)
AMBIGUOUS_NAME = re.compile(r"(?i)(key|token|pass|auth|bearer|cookie)(_?\d)?$|(credentials?|secrets|keys)(\.\w+)?$")
"""Matches `fal_key`, but also `eos_token`. Outside the environment, the value must therefore look like a key too."""

NAME_PARTS = ("key", "token", "pass", "secret", "auth", "bearer", "cookie", "credential")
"""Every secret or ambiguous name contains one of these. Looking for them is much faster than a regular expression."""

NAME_END = r"""[\w-]{,200}+[ "'=:]++[\w+/.~%-]{9}"""
"""Follows such a part in an `ASSIGNMENT`. It rules out ordinary output such as `512 tokens/s`."""

PUBLIC_NAME = re.compile(r"(?i)[-_](file|path|dir|env|name)$|(cache|ckpt|checkpoint|dict)[-_]?key$")

KEY_SHAPE = re.compile(
    r"(?i)(?![/.])(?=[\w+/=.:~%-]{10,}$)"  # At least ten characters that are no path, with one of these:
    r"(sk-"  # a common prefix of keys,
    r"|.*([a-z]{32}|(?=[a-z]{16})(?-i:[A-Z]*([a-z]+[A-Z]+){4}))"  # more letters or changes of case than a name has,
    r"|.*(?=[a-z]*\d)[a-z\d]{12}"  # a long run of letters and digits,
    r"|(?!.*_).*(\d[a-z]*){4}).*"  # or a run with four digits, unless it is a name such as `pool3_2048`.
)

ASSIGNMENT = re.compile(
    r"""(?<![\w-])(--[\w-]++|Bearer|[\w-]++(?=["']? ?[=:]))[ "'=:]++"""  # The name and its separator.
    r"(?=([\w+/.~%-]{9,}(?::[\w-]+)?\w=*))"  # The value, which may hold the next name.
)
"""A name and its value inside a text, such as a URL, a header, a shell command or a configuration file."""

PREFIXED_KEY = re.compile(
    r"(?:(?<![A-Za-z])|(?<=\\[nt]|\dm)|(?<=%\w\w))"  # The start of a word, also after an escape sequence.
    r"((?:hf|gh[opsur]|r8)_(?![a-f\d]{32}(?![A-Za-z\d]))[A-Za-z\d]{30,}"  # Hugging Face, GitHub, Replicate; no MD5
    r"|sk-(?=[\w-]*[A-Z])(?=[\w-]*[A-Za-z\d]{16})[\w-]{40,}|sk-[A-Za-z\d]{32,}"  # OpenAI's format
    r"|(?:sk-(?:ant|or|proj)-|github_pat_|glpat-|wandb_v1_|xox[bp]-|AIza)[\w-]{20,}"
    r"|AKIA[A-Z\d]{16})"
)
"""A key with a well-known prefix, which is a secret under any name and in any text."""

KEY_PREFIX = re.compile(r"hf_|gh[opsur]_|r8_|sk-|github_pat_|glpat-|wandb_v1_|xox[bp]-|AIza|AKIA")
"""Finds the places where `PREFIXED_KEY` can match, which is much faster than trying all places."""

OPTION = re.compile(r"--?[A-Za-z][\w.-]*")
"""An option in a program's arguments, such as `--api-key`."""

URL_PASSWORD = re.compile(r"(://[^/\s:@]*:)([^/\s@]+)@")

HIDDEN = re.compile(r"<hidden-[0-9a-f]{4}>")
"""Replaces a secret in stored settings. Its 16 bits of a hash tell different values apart."""

REFERENCE = re.compile(rf"\$[A-Z_]+|\$?\{{[\w:.]+\}}|{HIDDEN.pattern}|{NOT_STORED}")
"""A text that only stands for a value."""


def find_secrets(settings: object = None, environment: Mapping[str, str] = os.environ) -> Secrets:
    """Return the secrets in the environment and in nested settings, which may include a program's arguments."""
    secrets: dict[str, str] = {}
    for name, value in environment.items():
        secrets |= _find_in_setting(name, value, is_variable=True)
    map_texts(settings, lambda name, text: secrets.update(_find_in_setting(name, text)))
    return secrets


def find_env_values(settings: object) -> Secrets:
    """Return all values of `env` tables. They are secrets only in the output of the program that gets them."""
    values: Secrets = {}
    map_texts(settings, lambda name, text: values.update({text: name} if _is_in_env_table(name) else {}))
    return {text: name for text, name in values.items() if not REFERENCE.fullmatch(text)}


def redact(text: str, secrets: Secrets) -> str:
    """Replace each secret with `$NAME`, also in its escaped forms, and those that the text itself names as secrets."""
    text = URL_PASSWORD.sub(r"\1***@", text)
    replacements: dict[str, str] = {}
    for secret, name in {**_find_in_text(text), **secrets}.items():
        variable = "$" + name.rpartition(".")[2].lstrip("-").replace("-", "_").upper()
        for line in map(str.strip, secret.splitlines()):  # Output is redacted line by line.
            if len(line) >= MIN_SECRET_LENGTH:
                encoded = line.encode(errors="replace")
                spellings = (line, repr(line)[1:-1], json.dumps(line)[1:-1], quote(encoded), quote_plus(encoded))
                replacements |= dict.fromkeys(spellings, variable)
    for spelling in sorted(replacements, key=len, reverse=True):
        text = text.replace(spelling, replacements[spelling])
    return text


def redact_settings(settings: Any) -> Any:
    """Return nested settings as they may be stored. Apart from `env`, equal results mean equal settings.

    Only a secret that looks like a key is also hidden in other settings. A password may be a word in a path.
    """
    public = map_texts(settings, lambda name, text: NOT_STORED if _is_in_env_table(name) else text)
    keys = list(filter(KEY_SHAPE.fullmatch, find_secrets(public)))

    def hide(name: str, text: str) -> str:
        for secret in sorted([*keys, *_find_in_setting(name, text)], key=len, reverse=True):
            text = text.replace(secret, _format_placeholder(secret))
        return text

    return map_texts(public, hide)


def restore_hidden(settings: Any, known: object) -> Any:
    """Replace each placeholder whose value occurs in `known`, as a whole string or as a long word in one."""
    if not has_hidden(settings):
        return settings
    candidates: set[str] = set()
    map_texts(known, lambda _, text: candidates.update([text, *re.findall(r"[\w+/.~%-]{10,}", text)]))
    values = {_format_placeholder(text): text for text in sorted(candidates)}
    return map_texts(settings, lambda _, text: HIDDEN.sub(lambda match: values.get(match[0], match[0]), text))


def has_hidden(settings: object) -> bool:
    """Return whether nested settings contain a placeholder."""
    return bool(HIDDEN.search(repr(settings)))


def are_equal_as_stored(first: object, second: object) -> bool:
    """Return whether two tables of settings are equal. A placeholder equals the value that it hides."""
    stored = [redact_settings(first), redact_settings(second)]
    first, second = restore_hidden(stored, known=stored)
    return bool(first == second)


def map_texts(value: Any, convert: Callable[[str, str], object], name: str = "") -> Any:
    """Apply `convert(dotted name, text)` to each string in a JSON value. In a list, an option names the next item."""
    if isinstance(value, str):
        return convert(name, value)
    if isinstance(value, (int, float)):  # the most common case, for which the checks below are slow
        return value
    if isinstance(value, Mapping):
        return {key: map_texts(item, convert, f"{name}.{key}") for key, item in value.items()}
    if not isinstance(value, list | tuple):
        return value
    items = []
    for previous, item in pairwise(["", *value]):
        follows_option = isinstance(previous, str) and OPTION.fullmatch(previous) and not str(item).startswith("--")
        items.append(map_texts(item, convert, previous if follows_option else name))
    return tuple(items) if isinstance(value, tuple) else items


def _format_placeholder(secret: str) -> str:
    digest = hashlib.sha256(secret.encode(errors="replace")).hexdigest()
    return f"<hidden-{digest[:4]}>"


def _is_in_env_table(name: str) -> bool:
    return ENVIRONMENT in name.split(".")[:-1]


def _is_secret(name: str, value: str, *, is_variable: bool = False) -> bool:
    is_word_token = re.search(r"(^|\.)-*token$", name) and re.fullmatch(r"[a-z]{,12}|<.*>", value)  # Of a vocabulary.
    if PUBLIC_NAME.search(name) or is_word_token:
        return False
    if SECRET_NAME.search(name.rpartition(".")[2]):
        return True
    return bool(AMBIGUOUS_NAME.search(name) and (is_variable or KEY_SHAPE.fullmatch(value)))


@lru_cache(maxsize=4096)  # Each read of run.json examines the same variables and settings again.
def _find_in_setting(name: str, text: str, *, is_variable: bool = False) -> Mapping[str, str]:
    is_variable = is_variable or _is_in_env_table(name)
    found = _find_in_text(text) | {password: "password" for _, password in URL_PASSWORD.findall(text)}
    if _is_secret(name, text, is_variable=is_variable) or (is_variable and PREFIXED_KEY.fullmatch(text)):
        found[text] = name
    elif (argument := re.fullmatch(r"([\w.+-]+)=(\S+)", text)) and _is_secret(argument[1], argument[2]):
        found[argument[2]] = argument[1]
    return {key: found[key] for key in found if len(key) >= MIN_SECRET_LENGTH and not REFERENCE.fullmatch(key)}


def _find_in_text(text: str) -> dict[str, str]:
    """Return the keys with a known prefix or after their name. Source code such as `api_key=self.api_key` has none."""
    matches = (PREFIXED_KEY.match(text, prefix.start()) for prefix in KEY_PREFIX.finditer(text))
    found = {match[0]: "key" for match in matches if match}
    for name, value in _find_suspect_assignments(text):
        is_clear_name = name == "Bearer" or (SECRET_NAME.search(name) and not name.isalpha())
        is_code = re.fullmatch(r"[A-Za-z_.]+|[/.].*", value)  # A variable or a path.
        looks_like_key = _is_secret(name, value) and KEY_SHAPE.fullmatch(value)
        if looks_like_key or (is_clear_name and not is_code and not PUBLIC_NAME.search(name)):
            found[value] = name
    return found


def _find_suspect_assignments(text: str) -> list[tuple[str, str]]:
    """Return each distinct name and value in a text whose name may be that of a secret."""
    lowercase = text.lower()
    if not any(part in lowercase and re.search(part + NAME_END, lowercase) for part in NAME_PARTS):
        return []
    assignments = dict.fromkeys(ASSIGNMENT.findall(text))
    suspect_names = set(filter(_has_name_part, {name for name, _ in assignments}))
    return [(name, value) for name, value in assignments if name in suspect_names]


def _has_name_part(name: str) -> bool:
    return any(part in name.lower() for part in NAME_PARTS)
