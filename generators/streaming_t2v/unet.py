"""Run a video U-Net in two halves, so that CAM can modify the features in between.

diffusers' `UNet3DConditionModel` runs both halves in one call. `encode` and `decode` run its blocks one half at a time.
`EncoderHalf` holds the modules of the first half, of which CAM has a copy.

Example:
    >>> import torch
    >>> unet = video_unet(VideoUNetConfig(block_out_channels=(8, 16), norm_num_groups=4, attention_head_dim=4,
    ...     cross_attention_dim=8))
    >>> noise, text = torch.randn(1, 4, 3, 8, 8), torch.randn(1, 5, 8)
    >>> decode(unet, encode(unet, noise, torch.tensor(9), text), text).shape
    torch.Size([1, 4, 3, 8, 8])
"""

from dataclasses import dataclass

from diffusers import UNet3DConditionModel
from diffusers.models.attention_processor import Attention
from diffusers.models.unets.unet_3d_blocks import CrossAttnDownBlock3D, CrossAttnUpBlock3D
from torch import Tensor, nn
from torch.nn.functional import scaled_dot_product_attention

from generators.transfer import copy_to


@dataclass(frozen=True)
class VideoUNetConfig:
    """Architecture of the base video model. The defaults are those of the pretrained ModelScope model.

    Attributes:
        attention_levels: for each level, True if it has transformer blocks. Empty means all levels except the last.
        attention_head_dim: size of one attention head.

    Source: ali-vilab/text-to-video-ms-1.7b, unet/config.json.
    """

    in_channels: int = 4
    out_channels: int = 4
    block_out_channels: tuple[int, ...] = (320, 640, 1280, 1280)
    attention_levels: tuple[bool, ...] = ()
    layers_per_block: int = 2
    norm_num_groups: int = 32
    attention_head_dim: int = 64
    cross_attention_dim: int = 1024

    @property
    def skip_channels(self) -> tuple[int, ...]:
        """The number of channels of every skip connection, outermost first."""
        widths = [self.block_out_channels[0]]
        last = len(self.block_out_channels) - 1
        for level, width in enumerate(self.block_out_channels):
            widths += [width] * (self.layers_per_block + (level < last))
        return tuple(widths)


@dataclass(frozen=True)
class EncoderOutput:
    """The output of the encoder half, which is the input of the decoder half.

    Attributes:
        skips: features [(B F), C, h, w] of every skip connection, outermost first.
        middle: the mid-block output [(B F), C, h, w].
        time: time embedding of every frame [(B F), E].
    """

    skips: tuple[Tensor, ...]
    middle: Tensor
    time: Tensor
    num_frames: int


class EncoderHalf(nn.Module):
    """The input layers, time embedding, down blocks and mid block of a video U-Net."""

    def __init__(self, unet: UNet3DConditionModel) -> None:
        super().__init__()
        self.conv_in = unet.conv_in
        self.time_proj = unet.time_proj
        self.time_embedding = unet.time_embedding
        self.transformer_in = unet.transformer_in
        self.down_blocks = unet.down_blocks
        self.mid_block = unet.mid_block


def encode(
    half: UNet3DConditionModel | EncoderHalf,
    sample: Tensor,
    timestep: Tensor,
    context: Tensor,
    added: Tensor | None = None,
) -> EncoderOutput:
    """Run the encoder half on noisy latents [B, C, F, h, w].

    A clip can have k prompts, as in classifier-free guidance. The layers before the first text attention then run only
    once.

    Args:
        timestep: one timestep for all clips [], or one per clip [B].
        context: text tokens [k B, N, D]: all clips with their first prompt, then all with their second, and so on.
        added: features [(B F), C, h, w] to add after the first temporal transformer.
    """
    batch, _, frames = sample.shape[:3]
    branches = context.shape[0] // batch
    time_features = half.time_proj(copy_to(timestep, sample.device).expand(batch))
    time = half.time_embedding(time_features.to(sample.dtype)).repeat(branches, 1).repeat_interleave(frames, dim=0)

    hidden = half.conv_in(sample.transpose(1, 2).flatten(0, 1))
    hidden = half.transformer_in(hidden, num_frames=frames, return_dict=False)[0]
    if added is not None:
        hidden = hidden + added
    hidden = hidden.repeat(branches, 1, 1, 1)

    skips = (hidden,)
    for block in half.down_blocks:
        text = {"encoder_hidden_states": context} if isinstance(block, CrossAttnDownBlock3D) else {}
        hidden, states = block(hidden_states=hidden, temb=time, num_frames=frames, **text)
        skips += states
    hidden = half.mid_block(hidden, time, encoder_hidden_states=context, num_frames=frames)
    return EncoderOutput(skips, hidden, time, frames)


def decode(unet: UNet3DConditionModel, encoded: EncoderOutput, context: Tensor) -> Tensor:
    """Run the decoder half with text tokens [k B, N, D], and return the prediction [k B, C, F, h, w]."""
    hidden = encoded.middle
    skips = encoded.skips
    for block in unet.up_blocks:
        layers = len(block.resnets)
        states = skips[-layers:]
        skips = skips[:-layers]
        text = {"encoder_hidden_states": context} if isinstance(block, CrossAttnUpBlock3D) else {}
        hidden = block(
            hidden_states=hidden,
            temb=encoded.time,
            res_hidden_states_tuple=states,
            upsample_size=skips[-1].shape[2:] if skips else None,
            num_frames=encoded.num_frames,
            **text,
        )
    prediction: Tensor = unet.conv_out(unet.conv_act(unet.conv_norm_out(hidden)))
    return prediction.reshape(-1, encoded.num_frames, *prediction.shape[1:]).transpose(1, 2)


def attend(attn: Attention, hidden: Tensor, tokens: Tensor) -> Tensor:
    """Apply the layer `attn` as cross-attention from hidden states [(B F), L, C] to tokens [B, N, D].

    The frames of a clip are concatenated into one long query, so the tokens are projected once per clip instead of once
    per frame.
    """
    query, key, value = attn.to_q(hidden), attn.to_k(tokens), attn.to_v(tokens)
    heads = (part.reshape(len(tokens), -1, attn.heads, part.shape[-1] // attn.heads) for part in (query, key, value))
    attended = scaled_dot_product_attention(*(part.transpose(1, 2) for part in heads))
    output: Tensor = attn.to_out[1](attn.to_out[0](attended.transpose(1, 2).reshape(query.shape)))
    return output


class TextCrossAttention:
    """Attention processor in which all frames of a clip share the same text tokens."""

    def __call__(
        self,
        attn: Attention,
        hidden_states: Tensor,
        encoder_hidden_states: Tensor,
        attention_mask: Tensor | None = None,
    ) -> Tensor:
        return attend(attn, hidden_states, encoder_hidden_states)


def text_attentions(half: UNet3DConditionModel | EncoderHalf) -> list[tuple[str, Attention]]:
    """Return (name, module) for every text cross-attention layer, in module order."""
    return [
        (name, module)
        for name, module in half.named_modules()
        if isinstance(module, Attention) and name.endswith(".attn2") and ".attentions." in f".{name}"
    ]


def share_text_between_frames(half: UNet3DConditionModel | EncoderHalf) -> None:
    """Make every text cross-attention layer accept tokens [B, N, D] for hidden states [(B F), ...]."""
    for _, attention in text_attentions(half):
        attention.set_processor(TextCrossAttention())


def video_unet(config: VideoUNetConfig) -> UNet3DConditionModel:
    """Build a randomly initialized U-Net whose text cross-attention takes one prompt per clip."""
    levels = len(config.block_out_channels)
    attention = config.attention_levels or (True,) * (levels - 1) + (False,)
    unet = UNet3DConditionModel(
        in_channels=config.in_channels,
        out_channels=config.out_channels,
        down_block_types=tuple(
            "CrossAttnDownBlock3D" if has_attention else "DownBlock3D" for has_attention in attention
        ),
        up_block_types=tuple(
            "CrossAttnUpBlock3D" if has_attention else "UpBlock3D" for has_attention in reversed(attention)
        ),
        block_out_channels=config.block_out_channels,
        layers_per_block=config.layers_per_block,
        norm_num_groups=config.norm_num_groups,
        cross_attention_dim=config.cross_attention_dim,
        attention_head_dim=config.attention_head_dim,
    )
    share_text_between_frames(unet)
    return unet
