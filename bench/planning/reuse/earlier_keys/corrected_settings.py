"""Settings of packaged methods that a release corrected, and the handling of videos generated before that.

A video's key depends on its method's settings, so a corrected setting changes the key. If the correction does not
affect the frames, the finished video is kept. Otherwise it is generated again, and a note names the settings.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from bench._system.console import escape_text
from bench.config.catalog import Catalog
from bench.config.profile_sections import Settings
from bench.config.provenance import current_release
from bench.config.settings import get_added_defaults
from bench.planning.grid import Grid
from bench.store.store import Store
from generators.supervision.redaction import are_equal_as_stored

_SKYREELS: dict[str, tuple[Any, Any]] = {
    "scheduler_settings.flow_shift": (5.0, 8.0),
    "arguments.guidance_scale": (5.0, 6.0),
}

Corrections = Mapping[str, Mapping[str, tuple[Any, Any]]]
"""The old and the corrected value, by method and setting.

None means unset, and `...` any value. In a list, one element was corrected or inserted. In a template, the corrected
value may be the first of the lines that were appended.
"""

CORRECTIONS: Corrections = {
    "causvid": {"argv": ("checkpoints", "autoregressive_checkpoint")},
    "magi1": {
        "frame_step": (1, 4),
        "env.PAD_DURATION": (None, "1"),
        "env.OFFLOAD_T5_CACHE": (None, "true"),
        "env.OFFLOAD_VAE_CACHE": (None, "true"),
        "env.PYTORCH_CUDA_ALLOC_CONF": (None, "expandable_segments:True"),
    },
    "skyreels_v2_df_1_3b": _SKYREELS,
    "skyreels_v2_df_14b": _SKYREELS,
}
"""The corrections of release 0.3.0."""

LAUNCH_CORRECTIONS: Corrections = {
    "longlive": {"argv": (None, "--standalone")},
    "longlive2": {"argv": (None, "--standalone")},
    "magi1": {"env.MASTER_PORT": ("6009", "{port}")},
    "fifo_diffusion": {"argv": (None, "{file:fresh_folder.py}"), "files.fresh_folder.py": (None, ...)},
}
"""The corrections of release 0.5.0."""

NORM_CORRECTIONS: Corrections = {
    "sparsectrl": {"per_frame_norm": (None, True)},
    "freenoise_animatediff": {"per_frame_norm": (None, True)},
}
"""The corrections of release 0.8.0."""

PRESET_CORRECTIONS: Corrections = {
    "causvid": {"argv": (None, "{file:seeded.py}"), "files.seeded.py": (None, ...)},
    "longlive": {"files.inference.yaml": (None, "# The released model, as in configs/longlive_inference.yaml\n")},
}
"""The corrections of release 0.11.0."""

ALL_CORRECTIONS = (PRESET_CORRECTIONS, NORM_CORRECTIONS, LAUNCH_CORRECTIONS, CORRECTIONS)
"""The corrections of every release, the newest first."""

SAME_FRAMES = {
    "causvid": (PRESET_CORRECTIONS, CORRECTIONS),
    "longlive": (PRESET_CORRECTIONS, LAUNCH_CORRECTIONS),
    "longlive2": (LAUNCH_CORRECTIONS,),
    "magi1": (LAUNCH_CORRECTIONS,),
}
"""The corrections that leave a method's finished videos valid, the newest first.

They concern the name of a checkpoint directory, the choice of ports, a configuration without which the program did not
start, and the seed of a program that used to draw a random one.
"""

_MAX_VALUE_LENGTH = 40


def revert_corrections(
    method: str, settings: Settings, releases: Sequence[Corrections] = ALL_CORRECTIONS
) -> dict[str, Any]:
    """Return a method's settings as they were before the corrections. Values that the user chose stay as they are.

    Example:
        >>> revert_corrections("magi1", {"frame_step": 4, "env": {"PAD_DURATION": "1", "RANK": "0"}})
        {'frame_step': 1, 'env': {'RANK': '0'}}
    """
    reverted = {name: dict(value) if isinstance(value, dict) else value for name, value in settings.items()}
    for corrections in releases:
        for setting, (old, corrected) in corrections.get(method, {}).items():
            table_name, _, name = setting.partition(".")
            table, name = (reverted.get(table_name, {}), name) if name else (reverted, setting)
            _revert_setting(table, name, old, corrected)
    return reverted


def _revert_setting(table: dict[str, Any], name: str, old: Any, corrected: Any) -> None:
    value = table.get(name)
    if isinstance(value, list | tuple):
        elements = (old if element == corrected else element for element in value)
        table[name] = [element for element in elements if element is not None]
    elif name in table and corrected in (value, ...):
        if old is None:
            del table[name]
        else:
            table[name] = old
    elif isinstance(value, str) and isinstance(corrected, str) and corrected.endswith("\n"):
        table[name] = value.partition(corrected)[0]


def explain_regenerated_videos(grid: Grid, catalog: Catalog, store: Store) -> Iterator[str]:
    """Yield a note for each method whose finished videos from an earlier release no longer match its settings."""
    run = store.info_or_none()
    if run is None or run.release == current_release():
        return
    changes = {}
    for method, stored in run.settings.get("methods", {}).items():
        if method in grid.methods:
            earlier = {**get_added_defaults(catalog.methods[method].cls), **stored}
            if described := list(_describe_changes(earlier, grid.methods[method])):
                changes[method] = described
    missing = {(cell.method, cell.seed, cell.prompt.text) for cell in grid.cells if not store.has_record(cell)}
    if not changes or not missing:
        return
    finished = {
        (record.method, record.seed, record.prompt.text)
        for record in store.records_without_series()
        if record.status == "ok"
    }
    for method, count in sorted(Counter(method for method, _, _ in missing & finished).items()):
        if method in changes:
            yield escape_text(
                f"{count} finished {'video' if count == 1 else 'videos'} of {grid.titles[method]} from an earlier "
                f"release will be generated again because these settings changed: {'; '.join(changes[method])}. "
                f"To keep the videos, restore the old values with --set methods.{method}.NAME=VALUE."
            )


def _describe_changes(old: Settings, new: Settings, prefix: str = "") -> Iterator[str]:
    """Yield one clause per changed setting. A top-level setting that only one release has is not a change."""
    for name in dict.fromkeys([*old, *new]):
        before, after = old.get(name), new.get(name)
        if isinstance(after, tuple):
            after = list(after)
        is_unchanged = are_equal_as_stored({name: before}, {name: after})
        if is_unchanged or not (prefix or (name in old and name in new)):
            continue
        if isinstance(before, dict) and isinstance(after, dict):
            yield from _describe_changes(before, after, f"{prefix}{name}.")
        elif max(len(repr(before)), len(repr(after))) > _MAX_VALUE_LENGTH:
            yield f"{prefix}{name}"
        else:
            yield f"{prefix}{name} from {'unset' if before is None else repr(before)} to {after!r}"
