"""Choose the stored answers that count: each one once, and none that is retracted, superseded or voided.

Of an answer that several files have, the latest import counts. `undated_tables` has one more rule, for stored tables
without an import time.
"""

from collections.abc import Iterable, Sequence

from bench._system.grouping import group_by
from bench.human_eval.answer_files import HAS_ALIASES, PERSON, TAKEN_BACK, Answer, Export, states_round_or_question
from bench.human_eval.submissions import find_voided
from bench.human_eval.undated_tables import are_unordered_versions


def sort_by_priority(exports: Iterable[Export]) -> list[Export]:
    """Put the latest import first.

    A table precedes the page's export, which it may correct. A table with names precedes one without, which could
    otherwise stand in for several people. For the same reason, the longer of two undated tables comes first.
    """
    return sorted(
        exports,
        key=lambda export: (
            export.is_from_page,
            PERSON not in export.columns,
            -export.import_time,
            -len(export.answers),
        ),
    )


def list_counted_answers(exports: Sequence[Export]) -> list[Answer]:
    """Return each answer once, without the retracted, the superseded and the voided ones."""
    superseded = find_superseded(exports)
    voided = find_voided(exports)
    return [answer for answer in list_distinct_answers(exports) if answer.id not in superseded and answer not in voided]


def find_superseded(exports: Sequence[Export]) -> dict[str, Answer]:
    """Return the ids of the page's answers that their judge has given again, each with the newest answer.

    An answer without a time is older than one with a time. Between two of them, the later import is newer. Answers
    that one file has together all count, because two models may have identical videos. A bundle has only answers that
    count, and its aliases do not identify people.
    """
    from_page = {export.path: export for export in exports if export.is_from_page and HAS_ALIASES not in export.content}
    named = [answer for answer in list_distinct_answers([*from_page.values()]) if PERSON in answer.cells]
    superseded = {}
    for answers in group_by(named, _identify_task).values():
        newest = max(answers, key=lambda row: (row.time or 0, from_page[row.path].import_time, row.id))
        for answer in answers:
            if not any({answer.id, newest.id} <= export.ids for export in from_page.values()):
                superseded[answer.id] = newest
    return superseded


def _identify_task(answer: Answer) -> tuple[str, frozenset[str], frozenset[str]]:
    """Return an answer's person, its videos in any order, and its round and question."""
    cells = answer.cells
    videos = frozenset(cells.get(f"{side}_video", cells.get(side, "")) for side in "ab")
    labels = frozenset(text.strip().casefold() for name, text in cells.items() if states_round_or_question(name))
    return cells[PERSON], videos, labels


def list_distinct_answers(exports: Sequence[Export]) -> list[Answer]:
    """Return each answer once, without the retracted ones."""
    taken_back = list_taken_back(exports)
    ordered = sort_by_priority(exports)
    counted = []
    for position, export in enumerate(ordered):
        preferred = [other for other in ordered[:position] if not are_unordered_versions(other, export)]
        repeats = {answer for other in preferred for answer in export.find_repeats(other)}
        counted += [answer for answer in export.answers if answer not in repeats]
    return [answer for answer in counted if answer.id not in taken_back]


def list_taken_back(exports: Iterable[Export]) -> set[str]:
    """Return the ids of the answers that a judge has undone on the page."""
    return {answer_id for export in exports for answer_id in export.split_field(TAKEN_BACK)}
