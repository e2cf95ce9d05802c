"""Training of the toy OpenSora: a temporal autoencoder, and STDiT3 with masked rectified flow on its latents.

The temporal autoencoder works on the latents of the shared, frozen toy image autoencoder, just as the pretrained one
works on Stable Diffusion XL's. Only the temporal autoencoder is trained and stored. The transformer first learns
appearance from still images. It then learns motion from 51-frame chunks, most of which start with conditioning latents,
as at inference. The text encoder is trained jointly with it.
"""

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
from generators.mini.denoiser_training import CACHE_DIR, WEIGHTS_DIR, sample_clips
from generators.mini.latent_dataset import SHARED_VAE, load_latent_dataset
from generators.mini.renderer import FPS, SIZE
from generators.training import Recipe, StepRandom, TrainingTask

VAE_CONFIG = {"filters": 32, "num_res_blocks": 1, "channel_multipliers": [1, 1, 1, 1], "num_groups": 8}

CONFIG = {
    "depth": 3,
    "hidden_size": 96,
    "num_heads": 4,
    "caption_channels": T5_WIDTH,
    "model_max_length": T5_TOKENS,
    "input_sq_size": 64,  # Position embeddings have scale 1 at the toy resolution.
}

NUM_FRAMES = 51
"""Frames per training chunk, as in the pretrained model's two-second setting."""


CONDITIONING_PROBABILITIES = ((SEGMENT_LATENTS, 0.7), (1, 0.1), (0, 0.2))
"""Pairs of (number of conditioning latents, probability): a 17-frame segment, one image, or no conditioning.

Open-Sora trains with more mask types (last frames, random frames, ...). The benchmark does not use them.
"""


KL_WEIGHT = 1e-4
"""Weight of the KL divergence from the standard normal distribution, which keeps the latent space smooth."""


class OpenSoraVaeTask(TrainingTask):
    """Reconstruction of segments of image latents, with the loss L1 + 2 MSE + a small KL term."""

    name = "opensora_vae"
    recipe = Recipe(steps=1150, batch=32, learning_rate=2e-3, ema_decay=0.995, mixed_precision="bf16")
    still_interval = 8
    """Every eighth step trains on still images, because the transformer needs their latents to learn appearance."""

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
        """Export the temporal autoencoder to `opensora/vae`, with the per-channel statistics that normalize latents."""
        video = self.library.clips[:256, :SEGMENT_FRAMES].float().transpose(1, 2)
        mean = torch.cat([network.encode(part)[0] for part in torch.split(video, 16)])
        channel_std, channel_mean = torch.std_mean(mean, dim=(0, 2, 3, 4))
        config = {
            "vae_temporal": VAE_CONFIG,
            "shift": [round(value, 4) for value in channel_mean.tolist()],
            "scale": [round(value, 4) for value in channel_std.tolist()],
        }
        state = {f"temporal_vae.{name}": value for name, value in network.state_dict().items()}
        write_checkpoint(weights / "opensora" / "vae", config, state)


def reconstruction_loss(
    network: Any, video: Tensor, random: StepRandom, *length: int
) -> tuple[Tensor, dict[str, float | Tensor]]:
    """Return an autoencoder's loss on a batch (L1 + 2 MSE + a small KL term), and statistics for the log.

    Args:
        length: Extra arguments for the decoder, such as the number of frames.
    """
    mean, log_variance = (moment.float() for moment in network.encode(video))
    error = network.decode(sample_posterior(mean, log_variance, random.noise), *length).float() - video
    divergence = 0.5 * (mean.square() + log_variance.exp() - 1 - log_variance).mean()
    mse = error.square().mean()
    stats = {"frames": video.shape[2], "mse": mse.detach(), "divergence": divergence.detach()}
    return error.abs().mean() + 2 * mse + KL_WEIGHT * divergence, stats


class OpenSoraTask(TransformerTask):
    """Velocity prediction for the non-conditioning latents. The null prompt replaces 10 % of the captions."""

    name = folder = "opensora"
    config = CONFIG
    recipe = Recipe(steps=7000, batch=8, learning_rate=1.5e-3, ema_decay=0.998)
    still_steps = 2000

    def __init__(self) -> None:
        library = load_latent_dataset(CACHE_DIR, WEIGHTS_DIR)
        vae = load_toy_vae(WEIGHTS_DIR)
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
        """Return the mean squared error of the velocity."""
        _, clean, captions = self.draw(random)
        count, frames = len(clean), clean.shape[2]
        active = torch.ones(count, frames, dtype=torch.bool)
        if frames > 1:
            counts, probabilities = zip(*CONDITIONING_PROBABILITIES, strict=True)
            num_conditioning = torch.as_tensor(random.scenes.choice(counts, size=count, p=probabilities))
            active = torch.arange(frames) >= num_conditioning[:, None]
        tokens, text_mask = encode_captions(network["text"], self.tokenizer, captions)
        dropped = torch.as_tensor(random.scenes.random(count) < 0.1)[:, None, None]
        null_prompt = network["transformer"].y_embedder.y_embedding  # Used with the caption's mask, as at inference.
        y = torch.where(dropped, null_prompt, tokens)[:, None]
        fps = torch.full((count,), FPS)

        def predict(noisy: Tensor, times: Tensor) -> Any:
            return network["transformer"](noisy, times, y, text_mask, fps, SIZE, SIZE, x_mask=active)

        return flow_loss(predict, clean, active, random.noise), {"latent_frames": frames}


def flow_loss(
    predict: Callable[[Tensor, Tensor], Tensor], clean: Tensor, active: Tensor, random: torch.Generator
) -> Tensor:
    """Return the rectified flow loss: the mean squared error of the velocity, at a random timestep per sample.

    Args:
        predict: The model, as a function of noisy latents and timesteps.
        clean: Latents [B, C, T, h, w].
        active: Bool [B, T], true for the frames that are noised and enter the loss. The others are conditioning frames.

    Source: Open-Sora branch opensora/v1.2, opensora/schedulers/rf/rectified_flow.py (training_losses).
    """
    times = 1000 * torch.rand(len(clean), generator=random)
    if clean.shape[2] > 1:  # For 64 x 64 still images, the transform would leave almost no noise.
        times = transform_timesteps(times, SIZE, SIZE, NUM_FRAMES)
    fraction = times.view(-1, 1, 1, 1, 1) / 1000
    mask = active[:, None, :, None, None]
    noise = torch.randn(clean.shape, generator=random)
    noisy = torch.where(mask, (1 - fraction) * clean + fraction * noise, clean)
    velocity = predict(noisy, times)[:, : clean.shape[1]]
    error = (velocity.float() - (clean - noise)).square() * mask
    return error.sum() / (mask.sum() * clean[0, :, 0].numel())


def load_toy_vae(weights: Path) -> OpenSoraVAE:
    """Load the frozen toy autoencoder (image and temporal) onto the default device."""
    device = str(torch.get_default_device())
    return load_opensora_vae(weights / "opensora" / "vae", device, torch.float32, frame_vae=weights / SHARED_VAE)
