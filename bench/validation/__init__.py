"""Validate the metrics against ground truth and write a card for each.

The toy videos have exact motion and corruptions of known severity. The cards can therefore state which corruptions
each metric detects, from which severity, and which it misses.

Example:
    $ python -m bench validate --quick --out /tmp/cards
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

import pandas as pd

from bench.config.provenance import installed_version
from bench.errors import StoreError
from bench.validation.cuts import PAN_SPEEDS, measure_cuts, summarize_cuts
from bench.validation.figures import save_severity_figures
from bench.validation.flow_error import measure_flow_error, summarize_flow_errors
from bench.validation.invariances import measure_invariance, summarize_invariance
from bench.validation.measuring import Rows, collect_rows
from bench.validation.metrics_under_test import create_metrics, find_flow_estimators
from bench.validation.pages import RECORDED_PACKAGES, Tables, write_pages
from bench.validation.results import FULL, QUICK, Counts, ValidationResults, summary
from bench.validation.severity_sweep import sweep_severities
from bench.validation.verdicts import classify_responses

__all__ = ["FULL", "QUICK", "Counts", "ValidationResults", "run_validation", "summary"]


def run_validation(
    out: Path,
    counts: Counts | None = None,
    say: Callable[[str], None] | None = None,
    workers: int = 0,
    *,
    quick: bool = False,
) -> ValidationResults:
    """Validate the metrics and write the pages, the figures and `numbers.json`.

    Args:
        out: The output directory. It is created if necessary.
        counts: The sample sizes. The default is `FULL`.
        say: Called with a message before each stage.
        workers: The number of processes, or 0 for one per core.
        quick: Use `QUICK` as the default of `counts`.

    Raises:
        StoreError: If the directory cannot be created.
    """
    try:
        out.mkdir(parents=True, exist_ok=True)
    except OSError as cause:
        raise StoreError(f"{out}: cannot write pages there ({cause.strerror}); choose another --out") from cause
    counts = counts or (QUICK if quick else FULL)

    def measure(title: str, tasks: Sequence[Callable[[], Rows]]) -> pd.DataFrame:
        if say is not None:
            say(f"Measuring {title}")
        return collect_rows(title, tasks, workers)

    scenes = [
        partial(sweep_severities, create_metrics(network=scene < counts.network_scenes), scene)
        for scene in range(counts.scenes)
    ]
    clips = [
        partial(measure_flow_error, name, weights, clip)
        for name, weights in find_flow_estimators().items()
        for clip in range(counts.flow_clips)
    ]
    cuts = [partial(measure_cuts, "place", video) for video in range(counts.cut_videos)]
    cuts += [partial(measure_cuts, "any", video) for video in range(math.ceil(counts.cut_videos / 4))]
    for kind in ("pan", "whip"):
        cuts += [
            partial(measure_cuts, kind, video, speed) for speed in PAN_SPEEDS for video in range(counts.pan_videos)
        ]
    changes = [partial(measure_invariance, create_metrics(), video) for video in range(counts.invariance_videos)]

    sweep = measure("corruptions", scenes)
    tables = Tables(
        answers=classify_responses(sweep),
        flow=summarize_flow_errors(measure("optical flow", clips)),
        cuts=summarize_cuts(measure("cuts and pans", cuts)),
        changes=summarize_invariance(measure("harmless changes", changes)),
    )
    save_severity_figures(sweep, tables.answers, out)
    write_pages(tables, out, quick=counts.scenes < FULL.scenes)
    versions = {name: installed_version(name) or "missing" for name in RECORDED_PACKAGES}
    return ValidationResults(counts, (), tables.flow, tables.cuts, tables.answers, tables.changes, versions)
