"""Settings, weights and precision of every preset in the `modern` profile. `tests/mock_hub` generates their videos."""

import re
import sys
from pathlib import Path
from typing import Any

import diffusers
import numpy as np
import pytest
import torch
import yaml

from baselines.adapters.diffusers_pipeline.checks import check_arguments
from baselines.adapters.diffusers_pipeline.method import DiffusersVideo
from baselines.adapters.diffusers_pipeline.options import check_options
from baselines.adapters.program.command import Command
from baselines.adapters.program.placeholders import fill_placeholders
from bench.config.catalog import find_plugins
from bench.config.plugin import strip_description
from bench.config.profile import VideoSettings
from bench.config.profile_sections import CLASS_KEY
from bench.config.settings import construct, list_weight_locations, resolve_settings
from bench.execution.check import sample_first_chunk
from generators.api import Request
from generators.pipelines import compile_blocks
from generators.weights import required_weights
from tests.support import tiny_modern
from tests.support.models.tiny_presets import PROFILE, SECTIONS, TINY, tiny_settings

pytestmark = pytest.mark.filterwarnings("ignore")

PIPELINES = [name for name, section in SECTIONS.items() if section[CLASS_KEY] == "diffusers_video"]
PROGRAMS = [name for name in SECTIONS if name not in PIPELINES]
RAN = (
    "self_forcing", "rolling_forcing", "causal_forcing", "reward_forcing", "deep_forcing", "infinity_rope", "longlive",
    "causvid",
)  # fmt: skip
"""The programs whose command lines have run against their own repositories."""


@pytest.mark.parametrize("name", PIPELINES)
def test_preset_arguments_are_valid_for_the_pipeline(name: str) -> None:
    settings = resolve_settings(DiffusersVideo, strip_description(SECTIONS[name]), {"device": "cuda"}, name)
    adapter = construct(DiffusersVideo, settings, name)
    assert set(adapter.arguments) <= check_arguments(adapter.pipeline, adapter.facts, adapter.arguments, False)
    check_options(adapter)  # Planning trusts the presets, and must not refuse one that a user has adjusted.


@pytest.mark.slow
def test_wan_image_encoders_stay_in_float32(tmp_path: Path) -> None:
    preset = resolve_settings(DiffusersVideo, strip_description(SECTIONS["wan21_i2v_14b"]), {}, "wan21_i2v_14b")
    precision = {name: preset[name] for name in ("dtype", "part_dtypes")}
    adapter = construct(DiffusersVideo, tiny_settings("wan21_i2v_14b", tmp_path) | precision, "wan21_i2v_14b")
    assert [part.dtype for part in (adapter._pipeline.vae, adapter._pipeline.image_encoder)] == [torch.float32] * 2
    assert adapter._pipeline.text_encoder.dtype == torch.bfloat16


def test_a_pipeline_with_a_safety_checker_can_be_offloaded(tmp_path: Path) -> None:
    adapter = construct(
        DiffusersVideo, tiny_settings("cosmos2_2b", tmp_path) | {"device": "cuda", "offload": "model"}, "cosmos"
    )
    with tiny_modern.stub_safety_checker(diffusers.Cosmos2VideoToWorldPipeline):
        assert adapter._pipeline.device == torch.device("cpu")
        assert adapter._pipeline._execution_device == torch.device("cuda:0")


def test_memory_hungry_attention_is_compiled(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    compiled = []
    monkeypatch.setattr(diffusers.ModelMixin, "compile_repeated_blocks", lambda network: compiled.append(type(network)))
    settings = tiny_settings("anyflow_far_14b", tmp_path) | {"compile": SECTIONS["anyflow_far_14b"]["compile"]}
    assert construct(DiffusersVideo, settings, "anyflow")._pipeline
    assert compiled == [diffusers.AnyFlowFARTransformer3DModel]
    with pytest.raises(ValueError, match="no model in StableVideoDiffusionPipeline can be compiled"):
        compile_blocks(diffusers.StableVideoDiffusionPipeline(*[None] * 5))


def test_ltx_2_preset_overrides_the_defaults_of_its_successor() -> None:
    arguments = SECTIONS["ltx2_19b"]["arguments"]
    assert (arguments["spatio_temporal_guidance_blocks"], arguments["use_cross_timestep"]) == ([29], False)


def test_every_preset_is_tested_and_described() -> None:
    assert set(TINY) == set(PIPELINES)
    methods = find_plugins().with_sections(PROFILE.methods)
    assert set(methods.choose_methods("modern")) == set(PIPELINES)
    assert set(methods.choose_methods("modern_programs")) == set(PROGRAMS)
    for name in SECTIONS:
        info = methods.methods[name].info
        assert info.title != name
        assert info.licence != "not said"
        assert info.note.startswith("untested") == (name in PROGRAMS and name not in RAN)
        assert bool(re.match(r"commit [0-9a-f]{7} ran on a CPU", info.note)) == (name in RAN)
        assert info.continues_start == (name in PIPELINES or name in ("magi1", "longcat_video"))


@pytest.mark.parametrize("name", PIPELINES)
def test_preset_weights_are_in_the_weights_table(name: str) -> None:
    locations = {location.removeprefix("hub:") for location in list_weight_locations({name: SECTIONS[name]}).values()}
    repositories = {"/".join(location.split("/")[:2]) for location in locations}
    model_weights = [entry for entry in required_weights(name) if not entry.read_by]
    # A preset keeps a former name, which is part of the keys of its stored videos.
    assert repositories == {entry.renamed_from or entry.repository for entry in model_weights}
    assert {entry.revision for entry in model_weights} == {SECTIONS[name].get("revision", "main")}


SELF_FORCING = """
import sys
sys.path.insert(0, {root!r})
from pathlib import Path
import numpy as np
import yaml
from generators.video_files import write_clip
told = dict(zip(sys.argv[1::2], sys.argv[2::2]))
config, latents = yaml.safe_load(Path(told["--config_path"]).read_text()), int(told["--num_output_frames"])
assert len(config["denoising_step_list"]) == 4 and latents % config["num_frame_per_block"] == 0
if latents > 21 and config["model_kwargs"].get("local_attn_size", -1) == -1:
    sys.exit("the cache is full")
Path("told").write_text(Path(told["--data_path"]).read_text())
write_clip(Path(told["--output_folder"]) / "0-0_ema.mp4", np.full((4 * latents - 3, 32, 48, 3), 90, np.uint8), 16)
"""
"""A fake of Self-Forcing's script. Its cache holds 21 latents, and only rolls over if the configuration says so."""

NOVA = """
from types import SimpleNamespace
import numpy as np

class NOVAPipeline:
    from_pretrained = classmethod(lambda cls, weights, **_: cls())

    def to(self, device):
        return self

    def __call__(self, prompt, max_latent_length, **settings):
        kept = (max_latent_length - 1) // 4 * 16 + 1
        return SimpleNamespace(frames=np.full((1, kept, 32, 48, 3), len(prompt), np.uint8))
"""
"""A fake of NOVA's package, which drops trailing latents unless their number is 4k + 1."""


FIFO = """
import sys
from pathlib import Path
import numpy as np
import module_of_the_clone
sys.path.insert(0, {root!r})
from generators.video_files import write_clip
told = dict(zip(sys.argv[1:], sys.argv[2:]))
assert Path(told["--ckpt_path"]).is_file() and Path(told["--config"]).is_file()
prompt = Path(told["--prompt_file"]).read_text().strip()
cached = Path("results", prompt, "seed")
cached.parent.mkdir(parents=True, exist_ok=True)
if not cached.exists():
    cached.write_text(told["--seed"])
frames = np.full((240, 32, 48, 3), int(cached.read_text()) % 256, np.uint8)
write_clip(Path(told["--output_dir"], prompt + ".mp4"), frames, 16)
"""
"""A fake of FIFO-Diffusion's script, which caches its start by prompt and names its output after the prompt."""


def run_program_preset(name: str, clone: Path, prompt: str = "a red ball", seed: int = 0, **settings: Any) -> Any:
    """Generate a 240-frame video with a program preset whose repository is in `clone`."""
    preset = resolve_settings(Command, strip_description(SECTIONS[name]), {}, name)
    settings |= {"cwd": str(clone), "python": sys.executable, "height": 32, "width": 48}
    adapter = construct(Command, preset | settings, name)
    start = sample_first_chunk(VideoSettings(240, 32, 48, 16.0))
    return np.concatenate(list(adapter.generate(Request(prompt, seed, 240, 32, 48, 16.0), start)))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["self_forcing", "deep_forcing", "infinity_rope"])
def test_self_forcing_presets_generate_past_the_cache_length(name: str, tmp_path: Path) -> None:
    (tmp_path / "inference.py").write_text(SELF_FORCING.format(root=str(Path(__file__).parents[2])))
    for config in ("self_forcing_dmd.yaml", "self_forcing_dmd/self_forcing_dmd_sink10.yaml"):
        (tmp_path / "configs" / config).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "configs" / config).write_text(SECTIONS["self_forcing"]["files"]["long.yaml"])
    prompt = "a red ball; it rolls | away" if name == "infinity_rope" else "a red ball"
    assert run_program_preset(name, tmp_path, prompt).shape == (240, 32, 48, 3)
    assert (tmp_path / "told").read_text().strip() == prompt.replace(";", ",").replace("|", ",")


REWARD_FORCING = """
import sys
from pathlib import Path
import numpy as np
sys.path.insert(0, {root!r})
from generators.video_files import write_clip
told = dict(zip(sys.argv[1:], sys.argv[2:]))
name = Path(told["--data_path"]).read_text().strip()
Path("told").write_text(Path(told.get("--extended_prompt_path", told["--data_path"])).read_text())
folder = Path(told["--output_folder"], Path(told["--checkpoint_path"]).parent.name)
folder.mkdir()
assert "/" not in name, "no such folder"
write_clip(folder / (name + ".mp4"), np.zeros((4 * int(told["--num_output_frames"]) - 3, 32, 48, 3), np.uint8), 16)
"""
"""A fake of Reward Forcing's script, which names its output after the prompt and puts it into a subfolder."""

CAUSVID = """
import sys
from pathlib import Path
import numpy as np
import package_of_the_clone, torch
sys.path.insert(0, {root!r})
from generators.video_files import write_clip
told = dict(zip(sys.argv[1:], sys.argv[2:]))
frames = np.full((72 * int(told["--num_rollout"]), 32, 48, 3), torch.seed % 256, np.uint8)
write_clip(Path(told["--output_folder"], "long_video_output_000.mp4"), frames, 16)
"""
"""A fake of CausVid's script, which lies in a subfolder of its clone and accepts no seed."""


@pytest.mark.slow
def test_reward_forcing_accepts_a_prompt_that_is_no_file_name(tmp_path: Path) -> None:
    (tmp_path / "inference.py").write_text(REWARD_FORCING.format(root=str(Path(__file__).parents[2])))
    prompt = 'a 1/2 full "café" in 東京'
    assert run_program_preset("reward_forcing", tmp_path, prompt).shape == (240, 32, 48, 3)
    assert (tmp_path / "told").read_text("utf-8") == f"{prompt}\n"


@pytest.mark.slow
def test_causvid_gets_a_seed_and_finds_its_package(tmp_path: Path) -> None:
    script = tmp_path / "minimal_inference/longvideo_autoregressive_inference.py"
    script.parent.mkdir()
    script.write_text(CAUSVID.format(root=str(Path(__file__).parents[2])))
    (tmp_path / "package_of_the_clone.py").touch()
    (tmp_path / "fakes").mkdir()
    (tmp_path / "fakes/torch.py").write_text("def manual_seed(value):\n    global seed\n    seed = value\n")
    env = {"PYTHONPATH": str(tmp_path / "fakes")}
    first, second = (run_program_preset("causvid", tmp_path, seed=seed, env=env) for seed in (0, 1))
    assert first.shape == (240, 32, 48, 3)
    assert first[0, 0, 0, 0] != second[0, 0, 0, 0]


def test_longlive_configuration_has_every_key_that_its_script_reads() -> None:
    values = {"prompt_file": "/a: b/prompt.txt", "out_dir": "/out", "latents": "63", "seed": "7"}
    config = yaml.safe_load(fill_placeholders(SECTIONS["longlive"]["files"]["inference.yaml"], values))
    assert (config["data_path"], config["num_output_frames"], config["seed"]) == ("/a: b/prompt.txt", 63, 7)
    assert config.keys() >= {
        "generator_ckpt", "lora_ckpt", "adapter", "use_ema", "model_kwargs", "denoising_step_list", "context_noise",
        "warp_denoising_step", "num_frame_per_block", "num_samples", "inference_iter", "save_with_index",
    }  # fmt: skip


@pytest.mark.parametrize("name", RAN)
def test_every_requirement_of_a_preset_applies_to_its_command(name: str, tmp_path: Path) -> None:
    command = Command(**strip_description(SECTIONS[name]) | {"cwd": str(tmp_path)})
    problems = list(command.find_problems())
    assert len(command.requires) >= 2
    for requirement in command.requires:
        assert any(requirement["download"] in problem.message for problem in problems)
    assert any(problem.is_fatal and "hf download" in problem.message for problem in problems)


@pytest.mark.slow
def test_nova_is_asked_for_a_supported_number_of_latents(tmp_path: Path) -> None:
    (tmp_path / "diffnext").mkdir()
    (tmp_path / "diffnext/pipelines.py").write_text(NOVA)
    frames = run_program_preset("nova", tmp_path)
    assert frames.shape == (240, 32, 48, 3)
    assert frames[0, 0, 0, 0] == len("a red ball")


@pytest.mark.slow
def test_seeds_of_fifo_do_not_share_their_start(tmp_path: Path) -> None:
    (tmp_path / "videocrafter_main.py").write_text(FIFO.format(root=str(Path(__file__).parents[2])))
    for name in ("module_of_the_clone.py", *(word for word in SECTIONS["fifo_diffusion"]["argv"] if "/" in word)):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    first, second = (run_program_preset("fifo_diffusion", tmp_path, "a red/blue ball", seed) for seed in (0, 1))
    assert first[0, 0, 0, 0] != second[0, 0, 0, 0]
    assert not (tmp_path / "results").exists()


@pytest.mark.parametrize("name", PROGRAMS)
def test_program_presets_allow_long_videos_and_parallel_workers(name: str) -> None:
    section = SECTIONS[name]
    assert section["timeout_per_frame"] > 0
    assert section.get("env", {}).get("MASTER_PORT", "{port}") == "{port}"
    assert "torchrun" not in section["argv"] or "--standalone" in section["argv"]


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_can_be_constructed(name: str) -> None:
    plugin = find_plugins().with_sections(PROFILE.methods).methods[name]
    construct(plugin.cls, resolve_settings(plugin.cls, strip_description(SECTIONS[name]), {}, name), name)
