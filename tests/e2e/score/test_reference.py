"""`--reference` measures how far the videos of a modified model are from those of the original."""

import json
import shutil
from collections.abc import Generator
from dataclasses import replace
from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from PIL import Image

import bench
from bench import report, run, score
from bench.analysis.loader import load_results
from bench.analysis.temporal.derived_scores import describe_context
from bench.config.prompt import Prompt
from bench.errors import ConfigError
from bench.inputs.reference_comparison import compare
from bench.report_content.sections.build import build_run_report
from bench.reporting.tables.over_time import build_first_seconds_tables
from bench.store.records import Record, StoredScore
from bench.store.store import Store
from metrics.reference.fidelity import IDENTICAL_PSNR, NO_REFERENCE, Psnr
from tests.support.commands import call
from tests.support.tables import read_caption

TEXTURE = np.random.default_rng(0).integers(0, 200, (32, 48, 3), dtype=np.uint8)


def video(folder: Path, added: int = 0, frames: int = 20, size: tuple[int, int] = (48, 32)) -> None:
    """Write a folder of images of a texture whose motion depends on the name.

    Frames from the eleventh on are brighter.
    """
    folder.mkdir(parents=True)
    for number in range(frames):
        moved = np.roll(TEXTURE, number * len(folder.name), 1)
        Image.fromarray(moved + np.uint8(added if number >= 10 else 0)).resize(size).save(folder / f"{number:03d}.png")


@pytest.fixture
def rows(tmp_path: Path) -> Path:
    for prompt in ("fox", "boat"):
        video(tmp_path / "bf16" / prompt)
        video(tmp_path / "int4" / prompt, added=2)
        video(tmp_path / "same" / prompt)
    return tmp_path


def scored(rows: Path, *names: str, **options: object) -> dict[str, list[float | None]]:
    table = score([rows / name for name in names], metrics="psnr,ssim", out=rows / "out", **options)
    own = table[table.metric == "psnr"]
    return {name: own[own.method == name].value.tolist() for name in own.method.unique()}


@pytest.mark.slow
def test_every_model_is_compared_with_the_reference(rows: Path) -> None:
    result = scored(rows, "int4", "same", reference=rows / "bf16", prompts=["a boat", "a fox"])
    assert result["same"] == [IDENTICAL_PSNR] * 2
    assert result["int4"] == pytest.approx([10 * np.log10(255**2 / 2)] * 2)  # half of the frames are 2 levels off
    assert np.isnan(result["bf16"]).all()


@pytest.mark.slow
def test_the_reference_is_not_excluded_for_having_no_score(rows: Path) -> None:
    words = [rows / "int4", "--reference", rows / "bf16", "--metrics", "psnr", "--out", rows / "out"]
    call("score", *map(str, [*words, "--json", rows / "scores.json"]))
    assert [model["excluded"] for model in json.loads((rows / "scores.json").read_text())["rows"]] == [0, 0]


@pytest.mark.slow
def test_report_says_how_long_each_model_matches_the_reference(rows: Path, blank_figures: None) -> None:
    scored(rows, "int4", "same", reference=rows / "bf16", prompts=["a boat", "a fox"])
    folder = report(rows / "out").parent
    table_text = (folder / "table1.txt").read_text()
    assert "int4 follows bf16 for all 2 s (PSNR above 25 dB); same is identical to bf16." in table_text
    table = pd.read_csv(folder / "fidelity.csv").set_index(["method", "metric"]).value
    assert table["int4", "psnr"] == pytest.approx(10 * np.log10(255**2 / 2))


@pytest.mark.slow
def test_every_table_labels_its_first_seconds_columns(rows: Path, blank_figures: None) -> None:
    score([rows / "bf16", rows / "int4"], metrics="psnr,ssim,scuts", reference=rows / "bf16", out=rows / "out", fps=8)
    for metrics, shown in (("psnr", True), ("scuts", False)):
        folder = Path(report(rows / "out", metrics=metrics)).parent
        for name in ("index.html", "table1.txt", "scores.tex"):
            text = (folder / name).read_text().replace("--", "–").replace("\u00a0", " ")
            assert ("PSNR 0–2 s" in text, "SSIM 0–2 s" in text) == (shown, False), name


@pytest.mark.slow
def test_the_table_of_the_first_seconds_says_that_its_models_are_toys(rows: Path) -> None:
    scored(rows, "int4", reference=rows / "bf16")
    data = build_run_report(load_results([Store(rows / "out")]))
    toys = replace(data, rows=tuple(replace(row, is_toy=True) for row in data.rows))
    assert "Toy models" in read_caption(build_first_seconds_tables(toys)[0])


@pytest.mark.slow
def test_videos_without_prompts_pair_by_their_names_in_the_report_too(rows: Path, blank_figures: None) -> None:
    scored(rows, "int4", reference=rows / "bf16")
    table_text = (report(rows / "out").parent / "table1.txt").read_text()
    assert "cannot be compared" not in table_text
    assert "int4 follows bf16" in table_text


def test_scored_reference_can_be_given_by_model_name(rows: Path) -> None:
    scored(rows, "bf16")
    assert scored(rows, "same", reference="bf16")["same"] == [IDENTICAL_PSNR] * 2
    with pytest.raises(ConfigError, match=r"--reference other: unknown model\. Available: bf16, same, int4"):
        scored(rows, "int4", reference="other")


@pytest.mark.slow
def test_changed_reference_video_is_compared_again(rows: Path) -> None:
    scored(rows, "same", reference=rows / "bf16")
    for image_file in (rows / "bf16" / "fox").iterdir():
        image_file.unlink()
    (rows / "bf16" / "fox").rmdir()
    video(rows / "bf16" / "fox", added=4)
    result = scored(rows, "same", reference=rows / "bf16")["same"]
    assert sorted(result) == [pytest.approx(10 * np.log10(255**2 / 8)), IDENTICAL_PSNR]


@pytest.mark.parametrize(
    ("change", "reason"),
    [({"size": (40, 32)}, "--size"), ({"frames": 12}, "the reference is longer"), ({"frames": 30}, "is shorter")],
)
def test_videos_of_another_format_are_rejected_with_the_option_that_helps(
    tmp_path: Path, change: dict[str, object], reason: str
) -> None:
    video(tmp_path / "bf16" / "fox")
    video(tmp_path / "other" / "fox", **change)
    table = score([tmp_path / "other"], metrics="psnr", out=tmp_path / "out", reference=tmp_path / "bf16")
    assert reason in table[table.method == "other"].reason.item()


@pytest.mark.slow
def test_a_method_can_be_the_reference(tmp_path: Path) -> None:
    options = {"prompts": 1, "frames": 18, "metrics": "psnr", "out": tmp_path, "executor": "serial"}
    table = run(methods="still,pan", reference="still", set={"first_chunk.num_inference_steps": 2}, **options)
    values = table.set_index("method").value
    assert values["pan"] < 60
    assert np.isnan(values["still"])


def test_gate_compares_videos_with_their_reference(rows: Path) -> None:
    scored(rows, "bf16", "int4", "same", prompts=["a boat", "a fox"])
    old, new, same = (f"{rows}/out:{model}" for model in ("bf16", "int4", "same"))
    comparison = bench.compare(old, new, margin={"psnr": 46}, reference=True)
    assert comparison.table.new.item() == pytest.approx(10 * np.log10(255**2 / 2))
    assert comparison.failures == {"psnr": ("45.12 is beyond the margin of 46",)}
    assert bench.compare(old, new, margin={"psnr": 45}, reference=True).passed
    assert bench.compare(old, same, margin="psnr=46,ssim=1", reference=True).table.verdict.tolist() == ["equal"] * 2
    files = ["--json", f"{rows}/gate.json", "--junit", f"{rows}/gate.xml"]
    assert call("compare", old, new, "--reference", "--margin", "psnr=46", *files) == 1
    assert json.loads((rows / "gate.json").read_text())["passed"] is False
    assert 'failures="1"' in (rows / "gate.xml").read_text()


@pytest.mark.parametrize(
    "words", [["new", "--margin", "mawe=1"], ["new", "--margin", "psnr=5%"], ["new", "--metrics", "ssim"], []]
)
def test_gate_rejects_options_that_the_reference_mode_would_ignore(
    words: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    assert call("compare", "old", *words, "--reference") == 2
    assert "--reference compares" in capsys.readouterr().err


def test_a_gate_fails_where_a_video_is_missing_or_of_another_format(rows: Path) -> None:
    video(rows / "half" / "fox")
    video(rows / "short" / "fox", frames=12)
    scored(rows, "bf16", "half", "short")
    gate = partial(bench.compare, f"{rows}/out:bf16", reference=True)
    assert "scores are missing: 1 of the videos of" in gate(f"{rows}/out:half").failures["psnr"][0]
    assert gate(f"{rows}/out:half", allow_missing=True).passed
    assert "the reference is longer" in gate(f"{rows}/out:short", allow_missing=True).failures["psnr"][0]


@pytest.mark.slow
def test_the_terminal_says_what_is_identical_and_why_videos_are_rejected(
    rows: Path, capsys: pytest.CaptureFixture[str], blank_figures: None
) -> None:
    video(rows / "short" / "fox", frames=12)
    words = ["score", f"{rows}/same", f"{rows}/short", "--metrics", "psnr", "--out", f"{rows}/out"]
    assert call(*words) == 1
    assert NO_REFERENCE in capsys.readouterr().err
    refused = "short: 1 video is not compared with bf16: the reference is longer"
    for _ in range(2):  # also where nothing is left to do
        assert call(*words, "--reference", f"{rows}/bf16") == 0
        captured = capsys.readouterr()
        assert refused in captured.err
        assert "identical" in captured.out
        assert " 200" not in captured.out
    assert refused in (report(rows / "out").parent / "table1.txt").read_text()


@pytest.mark.slow
def test_video_shorter_than_a_second_can_diverge(tmp_path: Path, blank_figures: None) -> None:
    video(tmp_path / "bf16" / "fox", frames=12)
    video(tmp_path / "far" / "fox", added=50, frames=12)
    scored(tmp_path, "far", reference=tmp_path / "bf16", fps=16)
    table_text = (report(tmp_path / "out").parent / "table1.txt").read_text()
    assert "PSNR 0–0.8 s" in table_text
    assert "far diverges from bf16 in the first second" in table_text


def test_videos_that_cannot_be_compared_are_not_read_to_the_end() -> None:
    read = []

    def frames(side: int) -> Generator[np.ndarray]:
        for number in range(200):
            read.append(number)
            yield np.zeros((1, side, side, 3), np.uint8)

    record = Record("key", "row", "Row", Prompt("p", "a fox"), 0, "ok", fps=8.0)
    score = compare(Psnr(), (record, frames(16)), (record, frames(8)))
    assert score.value is None
    assert "--size" in score.reason
    assert max(read) < 32


def test_color_and_motion_drift_are_reported_with_their_baselines(rows: Path, blank_figures: None) -> None:
    score([rows / "bf16"], metrics="color_drift", out=rows / "out")
    assert "(the noise floor of that column): bf16 100 %." in report(rows / "out").read_text()
    video = Record("key", "row", "Row", Prompt("p", "a fox"), 0, "ok")
    moved = [StoredScore(100.0, {"first_moves": moves}) for moves in (True, False, False, False)]
    (sentence,) = describe_context([replace(video, scores={"motion_drift": one}) for one in moved], ["motion_drift"])
    assert sentence.endswith("lose motion): Row 25 %.")


def test_scores_against_a_replaced_reference_are_left_out(rows: Path, blank_figures: None) -> None:
    scored(rows, "same", reference=rows / "bf16")
    shutil.rmtree(rows / "bf16" / "fox")
    video(rows / "bf16" / "fox", added=4)
    table = score([rows / "bf16"], metrics="scuts", out=rows / "out")
    assert table.query("method == 'same' and metric == 'psnr'").value.dropna().tolist() == [IDENTICAL_PSNR]
    assert "same: scores against replaced videos of bf16 are omitted" in report(rows / "out").read_text()
    assert call("verify", str(rows / "out")) == 0


@pytest.mark.slow
def test_a_second_report_names_videos_that_have_changed_or_are_gone(rows: Path, blank_figures: None) -> None:
    score([rows / "bf16"], metrics="scuts", out=rows / "out")
    assert "since it was scored" not in report(rows / "out").read_text()
    for name in ("fox", "boat"):
        shutil.rmtree(rows / "bf16" / name)
    video(rows / "bf16" / "fox", added=4)
    page = report(rows / "out", accept_changes=True).read_text()
    assert "fox: the video has changed since it was scored" in page
    assert "boat: the video was moved or deleted" in page


@pytest.mark.slow
def test_identical_frames_give_no_drift(rows: Path, blank_figures: None) -> None:
    scored(rows, "int4", reference=rows / "bf16")
    table = pd.read_csv(report(rows / "out", drift="start_end_15").with_name("table1.csv")).set_index("method")
    assert np.isnan(table.loc["int4", "psnr@start_end_15_mean"])
    assert table.loc["int4", "ssim@start_end_15_mean"] > 0


@pytest.mark.slow
def test_a_metric_that_was_named_and_compared_no_pair_fails_the_command(rows: Path) -> None:
    video(rows / "short" / "fox", frames=12)
    assert call("score", f"{rows}/short", "--reference", f"{rows}/bf16", "--metrics", "psnr", "--out", f"{rows}/o") == 1


@pytest.mark.slow
def test_reference_model_can_be_the_old_version_in_a_gate(rows: Path, blank_figures: None) -> None:
    score([rows / "same"], metrics="psnr,scuts", reference=rows / "bf16", out=rows / "out")
    comparison = bench.compare(f"{rows}/out:bf16", f"{rows}/out:same")
    assert (comparison.passed, comparison.table["metric"].tolist()) == (True, ["scuts"])
    report(rows / "out", bundle=rows / "b.zip")
    with pytest.raises(ConfigError, match=r"has none\. Pass the results folder instead"):
        bench.compare(f"{rows}/b.zip:bf16", f"{rows}/b.zip:same", reference=True)


@pytest.mark.slow
def test_continuation_is_told_to_start_on_the_frame_of_its_reference(workdir: Path, run_command) -> None:
    truth = np.stack([np.roll(TEXTURE, number, 1) for number in range(30)])
    for name, frames in (("truth", truth), ("continued", truth[10:]), ("aligned", truth[:20])):
        Path(name).mkdir()
        np.save(f"{name}/fox.npy", frames)
    options = "--reference truth --fps 8 --metrics psnr --executor serial"
    refused = run_command(f"score continued {options} --out whole", code=1)
    assert refused.err.count("must start on the same frame") == 2  # in the plan and in the reason
    assert "must start on the same frame. To compare their first 20 frames" in refused.out
    advised = run_command(f"score continued {options} --frames 20 --out advised").out
    assert "in the first second (PSNR below 25 dB; the videos must start on the same frame)" in advised
    assert "same frame" not in run_command(f"score aligned {options} --frames 20 --out right").text
    assert "same frame" not in run_command("score continued truth --fps 8 --metrics scuts --executor serial").text
