"""The notes on `--methods`: omitted published rows, and the time that many models take."""

import re
import shlex

import pytest

from bench.analysis.records.sources import gather
from bench.report_content.sections.selection_notes import list_selection_notes
from bench.reporting.tables.protocol_table import build_paper_protocol_table
from tests.support.protocol_runs import build_report, draw_scores, import_long_results, write_protocol_run
from tests.support.tables import read_texts

PAIR = {"base": draw_scores(0), "ours": draw_scores(1)}


def write_run(folder, *published):
    tables = [{"source": "A paper", "columns": ["total"], "rows": [[name, 50.0] for name in published]}]
    return write_protocol_run(folder, PAIR, published=tables if published else ())


def list_notes(store, methods):
    return list(list_selection_notes(gather([store], methods), methods))


@pytest.mark.parametrize("clash", [(), ("Base",)])
def test_the_advice_keeps_the_published_rows(tmp_path, capsys, clash):
    published = ["Their model", "Forcing, chunk-wise", "Kim's"]
    store = write_run(tmp_path / "a", *published, *clash)
    build_report(store, methods="ours=New")
    note = capsys.readouterr().err
    assert f"note: --methods omits {3 + len(clash)} published rows" in note
    assert ("Base is also the name of one of your models" in note) == bool(clash)

    _, methods = shlex.split(re.search("`(.*)`", note)[1])
    table = build_paper_protocol_table(build_report(store, methods=methods))
    assert list(read_texts(table)) == [*published, "New"]
    assert not capsys.readouterr().err


def test_rows_that_cannot_be_named_need_a_report_without_the_option(tmp_path):
    implied = write_protocol_run(tmp_path / "implied", PAIR, table={})
    import_long_results(implied, "ours", {"color": [0.5] * 12})
    for store in (implied, write_run(tmp_path / "namesake", "Base")):
        (note,) = list_notes(store, "ours")
        assert note.endswith("To keep them, remove --methods.")
        assert "This work" in build_paper_protocol_table(build_report(store)).groups


@pytest.mark.parametrize(("published", "methods"), [((), "ours"), (("A", "B"), ""), (("A", "B"), "A,ours")])
def test_there_is_no_note_unless_rows_vanish_unasked(tmp_path, published, methods):
    assert not list_notes(write_run(tmp_path / "a", *published), methods)


def test_more_than_32_models_get_a_note(tmp_path):
    store = write_protocol_run(tmp_path / "a", {f"m{number}": {"look": [0.5]} for number in range(33)})
    (note,) = list_notes(store, "")
    assert "528 pairs of 33 models" in note
    assert "--methods" in note
    assert not list_notes(store, ",".join(f"m{number}" for number in range(32)))
