"""The paired tests between the models of a report, and the ties that follow from them."""

import json
from collections import Counter
from itertools import product

import numpy as np
import pytest

from bench.analysis.dataframes.comparisons import holm_family_size
from bench.analysis.ranking.marks import rank_models
from bench.config.catalog import find_plugins
from bench.gate.gate import CompareOptions, compare_versions
from bench.gate.runs import combine_versions
from bench.studies.calibration.simulation import DISTRIBUTIONS
from bench.validation.metrics_under_test import MEASUREMENTS
from tests.conftest import REPOSITORY
from tests.support.rankings import FAR, GROUPS, with_metrics
from tests.support.reports import MAWE, report_from_scores
from tests.support.table_1 import build_from_videos, make_scored_video
from tests.support.tables import read_notes


def test_statistical_ties_with_the_best_model_are_marked() -> None:
    data = report_from_scores(FAR, GROUPS, checked=True)
    assert data.rankings["mawe"].best == ["seine"]
    assert [r.method for r in data.rows if data.rankings["mawe"].shares_lead(r.method)] == ["opensora"]


def test_with_few_prompts_all_models_tie() -> None:
    data = report_from_scores({name: values[:4] for name, values in FAR.items()}, GROUPS)
    assert {r.method for r in data.rows if data.rankings["mawe"].is_tied(r.method)} == {
        "svd",
        "opensora",
    }
    assert holm_family_size(data.comparisons) == (3, "pairs of a metric")
    assert any("With 4 prompts, no difference can be significant" in note for note in read_notes(data))
    assert data.scorecard.verdict == "Too few prompts to name a winner (4 prompts, 4 s)."


def test_models_without_shared_prompts_are_not_called_equal() -> None:
    scores = {"a": [*range(8)], "b": [*range(8)]}
    data = report_from_scores(scores, without=("b", range(8)))
    assert not data.rankings["mawe"].is_tied("b")


def test_the_note_states_the_holm_family_which_depends_on_the_selected_models() -> None:
    near = {"a": [10.0 + i for i in range(7)], "b": [10.5 + i + 0.1 * (i % 2) for i in range(7)]}
    many = near | {f"c{n}": [10.2 + i + (-1) ** (i + n) for i in range(7)] for n in range(3)}
    pair, table = report_from_scores(near), report_from_scores(many)
    assert ["b" in rank_models(data.rows, MAWE, data.comparisons).beats.get("a", ()) for data in (pair, table)] == [
        True,
        False,
    ]
    assert "Holm-corrected over the 10 tested pairs of a metric" in " ".join(read_notes(table))


def test_a_diagnostic_metric_ranks_no_model() -> None:
    """According to the metric cards, drifting or cutting models would win. VBench's dimensions rank as in VBench."""
    measured = json.loads((REPOSITORY / "docs" / "metric-cards" / "numbers.json").read_text())["answers"]
    rewards = Counter(answer["reading"] for answer in measured if answer["verdict"] == "rewards")
    rewarding = {reading.metric for reading in MEASUREMENTS if not reading.part and rewards[reading.name] > 2}
    assert rewarding == {"collapse", "repetition"}
    assert {find_plugins().metrics[name].info.better for name in rewarding} == {"neither"}


def test_two_models_are_corrected_over_metrics_as_in_compare() -> None:
    """Six prompts show a consistent difference, which Holm's correction for two metrics would hide."""
    near = {"a": [1.0 + i for i in range(6)], "b": [2.0 + i + 0.1 * (i % 2) for i in range(6)]}
    one = report_from_scores(near)
    two = with_metrics(one, {"exposure": {"a": [1.0, 3.0, 1.5, 4.0, 0.0, 2.5], "b": [2.0] * 6}})
    assert rank_models(two.rows, MAWE, two.comparisons).beats == {"a": ["b"]}
    sides = combine_versions(*((two.results.sources, method, method) for method in "ab"))
    columns = ["p", "p_holm", "p_adjusted"]
    assert two.comparisons[columns].equals(compare_versions(sides, CompareOptions()).table[columns])
    assert "Westfall-Young-corrected over the 2 tested metrics" in " ".join(read_notes(two))


@pytest.mark.parametrize("kind", DISTRIBUTIONS)
@pytest.mark.parametrize("num_prompts", [7, 12, 20])
def test_a_report_of_two_models_has_the_p_values_of_compare(kind, num_prompts) -> None:
    """Rounding gives ties, and omitted videos give unequal numbers of seeds."""
    rng = np.random.default_rng(num_prompts)
    videos = []
    for model, number, seed in product("ab", range(num_prompts), range(3)):
        values = DISTRIBUTIONS[kind].draw(rng, (4,)).round()
        if model == "b":
            values += rng.integers(0, 2, 4)
        video = make_scored_video(model, number, values.tolist(), seed=seed)
        if not seed or rng.random() < 0.7:
            videos.append(video)
    report = build_from_videos(videos)
    reported = report.comparisons.set_index("metric")
    assert set(reported["correction"]) == {"Westfall-Young"}
    for order in ("ab", "ba"):
        sides = combine_versions(*((report.results.sources, method, method) for method in order))
        compared = compare_versions(sides, CompareOptions()).table.set_index("metric")
        assert len(compared) == 3
        for column in ("p", "p_adjusted"):
            assert reported.loc[compared.index, column].tolist() == compared[column].tolist()
