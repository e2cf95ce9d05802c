"""Seeded weights in DreamSim's file layout, and input frames, for `tests/golden/vbench/dreamsim.npz`.

Width 768 gives the real shapes (1 GB). Width 128 gives a small model for tests. The golden data has 12 blocks.
"""

import json
import zlib
from pathlib import Path

import numpy as np
import torch
from safetensors.torch import save_file

from metrics.features.dreamsim import ADAPTER_FILE

DINO_FILE = "checkpoints/dino_vitbase16_pretrain.pth"
DEPTH, RANK = 12, 16
SIZES = ((480, 832), (96, 64))


def draw(name: str, shape: tuple[int, ...], std: float) -> torch.Tensor:
    """Draw uniform values that depend only on the name. NumPy never changes the stream of `RandomState`."""
    values = np.random.RandomState(zlib.crc32(name.encode())).uniform(-1, 1, shape)
    return torch.from_numpy((values * 3**0.5 * std).astype(np.float32))


def draw_backbone(name: str, width: int, depth: int) -> dict[str, torch.Tensor]:
    """Return the state dict of "dino", "clip" or "open_clip". Small embeddings make a wrong epsilon visible."""
    tensors = {
        "cls_token": ((1, 1, width), 0.005),
        "pos_embed": ((1, 197, width), 0.005),
        "patch_embed.proj.weight": ((width, 3, 16, 16), 0.001),
        "patch_embed.proj.bias": ((width,), 0.005),
    }
    norms = ["norm"]
    if name != "dino":
        tensors["proj"] = ((width, min(512, width * 3 // 4)), 3 * width**-0.5)
        norms.append("pos_drop")
    for block in range(depth):
        norms += [f"blocks.{block}.norm1", f"blocks.{block}.norm2"]
        for layer, rows, columns in (("attn.qkv", 3, 1), ("attn.proj", 1, 1), ("mlp.fc1", 4, 1), ("mlp.fc2", 1, 4)):
            tensors[f"blocks.{block}.{layer}.weight"] = ((rows * width, columns * width), (columns * width) ** -0.5)
            tensors[f"blocks.{block}.{layer}.bias"] = ((rows * width,), 0.02)
    state = {key: draw(f"{name}/{key}", *arguments) for key, arguments in tensors.items()}
    for norm in norms:
        state[f"{norm}.weight"] = 1 + draw(f"{name}/{norm}.weight", (width,), 0.1)
        state[f"{norm}.bias"] = draw(f"{name}/{norm}.bias", (width,), 0.02)
    return state


def write_weights(folder: Path, width: int, depth: int = DEPTH) -> dict[str, str]:
    """Write the files as DreamSim leaves them in its cache folder, and return the settings that select them."""
    for name in ("checkpoints", "ensemble_lora"):
        (folder / name).mkdir(parents=True, exist_ok=True)
    torch.save(draw_backbone("dino", width, depth), folder / DINO_FILE)
    for name in ("clip", "open_clip"):
        torch.save({"state_dict": draw_backbone(name, width, depth)}, folder / f"{name}_vitb16_pretrain.pth.tar")
    adapter = {}
    for index in range(3):
        for block in range(depth):
            stem = f"base_model.model.extractor_list.{index}.model.blocks.{block}.attn.qkv"
            adapter[f"{stem}.lora_A.weight"] = draw(f"{stem}/A", (RANK, width), width**-0.5)
            adapter[f"{stem}.lora_B.weight"] = draw(f"{stem}/B", (3 * width, RANK), 0.8)
    save_file(adapter, folder / ADAPTER_FILE)
    (folder / "ensemble_lora/adapter_config.json").write_text(json.dumps({"lora_alpha": 1.0, "r": RANK}))
    return {"long_weights": str(folder / ADAPTER_FILE), "dino_weights": str(folder / DINO_FILE)}


def make_frames(height: int, width: int) -> np.ndarray:
    """Return four frames, uint8 [4, H, W, 3], of moving ramps. A checkerboard makes bicubic resizing overshoot."""
    t, y, x, c = np.ogrid[:4, :height, :width, :3]
    ramps = (x * (c + 1) + y * (3 - c) + 17 * t) % (64 + 40 * c) + 25 * t
    board = 255 * ((x // 11 + y // 7) % 2)
    return np.where(x < width * (t + 1) // 8, board, ramps).astype(np.uint8)
