"""OpenSoraPlan in miniature: a causal 3D autoencoder, and the inpainting transformer over its latents.

The autoencoder starts from the shared one of single frames and learns from rendered clips of several lengths, single
images included, because the group norms in its middle see a whole clip at once. The transformer learns looks from
single frames first, then motion from chunks of 49 frames of which mostly the first is given. The text encoder is
trained with it.
"""

from __future__ import annotations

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
from generators.mini.denoising import (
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

# Widths and blocks are those of the shared autoencoder, so that its weights can start it. Blocks of a level work frame
# by frame: what moves is put in place where time is folded and unfolded, and in the middle, where 3D costs little.
VAE_CONFIG = {
    "hidden_size": 32,
    "hidden_size_mult": [1, 1, 2, 2],
    "z_channels": 16,  # both are as narrow as the narrower of the two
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

NUM_FRAMES, LATENT_SIZE = 49, 8
"""Frames of a chunk, and rows and columns of its latents."""

NUM_TRAINING_CLIPS = 4000
"""Chunks that are learned from."""

MAX_LOSS_WEIGHT = 100.0
"""Most that an error counts. Over the squared signal, an error of the noise weighs what that of v does (Salimans and
Ho, arXiv:2202.00512, appendix D): unweighted, hardly any of the loss is where noise is strong and layout is decided."""


INITIAL_LOG_VARIANCE = -4.0
"""Log variance at the start of latent channels that the shared autoencoder lacks."""


class OpenSoraPlanVaeTask(TrainingTask):
    """Reconstruction of rendered clips: L1 + 2 MSE, and a little divergence."""

    name = "opensora_plan_vae"
    recipe = Recipe(steps=520, batch=20, learning_rate=2.5e-4, ema_decay=0.995)
    lengths = ((1, 16), (5, 5), (9, 3), (17, 1), (25, 1))
    """(frames, clips) of a step, drawn by `shares`; `recipe.batch` is about how many frames that is."""

    shares = (0.1, 0.5, 0.25, 0.1, 0.05)
    measured = 32
    """Clips whose latents give the scaling factor."""

    def __init__(self) -> None:
        self.rendered = load_rendered_dataset(CACHE_DIR)

    def build(self) -> nn.Module:
        """Returns the network at initialisation: an autoencoder of single frames."""
        image = AutoencoderKL.from_pretrained(WEIGHTS_DIR / SHARED_VAE, torch_dtype=torch.float32)
        network = CausalVAE(CausalVAEConfig.from_json(VAE_CONFIG))
        init_from_image_vae(network, image.state_dict(), image.config.scaling_factor)
        return network

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, float | Tensor]]:
        frames, count = self.lengths[random.scenes.choice(len(self.lengths), p=self.shares)]
        return reconstruction_loss(network, self._sample_clips(random.scenes, count, frames), random)

    def _sample_clips(self, rng: np.random.Generator, count: int, frames: int) -> Tensor:
        """Returns `count` random clips [count, 3, frames, 64, 64] in -1..1; single frames are of many more scenes."""
        if frames == 1:
            rows = rng.integers(len(self.rendered.stills), size=count)
            return to_tensor(self.rendered.stills[torch.as_tensor(rows)])[:, :, None]
        rows = rng.integers(len(self.rendered.clips), size=count)
        starts = rng.integers(self.rendered.clips.shape[1] - frames + 1, size=count)
        return to_tensor(consecutive_frames(self.rendered.clips, rows, starts, frames)).transpose(1, 2).contiguous()

    @torch.no_grad()
    def export(self, network: Any, weights: Path) -> None:
        """Writes `opensora_plan/vae` with the scaling factor that gives latents unit variance."""
        rng = StepRandom.of("opensora_plan_vae-scale", 0).scenes
        latents = torch.cat([network.encode(self._sample_clips(rng, 1, 25))[0] for _ in range(self.measured)])
        config = VAE_CONFIG | {"scaling_factor": round(1 / latents.std().item(), 5)}
        write_checkpoint(weights / "opensora_plan" / "vae", config, network.state_dict())


@torch.no_grad()
def init_from_image_vae(network: CausalVAE, image: Mapping[str, Tensor], factor: float) -> None:
    """Copies an autoencoder of images of the same widths, which may have fewer latent channels, into a causal one.

    The image's kernels become the last in time of the causal ones and the others zero, so each latent frame shows the
    last of its frames. Latent channels that the image lacks start with little noise, and hardly heard by the decoder.

    Args:
        factor: what gives its latents unit variance, as all channels have it here.

    Source: Open-Sora-Plan v1.0, docs/CausalVideoVAE.md ("tail initialization" from Stable Diffusion's autoencoder); the
        further channels are ours.
    """
    flat = network.state_dict()  # becomes views as a latent-diffusion autoencoder has them, whose names diffusers knows
    for name, layer in network.named_modules():
        if isinstance(layer, CausalConv3d):
            earlier, last = flat.pop(f"{name}.conv.weight").tensor_split([-1], dim=2)
            earlier.zero_()
            flat |= {f"{name}.weight": last[:, :, 0], f"{name}.bias": flat.pop(f"{name}.conv.bias")}
    ends = ("encoder.conv_out.", "quant_conv.", "post_quant_conv.", "decoder.conv_in.")
    for name, target in convert_ldm_vae_checkpoint(flat, LIGHT_CONFIG).items():
        if not name.startswith(ends):
            target.copy_(image[name])
    known, wide = image["post_quant_conv.weight"].shape[0], network.config.embed_dim
    moments = torch.tensor([*range(known), *range(wide, wide + known)])  # means, then log variances
    flat["encoder.conv_out.weight"].mul_(3.0)  # about unit variance, too
    flat["encoder.conv_out.bias"][wide:] = INITIAL_LOG_VARIANCE
    flat["decoder.conv_in.weight"].mul_(0.1)
    for side in ("quant_conv", "post_quant_conv"):
        nn.init.dirac_(flat[f"{side}.weight"])
        flat[f"{side}.bias"].zero_()
    for name in ("encoder.conv_out.weight", "encoder.conv_out.bias"):
        flat[name][moments] = image[name]
    flat["decoder.conv_in.weight"][:, :known] = image["decoder.conv_in.weight"]
    flat["decoder.conv_in.bias"].copy_(image["decoder.conv_in.bias"])
    scale = torch.tensor([factor] * known + [1.0] * known)
    flat["quant_conv.weight"][moments[:, None], moments] = image["quant_conv.weight"] * scale.view(-1, 1, 1, 1)
    shift = torch.tensor([0.0] * known + [2 * math.log(factor)] * known)
    flat["quant_conv.bias"][moments] = image["quant_conv.bias"] * scale + shift
    flat["post_quant_conv.weight"][:known, :known] = image["post_quant_conv.weight"] / factor
    flat["post_quant_conv.bias"][:known] = image["post_quant_conv.bias"]


class OpenSoraPlanTask(TransformerTask):
    """The noise in latents, told the masked video; one caption in ten is left out, for guidance."""

    name = folder = "opensora_plan"
    config = CONFIG
    recipe = Recipe(steps=5500, batch=8, learning_rate=2e-3, ema_decay=0.995)
    still_steps = 1300
    conditioning_probability = 0.8
    """How often the first frame of a chunk is given; else the text alone says what to draw."""

    def __init__(self) -> None:
        self.latents, self.captions = load_latents(CACHE_DIR, WEIGHTS_DIR)
        self.alphas = PNDMScheduler().alphas_cumprod

    def build(self) -> nn.Module:
        network = InpaintTransformer.from_json(CONFIG)
        return self.with_text_encoder(network, network.proj_out)

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, float | Tensor]]:
        """Returns the weighted squared error of the noise."""
        rows, clean, captions = self.draw(random)
        if clean.shape[2] > 1:
            masked, mask = self._sample_condition(rows, random)
        else:
            masked = self.latents["grey_still"].float().expand_as(clean)
            mask = torch.ones_like(clean[:, :FRAMES_PER_LATENT])
        tokens, keep = encode_captions(network["text"], self.tokenizer, drop_captions(captions, random))
        noise = torch.randn(clean.shape, generator=random.noise)
        times = torch.randint(0, 1000, (len(clean),), generator=random.noise)
        signal, spread = noise_coefficients(self.alphas, times, clean.ndim)
        seen = torch.cat([signal * clean + spread * noise, masked, mask], dim=1)
        error = network["transformer"](seen, times, tokens, keep) - noise
        weight = (1 / signal.square()).clamp(max=MAX_LOSS_WEIGHT)
        return (weight * error.square()).mean(), {"latent_frames": clean.shape[2]}

    def _sample_condition(self, rows: IndexArray, random: StepRandom) -> tuple[Tensor, Tensor]:
        """Returns masked-video latents and folded masks [B, 4, T', 8, 8] of chunks: first frame given, or nothing."""
        told = torch.as_tensor(random.scenes.random(len(rows)) < self.conditioning_probability)[
            :, None, None, None, None
        ]
        first = fold_mask(inpainting_mask(NUM_FRAMES, (0,), LATENT_SIZE, LATENT_SIZE))
        first_only = self.latents["masked"][torch.as_tensor(rows)].float()
        masked = torch.where(told, first_only, self.latents["grey_chunk"].float())
        return masked, torch.where(told, first, torch.ones_like(first))


def load_latents(cache: Path, weights: Path) -> tuple[dict[str, Tensor], dict[str, list[str]]]:
    """Returns scaled latents and captions by name, made if not in `cache`.

    The latents are `stills` [STILLS, C, 1, 8, 8], `chunks` and `masked` (first frame, then grey) [CLIPS, C, 13, 8, 8],
    `grey_still` and `grey_chunk` (all grey) [1, C, T', 8, 8]; the captions are `stills` and `chunks`.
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

    def encoded(video: Tensor) -> Tensor:
        return vae.encode(video)[0].mul(vae.config.scaling_factor).half()

    chunks, masked = [], []
    for frames in torch.split(rendered.clips[:NUM_TRAINING_CLIPS, :NUM_FRAMES], 10):
        video = to_tensor(frames).transpose(1, 2).contiguous()
        grey = torch.zeros_like(video)
        chunks.append(encoded(video))
        masked.append(encoded(torch.cat([video[:, :, :1], grey[:, :, 1:]], dim=2)))
    stills = [encoded(to_tensor(frames)[:, :, None]) for frames in torch.split(rendered.stills, 500)]
    latents = {"stills": torch.cat(stills), "chunks": torch.cat(chunks), "masked": torch.cat(masked)}
    return latents | {"grey_still": encoded(grey[:1, :, :1]), "grey_chunk": encoded(grey[:1])}
