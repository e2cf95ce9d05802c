"""0.12.0 stored every setting as it was, and 0.13.0 took long words for keys. The folders of both resume and report."""

import hashlib
import json
from dataclasses import replace
from pathlib import Path

import pytest

import bench
from bench.analysis.records.mismatches import find_other_settings
from bench.analysis.records.sources import gather
from bench.gate.runs import open_versions
from bench.store.records import write_record
from bench.store.store import Store
from tests.support.commands import call
from tests.support.tiny_grid import PROFILE, arguments, write_inputs

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_imports")]

WORD = "temporalconsistency"
SET_WORD = ("--set", f"metrics.dim.score_key={WORD}")

PLUGIN = """
from dataclasses import dataclass
from typing import Literal
import numpy as np
from generators.api import method
from metrics import PerFrame, metric

@method(name="gray", title="Gray", paper="", licence="none", continues_start=False, reads_start=False)
@dataclass
class Gray:
    loss_key: str = "temporalconsistency"

    def generate(self, request, start):
        if request.prompt == "bad video":
            import fast_attn
        yield np.random.default_rng(request.seed).integers(80, 99, (request.num_frames, 16, 24, 3), np.uint8)

@metric(name="dim", title="Dim", unit="", better="higher", version="1")
@dataclass
class Dim(PerFrame):
    score_key: Literal["brightness", "temporalconsistency"] = "brightness"
    api_key: str = "sk-"

    def __post_init__(self):
        if not self.score_key.isalpha() or not self.api_key.startswith("sk-"):
            raise ValueError("invalid setting")

    def measure(self, frames):
        return frames.mean(axis=(1, 2, 3))
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_inputs(tmp_path, PLUGIN)


def run(*options: str, out: str = "out", methods: str = "gray") -> int:
    return call(*arguments("--metrics", "dim", *options, methods=methods, out=out))


def add_model(*options: str) -> str:
    """Score a video as another model, and return the status of its score."""
    video = str(min(Path("out/cells/gray").glob("*.mkv")))
    call(
        "score",
        video,
        "--prompts",
        "a red circle",
        "--method",
        "added",
        "--plugin",
        "plugin.py",
        "--out",
        "out",
        *options,
    )
    (record,) = Store("out").records_of_methods(["added"])
    return record.scores["dim"].status


def hide(value: str) -> str:
    return f"<hidden-{hashlib.sha256(value.encode()).hexdigest()[:4]}>"


def replace_stored_value(old: str, new: str) -> None:
    store = Store("out")
    for record in store.records():
        score = record.scores["dim"]
        settings = json.loads(json.dumps(score.settings).replace(old, new))
        assert settings != score.settings
        write_record(store.record_path(record), replace(record, scores={"dim": replace(score, settings=settings)}))
    Path("out/run.json").write_text(Path("out/run.json").read_text().replace(old, new))


def assert_has_curves() -> None:
    assert bench.load("out").over_time("dim")["value"].between(80, 99).all()


def test_the_env_of_a_program_stays_in_the_error_of_another_method():
    program = '[methods.other]\nclass = "command"\nargv = ["false", "{prompt}", "{out_dir}"]\ncwd = "."\nresult = "out"'
    write_inputs(Path(), PLUGIN, f'{PROFILE}{program}\nenv.ATTN_BACKEND = "fast_attn"', "bad video\n")
    assert run(methods="gray,other") == 1
    (record,) = Store("out").records_of_methods(["gray"])
    assert "No module named 'fast_attn'" in record.reason


def test_score_reuses_a_long_word():
    run(*SET_WORD)
    assert add_model() == "ok"


def test_a_folder_with_a_hidden_word_resumes_and_stays_comparable():
    run(*SET_WORD)
    replace_stored_value(WORD, hide(WORD))
    written = {path: path.stat().st_mtime_ns for path in Path("out/cells/gray").iterdir()}
    assert_has_curves()
    assert add_model() == "skipped"
    assert add_model(*SET_WORD) == "ok"
    assert not find_other_settings(gather([Store("out")]).records, "dim")
    assert run(*SET_WORD) == 0
    assert {path: path.stat().st_mtime_ns for path in written} == written


def test_a_hidden_word_that_is_the_default_needs_no_option():
    Path("plugin.py").write_text(PLUGIN.replace('= "brightness"', f'= "{WORD}"'))
    run()
    replace_stored_value(WORD, hide(WORD))
    assert add_model() == "ok"


def test_a_word_that_run_json_names_is_restored_and_merges_with_a_new_folder():
    run(*SET_WORD)
    description = Path("out/run.json").read_bytes()
    replace_stored_value(WORD, hide(WORD))
    Path("out/run.json").write_bytes(description)
    run(*SET_WORD, "--set", "run.seeds=[1]", out="new")
    merged = gather([Store("out"), Store("new")])
    assert {record.title for record in merged.records} == {"Gray"}
    assert not find_other_settings(merged.records, "dim")
    assert not find_other_settings(open_versions("out", "new").records, "dim")


@pytest.mark.parametrize("default", ['"sk-"', '""'])
def test_a_metric_that_validates_a_stored_key_keeps_its_curves(default):
    Path("plugin.py").write_text(PLUGIN.replace('str = "sk-"', f"str = {default}"))
    run("--set", "metrics.dim.api_key=sk-made-up")
    replace_stored_value(hide("sk-made-up"), "sk-made-up")
    assert_has_curves()
    assert add_model() == "skipped"
