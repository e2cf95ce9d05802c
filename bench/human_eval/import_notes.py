"""Tell the user whose answers `judge` has imported, how many of them count, and why the others do not."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from pathlib import Path

from bench._system.console import abbreviate, count_noun, escape_text, pluralize
from bench._system.grouping import group_by
from bench._system.portability import quote_argument
from bench.analysis.records.sources import Sources
from bench.human_eval.answer_file_versions import (
    describe_possible_versions,
    identify_origin,
    list_file_names,
    predates,
    share_browser,
)
from bench.human_eval.answer_files import PAGE_ID, PERSON, TAKEN_BACK, Answer, Export
from bench.human_eval.counted_answers import (
    find_superseded,
    list_counted_answers,
    list_distinct_answers,
    list_taken_back,
)
from bench.human_eval.judgements import load_exports, parse_answer
from bench.human_eval.submissions import count_submissions, find_voided
from bench.human_eval.video_names import VideoNames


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
    voided = find_voided([*exports.values()])
    earlier = list(before)
    messages = []
    for path, copy in copies.items():
        export = exports.get(copy.name)
        if export is None:  # A later file of the same command has replaced it.
            continue
        others = [other for other in exports.values() if other is not export]
        warnings = describe_possible_versions(export, identify_origin(path, run), others)
        warnings += _describe_other_browsers(export, others, counted)
        if export.ambiguous_ids:
            warnings.append(_describe_ambiguous_ids(export))
        sentences = [
            _describe_counts(export, others, names, superseded, voided),
            *_describe_people(export, earlier),
            *_describe_repeated_pairs(export, superseded),
            *_describe_age(export, others),
        ]
        earlier.append(export)
        messages.append(f"note: {escape_text(str(path))}: {'. '.join(sentences)}")
        messages += [f"warning: {escape_text(str(path))}: {warning}" for warning in warnings]
    if voided and (left_out := voided.intersection(list_distinct_answers([*exports.values()]))):
        messages.append(
            f"note: left out {count_noun(count_submissions(left_out), 'rejected, returned or timed-out submission')}, "
            f"with {count_noun(len(left_out), 'answer')}"
        )
    return messages


def _describe_people(export: Export, earlier: Sequence[Export]) -> Iterator[str]:
    """Yield whose answers an export has, and how many answers of the earlier exports it takes back."""
    if export.answers:
        yield f"Answered by {_list_people(export.answers)}"
    if export.answers and PERSON not in export.columns and not export.is_from_page:
        yield (
            "Add a column `rater` with each person's name or ID, so that each person has the same weight and a second "
            "download is recognized"
        )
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


def _describe_age(export: Export, others: Sequence[Export]) -> Iterator[str]:
    """Yield a sentence if the same browser has written a later export."""
    if later := [other for other in others if predates(export, other) and share_browser(export, other)]:
        yield f"This file is older than {list_file_names(later)} from the same browser, whose changes count"


def _describe_other_browsers(export: Export, others: Sequence[Export], counted: Sequence[Answer]) -> Iterator[str]:
    """Yield a warning for each other file of a judge who takes back answers. A browser knows only its own answers."""
    if not export.judge or not export.split_field(TAKEN_BACK):
        return
    own = [answer for answer in counted if answer.cells.get(PERSON) == export.judge and PAGE_ID.fullmatch(answer.id)]
    ids = export.ids.union(*(other.ids for other in others if share_browser(export, other)))
    elsewhere = group_by((answer for answer in own if answer.id not in ids), lambda answer: answer.path)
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


def _describe_counts(
    export: Export, others: Sequence[Export], names: VideoNames, superseded: Collection[str], voided: Collection[Answer]
) -> str:
    """Return how many rows an export has, how many of them count, and why the rest do not."""
    if export.has_statuses and not any("answer" in row.cells for row in export.rows):
        return f"read the statuses of {count_noun(count_submissions(export.rows), 'submission')}"
    taken_back = list_taken_back([export, *others])
    valid = [answer for answer in export.answers if answer.id not in taken_back]
    current = [answer for answer in valid if answer.id not in superseded]
    accepted = [answer for answer in current if answer not in voided]
    counted = {answer for answer in accepted if parse_answer(answer, names)}
    repeats = {answer for other in others for answer in export.find_repeats(other)}
    details = {
        "Left out as skipped or showing one video twice": len(export.rows) - len(export.comparisons),
        "Repeating an earlier row's `id`": len(export.comparisons) - len(export.answers),
        "Taken back": len(export.answers) - len(valid),
        "Replaced by a newer answer": len(valid) - len(current),
        "Rejected, returned or timed out": len(current) - len(accepted),
        "About other videos": len(accepted) - len(counted),
        "Also in another file, and counted once": len(counted & repeats),
    }
    verb = pluralize(len(counted), "counts", "count")
    summary = f"read {count_noun(len(export.rows), 'row')}, of which {len(counted)} {verb}"
    return ". ".join([summary, *(f"{label}: {number}" for label, number in details.items() if number)])
