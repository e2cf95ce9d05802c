"""Finds videos that release 0.1.0 (d6e5b39) made for a command of today, so that no finished video is made again.

Later releases give the same keys as today's. The settings of that one differ in names and in some defaults; from these
differences follows the key that it gave the same cell. Miniature networks have been trained again since: their videos
are made anew.

Example:
    >>> settings_then("i2vgen_xl", {"text_fill": "zero", "weights": "hub:ali-vilab/i2vgen-xl"})
    {'weights': 'hub:ali-vilab/i2vgen-xl'}
    >>> settings_then("i2vgen_xl", {"text_fill": "tokenizer"}) is None
    True
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from bench.config.catalog import CLASS, Catalog
from bench.config.profile import Settings
from bench.config.settings import identity, keyed_settings
from bench.errors import CorruptFileError
from bench.grid.grid import FIRST_CHUNK, Grid, first_chunk_class, run_name, video_keys
from bench.store.cell import Cell
from bench.store.records import UNNAMED_RELEASES
from bench.store.store import Store
from generators.first_chunk import FirstChunk

RELEASE = UNNAMED_RELEASES[0]
"""Its name in records."""

_REFINER = {"refiner_start": (599,), "refiner_guidance_scale": (7.5,)}

_PIPELINE = (
    *("vae_slicing", "vae_tiling", "revision", "takes", "form", "context_frames", "context_step", "min_context"),
    *("frame_step", "size_multiple", "prompt_suffix", "negative_prompt"),
)

LACKED: dict[str, dict[str, tuple[Any, ...]]] = {
    FIRST_CHUNK: _REFINER,
    "naive": _REFINER,
    "streaming_t2v": {**_REFINER, "refiner_dtype": ("", "float16")},
    **{name: {"text_fill": ("zero",)} for name in ("dynamicrafter_xl", "freenoise", "i2vgen_xl")},
    "svd": {
        "pipeline": ("StableVideoDiffusionPipeline",),
        "start_frames": (16,),
        "drop": (None,),
        **dict.fromkeys(_PIPELINE, (0, "", False)),
    },
}
"""Settings that it did not have, by method, and the values of today with which it did the same."""

_NEGATIVE_PROMPT = (
    "nsfw, lowres, bad anatomy, bad hands, text, error, missing fingers, extra digit, fewer digits, cropped, "
    "worst quality, low quality, normal quality, jpeg artifacts, signature, watermark, username, blurry"
)

DEFAULTS: dict[tuple[str, str], tuple[Any, Any]] = {
    ("streaming_t2v", "dtype"): ("float32", "float16"),
    ("opensora", "text_dtype"): ("float32", "bfloat16"),
    ("opensora_plan", "negative_prompt"): (f"{_NEGATIVE_PROMPT}.", _NEGATIVE_PROMPT),
    ("svd", "fps"): (7.0, 7),
}
"""Defaults that were others, by method and setting: today's, and its own."""

WEIGHTS = {
    "hub:ali-vilab/text-to-video-ms-1.7b": "hub:damo-vilab/text-to-video-ms-1.7b",
    "hub:Vchitect/SEINE": "hub:xinyuanc91/SEINE",
    "mini:text_to_video": "mini:text_to_video#2db41bda69e8",
}
"""Its names of the same weights, and of those that drew the first chunks of the miniature world."""


def settings_then(owner: str, today: Settings) -> dict[str, Any] | None:
    """Returns what the release put into a method's keys for settings of today; None if it did not have one of them."""
    then: dict[str, Any] = {"vae": ""} if owner == "svd" else {}
    for name, value in _flat(today):
        if name in LACKED.get(owner, {}):
            if value not in LACKED[owner][name]:
                return None
            continue
        now, before = DEFAULTS.get((owner, name), (value, value))
        weights = str(value).partition("#")[0]
        then[name] = before if value == now else value
        then[name] = WEIGHTS.get(weights, then[name])
    return then


def _flat(settings: Settings) -> Iterator[tuple[str, Any]]:
    """Yields settings by name, those in tables too: what `svd` hands to its pipeline were settings of its own."""
    for name, value in settings.items():
        if isinstance(value, dict):
            yield from _flat(value)
        else:
            yield name, value


def default_folder(grid: Grid, catalog: Catalog) -> str:
    """Returns the folder of a command that names none: that of the release, if only this one exists."""
    methods = {name: keyed_settings(catalog.methods[name].cls, own) for name, own in grid.methods.items()}
    start = keyed_settings(first_chunk_class(catalog, grid.profile), grid.first_chunk)
    today = f"results/{run_name(grid, methods, start)}"
    methods_then = {name: then for name, own in methods.items() if (then := settings_then(name, own)) is not None}
    start_then = settings_then(FIRST_CHUNK, start)
    if start_then is None or len(methods_then) < len(methods) or Store(today).exists():
        return today
    earlier = f"results/{run_name(grid, methods_then, start_then)}"
    return earlier if Store(earlier).exists() else today


def with_earlier_videos(grid: Grid, catalog: Catalog, store: Store) -> tuple[Grid, tuple[str, ...]]:
    """Returns a grid in which cells have the key of the video that the release made, and sentences about them."""
    if grid.redo == "all" or CLASS in grid.profile.first_chunk or not store.exists():
        return grid, ()
    cells, rows, damage = list[Cell](), list[str](), list[str]()
    kept = ("ok",) if grid.redo == "failed" else ("ok", "failed")
    for cell in grid.cells:
        earlier = earlier_cell(grid, catalog, cell) if not store.has_record(cell) else None
        try:
            record = store.find(earlier) if earlier is not None else None
        except CorruptFileError as error:
            record = None
            damage.append(str(error))
        if earlier is not None and record is not None and record.status in kept:
            rows.append(grid.titles[cell.method])
            cells.append(earlier)
        else:
            cells.append(cell)
    if rows:
        damage.append(
            f"{len(rows)} videos of release {RELEASE} are kept ({', '.join(dict.fromkeys(rows))}); its packaged "
            "weights and some defaults were others: --redo all makes these videos anew"
        )
    return replace(grid, cells=tuple(cells)), tuple(damage)


def earlier_cell(grid: Grid, catalog: Catalog, cell: Cell) -> Cell | None:
    """Returns a cell under the key that the release gave it; None if it could not have made this video."""
    plugin = catalog.methods[cell.method]
    settings = settings_then(cell.method, identity(keyed_settings(plugin.cls, grid.methods[cell.method])))
    start = settings_then(FIRST_CHUNK, identity(keyed_settings(FirstChunk, grid.first_chunk)))
    if settings is None or start is None:
        return None
    made_by = {"settings": settings, "digest": plugin.digest}
    key, _ = video_keys(grid.profile, start, cell.method, made_by, cell.prompt, cell.seed)
    return replace(cell, key=key)
