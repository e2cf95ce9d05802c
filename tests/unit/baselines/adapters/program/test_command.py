"""Tests of the adapter for external programs, with one toy program per kind of interface."""

import json
import sys
import time
import venv
from pathlib import Path
from typing import Any

import numpy as np
import psutil
import pytest

from baselines.adapters.program.command import Command
from baselines.adapters.program.placeholders import fill_placeholders
from baselines.model_output import ProgramOutput
from bench.config.catalog import find_plugins
from generators.api import Frames, InitialChunk, Request, TextChange, TimedFrames
from generators.video_files import write_clip
from generators.weights import MissingWeightsError
from tests.conftest import REPOSITORY

FLAGS_PROGRAM = """
import argparse, sys
sys.path.insert(0, {root!r})
from pathlib import Path
import numpy as np
from baselines.model_output import ProgramOutput
from generators.video_files import write_clip
parser = argparse.ArgumentParser()
for name in ("prompt", "video", "out"):
    parser.add_argument("--" + name)
for name in ("frames", "seed", "height", "width"):
    parser.add_argument("--" + name, type=int)
parser.add_argument("--fps", type=float)
a = parser.parse_args()
print("prompt:", a.prompt, flush=True)
if a.video:
    given = np.stack(list(ProgramOutput(Path(a.video)).frames()))
    assert given.shape[1:] == (a.height, a.width, 3), given.shape
    new = np.repeat(given[-1:] // 2, a.frames - len(given), axis=0)
    write_clip(Path(a.out), np.concatenate([given, new]), a.fps)
else:
    level = (a.seed + len(a.prompt)) % 200
    write_clip(Path(a.out), np.full((a.frames, a.height, a.width, 3), level, np.uint8), a.fps)
"""

STDLIB_ONLY_PROGRAM = """
import json, struct, sys, zlib
from pathlib import Path
try:
    import numpy
    sys.exit("this environment should be empty")
except ImportError:
    pass
config = json.loads(Path(sys.argv[1]).read_text())
height, width = config["size"]
folder = Path(config["out"]) / "frames"
folder.mkdir()
def chunk(kind, data):
    return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))
for t in range(config["frames"]):
    rows = b"".join(b"\\x00" + bytes([t, len(config["prompt"]), 7]) * width for _ in range(height))
    head = struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0)
    data = b"\\x89PNG\\r\\n\\x1a\\n" + chunk(b"IHDR", head) + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b"")
    (folder / ("frame_%d.png" % t)).write_bytes(data)
"""

IMAGE_PROGRAM = """
import sys
sys.path.insert(0, {root!r})
from pathlib import Path
from PIL import Image
image = Image.open(sys.argv[1])
folder = Path(sys.argv[2]); folder.mkdir(parents=True, exist_ok=True)
for t in range(int(sys.argv[3])):
    image.point(lambda level: max(0, level - t)).save(folder / ("%05d.png" % t))
"""


def write_program(folder: Path, source: str) -> str:
    file = folder / "program.py"
    file.write_text(source.format(root=str(REPOSITORY)) if "{root!r}" in source else source)
    return str(file)


def make_request(num_frames: int = 30, prompt: str = "a red ball", **options: Any) -> Request:
    return Request(prompt, 3, num_frames, 32, 48, 8.0, **options)


def ramp_chunk(count: int = 16) -> InitialChunk:
    frames = np.broadcast_to(
        np.arange(100, 100 + count, dtype=np.uint8)[:, None, None, None], (count, 32, 48, 3)
    ).copy()
    return InitialChunk(frames, frames)


def run(method: Command, request: Request | None = None) -> Frames:
    return np.concatenate(list(method.generate(request or make_request(), ramp_chunk())))


def flags_command(folder: Path, **settings: Any) -> Command:
    argv = [
        sys.executable,
        write_program(folder, FLAGS_PROGRAM),
        "--prompt",
        "{prompt}",
        "--out",
        "{out}",
        "--frames",
        "{num_frames}",
    ]
    argv += ["--seed", "{seed}", "--height", "{height}", "--width", "{width}", "--fps", "{fps}"]
    return Command(argv=argv + (["--video", "{start_video}"] if settings.get("takes") == "video" else []), **settings)


@pytest.mark.slow
def test_text_to_video_program_receives_the_prompt_verbatim(tmp_path: Path) -> None:
    shell_like_prompt = 'a "ball"; touch {out} $(touch x) && {seed}'
    method = flags_command(tmp_path, logs=str(tmp_path / "logs"))
    video = run(method, make_request(prompt=shell_like_prompt, changes=(TextChange(20, "not read"),)))
    assert video.shape == (30, 32, 48, 3)
    np.testing.assert_array_equal(video, run(method, make_request(prompt=shell_like_prompt)))
    assert (video != run(method, make_request(prompt=shell_like_prompt + "!"))).any()
    assert f"prompt: {shell_like_prompt}\n" in {file.read_text() for file in (tmp_path / "logs").iterdir()}


@pytest.mark.slow
def test_conditioning_video_is_lossless_and_repeated_frames_are_dropped(tmp_path: Path) -> None:
    method = flags_command(tmp_path, takes="video", context_frames=9, drop="context")
    chunks = list(method.generate(make_request(30, changes=(TextChange(20, "night"),)), ramp_chunk()))
    assert [len(chunk) for chunk in chunks] == [4, 7, 3]
    assert [isinstance(chunk, TimedFrames) and chunk.times is None for chunk in chunks] == [False, False, True]
    assert np.unique(chunks[0]).tolist() == [115 // 2]
    assert np.unique(chunks[1]).tolist() == [115 // 4]


@pytest.mark.slow
def test_fixed_num_frames_gives_several_calls(tmp_path: Path) -> None:
    chunks = list(
        flags_command(tmp_path, takes="video", context_frames=4, num_frames=9).generate(make_request(30), ramp_chunk())
    )
    assert [len(chunk) for chunk in chunks] == [5, 5, 4]
    times = [chunk.times for chunk in chunks if isinstance(chunk, TimedFrames)]
    assert [timing is not None and timing.cold for timing in times] == [True] * 3, "every call loads the program"


def test_image_input_and_image_folder_output(tmp_path: Path) -> None:
    argv = [sys.executable, write_program(tmp_path, IMAGE_PROGRAM), "{start_image}", "{out_dir}/frames", "{num_frames}"]
    video = run(Command(argv=argv, takes="image", result="out/frames"))
    np.testing.assert_array_equal(video[:, 0, 0, 0], 115 - np.arange(1, 15))


def test_program_in_another_virtual_environment_reads_a_config_file(tmp_path: Path) -> None:
    venv.create(tmp_path / "venv", with_pip=False)
    template = '{"prompt": {json:prompt}, "frames": {num_frames}, "size": [{height}, {width}], "out": {json:out_dir}}'
    method = Command(
        argv=[str(tmp_path / "venv" / "bin" / "python"), write_program(tmp_path, STDLIB_ONLY_PROGRAM), "{file:c.json}"],
        files={"c.json": template}, result="{out_dir}/frames", frame_step=4,
    )  # fmt: skip
    video = run(method, make_request(30, 'say "hello"'))
    np.testing.assert_array_equal(video[:, 0, 0, 0], np.arange(30))  # frame_10 comes after frame_9
    assert set(video[:, :, :, 1].flat) == {len('say "hello"')}


@pytest.mark.slow
def test_native_resolution_and_length_in_latents(tmp_path: Path) -> None:
    source_code = "from pathlib import Path; import sys; sys.path.insert(0, {root!r}); import numpy as np\n"
    source_code += "from generators.video_files import write_clip\n"
    source_code += "latents, height, width = map(int, sys.argv[1:4])\n"
    source_code += "write_clip(Path(sys.argv[4]), np.full((4 * latents - 3, height, width, 3), 9, np.uint8), 16)\n"
    argv = [sys.executable, write_program(tmp_path, source_code), "{latents}", "{height}", "{width}", "{out}"]
    method = Command(argv=argv, unit="latents", block=3, height=64, width=64)
    assert method._write_inputs(tmp_path, "a", make_request(), ramp_chunk().frames[:0], 0, 30)["latents"] == "9"
    assert run(method).shape == (30, 32, 48, 3)


@pytest.mark.parametrize(
    ("source", "settings", "message"),
    [
        ("import sys; print('no weights at x'); sys.exit(3)", {}, "exit code 3; last output: no weights at x"),
        ("pass", {}, r"no output matches result = out\.mp4; files in the working folder"),
        ("open('out.mp4', 'w').write('x')", {}, "cannot be opened as a video"),
        ("import os; os.mkdir('f')", {"result": "f"}, "has no images to read as frames"),
    ],
)
def test_errors_describe_the_failure_and_quote_the_output(
    tmp_path: Path, source: str, settings: dict[str, Any], message: str
) -> None:
    with pytest.raises(ValueError, match=message):
        run(Command(argv=[sys.executable, write_program(tmp_path, source)], **settings))


@pytest.mark.slow
def test_too_few_frames_raise_an_error(tmp_path: Path) -> None:
    method = flags_command(tmp_path, drop=5)
    method.argv[method.argv.index("{num_frames}")] = "20"
    with pytest.raises(ValueError, match=r"generated 20 frames, .* first 5 .* repeats, but 30 new .* drop = 0 if all"):
        run(method)


def test_timeout_kills_the_whole_process_group(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("baselines.adapters.program.process_group.GRACE_SECONDS", 0.5)
    source = f"trap '' TERM; sleep 600 & echo $! > {tmp_path / 'pid'}; echo waiting; wait"  # a shell starts at once
    with pytest.raises(ValueError, match="timed out after 5 s; last output: waiting"):
        run(Command(argv=["sh", "-c", source], timeout=5))
    pid = int((tmp_path / "pid").read_text())
    deadline = time.monotonic() + 120
    while is_alive(pid) and time.monotonic() < deadline:
        time.sleep(0.05)
    assert not is_alive(pid)


def is_alive(pid: int) -> bool:
    try:
        return psutil.Process(pid).status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({}, "argv is missing"),
        ({"argv": ["a", "{promt}"]}, r"unknown placeholder \{promt\}; available: prompt"),
        ({"argv": ["a", "{frames}"]}, "available: prompt, .*, num_frames, .*, work, port$"),
        ({"argv": ["a", "{start_image}"]}, r"\{start_image\} needs takes = \"image\""),
        ({"argv": ["a"], "takes": "sound"}, "takes"),
        ({"argv": ["a"], "drop": -1}, "drop"),
        ({"argv": ["a"], "files": {"../x": ""}}, "plain file name"),
        ({"argv": ["a"], "timeout": 0}, "timeout"),
    ],
)
def test_invalid_settings_are_rejected(settings: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        Command(**settings)


def test_missing_folder_or_program_is_reported(tmp_path: Path) -> None:
    with pytest.raises(MissingWeightsError, match="clone the program there"):
        run(Command(argv=["x"], cwd=str(tmp_path / "nowhere")))
    with pytest.raises(ValueError, match="cannot be started"):
        run(Command(argv=[str(tmp_path / "nothing")]))


def test_method_info_depends_on_the_conditioning_type() -> None:
    sections = {name: {"class": "command", "argv": ["x"], "takes": name} for name in ("nothing", "video")}
    methods = find_plugins().with_sections(sections).methods
    assert {name: methods[name].info.continues_start for name in sections} == {"nothing": False, "video": True}
    assert {name: methods[name].info.follows_prompts for name in sections} == {"nothing": False, "video": True}


def test_placeholders_inside_a_prompt_are_not_expanded() -> None:
    assert fill_placeholders("{prompt} {seed}", {"prompt": "{seed}", "seed": "3"}) == "{seed} 3"
    assert json.loads(fill_placeholders("{json:prompt}", {"prompt": 'a\n"b"'})) == 'a\n"b"'


def test_clips_are_written_losslessly(tmp_path: Path) -> None:
    noise = np.random.default_rng(0).integers(0, 256, (3, 16, 32, 3)).astype(np.uint8)
    write_clip(tmp_path / "a.mp4", noise, 7.5)
    np.testing.assert_array_equal(np.stack(list(ProgramOutput(tmp_path / "a.mp4").frames())), noise)
