"""Name the models whose videos are identical. Their tie would otherwise read as the result of an experiment.

Videos are paired by prompt and seed, and compared by their stored hashes, so no file is read. Only the pairs in which
both videos are finished count. A video that consists only of the shared first chunk is left out.
"""

from collections.abc import Iterator, Sequence
from itertools import combinations
from pathlib import Path

from bench._system.console import join_words
from bench._system.grouping import group_by
from bench.analysis.inline_code import without_backticks
from bench.analysis.records.seed_pairing import use_name_as_prompt
from bench.analysis.records.sources import Sources
from bench.config.profile_sections import CLASS_KEY
from bench.store.records import Record

MAX_NAMED = 8
"""A sentence names at most this many models or settings, and counts the rest."""


class ModelVideos:
    """The finished videos of one model of a run."""

    def __init__(self, run: Sources, records: Sequence[Record], title: str) -> None:
        self.title = without_backticks(title)
        self.records = list(filter(_has_own_frames, records))
        self.frames = {
            (use_name_as_prompt(record).prompt_key, record.seed): _identify_frames(record) for record in self.records
        }
        self._run = run

    def is_identical_to(self, other: ModelVideos) -> bool:
        """Return whether two models have a pair of videos, and the same frames in every pair."""
        if self.frames.keys().isdisjoint(other.frames):
            return False
        return all(other.frames.get(pair, frames) == frames for pair, frames in self.frames.items())

    def locate_videos(self) -> set[tuple[Path, str]]:
        """Return the results folder of each video, and its cell name there."""
        places = (self._run.places[record.key] for record in self.records)
        return {(store.path.resolve(), stored.cell_name) for store, stored in places}

    def read_settings(self) -> dict[str, object]:
        """Return the settings of a generated model, with the method that it is a variant of as `class`."""
        method = self.records[0].method
        return {CLASS_KEY: method, **self._run.info.settings.get("methods", {}).get(method, {})}


def describe_identical_models(run: Sources) -> list[str]:
    """Return a sentence for each group of a run's models that have identical videos."""
    by_method = group_by(run.records, lambda record: record.method)
    return describe_identical_videos([ModelVideos(run, records, records[0].title) for records in by_method.values()])


def describe_identical_videos(models: Sequence[ModelVideos]) -> list[str]:
    """Return a sentence for each group of models that have identical videos, with the likely cause."""
    sentences = []
    for group in _group_identical(models):
        titles = join_words([model.title for model in group], most=MAX_NAMED, rest="more models")
        sentences.append(f"{titles} have identical videos under all shared prompts, {_explain(group)}.")
    return sentences


def _has_own_frames(record: Record) -> bool:
    is_only_first_chunk = bool(record.start) and not record.seams and not record.chunks
    return record.status == "ok" and not is_only_first_chunk


def _identify_frames(record: Record) -> tuple[object, ...]:
    """Return a video's hash and format. One external file may have been read in several formats."""
    content = record.video_sha256 or record.content or object()  # A video without a hash equals no other.
    return content, record.num_frames, record.height, record.width, record.fps


def _group_identical(models: Sequence[ModelVideos]) -> Iterator[list[ModelVideos]]:
    """Yield groups in which every two models are identical. If their prompts differ, a model can be in several."""
    covered: set[tuple[ModelVideos, ModelVideos]] = set()
    for first, second in combinations(models, 2):
        if (first, second) in covered or not first.is_identical_to(second):
            continue
        members = {first, second}
        for model in models:
            if all(map(model.is_identical_to, members)):
                members.add(model)
        group = [model for model in models if model in members]
        covered.update(combinations(group, 2))
        yield group


def _explain(group: Sequence[ModelVideos]) -> str:
    """Return a clause with the likely cause of identical videos."""
    stored = [model.locate_videos() for model in group]
    records = [record for model in group for record in model.records]
    if set.intersection(*stored):
        return "because they are the same stored model"
    if all(record.broken == "blank" for record in records):
        return "probably because all of them are blank"
    if any(record.source for record in records):
        return "probably because the files are copies, or were generated with the same weights and settings"
    if set.intersection(*({cell for _, cell in videos} for videos in stored)):
        return "probably because nothing that affects the frames changed between the runs"
    first, *others = (model.read_settings() for model in group)
    changed = [name for name, value in first.items() if any(other.get(name) != value for other in others)]
    if changed and CLASS_KEY not in changed:
        names = join_words([f"`{without_backticks(name)}`" for name in changed], most=MAX_NAMED)
        return f"probably because changing {names} has no effect"
    return "probably because a change has no effect, such as an override that is never called or an unused setting"
