"""Base classes for latent video diffusion models that have no diffusers pipeline.

They provide prompt encoding, guidance, decoding and CPU offloading. A subclass loads its components (`load`) and builds
the denoiser's inputs. Official checkpoints are converted on first use.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial, update_wrapper
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from generators.api import Frames
from generators.attention_processors import watch_processors
from generators.frames import to_frames
from generators.load_times import loading_weights
from generators.offloading import expose_weights, has_outer_and_inner_hooks
from generators.pipelines import TEXT_FILLS, PipelineSettings, check_option, load_network, move_to_device
from generators.weights import resolve_weights

if TYPE_CHECKING:
    import torch
    from torch import Tensor

    from generators.components.encoders import LatentCodec, TextEncoder


@dataclass(kw_only=True)
class LatentVideoModel(PipelineSettings, ABC):
    """A latent video denoiser with a CLIP text encoder and Stable Diffusion's autoencoder.

    Attributes:
        weights: Location of the official checkpoint (or its folder), or of a folder with `unet/`.
        guidance_scale: Classifier-free guidance scale; 1 or less disables guidance.
        negative_prompt: Prompt of the unconditional guidance branch.
        decode_chunk_size: Number of frames decoded at once.
    """

    size_multiple: ClassVar[int] = 8

    weights: str
    guidance_scale: float
    negative_prompt: str = ""
    decode_chunk_size: int = 1

    @abstractmethod
    def load(self) -> dict[str, Any]:
        """Load the components, and return them by their names in `baselines.networks.parts.VideoParts`."""

    @abstractmethod
    def encode(self, texts: Sequence[str]) -> Tensor:
        """Return the token embeddings [B, L, D] of `texts`. The text encoder leaves the GPU afterwards."""

    @cached_property
    @loading_weights()
    def parts(self) -> Any:
        """The components, loaded on first access and moved to the device or offloaded like a diffusers pipeline."""
        from baselines.networks.parts import VideoParts

        parts = VideoParts(**self.load())
        self._split_batches_if_offloaded(parts.unet)  # Before a subclass can wrap `forward`.
        move_to_device(parts, self)
        return parts

    def get_denoiser(self) -> torch.nn.Module:
        """Return the denoising U-Net, loading it if necessary."""
        return watch_processors(expose_weights(self.parts.unet))

    def load_component(self, network_class: Any, folder: Path, variant: str = "") -> Any:
        """Load a model from a folder, in evaluation mode. `variant` selects a weights file variant, such as "fp16"."""
        return load_network(network_class, folder, replace(self, variant=variant)).eval()

    def convert_checkpoint(self, checkpoint: str, write: Callable[[Path, Path], None], *other_parts: str) -> Path:
        """Return the folder with `unet/` and `other_parts`. If `weights` is the file `checkpoint`, run `write`."""
        from generators.weights.checkpoint_conversion import find_or_convert

        return find_or_convert(
            resolve_weights(self.weights, self.weights_dir), "unet", (checkpoint,), write, self.weights_dir, other_parts
        )

    def encode_prompt(self, prompt: str) -> Tensor:
        """Return the embeddings [2, L, D] of the prompt and the negative prompt. The result is cached."""
        if prompt not in self._prompt_cache:
            self._prompt_cache[prompt] = self.encode([prompt, self.negative_prompt])
        return self._prompt_cache[prompt]

    @cached_property
    def _prompt_cache(self) -> dict[str, Tensor]:
        return {}

    def encode_with_clip(
        self, location: str, texts: Sequence[str], fill: str = "tokenizer", *, penultimate: bool = False
    ) -> Tensor:
        """Embed texts with the CLIP text encoder at a location. It is loaded once, and waits on the CPU."""
        if location not in self._text_encoders:
            with loading_weights():
                from generators.components.loading import load_text_encoder

                self._text_encoders[location] = load_text_encoder([resolve_weights(location, self.weights_dir)], self)
        encoder = self._text_encoders[location]
        encoder.model.to(self.device)
        embeddings = encoder(texts, fill, penultimate=penultimate)
        encoder.model.to("cpu")
        return embeddings

    @cached_property
    def _text_encoders(self) -> dict[str, TextEncoder]:
        return {}

    def predict_guided(
        self, clip: Tensor, timestep: int, text: Tensor, *conditions: Tensor, rescale: float = 0.0
    ) -> Tensor:
        """Return the prediction [1, 4, F, h, w] with classifier-free guidance.

        Args:
            clip: Denoiser input [1, C, F, h, w].
            timestep: Diffusion timestep, 0..999.
            text: Text embeddings of both branches.
            conditions: Additional denoiser arguments, each for both branches.
            rescale: Guidance rescale factor in 0..1; see `baselines.networks.ddim.guide`.
        """
        import torch

        from baselines.networks.ddim import guide

        branches = 2 if self.guidance_scale > 1 else 1
        clips = clip.to(text.dtype).expand(branches, -1, -1, -1, -1)
        steps = torch.full((branches,), timestep, device=clip.device)
        predicted = self.predict_branches(clips, steps, *(inputs[:branches] for inputs in (text, *conditions)))
        if branches == 1:
            return predicted
        conditional, unconditional = predicted.chunk(2)
        return guide(conditional, unconditional, self.guidance_scale, rescale)

    def predict_branches(self, *inputs: Tensor) -> Tensor:
        """Run the denoiser on a batch of guidance branches, and return its predictions in float32.

        With offloading, the branches run in turn, which halves the memory of the activations. Hooks on the denoiser
        still see the whole batch. If its layers have hooks too, the batch is not split.
        """
        import torch

        self._split_batches_if_offloaded(self.parts.unet)  # A subclass may have replaced the U-Net.
        with torch.no_grad():
            predicted: Tensor = self.parts.unet(*inputs)
        return predicted.float()

    def _split_batches_if_offloaded(self, unet: Any) -> None:
        if self.offload != "none" and hasattr(unet, "forward") and not hasattr(unet, "splits_batches"):
            unet.forward = update_wrapper(partial(_forward_in_turn, unet, unet.forward), unet.forward)
            unet.splits_batches = True

    @property
    def codec(self) -> LatentCodec:
        """The autoencoder, wrapped to encode and decode frames in batches."""
        from generators.components.encoders import LatentCodec

        return LatentCodec(self.parts.vae, self.decode_chunk_size, self.device)

    def encode_frames(self, pixels: Tensor, generator: torch.Generator) -> Tensor:
        """Encode frames [T, 3, H, W] and sample float32 latents [1, 4, T, h, w] from their posteriors."""
        latents = self.codec.encode(pixels, self.codec.noise(pixels, generator))
        return latents.transpose(0, 1)[None]

    def decode(self, latents: Tensor) -> Frames:
        """Decode latents [1, 4, F, h, w] to frames, then move offloaded components off the GPU."""
        frames = to_frames((self.codec.decode(latents[0].transpose(0, 1)) + 1) / 2)
        self.parts.maybe_free_model_hooks()
        return frames


def _forward_in_turn(unet: Any, forward: Callable[..., Tensor], /, *arguments: Any, **options: Any) -> Tensor:
    """Call a U-Net's `forward` on one row of the batch at a time.

    A hook may have changed the batch size, passed an argument by keyword, or given all rows one value.
    """
    import torch

    if has_outer_and_inner_hooks(unet):
        return forward(*arguments, **options)
    size = max(map(_count_rows, (*arguments, *options.values())))
    predictions = []
    for row in range(size):
        row_arguments = [_select_row(value, row) for value in arguments]
        row_options = {name: _select_row(value, row) for name, value in options.items()}
        predictions.append(forward(*row_arguments, **row_options))
    return torch.cat(predictions)


def _count_rows(value: Any) -> int:
    return len(value) if getattr(value, "ndim", 0) else 1


def _select_row(value: Any, row: int) -> Any:
    return value[row : row + 1] if _count_rows(value) > 1 else value


@dataclass(kw_only=True)
class VideoCrafterModel(LatentVideoModel):
    """A model based on VideoCrafter's UNet, with OpenCLIP ViT-H as its text encoder.

    Attributes:
        encoders: Location of a folder with OpenCLIP ViT-H's `tokenizer/`, `text_encoder/` and `image_encoder/`.
            I2VGen-XL's repository holds the same frozen encoders in transformers' format. `variant` applies to them.
        text_fill: One of `generators.pipelines.TEXT_FILLS`. "zero" tokenizes and pads prompts as OpenCLIP does.
        vae: Location of an autoencoder folder; empty for `vae/` in the weights folder.
    """

    variant: str = "fp16"
    encoders: str = "hub:ali-vilab/i2vgen-xl"
    text_fill: str = "zero"
    vae: str = ""

    def __post_init__(self) -> None:
        super().__post_init__()
        check_option("text_fill", self.text_fill, TEXT_FILLS)

    def encode(self, texts: Sequence[str]) -> Tensor:
        return self.encode_with_clip(self.encoders, texts, self.text_fill, penultimate=True)

    def load_vae(self, weights: Path) -> Any:
        """Load the autoencoder from the `vae` setting, or from `vae/` in the folder `weights`."""
        from diffusers import AutoencoderKL

        folder = resolve_weights(self.vae, self.weights_dir) if self.vae else weights / "vae"
        return self.load_component(AutoencoderKL, folder)
