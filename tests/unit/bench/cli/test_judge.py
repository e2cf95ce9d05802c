"""The command `judge` with several files."""

import json
import re
from pathlib import Path

import pytest

from bench.analysis.records.sources import gather
from bench.human_eval.answer_reader import JUDGEMENT_FORMAT
from bench.human_eval.counted_answers import list_counted_answers
from bench.human_eval.judgements import load_exports, load_saved_judgements
from bench.reporting.folder import ReportFolder
from bench.reporting.interchange.csv_text import format_csv
from bench.reporting.interchange.data_files import tabulate_results
from bench.store.reviews import REVIEW_FORMAT
from tests.support import stores
from tests.support.commands import call
from tests.support.protocol_runs import build_report
from tests.support.reports import save_judgements


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("late.csv", "a,b,answer\n"),
        ("late.json", ""),
        ("late.json", json.dumps({"format": REVIEW_FORMAT, "reviewer": "late", "answers": []})),
    ],
)
def test_a_judge_without_answers_does_not_block_the_others(name, content, store, capsys):
    Path("early.csv").write_text("a,b,answer\noak-fox-24,elm-fox-24,b\n")
    Path(name).write_text(content)
    assert call("judge", "early.csv", name, "--run", "out") == 0
    assert f"warning: {name} has no answers" in capsys.readouterr().err
    judgements, _ = load_saved_judgements(gather([store]))
    assert [judgement.answer for judgement in judgements] == ["b"]


def write_export(judge, numbers, taken_back, **fields):
    """Write an export of the page, always to the same path. Earlier releases list no retractions."""
    answers = [{"id": f"{number:016x}", "a": "oak-fox-24", "b": "elm-fox-24", "answer": "a"} for number in numbers]
    answers = [answer | fields for answer in answers]
    content = {"format": JUDGEMENT_FORMAT, "run": "out", "judge": judge, "answers": answers}
    if taken_back is not None:
        content["taken_back"] = " ".join(f"{number:016x}" for number in taken_back)
    Path("judgements.json").write_text(json.dumps(content))
    return "judgements.json"


@pytest.fixture
def store(workdir, monkeypatch):
    monkeypatch.setattr("bench.reporting.write_report", lambda store, **options: "index.html")
    return stores.run(Path("out"), stores.info("out", ["oak", "elm"]), {"oak": 1.0, "elm": 2.0})


def test_judge_says_whose_answers_it_read_and_how_many_a_file_takes_back(store, capsys):
    for export, note in (
        (("", [1, 2], []), "Answered by (no name). Takes back 0 stored answers\n"),
        (("Zoë\x1b", [3, 4], [1, 9]), "Answered by Zoë\\x1b. Takes back 1 stored answer of (no name)\n"),
        (("Ann", [5, 6, 7], []), "Answered by Ann. Takes back 0 stored answers\n"),
        (("Ann", [5], [6, 7]), "Answered by Ann. Takes back 2 stored answers of Ann\n"),
        (("Ann", [5], [6, 7]), "Answered by Ann. Takes back 0 stored answers\n"),
    ):
        assert call("judge", write_export(*export), "--run", "out") == 0
        assert note in capsys.readouterr().err


@pytest.mark.parametrize(
    ("first", "second", "counted"),
    [
        pytest.param(([1, 2], []), ([1], []), [1, 2], id="older"),
        pytest.param(([1], [2]), ([1, 2], []), [1], id="older, before an undo"),
        pytest.param(([1, 3], []), ([1, 2], None), [1, 2], id="older, from an earlier release"),
        pytest.param(([1, 2], None), ([1], None), [1], id="an earlier release's undo"),
        pytest.param(([1, 2], []), ([1, 3], []), [1, 3], id="an earlier release's undo under a new name"),
    ],
)
def test_an_export_replaces_the_one_from_its_path_unless_it_is_older(store, first, second, counted):
    for export in (first, second):
        save_judgements(Path(write_export("Ann", *export)), gather([store]), store.path)
    assert list_counted_ids(store) == counted


def list_counted_ids(store):
    return sorted(int(answer.id, 16) for answer in list_counted_answers(load_exports(gather([store]))))


EARLY, LATE = {"time": "2026-01-01T09:00:00.000Z"}, {"time": "2026-01-01T10:00:00.000Z"}
SWAPPED = {"a": "elm-fox-24", "b": "oak-fox-24"}


@pytest.mark.parametrize(
    ("names", "first", "second", "counted"),
    [
        pytest.param(("Ann", " ANN"), EARLY, LATE | SWAPPED, [2], id="newer"),
        pytest.param(("Ann", "Ann"), LATE, EARLY, [1], id="older"),
        pytest.param(("Ann", "Ann"), LATE, {"time": "2026-01-01T11:00:00+02:00"}, [1], id="older, in local time"),
        pytest.param(("Ann", "Ann"), EARLY, {}, [1], id="from an earlier release"),
        pytest.param(("Ann", "Ann"), {}, {}, [2], id="both from an earlier release"),
        pytest.param(("Ann", "Bob"), EARLY, LATE, [1, 2], id="two judges"),
        pytest.param(("", ""), {}, {}, [1, 2], id="no names"),
        pytest.param(("Ann", "Ann"), EARLY, LATE | {"criterion": "motion"}, [1, 2], id="two questions"),
    ],
)
def test_of_a_judges_answers_from_two_browsers_the_newer_counts(store, capsys, names, first, second, counted):
    assert call("judge", write_export(names[0], [1], [], **first), "--run", "out") == 0
    assert call("judge", write_export(names[1], [2], [], **second), "--run", "out") == 0
    assert list_counted_ids(store) == counted
    notes = capsys.readouterr().err
    assert ("1 of these pairs in another answer file, and only the newer" in notes) == (len(counted) == 1)
    assert ("of which 0 count. Replaced by a newer answer: 1" in notes) == (counted == [1])


def test_the_older_answer_counts_again_once_the_newer_is_removed_or_has_another_judge(store, capsys):
    assert call("judge", write_export("Ann", [1], [], **EARLY), "--run", "out") == 0
    assert call("judge", write_export("Ann", [2], [], **LATE), "--run", "out") == 0
    assert call("judge", "--remove", "judgements.json", "--run", "out") == 0
    assert "1 judgments of judgements.json removed" in capsys.readouterr().out
    assert list_counted_ids(store) == [1]
    assert call("judge", write_export("Ann", [2], [], **LATE), "--run", "out") == 0
    Path(write_export("Ann B.", [2], [], **LATE)).rename("renamed.json")
    assert call("judge", "renamed.json", "--run", "out") == 0
    assert list_counted_ids(store) == [1, 2]


@pytest.mark.parametrize("change", ["", "has_columns", "has_prompt_list", "has_imports", "edit", "score", "methods"])
def test_a_report_is_written_again_only_if_nothing_but_the_answers_changes(store, run_command, change):
    with ReportFolder(Path("out/report")) as folder:
        folder.write_text("table1.csv", format_csv(tabulate_results(build_report(store))))
        folder.write_text("paper-table.tex", "table")
        folder.remove_stale_files({change: "gone"})
    if change == "edit":
        Path("out/report/paper-table.tex").write_text("edited")
    if change == "score":
        store.save(stores.record("oak", stores.PROMPTS[0], 9.0))
    Path("answers.csv").write_text("a,b,answer\noak-fox-24,elm-fox-24,b\n")
    assert ("Open index.html" in run_command("judge answers.csv --run out").text) == (not change)
    assert len(load_saved_judgements(gather([store]))[0]) == 1


@pytest.mark.parametrize("name", ["nan", "NA", "null"])
def test_a_name_that_tables_use_for_missing_values_is_a_name_on_the_page(store, name):
    for number, time in enumerate((EARLY, LATE), start=1):
        save_judgements(Path(write_export(name, [number], [], **time)), gather([store]), store.path)
    assert list_counted_ids(store) == [2]


def test_judge_says_that_older_answers_return_and_its_advice_drops_them(store, capsys):
    assert call("judge", write_export("Ann", [1], [9], **EARLY), "--run", "out") == 0
    assert call("judge", write_export("Ann", [2], [], **LATE), "--run", "out") == 0
    assert call("judge", write_export("Bob", [], [3]), "--run", "out") == 0
    assert "warning: judgements.json: takes back" not in capsys.readouterr().err
    assert call("judge", write_export("Ann", [], [2]), "--run", "out") == 0
    (stored,) = re.findall(r"older answer counts again.*--remove`: (\S+)", capsys.readouterr().err)
    assert list_counted_ids(store) == [1]
    assert call("judge", "--remove", stored, "--run", "out") == 0
    assert list_counted_ids(store) == []


@pytest.mark.parametrize(
    ("change", "is_written"), [("has_columns", True), ("has_prompt_list", False), ("edit", False), ("model", False)]
)
def test_a_report_that_stays_still_gets_the_table_of_its_study(store, run_command, change, is_written):
    with ReportFolder(Path("out/report")) as folder:
        shown = build_report(store, methods="oak" if change == "model" else "")
        folder.write_text("table1.csv", format_csv(tabulate_results(shown)))
        folder.write_text("user-study.tex", "earlier")
        folder.remove_stale_files({change: True})
    if change == "edit":
        Path("out/report/user-study.tex").write_text("edited")
    Path("answers.csv").write_text("a,b,answer\noak-fox-24,elm-fox-24,b\n")
    assert ("Wrote the table" in run_command("judge answers.csv --run out").text) == is_written
    assert ("Elm & 100.0" in Path("out/report/user-study.tex").read_text()) == is_written
    assert Path("out/report/table1.csv").is_file()


def test_an_older_export_of_the_same_browser_is_called_older(store, capsys):
    Path(write_export("Ann", [1], [9], **EARLY)).rename("first.json")
    Path(write_export("Ann", [2], [9, 1], **LATE)).rename("second.json")
    assert call("judge", "second.json", "first.json", "--run", "out") == 0
    notes = capsys.readouterr().err
    assert (notes.count("is older than"), "older than second.json" in notes, "warning" in notes) == (1, True, False)
    assert list_counted_ids(store) == [2]


def test_an_answer_file_that_is_cut_off_must_be_exported_again(store, capsys):
    file = Path(write_export("Ann", [1, 2], []))
    file.write_text(file.read_text()[:-40])
    assert call("judge", str(file), "--run", "out") == 2
    assert "export it again" in capsys.readouterr().err


@pytest.mark.parametrize("is_report_kept", [False, True])
def test_the_screen_opens_with_the_table_of_the_file(store, run_command, is_report_kept):
    with ReportFolder(Path("out/report")) as folder:
        folder.write_text("table1.csv", format_csv(tabulate_results(build_report(store))))
        folder.remove_stale_files({"highlight": "elm", "label": "short", "has_columns": is_report_kept})
    Path("answers.csv").write_text("a,b,answer\noak-fox-24,elm-fox-24,b\n")
    text = run_command("judge answers.csv --run out").text
    assert re.search(r"(?s)Elm preferred to +Preference\s+Oak +100.0\n.*strengths\nElm: \+", text)
    assert "Add a column `rater`" in text
    if is_report_kept:
        assert "{tab:user-study-short}" in Path("out/report/user-study.tex").read_text()
