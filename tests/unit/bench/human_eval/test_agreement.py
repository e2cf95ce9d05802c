"""The agreement of the metrics with people's judgements."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from bench.analysis.results import Results
from bench.human_eval.answer_reader import JUDGEMENT_FORMAT
from bench.human_eval.bradley_terry import pairwise_accuracy
from bench.human_eval.judgements import FOLDER
from bench.reporting.tables.user_study import load_user_study
from tests.support.rankings import with_other_settings
from tests.support.reports import make_sources


@pytest.mark.parametrize(("size", "share"), [(128, 0.0), (256, None)])
def test_human_agreement_uses_only_comparable_scores(tmp_path: Path, size: str, share: float | None) -> None:
    """Judges prefer SVD, but SEINE has the better MAWE. This counts against MAWE only if the scores are comparable."""
    data = with_other_settings(size=size)
    (tmp_path / FOLDER).mkdir()
    answers = [{"id": str(i), "a": f"svd-p{i}", "b": f"seine-p{i}", "answer": "a"} for i in range(8)]
    (tmp_path / FOLDER / "one.json").write_text(json.dumps({"format": JUDGEMENT_FORMAT, "answers": answers}))
    found = load_user_study(replace(data, results=Results(make_sources(data.info, data.results.records, tmp_path))))
    assert found is not None
    assert found.questions[0].agreements.get("mawe") == share


def test_agreement_is_the_fraction_of_pairs_ordered_alike() -> None:
    assert pairwise_accuracy({"a": 3.0, "b": 2.0, "c": 1.0}, {"a": 9.0, "b": 7.0, "c": 8.0}) == pytest.approx(2 / 3)
    assert pairwise_accuracy({"a": 1.0, "b": 1.0}, {"a": 1.0, "b": 2.0}) == 0.5
    assert pairwise_accuracy({"a": 1.0}, {"a": 1.0}) is None
