"""Build the report's CSV tables and `scores.parquet`.

The `key` column identifies a video's record (`cells/METHOD/KEY.json`), regardless of its prompt id and seed.
"""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path

import numpy as np
import pandas as pd

from bench._system.garbage_collection import gc_disabled
from bench.analysis.dataframes.breaks import FIELDS, merge_cuts
from bench.analysis.dataframes.costs import COSTS, video_costs
from bench.analysis.dataframes.summary import STATISTIC_COLUMNS, index_summaries
from bench.analysis.leaderboard.report import Report
from bench.analysis.ranking.flags import settings_labels
from bench.analysis.results import Results
from bench.analysis.scores import settings_hash
from bench.analysis.stats.intervals import NO_SUMMARY
from bench.analysis.temporal.windows import column_metric, column_name
from bench.config.prompt import Prompt
from bench.store.records import Record
from metrics.aggregation.drift import DRIFTS
from metrics.api import MetricInfo

PARQUET_BATCH_VIDEOS = 1000
"""Videos per Parquet batch. As Python objects, the rows take about a hundred times the size of the file."""

SUMMARY_COLUMNS = {name: name for name in STATISTIC_COLUMNS}

SUMMARY_FILES: Mapping[str, tuple[Collection[str], Mapping[str, str]]] = {
    "curves.csv": (["prefix"], {"metric": "metric", "method": "method", "stop": "frames", **SUMMARY_COLUMNS}),
    "timelines.csv": (
        ["sliding"],
        {name: name for name in ("metric", "method", "start", "stop", "mean", "n", "undefined")},
    ),
    "drift-ends.csv": (
        ["first", "last", "change", "slope"],
        {"metric": "metric", "method": "method", "reading": "quantity", **SUMMARY_COLUMNS},
    ),
    "drift.csv": (DRIFTS, {"metric": "metric", "reading": "definition", "method": "method", **SUMMARY_COLUMNS}),
    "seams.csv": (
        ["seam"],
        {"method": "method", "start": "frame", "mean": "contrast", **{n: n for n in ("low", "high", "n", "undefined")}},
    ),
}
"""The CSV files that are selections of `Report.summary`.

Each file name maps to the readings that the file includes and to its headers by source column, in output order.
"""


def tabulate_summary(report: Report, name: str) -> pd.DataFrame:
    """Return the table of one file in `SUMMARY_FILES`, sorted by its identifying columns and then by window."""
    readings, headers = SUMMARY_FILES[name]
    rows = report.summary[report.summary["reading"].isin(readings)]
    order = [column for column in headers if column in ("metric", "method", "reading")]
    return rows.sort_values([*order, "window"])[[*headers]].rename(columns=headers)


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
    name_parts = tests["metric"].str.partition("@") if len(tests) else pd.DataFrame(columns=[0, 1, 2])
    return tests.assign(metric=name_parts[0], definition=name_parts[2]).rename(columns={"prompts": "n"})[
        [*DRIFT_TEST_COLUMNS]
    ]


# -- Tables of models --------------------------------------------------------------------------------------------------


def tabulate_results(report: Report) -> pd.DataFrame:
    """Return `table1.csv`: the results table at full precision, with one row per model.

    `METRIC_compared` is false if the score is not comparable with those of the other models. `METRIC_own_mean` is the
    mean without the shared first chunk, and `METRIC_own_n` is the number of videos in that mean.
    """
    own_summaries = index_summaries(report.summary, ["own"])
    lines = []
    for row in report.rows:
        names = ("method", "title", "block", "group", "own_start", "planned", "ok", "failed", "skipped", "pending")
        line = {name: getattr(row, name) for name in (*names, "ranked")}
        line["flags"] = "; ".join(flag.word for flag in row.flags)
        for name in (column.name for column in report.columns):
            own_summary = own_summaries.get((column_name(name, "own"), row.method, 0), NO_SUMMARY)
            parts = dataclasses.asdict(row.scores[name]) | {
                "own_mean": own_summary.mean,
                "own_n": own_summary.n,
                "mark": row.marks.get(name, ""),
                "tied": name in row.tied,
                "compared": row.is_compared_on(name),
                "published": row.published.get(name),
            }
            line |= {f"{name}_{part}": value for part, value in parts.items()}
        lines.append({**line, **{key: row.cost[key] for key in COSTS}, "hardware": row.hardware})
    return pd.DataFrame(lines, dtype=object)


SCORE_ID_COLUMNS = (
    *("run", "profile", "prompt_set", "method", "title", "block", "group"),
    *("metric", "unit", "better", "compared", "settings", "frames"),
)
"""The columns of `scores.csv` that precede the statistics. They are written even if the run has no metric."""


def tabulate_mean_scores(report: Report) -> pd.DataFrame:
    """Return `scores.csv`: one row per model, metric and frame range.

    `frames` is "all", or "own" for the video without the shared first chunk. `compared` is false if the score is not
    comparable with those of the other models. `settings` are the metric settings that produced the model's scores.
    `lower_bound` is true for a mean stable time that includes videos which end before they degrade.
    """
    info = report.info
    own_summaries = index_summaries(report.summary, ["own"])
    lines = []
    for row in report.rows:
        records = report.results.finished(row.method)
        model_fields = {"run": info.name, "profile": row.profile or info.profile, "prompt_set": info.prompt_set}
        model_fields |= {name: getattr(row, name) for name in ("method", "title", "block", "group")}
        for column in report.columns:
            metric_fields: dict[str, object] = {"metric": column.name, "unit": column.unit, "better": column.better}
            metric_fields["compared"] = row.is_compared_on(column.name)
            metric_fields["lower_bound"] = column.name in row.lower_bounds
            metric_fields["settings"] = " | ".join(settings_labels(records, column_metric(column.name)))
            own_summary = own_summaries.get((column_name(column.name, "own"), row.method, 0))
            for frames, summary in (("all", row.scores[column.name]), ("own", own_summary)):
                if summary is not None:
                    lines.append({**model_fields, **metric_fields, "frames": frames, **dataclasses.asdict(summary)})
    return pd.DataFrame(lines, columns=[*SCORE_ID_COLUMNS, *STATISTIC_COLUMNS, "lower_bound"], dtype=object)


def tabulate_training(report: Report) -> pd.DataFrame:
    """Return `training.csv`: the mean score of each metric at each training step."""
    lines = [
        {"metric": column.name, "step": step, **dataclasses.asdict(row.scores[column.name])}
        for column in report.columns
        for step, row in report.steps.items()
    ]
    return pd.DataFrame(lines, dtype=object)


# -- Tables of individual videos ---------------------------------------------------------------------------------------

VIDEO_COLUMN_NAMES = {"prompt_id": "prompt", "prompt": "prompt_text", "file": "video"}
"""The CSV header for each column of `Results.videos` that is renamed on export."""

VIDEO_ID_COLUMNS = ("key", "video", "prompt_text")


def join_video_columns(results: Results, rows: pd.DataFrame, columns: Sequence[str]) -> pd.DataFrame:
    """Join `rows` with `Results.videos` and select `columns`. `rows["video"]` holds positions in `Results.videos`."""
    videos = results.videos.drop(columns="video").rename(columns=VIDEO_COLUMN_NAMES)
    indexed = rows.drop(columns="prompt", errors="ignore").rename(columns={"video": "at"}).astype({"at": int})
    return indexed.join(videos[[name for name in columns if name not in indexed]], on="at")[[*columns]]


def tabulate_cuts(results: Results) -> pd.DataFrame:
    """Return `cuts.csv`: every cut and the detectors that found it. `frame` is the first frame after the cut."""
    rows = [(video, *cut) for video, record in enumerate(results.records) for cut in merge_cuts(record)]
    cuts = pd.DataFrame(rows, columns=["video", "frame", "seen_by"])
    return join_video_columns(results, cuts, ["method", "prompt", "seed", "frame", "seen_by", *VIDEO_ID_COLUMNS])


def tabulate_chunks(results: Results) -> pd.DataFrame:
    """Return `chunks.csv`: the time at which each chunk of each video was ready."""
    rows = [
        (video, chunk.seconds, chunk.frames) for video, record in enumerate(results.records) for chunk in record.chunks
    ]
    chunks = pd.DataFrame(rows, columns=["video", "seconds", "frames"])
    return join_video_columns(
        results, chunks, ["method", "prompt", "seed", "seconds", "frames", "fps", "hardware", *VIDEO_ID_COLUMNS]
    )


def tabulate_video_breaks(results: Results) -> pd.DataFrame:
    """Return `breaks.csv`: every break. Within a video, the most confident break comes first."""
    columns = ["method", "prompt", "seed", *FIELDS, *VIDEO_ID_COLUMNS, "label"]
    return join_video_columns(results, results.breaks, columns)


def tabulate_worst_windows(report: Report) -> pd.DataFrame:
    """Return `worst.csv`: each model's worst window on each ranked metric, since a mean can hide a brief collapse.

    The shared first chunk is excluded because the model did not generate it.
    """
    results = report.results
    shared_frames = np.array([results.shared_frames(record) for record in results.records], dtype=int)
    windows = results.scores[(results.scores["reading"] == "sliding") & results.scores["value"].notna()]
    windows = windows[windows["start"] >= shared_frames[windows["video"]]]
    worst = [windows[:0]]
    for metric in report.by_name.values():
        by_model = windows[windows["metric"] == metric.name].groupby("method", observed=True, sort=False)["value"]
        if metric.better != "neither" and len(by_model):
            worst.append(windows.loc[by_model.idxmin() if metric.better == "higher" else by_model.idxmax()])
    chosen = pd.concat(worst)
    chosen["seconds"] = chosen["start"] / results.videos["fps"].to_numpy()[chosen["video"]]
    names = ["method", "metric", "value", "start", "stop", "seconds", "seed", "video", "prompt_text"]
    return join_video_columns(results, chosen, names)


def tabulate_segments(report: Report) -> pd.DataFrame:
    """Return `segments.csv`: the score of every segment of every video, in table order. Segments count from 1."""
    results = report.results
    segments = results.scores[results.scores["reading"] == "segment"]
    segments = report.sort_like_table(segments, ["metric", "method", "video", "window"])
    prompts = [results.sources.records[video].prompt for video in segments["video"]]
    texts = [get_segment_prompt(prompt, number) for prompt, number in zip(prompts, segments["window"], strict=True)]
    names = ["metric", "method", "prompt", "seed", "segment", "start", "stop", "text", "value"]
    return join_video_columns(results, segments.assign(segment=segments["window"] + 1, text=texts), names)


def get_segment_prompt(prompt: Prompt, number: int) -> str:
    """Return the prompt text of segment `number`, counted from 0. The last text also applies to later segments."""
    texts = [prompt.text, *(change.text for change in prompt.changes)]
    return texts[min(number, len(texts) - 1)]


def tabulate_video_scores(scores: pd.DataFrame) -> pd.DataFrame:
    """Return `videos.csv`: the DataFrame of `load`, with each video's key instead of its file paths."""
    keyed = scores.assign(record=[Path(path).stem for path in scores["record"]]).rename(columns={"record": "key"})
    return pd.DataFrame(keyed.drop(columns="video"))


# -- Parquet -----------------------------------------------------------------------------------------------------------


@gc_disabled()
def write_parquet(report: Report, path: Path) -> None:
    """Write `scores.parquet` in long form, with one row per video, metric and named value.

    The score itself is named "value", and its numeric details keep their names. Costs are listed under the metric
    "cost". Scores with the same `settings_hash` have the same metric version and settings, so they can be combined.
    """
    import pyarrow as pa
    import pyarrow.parquet as pq

    records = report.results.sources.records
    videos = report.results.videos
    schema = pa.schema(
        [(name, pa.string()) for name in ("method", "title", "prompt_id", "prompt")]
        + [("tags", pa.list_(pa.string())), ("seed", pa.type_for_alias(str(videos["seed"].dtype)))]
        + [("status", pa.string()), ("num_frames", pa.int64()), ("fps", pa.float64())]
        + [(name, pa.string()) for name in ("start", "video", "video_sha256", "metric", "unit", "better", "name")]
        + [("value", pa.float64())]
        + [(name, pa.string()) for name in ("version", "settings", "settings_hash", "reason")]
    )
    files = videos["file"].tolist()
    with pq.ParquetWriter(path, schema) as file:
        for first in range(0, len(records) or 1, PARQUET_BATCH_VIDEOS):
            batch = zip(
                records[first : first + PARQUET_BATCH_VIDEOS], files[first : first + PARQUET_BATCH_VIDEOS], strict=True
            )
            rows = [row for record, video_path in batch for row in _iter_parquet_rows(record, report, video_path)]
            file.write_table(pa.Table.from_pylist(rows, schema=schema))


def _iter_parquet_rows(record: Record, report: Report, video_path: str) -> Iterator[dict[str, object]]:
    video: dict[str, object] = {
        "method": record.method,
        "title": record.title,
        "prompt_id": record.prompt.id,
        "prompt": record.prompt.text,
        "tags": list(record.prompt.tags),
        "seed": record.seed,
        "status": record.status,
        "num_frames": record.num_frames or None,
        "fps": record.fps or None,
        "start": record.start,
        "video": video_path,
        "video_sha256": record.video_sha256,
    }
    if record.status != "ok":
        yield {**video, "reason": record.reason}
        return
    columns: Mapping[str, MetricInfo] = report.by_name
    for name, value in report.values[record.key].items():
        score = record.scores[column_metric(name)]
        column = columns.get(name)
        fields = {
            **video,
            "metric": name,
            "unit": column.unit if column else None,
            "better": column.better if column else None,
            "version": score.version,
            "settings": json.dumps(score.settings, sort_keys=True, ensure_ascii=False),
            "settings_hash": settings_hash(score),
            "reason": score.reason,
        }
        yield {**fields, "name": "value", "value": value}
        parts = score.parts if name in record.scores else {}
        yield from (
            {**fields, "name": part, "value": float(detail)}
            for part, detail in parts.items()
            if isinstance(detail, int | float)
        )
    yield from (
        {**video, "metric": "cost", "name": name, "value": value} for name, value in video_costs(record).items()
    )
