"""DynamiCrafter at 576x1024 ("XL"), used autoregressively: every chunk animates the last frame of the previous one.

A square frame is scaled to the native height and padded with black bars, as the official loader does. Cross-attention
receives both the image tokens and the prompt, and the image's latents are concatenated to those of every frame.

Source: Doubiiu/DynamiCrafter, scripts/run.sh (1024: 50 DDIM steps, eta 1, guidance 7.5 rescaled by 0.7, fps 10, uniform
trailing steps), scripts/evaluation/inference.py, configs/inference_1024_v1.0.yaml (dynamic rescale to 0.3).
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

from baselines.autoregressive import ChunkExtender, ChunkModel
from baselines.latent_video import VideoCrafterModel
from generators.api import Frames, method
from generators.frames import to_tensor
from generators.pipelines import cpu_generator
from generators.weights import resolve_weights

if TYPE_CHECKING:
    import torch


@method(
    name="dynamicrafter_xl",
    title="DynamiCrafter-XL",
    paper="arXiv:2310.12190",
    licence="see LICENSE on the model page",
    continues_start=True,
    follows_prompts=True,
)
@dataclass
class DynamiCrafterXl(VideoCrafterModel, ChunkModel):
    """DynamiCrafter, run chunk by chunk.

    Attributes:
        weights: Location of `model.ckpt` (or its folder), or of a folder with `unet/`, `image_projection/` and `vae/`.
        image_tower: Location of a folder with `image_encoder/`; empty for the one in `encoders`.
        num_frames: Frames per model call, including the re-rendered first frame. Must match the image projection.
        num_inference_steps: Number of DDIM steps.
        eta: DDIM's eta in 0..1, which scales the noise added in each step.
        guidance_rescale: Guidance rescale factor in 0..1; see `baselines.networks.ddim.guide`.
        fps: Frame rate that the model is conditioned on, 5..15. Lower values give more motion.
        terminal_scale: Scale of the clean latents at high noise levels, as used in training (dynamic rescale).
    """

    conditioning_frames = 1  # Not a setting: the model animates a single image.

    weights: str = "hub:Doubiiu/DynamiCrafter_1024"
    image_tower: str = ""
    height: int = 576
    width: int = 1024
    num_inference_steps: int = 50
    eta: float = 1.0
    guidance_scale: float = 7.5
    guidance_rescale: float = 0.7
    fps: int = 10
    terminal_scale: float = 0.3

    def begin(self, prompt: str) -> ChunkExtender:
        return partial(self._extend, self.encode_prompt(prompt))

    def _extend(self, text: torch.Tensor, conditioning: Frames, seed: int) -> Frames:
        import torch

        from baselines.networks.ddim import ddim_sample, trailing_schedule

        generator = cpu_generator(seed)
        pixels = to_tensor(conditioning).to(self.device)
        image_latents = self.encode_frames(pixels, generator).expand(-1, -1, self.num_frames, -1, -1)
        image_tokens = self._image_tokens(pixels)
        fps = torch.full((2,), self.fps, device=image_latents.device)
        noise = torch.randn(image_latents.shape, generator=generator).to(self.device)

        def predict(latents: torch.Tensor, timestep: int) -> torch.Tensor:
            clip = torch.cat([latents, image_latents], dim=1)
            return self.predict_guided(clip, timestep, text, image_tokens, fps, rescale=self.guidance_rescale)

        schedule = trailing_schedule(self.num_inference_steps, self.terminal_scale)
        return self.decode(ddim_sample(predict, noise, schedule, "v_prediction", self.eta, generator))

    def _image_tokens(self, pixels: torch.Tensor) -> torch.Tensor:
        """Return the image tokens [2, F * 16, D] of the frame, and of a gray image for the unconditional branch."""
        import torch

        from baselines.dynamicrafter_xl.resampler import encode_image

        patches = encode_image(self.parts.image_encoder, torch.cat([pixels, torch.zeros_like(pixels)]))
        with torch.no_grad():
            tokens: torch.Tensor = self.parts.image_projection(patches)
        return tokens

    def load(self) -> dict[str, Any]:
        from transformers import CLIPVisionModel

        from baselines.dynamicrafter_xl.network import DynamiCrafterUNet
        from baselines.dynamicrafter_xl.resampler import Resampler
        from baselines.networks.official_checkpoints import write_dynamicrafter

        folder = self.convert_checkpoint("model.ckpt", write_dynamicrafter, "image_projection", "vae")
        towers = resolve_weights(self.image_tower or self.encoders, self.weights_dir)
        return {
            "unet": self.load_component(DynamiCrafterUNet, folder / "unet"),
            "vae": self.load_vae(folder),
            "image_encoder": self.load_component(CLIPVisionModel, towers / "image_encoder", self.variant),
            "image_projection": self.load_component(Resampler, folder / "image_projection"),
        }
