"""Everything that a report says in numbers, computed once: its files and its page read it and reckon nothing.

Example:
    >>> found = findings(gather([Store("results/run")]), ReportOptions(sort="mawe"))   # doctest: +SKIP
    >>> [row.title for row in found.data.rows]                                       # doctest: +SKIP
    ['SVD', 'SEINE']
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path, PurePath

import pandas as pd

from bench.analysis import fidelity
from bench.analysis.comparisons import compared
from bench.analysis.judging.judged import Judged, judged
from bench.analysis.over_time import broken_videos
from bench.analysis.over_time.broken_videos import VideoBreaks
from bench.analysis.over_time.derived import yardsticks
from bench.analysis.over_time.windows import VIDEO, column_name
from bench.analysis.published.protocol_table import ProtocolTable, protocol_table
from bench.analysis.report_data import ranked, report_data, with_metrics
from bench.analysis.sample import Sample, sample_videos
from bench.analysis.selection import arranged, with_columns
from bench.analysis.sources import Sources
from bench.analysis.types import ReportData
from bench.analysis.videos import videos_of
from bench.config.catalog import Catalog, find_plugins, was_named
from bench.config.messages import listed_words
from bench.errors import PluginError
from bench.store.run_info import RunInfo
from metrics.drift import DRIFTS


@dataclass(frozen=True, kw_only=True)
class ReportOptions:
    """Options of `report`: `bench.report` describes them, under the same names; names are separated by commas."""

    methods: str = ""
    metrics: str = ""
    drift: str = ""
    scale: str = ""
    sort: str = ""
    bundle: Path | None = None
    imports: Sequence[str] = ()
    export: str = ""
    xlsx: bool = False
    all_videos: bool = False
    plugins: Sequence[str] = ()


@dataclass(frozen=True)
class Findings:
    """What is behind a report.

    Attributes:
        sources: the records, and where their videos are.
        data: rows and columns of Table 1, with all notes; its headline begins with who is best, how sure that is, and
            where the worst one breaks.
        videos: the frame of that name.
        drift_tests: the frame `comparisons` of all drifts.
        breaks: those of every video.
        fidelity: how far each video is from the reference run, window by window; None without one.
        protocol: the published table with our rows, if the run's profile is of one.
        judged: what judges said; None if nobody was asked.
        shown: the videos that the page shows.
    """

    sources: Sources
    data: ReportData
    videos: pd.DataFrame
    drift_tests: pd.DataFrame
    breaks: tuple[VideoBreaks, ...]
    fidelity: pd.DataFrame | None
    protocol: ProtocolTable | None
    judged: Judged | None
    shown: Sample


def findings(sources: Sources, options: ReportOptions) -> Findings:
    """Returns everything that a report of some folders says."""
    info, records = sources.info, sources.records
    catalog, missing = _catalog(info, options.plugins)
    classes = {name: plugin.cls for name, plugin in catalog.metrics.items()}
    method_infos = {name: plugin.info for name, plugin in catalog.methods.items()}
    in_order = partial(arranged, rows=bool(options.methods and not options.sort), columns=bool(options.metrics))
    reading = options.drift or options.scale or VIDEO
    data = in_order(report_data(info, records, method_infos, options.sort, classes, reading))
    protocol = protocol_table(data, sources.imported)
    if options.metrics:
        info, protocol = with_columns(info, protocol, options.metrics)
        data = in_order(with_metrics(data, info, options.sort))
    drifts = [
        replace(metric, name=column_name(metric.name, drift))
        for metric in data.by_name.values()
        if metric in info.metrics
        for drift in DRIFTS
    ]
    breaks = broken_videos.all_breaks(data)
    followed = fidelity.followed(records, classes, info.reference) if info.reference else ()
    said, breaking = (*followed, *data.headline, *yardsticks(records)), broken_videos.sentences(data, breaks)
    data = replace(
        data,
        caveats=(*_beside_published(protocol), *data.caveats),
        headline=(*said[:2], *breaking[:1], *said[2:], *breaking[1:]),
        notes=(*data.notes, *sources.notes, *missing, *broken_videos.cuts_notes(records)),
    )
    return Findings(
        sources=sources,
        data=data,
        videos=videos_of(sources),
        drift_tests=compared(ranked(data.rows, drifts), drifts, data.scores, over_metrics=False),
        breaks=breaks,
        fidelity=fidelity.fidelity_table(records, classes) if info.reference else None,
        protocol=protocol,
        judged=judged(sources, data),
        shown=sample_videos(data, sources.seen, every=options.all_videos),
    )


def _beside_published(protocol: ProtocolTable | None) -> Iterator[str]:
    """Yields why our rows may not stand beside the published ones of a protocol, if it is so."""
    if protocol is not None and protocol.deviations:
        first, *others = protocol.deviations
        more = f", and {len(others)} more differences" if others else ""
        yield f"Not comparable with the published rows of {protocol.protocol.title}: {first}{more}."


def _catalog(info: RunInfo, named: Sequence[str]) -> tuple[Catalog, tuple[str, ...]]:
    """Returns the methods and metrics for a run's report, and a note if metrics of its plugin files are not among them.

    Of the files that run.json names, only those are imported that this user has named before: others may be anybody's.
    """
    given = {PurePath(file).name for file in named}
    others = [file for file in info.plugins if PurePath(file).name not in given]
    known = [file for file in others if was_named(file)]
    try:
        catalog = find_plugins([*named, *known])
    except PluginError as error:
        if named:
            raise
        return find_plugins(), (f"No curves for the metrics of a plugin file: {error}.",)
    absent = [metric.title for metric in info.metrics if metric.name not in catalog.metrics]
    unasked = [PurePath(file).name for file in others if file not in known]
    if not absent or not unasked:
        return catalog, ()
    return catalog, (
        f"No curves for {listed_words(absent)}: what run.json names is not imported unasked. "
        f"If you trust {listed_words(unasked, 'or')}, give it with --plugin.",
    )
