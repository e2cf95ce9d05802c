"""Read models from file names by `{model}` in `--names`, and warn if one model's names hold several checkpoints."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from bench._system.console import abbreviate, escape_text, log_message
from bench._system.portability import quote_argument
from bench.errors import ConfigError
from bench.inputs.embedded import get_relative_name
from bench.inputs.manifest import VideoEntry
from bench.inputs.pairing.by_pattern import split_off_model
from bench.inputs.pairing.numbers import MODEL_LABELS

_LABELED_NUMBER = re.compile(
    rf"(?<![a-z])(?P<label>(?:{'|'.join(sorted(MODEL_LABELS))})[-_ =]?)(?P<number>\d+(?:\.\d+)?)", re.IGNORECASE
)
"""The number of a checkpoint or of a setting, with its label: `step_200`, `cfg7.5`."""


def attach_named_models(videos: Sequence[VideoEntry], pattern: str) -> list[VideoEntry]:
    """Return the videos with the models that `{model}` in a pattern stands for.

    Raises:
        ConfigError: the pattern does not fit a name, or a manifest names the models too.
    """
    if "{model}" not in pattern:
        return list(videos)
    if any(video.method for video in videos):
        raise ConfigError("the manifest already names the models in its `method` column. Remove {model} from --names")
    named = []
    for video in videos:
        model, rest = split_off_model(get_relative_name(video), pattern)
        named.append(replace(video, model_in_name=model, name_without_model=rest))
    return named


def warn_of_pooled_checkpoints(videos: Sequence[VideoEntry], pattern: str) -> None:
    """Warn if a model has videos of one prompt whose names state different checkpoints or settings."""
    matches: dict[tuple[Path, str, str, str], dict[str, re.Match[str]]] = defaultdict(dict)
    for video in videos:
        name = get_relative_name(video)
        subject = video.prompt or _LABELED_NUMBER.sub("", name)
        for match in _LABELED_NUMBER.finditer(name):
            if not video.method and match["label"] + "{seed}" not in pattern:
                matches[video.model_folder, video.model_in_name, subject, match["label"]].setdefault(match[0], match)
    warnings = {}
    for (folder, *_), by_text in matches.items():
        if len(by_text) > 1:
            advice = _suggest_model_pattern(next(iter(by_text.values())))
            warnings[folder] = (
                f"{folder.name}: the videos of {abbreviate(list(by_text), 3)} are averaged as one model. If they come "
                f"from different checkpoints or settings, mark that number with {{model}}, as in "
                f"--names {quote_argument(advice)}"
            )
    for warning in warnings.values():
        log_message(f"warning: {escape_text(warning)}")


def _suggest_model_pattern(match: re.Match[str]) -> str:
    """Return a pattern in which `{model}` stands for a labeled number, and `{_}` for the text around it."""
    before = "{_}" if match.start() else ""
    next_char = match.string[match.end() :][:1]
    after = next_char + "{_}" if next_char else ""
    return before + match["label"] + "{model}" + after
