"""Show which videos `score` will evaluate, which models they belong to, and how they were matched to prompts.

Example:
    >>> print(format_plan(work.grid, videos))   # doctest: +SKIP
    model  videos  prompts   first video   its prompt  paired by
    ours   22      11 of 12  ours/0-0.mp4  a red fox   the number in their names, from 0
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from pathlib import PurePath
from textwrap import shorten

from bench._system.console import abbreviate, escape_text
from bench.config.prompt import Prompt
from bench.inputs.manifest import VideoEntry
from bench.planning.grid import Grid
from bench.planning.references import ReferencePairs
from bench.reporting.export.csv_text import strip_control_characters
from bench.reporting.terminal.text_table import format_text_table
from bench.store.cell import Cell
from metrics.decoding.sources import absolute_path

VIDEOS_AT_EACH_END = 20
"""Number of videos shown at the start and at the end of a long list."""

SCREEN_VIDEOS = 20
"""Maximum number of videos that are listed individually in a terminal."""

COMPACT_MODELS = 6
"""Number of models that a compact plan lists."""

PROMPT_WIDTH = 40
"""Maximum length of a prompt in a table. It is enough to check that the prompt matches the video."""

SCHEDULE_WIDTH = 60
"""The characters that all texts of a video's prompt share in the list of pairs."""

LISTED_SWITCHES = 5
"""The number of a video's prompt switches that this list shows."""


def format_plan(grid: Grid, videos: Sequence[VideoEntry], compact: bool = False) -> str:
    """Return a table with one line per model that has external videos.

    Args:
        grid: The planned grid.
        videos: The input videos from which the grid was built.
        compact: If true, abbreviate the paths and list only the first `COMPACT_MODELS` models.
    """
    default_pairing = (videos[0].paired_by, videos[0].listed)
    other_pairings = {
        str(absolute_path(video.path)): (video.paired_by, video.listed)
        for video in videos
        if (video.paired_by, video.listed) != default_pairing
    }
    rows = [("model", "videos", "prompts", "first video", "its prompt", "paired by")]
    for method in grid.methods:
        cells = [cell for cell in grid.cells if cell.method == method and cell.external is not None]
        if cells:
            pairings = dict.fromkeys(other_pairings.get(_get_external_path(cell), default_pairing) for cell in cells)
            rows.append(
                (
                    grid.titles[method],
                    str(len(cells)),
                    _format_prompt_count(
                        {cell.prompt.text for cell in cells} - {""}, [listed for _, listed in pairings]
                    ),
                    _abbreviate(_get_external_path(cells[0])) if compact else format_path(_get_external_path(cells[0])),
                    shorten(strip_control_characters(cells[0].prompt.text), PROMPT_WIDTH, placeholder="…") or "-",
                    "; ".join(rule for rule, _ in pairings if rule) or "-",
                )
            )
    hidden = len(rows) - 1 - COMPACT_MODELS
    if compact and hidden > 1:
        more = f"… and {hidden} more models, {len(grid.cells)} videos in all; --dry-run lists every model"
        return "\n".join([format_text_table(rows[:-hidden]), more, *_describe_conversion(grid)])
    return "\n".join([format_text_table(rows), *_describe_conversion(grid)])


def _describe_conversion(grid: Grid) -> list[str]:
    """Return a line on the resolution and frame rate to which videos are converted, or no line if they are not."""
    formats = {str(cell.external.wanted) for cell in grid.cells if cell.external and cell.external.wanted is not None}
    return [f"videos are converted to {' and '.join(sorted(formats))} while decoding"] if formats else []


def summarize_reference_pairs(grid: Grid, pairs: ReferencePairs) -> Iterator[str]:
    """Yield a line per model with its number of reference pairs, an example pair and its unpaired videos."""
    for method in grid.methods if pairs.row else ():
        cells = [cell for cell in grid.cells if cell.method == method]
        if method == pairs.row or not cells:
            continue
        paired = [cell for cell in cells if cell.key in pairs.partners]
        line = f"{grid.titles[method]}: {len(paired)} of {len(cells)} videos have a reference in {pairs.row}"
        if paired:
            line += (
                f", such as {_format_video_label(paired[0])} and {_format_video_label(pairs.partners[paired[0].key])}"
            )
        if unpaired := [_format_video_label(cell) for cell in cells if cell.key not in pairs.partners]:
            line += f"; no reference: {abbreviate(unpaired, 3)}"
        yield escape_text(line)


def format_pairs(grid: Grid, pairs: ReferencePairs | None = None) -> str:
    """Return a line per external video with its prompt, model, seed, scoring prompt and reference video.

    A long plan shows only its first and last videos.
    """
    partners = pairs.partners if pairs is not None else {}
    lines = [("video", "prompt", "model", "seed", "scoring prompt", "compared with")]
    is_long = len(grid.cells) > 2 * VIDEOS_AT_EACH_END
    for cell in (*grid.cells[:VIDEOS_AT_EACH_END], *grid.cells[-VIDEOS_AT_EACH_END:]) if is_long else grid.cells:
        prompt = cell.prompt
        scored_by = _shorten_middle(prompt.score_prompt, PROMPT_WIDTH)
        partner = _format_video_label(partners[cell.key]) if cell.key in partners else ""
        lines.append(
            (
                _format_video_label(cell),
                _format_schedule(prompt),
                grid.titles[cell.method],
                str(cell.seed),
                scored_by,
                partner,
            )
        )
    filled_columns = [column for column in zip(*lines, strict=True) if any(column[1:])]
    table = format_text_table(list(zip(*filled_columns, strict=True)))
    if not is_long:
        return table
    table_lines = table.splitlines()
    table_lines.insert(1 + VIDEOS_AT_EACH_END, f"… {len(grid.cells) - 2 * VIDEOS_AT_EACH_END} more …")
    return "\n".join(table_lines)


def _format_schedule(prompt: Prompt) -> str:
    """Return a prompt's shortened texts, each later one after the frame at which it takes effect."""
    frames = prompt.switch_frames[:LISTED_SWITCHES]
    width = SCHEDULE_WIDTH // (1 + len(frames))
    words = [_shorten_middle(prompt.text, width) or "-"]
    for frame, text in zip(frames, prompt.texts[1:], strict=False):
        words.append(f"[{frame} cut]" if frame in prompt.cuts else f"[{frame}]")
        words.append(_shorten_middle(text, width))
    if hidden := len(prompt.switch_frames) - len(frames):
        words.append(f"and {hidden} more")
    return " ".join(words)


def _shorten_middle(text: str, width: int) -> str:
    """Cut the middle out of a long prompt. Its end stays, because the prompts of a list often begin alike.

    Example:
        >>> _shorten_middle("A cinematic photograph of a red fox", 24)
        'A cinematic phot…red fox'
    """
    text = strip_control_characters(text)
    if len(text) <= width:
        return text
    start = 2 * width // 3
    return f"{text[:start]}…{text[start + 1 - width :]}"


def format_path(path: str) -> str:
    """Return a path relative to the working directory, unless it is outside and the absolute path is shorter."""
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
    """Return the number of prompts in use, as "N of M" if the prompt list has more."""
    return f"{len(texts)} of {max(listed)}" if max(listed) > len(texts) else str(len(texts) or "-")
