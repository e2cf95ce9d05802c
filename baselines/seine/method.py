"""SEINE, used autoregressively: the first frame of every chunk is the condition, and the other frames are masked.

The official prediction recipe conditions on one frame (mask `first1`). The code also accepts more, so their number is a
setting. The model has no frame rate input. Masked frames are mid-gray, as in training.

Source: Vchitect/SEINE, sample_scripts/with_mask_sample.py and configs/sample_i2v.yaml (250 DDPM steps, guidance 8, no
negative prompt, the suffix). 512x512 is one of the three resolutions that the authors list.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

from baselines.autoregressive import ChunkExtender, ChunkModel
from baselines.latent_video import LatentVideoModel
from generators.api import Frames, method
from generators.frames import to_tensor
from generators.pipelines import check_option, cpu_generator
from generators.weights import resolve_weights

if TYPE_CHECKING:
    import torch

DEFAULT_STEPS = {"ddpm": 250, "ddim": 50}
"""Default number of denoising steps per sampler. DDPM is the official setting, and DDIM the fast one."""


@method(
    name="seine",
    title="SEINE",
    paper="arXiv:2310.20700",
    licence="academic research; commercial use after applying to the authors",
    continues_start=True,
    follows_prompts=True,
)
@dataclass
class Seine(LatentVideoModel, ChunkModel):
    """SEINE, run chunk by chunk.

    Attributes:
        weights: Location of `seine.pt` (or its folder), or of a folder with `unet/`.
        base: Location of Stable Diffusion 1.4, for `tokenizer/`, `text_encoder/` and `vae/`. `variant` applies to it.
        num_frames: Frames per model call, including the conditioning frames. Must match the UNet's configuration.
        conditioning_frames: Number of conditioning frames. The official recipe uses 1, and up to 5 is reasonable. The
            StreamingT2V paper does not specify it.
        height: Native height in pixels; 0 uses the requested height. At 512x512, square videos need no padding.
        sampler: "ddpm" as in the official code, or "ddim", which is five times faster.
        num_inference_steps: Number of denoising steps; 0 uses the sampler's default (250 or 50).
        prompt_suffix: Text appended to every prompt, as in the official image-to-video configuration.
    """

    weights: str = "hub:Vchitect/SEINE"
    base: str = "hub:CompVis/stable-diffusion-v1-4"
    conditioning_frames: int = 1
    height: int = 512
    width: int = 512
    sampler: str = "ddpm"
    num_inference_steps: int = 0
    guidance_scale: float = 8.0
    prompt_suffix: str = ", slow motion."
    decode_chunk_size: int = 4

    def __post_init__(self) -> None:
        super().__post_init__()
        check_option("sampler", self.sampler, tuple(DEFAULT_STEPS))

    @property
    def steps(self) -> int:
        """Number of denoising steps."""
        return self.num_inference_steps or DEFAULT_STEPS[self.sampler]

    def begin(self, prompt: str) -> ChunkExtender:
        return partial(self._extend, self.encode_prompt(prompt + self.prompt_suffix))

    def _extend(self, text: torch.Tensor, conditioning: Frames, seed: int) -> Frames:
        import torch

        from baselines.networks.ddim import ddim_sample, ddpm_sample, respaced_schedule

        generator = cpu_generator(seed)
        mask, masked_latents = self._build_condition(conditioning, generator)
        noise = torch.randn(masked_latents.shape, generator=generator).to(self.device)
        prediction = self.parts.unet.config.prediction_type

        def predict(latents: torch.Tensor, timestep: int) -> torch.Tensor:
            return self.predict_guided(torch.cat([latents, mask, masked_latents], dim=1), timestep, text)

        if self.sampler == "ddpm":
            return self.decode(ddpm_sample(predict, noise, self.steps, generator, prediction))
        return self.decode(ddim_sample(predict, noise, respaced_schedule(self.steps), prediction, 0.0, generator))

    def _build_condition(self, conditioning: Frames, generator: torch.Generator) -> tuple[torch.Tensor, torch.Tensor]:
        """Return the mask [1, 1, F, h, w] (0 for conditioning frames) and the masked clip's latents [1, 4, F, h, w]."""
        import torch

        visible = to_tensor(conditioning).to(self.device)
        gray = visible.new_zeros(self.num_frames - len(visible), *visible.shape[1:])
        masked_latents = self.encode_frames(torch.cat([visible, gray]), generator)
        mask = torch.ones_like(masked_latents[:, :1])
        mask[:, :, : len(visible)] = 0
        return mask, masked_latents

    def encode(self, texts: Sequence[str]) -> torch.Tensor:
        return self.encode_with_clip(self.base, texts)

    def load(self) -> dict[str, Any]:
        from diffusers import AutoencoderKL

        from baselines.networks.official_checkpoints import write_seine
        from baselines.seine.network import SeineUNet

        return {
            "unet": self.load_component(SeineUNet, self.convert_checkpoint("seine.pt", write_seine) / "unet"),
            "vae": self.load_component(
                AutoencoderKL, resolve_weights(self.base, self.weights_dir) / "vae", self.variant
            ),
        }
