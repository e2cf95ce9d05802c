"""What judges said of pairs of videos: read from the page's exports, kept with the run, turned into strengths.

Example:
    >>> judged = read_judgements(Path("judgements.json"), records)   # doctest: +SKIP
    >>> judged[0].answer                                             # doctest: +SKIP
    'tie'
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

from bench.analysis.human_eval.bradley_terry import Strength, Wins, estimate_strengths
from bench.errors import ConfigError, StoreError
from bench.inputs.tables.columns import TableSchema
from bench.inputs.tables.reader import read_table
from bench.store.files import check_format, list_visible, write_json
from bench.store.records import Record

JUDGEMENT_FORMAT = "longvideo-bench judgements 1"
"""First field of an export; another one is another version, and a table has none."""

COLUMNS = TableSchema("judgements", ("a", "b", "answer", "id"), ("answer",))

TAKEN_BACK = "taken_back"
"""Field of an export: ids of answers that its judge took back, with blanks between. Earlier releases wrote none."""

FOLDER = "judgements"
"""Where a run keeps the exports that were folded in, below its folder."""

Preference = Literal["a", "b", "tie"]

_ANSWERS: Mapping[str, Preference] = {"a": "a", "b": "b", "tie": "tie"}

_WINS: Mapping[Preference, tuple[float, float]] = {"a": (1.0, 0.0), "b": (0.0, 1.0), "tie": (0.5, 0.5)}


@dataclass(frozen=True)
class Judgement:
    """One answer: which of two videos of the same prompt is better.

    Attributes:
        first: record of the video called A.
        second: record of the video called B.
        answer: "a", "b" or "tie".
    """

    first: Record
    second: Record
    answer: Preference


def read_judgements(path: Path, records: Sequence[Record]) -> list[Judgement]:
    """Returns the judgements in one export; those of videos that this run has no longer are left out.

    Args:
        path: a file that the page exported, or a table of its answers.
        records: of the run it is about.

    Raises:
        ConfigError: it is no export, or all of videos that this run does not have.
    """
    answers = _read_export(path)["answers"]
    found, others = _parse_answers([(path, number, answer) for number, answer in enumerate(answers, 1)], records)
    if others and not found:
        raise ConfigError(
            f"{path}: all {others} answers are about videos that this run does not have; name the run of the page with "
            "--out, and every run of a page of several"
        )
    return found


def _read_export(path: Path, quiet: bool = False) -> dict[str, Any]:
    """Returns what the page exported, from whatever program saved it since; `quiet` as for `read_table`."""
    table = read_table(path, COLUMNS, quiet)
    check_format(path, table.beside, JUDGEMENT_FORMAT)
    if table.beside.get("format", JUDGEMENT_FORMAT) != JUDGEMENT_FORMAT:
        raise ConfigError(f"{path}: not judgements of version {JUDGEMENT_FORMAT!r}; export them from the page again")
    answers = [{**row.columns, **row.known} for row in table.rows]
    return {"format": JUDGEMENT_FORMAT, **table.beside, "answers": answers}


def save_judgements(path: Path, run: Path) -> Path:
    """Copies an export into a run's folder under a name made from its content and returns the copy's path.

    The page exports all its answers every time. An export that does not say which were taken back replaces the earlier
    ones of its page, which are known by an answer that both have.

    Raises:
        StoreError: the folder cannot be written.
    """
    content, target = _read_export(path, quiet=True), _stored_export_path(path, run)
    try:
        target.parent.mkdir(exist_ok=True)
    except OSError as cause:
        raise StoreError(
            f"{target.parent}: judgements cannot be kept there ({cause.strerror}); copy the run to a folder "
            "that you can write, and name that with --out"
        ) from cause
    write_json(target, content)
    if TAKEN_BACK not in content:
        for kept in list_visible(run / FOLDER, "*.json"):
            earlier = _read_export(kept)
            if kept != target and TAKEN_BACK not in earlier and _answer_ids(content) & _answer_ids(earlier):
                kept.unlink()
    return target


def remove_judgements(path: Path, run: Path) -> int:
    """Takes the answers of an export out of all that a run keeps; returns how many there were."""
    unwanted, copy, removed = _answer_ids(_read_export(path, quiet=True)), _stored_export_path(path, run), 0
    for kept in list(list_visible(run / FOLDER, "*.json")):
        export = _read_export(kept)
        answers = export["answers"]
        left = [] if kept == copy else [answer for answer in answers if str(answer.get("id")) not in unwanted]
        removed += len(answers) - len(left)
        if not left:
            kept.unlink()
        elif len(left) < len(answers):
            write_json(kept, {**export, "answers": left})
    return removed


def _stored_export_path(path: Path, run: Path) -> Path:
    """Returns where a run keeps an export."""
    return run / FOLDER / f"{hashlib.sha256(path.read_bytes()).hexdigest()[:16]}.json"


def _answer_ids(export: Mapping[str, Any]) -> set[str]:
    """Returns the ids of the answers in an export; a table may have none."""
    return {str(answer["id"]) for answer in export["answers"] if answer.get("id")}


def load_saved_judgements(runs: Iterable[Path], records: Sequence[Record]) -> tuple[list[Judgement], int]:
    """Returns the judgements that runs keep of these videos, and how many they keep of others.

    A table may show some of a run's rows, and a row that was made anew has other videos than were judged. The page
    exports all its answers every time, so an answer in several exports, known by its `id`, counts once; and so does
    an export that several of the runs keep, known by its name, which is made from its content.
    """
    exports = {path.name: path for run in runs for path in list_visible(run / FOLDER, "*.json")}
    answers: dict[str, tuple[Path, int, Any]] = {}
    taken_back: set[str] = set()
    for path in exports.values():
        export = _read_export(path)
        taken_back.update(str(export.get(TAKEN_BACK, "")).split())
        for number, answer in enumerate(export["answers"], start=1):
            answers.setdefault(str(answer.get("id") or f"{path.name} {number}"), (path, number, answer))
    return _parse_answers((answer for known_by, answer in answers.items() if known_by not in taken_back), records)


def fit_judgements(judgements: Sequence[Judgement]) -> dict[str, Strength]:
    """Returns the strength of each judged method, the strongest first."""
    by_prompt: dict[str, dict[tuple[str, str], float]] = {}
    for judgement in judgements:
        a, b = judgement.first.method, judgement.second.method
        wins = by_prompt.setdefault(judgement.first.prompt_key, {})
        for pair, won in zip(((a, b), (b, a)), _WINS[judgement.answer], strict=True):
            wins[pair] = wins.get(pair, 0.0) + won
    found: Mapping[str, Wins] = by_prompt
    return estimate_strengths(found) if found else {}


def _parse_answers(answers: Iterable[tuple[Path, int, Any]], records: Sequence[Record]) -> tuple[list[Judgement], int]:
    """Returns the answers about these videos, and how many there are about others."""
    known = {record.key: record for record in records if record.status == "ok"}
    found = [_parse_answer(path, number, answer, known) for path, number, answer in answers]
    return [judgement for judgement in found if judgement is not None], found.count(None)


def _parse_answer(path: Path, number: int, answer: Any, known: Mapping[str, Record]) -> Judgement | None:
    """Returns what an answer says; None if it is about other videos than the known ones."""
    fields = [str(answer.get(name)) for name in ("a", "b", "answer")] if isinstance(answer, dict) else []
    preference = _ANSWERS.get(fields[2].lower()) if fields else None
    if preference is None:
        raise ConfigError(f"{path}: answer {number} is not one of this version")
    if not set(fields[:2]) <= known.keys():
        return None
    first, second = known[fields[0]], known[fields[1]]
    if first.prompt_key != second.prompt_key or first.method == second.method:
        raise ConfigError(f"{path}: answer {number} is not about two methods on one prompt")
    return Judgement(first, second, preference)
