"""The peak memory of a command grows neither with the number of videos nor with their length."""

import csv
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import av
import numpy as np
import pytest

from tests.conftest import REPOSITORY, shared_data

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="reads peak memory from /proc")]

MAX_GROWTH = 1.2

NUM_FRAMES = 40

# A process inherits `ru_maxrss` from its parent, so the command reads its own peak from /proc. The workers' peak is
# an upper bound for the same reason. Two cores keep the number of workers and threads the same on every machine.
MEASURED_COMMAND = """
import os, resource, sys
from pathlib import Path
from metrics.errors import NETWORK_PACKAGES

os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:2])

class LightInstallation:
    def find_spec(self, name, path=None, target=None):
        if name.partition(".")[0] in NETWORK_PACKAGES:
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)

if sys.argv[1] == "light":
    sys.meta_path.insert(0, LightInstallation())
from bench.cli import main
try:
    main(sys.argv[2:])
finally:
    own = Path("/proc/self/status").read_text().split("VmHWM:")[1].split()[0]
    Path("peak").write_text(f"{own} {resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss}")
"""


def measure(folder, *arguments, installation="light"):
    """Run a command without downloaded weights. Return its peak memory and that of its largest worker, in MB."""
    environment = {**os.environ, "PYTHONPATH": str(REPOSITORY), "HF_HUB_OFFLINE": "1"}
    environment |= {name: str(folder / "weights") for name in ("HF_HOME", "HF_HUB_CACHE", "TORCH_HOME")}
    command = [sys.executable, "-c", MEASURED_COMMAND, installation, *map(str, arguments)]
    result = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    return [int(kilobytes) * 1024 / 1e6 for kilobytes in (folder / "peak").read_text().split()]


def write_video(path, num_frames):
    texture = np.random.default_rng(0).integers(0, 256, (27, 48, 3), np.uint8).repeat(8, 0).repeat(8, 1)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=16, options={"preset": "ultrafast"})
        stream.codec_context.height, stream.codec_context.width = texture.shape[:2]
        stream.codec_context.pix_fmt = "yuv420p"
        for index in range(num_frames):
            container.mux(stream.encode(av.VideoFrame.from_ndarray(np.roll(texture, index, 1), format="rgb24")))
        container.mux(stream.encode())


def measure_commands(folder, num_videos, num_frames):
    """Score and report two models whose lengths differ, with prompts that switch halfway through each video."""
    entries = []
    for model, length in (("original", num_frames), ("distilled", num_frames + 4)):
        write_video(folder / f"{model}.mp4", length)
        for index in range(num_videos):
            path = shutil.copy(folder / f"{model}.mp4", folder / f"{model}-{index}.mp4")
            prompts = [f"a fox, take {index}", f"a hare, take {index}"]
            entries.append(
                {"path": Path(path).name, "method": model, "prompts": prompts, "switch_chunks": [1], "n_chunks": 2}
            )
    (folder / "videos.json").write_text(json.dumps(entries))
    score = ["--manifest", "videos.json", "--executor", "serial", "--no-cache", "--reference", "original"]
    peaks = {
        "score": measure(folder, "score", *score, "--out", "run")[0],
        "report": measure(folder, "report", "--out", "run")[0],
    }
    if num_videos == 1:
        peaks["breaks"] = measure(folder, "breaks", "original.mp4")[0]
    return peaks


@pytest.fixture(scope="module")
def baseline(tmp_path_factory):
    return measure_commands(tmp_path_factory.mktemp("baseline"), 1, NUM_FRAMES)


@pytest.mark.parametrize(("num_videos", "num_frames"), [(10, NUM_FRAMES), (1, 10 * NUM_FRAMES)], ids=["many", "long"])
def test_peak_memory_is_flat(tmp_path, baseline, num_videos, num_frames):
    peaks = measure_commands(tmp_path, num_videos, num_frames)
    growth = {command: peak / baseline[command] for command, peak in peaks.items()}
    assert max(growth.values()) <= MAX_GROWTH, (baseline, peaks)


def test_planning_all_real_videos_takes_little_memory(tmp_path):
    manifest = shared_data("real", "manifest.csv")
    parent_peak, _ = measure(
        tmp_path, "score", "--manifest", manifest, "--profile", "gate", "--dry-run", installation="full"
    )
    assert parent_peak <= 400


def test_real_videos_are_scored_and_reported_with_the_default_metrics(tmp_path):
    """The first seconds of two 832x480 videos and of two smaller ones from other models."""
    with shared_data("real", "manifest.csv").open(encoding="utf-8") as file:
        rows = list(csv.DictReader(file))
    entries = [{**row, "path": str(shared_data("real", row["path"]))} for row in (rows[0], rows[-1])]
    for path in sorted(shared_data("real", "originals").glob("*.mp4")):
        entries.append({"path": str(path), "method": "self-forcing", "prompt": path.stem})
    (tmp_path / "videos.json").write_text(json.dumps(entries))
    options = ["--manifest", "videos.json", "--frames", 40, "--workers", 2, "--no-cache", "--json", "all.json"]
    parent_peak, worker = measure(tmp_path, "score", *options, "--out", "run", installation="full")
    assert max(parent_peak, worker) <= 600
    assert parent_peak + 2 * worker < 2000
    videos = json.loads((tmp_path / "all.json").read_text())["videos"]
    assert [video["num_frames"] for video in videos] == [40] * 4
    assert all(
        video["scores"][name]["value"] is not None for video in videos for name in ("scuts", "stillness", "exposure")
    )
    assert measure(tmp_path, "report", "--out", "run", installation="full")[0] < 2000
    assert (tmp_path / "run/report/index.html").is_file()
