"""Training task of the streaming network: the denoising loss (eq. 3), and which parameters learn.

A clip is cut in three: an anchor frame from its first part, the conditioning frames, and the window, whose first frames
are the conditioning frames. The network learns to denoise the window. At initialisation its output equals that of the
base model, since the layers that add the memories start at zero.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Literal

import torch
from diffusers import DDIMScheduler
from torch import Tensor, nn
from torch.nn.functional import conv2d, mse_loss

from generators.streaming_t2v.cam import FrameEncoder
from generators.streaming_t2v.network import StreamingNetwork
from generators.streaming_t2v.training_samples import Sample, SampleSource
from generators.training import Recipe, StepRandom, TrainingTask, trainable_parameters

TrainedParts = Literal["released", "memories", "miniature"]
"""Which parameters are trained.

released: everything but the temporal layers of the base model, as in the released last stage.
memories: CAM and APM only; the base model stays as it is.
miniature: as memories, but a copied encoder half stays the copy it is, apart from CAM's input convolution, which is
    what a small store of weights can hold; and the base model's temporal layers in the decoder half, which read what
    the memories bring. Concatenation brings it to the encoder half, and so trains those of the encoder half, too. The
    first temporal transformer, the largest layer, is always left alone.
"""

NETWORK_PARTS = {
    "CAM: frame encoder": ("cam.controlnet_cond_embedding.",),
    "CAM: encoder half": ("cam.encoder.",),
    "CAM: mergers": ("injector.",),
    "sparse encoder": ("sparse.",),
    "APM: anchor MLP": ("anchor_tokens.",),
    "APM: projection blocks": (".attn2.processor.",),
    "base model: temporal layers": (".temp_attentions.", ".temp_convs.", ".transformer_in."),
    "base model: spatial layers": ("unet.",),
}
"""Parts of the network (what their parameters' names contain); the first that matches counts."""

WARM_UP_LEARNING_RATE = 3e-3
"""Peak learning rate of the frame encoder's warm-up."""


@dataclass(frozen=True)
class ParameterCount:
    """One row of the table of what is trained."""

    part: str
    parameters: int
    trained: int


def network_part(name: str) -> str:
    """The part of the network a parameter belongs to."""
    return next(part for part, marks in NETWORK_PARTS.items() if any(mark in f".{name}" for mark in marks))


def set_trainable(network: StreamingNetwork, trained: TrainedParts) -> None:
    """Freezes what is not trained.

    The input convolution of a network that reads conditioning frames by concatenation always is.
    """
    concat = network.config.short_term == "concat"
    for name, parameter in network.named_parameters():
        parameter.requires_grad_((concat and name.startswith("unet.conv_in.")) or _is_trained(name, trained, concat))


def _is_trained(name: str, trained: TrainedParts, concat: bool) -> bool:
    part = network_part(name)
    if trained == "released":
        return part != "base model: temporal layers"
    if trained == "memories":
        return not part.startswith("base model")
    if part == "base model: temporal layers":
        return name.startswith("unet.up_blocks.") or (concat and not name.startswith("unet.transformer_in."))
    if ".encoder." in name:
        return name.startswith("cam.encoder.conv_in.")
    return not part.startswith("base model")


def parameter_table(network: StreamingNetwork) -> list[ParameterCount]:
    """How many parameters each part has and how many of them are trained, parts without any left out."""
    counts = {part: [0, 0] for part in NETWORK_PARTS}
    for name, parameter in network.named_parameters():
        count = counts[network_part(name)]
        count[0] += parameter.numel()
        count[1] += parameter.numel() * parameter.requires_grad
    return [ParameterCount(part, total, on) for part, (total, on) in counts.items() if total]


def denoising_loss(
    network: nn.Module, samples: list[Sample], scheduler: DDIMScheduler, random: torch.Generator, noise_draws: int = 1
) -> Tensor:
    """Mean squared error of the network's prediction for noisy windows (eq. 3).

    Args:
        network: called as `WindowPredictor`, wrapped for several processes or not.
        scheduler: noise schedule; its prediction_type says whether noise or velocity is predicted.
        random: draws timesteps and noise, on its own device.
        noise_draws: a timestep is the largest of so many uniform ones.
    """
    device = next(network.parameters()).device
    latents, *conditioning = (
        torch.stack([getattr(sample, part) for sample in samples]).to(device)
        for part in ("latents", "text", "anchor", "frames", "known")
    )
    noise = torch.randn(latents.shape, generator=random, device=random.device).to(device)
    steps = scheduler.config.num_train_timesteps
    drawn = torch.randint(steps, (noise_draws, len(samples)), generator=random, device=random.device)
    timesteps = drawn.amax(dim=0).to(device)
    velocity = scheduler.config.prediction_type == "v_prediction"
    target = scheduler.get_velocity(latents, noise, timesteps) if velocity else noise
    predicted = network(scheduler.add_noise(latents, noise, timesteps), timesteps, *conditioning)
    return mse_loss(predicted.float(), target)


class WindowPredictor(nn.Module):
    """The network with its conditioning in one call, so that wrappers for several GPUs see every parameter."""

    def __init__(self, network: StreamingNetwork) -> None:
        super().__init__()
        self.network = network

    def forward(
        self, noisy: Tensor, timesteps: Tensor, text: Tensor, anchors: Tensor, frames: Tensor, known: Tensor
    ) -> Tensor:
        """The prediction [B, C, F, h, w]; the conditioning is that of a batch of `Sample`."""
        last = known.transpose(1, 2) if self.network.reads_latents else frames
        predicted: Tensor = self.network(noisy, timesteps, self.network.prepare(text, anchors[:, None], last))
        return predicted


@dataclass
class StreamingTask(TrainingTask):
    """A streaming network for the loop in `generators.training`, which writes it into the folder `network`.

    Attributes:
        network: changed in place.
        noise_draws: a timestep is the largest of so many uniform ones; 1 as released. More of them spend a small budget
            where the memories matter: with little noise left, the base model needs none.
    """

    name = "streaming_t2v"
    exports_checkpoints = True

    network: StreamingNetwork
    data: SampleSource
    scheduler: DDIMScheduler
    recipe: Recipe
    trained: TrainedParts = "released"
    noise_draws: int = 1

    def build(self) -> nn.Module:
        set_trainable(self.network, self.trained)
        return WindowPredictor(self.network)

    def groups(self, network: nn.Module) -> list[dict[str, Any]]:
        """All parameters decay, as released."""
        return [{"params": trainable_parameters(network)}]

    def loss(self, network: nn.Module, random: StepRandom) -> tuple[Tensor, dict[str, float | Tensor]]:
        samples = [self.data.sample(random.scenes) for _ in range(self.recipe.batch)]
        return denoising_loss(network, samples, self.scheduler, random.noise, self.noise_draws), {}

    def sizes(self) -> dict[str, Any]:
        return asdict(self.network.config)

    def export(self, network: nn.Module, weights: Path) -> None:
        self.network.save_pretrained(weights / "network")


def warm_up_frame_encoder(
    network: StreamingNetwork, data: SampleSource, steps: int, batch: int, seed: int
) -> Iterator[float]:
    """Trains the frame encoder alone, at low cost, before the whole network; yields the relative error of each step.

    It learns to replace autoencoder and input convolution: its targets are the features that the copied encoder half
    computes from the frame's latents, which the following layers can already use. A network without a frame encoder
    yields nothing.
    """
    encoder = next((module for module in network.modules() if isinstance(module, FrameEncoder)), None)
    if encoder is None:
        return
    first = network.unet.conv_in.weight.detach()
    optimiser = torch.optim.AdamW(encoder.parameters(), lr=WARM_UP_LEARNING_RATE)
    for step in range(steps):
        for group in optimiser.param_groups:
            group["lr"] = WARM_UP_LEARNING_RATE * 0.5 * (1 + math.cos(math.pi * step / steps))
        rng = StepRandom.of("frame_encoder", step, seed=seed).scenes
        samples = [data.sample(rng) for _ in range(batch)]
        frames = torch.cat([sample.frames for sample in samples]).to(first)
        known = torch.cat([sample.known.transpose(0, 1) for sample in samples]).to(first)
        if encoder.conv_in.in_channels > frames.shape[1]:  # the sparse encoder's mask
            frames = torch.cat([frames, torch.ones_like(frames[:, :1])], dim=1)
        target = conv2d(known, first, padding=1)
        loss = mse_loss(encoder(frames), target)
        loss.backward()  # type: ignore[no-untyped-call]
        optimiser.step()
        optimiser.zero_grad()
        yield float(loss.detach() / target.var())
