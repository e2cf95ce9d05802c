"""Writes scores in VBench's form, for the script of its leaderboard: one `ROW_eval_results.json` per row.

Example:
    >>> from bench.store.records import StoredScore
    >>> video_result("dynamic_degree", StoredScore(2.5, {"dynamic": True})), video_result("color", StoredScore(0.5))
    (True, 0.5)
"""

from __future__ import annotations

import json

from bench._system.console import log_message
from bench.analysis.leaderboard.report import Report
from bench.analysis.protocols.protocol_table import protocol_row
from bench.analysis.results import Results
from bench.config.profile import load_profile
from bench.config.protocol import get_protocol
from bench.errors import ConfigError
from bench.store.records import StoredScore
from metrics.vbench.totals import DIMENSIONS


def build_vbench_files(report: Report) -> dict[str, str]:
    """Returns the texts of the files by name; says which dimensions a row lacks, which VBench's script counts as 0.

    Imported results of others are written, too.

    Raises:
        ConfigError: no row has a dimension of VBench.
    """
    protocol = get_protocol(load_profile("vbench"))
    assert protocol is not None
    texts = {}
    for own in (own for own in report.rows if own.ok):
        method, row = own.method, protocol_row(protocol, report.results, own)
        found = {name: row.values[name] / protocol.full for name in DIMENSIONS if name in row.values}
        if not found:
            continue
        metrics = {name: protocol.columns[name].metric or name for name in found}
        content = {
            name: [mean, _list_video_results(report.results, method, metrics[name])] for name, mean in found.items()
        }
        texts[f"vbench/{method}_eval_results.json"] = json.dumps(content, indent=1, ensure_ascii=False, allow_nan=False)
        if lacking := [name for name in DIMENSIONS if name not in found]:
            log_message(f"note: {row.title} lacks {', '.join(lacking)}, which VBench's script counts as 0")
    if not texts:
        raise ConfigError("--export vbench: no row has a dimension of VBench; score with --metrics vbench")
    return texts


def _list_video_results(results: Results, method: str, metric: str) -> list[dict[str, object]]:
    """Returns the values of single videos as VBench lists them."""
    videos = zip(results.records, results.videos["file"], strict=True)
    own = (
        (file, to_vbench_value(metric, r.scores[metric]))
        for r, file in videos
        if r.method == method and metric in r.scores
    )
    return [{"video_path": file, "video_results": result} for file, result in own if result is not None]


def to_vbench_value(metric: str, score: StoredScore) -> float | bool | None:
    """Returns a score as VBench writes it: imaging quality from 0 to 100, of the dynamic degree yes or no."""
    return bool(score.parts["dynamic"]) if metric == "dynamic_degree" and "dynamic" in score.parts else score.value
