"""Leave out the imported scores of models whose videos are shortened, because an import measured the whole files.

`--frames` and `--seconds` shorten videos. The lengths at the time of scoring count. `report` tolerates a tiny cut,
because video autoencoders give 4n + 1 frames, so that 30 s at 16 fps are often 481 frames.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from bench._system.console import escape_text, join_words
from bench.analysis.inline_code import without_backticks
from bench.inputs.result_files.imports import ImportedResults, is_imported
from bench.store.external_videos import truncation_flag
from bench.store.records import Record

OTHER_LENGTH = "the imported score covers the whole video"

COVERS_WHOLE_VIDEOS = "Imported scores cover the whole videos."

MAX_CUT_FRACTION = 0.02
"""An import stays if `report` cuts at most this fraction of a video, or one frame."""


def is_nearly_whole(kept_frames: float, num_frames: int) -> bool:
    """Return whether the beginning of a video can stand for all of it."""
    return num_frames - kept_frames <= max(1, MAX_CUT_FRACTION * num_frames)


def mention_imports(shortening: str, records: Sequence[Record]) -> str:
    """Complete a sentence on shortened videos, if any video has an imported score."""
    has_imports = any(is_imported(score) for record in records for score in record.scores.values())
    return f"{shortening} {COVERS_WHOLE_VIDEOS}" if shortening and has_imports else shortening


def omit_imports(imported: ImportedResults, shortened: Collection[str]) -> ImportedResults:
    """Return the results without the imported values of the `shortened` methods, and with a warning if they had any.

    A model also loses the values of its whole videos, because their mean would pass for that of all its videos.
    """
    with_scores = {record.method for record in imported.records if any(map(is_imported, record.scores.values()))}
    methods = with_scores.union(imported.means).intersection(shortened)
    if not methods:
        return imported
    warning = (
        f"The imported scores of {_name_models(imported.records, methods)} are not shown, because they cover the "
        "whole videos. Use the whole videos, or score shortened copies and import the results of these."
    )
    return replace(
        imported,
        records=tuple(_omit_scores(record) if record.method in methods else record for record in imported.records),
        means={method: means for method, means in imported.means.items() if method not in methods},
        warnings=(*imported.warnings, warning),
    )


def omit_imports_of_longer_files(imported: ImportedResults) -> ImportedResults:
    """Apply `omit_imports` to the models whose files `score --frames` did not read to the end."""
    shortened = {record.method for record in imported.records if record.has_unscored_frames}
    kept = omit_imports(imported, shortened.intersection(imported.means))
    return replace(kept, warnings=(*kept.warnings, *describe_unknown_lengths(kept)))


def describe_unknown_lengths(imported: ImportedResults) -> Iterator[str]:
    """Yield a warning if a model has imported scores, and its records do not state whether `--frames` shortened it."""
    limited = (record for record in imported.records if truncation_flag(record.num_frames) in record.flags)
    unknown = {record.method for record in limited if record.has_unscored_frames is None}
    if methods := unknown.intersection(imported.means):
        yield (
            f"The imported scores of {_name_models(imported.records, methods)} may cover more frames than were scored "
            "with --frames. Repeat the score command to check the lengths of the videos. It keeps the stored scores."
        )


def _omit_scores(record: Record) -> Record:
    scores = dict(record.scores)
    for name, score in record.scores.items():
        if is_imported(score):
            scores[name] = replace(score, value=None, parts={}, reason=OTHER_LENGTH)
    return replace(record, scores=scores)


def _name_models(records: Sequence[Record], methods: Collection[str]) -> str:
    titles = dict.fromkeys(record.title for record in records if record.method in methods)
    return without_backticks(escape_text(join_words(list(titles), most=3)))
