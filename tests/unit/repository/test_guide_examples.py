"""The examples of the README and the guides work: each page's code blocks run in order, on tiny videos.

Commands that download weights or generate videos take too long here. `test_documents.py` checks their options.
"""

import json
import re
import shlex
from fractions import Fraction
from pathlib import Path
from textwrap import indent

import av
import numpy as np
import pandas as pd
import pytest
from click.testing import CliRunner

from bench import load, score
from bench.cli import cli
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.protocol import get_protocol
from bench.config.resolved_settings import metric_settings
from bench.inputs.prompt_lists import load_prompts
from bench.store.ffv1 import VideoWriter
from bench.store.store import Store
from generators.mini.grammar import parse
from generators.mini.renderer import Clip
from metrics import read_frames
from metrics.vbench.dimensions import QUALITY
from tests.conftest import REPOSITORY, shared_data
from tests.support.protocol_runs import write_long_files

BLOCK = re.compile(r"(?:Save this as `([^`]+)`[^\n]*\n\n)?^```(\w*)\n(.*?)^```", re.MULTILINE | re.DOTALL)
"""Matches the name under which a code block is saved, if any, its language, and its code."""

SLOW = re.compile(r"bench (fetch|run|doctor)\b|results/(toy|table1|published)|raft-sintel\.pth")
"""Matches the commands that download, generate or load models, and those that read generated videos."""

PROMPTS = [prompt.text for prompt in load_prompts("mini").prompts[:12]]

TABLE_GUIDE = "docs/guides/paper-table.md"
GAINS = {"base": 0.0, "ours": 0.01}

pytestmark = [
    pytest.mark.slow,
    pytest.mark.usefixtures("blank_figures", "without_downloaded_weights", "shared_image_features"),
]


@pytest.fixture(autouse=True)
def _empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Work in an empty folder, without cached scores."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    for name in ("prompts.txt", "original.txt", "MovieGenVideoBench.txt", "moviegenbench_128_refined.txt"):
        Path(name).write_text("\n".join(PROMPTS[:2]))


def write_videos(*paths: str, rate: int | Fraction = 8) -> None:
    """Write 16 frames of a rendered scene to each path. The path seeds the scene, so that the videos differ."""
    for path in paths:
        Path(path).parent.mkdir(parents=True, exist_ok=True)
        with av.open(path, "w") as target:
            stream = target.add_stream("libx264", rate=rate)
            stream.codec_context.height, stream.codec_context.width = 64, 64
            stream.codec_context.pix_fmt = "yuv420p"
            for frame in Clip(parse(PROMPTS[0]), sum(path.encode())).render(0, 16):
                target.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
            target.mux(stream.encode())


def write_models(*folders: str, rate: int | Fraction = 8) -> None:
    """Write one video per line of `prompts.txt` into each folder."""
    write_videos(*(f"{folder}/{number}.mp4" for folder in folders for number in range(2)), rate=rate)


def split_command(line: str) -> list[str]:
    """Return the arguments after `python -m bench`, for the CPU, with unquoted wildcards expanded as a shell does."""
    arguments = []
    for word in shlex.split(line.replace("--device cuda", ""), comments=True)[3:]:
        is_pattern = "*" in word and f"'{word}'" not in line
        arguments += sorted(map(str, Path().glob(word))) if is_pattern else [word]
    return arguments


def follow(page: str, *, skip: str = "", fails: str = "") -> str:
    """Save the page's files, run its commands and Python examples, and return the output of the commands.

    Args:
        page: The page's path in the repository.
        skip: A pattern for further commands and examples to leave out.
        fails: A pattern for the commands that must exit with 1. All others must exit with 0.
    """
    outputs = []
    for file, language, code in BLOCK.findall((REPOSITORY / page).read_text(encoding="utf-8")):
        if file:
            Path(file).parent.mkdir(exist_ok=True)
            Path(file).write_text(code, encoding="utf-8")
        elif language == "python" and not (skip and re.search(skip, code)):
            exec(compile(code, page, "exec"), {})
        for line in code.replace("\\\n", " ").splitlines() if language == "bash" else ():
            if line.startswith("python -m bench ") and not SLOW.search(line) and not (skip and re.search(skip, line)):
                result = CliRunner().invoke(cli, split_command(line))
                expected = 1 if fails and re.search(fails, line) else 0
                assert not isinstance(result.exception, Exception), f"{line}\n{result.exception!r}"
                assert result.exit_code == expected, f"{line}\n{result.output}"
                outputs.append(result.output)
    assert outputs, f"{page} has no commands"
    return "".join(outputs)


def shown_output(page: str) -> list[str]:
    """Return the lines of the page's first block of output."""
    blocks = BLOCK.findall((REPOSITORY / page).read_text(encoding="utf-8"))
    return next(code for _, language, code in blocks if language == "text").splitlines()


def test_readme_and_troubleshooting() -> None:
    write_models("videos/ours", "videos/baseline")
    for model in ("base", "ours"):
        write_long_files(f"eval/{model}")
    assert "5 of 5 checks passed" in follow("README.md", skip="clip,mawe|results/mine")
    assert Path("tables/protocol.tex").is_file()
    assert Path("results/scores/report/scores.tex").is_file()
    assert "all intact" in follow("docs/troubleshooting.md")


@pytest.mark.usefixtures("shared_network_imports")
def test_add_a_method(run_command) -> None:
    page = "docs/guides/add-a-method.md"
    assert "5 of 5 checks passed" in follow(page, skip="bench (report|compare)")
    text = (REPOSITORY / page).read_text("utf-8")
    example, *overrides = [code for _, language, code in BLOCK.findall(text) if language == "python"][1:4]
    header = example.partition("    def ")[0]
    for name, override in zip(("anchor", "hook"), overrides, strict=True):
        Path(f"baselines/{name}.py").write_text(header.replace("color_match", name) + indent(override, "    "))
    names = ("color_match", "anchor", "hook")
    run, compare = re.findall(r"^python .*results/color.*", text, re.MULTILINE)
    run = run.replace("color_match --prompts 12", ",".join(names))
    run += "".join(f" --plugin baselines/{name}.py" for name in names)
    run += " --prompts 1 --frames 18 --metrics mawe,scuts,clip --executor serial"
    run += " --set methods.streaming_t2v.num_inference_steps=2 --set first_chunk.num_inference_steps=1"
    run_command(*split_command(run))
    assert len({record.video_sha256 for record in Store("results/color").records_without_series()}) == 4
    comparison = run_command(*split_command(compare), "--details").out
    assert "corrected for 3 tests" in comparison
    assert "MAWE" in comparison


@pytest.mark.usefixtures("shared_imports", "without_figures")
def test_a_method_and_its_variants_join_a_table(run_command) -> None:
    page = "docs/guides/add-a-method.md"
    follow(page, skip="bench (report|compare)")
    Path("results").mkdir(exist_ok=True)
    Path("results/published").symlink_to(REPOSITORY / "results/published")
    trial = " --prompts 1 --metrics scuts --plugin baselines/zoom.py --executor serial"
    for line in re.findall(r"^python .*results/mine.*", (REPOSITORY / page).read_text("utf-8"), re.MULTILINE):
        run_command(*split_command(line + (trial if " run " in line else " --prompts shared --metrics scuts")))
    rows = re.findall(r"(?m)^(\w[\w ]*?) +&", Path("zoom-ablation/ablation.tex").read_text("utf-8"))
    assert rows[-3:] == ["Zoom", "Short chunks", "Long chunks"]


def test_add_a_metric(run_command) -> None:
    write_models("videos")
    Path("prompts.txt").write_text("a red circle on grass\na fox in the snow\n")
    assert "7 of 7 checks passed" in follow("docs/guides/add-a-metric.md")
    frames = np.concatenate(list(read_frames("videos/0.mp4"))).astype(float)
    changes = np.abs(np.diff(frames, axis=0))
    scores = load("results/own").set_index(["metric", "prompt_id"])
    assert scores.value["frame_change", "p001"] == pytest.approx(changes.mean())
    assert scores.value["prompt_color", "p001"] == pytest.approx((frames.argmax(axis=3) == 0).mean())
    assert scores.reason["prompt_color", "p002"] == "the prompt names no primary color"
    run_command("report results/own --seconds 1")
    first_second = pd.read_csv("results/own/report/videos.csv").set_index(["metric", "prompt_id"])
    assert first_second.value["frame_change", "p001"] == pytest.approx(changes[:7].mean())


def test_score_your_videos() -> None:
    write_models("videos/ours", "videos/baseline")
    write_videos("videos/ranks/rank0-1-7_ema.mp4", "videos/ranks/rank1-2-7_ema.mp4", "ours/0001.mp4", "baseline/a.mp4")
    follow("docs/guides/score-your-videos.md", skip="clip,mawe_fast")
    assert Path("results/scores/report/index.html").is_file()


def test_compare_with_reference() -> None:
    write_models("videos/int4", "videos/bf16")
    output = follow("docs/guides/regression-gate.md", skip="results/(old|new)", fails="--margin psnr=30")
    assert "FAILS" in output


@pytest.mark.usefixtures("without_figures")
def test_human_evaluation() -> None:
    write_models("videos/base", "videos/ours")
    follow("docs/guides/human-evaluation.md", skip="bench judge")
    keys = pd.read_csv("results/study/report/videos.csv").groupby("method").key.first()
    for judge in ("alice", "bob"):
        answers = pd.DataFrame([{"a": keys["base"], "b": keys["ours"], "answer": "b", "id": judge}])
        answers.to_json(f"{judge}.json", orient="records")
    assert "\nours: +" in follow("docs/guides/human-evaluation.md", skip="bench (score|report|judge review)")


def follow_table_guide(selection: str) -> str:
    """Run only the commands that match a pattern, because each recipe starts from other files."""
    return follow(TABLE_GUIDE, skip=f"^(?!.*({selection}))")


def read_imaging_scores(folder: str) -> list[tuple[str, float]]:
    rows = re.findall(r"(?m)^(base|ours) [^&]*& (.*) \\\\$", Path(folder, "protocol.tex").read_text("utf-8"))
    return [(model, float(re.findall(r"\d+\.\d+", cells)[6])) for model, cells in rows]


def read_stated_imaging(folder: Path) -> float:
    (file,) = (path for path in folder.glob("*eval_results.json") if "imaging" in path.read_text())
    return round(100 * json.loads(file.read_text())["imaging_quality"][0], 2)


def test_paper_table() -> None:
    """The route from the videos alone needs weights, so tests/mock_hub follows it."""
    write_models("videos/base", "videos/ours")
    for model in ("base", "ours"):
        write_long_files(f"eval/{model}", ["0", "1"])
    output = follow_table_guide(r" eval/\*|results/checked")
    assert output.count("(2 prompts, too few for a test)") == 3  # Once per command.
    assert 'id="scorecard"' in Path("results/checked/report/index.html").read_text(encoding="utf-8")


def test_an_ablation_is_corrected_for_fewer_pairs() -> None:
    for model, gain in {**GAINS, "other": -0.01}.items():
        write_long_files(f"eval/{model}", [str(number) for number in range(8)], gain=gain)
    follow_table_guide(r" eval/\*")
    follow("docs/guides/ablation-table.md", skip="results/scores")
    p_values = {}
    for folder in ("tables", "ablation-vbench"):
        tests = pd.read_csv(f"{folder}/comparisons.csv").query("metric == 'quality'")
        (p_values[folder],) = tests[(tests["first"] != "other") & (tests["second"] != "other")].p_adjusted
    assert p_values == {"tables": 3 * 2 / 2**8, "ablation-vbench": 2 * 2 / 2**8}


def test_paper_table_from_one_folder_for_all_models() -> None:
    folders = {model: write_long_files(f"evaluation_results/{model}", gain=gain) for model, gain in GAINS.items()}
    follow_table_guide("evaluation_results")
    expected = [(model, read_stated_imaging(folder)) for model, folder in folders.items()]
    assert read_imaging_scores("table-by-path") == expected


@pytest.mark.usefixtures("without_figures")
@pytest.mark.parametrize(
    ("selection", "out"), [(r"\{seconds\}", "table-by-length"), ("results/[36]0s", "table-checked")]
)
def test_each_length_in_the_papers_table_has_its_own_scores(selection, out) -> None:
    expected = []
    for seconds in (30, 60):
        write_models(f"videos-{seconds}s/base", f"videos-{seconds}s/ours", rate=Fraction(16, seconds))
        for model, gain in GAINS.items():
            options = {"gain": gain - seconds / 1000, "num_clips": seconds // 2}
            expected.append((model, read_stated_imaging(write_long_files(f"eval/{seconds}s/{model}", "01", **options))))
    follow_table_guide(selection)
    assert read_imaging_scores(out) == expected
    assert len({score for _, score in expected}) == 4


def test_the_table_in_the_guide_is_that_of_its_source() -> None:
    scores = pd.read_csv(shared_data("inputs", "paper-table", "commit-forcing.csv"))
    for (model, dimension), rows in scores.melt(["model", "prompt"], QUALITY).groupby(["model", "variable"]):
        scale = 100 if dimension == "imaging_quality" else 1
        videos = [{"video_path": f"{row.prompt}.mp4", "video_results": scale * row.value} for row in rows.itertuples()]
        Path("eval", model).mkdir(parents=True, exist_ok=True)
        content = {dimension: [rows["value"].mean(), videos, videos]}
        Path("eval", model, f"{dimension}_eval_results.json").write_text(json.dumps(content))
    follow_table_guide(r" eval/\*")
    shown = re.findall(r"(?m)^\| (?:base|ours) (.*)$", (REPOSITORY / TABLE_GUIDE).read_text(encoding="utf-8"))
    assert [cells in Path("tables/protocol.md").read_text(encoding="utf-8") for cells in shown] == [True, True]


def test_published_tables() -> None:
    page = "docs/guides/published-tables.md"
    write_models("my_videos", "base", "ours")
    for model in ("base", "ours"):
        score(model, "prompts.txt", profile="reward-forcing-60s", out=f"results/{model}")
    output = follow(page, skip="--import [A-Za-z_]+.json|audit", fails="--profile reward-forcing")
    assert [line for line in shown_output(page) if line not in output.replace("of 2 s", "of 6 s")] == []
    assert "Ours" in Path("table-published/protocol.tex").read_text(encoding="utf-8")


def test_measure_vbench_long(run_command) -> None:
    write_models("videos/base", "ours")
    output = follow("docs/guides/measure-vbench-long.md")  # Six columns lack their weights.
    assert 'between = "clip"' in output
    scores = [record.scores["flickering"] for record in Store("results/1024k").records()]
    assert [score.settings["clip_encoding"] for score in scores] == ["1024k", "1024k"]
    run_command("score ours --prompts prompts.txt --profile vbench-long-quality --metrics flickering --out crf23")
    assert "base cannot be compared on" in run_command("report crf23 results/1024k --out mixed --details").out
    columns = get_protocol(load_profile("in-clip.toml")).columns
    assert [column.title for column in columns.values() if column.part == "in_clip"] == ["Subject", "Background"]
    assert "~" in metric_settings(find_plugins(), load_profile("reuse.toml"))["imaging_quality"]["weights"]


def test_regression_gate_fails_on_frozen_videos() -> None:
    page = "docs/guides/regression-gate.md"
    Path("prompts.txt").write_text("\n".join(PROMPTS))
    for version, seed, last_moving_frame in (("old", 0, 63), ("new", 100, 31)):
        Path(version).mkdir()
        for number, prompt in enumerate(PROMPTS):
            frames = Clip(parse(prompt), seed + number).render(0, 64)
            with VideoWriter(Path(version, f"{number}.mkv"), 8.0) as video:
                video.write(frames[np.minimum(np.arange(64), last_moving_frame)])
    output = follow(page, skip="--reference|--fail-if-worse|import compare")  # tests/e2e runs the workflow
    assert "\nnew is worse on Time to failure, Freeze" in output
    assert "main cause: freeze" in output
    with pytest.raises(AssertionError, match="stillness"):
        follow(page, skip="python -m")
