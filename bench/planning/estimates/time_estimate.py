"""Predict how long the pending tasks of a command take.

Scoring external videos is predicted from their headers (see `bench.planning.estimates.network_cost`), because it can
take hours, and users must learn that before the first video has finished. Stored timings are used for generation, for
plugins and for GPUs. They count only for the same model, metric, version, settings, resolution and type of device.
See also `bench.planning.estimates.comparable_videos`.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

from bench._system.console import join_words
from bench.config.catalog import Catalog
from bench.config.profile_sections import Settings
from bench.config.settings import construct, list_weight_locations, with_local_weights
from bench.errors import ConfigError
from bench.planning.estimates.comparable_videos import find_comparable_videos
from bench.planning.estimates.network_cost import NetworkCost, list_network_costs, measure_cpu_speed
from bench.planning.estimates.video_shapes import VideoShape, sample_shapes
from bench.planning.grid import Grid
from bench.planning.task import Task, TaskPlanner
from bench.planning.unusable_metrics import lacks_network
from bench.store.records import Record
from bench.store.store import Store
from generators.weights import MissingWeightsError
from metrics.api import Metric
from metrics.errors import MetricError
from metrics.features.base import Feature, FeatureReader, VideoInputs

DECODING_SECONDS, PIXEL_METRIC_SECONDS = 8e-9, 4e-9
"""CPU seconds per pixel: to decode H.264, and for a typical metric's work outside its networks (AMD EPYC)."""

TORCH_LOADING_SECONDS = 10
"""The typical time in which a worker imports torch and loads its networks."""

ASSUMED_GPU_TFLOPS = 10
"""The speed that is assumed for a GPU until the results folder has timings."""

SHORT_JOB_SECONDS, LONG_JOB_SECONDS = 60, 20 * 60
"""The predicted times from which `score` announces a job without a pretrained network, and warns of any job."""

SAMPLED_HEADERS, MIN_HEADERS_PER_MODEL = 16, 2
"""The number of videos whose headers stand for the others: in all, and at least for each model."""

TIMINGS_PER_MODEL = 100
"""The approximate number of records of each model whose timings are averaged."""

FASTER_OPTIONS = {
    "mawe": "replace mawe with mawe_fast in --metrics (an estimate, not the paper's MAWE)",
    "seams": "leave out seams",
    "stillness": "add `--set metrics.stillness.flow=`, which does not change its score",
}
"""Faster options for each metric that uses the full optical flow."""

SLOW_METRIC_SHARE = 0.2
"""The fraction of the total time from which a message names a metric."""


@dataclass
class TimeEstimate:
    """The predicted time of some tasks, for one worker with one thread.

    Attributes:
        seconds: By model, the time of the work that can be predicted.
        network_seconds: By metric, the time of its networks on the CPU. A shared pass counts for each of its metrics.
        torch_seconds: The part of the time that torch spends on the CPU. More threads shorten only this part.
        gpu_seconds: The part of the time that rests on `ASSUMED_GPU_TFLOPS`. Only more GPUs shorten this part.
        gpu_bytes: By metric with a network on a GPU, the memory that it needs there in addition to its weights.
        work_pixels: The sum of `VideoShape.work_pixels` over the external videos that have a metric to compute.
        frame_pixels: The pixels of the largest frame among the sampled videos.
        has_pretrained_network: Whether a network with downloaded weights will run.
        unmodeled_metrics: The metrics that have no cost model, such as plugins, whether or not they have timings.
        unmeasured_models: The models that have no comparable video to predict from.
        unmeasured_metrics: The metrics that cannot be predicted for one of the other models.
    """

    seconds: dict[str, float] = field(default_factory=lambda: defaultdict(float))
    network_seconds: dict[str, float] = field(default_factory=lambda: defaultdict(float))
    torch_seconds: float = 0.0
    gpu_seconds: float = 0.0
    gpu_bytes: dict[str, int] = field(default_factory=dict)
    work_pixels: float = 0.0
    frame_pixels: int = 0
    has_pretrained_network: bool = False
    unmodeled_metrics: set[str] = field(default_factory=set)
    unmeasured_models: set[str] = field(default_factory=set)
    unmeasured_metrics: set[str] = field(default_factory=set)

    @property
    def is_lower_bound(self) -> bool:
        """True if some of the work is not included."""
        return bool(self.unmeasured_models or self.unmeasured_metrics)

    @property
    def assumption(self) -> str:
        """The condition under which the estimate holds, to follow a duration in a sentence."""
        if self.gpu_seconds:
            return f"if the GPU reaches {ASSUMED_GPU_TFLOPS} TFLOP/s"
        return "if this machine is otherwise idle"

    @property
    def total_seconds(self) -> float:
        """The time of all models together."""
        return sum(self.seconds.values())

    def compute_duration(self, workers: int, threads: int, gpus: int = 1) -> float:
        """Return the seconds that this many workers with this many torch threads each need on an idle machine.

        Workers that share a GPU take turns on it, so the job lasts at least as long as the work of each of the `gpus`.
        """
        loading = TORCH_LOADING_SECONDS if self.torch_seconds or self.gpu_seconds else 0
        per_worker = (self.total_seconds - self.torch_seconds + self.torch_seconds / threads) / workers
        return loading + max(per_worker, self.gpu_seconds / gpus)

    def list_slow_metrics(self) -> list[str]:
        """Return the metrics whose networks take much of the time."""
        least = SLOW_METRIC_SHARE * self.total_seconds
        return [name for name, seconds in self.network_seconds.items() if seconds > least]


class _TaskGroup(NamedTuple):
    """The properties of tasks that take about the same time: their model, their kind and the metrics to compute."""

    method: str
    kind: str
    metrics: tuple[str, ...]


def estimate_time(grid: Grid, catalog: Catalog, store: Store, tasks: Sequence[Task]) -> TimeEstimate:
    """Predict the time of these tasks. Metrics that will be skipped for missing weights do not count."""
    planner = TaskPlanner(grid, catalog)
    weights_dir = grid.profile.run.weights_dir
    skipped = {name for name, settings in grid.metrics.items() if lacks_network(name, settings, weights_dir)}
    predictable = _construct_predictable_metrics(grid, catalog, skipped)
    comparable = find_comparable_videos(grid, store)

    estimate = TimeEstimate()
    groups = _group_tasks(grid, tasks, predictable)
    for group, group_tasks in groups.items():
        videos = [task.cell.external for task in group_tasks if task.cell.external is not None]
        shapes = sample_shapes(videos, max(MIN_HEADERS_PER_MODEL, SAMPLED_HEADERS // len(groups)))
        records = comparable.get(group.method, [])
        if shapes:
            sizes = {(shape.width, shape.height) for shape in shapes}
            records = [record for record in records if (record.width, record.height) in sizes]
        if grid.is_stored and records and not videos:  # A model's generated videos share one format.
            first = records[0]
            shapes = [VideoShape(first.num_frames, first.fps, first.width, first.height, (first.height, first.width))]
        metrics = [name for name in group.metrics if name not in skipped]
        timings = _find_stored_timings(metrics, records, planner, shapes)
        with_cost_model = {name: predictable[name] for name in metrics if name in predictable}
        estimate.unmodeled_metrics |= set(metrics) - with_cost_model.keys()

        # A cost model needs the videos' headers. On a GPU, whose speed it can only assume, stored timings are better.
        predicted: dict[str, Metric] = {}
        if shapes and metrics:
            timed_on_gpu = {name for name in timings if grid.metrics[name].get("device", "cpu") != "cpu"}
            predicted = {name: metric for name, metric in with_cost_model.items() if name not in timed_on_gpu}
            for shape in shapes:
                _add_scoring_time(estimate, group.method, predicted, shape, len(group_tasks) / len(shapes))
                _add_gpu_memory(estimate, with_cost_model, shape)

        # All other work is estimated from the stored timings, as far as there are any.
        remaining = [name for name in metrics if name not in predicted]
        seconds_per_task = sum(timings.get(name, 0.0) for name in remaining)
        if group.kind == "video" and records:
            seconds_per_task += fmean(record.cost.get("generation_seconds") or 0.0 for record in records)
        estimate.seconds[group.method] += seconds_per_task * len(group_tasks)
        if records or shapes:
            estimate.unmeasured_metrics |= set(remaining) - timings.keys()
        else:
            estimate.unmeasured_models.add(group.method)
    return estimate


def estimate_scoring_seconds(grid: Grid, catalog: Catalog) -> float:
    """Predict the time to score one generated video with the built-in metrics, once their weights are downloaded."""
    metrics = {}
    for name, settings in grid.metrics.items():
        if catalog.metrics[name].is_built_in and not _has_unknown_network(settings):
            with suppress(ConfigError):  # Scoring reports this error for the metric.
                metrics[name] = construct(catalog.metrics[name].cls, settings, name)
    video = grid.profile.video
    shape = VideoShape(video.num_frames, video.fps, video.width, video.height, (video.height, video.width))
    estimate = TimeEstimate()
    _add_scoring_time(estimate, "", metrics, shape, num_videos=1)
    return estimate.total_seconds


def describe_estimate(estimate: TimeEstimate, seconds: float) -> str:
    """Return the note or warning that precedes scoring, or "" for a short job without a pretrained network."""
    if seconds < SHORT_JOB_SECONDS and not estimate.has_pretrained_network:
        return ""
    bound = "at least" if estimate.is_lower_bound else "about"
    sentence = f"scoring will take {bound} {_round_duration(seconds)} {estimate.assumption}"
    slow_metrics = estimate.list_slow_metrics()
    if slow_metrics and estimate.has_pretrained_network:
        sentence += f", mainly for {join_words(slow_metrics, most=4)}"
    if seconds < LONG_JOB_SECONDS or estimate.torch_seconds < estimate.total_seconds / 2:
        return f"note: {sentence}"
    lines = [f"warning: {sentence}. Cached features take less.", "  With a GPU, pass --device cuda."]
    lines += [f"  Without one, {FASTER_OPTIONS[name]}." for name in slow_metrics if name in FASTER_OPTIONS]
    return "\n".join(lines)


def _round_duration(seconds: float) -> str:
    """Format a duration no more precisely than it can be predicted.

    Example:
        >>> [_round_duration(seconds) for seconds in (0.4, 43, 400, 30_000)]
        ['5 seconds', '45 seconds', '7 minutes', '8 hours']
    """
    if seconds < 2 * 60:
        return f"{5 * max(1, round(seconds / 5))} seconds"
    if seconds < 2 * 3600:
        return f"{seconds / 60:.0f} minutes"
    return f"{seconds / 3600:.0f} hours"


def _add_scoring_time(
    estimate: TimeEstimate, method: str, metrics: Mapping[str, Metric], shape: VideoShape, num_videos: float
) -> None:
    """Add the time to decode videos of one shape and to score them with these metrics."""
    estimate.work_pixels += num_videos * shape.work_pixels
    estimate.frame_pixels = max(estimate.frame_pixels, shape.largest_pixels)
    seconds = shape.work_pixels * (DECODING_SECONDS + len(metrics) * PIXEL_METRIC_SECONDS)
    estimate.seconds[method] += num_videos * seconds
    passes: dict[Feature | str, NetworkCost] = {}
    for name, metric in metrics.items():
        costs = _list_costs(metric, shape)
        passes |= costs
        cpu_seconds = sum(_convert_to_seconds(cost) for cost in costs.values() if cost.device == "cpu")
        estimate.network_seconds[name] += num_videos * cpu_seconds
    for cost in passes.values():
        seconds = num_videos * _convert_to_seconds(cost)
        estimate.seconds[method] += seconds
        estimate.has_pretrained_network |= cost.is_pretrained
        if cost.device != "cpu":
            estimate.gpu_seconds += seconds
        elif cost.uses_torch:
            estimate.torch_seconds += seconds


def _add_gpu_memory(estimate: TimeEstimate, metrics: Mapping[str, Metric], shape: VideoShape) -> None:
    for name, metric in metrics.items():
        for cost in _list_costs(metric, shape).values():
            if cost.device != "cpu":
                estimate.gpu_bytes[name] = max(cost.gpu_bytes, estimate.gpu_bytes.get(name, 0))


def _list_costs(metric: Metric, shape: VideoShape) -> dict[Feature | str, NetworkCost]:
    try:
        return list_network_costs(metric, shape)
    except MetricError:  # Scoring reports the invalid setting.
        return {}


def _convert_to_seconds(cost: NetworkCost) -> float:
    return cost.gflop / (measure_cpu_speed() if cost.device == "cpu" else 1000 * ASSUMED_GPU_TFLOPS)


def _construct_predictable_metrics(grid: Grid, catalog: Catalog, skipped: set[str]) -> dict[str, Metric]:
    """Return the metrics whose cost is known: the built-in ones, unless they use toy networks or cannot run."""
    metrics = {}
    for name, settings in grid.metrics.items():
        plugin = catalog.metrics[name]
        if name in skipped or not plugin.is_built_in or _has_unknown_network(settings):
            continue
        try:
            local_settings = with_local_weights(name, settings, grid.profile.run.weights_dir)
            metrics[name] = construct(plugin.cls, local_settings, name)
        except ConfigError, MissingWeightsError:  # Scoring reports these errors for the metric.
            continue
    return metrics


def _has_unknown_network(settings: Settings) -> bool:
    """Return whether a metric's settings name a toy network, or a checkpoint of optical flow that does not exist."""
    locations = list_weight_locations({"": settings}).values()
    if settings.get("flow") == "mini" or any(location.startswith("mini:") for location in locations):
        return True
    checkpoint = settings.get("flow_weights")
    return bool(checkpoint) and checkpoint not in locations and not Path(settings["flow_weights"]).exists()


def _group_tasks(grid: Grid, tasks: Sequence[Task], predictable: Mapping[str, Metric]) -> dict[_TaskGroup, list[Task]]:
    """Group tasks by their work. A metric that lacks an input, such as a prompt, does none."""
    readers = {name: metric for name, metric in predictable.items() if isinstance(metric, FeatureReader)}
    groups = defaultdict(list)
    for task in tasks:
        external = task.cell.external
        inputs = VideoInputs(
            task.cell.prompt.scored_text, grid.profile.video.fps, external is None or bool(external.seams)
        )
        pending = grid.metrics if task.kind == "video" else task.stale
        metrics = tuple(name for name in pending if name not in readers or not readers[name].lacks_input(inputs))
        groups[_TaskGroup(task.cell.method, task.kind, metrics)].append(task)
    return groups


def _find_stored_timings(
    metrics: Sequence[str], records: Sequence[Record], planner: TaskPlanner, shapes: Sequence[VideoShape]
) -> dict[str, float]:
    """Return the mean stored time on one video for each of these metrics that has one.

    If there are `shapes`, the times are scaled to their mean length.
    """
    num_frames = fmean(shape.num_frames for shape in shapes) if shapes else None
    seconds_by_metric = defaultdict(list)
    total_seconds = []
    stride = max(1, len(records) // TIMINGS_PER_MODEL)
    for record in records[::stride]:
        scale = 1.0 if num_frames is None else num_frames / record.num_frames
        comparable = [name for name in metrics if _has_comparable_timing(record, name, planner)]
        for name in comparable:
            if (seconds := record.cost.get(f"{name}_seconds")) is not None:
                seconds_by_metric[name].append(scale * seconds)
        num_scores = sum(score.status == "ok" for score in record.scores.values())
        has_exactly_these_metrics = len(comparable) == len(metrics) == num_scores
        if has_exactly_these_metrics:
            total_seconds.append(scale * (record.cost.get("metric_seconds") or 0.0))
    if total_seconds and not seconds_by_metric:  # Generated videos store only the total time of their metrics.
        return {name: fmean(total_seconds) / len(metrics) for name in metrics}
    return {name: fmean(seconds) for name, seconds in seconds_by_metric.items()}


def _has_comparable_timing(record: Record, metric: str, planner: TaskPlanner) -> bool:
    """Return whether a video was scored with a metric's current version and settings, on the same type of device."""
    score = record.scores.get(metric)
    if score is None or score.status != "ok" or not planner.is_current(metric, score):
        return False
    return bool(score.settings.get("device") == planner.settings[metric].get("device"))
