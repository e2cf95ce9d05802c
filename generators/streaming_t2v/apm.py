"""Appearance Preservation Module (APM): the long-term memory, which preserves the appearance of the first chunk.

See section 4.2 of the paper. CLIP's image encoder embeds one frame of the first chunk, the anchor frame. An MLP
converts the embedding to a few tokens, which are appended to the text tokens. Every text cross-attention layer mixes
the two (eq. 6).

Example:
    >>> import torch
    >>> AnchorTokens(image_width=6, hidden_width=10, token_width=8, tokens=4)(torch.randn(2, 1, 6)).shape
    torch.Size([2, 4, 8])
"""

import torch
from diffusers import UNet3DConditionModel
from diffusers.models.attention_processor import Attention
from torch import Tensor, nn
from torch.nn.functional import silu

from generators.streaming_t2v.unet import attend, text_attentions


class AnchorTokens(nn.Module):
    """MLP that maps CLIP image embeddings to tokens in the text embedding space.

    Source: Picsart-AI-Research/StreamingT2V, image_embedder.py.
    """

    def __init__(self, image_width: int, hidden_width: int, token_width: int, tokens: int) -> None:
        super().__init__()
        self.tokens = tokens
        self.context_embedding = nn.Sequential(
            nn.Linear(image_width, hidden_width), nn.SiLU(), nn.Linear(hidden_width, tokens * token_width)
        )

    def forward(self, embeddings: Tensor) -> Tensor:
        """Return image tokens [B, tokens, token_width] for the embeddings [B, A, image_width] of A anchor frames."""
        embedded: Tensor = self.context_embedding(embeddings.mean(dim=1))
        return embedded.reshape(len(embedded), self.tokens, -1)


class AnchoredCrossAttention(nn.Module):
    """Attention processor that mixes the anchor tokens into the text: x_cross = SiLU(α) x_mixed + x_text (eq. 6).

    As in the official code, each layer has its own α and its own projection to x_mixed. The projection is a convolution
    along the feature axis with the tokens as channels, followed by a layer norm. α is initialized to 0, so the layer
    initially attends to the text alone.
    """

    def __init__(self, text_tokens: int, image_tokens: int, width: int) -> None:
        super().__init__()
        self.text_tokens = text_tokens
        self.conv = nn.Conv1d(text_tokens + image_tokens, text_tokens, kernel_size=3, padding=1)
        self.conv_ln = nn.LayerNorm(width)
        self.alpha = nn.Parameter(torch.zeros(()))

    def mix(self, tokens: Tensor) -> Tensor:
        """Return SiLU(α) x_mixed [B, text_tokens, D] for the concatenated tokens [B, text_tokens + image_tokens, D]."""
        mixed: Tensor = self.conv_ln(self.conv(tokens))
        return silu(self.alpha) * mixed

    def context(self, tokens: Tensor) -> Tensor:
        """Return x_cross [B, text_tokens, D] for the concatenated text and image tokens."""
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
    """Make every text cross-attention layer of a U-Net accept concatenated text and image tokens."""
    for _, attention in text_attentions(unet):
        attention.set_processor(AnchoredCrossAttention(text_tokens, image_tokens, width))
