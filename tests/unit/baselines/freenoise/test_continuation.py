"""The sampler that continues known frames, with an oracle as the denoiser."""

import pytest
import torch

from baselines.freenoise.continuation import sample_continuation
from baselines.networks.ddim import latent_scales, trailing_schedule, uniform_schedule


@pytest.mark.parametrize("terminal_scale", [1.0, 0.7])
@pytest.mark.parametrize("num_known", [1, 5])
@pytest.mark.parametrize(
    ("build_schedule", "prediction", "num_steps", "num_calls"),
    [
        (uniform_schedule, "epsilon", 50, 50),
        (trailing_schedule, "v_prediction", 8, 7),
        (trailing_schedule, "v_prediction", 32, 28),
    ],
)
def test_the_denoiser_sees_the_known_frames_as_in_training(
    build_schedule, prediction, num_steps, num_calls, num_known, terminal_scale
):
    schedule = build_schedule(num_steps, terminal_scale)
    video, target, noise = torch.randn(3, 1, 4, 8, 2, 2, generator=torch.Generator().manual_seed(0)).double()
    known = video[:, :, :num_known]
    inputs_without_noise = []

    def steer_to_target(latents, timestep):
        alpha = schedule.signal[schedule.timesteps.index(timestep)]
        signal, noise_level, scale = alpha**0.5, (1 - alpha) ** 0.5, latent_scales(terminal_scale)[timestep]
        inputs_without_noise.append((latents - noise_level * noise) / (signal * scale))
        epsilon = (latents - signal * scale * target) / noise_level
        return epsilon if prediction == "epsilon" else signal * epsilon - noise_level * scale * target

    new = sample_continuation(steer_to_target, known, noise, schedule, prediction, terminal_scale)

    assert len(inputs_without_noise) == num_calls
    for clean in inputs_without_noise:
        torch.testing.assert_close(clean[:, :, :num_known], known)
    torch.testing.assert_close(inputs_without_noise[0][:, :, num_known:], known[:, :, -1:].expand_as(new))
    residue = (1 - schedule.next_signal[-1]) ** 0.5 * noise  # Both schedules end at the noise of timestep 0.
    torch.testing.assert_close(new, (target + residue)[:, :, num_known:], atol=0.02, rtol=0)
