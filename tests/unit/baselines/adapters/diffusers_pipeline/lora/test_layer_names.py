"""The names that ComfyUI gives HunyuanVideo's layers lead to the same layers as the original names."""

import pytest

from baselines.adapters.diffusers_pipeline.lora.layer_names import find_layers, index_layers

LAYERS = {
    "double_blocks.0.img_mlp.0": "transformer_blocks.0.ff.net.0.proj",
    "double_blocks.0.txt_mlp.2": "transformer_blocks.0.ff_context.net.2",
    "double_blocks.0.img_mod.lin": "transformer_blocks.0.norm1.linear",
    "double_blocks.0.txt_mod.lin": "transformer_blocks.0.norm1_context.linear",
    "double_blocks.0.img_attn.norm.query_norm": "transformer_blocks.0.attn.norm_q",
    "double_blocks.0.txt_attn.norm.key_norm": "transformer_blocks.0.attn.norm_added_k",
    "single_blocks.0.modulation.lin": "single_transformer_blocks.0.norm.linear",
    "single_blocks.0.norm.key_norm": "single_transformer_blocks.0.attn.norm_k",
    "txt_in.individual_token_refiner.blocks.1.mlp.0": "context_embedder.token_refiner.refiner_blocks.1.ff.net.0.proj",
    "txt_in.t_embedder.in_layer": "context_embedder.time_text_embed.timestep_embedder.linear_1",
    "time_in.mlp.2": "time_text_embed.timestep_embedder.linear_2",  # The original code names this one by a number.
}


@pytest.mark.parametrize("name", LAYERS)
def test_the_names_of_comfyui_for_hunyuan_video(name):
    assert find_layers(name, index_layers(LAYERS.values())) == [LAYERS[name]]
