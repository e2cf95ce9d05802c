"""The agreement of the metrics with people's judgements."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from bench.analysis.results import Results
from bench.human_eval.agreement import (
    HumanEvaluation,
    HumanStudy,
    count_outcomes,
    format_human_study,
    summarize_judgements,
)
from bench.human_eval.bradley_terry import pairwise_accuracy
from bench.human_eval.judgements import FOLDER, JUDGEMENT_FORMAT, Judgement
from tests.support.rankings import with_other_settings
from tests.support.reports import make_sources


@pytest.mark.parametrize(("size", "share"), [(128, 0.0), (256, None)])
def test_human_agreement_uses_only_comparable_scores(tmp_path: Path, size: str, share: float | None) -> None:
    """Judges prefer SVD, but SEINE has the better MAWE. This counts against MAWE only if the scores are comparable."""
    data = with_other_settings(size=size)
    (tmp_path / FOLDER).mkdir()
    answers = [{"id": str(i), "a": f"svd-p{i}", "b": f"seine-p{i}", "answer": "a"} for i in range(8)]
    (tmp_path / FOLDER / "one.json").write_text(json.dumps({"format": JUDGEMENT_FORMAT, "answers": answers}))
    found = summarize_judgements(
        replace(data, results=Results(make_sources(data.info, data.results.records, tmp_path)))
    )
    assert found is not None
    assert found.evaluations[0].agreements["mawe"] == share


def test_agreement_is_the_fraction_of_pairs_ordered_alike() -> None:
    assert pairwise_accuracy({"a": 3.0, "b": 2.0, "c": 1.0}, {"a": 9.0, "b": 7.0, "c": 8.0}) == pytest.approx(2 / 3)
    assert pairwise_accuracy({"a": 1.0, "b": 1.0}, {"a": 1.0, "b": 2.0}) == 0.5
    assert pairwise_accuracy({"a": 1.0}, {"a": 1.0}) is None


def test_outcomes_are_counted_for_the_first_model_on_either_side() -> None:
    record = with_other_settings(size=128).results.records[0]
    x, y, z = (replace(record, method=method) for method in "xyz")
    answers = [(x, y, "a"), (x, y, "a"), (y, x, "b"), (y, x, "tie"), (x, y, "tie"), (y, x, "a"), (z, y, "a")]
    pairs = count_outcomes([Judgement(*answer) for answer in answers], ["x", "y", "z"])
    assert pairs == {("x", "y"): (3, 2, 1), ("y", "z"): (0, 0, 1)}
    assert format_human_study(HumanStudy([HumanEvaluation({}, {}, 7, pairs)], 0), {"x": "X", "y": "Y", "z": "Z"}) == [
        "X against Y: 3 wins (50.0%), 2 ties (33.3%), 1 loss (16.7%)",
        "Y against Z: 0 wins (0.0%), 0 ties (0.0%), 1 loss (100.0%)",
    ]
