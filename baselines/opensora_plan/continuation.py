"""Generation of one chunk from a conditioning frame with OpenSoraPlan 1.2 image-to-video.

Source: Open-Sora-Plan eb1311b, opensora/sample/sample_inpaint.py and pipeline_inpaint.py.
"""

from collections.abc import Callable
from pathlib import Path

import torch
from diffusers import PNDMScheduler
from torch import Tensor

from baselines.networks.checkpoint_files import load_pretrained
from baselines.networks.text_embeddings import TextEmbedding
from baselines.opensora.continuation import to_video_tensor
from baselines.opensora.vae import sample_posterior
from baselines.opensora_plan.transformer import InpaintTransformer, fold_mask, inpainting_mask
from baselines.opensora_plan.vae import CausalVAE, CausalVAEConfig, Tiling
from baselines.video_transformer import VideoTransformer
from generators.api import Frames
from generators.checkpoints import read_tensors
from generators.frames import to_frames
from generators.offloading import GpuSlot
from generators.transfer import copy_to


def load_inpaint_transformer(folder: Path, device: str, dtype: torch.dtype) -> InpaintTransformer:
    """Load the transformer from a folder with `config.json` and safetensors, frozen and in evaluation mode."""
    return load_pretrained(InpaintTransformer.from_json, folder, read_tensors(folder), device, dtype)


def load_causal_vae(folder: Path, device: str, dtype: torch.dtype) -> CausalVAE:
    """Load the autoencoder from a folder with `config.json` and a checkpoint, frozen and in evaluation mode."""
    tensors = read_tensors(folder, "ema_state_dict", "state_dict", "gen_model")  # modeling_causalvae.py, init_from_ckpt
    tensors = {name: tensor for name, tensor in tensors.items() if "loss" not in name}  # It ignores these too.
    return load_pretrained(lambda config: CausalVAE(CausalVAEConfig.from_json(config)), folder, tensors, device, dtype)


@torch.no_grad()
def continue_frame(
    network: InpaintTransformer,
    vae: CausalVAE,
    texts: tuple[TextEmbedding, TextEmbedding],
    first: Frames,
    settings: VideoTransformer,
    tiling: Tiling | None,
    generator: torch.Generator,
) -> Frames:
    """Generate a chunk [num_frames, H, W, 3] whose first frame re-renders the conditioning frame.

    Args:
        texts: Embeddings of the negative prompt and the prompt, in this order.
        first: The conditioning frame [1, H, W, 3]. H and W are multiples of 16.
        generator: CPU generator for all noise: first the posterior, then the initial noise.
    """
    weight = vae.quant_conv.conv.weight  # The autoencoder never leaves the device.
    slot = GpuSlot.for_setting(settings.offload, settings.device)
    slot.release(network)
    video = to_video_tensor(first)
    masked = torch.zeros(1, 3, settings.num_frames, *video.shape[3:])
    masked[:, :, :1] = video
    posterior = vae.encode(masked.to(weight), tiling)
    masked_latents = sample_posterior(*posterior, generator).float() * vae.config.scaling_factor
    mask = fold_mask(inpainting_mask(settings.num_frames, (0,), *masked_latents.shape[3:])).to(masked_latents)
    initial_noise = torch.randn(masked_latents.shape, generator=generator).to(masked_latents)
    tokens = torch.cat([text.tokens for text in texts]).to(weight)
    text_mask = torch.cat([text.mask for text in texts]).to(weight.device)

    def predict(latents: Tensor, timestep: Tensor) -> Tensor:
        batch = torch.cat([latents, masked_latents, mask], dim=1).repeat(2, 1, 1, 1, 1)
        negative, positive = network(batch, timestep.expand(2), tokens, text_mask).float().chunk(2)
        noise: Tensor = negative + settings.guidance_scale * (positive - negative)
        return noise

    slot.hold(network)
    latents = denoise(predict, initial_noise, settings.num_inference_steps)
    slot.release(network)
    decoded = vae.decode((latents / vae.config.scaling_factor).to(weight.dtype), tiling)
    return to_frames(decoded[0].transpose(0, 1).float() / 2 + 0.5)


def denoise(predict: Callable[[Tensor, Tensor], Tensor], latents: Tensor, num_inference_steps: int) -> Tensor:
    """Denoise latents with PNDM. `predict(latents, timestep)` returns the predicted noise.

    The scheduler has diffusers' defaults: linear betas from 1e-4 to 0.02, and a Runge-Kutta warm-up.

    Source: sample_inpaint.py. Its shell script misspells the sampler's name; README:355 specifies PNDM.
    """
    scheduler = PNDMScheduler()
    scheduler.set_timesteps(num_inference_steps)  # Timesteps stay on the CPU, where they index the scheduler's tables.
    latents = latents * scheduler.init_noise_sigma
    for timestep in scheduler.timesteps:
        noise = predict(latents, copy_to(timestep, latents.device))
        latents = scheduler.step(noise, timestep, latents, return_dict=False)[0]
    return latents
