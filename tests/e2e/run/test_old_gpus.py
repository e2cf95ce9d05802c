"""Below compute capability 8.0, attention in bfloat16 is not fused. The plan, `doctor` and errors account for that."""

import re
from pathlib import Path
from types import SimpleNamespace

import pytest

from bench.execution.methods import AttemptFailed
from bench.execution.retries import RetryingMethod
from bench.store.records import Failure
from tests.conftest import REPOSITORY
from tests.support.fake_gpus import report_gpus

pytestmark = pytest.mark.usefixtures("without_downloaded_weights")

GPUS = {"V100": ((7, 0), 34.0), "T4": ((7, 5), 16.0), "A100": ((8, 0), 85.0)}
PLAN = "run --profile table1 --prompts 1 --dry-run --methods"
WARNING = "cannot fuse attention"


@pytest.fixture
def bench(workdir, monkeypatch, run_command):

    def run_on_gpu(gpu, line, count=1):
        capability, size = GPUS[gpu]
        report_gpus(monkeypatch, [size] * count, capability, total_gb=size)
        monkeypatch.setattr("torch.cuda.get_arch_list", lambda: ["sm_70", "sm_80"])
        return run_command(line).text.replace("\n  ", " ")

    return run_on_gpu


def read_step(folder):
    guide = (REPOSITORY / "docs/guides/pretrained-models.md").read_text("utf-8").replace("\\\n", "")
    return re.search(rf"bench (run .*--out results/{folder}\b.*)", guide)[1] + " --dry-run"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("gpu", "sizes"), [("V100", (127, 25, 159)), ("T4", (127, 25, 159)), ("A100", (17, 14, 18))], ids=list(GPUS)
)
def test_the_three_steps_of_the_guide_hold(bench, gpu, sizes):
    Path("paper-prompts.txt").write_text("a fox\na boat\n")
    assert "float16" not in bench(gpu, read_step("step1"))
    for folder in ("step2", "table1"):
        plan = bench(gpu, read_step(folder))
        fetched = re.search(r"bench fetch (.*)`", plan)[1].split()
        for name, size in zip(("i2vgen_xl", "opensora", "opensora_plan"), sizes, strict=True):
            assert re.search(rf"(?m)^{name} +\d +\d +0 +{size} ", plan)
            assert (name in fetched) == (size < GPUS[gpu][1])
            assert (f"`--set methods.{name}.dtype=float16`, which is untested" in plan) == (gpu != "A100")


def test_the_advised_setting_restores_the_model(bench):
    option = re.search(r"try `(.*?)`", bench("V100", f"{PLAN} i2vgen_xl"))[1]
    plan = bench("V100", f"{PLAN} i2vgen_xl {option}")
    assert WARNING not in plan
    assert "fetch first_chunk i2vgen_xl" in plan


@pytest.mark.parametrize("command", [PLAN, "doctor --profile table1"])
@pytest.mark.parametrize("model", ["opensora_plan", "framepack"])
def test_models_and_presets_get_one_warning(bench, command, model):
    assert bench("T4", f"{command} {model}").count(WARNING) == 1
    assert WARNING not in bench("A100", f"{command} {model}")


@pytest.mark.parametrize(
    "options",
    ["--set run.device=cpu", "--executor ray", "--profile mini --set run.device=cuda --set run.dtype=bfloat16"],
)
def test_the_cpu_a_cluster_and_toy_models_get_no_warning(bench, options):
    assert WARNING not in bench("T4", f"{PLAN} i2vgen_xl {options}")


@pytest.mark.slow
def test_a_newer_second_gpu_keeps_the_model_in_the_plan(bench, monkeypatch):
    monkeypatch.setattr("torch.cuda.get_device_capability", lambda index: (7 + index, 0))
    plan = bench("V100", f"{PLAN} i2vgen_xl", count=2)
    assert WARNING in plan
    assert "fetch first_chunk i2vgen_xl" in plan
    assert WARNING not in bench("V100", f"{PLAN} i2vgen_xl --set run.device=cuda:1", count=2)


@pytest.mark.parametrize("gpu", ["T4", "A100"])
def test_running_out_of_memory_names_the_setting_and_keeps_the_precision(monkeypatch, gpu):
    def attempt(runner):
        assert runner.dtype == "bfloat16"
        raise AttemptFailed(Failure("generating", "out of memory", "CUDA out of memory"))

    report_gpus(monkeypatch, [16], GPUS[gpu][0])
    settings = {"device": "cuda", "dtype": "bfloat16", "offload": "none"}
    method = RetryingMethod("i2vgen_xl", settings, lambda own: SimpleNamespace(**own, warnings=[], unload=lambda: None))
    with pytest.raises(AttemptFailed) as failed:
        method.run(attempt)
    assert ("--set methods.i2vgen_xl.dtype=float16" in failed.value.failure.reason) == (gpu == "T4")
