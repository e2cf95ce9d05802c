"""Keep the videos of a method whose plugin file or package was edited, if the user passes `--accept-changes`.

The hash of that code is part of each key. Accepting an edit puts the old keys into the `VideoSet` of the new version,
where later commands find them. Only the code behind the shown row is accepted, because the videos of earlier code were
replaced on purpose.

A method's history is a list of sets of videos, one for each version of its code and settings. Three of them matter:

- The shown set is the last one with finished videos.
- The planned set belongs to the command's version. It exists only if that version has finished a video before.
- The edited set has the planned settings, and the code from before the edit. `--accept-changes` adopts its keys.
"""

from dataclasses import dataclass, replace
from functools import cached_property

from bench._system.console import abbreviate
from bench.config.catalog import Catalog
from bench.identity.current_files import CurrentIdentity
from bench.planning.grid import Grid
from bench.planning.reuse.finished_table import conflict
from bench.planning.reuse.moved_project import follow_move
from bench.planning.reuse.setting_differences import list_setting_differences
from bench.store.inspection.hidden_videos import read_format
from bench.store.records import Record
from bench.store.run_info import VideoSet, list_video_sets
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
        history = _MethodHistory(method, grid, catalog, store)
        if history.planned_set is not None:
            grid = history.adopt_keys(grid, history.planned_set)
        if not grid.accepts_changes:
            continue
        if (edited := history.find_edited_set()) is not None:
            grid = follow_move(grid, catalog, edited)
            grid = history.adopt_keys(grid, edited)
            grid = replace(
                grid, accepted_code={**grid.accepted_code, method: (history.source_hash, *history.earlier_hashes)}
            )
        else:
            history.refuse_other_settings()
    return grid


def has_acceptable_edit(grid: Grid, catalog: Catalog, store: Store, method: str) -> bool:
    """Return whether `--accept-changes` would keep a method's videos from before an edit."""
    is_edited = method in grid.methods and bool(grid.sources[method].digest) and grid.redo != "all"
    return is_edited and _MethodHistory(method, grid, catalog, store).find_edited_set() is not None


@dataclass
class _MethodHistory:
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
    def _finished_sets(self) -> list[VideoSet]:
        """The sets with finished videos. The last one is the row that is shown, or was before a failed command."""
        own_sets = [video_set for video_set in list_video_sets(self.store.info()) if video_set.method == self.method]
        return [video_set for video_set in own_sets if self._list_finished(video_set)]

    @cached_property
    def planned_set(self) -> VideoSet | None:
        """The set of the planned version."""
        keys = {cell.key for cell in self.grid.cells}
        version = self.grid.versions[self.method]
        matches = [own for own in self._finished_sets if own.version == version or not keys.isdisjoint(own.keys)]
        return matches[-1] if matches else None

    @cached_property
    def _identity(self) -> CurrentIdentity:
        grid = self.grid
        return CurrentIdentity(self.catalog.methods[self.method].cls, grid.methods[self.method], grid.profile.run)

    @cached_property
    def source_hash(self) -> str:
        """The hash of the method's source as it is now."""
        return self._identity.hash_source()

    def _get_source_hashes(self, video_set: VideoSet) -> set[str]:
        """Return the hashes of the source that has generated a set, and of the accepted edits."""
        fingerprints = self._list_finished(video_set)[0].fingerprints or {}
        return set(video_set.accepted_code or [self._identity.hash_source(fingerprints)])

    @cached_property
    def earlier_hashes(self) -> list[str]:
        """The other versions of the source behind the shown row, or behind the row that it is replacing."""
        sets = self._finished_sets
        if self._is_planned_set_shown and not sets[-1].accepted_code:  # The edited code has begun a new row.
            sets = sets[:-1]
        return sorted(self._get_source_hashes(sets[-1]) - {self.source_hash}) if sets else []

    @property
    def _is_planned_set_shown(self) -> bool:
        return self.planned_set is not None and self.planned_set is self._finished_sets[-1]

    def find_edited_set(self) -> VideoSet | None:
        """Return the videos from before the edit that have the planned settings, unless all have been replaced."""
        edited = next(filter(self._differs_only_by_edit, reversed(self._finished_sets)), None)
        return None if edited is None or self._is_replaced(edited) else edited

    def _differs_only_by_edit(self, video_set: VideoSet) -> bool:
        if video_set is self.planned_set or self._get_source_hashes(video_set).isdisjoint(self.earlier_hashes):
            return False
        return self._has_planned_format(video_set) and not self._list_other_settings(video_set)

    def _is_replaced(self, video_set: VideoSet) -> bool:
        """Return whether the edited code has already attempted every video of a set, and its row is shown."""
        if self.planned_set is None or not self._is_planned_set_shown:
            return False
        attempted = {_get_prompt_and_seed(self._records[key]) for key in self.planned_set.keys if key in self._records}
        return attempted.issuperset(map(_get_prompt_and_seed, self._list_finished(video_set)))

    def refuse_other_settings(self) -> None:
        """Raise ConflictError if the shown row comes from before an edit, and from other settings than the planned."""
        if (
            self.planned_set is not None
            or not self._finished_sets
            or self.source_hash in self._get_source_hashes(self._finished_sets[-1])
        ):
            return
        if differences := self._list_other_settings(self._finished_sets[-1]):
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
        return list_setting_differences(self.grid, self.catalog, self.store, video_set)

    def adopt_keys(self, grid: Grid, video_set: VideoSet) -> Grid:
        """Return the grid with the keys of a set's videos for the cells that have no finished video yet."""
        finished = {record.key for own in self._finished_sets for record in self._list_finished(own)}
        keys = {_get_prompt_and_seed(record): record.key for record in reversed(self._list_finished(video_set))}
        cells = []
        for cell in grid.cells:
            is_pending = cell.method == self.method and cell.key not in finished
            key = keys.get((repr(cell.prompt.identity), cell.seed)) if is_pending else None
            cells.append(cell if key is None else replace(cell, key=key))
        related_keys = {**grid.related_keys, self.method: [*grid.related_keys.get(self.method, ()), *video_set.keys]}
        earlier_paths = {self.method: video_set.earlier_paths, **grid.earlier_paths}
        return replace(grid, cells=tuple(cells), related_keys=related_keys, earlier_paths=earlier_paths)


def _get_prompt_and_seed(record: Record) -> tuple[str, int]:
    return repr(record.prompt.identity), record.seed
