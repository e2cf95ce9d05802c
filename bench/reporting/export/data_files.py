"""The tables that programs read: each is a selection of the frames with a list of columns, and one holds every number.

`key` names the record of a video in all of them (`cells/METHOD/KEY.json`), whatever its prompt and seed are called.
"""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path

import numpy as np
import pandas as pd

from bench._system.garbage_collection import gc_disabled
from bench.analysis.dataframes.costs import COSTS, video_costs
from bench.analysis.dataframes.summary import STATISTIC_COLUMNS, index_summaries
from bench.analysis.leaderboard.flags import settings_labels
from bench.analysis.leaderboard.report import Report
from bench.analysis.results import Results
from bench.analysis.scores import settings_hash
from bench.analysis.stats.intervals import NO_SUMMARY
from bench.analysis.temporal.breaks_table import FIELDS, merge_cuts
from bench.analysis.temporal.windows import column_metric, column_name
from bench.config.prompt import Prompt
from bench.store.records import Record
from metrics.aggregation.drift import DRIFTS
from metrics.api import MetricInfo

PARQUET_BATCH_VIDEOS = 1000
"""Videos whose numbers are written together: as Python objects they take a hundred times the memory of the file."""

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
"""Selections of the frame `summary` by name of their files: readings, and the head of every column, in order."""


def tabulate_summary(report: Report, name: str) -> pd.DataFrame:
    """Returns one of `SUMMARY_FILES`, sorted by what its first columns name."""
    readings, heads = SUMMARY_FILES[name]
    rows = report.summary[report.summary["reading"].isin(readings)]
    order = [column for column in heads if column in ("metric", "method", "reading")]
    return rows.sort_values([*order, "window"])[[*heads]].rename(columns=heads)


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
    """Returns the tests of drifts, one row per metric, definition and pair of methods."""
    named = tests["metric"].str.partition("@") if len(tests) else pd.DataFrame(columns=[0, 1, 2])
    return tests.assign(metric=named[0], definition=named[2]).rename(columns={"prompts": "n"})[[*DRIFT_TEST_COLUMNS]]


# -- rows of the table -------------------------------------------------------------------------------------------------


def tabulate_results(report: Report) -> pd.DataFrame:
    """Returns Table 1 at full precision, one row per method.

    `METRIC_compared` is false where the score may not stand beside those of the other rows; `METRIC_own_mean` are the
    means without the shared first chunk, `METRIC_own_n` the videos behind them.
    """
    own, lines = index_summaries(report.summary, ["own"]), []
    for row in report.rows:
        names = ("method", "title", "block", "group", "own_start", "planned", "ok", "failed", "skipped", "pending")
        line = {name: getattr(row, name) for name in (*names, "ranked")}
        line["flags"] = "; ".join(flag.word for flag in row.flags)
        for name in (column.name for column in report.columns):
            without = own.get((column_name(name, "own"), row.method, 0), NO_SUMMARY)
            parts = dataclasses.asdict(row.scores[name]) | {
                "own_mean": without.mean,
                "own_n": without.n,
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
"""Columns of `scores.csv` before those of the summary; a table without a metric has them, too."""


def tabulate_mean_scores(report: Report) -> pd.DataFrame:
    """Returns every mean in tidy form: one row per method, metric and stretch of frames.

    `frames` is "all", or "own" for the video without the shared first chunk; `compared` is false where the score may
    not stand beside those of the other rows; `settings` are those the row's scores were computed with.
    """
    info, own, lines = report.info, index_summaries(report.summary, ["own"]), []
    for row in report.rows:
        made = report.results.finished(row.method)
        run = {"run": info.name, "profile": row.profile or info.profile, "prompt_set": info.prompt_set}
        run |= {name: getattr(row, name) for name in ("method", "title", "block", "group")}
        for column in report.columns:
            about: dict[str, object] = {"metric": column.name, "unit": column.unit, "better": column.better}
            about["compared"] = row.is_compared_on(column.name)
            about["settings"] = " | ".join(settings_labels(made, column_metric(column.name)))
            without = own.get((column_name(column.name, "own"), row.method, 0))
            for frames, summary in (("all", row.scores[column.name]), ("own", without)):
                if summary is not None:
                    lines.append({**run, **about, "frames": frames, **dataclasses.asdict(summary)})
    return pd.DataFrame(lines, columns=[*SCORE_ID_COLUMNS, *STATISTIC_COLUMNS], dtype=object)


def tabulate_training(report: Report) -> pd.DataFrame:
    """Returns the mean scores of every training step, one row per metric and step."""
    lines = [
        {"metric": column.name, "step": step, **dataclasses.asdict(row.scores[column.name])}
        for column in report.columns
        for step, row in report.steps.items()
    ]
    return pd.DataFrame(lines, dtype=object)


# -- what there is to say of single videos -----------------------------------------------------------------------------

VIDEO_COLUMN_NAMES = {"prompt_id": "prompt", "prompt": "prompt_text", "file": "video"}
"""Names of columns of the frame `videos` in these tables."""

VIDEO_ID_COLUMNS = ("key", "video", "prompt_text")


def join_video_columns(results: Results, found: pd.DataFrame, columns: Sequence[str]) -> pd.DataFrame:
    """Returns columns of rows about single videos, whose positions are in `video`, and of the frame `videos`."""
    named = results.videos.drop(columns="video").rename(columns=VIDEO_COLUMN_NAMES)
    own = found.drop(columns="prompt", errors="ignore").rename(columns={"video": "at"}).astype({"at": int})
    return own.join(named[named.columns.difference(own.columns)], on="at")[[*columns]]


def tabulate_cuts(results: Results) -> pd.DataFrame:
    """Returns every cut of every video, with who sees it; `frame` is the first one after the cut."""
    rows = [(video, *cut) for video, record in enumerate(results.records) for cut in merge_cuts(record)]
    found = pd.DataFrame(rows, columns=["video", "frame", "seen_by"])
    return join_video_columns(results, found, ["method", "prompt", "seed", "frame", "seen_by", *VIDEO_ID_COLUMNS])


def tabulate_chunks(results: Results) -> pd.DataFrame:
    """Returns when every chunk of every video was ready."""
    rows = [(video, one.seconds, one.frames) for video, record in enumerate(results.records) for one in record.chunks]
    found = pd.DataFrame(rows, columns=["video", "seconds", "frames"])
    return join_video_columns(
        results, found, ["method", "prompt", "seed", "seconds", "frames", "fps", "hardware", *VIDEO_ID_COLUMNS]
    )


def tabulate_video_breaks(results: Results) -> pd.DataFrame:
    """Returns every break of every video, the surest of a video first."""
    return join_video_columns(results, results.breaks, ["method", "prompt", "seed", *FIELDS, *VIDEO_ID_COLUMNS])


def tabulate_worst_windows(report: Report) -> pd.DataFrame:
    """Returns the worst window of each metric that ranks, in every row: a mean hides the second of a collapse.

    The shared first chunk, which is no work of the method, does not count.
    """
    results = report.results
    shared = np.array([results.shared_frames(record) for record in results.records], dtype=int)
    windows = results.scores[(results.scores["reading"] == "sliding") & results.scores["value"].notna()]
    windows = windows[windows["start"] >= shared[windows["video"]]]
    found = [windows[:0]]
    for metric in report.by_name.values():
        by_row = windows[windows["metric"] == metric.name].groupby("method", observed=True, sort=False)["value"]
        if metric.better != "neither" and len(by_row):
            found.append(windows.loc[by_row.idxmin() if metric.better == "higher" else by_row.idxmax()])
    chosen = pd.concat(found)
    chosen["seconds"] = chosen["start"] / results.videos["fps"].to_numpy()[chosen["video"]]
    names = ["method", "metric", "value", "start", "stop", "seconds", "seed", "video", "prompt_text"]
    return join_video_columns(results, chosen, names)


def tabulate_segments(report: Report) -> pd.DataFrame:
    """Returns the score of every segment of every video, in table order; segments are numbered from 1."""
    results = report.results
    found = results.scores[results.scores["reading"] == "segment"]
    found = report.sort_like_table(found, ["metric", "method", "video", "window"])
    prompts = [results.sources.records[video].prompt for video in found["video"]]
    texts = [get_segment_prompt(prompt, number) for prompt, number in zip(prompts, found["window"], strict=True)]
    names = ["metric", "method", "prompt", "seed", "segment", "start", "stop", "text", "value"]
    return join_video_columns(results, found.assign(segment=found["window"] + 1, text=texts), names)


def get_segment_prompt(prompt: Prompt, number: int) -> str:
    """Returns the text that a segment shows; segments of a prompt with one text all show that one."""
    texts = [prompt.text, *(change.text for change in prompt.changes)]
    return texts[min(number, len(texts) - 1)]


def tabulate_video_scores(scores: pd.DataFrame) -> pd.DataFrame:
    """Returns the table of `load` with the key of every video in place of its files."""
    named = scores.assign(record=[Path(path).stem for path in scores["record"]]).rename(columns={"record": "key"})
    return pd.DataFrame(named.drop(columns="video"))


# -- every number ------------------------------------------------------------------------------------------------------


@gc_disabled()
def write_parquet(report: Report, path: Path) -> None:
    """Writes every number of every video in long form: one row per video, metric and named value.

    The score itself has the name "value"; numeric parts have their own names; costs have the metric "cost".
    `settings_hash` is equal where version and settings are, so that scores may be joined.
    """
    import pyarrow as pa
    import pyarrow.parquet as pq

    records, videos = report.results.sources.records, report.results.videos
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
            some = zip(
                records[first : first + PARQUET_BATCH_VIDEOS], files[first : first + PARQUET_BATCH_VIDEOS], strict=True
            )
            rows = [row for record, where in some for row in _iter_parquet_rows(record, report, where)]
            file.write_table(pa.Table.from_pylist(rows, schema=schema))


def _iter_parquet_rows(record: Record, report: Report, where: str) -> Iterator[dict[str, object]]:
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
        "video": where,
        "video_sha256": record.video_sha256,
    }
    if record.status != "ok":
        yield {**video, "reason": record.reason}
        return
    columns: Mapping[str, MetricInfo] = report.by_name
    for name, value in report.values[record.key].items():
        score, column = record.scores[column_metric(name)], columns.get(name)
        made = {
            **video,
            "metric": name,
            "unit": column.unit if column else None,
            "better": column.better if column else None,
            "version": score.version,
            "settings": json.dumps(score.settings, sort_keys=True, ensure_ascii=False),
            "settings_hash": settings_hash(score),
            "reason": score.reason,
        }
        yield {**made, "name": "value", "value": value}
        parts = score.parts if name in record.scores else {}
        yield from (
            {**made, "name": part, "value": float(v)} for part, v in parts.items() if isinstance(v, int | float)
        )
    yield from (
        {**video, "metric": "cost", "name": name, "value": value} for name, value in video_costs(record).items()
    )
