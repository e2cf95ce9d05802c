from __future__ import annotations

import pandas as pd
import pytest

from bench.studies.paper_curves import FRAMES, OURS, changes, draw


def test_curves_begin_at_zero_and_change_in_percent() -> None:
    rows = [
        {"metric": metric, "method": method, "frames": frames, "mean": first * (1 + (frames - 120) / 1000)}
        for metric, first in (("mawe", 8.0), ("clip", 80.0))
        for method in (OURS, "svd", "still")
        for frames in (30, *FRAMES, 240)
    ]
    curves = pd.DataFrame(rows)
    found = changes(curves, "clip")
    assert [*found.index] == [*FRAMES]
    assert [*found[OURS]] == pytest.approx([0, 2, 4, 6, 8, 10])
    figure = draw(curves, [OURS, "svd"])
    assert [len(axes.lines) for axes in figure.axes] == [4, 4]  # a floor is not drawn
