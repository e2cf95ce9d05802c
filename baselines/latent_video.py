"""The base of latent video systems without a pipeline in diffusers: text, guidance, decoding, offloading.

A system says which networks it has (`load`) and what its denoiser is shown. Released checkpoints are converted once.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from generators.api import Frames
from generators.frames import to_frames
from generators.load_times import loading_weights, timed_imports
from generators.pipelines import TEXT_FILLS, PipelineSettings, check_option, load_network, move_to_device
from generators.weights import resolve_weights

if TYPE_CHECKING:
    import torch
    from torch import Tensor

    from generators.components.encoders import LatentCodec


@dataclass(kw_only=True)
class LatentVideoModel(PipelineSettings, ABC):
    """A denoiser of latent clips beside a CLIP text encoder and Stable Diffusion's autoencoder.

    Attributes:
        weights: location of the released checkpoint (or its folder), or of a folder with `unet/`.
        guidance_scale: weight of classifier-free guidance; 1 or less turns it off.
        negative_prompt: what the unconditional branch reads.
        decode_chunk_size: frames decoded at once.
    """

    size_multiple: ClassVar[int] = 8

    weights: str
    guidance_scale: float
    negative_prompt: str = ""
    decode_chunk_size: int = 1

    @abstractmethod
    def load(self) -> dict[str, Any]:
        """Returns the networks by their names in `baselines.networks.parts.VideoParts`."""

    @abstractmethod
    def encode(self, texts: Sequence[str]) -> Tensor:
        """Returns the tokens [B, L, D] of texts; the encoder is freed afterwards."""

    @cached_property
    @loading_weights()
    def parts(self) -> Any:
        """The networks, placed on the device as those of any pipeline."""
        from baselines.networks.parts import VideoParts

        parts = VideoParts(**self.load())
        move_to_device(parts, self)
        return parts

    def load_component(self, network_class: Any, folder: Path, variant: str = "") -> Any:
        """Returns a network of a folder; `variant` is a file variant, such as "fp16"."""
        return load_network(network_class, folder, replace(self, variant=variant)).eval()

    def convert_checkpoint(self, checkpoint: str, write: Callable[[Path, Path], None]) -> Path:
        """Returns the folder with `unet/`, written from the released file of this name if that is what there is."""
        from generators.weights.conversion import find_or_convert

        return find_or_convert(
            resolve_weights(self.weights, self.weights_dir), "unet", (checkpoint,), write, self.weights_dir
        )

    def encode_prompt(self, prompt: str) -> Tensor:
        """Returns the tokens [2, L, D] of prompt and negative prompt; another seed or a retry encodes nothing again."""
        if prompt not in self._prompt_cache:
            self._prompt_cache[prompt] = self.encode([prompt, self.negative_prompt])
        return self._prompt_cache[prompt]

    @cached_property
    def _prompt_cache(self) -> dict[str, Tensor]:
        return {}

    def predict_guided(
        self, clip: Tensor, timestep: int, text: Tensor, *conditions: Tensor, rescale: float = 0.0
    ) -> Tensor:
        """Returns the guided prediction [1, 4, F, h, w], both branches from one network call.

        Args:
            clip: what the denoiser sees, [1, C, F, h, w].
            text: tokens of both branches.
            conditions: its further arguments, for both branches.
            rescale: how far guidance is moved back to the contrast of the conditional prediction, 0..1.
        """
        import torch

        from baselines.networks.ddim import guide

        branches = 2 if self.guidance_scale > 1 else 1
        clips = clip.to(text.dtype).expand(branches, -1, -1, -1, -1)
        steps = torch.full((branches,), timestep, device=clip.device)
        with torch.no_grad():
            predicted: Tensor = self.parts.unet(clips, steps, *(shown[:branches] for shown in (text, *conditions)))
        conditional, *unconditional = predicted.float().chunk(branches)
        return guide(conditional, unconditional[0], self.guidance_scale, rescale) if unconditional else conditional

    @property
    def codec(self) -> LatentCodec:
        """The autoencoder."""
        from generators.components.encoders import LatentCodec

        return LatentCodec(self.parts.vae, self.decode_chunk_size, self.device)

    def encode_frames(self, pixels: Tensor, generator: torch.Generator) -> Tensor:
        """Returns latents [1, 4, T, h, w], drawn from the posterior of each frame [T, 3, H, W], float32."""
        drawn = self.codec.encode(pixels, self.codec.noise(pixels, generator))
        return drawn.transpose(0, 1)[None]

    def decode(self, latents: Tensor) -> Frames:
        """Returns the frames of latents [1, 4, F, h, w]; offloaded networks leave the GPU."""
        frames = to_frames((self.codec.decode(latents[0].transpose(0, 1)) + 1) / 2)
        self.parts.maybe_free_model_hooks()
        return frames


@dataclass(kw_only=True)
class VideoCrafterModel(LatentVideoModel):
    """A system on VideoCrafter's network, which reads the text through OpenCLIP ViT-H.

    Attributes:
        encoders: location of a folder with OpenCLIP ViT-H's towers: `tokenizer/`, `text_encoder/`, `image_encoder/`.
            I2VGen-XL's repository holds the same frozen towers in transformers' layout. `variant` is theirs.
        text_fill: one of `generators.pipelines.TEXT_FILLS`: what stands behind a short text; OpenCLIP's was token 0.
        vae: location of an autoencoder's folder; empty for `vae/` among the weights.
    """

    variant: str = "fp16"
    encoders: str = "hub:ali-vilab/i2vgen-xl"
    text_fill: str = "zero"
    vae: str = ""

    def __post_init__(self) -> None:
        super().__post_init__()
        check_option("text_fill", self.text_fill, TEXT_FILLS)

    def encode(self, texts: Sequence[str]) -> Tensor:
        with timed_imports():
            from generators.components.loading import load_text_encoder

        encoder = load_text_encoder([resolve_weights(self.encoders, self.weights_dir)], self)
        return encoder(texts, self.text_fill, penultimate=True)

    def load_vae(self, weights: Path) -> Any:
        """Returns the autoencoder; `weights` is the folder of the other networks."""
        from diffusers import AutoencoderKL

        return self.load_component(
            AutoencoderKL, resolve_weights(self.vae, self.weights_dir) if self.vae else weights / "vae"
        )
