"""Build, load and save torchvision RAFT models, either pretrained or with a custom architecture."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING, Any

from metrics.errors import SettingError, WeightsError
from metrics.runtime.availability import find_torch_checkpoints
from metrics.runtime.weights import load_weights, read_tensors, require_torchvision_file

if TYPE_CHECKING:
    from torchvision.models import WeightsEnum
    from torchvision.models.optical_flow import RAFT

RAFT_MINI: Mapping[str, Any] = MappingProxyType(
    {
        "feature_layers": [24, 24, 32, 48, 64],  # the last entry is the number of correlated channels
        "feature_norm": "instance",  # or "batch" or "none"
        "context_layers": [16, 16, 24, 32, 80],  # the last entry is the hidden size plus the context size
        "context_norm": "batch",
        "corr_levels": 3,  # frames need at least 8 * 2 ** corr_levels pixels per side
        "corr_radius": 3,
        "motion_corr_layers": [64, 40],
        "motion_flow_layers": [32, 16],
        "motion_features": 36,
        "hidden": 48,
        "gru_kernels": [[1, 5], [5, 1]],
        "gru_paddings": [[0, 2], [2, 0]],
        "flow_head_hidden": 48,
        "mask_hidden": 40,  # None for bilinear upsampling instead of convex upsampling
        "updates": 3,
    }
)
"""Configuration of a toy RAFT with 0.5M parameters, for frames of at least 64 x 64 pixels.

It runs three iterations, because more do not lower the held-out error in `python -m bench validate`.
"""

MODEL_FILES = ("config.json", "model.safetensors")
"""The files in a model folder. Both affect the flow."""


@dataclass(frozen=True)
class RaftRelease:
    """A RAFT checkpoint published by torchvision.

    Attributes:
        file_name: Ends with the first digits of the file's SHA-256.
        megabytes: The download size.
        metric: The argument of `fetch` that downloads the file; empty if there is none.
    """

    file_name: str
    megabytes: float
    metric: str = ""

    @property
    def url(self) -> str:
        """The download address."""
        return f"https://download.pytorch.org/models/{self.file_name}"

    @property
    def sha256_prefix(self) -> str:
        """The first eight digits of the file's SHA-256."""
        return Path(self.file_name).stem[-8:]


RELEASES = MappingProxyType(
    {
        "raft_large": RaftRelease("raft_large_C_T_SKHT_V2-ff5fadd5.pth", 20.1, "mawe"),
        "raft_small": RaftRelease("raft_small_C_T_V2-01064c6d.pth", 3.8),
        "raft_things": RaftRelease("raft_large_C_T_V1-22a6c225.pth", 20.1, "dynamic_degree"),
    }
)
"""The checkpoints of `get_torchvision_weights`, listed here so that they can be located without importing torch."""


def build_raft(config: Mapping[str, Any]) -> RAFT:
    """Build a randomly initialized RAFT in training mode. `config` must have exactly the keys of `RAFT_MINI`.

    Source: Teed and Deng, RAFT (arXiv:2003.12039), figure 2 and appendix A.
    """
    from torch import nn
    from torchvision.models.optical_flow import raft

    if set(config) != set(RAFT_MINI) or config["updates"] < 1:
        raise SettingError(f"a RAFT configuration needs the entries {', '.join(RAFT_MINI)}, and updates of 1 or more")
    norms = {"instance": nn.InstanceNorm2d, "batch": nn.BatchNorm2d, "none": None}
    has_mask_predictor = config["mask_hidden"] is not None
    try:
        model: RAFT = raft._raft(
            feature_encoder_layers=config["feature_layers"],
            feature_encoder_block=raft.ResidualBlock,
            feature_encoder_norm_layer=norms[config["feature_norm"]],
            context_encoder_layers=config["context_layers"],
            context_encoder_block=raft.ResidualBlock,
            context_encoder_norm_layer=norms[config["context_norm"]],
            corr_block_num_levels=config["corr_levels"],
            corr_block_radius=config["corr_radius"],
            motion_encoder_corr_layers=config["motion_corr_layers"],
            motion_encoder_flow_layers=config["motion_flow_layers"],
            motion_encoder_out_channels=config["motion_features"],
            recurrent_block_hidden_state_size=config["hidden"],
            recurrent_block_kernel_size=[tuple(kernel) for kernel in config["gru_kernels"]],
            recurrent_block_padding=[tuple(padding) for padding in config["gru_paddings"]],
            flow_head_hidden_size=config["flow_head_hidden"],
            use_mask_predictor=has_mask_predictor,
            mask_predictor=raft.MaskPredictor(in_channels=config["hidden"], hidden_size=config["mask_hidden"])
            if has_mask_predictor
            else None,
        )
    except (KeyError, ValueError, RuntimeError) as error:
        raise SettingError(f"torchvision cannot build this RAFT: {error}") from error
    return model


def load_raft(folder: str | Path) -> tuple[RAFT, int]:
    """Load a model that `save_raft` wrote. Return it in evaluation mode, with its number of iterations.

    Keys of its `config.json` that start with "_" are comments and are ignored.
    """
    config_file, weights = (Path(folder) / name for name in MODEL_FILES)
    for file in (config_file, weights):
        if not file.is_file():
            raise WeightsError(f"no {file.name} in {folder}: a RAFT folder needs {' and '.join(MODEL_FILES)}")
    entries = json.loads(config_file.read_text(encoding="utf-8"))
    if not isinstance(entries, dict):
        raise WeightsError(f"{config_file} must contain a JSON object")
    config = {key: value for key, value in entries.items() if not key.startswith("_")}
    try:
        model = build_raft(config)
        model.load_state_dict(read_tensors(weights))
    except (SettingError, RuntimeError) as error:
        raise WeightsError(f"the weights in {folder} do not fit its config.json: {error}") from error
    return model.eval(), config["updates"]


def save_raft(model: RAFT, config: Mapping[str, Any], folder: str | Path) -> None:
    """Save a RAFT for `load_raft`, with its weights in half precision."""
    import torch
    from safetensors.torch import save_file

    folder = Path(folder)
    folder.mkdir(parents=True, exist_ok=True)
    state = {
        name: (tensor.half() if tensor.dtype == torch.float32 else tensor).contiguous()
        for name, tensor in model.state_dict().items()
    }
    save_file(state, folder / "model.safetensors")
    (folder / "config.json").write_text(json.dumps(dict(config), indent=1), encoding="utf-8")


def get_torchvision_weights(network: str) -> WeightsEnum:
    """Return torchvision's weights entry for "raft_large", "raft_small" or "raft_things" (VBench's weights).

    Source: torchvision, `models/optical_flow/raft.py`; C_T_V1 is "ported from" the authors' `raft-things.pth`.
    """
    from torchvision.models.optical_flow import Raft_Large_Weights, Raft_Small_Weights

    return {
        "raft_large": Raft_Large_Weights.C_T_SKHT_V2,
        "raft_small": Raft_Small_Weights.C_T_V2,
        "raft_things": Raft_Large_Weights.C_T_V1,
    }[network]


def load_pretrained_raft(network: str, weights: str = "") -> RAFT:
    """Load a pretrained RAFT in evaluation mode. `network` is a key of `RELEASES`; `weights` overrides its file."""
    release = RELEASES[network]
    fetch = f"run `python -m bench fetch {release.metric}` with internet access, or " if release.metric else ""
    advice = (
        f"{fetch}get {release.file_name} ({release.megabytes} MB, SHA-256 starting {release.sha256_prefix}) from "
        f"{release.url} and put it into {find_torch_checkpoints()}, or set `flow_weights` to the file"
    )
    file = require_torchvision_file(release.file_name, weights, advice)

    from torchvision.models import optical_flow

    build = optical_flow.raft_small if network == "raft_small" else optical_flow.raft_large
    model: RAFT = build(weights=None)
    load_weights(model, file, network)
    return model.eval()
