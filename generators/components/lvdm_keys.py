"""Convert the parameter names of latent video diffusion (lvdm) checkpoints to those of diffusers.

Several groups retrained ModelScope's text-to-video U-Net and kept its original names (`input_blocks.4.1.…`). diffusers
implements the same architecture as `UNet3DConditionModel`. One mapping of the block structure covers MS-Vid2Vid-XL (the
refiner), VideoCrafter2 and DynamiCrafter.

Example:
    >>> import torch
    >>> list(convert_lvdm_keys({"time_embed.0.weight": torch.zeros(4, 1), "out.2.bias": torch.zeros(4)}))
    ['time_embedding.linear_1.weight', 'conv_out.bias']
"""

import re
from collections.abc import Iterable, Mapping

from torch import Tensor

from generators.checkpoints import rename_tensors

_OUTSIDE_BLOCKS = {
    "time_embed.0": "time_embedding.linear_1",
    "time_embed.2": "time_embedding.linear_2",
    "fps_embedding.0": "fps_embedding.linear_1",
    "fps_embedding.2": "fps_embedding.linear_2",
    "input_blocks.0.0": "conv_in",
    "input_blocks.0.1": "transformer_in",
    "init_attn.0": "transformer_in",
    "out.0": "conv_norm_out",
    "out.2": "conv_out",
}
_RESIDUAL_BLOCK = {
    "in_layers.0": "resnets.{0}.norm1",
    "in_layers.2": "resnets.{0}.conv1",
    "emb_layers.1": "resnets.{0}.time_emb_proj",
    "out_layers.0": "resnets.{0}.norm2",
    "out_layers.3": "resnets.{0}.conv2",
    "skip_connection": "resnets.{0}.conv_shortcut",
    "temopral_conv": "temp_convs.{0}",  # misspelled in all official checkpoints
}
"""Layers of a residual block and of its temporal convolution. `{0}` is the block's index within its level."""


def convert_lvdm_keys(state_dict: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Rename a U-Net's state dict, given without an outer prefix, to the names of `UNet3DConditionModel`.

    The numbers of levels and of residual blocks per level are inferred from the keys. The 1x1 convolutions around
    transformers are reshaped to the linear layers that diffusers uses. Layers that diffusers lacks are named
    `fps_embedding.linear_{1,2}` and `attn2.to_{k,v}_ip` (the image keys and values).

    Source: structure of ModelScope's unet_sd.py and of lvdm's openaimodel3d.py.
    """
    rules = {re.escape(old): new for old, new in _module_names(state_dict).items()}
    return {
        name: tensor.reshape(tensor.shape[:2]) if name.endswith(("proj_in.weight", "proj_out.weight")) else tensor
        for name, tensor in rename_tensors(state_dict, rules, "an lvdm/ModelScope video network").items()
    }


def _module_names(keys: Iterable[str]) -> dict[str, str]:
    """Map the checkpoint's module names to those of `UNet3DConditionModel`. The first matching prefix applies."""
    key_list = list(keys)
    downsamplers = _block_numbers(key_list, r"input_blocks\.(\d+)\.(?:0\.)?op\.")
    names = dict(_OUTSIDE_BLOCKS)
    level = layer = 0
    for number in _block_numbers(key_list, r"input_blocks\.(\d+)\.")[1:]:
        block = f"input_blocks.{number}"
        if number in downsamplers:
            names |= dict.fromkeys((f"{block}.op", f"{block}.0.op"), f"down_blocks.{level}.downsamplers.0.conv")
            level = level + 1
            layer = 0
        else:
            names |= _layer_names(block, f"down_blocks.{level}", layer)
            layer += 1
    for number in _block_numbers(key_list, r"output_blocks\.(\d+)\."):
        level, layer = divmod(
            number, min(downsamplers, default=number + 2)
        )  # up levels have one more block than down levels
        names |= _layer_names(f"output_blocks.{number}", f"up_blocks.{level}", layer)
    second_resnet = {f"middle_block.3.{old}": f"mid_block.{new.format(1)}" for old, new in _RESIDUAL_BLOCK.items()}
    return names | _layer_names("middle_block", "mid_block", 0) | second_resnet


def _layer_names(block: str, level: str, layer: int) -> dict[str, str]:
    """Map the names of one block: its residual block, its upsampler and its two transformers."""
    residual = {f"{block}.0.{old}": f"{level}.{new.format(layer)}" for old, new in _RESIDUAL_BLOCK.items()}
    upsampler = {f"{block}.{part}.conv": f"{level}.upsamplers.0.conv" for part in (1, 2, 3)}
    transformers = {f"{block}.1": f"{level}.attentions.{layer}", f"{block}.2": f"{level}.temp_attentions.{layer}"}
    return residual | upsampler | transformers


def _block_numbers(keys: Iterable[str], pattern: str) -> list[int]:
    return sorted({int(match[1]) for key in keys if (match := re.match(pattern, key))})
