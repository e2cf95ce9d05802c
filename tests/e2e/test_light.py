"""The light installation runs without torch, and explains how to install it when it is needed."""

import json
import os
import subprocess
import sys
from importlib.metadata import distributions
from pathlib import Path

import numpy as np
import pytest
from packaging.requirements import Requirement
from PIL import Image

from tests.support.commands import read_counts
from tests.support.protocol_runs import write_long_files
from tests.support.video_files import write_video

WITHOUT_NETWORKS = """
import sys
from metrics.errors import NETWORK_PACKAGES

class Missing:
    def find_spec(self, name, path=None, target=None):
        if name.partition(".")[0] in NETWORK_PACKAGES:
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)

sys.meta_path.insert(0, Missing())
from bench.cli import main
main()
"""

needs_posix = pytest.mark.skipif(sys.platform == "win32", reason="generating videos needs WSL")


def command(folder: Path, *words: str) -> subprocess.CompletedProcess[str]:
    line = [sys.executable, "-c", WITHOUT_NETWORKS, *words]
    environment = {**os.environ, "HF_HUB_CACHE": str(folder / "hub"), "XDG_CACHE_HOME": str(folder / "cache")}
    return subprocess.run(
        line, cwd=folder, env=environment, capture_output=True, encoding="utf-8", timeout=300, check=False
    )


@pytest.fixture(scope="module")
def videos(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("light")
    texture = np.random.default_rng(0).integers(0, 256, (48, 64, 3), dtype=np.uint8)
    for model, speed in (("old", 1), ("new", 2)):
        (folder / model / "fox").mkdir(parents=True)
        for number in range(24):
            Image.fromarray(np.roll(texture, speed * number, 1)).save(folder / model / "fox" / f"{number:02d}.png")
    return folder


def test_requirements_are_printed_before_any_of_them_is_installed() -> None:
    repository = Path(__file__).parents[2]
    (metadata,) = {
        str(found.locate_file("")) for found in distributions(name="longvideo-bench") if found.read_text("METADATA")
    }
    program = (
        "import sys; sys.path += sys.argv[2:]; del sys.argv[2:]; from bench.requirements import main; main(); "
        "assert {name.partition('.')[0] for name in sys.modules} <= {*sys.stdlib_module_names, *OURS}"
    ).replace("OURS", "('__main__', 'bench', 'metrics')")
    line = [sys.executable, "-S", "-c", program, "light", str(repository), metadata]
    printed = subprocess.run(line, capture_output=True, text=True, check=True).stdout
    listed = (repository / "requirements-light.txt").read_text().splitlines()
    expected = [Requirement(line) for line in listed if not line.startswith("#")]
    assert [Requirement(line) for line in printed.split()] == expected  # The metadata reorders a package's bounds.


@pytest.mark.slow
def test_videos_are_scored_reported_and_compared(videos: Path) -> None:
    scored = command(videos, "score", "old", "new", "--prompts", "a fox", "--metrics", "scuts,exposure", "--out", "run")
    assert scored.returncode == 0, scored.stderr
    assert command(videos, "report", "--out", "run").returncode == 0
    compared = command(videos, "compare", "run:old", "run:new", "--metrics", "exposure")
    assert "Exposure" in compared.stdout, compared.stderr


@pytest.mark.slow
def test_mp4_files_are_scored_reported_and_compared(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """`tox -e light-newest` runs this test with the newest versions, where a deprecation announces the next failure."""
    monkeypatch.setenv("PYTHONWARNINGS", "error::DeprecationWarning,error::FutureWarning")
    colors = np.random.default_rng(0).integers(0, 256, (4, 6, 3), dtype=np.uint8)
    picture = np.asarray(Image.fromarray(colors).resize((96, 64)))
    steady = np.stack([picture[:, shift : shift + 64] for shift in range(32)])
    with_cut = np.concatenate([steady[:16], 255 - steady[16:]])
    for model, frames in (("steady", steady), ("cut", with_cut)):
        (tmp_path / model).mkdir()
        write_video(tmp_path / model / "fox.mp4", frames, "libx264", pixels="yuv420p")

    def run(line: str) -> str:
        ended = command(tmp_path, *line.split())
        assert ended.returncode == 0, ended.stdout + ended.stderr
        assert "Warning" not in ended.stderr
        return ended.stdout

    run("score steady cut --metrics scuts,exposure --out run --json scores.json")
    scored = json.loads((tmp_path / "scores.json").read_text())["videos"]
    assert sorted(video["scores"]["scuts"]["value"] for video in scored) == [0, 1]
    assert "cut" in run("breaks cut/fox.mp4")
    run("report --out run")
    assert list((tmp_path / "run/report").rglob("*.mp4"))
    assert "SCuts" in run("compare run:steady run:cut")


@pytest.mark.slow
def test_breaks_lists_events_and_skipped_checks(videos: Path) -> None:
    result = command(videos, "breaks", "new/fox")
    assert result.returncode == 0, result.stderr
    assert "Not checked: whether the subject changes" in result.stderr
    assert "fetch degradation" in result.stderr


@pytest.mark.slow
def test_neural_metric_explains_how_to_install_torch(videos: Path) -> None:
    scored = command(videos, "score", "old", "--metrics", "scuts,mawe", "--out", "mawe")
    assert "skipped mawe: the light installation has no torch. Run `pip install $(python -m" in scored.stderr


@pytest.mark.slow
def test_default_metrics_are_scored_unless_they_need_torch(videos: Path) -> None:
    scored = command(videos, "score", "new", "--reference", "old", "--out", "default")
    assert scored.returncode == 0, scored.stderr
    assert read_counts(scored.stdout) == {"ok": 2}
    assert "skipped mawe, clip, seams and lpips: the light installation has no torch" in scored.stderr
    assert "weights are missing" not in scored.stdout + scored.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "skipped"),
    [
        pytest.param("run --methods still,freenoise --prompts 2", "4 videos", marks=needs_posix),
        pytest.param("run --methods still,freenoise --prompts 2 --dry-run", "4 videos", marks=needs_posix),
        ("score new --dry-run", "mawe, clip and seams"),
        ("score new --flow dis --dry-run", "clip"),
    ],
)
def test_one_note_names_torch_as_the_cause(videos: Path, tmp_path: Path, line: str, skipped: str) -> None:
    ended = command(videos, *line.split(), "--out", str(tmp_path / "out"))
    output = ended.stdout + ended.stderr
    (note,) = (line for line in output.splitlines() if "torch" in line.replace(str(tmp_path), "") or "weights" in line)
    assert note.startswith(f"note: skipped {skipped}: the light installation has no torch. Run `pip install")
    assert "Next:" not in output
    assert "--redo" not in output


@pytest.mark.slow
@needs_posix
def test_a_dry_run_still_explains_videos_that_a_run_has_skipped(videos: Path) -> None:
    line = ["run", "--methods", "still", "--prompts", "1", "--out", "skipped"]
    assert command(videos, *line).returncode == 1
    assert "note: skipped 1 video: the light installation" in command(videos, *line, "--dry-run").stdout


@pytest.mark.slow
@needs_posix
def test_doctor_does_not_claim_that_a_network_can_run(videos: Path) -> None:
    output = command(videos, "doctor", "still", "truth").stdout
    assert "still: cannot run here\n  needs PyTorch" in output
    assert "truth: can run here" in output


@pytest.mark.slow
def test_flow_metrics_are_scored_with_dis(videos: Path) -> None:
    line = "score new --flow dis --set metrics.mawe.size=0 --set metrics.seams.size=0 --set metrics.stillness.size=0"
    scored = command(videos, *line.split(), "--fps", "8", "--chunk", "8", "--out", "dis", "--json", "dis.json")
    assert scored.returncode == 0, scored.stderr
    (video,) = json.loads((videos / "dis.json").read_text())["videos"]
    assert [name for name, score in video["scores"].items() if score["value"] is None] == [
        "clip",
        "stagnation",
    ]  # under 6 s


@pytest.mark.slow
def test_missing_weights_are_detected_without_importing_torch(videos: Path, tmp_path: Path) -> None:
    environment = {**os.environ, "TORCH_HOME": str(tmp_path), "HF_HUB_CACHE": str(tmp_path)}
    line = [sys.executable, "-X", "importtime", "-m", "bench", "score", "new", "--prompts", "a fox", "--out", "full"]
    scored = subprocess.run(line, cwd=videos, env=environment, capture_output=True, encoding="utf-8", check=True)
    imported = {line.rpartition("|")[2].strip() for line in scored.stderr.splitlines()}
    assert "metrics.runtime.availability" in imported
    assert "torch" not in imported
    (note,) = (line for line in scored.stderr.splitlines() if "bench fetch mawe clip" in line)
    assert "skipped mawe, clip and seams" in note


@pytest.mark.slow
@pytest.mark.parametrize("line", ["doctor", "doctor svd --profile paper"])
def test_command_that_needs_torch_explains_how_to_install_it(videos: Path, line: str) -> None:
    output = command(videos, *line.split())
    assert "Traceback" not in output.stderr
    assert "`pip install $(python -m bench.requirements full)`" in output.stdout + output.stderr


def test_result_files_become_a_table(tmp_path: Path) -> None:
    for model, gain in (("base", 0.0), ("ours", 0.01)):
        write_long_files(tmp_path / model, gain=gain)
    imports = ["--import", "base=base", "--import", "ours=ours"]
    done = command(tmp_path, "report", "--profile", "vbench-long-quality", *imports, "--out", "paper")
    assert done.returncode == 0, done.stderr
    assert "ours leads in Quality" in (tmp_path / "paper" / "protocol.tex").read_text(encoding="utf-8")
