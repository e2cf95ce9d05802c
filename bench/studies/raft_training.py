"""Train the toy optical flow model, a small torchvision RAFT, on the renderer's ground-truth flow.

The model belongs to `metrics`, which `generators` must not import, so its training task is defined here.

Example:
    python -m bench.studies.raft_training raft
"""

from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn.functional import interpolate

from generators.frames import to_tensor
from generators.mini.renderer import random_clip
from generators.mini.train import train_from_command_line
from generators.training import Recipe, StepRandom, TrainingTask
from metrics.flow.raft import RAFT_MINI, build_raft, save_raft

PAIR_SIZE = 128
"""Side length of the input frames in pixels. MAWE resizes frames to this size in the `mini` profile."""

TRAINING_UPDATES = 4
"""Number of recurrent updates in training. One more than at inference, and 20 % cheaper than six."""


class RaftTask(TrainingTask):
    """Optical flow training with an L1 loss on every recurrent update, weighted toward the later updates."""

    name = "raft"
    recipe = Recipe(
        steps=18000, batch=6, learning_rate=9e-4, weight_decay=1e-4, ema_decay=0.998, mixed_precision="bf16"
    )

    def build(self) -> nn.Module:
        """Create the untrained network."""
        network: nn.Module = build_raft(RAFT_MINI)
        return network

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, float]]:
        """Compute the sequence loss of one batch, and its end-point error in pixels at 128 x 128.

        Source: Teed and Deng, RAFT (arXiv:2003.12039), eq. 7 with gamma 0.8.
        """
        first, second, truth, weight = sample_flow_batch(random.scenes, self.recipe.batch)
        flows = network(augment(first, random.noise), augment(second, random.noise), num_flow_updates=TRAINING_UPDATES)
        errors = [((flow.float() - truth).abs() * weight).mean() for flow in flows]
        loss = torch.stack([0.8 ** (TRAINING_UPDATES - 1 - i) * error for i, error in enumerate(errors)]).sum()
        epe = (flows[-1].float() - truth).norm(dim=1).mean()
        return loss, {"epe": epe.item(), "motion": truth.norm(dim=1).mean().item()}

    def export(self, network: Any, weights: Path) -> None:
        """Save the trained network to the `raft` subfolder of `weights`."""
        save_raft(network, RAFT_MINI, weights / "raft")


def sample_flow_batch(rng: np.random.Generator, count: int) -> tuple[Tensor, Tensor, Tensor, Tensor]:
    """Render `count` frame pairs with their ground-truth flow.

    85 % of the pairs are consecutive frames. The others are up to three frames apart, forward or backward in time.

    Returns:
        The first and the second frames [count, 3, 128, 128] in [-1, 1], the flow [count, 2, 128, 128] in pixels, and
        loss weights [count, 1, 128, 128] with mean 1. Object pixels get twice the weight of the background, which is
        five times as large and easier to predict.
    """
    pairs, flows, object_masks = [], [], []
    for _ in range(count):
        clip, _ = random_clip(rng, two_object_rate=0.4)
        t = rng.uniform(0, 200)
        step = 1.0 if rng.random() < 0.85 else rng.uniform(-3, 3)
        pairs.append(clip.render_at(np.array([t, t + step])))
        flows.append(clip.flow(t, step, PAIR_SIZE)[0])
        object_masks.append(clip.layers(t, PAIR_SIZE) > 0)
    frames = interpolate(
        to_tensor(np.concatenate(pairs)), size=(PAIR_SIZE, PAIR_SIZE), mode="bilinear", align_corners=False
    )
    weight = 1 + torch.from_numpy(np.stack(object_masks)).float().unsqueeze(1)
    return frames[::2], frames[1::2], torch.from_numpy(np.stack(flows)), weight / weight.mean()


def augment(frames: Tensor, noise: torch.Generator) -> Tensor:
    """Add noise and a brightness change, as found in generated video, to a random half of the frames.

    The other frames stay clean, because on a weakly textured background noise hides motions of a tenth of a pixel.
    """
    count = frames.shape[0]
    is_augmented = (torch.rand(count, 1, 1, 1, generator=noise) < 0.5).float()
    strength = 0.03 * torch.rand(count, 1, 1, 1, generator=noise)
    brightness = 0.03 * torch.randn(count, 1, 1, 1, generator=noise)
    return (frames + is_augmented * (strength * torch.randn(frames.shape, generator=noise) + brightness)).clamp(-1, 1)


if __name__ == "__main__":
    train_from_command_line({"raft": RaftTask}, "python -m bench.studies.raft_training", __doc__ or "")
