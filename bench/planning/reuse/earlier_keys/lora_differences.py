"""Decide about the videos of a LoRA with plain differences, which releases up to 0.25.0 did not apply.

Such a file adds `MARKER` to the settings, and so to the keys. Videos under a key without it are generated again, unless
the differences would not have changed them.
"""

from dataclasses import replace

from baselines.adapters.diffusers_pipeline.load_problems import check_local_loras
from baselines.adapters.diffusers_pipeline.lora.file import try_read_lora_files
from bench._system.console import count_noun, escape_text
from bench.config.adapter_settings import is_pipeline
from bench.config.catalog import Catalog
from bench.config.profile_sections import Settings
from bench.planning.grid import Grid, identify_generator, resolve_start_settings, video_keys
from bench.store.cell import Cell
from bench.store.store import Store
from generators.weights import MissingWeightsError

MARKER = "_lora_differences"
"""The setting that `DiffusersVideo.add_stored_settings` adds."""


def remove_marker(settings: Settings) -> Settings:
    """Return the settings that earlier releases gave a model."""
    return {name: value for name, value in settings.items() if name != MARKER}


def keep_videos_of_same_loras(grid: Grid, catalog: Catalog, store: Store) -> tuple[Grid, list[str]]:
    """Return a grid that reuses the videos that plain differences do not change, and notes on the other videos."""
    kept: dict[str, Cell] = {}  # By the current key.
    notes = []
    for method, settings in grid.methods.items():
        stored = _find_under_other_keys(grid, catalog, store, method)
        if not stored:
            continue
        reads_start = any(cell.start_key for cell in stored.values())
        if any(map(_applies_differences, [settings, grid.first_chunk] if reads_start else [settings])):
            note = (
                f"{count_noun(len(stored), 'finished video')} of {grid.titles[method]} will be generated again, "
                "because an earlier release did not apply the plain differences of a LoRA, such as `.diff`"
            )
            notes.append(escape_text(note))
        else:
            kept |= stored
    return replace(grid, cells=tuple(kept.get(cell.key, cell) for cell in grid.cells)), notes


def _find_under_other_keys(grid: Grid, catalog: Catalog, store: Store, method: str) -> dict[str, Cell]:
    """Return a method's videos that are finished under a key that differs only in `MARKER`, by current key."""
    current = (grid.methods[method], grid.first_chunk)
    settings, first_chunk = map(choose_other_settings, current)
    if (settings, first_chunk) == current:
        return {}
    _, start = resolve_start_settings(catalog, grid.profile)
    start = {**start, MARKER: True} if MARKER in first_chunk else remove_marker(start)
    generator = identify_generator(catalog.methods[method], settings)
    adds_marker = MARKER in settings or MARKER in first_chunk  # Such a video has replaced one without the marker.
    stored = {}
    for cell in grid.cells:
        if cell.method == method and (adds_marker or not store.has_record(cell)):
            key, start_key = video_keys(grid.profile, start, method, generator, cell.prompt, cell.seed)
            other = replace(cell, key=key, start_key=start_key if cell.start_key else "")
            if (record := store.find_valid(other)) is not None and record.status == "ok":
                stored[cell.key] = other
    return stored


def choose_other_settings(settings: Settings) -> Settings:
    """Remove the marker. Add it if a LoRA has been deleted, because its videos may have been stored with the marker."""
    if MARKER in settings or not is_pipeline(settings):
        return remove_marker(settings)
    is_deleted = None in try_read_lora_files(settings.get("lora"), settings["weights_dir"])
    return {**settings, MARKER: True} if is_deleted else settings


def _applies_differences(settings: Settings) -> bool:
    """Return whether plain differences change a model. Those for layers that it lacks do not. If in doubt, they do."""
    if MARKER not in settings:
        return False
    try:
        loras = check_local_loras(settings)
    except MissingWeightsError, ImportError, ValueError:  # The plan reports these.
        return True
    return any(lora.differences and lora.scale for lora in loras)
