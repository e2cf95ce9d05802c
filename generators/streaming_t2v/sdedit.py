"""SDEdit with a high-resolution video model: the noise schedule, solver and guidance of the refinement stage.

The refiner noises an upscaled video to an intermediate level and denoises it again. This preserves the layout and the
motion, and generates new detail.

Example:
    >>> schedule = refiner_sigmas()
    >>> round(float(schedule[599]), 5)
    0.97236
    >>> len(solver_sigmas(schedule, start=599, steps=30))
    31
"""

import math
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np
import torch
from torch import Tensor

from generators.streaming_t2v.blending import LatentChunk

RELEASED_START = 599
"""The timestep, out of 1000, at which the official pipeline starts: `total_noise_levels` - 1."""

GuidedVelocity = Callable[[LatentChunk, Tensor, int], tuple[Tensor, Tensor]]
"""Function (chunk, scaled latents [C, F, h, w], timestep) -> (unconditional, conditional) v-prediction."""

Noise = Callable[[int, LatentChunk], Tensor]
"""Function (step, chunk) -> standard normal noise in the shape of the latents. Step -1 gives the initial noise."""


def refiner_sigmas(count: int = 1000, low: float = -15.0, high: float = 15.0) -> Tensor:
    """Return the noise level sigma of each training timestep of the refiner, float32 [count], rising to exactly 1.

    The log signal-to-noise ratio follows a cosine schedule that is shifted by 2 at the clean end and by 4 at the noisy
    end. The levels are then scaled so that the last one is pure noise.

    Source: Hoogeboom et al., simple diffusion (arXiv:2301.11093), eq. 4-6; ModelScope's video_to_video,
    schedules_sdedit.py.
    """
    time = torch.linspace(0, 1, count, dtype=torch.float64)
    first = math.atan(math.exp(-0.5 * high))
    last = math.atan(math.exp(-0.5 * low))
    cosine = -2 * torch.log(torch.tan(first + time * (last - first)))
    log_snr = cosine - 2 * ((1 - time) * math.log(2) + time * math.log(4))
    sigmas = torch.sqrt(torch.sigmoid(-log_snr))
    return (sigmas / sigmas[-1]).float()


def _noise_to_signal_ratio(schedule: Tensor) -> Tensor:
    """Return sigma / alpha for every timestep. It is infinite at the last one."""
    sigmas = schedule.double()
    return sigmas / torch.sqrt(1 - sigmas**2)


def solver_sigmas(schedule: Tensor, start: int, steps: int) -> Tensor:
    """Return sigma / alpha at the solver's times, descending to 0. There is one more entry than network calls.

    There are `steps` + 1 evenly spaced times from `start` downward, and the lowest is replaced by sigma = 0. Rounding
    sometimes adds a time at the lower end (for example with 6 steps from 599). There is then one more network call, as
    in the official code.

    Source: ModelScope's video_to_video, diffusion_sdedit.py ("trailing" discretization).
    """
    if steps < 1 or not 0 <= start < len(schedule) - 1:
        raise ValueError(
            f"cannot refine with {steps} steps from timestep {start}: need at least 1 step and 0 <= timestep < "
            f"{len(schedule) - 1}"
        )
    times = np.arange(start, -1, -((start + 1) / (steps + 1))).clip(0)
    levels = _noise_to_signal_ratio(schedule).log().numpy()
    below = np.floor(times).astype(int)
    above = np.ceil(times).astype(int)
    weight = times - below
    sigmas = np.exp((1 - weight) * levels[below] + weight * levels[above])
    return torch.from_numpy(np.append(sigmas[:-1], 0.0)).float()


def nearest_timestep(schedule: Tensor, sigma: float) -> int:
    """Return the timestep whose sigma / alpha is nearest to `sigma` on a logarithmic scale."""
    levels = _noise_to_signal_ratio(schedule).log().numpy()[:-1]  # the last is infinite
    return int(np.round(np.interp(math.log(sigma), levels, np.arange(len(levels)))))


def guided_prediction(negative: Tensor, positive: Tensor, scale: float, rescale: float) -> Tensor:
    """Apply classifier-free guidance, and rescale the result toward the conditional prediction's standard deviation.

    Source: Lin et al., Common diffusion noise schedules (arXiv:2305.08891), eq. 15-16.
    """
    out = negative + scale * (positive - negative)
    return out * (rescale * positive.std() / out.std() + (1 - rescale))


@dataclass(frozen=True)
class SDEdit:
    """DPM-Solver++(2M) SDE with midpoint correction over the official noise levels. It implements `blending.Solver`.

    Latents are stored in the solver's variable x = latents / alpha.

    Attributes:
        schedule: sigma of every training timestep.
        start: timestep up to which noise is added.
        guidance_rescale: strength of guidance rescaling, 0..1.
        known: clean latents [C, T, h, w] of the video's first frames, which replace the predictions for those frames.
    """

    velocity: GuidedVelocity
    noise: Noise
    schedule: Tensor
    start: int = RELEASED_START
    steps: int = 30
    guidance_scale: float = 7.5
    guidance_rescale: float = 0.2
    known: Tensor | None = None

    @cached_property
    def sigmas(self) -> list[float]:
        """The ratio sigma / alpha at every step, followed by 0."""
        return [float(sigma) for sigma in solver_sigmas(self.schedule, self.start, self.steps)]

    @property
    def num_steps(self) -> int:
        return len(self.sigmas) - 1

    def begin(self, chunk: LatentChunk) -> LatentChunk:
        """Add the initial noise to a chunk of clean latents.

        The official code multiplies by sigma / alpha where it should multiply by 1 / alpha, so the network's first
        input is scaled by sigma = 0.972. We reproduce this at the official start timestep, because the paper's results
        include it. We do not reproduce it at lower timesteps, where the error would be larger (0.47 at timestep 150).
        """
        sigma = self.schedule[self.start]
        alpha = torch.sqrt(1 - sigma**2)
        noisy = alpha * chunk.latents + sigma * self.noise(-1, chunk)
        return replace(chunk, latents=noisy * self.sigmas[0] if self.start == RELEASED_START else noisy / alpha)

    def predict(self, chunk: LatentChunk, step: int) -> LatentChunk:
        """Predict the chunk's clean latents. Guidance is rescaled per chunk."""
        sigma = self.sigmas[step]
        timestep = nearest_timestep(self.schedule, sigma)
        scaled = chunk.latents / math.sqrt(1 + sigma**2)
        negative, positive = self.velocity(chunk, scaled, timestep)
        velocity = guided_prediction(negative, positive, self.guidance_scale, self.guidance_rescale)
        level = self.schedule[timestep]
        clean = torch.sqrt(1 - level**2) * scaled - level * velocity
        if self.known is not None:
            known = self.known[:, chunk.start : chunk.start + clean.shape[1]].to(clean)
            clean = torch.cat([known, clean[:, known.shape[1] :]], dim=1)
        return replace(chunk, latents=clean, noisy=chunk.latents)

    def advance(self, chunk: LatentChunk, step: int) -> LatentChunk:
        """Compute the noisy latents for the next step from the prediction.

        Source: Lu et al., DPM-Solver++ (arXiv:2211.01095), SDE variant of algorithm 2 in k-diffusion's form
        ("dpmpp_2m_sde", solver_type "midpoint", eta 1).
        """
        sigma = self.sigmas[step]
        next_sigma = self.sigmas[step + 1]
        clean = chunk.latents
        assert chunk.noisy is not None, "call `predict` before `advance`"
        if next_sigma == 0:
            return chunk
        step_size = math.log(sigma / next_sigma)
        noise_fraction = -math.expm1(-2 * step_size)
        latents = (next_sigma / sigma) * math.exp(-step_size) * chunk.noisy + noise_fraction * clean
        if chunk.previous is not None:
            ratio = step_size / math.log(self.sigmas[step - 1] / sigma)
            latents = latents + 0.5 * noise_fraction * ratio * (clean - chunk.previous)
        latents = latents + next_sigma * math.sqrt(noise_fraction) * self.noise(step, chunk)
        return replace(chunk, latents=latents, previous=clean)
