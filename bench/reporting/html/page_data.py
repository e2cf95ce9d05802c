r"""Build the JSON that the page's scripts read: the preview, scores and curves of each video.

Example:
    >>> print(to_script_json({"prompt": "<b>"}))
    {"prompt":"\u003cb\u003e"}
"""

from __future__ import annotations

import json
import math
from collections.abc import Collection, Mapping
from typing import Any

from bench.analysis.leaderboard.report import Report
from bench.analysis.temporal.switches import Switches
from bench.analysis.temporal.windows import SLIDING_FRAMES
from bench.config.prompt import Prompt
from bench.reporting.figures.plots import get_method_style
from bench.reporting.html.filmstrips import index_prompts
from bench.reporting.html.previews import Previews
from bench.reporting.tables.formatting import format_model_name, is_identical
from bench.store.records import Record
from metrics.content import KINDS as BROKEN_KINDS
from metrics.stability import STABLE_TIME

MAX_CURVE_POINTS = 120
"""Maximum number of points in the curve below a player, which is about 200 pixels wide."""

SIGNIFICANT_DIGITS = 5
"""Precision of the numbers embedded in the page. The data files keep full precision."""


def build_viewer_data(report: Report, previews: Previews) -> dict[str, Any]:
    """Return the data for the video players, with models, metrics and prompts in table order.

    Each video refers to its model and prompt by index. Its `lines` map a metric to (middle frame, score) pairs of
    sliding windows, and its `breaks` are (frame, label) pairs. `drawn` lists the metrics that have a curve.
    A video's `switches` are the first frames of its prompt's `texts`, except the first text.
    """
    breaks: dict[str, list[tuple[int, str]]] = {}
    for event in report.results.breaks.itertuples():
        breaks.setdefault(report.results.records[event.video].key, []).append((event.frame, event.label))
    records = [record for record in report.results.records if record.key in previews.by_key]
    methods = {row.method: index for index, row in enumerate(report.rows)}
    prompts = {record.prompt_key: record.prompt for record in records}
    prompt_indices = index_prompts(report, previews)
    lines = _build_curves(report, previews.by_key)
    return {
        "run": report.info.name,
        "created": report.info.created,
        "methods": [
            {
                "name": row.method,
                "title": format_model_name(row),
                "block": row.block,
                "color": get_method_style(report, row.method)[0],
            }
            for row in report.rows
        ],
        "metrics": [
            {"name": metric.name, "title": metric.title, "unit": metric.unit, "better": metric.better}
            for metric in report.by_name.values()
        ],
        "drawn": sorted(
            {
                name
                for curves in lines.values()
                for name, points in curves.items()
                if any(value is not None for _, value in points)
            }
        ),
        "prompts": [
            {"id": prompt.id, "text": _describe_prompt(prompt), "texts": prompt.texts if prompt.changes else ()}
            for prompt in prompts.values()
        ],
        "videos": [
            {
                "method": methods[record.method],
                "prompt": prompt_indices[record.prompt_key],
                **_describe_video(record, report, previews),
                "lines": lines.get(record.key, {}),
                "breaks": breaks.get(record.key, []),
            }
            for record in records
        ],
    }


def to_script_json(content: Mapping[str, Any]) -> str:
    """Serialize to JSON that is safe inside a `<script>` element, by escaping characters that could form a tag."""
    text = json.dumps(content, ensure_ascii=False, separators=(",", ":"), allow_nan=False)
    for char in "<>&\u2028\u2029":
        text = text.replace(char, f"\\u{ord(char):04x}")
    return text


def _build_curves(report: Report, keys: Collection[str]) -> dict[str, dict[str, list[list[float | None]]]]:
    """Return (middle frame, score) pairs of sliding windows, by record key and metric."""
    lines: dict[str, dict[str, list[list[float | None]]]] = {}
    video_indices = [number for number, record in enumerate(report.results.records) if record.key in keys]
    rows = report.results.scores[report.results.scores["reading"] == "sliding"]
    rows = rows[rows["metric"] != STABLE_TIME]
    rows = rows[rows["video"].isin(video_indices)].sort_values(["video", "metric", "start"])
    columns = (rows[name].tolist() for name in ("video", "metric", "start", "value"))
    for video, metric, start, value in zip(*columns, strict=True):
        points = lines.setdefault(report.results.records[video].key, {}).setdefault(metric, [])
        gap = math.isnan(value) or is_identical(value, report.by_name[metric].unit)
        points.append([start + SLIDING_FRAMES // 2, _round_significant(None if gap else value)])
    return {
        video: {metric: points[:: math.ceil(len(points) / MAX_CURVE_POINTS)] for metric, points in curves.items()}
        for video, curves in lines.items()
    }


def _describe_prompt(prompt: Prompt) -> str:
    """Return a prompt's text, followed by the scoring prompt if there is a separate one."""
    return f"{prompt.text} (scoring prompt: {prompt.score_prompt})" if prompt.score_prompt else prompt.text


def _describe_video(record: Record, report: Report, previews: Previews) -> dict[str, Any]:
    preview = previews.by_key[record.key]
    return {
        "key": record.key,
        "seed": str(record.seed),  # JavaScript numbers are exact only up to 53 bits
        "src": preview.file,
        "width": preview.width,
        "height": preview.height,
        "frames": record.num_frames,
        "fps": record.fps,
        "shared": report.results.shared_frames(record),
        "seams": list(record.seams),
        "switches": Switches.of(record).frames,
        "broken": describe_broken(record),
        "scores": {column: _round_significant(value) for column, value in report.values[record.key].items()},
    }


def describe_broken(record: Record) -> str:
    """Return the label of a broken video, or "" for any other video."""
    return f"broken from the start ({BROKEN_KINDS[record.broken]})" if record.broken else ""


def _round_significant(value: float | None) -> float | None:
    return None if value is None else float(f"{value:.{SIGNIFICANT_DIGITS}g}")
