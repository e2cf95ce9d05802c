"""Build the report's CSV tables.

The `key` column identifies a video's record (`cells/METHOD/KEY.json`), regardless of its prompt id and seed. Two
versions of a model have the same stored keys, so each of their keys gets a suffix from the video's content.
"""

import dataclasses
from collections.abc import Collection, Iterator, Mapping, Sequence

import numpy as np
import pandas as pd

from bench._system.console import escape_text
from bench.analysis.dataframes.break_rows import FIELDS, merge_cuts
from bench.analysis.dataframes.costs import COSTS
from bench.analysis.dataframes.summary import STATISTIC_COLUMNS, index_summaries
from bench.analysis.metric_names import MAWE
from bench.analysis.model_events.pooling import ModelEvent
from bench.analysis.ranking.marks import Ranking
from bench.analysis.ranking.rows import TableRow
from bench.analysis.records.mismatches import settings_labels
from bench.analysis.records.training_runs import list_training_runs, name_curve
from bench.analysis.results import Results
from bench.analysis.stats.intervals import NO_SUMMARY, Summary
from bench.analysis.stats.survival import SurvivalStep
from bench.analysis.temporal.windows import column_metric, column_name
from bench.config.prompt import Prompt
from bench.report_content.sections.event_breaks import add_model_events
from bench.report_content.sections.report import Report
from metrics.aggregation.drift import DRIFTS


def tabulate_summaries(report: Report) -> dict[str, pd.DataFrame]:
    """Return the files that are a selection of `Report.summary`, by name."""

    def select(readings: Collection[str], columns: list[str]) -> pd.DataFrame:
        """Return the rows of some readings, sorted by their identifying columns and then by window."""
        rows = report.summary[report.summary["reading"].isin(readings)]
        identifiers = [column for column in columns if column in ("metric", "method", "reading")]
        return rows.sort_values([*identifiers, "window"])[columns]

    curves = select(["prefix"], ["metric", "method", "stop", *STATISTIC_COLUMNS])
    ends = select(["first", "last", "change", "slope"], ["metric", "method", "reading", *STATISTIC_COLUMNS])
    drift = select(DRIFTS, ["metric", "reading", "method", *STATISTIC_COLUMNS])
    seams = select(["seam"], ["method", "start", "mean", "low", "high", "n", "undefined"])
    return {
        "curves.csv": curves.rename(columns={"stop": "frames"}),
        "timelines.csv": select(["sliding"], ["metric", "method", "start", "stop", "mean", "n", "undefined"]),
        "drift-ends.csv": ends.rename(columns={"reading": "quantity"}),
        "drift.csv": drift.rename(columns={"reading": "definition"}),
        "seams.csv": seams.rename(columns={"start": "frame", "mean": "contrast"}),
    }


DRIFT_TEST_COLUMNS = (
    "metric",
    "definition",
    "first",
    "second",
    "difference",
    "low",
    "high",
    "p",
    "n",
    "exact",
    "std",
    "p_holm",
)


def tabulate_drift_tests(tests: pd.DataFrame) -> pd.DataFrame:
    """Return `drift-tests.csv`: one row per metric, drift definition and pair of models."""
    if tests.empty:
        return pd.DataFrame(columns=DRIFT_TEST_COLUMNS)
    name_parts = tests["metric"].str.partition("@")  # A drift column is named METRIC@DEFINITION.
    table = tests.assign(metric=name_parts[0], definition=name_parts[2]).rename(columns={"prompts": "n"})
    return table[list(DRIFT_TEST_COLUMNS)]


# -- Tables of models --------------------------------------------------------------------------------------------------


MODEL_COLUMNS = ("method", "title", "block", "group")
STATUS_COLUMNS = ("own_start", "planned", "ok", "failed", "skipped", "pending", "ranked")
"""Attributes of `TableRow` that are written as columns of the same name."""


def tabulate_results(report: Report) -> pd.DataFrame:
    """Return `table1.csv`: the results table at full precision, with one row per model.

    `METRIC_mark` is the printed mark, and `METRIC_tied` is true if a mean is not significantly worse than the best.
    `METRIC_compared` is false if the score is not comparable with those of the other models. `METRIC_own_mean` is the
    mean without the shared first chunk, and `METRIC_own_n` is the number of videos in that mean.
    """
    own_summaries = index_summaries(report.results.summary_with(["own"]), ["own"])
    lines = []
    for row in report.rows:
        line = {name: getattr(row, name) for name in (*MODEL_COLUMNS, *STATUS_COLUMNS)}
        line["flags"] = "; ".join(flag.word for flag in row.flags)
        for column in report.columns:
            line |= _describe_score(row, report.rankings[column.name], own_summaries)
        for key in COSTS:
            line[key] = row.cost[key]
        line["hardware"] = row.hardware
        if MAWE in row.scores:
            line["mawe_formula"] = "appendix"
            line["mawe_published_formula"] = "appendix" if row.published else ""
        lines.append(line)
    return pd.DataFrame(lines, dtype=object)


def _describe_score(
    row: TableRow, ranking: Ranking, own_summaries: Mapping[tuple[str, str, int], Summary]
) -> dict[str, object]:
    """Return the fields of `table1.csv` for one model and one column."""
    column = ranking.column.name
    own_summary = own_summaries.get((column_name(column, "own"), row.method, 0), NO_SUMMARY)
    fields = {
        **dataclasses.asdict(row.scores[column]),
        "own_mean": own_summary.mean,
        "own_n": own_summary.n,
        "mark": ranking.get_mark(row.method),
        "tied": ranking.is_tied(row.method),
        "compared": row.is_compared_on(column),
        "published": row.published.get(column),
    }
    return {f"{column}_{name}": value for name, value in fields.items()}


SCORE_ID_COLUMNS = (
    *("run", "profile", "prompt_set", "method", "title", "block", "group"),
    *("metric", "unit", "better", "compared", "settings", "frames"),
)
"""The columns of `scores.csv` that precede the statistics. They are written even if the run has no metric."""


def tabulate_mean_scores(report: Report) -> pd.DataFrame:
    """Return `scores.csv`: one row per model, metric and frame range.

    `frames` is "all", or "own" for the video without the shared first chunk. `compared` is false if the score is not
    comparable with those of the other models. `settings` are the metric settings that produced the model's scores.
    `lower_bound` is true for a mean time that includes videos which end before they fail.
    A protocol's totals come last.
    """
    info = report.info
    own_summaries = index_summaries(report.results.summary_with(["own"]), ["own"])
    lines = []
    total_lines = []
    for row in report.rows:
        records = report.results.finished(row.method)
        model_fields = {"run": info.name, "profile": row.profile or info.profile, "prompt_set": info.prompt_set}
        model_fields |= {name: getattr(row, name) for name in (*MODEL_COLUMNS, "ranked")}
        for column in report.columns:
            fields = {
                **model_fields,
                "metric": column.name,
                "unit": column.unit,
                "better": column.better,
                "compared": row.is_compared_on(column.name),
                "lower_bound": column.name in row.lower_bounds,
                "settings": " | ".join(settings_labels(records, column_metric(column.name))),
            }
            lines.append({**fields, "frames": "all", **dataclasses.asdict(row.scores[column.name])})
            own_summary = own_summaries.get((column_name(column.name, "own"), row.method, 0))
            if own_summary is not None:
                lines.append({**fields, "frames": "own", **dataclasses.asdict(own_summary)})
        total_lines += [{**model_fields, **fields} for fields in _describe_totals(report, row.method)]
    columns = [*SCORE_ID_COLUMNS, *STATISTIC_COLUMNS, "lower_bound", "ranked"]
    return pd.DataFrame([*lines, *total_lines], columns=columns, dtype=object)


def _describe_totals(report: Report, method: str) -> Iterator[dict[str, object]]:
    """Yield the fields of `scores.csv` for each total of a model's protocol. `n` is 0 without values per video."""
    ranking = report.protocol.ranking if report.protocol else None
    if ranking is None or method not in ranking.rows:
        return
    row = ranking.rows[method]
    for total in ranking.data_columns:
        fields = {"metric": total.name, "unit": total.unit, "better": total.better, "settings": "", "frames": "all"}
        summary = dataclasses.asdict(row.scores[total.name])
        yield {
            **fields,
            "ranked": row.ranked,
            "compared": row.is_compared_on(total.name),
            "lower_bound": False,
            **summary,
        }


def tabulate_comparisons(report: Report) -> pd.DataFrame:
    """Return `comparisons.csv`: the tests of the metrics, then of a blind review, and then of a protocol's totals.

    With a baseline, it has the tests of the ablation instead. The models' titles come last, because programs read the
    other columns by position.
    """
    further = [report.review.comparisons] if report.review else []
    if report.protocol is not None and (ranking := report.protocol.ranking):
        names = [total.name for total in ranking.data_columns]
        further.append(ranking.comparisons[ranking.comparisons["metric"].isin(names)])
    table = pd.concat([report.comparisons, *(tests for tests in further if len(tests))], ignore_index=True)
    if report.ablation is not None:
        table = report.ablation.comparisons
    titles = {row.method: row.title for row in report.rows}
    return table.assign(first_title=table["first"].map(titles), second_title=table["second"].map(titles))


def tabulate_training(report: Report) -> pd.DataFrame:
    """Return `training.csv`: each metric's mean at each training step.

    With several runs, `run` names the curve. `folder` names the run that has the row's checkpoint.
    """
    curves = report.training_curves
    checkpoints = list_training_runs(report.info)
    lines = []
    for column in report.columns:
        for runs, rows in curves.items():
            for step, row in rows.items():
                summary = dataclasses.asdict(row.scores[column.name])
                folder = next(run for run in runs if row.method in checkpoints[run])
                names = {"run": name_curve(runs), "folder": folder}
                lines.append({"metric": column.name, "step": step, **summary, **names})
    table = pd.DataFrame(lines, dtype=object)
    num_runs = sum(len(runs) for runs in curves)
    return table if num_runs > 1 else table.drop(columns="run", errors="ignore")


def tabulate_survival(report: Report) -> pd.DataFrame:
    """Return the table of `survival.csv`: one row per model and step of its Kaplan-Meier curve."""
    curves = {model.row.method: model.survival for model in report.stability}
    lines = []
    for row in report.rows:
        for step in curves.get(row.method, ()):
            lines.append({"method": row.method, "title": row.title, **dataclasses.asdict(step)})
    step_columns = [field.name for field in dataclasses.fields(SurvivalStep)]
    return pd.DataFrame(lines, columns=["method", "title", *step_columns])


# -- Tables of individual videos ---------------------------------------------------------------------------------------

VIDEO_COLUMN_NAMES = {"prompt_id": "prompt", "prompt": "prompt_text", "file": "video"}
"""The CSV header for each column of `Results.videos` that is renamed on export."""

VIDEO_ID_COLUMNS = ("key", "video", "prompt_text")


def list_video_files(results: Results) -> list[str]:
    """Return each video's path for exported files. For a bundle, this is the stored name, not the unpacked location."""
    pairs = zip(results.sources.records, results.videos["file"], strict=True)
    return [escape_text(record.source) if record.source and file else file for record, file in pairs]


def join_video_columns(results: Results, rows: pd.DataFrame, columns: Sequence[str]) -> pd.DataFrame:
    """Join `rows` with `Results.videos` and select `columns`. `rows["video"]` holds positions in `Results.videos`."""
    # In the files, "video" is the video's path and "prompt" is the prompt's id. Both come from `videos`.
    videos = (
        results.videos.drop(columns="video").assign(file=list_video_files(results)).rename(columns=VIDEO_COLUMN_NAMES)
    )
    rows = rows.drop(columns="prompt", errors="ignore")
    rows = rows.rename(columns={"video": "video_index"}).astype({"video_index": int})
    missing_columns = [name for name in columns if name not in rows]
    joined = rows.join(videos[missing_columns], on="video_index")
    return joined[list(columns)]


def tabulate_cuts(results: Results) -> pd.DataFrame:
    """Return `cuts.csv`: every cut and the detectors that found it. `frame` is the first frame after the cut."""
    rows = []
    for video, record in enumerate(results.records):
        for frame, seen_by in merge_cuts(record):
            rows.append((video, frame, seen_by))
    cuts = pd.DataFrame(rows, columns=["video", "frame", "seen_by"])
    return join_video_columns(results, cuts, ["method", "prompt", "seed", "frame", "seen_by", *VIDEO_ID_COLUMNS])


def tabulate_chunks(results: Results) -> pd.DataFrame:
    """Return `chunks.csv`: the time at which each chunk of each video was ready."""
    rows = []
    for video, record in enumerate(results.records):
        for chunk in record.chunks:
            rows.append((video, chunk.seconds, chunk.frames))
    chunks = pd.DataFrame(rows, columns=["video", "seconds", "frames"])
    columns = ["method", "prompt", "seed", "seconds", "frames", "fps", "hardware", *VIDEO_ID_COLUMNS]
    return join_video_columns(results, chunks, columns)


def tabulate_video_breaks(results: Results, events: Sequence[ModelEvent] = ()) -> pd.DataFrame:
    """Return `breaks.csv`: every break. Within a video, the most confident break comes first, and `events` last."""
    columns = ["method", "prompt", "seed", *FIELDS, *VIDEO_ID_COLUMNS, "label"]
    return join_video_columns(results, add_model_events(results, events), columns)


def tabulate_worst_windows(report: Report) -> pd.DataFrame:
    """Return `worst.csv`: each model's worst window on each ranked metric, since a mean can hide a brief collapse.

    The shared first chunk is excluded because the model did not generate it.
    """
    results = report.results
    shared_frames = np.array([results.shared_frames(record) for record in results.records], dtype=int)
    scores = results.scores_with(["sliding"])
    scores = scores.assign(value=scores["measured"])
    windows = scores[(scores["reading"] == "sliding") & scores["value"].notna()]
    windows = windows[windows["start"] >= shared_frames[windows["video"]]]
    worst = [windows[:0]]  # The empty table supplies the columns if no metric has a window.
    for metric in report.by_name.values():
        metric_windows = windows[windows["metric"] == metric.name]
        if metric.better == "neither" or metric_windows.empty:
            continue
        by_model = metric_windows.groupby("method", observed=True, sort=False)["value"]
        worst_indices = by_model.idxmin() if metric.better == "higher" else by_model.idxmax()
        worst.append(windows.loc[worst_indices])
    chosen = pd.concat(worst)
    frame_rates = results.videos["fps"].to_numpy()
    chosen["seconds"] = chosen["start"] / frame_rates[chosen["video"]]
    names = ["method", "metric", "value", "start", "stop", "seconds", "seed", "video", "prompt_text"]
    return join_video_columns(results, chosen, names)


def tabulate_segments(report: Report) -> pd.DataFrame:
    """Return `segments.csv`: the score of every segment of every video, in table order. Segments count from 1."""
    results = report.results
    scores = results.scores_with(["segment"])
    segments = scores[scores["reading"] == "segment"]
    segments = report.sort_like_table(segments, ["metric", "method", "video", "window"])
    prompts = [results.sources.records[video].prompt for video in segments["video"]]
    texts = [get_segment_prompt(prompt, number) for prompt, number in zip(prompts, segments["window"], strict=True)]
    names = ["metric", "method", "prompt", "seed", "segment", "start", "stop", "text", "value"]
    return join_video_columns(results, segments.assign(segment=segments["window"] + 1, text=texts), names)


def get_segment_prompt(prompt: Prompt, number: int) -> str:
    """Return the prompt text of segment `number`, counted from 0. The last text also applies to later segments."""
    return prompt.texts[min(number, len(prompt.changes))]


def tabulate_video_scores(scores: pd.DataFrame, videos: pd.DataFrame) -> pd.DataFrame:
    """Return `videos.csv`: the DataFrame of `load`, with each video's key from `videos` instead of its file paths."""
    keys = scores["record"].map(dict(zip(videos["record"], videos["key"], strict=True)))
    table = scores.assign(record=keys).rename(columns={"record": "key"})  # Renaming keeps the column's position.
    return pd.DataFrame(table.drop(columns="video"))
