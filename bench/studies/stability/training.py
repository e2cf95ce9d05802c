"""Train the texture network to imitate DINOv2 on real frames, and to locate synthetic damage.

Damage is added to the videos that hold up, and to the first frame of all others. The labels serve no other purpose
here. A linear model on the network's features learns the severities afterwards; see `bench.studies.stability.fitting`.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import cv2
import numpy as np
import torch
from numpy.random import Generator
from numpy.typing import NDArray
from torch import Tensor, nn
from torch.nn import functional

from bench._system.console import log_message
from bench.studies.stability.synthetic_damage import DAMAGES, add_damage, vary_harmlessly
from metrics.api import Frames
from metrics.stability.features.sampling import normalize_exposure, resize_square
from metrics.stability.features.texture import INPUT_SIZE, LAYERS, Network

CELL = 12
"""Pixels per position of the network's output."""

GRID = INPUT_SIZE // CELL
CROP_CELLS = 10
TARGET_CHANNELS = 96
REAL_BATCH = 6
DAMAGED_BATCH = 16
LEARNING_RATE = 6e-3
DAMAGE_WEIGHT = 15.0
"""Makes the loss on damage larger than the loss on DINOv2's features."""


@dataclass(frozen=True)
class TrainingVideo:
    """Some samples of a video, DINOv2's tokens for each of them, and the samples that show no damage."""

    images: Frames
    tokens: NDArray[np.float16]
    clean_images: Frames


class TextureNetwork(nn.Module):
    """The trainable form of `metrics.stability.features.texture`, with batch normalization and an output for DINOv2."""

    def __init__(self) -> None:
        super().__init__()
        widths = [3, *(channels for channels, _, _ in LAYERS)]
        self.convolutions = nn.ModuleList(
            nn.Conv2d(inputs, *layer, padding=1, bias=False) for inputs, layer in zip(widths[:-1], LAYERS, strict=True)
        )
        self.norms = nn.ModuleList(nn.BatchNorm2d(width) for width in widths[1:])
        self.imitation = nn.Linear(widths[-1], TARGET_CHANNELS)
        self.damage = nn.Linear(widths[-1], len(DAMAGES))
        nn.init.constant_(self.damage.bias, -2.5)

    def forward(self, images: Tensor) -> Tensor:
        """Map normalized images [N, H, W, 3] to the activations of the last layer [N, H / 12, W / 12, channels]."""
        activations = images.permute(0, 3, 1, 2)
        for convolution, norm in zip(self.convolutions, self.norms, strict=True):
            activations = functional.relu(norm(convolution(activations)))
        return activations.permute(0, 2, 3, 1)

    def export(self) -> Network:
        """Return the weights for `describe_texture`, with the batch normalization folded into the convolutions."""
        self.eval()
        tensors = {"weight_damage": self.damage.weight.T, "bias_damage": self.damage.bias}
        layers: list[tuple[Any, Any]] = list(zip(self.convolutions, self.norms, strict=True))
        for layer, (convolution, norm) in enumerate(layers):
            fused = nn.utils.fuse_conv_bn_eval(convolution, norm)
            tensors |= {f"weight{layer}": fused.weight.permute(2, 3, 1, 0), f"bias{layer}": fused.bias}
        return {name: tensor.detach().contiguous().numpy() for name, tensor in tensors.items()}


def train_network(videos: Sequence[TrainingVideo], steps: int) -> Network:
    """Train the network from a fixed seed, and return its weights."""
    torch.manual_seed(0)
    generator = np.random.default_rng(0)
    targets = _compress_tokens(videos)
    # The type hints of torch 2.11 lack this argument.
    network = TextureNetwork().to(memory_format=torch.channels_last)  # type: ignore[call-overload, unused-ignore]
    optimizer = torch.optim.AdamW(network.parameters(), LEARNING_RATE, weight_decay=0.05)
    schedule = torch.optim.lr_scheduler.OneCycleLR(optimizer, LEARNING_RATE, total_steps=steps, pct_start=0.1)
    losses = []
    for step in range(1, steps + 1):
        real = [
            _draw_real(videos[i], targets[i], generator) for i in generator.choice(len(videos), REAL_BATCH).tolist()
        ]
        damaged = [_draw_damaged(videos[i], generator) for i in generator.choice(len(videos), DAMAGED_BATCH).tolist()]
        activations = network(_stack([image for image, _ in real + damaged]))
        imitation = functional.mse_loss(network.imitation(activations[:REAL_BATCH]), _stack([t for _, t in real]))
        logits = network.damage(activations[REAL_BATCH:])
        damage = functional.binary_cross_entropy_with_logits(logits, _stack([target for _, target in damaged]))
        optimizer.zero_grad()
        torch.autograd.backward(imitation + DAMAGE_WEIGHT * damage)
        optimizer.step()
        schedule.step()
        losses.append((imitation.item(), damage.item()))
        if step % 200 == 0:
            log_message("step {}: imitation loss {:.3f}, damage loss {:.3f}".format(step, *np.mean(losses[-200:], 0)))
    exported: Network = network.export()
    return exported


def _compress_tokens(videos: Sequence[TrainingVideo]) -> list[NDArray[Any]]:
    """Return each video's tokens as principal components [samples, GRID, GRID, TARGET_CHANNELS] of unit mean square."""
    examples = np.concatenate([_join_layers(video.tokens[-1:]) for video in videos])
    center = examples.mean(axis=0)  # One per position, because the network cannot see the position.
    rows = (examples - center).reshape(-1, examples.shape[-1])[::3]
    variances, directions = np.linalg.eigh(rows.T @ rows / len(rows))
    # Halfway to whitening, so that a few strong components do not dominate.
    scales = variances[-TARGET_CHANNELS:] ** -0.25
    projection = directions[:, -TARGET_CHANNELS:] * scales / np.sqrt(np.mean(scales**-2))
    side = round(np.sqrt(len(center)))
    components = ((_join_layers(video.tokens) - center) @ projection for video in videos)
    maps = (video.reshape(-1, side, side, TARGET_CHANNELS) for video in components)
    return [np.array([cv2.resize(target, (GRID, GRID)) for target in video], np.float16) for video in maps]


def _join_layers(tokens: NDArray[np.float16]) -> NDArray[np.float32]:
    """Return [samples, patches, channels of all layers]."""
    return np.asarray(torch.tensor(tokens).float().transpose(1, 2).flatten(2).numpy())


def _draw_real(video: TrainingVideo, targets: NDArray[Any], generator: Generator) -> tuple[NDArray[Any], NDArray[Any]]:
    sample = generator.integers(len(video.images))
    top, left = generator.integers(GRID - CROP_CELLS + 1, size=2)
    image = normalize_exposure(resize_square(video.images[sample], INPUT_SIZE))
    image = image[top * CELL : (top + CROP_CELLS) * CELL, left * CELL : (left + CROP_CELLS) * CELL]
    target = targets[sample, top : top + CROP_CELLS, left : left + CROP_CELLS]
    return (image[:, ::-1], target[:, ::-1]) if generator.random() < 0.5 else (image, target)


def _draw_damaged(video: TrainingVideo, generator: Generator) -> tuple[NDArray[Any], NDArray[Any]]:
    whole = video.clean_images[generator.integers(len(video.clean_images))]
    whole = whole[:, ::-1] if generator.random() < 0.5 else whole
    side = generator.integers(len(whole) // 2, len(whole) + 1)
    top, left = generator.integers(len(whole) - side + 1, size=2)
    image = resize_square(whole[top : top + side, left : left + side], CROP_CELLS * CELL).astype(np.float32) / 255
    damaged, strengths = add_damage(vary_harmlessly(image, generator), generator, CROP_CELLS)
    return normalize_exposure((damaged * 255 + 0.5).astype(np.uint8)), strengths


def _stack(arrays: Sequence[NDArray[Any]]) -> Tensor:
    return torch.from_numpy(np.array(arrays, np.float32))
