"""The measurements behind the metric cards, in small, and the pages they end as."""

import json
from functools import partial
from itertools import product

import numpy as np
import pandas as pd
import pytest
from click.testing import CliRunner

from bench.cli import cli
from bench.validation.cuts import CUT_FRAMES, VIDEO_KINDS, measure_cuts, sample_cuts, summarize_cuts
from bench.validation.figures import save_severity_figures
from bench.validation.flow_error import WARP_COLUMNS, summarize_flow_errors
from bench.validation.invariances import measure_invariance, reencode, summarize_invariance, upscale
from bench.validation.measuring import collect_rows
from bench.validation.metrics_under_test import MEASUREMENTS
from bench.validation.pages import Tables, write_pages
from bench.validation.severity_sweep import STRENGTHS, create_fault, sweep_severities
from bench.validation.verdicts import classify_responses
from generators.mini.faults import STRENGTH_UNITS
from metrics import BUILT_IN
from metrics.aggregation.drift import DRIFTS
from metrics.continuity.scuts import DETECTOR_WINDOW_WIDTH, MIN_SCENE_LEN, SceneCuts
from metrics.motion.stillness import Stillness
from tests.conftest import REPOSITORY
from tests.unit.bench.validation.test_verdicts import answer_of

CARDS = REPOSITORY / "docs" / "metric-cards"


def dead_links(page):
    targets = (target.split(")")[0] for target in page.read_text(encoding="utf-8").split("](")[1:])
    return [target for target in targets if not (page.parent / target).is_file()]


def test_every_metric_and_every_fault_has_its_place():
    assert {reading.metric for reading in MEASUREMENTS} <= set(BUILT_IN)
    assert set(STRENGTHS) == set(STRENGTH_UNITS)
    for kind, strengths in STRENGTHS.items():
        assert len(strengths) == 5
        assert list(strengths) == sorted(set(strengths))
        assert [create_fault(kind, s).strength for s in strengths] == list(strengths)


@pytest.mark.parametrize("count", range(5))
def test_random_cuts_respect_the_shortest_scene(count):
    rng = np.random.default_rng(count)
    for _ in range(50):
        cuts = sample_cuts(rng, count)
        edges = np.array([0, *cuts, CUT_FRAMES])
        assert len(cuts) == count
        assert np.diff(edges).min() >= MIN_SCENE_LEN
        assert not cuts or cuts[-1] <= CUT_FRAMES - DETECTOR_WINDOW_WIDTH - MIN_SCENE_LEN


def test_precision_and_recall_count_exact_frames():
    videos = pd.DataFrame([(2, 1, 1), (0, 1, 0), (1, 1, 0)], columns=["true", "found", "right"])
    (found,) = summarize_cuts(videos.assign(kind="place", speed=1.0, videos=1)).itertuples()
    assert (found.videos, found.true, found.found, found.right) == (3, 3, 3, 1)
    assert found.precision == found.recall == found.F1 == pytest.approx(1 / 3)


def test_the_detector_is_asked_about_the_same_video_every_time():
    assert measure_cuts("place", 3) == measure_cuts("place", 3)
    assert measure_cuts("place", 3)[0]["true"] == 3


def test_a_scene_is_measured_at_every_dose():
    metrics = {"stillness": Stillness(flow=""), "scuts": SceneCuts()}
    found = pd.DataFrame(sweep_severities(metrics, 1, kinds=("freeze",))).set_index("reading")
    frozen = found.value["stillness"].to_numpy()
    sound = frozen[0]  # some pairs rest in the sound video, too
    assert frozen[1:] - sound == pytest.approx(100 / 63 * np.array(STRENGTHS["freeze"]), abs=4)
    assert found.value["scuts"].tolist() == [0.0] * 6


def test_what_moves_stops_for_as_long_as_the_dose_says():
    rows = pd.DataFrame(sweep_severities({"stillness": Stillness(flow="")}, 1, kinds=("stop",))).set_index("reading")
    frozen = rows.value["stillness"].to_numpy()
    assert frozen == pytest.approx(100 / 127 * np.array([0, *STRENGTHS["stop"]]), abs=4)


@pytest.mark.parametrize(
    ("reading", "pairs", "median", "flips", "holds"),
    [
        ("mawe", [(10.0, 10.5), (10.0, 11.5), (None, None), (20.0, 20.2)], 0.05, 0, True),
        ("mawe", [(None, 3.0), (1.0, 1.0)], 0.0, 1, False),
        ("clip", [(90.0, 89.0)], 1.0, 0, False),
    ],
)
def test_comparison_of_scores_counts_flips_and_uses_the_median(reading, pairs, median, flips, holds):
    rows = pd.DataFrame(pairs, columns=["before", "after"]).assign(change="larger", reading=reading, share=0.1)
    (found,) = summarize_invariance(rows).itertuples()
    assert (found.median, found.flips, found.holds) == (pytest.approx(median, rel=1e-3), flips, holds)


def test_no_harmless_change_moves_a_cut():
    rows = pd.DataFrame(measure_invariance({"scuts": SceneCuts()}, video=1))
    assert rows.before.tolist() == rows.after.tolist() == [1.0] * 7


def test_coding_loses_little_and_more_at_a_higher_crf():
    pattern = (128 + 100 * np.sin(np.arange(64) / 6))[None, :, None, None] * np.ones((4, 1, 64, 3))
    frames = pattern.astype(np.uint8)
    good, poor = (reencode(frames, crf).astype(float) for crf in (10, 45))
    assert good.shape == frames.shape
    assert np.abs(good - frames).mean() < 3 < 100
    assert np.abs(good - frames).mean() < np.abs(poor - frames).mean()
    assert upscale(frames, 2).shape == (4, 128, 128, 3)


def test_rows_come_in_order():
    assert collect_rows("", [partial(list, [{"n": n}]) for n in (3, 1, 2)], workers=1).n.tolist() == [3, 1, 2]


MEASURED = tuple(reading.name for reading in MEASUREMENTS if reading.name not in ("clip", "mawe_mini"))
"""Readings of the synthetic results."""


def write_synthetic(folder, names=MEASURED):
    """Writes the pages of two scenes whose values rise with the dose, and of some rows of everything else."""
    rng, rows = np.random.default_rng(0), []
    for name, fault, scene in product(names, STRENGTHS, range(2)):
        values = [1.0, 2.0, *[np.nan] * 4] if (name, fault) == ("mawe", "freeze") else np.cumsum(rng.random(6))
        rows += [(name, fault, scene, *pair) for pair in zip((0.0, *STRENGTHS[fault]), values, strict=True)]
    doses = pd.DataFrame(rows, columns=["reading", "fault", "scene", "dose", "value"])
    flow = {"estimator": ["dis"], "background": "sand", "all": 0.5, **dict.fromkeys(WARP_COLUMNS, 9.0)}
    cuts = {"kind": [*VIDEO_KINDS], "speed": 2.0, "videos": 1, "true": [1, 1, 0, 0], "found": 1, "right": [1, 1, 0, 0]}
    changes = {"change": ["H.264 at CRF 35"], "reading": "mawe", "share": 0.25, "before": 1.0, "after": 1.4}
    others = (
        summarize_flow_errors(pd.DataFrame(flow)),
        summarize_cuts(pd.DataFrame(cuts)),
        summarize_invariance(pd.DataFrame(changes)),
    )
    tables = Tables(classify_responses(doses), *others)
    save_severity_figures(doses, tables.answers, folder)
    write_pages(tables, folder, quick=True)


@pytest.fixture(scope="module")
def cards(tmp_path_factory):
    """Folder of the pages that the synthetic results make; their figures are empty."""
    folder = tmp_path_factory.mktemp("cards")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("matplotlib.figure.Figure.savefig", lambda figure, path, **options: path.touch())
        write_synthetic(folder)
    return folder


def test_pages_say_what_is_blind_absent_and_outside(cards):
    written = {path.name for path in cards.iterdir()}
    assert {f"{name}.md" for name in {*BUILT_IN, "README", "drift", "flow"}} == {
        name for name in written if name.endswith(".md")
    }
    index = (cards / "README.md").read_text()
    assert "`raft_large` is measured where its weights are" in (cards / "flow.md").read_text()
    assert "A reduced run" in index
    assert "0 of 1 readings stay within their tolerance. Median change of the others" in index
    assert "| MAWE (official, DIS flow) | 40% |" in index
    assert "| to another place | 1 | 1 | 1 | 1 | 1.000 | 1.000 | 1.000 |" in (cards / "scuts.md").read_text()
    assert "It has no value under freeze." in (cards / "mawe.md").read_text()
    assert "Not measured" in (cards / "clip.md").read_text()
    for page in cards.glob("*.md"):
        assert dead_links(page) == [], page.name
    numbers = json.loads((cards / "numbers.json").read_text())
    verdicts = {(row["reading"], row["fault"]): row["verdict"] for row in numbers["answers"]}
    assert verdicts["mawe", "freeze"] == "undefined"


def test_the_legend_says_the_rule_of_the_verdicts_on_the_committed_page_too(cards):
    (legend,) = [line for line in (cards / "README.md").read_text().splitlines() if line.startswith("Spearman")]
    assert "blind: between -0.5 and 0.5, or any small change that is not faint." in legend
    unordered = [[0.0, 0.02, 0.01, 0.04, 0.03, 0.05]] * 9 + [[0.0, 0.03, 0.02, 0.01, 0.01, -0.01]] * 2
    answer = answer_of(unordered, "exposure")
    assert (answer.rho, answer.verdict) == (pytest.approx(0.886, abs=1e-3), "blind")  # small, and worse in 9 of 11
    assert legend in (CARDS / "README.md").read_text()


def test_every_metric_and_every_definition_of_drift_has_its_card_and_its_rows(cards):
    assert {path.stem for path in cards.glob("*.md")} >= set(BUILT_IN)
    drift = (cards / "drift.md").read_text()
    for name, definition in DRIFTS.items():
        section = drift.split(f"## `{name}`: {definition.title}\n")[1].split("\n## ")[0]
        assert definition.blind in section
        assert definition.source in section
        assert "It sees " in section or "blind" in section
    index = (cards / "README.md").read_text()
    for reading in MEASUREMENTS:
        assert reading.name not in MEASURED or f"[{reading.title}]({reading.card}.md)" in index
        card = (cards / f"{reading.card}.md").read_text()
        assert reading.name not in MEASURED or reading.drift or f"**{reading.title}.** It" in card, reading.name


def test_the_same_results_give_the_same_bytes(tmp_path):
    for name in ("a", "b"):
        (tmp_path / name).mkdir()
        write_synthetic(tmp_path / name, ("mawe",))
    for path in (tmp_path / "a").iterdir():
        assert path.read_bytes() == (tmp_path / "b" / path.name).read_bytes(), path.name


def test_the_command_is_there():
    result = CliRunner().invoke(cli, ["validate", "--help"])
    assert result.exit_code == 0
    assert "--quick" in result.output
