"""The Python examples of the manual run as they are printed, with a stand-in for the user's pipeline."""

import re
import shlex
from pathlib import Path
from types import SimpleNamespace

import matplotlib.pyplot as plt
import numpy as np
import pytest
import torch
from click.testing import CliRunner
from PIL import Image

import bench
from bench.cli import cli
from bench.store.ffv1 import VideoWriter
from tests.conftest import REPOSITORY
from tests.support.synthetic_scenes import FPS, make_pan

pytestmark = pytest.mark.slow

PROMPTS = ["a red balloon", "a sheep"]


def pipeline(prompts, output_type="pil"):
    """Return videos as diffusers does: lists of images, or a float tensor [N, T, 3, H, W]."""
    videos = np.stack([make_pan(seed, 4) for seed in range(len(prompts))])
    if output_type == "pt":
        return SimpleNamespace(frames=torch.from_numpy(videos).permute(0, 1, 4, 2, 3) / 255)
    return SimpleNamespace(frames=[[Image.fromarray(frame) for frame in video] for video in videos])


def read_blocks(page, language):
    return re.findall(rf"^```{language}\n(.*?)^```", (REPOSITORY / "docs" / page).read_text("utf-8"), re.M | re.S)


def write_models(*models):
    Path("prompts.txt").write_text("\n".join(PROMPTS))
    for position, model in enumerate(models):
        Path("videos", model).mkdir(parents=True)
        for number in range(len(PROMPTS)):
            with VideoWriter(Path("videos", model, f"{number}.mkv"), FPS) as video:
                video.write(make_pan(10 * position + number, 4))
    return [f"videos/{model}" for model in models]


@pytest.fixture(autouse=True)
def _empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    plt.switch_backend("agg")
    yield
    plt.close("all")


def test_python_api():
    write_models("ours", "self-forcing")
    for code in read_blocks("reference/python-api.md", "python"):
        exec(code, {"pipeline": pipeline})
    assert [len(plt.figure(number).axes[0].lines) for number in plt.get_fignums()] == [2, 1]


def test_monitor_training():
    logged = {}
    wandb = SimpleNamespace(log=lambda means, step: logged.update({step: means}))
    code, _ = read_blocks("guides/monitor-training.md", "python")
    exec(code, {"pipeline": pipeline, "prompts": PROMPTS, "step": 1000, "wandb": wandb})
    assert logged[1000]["scuts"] == 0
    assert bench.load("results/train").query("step == 1000")["prompt"].unique().tolist() == PROMPTS


def test_command_for_a_paper(blank_figures):
    bench.score(write_models("ours", "base"), "prompts.txt", metrics="stable_time,degradation,scuts")
    (command,) = (code for code in read_blocks("guides/read-the-report.md", "bash") if "--highlight" in code)
    result = CliRunner().invoke(cli, shlex.split(command.replace("\\\n", " "))[3:], catch_exceptions=False)
    named = re.findall(r"[\w/-]+\.(?:tex|pdf)", result.stdout.splitlines()[-1])
    # There is no curves.pdf, because the curves of SCuts are all zero.
    assert named == ["paper-table.tex", "survival.pdf", "over-time.pdf", "filmstrip.pdf", "scores.tex"]
    assert all(Path("table-scorecard", name).is_file() for name in named)
    assert "& Cuts" in Path("table-scorecard/paper-table.tex").read_text()
