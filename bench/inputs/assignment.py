"""Assigns a row, a prompt and a seed to each external video.

Prompts and seeds come from a manifest or a prompt file; rows from the manifest, the command or the folder.
"""

from __future__ import annotations

import os
from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from bench._system.console import abbreviate, escape_text, join_words
from bench.config.prompt import Prompt, normalize_prompt
from bench.errors import ConfigError
from bench.inputs.manifest import VideoEntry
from bench.inputs.unknown_columns import find_differing_columns
from bench.store.cell import Positional
from bench.store.run_info import RunInfo
from generators.api import TextChange
from generators.seeds import LARGEST_SEED, parse_seed
from metrics.decoding.sources import absolute_path


@dataclass(frozen=True)
class Assignment:
    """Row, prompt and seed of an external video."""

    video: VideoEntry
    row: str
    prompt: Prompt
    seed: int

    @property
    def by_position(self) -> tuple[Positional, ...]:
        """Which of the prompt and the seed follow from the video's position only."""
        positional: list[Positional] = []
        if self.video.in_list_order:
            positional.append("prompt")
        if self.prompt.text and not self.video.seed.strip():
            positional.append("seed")
        return tuple(positional)


def assign_to_run(named: Sequence[tuple[VideoEntry, str]], run: RunInfo) -> tuple[list[Assignment], tuple[str, ...]]:
    """Returns the placement of the videos whose prompt and seed the run has, and a note about the others.

    A prompt is found by its id, or by its text, spacing aside; several that begin with the same text, by their ids
    alone. Seeds that are not stated are taken in order.
    """
    texts = Counter(normalize_prompt(prompt.text) for prompt in run.prompts)
    by_text = {
        normalize_prompt(prompt.text): prompt for prompt in run.prompts if texts[normalize_prompt(prompt.text)] == 1
    }
    by_id = {prompt.id: prompt for prompt in run.prompts}
    places, left_out, taken = [], [], Counter[tuple[str, str]]()
    for video, row in _apply_seed_hints(named, run.seeds):
        text = video.prompt.strip()
        prompt = (
            by_id.get(text) or by_text.get(normalize_prompt(text)) or by_text.get(normalize_prompt(video.score_prompt))
        )
        if prompt is None:
            left_out.append(
                f"{escape_text(video.path)} ({f'prompt {escape_text(text)[:60]!r}' if text else 'no prompt'})"
            )
            continue
        prompt = replace(_build_prompt(video), id=prompt.id) if video.score_prompt else prompt
        taken[row, prompt.text_hash] += 1
        count = taken[row, prompt.text_hash]
        seed = _parse_stated_seed(video) if video.seed.strip() else dict(enumerate(run.seeds, start=1)).get(count)
        if seed is not None and seed in run.seeds:
            places.append(Assignment(video, row, prompt, seed))
        else:
            left_out.append(f"{escape_text(video.path)} (seed {video.seed.strip() or count})")
    if not places:
        raise ConfigError(
            f"none of these videos has a prompt and seed of {run.name} ({run.prompt_set}, seeds "
            f"{', '.join(map(str, run.seeds))}): {abbreviate(left_out)}. Name the run's prompts, by text or id, with "
            "--prompts or in a manifest, or choose another folder with --out"
        )
    note = f"{len(left_out)} videos have no prompt and seed of {run.name} and are left out: {abbreviate(left_out)}"
    return places, (note,) if left_out else ()


def assign_standalone(named: Sequence[tuple[VideoEntry, str]], run: RunInfo | None) -> list[Assignment]:
    """Returns the placement of every video; prompts get the ids they have in the folder, or numbers in order.

    Seeds that are not stated are counted: the second video of a row and prompt has seed 1.
    """
    named = _apply_seed_hints(named)
    ids = {prompt.text_hash: prompt.id for prompt in run.prompts} if run is not None else {}
    prompts, unknown = [_build_prompt(video) for video, _ in named], defaultdict[str, list[str]](list)
    for (video, row), prompt in zip(named, prompts, strict=True):
        if not prompt.text:
            unknown[row].append(video.path)
    names = {row: _choose_unique_names(paths) for row, paths in unknown.items()}
    places, taken = [], Counter[tuple[str, str]]()
    for (video, row), prompt in zip(named, prompts, strict=True):
        name = ids.setdefault(prompt.text_hash, f"p{len(ids) + 1:03d}") if prompt.text else names[row][video.path]
        seed = _parse_stated_seed(video) if video.seed.strip() else taken[row, prompt.text_hash]
        taken[row, prompt.text_hash] += bool(prompt.text)  # a video whose prompt is unknown has no sibling
        places.append(Assignment(video, row, replace(prompt, id=name), seed))
    return places


def _apply_seed_hints(
    named: Sequence[tuple[VideoEntry, str]], allowed: Collection[int] | None = None
) -> list[tuple[VideoEntry, str]]:
    """Return the videos with their seed hints as seeds, for each row and prompt whose videos all have different hints.

    Args:
        named: each video with its row.
        allowed: the seeds of the run that the videos join; None if any seed is allowed.
    """
    samples: dict[tuple[str, str], list[int]] = defaultdict(list)
    for index, (video, row) in enumerate(named):
        if video.prompt:
            samples[row, normalize_prompt(video.score_prompt or video.prompt)].append(index)
    seeded = list(named)
    for indices in samples.values():
        videos = [named[index][0] for index in indices]
        hints = {video.seed_hint for video in videos if video.seed_hint is not None and not video.seed.strip()}
        if len(hints) == len(videos) and (allowed is None or hints <= set(allowed)):
            for index, video in zip(indices, videos, strict=True):
                seeded[index] = (replace(video, seed=str(video.seed_hint)), named[index][1])
    return seeded


def _build_prompt(video: VideoEntry) -> Prompt:
    """Returns the prompt of a video without an id; changes begin at frames by now (`bench.planning.external`)."""
    score_prompt, text = video.score_prompt.strip(), video.prompt.strip()
    changes = tuple(TextChange(int(later.at), later.text) for later in video.texts[1:])
    scored_by = score_prompt if score_prompt != text else ""
    return Prompt("", text or score_prompt, video.tags, changes, scored_by, video.style.strip())


def _choose_unique_names(paths: Sequence[str]) -> dict[str, str]:
    """Returns a name for every video of a row without prompts by path: the stem, or more of the path."""
    places = {path: absolute_path(path) for path in paths}
    shared = os.path.commonpath([place.parent for place in places.values()])
    below = {path: place.relative_to(shared).as_posix() for path, place in places.items()}
    names: dict[str, str] = {}
    for form in (
        {path: Path(path).stem for path in paths},
        {path: str(Path(name).with_suffix("")) for path, name in below.items()},
        below,
        {path: path for path in paths},
    ):
        counts, taken = Counter(form.values()), set(names.values())
        free = {path: name for path, name in form.items() if counts[name] == 1 and name not in taken}
        names |= {path: name for path, name in free.items() if path not in names}
    return {path: escape_text(names.get(path, path)) for path in paths}


def _parse_stated_seed(video: VideoEntry) -> int:
    word = video.seed.strip()
    seed = parse_seed(word)
    if seed is None:
        raise ConfigError(
            f"{escape_text(video.path)}: seed {word!r} is no whole number from 0 to {LARGEST_SEED}; write one, or leave "
            "it out"
        )
    return seed


def reject_duplicates(places: Sequence[Assignment]) -> None:
    """Raise ConfigError if two videos have the same row, prompt and seed."""
    seen: dict[tuple[str, str, int], VideoEntry] = {}
    for place in places:
        slot = (place.row, place.prompt.text_hash, place.seed)
        if place.prompt.text and slot in seen:
            advice = "give them different seeds, or rows of their own"
            if columns := find_differing_columns([seen[slot], place.video]):
                names = join_words([repr(column) for column in columns])
                advice += f". They differ in {names}: if a column names the model, rename it to `method`"
            raise ConfigError(
                f"{escape_text(seen[slot].path)} and {escape_text(place.video.path)} are both of row {place.row!r}, prompt "
                f"{escape_text(place.prompt.text)!r} and seed {place.seed}: {advice}"
            )
        seen[slot] = place.video
