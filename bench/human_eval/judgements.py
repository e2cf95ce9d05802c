"""Read pairwise judgements exported from the report page, save them with a run, and fit strengths to them."""

import hashlib
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import product
from pathlib import Path
from typing import Any

from bench._system.console import abbreviate, count_noun, escape_text, log_message, pluralize
from bench._system.grouping import group_by
from bench._system.portability import chain_commands, join_arguments, quote_argument
from bench.analysis.records.sources import Sources
from bench.errors import ConfigError, StoreError
from bench.human_eval.answer_file_versions import (
    FILE_NAME,
    describe_possible_versions,
    drop_earlier_versions,
    has_origin,
    identify_origin,
    is_version,
    list_file_names,
    reuses_ids,
    store_version,
)
from bench.human_eval.answer_files import (
    CHOICES,
    COLUMNS,
    HAS_ALIASES,
    PAGE_ID,
    PERSON,
    SEPARATES_ROUNDS,
    TAKEN_BACK,
    Answer,
    Export,
    find_superseded,
    list_counted_answers,
    list_distinct_answers,
    list_taken_back,
)
from bench.human_eval.bradley_terry import Strength, estimate_strengths
from bench.human_eval.questions import find_questions, identify_question
from bench.human_eval.video_names import CONTENT_FIELDS, VideoNames
from bench.inputs.tables.reader import UnknownColumnsError, read_table
from bench.store.answer_backups import back_up_before_removal
from bench.store.file_operations import list_visible
from bench.store.json_files import check_format, write_json
from bench.store.records import Record
from generators.paths import is_file

JUDGEMENT_FORMAT = "longvideo-bench judgements 1"
"""The value of an export's `format` field. A plain table has no such field."""

FOLDER = "judgements"
"""The subfolder of a run in which imported judgements are saved."""

_CONTENT_HASH = re.compile(r"[0-9a-f]{64}(@.+)?")
"""A video's content hash, as the page exports it."""

_WINS = {"a": (1.0, 0.0), "b": (0.0, 1.0), "tie": (0.5, 0.5)}
"""The wins of video A and of video B, by answer."""


@dataclass(frozen=True)
class Judgement:
    """A judge's preference between two videos of the same prompt.

    Attributes:
        first: The record of video A.
        second: The record of video B.
        answer: "a", "b" or "tie".
        question: The question that was answered, or "" if none is stated.
        judge: The judge's normalized name, or "" if none is stated.
        origin: The stored file of the answer, and the number of its row.
    """

    first: Record
    second: Record
    answer: str
    question: str = ""
    judge: str = ""
    origin: tuple[str, int] = ("", 0)

    @property
    def wins(self) -> dict[str, float]:
        """The wins of both models, by method. A tie is half a win for each."""
        return dict(zip((self.first.method, self.second.method), _WINS[self.answer], strict=True))


def read_judgements(path: Path, sources: Sources, run: Path) -> list[Judgement]:
    """Read the judgements in one export, skipping those of videos that the run no longer has.

    Args:
        path: A file exported from the report page, or a table of its answers.
        sources: The judged runs.
        run: The first of their folders.

    Raises:
        ConfigError: The file is not an export, spells its choices differently, or has none of this run's videos.
    """
    names = VideoNames(sources)
    export = Export(path, names.add_content(_read_export(path), run))
    where = escape_text(str(path))
    if not export.rows and not export.content.get(TAKEN_BACK):
        log_message(f"warning: {where} has no answers. Once it has some, run the same command again")
    words = {row.cells["answer"] for row in export.rows if "answer" in row.cells}
    if unknown := abbreviate([repr(word[:40]) for word in sorted(words.difference(CHOICES))]):
        problem = f"the column `answer` must be a, b or tie, but has {unknown}"
        if words.isdisjoint({"a", "b"}):
            raise ConfigError(f"{where}: {problem}. Replace these values, or leave a skipped answer empty")
        log_message(f"note: {where}: {problem}. These rows are left out as skipped")
    judgements, others = _parse_answers(export.comparisons, names)
    if others and not judgements:
        if not {"a", "b"} <= export.columns:
            found = abbreviate([repr(name[:40]) for name in export.rows[0].fields], 10)
            raise ConfigError(
                f"{where}: the columns `a` and `b` must hold the keys of the two videos, but one is missing or empty; "
                f"found {found}. Rename the videos' columns to `a` and `b`"
            )
        raise ConfigError(
            f"{where}: all {others} answers are about videos that this run does not have. Pass the judged run with "
            "--out, and all of the runs if the page combined several. The columns `a` and `b` must hold keys from "
            "report/videos.csv"
        )
    return judgements


def _read_export(path: Path, quiet: bool = False) -> dict[str, Any]:
    """Read an export in any table format. See `read_table` for `quiet`."""
    try:
        table = read_table(path, COLUMNS, quiet)
    except UnknownColumnsError as error:
        raise ConfigError(f"{error}. Or pass an answer file from the page's blind review or comparison") from error
    check_format(path, table.beside, JUDGEMENT_FORMAT)
    if table.beside.get("format", JUDGEMENT_FORMAT) != JUDGEMENT_FORMAT:
        raise ConfigError(
            f"{path}: not judgements of version {JUDGEMENT_FORMAT!r}; save the answer file from the page again"
        )
    answers = [{**row.columns, **row.known} for row in table.rows]
    if "format" not in table.beside:  # Another tool's `a_video` may be a file name, which must not override `a`.
        for answer, name in product(answers, CONTENT_FIELDS.values()):
            if name in answer and not _CONTENT_HASH.fullmatch(str(answer[name])):
                del answer[name]
    return {"format": JUDGEMENT_FORMAT, **table.beside, "answers": answers}


def save_exports(paths: Sequence[Path], sources: Sources, run: Path, options: Sequence[str] = ()) -> dict[Path, Path]:
    """Save exports with their videos' content hashes in the results folder `run`, and return each one's saved path.

    An export replaces its earlier version; see `bench.human_eval.answer_file_versions`. `options` are those of
    the `judge` command, for advice.

    Raises:
        ConfigError: A table may be either a correction of another one or a further round. Nothing is saved then.
        StoreError: The folder is not writable.
    """
    names = VideoNames(sources)
    stored = {export.path: export for export in _read_folders(dict.fromkeys([run, *sources.folders]))}
    copies = {path: _stored_export_path(path, run) for path in paths}
    imports = {path: Export(copies[path], names.add_content(_read_import(path), run)) for path in paths}
    _refuse_reused_ids(imports, stored, run, options)
    try:
        (run / FOLDER).mkdir(exist_ok=True)
    except OSError as cause:
        raise StoreError(
            f"{run / FOLDER}: judgements cannot be saved there ({cause.strerror}). Copy the run to a writable "
            "folder and pass that folder with --out"
        ) from cause
    for path, new in imports.items():
        store_version(new, path, identify_origin(path, run), stored)
    return copies


def _read_import(path: Path) -> dict[str, Any]:
    return {**_read_export(path, quiet=True), FILE_NAME: path.name, SEPARATES_ROUNDS: True}


def _refuse_reused_ids(
    imports: Mapping[Path, Export], stored: Mapping[Path, Export], run: Path, options: Sequence[str]
) -> None:
    """Raise ConfigError if a new table has other answers under the ids of a table from another path."""
    origins = {path: identify_origin(path, run) for path in imports}
    others = [export for export in stored.values() if not any(has_origin(export, own) for own in origins.values())]
    conflicts = {}
    for path, new in imports.items():
        versions = [export for export in stored.values() if has_origin(export, origins[path])]
        is_choice_of_version = new.path in stored and stored[new.path].is_undated_table
        rivals = [other for other in others if reuses_ids(new, other)]
        # A corrected table may also correct the answers that its earlier version had in common with another one.
        rivals = [other for other in rivals if not any(version.find_repeats(other) for version in versions)]
        if rivals and not is_choice_of_version:
            conflicts[path] = rivals
        others.append(new)
    if not conflicts:
        return
    steps: list[list[str]] = [[]]
    for path in imports:
        if path in conflicts:
            steps += [["--remove", str(path)], []]
        steps[-1].append(str(path))
    commands = [join_arguments(["python", "-m", "bench", "judge", *step, *options]) for step in steps if step]
    path, rivals = next(iter(conflicts.items()))
    raise ConfigError(
        f"{escape_text(str(path))} has other answers or details than {list_file_names(rivals)} under the same ids. "
        "Nothing was imported. If it is a further round or another person's, give it its own values in the column "
        f"`id`. If it corrects these answers, run {escape_text(chain_commands(commands))}"
    )


def describe_imports(copies: Mapping[Path, Path], before: Sequence[Export], sources: Sources, run: Path) -> list[str]:
    """Return a note on whose answers each imported file has and how many count, and warnings about doubtful ids.

    Args:
        copies: The saved path of each imported file.
        before: The exports that were stored before the import.
        sources: The judged runs.
        run: The first of their folders.
    """
    exports = {export.path.name: export for export in load_exports(sources)}
    names = VideoNames(sources)
    superseded = find_superseded([*exports.values()])
    counted = list_counted_answers([*exports.values()])
    earlier = list(before)
    messages = []
    for path, copy in copies.items():
        export = exports.get(copy.name)
        if export is None:  # A later file of the same command has replaced it.
            continue
        others = [other for other in exports.values() if other is not export]
        warnings = describe_possible_versions(export, identify_origin(path, run), others)
        warnings += _describe_other_browsers(export, counted)
        if export.ambiguous_ids:
            warnings.append(_describe_ambiguous_ids(export))
        sentences = [
            _describe_counts(export, others, names, superseded),
            *_describe_people(export, earlier),
            *_describe_repeated_pairs(export, superseded),
        ]
        earlier.append(export)
        messages.append(f"note: {escape_text(str(path))}: {'. '.join(sentences)}")
        messages += [f"warning: {escape_text(str(path))}: {warning}" for warning in warnings]
    return messages


def _describe_people(export: Export, earlier: Sequence[Export]) -> Iterator[str]:
    """Yield whose answers an export has, and how many answers of the earlier exports it takes back."""
    if export.answers:
        yield f"Answered by {_list_people(export.answers)}"
    if TAKEN_BACK not in export.content:
        return
    ids = list_taken_back([export]) - list_taken_back(earlier)
    retracted = {answer.id: answer for other in earlier for answer in other.answers if answer.id in ids}
    owners = f" of {_list_people(retracted.values())}" if retracted else ""
    yield f"Takes back {count_noun(len(retracted), 'stored answer')}{owners}"


def _describe_repeated_pairs(export: Export, superseded: Mapping[str, Answer]) -> Iterator[str]:
    """Yield how many pairs of an export its judge has also answered in another one."""
    newest = {answer for answer_id, answer in superseded.items() if export.ids & {answer_id, answer.id}}
    if not newest:
        return
    has_times = all(answer.time for answer in newest)
    yield (
        f"{_list_people(newest)} also answered {len(newest)} of these pairs in another answer file, and only the "
        f"{'newer answer' if has_times else 'newer answer, or without times the later import,'} counts"
    )
    yield (
        "If the files are from two people or on two questions, change `judge` or add a field `question` in one of "
        "them, and import it again"
    )


def _describe_other_browsers(export: Export, counted: Sequence[Answer]) -> Iterator[str]:
    """Yield a warning for each other file of a judge who takes back answers. A browser knows only its own answers."""
    if not export.judge or not export.split_field(TAKEN_BACK):
        return
    own = [answer for answer in counted if answer.cells.get(PERSON) == export.judge and PAGE_ID.fullmatch(answer.id)]
    elsewhere = group_by((answer for answer in own if answer.id not in export.ids), lambda answer: answer.path)
    for path, answers in elsewhere.items():
        yield (
            f"takes back answers, but not the {count_noun(len(answers), 'answer')} that {_list_people(answers)} gave "
            "in another browser or study. An older answer counts again once its replacement is taken back. To drop "
            f"them, pass their stored copy to `judge --remove`: {escape_text(quote_argument(str(path)))}"
        )


def _list_people(answers: Iterable[Answer]) -> str:
    people = {answer.cells.get(PERSON): answer for answer in answers}
    return escape_text(abbreviate([answer.person_name[:60] or "(no name)" for answer in people.values()], 10))


def _describe_ambiguous_ids(export: Export) -> str:
    warning = (
        f"the `id` {export.ambiguous_ids[0]!r} has different answers or pairs, so this column does not identify "
        "answers. Every distinct row counts"
    )
    if len(export.answers) < len(export.comparisons):
        warning += ". If equal rows come from different people, add a column of names, and import the file again"
    return warning


def _describe_counts(export: Export, others: Sequence[Export], names: VideoNames, superseded: Collection[str]) -> str:
    """Return how many rows an export has, how many of them count, and why the rest do not."""
    taken_back = list_taken_back([export, *others])
    valid = [answer for answer in export.answers if answer.id not in taken_back]
    current = [answer for answer in valid if answer.id not in superseded]
    counted = {answer for answer in current if _parse_answer(answer, names)}
    repeats = {answer for other in others for answer in export.find_repeats(other)}
    details = {
        "Left out as skipped or showing one video twice": len(export.rows) - len(export.comparisons),
        "Repeating an earlier row's `id`": len(export.comparisons) - len(export.answers),
        "Taken back": len(export.answers) - len(valid),
        "Replaced by a newer answer": len(valid) - len(current),
        "About other videos": len(current) - len(counted),
        "Also in another file, and counted once": len(counted & repeats),
    }
    verb = pluralize(len(counted), "counts", "count")
    summary = f"read {count_noun(len(export.rows), 'row')}, of which {len(counted)} {verb}"
    return ". ".join([summary, *(f"{label}: {number}" for label, number in details.items() if number)])


def remove_judgements(path: Path, run: Path, *other_runs: Path) -> int:
    """Remove the answers of an export from some runs' saved judgements, and return how many were removed.

    If `path` is a stored copy, only that file is removed, so that a later version keeps the answers that both have.
    Every file is backed up before it changes.
    """
    unwanted = Export(_stored_export_path(path, run), _read_import(path))
    is_stored_copy = path.resolve().parent.name == FOLDER and is_file(path.resolve().parents[1] / "run.json")
    stored_name = path.name if is_stored_copy else unwanted.path.name
    origins = {folder: identify_origin(path, folder) for folder in (run, *other_runs)}
    num_removed = 0
    for folder, origin in origins.items():
        stored = _read_folders([folder])
        is_imported = any(saved.path.name == stored_name or has_origin(saved, origin) for saved in stored)
        for saved in stored:
            is_earlier_version = has_origin(saved, origin) and is_version(unwanted, saved)
            if saved.path.name == stored_name or (is_earlier_version and len(unwanted.answers) >= len(saved.answers)):
                back_up_before_removal(saved.path)
                saved.path.unlink()
            elif not is_stored_copy:
                rows = saved.find_repeats(unwanted)
                if not is_imported and PERSON in saved.columns & unwanted.columns:  # Selected from several tables.
                    rows |= saved.match_rows(unwanted, saved.columns)
                _remove_answers(saved, rows)
        num_removed += max(0, len(list_distinct_answers(stored)) - len(list_distinct_answers(_read_folders([folder]))))
    return num_removed


def _remove_answers(saved: Export, unwanted: Collection[Answer]) -> None:
    if not unwanted:
        return
    back_up_before_removal(saved.path)
    if remaining := [answer.fields for answer in saved.answers if answer not in unwanted]:
        write_json(saved.path, {**saved.content, "answers": remaining})
    else:
        saved.path.unlink()


def _stored_export_path(path: Path, run: Path) -> Path:
    """Return the path at which a run saves an export. Its name is the hash of the exported file."""
    return run / FOLDER / f"{hashlib.sha256(path.read_bytes()).hexdigest()[:16]}.json"


def _read_folders(runs: Iterable[Path]) -> list[Export]:
    return [Export(path, _read_export(path)) for run in runs for path in list_visible(run / FOLDER, "*.json")]


def load_exports(sources: Sources) -> list[Export]:
    """Return the exports that the results folders store, with their videos' content hashes.

    An export that several folders store has the same file name in each, and is returned once.
    """
    stored = sorted(_read_folders(sources.folders), key=_rank_copy)
    by_name = {export.path.name: export for export in drop_earlier_versions(stored)}
    if not by_name:
        return []
    names = VideoNames(sources)
    exports = [by_name[name] for name in sorted(by_name)]
    return [Export(export.path, names.add_content(export.content, export.path.parents[1])) for export in exports]


def _rank_copy(export: Export) -> tuple[bool, int, int]:
    """Rank the copies of a file. The original wins over a bundle's, from which a later file may have taken answers."""
    is_original = HAS_ALIASES not in export.content
    return is_original, export.import_time, 0 if is_original else -len(export.rows)


def load_saved_judgements(sources: Sources) -> tuple[list[Judgement], int]:
    """Return the saved judgements of the shown videos, and the number of judgements of other videos.

    Other videos belong to models that the table omits, or have been regenerated since. An answer that appears in
    several exports counts once; see `bench.human_eval.answer_files`.
    """
    valid = list_counted_answers(load_exports(sources))
    return _parse_answers(valid, VideoNames(sources)) if valid else ([], 0)


def group_by_question(judgements: Iterable[Judgement], asked: Sequence[str] = ()) -> dict[str, list[Judgement]]:
    """Return the judgements of each question. Those in `asked` come first, then the others by their first row."""
    positions = {identify_question(question): position for position, question in enumerate(asked)}
    groups = group_by(judgements, lambda judgement: judgement.question)

    def locate(question: str) -> tuple[int, int, str]:
        first_row = min(judgement.origin[1] for judgement in groups[question])
        return positions.get(identify_question(question), len(asked)), first_row, question

    return {question: groups[question] for question in sorted(groups, key=locate)}


def fit_judgements(judgements: Sequence[Judgement]) -> dict[str, Strength]:
    """Return the strength of each judged method, strongest first."""
    by_prompt: dict[str, dict[tuple[str, str], float]] = {}
    for judgement in judgements:
        a = judgement.first.method
        b = judgement.second.method
        wins = by_prompt.setdefault(judgement.first.prompt_key, {})
        wins_of_a, wins_of_b = _WINS[judgement.answer]
        wins[a, b] = wins.get((a, b), 0.0) + wins_of_a
        wins[b, a] = wins.get((b, a), 0.0) + wins_of_b
    return estimate_strengths(by_prompt) if by_prompt else {}


def _parse_answers(answers: Sequence[Answer], names: VideoNames) -> tuple[list[Judgement], int]:
    """Return the judgements of the shown videos, and the number of answers about other videos."""
    parsed = [_parse_answer(answer, names, question) for answer, question in find_questions(answers).items()]
    return [judgement for judgements in parsed for judgement in judgements], parsed.count([])


def _parse_answer(answer: Answer, names: VideoNames, question: str = "") -> list[Judgement]:
    """Convert an answer to one judgement for each pair of models that has its two videos."""
    preference = answer.cells["answer"]
    judge = answer.cells.get(PERSON, "")
    judgements = {}
    for first, second in product(names.find_videos(answer.fields, "a"), names.find_videos(answer.fields, "b")):
        if first.prompt_key == second.prompt_key and first.method != second.method:
            judgement = Judgement(first, second, preference, question, judge, (answer.path.name, answer.number))
            judgements[first.prompt_key, first.method, second.method] = judgement
        elif (first.key, second.key) == (answer.fields.get("a"), answer.fields.get("b")):
            raise ConfigError(
                f"{answer.path}: answer {answer.number} does not compare two different models on the same prompt"
            )
    return list(judgements.values())
