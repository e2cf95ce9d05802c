"""OpenSoraPlan 1.2's image-to-video transformer: Allegro's transformer with two extra patch embeddings.

The model has the same parameters as diffusers' `AllegroTransformer3DModel`, except at the input. The noisy latents, the
latents of the masked video and a folded mask each have a patch embedding, and the three embeddings are summed.
`fold_mask` reproduces the exact memory layout of the mask that the authors trained with.

Source: Open-Sora-Plan eb1311b, opensora/models/diffusion/opensora/modeling_inpaint.py and
opensora/sample/pipeline_inpaint.py; golden data `opensoraplan12_inpaint`.
"""

import inspect
from collections.abc import Mapping, Sequence
from typing import Any, Self

import torch
from diffusers import AllegroTransformer3DModel
from diffusers.models.embeddings import PatchEmbed, get_1d_rotary_pos_embed
from torch import Tensor, nn

from baselines.opensora.stdit3 import unpatchify

FRAMES_PER_LATENT = 4
"""Frames per latent frame after the first. Source: causal autoencoder D4_4x8x8."""

POSITION_SCALES = ("interpolation_scale_t", "interpolation_scale_h", "interpolation_scale_w")
"""Configuration keys of the divisors for the positions along time, height and width."""

RotaryPositions = tuple[tuple[tuple[Tensor, Tensor], ...], tuple[Tensor, Tensor, Tensor]]
"""Cosines and sines per axis, and the integer position of every token per axis."""


class InpaintTransformer(AllegroTransformer3DModel):  # type: ignore[misc]
    """The denoising transformer of OpenSoraPlan 1.2 image-to-video. Parameter names match the official checkpoint.

    Args:
        sizes: Arguments of `AllegroTransformer3DModel`. Its defaults match the pretrained 93x480p_i2v, except for the
            position scales, which default to 1 here. Source: train_inpaint.sh:39-41.
    """

    def __init__(self, **sizes: Any) -> None:
        channels = sizes.get("in_channels", 4)
        super().__init__(**dict.fromkeys(POSITION_SCALES, 1.0) | {"out_channels": channels} | sizes)
        width = self.config.num_attention_heads * self.config.attention_head_dim
        self.pos_embed_masked_video = self._build_condition_embedding(channels, width)
        self.pos_embed_mask = self._build_condition_embedding(FRAMES_PER_LATENT, width)

    @classmethod
    def from_json(cls, values: Mapping[str, Any]) -> Self:
        """Build the model from an official `config.json`. Unknown keys, such as training options, are ignored."""
        parameters = inspect.signature(AllegroTransformer3DModel.__init__).parameters
        return cls(**{name: value for name, value in values.items() if name in parameters})

    def _build_condition_embedding(self, channels: int, width: int) -> nn.Sequential:
        """Build a patch embedding with a zero-initialized projection, so that the condition has no initial effect."""
        patches = PatchEmbed(
            patch_size=self.config.patch_size,
            in_channels=channels,
            embed_dim=width,
            pos_embed_type=None,
        )
        projection = nn.Linear(width, width, bias=False)
        nn.init.zeros_(projection.weight)
        return nn.Sequential(patches, projection)

    def forward(self, x: Tensor, timestep: Tensor, text: Tensor, text_mask: Tensor) -> Tensor:
        """Predict the noise [B, C, T, h, w].

        Args:
            x: Noisy latents, masked-video latents and folded mask, concatenated: [B, 2 C + 4, T, h, w]; h and w are
                even.
            timestep: [B] in 0..999.
            text: Text embeddings [B, 1, L, caption_channels] or [B, L, caption_channels].
            text_mask: [B, ..., L]: 1 for a token, 0 for padding.
        """
        batch, _, frames, height, width = x.shape
        channels = [self.config.in_channels, self.config.in_channels, FRAMES_PER_LATENT]
        noisy, masked_video, mask = torch.split(
            x.to(self.proj_out.weight.dtype).transpose(1, 2).flatten(0, 1), channels, 1
        )
        tokens = self.pos_embed(noisy) + self.pos_embed_masked_video(masked_video) + self.pos_embed_mask(mask)
        tokens = torch.unflatten(tokens, 0, (batch, frames)).flatten(1, 2)
        modulation, time = self.adaln_single(timestep, batch_size=batch, hidden_dtype=tokens.dtype)
        projected = self.caption_projection(text.reshape(batch, -1, text.shape[-1]).to(tokens.dtype))
        bias = (1 - text_mask.reshape(batch, 1, -1).to(tokens.dtype)) * -10000.0
        rows, columns = height // self.config.patch_size, width // self.config.patch_size
        rotary = rotary_positions(self.config, (frames, rows, columns), x.device)
        for block in self.transformer_blocks:
            tokens = block(tokens, projected, temb=modulation, encoder_attention_mask=bias, image_rotary_emb=rotary)
        shift, scale = (self.scale_shift_table[None] + time[:, None]).chunk(2, dim=1)
        patches = self.proj_out(self.norm_out(tokens) * (1 + scale) + shift)
        return unpatchify(patches, (frames, rows, columns), (1, self.config.patch_size, self.config.patch_size))


def rotary_positions(config: Any, grid: tuple[int, int, int], device: torch.device) -> RotaryPositions:
    """Return the 3D rotary embedding of a (frames, rows, columns) grid, in the format of diffusers' Allegro blocks.

    Each axis rotates a third of each head's channels. Positions are created as integers, because diffusers' own helper
    truncates a float grid and can be off by one.

    Source: modeling_inpaint.py with rope.py.
    """
    tables = tuple(
        get_1d_rotary_pos_embed(
            config.attention_head_dim // 3,
            torch.arange(size, dtype=torch.float32, device=device) / config[name],
            use_real=True,
            repeat_interleave_real=False,
        )
        for size, name in zip(grid, POSITION_SCALES, strict=True)
    )
    axes = torch.meshgrid(*(torch.arange(size, device=device) for size in grid), indexing="ij")
    along_t, along_h, along_w = (axis.reshape(1, -1) for axis in axes)
    return tables, (along_t, along_h, along_w)


def fold_mask(mask: Tensor) -> Tensor:
    """Fold a per-frame mask [B, 1, 4 (T' - 1) + 1, h, w] into the model's input format [B, 4, T', h, w].

    The first plane is repeated four times, and the memory is then *viewed* as (B, 4, T', h, w). Channel c of latent
    frame t therefore holds plane c T' + t, which is not one of the four frames that the latent encodes. The pretrained
    weights were trained with this layout.

    Source: pipeline_inpaint.py:597-607, train_inpaint.py:654-656.
    """
    batch, _, frames, height, width = mask.shape
    if frames % FRAMES_PER_LATENT != 1:
        raise ValueError(f"the mask has {frames} frames, but the autoencoder needs a multiple of 4 plus 1")
    first = mask[:, :, :1].expand(-1, -1, FRAMES_PER_LATENT - 1, -1, -1)
    planes = torch.cat([first, mask], dim=2).contiguous()
    return planes.view(batch, FRAMES_PER_LATENT, -1, height, width)


def inpainting_mask(num_frames: int, given: Sequence[int], height: int, width: int) -> Tensor:
    """Return a mask [1, 1, num_frames, height, width] that is 0 at the frame indices `given` and 1 elsewhere."""
    mask = torch.ones(1, 1, num_frames, height, width)
    mask[:, :, list(given)] = 0.0
    return mask
