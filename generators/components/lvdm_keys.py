"""Converts parameter names of latent video diffusion checkpoints to those of diffusers.

ModelScope's text-to-video network was retrained by several groups with its original names (`input_blocks.4.1.…`), while
diffusers knows the same network as `UNet3DConditionModel`. One walk over the block structure translates them all:
MS-Vid2Vid-XL (the refiner), VideoCrafter2 and DynamiCrafter.

Example:
    >>> import torch
    >>> list(convert_lvdm_keys({"time_embed.0.weight": torch.zeros(4, 1), "out.2.bias": torch.zeros(4)}))
    ['time_embedding.linear_1.weight', 'conv_out.bias']
"""

from __future__ import annotations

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
    "temopral_conv": "temp_convs.{0}",  # spelt so in every released file
}
"""Parts of a residual block and of the temporal convolution in it, by its number in its level."""


def convert_lvdm_keys(state_dict: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """The tensors of one network, without an outer prefix, under the names of diffusers' `UNet3DConditionModel`.

    The number of levels and of residual blocks a level is read off the names themselves. 1x1 convolutions around
    transformers become the linear layers diffusers has there. What diffusers has no place for keeps a plain name:
    `fps_embedding.linear_{1,2}` and the image keys `attn2.to_{k,v}_ip`.

    Source: structure of ModelScope's unet_sd.py and of lvdm's openaimodel3d.py.
    """
    rules = {re.escape(old): new for old, new in _module_names(state_dict).items()}
    return {
        name: tensor.reshape(tensor.shape[:2]) if name.endswith(("proj_in.weight", "proj_out.weight")) else tensor
        for name, tensor in rename_tensors(state_dict, rules, "an lvdm/ModelScope video network").items()
    }


def _module_names(keys: Iterable[str]) -> dict[str, str]:
    """Names of modules in `UNet3DConditionModel` by those of a checkpoint; the first that a key begins with counts."""
    listed = list(keys)
    down = _block_numbers(listed, r"input_blocks\.(\d+)\.(?:0\.)?op\.")
    names = dict(_OUTSIDE_BLOCKS)
    level = layer = 0
    for number in _block_numbers(listed, r"input_blocks\.(\d+)\.")[1:]:
        block = f"input_blocks.{number}"
        if number in down:
            names |= dict.fromkeys((f"{block}.op", f"{block}.0.op"), f"down_blocks.{level}.downsamplers.0.conv")
            level, layer = level + 1, 0
        else:
            names |= _layer_names(block, f"down_blocks.{level}", layer)
            layer += 1
    for number in _block_numbers(listed, r"output_blocks\.(\d+)\."):
        level, layer = divmod(number, min(down, default=number + 2))  # a level has a block more than on the way down
        names |= _layer_names(f"output_blocks.{number}", f"up_blocks.{level}", layer)
    last = {f"middle_block.3.{old}": f"mid_block.{new.format(1)}" for old, new in _RESIDUAL_BLOCK.items()}
    return names | _layer_names("middle_block", "mid_block", 0) | last


def _layer_names(block: str, level: str, layer: int) -> dict[str, str]:
    """Residual block, upsampler and both transformers of a block, by their names in the checkpoint."""
    residual = {f"{block}.0.{old}": f"{level}.{new.format(layer)}" for old, new in _RESIDUAL_BLOCK.items()}
    upsampler = {f"{block}.{part}.conv": f"{level}.upsamplers.0.conv" for part in (1, 2, 3)}
    transformers = {f"{block}.1": f"{level}.attentions.{layer}", f"{block}.2": f"{level}.temp_attentions.{layer}"}
    return residual | upsampler | transformers


def _block_numbers(keys: Iterable[str], pattern: str) -> list[int]:
    return sorted({int(match[1]) for key in keys if (match := re.match(pattern, key))})
