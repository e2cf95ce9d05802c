"""Conditional Attention Module (CAM): the short-term memory, by which a window goes on from the one before.

Section 4.1 of the paper. The feature extractor, a copy of the UNet's encoder half, reads the last frames of the video
so far. The feature injector lets every skip feature of the UNet attend to the extractor's feature of that depth, per
pixel and over time (eq. 4 and 5): with attention in place of addition, all frames of a window can use all of them.

Example:
    >>> import torch
    >>> injection = TemporalAttention(channels=8, head_dim=4, norm_groups=2)
    >>> injection(torch.zeros(16, 8, 4, 4), torch.zeros(8, 8, 4, 4), num_frames=16, num_seen=8).shape
    torch.Size([16, 8, 4, 4])
"""

from __future__ import annotations

from dataclasses import replace

import torch
from diffusers import UNet3DConditionModel
from diffusers.models.attention_processor import Attention
from diffusers.models.controlnets.controlnet import ControlNetConditioningEmbedding
from torch import Tensor, nn

from generators.streaming_t2v.unet import EncoderHalf, EncoderOutput, VideoUNetConfig, encode, share_text_between_frames

__all__ = [
    "INITIAL_LOGIT",
    "FeatureExtractor",
    "FeatureInjector",
    "FrameEncoder",
    "TemporalAttention",
    "zero_init",
]

INITIAL_LOGIT = 16.0
"""Attention logit, when training starts, of a feature of unit variance with itself."""


class FeatureExtractor(nn.Module):
    """Features of the conditioning frames for every skip of the UNet and for its middle.

    Source: StreamingT2V section 4.1 and fig. 3; Picsart-AI-Research/StreamingT2V, controlnet.py.
    """

    def __init__(self, unet: UNet3DConditionModel, frame_encoder: FrameEncoder) -> None:
        """Takes over the encoder half of `unet`: pass a network of its own, not the one to be steered."""
        super().__init__()
        self.encoder = EncoderHalf(unet)
        self.controlnet_cond_embedding = frame_encoder
        share_text_between_frames(self.encoder)

    def embed(self, frames: Tensor) -> Tensor:
        """E_cond's features [(B K), C, h, w] of the conditioning frames [B, K, 3, H, W] in -1..1.

        They depend on nothing else: once per window is enough for all steps and both branches of guidance.
        """
        features: Tensor = self.controlnet_cond_embedding(frames.flatten(0, 1))
        return features

    def forward(self, latents: Tensor, timestep: Tensor, text: Tensor, embedded: Tensor) -> EncoderOutput:
        """Features of K frames: the first K noisy ones of the window, with `embedded` added to them.

        Args:
            latents: noisy window [B, C, F, h, w].
            text: text tokens without image tokens [k B, N, D].
            embedded: `embed`'s features of the K conditioning frames.
        """
        count = embedded.shape[0] // latents.shape[0]
        return encode(self.encoder, latents[:, :, :count], timestep, text, added=embedded)


class FeatureInjector(nn.Module):
    """A temporal attention for every skip of the UNet and one for its mid-block output."""

    def __init__(self, config: VideoUNetConfig, head_dim: int, norm_groups: int) -> None:
        super().__init__()
        self.skips = nn.ModuleList(TemporalAttention(width, head_dim, norm_groups) for width in config.skip_channels)
        self.middle = TemporalAttention(config.block_out_channels[-1], head_dim, norm_groups)

    def forward(self, encoded: EncoderOutput, seen: EncoderOutput) -> EncoderOutput:
        """The UNet's features after they have attended to the extractor's."""
        frames = (encoded.num_frames, seen.num_frames)
        skips = tuple(
            attend(skip, feature, *frames)
            for attend, skip, feature in zip(self.skips, encoded.skips, seen.skips, strict=True)
        )
        return replace(encoded, skips=skips, middle=self.middle(encoded.middle, seen.middle, *frames))


class TemporalAttention(nn.Module):
    """x_SC + P_out(T-MHA(P_in(x_SC), x_CAM)): a skip attends to the extractor's feature, per pixel (eq. 4 and 5).

    As in the released code there is one more linear layer before P_out, and no positions: the order of the conditioning
    frames does not matter here. P_out starts at zero. All other layers start as the identity, which is ours: CAM is a
    copy of what makes the queries, so each frame finds its own counterpart from the first step on. Frames of a clip are
    so alike that queries start enlarged: a frame's own features then stand out from the others'.
    """

    def __init__(self, channels: int, head_dim: int, norm_groups: int) -> None:
        super().__init__()
        if channels % head_dim or channels % norm_groups:
            raise ValueError(
                f"a merger of {channels} channels needs a head size and a group count that divide it, "
                f"not {head_dim} and {norm_groups}: set merger_head_dim and merger_norm_groups"
            )
        self.norm = nn.GroupNorm(norm_groups, channels, eps=1e-6)
        self.proj_in = nn.Linear(channels, channels)
        self.attention = Attention(channels, channels, heads=channels // head_dim, dim_head=head_dim)
        self.proj_out = nn.Linear(channels, channels)
        attention = self.attention
        for layer in (self.proj_in, attention.to_q, attention.to_k, attention.to_v, attention.to_out[0]):
            nn.init.eye_(layer.weight)
            if layer.bias is not None:
                nn.init.zeros_(layer.bias)
        with torch.no_grad():
            attention.to_q.weight.mul_(INITIAL_LOGIT / head_dim**0.5)
        zero_init(self.proj_out)

    def forward(self, skip: Tensor, seen: Tensor, num_frames: int, num_seen: int) -> Tensor:
        """The skip feature [(B F), C, h, w] after it has attended to the extractor's [(B K), C, h, w]."""
        clip = torch.unflatten(skip, 0, (-1, num_frames)).transpose(1, 2)
        queries = self.proj_in(_to_pixel_sequences(self.norm(clip)))  # statistics over time and space
        keys = _to_pixel_sequences(torch.unflatten(seen, 0, (-1, num_seen)).transpose(1, 2))
        attended = self.attention(queries, encoder_hidden_states=keys)  # eq. 4
        injected = torch.unflatten(self.proj_out(attended), 0, (-1, *skip.shape[2:])).permute(0, 3, 4, 1, 2)
        return skip + injected.reshape(skip.shape)  # eq. 5


def _to_pixel_sequences(clip: Tensor) -> Tensor:
    """One sequence of frames for every pixel, [(B h w), F, C], of a clip [B, C, F, h, w]."""
    return clip.permute(0, 3, 4, 2, 1).flatten(0, 2)


class FrameEncoder(ControlNetConditioningEmbedding):  # type: ignore[misc]
    """E_cond: features at latent size of frames in -1..1; every level but the first halves their sides.

    The last convolution starts at zero, the others so that they preserve variance. That is our choice: with torch's
    default the signal vanishes over seven activations (to 1e-4 in the miniature network), and CAM learns nothing for
    many steps.

    Source: StreamingT2V section 4.1; ControlNet's condition embedding (arXiv:2302.05543); He et al. (arXiv:1502.01852)
        for the start, with SiLU's mean square of 0.36 for unit input in place of ReLU's.
    """

    def __init__(self, channels: tuple[int, ...], out_channels: int, in_channels: int = 3) -> None:
        super().__init__(out_channels, in_channels, channels)
        for layer in (self.conv_in, *self.blocks):
            nn.init.normal_(layer.weight, std=(0.36 * layer.weight[0].numel()) ** -0.5)
            nn.init.zeros_(layer.bias)


def zero_init(layer: nn.Module) -> None:
    """Sets the parameters of a layer to zero, so that what follows it adds nothing when training starts."""
    for parameter in layer.parameters():
        nn.init.zeros_(parameter)
