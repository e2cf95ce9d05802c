"""The training command on a folder of captioned videos."""

import json
import os
import shlex
import shutil
from pathlib import Path

import numpy as np
import pytest
import torch
from accelerate.state import AcceleratorState

from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.planning.grid import plan
from generators.mini import train as toy_training
from generators.streaming_t2v import train
from generators.streaming_t2v.training_samples import EncodedClips
from generators.video_files import write_clip
from generators.weights import resolve_weights
from tests.support.training import CLOCK_LEVELS_PER_SECOND, write_clock_video

TOY = "--base mini:text_to_video --images mini:svd --init mini:streaming_t2v --trained miniature --accumulate 1"


@pytest.fixture(autouse=True)
def _work_beside_a_folder_of_videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(train, "HELD_OUT_WINDOWS", 2)
    Path("videos").mkdir()
    for name, length in {"a": 20, "b": 20, "short": 16, "bare": 20}.items():
        write_clip(Path(f"videos/{name}.mp4"), np.full((length, 60, 100, 3), ord(name[0]), np.uint8), 8)
    Path("videos/damaged.mp4").write_text("not a video")
    for name in ("a", "b", "short", "damaged"):
        Path(f"videos/{name}.txt").write_text("a gray wall")
    precision = torch.get_float32_matmul_precision()
    yield
    torch.set_float32_matmul_precision(precision)
    torch.set_default_device(None)
    AcceleratorState._reset_state(reset_partial_state=True)


def run(options):
    train.main(f"{TOY} --data videos --size 32 --out out --steps 2 {options}".split())


def plan_suggested_run(output):
    words = shlex.split(output.splitlines()[-1])
    options = list(zip(words[4::2], words[5::2], strict=True))
    profile = load_profile(dict(options)["--profile"], [value for name, value in options if name == "--set"])
    return plan(find_plugins(), profile, methods=dict(options)["--methods"], prompts="1")


@pytest.mark.slow
def test_folder_is_trained_on_resumed_and_offered_for_table_1(capsys):
    run("--held-out 1 --steps 1")
    warnings = capsys.readouterr().err
    for name, reason in {"short": "it has 16 frames", "bare": "it has no caption", "damaged": "'damaged"}.items():
        assert f"{name}.mp4': {reason}" in warnings
    run("--held-out 1")
    output = capsys.readouterr().out
    log = [json.loads(line) for line in Path("out/log.jsonl").read_text().splitlines()]
    assert [entry["step"] for entry in log] == [0, 1, 2]
    assert "step 1:" not in output
    assert f"held-out loss {log[2]['held_out_loss']:.4f} (at step 0: {log[0]['held_out_loss']:.4f})" in output
    grid = plan_suggested_run(output)
    assert grid.methods["trained"] == {**grid.methods["streaming_t2v"], "weights": str(Path("out").absolute())}
    with pytest.raises(SystemExit):
        run("--trained memories")
    assert "different settings (trained)" in capsys.readouterr().err
    run("--held-out 1 --steps 3 --size 16")
    assert "not comparable with step 0" in capsys.readouterr().out


def write_clocks(rates):
    Path("clocks").mkdir()
    for rate in rates:
        write_clock_video(Path(f"clocks/{rate}.mp4"), np.arange(3 * rate) / rate)
        Path(f"clocks/{rate}.txt").write_text("a gray wall")


@pytest.mark.slow
def test_windows_of_24_30_and_60_fps_cover_the_same_time(monkeypatch, capsys):
    write_clocks([24, 30, 60])
    seconds = {}
    draw_window = EncodedClips._draw_window

    def record_window(self, index, rng):
        window = draw_window(self, index, rng)
        levels = (window[0].mean((1, 2, 3)) + 1) * 127.5
        seconds[self.clips[index][0].path.stem] = float(levels[-1] - levels[0]) / CLOCK_LEVELS_PER_SECOND
        return window

    monkeypatch.setattr(EncodedClips, "_draw_window", record_window)
    run("--data clocks --fps 10 --size 16 --batch 3")
    assert seconds == pytest.approx({"24": 1.5, "30": 1.5, "60": 1.5}, abs=0.021)
    assert "warning" not in capsys.readouterr().err
    assert json.loads(Path("out/run.json").read_text())["sizes"]["fps"] == 10


@pytest.mark.parametrize(
    ("rates", "options", "warning"),
    [
        ([8, 24, 60], "", "2 of 3 videos is far from the model's 10 fps ('24.mp4' has 24, '60.mp4' has 60)"),
        ([6, 24], "--fps 10", "1 of 2 videos is below --fps 10 ('6.mp4' has 6)"),
        ([8, 12], "", None),
        ([8, 24], "--init tuned", "1 of 2 videos is far from the model's 20 fps"),
    ],
)
def test_unsuitable_frame_rates_get_one_warning(rates, options, warning, monkeypatch, capsys):
    monkeypatch.setattr(train, "run_training", lambda *arguments: None)
    shutil.copytree(resolve_weights("mini:streaming_t2v"), "tuned")
    Path("tuned/run.json").write_text('{"sizes": {"fps": 20}}')
    write_clocks(rates)
    run(f"--data clocks {options}")
    warnings = [line for line in capsys.readouterr().err.splitlines() if line.startswith("warning")]
    assert [warning in line for line in warnings] == ([True] if warning else [])


@pytest.mark.parametrize(("first", "second"), [("--fps 8", "--fps 9"), ("--fps 8", ""), ("", "--fps 8")])
def test_resuming_keeps_the_frame_rate(first, second, monkeypatch, capsys):
    monkeypatch.setattr(train, "run_training", lambda *arguments: Path("out/checkpoint").mkdir(exist_ok=True))
    run(first)
    if not first:  # as release 0.11.0 stored it
        stored = json.loads(Path("out/run.json").read_text())
        del stored["sizes"]["fps"]
        Path("out/run.json").write_text(json.dumps(stored))
    with pytest.raises(SystemExit):
        run(second)
    assert "different settings (fps)" in capsys.readouterr().err
    run(first)


@pytest.mark.slow
def test_diverged_training_fails_and_keeps_its_last_checkpoint(capsys):
    run("--learning-rate 1e9 --steps 1")
    saved = {file: file.read_bytes() for file in Path("out").rglob("*.safetensors")}
    with pytest.raises(SystemExit) as stopped:
        run("--learning-rate 1e9")
    assert stopped.value.code == 2
    assert "diverged by step 2" in capsys.readouterr().err
    assert saved
    assert all(file.read_bytes() == content for file, content in saved.items())


@pytest.mark.slow
def test_new_network_learns_apm_from_a_folder_and_a_base_with_only_fp16_files(capsys, monkeypatch):
    monkeypatch.setattr("generators.streaming_t2v.apm_warm_up.RECORDED_PASSES", 1)
    shutil.copytree(resolve_weights("mini:text_to_video"), "base")
    for file in Path("base").rglob("*.safetensors"):
        file.rename(file.with_suffix(".fp16.safetensors"))
    config = resolve_weights("mini:streaming_t2v") / "network" / "config.json"
    options = "--base base --images mini:svd --data videos --size 32 --out out --steps 1 --accumulate 1 --apm-steps 1"
    train.main([*options.split(), "--config", str(config)])
    output = capsys.readouterr().out
    assert "APM: error" in output
    grid = plan_suggested_run(output)
    assert list(grid.methods) == ["naive", "trained"]
    assert grid.methods["naive"]["weights"] == grid.methods["trained"]["base_weights"] == "base"
    assert {grid.first_chunk["variant"], *(settings["variant"] for settings in grid.methods.values())} == {"fp16"}


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--base mini:svd", "has UNetSpatioTemporalConditionModel, but"),
        ("--base mini:raft", "has no U-Net"),
        ("--base nowhere", "no weights at"),
        ("--init= --images=", "other sizes than the network"),
        ("--init= --config nowhere.json", "nowhere.json"),
        ("--images=", "APM needs an image encoder"),
        ("--data ../nowhere", "does not exist"),
        ("--data C:/nowhere", "does not exist"),
        ("--data no.module:clips", "cannot load --data"),
        ("--data videos/a.mp4", "not a folder, a CSV file"),
        ("--size 100", "multiple of 8"),
        ("--batch 0", "--batch must be at least 1"),
        ("--learning-rate nan", "--learning-rate must be"),
        ("--fps 0", "--fps must be a positive number"),
        ("--fps nan", "--fps must be a positive number"),
        ("--fps 3", "of at least 5.7 s"),
        ("--fps 3 --data json:loads", "--fps needs a folder"),
        ("--held-out 2", "leaves none"),
        ("--device gpu", "--device gpu is not available"),
        ("--out videos/a.txt", "not a writable folder"),
    ],
)
def test_bad_argument_is_rejected_before_loading(options, message, capsys, monkeypatch):
    monkeypatch.setattr(train, "run_training", None)
    with pytest.raises(SystemExit) as stopped:
        run(options)
    assert stopped.value.code == 2
    assert message in capsys.readouterr().err
    assert not Path("out").exists()


@pytest.mark.parametrize(("chosen", "expected"), [({}, "NO"), ({"USE_HUB_KERNELS": "YES"}, "YES")])
@pytest.mark.parametrize("command", ["streaming_t2v", "toys"])
def test_training_downloads_no_kernels_unless_the_user_asks(command, chosen, expected, monkeypatch):
    def load_model(*arguments):
        raise SystemExit(os.environ.get("USE_HUB_KERNELS"))

    others = {name: value for name, value in os.environ.items() if name != "USE_HUB_KERNELS"}
    monkeypatch.setattr(os, "environ", others | chosen)
    monkeypatch.setattr(train.loading, "load_base", load_model)
    toy_options = toy_training.build_parser("train", "").parse_args(["--threads", str(torch.get_num_threads())])
    commands = {
        "streaming_t2v": lambda: run(""),
        "toys": lambda: toy_training.train_with_options(load_model, toy_options),
    }
    with pytest.raises(SystemExit, match=expected):
        commands[command]()
