"""Recreate the seeded networks behind the golden quality scores, as `networks.json` describes them."""

import hashlib
import json
import zlib

import numpy as np
import open_clip
import torch
from safetensors.torch import save_file

from tests.conftest import golden

NETWORKS = json.loads(golden("quality", "networks.json").read_text(encoding="utf-8"))


TABLE_NAMES = (
    "pos_embed",
    "positional_embedding",
    "position_emb",
    "scale_emb",
    "class_embedding",
    "cls_token",
    "encoder.cls",
    "mask_token",
    "token_embedding",
)
"""A parameter whose name contains one of these is a learned table."""


def fill_weights(module, seed, gains=(), one=1.0, table=0.5, prefix=""):
    """Replace a module's weights by values that depend only on their names and shapes, so that none are stored.

    Args:
        gains: Pairs of a text and a gain. The first text that occurs in a matrix's name scales that matrix.
        one: The mean of one-dimensional weights, such as those of normalization layers.
        table: The standard deviation of learned tables.
        prefix: Prepended to the names, if the module was part of a larger network.
    """
    state = module.state_dict()
    for key, tensor in state.items():
        if not tensor.is_floating_point() or tensor.ndim == 0:
            continue
        name = prefix + key
        kind = name.rpartition(".")[2]
        generator = np.random.Generator(np.random.PCG64(zlib.crc32(f"{seed}:{name}".encode())))
        noise = generator.standard_normal(tensor.shape)
        if kind == "running_mean":
            values = 0.1 * noise
        elif kind == "running_var":
            values = 1.0 + 0.2 * np.abs(noise)
        elif kind in ("bias", "in_proj_bias"):
            values = 0.05 * noise
        elif tensor.ndim == 1 and kind in ("weight", "gamma"):
            values = one * (1.0 + 0.1 * noise)
        elif tensor.ndim == 1 or any(text in name for text in TABLE_NAMES):
            values = table * noise
        else:
            gain = next((gain for text, gain in gains if text in name), 1.0)
            values = noise * gain / np.sqrt(np.prod(tensor.shape[1:]))
        state[key] = torch.from_numpy(values).float()
    module.load_state_dict(state)
    return module.eval()


def fingerprint(state):
    """Return the SHA-256 of the floating-point tensors in float32, sorted by name."""
    tensors = (tensor for _, tensor in sorted(state.items()) if tensor.is_floating_point())
    return hashlib.sha256(b"".join(tensor.float().contiguous().numpy().tobytes() for tensor in tensors)).hexdigest()


def save_rounded(module, file):
    """Save a module's weights rounded to float16, and return them. Scalars such as the logit scale stay exact."""
    state = {name: t.half().float().contiguous() if t.ndim else t for name, t in module.state_dict().items()}
    save_file(state, file)
    return state


def fill_golden_weights(module, name, prefix=""):
    """Fill a module with the weights of a network in `NETWORKS`. Return it, its fingerprint and its description."""
    network = NETWORKS[name]
    fill_weights(module, network["seed"], network["gains"], network.get("one", 1.0), network.get("table", 0.5), prefix)
    added = network.get("added_to_bias", network.get("added_to_head_bias"))
    if added is not None:
        head = module.head if hasattr(module, "head") else module
        with torch.no_grad():
            head.bias += added
    return module, fingerprint(module.state_dict()), network


def write_clip_model(folder, name):
    """Return an open_clip model folder with a golden image encoder."""
    net = NETWORKS[name]["net"]
    vision = {
        "image_size": net["image_resolution"],
        "layers": net["vision_layers"],
        "width": net["vision_width"],
        "patch_size": net["vision_patch_size"],
        "head_width": 64,
    }
    text = {"context_length": 77, "vocab_size": 49408, "width": 32, "heads": 2, "layers": 1}
    config = {"embed_dim": net["embed_dim"], "vision_cfg": vision, "text_cfg": text, "quick_gelu": True}
    torch.manual_seed(0)
    model = open_clip.CLIP(**config)
    fill_golden_weights(model.visual, name, prefix="visual.")
    (folder / "open_clip_config.json").write_text(json.dumps({"model_cfg": config, "preprocess_cfg": {}}))
    save_file(
        {k: v.contiguous() for k, v in model.state_dict().items() if k != "attn_mask"},
        folder / "open_clip_model.safetensors",
    )
    return str(folder)
