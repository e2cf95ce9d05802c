"""The two toy CLIP models: one computes the CLIP score, and the other provides image conditioning to the methods.

The scoring model uses `open_clip` and the image encoder uses transformers. They are trained separately, so that no
method is conditioned on the model that scores it.
"""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import torch
from safetensors.torch import save_file
from torch import Tensor, nn
from torch.nn.functional import avg_pool2d, cross_entropy, interpolate
from transformers import (
    CLIPConfig,
    CLIPImageProcessor,
    CLIPModel,
    CLIPVisionModelWithProjection,
)

from generators.components.encoders import CLIP_MEAN, CLIP_STD, clip_pixels
from generators.frames import to_tensor
from generators.mini.grammar import ATTRIBUTE_WORDS, Scene, SceneObject, caption, random_scene
from generators.mini.renderer import Clip
from generators.mini.tokenizer import build_tokenizer
from generators.training import Recipe, StepRandom, TrainingTask, save_half_precision

CLIP_TOKENS = 77
"""Context length of the text encoder, as in every CLIP model."""

SCORER_CONFIG = {
    "embed_dim": 96,
    "vision_cfg": {"image_size": 64, "layers": [1, 2, 2, 1], "width": 12, "head_width": 32},  # a small RN50
    "text_cfg": {
        "context_length": CLIP_TOKENS,
        "vocab_size": 640,
        "width": 96,
        "heads": 4,
        "layers": 3,
        "hf_tokenizer_name": "tokenizer beside this file",
    },
    "quick_gelu": True,
}

IMAGE_ENCODER_TEXT = {
    "vocab_size": 640,
    "hidden_size": 96,
    "intermediate_size": 256,
    "num_hidden_layers": 3,
    "num_attention_heads": 4,
    "max_position_embeddings": CLIP_TOKENS,
    "bos_token_id": 638,
    "eos_token_id": 639,
    "pad_token_id": 639,
    "projection_dim": 96,
}
IMAGE_ENCODER_VISION = {
    "hidden_size": 96,
    "intermediate_size": 256,
    "num_hidden_layers": 3,
    "num_attention_heads": 4,
    "image_size": 224,
    "patch_size": 28,
    "projection_dim": 96,
}

FAMILY_SIZE = 4
"""A batch consists of families of this many captions that differ in one word, which helps to learn every word."""


class _ContrastiveTask(TrainingTask):
    """Contrastive training that matches frames to captions within a batch.

    Source: Radford et al., CLIP (arXiv:2103.00020), figure 3.
    """

    def __init__(self) -> None:
        self.tokenizer = build_tokenizer(CLIP_TOKENS)

    def batch(self, random: StepRandom) -> tuple[Tensor, Tensor]:
        """Sample augmented frames [N, 3, 64, 64] in -1..1 and the token ids [N, 77] of their captions."""
        scenes = [s for _ in range(self.recipe.batch // FAMILY_SIZE) for s in sample_scene_family(random.scenes)]
        clips = [Clip(scene, int(random.scenes.integers(2**31))) for scene in scenes]
        frames = to_tensor(np.concatenate([clip.render_at(random.scenes.uniform(0, 100, 1)) for clip in clips]))
        tokens = self.tokenizer([caption(scene) for scene in scenes], padding="max_length", return_tensors="pt")
        device = torch.get_default_device()
        return augment_frames(frames.to(device), random.noise), tokens.input_ids.to(device)

    def match(self, logits: Tensor) -> tuple[Tensor, dict[str, float]]:
        """Return the symmetric cross-entropy of an N x N similarity matrix, and the top-1 accuracy for the log."""
        targets = torch.arange(len(logits), device=logits.device)
        loss = (cross_entropy(logits, targets) + cross_entropy(logits.T, targets)) / 2
        return loss, {"right": (logits.argmax(1) == targets).float().mean().item()}


class ScorerTask(_ContrastiveTask):
    """Training of the CLIP model that computes the CLIP score."""

    name = "scorer"
    recipe = Recipe(steps=3400, batch=64, learning_rate=1.5e-3, weight_decay=0.05)

    def build(self) -> nn.Module:
        import open_clip  # imported here because no other task needs it

        config = json.loads(json.dumps(SCORER_CONFIG))
        network: nn.Module = open_clip.CLIP(**config)
        return network

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, float]]:
        frames, tokens = self.batch(random)
        image, text, scale = network(clip_pixels(frames, frames.shape[-1]), tokens)
        return self.match(scale.clamp(max=100).float() * image.float() @ text.float().T)

    def export(self, network: Any, weights: Path) -> None:
        """Save the model to `clip_score`, in the format of open_clip's `local-dir:` prefix."""
        folder = weights / "clip_score"
        folder.mkdir(parents=True, exist_ok=True)
        preprocess = {"mean": CLIP_MEAN, "std": CLIP_STD, "interpolation": "bicubic", "resize_mode": "shortest"}
        config = {"model_cfg": SCORER_CONFIG, "preprocess_cfg": preprocess}
        (folder / "open_clip_config.json").write_text(json.dumps(config, indent=1), encoding="utf-8")
        half_state = {name: tensor.half().contiguous() for name, tensor in network.state_dict().items()}
        save_file(half_state, folder / "open_clip_model.safetensors")
        self.tokenizer.save_pretrained(folder)


class ImageEncoderTask(_ContrastiveTask):
    """Training of the CLIP model whose image embeddings condition the methods."""

    name = "image_encoder"
    recipe = Recipe(steps=1500, batch=64, learning_rate=1.5e-3, weight_decay=0.05)

    def build(self) -> nn.Module:
        network: nn.Module = CLIPModel(
            CLIPConfig(text_config=IMAGE_ENCODER_TEXT, vision_config=IMAGE_ENCODER_VISION, projection_dim=96)
        )
        return network

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, float]]:
        frames, tokens = self.batch(random)
        side = IMAGE_ENCODER_VISION["image_size"]
        large = interpolate(frames, size=(side, side), mode="bilinear", align_corners=False)
        output = network(input_ids=tokens, pixel_values=clip_pixels(large, side))
        return self.match(output.logits_per_image.float())

    def export(self, network: Any, weights: Path) -> None:
        """Save the vision model to `svd/image_encoder` and its preprocessor to `svd/feature_extractor`."""
        vision = CLIPVisionModelWithProjection(network.config.vision_config)
        vision.vision_model.load_state_dict(network.vision_model.state_dict())
        vision.visual_projection.load_state_dict(network.visual_projection.state_dict())
        save_half_precision(vision, weights / "svd" / "image_encoder")
        side = IMAGE_ENCODER_VISION["image_size"]
        CLIPImageProcessor(
            size={"shortest_edge": side},
            crop_size={"height": side, "width": side},
            image_mean=CLIP_MEAN,
            image_std=CLIP_STD,
        ).save_pretrained(weights / "svd" / "feature_extractor")


def sample_scene_family(rng: np.random.Generator) -> list[Scene]:
    """Sample `FAMILY_SIZE` scenes: a random one, and variants of it that each differ in one attribute."""
    first = random_scene(rng)
    scenes = [first]
    while len(scenes) < FAMILY_SIZE:
        other = vary_scene(first, rng)
        if other not in scenes:
            scenes.append(other)
    return scenes


def vary_scene(scene: Scene, rng: np.random.Generator) -> Scene:
    """Return the scene with its background, or one attribute of one object, resampled."""
    # Shape is by far the slowest attribute to learn. Motion and camera are invisible in one frame, so they never vary.
    attribute = rng.choice(["shape", "shape", "shape", "shape", "colour", "texture", "background"])
    value = str(rng.choice(ATTRIBUTE_WORDS[attribute]))
    if attribute == "background":
        return replace(scene, background=value)
    index = int(rng.integers(len(scene.things)))
    changed = SceneObject(**(vars(scene.things[index]) | {attribute: value}))
    return replace(scene, things=(*scene.things[:index], changed, *scene.things[index + 1 :]))


def augment_frames(frames: Tensor, noise: torch.Generator) -> Tensor:
    """Apply random blur, noise and color shifts, as seen in generated video, to frames in -1..1."""
    count = len(frames)
    blurred = interpolate(avg_pool2d(frames, 3, 1, 1), scale_factor=0.5, mode="bilinear", align_corners=False)
    blurred = interpolate(blurred, scale_factor=2, mode="bilinear", align_corners=False)
    amount = torch.rand(count, 1, 1, 1, generator=noise)
    amount = amount * (torch.rand(count, 1, 1, 1, generator=noise) < 0.5)
    grain = 0.08 * torch.rand(count, 1, 1, 1, generator=noise) * torch.randn(frames.shape, generator=noise)
    color_shift = 0.08 * torch.randn(count, 3, 1, 1, generator=noise)
    return (frames + amount * (blurred - frames) + grain + color_shift).clamp(-1, 1)
