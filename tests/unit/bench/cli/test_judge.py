"""The command `judge` with several files."""

import json
from pathlib import Path

import pytest

from bench.analysis.human_eval.judgements import load_saved_judgements
from bench.analysis.records.sources import gather
from bench.store.reviews import REVIEW_FORMAT
from tests.support import stores
from tests.support.commands import call


@pytest.mark.usefixtures("workdir")
@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("late.csv", "a,b,answer\n"),
        ("late.json", ""),
        ("late.json", json.dumps({"format": REVIEW_FORMAT, "reviewer": "late", "answers": []})),
    ],
)
def test_a_judge_without_answers_does_not_block_the_others(name, content, monkeypatch, capsys):
    monkeypatch.setattr("bench.reporting.write_report", lambda store, **options: "index.html")
    store = stores.run(Path("out"), stores.info("out", ["oak", "elm"]), {"oak": 1.0, "elm": 2.0})
    Path("early.csv").write_text("a,b,answer\noak-fox-24,elm-fox-24,b\n")
    Path(name).write_text(content)
    assert call("judge", "early.csv", name, "--run", "out") == 0
    assert f"warning: {name} has no answers" in capsys.readouterr().err
    judgements, _ = load_saved_judgements(gather([store]))
    assert [judgement.answer for judgement in judgements] == ["b"]
