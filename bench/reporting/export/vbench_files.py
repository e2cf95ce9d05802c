"""Export scores in the format of VBench's leaderboard script, as one `MODEL_eval_results.json` per model.

Example:
    >>> from bench.store.records import StoredScore
    >>> to_vbench_value("dynamic_degree", StoredScore(2.5, {"dynamic": True}))
    True
    >>> to_vbench_value("color", StoredScore(0.5))
    0.5
"""

from __future__ import annotations

import json

from bench._system.console import log_message
from bench.analysis.leaderboard.protocol_table import protocol_row
from bench.analysis.leaderboard.report import Report
from bench.analysis.results import Results
from bench.config.profile import load_profile
from bench.config.protocol import get_protocol
from bench.errors import ConfigError
from bench.store.records import StoredScore
from metrics.vbench.totals import DIMENSIONS


def build_vbench_files(report: Report) -> dict[str, str]:
    """Return the content of each file by name, including imported scores.

    Missing dimensions are reported in a note, because VBench's script counts them as 0.

    Raises:
        ConfigError: No model has a score for any VBench dimension.
    """
    protocol = get_protocol(load_profile("vbench"))
    assert protocol is not None
    texts = {}
    for model in report.rows:
        if not model.ok:
            continue
        row = protocol_row(protocol, report.results, model)
        content = {}
        missing = []
        for dimension in DIMENSIONS:
            if dimension not in row.values:
                missing.append(dimension)
                continue
            mean = row.values[dimension] / protocol.full
            metric = protocol.columns[dimension].metric or dimension
            content[dimension] = [mean, _list_video_results(report.results, model.method, metric)]
        if not content:
            continue
        file_name = f"vbench/{model.method}_eval_results.json"
        texts[file_name] = json.dumps(content, indent=1, ensure_ascii=False, allow_nan=False)
        if missing:
            log_message(f"note: {row.title} has no score for {', '.join(missing)}. VBench's script counts these as 0.")
    if not texts:
        raise ConfigError("--export vbench: no model has VBench scores. Score the videos with --metrics vbench first.")
    return texts


def _list_video_results(results: Results, method: str, metric: str) -> list[dict[str, object]]:
    """Return a model's per-video scores in VBench's format."""
    entries = []
    for record, file in zip(results.records, results.videos["file"], strict=True):
        if record.method != method or metric not in record.scores:
            continue
        value = to_vbench_value(metric, record.scores[metric])
        if value is not None:
            entries.append({"video_path": file, "video_results": value})
    return entries


def to_vbench_value(metric: str, score: StoredScore) -> float | bool | None:
    """Convert a score to VBench's format, in which the dynamic degree is a boolean."""
    if metric == "dynamic_degree" and "dynamic" in score.parts:
        return bool(score.parts["dynamic"])
    return score.value
