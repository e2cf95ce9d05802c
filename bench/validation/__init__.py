"""Validates the metrics against ground truth, and writes a page about each.

In the miniature world motion is known exactly, and faults have a known strength. So the pages can say which faults each
metric detects, from which strength on, and which it misses.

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
from bench.validation.cuts import PAN_SPEEDS, cut_rows, cut_table
from bench.validation.figures import draw_dose_figures
from bench.validation.flow_error import flow_rows, flow_table
from bench.validation.invariances import change_rows, change_table
from bench.validation.measuring import Rows, measured
from bench.validation.metrics_under_test import estimators, instruments
from bench.validation.pages import MEASURED_WITH, Tables, write_pages
from bench.validation.results import FULL, QUICK, Counts, ValidationResults, summary
from bench.validation.severity_sweep import dose_rows
from bench.validation.verdicts import answers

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
        return measured(title, tasks, workers)

    scenes = [
        partial(dose_rows, instruments(network=scene < counts.network_scenes), scene) for scene in range(counts.scenes)
    ]
    clips = [
        partial(flow_rows, name, weights, clip)
        for name, weights in estimators().items()
        for clip in range(counts.flow_clips)
    ]
    cuts = [partial(cut_rows, "place", video) for video in range(counts.cut_videos)]
    cuts += [partial(cut_rows, "any", video) for video in range(math.ceil(counts.cut_videos / 4))]
    for kind in ("pan", "whip"):
        cuts += [partial(cut_rows, kind, video, speed) for speed in PAN_SPEEDS for video in range(counts.pan_videos)]
    changes = [partial(change_rows, instruments(), video) for video in range(counts.invariance_videos)]

    doses = measure("faults", scenes)
    tables = Tables(
        answers=answers(doses),
        flow=flow_table(measure("optical flow", clips)),
        cuts=cut_table(measure("cuts and pans", cuts)),
        changes=change_table(measure("harmless changes", changes)),
    )
    draw_dose_figures(doses, tables.answers, out)
    write_pages(tables, out, quick=counts.scenes < FULL.scenes)
    versions = {name: installed_version(name) or "missing" for name in MEASURED_WITH}
    return ValidationResults(counts, (), tables.flow, tables.cuts, tables.answers, tables.changes, versions)
