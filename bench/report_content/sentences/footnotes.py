"""The sentences on a table's intervals, tests, settings and flags."""

from collections.abc import Iterator, Sequence
from pathlib import Path

import pandas as pd

from bench._system.console import count_noun, join_words
from bench.analysis.dataframes.comparisons import count_fewest_prompts, has_too_few_prompts, name_test
from bench.analysis.inline_code import without_backticks
from bench.analysis.metric_names import is_mawe, is_survival_time
from bench.analysis.ranking.marks import is_better_mean
from bench.analysis.ranking.rows import TableRow
from bench.analysis.records.mismatches import settings_labels
from bench.analysis.stats.intervals import ENOUGH_CLUSTERS
from bench.analysis.temporal.windows import column_metric
from bench.analysis.titles import display_title
from bench.report_content.sentences.notes import Note
from bench.store.external_videos import may_be_outdated, outdated_reason
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.failures.time_to_failure import TIME_TO_FAILURE
from metrics.stability import STABLE_TIME

UNVERIFIED_CAUSE = (
    "an earlier release decoded held frames of animations and some uses of --rate differently, and the video files are "
    "not available to check"
)


def describe_intervals(rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record]) -> str:
    """Describe the table's confidence intervals, with a warning if they are too narrow. Empty if it has none."""
    prompt_counts = []
    for row in rows:
        if any(score.low is not None for score in row.scores.values()):
            prompts = {record.prompt_key for record in records if record.method == row.method and record.status == "ok"}
            prompt_counts.append(len(prompts))
    if not prompt_counts:
        return ""
    reasons = []
    if min(prompt_counts) < ENOUGH_CLUSTERS:
        reasons.append(f"with {min(prompt_counts)} prompts")
    if shows_heavy_tailed_mawe(rows, columns):
        reasons.append("for MAWE, which varies widely between prompts")
    description = "95% bootstrap confidence intervals over prompts"
    return f"{description}, too narrow {join_words(reasons)}" if reasons else description


def shows_heavy_tailed_mawe(rows: Sequence[TableRow], columns: Sequence[MetricInfo]) -> bool:
    """Return whether a table has a column of MAWE, and a ranked model whose MAWE has a heavy tail."""
    return any(map(is_mawe, columns)) and any(row.ranked and row.has_heavy_tailed_mawe for row in rows)


def explain_intervals(rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record]) -> str:
    """Return the sentence on a table's confidence intervals, or "" if it has none."""
    intervals = describe_intervals(rows, columns, records)
    return f"Brackets: {intervals}." if intervals else ""


def explain_settings(columns: Sequence[MetricInfo], records: Sequence[Record]) -> Iterator[str]:
    """Yield a sentence on each column whose scores come from several settings."""
    for column in columns:
        labels = settings_labels(records, column_metric(column.name))
        if len(labels) > 1:
            title = without_backticks(display_title(column))
            yield f"{title} was computed with {len(labels)} different settings ({' | '.join(labels)})."


def explain_flags(rows: Sequence[TableRow]) -> Iterator[str]:
    """Yield one note for each distinct flag, with the models that have it."""
    flagged: dict[str, list[str]] = {}
    for row in rows:
        for flag in row.flags:
            flagged.setdefault(flag.sentence, []).append(without_backticks(row.title))
    for sentence, titles in flagged.items():
        if len(titles) == 1:
            subject = titles[0]
        elif len(titles) == len(rows) > 2:
            subject = "Every model"
        else:
            subject = f"{join_words(titles)}, each"
        yield f"{subject}: {sentence}"


def describe_tests(comparisons: pd.DataFrame) -> str:
    """Return the note on the significance tests."""
    return f"Significance: {name_test(comparisons)}.{_warn_of_few_prompts(comparisons)}"


def _warn_of_few_prompts(comparisons: pd.DataFrame) -> str:
    """Return a sentence to append, with a leading space, if there are too few prompts for a test. Otherwise ""."""
    if not has_too_few_prompts(comparisons):
        return ""
    per_pair = comparisons.groupby(["first", "second"])["prompts"].max()
    prompts = count_noun(per_pair.max(), "prompt")
    if per_pair.min() < per_pair.max():
        prompts = f"{per_pair.min()} to {per_pair.max()} shared prompts per pair of models"
    return f" With {prompts}, no difference can be significant: a test needs {count_fewest_prompts(comparisons)}."


def explain_excused_degradation(rows: Sequence[TableRow], columns: Sequence[MetricInfo]) -> list[str]:
    """Return a sentence if a table shows a time to failure that is longer than the stable time beside it."""
    times = {column.name for column in columns if is_survival_time(column)}
    if times != {TIME_TO_FAILURE.name, STABLE_TIME}:
        return []
    for row in rows:
        failure, stable = row.scores[TIME_TO_FAILURE.name].mean, row.scores[STABLE_TIME].mean
        if failure is not None and stable is not None and is_better_mean(TIME_TO_FAILURE, failure, stable):
            return ["Unlike the stable time, the time to failure excuses mild degradation that recovers."]
    return []


def describe_outdated_scores(records: Sequence[Record]) -> Iterator[Note]:
    """Yield a note for each reason why this release would decode external videos to other frames than were scored.

    Only the video file shows whether it is affected. If the file is unavailable, the scores "may be" outdated.
    """
    titles_by_finding: dict[tuple[str, str], list[str]] = {}
    for record in filter(may_be_outdated, records):
        path = Path(record.source)
        reason = outdated_reason(record, path) if path.is_absolute() else None  # A bundle stores only file names.
        if reason is None:
            finding = ("may be", UNVERIFIED_CAUSE)
        elif reason:
            finding = ("are", reason)
        else:
            continue
        titles_by_finding.setdefault(finding, []).append(without_backticks(record.title))
    for (verb, cause), titles in titles_by_finding.items():
        models = join_words(list(dict.fromkeys(titles)))
        text = f"The scores of {count_noun(len(titles), 'video')} of {models} {verb} outdated: {cause}."
        yield Note(f"{text} Run the same `score` command again to update them.", is_warning=True, caption=text)
