"""Read prompts, seeds and models from file names by the pattern that the user gives with `--names`."""

import re
from collections.abc import Mapping, Sequence
from pathlib import PurePath

from bench._system.console import escape_text
from bench.errors import ConfigError
from bench.inputs.file_names import find_prompts_in_names
from bench.inputs.pairing.types import Pairing, PromptList, VideoNames

_PLACEHOLDER = re.compile(r"\{(\w+)\}")
"""A placeholder such as `{seed}`."""

_PLACEHOLDER_REGEXES = {
    "n": r"(?P<n>\d+)",
    "n0": r"(?P<n0>\d+)",
    "seed": r"(?P<seed>\d+)",
    "prompt": "(?P<prompt>.+)",
    "model": "(.+?)",
    "_": ".*?",
}
"""The regular expression of each placeholder. Those with a named group may occur only once."""

_TRAILING_WORD = re.compile(r"[^\W\d_]+[-_ =]?\Z")
"""The `step_` at the end of `validation_step_`."""


def identifies_prompts(pattern: str) -> bool:
    """Return whether a pattern has a placeholder for the prompt or its number."""
    return bool({"n", "n0", "prompt"} & set(_PLACEHOLDER.findall(pattern)))


def check_pattern(pattern: str) -> None:
    """Raise ConfigError unless a pattern identifies the prompts."""
    if not identifies_prompts(pattern):
        raise _make_pattern_error(pattern)


def pair_by_pattern(videos: VideoNames, listing: PromptList, pattern: str) -> Pairing:
    """Return the prompts and seeds that the placeholders of a pattern stand for.

    Raises:
        ConfigError: the pattern is invalid, does not fit a name, or refers to a prompt that the list lacks.
    """
    check_pattern(pattern)
    fields = [read_fields(name, pattern) for name in videos.names]
    texts = [_look_up_prompt(values, listing.texts, name) for values, name in zip(fields, videos.names, strict=True)]
    return Pairing(tuple(texts), tuple(values.get("seed", "") for values in fields), "--names")


def read_fields(name: str, pattern: str) -> dict[str, str]:
    """Return the value of each placeholder in a name, or in its last part.

    Raises:
        ConfigError: the pattern is invalid or does not fit the name.
    """
    return _match_name(name, pattern).groupdict()


def split_off_model(name: str, pattern: str) -> tuple[str, str]:
    """Return the model that `{model}` stands for, and the name without it. A number keeps the word before it.

    Example:
        >>> split_off_model("val_step_200_video_1", "val_step_{model}_video_{n}")
        ('step_200', 'val_step__video_1')
    """
    match = _match_name(name, pattern)
    models = []
    rest = []
    position = 0
    for group in range(1, match.re.groups + 1):
        if group in match.re.groupindex.values():  # Only `{model}` has an unnamed group.
            continue
        before = match.string[position : match.start(group)]
        word = _TRAILING_WORD.search(before)
        is_number = not any(map(str.isalpha, match[group]))
        models.append(word[0] + match[group] if word and is_number else match[group])
        rest.append(before)
        position = match.end(group)
    return "_".join(models), "".join(rest) + match.string[position:]


def fits_pattern(name: str, pattern: str) -> bool:
    """Return whether a pattern fits a name, or its last part. Raise ConfigError if the pattern is invalid."""
    return _search_name(name, pattern) is not None


def _match_name(name: str, pattern: str) -> re.Match[str]:
    match = _search_name(name, pattern)
    if match is None:
        raise ConfigError(
            f"--names {pattern} does not match {escape_text(name)!r}. Omit the extension; {{_}} matches any text"
        )
    return match


def _search_name(name: str, pattern: str) -> re.Match[str] | None:
    parts = _PLACEHOLDER.split(pattern)  # Literal text and placeholders alternate.
    named = [placeholder for placeholder in parts[1::2] if placeholder not in ("_", "model")]
    if len(_PLACEHOLDER_REGEXES.keys() & named) < len(named):
        raise _make_pattern_error(pattern)
    regex = "".join(_PLACEHOLDER_REGEXES[part] if index % 2 else re.escape(part) for index, part in enumerate(parts))
    return re.fullmatch(regex, name) or re.fullmatch(regex, PurePath(name).name)


def _make_pattern_error(pattern: str) -> ConfigError:
    return ConfigError(
        f"--names {pattern} is invalid. Use {{n}}, {{n0}} or {{prompt}}, and optionally {{seed}}, {{model}} or {{_}}"
    )


def _look_up_prompt(fields: Mapping[str, str], texts: Sequence[str], name: str) -> str:
    if "prompt" in fields:
        (candidates,) = find_prompts_in_names([fields["prompt"]], texts)
        if len(candidates) != 1:
            count = len(candidates) or "no"
            raise ConfigError(
                f"--names: {escape_text(fields['prompt'])!r} matches {count} prompts of the list, instead of one"
            )
        return candidates.pop()
    first = 0 if "n0" in fields else 1
    number = int(fields["n0"] if "n0" in fields else fields["n"])
    if not 0 <= number - first < len(texts):
        raise ConfigError(
            f"--names: {escape_text(name)!r} refers to prompt {number}, but the list has {len(texts)} prompts. {{n}} "
            "counts from 1, and {n0} from 0"
        )
    return texts[number - first]
