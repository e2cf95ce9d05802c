"""Predict how long the pending tasks of a command take.

A stored timing is used only for the same model, metric, version and settings. RAFT on a CPU is predicted from the
videos' headers instead, because it can take hours, and users must learn that before the first video has finished.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

from bench._system.console import join_words
from bench._system.resources import count_usable_cores
from bench.config.catalog import Catalog
from bench.config.settings import construct
from bench.planning.grid import Grid
from bench.planning.readiness import find_optional_part, missing_weights
from bench.planning.task import Task, TaskPlanner, find_pending_work
from bench.store.cell import ExternalVideo
from bench.store.records import Record
from bench.store.store import Store
from metrics.decoding import FrameFormat
from metrics.decoding.headers import read_header
from metrics.errors import VideoError
from metrics.features.flow_statistics import FlowSettings
from metrics.features.sampled_flow import SampledFlowSettings
from metrics.flow.estimators import RAFT_UPDATES, VBENCH_UPDATES
from metrics.motion.motion_drift import MotionDrift
from metrics.runtime.availability import is_torch_installed
from metrics.vbench.dynamic_degree import SAMPLED_FPS, DynamicDegree, VBenchFlow, sampling_step

ENCODING_SECONDS, UPDATE_SECONDS = 4.5, 0.45
"""CPU seconds of RAFT per frame pair at 720 x 720: for the encoders, and for each refinement iteration.

They were measured on an AMD EPYC (Zen 3). The time is roughly proportional to the number of pixels.
"""

LONG_JOB_SECONDS = 20 * 60
"""The predicted time from which `score` warns before it starts."""

HEADERS_PER_MODEL = 4
"""The number of videos of each model whose headers stand for the others."""

FASTER_OPTIONS = {
    "mawe": "replace mawe with mawe_fast in --metrics (under 30 CPU s per video, but not the paper's MAWE)",
    "seams": "leave out seams",
    "stillness": "add `--set metrics.stillness.flow=`, which does not change its score",
}
"""Faster options for each metric that uses the full optical flow."""

RaftMetric = FlowSettings | VBenchFlow


class VideoShape(NamedTuple):
    """The amount of data that the metrics receive from a video."""

    num_frames: float
    fps: float
    pixels: int


@dataclass
class TimeEstimate:
    """The predicted time of some tasks.

    Attributes:
        seconds: By model, the time that one worker needs for the work that can be predicted.
        unmeasured_models: The models that have no finished video to predict from.
        unmeasured_metrics: The metrics that have no timing for one of the other models.
    """

    seconds: dict[str, float] = field(default_factory=lambda: defaultdict(float))
    unmeasured_models: set[str] = field(default_factory=set)
    unmeasured_metrics: set[str] = field(default_factory=set)


def estimate_time(grid: Grid, catalog: Catalog, store: Store, tasks: Sequence[Task], workers: int) -> TimeEstimate:
    """Predict the time of these tasks. Metrics that will be skipped for missing weights do not count."""
    planner = TaskPlanner(catalog, grid.metrics)
    raft_metrics = _find_cpu_raft_metrics(grid, catalog)
    threads = max(1, min(grid.profile.run.threads, count_usable_cores() // workers))
    skipped = {name for name in grid.metrics if _will_be_skipped(name, grid)}
    finished = defaultdict(list)
    for record in store.records_without_series():
        if record.status == "ok":
            finished[record.method].append(record)

    estimate = TimeEstimate()
    for (method, kind, names), similar in _group_tasks(grid, tasks).items():
        records = finished[method]
        shapes = _sample_shapes(similar) if records or raft_metrics else []
        modeled = {name: raft_metrics[name] for name in names if name in raft_metrics} if shapes else {}
        timed = [name for name in names if name not in modeled and name not in skipped]
        seconds, unmeasured = _time_metrics(timed, records, planner, shapes)
        seconds += _estimate_raft_seconds(modeled.values(), shapes) / threads
        if kind == "video" and records:
            seconds += fmean(record.cost.get("generation_seconds") or 0.0 for record in records)
        estimate.seconds[method] += seconds * len(similar)
        if records:
            estimate.unmeasured_metrics |= unmeasured
        elif timed or not modeled:
            estimate.unmeasured_models.add(method)
    return estimate


def warn_of_slow_flow(grid: Grid, catalog: Catalog, store: Store) -> str:
    """Return a warning with faster options if RAFT will keep the CPU busy for a long time, and otherwise ""."""
    raft_metrics = _find_cpu_raft_metrics(grid, catalog)
    if not raft_metrics or grid.profile.run.executor == "ray":  # A cluster's hardware is unknown here.
        return ""
    cpu_seconds = 0.0
    pending: dict[str, RaftMetric] = {}
    for (_, _, names), similar in _group_tasks(grid, find_pending_work(grid, catalog, store).tasks).items():
        metrics = {name: raft_metrics[name] for name in names if name in raft_metrics}
        cpu_seconds += len(similar) * _estimate_raft_seconds(metrics.values(), _sample_shapes(similar))
        pending |= metrics
    seconds = cpu_seconds / min(grid.profile.run.threads * max(1, grid.profile.run.workers), count_usable_cores())
    if seconds < LONG_JOB_SECONDS:
        return ""
    duration = f"{seconds / 60:.0f} minutes" if seconds < 7200 else f"{seconds / 3600:.0f} hours"
    options = [option for name, option in FASTER_OPTIONS.items() if name in pending]
    alternative = f" Without a GPU, {'; '.join(options)}." if options else ""
    return (
        f"optical flow for {join_words(list(pending))} will take about {duration} on this CPU, unless it is cached. "
        f"With a GPU, pass --device cuda.{alternative}"
    )


def _will_be_skipped(name: str, grid: Grid) -> bool:
    """Return whether a metric lacks weights that it cannot do without."""
    part = find_optional_part(name)
    optional = [part.setting] if part is not None else []
    missing = dict(missing_weights(name, grid.metrics[name], grid.profile.run.weights_dir))
    return any(setting.removeprefix(f"{name}.") not in optional for setting in missing)


def _group_tasks(grid: Grid, tasks: Sequence[Task]) -> dict[tuple[str, str, tuple[str, ...]], list[Task]]:
    """Group tasks by their model, their kind and the metrics that they compute."""
    groups = defaultdict(list)
    for task in tasks:
        names = tuple(grid.metrics if task.kind == "video" else task.stale)
        groups[task.cell.method, str(task.kind), names].append(task)
    return groups


def _time_metrics(
    names: Sequence[str], records: Sequence[Record], planner: TaskPlanner, shapes: Sequence[VideoShape]
) -> tuple[float, set[str]]:
    """Return the mean stored time of these metrics on one video, and the metrics that have no stored time."""
    num_frames = fmean(shape.num_frames for shape in shapes) if shapes else None
    timings = defaultdict(list)
    totals = []
    for record in records:
        scale = 1.0 if num_frames is None else num_frames / record.num_frames
        computed = {name: score for name, score in record.scores.items() if score.status == "ok"}
        current = [name for name in names if name in computed and planner.is_current(name, computed[name])]
        for name in current:
            if (seconds := record.cost.get(f"{name}_seconds")) is not None:
                timings[name].append(scale * seconds)
        if len(current) == len(computed) == len(names):
            totals.append(scale * (record.cost.get("metric_seconds") or 0.0))
    if totals and not timings:  # Generated videos store only the total time of their metrics.
        return fmean(totals), set()
    return sum(map(fmean, timings.values())), set(names) - timings.keys()


def _sample_shapes(tasks: Sequence[Task]) -> list[VideoShape]:
    """Return the shapes of a few evenly spaced external videos."""
    videos = [task.cell.external for task in tasks if task.cell.external is not None]
    count = min(len(videos), HEADERS_PER_MODEL)
    shapes = (_read_shape(videos[index * len(videos) // count]) for index in range(count))
    return [shape for shape in shapes if shape is not None]


def _read_shape(video: ExternalVideo) -> VideoShape | None:
    try:
        header = read_header(video.path)
    except (VideoError, OSError):  # Scoring reports this error for the video.
        return None
    wanted = video.wanted or FrameFormat()
    source_fps = video.fps or header.fps or SAMPLED_FPS
    fps = min(wanted.rate or source_fps, source_fps)
    num_frames = min(header.num_frames * fps / source_fps, video.num_frames or header.num_frames)
    return VideoShape(num_frames, fps, wanted.width * wanted.height or header.width * header.height)


def _find_cpu_raft_metrics(grid: Grid, catalog: Catalog) -> dict[str, RaftMetric]:
    """Return the metrics that will run the full-size RAFT on a CPU, by name."""
    weights_dir = grid.profile.run.weights_dir
    metrics: dict[str, RaftMetric] = {}
    for name, settings in grid.metrics.items():
        cls = catalog.metrics[name].cls
        if not issubclass(cls, RaftMetric) or (settings["flow"], settings["device"]) != ("raft_large", "cpu"):
            continue
        if settings["flow_weights"]:
            has_weights = Path(settings["flow_weights"]).is_file()
        else:
            has_weights = f"{name}.flow_weights" not in dict(missing_weights(name, settings, weights_dir))
        if has_weights and is_torch_installed():
            metrics[name] = construct(cls, settings, name)
    return metrics


def _estimate_raft_seconds(metrics: Collection[RaftMetric], shapes: Sequence[VideoShape]) -> float:
    """Return the mean CPU time of RAFT on one video. Metrics with equal flow settings share one pass."""
    passes = {metric.flow_feature() if isinstance(metric, FlowSettings) else id(metric): metric for metric in metrics}
    seconds = [sum(_estimate_pass_seconds(metric, shape) for metric in passes.values()) for shape in shapes]
    return fmean(seconds) if seconds else 0.0


def _estimate_pass_seconds(metric: RaftMetric, shape: VideoShape) -> float:
    pairs, pixels, updates = shape.num_frames - 1, shape.pixels, VBENCH_UPDATES
    if isinstance(metric, SampledFlowSettings):  # Both frames of each pair are encoded, not only the new one.
        pairs, pixels, updates = min(pairs, metric.pairs), metric.flow_size**2, metric.flow_updates + 3
    elif isinstance(metric, FlowSettings):
        pixels, updates = metric.size**2 or pixels, RAFT_UPDATES
    elif isinstance(metric, MotionDrift):
        pairs = 2 * min(pairs, metric.seconds * shape.fps) / sampling_step(shape.fps)
    elif isinstance(metric, DynamicDegree):
        pairs /= sampling_step(shape.fps)
    return pairs * pixels / 720**2 * (ENCODING_SECONDS + updates * UPDATE_SECONDS)
