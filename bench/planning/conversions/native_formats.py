"""Find the models' own formats before a run starts, and say how their videos will be converted and compared.

A method states its format in its settings. A program that states none reveals it with its first video.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from baselines.adapters.program.command import Command
from bench._system.console import escape_text, join_words
from bench.config.catalog import Catalog
from bench.config.protocol import get_protocol
from bench.config.settings import construct
from bench.planning.conversions.sentences import MAX_NAMED_MODELS, Conversion, group_by_conversion
from bench.planning.grid import Grid
from bench.store.records import Record
from bench.store.store import Store
from generators.native_format import NativeFormat, find_native_format
from metrics.cards import load_cards


def with_native_formats(grid: Grid, catalog: Catalog, store: Store) -> tuple[Grid, list[str]]:
    """Return the grid with its `native_formats` and its programs' color conversions, and notes on all conversions."""
    stored = [record for record in store.records_without_series() if record.status == "ok"]
    if grid.redo == "all":
        stored = [record for record in stored if record.method not in grid.methods]
    grid, color_notes = _with_color_conversions(grid, catalog, {record.method: record for record in stored})
    keys = {cell.key for cell in grid.cells}
    kept_videos = {record.method: record for record in stored if record.key in keys}

    video = grid.profile.video
    formats = {}
    for name, settings in grid.methods.items():
        cls = catalog.methods[name].cls
        native = kept_videos[name].native_format if name in kept_videos else None
        if native is None and hasattr(cls, "get_native_format"):
            native = find_native_format(construct(cls, settings, name), video.height, video.width)
        if native is not None:
            formats[name] = native
    grid = replace(grid, native_formats=formats)

    conversions = group_by_conversion(_list_planned_conversions(grid))
    notes = [_advise(conversion, titles, grid) for conversion, titles in conversions.items()]
    other_models = {record.method: record for record in stored if record.method not in grid.methods}
    notes += _describe_lossy_models(grid, catalog, other_models | kept_videos)
    return grid, [escape_text(note) for note in (*notes, *color_notes)]


class UnplannedConversions:
    """Describes the conversions that only a finished video reveals, once for each model."""

    def __init__(self, grid: Grid) -> None:
        self._grid = grid
        self._known = set(_list_planned_conversions(grid))

    def describe_if_new(self, record: Record) -> str:
        """Return a note on a video's conversion, or "" if there is none or it has been described before."""
        conversion = Conversion.of(record)
        if not conversion.changes_video or (record.title, conversion) in self._known:
            return ""
        self._known.add((record.title, conversion))
        return _advise(conversion, [record.title], self._grid)


def _advise(conversion: Conversion, titles: Sequence[str], grid: Grid) -> str:
    """Return the note on a conversion, with the drawbacks of the options that avoid it."""
    drawbacks = []
    if protocol := get_protocol(grid.profile):
        requirements = [protocol.asked, *(table.videos for table in protocol.published)]
        if any(map(conversion.is_required_by, requirements)):
            drawbacks.append("this deviates from the protocol")
    if len(grid.methods) > len(titles):
        drawbacks.append("all models of a table share one format")
    advice = conversion.advise(titles)
    return f"{advice} ({'; '.join(drawbacks)})" if drawbacks else advice


def _list_planned_conversions(grid: Grid) -> Iterator[tuple[str, Conversion]]:
    video = grid.profile.video
    for name, native in grid.native_formats.items():
        yield grid.titles[name], Conversion.between(native, video.width, video.height, video.fps)


def _with_color_conversions(grid: Grid, catalog: Catalog, videos: Mapping[str, Record]) -> tuple[Grid, list[str]]:
    """Give each program the profile's color conversion, so that its file is decoded as `score` would decode it.

    The conversion enters no key. A program that already has videos therefore keeps theirs, and a note says so.
    """
    requested = grid.profile.run.color_conversion
    methods = dict(grid.methods)
    titles_by_kept_conversion: dict[str, list[str]] = {}
    for name, settings in grid.methods.items():
        cls = catalog.methods[name].cls
        if not issubclass(cls, Command) or construct(cls, settings, name).needs_start:
            continue
        conversion = wanted = settings["result_color_conversion"] or requested
        if name in videos:
            native = videos[name].native_format or NativeFormat()
            conversion = native.color_conversion or "exact"  # Earlier releases always used the exact one.
        if conversion != wanted:
            titles_by_kept_conversion.setdefault(conversion, []).append(grid.titles[name])
        if conversion != (settings["result_color_conversion"] or "exact"):
            methods[name] = {**settings, "result_color_conversion": conversion}
    notes = [
        f"this results folder keeps the {conversion} color conversion for {join_words(titles)}. To use the one of the "
        f"profile {grid.profile.name}, generate these videos again with --redo all"
        for conversion, titles in titles_by_kept_conversion.items()
    ]
    return replace(grid, methods=methods), notes


def _describe_lossy_models(grid: Grid, catalog: Catalog, videos: Mapping[str, Record]) -> Iterator[str]:
    """Yield a note if the table will have lossy and lossless models, which it does not compare on optical flow.

    `videos` has one finished video of each model that has any, including the folder's models outside the grid.
    """
    lossy = [record.title for record in videos.values() if record.lossy]
    has_lossless = any(not record.lossy for record in videos.values())
    for name, settings in grid.methods.items():
        if name in videos:
            continue
        if not issubclass(catalog.methods[name].cls, Command) or settings["lossy_output"] is False:
            has_lossless = True
        elif settings["lossy_output"]:
            lossy.append(grid.titles[name])
    flow_metrics = [catalog.metrics[name].info for name, settings in grid.metrics.items() if settings.get("flow")]
    ranked = [metric for metric in flow_metrics if metric.better != "neither"]
    if lossy and has_lossless and ranked:
        cards = load_cards()
        affected = [cards[metric.name].display_title if metric.is_built_in else metric.title for metric in ranked]
        yield (
            f"The videos of {join_words(lossy, most=MAX_NAMED_MODELS, rest='more models')} have lossy compression, "
            f"and will not be compared with lossless videos on {join_words(affected)}"
        )
