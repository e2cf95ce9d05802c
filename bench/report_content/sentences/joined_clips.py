"""Name the programs and pipelines that are called several times per video, although they take no frames.

Each call starts from the prompt alone, so the cuts between the clips come from the setup and not from the model.
"""

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from bench._system.console import join_words
from bench.analysis.inline_code import without_backticks
from bench.analysis.records.sources import Sources
from bench.config.profile_sections import Settings
from bench.report_content.sentences.phrases import format_range
from bench.store.records import Record


def describe_joined_clips(run: Sources) -> Iterator[str]:
    """Yield a sentence for each number of independent clips that the finished videos of some models consist of."""
    counts = defaultdict(list)
    for record in run.records:
        if record.has_independent_calls and record.status == "ok" and record.method in run.definitions:
            counts[record.title].append(_count_clips(record, run.definitions[record.method].settings))
    return describe_clip_counts(counts)


def _count_clips(record: Record, settings: Settings) -> int:
    """Count the calls behind a video's frames. A report may have shortened the video."""
    if not settings.get("serve"):
        return len(record.seams) + 1
    # A served program also reports the seams within a call.
    clip_frames = record.calls[0].request.get("new_frames") if record.calls else None
    if record.has_unscored_frames and isinstance(clip_frames, int) and clip_frames > 0:
        return min(len(record.calls), math.ceil(record.num_frames / clip_frames))
    return max(1, len(record.calls))


def describe_clip_counts(counts_by_title: Mapping[str, Sequence[int]]) -> Iterator[str]:
    """Yield a sentence for each group of models whose videos consist of equally many clips."""
    titles_by_count = defaultdict(list)
    for title, counts in counts_by_title.items():
        if max(counts) > 1:
            titles_by_count[format_range(str(min(counts)), str(max(counts)))].append(without_backticks(title))
    for count, titles in titles_by_count.items():
        yield (
            f"Each video of {join_words(titles)} joins {count} independent clips, generated without conditioning "
            "frames. The joins can count as cuts."
        )
