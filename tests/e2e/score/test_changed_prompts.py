"""Changing the prompt or frame rate of external videos recomputes only the affected scores."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from bench import load
from bench.cli import main
from bench.inputs.tables.caption_files import Caption
from bench.store.ffv1 import VideoWriter
from bench.store.records import Record
from bench.store.store import Store
from tests.support.commands import call

PLUGIN = """
import time
from dataclasses import dataclass
from metrics.api import Score, metric

class State:
    def __init__(self, prompt, fps):
        self.parts = {"prompt": getattr(prompt, "changes", ()) and repr(prompt) or prompt, "fps": float(fps)}
    def update(self, frames): pass
    def compute(self, seams=()): return Score(float(time.perf_counter()), self.parts)

class Base:
    def begin(self, prompt, fps): return State(prompt, fps)
    def window(self, series, start, stop): return None
"""

METRIC = """
@metric(name="{name}", title="{name}", unit="s", better="higher", version="1", reads="{reads}")
@dataclass
class {name}(Base): pass
"""

READS = {"words": "prompt", "rate": "fps", "both": "prompt, fps", "frames": ""}


@pytest.fixture(autouse=True)
def workdir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    metrics = [METRIC.format(name=name, reads=reads) for name, reads in READS.items()]
    Path("plugin.py").write_text(PLUGIN + "".join(metrics))
    for name, level in (("a.mkv", 10), ("b.mkv", 30)):
        with VideoWriter(Path(name), 8.0) as video:
            video.write(np.full((24, 32, 32, 3), level, np.uint8))
    return tmp_path


def score(*words: str, code: int = 0) -> dict[str, Record]:
    """Run `score` and return the records by video name."""
    with pytest.raises(SystemExit) as ended:
        main(
            [
                "score",
                *words,
                "--metrics",
                ",".join(READS),
                "--plugin",
                "plugin.py",
                "--no-cache",
                "--executor",
                "serial",
            ]
        )
    assert ended.value.code == code
    return {Path(record.source).name: record for record in Store("results/scores").records()}


def list_recomputed(before: Mapping[str, Record], after: Mapping[str, Record], video: str = "a.mkv") -> set[str]:
    """Return the metrics that were recomputed."""
    old, new = before[video].scores, after[video].scores
    return {name for name in READS if old[name].value != new[name].value}


def prompts(name: str, *lines: object) -> str:
    Path(name).write_text("".join(line if isinstance(line, str) else json.dumps(line) for line in lines))
    return name


@pytest.mark.slow
def test_new_scoring_prompt_or_frame_rate_recomputes_dependent_metrics(workdir: Path) -> None:
    long = prompts("long.txt", "a cat at great length\na dog at great length\n")
    first = score("a.mkv", "b.mkv", "--prompts", long)
    assert first["a.mkv"].scores["words"].text == "a cat at great length"
    assert list_recomputed(first, score("a.mkv", "b.mkv", "--prompts", long)) == set()
    short = prompts("short.txt", "a cat\na dog\n")
    second = score("a.mkv", "b.mkv", "--prompts", long, "--score-prompt", short)
    assert list_recomputed(first, second) == {"words", "both"}
    assert second["a.mkv"].scores["words"].parts["prompt"] == "a cat"
    assert (second["a.mkv"].prompt.text, second["a.mkv"].prompt.score_prompt) == ("a cat at great length", "a cat")
    third = score("a.mkv", "b.mkv", "--prompts", long, "--score-prompt", short, "--fps", "16")
    assert list_recomputed(second, third) == {"rate", "both"}
    assert (third["a.mkv"].fps, third["a.mkv"].scores["rate"].parts["fps"]) == (16.0, 16.0)
    assert list_recomputed(third, score("a.mkv", "b.mkv", "--prompts", long, "--score-prompt", short)) == set()
    fourth = score("a.mkv", "b.mkv", "--prompts", long, "--score-prompt", short, "--fps", "8")
    assert list_recomputed(third, fourth) == {"rate", "both"}
    assert fourth["a.mkv"].fps == 8.0


def test_dry_run_shows_all_prompts(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    lists = prompts(
        "p.jsonl", {"prompts": ["rain", "sun"]}, "\n", {"prompt": "a cat at length", "score_prompt": "a cat"}
    )
    main(["score", "a.mkv", "b.mkv", "--prompts", lists, "--switch-every", "2s", "--metrics", "scuts", "--dry-run"])
    shown = [line.split("  ") for line in capsys.readouterr().out.splitlines()]
    assert [line[1].strip() for line in shown if line[0] in ("a.mkv", "b.mkv")] == ["rain [16] sun", "a cat at length"]
    assert [line[-1].strip() for line in shown[:3]] == ["scoring prompt", "0", "a cat"]


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
def test_corrected_prompt_list_recomputes_only_the_changed_prompt(workdir: Path) -> None:
    first = score("a.mkv", "b.mkv", "--prompts", prompts("p.txt", "a cta\na dog\n"))
    second = score("a.mkv", "b.mkv", "--prompts", prompts("p.txt", "a cat\na dog\n"))
    assert list_recomputed(first, second) == {"words", "both"}
    assert list_recomputed(first, second, "b.mkv") == set()
    assert second["a.mkv"].scores["words"].parts["prompt"] == "a cat"
    main(["report", "--out", "results/scores"])
    assert "a cta" not in Path("results/scores/report/index.html").read_text()


@pytest.mark.slow
def test_external_videos_are_scored_with_the_active_prompt(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    lists = prompts(
        "p.jsonl", {"prompts": ["rain", "sun"]}, "\n", {"prompt": [{"at": 0, "text": "a"}, {"at": "1s", "text": "b"}]}
    )
    result = score("a.mkv", "b.mkv", "--prompts", lists, "--switch-every", "2s")
    assert result["a.mkv"].scores["words"].text == "rain\n[16] sun"
    assert result["b.mkv"].scores["words"].text == "a\n[8] b"
    assert result["a.mkv"].scores["words"].parts["prompt"] == "PromptSchedule('rain', ((16, 'sun'),))"
    result = score("a.mkv", "b.mkv", "--prompts", lists, "--switch-every", "2s", "--fps", "4")
    assert result["a.mkv"].scores["words"].text == "rain\n[8] sun"


@pytest.mark.slow
def test_other_prompts_need_the_metrics_that_have_read_the_earlier_ones(capsys: pytest.CaptureFixture[str]) -> None:
    command = ["score", "a.mkv", "--plugin", "plugin.py", "--out", "out"]
    assert call(*command, "--prompts", "a red fox", "--metrics", "words") == 0
    assert call(*command, "--prompts", "an owl", "--metrics", "scuts") == 2
    assert "--metrics scuts,words" in capsys.readouterr().err
    assert call(*command, "--prompts", "an owl", "--metrics", "scuts,words") == 0


@pytest.mark.slow
def test_manifest_cell_may_list_several_prompts(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The list may be JSON, or formatted as pandas writes a column of lists."""
    Path("m.csv").write_text("""path;prompts\na.mkv;"[""rain"", ""sun""]"\nb.mkv;['a', 'b']\n""")
    result = score("--manifest", "m.csv", "--switch-every", "2s")
    assert (result["a.mkv"].scores["words"].text, result["b.mkv"].scores["words"].text) == (
        "rain\n[16] sun",
        "a\n[16] b",
    )
    assert "prompts change every" not in capsys.readouterr().err


@pytest.mark.slow
def test_manifest_sets_frame_rates_and_scoring_prompts(workdir: Path) -> None:
    Path("m.csv").write_text("video;caption;score_prompt;fps\na.mkv;a long text;a text;24000/1001\nb.mkv;another;;\n")
    result: Any = score("--manifest", "m.csv")
    assert result["a.mkv"].scores["both"].text == "a text"
    assert result["a.mkv"].fps == pytest.approx(23.976, abs=1e-3)
    assert (result["b.mkv"].scores["both"].text, result["b.mkv"].fps) == ("another", 8.0)


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
def test_report_shows_the_generation_and_scoring_prompts(workdir: Path) -> None:
    score(
        "a.mkv", "b.mkv", "--prompts", prompts("p.jsonl", {"prompt": "a cat at great length", "score_prompt": "a cat"})
    )
    main(["report", "--out", "results/scores"])
    page = Path("results/scores/report/index.html").read_text()
    assert page.count('a cat at great length</span><span class="more" dir="auto">scoring prompt: a cat</span>') >= 2
    assert set(load("results/scores").score_prompt) == {"a cat"}


@pytest.mark.slow
def test_video_whose_caption_is_now_cleaned_counts_once(monkeypatch: pytest.MonkeyPatch) -> None:
    for seed, name in enumerate("ab"):
        Path(f"{name}.txt").write_text(f"a red fox\nNegative prompt: blurry\nSteps: 20, Seed: {seed}\n")
    command = ["score", "a.mkv", "b.mkv", "--plugin", "plugin.py", "--metrics", "words", "--out", "out"]
    with monkeypatch.context() as earlier_release:
        earlier_release.setattr("bench.inputs.prompt_lists.parse_caption", Caption)
        assert call(*command) == 0
    assert load("out").prompt.nunique() == 2
    assert call(*command) == 0
    assert load("out").prompt.tolist() == ["a red fox", "a red fox"]
