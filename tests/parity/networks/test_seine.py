"""SEINE's UNet matches the outputs of the official implementation."""

import torch

from baselines.seine.network import RelativeBias, SeineUNet, convert_seine_keys
from tests.parity.goldens import SeededGolden, capture_outputs


@torch.no_grad()
def test_seine() -> None:
    golden = SeededGolden("seine")
    sizes, io = golden.constructor, golden.io
    frames = io["sample"].shape[2]
    network = SeineUNet(
        block_out_channels=tuple(sizes["block_out_channels"]),
        attention_levels=tuple(kind.startswith("CrossAttn") for kind in sizes["down_block_types"]),
        layers_per_block=sizes["layers_per_block"],
        cross_attention_dim=sizes["cross_attention_dim"],
        num_attention_heads=tuple(sizes["attention_head_dim"]),
        norm_num_groups=sizes["norm_num_groups"],
        num_frames=frames,
    ).eval()
    network.load_state_dict(convert_seine_keys(golden.weights()))
    first_transformer = network.unet.down_blocks[0].attentions[0]
    temporal_attention = first_transformer.transformer_blocks[0].attn_temp
    modules = {
        "mid.time_embedding": network.unet.time_embedding,
        "mid.down0_relative_bias": temporal_attention.time_rel_pos_bias,
        "mid.down0_temporal_attention0": temporal_attention,
        "mid.down0_attention0": first_transformer,
    }
    outputs = capture_outputs(modules)
    golden.check("out", network(io["sample"], io["timestep"], io["encoder_hidden_states"]))
    assert outputs.keys() == golden.intermediate_names()
    outputs["mid.time_embedding"] = outputs["mid.time_embedding"][::frames]  # ours repeats it for every frame
    outputs["mid.down0_attention0"] = outputs["mid.down0_attention0"].unflatten(0, (-1, frames)).transpose(1, 2)
    for name, ours in outputs.items():
        golden.check(name, ours)


def test_the_attention_bias_suits_fused_kernels() -> None:
    assert RelativeBias(heads=8)(16, torch.device("cpu")).is_contiguous()
