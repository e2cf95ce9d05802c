"""A submission that MTurk or Prolific has voided does not count."""

from itertools import permutations
from pathlib import Path

import pytest

from bench.human_eval.judgements import remove_judgements
from tests.support.answer_tables import create_store, import_rows, join_answers, make_row


@pytest.fixture
def store(workdir, monkeypatch):
    monkeypatch.setattr("bench.reporting.write_report", lambda store, **options: "index.html")
    return create_store()


def make_assignment(assignment, status, answer, **cells):
    return make_row(answer, AssignmentId=assignment, WorkerId="W1", AssignmentStatus=status, **cells)


@pytest.mark.parametrize("column", ["AssignmentStatus", "Status", "Status_y"])
def test_only_rejected_returned_and_timed_out_submissions_are_left_out(store, run_command, column):
    rows = [make_row("a", **{column: status}) for status in ("Rejected", "RETURNED", "TIMED-OUT", "Timed out")]
    rows += [make_row("b", **{column: status}) for status in ("Approved", "Submitted", "AWAITING REVIEW", "")]
    import_rows(store, "batch.csv", rows)
    assert join_answers(store) == "bbbb"
    assert "left out 4 rejected" in run_command("judge batch.csv --run out").text


@pytest.mark.parametrize("cells", [{}, {"id": 1}])
@pytest.mark.parametrize("names", [("1.csv", "1.csv"), ("1.csv", "2.csv")])
def test_a_workers_other_assignment_counts_even_with_the_same_answer(store, names, cells):
    approved, rejected = (
        make_assignment("S1", "Approved", "a", **cells),
        make_assignment("S2", "Rejected", "a", **cells),
    )
    import_rows(store, names[0], [approved])
    import_rows(store, names[1], [rejected])
    assert join_answers(store) == "a"
    import_rows(store, "both.csv", [rejected, approved])
    assert join_answers(store) == "a"


@pytest.mark.parametrize("order", list(permutations(["Submitted", "Rejected", "Approved"])))
@pytest.mark.parametrize("is_same_path", [False, True])
def test_a_voided_submission_stays_out_until_a_later_import_approves_it(store, order, is_same_path):
    expected = "ab"
    for status in order:
        rows = [make_assignment("S1", status, "a"), make_assignment("S2", "Approved", "b")]
        import_rows(store, "batch.csv" if is_same_path else f"{status}.csv", rows)
        expected = {"Rejected": "b", "Approved": "ab"}.get(status, expected)
        assert join_answers(store) == expected


@pytest.mark.parametrize("step", [1, -1])
@pytest.mark.parametrize("identity", [{"WorkerId": "W1"}, {"PROLIFIC_PID": "P1"}, {"AssignmentId": "S1"}, {"id": 1}])
def test_a_download_without_the_status_brings_no_submission_back(store, identity, step):
    tables = {"early.csv": make_row("a", **identity), "late.csv": make_row("a", Status="Rejected", **identity)}
    for name, row in list(tables.items())[::step]:
        import_rows(store, name, [row])
    assert join_answers(store) == ""


def test_without_ids_a_worker_is_voided_per_pair_and_a_second_submission_counts(store):
    import_rows(store, "other.csv", [make_row("b", "otter", WorkerId="W1")])
    rows = [make_row(word, WorkerId="W1", Status=status) for word, status in (("a", "Rejected"), ("tie", "Submitted"))]
    import_rows(store, "batch.csv", rows)
    assert join_answers(store) == "btie"


@pytest.mark.parametrize("has_sessions", [False, True])
def test_prolifics_own_export_voids_the_answers_in_another_table(store, has_sessions):
    submissions = {"P1": "1" * 24, "P2": "a" * 24}
    rows = [
        make_row(word, prompt, PROLIFIC_PID=person, SESSION_ID=submissions[person] if has_sessions else "")
        for person, word in (("P1", "a"), ("P2", "b"))
        for prompt in ("fox", "otter")
    ]
    statuses = [
        {"Submission id": submissions[person], "Participant id": person, "Status": status, "Ethnicity": "PRIVATE"}
        for person, status in (("P1", "RETURNED"), ("P2", "APPROVED"))
    ]
    import_rows(store, "prolific.csv", statuses)
    import_rows(store, "answers.csv", rows)
    assert join_answers(store) == "bb"
    assert not any("PRIVATE" in file.read_text() for file in store.path.glob("judgements/*.json"))
    remove_judgements(Path("prolific.csv"), store.path)
    assert join_answers(store) == "aabb"
