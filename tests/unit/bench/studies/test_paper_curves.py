from __future__ import annotations

import pandas as pd
import pytest

from bench.studies.paper_curves import FRAMES, STREAMING_T2V, compute_relative_changes, draw_curves


def test_curves_begin_at_zero_and_change_in_percent() -> None:
    rows = [
        {"metric": metric, "method": method, "frames": frames, "mean": first * (1 + (frames - 120) / 1000)}
        for metric, first in (("mawe", 8.0), ("clip", 80.0))
        for method in (STREAMING_T2V, "svd", "still")
        for frames in (30, *FRAMES, 240)
    ]
    curves = pd.DataFrame(rows)
    changes = compute_relative_changes(curves, "clip")
    assert [*changes.index] == [*FRAMES]
    assert [*changes[STREAMING_T2V]] == pytest.approx([0, 2, 4, 6, 8, 10])
    figure = draw_curves(curves, [STREAMING_T2V, "svd"])
    assert [len(axes.lines) for axes in figure.axes] == [4, 4]  # the trivial baseline is not drawn


def test_mawe_has_the_formula_that_table_1_ranks() -> None:
    rows = [
        {"metric": metric, "method": method, "frames": frames, "mean": 100 + slope * step}
        for metric, slope in (("mawe", -1), ("mawe_appendix", 1), ("clip", 0))
        for method in (STREAMING_T2V, "svd")
        for step, frames in enumerate(FRAMES)
    ]
    axes, _ = draw_curves(pd.DataFrame(rows), [STREAMING_T2V, "svd"]).axes
    *_, measured, _published = axes.lines
    assert measured.get_ydata() == pytest.approx([0, 1, 2, 3, 4, 5])
    assert "appendix" in axes.get_title()
