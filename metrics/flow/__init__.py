"""Optical flow: estimators behind one protocol, pretrained weights, warping."""

VBENCH_ESTIMATORS = ("raft_large", "mini")
"""Estimators that the dynamic degree and the static filter accept. "mini" is a toy substitute for RAFT."""

DIS_WARNING = "DIS mistakes flicker for motion, so it can rank models differently"
"""The caveat of every message that suggests or reports `--flow dis`."""

NON_FINITE_FLOW_REASON = "the optical flow is not finite; check the flow network's weights and precision"
"""The reason given for a score that is undefined because the flow contains NaN or infinity."""


def get_library_versions(flow: str) -> dict[str, str]:
    """Return the versions of the libraries that affect an estimator's results, by library name.

    Empty for neural networks, whose weights determine the results. DIS changes by about 0.5% between OpenCV versions.
    """
    if flow != "dis":
        return {}
    import cv2

    return {"opencv": str(cv2.__version__)}
