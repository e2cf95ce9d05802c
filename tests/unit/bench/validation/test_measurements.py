"""The validation measurements at a small size, and the cards rendered from them."""

import json
import re
import shutil
from functools import partial
from itertools import product

import numpy as np
import pandas as pd
import pytest

from bench.analysis.temporal import break_detection, subject_change
from bench.validation import Counts, tasks
from bench.validation.breaks import render_card
from bench.validation.cuts import CUT_FRAMES, VIDEO_KINDS, measure_cuts, sample_cuts, summarize_cuts
from bench.validation.figures import save_severity_figures
from bench.validation.flow_error import WARP_COLUMNS, summarize_flow_errors
from bench.validation.invariances import measure_invariance, reencode, summarize_invariance, upscale
from bench.validation.measuring import collect_rows
from bench.validation.metrics_under_test import MEASUREMENTS
from bench.validation.pages import Tables, render_stored_pages, write_pages
from bench.validation.rerender import rerender_cards
from bench.validation.severity_responses import classify_responses
from bench.validation.severity_sweep import STRENGTHS, create_fault, sweep_severities
from generators.mini.faults import STRENGTH_UNITS
from metrics import BUILT_IN
from metrics.aggregation.drift import DRIFTS
from metrics.continuity.scuts import DETECTOR_WINDOW_WIDTH, MIN_SCENE_LEN, SceneCuts
from metrics.motion.stillness import Stillness
from tests.conftest import REPOSITORY
from tests.support.series.responses import classify_curves

CARDS = REPOSITORY / "docs" / "metric-cards"


def find_dead_links(page):
    """Pages that `validate` does not write are looked up in the manual."""
    targets = (target.split(")")[0] for target in page.read_text(encoding="utf-8").split("](")[1:])
    files = [target.partition("#")[0] for target in targets]
    folders = {file: CARDS if file.startswith("../") else page.parent for file in files}
    return [file for file, folder in folders.items() if not (folder / file).is_file()]


def test_measurements_and_corruptions_are_consistent():
    assert {measurement.metric for measurement in MEASUREMENTS} <= set(BUILT_IN)
    assert set(STRENGTHS) == set(STRENGTH_UNITS)
    for kind, strengths in STRENGTHS.items():
        assert len(strengths) == 5
        assert list(strengths) == sorted(set(strengths))
        assert [create_fault(kind, s).strength for s in strengths] == list(strengths)


@pytest.mark.parametrize("count", range(5))
def test_random_cuts_respect_the_minimum_scene_length(count):
    rng = np.random.default_rng(count)
    for _ in range(50):
        cuts = sample_cuts(rng, count)
        edges = np.array([0, *cuts, CUT_FRAMES])
        assert len(cuts) == count
        assert np.diff(edges).min() >= MIN_SCENE_LEN
        assert not cuts or cuts[-1] <= CUT_FRAMES - DETECTOR_WINDOW_WIDTH - MIN_SCENE_LEN


def test_precision_and_recall_count_exact_frames():
    videos = pd.DataFrame([(2, 1, 1), (0, 1, 0), (1, 1, 0)], columns=["true", "found", "right"])
    (result,) = summarize_cuts(videos.assign(kind="place", speed=1.0, videos=1)).itertuples()
    assert (result.videos, result.true, result.found, result.right) == (3, 3, 3, 1)
    assert result.precision == result.recall == result.F1 == pytest.approx(1 / 3)


def test_cut_videos_are_deterministic():
    assert measure_cuts("place", 3) == measure_cuts("place", 3)
    assert measure_cuts("place", 3)[0]["true"] == 3


@pytest.mark.slow
def test_sweep_measures_every_severity():
    metrics = {"stillness": Stillness(flow=""), "scuts": SceneCuts()}
    result = pd.DataFrame(sweep_severities(metrics, 1, kinds=("freeze",))).set_index("reading")
    frozen = result.value["stillness"].to_numpy()
    clean = frozen[0]  # The clean video also has some frozen pairs.
    assert frozen[1:] - clean == pytest.approx(100 / 63 * np.array(STRENGTHS["freeze"]), abs=4)
    assert result.value["scuts"].tolist() == [0.0] * 6


@pytest.mark.slow
def test_stop_freezes_the_requested_number_of_frames():
    rows = pd.DataFrame(sweep_severities({"stillness": Stillness(flow="")}, 1, kinds=("stop",))).set_index("reading")
    frozen = rows.value["stillness"].to_numpy()
    assert frozen == pytest.approx(100 / 127 * np.array([0, *STRENGTHS["stop"]]), abs=4)


@pytest.mark.parametrize(
    ("measurement", "pairs", "median", "flips", "holds"),
    [
        ("mawe", [(10.0, 10.5), (10.0, 11.5), (None, None), (20.0, 20.2)], 0.05, 0, True),
        ("mawe", [(None, 3.0), (1.0, 1.0)], 0.0, 1, False),
        ("clip", [(90.0, 89.0)], 1.0, 0, False),
    ],
)
def test_invariance_summary_counts_flips_and_uses_the_median(measurement, pairs, median, flips, holds):
    rows = pd.DataFrame(pairs, columns=["before", "after"]).assign(change="larger", reading=measurement, share=0.1)
    (result,) = summarize_invariance(rows).itertuples()
    assert (result.median, result.flips, result.holds) == (pytest.approx(median, rel=1e-3), flips, holds)


@pytest.mark.slow
def test_upscaling_and_compression_preserve_the_cut_count():
    rows = pd.DataFrame(measure_invariance({"scuts": SceneCuts()}, video=1))
    assert rows.before.tolist() == rows.after.tolist() == [1.0] * 7


def test_compression_error_is_small_and_grows_with_crf():
    pattern = (128 + 100 * np.sin(np.arange(64) / 6))[None, :, None, None] * np.ones((4, 1, 64, 3))
    frames = pattern.astype(np.uint8)
    good, poor = (reencode(frames, crf).astype(float) for crf in (10, 45))
    assert good.shape == frames.shape
    assert np.abs(good - frames).mean() < 3 < 100
    assert np.abs(good - frames).mean() < np.abs(poor - frames).mean()
    assert upscale(frames, 2).shape == (4, 128, 128, 3)


def test_rows_keep_task_order():
    assert collect_rows("", [partial(list, [{"n": n}]) for n in (3, 1, 2)], workers=1).n.tolist() == [3, 1, 2]


MEASURED = tuple(
    measurement.name for measurement in MEASUREMENTS if measurement.name not in ("clip", "mawe_script_mini")
)
"""The measurements in the synthetic results."""


def write_synthetic_cards(folder, names=MEASURED):
    """Write cards for two scenes whose values rise with severity, and minimal results for the other experiments."""
    rng, rows = np.random.default_rng(0), []
    for name, fault, scene in product(names, STRENGTHS, range(2)):
        values = [1.0, 2.0, *[np.nan] * 4] if (name, fault) == ("mawe", "freeze") else np.cumsum(rng.random(6))
        rows += [(name, fault, scene, *pair) for pair in zip((0.0, *STRENGTHS[fault]), values, strict=True)]
    sweep = pd.DataFrame(rows, columns=["reading", "fault", "scene", "dose", "value"])
    flow = {"estimator": ["dis"], "background": "sand", "all": 0.5, **dict.fromkeys(WARP_COLUMNS, 9.0)}
    cuts = {"kind": [*VIDEO_KINDS], "speed": 2.0, "videos": 1, "true": [1, 1, 0, 0], "found": 1, "right": [1, 1, 0, 0]}
    changes = {"change": ["H.264 at CRF 35"], "reading": "mawe", "share": 0.25, "before": 1.0, "after": 1.4}
    others = (
        summarize_flow_errors(pd.DataFrame(flow)),
        summarize_cuts(pd.DataFrame(cuts)),
        summarize_invariance(pd.DataFrame(changes)),
    )
    tables = Tables(classify_responses(sweep), *others)
    save_severity_figures(sweep, tables.answers, folder)
    write_pages(tables, folder, quick=True)


@pytest.fixture(scope="module")
def cards(tmp_path_factory):
    """Return a folder of cards rendered from synthetic results, with empty figure files."""
    folder = tmp_path_factory.mktemp("cards")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("matplotlib.figure.Figure.savefig", lambda figure, path, **options: path.touch())
        write_synthetic_cards(folder)
    return folder


@pytest.mark.slow
def test_pages_report_undefined_unmeasured_and_out_of_tolerance_results(cards):
    written = {path.name for path in cards.iterdir()}
    assert {f"{name}.md" for name in {*BUILT_IN, "time_to_failure", "README", "responses", "drift", "flow"}} == {
        name for name in written if name.endswith(".md")
    }
    index = (cards / "responses.md").read_text()
    assert "`raft_large` was not measured" in (cards / "flow.md").read_text()
    assert "come from a quick run" in (cards / "README.md").read_text()
    assert "0 of 1 measurements stay within their tolerance. The table gives the median change" in index
    assert "| MAWE (DIS flow) | 40% |" in index
    assert "| to another background | 1 | 1 | 1 | 1 | 1.000 | 1.000 | 1.000 |" in index
    assert "- Undefined for: freeze\n" in (cards / "mawe.md").read_text()
    assert "Synthetic corruptions" not in (cards / "clip.md").read_text()
    for page in cards.glob("*.md"):
        assert find_dead_links(page) == [], page.name
    numbers = json.loads((cards / "numbers.json").read_text())
    verdicts = {(row["reading"], row["fault"]): row["verdict"] for row in numbers["answers"]}
    assert verdicts["mawe", "freeze"] == "undefined"


@pytest.mark.slow
def test_legend_matches_the_verdict_rules(cards):
    legend = (cards / "responses.md").read_text().partition("## Verdicts")[2].partition("\n## ")[0]
    assert "is between -0.5 and 0.5, or the change is small and not `faint`." in legend
    unordered = [[0.0, 0.02, 0.01, 0.04, 0.03, 0.05]] * 9 + [[0.0, 0.03, 0.02, 0.01, 0.01, -0.01]] * 2
    response = classify_curves(unordered, "exposure")
    assert (response.rho, response.verdict) == (pytest.approx(0.886, abs=1e-3), "blind")  # small, and worse in 9 of 11


@pytest.mark.slow
def test_every_metric_and_drift_definition_is_documented(cards):
    assert {path.stem for path in cards.glob("*.md")} >= set(BUILT_IN)
    drift = (cards / "drift.md").read_text()
    for name, definition in DRIFTS.items():
        section = drift.split(f"## `{name}`: {definition.title}\n")[1].split("\n## ")[0]
        assert definition.blind in section
        assert definition.source in section
        assert "- Tracks the severity of: " in section or "- Does not detect: " in section
    index = (cards / "responses.md").read_text()
    for measurement in MEASUREMENTS:
        assert (f"[{measurement.title}]({measurement.card}.md)" in index) == (measurement.name in MEASURED)


@pytest.mark.slow
def test_output_is_deterministic(tmp_path):
    for name in ("a", "b"):
        (tmp_path / name).mkdir()
        write_synthetic_cards(tmp_path / name, ("mawe",))
    for path in (tmp_path / "a").iterdir():
        assert path.read_bytes() == (tmp_path / "b" / path.name).read_bytes(), path.name


def test_validate_measures_a_metric_and_writes_its_card(workdir, run_command, monkeypatch):
    """The command is reduced to one metric and the fewest videos."""
    monkeypatch.setattr("bench.validation.QUICK", Counts(1, 0, 2, 1, 1, 0, 1))
    monkeypatch.setattr("bench.validation.measuring.count_usable_cores", lambda: 1)
    monkeypatch.setattr(tasks, "create_metrics", lambda **_: {"scuts": SceneCuts()})
    monkeypatch.setattr(tasks, "find_flow_estimators", lambda: {"dis": ""})
    monkeypatch.setattr(tasks, "PAN_SPEEDS", (2.0,))
    assert "--quick" in run_command("validate --help").out
    (workdir / "cards").mkdir()
    (workdir / "cards/README.md").write_text("mine")
    run_command("validate --quick --out cards")
    assert (workdir / "cards/README.saved-1.md").read_text() == "mine"
    numbers = json.loads((workdir / "cards/numbers.json").read_text())
    verdicts = {row["fault"]: row["verdict"] for row in numbers["answers"]}
    assert verdicts["freeze"] == "blind" != verdicts["cut"]
    assert re.search("^- Does not detect: .*freeze", (workdir / "cards/scuts.md").read_text(), re.MULTILINE)


@pytest.mark.slow
def test_rerendering_from_stored_numbers_reproduces_the_pages(cards, tmp_path):
    shutil.copy(cards / "numbers.json", tmp_path)
    rerender_cards(tmp_path)
    for page in cards.glob("*.md"):
        assert (tmp_path / page.name).read_text() == page.read_text(), page.name


@pytest.mark.slow
def test_rerendering_one_card_writes_no_other_page(cards, tmp_path):
    shutil.copy(cards / "numbers.json", tmp_path)
    rerender_cards(tmp_path, ["mawe"])
    assert [page.name for page in tmp_path.glob("*.md")] == ["mawe.md"]


def test_committed_cards_are_up_to_date():
    pages = render_stored_pages(CARDS)
    stale = [page.stem for page in CARDS.glob("*.md") if page.name in pages and page.read_text() != pages[page.name]]
    assert stale == [], "run `python -m bench.validation.rerender docs/metric-cards NAME`"


def test_breaks_card_renders_with_the_current_thresholds(monkeypatch):
    monkeypatch.setattr(subject_change, "MIN_DISTANCE", 0.4321)
    faults = pd.DataFrame({"fault": "freeze", "strength": [3, 6], "on_time": [False, True], "detected": True})
    alarms = pd.DataFrame([{"videos": "clean toy videos", "minutes": 2.0, **dict.fromkeys(break_detection.KINDS, 1)}])
    card = render_card(faults, alarms)
    assert "| freeze (3, 6 frames) | freeze | 0% | 100% | 100% |" in card
    assert "| clean toy videos | 2 | 1 | 1 | 1 | 1 | 1 |" in card
    assert "0.4321" in card
