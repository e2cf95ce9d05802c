"""DynamiCrafter's image projection, which maps the CLIP tokens of one image to 16 tokens for each frame of a clip.

It is a Perceiver resampler: learned queries attend to the image tokens over several layers. diffusers implements the
same architecture for IP-Adapter. This module adds DynamiCrafter's configuration and checkpoint keys.
"""

from collections.abc import Mapping

import torch
from diffusers import ConfigMixin, ModelMixin
from diffusers.configuration_utils import register_to_config
from diffusers.models.embeddings import IPAdapterPlusImageProjection
from diffusers.pipelines.stable_video_diffusion.pipeline_stable_video_diffusion import _resize_with_antialiasing
from torch import Tensor
from transformers import CLIPVisionModel

from generators.checkpoints import rename_tensors
from generators.components.encoders import clip_pixels

KEY_MAPPING: dict[str, str | tuple[str, ...]] = {
    r"(layers\.\d+)\.0\.norm1": r"projection.\1.ln0",
    r"(layers\.\d+)\.0\.norm2": r"projection.\1.ln1",
    r"(layers\.\d+)\.0\.to_q": r"projection.\1.attn.to_q",
    r"(layers\.\d+)\.0\.to_kv": (r"projection.\1.attn.to_k", r"projection.\1.attn.to_v"),
    r"(layers\.\d+)\.0\.to_out": r"projection.\1.attn.to_out.0",
    r"(layers\.\d+)\.1\.0": r"projection.\1.ff.0",
    r"(layers\.\d+)\.1\.1": r"projection.\1.ff.1.net.0.proj",
    r"(layers\.\d+)\.1\.3": r"projection.\1.ff.1.net.2",
    r"(latents|proj_in|proj_out|norm_out)": r"projection.\1",
}
"""Mapping from key prefixes in the official checkpoint to those of `Resampler`."""


@torch.no_grad()
def encode_image(tower: CLIPVisionModel, images: Tensor) -> Tensor:
    """Return the last hidden states [B, N, D] of a CLIP image encoder, without the final layer norm.

    Args:
        images: [B, 3, H, W] in -1..1. They are resized to the encoder's square input, ignoring the aspect ratio.

    Source: DynamiCrafter lvdm/modules/encoders/condition.py lines 322-331 (resize, then normalize).
    """
    side = tower.config.image_size
    resized = _resize_with_antialiasing(images.float(), (side, side))
    hidden_states: Tensor = tower(clip_pixels(resized, side).to(tower.dtype)).last_hidden_state
    return hidden_states


class Resampler(ModelMixin, ConfigMixin):  # type: ignore[misc]
    """Perceiver resampler that produces image tokens for every frame of a clip.

    The defaults match the pretrained model (48.8M parameters).

    Args:
        frame_tokens: Number of tokens (queries) per frame.
        image_width: Channels of the input tokens.
        context_width: Channels of the output tokens.

    Source: DynamiCrafter lvdm/modules/encoders/resampler.py; Jaegle et al., "Perceiver", arXiv:2103.03206.
    """

    @register_to_config  # type: ignore[untyped-decorator]
    def __init__(
        self,
        width: int = 1024,
        depth: int = 4,
        head_channels: int = 64,
        heads: int = 12,
        frame_tokens: int = 16,
        num_frames: int = 16,
        image_width: int = 1280,
        context_width: int = 1024,
    ) -> None:
        super().__init__()
        self.projection = IPAdapterPlusImageProjection(
            embed_dims=image_width,
            output_dims=context_width,
            hidden_dims=width,
            depth=depth,
            dim_head=head_channels,
            heads=heads,
            num_queries=frame_tokens * num_frames,
        )

    def forward(self, image: Tensor) -> Tensor:
        """Return the tokens [B, num_frames * frame_tokens, context_width], in frame order."""
        tokens: Tensor = self.projection(image)
        return tokens


def convert_resampler_keys(state_dict: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Rename all tensors of the official image projection to the keys of `Resampler`."""
    return rename_tensors(state_dict, KEY_MAPPING, "DynamiCrafter's image projection")
