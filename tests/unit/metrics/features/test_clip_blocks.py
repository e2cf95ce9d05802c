"""The rewritten transformer blocks against open_clip's own."""

import pytest
import torch
from open_clip.transformer import QuickGELU, VisionTransformer

from metrics.features import clip_blocks
from metrics.features.clip_blocks import FastBlock, speed_up_image_encoder


def build_encoder(**options):
    torch.manual_seed(0)
    encoder = VisionTransformer(32, 8, width=32, layers=2, heads=4, mlp_ratio=4, output_dim=16, **options).eval()
    for parameter in encoder.parameters():  # Biases start at 0, which would hide a missing one.
        parameter.data += 0.1 * torch.randn_like(parameter)
    return encoder


def count_fast_blocks(encoder):
    return sum(isinstance(module, FastBlock) for module in encoder.modules())


@pytest.mark.parametrize(
    ("options", "replaced"),
    [
        ({}, 2),
        ({"act_layer": QuickGELU}, 2),
        ({"ls_init_value": 0.5}, 2),
        ({"pool_type": "avg"}, 2),
        ({"output_tokens": True}, 2),
        ({"attentional_pool": True, "attn_pooler_queries": 4}, 2),
        ({"qk_norm": True}, 0),
    ],
)
def test_the_embeddings_are_unchanged(monkeypatch, options, replaced):
    monkeypatch.setattr(clip_blocks, "_has_faster_operator", lambda weight: True)
    encoder = build_encoder(**options)
    images = torch.randn(3, 3, 32, 32)
    with torch.inference_mode():
        expected = encoder(images)
        speed_up_image_encoder(encoder)
        torch.testing.assert_close(encoder(images), expected)
    assert count_fast_blocks(encoder) == replaced


def test_blocks_that_gain_nothing_are_kept():
    encoder = build_encoder()
    speed_up_image_encoder(encoder)
    assert count_fast_blocks(encoder) == 0
