r"""Reads when the chunks of videos made elsewhere were ready, and finds the video of each.

Example:
    >>> import tempfile
    >>> file = Path(tempfile.mkdtemp()) / "chunks.csv"
    >>> _ = file.write_text("video,seconds,frames,hardware\nfox.mp4,2.5,16,NVIDIA H100\nfox.mp4,3.5,16,NVIDIA H100\n")
    >>> read_timing(file)["fox.mp4"]
    Timing(chunks=(ChunkTime(seconds=2.5, frames=16), ChunkTime(seconds=3.5, frames=16)), hardware='NVIDIA H100')
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import product
from pathlib import Path, PurePath

from bench._system.console import abbreviate, escape_text, log_message, to_one_line
from bench.errors import ConfigError
from bench.inputs.prompt_schedules import normalize_integer
from bench.inputs.tables.columns import TableSchema
from bench.inputs.tables.file_formats import PADDING_CHARS
from bench.inputs.tables.reader import Row, read_table
from bench.store.cell import Cell
from bench.store.records import MAX_STORED_INT, ChunkTime
from metrics.decoding.sources import absolute_path

TIMING_SCHEMA = TableSchema("list of chunk times", ("path", "seconds", "frames", "hardware"), ("path",))

LONGEST_WAIT = 24 * 3600.0
"""Seconds that a first chunk can take; clocks count from 1970, or from when the machine was started."""


@dataclass(frozen=True)
class Timing:
    """When the chunks of a video were ready, and the hardware that made them; empty where the list does not say."""

    chunks: tuple[ChunkTime, ...]
    hardware: str = ""


def match_timings(file: Path, cells: Iterable[Cell]) -> dict[str, Timing]:
    """Returns what a list says of the videos of these cells, by their paths.

    The list names a video by its path, seen from the list or from here, or by the end of it, such as "ours/fox.mp4";
    the ending may be left out. Names of other videos are said on standard error.

    Raises:
        ConfigError: what `read_timing` raises, or a name may be of several videos, or none is of any.
    """
    called: defaultdict[PurePath, set[str]] = defaultdict(set)
    for video in (cell.external.path for cell in cells if cell.external is not None):
        *folders, name = PurePath(video).parts
        for start, last in product(range(len(folders) + 1), (name, PurePath(name).stem)):
            called[PurePath(*folders[start:], last)].add(video)
    found, strange = dict[str, Timing](), list[str]()
    for name, timing in read_timing(file).items():
        wanted = PurePath(name.replace("\\", "/"))
        whole = {str(absolute_path(file.parent / wanted)), str(absolute_path(str(wanted)))}
        fits = sorted(whole & called[PurePath(wanted.name)] or called[wanted])
        where = f"{TIMING_SCHEMA.kind} {escape_text(str(file))}: {escape_text(name)!r}"
        if len(fits) > 1:
            raise ConfigError(f"{where} may be {escape_text(' and '.join(fits[:2]))}: write more of its path")
        if not fits:
            strange.append(escape_text(name))
        elif found.setdefault(fits[0], timing) is not timing:
            raise ConfigError(f"{where} is a second name of {escape_text(fits[0])}: call it the same in every row")
    if strange:
        problem = f"{TIMING_SCHEMA.kind} {escape_text(str(file))}: not among the videos that are scored: {abbreviate(strange)}"
        if not found:
            raise ConfigError(f"{problem}; name them as they are called")
        log_message(f"warning: {problem}")
    return found


def read_timing(file: Path) -> dict[str, Timing]:
    """Returns the chunk times of a table by the names of its videos; rows of one video are in the order of its chunks.

    Raises:
        ConfigError: what `read_table` raises, or a row says no time, no number of frames, or contradicts another.
    """
    rows: defaultdict[str, list[Row]] = defaultdict(list)
    for row in read_table(file, TIMING_SCHEMA).rows:
        if not (name := str(row.known.get("path", "")).strip(PADDING_CHARS)):
            raise ConfigError(f"{row.where}: no `video`")
        rows[name].append(row)
    if not rows:
        raise ConfigError(f"{TIMING_SCHEMA.kind} {escape_text(str(file))} is empty: write one chunk a row")
    return {name: _timing(name, own) for name, own in rows.items()}


def _timing(name: str, rows: Sequence[Row]) -> Timing:
    chunks, hardware = list[ChunkTime](), [to_one_line(str(row.known.get("hardware", ""))) for row in rows]
    for row, made_on in zip(rows, hardware, strict=True):
        seconds, frames = _number(row, "seconds"), _number(row, "frames")
        if made_on not in ("", hardware[0]):
            problem = f"{escape_text(name)!r} was made on {hardware[0] or 'other hardware'} above"
        elif not 0 <= seconds < math.inf:
            problem = "`seconds` must say when the chunk was ready, such as 2.5"
        elif not 1 <= frames <= MAX_STORED_INT or frames != int(frames):
            problem = "`frames` must say how many frames the chunk has, such as 16"
        elif not chunks and seconds > LONGEST_WAIT:
            problem = f"`seconds` is {seconds:.10g}, a time of the clock: write the seconds since the method began"
        elif chunks and seconds < chunks[-1].seconds:
            problem = "`seconds` fall: they count from the moment the method begins, not from the chunk before"
        else:
            chunks.append(ChunkTime(seconds, int(frames)))
            continue
        raise ConfigError(f"{row.where}: {problem}")
    return Timing(tuple(chunks), hardware[0])


def _number(row: Row, column: str) -> float:
    """Returns a number as any program writes it; NaN for no number."""
    try:
        return float(normalize_integer(str(row.known.get(column, ""))).replace(",", "."))
    except ValueError:
        return math.nan
