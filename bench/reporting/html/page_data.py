r"""The data that the page's scripts read: previews, scores and curves of every video, as one JSON text.

Example:
    >>> print(as_script({"prompt": "<b>"}))
    {"prompt":"\u003cb\u003e"}
"""

from __future__ import annotations

import json
import math
from collections.abc import Collection, Mapping
from typing import Any

from bench.analysis.leaderboard.columns import STABLE_TIME
from bench.analysis.leaderboard.report import Report
from bench.analysis.temporal.windows import SLIDING_FRAMES
from bench.config.prompt import Prompt
from bench.reporting.figures.plots import get_method_style
from bench.reporting.html.filmstrips import index_prompts
from bench.reporting.html.previews import Previews
from bench.reporting.tables.formatting import format_model_name, is_identical
from bench.store.records import Record

MAX_CURVE_POINTS = 120
"""Points of a curve below a video, which is some 200 pixels wide: of more windows every second, third and so on."""

SIGNIFICANT_DIGITS = 5
"""Significant figures of the numbers in the page; files hold all of them."""


def build_viewer_data(report: Report, previews: Previews) -> dict[str, Any]:
    """Returns what the players need, by short names: methods, metrics and prompts in the order of the tables.

    Videos refer to methods and prompts by position. `lines` holds, per metric, the values of sliding windows,
    placed at their middle frames; `drawn` are the metrics that have any. `breaks` holds frame and kind of every break.
    """
    breaks: dict[str, list[tuple[int, str]]] = {}
    for one in report.results.breaks.itertuples():
        breaks.setdefault(report.results.records[one.video].key, []).append((one.frame, one.kind))
    shown = [record for record in report.results.records if record.key in previews.by_key]
    methods = {row.method: place for place, row in enumerate(report.rows)}
    prompts = {record.prompt_key: record.prompt for record in shown}
    places = index_prompts(report, previews)
    lines = _build_curves(report, previews.by_key)
    return {
        "run": report.info.name,
        "created": report.info.created,
        "methods": [
            {
                "name": row.method,
                "title": format_model_name(row),
                "block": row.block,
                "colour": get_method_style(report, row.method)[0],
            }
            for row in report.rows
        ],
        "metrics": [
            {"name": c.name, "title": c.title, "unit": c.unit, "better": c.better} for c in report.by_name.values()
        ],
        "drawn": sorted(
            {m for own in lines.values() for m, points in own.items() if any(v is not None for _, v in points)}
        ),
        "prompts": [{"id": prompt.id, "text": _describe_prompt(prompt)} for prompt in prompts.values()],
        "videos": [
            {
                "method": methods[record.method],
                "prompt": places[record.prompt_key],
                **_describe_video(record, report, previews),
                "lines": lines.get(record.key, {}),
                "breaks": breaks.get(record.key, []),
            }
            for record in shown
        ],
    }


def to_script_json(content: Mapping[str, Any]) -> str:
    """Returns JSON that is safe inside a script element: nothing in it can close the element or open another one."""
    text = json.dumps(content, ensure_ascii=False, separators=(",", ":"), allow_nan=False)
    for char in "<>&\u2028\u2029":
        text = text.replace(char, f"\\u{ord(char):04x}")
    return text


def _build_curves(report: Report, keys: Collection[str]) -> dict[str, dict[str, list[list[float | None]]]]:
    """Returns the scores of sliding windows by record and metric, each with the middle frame of the window."""
    lines: dict[str, dict[str, list[list[float | None]]]] = {}
    shown = [number for number, record in enumerate(report.results.records) if record.key in keys]
    rows = report.results.scores[report.results.scores["reading"] == "sliding"]
    rows = rows[rows["metric"] != STABLE_TIME]
    rows = rows[rows["video"].isin(shown)].sort_values(["video", "metric", "start"])
    columns = (rows[name].tolist() for name in ("video", "metric", "start", "value"))
    for video, metric, start, value in zip(*columns, strict=True):
        points = lines.setdefault(report.results.records[video].key, {}).setdefault(metric, [])
        gap = math.isnan(value) or is_identical(value, report.by_name[metric].unit)
        points.append([start + SLIDING_FRAMES // 2, _round_significant(None if gap else value)])
    return {
        video: {metric: points[:: -(-len(points) // MAX_CURVE_POINTS)] for metric, points in own.items()}
        for video, own in lines.items()
    }


def _describe_prompt(prompt: Prompt) -> str:
    """Returns what a video was made from, and what scores it where that is another text."""
    return f"{prompt.text} (scored by: {prompt.score_prompt})" if prompt.score_prompt else prompt.text


def _describe_video(record: Record, report: Report, previews: Previews) -> dict[str, Any]:
    preview = previews.by_key[record.key]
    return {
        "key": record.key,
        "seed": str(record.seed),  # a number of JavaScript has 53 bits
        "src": preview.file,
        "width": preview.width,
        "height": preview.height,
        "frames": record.num_frames,
        "fps": record.fps,
        "shared": report.results.shared_frames(record),
        "seams": list(record.seams),
        "scores": {column: _round_significant(value) for column, value in report.values[record.key].items()},
    }


def _round_significant(value: float | None) -> float | None:
    return None if value is None else float(f"{value:.{SIGNIFICANT_DIGITS}g}")
