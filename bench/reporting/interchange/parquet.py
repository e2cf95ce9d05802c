"""Write `scores.parquet` in long form, with one row per video, metric and named value.

The score itself is named "value", and its numeric details keep their names. Costs are listed under the metric "cost".
Scores with the same `settings_hash` have the same metric version and settings, so they can be combined.
"""

import json
from collections.abc import Iterator
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq

from bench._system.console import escape_surrogates
from bench._system.garbage_collection import gc_disabled
from bench.analysis.dataframes.costs import video_costs
from bench.analysis.scores import settings_hash
from bench.analysis.temporal.windows import column_metric
from bench.report_content.sections.report import Report
from bench.reporting.interchange.data_files import list_video_files
from bench.store.records import Record

PARQUET_FILE = "scores.parquet"

PARQUET_BATCH_VIDEOS = 1000
"""Videos per batch. As Python objects, the rows take about a hundred times the size of the file."""


@gc_disabled()
def write_parquet(report: Report, path: Path) -> None:
    """Write the scores and costs of every video."""
    seed_type = pa.type_for_alias(str(report.results.videos["seed"].dtype))
    schema = pa.schema(
        {
            "method": pa.string(),
            "title": pa.string(),
            "prompt_id": pa.string(),
            "prompt": pa.string(),
            "tags": pa.list_(pa.string()),
            "seed": seed_type,
            "status": pa.string(),
            "num_frames": pa.int64(),
            "fps": pa.float64(),
            "start": pa.string(),
            "video": pa.string(),
            "video_sha256": pa.string(),
            "metric": pa.string(),
            "unit": pa.string(),
            "better": pa.string(),
            "name": pa.string(),
            "value": pa.float64(),
            "version": pa.string(),
            "settings": pa.string(),
            "settings_hash": pa.string(),
            "reason": pa.string(),
        }
    )
    videos = list(zip(report.results.sources.records, list_video_files(report.results), strict=True))
    # Arrow would encode the path as UTF-8, whatever the locale.
    with path.open("wb") as stream, pq.ParquetWriter(stream, schema) as file:
        for first in range(0, max(1, len(videos)), PARQUET_BATCH_VIDEOS):  # A run without videos has one empty batch.
            rows: list[dict[str, object]] = []
            for record, video_path in videos[first : first + PARQUET_BATCH_VIDEOS]:
                rows.extend(_iter_video_rows(report, record, video_path))
            file.write_table(pa.Table.from_pylist(rows, schema=schema))


def _iter_video_rows(report: Report, record: Record, video_path: str) -> Iterator[dict[str, object]]:
    """Yield the rows of one video. An unfinished video has a single row, with the reason."""
    video_fields: dict[str, object] = {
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
        yield {**video_fields, "reason": record.reason}
        return
    columns = report.by_name
    for name, value in report.values[record.key].items():
        score = record.scores[column_metric(name)]
        fields = {
            **video_fields,
            "metric": name,
            "version": score.version,
            "settings": escape_surrogates(json.dumps(score.settings, sort_keys=True, ensure_ascii=False)),
            "settings_hash": settings_hash(score),
            "reason": score.reason,
        }
        if name in columns:
            fields["unit"] = columns[name].unit
            fields["better"] = columns[name].better
        yield {**fields, "name": "value", "value": value}
        if name not in record.scores:  # A drift or a scaled value has no details.
            continue
        for part, detail in score.parts.items():
            if isinstance(detail, int | float):
                yield {**fields, "name": part, "value": float(detail)}
    for name, value in video_costs(record).items():
        yield {**video_fields, "metric": "cost", "name": name, "value": value}
