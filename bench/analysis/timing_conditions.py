"""The conditions under which a video was timed: its hardware, and whether weights were being loaded."""

import re

from bench.store.records import OUTDATED_TIMES, Record

UNKNOWN_HARDWARE = "unknown hardware"
"""The label for videos whose hardware was not recorded."""


def includes_loading(record: Record) -> bool:
    """Return whether a video's times include loading the weights.

    Only the first video of a process can be affected. An external program does not report its loading time.
    """
    cost = record.cost
    is_first_of_process = bool(cost.get("cold"))
    is_external_program = "peak_rss_mb" in cost and cost["peak_rss_mb"] is None  # Its memory cannot be measured.
    was_not_subtracted = OUTDATED_TIMES in record.outdated and bool(cost.get("loading_seconds"))
    return is_first_of_process and (is_external_program or was_not_subtracted)


def hardware_name(record: Record) -> str:
    """Return the name of the GPU or CPU that generated a video. If a record names no CPU, return its host.

    The device "cuda" is only a request. It counts if the worker also found a GPU's name or driver.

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
        if gpu_name := re.search(r"\((.+)\)", device):
            return gpu_name[1]
        if "driver" in record.machine:  # A program's own PyTorch may use a GPU that the benchmark's cannot.
            return f"GPU of {node}"
    if processor := record.machine.get("processor"):
        return processor
    return f"processor of {node}" if node else UNKNOWN_HARDWARE
