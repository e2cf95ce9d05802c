"""VBench's Quality, Semantic and Total scores, computed as in the official script."""

from collections.abc import Mapping

from metrics.aggregation.totals import Formula, Total, totals
from metrics.vbench.dimensions import QUALITY, SEMANTIC, build_total_formula


def compute_vbench_totals(scores: Mapping[str, float | None], full: float = 1.0) -> dict[str, Total]:
    """Return the totals by name. `full` is the maximum of the scores' scale."""
    subtotals = build_total_formula("quality", QUALITY, full), build_total_formula("semantic", SEMANTIC, full)
    return totals(scores, [*subtotals, Formula("total", {"quality": 4, "semantic": 1})])
