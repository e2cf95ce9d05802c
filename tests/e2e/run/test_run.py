"""The `run` command: its files, its output, and identical videos regardless of workers and interruptions."""

import csv
import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path
from statistics import fmean
from typing import Any

import numpy as np
import pytest
import torch

import bench
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.errors import StoreError
from bench.execution.worker import Worker
from bench.planning.grid import plan
from bench.planning.task import Task
from bench.store.ffv1 import read_video
from bench.store.file_operations import file_digest
from bench.store.store import Store
from tests.e2e.run.faulty import PLUGIN, command, scores
from tests.support.commands import ClosingLine, call, read_closing_line
from tests.support.tiny_grid import BRIGHTNESS, arguments, environment, videos, write_first_chunks

BARS = '''
from dataclasses import dataclass
from generators.api import method

@method(name="bars", title="Bars", paper="", licence="none", continues_start=True)
@dataclass
class Bars:
    """The last frame again and again, under a progress bar, as the pipelines of diffusers have one."""

    def generate(self, request, start):
        from tqdm.auto import tqdm

        for _ in tqdm(range(request.num_frames - len(start.frames)), disable=True):
            yield start.frames[-1:]
'''


def test_run_writes_videos_scores_and_costs(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert command("--seeds", "0,1") == 0
    output = capsys.readouterr()
    _title, header, *_, last = output.out.splitlines(keepends=True)
    assert header.split() == ["Model", "Brightness", "↑"]
    assert read_closing_line(last) == ClosingLine("out", {"ok": 4}, "python -m bench report out")
    assert "[4/4 videos] walk · p002 · seed 1: ok" in output.err
    records = Store("out").records()
    assert [(r.prompt.id, r.seed) for r in records] == [("p001", 0), ("p001", 1), ("p002", 0), ("p002", 1)]
    for record in records:
        frames = np.concatenate(list(read_video(Store("out").video_path(record))))
        assert frames.shape == (21, 16, 24, 3)
        assert record.seams == (8, 13, 18)
        assert record.scores["brightness"].value == pytest.approx(frames.mean())
        assert record.scores["brightness"].parts == {"seams": 3}
        assert len(record.scores["brightness"].series["grey"]) == 21
        assert record.video_sha256 == file_digest(Store("out").video_path(record))
        assert record.cost["seconds_per_frame"] is not None
    assert len({record.start for record in records}) == 4
    assert [record.cost["gflops_per_frame"] for record in records] == [None] * 4  # it runs no network
    assert [record.cost["cold"] for record in records] == [1.0, 0.0, 0.0, 0.0]
    info = Store("out").info()
    assert (info.prompt_set, info.profile, info.seeds, info.methods) == ("p.txt", "tiny", (0, 1), ("walk",))
    assert info.settings["methods"]["walk"] == {"chunk": 5, "pause": 0.0}


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports")
def test_a_run_with_default_prompts_points_to_the_full_table(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    table = 'whole_table = "all 50.zip"\n'
    Path("tiny.toml").write_text(table + Path("tiny.toml").read_text().replace('"long50"', '"p.txt"'))
    write_first_chunks(here)
    own = ("run", "--methods", "walk", "--out", "out", "--profile", "tiny.toml", "--plugin", "plugin.py", "--metrics")
    end = "python -m bench report 'all 50.zip' --out page\n"
    assert call(*own, "brightness") == 0
    assert "precomputed" not in capsys.readouterr().err  # the bundle does not exist yet
    Path("all 50.zip").touch()
    assert call(*own, "brightness") == 0
    assert capsys.readouterr().err.endswith(f"For precomputed results on all prompts: {end}")
    assert call(*own, "brightness", "--prompts", "p.txt") == 0
    assert "precomputed" not in capsys.readouterr().err


NETWORK = """
import torch
from functools import cached_property
from generators.load_times import loading_weights

@method(name="network", title="Network", paper="", licence="none", continues_start=True)
@dataclass
class Network:
    '''Multiplies noise of the global generator, and calls itself a user of the newer switch of TF32.'''
    device: str = "cpu"

    @cached_property
    @loading_weights()
    def size(self):
        return 5

    def generate(self, request, start):
        torch.backends.cuda.matmul.fp32_precision = "tf32"
        for _ in range(request.num_frames - len(start.frames)):
            product = torch.rand(4, self.size) @ torch.rand(5, 6)
            yield np.full_like(start.frames[-1:], int(9 * product.mean()))

@method(name="compiled", title="Compiled", paper="", licence="none", continues_start=True)
@dataclass
class Compiled(Network):
    '''Runs its network only where nobody counts.'''

    def generate(self, request, start):
        assert self.size and not torch._C._dispatch_tls_is_dispatch_key_included("TESTING_ONLY_GenericMode")
        yield from super().generate(request, start)

@metric(name="product", title="Product", unit="", better="higher", version="1")
@dataclass
class Product(Brightness):
    def begin(self, prompt, fps):
        torch.backends.cuda.matmul.fp32_precision = "ieee"
        return super().begin(prompt, fps)
"""


@pytest.mark.slow
def test_flops_are_counted_once_per_method_and_tf32_settings_are_safe(here: Path) -> None:
    Path("plugin.py").write_text(PLUGIN + NETWORK)
    torch.backends.cuda.matmul.fp32_precision = "tf32"  # set by the calling program
    try:
        assert command("--metrics", "product,brightness", methods="network,compiled") == 0
    finally:
        torch.backends.cuda.matmul.fp32_precision = "none"
    records = [record for record in Store("out").records() if record.method == "network"]
    assert [record.cost["gflops_per_frame"] for record in records] == [pytest.approx(2 * 4 * 5 * 6 / 1e9), None]
    assert records[0].cost["cold"] == 1.0
    assert records[0].cost["loading_seconds"]
    compiled = next(record.cost for record in Store("out").records() if record.method == "compiled")
    assert (compiled["gflops_per_frame"], compiled["cold"]) == (None, 1.0), "it was retried in a fresh process"
    assert compiled["loading_seconds"]
    # Reverse the order, so that FLOPs are counted on the other video, and generate in this process.
    Path("p.txt").write_text("".join(reversed(Path("p.txt").read_text().splitlines(keepends=True))))
    write_first_chunks(here, "again")
    bench.run("network", "p.txt", "tiny.toml", plugins=["plugin.py"], metrics="brightness", out="again")
    assert videos("again") == {name: digest for name, digest in videos("out").items() if "/network/" in name}


def test_the_same_command_again_does_nothing_and_loads_nothing(here: Path) -> None:
    assert command() == 0
    before = {path: path.stat().st_mtime_ns for path in Path("out").glob("cells/*/*")}
    script = (
        f"import sys; from bench.cli import main\ntry: main({arguments()!r})\nfinally: print('torch' in sys.modules)"
    )
    result = subprocess.run(
        [sys.executable, "-c", script], env=environment(), capture_output=True, text=True, check=True
    )
    *_, closing_line, last = result.stdout.splitlines()
    assert read_closing_line(closing_line) == ClosingLine("out", {"ok": 2}, "python -m bench report out")
    assert last == "False"
    assert before == {path: path.stat().st_mtime_ns for path in Path("out").glob("cells/*/*")}


@pytest.mark.slow
def test_the_default_folder_is_found_again(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    words = [w for w in arguments() if w not in ("--out", "out")]
    call(*words)
    (folder,) = Path("results").iterdir()
    assert folder.name.startswith("tiny-")
    call(*words, "--workers", "1")
    assert list(Path("results").iterdir()) == [folder]


def test_parallel_and_serial_runs_give_identical_videos(here: Path) -> None:
    assert command("--seeds", "0,1", methods="walk,still", out="a") == 0
    assert command("--seeds", "0,1", "--executor", "processes", "--workers", "2", methods="walk,still", out="b") == 0
    assert len(videos("a")) == 8
    assert videos("a") == videos("b")
    assert scores("a") == scores("b")


@pytest.mark.slow
def test_a_progress_bar_in_a_worker_leaves_nothing_behind(here: Path) -> None:
    Path("bars.py").write_text(BARS)
    words = [*arguments("--executor", "processes", methods="bars"), "--plugin", "bars.py"]
    write_first_chunks(Path(), "out")
    done = subprocess.run(
        [sys.executable, "-m", "bench", *words], env=environment(), capture_output=True, text=True, timeout=240
    )
    assert (done.returncode, len(videos("out"))) == (0, 2)
    assert "leaked" not in done.stderr


HELD = (
    PLUGIN.replace("time.sleep(self.pause)", "hold(request.seed)")
    + '''
def hold(seed):
    """Waits in the videos of seed 1 as long as there is a file `hold`."""
    while seed and os.path.exists("hold"):
        open("held", "w").close()
        time.sleep(0.01)
'''
)


@pytest.mark.slow
def test_a_resumed_run_completes_the_first_prompt_first(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    Path("first.txt").write_text("a red circle\n")
    assert command("--prompts", "first.txt", methods="pan") == 0
    assert command(methods="pan,still") == 0
    lines = re.findall(r"\[./3 videos\] (\w+ · \w+)", capsys.readouterr().err)
    assert lines == ["still · p001", "pan · p002", "still · p002"]


def test_a_killed_run_resumes_with_identical_videos(here: Path) -> None:
    Path("plugin.py").write_text(HELD)
    assert command("--seeds", "0,1", out="whole") == 0
    write_first_chunks(Path(), "killed")
    Path("hold").touch()
    words = [sys.executable, "-m", "bench", *arguments("--seeds", "0,1", out="killed")]
    with subprocess.Popen(words, env=environment(), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        while not Path("held").exists():
            assert process.poll() is None, "it came to its end before it could be killed"
            time.sleep(0.02)
        process.kill()
    Path("hold").unlink()
    assert len(list(Path("killed").glob("cells/walk/*.json"))) == 1
    assert list(Path("killed").rglob(".tmp-*")), "no video was half written: nothing was tested"
    assert command("--seeds", "0,1", out="killed") == 0
    assert sorted(videos("killed").values()) == sorted(videos("whole").values())
    assert scores("killed") == scores("whole")
    assert not list(Path("killed").rglob(".tmp-*"))


@pytest.mark.usefixtures("shared_imports")
def test_another_metric_is_scored_on_the_finished_videos(here: Path) -> None:
    assert command() == 0
    before = videos("out")
    changed = {path: path.stat().st_mtime_ns for path in Path("out").glob("cells/*/*.mkv")}
    assert command("--metrics", "brightness,scuts") == 0
    assert all(set(score) == {"brightness", "scuts"} for _, _, score in scores("out"))
    assert before == videos("out")
    assert changed == {path: path.stat().st_mtime_ns for path in Path("out").glob("cells/*/*.mkv")}


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports")
def test_changed_settings_of_a_metric_are_scored_again(here: Path) -> None:
    assert command() == 0
    old = scores("out")
    assert command("--set", "metrics.brightness.gain=2.0") == 0
    for (_, _, before), (_, _, after) in zip(old, scores("out"), strict=True):
        assert after["brightness"] == pytest.approx(2 * before["brightness"])


def test_a_plugin_edited_during_a_run_is_not_stored_under_its_old_key(here: Path) -> None:
    plugin = Path("plugin.py")
    catalog = find_plugins([str(plugin)])
    spec = plan(catalog, load_profile("tiny.toml"), methods="walk", prompts="", seeds=None, plugins=[str(plugin)])
    plugin.write_text(plugin.read_text() + "\n# edited\n")
    with pytest.raises(StoreError, match=r"plugin plugin\.py changed while the command ran"):
        Worker(spec, Store("out")).run(Task("video", spec.cells[0]))


KEPT = """
from dataclasses import dataclass
import weakref
import numpy as np
from generators.api import method

@method(name="watcher", title="Watcher", paper="", licence="none", continues_start=False)
@dataclass
class Watcher:
    '''Fails if anybody still holds the chunk before the last one.'''

    def generate(self, request, start):
        chunks = []
        for _ in range(request.num_frames):
            assert len(chunks) < 2 or chunks[-2]() is None, "an earlier chunk is still held"
            chunk = np.zeros((1, request.height, request.width, 3), np.uint8)
            chunks.append(weakref.ref(chunk))
            yield chunk
            del chunk
"""


@pytest.mark.slow
def test_frames_are_streamed_and_released(here: Path) -> None:
    Path("watcher.py").write_text(KEPT)
    assert command("--plugin", "watcher.py", methods="watcher") == 0
    assert {record.reason for record in Store("out").records()} == {""}


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports")
def test_files_are_synced_before_renaming_and_videos_before_records(
    here: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    done: list[tuple[str, str]] = []
    real_fsync, real_replace = os.fsync, os.replace

    def fsync(descriptor: int) -> None:
        inode = os.fstat(descriptor).st_ino
        (name,) = [path.name for path in (Path("out"), *Path("out").rglob("*")) if path.stat().st_ino == inode]
        done.append(("fsync", name))
        real_fsync(descriptor)

    def replace(source: Any, target: Any, **options: Any) -> None:
        done.append(("replace", Path(target).name))
        real_replace(source, target, **options)

    monkeypatch.setattr(os, "fsync", fsync)
    monkeypatch.setattr(os, "replace", replace)
    assert command() == 0
    for record in Store("out").records():
        video, written = done.index(("replace", f"{record.key}.mkv")), done.index(("replace", f"{record.key}.json"))
        assert video < written
        for at in (video, written):
            assert done[at - 1][0] == "fsync"  # the content
            assert done[at - 1][1].startswith(".tmp-")
            assert done[at + 1] == ("fsync", "walk")  # the folder too, so that the new name is durable


@pytest.mark.usefixtures("shared_imports")
def test_a_new_version_of_a_metric_is_scored_again_on_the_same_videos(here: Path) -> None:
    shine = BRIGHTNESS.replace("brightness", "shine")
    for version in ("1", "2"):
        Path("metric.py").write_text(shine.replace('version="1"', f'version="{version}"'))
        before = videos("out")
        assert command("--plugin", "metric.py", "--metrics", "shine") == 0
        (scored,) = {record.scores["shine"].version for record in Store("out").records()}
        assert re.fullmatch(rf"{version}\+[0-9a-f]{{8}}", scored)  # the version and the file's hash
    assert videos("out") == before


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
@pytest.mark.usefixtures("shared_imports")
def test_another_list_of_prompts_in_the_same_folder_adds_to_the_means(here: Path) -> None:
    for texts in ("A\nB\nC\nD\n", "B\nC\nD\nE\n"):
        Path("p.txt").write_text(texts)
        write_first_chunks(Path())
        assert call(*arguments()) == 0
    assert call("report", "--out", "out") == 0
    (row,) = csv.DictReader(Path("out/report/table1.csv").read_text().splitlines())
    grid = json.loads(Path("out/run.json").read_text())["cells"]
    files = [json.loads(Path(f"out/cells/{cell}.json").read_text()) for cell in grid]
    assert sorted(file["prompt"]["text"] for file in files) == list("ABCDE")
    assert (row["brightness_n"], row["brightness_undefined"]) == ("5", "0")
    assert float(row["brightness_mean"]) == pytest.approx(fmean(f["scores"]["brightness"]["value"] for f in files))


def test_a_duplicate_prompt_is_generated_once(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    Path("p.txt").write_text("A\nB\nA\n")
    assert call(*arguments("--dry-run")) == 0
    captured = capsys.readouterr()
    assert "p.txt repeats 1 of its prompts" in captured.err
    assert "walk   2 " in captured.out


def test_no_first_chunk_is_generated_if_no_method_needs_it(tmp_path: Path) -> None:
    """The ground truth renders its own videos. Generating a first chunk would need weights, which are missing."""
    settings = ["--set", "first_chunk.weights=missing", "--metrics", "scuts", "--set", "run.executor=serial"]
    out = str(tmp_path / "out")
    assert call("run", "--methods", "truth", "--prompts", "1", "--frames", "16", "--out", out, *settings) == 0
    (record,) = Store(out).records()
    assert (record.status, record.num_frames, record.start) == ("ok", 16, "")
    assert not list(Path(out, "starts").glob("*.mkv"))


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports")
def test_a_first_chunk_longer_than_the_video_is_truncated(here: Path) -> None:
    write_first_chunks(Path(), overrides=["video.num_frames=5"])
    assert call(*arguments("--frames", "5")) == 0
    assert [(record.num_frames, record.seams) for record in Store("out").records()] == [(5, ())] * 2


@pytest.mark.parametrize(
    ("options", "code", "words"),
    [
        (["--methods", "stil"], 2, "unknown method 'stil'"),
        (["--metrics", "mwae"], 2, "unknown metric 'mwae'"),
        (["--profile", "huge"], 2, "unknown profile 'huge'"),
        (["--prompts", "none.txt"], 2, "prompt list none.txt cannot be read"),
        (["--prompts", "empty.txt"], 2, "empty.txt contains no prompts"),
        (["--prompts", "0"], 2, "--prompts 0"),
        (["--frames", "0"], 2, "video.num_frames: Expected 'int' >= 1"),
        (["--frames", "-4"], 2, "video.num_frames: Expected 'int' >= 1"),
        (["--frames", "many"], 2, "is not a valid integer"),
        (["--seeds", str(2**64)], 2, f"expected integers from 0 to {2**64 - 1}"),
        (["--seeds", "9" * 5000], 2, "expected integers"),
        (["--seeds", "-1"], 2, "--seeds '-1': expected integers"),
        (["--executor", "threads"], 2, "run.executor: Invalid enum value 'threads'. Available: serial, processes, ray"),
        (["--set", "x"], 2, "write it as section.key=value"),
        (["--nonsense"], 2, "No such option"),
        (["--plugin", "raises.py"], 3, "plugin raises.py: import raised RuntimeError: no cheese"),
        (["--plugin", "none.py"], 3, "cannot be read"),
        (["--out", "p.txt/out"], 4, "p.txt/out: cannot write results there (Not a directory)"),
    ],
)
def test_bad_input_gives_a_one_line_error_and_the_right_exit_code(
    here: Path, capsys: pytest.CaptureFixture[str], options: list[str], code: int, words: str
) -> None:
    Path("empty.txt").write_text("\n \n")
    Path("raises.py").write_text("raise RuntimeError('no cheese')")
    assert call(*arguments(), *options) == code
    error = capsys.readouterr().err
    assert words in error.replace(str(here) + "/", "")
    assert "Traceback" not in error


@pytest.mark.slow
@pytest.mark.parametrize("words", [["--help"], ["run", "--help"], ["list", "methods"], ["list", "metrics"]])
def test_help_and_lists_load_nothing_heavy(words: list[str]) -> None:
    script = (
        "import sys; from bench.cli import main\n"
        f"try: main({words!r})\n"
        "finally: print(sorted({'torch', 'diffusers', 'cv2', 'av', 'matplotlib', 'open_clip'} & sys.modules.keys()))"
    )
    options: dict[str, Any] = {"env": environment(), "capture_output": True, "text": True, "check": True}
    result = subprocess.run([sys.executable, "-c", script], **options)
    assert result.stdout.endswith("[]\n")


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports")
def test_run_json_is_written_before_the_first_video(here: Path) -> None:
    options = ["--set", "methods.faulty.fault=raises"]
    assert command(*options, methods="faulty") == 1
    content = json.loads(Path("out/run.json").read_text())
    assert content["schema"] == 1
    assert len(content["cells"]) == 2
    assert content["plugins"] == [str(here / "plugin.py")]
