"""Build a report with one block per length from result files. Each block is the report of its own files alone."""

from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from dataclasses import replace

from bench._system.console import log_message, muted_messages
from bench.analysis.loader import LoadedResults
from bench.analysis.records.sources import Sources
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.lengths import merge_sentences
from bench.report_content.sections.report import Report
from bench.report_content.sections.report_options import ReportOptions
from bench.report_content.sentences.phrases import format_model_list

SourcesByLength = Mapping[float | None, Sources]
"""The sources by their length in seconds, the shortest first. Without `--seconds`, the only key is None."""


def select_in_all_lengths(by_length: SourcesByLength, methods: str) -> dict[float | None, Sources]:
    """Apply `--methods`, which may name a model that lacks a length. A length without any model is left out."""
    records = [record for sources in by_length.values() for record in sources.records]
    titles = dict.fromkeys((record.method, record.title) for record in records)
    selected = {}
    for position, (length, sources) in enumerate(by_length.items()):
        own = sources.info.methods
        everyone = tuple(dict.fromkeys([*own, *(method for method, _ in titles)]))
        with muted_messages() if position else nullcontext():
            chosen = replace(sources, info=replace(sources.info, methods=everyone), stored_titles=titles)
            chosen = chosen.with_models(methods)
        if present := tuple(method for method in chosen.info.methods if method in own):
            selected[length] = replace(chosen, info=replace(chosen.info, methods=present))
        else:
            log_message(f"note: the table has no block for {_name_length(length)}, because no selected model has one")
    return selected


def build_length_blocks(by_length: SourcesByLength, options: ReportOptions) -> Report:
    """Return the report of the longest length, with a block for every length and the warnings on all their files."""
    *shorter, longest = by_length
    if not shorter:
        return replace(build_full_report(LoadedResults(by_length[longest]), options), length=_name_length(longest))
    warnings = tuple(merge_by_length({length: sources.import_warnings for length, sources in by_length.items()}))
    report = build_full_report(LoadedResults(replace(by_length[longest], import_warnings=warnings)), options)
    with muted_messages():  # The longest length has logged the same notes.
        blocks = [build_full_report(LoadedResults(by_length[length]), options) for length in shorter]
    blocks = [
        replace(own, length=_name_length(length)) for length, own in zip(by_length, [*blocks, report], strict=True)
    ]

    titles = {row.method: row.title for block in blocks for row in block.rows}
    notes = [f"The CSV files describe only the longest length, {blocks[-1].length}."]
    for block in blocks:
        if lacking := [title for method, title in titles.items() if method not in block.info.methods]:
            notes.append(f"{block.length}: no row for {format_model_list(lacking)}, for lack of result files.")
    return replace(blocks[-1], protocol_blocks=tuple(blocks), protocol_block_notes=tuple(notes))


def merge_by_length(sentences: Mapping[float | None, Sequence[str]]) -> list[str]:
    """Apply `merge_sentences` to sentences that are given by their length in seconds."""
    return merge_sentences({_name_length(length): own for length, own in sentences.items()})


def _name_length(seconds: float | None) -> str:
    return "" if seconds is None else f"{seconds:g} s"
