from dataclasses import replace
from pathlib import Path

import pandas as pd
import pytest
from matplotlib.text import Text

from bench import report
from bench.errors import ConfigError
from bench.store.store import Store
from bench.studies.paper_curves import (
    FRAMES,
    STREAMING_T2V,
    compute_relative_changes,
    draw_curves,
    plot_run,
    read_report,
    read_results,
)
from tests.support import curve_runs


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
        for metric, slope in (("mawe_script", -1), ("mawe", 1), ("clip", 0))
        for method in (STREAMING_T2V, "svd")
        for step, frames in enumerate(FRAMES)
    ]
    axes, _ = draw_curves(pd.DataFrame(rows), [STREAMING_T2V, "svd"]).axes
    *_, measured, _published = axes.lines
    assert measured.get_ydata() == pytest.approx([0, 1, 2, 3, 4, 5])


def save_run(folder: Path, *, method: str = STREAMING_T2V, num_frames: int = 240, weights: str = "mini:x") -> Path:
    video = curve_runs.make_video(method, num_frames=num_frames, video_bytes=1)
    settings = {"methods": {method: {"weights": weights}}}
    store = Store(folder)
    store.open(replace(curve_runs.describe_run([video]), plugins=(), settings=settings))
    store.save(video)
    return folder


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
@pytest.mark.parametrize(("weights", "is_toy"), [("mini:streaming_t2v", True), ("hub:PAIR/StreamingT2V", False)])
def test_a_toy_is_named_whether_the_results_or_their_report_are_read(tmp_path, weights, is_toy) -> None:
    results = save_run(tmp_path / "run", weights=weights)
    report(results, out=tmp_path / "page")
    for measurements in (read_results(results), read_report(tmp_path / "page")):
        figure = draw_curves(measurements.curves, measurements.models, is_toy=measurements.is_toy)
        assert any("toy" in text.get_text() for text in figure.findobj(Text)) == is_toy


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "signature"),
    [("", b"\x89PNG"), ("figure.pdf", b"%PDF"), ("figure.SVG", b"<?xml"), ("figure.eps", b"%!PS")],
)
def test_a_results_folder_gives_a_figure_in_each_format(tmp_path, name, signature, capsys) -> None:
    plot_run(save_run(tmp_path), tmp_path / name if name else None)
    assert (tmp_path / (name or "report/paper-curves.png")).read_bytes().startswith(signature)
    assert not capsys.readouterr().err


@pytest.mark.parametrize(
    ("changes", "out", "message"),
    [
        ({"num_frames": 130}, "a.png", "too short.*--frames 220"),
        ({"method": "svd"}, "a.png", "needs videos of streaming_t2v"),
        ({}, "a.docx", "unknown file extension"),
    ],
)
def test_an_error_says_what_the_figure_lacks(tmp_path, changes, out, message) -> None:
    with pytest.raises(ConfigError, match=message):
        plot_run(save_run(tmp_path, **changes), tmp_path / out)


@pytest.mark.slow
@pytest.mark.parametrize("num_frames", [120, 170])
def test_curves_that_end_early_are_drawn_with_a_note(tmp_path, num_frames, capsys) -> None:
    plot_run(save_run(tmp_path, num_frames=num_frames), tmp_path / "a.svg")
    assert (tmp_path / "a.svg").is_file()
    assert "fewer than 220 frames" in capsys.readouterr().err
