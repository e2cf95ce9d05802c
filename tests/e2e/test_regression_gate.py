"""Run the documented GitHub Actions job: it passes for an equal version and fails for a worse one."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import av
import numpy as np
import pytest
import yaml

from bench import compare, score
from generators.mini.faults import Fault, FaultyClip
from generators.mini.grammar import SHAPES, random_scene
from metrics import read_frames
from tests.conftest import REPOSITORY
from tests.support.tiny_grid import environment

JOB = yaml.safe_load(
    re.findall(r"```yaml\n(.*?)```", (REPOSITORY / "docs/guides/regression-gate.md").read_text("utf-8"), re.S)[0]
)
STEPS = {step["name"]: step["run"] for step in JOB["jobs"]["gate"]["steps"] if "name" in step}

SAMPLE = """
import argparse
from pathlib import Path
import numpy as np
from bench.store.ffv1 import VideoWriter
from generators.mini.faults import Fault, FaultyClip
from generators.mini.grammar import parse

parser = argparse.ArgumentParser()
parser.add_argument("--prompts", type=Path)
parser.add_argument("--out", type=Path)
options = parser.parse_args()
options.out.mkdir()
for number, text in enumerate(options.prompts.read_text().splitlines()):
    clip = FaultyClip(parse(text), SEED + number, Fault("exposure", LOSS, at=1), 16)
    with VideoWriter(options.out / f"{number:02d}.mkv", 10.0) as video:
        video.write(clip.render(0, 16))
"""


def steps(folder: Path, seed: int, loss: float, names: tuple[str, ...]) -> int:
    """Run steps of the job for a model with the given seed and quality loss, and return the last exit code."""
    (folder / "sample.py").write_text(SAMPLE.replace("SEED", str(seed)).replace("LOSS", str(loss)))
    own = {"GITHUB_STEP_SUMMARY": str(folder / "summary.md")}
    path = {"PATH": f"{Path(sys.executable).parent}:{environment()['PATH']}"}
    for name in names:
        shell = ["bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", STEPS[name]]
        code = subprocess.run(shell, cwd=folder, env={**environment(), **own, **path}, check=False).returncode
        if code:
            return code
    return 0


def code(frames: np.ndarray, path: Path, quality: int) -> np.ndarray:
    """Encode frames as H.264 with the given CRF, and return the decoded frames."""
    path.parent.mkdir(exist_ok=True)
    with av.open(str(path), "w") as target:
        options = {"crf": str(quality), "x264-params": "cpu-independent=1:threads=1"}  # the same on every machine
        stream = target.add_stream("libx264", rate=10, options=options)
        stream.height, stream.width, stream.pix_fmt = *frames.shape[1:3], "yuv420p"
        for frame in frames:
            target.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        target.mux(stream.encode())
    return np.concatenate(list(read_frames(path)))


@pytest.mark.slow
def test_reencoded_videos_pass_and_frozen_videos_win_no_metric(tmp_path: Path) -> None:
    for number in range(9):
        clip = FaultyClip(random_scene(np.random.default_rng(number)), number, Fault("freeze", 0.0), 24)
        file = f"{number}.mp4"
        # At 64 pixels, CRF 30 changes the exposure by more than the gate's limit, which it does not in real videos.
        enlarged = clip.render(0, 24).repeat(4, axis=1).repeat(4, axis=2)
        frames = code(enlarged, tmp_path / "old" / file, quality=18)
        code(frames, tmp_path / "again" / file, quality=30)
        code(np.repeat(frames[:1], 24, axis=0), tmp_path / "frozen" / file, quality=18)
    runs = {name: tmp_path / "runs" / name for name in ("old", "again", "frozen")}
    for name, run in runs.items():
        score(tmp_path / name, profile="gate", out=run, executor="serial")
    again, frozen = (compare(runs["old"], runs[name]) for name in ("again", "frozen"))
    assert again.passed, again.failures
    assert "stillness" in frozen.failures
    assert "better" not in {*frozen.table.verdict}
    assert "No improvement counts" in " ".join(frozen.notes)


@pytest.mark.slow
def test_job_passes_for_equal_and_fails_for_worse_versions(tmp_path: Path) -> None:
    assert list(STEPS) == ["Install", "Sample", "Score", "Compare"]
    (tmp_path / "eval").mkdir()
    prompts = [f"a {color} {shape} spinning at sea" for color in ("red", "white") for shape in SHAPES]
    (tmp_path / "eval" / "prompts.txt").write_text("\n".join(prompts))
    made = ("Sample", "Score")
    assert steps(tmp_path, 100, 0.0, made) == 0
    (tmp_path / "results" / "new").rename(tmp_path / "eval" / "baseline")
    for seed, loss, code in ((200, 0.0, 0), (300, 40.0, 1)):
        (tmp_path / "videos").rename(tmp_path / f"videos-{seed}")
        if (tmp_path / "results" / "new").exists():
            (tmp_path / "results" / "new").rename(tmp_path / f"results-{seed}")
        assert steps(tmp_path, seed, loss, (*made, "Compare")) == code
        suite = ElementTree.parse(tmp_path / "gate.xml").getroot()
        failed = [case.attrib["name"] for case in suite.findall("testcase[failure]")]
        assert suite.attrib["failures"] == str(len(failed))
        # The brightening also raises degradation by about its limit, so that verdict may go either way.
        assert set(failed) - {"degradation"} == ({"exposure"} if code else set())
    assert "**worse**" in (tmp_path / "summary.md").read_text("utf-8")
