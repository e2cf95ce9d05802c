"""Predict a report's warnings before any video exists, from the planned formats and the settings of the metrics."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace

from baselines.adapters.diffusers_pipeline.method import DiffusersVideo, count_pipeline_frames
from baselines.adapters.independent_calls import makes_independent_calls
from baselines.adapters.program.command import Command, count_program_frames
from bench.analysis.exclusion_rules.flags import FlagKind
from bench.analysis.protocols.deviations import predict_deviations
from bench.analysis.ranking.rows import table_rows
from bench.analysis.records.sources import Sources
from bench.analysis.results import Results
from bench.config.catalog import Catalog
from bench.config.protocol import Protocol
from bench.config.settings import construct, resolve_key_settings
from bench.planning.grid import Grid, empty_record, run_info
from bench.planning.prepare import PreparedWork
from bench.planning.reuse.finished_table import list_kept_records
from bench.report_content.sentences.caveats import warn_about_scores
from bench.report_content.sentences.footnotes import explain_flags
from bench.report_content.sentences.joined_clips import describe_clip_counts
from bench.report_content.sentences.scope import describe_toys
from bench.store.inspection.hidden_videos import find_foreign_records
from bench.store.records import Record, StoredScore
from bench.store.run_info import RunInfo, merge_run_info

METHOD_FLAGS = (FlagKind.FIRST_PROMPT_ONLY, FlagKind.REMARK)
"""The flags that follow from a method's declaration. The caveats cover those that follow from formats and prompts."""


def predict_warnings(work: PreparedWork) -> Iterator[str]:
    """Yield the report's warnings if all videos succeed, except the conversions, which planning has named."""
    planned = run_info(work.grid, work.catalog, name="")
    kept = list_kept_records(work.grid, work.store)
    info = merge_run_info(work.store.info_or_none(), planned, kept)
    scores = {
        name: StoredScore(0.0, settings=resolve_key_settings(work.catalog.metrics[name], settings))
        for name, settings in work.grid.metrics.items()
    }
    records = tuple(replace(video, scores=scores, frozen_spans=()) for video in _list_unscored_videos(work, info, kept))
    results = Results(Sources(info, records, {record.key: (work.store, record) for record in records}))
    rows = table_rows(results, [])

    if toys := describe_toys(rows, planned.metrics, records):
        yield toys
    yield from (note.text for note in warn_about_scores(rows, planned.metrics, results.records))
    yield from predict_joined_clips(work.grid, work.catalog)
    rows = [replace(row, flags=tuple(flag for flag in row.flags if flag.kind in METHOD_FLAGS)) for row in rows]
    # The note of a baseline or of the ground truth only explains its row in the table.
    flagged = [row for row in rows if row.method in work.grid.methods and not row.reference_note]
    yield from explain_flags(flagged)


def predict_joined_clips(grid: Grid, catalog: Catalog) -> Iterator[str]:
    """Yield the sentences of `describe_joined_clips` for the planned videos."""
    counts = {}
    for name, settings in grid.methods.items():
        cls = catalog.methods[name].cls
        if not issubclass(cls, Command | DiffusersVideo) or name in grid.unsupported_sizes:
            continue
        adapter = construct(cls, settings, name)
        if not makes_independent_calls(adapter):
            continue
        clip_frames = count_program_frames(adapter) if isinstance(adapter, Command) else count_pipeline_frames(adapter)
        if clip_frames > 0:
            counts[grid.titles[name]] = [math.ceil(grid.profile.video.num_frames / clip_frames)]
    return describe_clip_counts(counts)


def predict_protocol_deviations(protocol: Protocol, grid: Grid, catalog: Catalog) -> Iterator[str]:
    """Yield the ways in which the planned videos and scores are going to deviate from a protocol."""
    video = grid.profile.video
    shape = video.num_frames, video.fps, (video.width, video.height)
    conversions = {native.color_conversion for native in grid.native_formats.values()}
    settings = {name: resolve_key_settings(catalog.metrics[name], own) for name, own in grid.metrics.items()}
    return predict_deviations(protocol, grid.prompts, len(grid.seeds), shape, conversions, settings)


def _list_unscored_videos(work: PreparedWork, info: RunInfo, kept: Sequence[Record]) -> Iterator[Record]:
    """Yield a record with the format of each planned video, and of the kept videos that the report shows."""
    grid, video = work.grid, work.grid.profile.video
    stored = [record for record in work.store.records_without_series() if record.status == "ok"]
    keys = {cell.key for cell in grid.cells}
    lossy = {name: settings.get("lossy_output", False) for name, settings in grid.methods.items()}
    lossy |= {old.method: bool(old.lossy) for old in stored if old.key in keys or old.method not in grid.methods}
    for cell in grid.cells:
        is_lossy = any(lossy.values()) if lossy[cell.method] is None else lossy[cell.method]  # Avoids a false alarm.
        record = replace(empty_record(grid, cell, "ok", ""), lossy=is_lossy)
        yield replace(record, num_frames=video.num_frames, height=video.height, width=video.width, fps=video.fps)
    hidden_keys = find_foreign_records(info, kept)
    for old in kept:
        if old.status == "ok" and old.key not in hidden_keys:
            record = Record(old.key, old.method, old.title, old.prompt, old.seed, "ok", lossy=old.lossy)
            record = replace(record, num_frames=old.num_frames, height=old.height, width=old.width, fps=old.fps)
            yield replace(record, source=old.source, flags=old.flags)
