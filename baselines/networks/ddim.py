"""DDIM and DDPM samplers for SEINE, DynamiCrafter and VideoCrafter2.

diffusers' DDIM supports neither the dynamic rescale of DynamiCrafter and VideoCrafter2 nor SEINE's uneven timesteps, so
DDIM is implemented here. diffusers' DDPM accepts arbitrary timesteps and is used as it is.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Literal

import torch
from diffusers import DDPMScheduler
from diffusers.schedulers.scheduling_ddim import rescale_zero_terminal_snr
from torch import Tensor

from generators.transfer import copy_to

Prediction = Literal["epsilon", "v_prediction"]
Denoiser = Callable[[Tensor, int], Tensor]
"""(latents, timestep) -> prediction of the same shape, with guidance applied."""

TRAIN_STEPS = 1000


@dataclass(frozen=True)
class DdimSchedule:
    """The steps of one sampling run, ordered from most to least noise.

    Attributes:
        timesteps: Timesteps passed to the model, 0..999.
        signal: Cumulative alpha at each timestep.
        next_signal: Cumulative alpha after each step.
        rescale: Factor applied to the predicted clean latents in each step.
    """

    timesteps: tuple[int, ...]
    signal: tuple[float, ...]
    next_signal: tuple[float, ...]
    rescale: tuple[float, ...]


def trailing_schedule(num_inference_steps: int, terminal_scale: float) -> DdimSchedule:
    """Return DynamiCrafter's schedule: trailing steps (999, ..., 39, 19 for 50), zero terminal SNR, dynamic rescale.

    The last step ends at the cumulative alpha of timestep 0, and does not change the scale.

    Args:
        terminal_scale: The latents' scale falls linearly from 1 at timestep 0 to this value at timestep 399.

    Source: DynamiCrafter lvdm/models/samplers/ddim.py (make_schedule), lvdm/models/ddpm3d.py; Lin et al.,
    arXiv:2305.08891 (zero terminal SNR).
    """
    stride = TRAIN_STEPS / num_inference_steps
    timesteps = [round(TRAIN_STEPS - k * stride) - 1 for k in range(num_inference_steps)]
    signal = torch.cumprod(1 - rescale_zero_terminal_snr(_scaled_linear_betas()), dim=0)
    scales = latent_scales(terminal_scale)
    return _build_schedule(timesteps, signal, signal[0], scales, scales[timesteps[-1]])


def uniform_schedule(num_inference_steps: int, terminal_scale: float) -> DdimSchedule:
    """Return VideoCrafter2's schedule: leading steps (981, ..., 21, 1 for 50) with dynamic rescale.

    The last step ends at the cumulative alpha and the scale of timestep 0.

    Args:
        num_inference_steps: Number of steps; must divide 1000.
        terminal_scale: The latents' scale falls linearly from 1 at timestep 0 to this value at timestep 399.

    Source: FreeNoise lvdm/models/samplers/ddim.py lines 280-289, lvdm/models/ddpm3d.py lines 362-376.
    """
    timesteps = [k + 1 for k in reversed(range(0, TRAIN_STEPS, TRAIN_STEPS // num_inference_steps))]
    signal = torch.cumprod(1 - _scaled_linear_betas(), dim=0)
    scales = latent_scales(terminal_scale)
    return _build_schedule(timesteps, signal, signal[0], scales, scales[0])


def respaced_schedule(num_inference_steps: int) -> DdimSchedule:
    """Return SEINE's DDIM schedule: the timesteps of its DDPM sampler, no rescale, and no noise after the last step.

    Source: SEINE diffusion/gaussian_diffusion.py (ddim_sample), linear betas.
    """
    signal = torch.cumprod(1 - linear_betas(), dim=0)
    ones = torch.ones(TRAIN_STEPS, dtype=torch.float64)
    return _build_schedule(respaced_timesteps(num_inference_steps), signal, ones[0], ones, ones[0])


def respaced_timesteps(num_inference_steps: int) -> list[int]:
    """Return evenly spaced, rounded timesteps from 999 down to 0.

    Source: guided-diffusion respace.py (space_timesteps with one section), as in SEINE diffusion/respace.py.
    """
    stride = (TRAIN_STEPS - 1) / max(num_inference_steps - 1, 1)
    return [round(k * stride) for k in reversed(range(num_inference_steps))]


def linear_betas() -> Tensor:
    """Return the betas [1000] of guided diffusion's "linear" schedule.

    Source: SEINE diffusion/gaussian_diffusion.py 106-118.
    """
    return torch.linspace(1e-4, 0.02, TRAIN_STEPS, dtype=torch.float64)


def latent_scales(terminal_scale: float) -> Tensor:
    """Return the scale [1000] of the clean latents: linear from 1 to `terminal_scale` over 0..399, then constant.

    Source: DynamiCrafter lvdm/models/ddpm3d.py (`use_dynamic_rescale`, turning step 400).
    """
    falling = torch.linspace(1.0, terminal_scale, 400, dtype=torch.float64)
    return torch.cat([falling, torch.full((TRAIN_STEPS - 400,), terminal_scale, dtype=torch.float64)])


def ddim_sample(
    predict: Denoiser,
    latents: Tensor,
    schedule: DdimSchedule,
    prediction: Prediction,
    eta: float,
    generator: torch.Generator,
) -> Tensor:
    """Run all DDIM steps and return the clean latents, with the shape, device and dtype of `latents`.

    Args:
        latents: Standard normal noise.
        eta: Scale of the noise that is added in each step; 0 is deterministic.
        generator: CPU generator for that noise; unused if `eta` is 0.
    """
    for index, timestep in enumerate(schedule.timesteps):
        noise = torch.randn(latents.shape, generator=generator) if eta else torch.zeros(())
        output = predict(latents, timestep)
        latents = ddim_step(
            schedule, index, latents, output, prediction, eta, copy_to(noise, latents.device, latents.dtype)
        )
    return latents


def ddim_step(
    schedule: DdimSchedule,
    index: int,
    latents: Tensor,
    output: Tensor,
    prediction: Prediction,
    eta: float,
    noise: Tensor,
) -> Tensor:
    """Apply DDIM step `index` to `latents`, given the model's `output`.

    Source: Song et al., "DDIM", arXiv:2010.02502, equations 12 and 16; Salimans & Ho, arXiv:2202.00512 (velocity).
    """
    signal, next_signal = schedule.signal[index], schedule.next_signal[index]
    if prediction == "epsilon":
        epsilon = output
        clean = (latents - (1 - signal) ** 0.5 * output) / signal**0.5
    else:
        epsilon = signal**0.5 * output + (1 - signal) ** 0.5 * latents
        clean = signal**0.5 * latents - (1 - signal) ** 0.5 * output
    sigma = eta * ((1 - next_signal) / (1 - signal) * (1 - signal / next_signal)) ** 0.5
    direction = max(1 - next_signal - sigma**2, 0.0) ** 0.5  # The variance is negative only through rounding.
    next_latents: Tensor = next_signal**0.5 * schedule.rescale[index] * clean + direction * epsilon + sigma * noise
    return next_latents


def ddpm_scheduler(num_inference_steps: int, prediction: Prediction = "epsilon") -> DDPMScheduler:
    """Return SEINE's DDPM scheduler: respaced timesteps, linear betas, variance beta and no clipping.

    Source: SEINE diffusion/__init__.py, diffusion/gaussian_diffusion.py (FIXED_LARGE, learn_sigma False).
    """
    scheduler = DDPMScheduler(
        trained_betas=linear_betas().tolist(),
        prediction_type=prediction,
        variance_type="fixed_large",
        clip_sample=False,
    )
    scheduler.set_timesteps(timesteps=respaced_timesteps(num_inference_steps))
    return scheduler


def ddpm_sample(
    predict: Denoiser,
    latents: Tensor,
    num_inference_steps: int,
    generator: torch.Generator,
    prediction: Prediction = "epsilon",
) -> Tensor:
    """Run all DDPM steps and return the clean latents, with the shape, device and dtype of `latents`."""
    scheduler = ddpm_scheduler(num_inference_steps, prediction)
    for timestep in scheduler.timesteps.tolist():
        output = predict(latents, timestep)
        latents = scheduler.step(output, timestep, latents, generator=generator, return_dict=False)[0]
    return latents


def guide(conditional: Tensor, unconditional: Tensor, guidance_scale: float, guidance_rescale: float = 0.0) -> Tensor:
    """Apply classifier-free guidance.

    Args:
        guidance_rescale: Interpolates between plain guidance (0) and a result that is rescaled to the standard
            deviation of the conditional prediction (1).

    Source: Ho & Salimans, arXiv:2207.12598; Lin et al., arXiv:2305.08891, equations 15 and 16.
    """
    guided = unconditional + guidance_scale * (conditional - unconditional)
    if guidance_rescale == 0:
        return guided
    axes = tuple(range(1, guided.ndim))
    factor = conditional.std(dim=axes, keepdim=True) / guided.std(dim=axes, keepdim=True)
    rescaled: Tensor = guided * (guidance_rescale * factor + 1 - guidance_rescale)
    return rescaled


def _scaled_linear_betas() -> Tensor:
    """Return the betas [1000] of latent diffusion: 0.00085 to 0.012, linear in their square roots."""
    return torch.linspace(0.00085**0.5, 0.012**0.5, TRAIN_STEPS, dtype=torch.float64) ** 2


def _build_schedule(
    timesteps: Sequence[int], signal: Tensor, last_signal: Tensor, scales: Tensor, last_scale: Tensor
) -> DdimSchedule:
    indices = torch.tensor(timesteps)
    next_signal = torch.cat([signal[indices[1:]], last_signal[None]])
    next_scales = torch.cat([scales[indices[1:]], last_scale[None]])
    return DdimSchedule(
        tuple(timesteps),
        tuple(signal[indices].tolist()),
        tuple(next_signal.tolist()),
        tuple((next_scales / scales[indices]).tolist()),
    )
