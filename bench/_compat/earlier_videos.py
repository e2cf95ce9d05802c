"""Find the videos that an earlier release generated for the same command, so that they are not generated again.

The settings of release 0.1.0 (d6e5b39) differ in their names and in some defaults. These differences determine the key
that it gave to a video. Later releases use the current keys, except for the methods in `corrected_settings` and the
toy models in `retrained_weights`.

Example:
    >>> first_release_settings("i2vgen_xl", {"text_fill": "zero", "weights": "hub:ali-vilab/i2vgen-xl"})
    {'weights': 'hub:ali-vilab/i2vgen-xl'}
    >>> first_release_settings("i2vgen_xl", {"text_fill": "tokenizer"}) is None
    True
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from bench._compat.corrected_settings import (
    ALL_CORRECTIONS,
    SAME_FRAMES,
    explain_regenerated_videos,
    revert_corrections,
)
from bench._compat.retrained_weights import before_retraining
from bench._system.console import count_noun, escape_text, join_words
from bench._system.portability import join_arguments
from bench.config.catalog import CLASS_KEY, Catalog
from bench.config.profile import Settings
from bench.config.settings import cache_key_settings, drop_added_defaults
from bench.errors import CorruptFileError
from bench.planning.grid import (
    FIRST_CHUNK,
    Grid,
    first_chunk_class,
    identify_generator,
    resolve_start_settings,
    run_name,
    video_keys,
)
from bench.store.cell import Cell
from bench.store.records import UNNAMED_RELEASES
from bench.store.store import Store

RELEASE = UNNAMED_RELEASES[0]
"""The name of the first release in records."""

_REFINER = {"refiner_start": (599,), "refiner_guidance_scale": (7.5,)}

_PIPELINE = (
    *("vae_slicing", "vae_tiling", "revision", "takes", "form", "context_frames", "context_step", "min_context"),
    *("frame_step", "size_multiple", "prompt_suffix", "negative_prompt"),
)

ADDED_SETTINGS: dict[str, dict[str, tuple[Any, ...]]] = {
    FIRST_CHUNK: _REFINER,
    "naive": _REFINER,
    "streaming_t2v": {**_REFINER, "refiner_dtype": ("", "float16")},
    **{name: {"text_fill": ("zero",)} for name in ("dynamicrafter_xl", "freenoise", "i2vgen_xl")},
    **{name: {"per_frame_norm": (False,)} for name in ("freenoise_animatediff", "sparsectrl")},
    "svd": {
        "pipeline": ("StableVideoDiffusionPipeline",),
        "start_frames": (16,),
        "drop": (None,),
        **dict.fromkeys(_PIPELINE, (0, "", False)),
    },
}
"""The settings added after the first release, by method, with the values that reproduce its behavior."""

_NEGATIVE_PROMPT = (
    "nsfw, lowres, bad anatomy, bad hands, text, error, missing fingers, extra digit, fewer digits, cropped, "
    "worst quality, low quality, normal quality, jpeg artifacts, signature, watermark, username, blurry"
)

CHANGED_DEFAULTS: dict[tuple[str, str], tuple[Any, Any]] = {
    ("streaming_t2v", "dtype"): ("float32", "float16"),
    ("opensora", "text_dtype"): ("float32", "bfloat16"),
    ("opensora_plan", "negative_prompt"): (f"{_NEGATIVE_PROMPT}.", _NEGATIVE_PROMPT),
    ("svd", "fps"): (7.0, 7),
}
"""The defaults that changed after the first release, as (current, earlier) by method and setting."""

EARLIER_WEIGHT_NAMES = {
    "hub:ali-vilab/text-to-video-ms-1.7b": "hub:damo-vilab/text-to-video-ms-1.7b",
    "hub:Vchitect/SEINE": "hub:xinyuanc91/SEINE",
    "mini:text_to_video": "mini:text_to_video#2db41bda69e8",
}
"""The first release's name for each of these weights, including the toy model that generated its first chunks."""


def first_release_settings(owner: str, current: Settings) -> dict[str, Any] | None:
    """Convert current settings to those that the first release put into cache keys, or None if it had no equivalent."""
    earlier: dict[str, Any] = {"vae": ""} if owner == "svd" else {}
    for name, value in _flatten(current):
        if name in ADDED_SETTINGS.get(owner, {}):
            if value not in ADDED_SETTINGS[owner][name]:
                return None
            continue
        current_default, earlier_default = CHANGED_DEFAULTS.get((owner, name), (value, value))
        weights = str(value).partition("#")[0]
        earlier[name] = earlier_default if value == current_default else value
        earlier[name] = EARLIER_WEIGHT_NAMES.get(weights, earlier[name])
    return earlier


def _flatten(settings: Settings) -> Iterator[tuple[str, Any]]:
    """Yield (name, value) from nested tables too. The pipeline arguments of `svd` used to be top-level settings."""
    for name, value in settings.items():
        if isinstance(value, dict):
            yield from _flatten(value)
        else:
            yield name, value


def default_folder(grid: Grid, catalog: Catalog) -> str:
    """Return the default output directory, or the one that an earlier release chose if only that one exists.

    A user's methods in `baselines/` join the folder of the other methods, whose videos are therefore reused.
    """
    registered = [name for name in grid.methods if not catalog.methods[name].is_discovered]
    methods = {
        name: drop_added_defaults(catalog.methods[name].cls, grid.methods[name]) for name in registered or grid.methods
    }
    start = drop_added_defaults(first_chunk_class(catalog, grid.profile), grid.first_chunk)
    names = [run_name(grid, methods, start)]
    methods, start = before_retraining(methods), before_retraining(start)
    names.append(run_name(grid, methods, start))
    for corrections in ALL_CORRECTIONS:
        methods = {name: revert_corrections(name, settings, [corrections]) for name, settings in methods.items()}
        names.append(run_name(grid, methods, start))
    converted = {name: first_release_settings(name, settings) for name, settings in methods.items()}
    earlier_methods = {name: settings for name, settings in converted.items() if settings is not None}
    earlier_start = first_release_settings(FIRST_CHUNK, start)
    if earlier_start is not None and len(earlier_methods) == len(methods):
        names.append(run_name(grid, earlier_methods, earlier_start))
    folders = [f"results/{name}" for name in dict.fromkeys(names)]
    return next((folder for folder in folders if Store(folder).exists()), folders[0])


def with_earlier_videos(grid: Grid, catalog: Catalog, store: Store) -> tuple[Grid, tuple[str, ...]]:
    """Return a grid that reuses the videos of earlier releases, and notes on which videos are kept or replaced."""
    if grid.redo == "all" or not store.exists():
        return grid, ()
    grid, notes = _keep_videos_of_earlier_weights(grid, catalog, store)
    cells: list[Cell] = []
    first_release_titles: list[str] = []
    kept_statuses = ("ok",) if grid.redo == "failed" else ("ok", "failed")
    for cell in grid.cells:
        earlier = earlier_cell(grid, catalog, cell) if not store.has_record(cell) else None
        try:
            record = store.find(earlier) if earlier is not None else None
        except CorruptFileError as error:
            record = None
            notes.append(str(error))
        if earlier is None or record is None:
            cells.append(cell)
        elif cell.method in SAME_FRAMES:
            cells.append(earlier if record.status == "ok" else cell)  # the correction may fix a failure
        elif record.status in kept_statuses:
            first_release_titles.append(grid.titles[cell.method])
            cells.append(earlier)
        else:
            cells.append(cell)
    if first_release_titles:
        notes.append(
            f"{len(first_release_titles)} videos of release {RELEASE} are kept "
            f"({', '.join(dict.fromkeys(first_release_titles))}). That release had different packaged "
            "weights and defaults. Pass --redo all to regenerate them"
        )
    grid = replace(grid, cells=tuple(cells))
    return grid, (*notes, *explain_regenerated_videos(grid, catalog, store))


def _keep_videos_of_earlier_weights(grid: Grid, catalog: Catalog, store: Store) -> tuple[Grid, list[str]]:
    """Return a grid that reuses the videos of toy models that have since been retrained, and a note on them."""
    missing = [cell for cell in grid.cells if not store.has_record(cell)]
    if not missing:
        return grid, []
    _, start = resolve_start_settings(catalog, grid.profile)
    earlier_start = before_retraining(start)
    generators = {
        name: before_retraining(identify_generator(catalog.methods[name], grid.methods[name]))
        for name in {cell.method for cell in missing}
    }
    kept = {}
    for cell in missing:
        key, _ = video_keys(grid.profile, earlier_start, cell.method, generators[cell.method], cell.prompt, cell.seed)
        earlier = replace(cell, key=key)
        record = store.find_valid(earlier) if key != cell.key else None
        if record is not None and record.status == "ok":
            kept[cell.key] = earlier
    if not kept:
        return grid, []
    methods = list(dict.fromkeys(cell.method for cell in kept.values()))
    selection = ",".join(dict.fromkeys(filter(None, (*methods, grid.reference))))
    options = join_arguments(["--methods", selection, "--out", str(store), "--redo", "all"])
    note = (
        f"keeping {count_noun(len(kept), 'video')} of {join_words([grid.titles[name] for name in methods])} from an "
        f"earlier release, whose toy weights differ. To use the current weights, repeat this command with {options}"
    )
    return replace(grid, cells=tuple(kept.get(cell.key, cell) for cell in grid.cells)), [escape_text(note)]


def find_related_keys(grid: Grid, catalog: Catalog, store: Store) -> dict[str, list[str]]:
    """Return the keys of the stored videos that differ from a method's planned ones only in their prompt or seed.

    Releases up to 0.9.0 kept no `RunInfo.history`, so the keys of their videos are computed again to find out.
    """
    info = store.info_or_none()
    if info is None:
        return {}
    known = {key for video_set in info.history if video_set.version for key in video_set.keys}
    known |= {cell.key for cell in grid.cells}
    records = [*store.records_without_series(), *store.list_earlier_records(info)]
    unknown = [record for record in records if record.method in grid.methods and record.key not in known]
    related: dict[str, list[str]] = {record.method: [] for record in unknown}
    for method, keys in related.items():
        _, start = resolve_start_settings(catalog, grid.profile)
        generator = identify_generator(catalog.methods[method], grid.methods[method])
        for record in (record for record in unknown if record.method == method):
            if record.key == video_keys(grid.profile, start, method, generator, record.prompt, record.seed)[0]:
                keys.append(record.key)
    return related


def earlier_cell(grid: Grid, catalog: Catalog, cell: Cell) -> Cell | None:
    """Return a cell with the key that an earlier release gave it, or None if no release generated the same video."""
    plugin = catalog.methods[cell.method]
    chunk_section = grid.profile.first_chunk
    current = cache_key_settings(drop_added_defaults(plugin.cls, grid.methods[cell.method]))
    current_start = cache_key_settings(drop_added_defaults(first_chunk_class(catalog, grid.profile), grid.first_chunk))
    settings: Settings | None
    start: Settings | None
    if cell.method in SAME_FRAMES:
        settings = revert_corrections(cell.method, current, [SAME_FRAMES[cell.method]])
        start = {**current_start, CLASS_KEY: chunk_section[CLASS_KEY]} if CLASS_KEY in chunk_section else current_start
    else:
        settings = first_release_settings(cell.method, current)
        start = None if CLASS_KEY in chunk_section else first_release_settings(FIRST_CHUNK, current_start)
    if settings is None or start is None:
        return None
    generator_settings = {"settings": settings, "digest": plugin.digest}
    key, _ = video_keys(grid.profile, start, cell.method, generator_settings, cell.prompt, cell.seed)
    return replace(cell, key=key)
