"""The frames of some folders: report, `load`, `compare` and the table of `score` all read them here.

Each is made by the file of its name when it is first asked for.

Example:
    >>> results = Results(gather([Store("results/run")]))               # doctest: +SKIP
    >>> results.summary.query("metric == 'mawe' and reading == 'video'")  # doctest: +SKIP
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cached_property
from types import MappingProxyType
from typing import Any

import pandas as pd

from bench.analysis.dataframes.seeds import use_name_as_prompt, with_paired_seeds
from bench.analysis.dataframes.summary import summarize_scores
from bench.analysis.dataframes.videos import build_videos_table
from bench.analysis.scores import build_scores_table
from bench.analysis.sources import Sources
from bench.analysis.temporal.breaks_table import build_breaks_table
from bench.store.records import Record
from generators.api import MethodInfo


class Results:
    """The records of a run, or of several, and their frames; a frame calls a video by its position in `records`.

    Args:
        sources: what the folders hold.
        classes: metric classes by name, to read scores over time out of the stored series; none for whole videos only.
        method_infos: what methods say of themselves where run.json does not know it.

    Attributes:
        records: with the seeds by which rows are paired (`bench.analysis.dataframes.seeds`); `videos` has the stored
            ones.
    """

    def __init__(
        self,
        sources: Sources,
        classes: Mapping[str, type[Any]] = MappingProxyType({}),
        method_infos: Mapping[str, MethodInfo] = MappingProxyType({}),
    ) -> None:
        self.sources, self.info, self.classes = sources, sources.info, classes
        self.method_infos = {**method_infos, **self.info.method_infos}
        # Who names a reference says that videos of one name belong together.
        named = [*map(use_name_as_prompt, sources.records)] if self.info.reference else sources.records
        self.records, self._of_seeds = with_paired_seeds(named)

    @cached_property
    def videos(self) -> pd.DataFrame:
        """A row per video."""
        return build_videos_table(self.sources)

    @property
    def scores(self) -> pd.DataFrame:
        """A row per video, metric, reading and window."""
        return self._scored[0]

    @cached_property
    def _scored(self) -> tuple[pd.DataFrame, tuple[str, ...]]:
        return build_scores_table(self.records, self.info.metrics, self.classes, self.shared_frames)

    @cached_property
    def summary(self) -> pd.DataFrame:
        """A row per method, metric, reading and window."""
        return summarize_scores(self.scores, self.info.metrics)

    @cached_property
    def breaks(self) -> pd.DataFrame:
        """A row per break of a video."""
        return build_breaks_table(self.records, self.shared_frames)

    @property
    def notes(self) -> tuple[str, ...]:
        """Sentences about seeds that were paired, and series that could not be read."""
        return (*self._of_seeds, *self._scored[1])

    @property
    def seeds(self) -> tuple[int, ...]:
        """The seeds by which rows are paired, those of videos included that are not made yet."""
        unmade = {*self.info.seeds} - {record.seed for record in self.sources.records}
        return tuple(sorted(unmade | {record.seed for record in self.records}))

    def finished(self, method: str) -> list[Record]:
        """Returns the records of the videos that a row has."""
        return [record for record in self.records if record.method == method and record.status == "ok"]

    def count_pending(self, method: str) -> int:
        """Returns how many videos of a row nobody has tried to make yet."""
        planned = sum(cell.partition("/")[0] == method for cell in self.info.cells)
        return max(0, planned - sum(record.method == method for record in self.records))

    def shared_frames(self, record: Record) -> int:
        """Returns how many frames of a video are the shared first chunk, which ends at the first seam; 0 for none."""
        info = self.method_infos.get(record.method)
        return record.seams[0] if info is not None and info.continues_start and record.start and record.seams else 0
