"""Find the results of a command whose methods were different in an earlier release, because the presets have changed.

A group of presets gains members, which changes its default folder. And up to 0.11.0, a section that defines its own
method in a profile that extends `modern` inherited from the preset of its name, which changes its keys too.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace

from bench._system.console import join_words, log_message, muted_messages
from bench.config.presets import load_presets
from bench.config.profile_sections import as_section
from bench.errors import ConfigError
from bench.planning.grid import Grid
from bench.planning.planned_run import PlannedRun
from bench.planning.reuse.stored_videos import adopt_stored_videos
from bench.store.run_info import list_video_sets
from bench.store.store import Store

Planner = Callable[[Collection[str]], PlannedRun]
"""Plans the command again. The sections with the given names then inherit from their presets."""


def keep_inherited_settings(
    planned: PlannedRun, earlier_plans: Sequence[PlannedRun], store: Store, replan: Planner
) -> PlannedRun:
    """Return the plan in which a section still inherits from its preset if the section's stored videos did."""
    kept = set()
    for name, settings in planned.grid.methods.items():
        earlier = next((plan for plan in earlier_plans if plan.grid.methods[name] != settings), None)
        if earlier is None or _is_stored(name, planned, store):
            continue
        preset = planned.catalog.methods[name].root.info.name
        inherited = join_words([key for key, value in earlier.grid.methods[name].items() if value != settings.get(key)])
        if planned.grid.redo != "all" and _is_stored(name, earlier, store):
            kept.add(preset)
            log_message(
                f"note: {name} keeps the settings of its stored videos, which inherited {inherited} from the preset "
                f"{preset}. To generate them from your section alone, pass --redo all"
            )
        elif not load_presets()[preset].added:
            log_message(
                f"note: [methods.{preset}] defines its own method, so it does not inherit {inherited} from the "
                "preset. To adjust the preset instead, remove `class`"
            )
    if kept:
        with muted_messages():  # The first plan has logged them.
            planned = replan(kept)
    return planned


def plan_with_inheritance(planned: PlannedRun, replan: Planner) -> Iterator[PlannedRun]:
    """Yield the plans of earlier releases, if a selected method is defined by a section that inherited from a preset.

    A section inherited from a preset that 0.11.0 added only if another file stood between it and `modern`.
    """
    grid, catalog = planned.grid, planned.catalog
    roots = [catalog.methods[name].root for name in grid.methods]
    own_names = {root.info.name for root in roots if not root.is_preset} & load_presets().keys()
    sections = grid.profile.methods
    redefined = frozenset(name for name in own_names if as_section(sections.get(name, {})).extends_modern)
    oldest = frozenset(name for name in redefined if not load_presets()[name].added)
    for presets in filter(None, dict.fromkeys([oldest, redefined])):
        try:
            with muted_messages():
                earlier = replan(presets)
        except ConfigError:  # A section conflicts with its preset, so no earlier release has run this plan.
            continue
        if earlier.grid.methods.keys() == grid.methods.keys():
            yield earlier


def list_earlier_groups(planned: PlannedRun, selection: Collection[str]) -> Iterator[Grid]:
    """Yield the grid without the presets that each release added to its groups, the newest first."""
    grid, catalog = planned.grid, planned.catalog
    members = [name for name in grid.methods if catalog.methods[name].is_preset and name not in selection]
    added = {name: load_presets()[name].added for name in members}
    for release in sorted(set(added.values()) - {()}, reverse=True):
        methods = {name: settings for name, settings in grid.methods.items() if added.get(name, ()) < release}
        yield replace(grid, methods=methods, cells=tuple(cell for cell in grid.cells if cell.method in methods))


def _is_stored(method: str, planned: PlannedRun, store: Store) -> bool:
    """Return whether a results folder has finished videos of a method with the settings of this plan."""
    info = store.info_or_none()
    if info is None:
        return False
    grid, _, _ = adopt_stored_videos(planned.grid, planned.catalog, store)
    keys = {cell.key for cell in grid.cells if cell.method == method}
    for video_set in list_video_sets(info):  # The command may ask for other prompts or seeds.
        if video_set.version == grid.versions[method]:
            keys.update(video_set.keys)
    return any(record.key in keys and record.status == "ok" for record in store.records_without_series())
