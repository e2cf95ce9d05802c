"""Build a report with one block per length, for `report --seconds 30,60` and `--frames`.

Each length may have its own results folder, so a block of the protocol's table has only the models that belong there.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from bench._system.console import join_words, muted_messages
from bench.analysis.loader import LoadedResults
from bench.analysis.protocols.deviations import DURATION_RTOL
from bench.analysis.records.imported_lengths import is_nearly_whole
from bench.analysis.records.selection import select_models
from bench.analysis.records.sources import Sources
from bench.report_content.sections.build import build_table_report
from bench.report_content.sections.report import Report
from bench.report_content.sections.report_options import ReportOptions, select_frames
from bench.report_content.sentences.notes import Note, make_warnings
from bench.report_content.sentences.phrases import format_model_list, format_range
from bench.store.external_videos import stated_rate
from bench.store.records import Record


def add_shorter_lengths(report: Report, loaded: LoadedResults, options: ReportOptions) -> Report:
    """Return the report of the longest length with those of the shorter ones. `loaded` has the whole videos."""
    if not options.shorter_lengths:
        return report
    block_options = []
    for length in options.shorter_lengths:
        alone = replace(options, seconds=length) if options.frames is None else replace(options, frames=int(length))
        block_options.append(alone)
    shorter = tuple(_build_block(loaded, alone) for alone in block_options)
    longest = _name_length(report, options)
    table = "The protocol's table" if report.protocol else "paper-table.tex"
    note = f"Scores and figures without a stated length describe the longest one, {longest}."
    warning = f"{table} has a block per length. {note} So do all CSV files."
    report = replace(
        report, length=longest, shorter=shorter, length_note=note, notes=(*report.notes, *make_warnings(warning))
    )
    if report.protocol is None:
        return report
    return _add_protocol_blocks(report, loaded, [*block_options, options], warning)


def _build_block(loaded: LoadedResults, options: ReportOptions) -> Report:
    with muted_messages():  # The tables have notes on the values that a block lacks.
        block = build_table_report(select_frames(loaded, options), options)
    return replace(block, length=_name_length(block, options))


def _add_protocol_blocks(
    report: Report, loaded: LoadedResults, options: Sequence[ReportOptions], warning: str
) -> Report:
    """Return the report with separate blocks for the protocol's table, unless every block has every model."""
    sources = loaded.stored
    blocks = [*report.shorter, report]
    methods = [row.method for row in report.rows if row.ok]
    members = _assign_models(blocks, sources, options)
    if all(set(block_methods) == set(methods) for block_methods in members):
        return report
    selections = [_select_models(sources, block_methods) if block_methods else None for block_methods in members]
    titles = [dict.fromkeys(record.title for record in selected.records) if selected else {} for selected in selections]
    own_blocks = []
    notes = [warning]
    for index, (block, selected) in enumerate(zip(blocks, selections, strict=True)):
        if selected is not None:
            block = _build_block(replace(loaded, stored=selected), options[index])
            own_blocks.append(block)
        later = dict.fromkeys(title for own in titles[index:] for title in own if title not in titles[index])
        if later:
            notes.append(f"{block.length}: no row for {format_model_list([*later])}, whose scores cannot be shortened.")
    return replace(report, protocol_blocks=tuple(own_blocks), protocol_block_notes=tuple(notes))


def _assign_models(blocks: Sequence[Report], sources: Sources, options: Sequence[ReportOptions]) -> list[list[str]]:
    """Return the methods in each block: those that have values there, unless an earlier block has their whole videos.

    If no video is longer than the previous block, a block repeats it. A model without any value stays in the last one.
    """
    finished = [record for record in sources.records if record.status == "ok"]
    members = []
    for block, previous in zip(blocks, [None, *options], strict=False):
        longer = {record.method for record in finished if previous is None or not _ends_within(record, previous)}
        rows = block.protocol.rows if block.protocol else ()
        members.append([row.method for row in rows if row.values and (row.method in longer or not longer)])
    assigned = {method for methods in members for method in methods}
    members[-1] += dict.fromkeys(record.method for record in finished if record.method not in assigned)
    return members


def _ends_within(record: Record, options: ReportOptions) -> bool:
    frames = (options.frames or 0) if options.seconds is None else round(options.seconds * stated_rate(record))
    return is_nearly_whole(frames, record.num_frames)


def _select_models(sources: Sources, methods: Sequence[str]) -> Sources:
    """Keep some models. A title loses the folder's name that told it apart from a model of another block."""
    info, records, _ = select_models(
        sources.info, sources.records, ",".join(sorted(methods, key=sources.info.methods.index))
    )
    titles = {record.method: record.title for record in records}
    for record in records:
        _, stored = sources.places[record.key]
        has_folder_name = any(record.title == f"{stored.title} ({name})" for name in info.run_names)
        if has_folder_name and stored.title not in titles.values():
            titles[record.method] = stored.title
    return replace(
        sources, info=info, records=tuple(replace(record, title=titles[record.method]) for record in records)
    )


def _name_length(report: Report, options: ReportOptions) -> str:
    """Return the title of a block, such as "30 s". It gives the actual lengths if some videos end earlier."""
    finished = [record for record in report.with_whole_videos.results.records if record.status == "ok"]
    if options.seconds is None:
        requested, unit = float(options.frames or 0), "frames"
        actual = [float(record.num_frames) for record in finished]
    else:
        requested, unit = options.seconds, "s"
        actual = [round(record.num_frames / stated_rate(record), 1) for record in finished]
    title = f"{requested:g} {unit}"
    if min(actual, default=requested) >= (1 - DURATION_RTOL) * requested:
        return title
    return f"{title} (videos of {format_range(f'{min(actual):g}', f'{max(actual):g}')} {unit})"


def merge_sentences(by_length: Mapping[str, Sequence[str]]) -> list[str]:
    """Return the distinct sentences of all blocks. One that does not apply to every block starts with its lengths.

    Example:
        >>> merge_sentences({"30 s": ["Means.", "No total."], "60 s": ["Means.", ""]})
        ['Means.', '30 s: No total.']
    """
    merged = []
    for sentence in dict.fromkeys(sentence for sentences in by_length.values() for sentence in sentences if sentence):
        lengths = [length for length, sentences in by_length.items() if sentence in sentences]
        merged.append(sentence if len(lengths) == len(by_length) else f"{join_words(lengths)}: {sentence}")
    return merged


def merge_notes(by_length: Mapping[str, Sequence[Note]]) -> list[Note]:
    """Like `merge_sentences`, for notes."""
    merged = []
    for note in dict.fromkeys(note for notes in by_length.values() for note in notes):
        lengths = [length for length, notes in by_length.items() if note in notes]
        prefix = "" if len(lengths) == len(by_length) else f"{join_words(lengths)}: "
        merged.append(replace(note, text=prefix + note.text, caption=note.caption and prefix + note.caption))
    return merged
