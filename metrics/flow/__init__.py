"""Optical flow: estimators behind one protocol, released weights, warping."""

from __future__ import annotations

VBENCH_ESTIMATORS = ("raft_large", "mini")
"""Estimators that the dynamic degree and its static filter take; the latter stands in for the network VBench names."""

NON_FINITE_FLOW_REASON = "the flow network gave numbers that are not finite, so its weights or its precision do not fit"
"""Reason of a score that is undefined for it."""


def get_library_versions(flow: str) -> dict[str, str]:
    """Returns the version of the library that decides an estimator's flow, by the library's name.

    Empty for networks, whose weights decide. DIS moves by half a percent from one OpenCV to the next.
    """
    if flow != "dis":
        return {}
    import cv2

    return {"opencv": str(cv2.__version__)}
