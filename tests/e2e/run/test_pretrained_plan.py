"""`run --dry-run` and `doctor` lead from a pretrained profile to a run, with commands that keep the user's options."""

import re
from pathlib import Path

import numpy as np
import pytest
from safetensors.numpy import save

from bench.config.prompt import prompts_fingerprint
from bench.planning.hardware import Machine
from generators.weights import required_weights
from tests.support.fake_gpus import report_gpus


@pytest.fixture
def bench(workdir, monkeypatch, run_command):
    monkeypatch.setattr(Machine, "detect", lambda *arguments: Machine((24.0,), 100.0))
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_CACHE", str(workdir / "hub"))
    monkeypatch.setenv("TORCH_HOME", str(workdir / "torch"))
    return lambda line: run_command(line).out.replace("\n  ", " ")


def list_sizes(names):
    return {entry.repository: entry.size_gb for name in names for entry in required_weights(name)}


@pytest.mark.slow
def test_one_fetch_command_covers_table_1(bench):
    plan = bench("run --profile table1 --dry-run --weights-dir 'my weights'")
    (names,) = re.findall(r"bench fetch (.*) --weights-dir 'my weights'`", plan)
    methods = re.findall(r"^(\w+) +50 +50 ", plan, re.MULTILINE)
    sizes = list_sizes([*methods, "first_chunk", "mawe", "clip"])
    assert list_sizes(names.split()) == sizes
    assert f"download: {sum(sizes.values()):.1f} GB" in plan
    assert "These are ours, not those of the paper's appendix A.5" in plan
    assert "skipping streaming_opensora: nobody has released" in plan
    assert "(only 100 GB are free; --out selects another disk)" in plan
    assert "about 20 GB with automatic offloading" in plan
    assert "about 29 GB of RAM per worker" in plan
    assert re.search(r"time: about 1[7-9]\d\.\d hours .* on an A100 .* with loading, first chunks and scoring", plan)
    hours = {name: float(value) for name, value in re.findall(r"^(\w+) .* ([\d.]+)$", plan, re.MULTILINE)}
    assert hours["naive"] > hours["streaming_t2v"] / 2  # It has 62% of the operations.
    assert re.search(r"first pass: every model has one video after an estimated [23]\.\d hours", plan)
    assert not Path("results").exists()


def test_the_plan_says_how_freenoise_continues_the_first_chunk(run_command, workdir):
    command = "run --profile table1 --methods freenoise,freenoise_animatediff --prompts 1 --dry-run"
    (advice,) = [line for line in run_command(command).out.splitlines() if line.startswith("first frames:")]
    assert "FreeNoise generates its own" in advice
    assert "first frames:" not in run_command(f"{command} {advice.partition('pass ')[2]}").out


def test_the_plan_follows_the_selection(bench):
    plan = bench("run --profile table1 --dry-run --methods svd --prompts 24 --frames 120 --shard 1/2 --metrics scuts")
    assert "`python -m bench fetch first_chunk svd`" in plan
    assert "12 videos to generate" in plan
    assert "about 1.5 hours" in plan


def test_the_other_workers_wait_for_the_first_video_of_a_model(bench):
    plan = bench("run --profile table1 --dry-run --methods svd --prompts 9 --metrics scuts --device cuda --workers 9")
    assert re.search(r"^total: about 2\.1 GPU hours, or 26 minutes on 9 workers", plan, re.MULTILINE)


def test_a_short_video_takes_at_least_one_chunk_and_has_no_first_pass(bench):
    plan = bench("run --profile table1 --dry-run --methods opensora_plan --prompts 1 --frames 24 --metrics scuts")
    assert "time: about 20 minutes" in plan  # One of three chunks, the first chunk, and loading both models.
    assert "first pass" not in plan


@pytest.mark.parametrize(
    ("selection", "ram_gb", "needed_gb", "workers"),
    [
        ("--profile modern --methods wan22_i2v_a14b", 32, 75, "1 process"),
        ("--profile modern --methods wan22_i2v_a14b", 200, 75, "2 processes"),
        ("--profile table1 --methods opensora", 32, 29, "1 process"),
        ("--profile table1 --methods opensora", 512, 29, "8 processes"),
    ],
)
def test_the_workers_of_eight_gpus_fit_the_ram(bench, monkeypatch, selection, ram_gb, needed_gb, workers):
    report_gpus(monkeypatch, [80] * 8)
    monkeypatch.setattr("bench.execution.executors.local_workers.available_memory", lambda: ram_gb * 10**9)
    plan = bench(f"run {selection} --dry-run --executor processes")
    assert f"by {workers} on this machine" in plan
    for output in (plan, bench(f"doctor {selection.replace('--methods ', '')}")):
        assert f"about {needed_gb} GB of RAM per worker" in output
        assert ("may kill the worker" in output) == (ram_gb < needed_gb)


@pytest.mark.parametrize(("ram_gb", "fits"), [(512, True), (128, False)])
def test_the_plan_adds_up_the_ram_of_all_workers(bench, monkeypatch, ram_gb, fits):
    report_gpus(monkeypatch, [80] * 8)
    monkeypatch.setattr("bench.execution.executors.local_workers.available_memory", lambda: ram_gb * 10**9)
    plan = bench("run --profile table1 --methods opensora --prompts 8 --dry-run --workers 8")
    each, together = map(int, re.search(r"(\d+) GB of RAM per worker, or (\d+) GB for 8 workers", plan).groups())
    assert together == pytest.approx(8 * each, abs=4)
    assert ("smaller --workers" not in plan) == fits


@pytest.mark.parametrize(
    "setting",
    [
        "svd.vae_tiling=true",
        "svd.vae_slicing=true",
        "svd.compile=true",
        "svd.negative_prompt=blurry",
        "svd.arguments.guidance_scale=3",
        "svd.guider.guidance_scale=3",
        "svd.parts.transformer=tuned",
        "svd.scheduler=Euler",
        "minimax_h3.offload=sequential",
    ],
)
def test_a_dry_run_refuses_an_option_that_the_model_lacks(bench, run_command, setting):
    model, option = re.split("[.=]", setting)[:2]
    output = run_command(
        f"run --profile modern --methods {model} --prompts 1 --dry-run --set methods.{setting}", code=2
    )
    assert f"error: methods.{model}.{option}" in output.err


def write_weights():
    """Create the files of the first chunk and of SVD, without tensors."""
    for entry in (*required_weights("first_chunk"), *required_weights("svd")):
        for pattern in entry.files:
            file = Path("weights", entry.repository, pattern.replace("*", "x"))
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(save({}) if file.suffix == ".safetensors" else b"{}")


@pytest.mark.parametrize(("model", "problem"), [("svd", "is empty"), ("first_chunk", "is truncated")])
def test_a_damaged_checkpoint_is_not_ready(bench, model, problem):
    write_weights()
    repository = required_weights(model)[0].repository
    file = Path("weights", repository, "unet/diffusion_pytorch_model.fp16.safetensors")
    file.write_bytes(b"" if problem == "is empty" else save({"weight": np.ones(9)})[:-1])
    options = "--profile table1 --weights-dir weights --set run.device=cpu"
    for command in (f"doctor svd {options}", f"run --dry-run --methods svd --metrics scuts {options}"):
        output = bench(command)
        assert f"{model}.weights: {file} {problem}" in output
        assert f"run `python -m bench fetch {model} --weights-dir weights`" in output
        assert "can run here" not in output
    assert re.search(f"^{repository} .* damaged ", bench("doctor --all --weights-dir weights"), re.MULTILINE)


def test_the_plan_remains_after_the_download(bench):
    write_weights()
    plan = bench("run --profile table1 --dry-run --methods svd --metrics scuts --weights-dir weights")
    assert "fetch" not in plan
    assert "about 11.3 hours" in plan


def test_the_prompts_of_the_protocol_are_recognized(bench):
    Path("list.txt").write_text("a fox\na hen\n")
    fingerprint = prompts_fingerprint(["a fox", "a hen"])
    Path("own.toml").write_text(f'extends = "table1"\n[table.asked.prompts]\n{fingerprint} = "those of the fable"')
    assert "which are those of the fable" in bench("run --profile own.toml --dry-run --methods svd --prompts list.txt")
    assert "These are not those" in bench("run --profile table1 --dry-run --methods svd --prompts list.txt")


@pytest.mark.slow
def test_doctor_suggests_a_command_with_the_same_options(bench):
    command = "doctor --profile table1 --set video.num_frames=120 --weights-dir 'my weights'"
    assert f"`{command} svd`" in bench(command)
    assert bench(f"{command} svd").startswith("svd: cannot run here")
    assert "toy version" in bench("doctor svd")


@pytest.mark.slow
def test_doctor_checks_the_methods_that_a_profile_defines(bench):
    assert re.search(r"^wan22_ti2v_5b +lacks [\d.]+ GB of weights", bench("doctor --profile modern"), re.MULTILINE)


@pytest.mark.usefixtures("bench")
def test_a_plan_does_not_warn_of_the_toys_that_it_skips(run_command):
    output = run_command("run --profile paper --methods streaming_t2v,ablations --prompts 1 --dry-run")
    assert "skipping streaming_t2v_no_apm" in output.out
    assert "1 video to generate" in output.out
    assert not re.search("toy|too few", output.err, re.IGNORECASE)


@pytest.mark.usefixtures("bench")
@pytest.mark.parametrize(
    ("free_gb", "device", "lacks_gpu"), [([], "cuda", True), ([24], "cuda", False), ([], "cpu", False)]
)
def test_a_run_without_weights_states_their_size_and_a_missing_gpu_first(
    run_command, monkeypatch, free_gb, device, lacks_gpu
):
    report_gpus(monkeypatch, free_gb)
    size_gb = sum(list_sizes(["first_chunk", "svd", "seine"]).values())
    for _ in range(2):  # The second command finds the skipped videos stored.
        line = f"run --profile paper --methods svd,seine --prompts 2 --metrics scuts --set run.device={device}"
        messages = run_command(line, code=1).err
        before_advice, _, advice = messages.partition("bench fetch ")
        assert messages.count("a download of") == before_advice.count(f"a download of {size_gb:.1f} GB") == 1
        assert ("no usable GPU" in before_advice) == lacks_gpu
        assert advice.startswith("first_chunk svd seine`")
