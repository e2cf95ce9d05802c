"""Tests of persistent programs (`serve = true`), with a toy program whose behavior is selected by its prompt."""

import json
import re
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import numpy as np
import psutil
import pytest
import torch

from baselines.adapters.program.command import Command
from baselines.adapters.program.served import parse_message
from bench.config.catalog import find_plugins
from bench.config.plugin import strip_description
from bench.config.profile import load_profile
from bench.config.settings import drop_added_defaults, resolve_settings
from bench.execution.cost import CostMeter
from bench.store.store import Store
from generators.api import ChunkTiming, InitialChunk, Request, TextChange, TimedFrames
from tests.conftest import REPOSITORY
from tests.support.commands import call
from tests.support.tiny_grid import BRIGHTNESS, arguments, write_first_chunks, write_inputs

TOY_PROGRAM = """
import json, os, sys, time
print("{ loading", flush=True)
time.sleep(float(sys.argv[1]))
if sys.argv[2:] != ["mute"]:
    print('{"ready": true}', flush=True)
videos = 0
for line in sys.stdin:
    job = json.loads(line)
    words, total, videos = job["prompt"].split(), job["num_frames"], videos + 1
    if "crash" in words:
        sys.exit("no memory at x")
    if "hang" in words:
        print("waiting", flush=True)
        time.sleep(600)
    if "spam" in words:
        while True:
            print('{"frames": ' * 99, flush=True)
    if "refuse" in words:
        print(json.dumps({"error": "no such word"}), flush=True)
        continue
    if "garbage" in words:
        os.write(1, b'\\xff\\x00{}[1]{"frames": nan}\\n{"loss": 1}\\n\\n100 %|###|')
    total -= "short" in words
    size = total if "whole" in words else 8
    for first in range(0, total, size):
        time.sleep(0.02)
        count = min(size, total - first)
        print(json.dumps({"frames": "many" if "odd" in words else count}), flush=True)
    for frame in range(total + ("more" in words)):
        with open(f"{job['out_dir']}/{frame}.ppm", "wb") as picture:
            picture.write(b"P6 %d %d 255 " % (job["width"], job["height"]))
            picture.write(bytes([videos, frame, len(job["changes"])]) * job["width"] * job["height"])
    with open(os.path.join(os.path.dirname(sys.argv[0]), "requests"), "a") as log:
        log.write(line)
    print('{"done": true}', flush=True)
    if "once" in words:
        sys.exit(7)
open(os.path.join(os.path.dirname(sys.argv[0]), "bye"), "w").close()
time.sleep(600 * ("stays" in sys.argv))
"""


def toy_command(folder: Path, *extra_arguments: str, loading_seconds: float = 0.0, **settings: Any) -> Command:
    (folder / "toy.py").write_text(TOY_PROGRAM)
    argv = [sys.executable, "-S", str(folder / "toy.py"), str(loading_seconds), *extra_arguments]
    return Command(argv=argv, serve=True, result="out", **settings)


def generate(method: Command, prompt: str = "a fox", num_frames: int = 20, **changes: Any) -> list[TimedFrames]:
    first = np.full((4, 16, 24, 3), 9, np.uint8)
    request = Request(prompt, 3, num_frames, 16, 24, 8.0, **changes)
    chunks = list(method.generate(request, InitialChunk(first, first)))
    assert all(isinstance(chunk, TimedFrames) for chunk in chunks)
    return chunks  # type: ignore[return-value]


def video_number(chunks: list[TimedFrames]) -> int:
    """Check that the frames are complete and in order, and return the program's count of videos so far."""
    frames = np.concatenate(chunks)
    np.testing.assert_array_equal(frames[:, 0, 0, 1], np.arange(20))
    return int(frames[0, 0, 0, 0])


def wait_for_exit(pid: int, seconds: float = 60) -> bool:
    deadline = time.monotonic() + seconds
    while psutil.pid_exists(pid) and psutil.Process(pid).status() != psutil.STATUS_ZOMBIE:
        if time.monotonic() > deadline:
            return False
        time.sleep(0.02)
    return True


def test_program_is_loaded_once_and_exits_with_the_method(tmp_path: Path) -> None:
    method = toy_command(tmp_path, loading_seconds=0.5)
    first, second, third = generate(method), generate(method, "garbage"), generate(method)
    assert [video_number(chunks) for chunks in (first, second, third)] == [1, 2, 3]
    assert [len(chunk) for chunk in first] == [8, 8, 4]
    assert first[0].times.loading_seconds >= 0.5
    assert second[0].times.loading_seconds is None
    assert not any(chunk.times.cold for chunk in first)
    # The program sleeps 0.02 s per chunk. A busy machine may read two messages at once, so only the sum has that bound.
    assert all(chunk.times.seconds > 0 for chunk in third)
    assert sum(chunk.times.seconds for chunk in third) >= 0.06
    assert not (tmp_path / "bye").exists()
    del method
    assert (tmp_path / "bye").exists()


def test_loading_counts_toward_the_first_video_without_a_ready_message(tmp_path: Path) -> None:
    method = toy_command(tmp_path, "mute", loading_seconds=0.3)
    first, second = generate(method)[0], generate(method)[0]
    assert (first.times.cold, first.times.loading_seconds, second.times.cold) == (True, None, False)
    assert first.times.seconds > 0.3


@pytest.mark.slow
@pytest.mark.parametrize(
    ("prompt", "problem", "next_video"),
    [
        ("crash", "ended with exit code 1 before the video was done; last output: no memory at x", 1),
        ("hang", 'timed out after 1 s without printing {"done": true}; last output: waiting', 1),
        ("spam", 'timed out after 1 s without printing {"done": true}', 1),
        ("odd", "sent \"frames\": 'many'", 1),
        ("refuse", r"reported an error \(no such word\)", 1),
        ("short", "generated 19 frames, but 20 new frames were requested: pass the request's num_frames", 3),
        ("more", "reported 20 frames, but its output has 21", 3),
    ],
)
def test_failure_affects_only_its_own_video(tmp_path: Path, prompt: str, problem: str, next_video: int) -> None:
    method = toy_command(tmp_path, timeout=60.0)
    assert video_number(generate(method)) == 1
    if prompt in ("hang", "spam"):  # A busy machine needs more than this to start the program.
        method.timeout = 1.0
    with pytest.raises(ValueError, match=problem):
        generate(method, prompt)
    method.timeout = 60.0
    assert video_number(generate(method)) == next_video


@pytest.mark.slow
def test_program_that_exits_after_each_video_is_restarted(tmp_path: Path) -> None:
    method = toy_command(tmp_path)
    assert [video_number(generate(method, "once")) for _ in range(3)] == [1, 1, 1]


def test_program_that_reads_no_request_is_reported(tmp_path: Path) -> None:
    method = Command(argv=["sh", "-c", "echo usage: x; exit 2"], serve=True)
    with pytest.raises(ValueError, match="exit code 2 before it read a request; last output: usage: x"):
        generate(method)


def test_loading_times_out(tmp_path: Path) -> None:
    with pytest.raises(ValueError, match=r"timed out after 0\.3 s without printing .*ready"):
        generate(toy_command(tmp_path, loading_seconds=600, timeout=0.3))


def test_program_that_does_not_exit_is_killed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("baselines.adapters.program.process_group.GRACE_SECONDS", 0.2)
    method = toy_command(tmp_path, "stays")
    generate(method)
    (child,) = [child for child in psutil.Process().children() if str(tmp_path / "toy.py") in child.cmdline()]
    del method
    assert wait_for_exit(child.pid)


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT])
def test_no_process_outlives_a_killed_worker(tmp_path: Path, number: int) -> None:
    toy_command(tmp_path)
    code = f"""
from baselines.adapters.program.command import Command
from generators.api import Request
from bench.execution.check import sample_first_chunk
from bench.config.profile import VideoSettings
method = Command(argv=[{sys.executable!r}, "-S", {str(tmp_path / "toy.py")!r}, "0"], serve=True, logs={str(tmp_path)!r})
list(method.generate(Request("hang", 0, 9, 16, 24, 8.0), sample_first_chunk(VideoSettings(9, 16, 24, 8.0))))
"""
    worker = subprocess.Popen([sys.executable, "-c", code], stderr=subprocess.DEVNULL)
    children: list[psutil.Process] = []
    while not any("waiting" in log.read_text() for log in tmp_path.glob("*.log")):
        assert worker.poll() is None
        time.sleep(0.02)
    children = psutil.Process(worker.pid).children()
    worker.send_signal(number)
    worker.wait()
    assert len(children) == 2, "the program and its watchdog"
    assert all(wait_for_exit(child.pid) for child in children)


FAKE_CLONE = {
    "omegaconf.py": """
class OmegaConf:
    load = staticmethod(lambda file: {file: open(file).read()})
    merge = staticmethod(lambda first, second: first | second)
""",
    "pipeline.py": """
from types import SimpleNamespace
import torch

class CausalInferencePipeline(torch.nn.Module):
    def __init__(self, config, device):
        assert any("num_frame_per_block: 3" in text for text in config.values())
        super().__init__()
        self.generator = torch.nn.Linear(1, 1)
        self.vae = SimpleNamespace(model=SimpleNamespace(clear_cache=lambda: print("cleared")))

    def inference(self, noise, text_prompts):
        assert noise.shape[2:] == (16, 60, 104)
        level = self.generator.weight.item() * (noise[0, 0, 0, 0, 0].item() % 1 + len(text_prompts[0])) / 9
        return torch.full((1, 4 * noise.shape[1] - 3, 3, 480, 832), level)
""",
    "configs/default_config.yaml": "",
}
"""A fake of the parts of Self-Forcing's repository that the driver script uses."""


@pytest.mark.slow
def test_driver_script_in_the_guide_keeps_self_forcing_loaded(tmp_path: Path) -> None:
    text = (REPOSITORY / "docs/guides/other-models.md").read_text("utf-8").partition("## Keep Self-Forcing loaded")[2]
    (profile,) = re.findall(r"```toml\n(.*?)```", text, re.DOTALL)
    driver = (REPOSITORY / "docs/examples/serve_forcing.py").read_text("utf-8")
    clone = tmp_path / "clone"
    for name, content in {**FAKE_CLONE, "serve_forcing.py": driver}.items():
        (clone / name).parent.mkdir(parents=True, exist_ok=True)
        (clone / name).write_text(content)
    weights = {"_fsdp_wrapped_module.weight": torch.full((1, 1), 0.5), "bias": torch.zeros(1)}
    (clone / "checkpoints").mkdir()
    torch.save({"generator_ema": weights}, clone / "checkpoints/self_forcing_dmd.pt")
    (tmp_path / "loaded.toml").write_text(
        profile.replace("/home/me", str(clone)).replace('"python"', f'"{sys.executable}"')
    )
    section = load_profile(str(tmp_path / "loaded.toml")).methods["self_forcing"]
    method = Command(**strip_description(section) | {"cwd": str(clone), "logs": str(tmp_path)})
    repeated, other, first = generate(method, "ab"), generate(method, "abcd"), generate(method, "ab")
    assert np.array_equal(repeated[0], first[0])
    assert repeated[0].mean() < other[0].mean()
    assert sum(map(len, first)) == 20
    assert len(list(tmp_path.glob("*.log"))) == 1, "it was started once"


@pytest.mark.slow
def test_prompt_changes_are_sent_to_a_program_that_follows_them(tmp_path: Path) -> None:
    changes = (TextChange(2, "a boat"), TextChange(12, "a storm"))
    generate(toy_command(tmp_path, follows_prompts=True), changes=changes)
    generate(toy_command(tmp_path, follows_prompts=True, takes="video"), num_frames=20, changes=changes)
    generate(toy_command(tmp_path), changes=changes)
    text_only, conditioned, first_only = map(json.loads, (tmp_path / "requests").read_text().splitlines())
    assert [text_only["prompt"], *text_only["changes"]] == [
        "a fox",
        {"at": 2, "text": "a boat"},
        {"at": 12, "text": "a storm"},
    ]
    assert [conditioned["prompt"], *conditioned["changes"]] == [
        "a boat",
        {"at": 12, "text": "a storm"},
    ]  # 4 frames are given
    assert [first_only["prompt"], *first_only["changes"]] == ["a fox"]
    assert "start_video" in conditioned
    assert "start_video" not in text_only
    sections = {
        name: {"class": "command", "argv": ["x"], "serve": True, "follows_prompts": name == "b"} for name in "ab"
    }
    methods = find_plugins().with_sections(sections).methods
    assert [methods[name].info.follows_prompts for name in "ab"] == [False, True]


@pytest.mark.parametrize(
    ("settings", "problem"),
    [
        ({"argv": ["x", "{prompt}"], "serve": True}, r"\{prompt\} differs from video to video"),
        ({"argv": ["x"], "files": {"a": "{json:seed}"}, "serve": True}, "differs from video to video"),
        ({"argv": ["x"], "follows_prompts": True}, "serve = true"),
        ({"argv": ["x"], "follows_prompts": True, "serve": True, "num_frames": 81}, "in one call"),
    ],
)
def test_incompatible_settings_are_rejected(settings: dict[str, Any], problem: str) -> None:
    with pytest.raises(ValueError, match=problem):
        Command(**settings)


def test_videos_of_earlier_releases_keep_their_keys() -> None:
    settings = resolve_settings(Command, {"argv": ["x"]}, {}, "methods.x")
    keyed = drop_added_defaults(Command, settings)
    added = {"serve", "follows_prompts", "max_frames", "timeout_per_frame", "python", "repository", "requires"}
    added |= {"native_fps", "lossy_output", "result_color_conversion"}
    assert settings.keys() - keyed.keys() == added
    assert "serve" in drop_added_defaults(Command, {**settings, "serve": True})


def test_messages_are_parsed_after_other_output() -> None:
    assert parse_message(b'{"a": {"done": true}}') == {}
    assert parse_message(b'cfg {a} 50 %{"done": true}\r') == {"done": True}
    assert parse_message(b"{" * 10**6) == {}


def test_costs_use_the_timing_of_the_program() -> None:
    meter = CostMeter()
    meter.begin(counts=True)
    for times in (ChunkTiming(2.0, loading_seconds=60.0), ChunkTiming(1.0)):
        with meter.step():
            chunk = TimedFrames(np.zeros((8, 1, 1, 3), np.uint8), times)
        meter.add(chunk)
    cost = meter.finish(0.0)
    assert [chunk.seconds for chunk in meter.chunks] == [2.0, 3.0]
    assert (cost["loading_seconds"], cost["cold"], cost["seconds_per_frame"]) == (60.0, 0.0, 3 / 16)
    assert (cost["peak_rss_mb"], cost["gflops_per_frame"]) == (None, None)


@pytest.mark.slow
def test_parallel_run_continues_after_a_crash_and_leaves_no_process(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    toy_command(tmp_path)
    write_inputs(tmp_path, BRIGHTNESS)
    Path("p.txt").write_text("a fox\ncrash now\na whole boat\n")
    section = {"class": "command", "serve": True, "argv": [sys.executable, "-S", str(tmp_path / "toy.py"), "0"]}
    with Path("tiny.toml").open("a") as profile:
        profile.write(
            "\n[methods.toy]\nresult = 'out'\n" + "\n".join(f"{k} = {json.dumps(v)}" for k, v in section.items())
        )
    write_first_chunks(tmp_path, "out")
    assert call(*arguments("--executor", "processes", "--workers", "1", out="out", methods="toy")) == 1
    records = {record.prompt.text: record for record in Store("out").records()}
    assert {text: record.status for text, record in records.items()} == {
        "a fox": "ok",
        "crash now": "failed",
        "a whole boat": "ok",
    }
    assert [records[text].seams for text in ("a fox", "a whole boat")] == [(8, 16), ()]
    assert [chunk.frames for chunk in records["a whole boat"].chunks] == [21], "one chunk, though read in parts"
    assert "no memory at x" in records["crash now"].reason
    assert (tmp_path / "bye").exists(), "it was ended at once"
    assert not [p for p in psutil.process_iter(["cmdline"]) if str(tmp_path) in " ".join(p.info["cmdline"] or ())]
