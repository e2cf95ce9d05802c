"""The estimators of optical flow by name: RAFT in three sizes, OpenCV's DIS, and any network of ptlflow."""

from __future__ import annotations

import contextlib
import io
import pickle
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
from metrics.runtime.weights import fingerprint_files

if TYPE_CHECKING:
    from torch import Tensor

    from metrics.flow.raft_streaming import RaftFlow

__all__ = [
    "ESTIMATORS",
    "PTLFLOW_INSTALL_HINT",
    "RAFT_UPDATES",
    "VBENCH_UPDATES",
    "PairFlow",
    "PairwiseFlow",
    "load_estimator",
    "load_vbench_raft",
    "precision_identity",
    "weights_identity",
]

ESTIMATORS = ("raft_large", "raft_small", "mini", "dis", "ptlflow:NAME")
"""The values of a metric's `flow` setting."""

RAFT_UPDATES = 12
"""Updates of a released RAFT's flow. Source: torchvision's default, which the released MAWE script leaves as it is."""

VBENCH_UPDATES = 20
"""The same for VBench. Source: VBench 45e79ec, `vbench/dynamic_degree.py`."""

PTLFLOW_INSTALL_HINT = (
    "needs an extra, and ptlflow itself without the second OpenCV that it asks for: "
    "pip install 'longvideo-bench[ptlflow]' && pip install --no-deps ptlflow"
)

PairFlow = Callable[["Tensor", "Tensor"], "Tensor"]
"""Two frames uint8 [3, H, W] in, the flow float32 [2, H, W] from the first to the second out."""


def load_estimator(flow: str, weights: str = "", device: str = "cpu", precision: str = "float32") -> FlowEstimator:
    """Returns a loaded estimator; nothing is fetched.

    Args:
        flow: one of `ESTIMATORS`.
        weights: weights file of a released network or of ptlflow, or folder of a "mini" one.
        device: a torch device; "dis" always runs on the CPU.
        precision: see `metrics.flow.raft_streaming.PRECISIONS`; only networks of torchvision know more than "float32".
    """
    if flow == "dis":
        return PairwiseFlow(_create_dis, "cpu")
    if flow.startswith("ptlflow:"):
        found = _load_ptlflow(flow.removeprefix("ptlflow:"), weights, device)
        return PairwiseFlow(lambda: found, device)
    if flow not in ESTIMATORS:
        raise SettingError(f"no flow estimator is called {flow!r}: choose one of {', '.join(ESTIMATORS)}")
    return _load_raft_estimator(flow, weights, device, precision, RAFT_UPDATES)


def load_vbench_raft(flow: str, weights: str, device: str, precision: str) -> RaftFlow:
    """Returns RAFT with the weights VBench uses, trained on Chairs and Things alone, or "mini" in its place."""
    if flow not in VBENCH_ESTIMATORS:
        raise SettingError(
            f"the dynamic degree is measured by {' or '.join(map(repr, VBENCH_ESTIMATORS))}, not {flow!r}"
        )
    return _load_raft_estimator(
        "raft_things" if flow == "raft_large" else flow, weights, device, precision, VBENCH_UPDATES
    )


def _load_raft_estimator(network: str, weights: str, device: str, precision: str, updates: int) -> RaftFlow:
    """Returns a network of torchvision; a miniature one has its own number of updates."""
    if network != "mini":
        model = load_pretrained_raft(network, weights)
    elif weights:
        model, updates = load_raft(weights)
    else:
        raise WeightsError("flow 'mini' needs `flow_weights`: a folder with config.json and model.safetensors")

    from metrics.flow.raft_streaming import RaftFlow  # imports torch, so it comes after the checks for weights

    return RaftFlow(model, device, precision, updates)


def precision_identity(precision: str) -> str:
    """Returns the name of a precision in the cache; half precision keeps the correlation in float32."""
    return precision if precision in ("float32", "tf32") else f"{precision} around float32"


def weights_identity(flow: str, weights: str) -> str:
    """Returns the name of an estimator's weights in the cache, without loading them.

    The SHA-256 of each file that is named, or the published start of it for the default release; for DIS, which has
    none, the version of its library.
    """
    if library := get_library_versions(flow):
        return " ".join(f"{name} {version}" for name, version in library.items())
    if flow == "mini":
        return fingerprint_files(*(Path(weights) / name for name in MODEL_FILES))
    if weights:
        return fingerprint_files(Path(weights))
    return RELEASES[flow].sha256_prefix if flow in ("raft_large", "raft_small") else ""


class PairwiseFlow:
    """An estimator that sees one pair at a time; `begin` returns what it does with the pairs of one video."""

    def __init__(self, begin: Callable[[], PairFlow], device: str) -> None:
        self._begin, self.device = begin, device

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
    """Returns dense inverse search as a function of tensors."""
    import torch

    search = DenseInverseSearch()

    def flow(left: Tensor, right: Tensor) -> Tensor:
        return torch.from_numpy(search.estimate(left.permute(1, 2, 0).numpy(), right.permute(1, 2, 0).numpy()))

    return flow


def _load_ptlflow(name: str, checkpoint: str, device: str) -> PairFlow:
    """Returns a network of the ptlflow collection, through its extra, with a checkpoint that lies on this machine."""
    import torch

    try:
        with _mute_ptlflow():
            import ptlflow
    except ImportError as error:
        raise WeightsError(f"flow 'ptlflow:{name}' {PTLFLOW_INSTALL_HINT}") from error
    if not Path(checkpoint).is_file():
        raise WeightsError(
            f"flow 'ptlflow:{name}' has no checkpoint at \"{checkpoint}\": download one from the releases of "
            "hmorimitsu/ptlflow and name the file as `flow_weights` (--flow-weights FILE); nothing is fetched"
        )
    try:
        with _mute_ptlflow():
            model: Any = ptlflow.get_model(name)
        state = torch.load(checkpoint, map_location="cpu", weights_only=True)["state_dict"]
    except (ValueError, KeyError, TypeError, RuntimeError, pickle.UnpicklingError) as error:
        raise WeightsError(f"ptlflow cannot load {name!r} with the checkpoint {checkpoint}: {error}") from error
    try:
        model.load_state_dict(state)
    except RuntimeError as error:  # lists every tensor
        raise WeightsError(f"{checkpoint} is not a checkpoint of ptlflow's {name!r}: other tensors") from error
    model.eval().to(device)

    def flow(left: Tensor, right: Tensor) -> Tensor:
        # ptlflow takes pictures in OpenCV's channel order, values in 0..1, two of them as one sample.
        images = torch.stack([left, right]).flip(1).float().div(255)[None].to(device)
        with torch.inference_mode():
            found: Tensor = model({"images": images})["flows"][0, 0]
        return found.float()

    return flow


@contextlib.contextmanager
def _mute_ptlflow() -> Iterator[None]:
    """Keeps off the terminal what ptlflow's networks log, print and warn of while they are imported or built."""
    from loguru import logger

    logger.disable("ptlflow")
    try:
        with mute_logging(), warnings.catch_warnings(action="ignore"), contextlib.redirect_stdout(io.StringIO()):
            yield
    finally:
        logger.enable("ptlflow")
