"""The `score` command: inputs, prompts, chunk boundaries, and reuse of results by later commands."""

import csv
import hashlib
import json
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import av
import numpy as np
import pytest

from bench.cli import main
from bench.errors import StoreError
from bench.store.external_videos import video_digest
from bench.store.store import Store
from metrics.decoding import frame_files, read_frames
from metrics.features.cache import content_hash
from tests.e2e.score.scoring import (
    PLUGIN,
    get_brightness,
    load_model_titles,
    load_records,
    replace_stored_score,
    score,
    write,
)
from tests.support.commands import ClosingLine, read_closing_line, read_counts

pytestmark = pytest.mark.usefixtures("shared_imports")


@pytest.mark.parametrize("video", ["a.mkv", "pictures"])
def test_a_video_is_hashed_once(here: Path, monkeypatch: pytest.MonkeyPatch, video: str) -> None:
    hashed, real = [], hashlib.file_digest

    def digest(file: Any, name: str) -> Any:
        hashed.append(Path(file.name).name)
        return real(file, name)

    monkeypatch.setattr("bench._system.file_state.TIMESTAMP_RESOLUTION", 0.0)  # as if it had been written long ago
    monkeypatch.setattr(hashlib, "file_digest", digest)
    with pytest.raises(SystemExit):
        main(["score", video, "--metrics", "scuts", "--out", "out", "--executor", "serial"])
    (record,) = Store("out").records()
    files = [file.name for file in frame_files(Path(video))] if video == "pictures" else [video]
    assert [name for name in hashed if name in files] == files
    assert record.video_sha256 == video_digest(Path(video))
    assert record.content == content_hash(Path(video))


@pytest.mark.slow
def test_plugin_metric_is_scored_unless_other_metrics_are_requested(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    Path("light.toml").write_text('extends = "mini"\nname = "light"\n[run]\nmetrics = ["scuts"]\n')
    for options, scored in (([], True), (["--metrics", "scuts"], False)):
        with pytest.raises(SystemExit):
            main(
                [
                    "score",
                    "a.mkv",
                    "--plugin",
                    "plugin.py",
                    "--profile",
                    "light.toml",
                    "--out",
                    f"out{scored}",
                    *options,
                ]
            )
        captured = capsys.readouterr()
        assert ("Brightness ↑" in captured.out) == scored
        assert ("plugin metric brightness is not scored" in captured.err) != scored


@pytest.mark.slow
def test_files_folders_and_globs_are_scored(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    content = score("[ab].mkv", "pictures")
    assert get_brightness(content) == [10, 30, 5]
    assert [video["num_frames"] for video in content["videos"]] == [24, 12, 11]
    assert content["rows"][0]["mean"] == {"brightness": 15}
    output = capsys.readouterr()
    last = read_closing_line(output.out.splitlines()[-1])
    assert last == ClosingLine("results/scores", {"ok": 3}, "python -m bench report results/scores")
    assert "[3/3 videos] pictures: ok" in output.err
    assert "frames/s" in output.err
    assert [record["source"] for record in load_records()] == [
        f"{here}/{name}" for name in ("a.mkv", "b.mkv", "pictures")
    ]
    assert all(len(record["content"]) == 64 and record["video_bytes"] > 0 for record in load_records())


@pytest.mark.slow
def test_score_that_is_no_longer_requested_does_not_fail_the_command(here: Path) -> None:
    score("a.mkv", "--set", "metrics.brightness.limit=20", metrics="brightness,scuts", code=1)
    score("a.mkv", metrics="scuts")


@pytest.mark.slow
def test_an_edited_metric_scores_again(here: Path) -> None:
    assert get_brightness(score("a.mkv")) == [10]
    Path("plugin.py").write_text(PLUGIN.replace("float(f.mean())", "2 * float(f.mean())"))
    assert get_brightness(score("a.mkv")) == [20]


def test_second_command_reuses_stored_scores(here: Path) -> None:
    assert get_brightness(score("a.mkv", "b.mkv")) == [10, 30]
    replace_stored_score(10.0, 11.0)
    assert get_brightness(score("a.mkv", "b.mkv")) == [11, 30]
    assert get_brightness(score("a.mkv", "b.mkv", "--redo", "all")) == [10, 30]
    replace_stored_score(10.0, 11.0)
    assert get_brightness(score("a.mkv", "b.mkv", "--chunk", "4")) == [10, 30]
    replace_stored_score(10.0, 11.0)
    assert get_brightness(score("a.mkv", "b.mkv", "--set", "metrics.brightness.limit=40")) == [10, 30]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["csv", "jsonl"])
def test_a_manifest_gives_prompts_and_groups(here: Path, kind: str) -> None:
    rows = [
        {"path": "a.mkv", "prompt": "a cat, asleep", "method": "x", "seed": "0"},
        {"path": "b.mkv", "prompt": "a dog", "method": "y", "seed": "1"},
        {"path": "one.mkv", "prompt": "", "method": "y", "seed": "2"},
    ]
    folder = Path("lists")
    folder.mkdir()
    for row in rows:
        row["path"] = f"../{row['path']}"
    if kind == "csv":
        lines = ["path,prompt,method,seed", *(",".join(f'"{v}"' for v in row.values()) for row in rows)]
    else:
        lines = [json.dumps(row) for row in rows]
    (folder / f"m.{kind}").write_text("\n".join(lines))
    content = score("--manifest", f"lists/m.{kind}", code=1)
    assert [video["scores"].get("brightness", {}).get("parts", {}).get("prompt") for video in content["videos"]] == [
        "a cat, asleep",
        "a dog",
        None,
    ]
    assert [(row["method"], row["videos"], row["mean"]["brightness"]) for row in content["rows"]] == [
        ("x", 1, 10),
        ("y", 2, 30),
    ]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "seams"),
    [
        (["--seams", "16,8"], "8,16"),
        (["--chunk", "6", "--first", "4"], "4,10,16,22"),
        (["--chunk", "10"], "10,20"),
        ([], ""),
    ],
)
def test_boundaries_reach_the_metrics(here: Path, options: list[str], seams: str) -> None:
    content = score("a.mkv", *options)
    assert content["videos"][0]["scores"]["brightness"]["parts"]["seams"] == seams


def test_equal_chunks_are_not_mistaken_for_two_boundaries(here: Path) -> None:
    assert cells_after("--seams", "8,16") == ["8,16"]
    assert cells_after("--first", "8", "--chunk", "16") == ["8"]


def cells_after(*options: str) -> list[str]:
    score("a.mkv", "--frames", "20", *options)
    return [cell["scores"]["brightness"]["parts"]["seams"] for cell in load_records() if cell["num_frames"] == 20]


def test_prompts_come_one_per_video_or_one_for_all(here: Path) -> None:
    Path("p.txt").write_text("first\nsecond\n")
    prompts = [video["prompt"]["text"] for video in score("a.mkv", "b.mkv", "--prompts", "p.txt")["videos"]]
    assert prompts == ["first", "second"]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ([], "no videos to score"),
        (["none*.mp4"], "no videos to score"),
        (["a.mkv", "--manifest", "m.csv"], "already lists the videos"),
        (["--manifest", "m.csv"], "manifest m.csv cannot be read"),
        (["--manifest", "broken.jsonl"], "broken.jsonl, line 1: invalid JSON"),
        (["--manifest", "pathless.csv"], "pathless.csv, row 2: no `path`"),
        (["--manifest", "plugin.py"], "Use a .csv, .tsv, .txt, .json"),
        (["a.mkv", "--prompts", "three.txt"], "three.txt has 3 prompts for 1 videos"),
        (["a.mkv", "--seams", "0"], "expected positive frame numbers"),
        (["a.mkv", "--seams", "8", "--chunk", "8"], "not both"),
        (["a.mkv", "--chunk", "0", "--first", "0"], "must be at least 1"),
        (["a.mkv", "--first", "8"], "--first requires --chunk"),
        (["a.mkv", "--frames", "1"], "not in the range"),
        (["a.mkv", "--profile", "huge"], "unknown profile"),
        (["a.mkv", "pictures/0.png", "--title", "Both"], "one model, but the videos belong to 2"),
        (
            ["--manifest", "rows.csv", "--method", "mine"],
            "already names the models in its `method` column. Remove --method",
        ),
        (["--manifest", "twice.csv"], "a.mkv and b.mkv both have model 'here', prompt 'a cat' and seed 3"),
        (["--manifest", "seeds.csv"], "a.mkv: seed 'two' is not an integer"),
    ],
)
def test_bad_input_gives_a_one_line_error(
    here: Path, capsys: pytest.CaptureFixture[str], words: list[str], message: str
) -> None:
    Path("broken.jsonl").write_text("{")
    Path("pathless.csv").write_text("path,prompt\n,x\n")
    Path("three.txt").write_text("a\nb\nc\n")
    Path("rows.csv").write_text("path,method\na.mkv,Mine!\nb.mkv,mine\n")
    Path("twice.csv").write_text("path,prompt,method,seed\na.mkv,a cat,here,3\nb.mkv,a cat,here,3\n")
    Path("seeds.csv").write_text("path,seed\na.mkv,two\n")
    Path("columns.csv").write_text("path,author\na.mkv,Ada\n")
    score(*words, code=2)
    assert message in capsys.readouterr().err


def test_results_are_printed_even_if_the_json_cannot_be_written(
    here: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(*_: object) -> None:
        raise StoreError("all.json: cannot be written (No space left on device)")

    monkeypatch.setattr("bench.reporting.terminal.scores_table.write_results", full)
    score("a.mkv", "--details", code=4)
    captured = capsys.readouterr()
    assert "a.mkv" in captured.out
    assert "No space left" in captured.err


@pytest.mark.slow
def test_globs_pair_with_prompts_in_the_order_of_numbers(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    names = [f"clip_{i}.mkv" for i in range(1, 13)]
    for name in names:
        shutil.copy("b.mkv", name)
    Path("p.txt").write_text("".join(f"prompt {i}\n" for i in range(1, 13)))
    in_order = [f"prompt {i}" for i in range(1, 13)]
    assert [v["prompt"]["text"] for v in score("clip_*.mkv", "--prompts", "p.txt")["videos"]] == in_order
    capsys.readouterr()
    main(["score", *sorted(names), "--prompts", "p.txt", "--dry-run"])
    output = capsys.readouterr()
    assert "clip_1.mkv   prompt 1    the number in their names, from 1" in output.err
    assert "clip_10.mkv  prompt 10" in output.out


@pytest.mark.slow
def test_a_dry_run_says_what_would_be_scored_and_changes_nothing(
    here: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    words = ["score", "[ab].mkv", "--metrics", "brightness", "--plugin", "plugin.py", "--executor", "serial"]
    before = sorted(Path().rglob("*"))
    main([*words, "--dry-run"])
    output = capsys.readouterr().out
    assert "2 videos to score, 0 to score again, by this process" in output
    assert "results/scores has no timings yet for" in output
    main([*words, "--dry-run", "--shard", "2/2"])
    assert "1 video to score" in capsys.readouterr().out
    assert sorted(Path().rglob("*")) == before
    score("a.mkv")
    replace_stored_score(10.0, 99.0)
    capsys.readouterr()
    main([*words, "--dry-run", "--set", "metrics.brightness.limit=7"])
    output = capsys.readouterr().out
    assert "1 video to score, 1 to score again" in output
    assert [line.split()[1:4] for line in output.splitlines() if line.startswith(f"{here.name} ")] == [["2", "1", "1"]]
    assert [record["scores"]["brightness"]["value"] for record in load_records()] == [99.0]


@pytest.mark.parametrize("name", ["https://huggingface.co/google/siglip", "hf.co/google/siglip"])
def test_a_url_as_a_hub_model_is_explained(here: Path, capsys: pytest.CaptureFixture[str], name: str) -> None:
    with pytest.raises(SystemExit, match="1"):
        main(["score", "a.mkv", "--prompts", "a kite", "--metrics", "clip", "--set", f"metrics.clip.model=hub:{name}"])
    assert "Write it as hub:google/siglip" in capsys.readouterr().err


def test_a_dry_run_names_the_metrics_whose_weights_are_missing(
    here: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("bench.planning.readiness.find_weights", lambda *_: None)
    main(["score", "a.mkv", "--metrics", "mawe,scuts,clip", "--dry-run"])
    output = capsys.readouterr().out
    assert "skipping mawe and clip: weights are missing. Run `python -m bench fetch mawe clip`" in output
    main(["score", "a.mkv", "--metrics", "mawe,scuts", "--flow", "dis", "--dry-run"])
    assert "skipping" not in capsys.readouterr().out


def test_moved_video_is_missing_not_corrupt(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    score("a.mkv", "b.mkv")
    Path("a.mkv").rename("moved.mkv")
    capsys.readouterr()
    with pytest.raises(SystemExit) as end:
        main(["verify", "results/scores"])
    output = capsys.readouterr().out
    assert end.value.code == 0
    assert "a.mkv: moved or deleted. Its scores are intact" in output
    assert output.endswith("2 records, 1 videos, 0 first chunks, 1 external videos moved: all intact\n")


@pytest.mark.slow
def test_shards_partition_external_videos(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert get_brightness(score("[ab].mkv", "pictures", "--shard", "1/2")) == [10, 5]
    assert read_counts(capsys.readouterr().out) == {"ok": 2}
    replace_stored_score(10.0, 99.0)
    assert get_brightness(score("[ab].mkv", "pictures", "--shard", "2/2")) == [30]
    assert [record["scores"]["brightness"]["value"] for record in load_records()] == [99, 30, 5]


def test_empty_shard_succeeds(here: Path) -> None:
    score("a.mkv", "b.mkv", "--shard", "3/3")


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_report_states_and_shows_only_the_frames_that_were_read(here: Path) -> None:
    with av.open("raw.h264", "w", format="h264") as raw:  # a raw stream has no duration metadata
        stream = raw.add_stream("libx264", rate=8, options={"bf": "0"})
        stream.codec_context.width, stream.codec_context.height = 32, 32
        stream.codec_context.pix_fmt = "yuv420p"
        for _ in range(12):
            raw.mux(stream.encode(av.VideoFrame.from_ndarray(np.full((32, 32, 3), 90, np.uint8), format="rgb24")))
        raw.mux(stream.encode())
    Path("m.csv").write_text("path,method\na.mkv,whole\nraw.h264,raw\n")
    score("--manifest", "m.csv")
    Path("m.csv").write_text("path,method\na.mkv,limited\none.mkv,single\n")
    score("--manifest", "m.csv", "--frames", "8", code=1)
    main(["report", "--out", "results/scores"])
    with Path("results/scores/report/table1.csv").open() as file:
        flags = {row["title"]: row["flags"] for row in csv.DictReader(file)}
    assert flags["whole"] == ""  # It is paired with `limited` by file name, and was read completely.
    assert flags["raw"].endswith("completeness unknown 1/1; rate assumed 1/1")
    assert "first 8 frames" in flags["limited"]
    page = Path("results/scores/report/index.html").read_text()
    assert "limited: only the first 8 frames of its videos were scored" in page
    assert "raw: its videos state no frame rate: 10 frames a second assumed" in page
    lengths = {
        path.name.count("-8-"): len(decoded(path)) for path in Path("results/scores/report/videos").glob("*.mp4")
    }
    assert lengths[1] == 8


def decoded(path: Path) -> np.ndarray:
    return np.concatenate(list(read_frames(path)))


@pytest.mark.slow
def test_a_closed_standard_error_does_not_end_a_command(here: Path) -> None:
    options = "--metrics brightness --plugin plugin.py --no-cache"
    command = f"{shlex.quote(sys.executable)} -m bench score a.mkv {options} 2>&-"
    assert subprocess.run(["bash", "-c", command], stdout=subprocess.PIPE, check=False).returncode == 0


def test_folder_expands_to_its_videos_in_numeric_order(here: Path) -> None:
    Path("made").mkdir()
    for number, name in ((9, "a.mkv"), (10, "b.mkv")):
        shutil.copy(name, f"made/{number}.mkv")
    Path("made/notes.txt").write_text("not a video")
    Path("p.txt").write_text("first\nsecond\n")
    content = score("made", "--prompts", "p.txt")
    assert get_brightness(content) == [10, 30]
    assert [video["prompt"]["text"] for video in content["videos"]] == ["first", "second"]
    assert load_model_titles() == {"made": "made"}


@pytest.mark.slow
def test_extra_columns_are_kept(here: Path) -> None:
    Path("m.csv").write_text("path,author,cfg\na.mkv,Ada,7.5\nb.mkv,,\n")
    score("--manifest", "m.csv")
    assert [record["extra"] for record in load_records()] == [
        {"author": "Ada", "cfg": "7.5"},
        {"author": "", "cfg": ""},
    ]
    Path("m.jsonl").write_text('{"path": "a.mkv", "cfg": 7.5, "nested": {"a": [1]}}\n')
    score("--manifest", "m.jsonl")
    assert load_records()[0]["extra"] == {"cfg": "7.5", "nested": '{"a": [1]}'}


def test_missing_seeds_are_numbered_consecutively(here: Path) -> None:
    score("a.mkv", "b.mkv", "--prompts", str(write(here / "p.txt", "a cat\n")))
    assert [(record["prompt"]["id"], record["seed"]) for record in load_records()] == [("p001", 0), ("p001", 1)]


def test_the_same_video_twice_counts_once(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    shutil.copy("a.mkv", "copy.mkv")
    assert get_brightness(score("a.mkv", "copy.mkv", "b.mkv")) == [10, 30]
    assert f"{here}/copy.mkv is the same video as {here}/a.mkv and is counted once" in capsys.readouterr().err


def test_two_processes_give_the_same_scores_as_one(here: Path) -> None:
    serial = get_brightness(score("a.mkv", "b.mkv", "pictures"))
    content = score("a.mkv", "b.mkv", "pictures", "--out", "two", "--executor", "processes", "--workers", "2")
    assert get_brightness(content) == serial


def test_a_setting_that_the_flow_option_would_undo_is_rejected(here: Path, capsys: pytest.CaptureFixture[str]) -> None:
    score("a.mkv", "--flow", "dis", "--set", "metrics.mawe.flow_weights=w.pth", code=2, metrics="mawe")
    assert "Use only --flow NAME --flow-weights FILE" in capsys.readouterr().err
    assert not Path("results/scores/run.json").exists()


@pytest.mark.slow
def test_flow_option_does_not_replace_a_network_that_a_metric_requires(
    here: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TORCH_HOME", str(here))  # no weights here
    fixed = ("dynamic_degree", "motion_drift", "chunk_discontinuity")
    score("a.mkv", "--flow", "dis", metrics=",".join(["mawe", *fixed]), code=1)
    scores = load_records()[0]["scores"]
    assert "weights" not in scores["mawe"]["reason"]  # nothing moves in that video
    assert all("raft_large_C_T_V1" in scores[name]["reason"] for name in fixed)


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
@pytest.mark.parametrize("profile", ["", "paper", "gate"])
def test_the_report_names_a_profile_only_if_the_user_chose_it(here: Path, profile: str) -> None:
    score("a.mkv", *(["--profile", profile] if profile else []), metrics="scuts")
    score("[ab].mkv", metrics="scuts")
    main(["report", "results/scores"])
    for name in ("index.html", "scores.tex"):
        text = Path("results/scores/report", name).read_text().lower().replace("`", "")
        assert (f"profile {profile or 'paper'}" in text) is bool(profile), name


def test_timings_at_another_resolution_predict_nothing(here: Path, run_command) -> None:
    line = "score --metrics brightness --plugin plugin.py --executor serial"
    run_command(line, "a.mkv")
    assert "no timings yet" not in run_command(line, "a.mkv", "--redo", "all", "--dry-run").out
    assert "no timings yet for: brightness" in run_command(f"{line} a.mkv --size 20x20 --redo all --dry-run").out


@pytest.mark.usefixtures("here")
@pytest.mark.parametrize(
    ("options", "skips"), [("--metrics scuts", True), ("--metrics brightness --plugin plugin.py", False)]
)
def test_the_final_garbage_collection_is_kept_for_the_code_of_users(run_command, monkeypatch, options, skips):
    calls = []
    monkeypatch.setattr(sys.modules["bench.cli.score"], "skip_final_collection", lambda: calls.append(True))
    run_command(f"score a.mkv --no-cache {options}")
    assert bool(calls) == skips


LOGGING_PLUGIN = """
from metrics import PerPair, metric

LOG = open("plugin.log", "a")


@metric(name="change", title="Change", unit="0..255", better="lower", version="1")
class Change(PerPair):
    def measure(self, previous, current):
        print("measured", file=LOG)
        return current.mean(axis=(1, 2, 3))
"""


@pytest.mark.slow
def test_a_log_that_a_plugin_leaves_open_is_complete(here: Path) -> None:
    (here / "change.py").write_text(LOGGING_PLUGIN)
    command = "-m bench score a.mkv --metrics change --plugin change.py --executor serial"
    subprocess.run([sys.executable, *command.split()], check=True, capture_output=True)
    assert "measured" in (here / "plugin.log").read_text()


@pytest.mark.usefixtures("here")
def test_the_printed_table_reads_no_windows_of_a_series(run_command, monkeypatch):
    """Windows take a hundred times as long as whole videos, and only a report shows them."""
    calls = []
    monkeypatch.setattr("bench.analysis.dataframes.score_rows.score_windows", lambda *arguments: calls.append(1) or ())
    run_command("score a.mkv --metrics flickering --no-cache")
    assert not calls
