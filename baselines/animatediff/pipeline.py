"""AnimateDiff: an image model with motion modules, used by SparseCtrl and by FreeNoise's AnimateDiff variant.

The pipeline is assembled from three repositories: Stable Diffusion 1.5, a motion adapter and, for the pretrained
weights only, a LoRA that compensates for the watermarks in the training videos. The image UNet can be replaced by any
model that was fine-tuned from the same base.

Source: guoyww/AnimateDiff, configs/inference/inference-v3.yaml (linear betas 0.00085 to 0.012, offset 1, no clipping).
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from generators.pipelines import (
    ImageVaeSettings,
    clean_prompts_with_ftfy,
    limit_vae_memory,
    load_network,
    load_pipeline,
    use_scheduler,
)
from generators.weights import MissingWeightsError, resolve_weights

if TYPE_CHECKING:
    import torch

LINEAR_BETAS = {"beta_schedule": "linear", "beta_start": 0.00085, "beta_end": 0.012}
"""The noise schedule that AnimateDiff was trained with. Stable Diffusion 1.5's configuration has "scaled_linear"."""

DDIM_SETTINGS = {"steps_offset": 1, "clip_sample": False, "set_alpha_to_one": True}
"""AnimateDiff's DDIM settings. Other schedulers support only some of them, or none.

The last step removes all noise, because AnimateDiff builds its own DDIM scheduler and does not inherit Stable
Diffusion's PNDM settings.

Source: AnimateDiff, configs/inference/inference-v3.yaml, and DDIMScheduler's defaults.
"""

_LORA_KEY = re.compile(r"(?:module\.|unet\.)?(.+)\.processor\.(to_q|to_k|to_v|to_out)_lora\.(down|up)\.weight")


@dataclass(kw_only=True)
class AnimateDiffSettings(ImageVaeSettings):
    """The component locations and the noise schedule of an AnimateDiff pipeline.

    Attributes:
        weights: Location of a Stable Diffusion 1.5 folder.
        unet: Location of a `UNet2DConditionModel` folder, such as a personalized model; empty for the one in `weights`.
        motion_adapter: Location of a `MotionAdapter` folder.
        scheduler: Class name of a diffusers scheduler; empty for the one in `weights`.
        linear_betas: Override the noise schedule in `weights` with AnimateDiff's linear schedule.
        per_frame_norm: Normalize each frame in the motion modules, as the official code does. Enable it for the
            official weights. Otherwise they normalize the whole clip, as in diffusers.
    """

    weights: str = "hub:stable-diffusion-v1-5/stable-diffusion-v1-5"
    unet: str = ""
    motion_adapter: str = "hub:guoyww/animatediff-motion-adapter-v1-5-3"
    scheduler: str = "DDIMScheduler"
    linear_betas: bool = True
    per_frame_norm: bool = field(default=False, metadata={"added": "0.8.0"})


def load_animatediff(pipeline_class: Any, settings: AnimateDiffSettings, extra: Mapping[str, torch.nn.Module]) -> Any:
    """Load an AnimateDiff pipeline with the `extra` networks. The caller moves it to the device."""
    from diffusers import MotionAdapter, UNet2DConditionModel

    from baselines.animatediff.frame_norm import use_frame_norm

    def load(network_class: Any, location: str) -> Any:
        return load_network(network_class, resolve_weights(location, settings.weights_dir), settings)

    networks: dict[str, object] = {
        "motion_adapter": load(MotionAdapter, settings.motion_adapter),
        # A Stable Diffusion folder lists an image processor and an image encoder, which AnimateDiff does not use.
        "feature_extractor": None,
        "image_encoder": None,
        **extra,
    }
    if settings.unet:
        networks["unet"] = load(UNet2DConditionModel, settings.unet)
    pipeline = load_pipeline(
        pipeline_class, resolve_weights(settings.weights, settings.weights_dir), settings, networks
    )
    clean_prompts_with_ftfy(pipeline.tokenizer)
    if settings.per_frame_norm:
        for network in (pipeline.unet, *extra.values()):
            use_frame_norm(network)
    if settings.linear_betas:
        use_scheduler(pipeline, settings.scheduler, LINEAR_BETAS, DDIM_SETTINGS)
    else:
        use_scheduler(pipeline, settings.scheduler)
    limit_vae_memory(pipeline.vae, settings)
    return pipeline


def fuse_lora(unet: Any, tensors: Mapping[str, torch.Tensor], scale: float) -> None:
    """Add a LoRA to the attention weights of a UNet in place: W += scale * up @ down.

    Args:
        tensors: The LoRA, with the official keys `...processor.to_{q,k,v,out}_lora.{down,up}.weight`.

    Source: guoyww/AnimateDiff, animatediff/utils/convert_lora_safetensor_to_diffusers.py (keys and product).
    """
    factors: dict[tuple[str, str], dict[str, torch.Tensor]] = {}
    for key, tensor in tensors.items():
        match = _LORA_KEY.fullmatch(key)
        if match is None:
            raise ValueError(f'"{key}" is not a key of an attention LoRA in the format of AnimateDiff')
        block, layer, direction = match.groups()
        factors.setdefault((block, layer), {})[direction] = tensor
    for (block, layer), pair in factors.items():
        if set(pair) != {"down", "up"}:
            raise ValueError(f'the LoRA of "{block}" needs both the down and the up matrix for {layer}')
        target = unet.get_submodule(f"{block}.{'to_out.0' if layer == 'to_out' else layer}").weight
        delta = scale * (pair["up"].float() @ pair["down"].float())
        target.data += delta.to(target)


def read_lora(file: Path) -> dict[str, torch.Tensor]:
    """Read the tensors of a LoRA file: safetensors, or a PyTorch checkpoint that is loaded as weights only."""
    from generators.checkpoints import read_tensors

    if not file.is_file():
        raise MissingWeightsError(f"{file} is not a file: specify the LoRA file itself, as in hub:OWNER/NAME/FILE")
    return read_tensors(file, "state_dict")
