"""Derive what earlier records lack: a program's own format (up to 0.11.0), and any distortion (up to 0.12.0)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Annotated

import msgspec
from msgspec import Meta, Struct

from baselines.adapters.output_size import is_scaled_copy
from bench.config.sections import Settings
from bench.planning.grid import crops_first_chunk
from bench.store.records import Record
from bench.store.run_info import RunInfo, list_video_sets
from generators.native_format import NativeFormat, cropped_fraction

Side = Annotated[int, Meta(ge=0, le=1_000_000)]


class _ProgramSettings(Struct):
    """The stored settings of a program that concern its format. `argv` tells a program from other methods."""

    argv: list[str]
    takes: str
    height: Side
    width: Side
    fps: Annotated[float, Meta(ge=0, le=1e6)]
    unpad: bool


def with_stated_formats(records: Sequence[Record], info: RunInfo) -> list[Record]:
    """Fill in `stretched` and a program's `native_format` from the stored settings, where a record lacks them."""
    settings = {key: video_set.settings for video_set in list_video_sets(info) for key in video_set.keys}
    return [_complete_record(record, settings.get(record.key, {})) for record in records]


def _complete_record(record: Record, settings: Settings) -> Record:
    if record.status != "ok" or record.source or not record.height or not record.width:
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
        return isinstance(start, Mapping) and crops_first_chunk(start, record.height, record.width)
    if program is None or record.native_format is None or not program.unpad:
        return False
    size = record.native_format.height, record.native_format.width
    stated_size = program.height or record.height, program.width or record.width
    return all(size) and size != (record.height, record.width) and not is_scaled_copy(size, stated_size)


def _derive_format(record: Record, settings: _ProgramSettings) -> NativeFormat:
    if settings.takes != "nothing":
        return NativeFormat(fps=settings.fps)
    size = settings.height or record.height, settings.width or record.width
    cropped = cropped_fraction(size, (record.height, record.width)) if settings.unpad else 0.0
    return NativeFormat(*size, settings.fps, cropped)
