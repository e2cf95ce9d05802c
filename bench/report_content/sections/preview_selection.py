"""Select the videos that a report shows: all videos of a small run, or a fixed sample per model of a large run.

Example:
    >>> pick_best_middle_worst(["a", "b", "c", "d", "e", "f", "g"], 1)
    ['a', 'd', 'g']
"""

from collections import Counter
from collections.abc import Collection, Sequence

from bench._system.console import join_words
from bench.analysis.inline_code import without_backticks
from bench.analysis.stats.intervals import is_defined
from bench.analysis.titles import display_title
from bench.report_content.sections.failed_videos import FailedVideo, list_failed_videos
from bench.report_content.sections.report import Report
from bench.store.records import Record
from metrics.api import MetricInfo

MAX_PREVIEWS = 24
"""If a model has more videos than this, the report shows only a sample of them."""

PREVIEWS_PER_RANK = 2
"""Number of best, of median and of worst videos in a sample."""

SHARED_PROMPTS = 5
"""Number of prompts that are shown for every model."""

PREVIEW_PIXELS = 5 * 10**9
"""The pixels that a report decodes for previews: 13 minutes of 832×480 video at 16 fps."""


def sample_videos(report: Report, *, every: bool = False) -> tuple[frozenset[str], str]:
    """Return the keys of the videos to show, and a note on how they were selected (empty if all are shown).

    A sample contains only videos whose files are available, unless no file is available at all.
    """
    records: Sequence[Record] = report.results.records
    counts = Counter(record.method for record in records)
    if every or max(counts.values(), default=0) <= MAX_PREVIEWS:
        return frozenset(record.key for record in records), ""
    shown_in_full = {method for method, count in counts.items() if count <= MAX_PREVIEWS}
    viewable = report.results.sources.viewable_keys
    if viewable:
        records = [record for record in records if record.key in viewable or record.method in shown_in_full]

    first_groups: dict[str, list[Record]] = {}
    for group in _group_by_prompt(records, list_failed_videos(report)):
        first_groups.setdefault(group[0].prompt_key, group)
    shared = list(first_groups.values())[:SHARED_PROMPTS]
    keys = {record.key for group in shared for record in group}
    keys.update(record.key for record in records if record.method in shown_in_full)

    parts = []
    columns = report.columns if report.table_1 is None else report.table_1.columns
    column = next((column for column in columns if column.better != "neither"), None)
    if column is not None:
        for method in counts:
            model_records = [record for record in records if record.method == method]
            keys.update(pick_best_middle_worst(_sort_best_first(report, model_records, column), PREVIEWS_PER_RANK))
        parts = [
            f"the {PREVIEWS_PER_RANK} best",
            f"the {PREVIEWS_PER_RANK} middle",
            f"the {PREVIEWS_PER_RANK} worst by {without_backticks(display_title(column))}",
        ]
    parts.append(f"those of {len(shared)} prompts, chosen by their failures")
    rule = f"For a model with more than {MAX_PREVIEWS} videos, the page shows {join_words(parts)}."
    return frozenset(keys), f"{rule} `python -m bench report --all-videos` shows all videos."


def limit_previews(report: Report, keys: Collection[str], required: Sequence[Record]) -> frozenset[str]:
    """Return `keys` without the videos that exceed `PREVIEW_PIXELS`, and with the `required` videos.

    A prompt is kept for all models or for none, and prompts with failures are preferred. Whatever the limit,
    every model keeps a video. A preview that already exists is kept too.
    """
    sources = report.results.sources
    candidate_keys = sources.viewable_keys.intersection(keys)
    candidates = [record for record in report.results.records if record.key in candidate_keys]
    kept: set[str] = set()
    shown_methods: set[str] = set()
    pixels = 0
    for group in _group_by_prompt(candidates, list_failed_videos(report)):
        pixels += sum(record.num_frames * record.height * record.width for record in group)
        methods = {record.method for record in group}
        if pixels <= PREVIEW_PIXELS or not methods <= shown_methods:
            kept.update(record.key for record in group)
            shown_methods |= methods
    omitted = {record.key for record in candidates if record.key not in kept and sources.preview(record) is None}
    return frozenset(keys).difference(omitted).union(record.key for record in required)


def _group_by_prompt(records: Sequence[Record], failed: Sequence[FailedVideo]) -> list[list[Record]]:
    """Group videos by prompt and seed. Sort by the number of models, of borderline failures, and of all failures."""
    failed_keys = {video.record.key for video in failed}
    borderline_keys = {video.record.key for video in failed if video.stability.is_borderline}
    groups: dict[tuple[str, int], list[Record]] = {}
    positions = {}  # The position of each video among its model's videos with the same seed.
    counts: Counter[tuple[str, int]] = Counter()
    for record in records:
        groups.setdefault((record.prompt_key, record.seed), []).append(record)
        positions[record.key] = counts[record.method, record.seed]
        counts[record.method, record.seed] += 1

    def priority(group: Sequence[Record]) -> tuple[int, ...]:
        keys = {record.key for record in group}
        position = positions[group[0].key]  # Models with their own prompts take turns.
        return -len(keys), -len(keys & borderline_keys), -len(keys & failed_keys), group[0].seed, position

    return sorted(groups.values(), key=priority)


def _sort_best_first(report: Report, records: Sequence[Record], column: MetricInfo) -> list[str]:
    """Return the keys of the finished videos that have a value in a column, the best first."""
    scored = []
    for record in records:
        value = report.values[record.key].get(column.name)
        if record.status == "ok" and is_defined(value):
            scored.append((value, record.key))
    scored.sort(reverse=column.better == "higher")
    return [key for _, key in scored]


def pick_best_middle_worst[T](ordered: Sequence[T], each: int) -> list[T]:
    """Return `each` items from the start, the middle and the end of a sequence. The three groups may overlap."""
    middle = max(0, (len(ordered) - each) // 2)
    return [*ordered[:each], *ordered[middle : middle + each], *ordered[-each:]]
