"""SEINE, used autoregressively: the first frame of every chunk is given, the others are masked.

The released prediction recipe gives one frame (mask `first1`); the code also accepts more, so their number is a
setting. The network has no frame-rate input. Missing frames are mid-grey, as in training.

Source: Vchitect/SEINE, sample_scripts/with_mask_sample.py and configs/sample_i2v.yaml (250 DDPM steps, guidance 8, no
negative prompt, the suffix); the 512x512 size is one of the three the authors list.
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
from generators.load_times import timed_imports
from generators.pipelines import check_option, cpu_generator
from generators.weights import resolve_weights

if TYPE_CHECKING:
    import torch

__all__ = ["Seine"]

DEFAULT_STEPS = {"ddpm": 250, "ddim": 50}
"""Solver steps of each sampler: ddpm as released, ddim the fast setting."""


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
    """SEINE continued chunk by chunk.

    Attributes:
        weights: location of `seine.pt` (or its folder), or of a folder with `unet/`.
        base: location of Stable Diffusion 1.4's folder: `tokenizer/`, `text_encoder/`, `vae/`. `variant` is its.
        num_frames: frames per network call, given ones included; what the network was built for.
        conditioning_frames: given frames; 1 as released, the paper doesn't say, up to 5 is sensible.
        height: native height in pixels; 0 for that of the request. 512 for square videos: no padding.
        sampler: "ddpm" as released, or "ddim": five times faster.
        num_inference_steps: solver steps; 0 for the sampler's own number (250 or 50).
        prompt_suffix: appended to the prompt, as the released image-to-video configuration does.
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
        """Solver steps."""
        return self.num_inference_steps or DEFAULT_STEPS[self.sampler]

    def begin(self, prompt: str) -> ChunkExtender:
        return partial(self._extend, self.encode_prompt(prompt + self.prompt_suffix))

    def _extend(self, text: torch.Tensor, conditioning: Frames, seed: int) -> Frames:
        import torch

        from baselines.networks.ddim import ddim_sample, ddpm_sample, respaced_schedule

        generator = cpu_generator(seed)
        mask, given = self._build_condition(conditioning, generator)
        noise = torch.randn(given.shape, generator=generator).to(self.device)
        prediction = self.parts.unet.config.prediction_type

        def predict(latents: torch.Tensor, timestep: int) -> torch.Tensor:
            return self.predict_guided(torch.cat([latents, mask, given], dim=1), timestep, text)

        if self.sampler == "ddpm":
            return self.decode(ddpm_sample(predict, noise, self.steps, generator, prediction))
        return self.decode(ddim_sample(predict, noise, respaced_schedule(self.steps), prediction, 0.0, generator))

    def _build_condition(self, conditioning: Frames, generator: torch.Generator) -> tuple[torch.Tensor, torch.Tensor]:
        """Returns the mask [1, 1, F, h, w] (0 = given) and the latents [1, 4, F, h, w] of the clip, grey in gaps."""
        import torch

        known = to_tensor(conditioning).to(self.device)
        missing = known.new_zeros(self.num_frames - len(known), *known.shape[1:])
        given = self.encode_frames(torch.cat([known, missing]), generator)
        mask = torch.ones_like(given[:, :1])
        mask[:, :, : len(known)] = 0
        return mask, given

    def encode(self, texts: Sequence[str]) -> torch.Tensor:
        with timed_imports():
            from generators.components.loading import load_text_encoder

        return load_text_encoder([resolve_weights(self.base, self.weights_dir)], self)(texts)

    def load(self) -> dict[str, Any]:
        from diffusers import AutoencoderKL

        from baselines.networks.checkpoints import write_seine
        from baselines.seine.network import SeineUNet

        return {
            "unet": self.load_component(SeineUNet, self.convert_checkpoint("seine.pt", write_seine) / "unet"),
            "vae": self.load_component(
                AutoencoderKL, resolve_weights(self.base, self.weights_dir) / "vae", self.variant
            ),
        }
