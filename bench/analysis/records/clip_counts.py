"""The length of a video that is known only from result files, which is its number of clips."""

from dataclasses import dataclass

from bench.analysis.broken import MIN_DURATION_RATIO
from bench.store.records import Record


@dataclass(frozen=True)
class ResultFileRecord(Record):
    """The record of a video that is known only from result files. Such records are never stored.

    Attributes:
        num_clips: The average number of clips in its model's videos, or None if the files do not show it.
    """

    num_clips: int | None = None


def get_num_clips(record: Record) -> int | None:
    """Return the number of clips in a video that is known only from result files, or None."""
    return record.num_clips if isinstance(record, ResultFileRecord) else None


def have_similar_lengths(first_clips: float, second_clips: float) -> bool:
    """Return whether two videos with these numbers of clips may be about equally long. A last clip may be partial."""
    return min(first_clips, second_clips) + 1 >= MIN_DURATION_RATIO * max(first_clips, second_clips)
