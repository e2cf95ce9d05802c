"""VBench's Quality, Semantic and Total, as its own script reckons them."""

from __future__ import annotations

from collections.abc import Mapping

from metrics.aggregation.totals import Formula, Total, totals
from metrics.vbench.totals import QUALITY, SEMANTIC, weighted


def compute_vbench_totals(scores: Mapping[str, float | None], full: float = 1.0) -> dict[str, Total]:
    """Returns the totals by name; `full` is the highest value of the scores' scale."""
    both = weighted("quality", QUALITY, full), weighted("semantic", SEMANTIC, full)
    return totals(scores, [*both, Formula("total", {"quality": 4, "semantic": 1})])
