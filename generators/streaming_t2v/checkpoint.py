"""Convert the official checkpoints to safetensors with this package's parameter names.

`streaming_t2v.ckpt` contains six models, each under its own prefix. The MS-Vid2Vid-XL checkpoint contains the refiner's
U-Net under ModelScope's names. Both files are pickles. They are loaded without running any code, checked against a
hash, renamed, checked against the shapes of our modules, and saved as folders that later runs load directly.

Example:
    python -m generators.streaming_t2v.checkpoint streaming_t2v.ckpt weights/streaming_t2v --sha256 ab12…
    python -m generators.streaming_t2v.checkpoint non_ema_0035000.pth weights/refiner --refiner
"""

import argparse
import hashlib
from collections.abc import Mapping
from pathlib import Path

import torch
from diffusers import AutoencoderKL, UNet3DConditionModel
from torch import Tensor, nn
from transformers import CLIPTextConfig, CLIPTextModel, CLIPVisionConfig, CLIPVisionModelWithProjection

from generators.checkpoints import (
    CheckpointError,
    Tensors,
    group_by_network,
    read_tensors,
    rename_tensors,
    write_networks,
)
from generators.components.lvdm_keys import convert_lvdm_keys
from generators.streaming_t2v.network import NetworkConfig, StreamingNetwork

UNUSED_KEYS = {
    r"image_encoder\.model\.(positional_embedding|token_embedding\.weight|ln_final\.(weight|bias)|text_projection)":
        "left over from open_clip's text tower, whose transformer the authors removed; only images are encoded",
    r"image_encoder\.model\.logit_scale": "temperature of CLIP's contrastive loss; only the embeddings are used",
    r"image_encoder\.(mean|std)": "constants of the CLIP normalisation, which are defined in components/encoders.py",
    r"text_encoder\.text_model\.embeddings\.position_ids": "0, 1, 2, …; a buffer older transformers stored",
}  # fmt: skip
"""Tensors of the official checkpoint that are not converted, as name pattern -> reason."""

_VISUAL = r"image_encoder\.model\.visual"
_LAYER = r"image_encoder\.model\.visual\.transformer\.resblocks\.(\d+)"
_VISION = "image_encoder.vision_model"
RENAME_RULES: dict[str, str | tuple[str, ...]] = {
    r"base_model\.cross_attention_merger_down_blocks\.(\d+)\.temporal_transformer": r"network.injector.skips.\1",
    r"base_model\.cross_attention_merger_mid_block\.temporal_transformer": "network.injector.middle",
    r"base_model\.(.+\.attn2)\.(conv|conv_ln|alpha)": r"network.unet.\1.processor.\2",
    r"base_model": "network.unet",
    r"unet\.controlnet_cond_embedding": "network.cam.controlnet_cond_embedding",  # the checkpoint calls CAM "unet"
    r"unet": "network.cam.encoder",
    r"resampler": "network.anchor_tokens",
    r"vae\.(.+\.attentions\.0)\.query": r"vae.\1.to_q",  # in older files
    r"vae\.(.+\.attentions\.0)\.key": r"vae.\1.to_k",
    r"vae\.(.+\.attentions\.0)\.value": r"vae.\1.to_v",
    r"vae\.(.+\.attentions\.0)\.proj_attn": r"vae.\1.to_out.0",
    r"vae": "vae",
    r"text_encoder(?:\.text_model)?": "text_encoder",
    rf"{_VISUAL}\.class_embedding": f"{_VISION}.embeddings.class_embedding",
    rf"{_VISUAL}\.positional_embedding": f"{_VISION}.embeddings.position_embedding.weight",
    rf"{_VISUAL}\.conv1": f"{_VISION}.embeddings.patch_embedding",
    rf"{_VISUAL}\.proj": "image_encoder.visual_projection.weight",
    rf"{_VISUAL}\.ln_pre": f"{_VISION}.pre_layrnorm",  # transformers' spelling
    rf"{_VISUAL}\.ln_post": f"{_VISION}.post_layernorm",
    rf"{_LAYER}\.ln_([12])": rf"{_VISION}.encoder.layers.\1.layer_norm\2",
    rf"{_LAYER}\.mlp\.c_fc": rf"{_VISION}.encoder.layers.\1.mlp.fc1",
    rf"{_LAYER}\.mlp\.c_proj": rf"{_VISION}.encoder.layers.\1.mlp.fc2",
    rf"{_LAYER}\.attn\.in_proj_(\w+)": tuple(rf"{_VISION}.encoder.layers.\1.self_attn.{x}_proj.\2" for x in "qkv"),
    rf"{_LAYER}\.attn": rf"{_VISION}.encoder.layers.\1.self_attn",
}
"""Maps prefixes of the official names to our names, which start with the model's folder. The first match applies."""

AUTOENCODER_CONFIG = {
    "block_out_channels": (128, 256, 512, 512),
    "down_block_types": ("DownEncoderBlock2D",) * 4,
    "up_block_types": ("UpDecoderBlock2D",) * 4,
    "layers_per_block": 2,
    "scaling_factor": 0.18215,
}
"""Configuration of Stable Diffusion's VAE.

Source: ali-vilab/text-to-video-ms-1.7b, vae/config.json.
"""


def map_checkpoint(state_dict: Mapping[str, Tensor]) -> dict[str, Tensors]:
    """Rename the official state dict and split it into "network", "vae", "text_encoder" and "image_encoder"."""
    tensors = rename_tensors(state_dict, dict.fromkeys(UNUSED_KEYS, ()) | RENAME_RULES, "StreamingT2V")
    projection = "image_encoder.visual_projection.weight"
    if projection in tensors:
        tensors[projection] = tensors[projection].T.contiguous()
    return group_by_network(tensors)


def released_modules() -> dict[str, nn.Module]:
    """Build all models of the official checkpoint at full size on the meta device, without allocating weights.

    Source: ali-vilab/text-to-video-ms-1.7b (vae, text_encoder) and open_clip's ViT-H-14 (image encoder).
    """
    text = CLIPTextConfig(
        hidden_size=1024, intermediate_size=4096, num_hidden_layers=23, num_attention_heads=16, hidden_act="gelu",
        projection_dim=512,
    )  # fmt: skip
    vision = CLIPVisionConfig(
        hidden_size=1280, intermediate_size=5120, num_hidden_layers=32, num_attention_heads=16, hidden_act="gelu",
        patch_size=14, image_size=224, projection_dim=1024,
    )  # fmt: skip
    with torch.device("meta"):
        return {
            "network": StreamingNetwork(NetworkConfig()),
            "vae": AutoencoderKL(**AUTOENCODER_CONFIG, sample_size=256),
            "text_encoder": CLIPTextModel(text),
            "image_encoder": CLIPVisionModelWithProjection(vision),
        }


def refiner_module() -> UNet3DConditionModel:
    """Build MS-Vid2Vid-XL's U-Net at full size on the meta device."""
    with torch.device("meta"):
        return UNet3DConditionModel(attention_head_dim=64, cross_attention_dim=1024)


def read_pickle(path: Path, sha256: str = "") -> Tensors:
    """Return the state dict of an official checkpoint, and verify the file's SHA-256 if one is given."""
    if not path.is_file():
        raise CheckpointError(f"{path} does not exist: pass the path of the downloaded checkpoint file")
    state = read_tensors(path, "state_dict")  # fails faster than the hash, which reads the whole file
    with path.open("rb") as stream:
        digest = hashlib.file_digest(stream, "sha256").hexdigest() if sha256 else ""
    if digest != sha256.lower():
        raise CheckpointError(
            f"{path} has SHA-256 {digest}, not {sha256}. It is corrupt or a different file: download it again"
        )
    return state


def convert_streaming(path: Path, out: Path, sha256: str = "") -> Path:
    """Convert `streaming_t2v.ckpt` to one folder per model in `out`, and return `out`."""
    tensors = map_checkpoint(read_pickle(path, sha256))
    write_networks(released_modules(), tensors, path, out)
    return out


def convert_refiner(path: Path, out: Path, sha256: str = "") -> Path:
    """Convert MS-Vid2Vid-XL's U-Net to diffusers' format in `out`/unet, and return `out`."""
    tensors = convert_lvdm_keys(read_pickle(path, sha256))
    write_networks({"unet": refiner_module()}, {"unet": tensors}, path, out)
    return out


def main() -> None:
    """Run the conversion command."""
    parser = argparse.ArgumentParser(prog="python -m generators.streaming_t2v.checkpoint", description=__doc__)
    parser.add_argument("file", type=Path, help="streaming_t2v.ckpt, or the refiner's checkpoint")
    parser.add_argument("out", type=Path, help="output folder for the converted models")
    parser.add_argument("--sha256", default="", help="expected SHA-256 of the file")
    parser.add_argument(
        "--refiner", action="store_true", help="convert the refiner (MS-Vid2Vid-XL) instead of StreamingT2V"
    )
    options = parser.parse_args()
    convert = convert_refiner if options.refiner else convert_streaming
    try:
        folder = convert(options.file, options.out, options.sha256)
    except CheckpointError as error:
        raise SystemExit(f"error: {error}") from error
    print(f"{folder}: converted")


if __name__ == "__main__":
    main()
