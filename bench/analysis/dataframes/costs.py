"""The costs of a video and of a model: time, memory and FLOPs, with the hardware they were measured on."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import asdict

import numpy as np
import pandas as pd

from bench.analysis.dataframes.latency import prompt_latency, simulate_playback
from bench.analysis.timing_conditions import UNKNOWN_HARDWARE, hardware_name
from bench.store.records import OUTDATED_PEAKS, Record

GENERATION_COSTS = {
    "seconds_per_frame": "s / frame",
    "seconds_to_first_chunk": "first new frames, s",
    "generation_seconds": "s / video",
    "loading_seconds": "loading, s",
    "peak_rss_mb": "peak RAM, MB",
    "peak_gpu_mb": "peak GPU, MB",
    "gflops_per_frame": "GFLOP / frame",
    "metric_seconds": "scoring, s / video",
}
"""Column headers of the costs of generating and scoring a video."""

LIVE_COSTS = {
    "steady_fps": "steady frames / s",
    "real_time_factor": "× real time",
    "stalls": "stalls",
    "stall_seconds": "stalled, s",
    "start_delay": "plays through after, s",
    "prompt_latency": "new text shows after, s",
}
"""Column headers of the streaming measurements. See `bench.analysis.dataframes.latency`."""

COSTS = {**GENERATION_COSTS, **LIVE_COSTS}
"""All cost columns with their headers, in table order."""

PEAK_COSTS = ["peak_rss_mb", "peak_gpu_mb"]
"""Costs that are aggregated by their maximum instead of their mean."""

TIME_COSTS = ["generation_seconds", "seconds_per_frame", "seconds_to_first_chunk", *LIVE_COSTS]
"""Costs that can include loading the weights if a video was a cold start."""


def summarize_costs(finished: pd.DataFrame, records: Sequence[Record]) -> tuple[str, dict[str, float | None]]:
    """Return the hardware that generated most of a model's videos, and the costs of those videos.

    Times exclude cold starts unless there are no other videos. Scoring time is averaged over all hardware. A peak
    memory that covers the whole process is ignored.

    Args:
        finished: The model's finished videos, as rows of the `videos` DataFrame.
        records: Their records, in the same order.
    """
    names = finished["hardware"].to_numpy(object)
    counts = Counter(names[names != UNKNOWN_HARDWARE])
    hardware = max(counts, key=counts.__getitem__, default=UNKNOWN_HARDWARE)
    on_hardware = names == hardware
    is_warm = on_hardware & ~finished["cold"].to_numpy(bool)
    has_own_peaks = np.array([OUTDATED_PEAKS not in record.outdated for record in records], bool)
    selections = {
        **dict.fromkeys(COSTS, on_hardware),
        **dict.fromkeys(TIME_COSTS, is_warm if is_warm.any() else on_hardware),
        **dict.fromkeys(PEAK_COSTS, on_hardware & has_own_peaks),
        "metric_seconds": np.ones(len(names), bool),
    }
    costs: dict[str, float | None] = dict.fromkeys(COSTS)
    for name, selected in selections.items():
        values = finished[name].to_numpy(float)[selected]
        if not np.isnan(values).all():
            costs[name] = float(np.nanmax(values) if name in PEAK_COSTS else np.nanmean(values))
    return hardware, costs


def video_costs(record: Record) -> dict[str, float | None]:
    """Return the stored costs of a video, and those derived from its chunk times.

    The chunk times of an external video also fill the time columns that a generated video has.
    """
    costs = {**record.cost, **asdict(simulate_playback(record.chunks, record.fps))}
    follows_prompts = record.follows_prompts or record.source  # assume that external videos follow prompt changes
    initial_frames = max(0, record.num_frames - sum(chunk.frames for chunk in record.chunks))
    changes = [change.at for change in record.prompt.changes if follows_prompts]
    costs["prompt_latency"] = prompt_latency(record.chunks, changes, initial_frames)
    if record.source and record.chunks:
        seconds = record.chunks[-1].seconds
        costs["generation_seconds"] = seconds
        costs["seconds_to_first_chunk"] = record.chunks[0].seconds
        costs["seconds_per_frame"] = seconds / sum(chunk.frames for chunk in record.chunks)
        if record.cost.get("cold") and (steady_fps := costs["steady_fps"]):  # The first chunk includes the warm-up.
            costs["seconds_per_frame"] = 1 / steady_fps
    return costs


def timed_records_by_hardware(records: Sequence[Record]) -> dict[str, list[Record]]:
    """Return one video with chunk times per hardware and model, preferring the first that was not a cold start."""
    by_hardware: dict[str, dict[str, Record]] = {}
    for record in sorted(records, key=lambda record: bool(record.cost.get("cold"))):
        if record.status == "ok" and record.chunks:
            by_hardware.setdefault(hardware_name(record), {}).setdefault(record.method, record)
    methods = dict.fromkeys(record.method for record in records)
    ordered = {}
    for hardware, by_method in sorted(by_hardware.items()):
        ordered[hardware] = [by_method[method] for method in methods if method in by_method]
    return ordered
