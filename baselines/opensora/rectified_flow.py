"""Rectified flow sampling with a frame mask, which Open-Sora 1.2 uses to continue a video.

Frames with mask 0 are conditioning frames: their latents stay fixed, and the model is told which frames they are.
Frames with mask 1 are generated. A frame with a value in between (the "edit ratio") starts from its given latent and is
noised when the timestep first falls below that fraction of its range. A frame is *active* while it is being denoised.

Source: Open-Sora branch opensora/v1.2, opensora/schedulers/rf/__init__.py and rectified_flow.py; golden data
`opensora12_rflow_loop`.
"""

import math
from collections.abc import Callable

import torch
from torch import Tensor

from baselines.opensora.vae import SEGMENT_FRAMES, SEGMENT_LATENTS

NUM_TIMESTEPS = 1000
"""Timestep of pure noise. Source: rf/__init__.py, num_timesteps."""

Velocity = Callable[[Tensor, Tensor, Tensor | None], Tensor]
"""(latents [B, C, T, h, w], timesteps [B], active frames as bool [B, T] or None) -> velocity [B, C, T, h, w]."""


def transform_timesteps(timesteps: Tensor, height: float, width: float, num_frames: int) -> Tensor:
    """Shift timesteps in 0..1000 toward noise. Larger videos get a larger shift.

    t' = 1000 r s / (1 + (r - 1) s), with s = t / 1000 and r = sqrt(height width / 512^2) sqrt(5 floor(frames / 17)).
    The second root is 1 for a single frame. The result is clamped, because rounding can push the first step just above
    1000, where no frame would be active.

    Source: rectified_flow.py, timestep_transform.
    """
    if 1 < num_frames < SEGMENT_FRAMES:
        raise ValueError(f"Open-Sora generates 1 frame or at least {SEGMENT_FRAMES}, got {num_frames}")
    latent_frames = 1 if num_frames == 1 else num_frames // SEGMENT_FRAMES * SEGMENT_LATENTS
    ratio = math.sqrt(height * width / 512**2) * math.sqrt(latent_frames)
    fraction = timesteps / NUM_TIMESTEPS
    return (ratio * fraction / (1 + (ratio - 1) * fraction) * NUM_TIMESTEPS).clamp(max=NUM_TIMESTEPS)


def sampling_timesteps(num_inference_steps: int, *, height: float, width: float, num_frames: int) -> Tensor:
    """Return the timesteps [num_inference_steps] of one sampling run, descending from 1000.

    Source: rf/__init__.py, RFLOW.sample with use_timestep_transform and without use_discrete_timesteps.
    """
    steps = [(1.0 - i / num_inference_steps) * NUM_TIMESTEPS for i in range(num_inference_steps)]
    return transform_timesteps(torch.tensor(steps), height, width, num_frames)


def guided_velocity(network: Velocity, guidance_scale: float) -> Velocity:
    """Wrap a model with classifier-free guidance: null + guidance_scale * (conditional - null).

    Args:
        network: Model that takes a doubled batch: the first half with the prompt, the second with the null prompt.
            Output channels beyond the latent channels are ignored.
    """

    def velocity(z: Tensor, t: Tensor, active: Tensor | None) -> Tensor:
        batch_active = None if active is None else active.repeat(2, 1)
        out = network(z.repeat(2, 1, 1, 1, 1), t.repeat(2), batch_active)[:, : z.shape[1]]
        conditional, null = out.chunk(2)
        return null + guidance_scale * (conditional - null)

    return velocity


def sample(
    velocity: Velocity, z: Tensor, mask: Tensor | None, timesteps: Tensor, draw_noise: Callable[[Tensor], Tensor]
) -> Tensor:
    """Integrate the flow with Euler steps and return the clean latents [B, C, T, h, w].

    Args:
        velocity: Function that predicts data minus noise.
        z: Initial latents [B, C, T, h, w]: conditioning latents where the mask is below 1, noise elsewhere.
        mask: [B, T] in 0..1 (0 keeps a frame, 1 generates it), or None to generate every frame.
        timesteps: Descending timesteps [S], or [S, B] per sample.
        draw_noise: Function that returns noise shaped like its argument. With a mask, it is called in every step, even
            if no frame needs noise, so that a seed gives the same video as in the official code.
    """
    steps = timesteps if timesteps.ndim == 2 else timesteps[:, None].expand(-1, z.shape[0])
    steps = steps.to(z.device)
    next_steps = torch.cat([steps[1:], torch.zeros_like(steps[:1])])
    noised = None if mask is None else mask == 1
    for t, t_next in zip(steps, next_steps, strict=True):
        active = None
        if mask is not None and noised is not None:
            active = mask * NUM_TIMESTEPS >= t[:, None]
            fraction = (t / NUM_TIMESTEPS)[:, None, None, None, None]
            noised_z = (1 - fraction) * z + fraction * draw_noise(z)
            z = torch.where(_broadcast_frame_mask(active & ~noised), noised_z, z)
            noised = active
        next_z = z + velocity(z, t, active) * ((t - t_next) / NUM_TIMESTEPS)[:, None, None, None, None]
        z = next_z if active is None else torch.where(_broadcast_frame_mask(active), next_z, z)
    return z


def _broadcast_frame_mask(mask: Tensor) -> Tensor:
    """Reshape [B, T] to [B, 1, T, 1, 1]."""
    return mask[:, None, :, None, None]
