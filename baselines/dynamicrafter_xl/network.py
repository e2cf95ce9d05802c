"""DynamiCrafter's UNet: VideoCrafter's UNet, conditioned on an image by concatenation and by cross-attention.

The image's latents are concatenated to the noisy latents of every frame. In addition, each text cross-attention layer
gets a second attention, with separate keys and values, over the current frame's 16 image tokens (see `resampler.py`).
"""

import torch
from diffusers.configuration_utils import register_to_config
from diffusers.models.attention_processor import Attention
from torch import Tensor, nn

from baselines.networks.videocrafter import VideoCrafterUNet
from generators.streaming_t2v.unet import text_attentions


class DynamiCrafterUNet(VideoCrafterUNet):
    """UNet that predicts the velocity (v) of a clip from an image, a prompt and the frame rate.

    The defaults match the pretrained 576x1024 model (1438.9M parameters).

    Args:
        frame_tokens: Number of image tokens per frame.

    Source: DynamiCrafter lvdm/modules/networks/openaimodel3d.py, lvdm/modules/attention.py (c453369).
    """

    in_channels = 8

    @register_to_config  # type: ignore[untyped-decorator]
    def __init__(
        self,
        block_out_channels: tuple[int, ...] = (320, 640, 1280, 1280),
        attention_levels: tuple[bool, ...] = (True, True, True, False),
        layers_per_block: int = 2,
        cross_attention_dim: int = 1024,
        head_channels: int = 64,
        norm_num_groups: int = 32,
        text_tokens: int = 77,
        frame_tokens: int = 16,
        default_fps: int = 10,
    ) -> None:
        super().__init__(
            block_out_channels, attention_levels, layers_per_block, cross_attention_dim, head_channels, norm_num_groups
        )
        self.text_tokens = text_tokens
        self.frame_tokens = frame_tokens
        self.default_fps = default_fps
        for _, attention in text_attentions(self.unet):
            width = attention.inner_dim
            attention.set_processor(ImageCrossAttention(cross_attention_dim, width, text_tokens, frame_tokens))

    def forward(  # type: ignore[override] # It also takes an image.
        self, sample: Tensor, timestep: Tensor, text: Tensor, image: Tensor, fps: Tensor | None = None
    ) -> Tensor:
        """Predict the velocity [B, 4, F, h, w].

        Args:
            sample: Noisy latents and image latents, concatenated: [B, 8, F, h, w].
            timestep: Integers [B] in 0..999.
            text: Penultimate hidden states of OpenCLIP-H's text encoder, [B, text_tokens, D].
            image: Image tokens in frame order, [B, F * frame_tokens, D], or shared by all frames, [B, frame_tokens, D].
            fps: Frame rates [B]; None uses `default_fps`.
        """
        batch, frames = sample.shape[0], sample.shape[2]
        if image.shape[1] == self.frame_tokens:
            image = image.repeat(1, frames, 1)
        if text.shape[1] != self.text_tokens or image.shape[1] != frames * self.frame_tokens:
            raise ValueError(
                f"{frames} frames need {self.text_tokens} text tokens and {frames} x {self.frame_tokens} image tokens, "
                f"got {text.shape[1]} and {image.shape[1]}"
            )
        if fps is None:
            fps = torch.full((batch,), self.default_fps, device=sample.device)
        return super().forward(sample, timestep, torch.cat([text, image], dim=1), fps)


class ImageCrossAttention(nn.Module):
    """Attention processor that sums text cross-attention and cross-attention to the frame's image tokens.

    Source: DynamiCrafter lvdm/modules/attention.py lines 51-150 (`image_cross_attention_scale` 1.0, not learned).
    """

    def __init__(self, context_width: int, width: int, text_tokens: int, frame_tokens: int) -> None:
        super().__init__()
        self.to_k_ip = nn.Linear(context_width, width, bias=False)
        self.to_v_ip = nn.Linear(context_width, width, bias=False)
        self.text_tokens = text_tokens
        self.frame_tokens = frame_tokens

    def forward(
        self,
        attn: Attention,
        hidden_states: Tensor,
        encoder_hidden_states: Tensor,
        attention_mask: None = None,
    ) -> Tensor:
        """Return the attention output [B*F, h*w, C].

        Args:
            hidden_states: [B*F, h*w, C], with the frames of each clip adjacent.
            encoder_hidden_states: [B*F, text_tokens + F * frame_tokens, D], identical for all frames of a clip.
        """
        text, image = encoder_hidden_states.tensor_split([self.text_tokens], dim=1)
        image = self._select_frame_tokens(image)
        query = _split_heads(attn.to_q(hidden_states), attn.heads)
        text_output = nn.functional.scaled_dot_product_attention(
            query, _split_heads(attn.to_k(text), attn.heads), _split_heads(attn.to_v(text), attn.heads)
        )
        image_output = nn.functional.scaled_dot_product_attention(
            query, _split_heads(self.to_k_ip(image), attn.heads), _split_heads(self.to_v_ip(image), attn.heads)
        )
        attended = text_output + image_output
        merged: Tensor = attn.to_out[0](attended.transpose(1, 2).flatten(2))
        return merged

    def _select_frame_tokens(self, image: Tensor) -> Tensor:
        """Keep only the tokens of frame t in row b * F + t: [B*F, F * frame_tokens, D] -> [B*F, frame_tokens, D]."""
        per_frame = torch.unflatten(image, 1, (-1, self.frame_tokens))
        rows = torch.arange(len(image), device=image.device)
        return per_frame[rows, rows % per_frame.shape[1]]


def _split_heads(states: Tensor, heads: int) -> Tensor:
    return torch.unflatten(states, -1, (heads, -1)).transpose(1, 2)
