"""Show which videos `score` will evaluate, which models they belong to, and how they were matched to prompts.

Example:
    >>> print(format_plan(work.grid, videos))   # doctest: +SKIP
    model  videos  prompts   first video   its prompt  paired by
    ours   22      11 of 12  ours/0-0.mp4  a red fox   the number in their names, from 0
"""

import textwrap
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import PurePath

from rich.cells import cell_len

from bench._system.console import abbreviate, count_noun, escape_text
from bench._system.portability import make_relative
from bench._system.shortening import shorten_titles
from bench.config.prompt import Prompt
from bench.inputs.manifest import VideoEntry
from bench.planning.grid import Grid
from bench.planning.reference_pairs import ReferencePairs
from bench.reporting.interchange.csv_text import strip_control_characters
from bench.reporting.terminal.screen import MIN_PROSE_WIDTH, detect_screen, shorten
from bench.store.cell import Cell
from metrics.decoding.source_checks import absolute_path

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
    # Most videos are paired like the first one. Resolving the paths of only the others keeps a large plan fast.
    usual_pairing = (videos[0].paired_by, videos[0].listed)
    exceptions = {}
    for video in videos:
        if (video.paired_by, video.listed) != usual_pairing:
            exceptions[str(absolute_path(video.path))] = video
    rows = []
    for method in grid.methods:
        cells = [cell for cell in grid.cells if cell.method == method and cell.external is not None]
        if cells:
            model_videos = [exceptions.get(_get_external_path(cell), videos[0]) for cell in cells]
            rows.append((grid.titles[method], *_describe_model(cells, model_videos, compact)))
    num_hidden = len(rows) - COMPACT_MODELS
    if compact and num_hidden > 1:  # Hiding a single model would save no line.
        lines = [
            _format_models(rows[:COMPACT_MODELS]),
            f"… and {count_noun(num_hidden, 'more model')}, {len(grid.cells)} videos in all; "
            "--dry-run lists every model",
        ]
    else:
        lines = [_format_models(rows)]
    return "\n".join([*lines, *_describe_conversion(grid)])


def _format_models(rows: Sequence[tuple[str, ...]]) -> str:
    """Return one table of the models. If it is too wide, it shows file names, and the pairing rules follow it."""
    screen = detect_screen(stderr=True)
    table = [("model", "videos", "prompts", "first video", "its prompt", "paired by"), *rows]
    if screen.width is None or screen.fits(table):
        return screen.fit_table(table)
    narrow = [table[0][:4]]
    models_by_rule = defaultdict(list)
    short_titles = shorten_titles([row[0] for row in rows], screen.width // 3)
    for short_title, (model, num_videos, num_prompts, path, _, rule) in zip(short_titles, rows, strict=True):
        file_name = shorten(PurePath(path).name, screen.width // 4)
        narrow.append((short_title, num_videos, num_prompts, file_name))
        models_by_rule[rule].append(model)
    room = max(screen.count_spare_columns(narrow) or 0, MIN_PROSE_WIDTH)
    lines = [
        screen.fit_table([(*cells, shorten_prompt(row[4], room)) for cells, row in zip(narrow, table, strict=True)])
    ]
    for rule, models in models_by_rule.items():
        if rule != "-":
            scope = f"{abbreviate(models)}: " if len(models_by_rule) > 1 else ""
            lines.append(escape_text(f"{scope}paired by {rule}"))
    return "\n".join(lines)


def _describe_model(cells: Sequence[Cell], videos: Sequence[VideoEntry], compact: bool) -> tuple[str, ...]:
    """Return a model's columns after its name. `videos` tell how its `cells` were paired with prompts."""
    first_path = _get_external_path(cells[0])
    prompt_texts = {cell.prompt.text for cell in cells if cell.prompt.text}
    pairing_rules = dict.fromkeys(video.paired_by for video in videos if video.paired_by)
    return (
        str(len(cells)),
        _format_prompt_count(len(prompt_texts), max(video.listed for video in videos)),
        _abbreviate(first_path) if compact else format_path(first_path),
        shorten_prompt(cells[0].prompt.text),
        "; ".join(pairing_rules) or "-",
    )


def shorten_prompt(text: str, width: int = PROMPT_WIDTH) -> str:
    """Return the first words of a prompt for a table, or a dash if there is no prompt."""
    text = strip_control_characters(text)
    words = textwrap.shorten(text, width, placeholder="…", break_on_hyphens=False)
    return shorten(text if words == "…" else words, width) or "-"  # A Chinese prompt is a single word.


def _describe_conversion(grid: Grid) -> list[str]:
    """Return a line on the resolution and frame rate to which videos are converted, or no line if they are not."""
    formats = set()
    for cell in grid.cells:
        if cell.external is not None and cell.external.wanted is not None:
            formats.add(str(cell.external.wanted))
    if not formats:
        return []
    return [f"videos are converted to {' and '.join(sorted(formats))} while decoding"]


def summarize_reference_pairs(grid: Grid, pairs: ReferencePairs) -> Iterator[str]:
    """Yield a line per model with its number of reference pairs, an example pair and its unpaired videos."""
    if not pairs.row:
        return
    for method in grid.methods:
        cells = [cell for cell in grid.cells if cell.method == method]
        if method == pairs.row or not cells:
            continue
        paired = [cell for cell in cells if cell.key in pairs.partners]
        unpaired = [_format_video_label(cell) for cell in cells if cell.key not in pairs.partners]
        line = f"{grid.titles[method]}: {len(paired)} of {len(cells)} videos have a reference in {pairs.row}"
        if paired:
            example, partner = paired[0], pairs.partners[paired[0].key]
            line += f", such as {_format_video_label(example)} and {_format_video_label(partner)}"
        if unpaired:
            line += f"; no reference: {abbreviate(unpaired, 3)}"
        yield escape_text(line)


def format_pairs(grid: Grid, pairs: ReferencePairs | None = None) -> str:
    """Return a line per external video with its prompt, model, seed, scoring prompt and reference video.

    A long plan shows only its first and last videos.
    """
    partners = pairs.partners if pairs is not None else {}
    cells = list(grid.cells)
    num_hidden = len(cells) - 2 * VIDEOS_AT_EACH_END
    if num_hidden > 0:
        del cells[VIDEOS_AT_EACH_END:-VIDEOS_AT_EACH_END]
    screen = detect_screen()
    rows = [("video", "prompt", "model", "seed", "scoring prompt", "compared with")]
    titles = dict(grid.titles)
    if screen.width is not None:
        titles = dict(zip(titles, shorten_titles(list(titles.values()), screen.width // 3), strict=True))
    for cell in cells:
        video = _format_video_label(cell)
        if screen.width is not None:
            video = shorten_path(video, screen.width // 3)
        prompt = _format_schedule(cell.prompt)
        scoring_prompt = _shorten_middle(cell.prompt.score_prompt, PROMPT_WIDTH)
        partner = _format_video_label(partners[cell.key]) if cell.key in partners else ""
        rows.append((video, prompt, titles[cell.method], str(cell.seed), scoring_prompt, partner))
    lines = screen.fit_rows(_drop_empty_columns(rows))
    if num_hidden > 0:
        lines.insert(1 + VIDEOS_AT_EACH_END, f"… {num_hidden} more …")
    return "\n".join(lines)


def _drop_empty_columns(rows: Sequence[tuple[str, ...]]) -> list[tuple[str, ...]]:
    """Return a table without the columns that have only a header."""
    columns = [column for column in zip(*rows, strict=True) if any(column[1:])]
    return list(zip(*columns, strict=True))


def _format_schedule(prompt: Prompt) -> str:
    """Return a prompt's shortened texts, each later one after the frame at which it takes effect."""
    frames = prompt.switch_frames[:LISTED_SWITCHES]
    width = SCHEDULE_WIDTH // (1 + len(frames))
    words = [_shorten_middle(prompt.text, width) or "-"]
    for frame, text in zip(frames, prompt.texts[1:], strict=False):
        words.append(f"[{frame} cut]" if frame in prompt.cuts else f"[{frame}]")
        words.append(_shorten_middle(text, width))
    num_hidden = len(prompt.switch_frames) - len(frames)
    if num_hidden:
        words.append(f"and {num_hidden} more")
    return " ".join(words)


def _shorten_middle(text: str, width: int) -> str:
    """Cut the middle out of a long prompt. Its end stays, because the prompts of a list often begin alike.

    Example:
        >>> _shorten_middle("A cinematic photograph of a red fox", 24)
        'A cinematic…red fox'
    """
    text = strip_control_characters(text)
    if len(text) <= width:
        return text
    start = 2 * width // 3
    stop = len(text) - (width - start - 1)
    head = text[: start + 1].rpartition(" ")[0] or text[:start]  # Whole words, if the text has spaces there.
    tail = text[stop - 1 :].partition(" ")[2] or text[stop:]
    return f"{head}…{tail}"


def format_path(path: str) -> str:
    """Return a path relative to the working directory, unless it is outside and the absolute path is shorter."""
    relative = make_relative(path)
    is_outside = relative.startswith("..")
    if is_outside and len(path) <= len(relative):
        return path
    return relative


def shorten_path(path: str, width: int) -> str:
    """Drop the leading folders of a path that is too wide, and then the middle of its name."""
    parts = PurePath(path).parts
    tails = [path, *(str(PurePath("…", *parts[start:])) for start in range(1, len(parts)))]
    return next((tail for tail in tails if cell_len(tail) <= width), shorten(parts[-1], width))


def _abbreviate(path: str) -> str:
    """Return the last two components of a long path."""
    parts = PurePath(format_path(path)).parts
    if len(parts) > 3:
        parts = ("…", *parts[-2:])
    return str(PurePath(*parts))


def _format_video_label(cell: Cell) -> str:
    """Return the path of an external video, or the prompt id and the seed of a generated one."""
    if cell.external is None:
        return f"{cell.prompt.id}, seed {cell.seed}"
    return format_path(cell.external.path)


def _get_external_path(cell: Cell) -> str:
    return cell.external.path if cell.external is not None else ""


def _format_prompt_count(num_used: int, num_listed: int) -> str:
    """Return the number of prompts in use, as "N of M" if the prompt list has more."""
    if num_listed > num_used:
        return f"{num_used} of {num_listed}"
    return str(num_used or "-")
