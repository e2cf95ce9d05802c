"""The light commands on Windows. `tests/unit/bench/_system/test_portability.py` simulates its rules elsewhere."""

import json
import re
import subprocess
import sys
import time
import zipfile

import numpy as np
import psutil
import pytest
from PIL import Image

from tests.support.commands import read_counts

pytestmark = pytest.mark.skipif(sys.platform != "win32", reason="needs Windows")

SCORE = ("score", "我的 视频\\*", "--metrics", "scuts,exposure")
RUN = "结果 R&D"


def bench(folder, *words, exit_code=0):
    """Run a command without a shell, and return its output. Pipes must carry UTF-8."""
    line = [sys.executable, "-m", "bench", *words]
    result = subprocess.run(line, cwd=folder, capture_output=True, encoding="utf-8", timeout=900, check=False)
    assert result.returncode == exit_code, result.stderr
    return result.stdout + result.stderr


def write_video(path, speed):
    path.parent.mkdir(parents=True, exist_ok=True)
    texture = np.random.default_rng(speed).integers(0, 256, (48, 64, 3), dtype=np.uint8)
    first, *rest = (Image.fromarray(np.roll(texture, speed * number, 1)) for number in range(24))
    first.save(path, save_all=True, append_images=rest, duration=100)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("windows")
    for speed, model in enumerate(("模型甲", "Aux!"), start=1):
        write_video(folder / "我的 视频" / model / "狐狸 (1).gif", speed)
    return folder


@pytest.fixture(scope="module")
def scored(folder):
    return bench(folder, *SCORE, "--out", RUN)


@pytest.fixture(scope="module")
def reported(folder, scored):
    """Paste the command that `score` suggests into cmd."""
    (hint,) = re.findall(r"Next: python (.*)", scored)
    subprocess.run(f'"{sys.executable}" {hint} --bundle run.zip', shell=True, cwd=folder, check=True, timeout=900)
    return folder / RUN / "report"


def test_a_wildcard_gives_one_model_per_folder(folder, scored):
    assert read_counts(scored)["ok"] == 2
    assert "Exposure" in bench(folder, "compare", f"{RUN}:模型甲", f"{RUN}:Aux!", "--metrics", "exposure")


def test_files_have_the_same_line_endings_as_elsewhere(folder, reported):
    texts = [file for file in (folder / RUN).rglob("*") if file.suffix in (".json", ".csv", ".tex", ".html", ".log")]
    assert reported / "scores.csv" in texts
    assert [file.name for file in texts if b"\r" in file.read_bytes()] == []


def test_a_bundle_has_previews_but_no_local_folder(folder, reported):
    with zipfile.ZipFile(folder / "run.zip") as bundle:
        assert sum(name.endswith(".mp4") for name in bundle.namelist()) >= 2
        assert [name for name in bundle.namelist() if folder.name.encode() in bundle.read(name)] == []


def test_a_table_that_is_open_is_named_in_the_error(folder, reported):
    with (reported / "table1.csv").open("rb"):
        output = bench(folder, "report", "结果*", exit_code=4)
    assert re.search(r"table1\.csv: cannot be written .*close any program", output)


def test_a_path_in_another_case_scores_nothing_again(folder, scored):
    def read_costs():
        return {file: json.loads(file.read_bytes())["cost"] for file in (folder / RUN / "cells").rglob("*.json")}

    costs = read_costs()  # Scoring again would measure other times.
    bench(folder, "score", "我的 视频\\AUX!", "我的 视频/模型甲/", *SCORE[2:], "--out", RUN.lower())
    assert read_costs() == costs


def test_a_killed_command_ends_its_workers_and_resumes(tmp_path):
    for number in range(20):
        write_video(tmp_path / "ours" / f"{number}.gif", number + 1)
    words = ["score", "ours", *SCORE[2:], "--executor", "processes", "--workers", "2", "--no-cache", "--out", "run"]
    cells = tmp_path / "run" / "cells" / "ours"
    with subprocess.Popen([sys.executable, "-m", "bench", *words], cwd=tmp_path, stderr=subprocess.DEVNULL) as command:
        while not any(cells.glob("[!.]*.json")):
            assert command.poll() is None
            time.sleep(0.01)
        # In a virtual environment, python.exe is a launcher that ends its child when it is killed.
        workers = psutil.Process(command.pid).children(recursive=True)
        command.kill()
    assert workers
    # A worker that has just been started notices the loss of its parent only after its imports.
    assert psutil.wait_procs(workers, timeout=900)[1] == []
    finished = {file: file.stat().st_mtime_ns for file in cells.glob("[!.]*.json")}
    assert len(finished) < 20

    assert read_counts(bench(tmp_path, *words))["ok"] == 20
    assert {file: file.stat().st_mtime_ns for file in finished} == finished
    assert list(cells.glob(".*")) == []


def test_generation_is_pointed_to_wsl(folder):
    assert "WSL" in bench(folder, "run", "--methods", "still", exit_code=2)
    assert "still: cannot run here\n  needs WSL" in bench(folder, "doctor", "still")
