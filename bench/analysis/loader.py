"""Load the results that `run`, `score`, `report`, `compare` and `load` show. All of them take the same four steps.

1. Read each folder. The store has upgraded its records.
2. Merge the folders, and select models and videos. The result is `LoadedResults.stored`.
3. Derive the time to failure, which depends on the selection. The result is `LoadedResults.whole`.
4. Cut videos of nearly equal lengths to their common duration. The result is `LoadedResults.common`.

Example:
    >>> loaded = load_results([open_records("results/table1")], Selection(methods="svd,seine"))  # doctest: +SKIP
    >>> loaded.tabulate(loaded.common.sources).summary  # doctest: +SKIP
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

from bench.analysis.exclusions import Exclusion, Output
from bench.analysis.records.common_duration import CommonDuration, keep_common_duration, keep_pair_durations
from bench.analysis.records.failure_column import add_time_to_failure
from bench.analysis.records.first_frames import keep_first_frames, keep_first_seconds
from bench.analysis.records.plugins import load_report_catalog
from bench.analysis.records.sources import Sources, gather
from bench.analysis.results import Results
from bench.config.catalog import Catalog
from bench.store.records import Record
from bench.store.store import Store
from generators.api import MethodInfo


@dataclass(frozen=True, kw_only=True)
class Selection:
    """What a command loads from its results folders. By default, this is what their report shows.

    Attributes:
        methods: The models to keep, in the format of `bench.analysis.records.selection.parse_selection`.
        keys: The videos to keep, including those that are only planned, or None for all.
        imports: Result files of other benchmarks, as `[MODEL=]PATH`, in addition to those saved in the folders.
        plugins: Plugin files, in addition to the trusted ones that the folders list.
        all_runs: Whether to include the hidden videos of earlier commands.
        wanted: Models that the caller will select. Like those in `methods`, they are included even if they are hidden.
        accepts_changes: See `Sources`.
    """

    methods: str = ""
    keys: Collection[str] | None = None
    imports: Sequence[str] = ()
    plugins: Sequence[str] = ()
    all_runs: bool = False
    wanted: str = ""
    accepts_changes: bool = False


EVERYTHING = Selection()


def load_results(stores: Sequence[Store], selection: Selection = EVERYTHING) -> LoadedResults:
    """Read and merge results folders or bundles. The remaining steps run when their results are first used.

    Raises:
        ConfigError: A model is not in any folder, or an imported file matches no model.
        StoreError: A run.json cannot be read.
    """
    sources = gather(
        stores,
        selection.methods,
        selection.imports,
        all_runs=selection.all_runs,
        wanted=selection.wanted,
        accepts_changes=selection.accepts_changes,
    )
    if selection.keys is not None:
        sources = sources.with_videos(selection.keys).with_named_variants()
    sources = replace(sources.with_changed_videos(), accepts_changes=selection.accepts_changes)
    return LoadedResults(sources, selection.plugins)


@dataclass(frozen=True)
class LoadedResults:
    """The videos of one table, at each step of loading.

    Attributes:
        stored: The selected videos with their stored scores, as a bundle keeps them.
        plugins: The plugin files that the user has named.
        list_pairs: If the table compares two versions video by video, the function that pairs their videos.
        uncut: The videos before `shorten`, in which the failures are found.
    """

    stored: Sources
    plugins: Sequence[str] = ()
    list_pairs: Callable[[Results], Sequence[Sequence[Record]]] | None = None
    uncut: Sequence[Record] = ()

    @cached_property
    def whole(self) -> Sources:
        """The videos at their own lengths, with the time to failure."""
        stored = self.stored
        uncut = {record.key: record for record in self.uncut}
        metrics, records = add_time_to_failure(
            stored.info.metrics, stored.records, load_whole=lambda record: uncut.get(record.key, record)
        )
        return replace(stored, info=replace(stored.info, metrics=metrics), records=records)

    @cached_property
    def common(self) -> CommonDuration:
        """The videos on the duration on which they are ranked and tested."""
        if self.list_pairs is None:
            return keep_common_duration(self.whole, self._load_metric_classes)
        return keep_pair_durations(self.whole, self.list_pairs(Results(self.whole)), self._load_metric_classes)

    def shorten(self, frames: int | None, seconds: float | None) -> LoadedResults:
        """Return the results as if each longer video ended after some frames or, without `frames`, seconds."""
        if frames is not None:
            shortened = keep_first_frames(self.stored, frames, self._load_metric_classes())
        elif seconds is not None:
            shortened = keep_first_seconds(self.stored, seconds, self._load_metric_classes())
        else:
            return self
        return replace(self, stored=shortened, uncut=self.uncut or self.stored.records)

    def tabulate(self, sources: Sources) -> Results:
        """Return the DataFrames of one of the steps, including scores over time. This imports the plugins."""
        uncut = {record.key: record for record in self.stored.records}
        classes = self._load_metric_classes()
        return Results(sources, classes, self._method_infos, exclusions=self.exclusions, uncut=uncut)

    @cached_property
    def exclusions(self) -> tuple[Exclusion, ...]:
        """The table's exclusions. They are decided once, on the common duration, and hold for all steps."""
        return self.find_exclusions(only_means=False)

    def find_exclusions(self, *, only_means: bool) -> tuple[Exclusion, ...]:
        """Return the table's exclusions, or only those that can change a mean."""
        info = self.stored.info
        is_described = info.method_infos.keys() >= set(info.methods)  # Otherwise, this has to import the plugins.
        results = Results(self.common.sources, method_infos={} if is_described else self._method_infos)
        return results.find_exclusions(Output.TABLE, only_means=only_means)

    @property
    def _method_infos(self) -> dict[str, MethodInfo]:
        return {name: plugin.info for name, plugin in self.catalog.methods.items()}

    @property
    def catalog(self) -> Catalog:
        """The methods and metrics that could be loaded."""
        return self._catalog_and_notes[0]

    @property
    def plugin_notes(self) -> tuple[str, ...]:
        """The notes on the plugins that were not loaded."""
        return self._catalog_and_notes[1]

    @cached_property
    def _catalog_and_notes(self) -> tuple[Catalog, tuple[str, ...]]:
        return load_report_catalog(self.stored.info, self.plugins)

    def _load_metric_classes(self) -> Mapping[str, type[Any]]:
        return {name: plugin.cls for name, plugin in self.catalog.metrics.items()}
