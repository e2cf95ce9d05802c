"""Derive what earlier records lack: a program's own format (up to 0.11.0), and any distortion (up to 0.12.0)."""

import math
from collections.abc import Mapping
from dataclasses import replace
from typing import Annotated, Any

import msgspec
from msgspec import Meta, Struct

from bench.store.migrations.stored_run import StoredRun
from bench.store.records import Record
from generators.native_format import NativeFormat, cropped_fraction, needs_crop

MACROBLOCK = 16
"""A program's video writer could stretch each side to the next multiple of this number."""

Side = Annotated[int, Meta(ge=0, le=1_000_000)]


class _ProgramSettings(Struct):
    """The stored settings of a program that concern its format. `argv` tells a program from other methods."""

    argv: list[str]
    takes: str
    height: Side
    width: Side
    fps: Annotated[float, Meta(ge=0, le=1e6)]
    unpad: bool


def add_native_format(record: Record, run: StoredRun) -> Record:
    """Fill in `stretched` and a program's `native_format` from the stored settings, if the record lacks them."""
    if record.status != "ok" or record.source or not record.height or not record.width:
        return record
    settings = run.video_settings.get(record.key, {})
    if record.stretched is not None and "argv" not in settings:
        return record
    try:
        program = msgspec.convert(dict(settings), _ProgramSettings)
    except msgspec.ValidationError:  # It is not a program.
        program = None
    if program is not None and record.native_format is None:
        record = replace(record, native_format=_derive_format(record, program))
    if record.stretched is None and _was_stretched(record, settings.get("first_chunk"), program):
        record = replace(record, stretched=True)
    return record


def _was_stretched(record: Record, start: object, program: _ProgramSettings | None) -> bool:
    """Return whether the first chunk was stretched to the video's format, or a program's output to its stated one."""
    if record.start:
        return isinstance(start, Mapping) and _has_other_aspect_ratio(start, record)
    if program is None or record.native_format is None or not program.unpad:
        return False
    size = record.native_format.height, record.native_format.width
    stated_size = program.height or record.height, program.width or record.width
    padded_size = tuple(math.ceil(side / MACROBLOCK) * MACROBLOCK for side in stated_size)
    return all(size) and size not in ((record.height, record.width), padded_size) and needs_crop(size, stated_size)


def _has_other_aspect_ratio(start: Mapping[str, Any], record: Record) -> bool:
    """Return whether these are the settings of a built-in first chunk whose aspect ratio differs from the video's."""
    size = start.get("base_height", 0), start.get("base_width", 0)
    is_known = "refiner" in start and all(isinstance(side, int) and side > 0 for side in size)
    return is_known and needs_crop(size, (record.height, record.width))


def _derive_format(record: Record, settings: _ProgramSettings) -> NativeFormat:
    if settings.takes != "nothing":
        return NativeFormat(fps=settings.fps)
    size = settings.height or record.height, settings.width or record.width
    cropped = cropped_fraction(size, (record.height, record.width)) if settings.unpad else 0.0
    return NativeFormat(*size, settings.fps, cropped)
