"""Continue a video with a text-to-video model, without training. This is our addition to FreeNoise.

1. Sampling begins at the first step whose noise leaves a trace of the picture.
2. Each new frame starts from the last known frame, noised to that level (SDEdit, arXiv:2108.01073).
3. Before each step, the known frames are put back at that step's noise level, so the new frames attend to them.
"""

import torch
from torch import Tensor

from baselines.networks.ddim import DdimSchedule, Denoiser, Prediction, ddim_step, latent_scales

MIN_SIGNAL = 0.005
"""The lowest cumulative alpha at which sampling begins. VideoCrafter2's first step has 0.0058, so none is skipped."""


def sample_continuation(
    predict: Denoiser,
    known: Tensor,
    noise: Tensor,
    schedule: DdimSchedule,
    prediction: Prediction,
    terminal_scale: float,
) -> Tensor:
    """Return the clean latents [1, C, F - K, h, w] of the frames that follow the known ones.

    Args:
        known: Clean latents [1, C, K, h, w] of the video's first frames.
        noise: Noise [1, C, F, h, w] of the whole video.
        terminal_scale: The dynamic rescale that `schedule` was built with.
    """
    num_known = known.shape[2]
    scales = latent_scales(terminal_scale)[list(schedule.timesteps)].tolist()
    steps = [step for step, signal in enumerate(schedule.signal) if signal >= MIN_SIGNAL]

    def add_noise(clean: Tensor, noise: Tensor, step: int) -> Tensor:
        signal = schedule.signal[step]
        noised: Tensor = signal**0.5 * scales[step] * clean + (1 - signal) ** 0.5 * noise
        return noised

    latents = add_noise(known[:, :, -1:], noise, steps[0])
    no_noise = torch.zeros((), device=noise.device)
    for step in steps:
        latents[:, :, :num_known] = add_noise(known, noise[:, :, :num_known], step)
        output = predict(latents, schedule.timesteps[step])
        latents = ddim_step(schedule, step, latents, output, prediction, 0.0, no_noise)

    # The trailing schedule ends below scale 1, which would give the new frames less contrast than the known ones.
    final_scale: float = scales[-1] * schedule.rescale[-1]
    return latents[:, :, num_known:] / final_scale
