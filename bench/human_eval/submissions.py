"""Find the answers whose submission a crowdsourcing platform has voided: rejected, returned or timed out.

The latest import that voids or approves a submission decides. A row without an answer may state a status too.

| Two rows have | They belong to one submission |
|---|---|
| Ids of submissions | If the ids are equal, and so are the people that they name |
| Names | If the person and any HIT, study and session are equal, and except on Prolific also the videos |
| Neither | If one repeats the other; see `bench.human_eval.answer_files` |
"""

from collections.abc import Iterable, Mapping, Sequence

from bench.human_eval.answer_files import PERSON, SUBMISSION, Answer, Export
from bench.human_eval.platform_columns import Status, find_task, is_from_prolific

_Statement = tuple[tuple[tuple[str, str], ...], Status]
"""The cells that identify a submission, and the status that a row states for it."""


class _StatusTable:
    """Looks up the status that one export states for the submission of any row."""

    def __init__(self, export: Export) -> None:
        self._export = export
        self._repeats: dict[Export, dict[Answer, Answer]] = {}
        self._statements: dict[str, dict[str, set[_Statement]]] = {SUBMISSION: {}, PERSON: {}}
        for row in export.rows:
            statement = (tuple(_identify_submission(row).items()), row.status)
            for name in self._statements.keys() & row.cells.keys():
                self._statements[name].setdefault(row.cells[name], set()).add(statement)

    def find_status(self, answer: Answer, export: Export) -> Status:
        """Return the status of a row of `export`. If a submission is both voided and approved here, it is voided."""
        statuses = self._list_statuses(answer, export)
        if SUBMISSION not in answer.cells and answer.status in statuses:
            return answer.status  # If the person has submitted twice, only the status tells the submissions apart.
        if "voided" in statuses:
            return "voided"
        return "approved" if "approved" in statuses else ""

    def _list_statuses(self, answer: Answer, export: Export) -> set[Status]:
        for name, by_value in self._statements.items():
            if by_value and name in answer.cells:
                own = _identify_submission(answer)
                statements = by_value.get(answer.cells[name], ())
                return {status for other, status in statements if _are_one_submission(own, dict(other))}
        if export is self._export:
            return {answer.status}
        if export not in self._repeats:
            self._repeats[export] = export.find_repeats(self._export)
        repeat = self._repeats[export].get(answer)
        return {repeat.status} if repeat else set()


def _identify_submission(row: Answer) -> dict[str, str]:
    columns = (SUBMISSION, PERSON) if is_from_prolific(row.cells) else (SUBMISSION, PERSON, "a", "b")
    return find_task(row.cells) | {name: row.cells[name] for name in columns if name in row.cells}


def _are_one_submission(first: Mapping[str, str], second: Mapping[str, str]) -> bool:
    shared = first.keys() & second.keys()
    compared = shared & {SUBMISSION, PERSON} if SUBMISSION in shared else shared
    return all(first[name] == second[name] for name in compared)


def find_voided(exports: Sequence[Export]) -> set[Answer]:
    """Return the answers of all exports whose submission is voided."""
    latest_first = sorted(exports, key=lambda export: -export.import_time)
    tables = [_StatusTable(export) for export in latest_first if export.has_statuses]
    voided = set()
    for export in exports:
        for answer in export.answers:
            statuses = (table.find_status(answer, export) for table in tables)
            if next(filter(None, statuses), "") == "voided":
                voided.add(answer)
    return voided


def list_lost_statuses(earlier: Export, new: Export) -> list[Answer]:
    """Return the rows whose status would be lost if a table replaced its earlier version."""
    table = _StatusTable(new)
    return [row for row in earlier.rows if row.status and not table.find_status(row, earlier)]


def count_submissions(answers: Iterable[Answer]) -> int:
    """Return the number of submissions behind some answers. Without their ids, each person counts as one."""
    return len(
        {row.select({SUBMISSION, PERSON}) if row.cells.keys() & {SUBMISSION, PERSON} else row for row in answers}
    )
