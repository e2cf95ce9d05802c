"""Fine-tuning of the toy refiner's decoder at the refiner's resolution.

The refiner's autoencoder is trained on 64-pixel frames, which is cheap, but the refiner runs at 128 pixels. There, the
decoder blurs outlines and gives small details wrong colors. The encoder stays frozen, so the latent space is unchanged
and the U-Net needs no retraining.
"""

from pathlib import Path
from typing import Any

import torch
from diffusers import AutoencoderKL
from torch import Tensor, nn
from torchvision.transforms.functional import rgb_to_grayscale

from generators.frames import to_tensor
from generators.mini.denoiser_training import WEIGHTS_DIR
from generators.mini.latent_dataset import REFINER_VAE, load_shared_codec
from generators.mini.refiner_pairs import REFINED_SIZE, degrade_frames, upscale_frames
from generators.mini.rendered_dataset import MAX_START_TIME
from generators.mini.renderer import random_clip
from generators.mini.tasks.autoencoder import LIGHT_CONFIG
from generators.training import Recipe, StepRandom, TrainingTask, save_half_precision


class RefinerDecoderTask(TrainingTask):
    """Training of the decoder to output a sharp 128-pixel frame, with the loss L1 + 2 MSE and a term for edges.

    Attributes:
        upscaled_fraction: fraction of the latents that come from a degraded and upscaled copy of the frame, like the
            refiner's input. The others come from the frame itself.
        edge_weight: weight of the L1 distance between the steepest gradients of the output and of the target. Where
            the exact position of an outline is uncertain, the pixel losses alone prefer to blur it.
    """

    name = "refiner_decoder"
    recipe = Recipe(steps=800, batch=2, learning_rate=6e-4, weight_decay=0.0, ema_decay=0.97)
    upscaled_fraction = 0.5
    edge_weight = 0.12

    def __init__(self) -> None:
        self.shared_codec = load_shared_codec(WEIGHTS_DIR)

    def build(self) -> nn.Module:
        """Return the refiner's autoencoder with a frozen encoder."""
        trained = AutoencoderKL.from_pretrained(WEIGHTS_DIR / REFINER_VAE, torch_dtype=torch.float32)
        # A loaded model would store its local path in the exported configuration.
        network = AutoencoderKL(**LIGHT_CONFIG, scaling_factor=trained.config.scaling_factor)
        network.load_state_dict(trained.state_dict())
        network.encoder.requires_grad_(False)
        network.quant_conv.requires_grad_(False)
        initialized: nn.Module = network.to(memory_format=torch.channels_last)
        return initialized

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, Tensor]]:
        """Return the reconstruction loss of one batch, and log its PSNR in dB."""
        pairs = [self._render_input_and_target(random) for _ in range(self.recipe.batch)]
        inputs = torch.cat([frame for frame, _ in pairs]).contiguous(memory_format=torch.channels_last)
        targets = torch.cat([frame for _, frame in pairs])
        latents = network.encode(inputs).latent_dist.sample(generator=random.noise)
        outputs = network.decode(latents).sample
        error = outputs - targets
        mse = error.square().mean()
        edge_error = (steepest_gradients(outputs) - steepest_gradients(targets)).abs().mean()
        logged_values = {"psnr": 10 * torch.log10(4 / mse.detach())}
        return error.abs().mean() + 2 * mse + self.edge_weight * edge_error, logged_values

    def export(self, network: Any, weights: Path) -> None:
        """Save the model in place of the refiner's autoencoder, with the same scaling factor."""
        save_half_precision(network, weights / REFINER_VAE)

    def _render_input_and_target(self, random: StepRandom) -> tuple[Tensor, Tensor]:
        """Return the encoder's input and the decoder's target for a random frame, each [1, 3, 128, 128]."""
        device = torch.get_default_device()
        clip, _ = random_clip(random.scenes)
        time = random.scenes.uniform(0, MAX_START_TIME, size=1)
        target = to_tensor(clip.render_at(time, REFINED_SIZE)).to(device)
        if random.scenes.random() >= self.upscaled_fraction:
            return target, target
        degraded = degrade_frames(to_tensor(clip.render_at(time)).to(device), self.shared_codec, random)
        return upscale_frames(degraded, random), target


def steepest_gradients(frames: Tensor, fraction: float = 0.05) -> Tensor:
    """Return the largest luminance gradients [N, count] of frames [N, 3, H, W], sorted and without their positions."""
    luminance: Tensor = rgb_to_grayscale(frames)[:, 0]
    vertical = luminance[:, 2:, 1:-1] - luminance[:, :-2, 1:-1]
    horizontal = luminance[:, 1:-1, 2:] - luminance[:, 1:-1, :-2]
    magnitudes = (vertical.square() + horizontal.square() + 1e-6).sqrt().flatten(1)  # differentiable at zero
    return magnitudes.topk(int(fraction * magnitudes.shape[1])).values
