"""Reject pairings that the file names contradict, and tell the user how to specify the pairing instead."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from pathlib import PurePath

from bench._system.console import escape_text
from bench._system.portability import quote_argument
from bench.errors import ConfigError
from bench.inputs.file_names import extract_keywords, split_around_prompt, tokenize_name
from bench.inputs.folders import check_video_path
from bench.inputs.pairing.numbers import GENERIC_WORDS, MODEL_LABELS, NON_PROMPT_LABELS, SAMPLE_LABELS, SMALL_SET_SIZE
from bench.inputs.pairing.types import BY_LIST, Pairing, PromptList, VideoNames

MAX_QUOTED_LENGTH = 40
"""Maximum number of characters of a prompt in a message."""


def make_ambiguity_error(videos: VideoNames, listing: PromptList, problem: str) -> ConfigError:
    """Return an error that shows the explicit alternatives: a pattern, list order, or file names in the list."""
    for path in videos.paths:  # A mistyped path is the more likely cause.
        check_video_path(path)
    name = PurePath(videos.names[0]).name
    extension = PurePath(videos.paths[0]).suffix if videos.paths else ".mp4"
    likeliest = max(listing.texts, key=lambda text: len(extract_keywords(name) & extract_keywords(text)))
    remedies = []
    if pattern := _suggest_pattern(videos.names):
        legend = "{n} counts the prompts from 1, {n0} counts from 0, and {_} matches anything"
        if "{model}" in pattern:
            legend = "{model} makes each checkpoint or setting a model, " + legend
        options = f"--names {quote_argument(escape_text(pattern))}"
        if "{n}" in pattern and len(videos.names) % len(listing.texts):
            from_zero = escape_text(pattern.replace("{n}", "{n0}"))
            options = f"--names {quote_argument(from_zero)} if video 0 is missing and {options} otherwise"
        remedies.append(f"describe the file names with {options}, where {legend}")
    if len(videos.names) == len(listing.texts):
        remedies.append(f"pair them in list order with --names {quote_argument('*')}")
    example = f"{name}{extension}|{_shorten_prompt(likeliest)}"
    remedies.append(f"add the file names to the list, as in {escape_text(example)}")
    remedies.append("list the videos with their prompts in a --manifest")
    return ConfigError(f"{escape_text(videos.folder)}: {problem}. To fix this, {'; or '.join(remedies)}")


def quote_prompt(prompt: str) -> str:
    """Return the beginning of a prompt in quotes, for a message."""
    return repr(escape_text(_shorten_prompt(prompt)))


def _shorten_prompt(prompt: str) -> str:
    return prompt if len(prompt) <= MAX_QUOTED_LENGTH else f"{prompt[:MAX_QUOTED_LENGTH]}…"


def check_pairing(videos: VideoNames, listing: PromptList, pairing: Pairing, alternatives: Sequence[Pairing]) -> None:
    """Raise ConfigError if an alternative gives a video another prompt, or if the names contradict the pairing."""
    for other in alternatives:
        for name, text, other_text in zip(videos.names, pairing.texts, other.texts, strict=True):
            if other_text and text != other_text:
                both = f"{quote_prompt(text)} by {pairing.rule}, and {quote_prompt(other_text)} by {other.rule}"
                raise make_ambiguity_error(videos, listing, f"{escape_text(name)!r} could have the prompt {both}")
    if pairing.rule != BY_LIST:
        _check_keywords(videos, listing, pairing)
        _check_single_model(videos, pairing)


def check_batches(pairings: Sequence[tuple[VideoNames, Pairing]], listing: PromptList) -> None:
    """Raise ConfigError if a file name gets one prompt in a folder numbered in batches, and another prompt elsewhere.

    If one video is missing from such a folder, its (batch, index) names could be mistaken for (prompt, sample) names.
    """
    batched = {
        name: text
        for videos, pairing in pairings
        if pairing.batched
        for name, text in zip(videos.names, pairing.texts, strict=True)
    }
    for videos, pairing in pairings:
        for name, text in zip(videos.names, pairing.texts, strict=True):
            if batched.get(name, text) != text:
                problem = (
                    f"{escape_text(name)!r} would get the prompt {quote_prompt(text)} here, but "
                    f"{quote_prompt(batched[name])} in a folder that is numbered in batches"
                )
                raise make_ambiguity_error(videos, listing, problem)


def _check_keywords(videos: VideoNames, listing: PromptList, pairing: Pairing) -> None:
    """Raise ConfigError if a name has words of the list, but none of the prompt that it would get."""
    keywords_by_prompt = {text: extract_keywords(text) for text in listing.texts}
    vocabulary = set[str]().union(*keywords_by_prompt.values())
    shared = set[str].intersection(*map(extract_keywords, videos.names))
    # Words that occur in all file names are taken as the model's name. The exception is a small set of videos, which
    # may all belong to the prompt that contains these words.
    names_the_model = len(videos.names) > SMALL_SET_SIZE or bool(shared - vocabulary - GENERIC_WORDS)
    ignored = shared if names_the_model else GENERIC_WORDS
    for name, text in zip(videos.names, pairing.texts, strict=True):
        keywords = (extract_keywords(name) - ignored) & vocabulary
        if keywords and not keywords & keywords_by_prompt[text]:
            problem = (
                f"{escape_text(name)!r} would get the prompt {quote_prompt(text)} by {pairing.rule}, but its words "
                "belong to another prompt"
            )
            raise make_ambiguity_error(videos, listing, problem)


def _check_single_model(videos: VideoNames, pairing: Pairing) -> None:
    """Raise ConfigError if every prompt occurs with several sets of extra words, as in `fox_wan` and `fox_ours`."""
    prompts_by_extra_words: dict[str, set[str]] = defaultdict(set)
    for name, text in zip(videos.names, pairing.texts, strict=True):
        extra_words = [
            word for part in split_around_prompt(name, text) for word in part if len(word) > 1 and word.isalpha()
        ]
        prompts_by_extra_words[" ".join(extra_words)].add(text)
    prompts = set(pairing.texts)
    if (
        len(prompts_by_extra_words) > 1
        and len(prompts) > 1
        and all(texts == prompts for texts in prompts_by_extra_words.values())
    ):
        first, second = sorted(prompts_by_extra_words, reverse=True)[:2]
        raise ConfigError(
            f"{escape_text(videos.folder)}: the file names contain {escape_text(first)!r} and "
            f"{escape_text(second) or 'nothing'!r} for the same prompts. If these are different models, put each in "
            "its own folder, or mark their names with {model} in --names, as in '{prompt}_{model}'"
        )


def _suggest_pattern(names: Sequence[str]) -> str:
    """Return a pattern in which the first suitable number counts the prompts; empty if names differ in their text."""
    split_names = [re.split(r"(\d+)", name) for name in names]  # Text and numbers alternate.
    if len(set(map(len, split_names))) > 1:
        return ""
    values = [set(column) for column in zip(*split_names, strict=True)]
    varying = [index for index, column in enumerate(values) if len(column) > 1]
    if any(index % 2 == 0 for index in varying):
        return ""
    parts = split_names[0]
    labels = {index: "".join(tokenize_name(parts[index - 1])[-1:]) for index in varying}
    counter = next((index for index in varying if labels[index] not in NON_PROMPT_LABELS), None)
    if counter is None:
        return ""
    for index in varying:
        if labels[index] in MODEL_LABELS:
            parts[index] = "{model}"
        else:
            parts[index] = "{seed}" if labels[index] in SAMPLE_LABELS else "{_}"
    parts[counter] = "{n0}" if any(int(value) == 0 for value in values[counter]) else "{n}"
    return "".join(parts)
