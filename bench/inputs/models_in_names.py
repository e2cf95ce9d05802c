"""Read models from file names by `{model}` in `--names`, and reject a model whose names state several checkpoints."""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from itertools import pairwise

from bench._system.console import abbreviate, escape_text, muted_messages
from bench._system.grouping import group_by
from bench._system.portability import quote_argument
from bench.errors import ConfigError
from bench.inputs.embedded import get_relative_name
from bench.inputs.manifest import VideoEntry
from bench.inputs.pairing.by_pattern import split_off_model
from bench.inputs.pairing.numbers import MODEL_NUMBER

Collector = Callable[[str], Sequence[VideoEntry]]
"""Collects the command's videos again, with another value of `--names`. Raises `ConfigError`."""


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


def check_pooled_checkpoints(videos: Sequence[VideoEntry], pattern: str, collect_by: Collector) -> None:
    """Raise ConfigError if a model has videos of one prompt whose names state different checkpoints or settings."""
    unnamed = [video for video in videos if not video.method]
    for (folder, _), own in group_by(unnamed, lambda video: (video.model_folder, video.model_in_name)).items():
        labels = [label for label in _find_differing_labels(own) if label + "{seed}" not in pattern]
        if not labels:
            continue
        names = list(map(get_relative_name, own))
        example = max(names, key=lambda name: len(_find_numbers(name, labels)))
        remedy = "put each in its own folder"
        for candidate in _list_model_patterns(_find_numbers(example, labels), pattern):
            if _separates_checkpoints(candidate, labels, videos, collect_by):
                remedy = f"pass --names {quote_argument(candidate)}"
                break
        numbers = dict.fromkeys(match[0] for name in names for match in _find_numbers(name, labels))
        raise ConfigError(
            escape_text(
                f"{folder.name}: the file names state several checkpoints or settings, so "
                f"{abbreviate(list(numbers), 3)} would be averaged as one model. To score each as a model, {remedy}. "
                "If they are samples of one model, list them in a --manifest with the column `method`"
            )
        )


def _find_differing_labels(videos: Sequence[VideoEntry]) -> list[str]:
    """Return the labels, such as `step_`, whose numbers differ between the videos of one prompt."""
    numbers: dict[tuple[str, str], set[tuple[str, ...]]] = defaultdict(set)
    num_videos: Counter[str] = Counter()
    for video in videos:
        name = get_relative_name(video)
        subject = video.prompt or MODEL_NUMBER.sub("", name)
        for label, matches in group_by(MODEL_NUMBER.finditer(name), lambda match: match["label"]).items():
            numbers[label, subject].add(tuple(match[0] for match in matches))
            num_videos[label] += 1
    labels = dict.fromkeys(label for (label, _), stated in numbers.items() if len(stated) > 1)
    # A random id may contain `e123` by chance, but not in most names.
    return [label for label in labels if label.lower() != "e" or 2 * num_videos[label] > len(videos)]


def _find_numbers(name: str, labels: Collection[str]) -> list[re.Match[str]]:
    return [match for match in MODEL_NUMBER.finditer(name) if match["label"] in labels]


def _list_model_patterns(matches: Sequence[re.Match[str]], pattern: str) -> list[str]:
    """Return patterns in which `{model}` stands for the labeled numbers of a name: the user's own, and general ones."""
    own = pattern
    for match in matches:
        own = own.replace(match["label"] + "{_}", match["label"] + "{model}")
    name = matches[0].string
    marked = matches[0]["label"] + "{model}"
    for previous, match in pairwise(matches):
        between = name[previous.end() : match.start()]
        marked += (between[0] + "{_}" if len(between) > 1 else between) + match["label"] + "{model}"
    before = "{_}" if matches[0].start() else ""
    previous_char = name[: matches[0].start()][-1:]  # A short label, such as `e`, also occurs inside words.
    next_char = name[matches[-1].end() :][:1]
    after = next_char + "{_}" if next_char else ""
    candidates = [own, before + marked + after, before + previous_char + marked + after]
    return [candidate for candidate in candidates if candidate != pattern]


def _separates_checkpoints(
    pattern: str, labels: Collection[str], videos: Sequence[VideoEntry], collect_by: Collector
) -> bool:
    """Return whether a pattern keeps every video's prompt, and gives one model per checkpoint."""
    try:
        with muted_messages():
            named = collect_by(pattern)
    except ConfigError:
        return False
    if {video.path: video.prompt for video in named} != {video.path: video.prompt for video in videos}:
        return False
    earlier_models = {video.path: video.model_in_name for video in videos}
    groupings = set()
    for video in named:
        numbers = [match[0] for match in _find_numbers(get_relative_name(video), labels)]
        groupings.add((video.model_in_name, (earlier_models[video.path], *numbers)))
    models, checkpoints = zip(*groupings, strict=True)
    return len(set(models)) == len(set(checkpoints)) == len(groupings)
