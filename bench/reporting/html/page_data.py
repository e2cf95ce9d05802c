r"""Build the JSON that the page's scripts read: the preview, scores and curves of each video.

Example:
    >>> print(to_script_json({"prompt": "<b>"}))
    {"prompt":"\u003cb\u003e"}
"""

import json
import math
from collections.abc import Collection, Mapping
from typing import Any

from bench.analysis.ranking.digits import format_value, is_identical
from bench.analysis.ranking.rows import TableRow
from bench.analysis.temporal.windows import SLIDING_FRAMES
from bench.analysis.titles import display_title
from bench.config.prompt import Prompt
from bench.report_content.sections.report import Report
from bench.reporting.figures.style import get_method_style
from bench.reporting.html.filmstrips import index_prompts
from bench.reporting.html.previews import Previews
from bench.reporting.tables.formatting import format_model_name
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.content import KINDS as BROKEN_KINDS
from metrics.failures.switches import Switches
from metrics.stability import STABLE_TIME

MAX_CURVE_POINTS = 120
"""Maximum number of points in the curve below a player, which is about 200 pixels wide."""

SIGNIFICANT_DIGITS = 5
"""Precision of the curves embedded in the page. The data files keep full precision."""

VideoCurves = dict[str, list[tuple[int, float | None]]]
"""The (middle frame, score) pairs of one video's sliding windows, by metric."""


def build_viewer_data(report: Report, previews: Previews) -> dict[str, Any]:
    """Return the data for the video players, with models, metrics and prompts in table order.

    Each video refers to its model and prompt by index. Its `lines` map a metric to (middle frame, score) pairs of
    sliding windows, and its `breaks` are (frame, label) pairs. `drawn` lists the metrics that have a curve.
    A video's `switches` are the first frames of its prompt's `texts`, except the first text.
    """
    records = [record for record in report.results.records if record.key in previews.by_key]
    prompts = {record.prompt_key: record.prompt for record in records}
    method_indices = {row.method: index for index, row in enumerate(report.rows)}
    prompt_indices = index_prompts(report, previews)
    curves = _build_curves(report, previews.by_key)
    breaks = _list_breaks(report)
    videos = []
    for record in records:
        videos.append(
            {
                "method": method_indices[record.method],
                "prompt": prompt_indices[record.prompt_key],
                **_describe_video(record, report, previews),
                "lines": curves.get(record.key, {}),
                "breaks": breaks.get(record.key, []),
            }
        )
    return {
        "methods": [_describe_model(row, report) for row in report.rows],
        "metrics": [_describe_metric(metric) for metric in report.by_name.values()],
        "drawn": _list_drawn_metrics(curves),
        "prompts": [_describe_prompt(prompt) for prompt in prompts.values()],
        "videos": videos,
    }


def to_script_json(content: Mapping[str, Any]) -> str:
    """Serialize to JSON that is safe inside a `<script>` element, by escaping characters that could form a tag."""
    text = json.dumps(content, ensure_ascii=False, separators=(",", ":"), allow_nan=False)
    for char in "<>&\u2028\u2029":
        text = text.replace(char, f"\\u{ord(char):04x}")
    return text


def _build_curves(report: Report, keys: Collection[str]) -> dict[str, VideoCurves]:
    """Return the curves of some videos by record key, each with at most `MAX_CURVE_POINTS` points."""
    records = report.results.records
    scores = report.results.scores
    video_indices = [index for index, record in enumerate(records) if record.key in keys]
    windows = scores[scores["reading"] == "sliding"]
    windows = windows[windows["video"].isin(video_indices) & (windows["metric"] != STABLE_TIME)]
    lengths = windows["video"].map({index: records[index].num_frames for index in video_indices})
    windows = windows[windows["stop"] <= lengths].sort_values(["video", "metric", "start"])
    metrics = report.by_name
    curves: dict[str, VideoCurves] = {}
    for video, metric, start, value in windows[["video", "metric", "start", "measured"]].itertuples(index=False):
        is_gap = math.isnan(value) or is_identical(value, metrics[metric].unit)
        score = None if is_gap else _round_significant(value)
        video_curves = curves.setdefault(records[video].key, {})
        video_curves.setdefault(metric, []).append((start + SLIDING_FRAMES // 2, score))
    for video_curves in curves.values():
        for metric, points in video_curves.items():
            step = math.ceil(len(points) / MAX_CURVE_POINTS)
            video_curves[metric] = points[::step]
    return curves


def _list_drawn_metrics(curves: Mapping[str, VideoCurves]) -> list[str]:
    """Return the metrics for which the curve of at least one video has a value."""
    metrics = set()
    for video_curves in curves.values():
        for metric, points in video_curves.items():
            if any(score is not None for _, score in points):
                metrics.add(metric)
    return sorted(metrics)


def _list_breaks(report: Report) -> dict[str, list[tuple[int, str]]]:
    """Return the (frame, label) pairs of each video's breaks, by record key."""
    breaks: dict[str, list[tuple[int, str]]] = {}
    for event in report.results.breaks.itertuples():
        record = report.results.records[event.video]
        breaks.setdefault(record.key, []).append((event.frame, event.label))
    return breaks


def _describe_model(row: TableRow, report: Report) -> dict[str, str]:
    color, _ = get_method_style(report, row.method)
    return {"name": row.method, "title": format_model_name(row), "color": color}


def _describe_metric(metric: MetricInfo) -> dict[str, str]:
    return {"name": metric.name, "title": display_title(metric), "unit": metric.unit, "better": metric.better}


def _describe_prompt(prompt: Prompt) -> dict[str, Any]:
    text = prompt.text
    if prompt.score_prompt:
        text += f" (scoring prompt: {prompt.score_prompt})"
    return {"id": prompt.id, "text": text, "texts": prompt.texts if prompt.changes else ()}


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
        "scores": _format_scores(record, report),
    }


def _format_scores(record: Record, report: Report) -> dict[str, str]:
    """Return a video's scores with the digits of the table, by column."""
    values = report.values[record.key]
    scores = {}
    for name, metric in report.by_name.items():
        if values.get(name) is not None:
            scores[name] = format_value(values[name], metric.unit, report.rows[0].decimals.get(name, 0))
    return scores


def describe_broken(record: Record) -> str:
    """Return the label of a broken video, or "" for any other video."""
    return f"broken from the start ({BROKEN_KINDS[record.broken]})" if record.broken else ""


def _round_significant(value: float) -> float:
    return float(f"{value:.{SIGNIFICANT_DIGITS}g}")
