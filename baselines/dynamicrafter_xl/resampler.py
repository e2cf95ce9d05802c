"""DynamiCrafter's image projection: CLIP's tokens of one image become 16 tokens for every frame of a clip.

Learned queries, 16 per frame, read the image through a few rounds of attention (a perceiver). diffusers has the same
network for IP-Adapter; here it gains DynamiCrafter's sizes and the names of its checkpoint.
"""

from __future__ import annotations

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
"""Beginnings of the released names, and those of `Resampler`."""


@torch.no_grad()
def encode_image(tower: CLIPVisionModel, images: Tensor) -> Tensor:
    """Returns all token vectors [B, N, D] after the last layer, without the final norm.

    Args:
        images: [B, 3, H, W], -1..1; squashed to the tower's square.

    Source: DynamiCrafter lvdm/modules/encoders/condition.py lines 322-331 (resize, then normalise).
    """
    side = tower.config.image_size
    squares = _resize_with_antialiasing(images.float(), (side, side))
    vectors: Tensor = tower(clip_pixels(squares, side).to(tower.dtype)).last_hidden_state
    return vectors


class Resampler(ModelMixin, ConfigMixin):  # type: ignore[misc]
    """Image tokens for every frame of a clip.

    The defaults are the released network (48.8M parameters).

    Args:
        frame_tokens: tokens (queries) per frame.
        image_width: channels of the image encoder's tokens.
        context_width: channels of the tokens made.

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
        """Returns the tokens [B, num_frames * frame_tokens, context_width], those of frame 0 first."""
        tokens: Tensor = self.projection(image)
        return tokens


def convert_resampler_keys(state_dict: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """The tensors of a released image projection under the names of `Resampler`; none is left out."""
    return rename_tensors(state_dict, KEY_MAPPING, "DynamiCrafter's image projection")
