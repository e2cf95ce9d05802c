"""Load optical flow estimators by name: RAFT in three sizes, OpenCV's DIS, and any ptlflow model."""

from __future__ import annotations

import contextlib
import io
import warnings
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any

from metrics.errors import SettingError, WeightsError
from metrics.flow import VBENCH_ESTIMATORS, get_library_versions
from metrics.flow.api import FlowEstimator, FlowPairs, FlowStream
from metrics.flow.dis import DenseInverseSearch
from metrics.flow.raft import MODEL_FILES, RELEASES, load_pretrained_raft, load_raft
from metrics.runtime.library_logging import mute_logging
from metrics.runtime.precision import inference
from metrics.runtime.weights import fingerprint_files, read_tensors

if TYPE_CHECKING:
    from torch import Tensor

    from metrics.flow.raft_streaming import RaftFlow

ESTIMATORS = ("raft_large", "raft_small", "mini", "dis", "ptlflow:NAME")
"""The values of a metric's `flow` setting."""

RAFT_UPDATES = 12
"""Number of refinement iterations of a pretrained RAFT.

Source: torchvision's default, which the pretrained MAWE script leaves as it is.
"""

VBENCH_UPDATES = 20
"""Number of refinement iterations in VBench.

Source: VBench 45e79ec, `vbench/dynamic_degree.py`.
"""

PTLFLOW_INSTALL_HINT = (
    "needs the ptlflow extra, and ptlflow itself without its conflicting OpenCV dependency: "
    "pip install 'longvideo-bench[ptlflow]' && pip install --no-deps --ignore-requires-python ptlflow"
)

PairFlow = Callable[["Tensor", "Tensor"], "Tensor"]
"""Maps two frames, uint8 [3, H, W], to the flow from the first to the second, float32 [2, H, W]."""


def load_estimator(flow: str, weights: str = "", device: str = "cpu", precision: str = "float32") -> FlowEstimator:
    """Load a flow estimator from local weights. Nothing is downloaded.

    Args:
        flow: one of `ESTIMATORS`.
        weights: a RAFT or ptlflow checkpoint file, or the model folder for "mini".
        device: a torch device; "dis" always runs on the CPU.
        precision: see `metrics.runtime.precision.PRECISIONS`; only RAFT supports values other than "float32".
    """
    if flow == "dis":
        return PairwiseFlow(_create_dis, "cpu")
    if flow.startswith("ptlflow:"):
        pair_flow = _load_ptlflow(flow.removeprefix("ptlflow:"), weights, device)
        return PairwiseFlow(lambda: pair_flow, device)
    if flow not in ESTIMATORS:
        raise SettingError(f"unknown flow estimator {flow!r}: choose one of {', '.join(ESTIMATORS)}")
    return load_raft_estimator(flow, weights, device, precision, RAFT_UPDATES)


def load_vbench_raft(flow: str, weights: str, device: str, precision: str) -> RaftFlow:
    """Load RAFT with VBench's weights (trained on FlyingChairs and FlyingThings3D), or the toy model "mini"."""
    if flow not in VBENCH_ESTIMATORS:
        raise SettingError(
            f"the dynamic degree needs the flow estimator {' or '.join(map(repr, VBENCH_ESTIMATORS))}, not {flow!r}"
        )
    return load_raft_estimator(
        "raft_things" if flow == "raft_large" else flow, weights, device, precision, VBENCH_UPDATES
    )


def load_raft_estimator(network: str, weights: str, device: str, precision: str, updates: int) -> RaftFlow:
    """Load a torchvision RAFT. A toy model takes its number of iterations from its config, not from `updates`."""
    if network != "mini":
        model = load_pretrained_raft(network, weights)
    elif weights:
        model, updates = load_raft(weights)
    else:
        raise WeightsError("flow 'mini' needs `flow_weights`: a folder with config.json and model.safetensors")

    from metrics.flow.raft_streaming import RaftFlow  # imports torch, so it comes after the checks for weights

    return RaftFlow(model, device, precision, updates)


def precision_identity(precision: str) -> str:
    """Return the cache key of a precision. In half precision, the correlation is still computed in float32."""
    return precision if precision in ("float32", "tf32") else f"{precision} around float32"


def weights_identity(flow: str, weights: str) -> str:
    """Return the cache key of an estimator's weights without loading them.

    The key is the SHA-256 of the given files, or the published hash prefix of the default weights. DIS has no weights,
    so its key is the OpenCV version.
    """
    if library := get_library_versions(flow):
        return " ".join(f"{name} {version}" for name, version in library.items())
    if flow == "mini":
        return fingerprint_files(*(Path(weights) / name for name in MODEL_FILES))
    if weights:
        return fingerprint_files(Path(weights))
    return RELEASES[flow].sha256_prefix if flow in ("raft_large", "raft_small") else ""


class PairwiseFlow:
    """An estimator that processes one frame pair at a time. `begin` creates the flow function for a video."""

    def __init__(self, begin: Callable[[], PairFlow], device: str) -> None:
        self._begin = begin
        self.device = device

    def stream(self) -> FlowStream:
        return _PairwiseStream(self._begin())


class _PairwiseStream:
    def __init__(self, pair_flow: PairFlow) -> None:
        self._pair_flow = pair_flow
        self._last: Tensor | None = None

    def push(self, frames: Tensor) -> Iterator[FlowPairs]:
        for frame in frames:
            if self._last is not None:
                yield FlowPairs(self._last[None], frame[None], self._pair_flow(self._last, frame)[None])
            self._last = frame

    def flush(self) -> Iterator[FlowPairs]:
        return iter(())


def _create_dis() -> PairFlow:
    """Return dense inverse search as a function of tensors."""
    import torch

    search = DenseInverseSearch()

    def flow(left: Tensor, right: Tensor) -> Tensor:
        return torch.from_numpy(search.estimate(left.permute(1, 2, 0).numpy(), right.permute(1, 2, 0).numpy()))

    return flow


def _load_ptlflow(name: str, checkpoint: str, device: str) -> PairFlow:
    """Load a ptlflow model from a local checkpoint. Requires the `ptlflow` extra."""
    import torch

    try:
        with _mute_ptlflow():
            import ptlflow
    except ImportError as error:
        raise WeightsError(f"flow 'ptlflow:{name}' {PTLFLOW_INSTALL_HINT}") from error
    if not Path(checkpoint).is_file():
        raise WeightsError(
            f"flow 'ptlflow:{name}' has no checkpoint at \"{checkpoint}\": download one from the releases of "
            "hmorimitsu/ptlflow and pass the file as `flow_weights` (--flow-weights FILE)"
        )
    try:
        with _mute_ptlflow():
            model: Any = ptlflow.get_model(name)
    except (ValueError, KeyError, TypeError, RuntimeError) as error:
        raise WeightsError(f"ptlflow cannot load {name!r} with the checkpoint {checkpoint}: {error}") from error
    state = read_tensors(Path(checkpoint), "state_dict")
    try:
        model.load_state_dict(state)
    except RuntimeError as error:  # the original message lists every tensor
        raise WeightsError(
            f"{checkpoint} is not a checkpoint of ptlflow's {name!r}: its tensors do not match"
        ) from error
    model.eval().to(device)

    def flow(left: Tensor, right: Tensor) -> Tensor:
        # ptlflow expects BGR images in 0..1, with both frames stacked into one sample.
        images = torch.stack([left, right]).flip(1).float().div(255)[None].to(device)
        with inference():
            prediction: Tensor = model({"images": images})["flows"][0, 0]
        return prediction.float()

    return flow


@contextlib.contextmanager
def _mute_ptlflow() -> Iterator[None]:
    """Suppress the logs, prints and warnings that ptlflow emits while importing and building models."""
    from loguru import logger

    logger.disable("ptlflow")
    try:
        with mute_logging(), warnings.catch_warnings(action="ignore"), contextlib.redirect_stdout(io.StringIO()):
            yield
    finally:
        logger.enable("ptlflow")
