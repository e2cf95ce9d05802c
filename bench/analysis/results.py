"""The DataFrames of one or more results folders, as used by `report`, `load`, `compare` and `score`.

Each DataFrame is built on first access. See `bench.analysis.dataframes` for their columns.
"""

from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import replace
from functools import cached_property
from types import MappingProxyType
from typing import Any

import numpy as np
import pandas as pd

from bench._system.grouping import group_by
from bench.analysis.broken import fail_if_broken, flag_truncated
from bench.analysis.dataframes.break_rows import build_breaks_table
from bench.analysis.dataframes.score_rows import build_scores_table
from bench.analysis.dataframes.summary import build_summary_table
from bench.analysis.dataframes.videos import build_videos_table
from bench.analysis.exclusion_rules.contest import Contest
from bench.analysis.exclusion_rules.rules import find_exclusions
from bench.analysis.exclusions import Exclusion, Output
from bench.analysis.records.seed_pairing import use_name_as_prompt, with_paired_seeds
from bench.analysis.records.sources import Sources
from bench.analysis.stats.intervals import Array
from bench.analysis.temporal.switch_scores import RESPONSE
from bench.analysis.temporal.windows import WINDOW_READINGS
from bench.store.cell_names import get_method
from bench.store.records import Record
from generators.api import MethodInfo
from metrics.alignment.languages import UNREADABLE_REASON, is_mostly_non_latin, reads_only_english
from metrics.api import Score


class Results:
    """The records of one or more runs and their DataFrames, which identify a video by its index in `records`.

    Args:
        sources: The videos, from one of the steps of `bench.analysis.loader`.
        classes: Metric classes by name, needed to compute scores over time. Empty for whole-video scores only.
        method_infos: The installed methods. They supply the descriptions and notes that run.json lacks.
        output: The kind of comparison, whose rules give `exclusions`.
        exclusions: The exclusions, if they are already known.
        uncut: The records before the cut to their common duration, by key. Failures are found in these.

    Attributes:
        records: The records, with seeds renumbered for pairing (see `bench.analysis.records.seed_pairing`), and with
            broken videos failed at 0 s (see `bench.analysis.broken`). The `videos` DataFrame has the stored seeds.
            Scores of prompts that their metric cannot read are undefined.
    """

    def __init__(
        self,
        sources: Sources,
        classes: Mapping[str, type[Any]] = MappingProxyType({}),
        method_infos: Mapping[str, MethodInfo] = MappingProxyType({}),
        *,
        output: Output = Output.TABLE,
        exclusions: tuple[Exclusion, ...] | None = None,
        uncut: Mapping[str, Record] = MappingProxyType({}),
    ) -> None:
        self._output = output
        self._known_exclusions = exclusions
        self._uncut = uncut
        self.sources = sources
        self.info = sources.info
        self.classes = dict(classes)
        self.method_infos = _complete_method_infos(self.info.method_infos, method_infos)
        records = [_withdraw_unreadable_scores(fail_if_broken(record)) for record in sources.records]
        # With a reference model, videos that have no prompt are paired by name.
        if self.info.reference:
            records = [use_name_as_prompt(record) for record in records]
        self.records, self._seed_notes = with_paired_seeds(flag_truncated(records))
        self._scores_and_notes: dict[frozenset[str], tuple[pd.DataFrame, tuple[str, ...]]] = {}
        self._summaries: dict[frozenset[str], pd.DataFrame] = {}

    @cached_property
    def exclusions(self) -> tuple[Exclusion, ...]:
        """The models that are not compared, are not ranked or cannot win, with the reasons."""
        return self.find_exclusions(self._output) if self._known_exclusions is None else self._known_exclusions

    def find_exclusions(
        self, output: Output, *, only_means: bool = False, without: Collection[str] = ()
    ) -> tuple[Exclusion, ...]:
        """Apply the rules of one kind of output to all methods but those in `without`.

        The gate looks only at the videos that both versions have.
        """
        records = tuple(record for record in self.records if record.method not in without)
        if output is Output.GATE:
            counts = Counter((record.prompt_key, record.seed) for record in records)
            records = tuple(record for record in records if counts[record.prompt_key, record.seed] > 1)
        pending = {method: self.count_pending(method) for method in self.info.methods if method not in without}
        return find_exclusions(
            Contest(records, self.sources, self.method_infos, pending), output, only_means=only_means
        )

    @cached_property
    def videos(self) -> pd.DataFrame:
        """One row per video."""
        return build_videos_table(self.sources)

    @property
    def scores(self) -> pd.DataFrame:
        """One row per video, metric, reading and window."""
        return self.scores_with(WINDOW_READINGS)

    @property
    def summary(self) -> pd.DataFrame:
        """One row per method, metric, reading and window."""
        return self.summary_with(WINDOW_READINGS)

    def scores_with(self, readings: Collection[str]) -> pd.DataFrame:
        """Return a part of `scores` that includes some readings. Whole videos take a hundredth of the time of all."""
        needed = WINDOW_READINGS.intersection(readings)
        if needed and WINDOW_READINGS in self._scores_and_notes:
            needed = WINDOW_READINGS
        return self._build_scores(needed)[0]

    def summary_with(self, readings: Collection[str]) -> pd.DataFrame:
        """Return a part of `summary` that includes some readings. See `scores_with`."""
        needed = WINDOW_READINGS.intersection(readings)
        if needed not in self._summaries:
            scores = self.scores_with(needed)
            if needed != WINDOW_READINGS:  # The intervals of the other windows would take most of the time.
                scores = scores[~scores["reading"].isin(WINDOW_READINGS - needed)]
            self._summaries[needed] = build_summary_table(scores, self.records, self.info.metrics, self.exclusions)
        return self._summaries[needed]

    def _build_scores(self, readings: frozenset[str]) -> tuple[pd.DataFrame, tuple[str, ...]]:
        if readings not in self._scores_and_notes:
            self._scores_and_notes[readings] = build_scores_table(
                self.records, self.info.metrics, self.classes, self.shared_frames, readings, self.exclusions
            )
        return self._scores_and_notes[readings]

    @cached_property
    def breaks(self) -> pd.DataFrame:
        """One row per break of a video."""
        return build_breaks_table(self.records, self.shared_frames, self.info.metrics, self._uncut)

    @property
    def notes(self) -> tuple[str, ...]:
        """Notes on paired seeds and on series of incompatible versions."""
        return (*self._seed_notes, *self._build_scores(frozenset())[1])

    @property
    def series_errors(self) -> tuple[str, ...]:
        """Notes on the metrics that failed on their own series. Only computing all of `scores` reveals these."""
        return tuple(note for note in self._build_scores(WINDOW_READINGS)[1] if note not in self.notes)

    @property
    def seeds(self) -> tuple[int, ...]:
        """The seeds by which videos are paired, including those of videos that are not generated yet."""
        pending = {*self.info.seeds} - {record.seed for record in self.sources.records}
        return tuple(sorted(pending | {record.seed for record in self.records}))

    @cached_property
    def durations(self) -> Array:
        """The duration of each record's video in seconds, or NaN if it is unfinished or has no frame rate."""
        return np.array([(record.num_frames or np.nan) / (record.fps or np.nan) for record in self.records])

    @cached_property
    def indices_by_method(self) -> dict[str, list[int]]:
        """The indices of each model's records."""
        return group_by(range(len(self.records)), lambda index: self.records[index].method)

    def finished(self, method: str) -> list[Record]:
        """Return the records of a model's finished videos."""
        records = (self.records[index] for index in self.indices_by_method.get(method, ()))
        return [record for record in records if record.status == "ok"]

    def count_pending(self, method: str) -> int:
        """Return the number of a model's planned videos that have not been attempted yet."""
        planned = sum(get_method(cell) == method for cell in self.info.cells)
        return max(0, planned - sum(record.method == method for record in self.records))

    def shared_frames(self, record: Record) -> int:
        """Return the length of a video's shared first chunk, which ends at the first seam, or 0 if it has none."""
        info = self.method_infos.get(record.method)
        if info is None or not info.continues_start or not record.start or not record.seams:
            return 0
        return record.seams[0]


def _withdraw_unreadable_scores(record: Record) -> Record:
    """Make the measured scores of a record undefined if their text encoder cannot read its prompt."""
    if not is_mostly_non_latin(record.prompt.scored_text):
        return record
    scores = dict(record.scores)
    for name, score in record.scores.items():
        is_measured = score.value is not None and "imported" not in score.settings
        if is_measured and reads_only_english("clip" if name == RESPONSE.name else name, score.settings):
            scores[name] = score.with_score(Score(None, {}, {series: [] for series in score.series}, UNREADABLE_REASON))
    return replace(record, scores=scores)


def _complete_method_infos(
    stored: Mapping[str, MethodInfo], installed: Mapping[str, MethodInfo]
) -> dict[str, MethodInfo]:
    """Return the stored descriptions and the missing ones. An otherwise unchanged method may have gained a note."""
    infos = {**installed, **stored}
    for name, info in installed.items():
        if infos[name] == replace(info, note=""):
            infos[name] = info
    return infos
