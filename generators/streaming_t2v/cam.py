"""Conditional Attention Module (CAM): the short-term memory, which lets a window continue the previous one.

See section 4.1 of the paper. The feature extractor, a copy of the U-Net's encoder half, processes the last frames of
the video so far. In the feature injector, every skip feature of the U-Net attends to the extractor's feature at the
same depth, per pixel and over time (eq. 4 and 5). Because the features are attended to rather than added, every frame
of the window can use every conditioning frame.

Example:
    >>> import torch
    >>> injection = TemporalAttention(channels=8, head_dim=4, norm_groups=2)
    >>> injection(torch.zeros(16, 8, 4, 4), torch.zeros(8, 8, 4, 4), num_frames=16, num_seen=8).shape
    torch.Size([16, 8, 4, 4])
"""

from dataclasses import replace

import torch
from diffusers import UNet3DConditionModel
from diffusers.models.attention_processor import Attention
from diffusers.models.controlnets.controlnet import ControlNetConditioningEmbedding
from torch import Tensor, nn

from generators.streaming_t2v.unet import EncoderHalf, EncoderOutput, VideoUNetConfig, encode, share_text_between_frames

INITIAL_LOGIT = 16.0
"""The attention logit of a unit-variance feature with itself at initialization."""


class FeatureExtractor(nn.Module):
    """Encoder that computes features of the conditioning frames for each skip connection and for the mid block.

    Source: StreamingT2V section 4.1 and fig. 3; Picsart-AI-Research/StreamingT2V, controlnet.py.
    """

    def __init__(self, unet: UNet3DConditionModel, frame_encoder: FrameEncoder) -> None:
        """Take over the encoder half of `unet`, which must be a separate copy of the U-Net that CAM conditions."""
        super().__init__()
        self.encoder = EncoderHalf(unet)
        self.controlnet_cond_embedding = frame_encoder
        share_text_between_frames(self.encoder)

    def embed(self, frames: Tensor) -> Tensor:
        """Return E_cond's features [(B K), C, h, w] of the conditioning frames [B, K, 3, H, W] in -1..1.

        They depend only on the frames, so one call per window serves all steps and both guidance branches.
        """
        features: Tensor = self.controlnet_cond_embedding(frames.flatten(0, 1))
        return features

    def forward(self, latents: Tensor, timestep: Tensor, text: Tensor, embedded: Tensor) -> EncoderOutput:
        """Encode the first K noisy frames of the window, with `embedded` added to their input features.

        Args:
            latents: the noisy window [B, C, F, h, w].
            text: text tokens [k B, N, D], without image tokens.
            embedded: the output of `embed` for the K conditioning frames.
        """
        count = embedded.shape[0] // latents.shape[0]
        return encode(self.encoder, latents[:, :, :count], timestep, text, added=embedded)


class FeatureInjector(nn.Module):
    """One temporal attention layer for each skip connection of the U-Net, and one for its mid block."""

    def __init__(self, config: VideoUNetConfig, head_dim: int, norm_groups: int) -> None:
        super().__init__()
        self.skips = nn.ModuleList(TemporalAttention(width, head_dim, norm_groups) for width in config.skip_channels)
        self.middle = TemporalAttention(config.block_out_channels[-1], head_dim, norm_groups)

    def forward(self, encoded: EncoderOutput, seen: EncoderOutput) -> EncoderOutput:
        """Let the U-Net's features `encoded` attend to the extractor's features `seen`, and return the result."""
        frames = (encoded.num_frames, seen.num_frames)
        skips = tuple(
            attend(skip, feature, *frames)
            for attend, skip, feature in zip(self.skips, encoded.skips, seen.skips, strict=True)
        )
        return replace(encoded, skips=skips, middle=self.middle(encoded.middle, seen.middle, *frames))


class TemporalAttention(nn.Module):
    """Per-pixel attention of a skip feature to the extractor's: x_SC + P_out(T-MHA(P_in(x_SC), x_CAM)) (eq. 4 and 5).

    As in the official code, there is an additional linear layer before P_out and no positional encoding, so the order
    of the conditioning frames does not matter here. P_out is initialized to zero.

    Initializing all other layers to the identity is our addition. CAM is a copy of the encoder that produces the
    queries, so each frame matches its own counterpart from the first training step. The frames of a clip are very
    similar, so the queries are also scaled up initially to make that match stand out.
    """

    def __init__(self, channels: int, head_dim: int, norm_groups: int) -> None:
        super().__init__()
        if channels % head_dim or channels % norm_groups:
            raise ValueError(
                f"CAM's attention has {channels} channels, which must be divisible by its head size ({head_dim}) and "
                f"its number of groups ({norm_groups}): set merger_head_dim and merger_norm_groups"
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
        """Let a skip feature [(B F), C, h, w] attend to the extractor's feature `seen` [(B K), C, h, w]."""
        clip = torch.unflatten(skip, 0, (-1, num_frames)).transpose(1, 2)
        queries = self.proj_in(_to_pixel_sequences(self.norm(clip)))  # statistics over time and space
        keys = _to_pixel_sequences(torch.unflatten(seen, 0, (-1, num_seen)).transpose(1, 2))
        attended = self.attention(queries, encoder_hidden_states=keys)  # eq. 4
        injected = torch.unflatten(self.proj_out(attended), 0, (-1, *skip.shape[2:])).permute(0, 3, 4, 1, 2)
        return skip + injected.reshape(skip.shape)  # eq. 5


def _to_pixel_sequences(clip: Tensor) -> Tensor:
    """Rearrange a clip [B, C, F, h, w] into one sequence per pixel, [(B h w), F, C]."""
    return clip.permute(0, 3, 4, 2, 1).flatten(0, 2)


class FrameEncoder(ControlNetConditioningEmbedding):  # type: ignore[misc]
    """E_cond, which encodes frames in -1..1 to features at latent resolution.

    Every level except the first halves the resolution. The last convolution is initialized to zero, and the others so
    that they preserve variance. The latter is our addition: with torch's default, the signal vanishes over seven
    activations (to 1e-4 in the toy model) and CAM learns nothing for many steps.

    Source: StreamingT2V section 4.1; ControlNet's condition embedding (arXiv:2302.05543); He et al. (arXiv:1502.01852)
        for the initialization, with SiLU's mean square of 0.36 for unit input in place of ReLU's.
    """

    def __init__(self, channels: tuple[int, ...], out_channels: int, in_channels: int = 3) -> None:
        super().__init__(out_channels, in_channels, channels)
        for layer in (self.conv_in, *self.blocks):
            nn.init.normal_(layer.weight, std=(0.36 * layer.weight[0].numel()) ** -0.5)
            nn.init.zeros_(layer.bias)


def zero_init(layer: nn.Module) -> None:
    """Set a layer's parameters to zero, so that its branch has no effect at the start of training."""
    for parameter in layer.parameters():
        nn.init.zeros_(parameter)
