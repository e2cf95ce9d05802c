"""Write the networks of Table 1 and VBench-Long with random weights, which take the same time as the published ones."""

import json
from pathlib import Path

import open_clip
import torch
from safetensors.torch import save_file
from torch import nn

from metrics.features.amt import AmtS
from metrics.features.clip import ClipSettings
from metrics.features.dino import VisionTransformer
from metrics.features.dreamsim import ADAPTER_FILE
from metrics.features.musiq import Musiq
from metrics.vbench.quality import AestheticQuality

DINO_SIZE = {"width": 768, "depth": 12, "heads": 12, "mlp": 3072}
CLIP_MODELS = {"clip": ClipSettings.model, "aesthetic": AestheticQuality.model}


def write_weights(folder: Path, raft: str) -> dict[str, dict[str, str]]:
    """Write the weights into a folder, and return the settings that select them and the RAFT file, by metric."""
    torch.manual_seed(0)

    def save(name: str, content: object) -> str:
        torch.save(content, folder / name)
        return str(folder / name)

    dino = _draw_dino(patch=16, table=14, scaled=False)
    dinov2 = _draw_dino(patch=14, table=37, scaled=True)
    dino_file = save("dino.pth", dino)
    clip, aesthetic = (_write_clip(folder / name, model) for name, model in CLIP_MODELS.items())
    head = nn.Linear(open_clip.get_model_config(CLIP_MODELS["aesthetic"])["embed_dim"], 1)
    return {
        "mawe": {"flow_weights": raft},
        "clip": {"weights": clip},
        "subject_consistency_long": {"weights": dino_file, "long_weights": save("dinov2.pth", dinov2)},
        "background_consistency_long": {
            "weights": clip,
            "dino_weights": dino_file,
            "long_weights": _write_dreamsim(folder, Path(dino_file)),
        },
        "motion_smoothness": {"weights": save("amt.pth", AmtS().state_dict())},
        "dynamic_degree": {"flow_weights": raft},
        "aesthetic_quality": {"weights": aesthetic, "head": save("head.pth", head.state_dict())},
        "imaging_quality": {"weights": save("musiq.pth", Musiq().state_dict())},
    }


def _draw_dino(patch: int, table: int, *, scaled: bool) -> object:
    network = VisionTransformer(**DINO_SIZE, patch=patch, table=table, scaled=scaled)
    for embedding in (network.cls_token, network.pos_embed):  # The constructor leaves them uninitialized.
        nn.init.normal_(embedding, std=0.02)
    return network.state_dict()


def _write_clip(folder: Path, model: str) -> str:
    folder.mkdir()
    (folder / "open_clip_config.json").write_text(json.dumps({"model_cfg": open_clip.get_model_config(model)}))
    network = open_clip.CLIP(**open_clip.get_model_config(model))
    save_file(network.state_dict(), folder / "open_clip_model.safetensors")
    return str(folder)


def _write_dreamsim(folder: Path, dino: Path) -> str:
    """Write an ensemble of three copies of DINO, whose size the two CLIP encoders share, with an empty adapter."""
    for name in ("clip_vitb16_pretrain.pth.tar", "open_clip_vitb16_pretrain.pth.tar"):
        (folder / name).hardlink_to(dino)
    adapter = {}
    for index in range(3):
        for block in range(DINO_SIZE["depth"]):
            layer = f"base_model.model.extractor_list.{index}.model.blocks.{block}.attn.qkv"
            adapter[f"{layer}.lora_A.weight"] = torch.zeros(1, DINO_SIZE["width"])
            adapter[f"{layer}.lora_B.weight"] = torch.zeros(3 * DINO_SIZE["width"], 1)
    file = folder / ADAPTER_FILE
    file.parent.mkdir()
    save_file(adapter, file)
    file.with_name("adapter_config.json").write_text(json.dumps({"lora_alpha": 1, "r": 1}))
    return str(file)
