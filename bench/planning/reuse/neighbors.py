"""Advise a run on how to join the table of other models, in a neighboring results folder or in its own.

The advice never changes the run or its folder.
"""

from collections import Counter
from collections.abc import Mapping
from itertools import chain, product

from bench._system.console import count_noun, escape_text, join_words, pluralize
from bench._system.portability import join_arguments, quote_argument
from bench.config.catalog import Catalog
from bench.errors import StoreError
from bench.planning.grid import Grid, resolve_start_settings, video_keys
from bench.store.cell_names import format_cell_name
from bench.store.run_info import RunInfo, generated_methods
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

    tables = {}
    for folder in sorted(folders):
        try:
            info = Store(str(folder)).info()
        except StoreError:  # An unreadable folder of another command must not stop this one.
            continue
        num_others = len(set(info.methods) - grid.methods.keys())
        if not num_others:
            continue
        options = _find_matching_options(grid, info, str(folder))
        has_same_samples = options.keys().isdisjoint({"--prompts", "--seeds"})
        tables["--frames" not in options, has_same_samples, num_others] = folder, options, num_others
    if not tables:
        return ""
    folder, options, num_others = tables[max(tables)]
    return escape_text(
        f"{folder} shares this run's first chunks, and has {count_noun(num_others, 'other model')}. "
        f"To join that table, pass {_format_options({'--out': str(folder), **options})}"
    )


def advise_matching_folder(grid: Grid, store: Store) -> str:
    """Say how a new model can get the prompts and seeds of the other models in its folder, unless it has them."""
    finished = {record.method for record in store.records_without_series() if record.status == "ok"}
    others = finished.intersection(generated_methods(store.info())) - grid.methods.keys() if finished else ()
    if not others or grid.methods.keys() <= finished:
        return ""
    options = _find_matching_options(grid, store.info(), str(store))
    if not (reasons := [f"other {name}" for name in ("prompts", "seeds") if f"--{name}" in options]):
        return ""
    return escape_text(
        f"{store} has {count_noun(len(others), 'other model')} with {join_words(reasons)}. "
        f"To match {pluralize(len(others), 'it', 'them')}, pass {_format_options(options)}"
    )


def _find_matching_options(grid: Grid, info: RunInfo, folder: str) -> dict[str, str]:
    """Return the options that give a run the length, seeds and prompts of the models in a results folder."""
    options = {}
    num_frames = info.settings.get("video", {}).get("num_frames")
    if num_frames not in (None, grid.profile.video.num_frames):
        options["--frames"] = str(num_frames)
    if set(info.seeds) != set(grid.seeds):
        options["--seeds"] = ",".join(map(str, sorted(info.seeds)))
    if {prompt.text_hash for prompt in info.prompts} != {prompt.text_hash for prompt in grid.prompts}:
        options["--prompts"] = f"{folder}/run.json"
    return options


def _format_options(options: Mapping[str, str]) -> str:
    return join_arguments(list(chain(*options.items())))
