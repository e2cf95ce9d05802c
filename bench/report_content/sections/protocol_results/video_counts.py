"""Count the videos behind the rows of a protocol's table, for their labels, the caption and the deviations.

Two of VBench's dimensions omit videos by design. Color omits those in which its detector finds no object, and the
static filter of Temporal Flickering omits those that move. Such a column says nothing about missing videos.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from msgspec import structs

from bench._system.console import join_words
from bench._system.grouping import group_by
from bench.analysis.ranking.rows import TableRow
from bench.analysis.results import Results
from bench.config.protocol import Column, Protocol
from bench.report_content.sections.protocol_results.values import ColumnValues, ModelValues

COLOR, FLICKERING = "color", "temporal_flickering"

NUM_OWN_PROMPTS = {COLOR: 85, FLICKERING: 75}
"""The number of VBench's prompts for each dimension that omits videos."""


class VideoCount(NamedTuple):
    """The number of videos that a model has, and the number that it should have."""

    actual: int
    expected: int

    @property
    def is_incomplete(self) -> bool:
        """True if the model lacks videos."""
        return self.actual < self.expected

    @property
    def label(self) -> str:
        """A label such as "6/12 videos", or "" if the model has all videos."""
        return f"{self.actual}/{self.expected} videos" if self.is_incomplete else ""


def _omits_videos(name: str, values: ColumnValues) -> bool:
    return values.is_filtered or (name == COLOR and values.is_imported)


def _select_countable(model: ModelValues) -> dict[str, ColumnValues]:
    """Return the columns that list every video on which they were evaluated."""
    return {name: values for name, values in model.items() if values.num_videos and not _omits_videos(name, values)}


def _count_distinct(model: ModelValues, names: Collection[str]) -> int:
    """Return the number of videos in some countable columns. Each column may have its own prompts."""
    columns = [values for name, values in _select_countable(model).items() if name in names]
    matched = {video for values in columns for video in values.by_video}
    return len(matched) + max((values.num_unmatched for values in columns), default=0)


def count_videos(row: TableRow, own: ModelValues, models: Sequence[ModelValues], *, has_videos: bool) -> VideoCount:
    """Return a model's count. It should have the planned videos, and as many as any of `models` in the same columns."""
    finished = VideoCount(row.ok, max(row.planned, row.largest_count))
    if has_videos and finished.is_incomplete:
        return finished
    names = _select_countable(own)
    return VideoCount(_count_distinct(own, names), max(_count_distinct(model, names) for model in (own, *models)))


def describe_missing_videos(
    models: Sequence[tuple[str, VideoCount, ModelValues]], columns: Mapping[str, Column]
) -> Iterator[str]:
    """Name the columns in which a model lacks videos, unless the count in its label explains them.

    `models` has the title, the count and the values of each model.
    """
    countable = [_select_countable(values) for _, _, values in models]
    for (title, count, _), own in zip(models, countable, strict=True):
        counts = {
            name: VideoCount(own[name].num_videos, max(other[name].num_videos for other in countable if name in other))
            for name in columns
            if name in own
        }
        fewer = [name for name in counts if counts[name].is_incomplete and counts[name].actual != count.actual]
        for (actual, expected), names in group_by(fewer, counts.__getitem__).items():
            titles = join_words([columns[name].title for name in names])
            yield f"{title} has only {actual} of {expected} videos in {titles}."


def count_file_names(
    required: Protocol, results: Results, own: ModelValues, models: Sequence[ModelValues]
) -> tuple[Protocol, Counter[str] | None]:
    """Allow for the omitted videos of a model that is known only from the names in its result files.

    Returns:
        The requirements that these names can contradict, and the presumed number of videos of each prompt. The latter
        is None if no column omits videos.
    """

    def count(columns: Collection[ColumnValues]) -> Counter[str]:
        videos = {video for values in columns for video in values.by_video}
        return Counter(results.records[video].prompt_key for video in videos)

    selective = [name for name, values in own.items() if values.by_video and _omits_videos(name, values)]
    if not selective:
        return required, None
    certain = count(_select_countable(own).values())
    listed: Counter[str] = Counter()
    for model in (own, *models):
        listed |= count([model[name] for name in selective if name in model])

    # A prompt may have lost all its videos in all models.
    if required.own_prompts:
        most_prompts = len(certain) + sum(NUM_OWN_PROMPTS[name] for name in selective)
    else:
        most_prompts = len(certain) or required.asked.number
    counts = certain
    if required.own_prompts or not certain:
        counts = Counter({**dict.fromkeys(listed, max((certain or listed).values())), **certain})
    if len(counts) < required.asked.number <= most_prompts:
        required = replace(required, asked=structs.replace(required.asked, number=0))
    return required, counts
