"""open_clip's transformer blocks, rewritten so that `FastLayers` reaches all their layers. Only rounding differs."""

from typing import Any

from open_clip.transformer import QuickGELU, ResidualAttentionBlock, Transformer, VisionTransformer
from torch import Tensor, nn
from torch.nn import functional

from metrics.ops.backends import select_backend

QUICK_GELU_SLOPE = 1.702
"""QuickGELU is `x * sigmoid(1.702 * x)`. Source: openai/CLIP, `clip/model.py`."""


def speed_up_image_encoder(encoder: Any) -> None:
    """Replace the blocks of open_clip's own vision transformer. Other encoders are left alone."""
    if type(encoder) is VisionTransformer:
        pools_class_token = encoder.pool_type == "tok" and encoder.attn_pool is None and not encoder.output_tokens
        speed_up_blocks(encoder.transformer, only_class_token=pools_class_token)


def speed_up_blocks(transformer: Transformer, *, only_class_token: bool) -> None:
    """Replace the standard blocks of a transformer without an attention mask, if their device has faster layers.

    Call this after the weights are loaded and on their device, because it changes their names. The batch must be the
    first axis, as in every `VisionTransformer`.

    Args:
        only_class_token: Whether only the first token of the output is used. The last block then skips the others.
    """
    blocks = transformer.resblocks
    for index, block in enumerate(blocks):
        if type(block) is ResidualAttentionBlock and _has_faster_operator(block.attn.in_proj_weight):
            blocks[index] = FastBlock(block, only_class_token=only_class_token and index == len(blocks) - 1)


def _has_faster_operator(weight: Tensor) -> bool:
    return select_backend(weight.device).replaces_linear(weight)


class FastBlock(nn.Module):
    """A residual block for inference. It computes attention itself, as `nn.MultiheadAttention` hides its layers."""

    def __init__(self, block: ResidualAttentionBlock, *, only_class_token: bool) -> None:
        super().__init__()
        self.block = block
        self._outputs = slice(1 if only_class_token else None)

    def forward(self, tokens: Tensor, attn_mask: None = None) -> Tensor:
        """Map tokens [N, L, width] to the same shape, or to [N, 1, width] with `only_class_token`."""
        block = self.block
        tokens = tokens[:, self._outputs] + block.ls_1(self._attend(block.ln_1(tokens)))
        return tokens.add_(block.ls_2(self._apply_mlp(block.ln_2(tokens))))

    def _attend(self, tokens: Tensor) -> Tensor:
        attention = self.block.attn
        projected = functional.linear(tokens, attention.in_proj_weight, attention.in_proj_bias)
        query, key, value = projected.view(*tokens.shape[:2], 3, attention.num_heads, -1).permute(2, 0, 3, 1, 4)
        heads = functional.scaled_dot_product_attention(query[:, :, self._outputs], key, value)  # [N, heads, L, D]
        return functional.linear(heads.transpose(1, 2).flatten(2), attention.out_proj.weight, attention.out_proj.bias)

    def _apply_mlp(self, tokens: Tensor) -> Tensor:
        mlp = self.block.mlp
        hidden = functional.linear(tokens, mlp.c_fc.weight, mlp.c_fc.bias)
        if isinstance(mlp.gelu, QuickGELU):  # In place, which saves three allocations of the block's largest tensor.
            hidden = functional.silu(hidden.mul_(QUICK_GELU_SLOPE), inplace=True).div_(QUICK_GELU_SLOPE)
        else:
            hidden = mlp.gelu(hidden)
        return functional.linear(hidden, mlp.c_proj.weight, mlp.c_proj.bias)
