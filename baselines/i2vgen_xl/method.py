"""I2VGen-XL, used autoregressively: every chunk continues the last frame of the previous one.

This method differs from diffusers' pipeline in two ways. It encodes the prompt itself, because the pipeline's encoding
fails with current versions of transformers. It also doubles the encoded image latents, as the official training code
does.

Source: ali-vilab/VGen, configs/i2vgen_xl_infer.yaml (50 DDIM steps, guidance 9, 704 x 1280, fps 16) and
tools/modules/config.py (negative prompt); diffusers' `I2VGenXLPipeline`.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any

from baselines.autoregressive import ChunkExtender, ChunkModel
from generators.api import Frames, method
from generators.frames import to_frames
from generators.load_times import loading_weights
from generators.offloading import expose_weights
from generators.pipelines import (
    TEXT_FILLS,
    ImageVaeSettings,
    check_option,
    cpu_generator,
    encode_penultimate,
    forked_rng,
    limit_vae_memory,
    load_part,
    load_pipeline,
    move_to_device,
    quiet_libraries,
    use_scheduler,
)
from generators.weights import resolve_weights

if TYPE_CHECKING:
    import torch


@method(
    name="i2vgen_xl",
    title="I2VGen-XL",
    paper="arXiv:2311.04145",
    licence="research and non-commercial use (authors' note)",
    continues_start=True,
    follows_prompts=True,
)
@dataclass
class I2vgenXl(ChunkModel, ImageVaeSettings):
    """I2VGen-XL, run chunk by chunk.

    Attributes:
        weights: Location of an `I2VGenXLPipeline` folder.
        text_tower: Location of a folder with `tokenizer/` and `text_encoder/`; empty for those in `weights`.
        text_fill: One of `generators.pipelines.TEXT_FILLS`. "zero" tokenizes and pads prompts as OpenCLIP does.
        image_tower: Location of a folder with `feature_extractor/` and `image_encoder/`; empty for those in `weights`.
        vae: Location of an autoencoder folder; empty for the one in `weights`.
        scheduler: Class name of a diffusers scheduler; empty for the one in `weights` (DDIM).
        num_inference_steps: Number of denoising steps.
        guidance_scale: Classifier-free guidance scale; 1 or less disables guidance.
        negative_prompt: Prompt of the unconditional guidance branch.
        target_fps: Frame rate that the model is conditioned on.
        decode_chunk_size: Number of frames decoded at once.
        double_image_latents: Double the encoded image latents, as the pretrained weights expect.
    """

    size_multiple = 8
    conditioning_frames = 1  # Not a setting: the model is conditioned on a single image.

    weights: str = "hub:ali-vilab/i2vgen-xl"
    text_tower: str = ""
    text_fill: str = "zero"
    image_tower: str = ""
    vae: str = ""
    scheduler: str = ""
    height: int = 704
    width: int = 1280
    num_inference_steps: int = 50
    guidance_scale: float = 9.0
    negative_prompt: str = (
        "Distorted, discontinuous, Ugly, blurry, low resolution, motionless, static, disfigured, disconnected limbs, "
        "Ugly faces, incomplete arms"
    )
    target_fps: int = 16
    decode_chunk_size: int = 1
    double_image_latents: bool = True

    def __post_init__(self) -> None:
        super().__post_init__()
        check_option("text_fill", self.text_fill, TEXT_FILLS)

    def begin(self, prompt: str) -> ChunkExtender:
        pipeline = self._pipeline
        with quiet_libraries():
            texts = [prompt, self.negative_prompt]
            text = encode_penultimate(pipeline.tokenizer, pipeline.text_encoder, texts, self.device, self.text_fill)
        return partial(self._sample, text)

    def get_denoiser(self) -> torch.nn.Module:
        """Return the denoising U-Net, loading it if necessary."""
        return expose_weights(self._pipeline.unet)

    def _sample(self, text: torch.Tensor, conditioning: Frames, seed: int) -> Frames:
        from PIL import Image

        height, width = conditioning.shape[1:3]
        # The pipeline samples the conditioning frame's posterior from the global random state, not from `generator`.
        with quiet_libraries(), forked_rng(seed, self.device):
            videos = self._pipeline(
                image=Image.fromarray(conditioning[-1]),
                prompt_embeds=text[:1],
                negative_prompt_embeds=text[1:],
                height=height,
                width=width,
                target_fps=self.target_fps,
                num_frames=self.num_frames,
                num_inference_steps=self.num_inference_steps,
                guidance_scale=self.guidance_scale,
                decode_chunk_size=self.decode_chunk_size,
                clip_skip=None,
                generator=cpu_generator(seed),
                output_type="pt",
            ).frames
        return to_frames(videos[0])

    @cached_property
    @loading_weights()
    def _pipeline(self) -> Any:
        from diffusers import I2VGenXLPipeline

        from baselines.i2vgen_xl.network import double_image_latents

        pipeline = load_pipeline(
            I2VGenXLPipeline, resolve_weights(self.weights, self.weights_dir), self, self._load_external_components()
        )
        use_scheduler(pipeline, self.scheduler)
        limit_vae_memory(pipeline.vae, self)
        if self.double_image_latents:
            double_image_latents(pipeline.unet)
        move_to_device(pipeline, self)
        return pipeline

    def _load_external_components(self) -> dict[str, object]:
        """Load the components that are stored outside the weights folder, by their names in the pipeline."""
        from diffusers import I2VGenXLPipeline

        locations = dict.fromkeys(("tokenizer", "text_encoder"), self.text_tower)
        locations |= dict.fromkeys(("feature_extractor", "image_encoder"), self.image_tower)
        folders = {
            name: resolve_weights(location, self.weights_dir) / name for name, location in locations.items() if location
        }
        if self.vae:
            folders["vae"] = resolve_weights(self.vae, self.weights_dir)
        return {name: load_part(I2VGenXLPipeline, name, folder, self) for name, folder in folders.items()}
