"""The options of a report, and the column and the frames that they select."""

import math
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np

from bench._system.console import escape_text
from bench.analysis.loader import LoadedResults, Selection
from bench.analysis.ranking.table_columns import table_columns
from bench.analysis.results import Results
from bench.analysis.temporal.windows import column_metric
from bench.analysis.titles import display_title, list_column_titles
from bench.errors import ConfigError
from metrics.api import MetricInfo
from metrics.names import find_name

SHARED_PROMPTS = "shared"
"""The value of `--prompts` that selects the prompts that all models have."""

MAX_FILMSTRIP_PROMPTS = 4


@dataclass(frozen=True, kw_only=True)
class ReportOptions:
    """The options of `bench.report`, which documents them. Lists of names are comma-separated strings.

    Of several lengths, `frames` or `seconds` has the longest, and `shorter_lengths` has the others. See `with_lengths`.
    `with_filmstrip` checks `filmstrip` and `filmstrip_at`, whose seconds are distinct and ascending.
    """

    methods: str = ""
    metrics: str = ""
    columns: Path | None = None
    prompts: str | Sequence[str] = ""
    by: str = ""
    tables_only: bool = False
    drift: str = ""
    scale: str = ""
    sort: str = ""
    bundle: Path | None = None
    imports: Sequence[str] = ()
    export: str = ""
    xlsx: bool = False
    all_videos: bool = False
    plugins: Sequence[str] = ()
    title: str = ""
    baseline: str = ""
    pairs: tuple[tuple[str, str], ...] = ()
    label: str = ""
    highlight: str = ""
    filmstrip: tuple[str, ...] = ()
    filmstrip_at: tuple[float, ...] = ()
    frames: int | None = None
    seconds: float | None = None
    review_prompts: int = 0
    questions: tuple[str, ...] = ()
    all_runs: bool = False
    compact: bool = False
    accept_changes: bool = False
    shorter_lengths: Sequence[float] | None = None

    @property
    def selection(self) -> Selection:
        """The models, imports and plugins that the report loads."""
        return Selection(
            methods=self.methods,
            imports=self.imports,
            plugins=self.plugins,
            all_runs=self.all_runs,
            accepts_changes=self.accept_changes,
        )

    @property
    def drift_metric(self) -> str | None:
        """The metric of `--drift METRIC:DEFINITION` as typed, or None if no drift is added beside the scores."""
        metric, colon, _ = self.drift.rpartition(":")
        return metric.strip() if colon else None

    @property
    def drift_definition(self) -> str:
        """The definition in either form of `--drift`."""
        return self.drift.rpartition(":")[2].strip()

    def with_lengths(self, frames: Sequence[int], seconds: Sequence[float]) -> ReportOptions:
        """Return these options with any number of lengths, in any order."""
        shorter = sorted({*(frames or seconds)})[:-1]
        return replace(
            self, frames=max(frames, default=None), seconds=max(seconds, default=None), shorter_lengths=shorter or None
        )

    def with_filmstrip(self, prompts: Sequence[str], seconds: Sequence[float]) -> ReportOptions:
        """Return these options with the prompts of the filmstrip, and its times in any order.

        Raises:
            ConfigError: There are too many prompts, or a time is invalid.
        """
        distinct = tuple(dict.fromkeys(filter(None, prompts)))
        if len(distinct) > MAX_FILMSTRIP_PROMPTS:
            raise ConfigError(
                f"--filmstrip: got {len(distinct)} prompts, but the figure shows at most {MAX_FILMSTRIP_PROMPTS}. "
                "Show the others in a second report, with its own --out"
            )
        for time in seconds:
            if not isinstance(time, int | float) or not 0 <= time < math.inf:
                raise ConfigError(f"--filmstrip-at {time}: expected seconds from the video's start, such as 0,10,30,60")
        return replace(self, filmstrip=distinct, filmstrip_at=tuple(sorted(set(map(float, seconds)))))


def list_numbers[Number: (int, float)](numbers: Number | Iterable[Number] | None, kind: type[Number]) -> list[Number]:
    """Return the lengths or times that `bench.report` was given: none, a number, several, or a text such as "30,60"."""
    if isinstance(numbers, str):
        try:
            return [kind(number) for number in numbers.split(",")]
        except ValueError:
            raise ConfigError(f"{numbers!r} is invalid. Pass a list of numbers, such as [30, 60]") from None
    return [] if numbers is None else np.ravel(np.array(numbers)).tolist()


def parse_label(text: str) -> str:
    """Return the value of `--label`. Raise ConfigError if LaTeX could read it as a command."""
    if not re.fullmatch(r"[\w.:+-]*", text, re.ASCII):
        raise ConfigError(
            f"--label {escape_text(text)}: use only ASCII letters, digits and -_.:+, as in --label memory"
        )
    return text


def find_sort_name(sort: str, results: Results, reading: str) -> str:
    """Return the name of the metric whose name or title is `sort`. Any other text is returned unchanged."""
    if not sort:
        return ""
    titles = list_column_titles(results.info)
    for column in table_columns(results, reading):  # The title of a drift or of a scaled score has a suffix.
        titles += [(column_metric(column.name), title) for title in (column.title, display_title(column))]
    return find_name(sort, titles, error=ConfigError)


def find_sort_column(columns: Sequence[MetricInfo], sort: str) -> MetricInfo:
    """Return the column that `--sort` names."""
    by_metric = {column_metric(column.name): column for column in columns}
    if column_metric(sort) not in by_metric:
        raise ConfigError(f"--sort {sort}: not a column of the table. Available: {', '.join(by_metric) or 'none'}")
    return by_metric[column_metric(sort)]


def select_frames(loaded: LoadedResults, options: ReportOptions) -> LoadedResults:
    """Apply `--frames` or `--seconds`. All files of a report are then written from the returned results."""
    if options.frames is not None and options.seconds is not None:
        raise ConfigError("--frames and --seconds both set the length of the videos. Use only one of them.")
    if options.bundle is not None and (options.frames, options.seconds) != (None, None):
        option = "--seconds" if options.frames is None else "--frames"
        raise ConfigError(
            f"{option} cannot be combined with --bundle, which stores the scores of whole videos. "
            f"Write the bundle without {option}; `report BUNDLE {option} N` then gives this report."
        )
    return loaded.shorten(options.frames, options.seconds)
