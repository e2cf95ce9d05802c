"""Generation of one chunk with Open-Sora 1.2: encode the conditioning frames, sample new latents and decode them.

Source: Open-Sora branch opensora/v1.2, scripts/inference.py and opensora/utils/inference_utils.py (reference frames are
written into the first latents, with mask 0).
"""

from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from baselines.networks.checkpoint_files import load_pretrained, read_config
from baselines.networks.text_embeddings import TextEmbedding
from baselines.opensora.rectified_flow import Velocity, guided_velocity, sample, sampling_timesteps
from baselines.opensora.stdit3 import STDiT3, STDiT3Config, drop_duplicate_freqs
from baselines.opensora.vae import SEGMENT_FRAMES, SEGMENT_LATENTS, OpenSoraVAE, latent_frames
from baselines.video_transformer import VideoTransformer
from generators.api import Frames
from generators.checkpoints import read_tensors
from generators.frames import to_frames
from generators.loading_memory import loading_from


def load_stdit3(folder: Path, device: str, dtype: torch.dtype) -> STDiT3:
    """Load the transformer from a folder with `config.json` and safetensors, frozen and in evaluation mode."""
    tensors = drop_duplicate_freqs(read_tensors(folder))
    return load_pretrained(lambda config: STDiT3(STDiT3Config.from_json(config)), folder, tensors, device, dtype)


def load_opensora_vae(folder: Path, device: str, dtype: torch.dtype, frame_vae: Path | None = None) -> OpenSoraVAE:
    """Load the autoencoder from a folder with `config.json` and safetensors, frozen and in evaluation mode.

    Args:
        folder: Folder with both the image and the temporal autoencoder (the official format), or only the temporal one.
        frame_vae: Folder with the image autoencoder in diffusers' format, if `folder` does not contain it.
    """
    config = read_config(folder)
    state = read_tensors(folder)
    if frame_vae is not None:
        config |= {"vae_2d": read_config(frame_vae)}
        state |= {f"spatial_vae.module.{name}": value for name, value in read_tensors(frame_vae).items()}
    with loading_from(folder):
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
    """Generate a chunk [num_frames, H, W, 3] that starts with the conditioning frames.

    Complete 17-frame segments of conditioning frames are returned unchanged. A single conditioning frame is re-rendered
    as part of the first segment.

    Args:
        text: The prompt's embedding. Guidance uses the null prompt with this prompt's mask. No test compares this step
            with the official code.
        conditioning: Frames [C, H, W, 3]. H and W are multiples of 8; C is 1 or a multiple of 17 below num_frames.
        generator: CPU generator for all noise, in this order: posteriors, initial noise, sampling steps.
    """
    weight = network.x_embedder.proj.weight
    conditioning_latents = vae.encode(to_video_tensor(conditioning).to(weight), generator).float()
    height, width = conditioning.shape[1:3]
    y, text_mask = with_null_prompt(network, text)
    fps_batch = torch.full((2,), fps, device=weight.device)

    def predict(latents: Tensor, t: Tensor, active: Tensor | None) -> Tensor:
        out: Tensor = network(latents, t, y, text_mask, fps_batch, height, width, x_mask=active)
        return out

    frames = sample_frames(predict, vae, conditioning_latents, settings, (height, width), generator)
    return np.concatenate([conditioning[: settings.num_frames - len(frames)], frames])


def with_null_prompt(network: STDiT3, text: TextEmbedding) -> tuple[Tensor, Tensor]:
    """Batch the prompt with the null prompt: return tokens [2, 1, L, C] and the prompt's mask, repeated to [2, L].

    Source: stdit3.py, encode_text, which repeats the mask over the batch.
    """
    weight = network.x_embedder.proj.weight
    null_tokens = network.y_embedder.y_embedding[None, : text.tokens.shape[1]]
    return torch.cat([text.tokens.to(weight), null_tokens])[:, None], text.mask.to(weight.device).repeat(2, 1)


def sample_frames(
    predict: Velocity,
    vae: OpenSoraVAE,
    conditioning_latents: Tensor,
    settings: VideoTransformer,
    size: tuple[int, int],
    generator: torch.Generator,
) -> Frames:
    """Sample a chunk that starts with the conditioning latents, and decode it.

    Segments that consist only of conditioning latents are not decoded or returned. Segments decode independently, and
    the caller already has those frames.

    Args:
        predict: The model. Its batch holds every latent twice: with the prompt and with the null prompt.
        conditioning_latents: Float32 latents [1, C, K, h, w].
        size: Height and width in pixels.
        generator: CPU generator for the initial noise, then for the noise of every step.
    """
    num_conditioning = conditioning_latents.shape[2]
    device = conditioning_latents.device
    shape = (*conditioning_latents.shape[:2], latent_frames(settings.num_frames), *conditioning_latents.shape[3:])

    def draw_noise(like: Tensor) -> Tensor:
        return torch.randn(like.shape, generator=generator).to(like.device)

    z = draw_noise(torch.empty(shape, device=device))
    z[:, :, :num_conditioning] = conditioning_latents
    mask = torch.ones(1, shape[2], device=device)
    mask[:, :num_conditioning] = 0.0
    steps = sampling_timesteps(
        settings.num_inference_steps, height=size[0], width=size[1], num_frames=settings.num_frames
    )
    latents = sample(guided_velocity(predict, settings.guidance_scale), z, mask, steps, draw_noise)
    skipped_segments = num_conditioning // SEGMENT_LATENTS
    new_latents = latents[:, :, skipped_segments * SEGMENT_LATENTS :].to(vae.scale.dtype)
    video = vae.decode(new_latents, settings.num_frames - skipped_segments * SEGMENT_FRAMES)
    return to_frames(video[0].transpose(0, 1).float() / 2 + 0.5)


def to_video_tensor(frames: Frames) -> Tensor:
    """Convert uint8 frames [T, H, W, 3] to a float32 video [1, 3, T, H, W] in -1..1."""
    return torch.from_numpy(frames.copy()).permute(3, 0, 1, 2)[None].float() / 127.5 - 1.0
