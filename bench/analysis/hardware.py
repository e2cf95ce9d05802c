"""The conditions under which a video was timed: its hardware, and whether weights were being loaded."""

from __future__ import annotations

import re

from bench.store.records import LOADING_IN_TIMES, Record

UNKNOWN_HARDWARE = "unknown hardware"
"""The label for videos whose hardware was not recorded."""


def includes_loading(record: Record) -> bool:
    """Return whether a video's times include loading the weights.

    This is the case for an external program that starts once per video. Such programs have no recorded peak memory.
    """
    cost = record.cost
    from_early_release = record.release.startswith(LOADING_IN_TIMES) and bool(cost.get("loading_seconds"))
    return bool(cost.get("cold")) and (from_early_release or cost.get("peak_rss_mb", 0.0) is None)


def hardware_name(record: Record) -> str:
    """Return the name of the GPU or CPU that generated a video. Earlier releases recorded only the host for a CPU.

    Example:
        >>> from bench.config.prompt import Prompt
        >>> record = Record("k", "svd", "SVD", Prompt("p", "a fox"), 0, "ok", machine={"device": "cuda:1 (NVIDIA L4)"})
        >>> hardware_name(record)
        'NVIDIA L4'
    """
    if record.source:
        return record.timed_on or UNKNOWN_HARDWARE
    device = record.machine.get("device", "")
    node = record.machine.get("node", "")
    if device.startswith("cuda"):
        gpu_name = re.search(r"\((.+)\)", device)
        return gpu_name[1] if gpu_name else f"GPU of {node}"
    return record.machine.get("processor") or (f"processor of {node}" if node else UNKNOWN_HARDWARE)
