"""Translate the layer names of a model's original code, which most trainers use, to those of diffusers.

diffusers has converters for some combinations of a model and a trainer. They drop tensors without saying which, and
fail unless a file has every expected layer. The tests compare these rules with them.

Names are compared with underscores in place of dots, because kohya's trainers store them that way.

Example:
    >>> find_layers("blocks_0_cross_attn_o", index_layers(["blocks.0.attn2.to_out.0"]))
    ['blocks.0.attn2.to_out.0']
"""

import re
from collections.abc import Iterable, Mapping

Rules = Mapping[str, str | tuple[str, ...]]
"""Regular expressions and their replacements, applied in order. A tuple splits a fused layer by its outputs."""

WAN: Rules = {
    "self_attn": "attn1",
    "cross_attn": "attn2",
    "(?<!_norm)_([qkv])$": r"_to_\1",
    "_norm_k_img$": "_norm_added_k",
    "_norm3$": "_norm2",
    "(^head_|(?<=_))modulation$": "scale_shift_table",
    "_o$": "_to_out_0",
    "_([kv])_img$": r"_add_\1_proj",
    "_ffn_0$": "_ffn_net_0_proj",
    "_ffn_2$": "_ffn_net_2",
    "_before_proj$": "_proj_in",
    "_after_proj$": "_proj_out",
    "^(text|time)_embedding_0$": r"condition_embedder_\1_embedder_linear_1",
    "^(text|time)_embedding_2$": r"condition_embedder_\1_embedder_linear_2",
    "^time_projection_1$": "condition_embedder_time_proj",
    "^img_emb_emb_pos$": "condition_embedder_image_embedder_pos_embed",
    "^img_emb_proj_0$": "condition_embedder_image_embedder_norm1",
    "^img_emb_proj_1$": "condition_embedder_image_embedder_ff_net_0_proj",
    "^img_emb_proj_3$": "condition_embedder_image_embedder_ff_net_2",
    "^img_emb_proj_4$": "condition_embedder_image_embedder_norm2",
    "^head_head$": "proj_out",
}

HUNYUAN_VIDEO: Rules = {
    # ComfyUI renames these layers when it loads the model, and saves an extracted LoRA under its own names
    r"(blocks_\d+_(img_|txt_)?mlp)_0$": r"\1_fc1",
    r"(blocks_\d+_(img_|txt_)?mlp)_2$": r"\1_fc2",
    "_(mod|modulation)_lin$": r"_\1_linear",
    "_norm_(q)uery_norm$|_norm_(k)ey_norm$": r"_\1\2_norm",
    # The blocks with two streams, and with one
    "^double_blocks": "transformer_blocks",
    "^single_blocks": "single_transformer_blocks",
    "_(img|self)_attn_qkv$": ("_attn_to_q", "_attn_to_k", "_attn_to_v"),
    "_(img|self)_attn_proj$": "_attn_to_out_0",
    "_txt_attn_qkv$": ("_attn_add_q_proj", "_attn_add_k_proj", "_attn_add_v_proj"),
    "_txt_attn_proj$": "_attn_to_add_out",
    "_txt_attn_([qk])_norm$": r"_attn_norm_added_\1",
    "_(img_attn_)?([qk])_norm$": r"_attn_norm_\2",
    "_img_mod_": "_norm1_",
    "_txt_mod_": "_norm1_context_",
    "_txt_mlp_": "_ff_context_",
    "_(img_)?mlp_fc": "_ff_fc",
    "_fc1$": "_net_0_proj",
    "_fc2$": "_net_2",
    "_linear1$": ("_attn_to_q", "_attn_to_k", "_attn_to_v", "_proj_mlp"),
    "_linear2$": "_proj_out",
    "_modulation_linear$": "_norm_linear",
    # The embeddings, the token refiner and the output
    "_(mlp_0|in_layer)$": "_linear_1",
    "_(mlp_2|out_layer)$": "_linear_2",
    "(^time_in|(?<=_)t_embedder)_": "time_text_embed_timestep_embedder_",
    "(^vector_in|(?<=_)c_embedder)_": "time_text_embed_text_embedder_",
    "^guidance_in": "time_text_embed_guidance_embedder",
    "^img_in": "x_embedder",
    "^txt_in": "context_embedder",
    "_input_embedder$": "_proj_in",
    "_individual_token_refiner_": "_token_refiner_refiner_",
    "^final_layer_linear$": "proj_out",
    "(^final_layer_)?adaLN_modulation_1$": "norm_out_linear",
}

LTX_VIDEO: Rules = {
    "patchify_proj$": "proj_in",
    "_([qk])_norm$": r"_norm_\1",
    "scale_shift_table_a2v_ca_(video|audio)$": r"\1_a2v_cross_attn_scale_shift_table",
    "^(audio_)?adaln_single": r"\1time_embed",
    "prompt_adaln_single": "prompt_adaln",
    "^av_ca_(video|audio)_scale_shift_adaln_single": r"av_cross_attn_\1_scale_shift",
    "^av_ca_a2v_gate_adaln_single": "av_cross_attn_video_a2v_gate",
    "^av_ca_v2a_gate_adaln_single": "av_cross_attn_audio_v2a_gate",
    "^text_embedding_projection_(.*)aggregate_embed$": r"connectors_\1text_proj_in",
}

OUTPUT_LAYER = "proj_out"
"""The only layer whose full weight difference becomes an adapter, as in diffusers. It has few outputs."""

SWAPPED_OUTPUTS = "final_layer_adaLN_modulation_1"
"""HunyuanVideo's final modulation layer. It returns (shift, scale) originally, but (scale, shift) in diffusers."""

IMAGE_LAYER = re.compile(r"_[kv]_img$|_attn2_(add_[kv]_proj|norm_added_k)$|^img_emb_|_image_embedder_")
"""The layers for the CLIP image embedding. Wan 2.1's image-to-video model has them, and the other Wan models do not."""


def flatten(name: str) -> str:
    """Return a layer's name with underscores in place of dots."""
    return name.replace(".", "_")


def index_layers(names: Iterable[str]) -> dict[str, str]:
    """Return a model's layer names by their flattened form."""
    return {flatten(name): name for name in names}


def find_layers(name: str, index: Mapping[str, str]) -> list[str]:
    """Return the layers in `index` that a trainer's name refers to: none, one, or the parts of a fused layer."""
    for rules in ({}, WAN, HUNYUAN_VIDEO, LTX_VIDEO):
        candidates = _apply_rules(flatten(name), rules)
        if all(candidate in index for candidate in candidates):
            return [index[candidate] for candidate in candidates]
    return []


def _apply_rules(name: str, rules: Rules) -> list[str]:
    names = [name]
    for pattern, replacement in rules.items():
        if re.search(pattern, names[0]):
            parts = [replacement] if isinstance(replacement, str) else replacement
            names = [re.sub(pattern, part, name) for name in names for part in parts]
    return names
