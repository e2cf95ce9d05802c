"""Rename our state dicts to the names in the official checkpoints, which is the inverse of the converters."""

import re
from collections.abc import Mapping

import torch
from torch import Tensor

Tensors = dict[str, Tensor]

LVDM_BLOCKS = {
    "down_blocks.0": ("input_blocks.1.", 1), "down_blocks.1": ("input_blocks.3.", 1),
    "mid_block": ("middle_block.", 0), "up_blocks.0": ("output_blocks.", 2), "up_blocks.1": ("output_blocks.", 2),
}  # fmt: skip
LVDM_RESNET = {
    "norm1": "in_layers.0", "conv1": "in_layers.2", "time_emb_proj": "emb_layers.1", "norm2": "out_layers.0",
    "conv2": "out_layers.3", "conv_shortcut": "skip_connection",
}  # fmt: skip
LVDM_OUTSIDE = {
    "time_embedding.linear_1": "time_embed.0", "time_embedding.linear_2": "time_embed.2",
    "fps_embedding.linear_1": "fps_embedding.0", "fps_embedding.linear_2": "fps_embedding.2",
    "conv_in.": "input_blocks.0.0.", "transformer_in.": "input_blocks.0.1.", "conv_norm_out": "out.0",
    "conv_out": "out.2", "down_blocks.0.downsamplers.0.conv": "input_blocks.2.op",
    "up_blocks.0.upsamplers.0.conv": "output_blocks.1.1.conv",
}  # fmt: skip


def lvdm_name(key: str) -> str:
    """Return the lvdm name of a tensor of a `UNet3DConditionModel` that has two levels with one block each.

    Only the first level has attention.
    """
    for new, old in LVDM_OUTSIDE.items():
        if key.startswith(new):
            return old + key[len(new) :]
    prefix = next(prefix for prefix in LVDM_BLOCKS if key.startswith(prefix))
    block, layers = LVDM_BLOCKS[prefix]
    kind, layer, rest = key[len(prefix) + 1 :].split(".", 2)
    if layers == 2:
        block = f"output_blocks.{2 * int(prefix[-1]) + int(layer)}."
    number = {"attentions": "1", "temp_attentions": "2"}.get(kind, "0" if layers else "03"[int(layer)])
    if kind == "temp_convs":
        rest = f"temopral_conv.{rest}"
    elif kind == "resnets":
        module, _, parameter = rest.rpartition(".")
        rest = f"{LVDM_RESNET[module]}.{parameter}"
    return f"{block}{number}.{rest}"


def to_videocrafter_names(state: Mapping[str, Tensor]) -> Tensors:
    """Rename the state dict of a two-level `VideoCrafterUNet` or `DynamiCrafterUNet` to lvdm's names."""
    renamed = {}
    for key, tensor in state.items():
        plain = re.sub(r"^unet\.|(?<=attn2\.)processor\.", "", key)
        plain = re.sub(r"^time_embedding\.(time|fps)\.", lambda match: f"{match[1]}_embedding.", plain)
        renamed[lvdm_name(plain)] = tensor
    return renamed


LDM_AUTOENCODER = (
    (r"^encoder\.down_blocks\.(\d)\.resnets\.(\d)", r"encoder.down.\1.block.\2"),
    (r"^encoder\.down_blocks\.(\d)\.downsamplers\.0", r"encoder.down.\1.downsample"),
    (r"mid_block\.resnets\.0", "mid.block_1"),
    (r"mid_block\.resnets\.1", "mid.block_2"),
    (r"mid_block\.attentions\.0\.group_norm", "mid.attn_1.norm"),
    (r"mid_block\.attentions\.0\.to_([qkv])", r"mid.attn_1.\1"),
    (r"mid_block\.attentions\.0\.to_out\.0", "mid.attn_1.proj_out"),
    (r"conv_shortcut", "nin_shortcut"),
    (r"conv_norm_out", "norm_out"),
)


def to_ldm_autoencoder_names(state: Mapping[str, Tensor]) -> Tensors:
    """Rename the state dict of a four-level `AutoencoderKL` to the names in Stable Diffusion's original code."""
    renamed = {}
    for key, tensor in state.items():
        for new, old in LDM_AUTOENCODER:
            key = re.sub(new, old, key)
        if level := re.match(r"decoder\.up_blocks\.(\d)\.(resnets\.(\d)|upsamplers\.0)", key):
            part = f"block.{level[3]}" if level[3] else "upsample"
            key = f"decoder.up.{3 - int(level[1])}.{part}{key[level.end() :]}"
        is_attention = re.search(r"attn_1\.(q|k|v|proj_out)\.weight", key)
        renamed[key] = tensor[..., None, None] if is_attention else tensor
    return renamed


RESAMPLER = {
    "ln0": "0.norm1", "ln1": "0.norm2", "attn.to_q": "0.to_q", "attn.to_out.0": "0.to_out", "ff.0": "1.0",
    "ff.1.net.0.proj": "1.1", "ff.1.net.2": "1.3",
}  # fmt: skip


def to_resampler_names(state: Mapping[str, Tensor]) -> Tensors:
    """Rename the state dict of DynamiCrafter's image projection to the names in the official checkpoint."""
    renamed = {}
    for key, tensor in state.items():
        key = key.removeprefix("projection.")
        layer = re.fullmatch(r"(layers\.\d+)\.(.+)\.(weight|bias)", key)
        if layer is None:
            renamed[key] = tensor
        elif layer[2] == "attn.to_k":
            values = state[f"projection.{layer[1]}.attn.to_v.{layer[3]}"]
            renamed[f"{layer[1]}.0.to_kv.{layer[3]}"] = torch.cat([tensor, values])
        elif layer[2] != "attn.to_v":
            renamed[f"{layer[1]}.{RESAMPLER[layer[2]]}.{layer[3]}"] = tensor
    return renamed


def to_legacy_attention_names(state: Mapping[str, Tensor]) -> Tensors:
    """Rename the attention layers of an `AutoencoderKL` to the names that diffusers used until 2023."""
    legacy_names = {"to_q.": "query.", "to_k.": "key.", "to_v.": "value.", "to_out.0.": "proj_attn."}
    renamed = {}
    for key, tensor in state.items():
        for new, old in legacy_names.items():
            key = key.replace(f"mid_block.attentions.0.{new}", f"mid_block.attentions.0.{old}")
        renamed[key] = tensor
    return renamed


OPEN_CLIP = {
    "vision_model.embeddings.class_embedding": "class_embedding",
    "vision_model.embeddings.position_embedding.weight": "positional_embedding",
    "vision_model.embeddings.patch_embedding.weight": "conv1.weight",
    "visual_projection.weight": "proj",
}
OPEN_CLIP_PARTS = {
    "vision_model.pre_layrnorm": "ln_pre", "vision_model.post_layernorm": "ln_post",
    "vision_model.encoder.layers": "transformer.resblocks", "layer_norm1": "ln_1", "layer_norm2": "ln_2",
    "self_attn.out_proj": "attn.out_proj", "mlp.fc1": "mlp.c_fc", "mlp.fc2": "mlp.c_proj",
}  # fmt: skip


def to_open_clip_names(state: Mapping[str, Tensor]) -> Tensors:
    """Rename the state dict of a `CLIPVisionModelWithProjection` to open_clip's names."""
    renamed = {}
    for key, tensor in state.items():
        if key in OPEN_CLIP:
            renamed[OPEN_CLIP[key]] = tensor.T if OPEN_CLIP[key] == "proj" else tensor
        elif joined := re.search(r"self_attn\.q_proj\.(weight|bias)", key):
            projections = [state[key.replace("q_proj", f"{part}_proj")] for part in "qkv"]
            renamed[_open_clip_name(key[: joined.start()]) + f"attn.in_proj_{joined[1]}"] = torch.cat(projections)
        elif not re.search(r"self_attn\.[kv]_proj", key):
            renamed[_open_clip_name(key)] = tensor
    return renamed


def _open_clip_name(key: str) -> str:
    for new, old in OPEN_CLIP_PARTS.items():
        key = key.replace(new, old)
    return key


STREAMING = {
    "injector.middle.": "base_model.cross_attention_merger_mid_block.temporal_transformer.",
    "cam.encoder.": "unet.", "cam.": "unet.", "anchor_tokens.": "resampler.", "unet.": "base_model.",
}  # fmt: skip


def to_streaming_t2v_names(state: Mapping[str, Tensor]) -> Tensors:
    """Rename the state dict of a `StreamingNetwork` to the names in `streaming_t2v.ckpt`."""
    renamed = {}
    for key, tensor in state.items():
        name = key.replace(".attn2.processor.", ".attn2.")
        if skip := re.match(r"injector\.skips\.(\d+)\.", name):
            merger = f"base_model.cross_attention_merger_down_blocks.{skip[1]}.temporal_transformer."
            renamed[merger + name[skip.end() :]] = tensor
            continue
        prefix = next(prefix for prefix in STREAMING if name.startswith(prefix))
        renamed[STREAMING[prefix] + name[len(prefix) :]] = tensor
    return renamed
