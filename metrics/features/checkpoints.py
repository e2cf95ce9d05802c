"""Locate the published weights of VBench's networks where `python -m bench fetch` stores them by default."""

import os
from dataclasses import dataclass


@dataclass(frozen=True)
class HubFile:
    """A file in a repository on the Hugging Face Hub."""

    repository: str
    name: str
    revision: str = "main"

    def locate(self, weights: str) -> str:
        """Return the path `weights` if there is one, or else this file's path in the Hub cache, or else ""."""
        if weights:
            return os.path.expanduser(weights)  # noqa: PTH111 - Path.expanduser raises for a user without a home
        from huggingface_hub import try_to_load_from_cache

        cached_path = try_to_load_from_cache(self.repository, self.name, revision=self.revision)
        return cached_path if isinstance(cached_path, str) else ""


DINO = HubFile("timm/vit_base_patch16_224.dino", "model.safetensors", "4735e392aa9f07d74d9aa296f7be800da73699df")
DINOV2 = HubFile(
    "timm/vit_base_patch14_dinov2.lvd142m", "model.safetensors", "4685c99dabffe5affac90bd99dbffd25801ae58d"
)
MUSIQ = HubFile("chaofengc/IQA-PyTorch-Weights", "musiq_spaq_ckpt-358bb6af.pth")
AMT = HubFile("lalala125/AMT", "amt-s.pth")
VICLIP = HubFile("OpenGVLab/VBench_Used_Models", "ViClip-InternVid-10M-FLT.pth")
