"""VBench's Quality, Semantic and Total, as its own script reckons them."""

from __future__ import annotations

from collections.abc import Mapping

from metrics.aggregation.totals import Formula, Total, totals
from metrics.vbench.totals import QUALITY, SEMANTIC, build_total_formula


def compute_vbench_totals(scores: Mapping[str, float | None], full: float = 1.0) -> dict[str, Total]:
    """Returns the totals by name; `full` is the highest value of the scores' scale."""
    both = build_total_formula("quality", QUALITY, full), build_total_formula("semantic", SEMANTIC, full)
    return totals(scores, [*both, Formula("total", {"quality": 4, "semantic": 1})])
