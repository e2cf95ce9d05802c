"""Lays out for the terminal which videos `score` takes, in which rows, and what gave them their prompts.

Example:
    >>> print(plan_table(work.grid, videos))   # doctest: +SKIP
    row   videos  prompts   first video   its prompt  paired by
    ours  22      11 of 12  ours/0-0.mp4  a red fox   the number in their names, from 0
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from pathlib import PurePath
from textwrap import shorten

from bench._system.console import abbreviate, escape_text
from bench.inputs.manifest import VideoEntry
from bench.planning.grid import Grid
from bench.planning.references import ReferencePairs
from bench.reporting.export.csv_text import strip_control_characters
from bench.reporting.terminal.text_table import format_text_table
from bench.store.cell import Cell
from metrics.decoding.sources import absolute_path

VIDEOS_AT_EACH_END = 20
"""Videos of a long plan that are shown at either end."""

SCREEN_VIDEOS = 20
"""The most videos that a terminal lists one by one."""

COMPACT_MODELS = 6
"""Number of models that a compact plan lists."""

PROMPT_WIDTH = 40
"""Characters of a prompt in a table: enough to see that it belongs to the video."""


def format_plan(grid: Grid, videos: Sequence[VideoEntry], compact: bool = False) -> str:
    """Returns a line for each row of external videos.

    Args:
        grid: their grid.
        videos: as they were collected.
        compact: whether to abbreviate the paths and list only the first `COMPACT_MODELS` models.
    """
    usual = (videos[0].paired_by, videos[0].listed)
    others = {str(absolute_path(v.path)): (v.paired_by, v.listed) for v in videos if (v.paired_by, v.listed) != usual}
    rows = [("row", "videos", "prompts", "first video", "its prompt", "paired by")]
    for method in grid.methods:
        cells = [cell for cell in grid.cells if cell.method == method and cell.external is not None]
        if cells:
            of_row = dict.fromkeys(others.get(_get_external_path(cell), usual) for cell in cells)
            rows.append(
                (
                    grid.titles[method],
                    str(len(cells)),
                    _format_prompt_count({cell.prompt.text for cell in cells} - {""}, [listed for _, listed in of_row]),
                    _abbreviate(_get_external_path(cells[0])) if compact else format_path(_get_external_path(cells[0])),
                    shorten(strip_control_characters(cells[0].prompt.text), PROMPT_WIDTH, placeholder="…") or "-",
                    "; ".join(by for by, _ in of_row if by) or "-",
                )
            )
    hidden = len(rows) - 1 - COMPACT_MODELS
    if compact and hidden > 1:
        more = f"… and {hidden} more models, {len(grid.cells)} videos in all; --dry-run lists every model"
        return "\n".join([format_text_table(rows[:-hidden]), more, *_describe_conversion(grid)])
    return "\n".join([format_text_table(rows), *_describe_conversion(grid)])


def _describe_conversion(grid: Grid) -> list[str]:
    """Returns a line about the size and rate to which frames are brought; none if they stay as they are."""
    found = {str(cell.external.wanted) for cell in grid.cells if cell.external and cell.external.wanted is not None}
    return [f"frames are brought to {' and '.join(sorted(found))} as they are read"] if found else []


def summarize_reference_pairs(grid: Grid, pairs: ReferencePairs) -> Iterator[str]:
    """Yield a line per row with its number of reference pairs, its first pair, and the videos without a partner."""
    for row in grid.methods if pairs.row else ():
        cells = [cell for cell in grid.cells if cell.method == row]
        if row == pairs.row or not cells:
            continue
        paired = [cell for cell in cells if cell.key in pairs.partners]
        line = f"{grid.titles[row]}: {len(paired)} of {len(cells)} videos have a partner in {pairs.row}"
        if paired:
            line += (
                f", such as {_format_video_label(paired[0])} and {_format_video_label(pairs.partners[paired[0].key])}"
            )
        if unpaired := [_format_video_label(cell) for cell in cells if cell.key not in pairs.partners]:
            line += f"; no partner: {abbreviate(unpaired, 3)}"
        yield escape_text(line)


def format_pairs(grid: Grid, pairs: ReferencePairs | None = None) -> str:
    """Return a line per external video with its prompt, row, seed, scoring prompt and reference video.

    A long plan shows only its first and last videos.
    """
    partners = pairs.partners if pairs is not None else {}
    lines = [("video", "prompt", "row", "seed", "scored by", "compared with")]
    long = len(grid.cells) > 2 * VIDEOS_AT_EACH_END
    for cell in (*grid.cells[:VIDEOS_AT_EACH_END], *grid.cells[-VIDEOS_AT_EACH_END:]) if long else grid.cells:
        prompt = cell.prompt
        text = " ".join([prompt.text or "-", *(f"[{change.at}] {change.text}" for change in prompt.changes)])
        scored_by = strip_control_characters(prompt.score_prompt)
        partner = _format_video_label(partners[cell.key]) if cell.key in partners else ""
        lines.append(
            (
                _format_video_label(cell),
                strip_control_characters(text),
                grid.titles[cell.method],
                str(cell.seed),
                scored_by,
                partner,
            )
        )
    used = [column for column in zip(*lines, strict=True) if any(column[1:])]
    table = format_text_table(list(zip(*used, strict=True)))
    if not long:
        return table
    shown = table.splitlines()
    shown.insert(1 + VIDEOS_AT_EACH_END, f"… {len(grid.cells) - 2 * VIDEOS_AT_EACH_END} more …")
    return "\n".join(shown)


def format_path(path: str) -> str:
    """Return a path relative to the working directory, unless it lies outside and the absolute path is shorter."""
    relative = os.path.relpath(path)
    return path if relative.startswith("..") and len(path) <= len(relative) else relative


def _abbreviate(path: str) -> str:
    """Return the last two components of a long path."""
    parts = PurePath(format_path(path)).parts
    return str(PurePath(*parts) if len(parts) <= 3 else PurePath("…", *parts[-2:]))


def _format_video_label(cell: Cell) -> str:
    """Return the path of an external video, or the prompt id and the seed of a generated one."""
    return format_path(cell.external.path) if cell.external is not None else f"{cell.prompt.id}, seed {cell.seed}"


def _get_external_path(cell: Cell) -> str:
    return cell.external.path if cell.external is not None else ""


def _format_prompt_count(texts: set[str], listed: list[int]) -> str:
    """Returns the number of prompts, and of how many where the list has more."""
    return f"{len(texts)} of {max(listed)}" if max(listed) > len(texts) else str(len(texts) or "-")
