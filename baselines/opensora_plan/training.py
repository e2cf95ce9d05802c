"""Training of the toy OpenSoraPlan: a causal 3D autoencoder, and an inpainting transformer on its latents.

The autoencoder is initialized from the shared toy image autoencoder. It is trained on rendered clips of several
lengths, including still images, because the group norms of its middle block depend on the whole clip. The transformer
first learns appearance from still images. It then learns motion from 49-frame chunks, most of which are conditioned on
their first frame. The text encoder is trained jointly with it.
"""

import math
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import torch
from diffusers import AutoencoderKL, PNDMScheduler
from diffusers.loaders.single_file_utils import convert_ldm_vae_checkpoint
from torch import Tensor, nn

from baselines.networks.checkpoint_files import write_checkpoint
from baselines.networks.toy_t5 import T5_WIDTH, TransformerTask, encode_captions
from baselines.opensora.training import reconstruction_loss
from baselines.opensora_plan.continuation import load_causal_vae
from baselines.opensora_plan.transformer import (
    FRAMES_PER_LATENT,
    InpaintTransformer,
    fold_mask,
    inpainting_mask,
)
from baselines.opensora_plan.vae import CausalConv3d, CausalVAE, CausalVAEConfig
from generators.frames import to_tensor
from generators.mini.denoiser_training import (
    CACHE_DIR,
    WEIGHTS_DIR,
    IndexArray,
    consecutive_frames,
    drop_captions,
    noise_coefficients,
)
from generators.mini.latent_dataset import SHARED_VAE, load_or_compute
from generators.mini.rendered_dataset import NUM_CLIPS as CLIPS_RENDERED
from generators.mini.rendered_dataset import NUM_STILLS, load_captions, load_rendered_dataset
from generators.mini.tasks.autoencoder import LIGHT_CONFIG
from generators.training import Recipe, StepRandom, TrainingTask

# Channels and blocks match the shared image autoencoder, so that its weights can initialize this one. The residual
# blocks are 2D. Motion is modeled in the temporal resampling layers and in the middle block, where 3D layers are cheap.
VAE_CONFIG = {
    "hidden_size": 32,
    "hidden_size_mult": [1, 1, 2, 2],
    "z_channels": 16,  # Equal to embed_dim, because the smaller of the two is the bottleneck.
    "embed_dim": 16,
    "num_res_blocks": 1,
    "encoder_resnet_blocks": ["ResnetBlock2D"] * 4,
    "decoder_resnet_blocks": ["ResnetBlock2D"] * 4,
    "norm_groups": 8,
}

CONFIG = {
    "num_layers": 6,
    "num_attention_heads": 4,
    "attention_head_dim": 24,
    "cross_attention_dim": 96,
    "caption_channels": T5_WIDTH,
    "in_channels": VAE_CONFIG["embed_dim"],
}

NUM_FRAMES = 49
"""Frames per training chunk."""

LATENT_SIZE = 8
"""Height and width of the latents."""

NUM_TRAINING_CLIPS = 4000
"""Number of chunks in the transformer's training set."""

MAX_LOSS_WEIGHT = 100.0
"""Upper limit of the loss weight.

The noise error is divided by the cumulative alpha, which makes it equivalent to the v-prediction loss (Salimans and Ho,
arXiv:2202.00512, appendix D). Without this weight, the high noise levels, which determine the layout, would contribute
almost nothing to the loss.
"""


INITIAL_LOG_VARIANCE = -4.0
"""Initial log variance of the latent channels that the shared image autoencoder does not have."""


class OpenSoraPlanVaeTask(TrainingTask):
    """Reconstruction of rendered clips, with the loss L1 + 2 MSE + a small KL term."""

    name = "opensora_plan_vae"
    # At a learning rate of 0.001, the network loses its initialization.
    recipe = Recipe(steps=520, batch=20, learning_rate=2.5e-4, ema_decay=0.995)
    batch_shapes = ((1, 16), (5, 5), (9, 3), (17, 1), (25, 1))
    """Possible (frames, clips) of a step. Each has roughly `recipe.batch` frames in total."""

    shape_probabilities = (0.1, 0.5, 0.25, 0.1, 0.05)
    calibration_clips = 32
    """Number of clips from which the scaling factor is estimated."""

    def __init__(self) -> None:
        self.rendered = load_rendered_dataset(CACHE_DIR)

    def build(self) -> nn.Module:
        """Build the autoencoder. Before training, it behaves like the image autoencoder."""
        image = AutoencoderKL.from_pretrained(WEIGHTS_DIR / SHARED_VAE, torch_dtype=torch.float32)
        network = CausalVAE(CausalVAEConfig.from_json(VAE_CONFIG))
        init_from_image_vae(network, image.state_dict(), image.config.scaling_factor)
        return network

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, float | Tensor]]:
        frames, count = self.batch_shapes[random.scenes.choice(len(self.batch_shapes), p=self.shape_probabilities)]
        return reconstruction_loss(network, self._sample_clips(random.scenes, count, frames), random)

    def _sample_clips(self, rng: np.random.Generator, count: int, frames: int) -> Tensor:
        """Sample clips [count, 3, frames, 64, 64] in -1..1. Single frames come from the larger set of stills."""
        if frames == 1:
            rows = rng.integers(len(self.rendered.stills), size=count)
            return to_tensor(self.rendered.stills[torch.as_tensor(rows)])[:, :, None]
        rows = rng.integers(len(self.rendered.clips), size=count)
        starts = rng.integers(self.rendered.clips.shape[1] - frames + 1, size=count)
        return to_tensor(consecutive_frames(self.rendered.clips, rows, starts, frames)).transpose(1, 2).contiguous()

    @torch.no_grad()
    def export(self, network: Any, weights: Path) -> None:
        """Export to `opensora_plan/vae`, with the scaling factor that gives the latents unit variance."""
        rng = StepRandom.of("opensora_plan_vae-scale", 0).scenes
        latents = torch.cat([network.encode(self._sample_clips(rng, 1, 25))[0] for _ in range(self.calibration_clips)])
        config = VAE_CONFIG | {"scaling_factor": round(1 / latents.std().item(), 5)}
        write_checkpoint(weights / "opensora_plan" / "vae", config, network.state_dict())


@torch.no_grad()
def init_from_image_vae(network: CausalVAE, image: Mapping[str, Tensor], factor: float) -> None:
    """Initialize a causal autoencoder from an image autoencoder of the same width, with equal or fewer latent channels.

    Each 2D kernel becomes the last temporal slice of the 3D kernel, and the other slices are zero. Each latent frame
    therefore encodes the last of its frames. Additional latent channels start with low variance and with small decoder
    weights.

    Args:
        image: State dict of the image autoencoder.
        factor: The image autoencoder's scaling factor. It is folded into the weights, so all channels have unit
            variance.

    Source: Open-Sora-Plan v1.0, docs/CausalVideoVAE.md ("tail initialization" from Stable Diffusion's autoencoder). The
    additional channels are our extension.
    """
    # Expose the parameters as 2D views with latent-diffusion names, which diffusers can map to its own names.
    views = network.state_dict()
    for name, layer in network.named_modules():
        if isinstance(layer, CausalConv3d):
            earlier, last = views.pop(f"{name}.conv.weight").tensor_split([-1], dim=2)
            earlier.zero_()
            views |= {f"{name}.weight": last[:, :, 0], f"{name}.bias": views.pop(f"{name}.conv.bias")}
    latent_layers = ("encoder.conv_out.", "quant_conv.", "post_quant_conv.", "decoder.conv_in.")
    for name, target in convert_ldm_vae_checkpoint(views, LIGHT_CONFIG).items():
        if not name.startswith(latent_layers):
            target.copy_(image[name])
    image_channels = image["post_quant_conv.weight"].shape[0]
    channels = network.config.embed_dim
    # Indices of the image autoencoder's means, then of its log variances.
    moments = torch.tensor([*range(image_channels), *range(channels, channels + image_channels)])
    views["encoder.conv_out.weight"].mul_(3.0)  # Gives the additional channels roughly unit variance.
    views["encoder.conv_out.bias"][channels:] = INITIAL_LOG_VARIANCE
    views["decoder.conv_in.weight"].mul_(0.1)
    for conv in ("quant_conv", "post_quant_conv"):
        nn.init.dirac_(views[f"{conv}.weight"])
        views[f"{conv}.bias"].zero_()
    for name in ("encoder.conv_out.weight", "encoder.conv_out.bias"):
        views[name][moments] = image[name]
    views["decoder.conv_in.weight"][:, :image_channels] = image["decoder.conv_in.weight"]
    views["decoder.conv_in.bias"].copy_(image["decoder.conv_in.bias"])
    scale = torch.tensor([factor] * image_channels + [1.0] * image_channels)
    views["quant_conv.weight"][moments[:, None], moments] = image["quant_conv.weight"] * scale.view(-1, 1, 1, 1)
    shift = torch.tensor([0.0] * image_channels + [2 * math.log(factor)] * image_channels)
    views["quant_conv.bias"][moments] = image["quant_conv.bias"] * scale + shift
    views["post_quant_conv.weight"][:image_channels, :image_channels] = image["post_quant_conv.weight"] / factor
    views["post_quant_conv.bias"][:image_channels] = image["post_quant_conv.bias"]


class OpenSoraPlanTask(TransformerTask):
    """Noise prediction, conditioned on the masked video. For guidance, 10 % of the captions are dropped."""

    name = folder = "opensora_plan"
    config = CONFIG
    recipe = Recipe(steps=5500, batch=8, learning_rate=2e-3, ema_decay=0.995)
    still_steps = 1300
    conditioning_probability = 0.8
    """Probability that a chunk is conditioned on its first frame. The other chunks use only the caption."""

    def __init__(self) -> None:
        self.latents, self.captions = load_latents(CACHE_DIR, WEIGHTS_DIR)
        self.alphas = PNDMScheduler().alphas_cumprod

    def build(self) -> nn.Module:
        network = InpaintTransformer.from_json(CONFIG)
        return self.with_text_encoder(network, network.proj_out)

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, float | Tensor]]:
        """Return the weighted mean squared error of the predicted noise."""
        rows, clean, captions = self.draw(random)
        if clean.shape[2] > 1:
            masked, mask = self._sample_condition(rows, random)
        else:
            masked = self.latents["grey_still"].float().expand_as(clean)
            mask = torch.ones_like(clean[:, :FRAMES_PER_LATENT])
        tokens, text_mask = encode_captions(network["text"], self.tokenizer, drop_captions(captions, random))
        noise = torch.randn(clean.shape, generator=random.noise)
        times = torch.randint(0, 1000, (len(clean),), generator=random.noise)
        signal, noise_scale = noise_coefficients(self.alphas, times, clean.ndim)
        inputs = torch.cat([signal * clean + noise_scale * noise, masked, mask], dim=1)
        error = network["transformer"](inputs, times, tokens, text_mask) - noise
        weight = (1 / signal.square()).clamp(max=MAX_LOSS_WEIGHT)
        return (weight * error.square()).mean(), {"latent_frames": clean.shape[2]}

    def _sample_condition(self, rows: IndexArray, random: StepRandom) -> tuple[Tensor, Tensor]:
        """Sample the masked-video latents and the folded masks [B, 4, T', 8, 8]: first frame visible, or no frame."""
        chance = random.scenes.random(len(rows))
        is_conditioned = torch.as_tensor(chance < self.conditioning_probability)[:, None, None, None, None]
        first_frame_mask = fold_mask(inpainting_mask(NUM_FRAMES, (0,), LATENT_SIZE, LATENT_SIZE))
        first_only = self.latents["masked"][torch.as_tensor(rows)].float()
        masked = torch.where(is_conditioned, first_only, self.latents["grey_chunk"].float())
        return masked, torch.where(is_conditioned, first_frame_mask, torch.ones_like(first_frame_mask))


def load_latents(cache: Path, weights: Path) -> tuple[dict[str, Tensor], dict[str, list[str]]]:
    """Return the scaled training latents and the captions. Latents are computed once and stored in `cache`.

    The latents have the keys `stills` [N, C, 1, 8, 8]; `chunks` and `masked` (the first frame followed by gray frames),
    both [N, C, 13, 8, 8]; and `grey_still` and `grey_chunk` (all gray), [1, C, T', 8, 8]. The captions have the keys
    `stills` and `chunks`.
    """
    folder = weights / "opensora_plan" / "vae"
    captions = {
        "stills": load_captions(cache, "still", NUM_STILLS),
        "chunks": load_captions(cache, "clip", CLIPS_RENDERED),
    }
    return load_or_compute(cache, "opensora_plan_latents", (folder,), partial(_encode_dataset, folder, cache)), captions


@torch.no_grad()
def _encode_dataset(folder: Path, cache: Path) -> dict[str, Tensor]:
    vae = load_causal_vae(folder, str(torch.get_default_device()), torch.float32)
    rendered = load_rendered_dataset(cache)

    def encode(video: Tensor) -> Tensor:
        return vae.encode(video)[0].mul(vae.config.scaling_factor).half()

    chunks, masked = [], []
    for frames in torch.split(rendered.clips[:NUM_TRAINING_CLIPS, :NUM_FRAMES], 10):
        video = to_tensor(frames).transpose(1, 2).contiguous()
        gray = torch.zeros_like(video)
        chunks.append(encode(video))
        masked.append(encode(torch.cat([video[:, :, :1], gray[:, :, 1:]], dim=2)))
    stills = [encode(to_tensor(frames)[:, :, None]) for frames in torch.split(rendered.stills, 500)]
    latents = {"stills": torch.cat(stills), "chunks": torch.cat(chunks), "masked": torch.cat(masked)}
    return latents | {"grey_still": encode(gray[:1, :, :1]), "grey_chunk": encode(gray[:1])}
