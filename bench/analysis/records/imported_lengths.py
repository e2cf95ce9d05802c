"""Leave out the imported scores of models whose videos are shortened, because an import measured the whole files."""

from collections.abc import Collection, Sequence
from dataclasses import replace

from bench._system.console import escape_text, join_words
from bench._system.containers import group_by
from bench.analysis.inline_code import without_backticks
from bench.analysis.protocols.imports import ImportedResults, is_imported
from bench.analysis.records.results_folder import RunRecords
from bench.planning.common_format import VideoSpec
from bench.store.external_videos import truncation_flag
from bench.store.records import Record
from bench.store.store import Store
from metrics.decoding.headers import read_header
from metrics.errors import VideoError

OTHER_LENGTH = "the imported score covers the whole video"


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


def omit_imports_of_longer_files(imported: ImportedResults, run: RunRecords) -> ImportedResults:
    """Apply `omit_imports` to the models whose files `score --frames` did not read to the end."""
    limited = [record for record in run.records if truncation_flag(record.num_frames) in record.flags]
    shortened = []
    unreadable = []
    for method, records in group_by(limited, lambda record: record.method).items():
        try:
            if method in imported.means and any(_has_longer_file(*run.places[record.key]) for record in records):
                shortened.append(method)
        except VideoError:
            unreadable.append(method)
    if unreadable:
        warning = (
            f"The imported scores of {_name_models(run.records, unreadable)} may cover more frames than were scored "
            "with --frames. The videos cannot be read to check their length."
        )
        imported = replace(imported, warnings=(*imported.warnings, warning))
    return omit_imports(imported, shortened)


def _has_longer_file(store: Store, record: Record) -> bool:
    header = read_header(store.video_path(record))
    if record.wanted is None:
        return header.num_frames > record.num_frames
    whole = VideoSpec(header.width, header.height, record.wanted.stated_fps or header.fps, header.num_frames)
    return whole.frames_at(record.wanted.rate) > record.num_frames


def _omit_scores(record: Record) -> Record:
    scores = dict(record.scores)
    for name, score in record.scores.items():
        if is_imported(score):
            scores[name] = replace(score, value=None, parts={}, reason=OTHER_LENGTH)
    return replace(record, scores=scores)


def _name_models(records: Sequence[Record], methods: Collection[str]) -> str:
    titles = dict.fromkeys(record.title for record in records if record.method in methods)
    return without_backticks(escape_text(join_words(list(titles), most=3)))
