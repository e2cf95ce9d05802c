"""Build, load and save torchvision RAFT models, either pretrained or with a custom architecture."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING, Any

from metrics.errors import SettingError, WeightsError
from metrics.runtime.availability import find_torch_checkpoints
from metrics.runtime.weights import fingerprint_files, load_tensors, read_tensors, require_torchvision_file

if TYPE_CHECKING:
    from torch import Tensor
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

HASH_PREFIX = "sha256:"
"""In the stored settings of a score, `flow_weights` starts with this if the checkpoint is not the published one."""


@dataclass(frozen=True)
class RaftRelease:
    """A RAFT checkpoint published by torchvision.

    Attributes:
        file_name: Ends with the first digits of the file's SHA-256.
        megabytes: The download size.
        metric: The argument of `fetch` that downloads the file; empty if there is none.
        original_sha256_prefix: The first digits of the SHA-256 of the RAFT authors' file with the same weights.
    """

    file_name: str
    megabytes: float
    metric: str = ""
    original_sha256_prefix: str = ""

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
        "raft_things": RaftRelease("raft_large_C_T_V1-22a6c225.pth", 20.1, "dynamic_degree", "fcfa4125"),
    }
)
"""torchvision's checkpoints, listed here so that they can be located without importing torch."""

AUTHORS_TO_TORCHVISION = (
    (r"^fnet\.", "feature_encoder."),
    (r"^cnet\.", "context_encoder."),
    (r"_encoder\.conv1\.", "_encoder.convnormrelu.0."),
    (r"_encoder\.norm1\.", "_encoder.convnormrelu.1."),
    (r"_encoder\.conv2\.", "_encoder.conv."),
    (r"(layer\d\.\d)\.conv(\d)\.", r"\1.convnormrelu\2.0."),
    (r"(layer\d\.\d)\.norm([12])\.", r"\1.convnormrelu\2.1."),
    (r"(layer\d\.\d)\.norm3\.", r"\1.downsample.1."),  # the authors store this layer under both names
    (r"\.encoder\.convc(\d)\.", r".motion_encoder.convcorr\1.0."),
    (r"\.encoder\.convf(\d)\.", r".motion_encoder.convflow\1.0."),
    (r"\.encoder\.conv\.", ".motion_encoder.conv.0."),
    (r"\.gru\.conv([zrq])(\d)\.", r".recurrent_block.convgru\2.conv\1."),
    (r"\.gru\.conv([zrq])\.", r".recurrent_block.convgru1.conv\1."),  # the small model has only one recurrent unit
    (r"^update_block\.mask\.0\.", "mask_predictor.convrelu.0."),
    (r"^update_block\.mask\.2\.", "mask_predictor.conv."),
)
"""Substitutions that turn the tensor names of princeton-vl/RAFT's models into torchvision's names."""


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


def load_pretrained_raft(network: str, weights: str = "") -> RAFT:
    """Load a pretrained RAFT in evaluation mode.

    Args:
        network: A key of `RELEASES`. It selects the architecture and the default file, whose hash is verified.
        weights: Another checkpoint of this architecture, in torchvision's layout or in that of the RAFT authors,
            like `raft-things.pth` and `raft-small.pth`.
    """
    release = RELEASES[network]
    fetch = f"run `python -m bench fetch {release.metric}` with internet access, or " if release.metric else ""
    advice = (
        f"{fetch}get {release.file_name} ({release.megabytes} MB, SHA-256 starting {release.sha256_prefix}) from "
        f"{release.url} and put it into {find_torch_checkpoints()}, or set `flow_weights` to the file"
    )
    file = Path(weights)
    if file.name == release.file_name or not file.is_file():
        file = require_torchvision_file(release.file_name, weights, advice)

    from torchvision.models import optical_flow

    architecture = "raft_small" if network == "raft_small" else "raft_large"
    model: RAFT = getattr(optical_flow, architecture)(weights=None)
    load_tensors(model, _rename_to_torchvision(read_tensors(file)), file, architecture)
    return model.eval()


def identify_custom_weights(network: str, weights: str) -> dict[str, str]:
    """Return the settings that identify a checkpoint other than a network's default, to be stored with a score.

    The file's hash replaces its path, so that scores are compared exactly if they come from the same weights. The
    result overrides the user's settings, so an empty one keeps `flow_weights` as it was given. It is empty for
    torchvision's default file, and for estimators that are not in `RELEASES`.
    """
    release = RELEASES.get(network)
    if release is None or not Path(weights).is_file():
        return {}
    sha256 = fingerprint_files(Path(weights))
    if sha256[:8] == release.original_sha256_prefix:
        # The authors' own file has the default weights too. Clearing its path gives both files the same settings.
        return {"flow_weights": ""}
    return {} if sha256[:8] == release.sha256_prefix else {"flow_weights": f"{HASH_PREFIX}{sha256[:16]}"}


def _rename_to_torchvision(tensors: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Return a state dict with torchvision's tensor names. Names that are already torchvision's do not change."""
    renamed = {}
    for stored_name, tensor in tensors.items():
        name = stored_name.removeprefix("module.")  # added by DataParallel
        for pattern, replacement in AUTHORS_TO_TORCHVISION:
            name = re.sub(pattern, replacement, name)
        renamed[name] = tensor
    return renamed
