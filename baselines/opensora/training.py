"""OpenSora in miniature: a temporal autoencoder, and the masked rectified flow of STDiT3 over its latents.

The image autoencoder under it is the miniature world's own, frozen, as the released one stands on Stable Diffusion
XL's; so only the temporal half is trained and stored, and it never sees a pixel. The transformer learns looks from
single frames first, then motion from chunks of 51 frames whose first latents are mostly given, as the adapter gives
them. The text encoder is trained with it.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn

from baselines.networks.checkpoint_files import write_checkpoint
from baselines.networks.toy_t5 import T5_TOKENS, T5_WIDTH, TransformerTask, encode_captions
from baselines.opensora.continuation import load_opensora_vae
from baselines.opensora.rectified_flow import transform_timesteps
from baselines.opensora.stdit3 import STDiT3, STDiT3Config
from baselines.opensora.vae import (
    SEGMENT_FRAMES,
    SEGMENT_LATENTS,
    OpenSoraVAE,
    TemporalVAE,
    TemporalVAEConfig,
    sample_posterior,
)
from generators.mini.denoising import CACHE_DIR, WEIGHTS_DIR, sample_clips
from generators.mini.latent_dataset import SHARED_VAE, load_latent_dataset
from generators.training import Recipe, StepRandom, TrainingTask

VAE_CONFIG = {"filters": 32, "num_res_blocks": 1, "channel_multipliers": [1, 1, 1, 1], "num_groups": 8}

CONFIG = {
    "depth": 3,
    "hidden_size": 96,
    "num_heads": 4,
    "caption_channels": T5_WIDTH,
    "model_max_length": T5_TOKENS,
    "input_sq_size": 64,  # positions have scale 1 at the size of the miniature world
}

NUM_FRAMES, SIZE, FPS = 51, 64, 10.0
"""A chunk: frames (as the released two seconds), rows and columns, frames per second."""

CONDITIONING_PROBABILITIES = ((SEGMENT_LATENTS, 0.7), (1, 0.1), (0, 0.2))
"""Latents given at the start of a chunk, and how often: the adapter's 17 frames, one image, nothing.

Open-Sora draws among more masks (first, last, random frames ...); those no benchmark asks for are left out.
"""


KL_WEIGHT = 1e-4
"""Weight of the divergence from the unit normal, which keeps latents smooth."""


class OpenSoraVaeTask(TrainingTask):
    """Reconstruction of stretches of image latents: L1 + 2 MSE, and a little divergence."""

    name = "opensora_vae"
    recipe = Recipe(steps=1150, batch=32, learning_rate=2e-3, ema_decay=0.995, mixed_precision="bf16")
    still_interval = 8
    """Every eighth step sees single frames, which the transformer learns looks from."""

    def __init__(self) -> None:
        self.library = load_latent_dataset(CACHE_DIR, WEIGHTS_DIR)

    def build(self) -> nn.Module:
        return TemporalVAE(TemporalVAEConfig.from_json(VAE_CONFIG))

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, float | Tensor]]:
        frames = 1 if random.step % self.still_interval == 0 else SEGMENT_FRAMES
        clips, _ = sample_clips(self.library, random, self.recipe.batch, frames)
        return reconstruction_loss(network, clips.transpose(1, 2), random, frames)

    @torch.no_grad()
    def export(self, network: Any, weights: Path) -> None:
        """Writes `opensora/vae`: the temporal half, and what makes latents unit normal in each channel."""
        video = self.library.clips[:256, :SEGMENT_FRAMES].float().transpose(1, 2)
        mean = torch.cat([network.encode(part)[0] for part in torch.split(video, 16)])
        spread, centre = torch.std_mean(mean, dim=(0, 2, 3, 4))
        config = {
            "vae_temporal": VAE_CONFIG,
            "shift": [round(value, 4) for value in centre.tolist()],
            "scale": [round(value, 4) for value in spread.tolist()],
        }
        state = {f"temporal_vae.{name}": value for name, value in network.state_dict().items()}
        write_checkpoint(weights / "opensora" / "vae", config, state)


def reconstruction_loss(
    network: Any, video: Tensor, random: StepRandom, *length: int
) -> tuple[Tensor, dict[str, float | Tensor]]:
    """Returns the loss of an autoencoder on a batch, L1 + 2 MSE and a little divergence, and figures for the log.

    Args:
        length: what its decoder wants to know beside the latents.
    """
    mean, log_variance = (moment.float() for moment in network.encode(video))
    error = network.decode(sample_posterior(mean, log_variance, random.noise), *length).float() - video
    divergence = 0.5 * (mean.square() + log_variance.exp() - 1 - log_variance).mean()
    mse = error.square().mean()
    figures = {"frames": video.shape[2], "mse": mse.detach(), "divergence": divergence.detach()}
    return error.abs().mean() + 2 * mse + KL_WEIGHT * divergence, figures


class OpenSoraTask(TransformerTask):
    """The velocity from noise to data of the latents that are not given; one caption in ten is the empty text."""

    name = folder = "opensora"
    config = CONFIG
    recipe = Recipe(steps=7000, batch=8, learning_rate=1.5e-3, ema_decay=0.998)
    still_steps = 2000

    def __init__(self) -> None:
        library, vae = load_latent_dataset(CACHE_DIR, WEIGHTS_DIR), load_toy_vae(WEIGHTS_DIR)
        images = {"stills": library.stills[:, :, None], "chunks": library.clips[:, :NUM_FRAMES].transpose(1, 2)}
        self.latents = {
            kind: torch.cat([vae.compress(part.float()) for part in torch.split(frames, 500)])
            for kind, frames in images.items()
        }
        self.captions = {"stills": library.still_captions, "chunks": library.clip_captions}

    def build(self) -> nn.Module:
        network = STDiT3(STDiT3Config.from_json(CONFIG))
        return self.with_text_encoder(network, network.final_layer.linear)

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, float | Tensor]]:
        """Returns the mean squared error of the velocity."""
        _, clean, captions = self.draw(random)
        count, frames = len(clean), clean.shape[2]
        live = torch.ones(count, frames, dtype=torch.bool)
        if frames > 1:
            kinds, odds = zip(*CONDITIONING_PROBABILITIES, strict=True)
            given = torch.as_tensor(random.scenes.choice(kinds, size=count, p=odds))
            live = torch.arange(frames) >= given[:, None]
        tokens, keep = encode_captions(network["text"], self.tokenizer, captions)
        dropped = torch.as_tensor(random.scenes.random(count) < 0.1)[:, None, None]
        empty = network["transformer"].y_embedder.y_embedding  # stands under the mask of the prompt, as when sampling
        y, fps = torch.where(dropped, empty, tokens)[:, None], torch.full((count,), FPS)

        def predict(noisy: Tensor, times: Tensor) -> Any:
            return network["transformer"](noisy, times, y, keep, fps, SIZE, SIZE, x_mask=live)

        return flow_loss(predict, clean, live, random.noise), {"latent_frames": frames}


def flow_loss(
    predict: Callable[[Tensor, Tensor], Tensor], clean: Tensor, live: Tensor, random: torch.Generator
) -> Tensor:
    """Returns the mean squared error of the velocity from noise to data, at a random time for each sample.

    Args:
        predict: the network, given noisy latents and times.
        clean: latents [B, C, T, h, w].
        live: [B, T], which of them get noise and count; the others are given.

    Source: Open-Sora branch opensora/v1.2, opensora/schedulers/rf/rectified_flow.py (training_losses).
    """
    times = 1000 * torch.rand(len(clean), generator=random)
    if clean.shape[2] > 1:  # 64 x 64 stills would be moved to where hardly any noise is left
        times = transform_timesteps(times, SIZE, SIZE, NUM_FRAMES)
    share, moving = times.view(-1, 1, 1, 1, 1) / 1000, live[:, None, :, None, None]
    noise = torch.randn(clean.shape, generator=random)
    velocity = predict(torch.where(moving, (1 - share) * clean + share * noise, clean), times)[:, : clean.shape[1]]
    error = (velocity.float() - (clean - noise)).square() * moving
    return error.sum() / (moving.sum() * clean[0, :, 0].numel())


def load_toy_vae(weights: Path) -> OpenSoraVAE:
    """Returns both halves of the miniature's autoencoder, frozen, on the default device."""
    device = str(torch.get_default_device())
    return load_opensora_vae(weights / "opensora" / "vae", device, torch.float32, frame_vae=weights / SHARED_VAE)
