"""The plan, `doctor` and out-of-memory errors agree with traces of the pipelines at full size."""

import re
from pathlib import Path
from types import SimpleNamespace
from typing import NamedTuple

import pytest

from baselines.adapters.diffusers_pipeline.method import DiffusersVideo
from baselines.adapters.diffusers_pipeline.modular import is_modular, list_supported_offloads
from baselines.adapters.diffusers_pipeline.signature import find_pipeline_class
from bench.config.plugin import strip_description
from bench.config.profile import load_profile
from bench.config.settings import resolve_settings
from bench.execution.methods import AttemptFailed
from bench.execution.retries import RetryingMethod
from bench.planning.hardware import find_pipeline_memory
from bench.store.records import Failure
from generators.weights.gpu_memory import MARGIN_GB
from tests.support.fake_gpus import report_gpus

pytestmark = pytest.mark.usefixtures("without_downloaded_weights")


class Trace(NamedTuple):
    """The peak GB of a preset's tensors on the meta device, with its own `offload` option and each stronger one."""

    whole_frames: list[float]
    tiles: list[float]
    fits_24_gb: str


TRACES = {
    "wan21_i2v_14b": Trace([38.9, 8.2], [38.9, 5.6], "retry"),
    "wan22_i2v_a14b": Trace([34.7, 8.2], [34.7, 5.6], "retry"),
    "wan22_ti2v_5b": Trace([23.5, 20.7], [19.0, 6.2], "doubtful"),
    "wan21_vace_1_3b": Trace([24.3, 17.9, 8.2], [21.1, 13.2, 4.9], "retry"),
    "wan21_vace_14b": Trace([52.1, 16.9], [52.1, 16.9], "retry"),
    "skyreels_v2_df_1_3b": Trace([25.5, 19.3, 10.8], [20.4, 12.9, 5.7], "retry"),
    "skyreels_v2_df_14b": Trace([47.0, 17.9], [47.0, 17.9], "retry"),
    "ltx_098_13b_distilled": Trace([28.6, 10.4], [28.6, 3.5], "retry"),
    "ltx2_19b": Trace([4.0], [2.7], "yes"),
    "framepack": Trace([26.2, 16.3], [26.2, 2.8], "retry"),
    "framepack_f1": Trace([26.2, 16.3], [26.2, 2.8], "retry"),
    "helios_base": Trace([29.1, 4.9], [29.1, 1.4], "retry"),
    "helios_distilled": Trace([29.1, 4.9], [29.1, 1.4], "retry"),
    "anyflow_far_1_3b": Trace([22.9, 17.6, 8.2], [16.5, 12.8, 1.8], "retry"),
    "anyflow_far_14b": Trace([29.1, 8.2], [29.1, 1.8], "retry"),
    "cogvideox_5b_i2v": Trace([16.2, 15.8], [14.8, 4.0], "yes"),
    "cogvideox15_5b_i2v": Trace([48.2, 47.8], [19.2, 7.6], "yes"),
    "hunyuan_i2v": Trace([41.2, 37.1], [41.2, 15.1], "retry"),
    "hunyuan15_i2v": Trace([91.0, 88.5], [32.0, 14.6], "retry"),
    "kandinsky5_i2v_lite": Trace([16.6, 15.8], [16.6, 3.0], "yes"),
    "kandinsky5_i2v_pro": Trace([46.0, 15.8], [46.0, 6.8], "retry"),
    "sana_video_2b": Trace([18.3, 13.1, 8.8], [18.3, 13.1, 8.8], "yes"),
    "cosmos2_2b": Trace([17.1, 9.6], [11.2, 6.9], "yes"),
    "cosmos2_14b": Trace([46.4, 18.1], [46.4, 18.1], "retry"),
    "cosmos25_2b": Trace([24.1, 9.6], [17.9, 6.9], "retry"),
    "cosmos3_nano": Trace([33.4, 11.0], [33.4, 4.9], "retry"),
    "minimax_h3": Trace([67.4], [67.4], "no"),
    "echo": Trace([40.2], [40.2], "no"),
}
OUTCOMES = {"retry": "automatically", "doubtful": "may run out of memory", "no": "does not fit"}
VERDICTS = {"doubtful": "may run out of memory here", "no": "cannot run here"}
GPU_16, GPU_24, GPU_80 = 17.1, 25.3, 85.0
"""What cards of 16, 24 and 80 GiB offer, in GB."""

MODERN = load_profile("modern")
PLAN = "run --profile modern --prompts 1 --dry-run --methods"
DOCTOR = "doctor --profile modern"


@pytest.fixture
def bench(workdir, monkeypatch, run_command):

    def run_on_gpu(gpu_gb, line):
        report_gpus(monkeypatch, [gpu_gb], total_gb=gpu_gb)
        return run_command(line).text

    return run_on_gpu


@pytest.fixture
def fetched(monkeypatch):
    """Leave the GPU as the only obstacle."""
    monkeypatch.setattr("bench.planning.readiness.missing_weights", lambda *_: iter(()))
    monkeypatch.setattr("bench.planning.hardware.disk_gb", lambda *_: 0.0)


def preset_settings(name, **changes):
    return resolve_settings(DiffusersVideo, strip_description(MODERN.methods[name]), {"device": "cuda"}, name) | changes


def read_outcome(output, name):
    (line,) = re.findall(rf"on a GPU, {name} needs at least .*", output)
    return " and ".join(outcome for outcome, words in OUTCOMES.items() if words in line) or "yes"


def test_every_preset_is_traced():
    assert TRACES.keys() == {name for name, own in MODERN.methods.items() if own.get("class") == "diffusers_video"}


@pytest.mark.parametrize("name", TRACES)
def test_estimates_match_the_traces(name):
    for tiles, traced in ((False, TRACES[name].whole_frames), (True, TRACES[name].tiles)):
        memory = find_pipeline_memory(name, preset_settings(name, vae_tiling=tiles), MODERN.video)
        assert [memory.estimate_gb(option) - MARGIN_GB for option in memory.offloads] == pytest.approx(traced, abs=1)


@pytest.mark.parametrize(
    ("name", "changes", "traced_gb"),
    [
        ("wan22_ti2v_5b", {"part_dtypes": {}}, 10.4),
        ("wan22_ti2v_5b", {"part_dtypes": {"vae": "half"}, "height": 480, "width": 832}, 4.6),
        ("ltx_098_13b_distilled", {"vae_tiling": False, "width": 1280, "num_frames": 241}, 21.8),
        ("ltx_098_13b_distilled", {"width": 1280, "num_frames": 0}, 6.8),
    ],
)
def test_decoding_follows_the_size_and_precision(name, changes, traced_gb):
    memory = find_pipeline_memory(name, preset_settings(name, **changes), MODERN.video)
    assert memory.smallest_gb - MARGIN_GB == pytest.approx(traced_gb, abs=0.2)


@pytest.mark.slow
@pytest.mark.parametrize("gpu_gb", [GPU_24, GPU_80])
def test_the_plan_and_doctor_agree_with_the_traces(bench, gpu_gb, request):
    plan = bench(gpu_gb, f"{PLAN} modern")
    request.getfixturevalue("fetched")
    later_plan = bench(gpu_gb, f"{PLAN} modern")
    doctor = bench(gpu_gb, f"{DOCTOR} {' '.join(TRACES)}")
    expected = {name: trace.fits_24_gb if gpu_gb == GPU_24 else "yes" for name, trace in TRACES.items()}
    for output in (plan, later_plan, doctor):
        assert {name: read_outcome(output, name) for name in TRACES} == expected
        assert re.findall(r"(\w+)\.vae_tiling", output) == (["wan22_ti2v_5b"] if gpu_gb == GPU_24 else [])
        assert "(simulated)" not in output
    for name, outcome in expected.items():
        assert f"{name}: {VERDICTS.get(outcome, 'can run here')}" in doctor
    assert ("minimax_h3" in re.search(r"First run `(.*)`", plan)[1]) == (gpu_gb == GPU_80)


@pytest.mark.parametrize(
    "section",
    [
        'class = "wan22_ti2v_5b"',
        'class = "wan22_ti2v_5b", weights = "tuned"',
        'class = "diffusers_video", pipeline = "CogVideoXImageToVideoPipeline", weights = "hub:me/mine"',
    ],
)
def test_the_advised_tiles_make_a_section_fit(bench, section):
    Path("mine.toml").write_text(f'extends = "modern"\nname = "mine"\nmethods.mine = {{ {section} }}')
    command = f"{PLAN} mine --profile mine.toml"
    plan = bench(GPU_16, command)
    assert read_outcome(plan, "mine") == "no"
    option = re.search(r"try `(.*?)`", plan)[1]
    assert read_outcome(bench(GPU_16, f"{command} {option}"), "mine") in ("yes", "retry")


@pytest.mark.parametrize(("gpu_gb", "outcome"), [(16.8, "doubtful"), (14.0, "no")])
def test_the_margin_alone_rules_out_no_pipeline(bench, gpu_gb, outcome, request):
    plan = bench(gpu_gb, f"{PLAN} hunyuan15_i2v")
    assert read_outcome(plan, "hunyuan15_i2v") == outcome
    assert ("not counted" in plan) == (outcome == "no")
    assert "Lower its `num_frames`, or use" in plan
    request.getfixturevalue("fetched")
    assert VERDICTS[outcome] in bench(gpu_gb, f"{DOCTOR} hunyuan15_i2v")


@pytest.mark.usefixtures("fetched")
@pytest.mark.parametrize(("gpu_gb", "outcome"), [(18.0, "doubtful"), (15.0, "no")])
def test_the_margin_alone_rules_out_no_model_of_the_paper(bench, gpu_gb, outcome):
    assert VERDICTS[outcome] in bench(gpu_gb, f"{DOCTOR} freenoise")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setting", "value", "problem"),
    [
        ("wan22_ti2v_5b.parts.transformer", "wan.gguf", "is a single file"),
        ("wan22_ti2v_5b.parts.text_encoder", "hub:me/wan/umt5.safetensors", "is a single file"),
        ("wan22_ti2v_5b.parts.transformer", "hub:me/wan.gguf", ""),
        ("wan22_ti2v_5b.weights", "wan.gguf", "is a single file"),
        ("wan22_ti2v_5b.part_dtypes.transformer", "fp8", "not a supported precision"),
        ("wan22_ti2v_5b.part_dtypes.transformer", "half", ""),
        ("hunyuan15_i2v.lora", "hub:me/style/lora.safetensors", "cannot load LoRAs"),
        ("echo.lora", "hub:me/style/lora.safetensors", "cannot load LoRAs"),
        ("wan22_ti2v_5b.lora", "hub:me/style/lora.safetensors", ""),
    ],
)
def test_a_setting_that_cannot_load_is_named_before_the_download(bench, setting, value, problem):
    Path("wan.gguf").write_bytes(b"GGUF")
    name, _, _ = setting.partition(".")
    for command in (PLAN, DOCTOR):
        output = bench(GPU_80, f"{command} {name} --set methods.{setting}={value}")
        assert bool(re.search(rf"methods\.{setting}: .*{problem}", output)) == bool(problem)


def test_a_refused_option_is_named_before_the_download(bench):
    assert 'refuses offload = "sequential"' in bench(GPU_80, f"{DOCTOR} echo --set methods.echo.offload=sequential")


def test_the_papers_models_follow_dtype(bench):
    assert "about 20 GB with automatic offloading, or 33 GB at full speed (simulated)" in bench(
        GPU_24, f"{PLAN} freenoise,still"
    )
    assert "the largest GPU has 25 GB" in bench(GPU_24, f"{DOCTOR} freenoise --set run.dtype=float32")


@pytest.mark.parametrize(
    ("name", "attempts", "advises_tiles"),
    [
        ("wan22_ti2v_5b", ["model", "sequential"], True),
        ("wan21_vace_1_3b", ["model", "sequential"], True),
        ("sana_video_2b", ["none", "model", "sequential"], False),
        ("minimax_h3", ["model"], False),
    ],
)
def test_retries_use_only_supported_offloading_and_never_tiles(monkeypatch, name, attempts, advises_tiles):
    tried = []

    def attempt(runner):
        tried.append((runner.offload, runner.vae_tiling))
        raise AttemptFailed(Failure("generating", "out of memory", "CUDA out of memory"))

    report_gpus(monkeypatch, [GPU_24], total_gb=GPU_24)
    method = RetryingMethod(
        name, preset_settings(name), lambda own: SimpleNamespace(**own, warnings=[], unload=lambda: None)
    )
    with pytest.raises(AttemptFailed) as failed:
        method.run(attempt)
    assert tried == [(option, False) for option in attempts]
    assert (f"--set methods.{name}.vae_tiling=true" in failed.value.failure.reason) == advises_tiles


@pytest.mark.filterwarnings("ignore")
def test_the_suffix_identifies_modular_pipelines():
    for class_name in ("EchoModularPipeline", "MiniMaxH3ModularPipeline", "WanModularPipeline", "WanPipeline"):
        assert is_modular(find_pipeline_class(class_name)) == ("sequential" not in list_supported_offloads(class_name))
