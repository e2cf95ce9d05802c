"""Several `run` and `score` commands add models to one results folder."""

import csv
import json
import shutil
from pathlib import Path
from unittest.mock import Mock

import numpy as np
import pytest

from bench import load
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.errors import ConfigError
from bench.planning.grid import plan
from bench.store.ffv1 import VideoWriter
from bench.store.store import Store
from generators.api import InitialChunk
from tests.support.commands import call
from tests.support.tiny_grid import BRIGHTNESS, PROFILE, write_inputs

pytestmark = pytest.mark.usefixtures("blank_figures")

SHORT = PROFILE.replace("num_frames = 21", "num_frames = 12") + "[metrics.brightness]\ngain = 2.0\n"

CIRCLE, SQUARE = "a red circle", "a blue square"

READER = """
@metric(name="reader", title="Reader", unit="", better="higher", version="1")
@dataclass
class Reader:
    def begin(self, prompt, fps):
        self.prompt = prompt
        return self

    def update(self, frames):
        pass

    def window(self, series, start, stop):
        return 1.0

    def compute(self, seams=()):
        changes = getattr(self.prompt, "changes", ())
        return Score(1.0, {"text": "; ".join(f"{at} {text}" for at, text in changes)}, {})
"""


@pytest.fixture
def workdir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Create a run of `still` in `out`, and external videos with the gray levels 10, 20 and 30."""
    monkeypatch.chdir(tmp_path)
    write_inputs(tmp_path, BRIGHTNESS, SHORT, f"{CIRCLE}\n{SQUARE}\n")
    spec = plan(
        find_plugins(), load_profile("tiny.toml", ["run.metrics=[]", "metrics={}"]), methods="still", prompts="p.txt"
    )
    (tmp_path / "out" / "starts").mkdir(parents=True)
    for cell in spec.cells:
        frames = np.full((8, 16, 24, 3), len(cell.prompt.text), np.uint8)
        Store("out").first_chunks.publish(cell.start_key, InitialChunk(frames, frames), 8.0, {})
    assert run("still") == 0
    for level in (10, 20, 30):
        with VideoWriter(Path(f"{level}.mkv"), 8.0) as video:
            video.write(np.full((12, 16, 24, 3), level, np.uint8))
    return tmp_path


def run(methods: str, prompts: str = "p.txt", *more: str) -> int:
    options = ("--profile", "tiny.toml", "--plugin", "plugin.py", "--prompts", prompts)
    return call("run", "--methods", methods, "--out", "out", *options, *more)


def score(*rows: tuple[str, str, str, str], options: tuple[str, ...] = ()) -> int:
    with Path("m.csv").open("w", newline="") as file:
        csv.writer(file).writerows([("path", "prompt", "method", "seed"), *rows])
    return call("score", "--manifest", "m.csv", "--out", "out", "--plugin", "plugin.py", "--no-cache", *options)


def read_means() -> dict[str, float]:
    """Return the mean scores by model title."""
    assert call("report", "--out", "out") == 0
    with Path("out/report/table1.csv").open() as file:
        return {row["title"]: float(row["brightness_mean"]) for row in csv.DictReader(file)}


def test_external_videos_are_scored_with_changing_prompts(workdir: Path) -> None:
    """A generated video gets the same scores when it is passed to `score`."""
    changing = [{"at": 0, "text": CIRCLE}, {"at": 6, "text": SQUARE}]
    later = [changing[0], {"at": 7, "text": SQUARE}]
    Path("p.jsonl").write_text(f"{json.dumps(changing)}\n{json.dumps(later)}\n")
    Path("plugin.py").write_text(Path("plugin.py").read_text() + READER)
    shutil.rmtree("out/cells")
    assert run("still", "p.jsonl", "--set", "run.metrics=['reader']") == 0
    stored = next(record for record in Store("out").records() if record.prompt.changes)
    again = (str(Store("out").video_path(stored)), stored.prompt.id, "Again", "")
    assert score(again, options=("--metrics", "reader")) == 0
    both = [
        record.scores["reader"].parts["text"] for record in Store("out").records() if record.prompt == stored.prompt
    ]
    assert both == [f"{stored.prompt.changes[0].at} {SQUARE}"] * 2


@pytest.mark.slow
def test_external_videos_join_a_run_by_prompt_or_id(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    before = Store("out").info()
    capsys.readouterr()
    rows = [
        ("10.mkv", "a  red circle ", "Ours", ""),
        ("20.mkv", "p002", "Ours", "0"),
        ("30.mkv", "a green star", "Ours", ""),
        ("30.mkv", CIRCLE, "Ours", "7"),
        ("30.mkv", "", "Ours", ""),
    ]
    assert score(*rows) == 0
    stderr = capsys.readouterr().err
    assert "skipped 3 videos that match no prompt and seed of out: " in stderr
    for words in ("30.mkv (prompt 'a green star')", "30.mkv (seed 7)", "30.mkv (no prompt)"):
        assert words in stderr
    after = Store("out").info()
    assert (after.prompts, after.seeds, after.profile) == (before.prompts, before.seeds, before.profile)
    assert after.methods == ("still", "ours")
    # scored with the settings of the run, so that the rows can be compared: the gain is 2
    assert read_means() == {"Still": 2.0 * (len(CIRCLE) + len(SQUARE)) / 2, "Ours": 30.0}
    scores = load("out")
    assert scores["settings_hash"].nunique() == 1
    assert set(scores["prompt"]) == {CIRCLE, SQUARE}


@pytest.mark.core
@pytest.mark.slow
def test_models_of_earlier_commands_are_kept(workdir: Path) -> None:
    score(("10.mkv", CIRCLE, "Ours", ""))
    assert run("pan") == 0
    assert list(read_means()) == ["Ours", "Pan", "Still"]  # models first, then trivial baselines
    methods = json.loads(Path("out/run.json").read_text())["methods"]
    assert methods == ["pan", "still", "ours"]
    assert call("report", "--out", "out", "--methods", "pan,ours") == 0
    assert run("still") == 0
    assert json.loads(Path("out/run.json").read_text())["methods"] == methods


@pytest.mark.slow
def test_model_replaces_only_the_model_of_the_same_name(workdir: Path) -> None:
    score(("10.mkv", CIRCLE, "Ours", ""), ("20.mkv", SQUARE, "Ours", ""))
    score(("30.mkv", CIRCLE, "Theirs", ""))
    score(("20.mkv", CIRCLE, "Ours", ""))
    assert read_means() == {"Still": 25.0, "Ours": 40.0, "Theirs": 60.0}


@pytest.mark.slow
def test_external_model_of_another_length_is_not_ranked(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with VideoWriter(Path("long.mkv"), 8.0) as video:
        video.write(np.full((15, 16, 24, 3), 90, np.uint8))
    score(("long.mkv", CIRCLE, "Long", ""), ("20.mkv", CIRCLE, "Ours", ""))
    assert call("report", "--out", "out") == 0
    output = capsys.readouterr().out
    lengths = "15 frames (Long) or 12 frames (Ours)"
    assert f"Long and Ours cannot be compared: the videos have {lengths}; pass --frames 12 to `report`" in output
    assert output.splitlines()[-1].startswith("For a paper, take paper-table.tex, ")
    assert "Long" in Path("out/report/paper-table.tex").read_text()
    with Path("out/report/table1.csv").open() as file:
        flags = {row["title"]: (row["flags"], row["ranked"]) for row in csv.DictReader(file)}
    assert flags["Long"] == ("other length", "False")
    assert flags["Ours"] == ("", "True")
    assert score(("long.mkv", CIRCLE, "Long", ""), options=("--frames", "12", "--redo", "all")) == 0
    assert call("report", "--out", "out") == 0
    assert "other length" not in Path("out/report/table1.csv").read_text()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("row", "sentence"),
    [
        (
            ("10.mkv", "a green star", "Ours", ""),
            "none of these videos matches a prompt and seed of out (p.txt, seeds 0): ",
        ),
        (("10.mkv", "", "Ours", ""), "10.mkv (no prompt)"),
        (("10.mkv", CIRCLE, "Still", ""), "out already has a model 'still' with generated videos"),
    ],
)
def test_incompatible_videos_are_rejected_before_work_starts(
    workdir: Path, capsys: pytest.CaptureFixture[str], row: tuple[str, str, str, str], sentence: str
) -> None:
    before = Path("out/run.json").read_bytes()
    assert score(row) == 2
    assert sentence in capsys.readouterr().err
    assert Path("out/run.json").read_bytes() == before


@pytest.mark.slow
def test_method_cannot_reuse_the_name_of_an_external_model(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    score(("10.mkv", CIRCLE, "pan", ""))
    assert run("pan") == 2
    assert "out already has a model 'pan' with external videos" in capsys.readouterr().err


@pytest.mark.slow
def test_report_of_several_folders_needs_an_output_directory(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert (
        call("score", "10.mkv", "20.mkv", "30.mkv", "--out", "more", "--metrics", "brightness", "--plugin", "plugin.py")
        == 0
    )
    assert call("report", "out", "more") == 2
    assert "needs an output folder. Pass --out" in capsys.readouterr().err
    assert call("report", "out", "more", "--out", "both") == 0
    assert Path("both/index.html").is_file()
    assert not Path("out/report").exists()
    text = Path("both/table1.txt").read_text()
    assert "out and more do not have the same prompts" in text
    assert "was computed with 2 different settings" in text


def test_verify_reports_a_modified_external_video(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    score(("10.mkv", CIRCLE, "Ours", ""), ("20.mkv", SQUARE, "Ours", ""))
    assert call("verify", "out") == 0
    shutil.copy("30.mkv", "10.mkv")
    capsys.readouterr()
    assert call("verify", "out") != 0
    output = capsys.readouterr()
    assert "10.mkv: the video has changed since it was scored" in output.out + output.err


def test_model_lost_in_a_concurrent_write_of_run_json_is_restored(workdir: Path) -> None:
    """Two commands read and write run.json. The one that finishes last notices that its model is missing."""
    shutil.copy("out/run.json", "before.json")
    Path("plugin.py").write_text(
        BRIGHTNESS.replace(
            "return Sum(self)", "import shutil; shutil.copy('before.json', 'out/run.json'); return Sum(self)"
        )
    )
    assert score(("10.mkv", CIRCLE, "Ours", ""), options=("--accept-changes",)) == 0
    assert Store("out").info().methods == ("still", "ours")


@pytest.mark.slow
@pytest.mark.parametrize("before", [False, True])
def test_setting_of_a_failed_command_is_not_stored(
    before: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    with VideoWriter(Path("a.mkv"), 8.0) as video:
        video.write(np.full((12, 32, 32, 3), 7, np.uint8))
    words = ["score", "a.mkv", "--no-cache", "--out", "out", "--metrics"]
    assert not before or call(*words, "scuts", "--profile", "mini") == 0
    with monkeypatch.context() as patch:
        rejecting = Mock(side_effect=ConfigError("nobody answers"))
        patch.setattr("bench.execution.executors.open_executor", rejecting)
        assert call(*words, "scuts", "--profile", "mini", "--executor", "ray", "--redo", "all") == 2
    assert Store("out").exists() == before
    assert not before or Store("out").info().settings["run"]["executor"] != "ray"


@pytest.mark.usefixtures("without_downloaded_weights")
def test_settings_that_produced_no_score_are_not_reused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    with VideoWriter(Path("a.mkv"), 8.0) as video:
        video.write(np.full((12, 32, 32, 3), 7, np.uint8))
    words = ["score", "a.mkv", "--metrics", "clip", "--no-cache", "--executor", "serial", "--out", "out"]
    assert call(*words, "--profile", "mini", "--set", "metrics.clip.weights=mini:none") == 1
    assert Store("out").info().settings["metrics"]["clip"]["weights"] == "mini:none"
    call(*words)
    assert Store("out").info().settings["metrics"]["clip"]["weights"] != "mini:none"
