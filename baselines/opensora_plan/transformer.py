"""OpenSoraPlan 1.2's image-to-video transformer: Allegro's with two more patch embeddings for the condition.

The network is diffusers' `AllegroTransformer3DModel`, tensor for tensor, but for its input: noisy latents, latents of
the masked video and a folded mask each have a patch embedding, and the three are summed. The fold of the mask is a
memory view the authors trained with; it is reproduced literally (`fold_mask`).

Source: Open-Sora-Plan eb1311b, opensora/models/diffusion/opensora/modeling_inpaint.py and
opensora/sample/pipeline_inpaint.py; golden data `opensoraplan12_inpaint`.
"""

from __future__ import annotations

import inspect
from collections.abc import Mapping, Sequence
from typing import Any, Self

import torch
from diffusers import AllegroTransformer3DModel
from diffusers.models.embeddings import PatchEmbed, get_1d_rotary_pos_embed
from torch import Tensor, nn

FRAMES_PER_LATENT = 4
"""Frames per latent frame after the first. Source: causal autoencoder D4_4x8x8."""

POSITION_SCALES = ("interpolation_scale_t", "interpolation_scale_h", "interpolation_scale_w")
"""What divides the positions along each axis, by its name in the configuration."""

RotaryPositions = tuple[tuple[tuple[Tensor, Tensor], ...], tuple[Tensor, Tensor, Tensor]]
"""Cosines and sines per axis, and the integer position of every token per axis."""


class InpaintTransformer(AllegroTransformer3DModel):  # type: ignore[misc]
    """The denoising network of OpenSoraPlan 1.2 image-to-video; parameter names are the released ones.

    Args:
        sizes: as Allegro's, whose defaults are those of the released 93x480p_i2v but for the scale of positions.
            Source: train_inpaint.sh:39-41, all three 1 for 480p i2v.
    """

    def __init__(self, **sizes: Any) -> None:
        channels = sizes.get("in_channels", 4)
        super().__init__(**dict.fromkeys(POSITION_SCALES, 1.0) | {"out_channels": channels} | sizes)
        width = self.config.num_attention_heads * self.config.attention_head_dim
        self.pos_embed_masked_video = self._build_condition_embedding(channels, width)
        self.pos_embed_mask = self._build_condition_embedding(FRAMES_PER_LATENT, width)

    @classmethod
    def from_json(cls, values: Mapping[str, Any]) -> Self:
        """Returns a network of the sizes in a released `config.json`; entries of training are not read."""
        known = inspect.signature(AllegroTransformer3DModel.__init__).parameters
        return cls(**{name: value for name, value in values.items() if name in known})

    def _build_condition_embedding(self, channels: int, width: int) -> nn.Sequential:
        """Returns a patch embedding and a projection that starts at zero: at first, nothing is known to be given."""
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
        """Returns the predicted noise, [B, C, T, h, w].

        Args:
            x: noisy latents, masked-video latents and folded mask, concatenated: [B, 2 C + 4, T, h, w], h and w even.
            timestep: [B], 0..999.
            text: [B, 1, L, caption_channels] (or without the 1).
            text_mask: [B, ..., L], 1 for a token, 0 for padding.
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
        return self._unpatchify(patches, (frames, rows, columns))

    def _unpatchify(self, patches: Tensor, grid: tuple[int, int, int]) -> Tensor:
        """Returns [B, C, T, h, w] from [B, T * rows * columns, p * p * C]."""
        size = self.config.patch_size
        cells = torch.unflatten(torch.unflatten(patches, -1, (size, size, -1)), 1, grid)
        return cells.permute(0, 6, 1, 2, 4, 3, 5).flatten(5, 6).flatten(3, 4)


def rotary_positions(config: Any, grid: tuple[int, int, int], device: torch.device) -> RotaryPositions:
    """Returns the 3D rotary tables of a (frames, rows, columns) grid in the form diffusers' Allegro blocks take.

    A third of each head's channels turns with each axis. Positions are integers from the start: diffusers' own
    helper truncates a float grid, which may lose a step. Source: modeling_inpaint.py with rope.py.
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
    """Returns the mask as the network sees it, [B, 4, T', h, w], from [B, 1, 4 (T' - 1) + 1, h, w], a plane per frame.

    The first plane is repeated to four, then the memory is *viewed* as (B, 4, T', h, w): channel c of latent frame t
    holds plane c T' + t, not one of the four frames that latent stands for. The released weights were trained so.
    Source: pipeline_inpaint.py:597-607, train_inpaint.py:654-656.
    """
    batch, _, frames, height, width = mask.shape
    if frames % FRAMES_PER_LATENT != 1:
        raise ValueError(f"the mask has {frames} frames; the autoencoder takes a multiple of 4 plus 1")
    first = mask[:, :, :1].expand(-1, -1, FRAMES_PER_LATENT - 1, -1, -1)
    planes = torch.cat([first, mask], dim=2).contiguous()
    return planes.view(batch, FRAMES_PER_LATENT, -1, height, width)


def inpainting_mask(num_frames: int, given: Sequence[int], height: int, width: int) -> Tensor:
    """Returns the mask of a video whose frames `given` are known, [1, 1, num_frames, height, width]: 1 is to make."""
    mask = torch.ones(1, 1, num_frames, height, width)
    mask[:, :, list(given)] = 0.0
    return mask
