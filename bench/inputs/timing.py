r"""Read the times at which the chunks of external videos were ready, and match them to the videos.

Example:
    >>> import tempfile
    >>> file = Path(tempfile.mkdtemp()) / "chunks.csv"
    >>> _ = file.write_text("video,seconds,frames,hardware\nfox.mp4,2.5,16,NVIDIA H100\nfox.mp4,3.5,16,NVIDIA H100\n")
    >>> timing = read_timing(file)["fox.mp4"]
    >>> timing.chunks, timing.hardware
    ((ChunkTime(seconds=2.5, frames=16), ChunkTime(seconds=3.5, frames=16)), 'NVIDIA H100')
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import product
from pathlib import Path, PurePath

from bench._system.console import abbreviate, escape_text, log_message, to_one_line
from bench._system.grouping import group_by
from bench._system.portability import get_stem
from bench.errors import ConfigError
from bench.inputs.prompt_schedules import normalize_integer
from bench.inputs.tables.columns import TableSchema
from bench.inputs.tables.file_formats import PADDING_CHARS
from bench.inputs.tables.reader import Row, read_table
from bench.store.cell import Cell
from bench.store.records import MAX_STORED_INT, ChunkTime
from metrics.decoding.source_checks import absolute_path

TIMING_SCHEMA = TableSchema("list of chunk times", ("path", "seconds", "frames", "hardware"), ("path",))

MAX_FIRST_CHUNK_SECONDS = 24 * 3600.0
"""The latest plausible time of a first chunk. A larger value is a timestamp, counted from 1970 or from system start."""


@dataclass(frozen=True)
class Timing:
    """The chunk times of one video.

    Attributes:
        hardware: The hardware that generated the video, or "" if it is unknown.
        is_cold: Whether the table lists it as its model's first video on this hardware, which includes the warm-up.
    """

    chunks: tuple[ChunkTime, ...]
    hardware: str = ""
    is_cold: bool = False


def match_timings(file: Path, cells: Iterable[Cell]) -> dict[str, Timing]:
    """Read a table of chunk times, and return the timing of each listed external video by its path.

    The table may name a video by a path relative to the table or to the working directory, or by the end of its path,
    such as "ours/fox.mp4". The file extension is optional. Names that match no video give a warning.

    Raises:
        ConfigError: the table is invalid, a name is ambiguous, or no name matches a video.
    """
    videos_by_tail: dict[PurePath, set[str]] = defaultdict(set)
    methods = {cell.external.path: cell.method for cell in cells if cell.external is not None}
    for video in methods:
        *folders, name = PurePath(video).parts
        for start, last in product(range(len(folders) + 1), (name, get_stem(name))):
            videos_by_tail[PurePath(*folders[start:], last)].add(video)

    source = f"{TIMING_SCHEMA.kind} {escape_text(str(file))}"
    timings: dict[str, Timing] = {}
    unmatched = []
    for name, timing in read_timing(file).items():
        path = PurePath(name.replace("\\", "/"))
        full_paths = {str(absolute_path(file.parent / path)), str(absolute_path(str(path)))}
        matches = sorted(full_paths & videos_by_tail[PurePath(path.name)] or videos_by_tail[path])
        where = f"{source}: {escape_text(name)!r}"
        if len(matches) > 1:
            raise ConfigError(f"{where} matches both {escape_text(' and '.join(matches[:2]))}. Write more of its path")
        if not matches:
            unmatched.append(escape_text(name))
        elif timings.setdefault(matches[0], timing) is not timing:
            raise ConfigError(f"{where} is a second name of {escape_text(matches[0])}. Use the same name in every row")
    if unmatched:
        problem = f"{source}: not among the videos that are scored: {abbreviate(unmatched)}"
        if not timings:
            raise ConfigError(f"{problem}. Use the videos' file names")
        log_message(f"warning: {problem}")
    for first, *_ in group_by(timings, lambda video: (methods[video], timings[video].hardware)).values():
        timings[first] = replace(timings[first], is_cold=True)
    return timings


def read_timing(file: Path) -> dict[str, Timing]:
    """Return the chunk times in a table by video name. The rows of each video must be in chunk order.

    Raises:
        ConfigError: the table cannot be read, or a row is incomplete or contradicts an earlier row.
    """
    rows_by_video: dict[str, list[Row]] = defaultdict(list)
    for row in read_table(file, TIMING_SCHEMA).rows:
        name = str(row.known.get("path", "")).strip(PADDING_CHARS)
        if not name:
            raise ConfigError(f"{row.where}: no `video`. Enter the video's file name")
        rows_by_video[name].append(row)
    if not rows_by_video:
        raise ConfigError(f"{TIMING_SCHEMA.kind} {escape_text(str(file))} is empty. Add one row per chunk")
    return {name: _parse_timing(name, rows) for name, rows in rows_by_video.items()}


def _parse_timing(name: str, rows: Sequence[Row]) -> Timing:
    hardware = [to_one_line(str(row.known.get("hardware", ""))) for row in rows]
    chunks: list[ChunkTime] = []
    for row, row_hardware in zip(rows, hardware, strict=True):
        seconds = _parse_number(row, "seconds")
        frames = _parse_number(row, "frames")
        if row_hardware not in ("", hardware[0]):
            problem = (
                f"the first row of {escape_text(name)!r} has {hardware[0] or 'no hardware'}. Use the same `hardware` "
                "in all rows of a video"
            )
        elif not 0 <= seconds < math.inf:
            problem = "`seconds` must be the time at which the chunk was ready, such as 2.5"
        elif not 1 <= frames <= MAX_STORED_INT or frames != int(frames):
            problem = "`frames` must be the number of frames in the chunk, such as 16"
        elif not chunks and seconds > MAX_FIRST_CHUNK_SECONDS:
            problem = f"`seconds` is {seconds:.10g}, which looks like a timestamp. Count from the start of generation"
        elif chunks and seconds < chunks[-1].seconds:
            problem = "`seconds` must not decrease. Count from the start of generation, not from the previous chunk"
        else:
            chunks.append(ChunkTime(seconds, int(frames)))
            continue
        raise ConfigError(f"{row.where}: {problem}")
    return Timing(tuple(chunks), hardware[0])


def _parse_number(row: Row, column: str) -> float:
    """Parse a number with a decimal point or a decimal comma. Return NaN if the cell is not a number."""
    try:
        return float(normalize_integer(str(row.known.get(column, ""))).replace(",", "."))
    except ValueError:
        return math.nan
