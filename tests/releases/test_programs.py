"""Programs written against an earlier release still run."""

from __future__ import annotations

import argparse
import re
import shlex
import subprocess
import sys
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from runpy import run_module
from typing import Any, NoReturn

import numpy as np
import pytest

from baselines.autoregressive import autoregress
from baselines.svd import Svd
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.errors import PluginError
from bench.planning.grid import plan
from generators.api import Request
from generators.pipelines import encode_penultimate
from generators.weights import resolve_weights
from metrics import Score, TrackReader, score_frames
from metrics._compat.table import NameTable
from tests.conftest import REPOSITORY
from tests.support.command_lines import unknown_words
from tests.support.releases import SAMPLES_FOLDER

pytestmark = pytest.mark.filterwarnings("ignore:.* is deprecated; use :DeprecationWarning")


@pytest.mark.slow
@pytest.mark.parametrize(
    "line",
    [
        "from generators.weights import fetch, find, resolve; resolve('mini:svd')",
        "from generators.weights_fetch import fetch_weights",
        "from baselines.seine import Seine; Seine()",
        "from baselines.freenoise import FreeNoise; FreeNoise()",
        "from metrics import TrackReader",
        "from bench.store import Record, Store",
        "from bench.stats import summarise; from bench import report; report.__name__",
        "from metrics.tracks import Source, Track, TrackReader",
        "from metrics.dynamic_degree import DynamicDegree",
        "from metrics.repetition import norepeat",
    ],
)
def test_old_import_works_in_a_fresh_process(line: str) -> None:
    subprocess.run([sys.executable, "-c", line], check=True)


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_the_training_tasks_keep_their_old_module() -> None:
    assert import_module("baselines.miniature.train").TASKS is import_module("baselines.train").TASKS


@pytest.mark.filterwarnings("ignore:.*found in sys.modules:RuntimeWarning")  # another test may have imported it
@pytest.mark.parametrize(
    ("old", "now"),
    [
        ("baselines.miniature.train", "baselines.train"),
        ("generators.mini.evaluate", "bench.studies.mini_networks"),
        ("generators.mini.figures", "bench.studies.mini_figures"),
        ("generators.streaming_t2v.measure", "bench.studies.endurance"),
        ("bench.studies.switch_response", "bench.studies.switch_response"),
    ],
)
def test_command_works_under_its_old_name(
    old: str, now: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(sys, "argv", [old, "--help"])
    with pytest.raises(SystemExit, match="0"):
        run_module(old, run_name="__main__", alter_sys=True)  # what `python -m` does
    assert f"python -m {now}" in capsys.readouterr().out


def lines_of(name: str) -> list[str]:
    """Return the lines of a file in the samples of all releases."""
    return sorted({line for file in SAMPLES_FOLDER.glob(f"*/{name}") for line in file.read_text().splitlines()})


@pytest.mark.parametrize("line", lines_of("commands.txt"))
def test_documented_commands_still_parse(line: str) -> None:
    module, *words = shlex.split(line)
    today = NameTable.load().current_module(module)
    assert unknown_words(today, words) == []


@pytest.mark.filterwarnings("ignore:.*found in sys.modules:RuntimeWarning")
@pytest.mark.parametrize(
    "line", [line for line in lines_of("commands.txt") if re.match(r"\w+\.\S+ ", line) and not line.endswith(" NAME")]
)
def test_documented_programs_still_accept_their_arguments(line: str, monkeypatch: pytest.MonkeyPatch) -> None:
    parse = argparse.ArgumentParser.parse_known_args

    def parse_and_end(parser: argparse.ArgumentParser, *given: Any) -> NoReturn:
        sys.exit(f"left over: {parse(parser, *given)[1]}")

    monkeypatch.setattr(argparse.ArgumentParser, "parse_known_args", parse_and_end)
    monkeypatch.setattr(sys, "argv", shlex.split(line.replace("--steps N", "--steps 9")))
    monkeypatch.chdir(REPOSITORY)
    with pytest.raises(SystemExit, match=r"left over: \[\]"):
        run_module(sys.argv[0], run_name="__main__", alter_sys=True)


def test_a_plugin_keeps_its_name_when_a_release_adds_a_method_of_that_name(tmp_path: Path) -> None:
    assert "truth" in find_plugins().methods
    plugin = tmp_path / "truth.py"
    plugin.write_text((SAMPLES_FOLDER / "d6e5b39/drift.py").read_text().replace('"drift"', '"truth", group="truth"'))
    assert find_plugins([str(plugin)]).methods["truth"].origin == str(plugin)
    other = tmp_path / "other.py"
    other.write_text(plugin.read_text() + "\n")
    with pytest.raises(PluginError, match="is taken by"):
        find_plugins([str(plugin), str(other)])


def test_old_svd_settings_become_pipeline_arguments() -> None:
    model = Svd(num_inference_steps=4, vae="mini:text_to_video/vae")  # type: ignore[call-arg]
    assert model.arguments == {**Svd().arguments, "num_inference_steps": 4}
    assert model.parts == {"vae": "mini:text_to_video/vae"}
    profile = load_profile("mini", ["methods.svd.num_inference_steps=4", "methods.svd.vae=''"])
    settings = plan(find_plugins(), profile, methods="svd", prompts="1").methods["svd"]
    assert (settings["arguments"]["num_inference_steps"], settings["arguments"]["decode_chunk_size"]) == (4, 25)


def test_a_plain_class_continues_a_video() -> None:
    @dataclass
    class Fade:
        num_frames: int = 5
        conditioning_frames: int = 1
        height: int = 0
        width: int = 0
        pad: str = "once"
        unpad: bool = True

        def begin(self, prompt: str) -> Any:
            return lambda conditioning, seed: np.repeat(conditioning // 2, 5, axis=0)

    from generators.api import Start

    frames = np.full((16, 8, 8, 3), 200, np.uint8)
    request = Request("a fade", seed=0, num_frames=26, height=8, width=8, fps=8.0)
    chunks = list(autoregress(Fade(), request, Start(frames, frames)))
    assert [(len(chunk), int(chunk[0, 0, 0, 0])) for chunk in chunks] == [(4, 100), (4, 50), (2, 25)]


def test_text_is_encoded_without_a_padding_argument() -> None:
    from transformers import CLIPTextModel, CLIPTokenizer

    folder = resolve_weights("mini:text_to_video")
    tokenizer = CLIPTokenizer.from_pretrained(folder / "tokenizer")
    encoder = CLIPTextModel.from_pretrained(folder / "text_encoder")
    assert encode_penultimate(tokenizer, encoder, ["a red circle"], "cpu").shape[:2] == (1, tokenizer.model_max_length)


@dataclass(frozen=True)
class Grey:
    """A feature source written for release 0.1.0 (d6e5b39), which uses tracks."""

    def identity(self, prompt: str) -> str:
        return "grey 1"

    def load(self) -> Grey:
        return self

    def track(self, prompt: str) -> GreyTrack:
        return GreyTrack()


class GreyTrack:
    def __init__(self) -> None:
        self.levels: list[float] = []

    def update(self, frames: Any) -> None:
        self.levels += [float(frame.mean()) for frame in frames]

    def arrays(self) -> dict[str, Any]:
        return {"grey": np.array(self.levels)}


def test_a_metric_reads_tracks() -> None:
    from metrics.glance import GlanceSource

    from metrics.api import metric

    @metric(name="tracked", title="Tracked", unit="0..255", better="higher", version="1")
    @dataclass
    class Tracked(TrackReader):
        def sources(self) -> Any:
            return Grey(), GlanceSource()

        def read(self, tables: Any, video: Any) -> Score:
            assert len(tables[GlanceSource()]["difference"]) == video.num_frames - 1
            return Score(float(tables[Grey()]["grey"].mean()))

        def window(self, series: Any, start: int, stop: int) -> None:
            return None

    frames = np.full((4, 16, 16, 3), 7, np.uint8)
    assert score_frames(frames, fps=8, metrics=[Tracked()])["tracked"].value == 7.0
