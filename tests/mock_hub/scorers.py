"""Mock Hub repositories of the metric models: small networks in the official file formats.

Most official files do not specify the architecture, so `patch_small_metric_models` patches the sizes in the loaders.
"""

import io
import json
import zipfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path
from tempfile import TemporaryDirectory

import open_clip
import pytest
import torch
import torchvision
from torch import nn
from transformers import Dinov2Config, Dinov2Model

from metrics.features import musiq, viclip
from metrics.features.amt import AmtS
from metrics.features.dino import VisionTransformer
from metrics.features.dreamsim import PUBLISHED_SHA256
from metrics.flow.raft import RAFT_MINI, build_raft
from tests.mock_hub.table1 import UNUSED_FILE, Files, pickle_bytes, safetensors_bytes
from tests.support import seeded_dreamsim

CLIP_CONFIG = {"embed_dim": 768, "quick_gelu": True}
VISION = {"image_size": 32, "layers": 1, "width": 64, "patch_size": 16}
TEXT = {"context_length": 77, "vocab_size": 49408, "width": 32, "heads": 2, "layers": 1}
"""A small CLIP. It keeps the official vocabulary, and the 768 features that the aesthetic head expects."""

SmallMusiq = partial(musiq.Musiq, width=32, mlp=48, heads=2, depth=1)


@dataclass(frozen=True)
class SmallSizes(viclip.ViClipConfig):
    """Sizes of a small ViCLIP."""

    width: int = 32
    layers: int = 1
    heads: int = 2
    text_width: int = 32
    text_layers: int = 1
    text_heads: int = 2
    features: int = 16


def randomize(network: nn.Module) -> nn.Module:
    """Fill a network's parameters with small random values, and return it."""
    torch.manual_seed(0)
    for parameter in network.parameters():
        nn.init.normal_(parameter, std=0.05)
    return network


def clip_files(name: str) -> Files:
    """Return an open_clip repository. `patch_small_metric_models` registers its sizes under the official name."""
    network = randomize(open_clip.create_model(name, pretrained=None))
    described = {"model_cfg": open_clip.get_model_config(name), "preprocess_cfg": {}}
    return {
        "open_clip_config.json": json.dumps(described).encode(),
        "open_clip_model.safetensors": safetensors_bytes(network.state_dict()),
        "open_clip_pytorch_model.bin": UNUSED_FILE,
    }


def timm_files(network: VisionTransformer) -> Files:
    """Return a timm repository."""
    return {
        "config.json": b'{"architecture": "vit"}',
        "model.safetensors": safetensors_bytes(randomize(network).state_dict()),
    }


def dinov2_files() -> Files:
    """Return a transformers repository."""
    config = Dinov2Config(hidden_size=32, num_hidden_layers=1, num_attention_heads=2, image_size=28)
    with TemporaryDirectory() as folder:
        randomize(Dinov2Model(config)).save_pretrained(folder)
        return {name: Path(folder, name).read_bytes() for name in ("config.json", "model.safetensors")}


def dreamsim_files() -> Files:
    """Return DreamSim's release. Its networks have the width and depth of the mock DINO."""
    archive = io.BytesIO()
    with TemporaryDirectory() as folder, zipfile.ZipFile(archive, "w") as members:
        seeded_dreamsim.write_weights(Path(folder), width=64, depth=1)
        for name in PUBLISHED_SHA256:
            members.write(Path(folder, name), name)
    return {"dreamsim_ensemble_checkpoint.zip": archive.getvalue()}


METRIC_REPOSITORIES: Mapping[str, Callable[[], Files]] = {
    "timm/vit_base_patch32_clip_224.openai": lambda: clip_files("ViT-B-32-quickgelu"),
    "timm/vit_large_patch14_clip_224.openai": lambda: clip_files("ViT-L-14-quickgelu"),
    "timm/vit_base_patch16_224.dino": lambda: timm_files(VisionTransformer(64, 1, 1, 16, 14, 64)),
    "facebook/dinov2-small": dinov2_files,
    "ssundaram21/dreamsim": dreamsim_files,
    "timm/vit_base_patch14_dinov2.lvd142m": lambda: timm_files(VisionTransformer(64, 1, 1, 14, 37, 64, scaled=True)),
    "chaofengc/IQA-PyTorch-Weights": lambda: {
        "musiq_spaq_ckpt-358bb6af.pth": pickle_bytes(randomize(SmallMusiq()).state_dict()),
    },
    "LAION-AI/aesthetic-predictor": lambda: {
        "sa_0_4_vit_l_14_linear.pth": pickle_bytes(randomize(nn.Linear(768, 1)).state_dict()),
    },
    "lalala125/AMT": lambda: {"amt-s.pth": pickle_bytes({"state_dict": randomize(AmtS()).state_dict()})},
    "OpenGVLab/VBench_Used_Models": lambda: {
        "ViClip-InternVid-10M-FLT.pth": pickle_bytes({"model": randomize(viclip.ViClip(SmallSizes())).state_dict()})
    },
}  # fmt: skip


@cache
def raft_checkpoint() -> bytes:
    return pickle_bytes(build_raft(RAFT_MINI).state_dict())


@cache
def alexnet_checkpoint() -> bytes:
    return pickle_bytes(torchvision.models.alexnet(weights=None).state_dict())


def patch_small_metric_models(patch: pytest.MonkeyPatch) -> None:
    """Make the metric models small, and replace torchvision's downloads by small files."""
    for name in ("ViT-B-32-quickgelu", "ViT-L-14-quickgelu"):
        patch.setitem(open_clip.factory._MODEL_CONFIGS, name, {**CLIP_CONFIG, "vision_cfg": VISION, "text_cfg": TEXT})
    patch.setattr(musiq, "Musiq", SmallMusiq)
    patch.setattr(musiq, "LONG_SIDES", (56, 96))
    patch.setattr(viclip, "ViClipConfig", SmallSizes)
    patch.setattr("torchvision.models.optical_flow.raft_large", lambda weights: build_raft(RAFT_MINI))

    def download(url: str, file: str, hash_prefix: str, progress: bool) -> None:
        Path(file).write_bytes(alexnet_checkpoint() if "alexnet" in url else raft_checkpoint())

    def hash_in_name(path: Path) -> str:
        return path.stem.rsplit("-", 1)[-1]

    patch.setattr("torch.hub.download_url_to_file", download)
    patch.setattr("metrics.runtime.weights.file_sha256", hash_in_name)
