"""LoRAs in `diffusers_video`, with a tiny random Wan. The reference is the pipeline, called directly."""

from dataclasses import replace
from pathlib import Path

import diffusers
import numpy as np
import pytest
import torch
from PIL import Image
from safetensors.torch import save_file

from baselines.adapters.diffusers_pipeline.method import DiffusersVideo
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.settings import drop_added_defaults, resolve_settings
from bench.planning.grid import empty_record, plan, run_info
from bench.planning.planned_run import default_folder
from bench.planning.reuse.earlier_keys.earlier_videos import find_earlier_folder, with_earlier_videos
from bench.store.store import Store
from generators.api import InitialChunk, Request
from generators.seeds import chunk_seed
from generators.weights import MissingWeightsError
from tests.support import tiny_modern
from tests.support.commands import call

pytestmark = [
    pytest.mark.filterwarnings("ignore"),  # diffusers and transformers warn about the tiny configurations.
    pytest.mark.usefixtures("workdir"),
]

PIPELINE = "WanImageToVideoPipeline"
QUICK = {"num_inference_steps": 3, "max_sequence_length": 8, "guidance_scale": 1.0}
START = np.random.default_rng(0).integers(0, 256, (1, 16, 16, 3), np.uint8)
LAYER = "transformer.blocks.0.attn1.to_v"


@pytest.fixture(scope="module")
def weights(tmp_path_factory):
    """A Wan 2.2 with two experts."""
    return tiny_modern.save("wan22_a14b_i2v", tmp_path_factory.mktemp("wan"))


def make_lora(*layers, width=24, seed=0):
    generator = torch.Generator().manual_seed(seed)
    shapes = {"lora_A": (2, width), "lora_B": (width, 2)}
    return {
        f"{layer}.{name}.weight": torch.randn(shape, generator=generator)
        for layer in layers
        for name, shape in shapes.items()
    }


def generate(weights, **settings):
    method = DiffusersVideo(pipeline=PIPELINE, weights=str(weights), num_frames=5, arguments=QUICK, **settings)
    return np.concatenate(list(method.generate(Request("a ball", 0, 5, 16, 16, 8.0), InitialChunk(START, START))))


def call_directly(pipeline):
    generator = torch.Generator().manual_seed(chunk_seed(0, "a ball", 1))
    output = pipeline(
        Image.fromarray(START[0]), "a ball", height=16, width=16, num_frames=5, generator=generator, **QUICK
    )
    return np.rint(output.frames[0, 1:] * 255).astype(np.uint8)


@pytest.mark.slow
def test_frames_equal_those_of_the_pipeline_and_depend_on_every_lora_and_scale(weights, tmp_path):
    save_file(make_lora(LAYER), "high.safetensors")
    (tmp_path / "low").mkdir()
    save_file(make_lora(LAYER, seed=1), "low/pytorch_lora_weights.safetensors")
    pipeline = diffusers.WanImageToVideoPipeline.from_pretrained(weights)
    base = call_directly(pipeline)

    pipeline.load_lora_weights("high.safetensors", adapter_name="high")
    single = call_directly(pipeline)
    np.testing.assert_array_equal(generate(weights, lora="high.safetensors", lora_part="transformer"), single)

    pipeline.set_adapters("high", 0.25)
    weaker = call_directly(pipeline)
    pipeline.load_lora_weights("low", adapter_name="low", load_into_transformer_2=True)
    pipeline.set_adapters(["high", "low"], [0.25, 2.0])
    both = call_directly(pipeline)
    settings = {"lora_scale": [0.25, 2], "lora_part": ["transformer", "transformer_2"]}
    np.testing.assert_array_equal(generate(weights, lora=["high.safetensors", "low"], **settings), both)

    assert len({video.tobytes() for video in (base, single, weaker, both)}) == 4


@pytest.mark.slow
def test_frames_of_a_lightx2v_lora_equal_those_of_weights_merged_by_hand(weights):
    pipeline = diffusers.WanImageToVideoPipeline.from_pretrained(weights)
    base = call_directly(pipeline)
    network, block = pipeline.transformer_2, pipeline.transformer_2.blocks[0]
    parameters = {
        "patch_embedding.diff": network.patch_embedding.weight,
        "blocks.0.diff_m": block.scale_shift_table,
        "blocks.0.norm3.diff": block.norm2.weight,
        "blocks.0.self_attn.norm_q.diff": block.attn1.norm_q.weight,
        "blocks.0.self_attn.v.diff_b": block.attn1.to_v.bias,
        "head.head.diff": network.proj_out.weight,
        "head.diff_m": network.scale_shift_table,
    }
    generator = torch.Generator().manual_seed(0)
    tensors = {key: torch.randn(parameter.shape, generator=generator) for key, parameter in parameters.items()}
    for key, parameter in parameters.items():
        parameter.data += 0.5 * tensors[key]
    down, up = make_lora("blocks.0.self_attn.v").values()
    block.attn1.to_v.weight.data += 0.5 * up @ down
    tensors |= make_lora("blocks.0.self_attn.v", "blocks.0.cross_attn.k_img")
    save_file({f"diffusion_model.{key}": tensor for key, tensor in tensors.items()}, "steps.safetensors")

    merged = call_directly(pipeline).astype(int)
    frames = generate(weights, lora="steps.safetensors", lora_scale=0.5, lora_part="transformer_2")
    assert np.abs(frames - merged).max() <= 1 < np.abs(base - merged).mean()


@pytest.mark.parametrize(
    ("tensors", "message"),
    [
        (make_lora("unet.mid_block.to_q"), "matches no layer of Wan.*'unet.mid_block.to_q.*convert_lora.py"),
        ({"lora_te_mlp.lora_up.weight": torch.ones(2, 2)}, "matches no layer of Wan.*'lora_te_mlp"),
        (make_lora(LAYER, "transformer.blocks.39.attn1.to_v"), "only partly matches.*blocks.39"),
        (make_lora(LAYER, width=32), "cannot load tuned.safetensors: .*size mismatch"),
        (make_lora(LAYER) | {f"{LAYER}.dora_scale": torch.ones(24)}, "is a DoRA.*ComfyUI"),
        ({name: x.to(torch.int8) for name, x in make_lora(LAYER).items()}, "is quantized.*original LoRA"),
        ({"lycoris_blocks_0_ffn_0.lokr_w1": torch.ones(2, 2)}, "is a LoKr.*ComfyUI"),
        ({"blocks.0.ffn.0.weight": torch.ones(32, 24)}, "is not a LoRA.*ComfyUI"),
        (make_lora(LAYER) | {f"{LAYER}.lora_A.other.weight": torch.ones(2, 24)}, "has two LoRAs"),
        (dict(list(make_lora(LAYER, "transformer.blocks.1.attn1.to_v").items())[1:]), "lacks the tensor"),
    ],
)
def test_an_unusable_lora_is_an_error_before_the_base_model_loads(weights, tensors, message, monkeypatch):
    monkeypatch.setattr("baselines.adapters.diffusers_pipeline.method.load_pipeline", lambda *_: pytest.fail("loaded"))
    save_file(tensors, "tuned.safetensors")
    with pytest.raises(ValueError, match=message):
        generate(weights, lora="tuned.safetensors")


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"lora": "tuned.pt"}, "not a .safetensors file"),
        ({"lora": "."}, r"has 2 safetensors files.*such as \./a\.safetensors"),
        ({"lora": "lost.safetensors"}, 'lora: no weights at "lost.safetensors"'),
        ({"lora": ["a.safetensors", "b.safetensors"], "lora_scale": [1]}, "one value per LoRA"),
        ({"lora": "a.safetensors", "lora_scale": "high"}, "lora_scale = 'high' is invalid"),
        ({"lora": "a.safetensors", "lora_part": "vae"}, "lora_part"),
        ({"lora": "a.safetensors"}, "a.safetensors is empty"),
        ({"lora_scale": 0.5}, "need a LoRA"),
    ],
)
def test_settings_are_checked_before_the_pipeline_loads(tmp_path, settings, message):
    for name in ("tuned.pt", "a.safetensors", "b.safetensors"):
        (tmp_path / name).touch()
    with pytest.raises((ValueError, MissingWeightsError), match=message):
        generate(tmp_path, **settings)


def test_the_plan_names_each_missing_lora(tmp_path, capsys):
    section = (
        f'class = "diffusers_video"\npipeline = "{PIPELINE}"\nweights = "."\nlora = ["a.safetensors", "hub:me/lost"]'
    )
    (tmp_path / "mine.toml").write_text(f'extends = "mini"\nname = "mine"\n[methods.mine]\n{section}')
    assert call("run", "--profile", "mine.toml", "--methods", "mine", "--dry-run") == 0
    local, hub = capsys.readouterr().out.splitlines()[:2]
    assert local.startswith('mine.lora: no weights at "a.safetensors"')
    assert "`hf download me/lost" in hub


def test_run_refuses_an_unusable_lora_before_any_work(weights, tmp_path, run_command):
    save_file(make_lora(LAYER) | {"transformer.blocks.0.norm9.diff": torch.ones(24)}, "tuned.safetensors")
    section = f'class = "diffusers_video"\npipeline = "{PIPELINE}"\nweights = "{weights}"\nlora = "tuned.safetensors"'
    (tmp_path / "mine.toml").write_text(f'extends = "mini"\nname = "mine"\n[methods.mine]\n{section}')
    output = run_command("run --profile mine.toml --methods mine --out out", code=2)
    assert "methods.mine.lora: 1 of the 3 tensors" in output.err
    assert not (tmp_path / "out").exists()


@pytest.mark.parametrize("name", ["tuned", "low_noise"])
def test_a_lora_without_its_expert_is_refused_with_a_command_that_works(weights, tmp_path, run_command, name):
    save_file(make_lora(LAYER), f"{name}.safetensors")
    section = f'class = "diffusers_video"\npipeline = "{PIPELINE}"\nweights = "{weights}"\nlora = "{name}.safetensors"'
    (tmp_path / "mine.toml").write_text(f'extends = "mini"\nname = "mine"\n[methods.mine]\n{section}')
    output = run_command("run --profile mine.toml --methods mine --set run.threads=1 --dry-run", code=2)
    command = output.err.rpartition("python -m bench ")[2]
    assert "run.threads=1" in command
    run_command(command)


def test_lora_settings_enter_the_key_only_if_they_are_set():
    def list_keys(**section):
        settings = resolve_settings(DiffusersVideo, {"pipeline": PIPELINE, **section}, {}, "methods.mine")
        return {name for name in drop_added_defaults(DiffusersVideo, settings) if name.startswith("lora")}

    assert list_keys() == set()
    assert list_keys(lora="a.safetensors", lora_scale=0.5) == {"lora", "lora_scale"}


def test_videos_from_before_a_stored_alpha_was_applied_are_not_reused(tmp_path):
    def plan_grid(*overrides):
        return plan(find_plugins(), load_profile("mine.toml", overrides), methods="mine", prompts="1")

    def plan_video(*overrides):
        (cell,) = plan_grid(*overrides).cells
        return cell.key

    section = f'class = "diffusers_video"\npipeline = "{PIPELINE}"\nweights = "."\nlora = "tuned.safetensors"'
    (tmp_path / "mine.toml").write_text(f'extends = "mini"\nname = "mine"\n[methods.mine]\n{section}')
    save_file(make_lora(LAYER), "tuned.safetensors")
    catalog = find_plugins().with_sections(load_profile("mine.toml").methods)
    without_alpha = plan_video()
    folder = default_folder(plan_grid(), catalog)
    Store(folder).open(run_info(plan_grid(), catalog, "mine"))
    (tmp_path / "adapter_config.json").write_text('{"r": 2, "lora_alpha": 2}')
    assert plan_video() == without_alpha
    (tmp_path / "adapter_config.json").write_text('{"r": 2, "lora_alpha": 1}')
    assert plan_video() != without_alpha
    assert plan_video("methods.mine.lora_config_scale=1") == without_alpha
    assert find_earlier_folder(plan_grid(), catalog) == folder, "the videos of other models stay valid"


def test_videos_from_before_the_final_modulation_of_hunyuan_video_was_corrected_are_not_reused():
    def list_keys(layer):
        save_file({f"diffusion_model.{layer}.lora_{part}.weight": torch.ones(2, 2) for part in "AB"}, "a.safetensors")
        settings = resolve_settings(DiffusersVideo, {"pipeline": PIPELINE, "lora": "a.safetensors"}, {}, "methods.mine")
        DiffusersVideo(**settings)
        return {name for name in drop_added_defaults(DiffusersVideo, settings) if "lora" in name}

    assert list_keys("final_layer.linear") == {"lora"}
    assert list_keys("txt_in.individual_token_refiner.blocks.0.adaLN_modulation.1") == {"lora"}
    assert list_keys("final_layer.adaLN_modulation.1") == {"lora", "_lora_version"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("differences", "changes_key", "is_kept"),
    [
        ({"blocks.0.norm2.diff": torch.ones(24)}, True, False),
        ({"blocks.0.attn2.norm_added_k.diff": torch.ones(24)}, True, True),
        ({"blocks.0.norm2.diff": -torch.zeros(24).half()}, False, True),
        ({f"{LAYER}.diff_b": torch.ones(24), "proj_out.diff": torch.ones(64, 24)}, False, True),
    ],
    ids=["dropped", "absent image layer", "zero", "always applied"],
)
def test_only_videos_that_lack_plain_differences_are_generated_again(weights, differences, changes_key, is_kept):
    section = f'class = "diffusers_video"\npipeline = "{PIPELINE}"\nweights = "{weights}"\nlora = "tuned.safetensors"'
    Path("mine.toml").write_text(f'extends = "mini"\n[methods.mine]\n{section}\nlora_part = "transformer"')
    catalog = find_plugins().with_sections(load_profile("mine.toml").methods)

    def plan_grid():
        return plan(find_plugins(), load_profile("mine.toml"), methods="mine", prompts="1")

    def finish(grid):
        store.open(run_info(grid, catalog, "mine"))
        store.prepare_video_path(grid.cells[0]).write_bytes(b"0")
        record = empty_record(grid, grid.cells[0], "ok", "")
        store.save(replace(record, num_frames=5, width=16, height=16, fps=8.0, video_sha256="0" * 64, video_bytes=1))

    save_file(make_lora(LAYER), "tuned.safetensors")
    earlier = plan_grid()  # Earlier releases gave this key to any content of the file.
    store = Store(default_folder(earlier, catalog))
    finish(earlier)
    save_file(make_lora(LAYER) | differences, "tuned.safetensors")
    current = plan_grid()
    assert (current.cells != earlier.cells) == changes_key
    assert find_earlier_folder(current, catalog) == (default_folder(earlier, catalog) if changes_key else None)
    adopted, notes = with_earlier_videos(current, catalog, store)
    assert (adopted.cells == earlier.cells) == is_kept
    assert ["1 finished video of mine will be generated again" in note for note in notes] == [True] * (not is_kept)

    finish(adopted)
    Path("tuned.safetensors").unlink()
    assert with_earlier_videos(plan_grid(), catalog, store)[0].cells == adopted.cells
