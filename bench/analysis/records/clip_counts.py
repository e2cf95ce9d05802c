"""The length of a video that is known only from result files, which is its number of clips."""

from bench.analysis.records.common_duration import MIN_DURATION_RATIO
from bench.store.records import Record

NUM_CLIPS_PREFIX = "clips per video: "
"""The start of the flag in which a record states this number. Such records are never stored."""


def get_num_clips(record: Record) -> int | None:
    """Return the number of clips in a record's flags, or None."""
    counts = [flag.removeprefix(NUM_CLIPS_PREFIX) for flag in record.flags if flag.startswith(NUM_CLIPS_PREFIX)]
    return int(counts[0]) if counts else None


def have_similar_lengths(first_clips: float, second_clips: float) -> bool:
    """Return whether two videos with these numbers of clips may be about equally long. A last clip may be partial."""
    return min(first_clips, second_clips) + 1 >= MIN_DURATION_RATIO * max(first_clips, second_clips)
