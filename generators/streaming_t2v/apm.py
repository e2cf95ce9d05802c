"""Appearance Preservation Module (APM): the long-term memory, which keeps things as they were in the first chunk.

Section 4.2 of the paper. One frame of the first chunk, the anchor, is read by CLIP's image encoder. An MLP turns its
embedding into a few tokens behind those of the text, and every text cross attention mixes both (eq. 6).

Example:
    >>> import torch
    >>> AnchorTokens(image_width=6, hidden_width=10, token_width=8, tokens=4)(torch.randn(2, 1, 6)).shape
    torch.Size([2, 4, 8])
"""

from __future__ import annotations

import torch
from diffusers import UNet3DConditionModel
from diffusers.models.attention_processor import Attention
from torch import Tensor, nn
from torch.nn.functional import silu

from generators.streaming_t2v.unet import attend, text_attentions

__all__ = ["AnchorTokens", "AnchoredCrossAttention", "add_projection_blocks"]


class AnchorTokens(nn.Module):
    """MLP from CLIP image embeddings to tokens in the text's space.

    Source: Picsart-AI-Research/StreamingT2V, image_embedder.py.
    """

    def __init__(self, image_width: int, hidden_width: int, token_width: int, tokens: int) -> None:
        super().__init__()
        self.tokens = tokens
        self.context_embedding = nn.Sequential(
            nn.Linear(image_width, hidden_width), nn.SiLU(), nn.Linear(hidden_width, tokens * token_width)
        )

    def forward(self, embeddings: Tensor) -> Tensor:
        """Image tokens [B, tokens, token_width] from the embeddings [B, A, image_width] of A anchor frames."""
        embedded: Tensor = self.context_embedding(embeddings.mean(dim=1))
        return embedded.reshape(len(embedded), self.tokens, -1)


class AnchoredCrossAttention(nn.Module):
    """Attention processor that mixes the anchor's tokens into the text: x_cross = SiLU(α) x_mixed + x_text (eq. 6).

    As in the released code each layer has its own α and its own projection to x_mixed: a convolution along the feature
    axis with the tokens as channels, then a layer norm. α starts at 0, so the layer attends to the plain text.
    """

    def __init__(self, text_tokens: int, image_tokens: int, width: int) -> None:
        super().__init__()
        self.text_tokens = text_tokens
        self.conv = nn.Conv1d(text_tokens + image_tokens, text_tokens, kernel_size=3, padding=1)
        self.conv_ln = nn.LayerNorm(width)
        self.alpha = nn.Parameter(torch.zeros(()))

    def mix(self, tokens: Tensor) -> Tensor:
        """SiLU(α) x_mixed, [B, text_tokens, D], from text ++ image tokens [B, text_tokens + image_tokens, D]."""
        mixed: Tensor = self.conv_ln(self.conv(tokens))
        return silu(self.alpha) * mixed

    def context(self, tokens: Tensor) -> Tensor:
        """x_cross, [B, text_tokens, D], from text ++ image tokens."""
        return tokens[:, : self.text_tokens] + self.mix(tokens)

    def forward(
        self,
        attn: Attention,
        hidden_states: Tensor,
        encoder_hidden_states: Tensor,
        attention_mask: Tensor | None = None,
    ) -> Tensor:
        return attend(attn, hidden_states, self.context(encoder_hidden_states))


def add_projection_blocks(unet: UNet3DConditionModel, text_tokens: int, image_tokens: int, width: int) -> None:
    """Lets every text cross attention of a network read text ++ image tokens."""
    for _, attention in text_attentions(unet):
        attention.set_processor(AnchoredCrossAttention(text_tokens, image_tokens, width))
