"""The training task of the streaming network: the denoising loss (eq. 3) and the choice of trainable parameters.

A sample has three parts: a window of a clip, the conditioning frames (the window's first frames), and an anchor frame
from earlier in the clip. The network learns to denoise the window. At initialization its output equals the base
model's, because the layers that inject the memories start at zero.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Literal

import torch
from diffusers import DDIMScheduler
from torch import Tensor, nn
from torch.nn.functional import conv2d, mse_loss

from generators.streaming_t2v.cam import FrameEncoder
from generators.streaming_t2v.network import DECODER_PREFIXES, StreamingNetwork
from generators.streaming_t2v.training_samples import Sample, SampleSource
from generators.training import Recipe, StepRandom, TrainingTask, trainable_parameters

TrainedParts = Literal["released", "memories", "miniature", "short-term"]
"""The set of parameters to train.

released: everything except the base model's temporal layers, as in the last stage of the official training.
memories: only CAM and APM. The base model is frozen.
miniature: the setting of the toy models, which keeps their weights files small. It is like "memories", but a copied
    encoder half stays frozen except for CAM's input convolution. It also trains the temporal layers in the base model's
    decoder half, which process the output of the memories. With concatenation, the conditioning enters the encoder
    half, so its temporal layers are trained as well. The first temporal transformer, the largest layer, is always
    frozen.
short-term: like "miniature", but with the whole encoder half that reads the conditioning frames, and without APM. That
    encoder half is the copy in CAM or in the sparse encoder. With concatenation, it is the base model's own. Dropout
    is off, so that the temporal convolutions learn the order of the frames under the conditions of inference.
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
"""Maps each part of the network to substrings of its parameter names. The first match applies."""

WARM_UP_LEARNING_RATE = 3e-3
"""Peak learning rate of the frame encoder's warm-up."""


@dataclass(frozen=True)
class ParameterCount:
    """The total and the trainable number of parameters of one part of the network."""

    part: str
    parameters: int
    trained: int


def network_part(name: str) -> str:
    """Return the key of `NETWORK_PARTS` that a parameter belongs to."""
    return next(part for part, patterns in NETWORK_PARTS.items() if any(pattern in f".{name}" for pattern in patterns))


def is_apm_parameter(name: str) -> bool:
    """Return whether a parameter of a streaming network belongs to APM."""
    return network_part(name).startswith("APM")


def set_trainable(network: StreamingNetwork, trained: TrainedParts) -> None:
    """Freeze all parameters except those selected by `trained`.

    A network that is conditioned by concatenation always trains its input convolution.
    """
    concat = network.config.short_term == "concat"
    for name, parameter in network.named_parameters():
        is_concat_input = concat and name.startswith("unet.conv_in.")
        parameter.requires_grad_(is_concat_input or _is_trained(name, trained, concat))


def _is_trained(name: str, trained: TrainedParts, concat: bool) -> bool:
    part = network_part(name)
    if trained == "released":
        return part != "base model: temporal layers"
    if trained == "memories":
        return not part.startswith("base model")
    if trained == "short-term" and is_apm_parameter(name):
        return False
    if trained == "short-term" and _is_in_conditioned_encoder(name, concat):
        return True
    if part == "base model: temporal layers":
        return name.startswith("unet.up_blocks.") or (concat and not name.startswith("unet.transformer_in."))
    if ".encoder." in name:
        return name.startswith("cam.encoder.conv_in.")
    return not part.startswith("base model")


def _is_in_conditioned_encoder(name: str, concat: bool) -> bool:
    """Return whether a parameter belongs to the encoder half that reads the conditioning frames."""
    if concat:
        return name.startswith("unet.") and not name.removeprefix("unet.").startswith(DECODER_PREFIXES)
    return ".encoder." in name


def _disable_dropout(network: nn.Module) -> None:
    for module in network.modules():
        if isinstance(module, nn.Dropout):
            module.p = 0.0


def parameter_table(network: StreamingNetwork) -> list[ParameterCount]:
    """Count the total and the trainable parameters of each part that the network has."""
    counts = {part: [0, 0] for part in NETWORK_PARTS}
    for name, parameter in network.named_parameters():
        count = counts[network_part(name)]
        count[0] += parameter.numel()
        count[1] += parameter.numel() * parameter.requires_grad
    return [ParameterCount(part, total, trainable) for part, (total, trainable) in counts.items() if total]


@dataclass(frozen=True)
class Rehearsal:
    """Distillation that keeps a network's behavior for complete captions during fine-tuning. This is our addition.

    Only samples with a shortened caption (`Sample.full_text`) get their true target. The others get the frozen
    network's prediction. It contains no sampling noise, so its error can have a large weight.

    Attributes:
        network: the frozen network from before the fine-tuning.
        weight: the weight of that error in the loss. The error from a true target has weight 1.

    Source: Li and Hoiem, Learning without Forgetting (arXiv:1606.09282).
    """

    network: WindowPredictor
    weight: float


def denoising_loss(
    network: nn.Module,
    samples: list[Sample],
    scheduler: DDIMScheduler,
    random: torch.Generator,
    noise_draws: int = 1,
    rehearsal: Rehearsal | None = None,
) -> Tensor:
    """Return the mean squared error of the network's prediction for noised windows (eq. 3).

    Args:
        network: a `WindowPredictor`, possibly wrapped for distributed training.
        scheduler: the noise schedule. Its `prediction_type` selects noise or velocity as the target.
        random: generator for the timesteps and the noise, which are sampled on its device.
        noise_draws: each timestep is the maximum of this many uniform samples.
    """
    device = next(network.parameters()).device
    latents = torch.stack([sample.latents for sample in samples]).to(device)
    noise = torch.randn(latents.shape, generator=random, device=random.device).to(device)
    steps = scheduler.config.num_train_timesteps
    candidates = torch.randint(steps, (noise_draws, len(samples)), generator=random, device=random.device)
    timesteps = candidates.amax(dim=0).to(device)
    predicts_velocity = scheduler.config.prediction_type == "v_prediction"
    target = scheduler.get_velocity(latents, noise, timesteps) if predicts_velocity else noise
    noisy = scheduler.add_noise(latents, noise, timesteps)
    predicted = network(noisy, timesteps, *_stack_conditioning(samples, device)).float()
    if rehearsal is None:
        return mse_loss(predicted, target)

    weights = torch.ones(len(samples), device=device)
    rows = [row for row, sample in enumerate(samples) if sample.full_text is None]
    if rows:
        conditioning = _stack_conditioning([samples[row] for row in rows], device)
        with torch.no_grad():
            target[rows] = rehearsal.network(noisy[rows], timesteps[rows], *conditioning).to(target.dtype)
        weights[rows] = rehearsal.weight
    errors = mse_loss(predicted, target, reduction="none").flatten(1).mean(dim=1)
    return (weights * errors).mean()


def _stack_conditioning(samples: list[Sample], device: torch.device) -> list[Tensor]:
    """Return the batched conditioning of the samples, in the order of `WindowPredictor.forward`."""
    parts = ("text", "anchor", "frames", "known")
    return [torch.stack([getattr(sample, part) for sample in samples]).to(device) for part in parts]


class WindowPredictor(nn.Module):
    """Wrapper that prepares the conditioning inside `forward`, so that distributed training tracks every parameter."""

    def __init__(self, network: StreamingNetwork) -> None:
        super().__init__()
        self.network = network

    def forward(
        self, noisy: Tensor, timesteps: Tensor, text: Tensor, anchors: Tensor, frames: Tensor, known: Tensor
    ) -> Tensor:
        """Return the prediction [B, C, F, h, w]. The conditioning arguments are the batched fields of `Sample`."""
        memory_input = known.transpose(1, 2) if self.network.reads_latents else frames
        predicted: Tensor = self.network(noisy, timesteps, self.network.prepare(text, anchors[:, None], memory_input))
        return predicted


@dataclass
class StreamingTask(TrainingTask):
    """Training task for a streaming network, which is exported to the subfolder `network`.

    Attributes:
        network: the network, which is trained in place.
        noise_draws: each timestep is the maximum of this many uniform samples; the official training uses 1. Larger
            values focus a small training budget on high noise levels. At low noise, the base model needs no memory.
        apm_learning_rate_factor: APM's learning rate, relative to the recipe's.
        held_out: samples on which `evaluate` measures the loss, always with the same noise.
        held_out_id: a checksum of the held-out data. Only losses with the same one are comparable.
        fps: the frame rate at which `data` samples its videos, or None for every frame. Resuming requires the same.
    """

    name = "streaming_t2v"
    exports_checkpoints = True

    network: StreamingNetwork
    data: SampleSource
    scheduler: DDIMScheduler
    recipe: Recipe
    trained: TrainedParts = "released"
    noise_draws: int = 1
    apm_learning_rate_factor: float = 1.0
    rehearsal: Rehearsal | None = None
    held_out: Sequence[Sample] = ()
    held_out_id: int = 0
    fps: float | None = None

    def build(self) -> nn.Module:
        set_trainable(self.network, self.trained)
        if self.trained == "short-term":
            _disable_dropout(self.network)
        return WindowPredictor(self.network)

    def groups(self, network: nn.Module) -> list[dict[str, Any]]:
        """Give all parameters weight decay, as the official training does. APM may get its own learning rate."""
        if self.apm_learning_rate_factor == 1 or not self.network.config.long_term:
            return [{"params": trainable_parameters(network)}]
        trainable = {name: parameter for name, parameter in self.network.named_parameters() if parameter.requires_grad}
        apm = [parameter for name, parameter in trainable.items() if is_apm_parameter(name)]
        others = [parameter for name, parameter in trainable.items() if not is_apm_parameter(name)]
        return [{"params": others}, {"params": apm, "lr_factor": self.apm_learning_rate_factor}]

    def loss(self, network: nn.Module, random: StepRandom) -> tuple[Tensor, dict[str, float | Tensor]]:
        samples = [self.data.sample(random.scenes) for _ in range(self.recipe.batch)]
        return denoising_loss(network, samples, self.scheduler, random.noise, self.noise_draws, self.rehearsal), {}

    @torch.no_grad()
    def evaluate(self, network: nn.Module) -> dict[str, float]:
        noise = StepRandom.of("held_out", 0).noise
        losses = [denoising_loss(network, [one], self.scheduler, noise, self.noise_draws) for one in self.held_out]
        if not losses:
            return {}
        return {"held_out_loss": round(float(torch.stack(losses).mean()), 6), "held_out_id": self.held_out_id}

    def sizes(self) -> dict[str, Any]:
        return asdict(self.network.config) | {"trained": self.trained, "fps": self.fps}

    def export(self, network: nn.Module, weights: Path) -> None:
        self.network.save_pretrained(weights / "network")


def warm_up_frame_encoder(
    network: StreamingNetwork, data: SampleSource, steps: int, batch: int, seed: int
) -> Iterator[float]:
    """Pretrain the frame encoder alone, which is cheap, and yield the relative error of each step.

    The frame encoder learns to imitate the VAE encoder followed by the U-Net's input convolution. The copied encoder
    half can use such features immediately. For a network without a frame encoder, nothing is yielded.
    """
    encoder = next((module for module in network.modules() if isinstance(module, FrameEncoder)), None)
    if encoder is None:
        return
    conv_in_weight = network.unet.conv_in.weight.detach()
    optimizer = torch.optim.AdamW(encoder.parameters(), lr=WARM_UP_LEARNING_RATE)
    for step in range(steps):
        for group in optimizer.param_groups:
            group["lr"] = WARM_UP_LEARNING_RATE * 0.5 * (1 + math.cos(math.pi * step / steps))
        rng = StepRandom.of("frame_encoder", step, seed=seed).scenes
        samples = [data.sample(rng) for _ in range(batch)]
        frames = torch.cat([sample.frames for sample in samples]).to(conv_in_weight)
        latents = torch.cat([sample.known.transpose(0, 1) for sample in samples]).to(conv_in_weight)
        if encoder.conv_in.in_channels > frames.shape[1]:  # the sparse encoder's mask
            frames = torch.cat([frames, torch.ones_like(frames[:, :1])], dim=1)
        target = conv2d(latents, conv_in_weight, padding=1)
        loss = mse_loss(encoder(frames), target)
        loss.backward()  # type: ignore[no-untyped-call]
        optimizer.step()
        optimizer.zero_grad()
        yield float(loss.detach() / target.var())
