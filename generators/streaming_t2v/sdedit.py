"""SDEdit with a high-resolution video model: noise levels, solver and guidance of the refinement stage.

The refiner adds noise to an enlarged video up to a medium level and denoises it again, which keeps layout and motion
and generates new detail.

Example:
    >>> schedule = refiner_sigmas()
    >>> round(float(schedule[599]), 5)
    0.97236
    >>> len(solver_sigmas(schedule, start=599, steps=30))
    31
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np
import torch
from torch import Tensor

from generators.streaming_t2v.blending import LatentChunk

__all__ = [
    "RELEASED_START",
    "GuidedVelocity",
    "Noise",
    "SDEdit",
    "guided_prediction",
    "nearest_timestep",
    "refiner_sigmas",
    "solver_sigmas",
]

RELEASED_START = 599
"""Noise level, a timestep of 1000, from which the released pipeline starts: `total_noise_levels` - 1."""

GuidedVelocity = Callable[[LatentChunk, Tensor, int], tuple[Tensor, Tensor]]
"""Network: a chunk, its scaled latents [C, F, h, w] and a timestep -> v-predictions (without prompt, with prompt)."""

Noise = Callable[[int, LatentChunk], Tensor]
"""Unit noise shaped like the latents of a chunk, for a step; step -1 is the noise that the video starts from."""


def refiner_sigmas(count: int = 1000, low: float = -15.0, high: float = 15.0) -> Tensor:
    """Noise level sigma of every timestep of the refiner's training, [count], float32, ascending to exactly 1.

    The log signal-to-noise ratio falls along a cosine schedule, shifted by 2 at the clean end and by 4 at the noisy
    end; the whole is scaled so that the last level is pure noise.

    Source: Hoogeboom et al., simple diffusion (arXiv:2301.11093), eq. 4-6; ModelScope's video_to_video,
    schedules_sdedit.py.
    """
    time = torch.linspace(0, 1, count, dtype=torch.float64)
    first, last = math.atan(math.exp(-0.5 * high)), math.atan(math.exp(-0.5 * low))
    cosine = -2 * torch.log(torch.tan(first + time * (last - first)))
    log_snr = cosine - 2 * ((1 - time) * math.log(2) + time * math.log(4))
    sigmas = torch.sqrt(torch.sigmoid(-log_snr))
    return (sigmas / sigmas[-1]).float()


def _noise_to_signal_ratio(schedule: Tensor) -> Tensor:
    """Sigma / alpha of every timestep, infinite at the last."""
    sigmas = schedule.double()
    return sigmas / torch.sqrt(1 - sigmas**2)


def solver_sigmas(schedule: Tensor, start: int, steps: int) -> Tensor:
    """Sigma / alpha at the solver's times, descending, the last one 0; one more entry than network calls.

    Times run down from `start` in equal parts, `steps` + 1 of them; the last but one is left out. Where rounding puts
    one more time at the lower end (as for 6 steps from 599), there is one more call, as in the released code.

    Source: ModelScope's video_to_video, diffusion_sdedit.py ("trailing" discretization).
    """
    if steps < 1 or not 0 <= start < len(schedule) - 1:
        raise ValueError(f"{steps} steps from level {start}: need at least 1 step and 0 <= level < {len(schedule) - 1}")
    times = np.arange(start, -1, -((start + 1) / (steps + 1))).clip(0)
    levels = _noise_to_signal_ratio(schedule).log().numpy()
    below, above = np.floor(times).astype(int), np.ceil(times).astype(int)
    weight = times - below
    sigmas = np.exp((1 - weight) * levels[below] + weight * levels[above])
    return torch.from_numpy(np.append(sigmas[:-1], 0.0)).float()


def nearest_timestep(schedule: Tensor, sigma: float) -> int:
    """The timestep whose sigma / alpha is nearest, measured in its logarithm."""
    levels = _noise_to_signal_ratio(schedule).log().numpy()[:-1]  # the last is infinite
    return int(np.round(np.interp(math.log(sigma), levels, np.arange(len(levels)))))


def guided_prediction(negative: Tensor, positive: Tensor, scale: float, rescale: float) -> Tensor:
    """Classifier-free guidance whose spread is pulled back towards that of the prompt's own prediction.

    Source: Lin et al., Common diffusion noise schedules (arXiv:2305.08891), eq. 15-16.
    """
    out = negative + scale * (positive - negative)
    return out * (rescale * positive.std() / out.std() + (1 - rescale))


@dataclass(frozen=True)
class SDEdit:
    """DPM-Solver++(2M) SDE with midpoint correction over the released noise levels; a `blending.Solver`.

    Latents are kept in the solver's variable x = latents / alpha.

    Attributes:
        schedule: sigma of every training timestep.
        start: timestep up to which noise is added.
        guidance_rescale: how far the spread of the guided prediction is pulled back, 0..1.
        known: latents [C, T, h, w] that the video begins with, which take the place of what is predicted for them.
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
        """Sigma / alpha at every step and 0 at the end."""
        return [float(sigma) for sigma in solver_sigmas(self.schedule, self.start, self.steps)]

    @property
    def num_steps(self) -> int:
        return len(self.sigmas) - 1

    def begin(self, chunk: LatentChunk) -> LatentChunk:
        """The chunk, whose latents were clean, with the start noise.

        The released code multiplies by sigma / alpha at the first time where 1 / alpha is meant, so that the network
        first sees its input scaled by sigma = 0.972. This is reproduced at the released start level, because the
        paper's results include it, and not at lower ones, where the error would grow (0.47 at 150).
        """
        sigma = self.schedule[self.start]
        alpha = torch.sqrt(1 - sigma**2)
        noisy = alpha * chunk.latents + sigma * self.noise(-1, chunk)
        return replace(chunk, latents=noisy * self.sigmas[0] if self.start == RELEASED_START else noisy / alpha)

    def predict(self, chunk: LatentChunk, step: int) -> LatentChunk:
        """See `blending.Solver`; guidance is rescaled per chunk."""
        sigma = self.sigmas[step]
        timestep = nearest_timestep(self.schedule, sigma)
        scaled = chunk.latents / math.sqrt(1 + sigma**2)
        negative, positive = self.velocity(chunk, scaled, timestep)
        velocity = guided_prediction(negative, positive, self.guidance_scale, self.guidance_rescale)
        level = self.schedule[timestep]
        clean = torch.sqrt(1 - level**2) * scaled - level * velocity
        if self.known is not None:
            given = self.known[:, chunk.start : chunk.start + clean.shape[1]].to(clean)
            clean = torch.cat([given, clean[:, given.shape[1] :]], dim=1)
        return replace(chunk, latents=clean, noisy=chunk.latents)

    def advance(self, chunk: LatentChunk, step: int) -> LatentChunk:
        """See `blending.Solver`.

        Source: Lu et al., DPM-Solver++ (arXiv:2211.01095), SDE variant of algorithm 2 in k-diffusion's form
        ("dpmpp_2m_sde", solver_type "midpoint", eta 1).
        """
        sigma, following, clean = self.sigmas[step], self.sigmas[step + 1], chunk.latents
        assert chunk.noisy is not None, "a step begins with `predict`"
        if following == 0:
            return chunk
        length = math.log(sigma / following)
        fresh = -math.expm1(-2 * length)
        latents = (following / sigma) * math.exp(-length) * chunk.noisy + fresh * clean
        if chunk.previous is not None:
            ratio = length / math.log(self.sigmas[step - 1] / sigma)
            latents = latents + 0.5 * fresh * ratio * (clean - chunk.previous)
        latents = latents + following * math.sqrt(fresh) * self.noise(step, chunk)
        return replace(chunk, latents=latents, previous=clean)
