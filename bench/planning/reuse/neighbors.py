"""Find the results folder that a run with a default folder could join instead. The run's own folder never changes."""

from collections import Counter
from itertools import product

from bench._system.console import count_noun, escape_text
from bench._system.portability import join_arguments, quote_argument
from bench.config.catalog import Catalog
from bench.errors import StoreError
from bench.planning.grid import Grid, resolve_start_settings, video_keys
from bench.store.cell_names import format_cell_name
from bench.store.store import Store


def note_reusable_run(grid: Grid, store: Store, table_advice: str = "") -> tuple[str, ...]:
    """Return a note on the neighboring folder with the most videos of a new grid, or else the `table_advice`."""
    if store.exists():
        return ()
    planned = {cell.cell_name for cell in grid.cells}
    videos = store.path.parent.glob("*/cells/*/*.mkv")
    runs = Counter(video.parents[2] for video in videos if format_cell_name(video.parent.name, video.stem) in planned)
    if not runs:
        return (table_advice,) if table_advice else ()
    run, count = runs.most_common(1)[0]
    return (
        f"{run} already has {count} of these {len(planned)} videos. "
        f"To reuse them, pass --out {quote_argument(str(run))}",
    )


def advise_joining_table(grid: Grid, catalog: Catalog, store: Store) -> str:
    """Name the neighboring folder in which other models continue the grid's first chunks. Return "" without one."""
    _, start = resolve_start_settings(catalog, grid.profile)
    start_keys = set()  # A method that ignores the first chunks has no such keys, but belongs in the same table.
    for prompt, seed in product(grid.prompts, grid.seeds):
        _, start_key = video_keys(grid.profile, start, "", {}, prompt, seed)
        start_keys.add(start_key)
    files = store.path.parent.glob("*/starts/*.json")
    folders = {file.parents[1] for file in files if file.stem in start_keys} - {store.path}

    texts = {prompt.text for prompt in grid.prompts}
    advice_by_fit = {}
    for folder in sorted(folders):
        try:
            info = Store(str(folder)).info()
        except StoreError:  # An unreadable folder of another command must not stop this one.
            continue
        num_others = len(set(info.methods) - grid.methods.keys())
        if not num_others:
            continue
        num_frames = info.settings.get("video", {}).get("num_frames")
        has_same_length = num_frames in (None, grid.profile.video.num_frames)
        options = ["--out", str(folder)]
        if not has_same_length:
            options += ["--frames", str(num_frames)]
        # A table shows only the prompts and seeds of its folder's latest command.
        has_same_samples = {prompt.text for prompt in info.prompts} == texts and set(info.seeds) == set(grid.seeds)
        samples = "" if has_same_samples else f"use its {count_noun(len(info.prompts), 'prompt')} and its seeds, and "
        advice_by_fit[has_same_length, has_same_samples, num_others] = (
            f"{folder} shares this run's first chunks, and has {count_noun(num_others, 'other model')}. "
            f"To join that table, {samples}pass {join_arguments(options)}"
        )
    return escape_text(advice_by_fit[max(advice_by_fit)]) if advice_by_fit else ""
