"""Keep the videos of a method whose plugin file or package was edited, if the user passes `--accept-changes`.

The hash of that code is part of each key. Accepting an edit puts the old keys into the `VideoSet` of the new version,
where later commands find them. Only the code behind the shown row is accepted, because the videos of earlier code were
replaced on purpose.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property

from bench._system.console import abbreviate
from bench.config.catalog import Catalog
from bench.config.plugin import find_section
from bench.config.profile_sections import Settings
from bench.config.settings import cache_key_settings, drop_added_defaults
from bench.config.typed_values import get_defaults
from bench.identity.current_files import CurrentIdentity
from bench.identity.keys import content_key
from bench.planning.grid import Grid
from bench.planning.reuse.finished_table import conflict
from bench.planning.reuse.moved_project import follow_move, restore_stored_paths
from bench.store.inspection.hidden_videos import read_format
from bench.store.records import Record
from bench.store.run_info import VideoSet, list_video_sets, select_video_settings
from bench.store.store import Store


def keep_accepted_videos(grid: Grid, catalog: Catalog, store: Store) -> Grid:
    """Return the grid with the keys of the videos that `--accept-changes` keeps now, or has kept before.

    Raises:
        ConflictError: The option would keep videos that were generated with other settings.
    """
    info = store.info_or_none()
    if info is None or grid.redo == "all" or not (grid.accepts_changes or info.accepted_changes):
        return grid
    for method in [method for method in grid.methods if grid.sources[method].digest]:
        history = _History(method, grid, catalog, store)
        if history.current is not None:
            grid = history.adopt_keys(grid, history.current)
        if not grid.accepts_changes:
            continue
        if (edited := history.find_edited_set()) is not None:
            grid = follow_move(grid, catalog, edited)
            grid = history.adopt_keys(grid, edited)
            grid = replace(grid, accepted_code={**grid.accepted_code, method: (history.code, *history.earlier_code)})
        else:
            history.refuse_other_settings()
    return grid


def has_acceptable_edit(grid: Grid, catalog: Catalog, store: Store, method: str) -> bool:
    """Return whether `--accept-changes` would keep a method's videos from before an edit."""
    is_edited = method in grid.methods and bool(grid.sources[method].digest) and grid.redo != "all"
    return is_edited and _History(method, grid, catalog, store).find_edited_set() is not None


@dataclass
class _History:
    """The stored versions of one method, compared with the version that a command plans."""

    method: str
    grid: Grid
    catalog: Catalog
    store: Store

    @cached_property
    def _records(self) -> dict[str, Record]:
        stored = [*self.store.list_earlier_records(self.store.info()), *self.store.records_without_series()]
        return {record.key: record for record in stored if record.method == self.method}

    def _list_finished(self, video_set: VideoSet) -> list[Record]:
        return [record for key in video_set.keys if (record := self._records.get(key)) and record.status == "ok"]

    @cached_property
    def _sets(self) -> list[VideoSet]:
        """The sets with finished videos. The last one is the row that is shown, or was before a failed command."""
        own_sets = [video_set for video_set in list_video_sets(self.store.info()) if video_set.method == self.method]
        return [video_set for video_set in own_sets if self._list_finished(video_set)]

    @cached_property
    def current(self) -> VideoSet | None:
        """The set of the planned version."""
        keys = {cell.key for cell in self.grid.cells}
        version = self.grid.versions[self.method]
        matches = [own for own in self._sets if own.version == version or not keys.isdisjoint(own.keys)]
        return matches[-1] if matches else None

    @cached_property
    def _identity(self) -> CurrentIdentity:
        return CurrentIdentity(self.catalog.methods[self.method].cls, self.grid.methods[self.method])

    @cached_property
    def code(self) -> str:
        """The hash of the method's source as it is now."""
        return self._identity.hash_source()

    def _get_code(self, video_set: VideoSet) -> set[str]:
        """Return the hashes of the source that has generated a set, and of the accepted edits."""
        fingerprints = self._list_finished(video_set)[0].fingerprints or {}
        return set(video_set.accepted_code or [self._identity.hash_source(fingerprints)])

    @cached_property
    def earlier_code(self) -> list[str]:
        """The other versions of the source behind the shown row, or behind the row that it is replacing."""
        rows = self._sets[-1:]
        if rows and rows[0] is self.current and not self.current.accepted_code:
            rows = self._sets[-2:-1]
        return sorted({code for row in rows for code in self._get_code(row)} - {self.code})

    def find_edited_set(self) -> VideoSet | None:
        """Return the videos from before the edit that have the planned settings, unless all have been replaced."""
        tried = self._records.keys() & set(self.current.keys if self.current else ())
        replaced = {_get_sample(self._records[key]) for key in tried}
        for video_set in reversed(self._sets):
            is_earlier = video_set is not self.current and not self._get_code(video_set).isdisjoint(self.earlier_code)
            if is_earlier and self._has_planned_format(video_set) and not self._list_other_settings(video_set):
                is_replaced = replaced.issuperset(map(_get_sample, self._list_finished(video_set)))
                return None if is_replaced and self.current is self._sets[-1] else video_set
        return None

    def refuse_other_settings(self) -> None:
        """Raise ConflictError if the shown row comes from before an edit, and from other settings than the planned."""
        if self.current is not None or not self._sets or self.code in self._get_code(self._sets[-1]):
            return
        if differences := self._list_other_settings(self._sets[-1]):
            finding = (
                f"has videos of {self.grid.titles[self.method]} that were generated with {abbreviate(differences)}. "
                "--accept-changes keeps videos only under their own settings. Accept the edit with these settings "
                "first, or omit that option to replace the videos"
            )
            raise conflict(self.store, finding)

    def _has_planned_format(self, video_set: VideoSet) -> bool:
        stored = read_format(self._list_finished(video_set)[0])
        return all(getattr(self.grid.profile.video, name) == value for name, value in stored.items())

    def _list_other_settings(self, video_set: VideoSet) -> list[str]:
        """Describe the settings of stored videos that the command changes or drops. An added one needs its default."""
        grid, plugin = self.grid, self.catalog.methods[self.method]
        sections = {
            "methods": {self.method: {**grid.methods[self.method], **plugin.inherited_class}},
            "first_chunk": grid.first_chunk,
            "run": {"threads": grid.profile.run.threads},
        }
        planned = select_video_settings(sections, self.method)
        planned = restore_stored_paths(planned, grid, self.catalog, self.store, video_set)
        chosen = find_section(plugin, grid.profile)
        defaults = {name: get_defaults(plugin.cls).get(name) if name in chosen else planned[name] for name in planned}
        planned, stored = (
            cache_key_settings(drop_added_defaults(plugin.cls, own))
            for own in (planned, {**defaults, **video_set.settings})
        )
        if not grid.needs_first_chunk(self.method):
            del planned["first_chunk"], stored["first_chunk"]
        return list(_describe_differences(stored, planned))

    def adopt_keys(self, grid: Grid, video_set: VideoSet) -> Grid:
        """Return the grid with the keys of a set's videos for the cells that have no finished video yet."""
        finished = {record.key for own in self._sets for record in self._list_finished(own)}
        keys = {_get_sample(record): record.key for record in reversed(self._list_finished(video_set))}
        cells = tuple(
            cell
            if cell.method != self.method or cell.key in finished
            else replace(cell, key=keys.get((repr(cell.prompt.identity), cell.seed), cell.key))
            for cell in grid.cells
        )
        related_keys = {**grid.related_keys, self.method: [*grid.related_keys.get(self.method, ()), *video_set.keys]}
        earlier_paths = {self.method: video_set.earlier_paths, **grid.earlier_paths}
        return replace(grid, cells=cells, related_keys=related_keys, earlier_paths=earlier_paths)


def _get_sample(record: Record) -> tuple[str, int]:
    return repr(record.prompt.identity), record.seed


def _describe_differences(stored: Settings, planned: Settings, prefix: str = "") -> Iterator[str]:
    for name, value in stored.items():
        if name not in planned:
            yield f"{prefix}{name} = {value!r} (now removed)"
        elif name in ("first_chunk", "run") and not prefix and isinstance(value, Mapping):
            yield from _describe_differences(cache_key_settings(value), cache_key_settings(planned[name]), f"{name}.")
        elif content_key({name: value}) != content_key({name: planned[name]}):
            yield f"{prefix}{name} = {value!r} (now {planned[name]!r})"
