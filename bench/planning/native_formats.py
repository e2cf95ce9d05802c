"""Find the models' own formats before a run starts, and say how their videos will be converted.

A method states its format in its settings. A program that states none reveals it with its first video.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from baselines.adapters.program.command import Command
from bench._system.console import escape_text, join_words
from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.config.protocol import get_protocol
from bench.config.settings import construct
from bench.formats.conversions import (
    FIRST_CHUNK_TITLE,
    Conversion,
    describe_stretched_videos,
    group_by_conversion,
)
from bench.planning.estimates.video_shapes import sample_shapes
from bench.planning.external import SAMPLED_HEADERS
from bench.planning.grid import Grid, first_chunk_class
from bench.planning.reuse.finished_table import list_kept_records
from bench.store.records import Record
from bench.store.store import Store
from generators.native_format import NativeFormat, find_crop, find_native_format, needs_crop


def with_native_formats(grid: Grid, catalog: Catalog, store: Store) -> tuple[Grid, list[str]]:
    """Return the grid with its `native_formats` and its programs' color conversions, and notes on all conversions."""
    stored = [record for record in store.records_without_series() if record.status == "ok"]
    if grid.redo == "all":
        stored = [record for record in list_kept_records(grid, store) if record.status == "ok"]
    grid, color_notes = _with_color_conversions(grid, catalog, {record.method: record for record in stored})
    keys = {cell.key for cell in grid.cells}
    kept_videos = {record.method: record for record in stored if record.key in keys}

    video = grid.profile.video
    formats = {}
    for name, settings in grid.methods.items():
        cls = catalog.methods[name].cls
        native = kept_videos[name].native_format if name in kept_videos else None
        states_format = hasattr(cls, "get_native_format") or hasattr(cls, "native_fps") or "native_fps" in settings
        if native is None and states_format:
            native = find_native_format(construct(cls, settings, name), video.height, video.width)
        if native is not None:
            formats[name] = native
    grid = replace(grid, native_formats=formats, start_format=_find_start_format(grid, catalog))

    conversions = group_by_conversion(_list_planned_conversions(grid))
    notes = [_advise(conversion, titles, grid) for conversion, titles in conversions.items()]
    notes += _describe_uncropped_models(grid)
    kept = [record for record in stored if record.key in keys or record.method not in grid.methods]
    notes += describe_stretched_videos(kept)
    return grid, [escape_text(note) for note in (*notes, *color_notes)]


def _find_start_format(grid: Grid, catalog: Catalog) -> NativeFormat | None:
    """Return the own resolution of the first chunks, if a method reads them and they are cropped."""
    if not any(cell.start_key for cell in grid.cells):
        return None
    model = construct(first_chunk_class(catalog, grid.profile), grid.first_chunk, FIRST_CHUNK)
    native = find_native_format(model, grid.profile.video.height, grid.profile.video.width)
    return replace(native, fps=0.0) if native is not None and native.cropped else None


def _describe_uncropped_models(grid: Grid) -> Iterator[str]:
    """Yield a note for each model whose settings ask for a distorted picture."""
    video = grid.profile.video
    for name, settings in {FIRST_CHUNK: grid.first_chunk, **grid.methods}.items():
        size = settings.get("height") or video.height, settings.get("width") or video.width
        is_known = all(isinstance(side, int) for side in size)  # A plugin may give these names another meaning.
        if settings.get("unpad") is False and is_known and needs_crop(size, (video.height, video.width)):
            yield f"unpad = false stretches the picture of {name}. To keep its proportions, remove that setting"


def describe_cropped_files(grid: Grid) -> list[str]:
    """Return a note for each way in which `score --size` crops external videos."""
    crops = []
    for name, title in grid.titles.items():
        videos = [cell.external for cell in grid.cells if cell.method == name and cell.external]
        for shape in sample_shapes([video for video in videos if video.wanted], SAMPLED_HEADERS):
            native = find_crop(shape.source_size, (shape.height, shape.width))
            crops.append((title, Conversion.between(native, shape.width, shape.height, shape.fps)))
    return [escape_text(crop.describe(titles)) for crop, titles in group_by_conversion(crops).items()]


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
    if len(grid.methods) > len([title for title in titles if title != FIRST_CHUNK_TITLE]):
        drawbacks.append("all models of a table share one format")
    advice = conversion.advise(titles)
    return f"{advice} ({'; '.join(drawbacks)})" if drawbacks else advice


def _list_planned_conversions(grid: Grid) -> Iterator[tuple[str, Conversion]]:
    video = grid.profile.video
    yield FIRST_CHUNK_TITLE, Conversion.between(grid.start_format, video.width, video.height, video.fps)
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
            conversion = native.color_conversion or "exact"  # A record that names none has the exact one.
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
