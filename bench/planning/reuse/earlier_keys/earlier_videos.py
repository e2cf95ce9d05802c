"""Find the videos that an earlier release generated for the same command, so that they are not generated again.

A video's key and a run's default folder are hashes of the settings. If a release changes a setting's name or default,
the same command therefore looks for other files. To find the stored ones, this module converts the current settings
back, and hashes them again. There are five independent conversions:

- `lora_differences.remove_marker` restores the settings of a LoRA whose plain differences were not applied.
- `own_first_frames.revert_shared_start` restores the mode of the toy FreeNoise.
- `toy_weights.before_retraining` restores the toy weights that were replaced.
- `corrected_settings.revert_corrections` restores the defaults that were wrong.
- `first_release_settings`, below, restores the names and defaults of release 0.1.0.

`find_earlier_folder` uses them to find the folder, and `with_earlier_videos` to find the videos in it.

Example:
    >>> first_release_settings("i2vgen_xl", {"text_fill": "zero", "weights": "hub:ali-vilab/i2vgen-xl"})
    {'weights': 'hub:ali-vilab/i2vgen-xl'}
    >>> first_release_settings("i2vgen_xl", {"text_fill": "tokenizer"}) is None
    True
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from bench._system.console import count_noun, escape_text, join_words
from bench._system.portability import join_arguments
from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.config.profile_sections import CLASS_KEY, Settings
from bench.config.settings import cache_key_settings, drop_added_defaults
from bench.errors import CorruptFileError
from bench.planning.grid import (
    Grid,
    first_chunk_class,
    identify_generator,
    resolve_start_settings,
    run_name,
    video_keys,
)
from bench.planning.planned_run import default_folder, select_folder_settings
from bench.planning.reuse.earlier_keys.corrected_settings import (
    ALL_CORRECTIONS,
    SAME_FRAMES,
    revert_corrections,
)
from bench.planning.reuse.earlier_keys.lora_differences import (
    choose_other_settings,
    keep_videos_of_same_loras,
    remove_marker,
)
from bench.planning.reuse.earlier_keys.toy_weights import before_retraining
from bench.store.cell import Cell
from bench.store.migrations.releases import FIRST_RELEASE
from bench.store.migrations.retrained_weights import RETRAININGS
from bench.store.store import Store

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
    "mini:svd": "mini:svd#4800f20edede",
    "mini:text_to_video": "mini:text_to_video#2db41bda69e8",
    "mini:text_to_video/vae": "mini:text_to_video/vae#a9da1ac168d8",
}
"""The first release's name for each of these weights, including the toy model that generated its first chunks."""


def first_release_settings(owner: str, current: Settings) -> dict[str, Any] | None:
    """Convert current settings to those that the first release put into cache keys, or None if it had no equivalent."""
    added_settings = ADDED_SETTINGS.get(owner, {})
    earlier: dict[str, Any] = {"vae": ""} if owner == "svd" else {}  # The only setting that was removed.
    for name, value in _flatten(current):
        if name not in added_settings:
            earlier[name] = _convert_to_first_release(owner, name, value)
        elif value not in added_settings[name]:
            return None
    return earlier


def _convert_to_first_release(owner: str, name: str, value: Any) -> Any:
    """Return the first release's name of some weights, or its default in place of the current default."""
    weights, _, _ = str(value).partition("#")  # Bundled weights are followed by their hash.
    if weights in EARLIER_WEIGHT_NAMES:
        return EARLIER_WEIGHT_NAMES[weights]
    if (owner, name) in CHANGED_DEFAULTS:
        current_default, earlier_default = CHANGED_DEFAULTS[owner, name]
        if value == current_default:
            return earlier_default
    return value


def _flatten(settings: Settings) -> Iterator[tuple[str, Any]]:
    """Yield (name, value) from nested tables too. The pipeline arguments of `svd` used to be top-level settings."""
    for name, value in settings.items():
        if isinstance(value, dict):
            yield from _flatten(value)
        else:
            yield name, value


def find_earlier_folder(grid: Grid, catalog: Catalog) -> str | None:
    """Return the default folder that an earlier release chose, if it exists and the current default does not."""
    if Store(default_folder(grid, catalog)).exists():
        return None
    folders = [f"results/{name}" for name in dict.fromkeys(_list_earlier_names(grid, catalog))]
    return next((folder for folder in folders if Store(folder).exists()), None)


def _list_earlier_names(grid: Grid, catalog: Catalog) -> Iterator[str]:
    """Yield the earlier names of a run. Each step undoes the changes of one more release."""
    methods, start = select_folder_settings(grid, catalog)
    for revert in (choose_other_settings, remove_marker, _without_lora_corrections):
        methods, start = {name: revert(settings) for name, settings in methods.items()}, revert(start)
        yield run_name(grid, methods, start)

    for retraining in RETRAININGS:
        methods, start = before_retraining(methods, retraining), before_retraining(start, retraining)
        yield run_name(grid, methods, start)

    for corrections in ALL_CORRECTIONS:
        methods = {name: revert_corrections(name, settings, [corrections]) for name, settings in methods.items()}
        yield run_name(grid, methods, start)

    converted = {name: first_release_settings(name, settings) for name, settings in methods.items()}
    first_methods = {name: settings for name, settings in converted.items() if settings is not None}
    first_start = first_release_settings(FIRST_CHUNK, start)
    if first_start is not None and len(first_methods) == len(methods):
        yield run_name(grid, first_methods, first_start)


def _without_lora_corrections(settings: Settings) -> Settings:
    """Remove the settings that `DiffusersVideo.add_stored_settings` adds since 0.10.0."""
    return {name: value for name, value in settings.items() if name not in ("lora_config_scale", "_lora_version")}


def with_earlier_videos(grid: Grid, catalog: Catalog, store: Store) -> tuple[Grid, tuple[str, ...]]:
    """Return a grid that reuses the videos of earlier releases, and notes on which videos are kept or replaced."""
    if grid.redo == "all" or not store.exists():
        return grid, ()
    grid, lora_notes = keep_videos_of_same_loras(grid, catalog, store)
    grid, weights_notes = _keep_videos_of_earlier_weights(grid, catalog, store)
    grid, settings_notes = _keep_videos_of_earlier_settings(grid, catalog, store)
    return grid, (*lora_notes, *weights_notes, *settings_notes)


def _keep_videos_of_earlier_settings(grid: Grid, catalog: Catalog, store: Store) -> tuple[Grid, list[str]]:
    """Return a grid in which each missing video is replaced with its `earlier_cell` if that is stored, and notes."""
    kept: dict[str, Cell] = {}  # By the current key.
    notes = []
    for cell in grid.cells:
        earlier = None if store.has_record(cell) else earlier_cell(grid, catalog, cell, store)
        if earlier is None:
            continue
        try:
            record = store.find(earlier)
        except CorruptFileError as error:
            notes.append(str(error))
            continue
        # A stored error is not retried unasked, unless a corrected setting may have fixed it.
        retries_errors = grid.redo == "failed" or cell.method in SAME_FRAMES
        if record is not None and (record.status == "ok" or (record.status == "failed" and not retries_errors)):
            kept[cell.key] = earlier

    # The methods in `SAME_FRAMES` would generate the same videos today, so they need no note.
    titles = [grid.titles[cell.method] for cell in kept.values() if cell.method not in SAME_FRAMES]
    if titles:
        notes.append(
            f"{len(titles)} videos of release {FIRST_RELEASE} are kept ({', '.join(dict.fromkeys(titles))}). "
            "That release had different packaged weights and defaults. Pass --redo all to regenerate them"
        )
    return replace(grid, cells=tuple(kept.get(cell.key, cell) for cell in grid.cells)), notes


def _keep_videos_of_earlier_weights(grid: Grid, catalog: Catalog, store: Store) -> tuple[Grid, list[str]]:
    """Return a grid that reuses the videos of toy models that have since been retrained, and a note on them."""
    missing = [cell for cell in grid.cells if not store.has_record(cell)]
    if not missing:
        return grid, []
    _, start = resolve_start_settings(catalog, grid.profile)
    generators = {
        name: identify_generator(catalog.methods[name], grid.methods[name])
        for name in {cell.method for cell in missing}
    }
    kept: dict[str, Cell] = {}  # By the current key. A video of newer weights takes precedence.
    for retraining in RETRAININGS:
        start = before_retraining(start, retraining)
        generators = before_retraining(generators, retraining)
        for cell in missing:
            key, _ = video_keys(grid.profile, start, cell.method, generators[cell.method], cell.prompt, cell.seed)
            earlier = replace(cell, key=key)
            record = store.find_valid(earlier) if key != cell.key else None
            if record is not None and record.status == "ok":
                kept.setdefault(cell.key, earlier)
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


def earlier_cell(grid: Grid, catalog: Catalog, cell: Cell, store: Store | None = None) -> Cell | None:
    """Return a cell with the key that an earlier release gave it, or None if no release generated the same video.

    For a method in `SAME_FRAMES`, this is its newest earlier key that `store` has, or else its oldest. For other
    methods, it is the first release's key.
    """
    plugin = catalog.methods[cell.method]
    settings = cache_key_settings(drop_added_defaults(plugin.cls, grid.methods[cell.method]))
    start = cache_key_settings(drop_added_defaults(first_chunk_class(catalog, grid.profile), grid.first_chunk))
    has_own_start_class = CLASS_KEY in grid.profile.first_chunk

    def with_key(settings: Settings, start: Settings) -> Cell:
        generator = {"settings": settings, "digest": plugin.digest}
        key, _ = video_keys(grid.profile, start, cell.method, generator, cell.prompt, cell.seed)
        return replace(cell, key=key)

    if cell.method in SAME_FRAMES:
        if has_own_start_class:
            start = {**start, CLASS_KEY: grid.profile.first_chunk[CLASS_KEY]}
        for corrections in SAME_FRAMES[cell.method]:
            settings = revert_corrections(cell.method, settings, [corrections])
            if store is not None and store.has_record(with_key(settings, start)):
                break
        return with_key(settings, start)

    first_settings = first_release_settings(cell.method, settings)
    first_start = first_release_settings(FIRST_CHUNK, start)
    if first_settings is None or first_start is None or has_own_start_class:  # The first release had only one class.
        return None
    return with_key(first_settings, first_start)
