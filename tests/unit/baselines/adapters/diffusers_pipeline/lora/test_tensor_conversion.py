"""A LoRA changes each weight by the same amount after loading as it did in the trainer, in every file format."""

import json
import re
import shlex
from pathlib import Path

import diffusers
import pytest
import torch
from accelerate import init_empty_weights
from peft import LoraConfig, get_peft_model
from peft.tuners.lora import LoraLayer
from peft.utils import get_peft_model_state_dict
from safetensors.torch import load_file, save_file

from baselines.adapters.diffusers_pipeline.lora.file import read_lora_file
from baselines.adapters.diffusers_pipeline.lora.layer_names import find_layers, index_layers
from baselines.adapters.diffusers_pipeline.lora.loading import load_loras, prepare_loras
from baselines.adapters.diffusers_pipeline.lora.lora_specs import parse_loras
from baselines.adapters.diffusers_pipeline.lora.tensor_conversion import convert_lora
from generators.weights import resolve_weights
from tests.support import tiny_modern

pytestmark = [
    pytest.mark.filterwarnings("ignore"),  # diffusers and transformers warn about the tiny configurations.
    pytest.mark.usefixtures("workdir"),
]

FILE = "tuned.safetensors"
RANK = 4


def build_network(model, part="transformer"):
    return tiny_modern.build_component(tiny_modern.load_pipeline_specs()[model]["components"].get(part))


def list_updates(network):
    """Return the change of each layer's weight by all its adapters. Layers without a change are left out."""
    updates = {}
    for name, layer in network.named_modules():
        if isinstance(layer, LoraLayer):
            update = sum(layer.get_delta_weight(adapter) for adapter in layer.lora_A)
            updates |= {name: update} if update.any() else {}
    return updates


def train(model, layers=("to_q", "to_out.0", "net.2"), **config):
    """Return a PEFT model with a random LoRA, and its updates."""
    network = build_network(model)
    config = LoraConfig(**{"r": RANK, "lora_alpha": 3, **config}, target_modules=list(layers), init_lora_weights=False)
    return get_peft_model(network, config), list_updates(network)


def load(model, lora=FILE, scale=None, part=None, config_scale=None, dtype=torch.float32):
    """Return a pipeline with the LoRA. Only the networks that can take a LoRA are built."""
    cls = getattr(diffusers, tiny_modern.load_pipeline_specs()[model]["pipeline"])
    pipeline = cls.__new__(cls)
    pipeline.register_modules(**{name: build_network(model, name) for name in cls._lora_loadable_modules})
    pipeline.__class__ = type(cls.__name__, (cls,), {"components": {}, "hf_device_map": None})
    for name in cls._lora_loadable_modules:
        if network := getattr(pipeline, name):
            network.to(dtype).save_config(Path(model, name))
    load_loras(pipeline, prepare_loras(cls, parse_loras(lora, scale, part, config_scale), Path(model), {}, ""))
    return pipeline


def assert_updates(network, expected, factor=1.0):
    assert expected
    torch.testing.assert_close(list_updates(network), {name: factor * update for name, update in expected.items()})


def export(trained, prefix="transformer."):
    tensors = get_peft_model_state_dict(trained)
    return {prefix + key.removeprefix("base_model.model."): tensor for key, tensor in tensors.items()}


def to_kohya(tensors, alpha, prefix="lora_unet_", separator="_"):
    converted = {}
    for key, tensor in tensors.items():
        layer, matrix, _ = key.rsplit(".", 2)
        layer = prefix + layer.replace(".", separator)
        converted[f"{layer}.{'lora_down' if matrix == 'lora_A' else 'lora_up'}.weight"] = tensor
        converted[f"{layer}.alpha"] = torch.tensor(float(alpha))
    return converted


def to_wan_names(tensors):
    names = {"attn1": "self_attn", "attn2": "cross_attn", "to_q": "q", "to_out.0": "o", "ffn.net.2": "ffn.2"}
    names["proj_out"] = "after_proj"
    pattern = "|".join(map(re.escape, names))
    return {re.sub(pattern, lambda match: names[match[0]], key): tensor for key, tensor in tensors.items()}


CONFIGS = {
    "plain": {},
    "rank-stabilized": {"use_rslora": True},
    "patterns": {"alpha_pattern": {"attn1.to_q": 16}, "rank_pattern": {"net.2": 2}},
}


@pytest.mark.parametrize("config", CONFIGS)
@pytest.mark.parametrize("writer", ["peft", "diffusers"])
def test_the_configuration_of_the_trainer_is_applied_once(writer, config):
    trained, expected = train("cogvideox_i2v", **CONFIGS[config])
    trained.save_pretrained("tuned")
    if writer == "diffusers":  # The header repeats adapter_config.json, which stays in the folder.
        Path("tuned/adapter_model.safetensors").unlink()
        metadata = trained.peft_config["default"].to_dict()
        diffusers.CogVideoXPipeline.save_lora_weights(
            "tuned", export(trained, ""), transformer_lora_adapter_metadata=metadata
        )
    assert_updates(load("cogvideox_i2v", "tuned", scale=0.8).transformer, expected, 0.8)


def test_the_header_of_finetrainers_is_applied_but_not_the_one_that_a_converter_keeps(capsys):
    trained, expected = train("cogvideox_i2v")
    save_file(export(trained), FILE, {"lora_config": json.dumps({"r": RANK, "lora_alpha": 3})})
    assert_updates(load("cogvideox_i2v", scale=2).transformer, expected, 2)
    assert "at scale 1.5 (lora_scale 2 x alpha / rank 0.75 from the file's lora_config)" in capsys.readouterr().err

    save_file(export(trained), FILE, {"ss_network_alpha": "3", "ss_network_dim": str(RANK)})
    assert_updates(load("cogvideox_i2v").transformer, expected, RANK / 3)
    assert re.search("at scale 1. No alpha.*\nwarning: .*CogVideo's trainer", capsys.readouterr().err)


def save_with_config(config):
    trained, expected = train("cogvideox_i2v", lora_alpha=RANK)
    save_file(export(trained), FILE)
    Path("adapter_config.json").write_text(config)
    return expected


@pytest.mark.parametrize(
    ("config", "problem"),
    [
        ('{"r": 8, "lora_alpha": 4}', "describes rank 8, but the file has rank 4"),
        ('{"r": 4, "lora_alpha": 2', "is invalid"),
        ('{"r": 4, "lora_alpha": NaN}', "is invalid"),
    ],
)
def test_an_unusable_configuration_is_refused_until_the_scale_is_stated(config, problem):
    expected = save_with_config(config)
    with pytest.raises(ValueError, match=f"{problem}.*lora_config_scale = 1"):
        load("cogvideox_i2v")
    assert_updates(load("cogvideox_i2v", config_scale=1).transformer, expected)
    assert_updates(load("cogvideox_i2v", scale=0.5).transformer, expected, 0.5)


@pytest.mark.parametrize(("settings", "factor"), [({"config_scale": 1}, 1), ({"scale": 0.5}, 0.25)])
def test_a_stated_scale_is_used_beside_a_configuration(settings, factor, capsys):
    expected = save_with_config('{"r": 4, "lora_alpha": 2}')
    assert_updates(load("cogvideox_i2v", **settings).transformer, expected, factor)
    assert ("both are applied" in capsys.readouterr().err) == ("scale" in settings)


def test_a_lora_of_changed_base_weights_is_refused():
    save_with_config('{"r": 4, "lora_alpha": 2, "init_lora_weights": "pissa"}')
    with pytest.raises(ValueError, match="base weights that pissa had changed"):
        load("cogvideox_i2v")


WAN_FORMATS = {
    "DiffSynth": lambda tensors: {key.replace(".weight", ".default.weight"): value for key, value in tensors.items()},
    "DiffSynth with its prefix": lambda tensors: {f"pipe.dit.{key}": value for key, value in tensors.items()},
    "compiled": lambda tensors: {f"base_model.model._orig_mod.{key}": value for key, value in tensors.items()},
    "ComfyUI": lambda tensors: to_kohya(tensors, 3, "diffusion_model.", "."),
    "musubi": lambda tensors: to_kohya(tensors, 3),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", WAN_FORMATS)
@pytest.mark.parametrize("model", ["wan21_i2v", "wan_vace"])
def test_the_original_names_of_wan(model, name, capsys):
    layers = ["to_q", "to_out.0", "ffn.net.2", "vace_blocks.1.proj_out"]
    trained, expected = train(model, layers, lora_alpha=3 if name in ("ComfyUI", "musubi") else RANK)
    save_file(WAN_FORMATS[name](to_wan_names(export(trained, ""))), FILE)
    assert_updates(load(model).transformer, expected)
    assert "warning" not in capsys.readouterr().err


@pytest.mark.parametrize("model", ["ltx_condition", "ltx2_condition", "framepack", "sana_i2v", "helios"])
def test_alpha_tensors_with_the_names_of_diffusers(model):
    trained, expected = train(model)
    save_file(to_kohya(export(trained, ""), 3), FILE)
    assert_updates(load(model).transformer, expected)


def test_a_small_alpha_survives_half_precision():
    trained, expected = train("wan21_i2v", r=128, lora_alpha=1)
    save_file({key: tensor.half() for key, tensor in to_kohya(export(trained, ""), 1).items()}, FILE)
    network = load("wan21_i2v", dtype=torch.float16).transformer
    torch.testing.assert_close(list_updates(network.float()), expected, rtol=0, atol=1e-5)


def test_the_fused_layers_of_framepack():
    down, up = torch.randn(RANK, 20), torch.randn(3 * 20 + 80, RANK)
    tensors = {"single_blocks.0.linear1.lora_A.weight": down, "single_blocks.0.linear1.lora_B.weight": up}
    save_file(to_kohya(tensors, 1), FILE)
    names = [f"single_transformer_blocks.0.{name}" for name in ("attn.to_q", "attn.to_k", "attn.to_v", "proj_mlp")]
    expected = dict(zip(names, (up @ down / RANK).split([20, 20, 20, 80]), strict=True))
    assert_updates(load("framepack").transformer, expected)


def test_tensors_that_cannot_be_applied_are_refused_with_a_command_that_omits_them():
    trained, expected = train("wan22_ti2v_5b", lora_alpha=RANK)
    tensors = to_wan_names(export(trained, "diffusion_model."))
    bias = tensors["diffusion_model.blocks.0.self_attn.q.diff_b"] = torch.randn(24)
    tensors["diffusion_model.blocks.0.norm3.diff"] = torch.zeros(24)
    tensors["diffusion_model.blocks.0.cross_attn.k_img.lora_A.weight"] = torch.ones(2, 2)  # It has no effect.
    for name in ("blocks.0.diff_m", "patch_embedding.diff", "blocks.0.norm9.diff"):
        tensors[f"diffusion_model.{name}"] = torch.ones(2, 2)
    tensors["lora_te_mlp.lora_up.weight"] = torch.ones(2, 2)
    save_file(tensors, FILE)
    with pytest.raises(ValueError, match=f"4 of the {len(tensors)} tensors") as refusal:
        load("wan22_ti2v_5b")
    _, _, program = shlex.split(str(refusal.value).split("`")[1])
    exec(program)
    network = load("wan22_ti2v_5b", "tuned-partial.safetensors").transformer
    assert_updates(network, expected)
    torch.testing.assert_close(network.blocks[0].attn1.to_q.lora_B["adapter0"].bias, bias)


WAN_DIFFERENCES = {
    "patch_embedding.diff": ["patch_embedding.weight"],
    "patch_embedding.diff_b": ["patch_embedding.bias"],
    "blocks.0.diff_m": ["blocks.0.scale_shift_table"],
    "blocks.1.modulation.diff": ["blocks.1.scale_shift_table"],
    "head.diff_m": ["scale_shift_table"],
    "head.head.diff_b": ["proj_out.bias"],
    "blocks.0.norm3.diff": ["blocks.0.norm2.weight"],
    "blocks.0.norm3.diff_b": ["blocks.0.norm2.bias"],
    "blocks.1.norm3.w_norm": ["blocks.1.norm2.weight"],
    "blocks.1.norm3.b_norm": ["blocks.1.norm2.bias"],
    "blocks.0.self_attn.norm_q.diff": ["blocks.0.attn1.norm_q.weight"],
    "img_emb.proj.0.diff": ["condition_embedder.image_embedder.norm1.weight"],
    "img_emb.proj.4.diff_b": ["condition_embedder.image_embedder.norm2.bias"],
    "time_projection.1.bias.diff": ["condition_embedder.time_proj.bias"],
    "blocks.1.attn1.norm_k.diff": ["blocks.1.attn1.norm_k.weight"],
}
HUNYUAN_DIFFERENCES = {
    "double_blocks_0_img_attn_q_norm.diff": ["transformer_blocks.0.attn.norm_q.weight"],
    "double_blocks_0_txt_attn_k_norm.diff": ["transformer_blocks.0.attn.norm_added_k.weight"],
    "double_blocks_0_img_attn_qkv.diff_b": [f"transformer_blocks.0.attn.to_{part}.bias" for part in "qkv"],
    "single_blocks_0_k_norm.diff": ["single_transformer_blocks.0.attn.norm_k.weight"],
    "img_in_proj.diff": ["x_embedder.proj.weight"],
}
LTX_DIFFERENCES = {
    "transformer_blocks.0.attn1.q_norm.diff": ["transformer_blocks.0.attn1.norm_q.weight"],
    "transformer_blocks.0.scale_shift_table.diff": ["transformer_blocks.0.scale_shift_table"],
    "patchify_proj.diff": ["proj_in.weight"],
}


@pytest.mark.parametrize(
    ("model", "prefix", "targets"),
    [
        ("wan21_i2v", "diffusion_model.", WAN_DIFFERENCES),
        ("framepack", "lora_unet_", HUNYUAN_DIFFERENCES),
        ("ltx_condition", "diffusion_model.", LTX_DIFFERENCES),
    ],
    ids=["Wan", "HunyuanVideo", "LTX"],
)
def test_plain_differences_are_added_to_their_weights(model, prefix, targets):
    expected = build_network(model).state_dict()
    tensors = {}
    for key, names in targets.items():
        parts = [torch.randn_like(expected[name]) for name in names]
        tensors[prefix + key] = torch.cat(parts)
        expected |= {name: expected[name] + 0.5 * part for name, part in zip(names, parts, strict=True)}
    save_file(tensors, FILE)
    torch.testing.assert_close(load(model, scale=0.5).transformer.state_dict(), expected)


def test_the_norm_of_image_keys_is_found():
    name = "blocks.0.attn2.norm_added_k"
    assert find_layers("blocks.0.cross_attn.norm_k_img", index_layers([name])) == [name]


def test_only_the_matrices_are_multiplied_by_alpha():
    trained, expected = train("wan21_i2v")
    differences = {"blocks.0.attn1.to_q.diff_b": torch.randn(24), "blocks.0.norm2.diff_b": torch.randn(24)}
    save_file(export(trained, "") | differences, FILE, {"lora_config": json.dumps({"r": RANK, "lora_alpha": 3})})
    network, base = load("wan21_i2v", scale=2).transformer, build_network("wan21_i2v")
    assert_updates(network, expected, 2)
    for key, difference in differences.items():
        changed, original = (model.get_submodule(key.removesuffix(".diff_b")) for model in (network, base))
        torch.testing.assert_close(changed(torch.zeros(24)) - original(torch.zeros(24)), 2 * difference)


HIGH, LOW = "high_noise_model.safetensors", "low_poly_LOW.safetensors"
BOTH = ["transformer", "transformer_2"]


def load_experts(files, parts):
    trained, expected = train("wan22_a14b_i2v", lora_alpha=RANK)
    for file in files:
        save_file(export(trained), file)
    return load("wan22_a14b_i2v", files, part=parts), expected


@pytest.mark.parametrize(("files", "parts"), [([HIGH, LOW], BOTH), ([LOW, LOW], BOTH), ([FILE], "transformer")])
def test_the_stated_experts_get_their_loras(files, parts, capsys):
    pipeline, expected = load_experts(files, parts)
    assert_updates(pipeline.transformer, expected)
    assert "warning" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("files", "parts", "advised"),
    [([HIGH, LOW], None, BOTH), ([LOW, HIGH], BOTH, BOTH[::-1]), ([LOW], None, BOTH[1:]), ([FILE], None, BOTH[0])],
)
def test_an_expert_without_its_own_lora_is_refused(files, parts, advised):
    with pytest.raises(ValueError, match=re.escape(f"lora_part = {json.dumps(advised)}")):
        load_experts(files, parts)


@pytest.mark.slow
@pytest.mark.parametrize("writer", ["peft", "diffusers", "kohya"])
def test_a_pipeline_with_a_unet(writer):
    folder = resolve_weights("mini:text_to_image")
    unet = diffusers.UNet2DConditionModel.from_pretrained(folder / "unet")
    config = LoraConfig(r=RANK, lora_alpha=3, target_modules=["to_q"], init_lora_weights=False)
    trained = get_peft_model(unet, config)
    trained.save_pretrained("tuned")
    if writer != "peft":
        tensors = export(trained, "unet.") if writer == "diffusers" else to_kohya(export(trained, ""), 3)
        key = "unet.conv_norm_out.diff" if writer == "diffusers" else "lora_unet_conv_norm_out.diff"
        tensors[key] = torch.randn_like(unet.conv_norm_out.weight)
        unet.conv_norm_out.weight.data += tensors[key]
        save_file(tensors, "tuned/adapter_model.safetensors")
    pipeline = diffusers.AnimateDiffPipeline.from_pretrained(
        resolve_weights("mini:text_to_video"),
        unet=diffusers.UNet2DConditionModel.from_pretrained(folder / "unet"),
        motion_adapter=diffusers.MotionAdapter.from_pretrained(resolve_weights("mini:motion_adapter")),
    )
    load_loras(pipeline, prepare_loras(type(pipeline), parse_loras("tuned", None, None), folder, {}, ""))
    assert_updates(pipeline.unet, list_updates(unet))
    torch.testing.assert_close(pipeline.unet.conv_norm_out.weight, unet.conv_norm_out.weight)


WAN_LAYERS = """
    blocks.0.self_attn.q blocks.0.self_attn.k blocks.0.self_attn.v blocks.0.self_attn.o blocks.0.cross_attn.q
    blocks.0.cross_attn.k blocks.0.cross_attn.v blocks.0.cross_attn.o blocks.0.cross_attn.k_img
    blocks.0.cross_attn.v_img blocks.0.ffn.0 blocks.0.ffn.2 text_embedding.0 text_embedding.2 time_embedding.0
    time_embedding.2 time_projection.1 img_emb.proj.1 img_emb.proj.3
"""
HUNYUAN_LAYERS = """
    double_blocks.0.img_attn_qkv double_blocks.0.img_attn_proj double_blocks.0.img_mod.linear
    double_blocks.0.img_mlp.fc1 double_blocks.0.img_mlp.fc2 double_blocks.0.txt_attn_qkv double_blocks.0.txt_attn_proj
    double_blocks.0.txt_mod.linear double_blocks.0.txt_mlp.fc1 double_blocks.0.txt_mlp.fc2 single_blocks.0.linear1
    single_blocks.0.linear2 single_blocks.0.modulation.linear time_in.mlp.0 time_in.mlp.2 guidance_in.mlp.0
    guidance_in.mlp.2 vector_in.in_layer vector_in.out_layer final_layer.linear txt_in.input_embedder
    txt_in.t_embedder.mlp.0 txt_in.t_embedder.mlp.2 txt_in.c_embedder.linear_1
    txt_in.individual_token_refiner.blocks.0.mlp.fc1 txt_in.individual_token_refiner.blocks.0.self_attn_proj
    txt_in.individual_token_refiner.blocks.0.adaLN_modulation.1
"""
LTX_LAYERS = """
    patchify_proj audio_patchify_proj adaln_single.linear audio_adaln_single.linear transformer_blocks.0.attn1.to_q
    av_ca_video_scale_shift_adaln_single.linear av_ca_audio_scale_shift_adaln_single.linear
    av_ca_a2v_gate_adaln_single.linear av_ca_v2a_gate_adaln_single.linear
"""


@pytest.mark.parametrize(
    ("pipeline", "network", "config", "layers"),
    [
        ("WanPipeline", "WanTransformer3DModel", {"image_dim": 1280, "added_kv_proj_dim": 5120}, WAN_LAYERS),
        ("HunyuanVideoPipeline", "HunyuanVideoTransformer3DModel", {"num_single_layers": 1}, HUNYUAN_LAYERS),
        ("LTX2Pipeline", "LTX2VideoTransformer3DModel", {}, LTX_LAYERS),
    ],
    ids=["Wan", "HunyuanVideo", "LTX-2"],
)
def test_original_names_are_converted_as_by_diffusers(pipeline, network, config, layers):
    with init_empty_weights():
        network = getattr(diffusers, network)(num_layers=1, **config)
    modules = dict(network.named_modules())
    tensors = {}
    for layer in layers.split():
        targets = [modules[name] for name in find_layers(layer, index_layers(modules))]
        tensors[f"diffusion_model.{layer}.lora_A.weight"] = torch.randn(2, targets[0].in_features)
        tensors[f"diffusion_model.{layer}.lora_B.weight"] = torch.randn(sum(one.out_features for one in targets), 2)
    if layers == WAN_LAYERS:
        for layer in layers.split():
            outputs = len(tensors[f"diffusion_model.{layer}.lora_B.weight"])
            tensors[f"diffusion_model.{layer}.diff_b"] = torch.randn(outputs)
        tensors["diffusion_model.head.head.diff"] = torch.randn(64, 5120)
        tensors["diffusion_model.head.head.diff_b"] = torch.randn(64)
    save_file(tensors, FILE)
    converted = convert_lora(read_lora_file(Path(FILE)), {"transformer": network}, {})
    expected = getattr(diffusers, pipeline).lora_state_dict(load_file(FILE))
    torch.testing.assert_close(converted.tensors, expected, rtol=0, atol=0)
    assert converted.dropped == []


def test_the_final_modulation_of_hunyuan_video_returns_the_scale_first():
    down, up = torch.randn(RANK, 20), torch.randn(40, RANK)
    layer = "diffusion_model.final_layer.adaLN_modulation.1"
    save_file({f"{layer}.lora_A.weight": down, f"{layer}.lora_B.weight": up, f"{layer}.diff": up @ down}, FILE)
    shift, scale = (up @ down).chunk(2)
    network = load("framepack").transformer
    assert_updates(network, {"norm_out.linear": torch.cat([scale, shift])})
    difference = network.norm_out.linear.weight - build_network("framepack").norm_out.linear.weight
    torch.testing.assert_close(difference, torch.cat([scale, shift]))
