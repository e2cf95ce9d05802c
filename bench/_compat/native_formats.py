"""Derive a program's own format for the records of releases up to 0.11.0, which did not store it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Annotated

import msgspec
from msgspec import Meta, Struct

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
    """Give each program's record that lacks a `native_format` the one that its stored settings state."""
    settings_by_key: dict[str, _ProgramSettings] = {}
    for video_set in list_video_sets(info):
        try:
            settings = msgspec.convert(dict(video_set.settings), _ProgramSettings)
        except msgspec.ValidationError:  # It is not a program.
            continue
        settings_by_key |= dict.fromkeys(video_set.keys, settings)
    completed = []
    for record in records:
        lacks_format = record.status == "ok" and not record.source and record.native_format is None
        if lacks_format and record.key in settings_by_key:
            completed.append(replace(record, native_format=_derive_format(record, settings_by_key[record.key])))
        else:
            completed.append(record)
    return completed


def _derive_format(record: Record, settings: _ProgramSettings) -> NativeFormat:
    if settings.takes != "nothing":
        return NativeFormat(fps=settings.fps)
    size = settings.height or record.height, settings.width or record.width
    cropped = cropped_fraction(size, (record.height, record.width)) if settings.unpad else 0.0
    return NativeFormat(*size, settings.fps, cropped)
