"""Generates one chunk with Open-Sora 1.2: encodes the conditioning frames, samples the new latents, decodes them.

Source: Open-Sora branch opensora/v1.2, scripts/inference.py and opensora/utils/inference_utils.py (references written
into the first latents, mask 0 there).
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np
import torch
from torch import Tensor

from baselines.networks.checkpoint_files import load_pretrained, read_config
from baselines.networks.text_embeddings import TextEmbedding
from baselines.opensora.rectified_flow import Velocity, guided_velocity, sample, sampling_timesteps
from baselines.opensora.stdit3 import STDiT3, STDiT3Config, drop_duplicate_freqs
from baselines.opensora.vae import SEGMENT_FRAMES, SEGMENT_LATENTS, OpenSoraVAE, latent_frames
from generators.api import Frames
from generators.checkpoints import read_tensors
from generators.frames import to_frames

if TYPE_CHECKING:
    from baselines.video_transformer import VideoTransformer


def load_stdit3(folder: Path, device: str, dtype: torch.dtype) -> STDiT3:
    """Returns the transformer stored in a folder (config.json and safetensors), ready to run."""
    tensors = drop_duplicate_freqs(read_tensors(folder))
    return load_pretrained(lambda sizes: STDiT3(STDiT3Config.from_json(sizes)), folder, tensors, device, dtype)


def load_opensora_vae(folder: Path, device: str, dtype: torch.dtype, frame_vae: Path | None = None) -> OpenSoraVAE:
    """Returns the autoencoder stored in a folder (config.json and safetensors), ready to run.

    Args:
        folder: holds both halves, as released, or the temporal half only.
        frame_vae: folder of the image autoencoder, its sizes and weights as diffusers stores them, if `folder` lacks
            that half.
    """
    config = read_config(folder)
    state = read_tensors(folder)
    if frame_vae is not None:
        config |= {"vae_2d": read_config(frame_vae)}
        state |= {f"spatial_vae.module.{name}": value for name, value in read_tensors(frame_vae).items()}
    vae = OpenSoraVAE.from_json(config)
    vae.load_released(state)
    return vae.to(device, dtype).eval().requires_grad_(False)


@torch.no_grad()
def continue_frames(
    network: STDiT3,
    vae: OpenSoraVAE,
    text: TextEmbedding,
    conditioning: Frames,
    settings: VideoTransformer,
    fps: float,
    generator: torch.Generator,
) -> Frames:
    """Returns a chunk, [num_frames, H, W, 3], whose first frames are the conditioning frames.

    Stretches of 17 given frames come back as they are; a single one is drawn again with the stretch it begins.

    Args:
        text: the prompt; guidance sets the empty text beside it, under the prompt's own mask (no golden data covers
            this).
        conditioning: [C, H, W, 3]; H and W multiples of 8; C is 1 or a multiple of 17 and less than num_frames.
        generator: all noise of the chunk, on the CPU: posteriors, start, then every step.
    """
    weight = network.x_embedder.proj.weight
    given = vae.encode(to_video_tensor(conditioning).to(weight), generator).float()
    height, width = conditioning.shape[1:3]
    y, keep = with_null_prompt(network, text)
    rates = torch.full((2,), fps, device=weight.device)

    def predict(latents: Tensor, t: Tensor, live: Tensor | None) -> Tensor:
        out: Tensor = network(latents, t, y, keep, rates, height, width, x_mask=live)
        return out

    made = sample_frames(predict, vae, given, settings, (height, width), generator)
    return np.concatenate([conditioning[: settings.num_frames - len(made)], made])


def with_null_prompt(network: STDiT3, text: TextEmbedding) -> tuple[Tensor, Tensor]:
    """Returns the prompt's tokens and those of the empty text, [2, 1, L, C], and the prompt's mask for both, [2, L].

    Source: stdit3.py, encode_text, which repeats the mask over the batch.
    """
    weight = network.x_embedder.proj.weight
    empty = network.y_embedder.y_embedding[None, : text.tokens.shape[1]]
    return torch.cat([text.tokens.to(weight), empty])[:, None], text.mask.to(weight.device).repeat(2, 1)


def sample_frames(
    predict: Velocity,
    vae: OpenSoraVAE,
    given: Tensor,
    settings: VideoTransformer,
    size: tuple[int, int],
    generator: torch.Generator,
) -> Frames:
    """Returns the frames of a chunk that begins with given latents, but for whole stretches of these.

    Stretches decode apart, and whoever gave their frames has them already.

    Args:
        predict: the network; it sees every latent twice, with the prompt and with the empty text.
        given: latents [1, C, K, h, w], float32.
        generator: start noise, then that of every step, on the CPU.
    """
    known, device = given.shape[2], given.device
    shape = (*given.shape[:2], latent_frames(settings.num_frames), *given.shape[3:])

    def draw_noise(like: Tensor) -> Tensor:
        return torch.randn(like.shape, generator=generator).to(like.device)

    z = draw_noise(torch.empty(shape, device=device))
    z[:, :, :known] = given
    mask = torch.ones(1, shape[2], device=device)
    mask[:, :known] = 0.0
    steps = sampling_timesteps(
        settings.num_inference_steps, height=size[0], width=size[1], num_frames=settings.num_frames
    )
    latents = sample(guided_velocity(predict, settings.guidance_scale), z, mask, steps, draw_noise)
    whole = known // SEGMENT_LATENTS
    fresh = latents[:, :, whole * SEGMENT_LATENTS :].to(vae.scale.dtype)
    video = vae.decode(fresh, settings.num_frames - whole * SEGMENT_FRAMES)
    return to_frames(video[0].transpose(0, 1).float() / 2 + 0.5)


def to_video_tensor(frames: Frames) -> Tensor:
    """Returns frames [T, H, W, 3] as a video [1, 3, T, H, W] in -1..1, float32."""
    return torch.from_numpy(frames.copy()).permute(3, 0, 1, 2)[None].float() / 127.5 - 1.0
