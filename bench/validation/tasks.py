"""List the independent tasks of each part of a validation, for `collect_rows`."""

import math
from collections.abc import Callable, Collection
from functools import partial

from bench.validation.cuts import PAN_SPEEDS, measure_cuts
from bench.validation.flow_error import measure_flow_error
from bench.validation.invariances import measure_invariance
from bench.validation.measuring import Rows
from bench.validation.metrics_under_test import create_metrics, find_flow_estimators
from bench.validation.severity_sweep import sweep_severities
from bench.validation.validation_results import Counts

Tasks = list[Callable[[], Rows]]


def list_corruption_tasks(counts: Counts, names: Collection[str] | None = None) -> Tasks:
    """Return a task per scene, for the named metrics or for all."""
    return [
        partial(sweep_severities, create_metrics(network=scene < counts.network_scenes, names=names), scene)
        for scene in range(counts.scenes)
    ]


def list_invariance_tasks(counts: Counts, names: Collection[str] | None = None) -> Tasks:
    """Return a task per video that receives the harmless changes, for the named metrics or for all."""
    videos = range(counts.invariance_videos)
    return [partial(measure_invariance, create_metrics(names=names), video) for video in videos]


def list_flow_tasks(counts: Counts) -> Tasks:
    """Return a task per optical flow estimator and clip."""
    return [
        partial(measure_flow_error, name, weights, clip)
        for name, weights in find_flow_estimators().items()
        for clip in range(counts.flow_clips)
    ]


def list_cut_tasks(counts: Counts) -> Tasks:
    """Return a task per video with cuts or with a pan, for `scuts`."""
    tasks: Tasks = [partial(measure_cuts, "place", video) for video in range(counts.cut_videos)]
    tasks += [partial(measure_cuts, "any", video) for video in range(math.ceil(counts.cut_videos / 4))]
    for kind in ("pan", "whip"):
        for speed in PAN_SPEEDS:
            tasks += [partial(measure_cuts, kind, video, speed) for video in range(counts.pan_videos)]
    return tasks
