"""Tests of the ablation study: its tables, the attribute check, and resuming a run."""

import json
import re
import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path
from types import SimpleNamespace

import pandas as pd
import pytest

from bench.errors import ConfigError
from bench.inputs.prompt_lists import load_prompts
from bench.studies import ablations
from bench.studies.ablation_tables import PLACE, differences, means
from bench.studies.ablations import main
from bench.studies.attribute_accuracy import check_attributes
from generators.mini.grammar import parse
from generators.mini.renderer import Clip
from generators.weights import resolve_weights
from tests.support.commands import call

RED = "a red circle bouncing up and down on grass"


def make_seam_table(seams: Mapping[str, Sequence[float]]) -> pd.DataFrame:
    """Build a table of seam contrasts from a list of values per model, with one video per prompt."""
    rows = {(method, f"p{number}", 0): value for method, values in seams.items() for number, value in enumerate(values)}
    index = pd.MultiIndex.from_tuples(list(rows), names=PLACE)
    return pd.DataFrame({"seam contrast ↓": list(rows.values())}, index)


def test_means_and_paired_differences() -> None:
    """Model b is lower by one on all six prompts. The paired test detects this, although the intervals overlap."""
    base = [2.0, 4.0, 6.0, 8.0, 10.0, 12.0]
    three = {"a": base, "b": [x - 1 for x in base], "c": base[::-1]}
    lines = means(make_seam_table(three)).splitlines()
    assert lines[0] == "| method | videos | seam contrast ↓ |"
    assert lines[2].startswith("| `a` | 6 | 7 ± ")
    paired = differences(make_seam_table(three)).splitlines()
    assert paired[2] == "| `b` | -1, p 0.062 |"  # 2 of 64 sign patterns, doubled by Holm; no variance, so no interval
    assert paired[3].startswith("| `c` | +0, p 1")
    assert "*" not in paired[2] + paired[3]
    assert differences(make_seam_table({"a": base, "b": three["b"]})).splitlines()[2].endswith("p 0.031* |")


def test_attribute_check_accepts_only_the_rendered_attributes() -> None:
    frames, other = Clip(parse(RED), 1).render(0, 10), parse("a blue circle bouncing up and down on sand")
    assert check_attributes(frames, other, ["colour", "background"]) == {"colour": False, "background": False}
    assert check_attributes(frames, parse(RED), ["colour", "background"]) == {"colour": True, "background": True}


@pytest.fixture
def in_this_process(monkeypatch: pytest.MonkeyPatch) -> None:
    """Run the study's commands without a subprocess, which would import PyTorch again."""

    def run(command: Sequence[str], *, check: bool) -> SimpleNamespace:
        return SimpleNamespace(returncode=call(*command[3:], "--quiet"))

    monkeypatch.setattr(ablations, "subprocess", SimpleNamespace(run=run))


@pytest.mark.slow
def test_the_study_runs_the_command_line(tmp_path: Path) -> None:
    arguments = ("truth", "--prompts", "1", "--frames", "17", "--metrics", "exposure", "--executor", "serial")
    assert ablations.run_and_load(arguments, tmp_path / "run").frames.tolist() == [17]


def test_options_replace_those_of_the_study_and_a_refusal_has_no_traceback(monkeypatch: pytest.MonkeyPatch) -> None:
    commands = []
    monkeypatch.setattr("subprocess.run", lambda words, check: commands.append(words) or SimpleNamespace(returncode=2))
    with pytest.raises(SystemExit, match="2"):
        main(["memories", "run", "--prompts", "1", "--metrics=scuts", "--set", "run.seeds=[3]"])
    assert commands[0][-6:] == [
        ablations.STUDIES["memories"][0],
        "--prompts",
        "1",
        "--metrics=scuts",
        "--set",
        "run.seeds=[3]",
    ]


def test_stored_study_expands_its_group_of_ablations(monkeypatch: pytest.MonkeyPatch) -> None:
    selections: list[str] = []
    monkeypatch.setattr(ablations, "load", lambda run, methods: selections.extend(methods.split(",")))
    monkeypatch.setattr(ablations, "print_tables", lambda scores, study: None)
    main(["memories", "run", "--stored"])
    assert selections[0] == "streaming_t2v"
    assert "streaming_t2v_no_apm" in selections
    assert "ablations" not in selections


@pytest.mark.slow
@pytest.mark.usefixtures("in_this_process")
def test_study_resumes_and_lists_a_variant_as_a_separate_model(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    weights = shutil.copytree(resolve_weights("mini:streaming_t2v"), tmp_path / "weights")
    sizes = weights / "network" / "config.json"
    sizes.write_text(json.dumps(json.loads(sizes.read_text()) | {"cam_positions": True}))
    monkeypatch.setitem(
        ablations.STUDIES,
        "memories",
        ("streaming_t2v,still", "--prompts", "1", "--frames", "24", *ablations.METRIC_OPTIONS),
    )
    run, figures = tmp_path / "run", tmp_path / "figures"
    quick = [f"--set={part}.num_inference_steps=2" for part in ("first_chunk", "methods.streaming_t2v")]
    arguments = ["memories", str(run), "--figures", str(figures), "--executor", "serial", *quick]
    main(arguments)
    tables = capsys.readouterr().out.partition("\n")[2]  # after the last line of `run`
    main(["memories", str(run), "--stored"])
    assert capsys.readouterr().out == tables.partition("wrote ")[0]
    modification_times = {path: path.stat().st_mtime_ns for path in run.rglob("*.mkv")}
    main([*arguments, "--variant", f"other={weights}"])
    assert all(path.stat().st_mtime_ns == time for path, time in modification_times.items())
    printed = capsys.readouterr().out
    assert "| minus `streaming_t2v` | mawe | " in printed
    assert "| `other` | 1 | " in printed
    assert {path.name for path in figures.iterdir()} == {
        f"memories-{name}.png" for name in ("streaming_t2v", "still", "other")
    }
    with pytest.raises(ConfigError, match="--variant other: give NAME=WEIGHTS"):
        main([*arguments, "--variant", "other"])


@pytest.mark.slow
@pytest.mark.usefixtures("in_this_process")
def test_forgetting_study_stops_naming_the_color_and_writes_only_into_the_given_folders(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(ablations, "NUM_COLORLESS_PROMPTS", 1)
    monkeypatch.setattr(ablations, "SHOWCASE_PROMPT", "mini-01")
    quick = ["--methods", "streaming_t2v", "--frames", "24", "--executor", "serial", "--scenes", "0"]
    main(["forgetting", "run", *quick])
    printed = capsys.readouterr().out
    (prompt,) = load_prompts("run/run.jsonl").prompts
    assert list(prompt.texts) == [RED, "a circle bouncing up and down on grass"]
    assert re.search(r"seconds with the right color, % \|\n.*\n\| `streaming_t2v` \| 1 \| .* \| 100 \|", printed)
    assert "| of 0 scenes | hidden object returns in its color | " in printed
    assert printed.endswith(f"wrote {Path('run/figures/memories.png')}\n")
    assert {path.name for path in tmp_path.iterdir()} == {"run"}


@pytest.mark.slow
@pytest.mark.usefixtures("in_this_process")
def test_long_study_draws_its_videos_side_by_side(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    quick = ["--frames", "24", "--executor", "serial", "--set", "first_chunk.num_inference_steps=1"]
    main(["long", str(tmp_path / "run"), *quick])
    assert "| `streaming_t2v_no_cam` | 1 | " in capsys.readouterr().out
    assert (tmp_path / "run" / "figures" / "long.png").is_file()
    prompts = {prompt.id: prompt.text for prompt in load_prompts("mini").prompts}
    assert prompts[ablations.SHOWCASE_PROMPT] == ablations.LONG_PROMPT


@pytest.mark.parametrize(("num_frames", "expected"), [(32, "–"), (99, "–"), (100, "5")])
def test_drift_needs_two_separate_windows(num_frames: int, expected: str, capsys: pytest.CaptureFixture[str]) -> None:
    place = {"method": "a", "prompt_id": "p", "seed": 0}
    series = {
        "clip": pd.DataFrame({**place, "series": "cosine", "value": [frame / 1000 for frame in range(num_frames)]}),
        "mawe": pd.DataFrame([{**place, "series": "motion", "value": 1.0}]),
    }
    table = pd.DataFrame([{**place, "metric": "clip", "value": 30.0}])
    ablations.print_tables(SimpleNamespace(pivot_table=table.pivot_table, series=series.get), "memories")
    printed = capsys.readouterr()
    assert f"| `a` | 1 | 30 | {expected} | 1 |" in printed.out
    assert ("--frames 100" in printed.err) == (expected == "–")
