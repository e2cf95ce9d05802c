"""Load the frozen components of a model: text encoder, image encoder, autoencoder and noise schedule.

A weights folder has one subfolder per component. Each loader takes several folders and uses the first one that has the
component, so a model can fall back on the components of its base model.
"""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import torch
from diffusers import AutoencoderKL, DDIMScheduler
from transformers import CLIPTextModel, CLIPTokenizer, CLIPVisionModelWithProjection

from generators.components.encoders import CLIP_MEAN, CLIP_STD, ImageEncoder, LatentCodec, TextEncoder
from generators.paths import is_file
from generators.pipelines import PipelineSettings, load_network, quiet_libraries
from generators.weights import MissingWeightsError

_CONFIG_FILES = {"tokenizer": "tokenizer_config.json", "scheduler": "scheduler_config.json"}


def find_component(name: str, folders: Sequence[Path]) -> Path:
    """Return the first subfolder called `name` that has a configuration file, searching `folders` in order."""
    config = _CONFIG_FILES.get(name, "config.json")
    for folder in folders:
        if is_file(folder / name / config):
            return folder / name
    searched = ", ".join(str(folder) for folder in folders)
    raise MissingWeightsError(
        f'no folder "{name}" with a {config} in {searched}: download or convert the weights again'
    )


def load_text_encoder(folders: Sequence[Path], settings: PipelineSettings) -> TextEncoder:
    """Load CLIP's tokenizer and text encoder."""
    with quiet_libraries():
        tokenizer = CLIPTokenizer.from_pretrained(find_component("tokenizer", folders), local_files_only=True)
    model = load_network(CLIPTextModel, find_component("text_encoder", folders), settings)
    return TextEncoder(tokenizer, model.to(settings.device).eval())


def load_codec(folders: Sequence[Path], settings: PipelineSettings, batch: int) -> LatentCodec:
    """Load the VAE, to process `batch` frames at a time. It uses channels-last memory for faster convolutions."""
    vae = load_network(AutoencoderKL, find_component("vae", folders), settings)
    return LatentCodec(vae.to(settings.device, memory_format=torch.channels_last).eval(), batch)


def load_image_encoder(folders: Sequence[Path], settings: PipelineSettings) -> ImageEncoder:
    """Load CLIP's image encoder, with the pixel statistics of the adjacent `feature_extractor` if there is one."""
    folder = find_component("image_encoder", folders)
    model = load_network(CLIPVisionModelWithProjection, folder, settings).to(settings.device).eval()
    preprocessor_config = folder.parent / "feature_extractor" / "preprocessor_config.json"
    values: dict[str, Any] = (
        json.loads(preprocessor_config.read_text(encoding="utf-8")) if is_file(preprocessor_config) else {}
    )
    return ImageEncoder(model, tuple(values.get("image_mean", CLIP_MEAN)), tuple(values.get("image_std", CLIP_STD)))


def load_scheduler(folders: Sequence[Path]) -> DDIMScheduler:
    """Load the model's noise schedule as a DDIM scheduler. Clipping is disabled, because latents are unbounded."""
    with quiet_libraries():
        config = DDIMScheduler.load_config(find_component("scheduler", folders))
        return DDIMScheduler.from_config(config, clip_sample=False)
