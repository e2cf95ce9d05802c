"""Run the documented GitHub Actions job: it passes for an equal version and fails for a worse one."""

import re
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest
import yaml

from generators.mini.grammar import SHAPES
from tests.conftest import REPOSITORY
from tests.support.tiny_grid import environment

pytestmark = pytest.mark.slow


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
    assert "| worse (fails) |" in (tmp_path / "summary.md").read_text("utf-8")
