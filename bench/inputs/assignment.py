"""Assign a model, a prompt and a seed to each external video.

Prompts and seeds come from a manifest or a prompt list. The model comes from the manifest, `--method` or the folder.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from bench._system.console import abbreviate, escape_text, join_words
from bench._system.portability import get_stem, remove_common_folder
from bench.config.prompt import Prompt, normalize_prompt
from bench.errors import ConfigError
from bench.inputs.manifest import VideoEntry
from bench.inputs.pairing.ambiguity import quote_prompt
from bench.inputs.unknown_columns import find_differing_columns
from bench.store.cell import Positional
from bench.store.run_info import RunInfo
from generators.seeds import LARGEST_SEED, parse_seed
from metrics.decoding.source_checks import absolute_path


@dataclass(frozen=True)
class Assignment:
    """An external video with its model, prompt and seed. `row` is the model's method name."""

    video: VideoEntry
    row: str
    prompt: Prompt
    seed: int

    @property
    def by_position(self) -> tuple[Positional, ...]:
        """The fields ("prompt", "seed" or both) that were inferred only from the order of the files."""
        positional: list[Positional] = []
        if self.video.in_list_order:
            positional.append("prompt")
        if self.prompt.text and not self.video.seed.strip():
            positional.append("seed")
        return tuple(positional)


def assign_to_run(videos: Sequence[tuple[VideoEntry, str]], run: RunInfo) -> tuple[list[Assignment], tuple[str, ...]]:
    """Assign external videos to the prompts and seeds of an existing run.

    A prompt is matched by its id, or by its text with whitespace normalized. Prompts that begin with the same text are
    matched by id only. Videos without a stated seed take the run's seeds in order.

    Args:
        videos: each video with its method name.
        run: the run that the videos join.

    Returns:
        The assignments, and a note about the videos that were skipped, if any.

    Raises:
        ConfigError: no video matches a prompt and a seed of the run.
    """
    text_counts = Counter(normalize_prompt(prompt.text) for prompt in run.prompts)
    by_text = {normalize_prompt(prompt.text): prompt for prompt in run.prompts}
    by_text = {text: prompt for text, prompt in by_text.items() if text_counts[text] == 1}
    by_id = {prompt.id: prompt for prompt in run.prompts}
    seed_by_sample = dict(enumerate(run.seeds, start=1))
    sample_counts: Counter[tuple[str, str]] = Counter()
    assignments = []
    skipped = []
    for video, method in _apply_seed_hints(videos, run.seeds):
        text = video.prompt.strip()
        prompt = (
            by_id.get(text) or by_text.get(normalize_prompt(text)) or by_text.get(normalize_prompt(video.score_prompt))
        )
        if prompt is None:
            reason = f"prompt {escape_text(text)[:60]!r}" if text else "no prompt"
            skipped.append(f"{escape_text(video.path)} ({reason})")
            continue
        if video.score_prompt or (video.switches.changes and _build_prompt(video).text_hash == prompt.text_hash):
            prompt = replace(_build_prompt(video), id=prompt.id)
        sample_counts[method, prompt.text_hash] += 1
        sample = sample_counts[method, prompt.text_hash]
        seed = _parse_stated_seed(video) if video.seed.strip() else seed_by_sample.get(sample)
        if seed is not None and seed in run.seeds:
            assignments.append(Assignment(video, method, prompt, seed))
        else:
            skipped.append(f"{escape_text(video.path)} (seed {video.seed.strip() or sample})")
    if not assignments:
        raise ConfigError(
            f"none of these videos matches a prompt and seed of {run.name} ({run.prompt_set}, seeds "
            f"{', '.join(map(str, run.seeds))}): {abbreviate(skipped)}. Give the run's prompts, by text or id, with "
            "--prompts or in a manifest, or choose another results folder with --out"
        )
    if not skipped:
        return assignments, ()
    note = f"skipped {len(skipped)} videos that match no prompt and seed of {run.name}: {abbreviate(skipped)}"
    return assignments, (note,)


def assign_standalone(videos: Sequence[tuple[VideoEntry, str]], run: RunInfo | None) -> list[Assignment]:
    """Assign prompt ids and seeds to videos whose results folder has only external videos.

    A prompt keeps the id that it already has in `run`, and new prompts are numbered in order. A video without a prompt
    uses its file name as the id. Videos without a stated seed are counted from 0, per model and prompt.

    Args:
        videos: each video with its method name.
        run: the run in the results folder, or None if the folder is new.
    """
    videos = _apply_seed_hints(videos)
    ids = {prompt.text_hash: prompt.id for prompt in run.prompts} if run is not None else {}
    prompts = [_build_prompt(video) for video, _ in videos]
    paths_without_prompt: dict[str, list[str]] = defaultdict(list)
    for (video, method), prompt in zip(videos, prompts, strict=True):
        if not prompt.text:
            paths_without_prompt[method].append(video.path)
    names = {method: _choose_unique_names(paths) for method, paths in paths_without_prompt.items()}

    sample_counts: Counter[tuple[str, str]] = Counter()
    assignments = []
    for (video, method), prompt in zip(videos, prompts, strict=True):
        seed = _parse_stated_seed(video) if video.seed.strip() else sample_counts[method, prompt.text_hash]
        if prompt.text:
            prompt_id = ids.setdefault(prompt.text_hash, f"p{len(ids) + 1:03d}")
            sample_counts[method, prompt.text_hash] += 1
        else:  # Videos without a prompt are not samples of a common prompt, so they are not counted.
            prompt_id = escape_text(video.name_without_model) or names[method][video.path]
        assignments.append(Assignment(video, method, replace(prompt, id=prompt_id), seed))
    return assignments


def _apply_seed_hints(
    videos: Sequence[tuple[VideoEntry, str]], allowed: Collection[int] | None = None
) -> list[tuple[VideoEntry, str]]:
    """Use seed hints as seeds, for each model and prompt whose videos all have different hints.

    Args:
        videos: each video with its method name.
        allowed: the seeds of the run that the videos join, or None if any seed is allowed.
    """
    groups: dict[tuple[str, str], list[int]] = defaultdict(list)
    for index, (video, method) in enumerate(videos):
        if video.prompt:
            groups[method, normalize_prompt(video.score_prompt or video.prompt)].append(index)
    seeded = list(videos)
    for (method, _), indices in groups.items():
        samples = [videos[index][0] for index in indices]
        hints = {video.seed_hint for video in samples if video.seed_hint is not None and not video.seed.strip()}
        if len(hints) == len(samples) and (allowed is None or hints <= set(allowed)):
            for index, video in zip(indices, samples, strict=True):
                seeded[index] = (replace(video, seed=str(video.seed_hint)), method)
    return seeded


def _build_prompt(video: VideoEntry) -> Prompt:
    """Return a video's prompt, without an id."""
    text = video.prompt.strip()
    score_prompt = video.score_prompt.strip()
    distinct_score_prompt = score_prompt if score_prompt != text else ""
    prompt = Prompt("", text or score_prompt, video.tags, score_prompt=distinct_score_prompt, style=video.style.strip())
    return video.switches.apply(prompt)


def _choose_unique_names(paths: Sequence[str]) -> dict[str, str]:
    """Return the shortest unique name for each path: its stem, or as much more of the path as is needed."""
    relative = dict(zip(paths, remove_common_folder([absolute_path(path) for path in paths]), strict=True))
    names: dict[str, str] = {}
    for candidates in (
        {path: get_stem(path) for path in paths},
        {path: str(Path(name).with_name(get_stem(name))) for path, name in relative.items()},
        relative,
        {path: path for path in paths},
    ):
        counts = Counter(candidates.values())
        used = set(names.values())
        for path, name in candidates.items():
            if counts[name] == 1 and name not in used:
                names.setdefault(path, name)
    return {path: escape_text(names.get(path, path)) for path in paths}


def _parse_stated_seed(video: VideoEntry) -> int:
    text = video.seed.strip()
    seed = parse_seed(text)
    if seed is None:
        raise ConfigError(
            f"{escape_text(video.path)}: seed {text!r} is not an integer from 0 to {LARGEST_SEED}. Correct it, or "
            "leave it empty"
        )
    return seed


def reject_duplicates(assignments: Sequence[Assignment]) -> None:
    """Raise ConfigError if two videos have the same model, prompt and seed."""
    seen: dict[tuple[str, str, int], VideoEntry] = {}
    for assignment in assignments:
        key = (assignment.row, assignment.prompt.text_hash, assignment.seed)
        if assignment.prompt.text and key in seen:
            advice = "Give them different seeds or different model names"
            if columns := find_differing_columns([seen[key], assignment.video]):
                names = join_words([repr(column) for column in columns])
                advice += f". They differ in {names}: if a column names the model, rename it to `method`"
            raise ConfigError(
                f"{escape_text(seen[key].path)} and {escape_text(assignment.video.path)} both have model "
                f"{assignment.row!r}, prompt {quote_prompt(assignment.prompt.text)} and seed {assignment.seed}. "
                f"{advice}"
            )
        seen[key] = assignment.video
