"""Advise a run on how to join the table of other models, in a neighboring results folder or in its own.

The advice never changes the run or its folder.
"""

from collections import Counter
from itertools import product

from bench._system.console import count_noun, escape_text, join_words, pluralize
from bench._system.portability import quote_argument
from bench.config.catalog import Catalog
from bench.errors import StoreError
from bench.planning.grid import Grid, resolve_start_settings, video_keys
from bench.planning.reuse.workloads import Workload, advise_options
from bench.store.cell_names import format_cell_name
from bench.store.run_info import generated_methods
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

    own = Workload.from_grid(grid)
    tables = {}
    for folder in sorted(folders):
        try:
            info = Store(str(folder)).info()
        except StoreError:  # An unreadable folder of another command must not stop this one.
            continue
        num_others = len(set(info.methods) - grid.methods.keys())
        if not num_others:
            continue
        workload = Workload.from_run_info(info)
        has_same_length = workload.num_frames in (None, own.num_frames)
        has_same_samples = (workload.prompts, workload.seeds) == (own.prompts, own.seeds)
        tables[has_same_length, has_same_samples, num_others] = folder, workload, num_others
    if not tables:
        return ""
    folder, workload, num_others = tables[max(tables)]
    return escape_text(
        f"{folder} shares this run's first chunks, and has {count_noun(num_others, 'other model')}. "
        f"To join that table, {advise_options(workload, grid, ['--out', str(folder)])}"
    )


def advise_matching_folder(grid: Grid, store: Store) -> str:
    """Say how a new model can get the prompts and seeds of the other models in its folder, unless it has them."""
    finished = {record.method for record in store.records_without_series() if record.status == "ok"}
    others = finished.intersection(generated_methods(store.info())) - grid.methods.keys() if finished else ()
    if not others or grid.methods.keys() <= finished:
        return ""
    own, workload = Workload.from_grid(grid), Workload.from_run_info(store.info())
    differences = {"other prompts": workload.prompts != own.prompts, "other seeds": workload.seeds != own.seeds}
    if not (reasons := [reason for reason, differs in differences.items() if differs]):
        return ""
    return escape_text(
        f"{store} has {count_noun(len(others), 'other model')} with {join_words(reasons)}. "
        f"To match {pluralize(len(others), 'it', 'them')}, {advise_options(workload, grid)}"
    )
