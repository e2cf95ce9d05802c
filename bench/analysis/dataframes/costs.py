"""The costs of a video and of a row: time, memory and operations, and the hardware that they are of."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import asdict

import pandas as pd

from bench.analysis.dataframes.latency import prompt_latency, simulate_playback
from bench.store.records import LOADING_IN_TIMES, UNNAMED_RELEASES, Record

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
"""Head of the columns that say what making and scoring a video takes."""

LIVE_COSTS = {
    "steady_fps": "steady frames / s",
    "real_time_factor": "× real time",
    "stalls": "stalls",
    "stall_seconds": "stalled, s",
    "start_delay": "plays through after, s",
    "prompt_latency": "new text shows after, s",
}
"""Head of the columns that say whether a video can be watched while it is made; see `latency`."""

COSTS = {**GENERATION_COSTS, **LIVE_COSTS}
"""Head of every cost column, in the order of the table."""

PEAK_COSTS = ["peak_rss_mb", "peak_gpu_mb"]
"""Costs where the largest video counts, not the mean."""

TIME_COSTS = ["generation_seconds", "seconds_per_frame", "seconds_to_first_chunk", *LIVE_COSTS]
"""Costs that hold the loading of weights in a video that is `cold`."""

UNKNOWN_HARDWARE = "unknown hardware"
"""Stands where nobody noted what a video was made on."""


def summarize_costs(done: pd.DataFrame) -> tuple[str, dict[str, float | None]]:
    """Returns the hardware that made most videos of a row, and their costs; scoring is over those of any hardware.

    Times are those of videos made with the weights already loaded, if there are any. Earlier releases stored the memory
    of the whole process, which is nobody's.

    Args:
        done: its finished videos, rows of the frame `videos`.
    """
    known = done["hardware"][done["hardware"] != UNKNOWN_HARDWARE]
    hardware = known.value_counts(sort=False).idxmax() if len(known) else UNKNOWN_HARDWARE
    made = done[done["hardware"] == hardware]
    warm = made if made["cold"].all() else made[~made["cold"]]
    costs = made[[*COSTS]].mean()
    costs[TIME_COSTS] = warm[TIME_COSTS].mean()
    costs[PEAK_COSTS] = made.loc[~made["release"].isin(UNNAMED_RELEASES), PEAK_COSTS].max()
    costs["metric_seconds"] = done["metric_seconds"].mean()
    return hardware, dict.fromkeys(COSTS) | costs.dropna().to_dict()


def video_costs(record: Record) -> dict[str, float | None]:
    """Returns all costs of a video by name: those that were stored, and those that follow from its chunk times.

    The times of an external video stand under the names that they have where the video is made here.
    """
    costs = {**record.cost, **asdict(simulate_playback(record.chunks, record.fps))}
    follows = record.follows_prompts or record.source  # given videos are taken for what their prompts say
    given = max(0, record.num_frames - sum(chunk.frames for chunk in record.chunks))
    changes = [change.at for change in record.prompt.changes if follows]
    costs["prompt_latency"] = prompt_latency(record.chunks, changes, given)
    if record.source and record.chunks:
        seconds = record.chunks[-1].seconds
        costs["generation_seconds"] = seconds
        costs["seconds_to_first_chunk"] = record.chunks[0].seconds
        costs["seconds_per_frame"] = seconds / sum(chunk.frames for chunk in record.chunks)
    return costs


def includes_loading(record: Record) -> bool:
    """Returns whether the times of a video hold the loading of weights, as those of a program started for it do.

    What runs in our process has a peak of memory, and such programs have none.
    """
    cost = record.cost
    earlier = record.release.startswith(LOADING_IN_TIMES) and bool(cost.get("loading_seconds"))
    return bool(cost.get("cold")) and (earlier or cost.get("peak_rss_mb", 0.0) is None)


def hardware_name(record: Record) -> str:
    """Returns the hardware that a video was made on.

    That is the name of the GPU or of the processor. Earlier releases did not note the processor: there, the computer.

    Example:
        >>> from bench.config.prompt import Prompt
        >>> record = Record("k", "svd", "SVD", Prompt("p", "a fox"), 0, "ok", machine={"device": "cuda:1 (NVIDIA L4)"})
        >>> hardware_of(record)
        'NVIDIA L4'
    """
    if record.source:
        return record.timed_on or UNKNOWN_HARDWARE
    device, node = record.machine.get("device", ""), record.machine.get("node", "")
    if device.startswith("cuda"):
        named = re.search(r"\((.+)\)", device)
        return named[1] if named else f"GPU of {node}"
    return record.machine.get("processor") or (f"processor of {node}" if node else UNKNOWN_HARDWARE)


def timed_records_by_hardware(records: Sequence[Record]) -> dict[str, list[Record]]:
    """Returns, by hardware, one video of every method whose chunk times are known: its first with loaded weights."""
    found: dict[str, dict[str, Record]] = {}
    for record in sorted(records, key=lambda record: bool(record.cost.get("cold"))):
        if record.status == "ok" and record.chunks:
            found.setdefault(hardware_name(record), {}).setdefault(record.method, record)
    order = list(dict.fromkeys(record.method for record in records))
    return {where: sorted(of.values(), key=lambda r: order.index(r.method)) for where, of in sorted(found.items())}
