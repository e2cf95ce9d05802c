"""No key from the environment, an argument or a setting reaches a results folder, a report or a bundle."""

import io
import json
import re
import sys
import zipfile
from dataclasses import replace
from pathlib import Path

import pyarrow.parquet as pq
import pytest

from bench.analysis.records.sources import gather
from bench.store.records import write_record
from bench.store.store import Store
from tests.support.commands import call
from tests.support.tiny_grid import BRIGHTNESS, PROFILE, arguments, write_inputs

pytestmark = pytest.mark.usefixtures("shared_imports")


PLUGIN = """
import os
import numpy as np
from generators.api import method

os.environ["LOADED_TOKEN"] = "planted-dotenv"

def use(key, fails):
    text = f"used {key} and {os.environ['VIDEO_API_KEY']} and {os.environ['LOADED_TOKEN']}"
    print(text, flush=True)
    if fails:
        raise OSError(text)
    return text

@method(name="remote", title="Remote", paper="", licence="none", continues_start=False, reads_start=False)
@dataclass
class Remote:
    api_key: str = ""

    def generate(self, request, start):
        use(self.api_key, request.prompt == "bad video")
        yield np.full((request.num_frames, request.height, request.width, 3), 90, np.uint8)

@metric(name="judge", title="Judge", unit="", better="higher", version="1")
@dataclass
class Judge:
    token: str = ""

    def begin(self, prompt, fps):
        self.text = use(self.token, prompt == "bad score")
        return self

    def update(self, frames):
        pass

    def compute(self, seams=()):
        return Score(1.0, {"request": self.text}, {}, self.text)

    def window(self, series, start, stop):
        return None
"""

PROGRAM = """
import json, os, pathlib, sys

def generate(prompt, out):
    text = f"used {sys.argv[2]} and {os.environ['VIDEO_API_KEY']} and {os.environ['LICENSE']}"
    print(text, flush=True)
    if prompt == "bad video":
        print(json.dumps({"error": text}), flush=True)
        raise OSError(text)
    for number in range(2):
        pathlib.Path(out, f"{number}.ppm").write_text("P6 2 2 255 aaaaaaaaaaaa")

if sys.argv[3:]:
    generate(*sys.argv[3:])
for request in map(json.loads, sys.stdin):
    generate(request["prompt"], request["out_dir"])
    print(json.dumps({"done": True}), flush=True)
"""

SECTIONS = """
[methods.remote]
api_key = "planted-method"
[metrics.judge]
token = "planted-metric"
[methods.program]
class = "command"
argv = ["python", "program.py", "--api-key", "planted-argument", "{prompt}", "{out_dir}"]
cwd = "."
result = "out"
env.LICENSE = "planted-table"
[methods.served]
class = "command"
argv = ["python", "program.py", "--password", "planted-served"]
cwd = "."
result = "out"
env.LICENSE = "planted-table"
serve = true
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("VIDEO_API_KEY", "planted-variable")
    sections = SECTIONS.replace('"python"', json.dumps(sys.executable))
    write_inputs(tmp_path, BRIGHTNESS + PLUGIN, PROFILE + sections, "a fox\nbad video\nbad score\n")
    Path("program.py").write_text(PROGRAM)


def run(methods: str, *options: str) -> None:
    assert call(*arguments("--frames", "2", "--metrics", "judge", *options, methods=methods)) == 1


def unpack(name: str, content: bytes) -> bytes:
    if name.endswith(".parquet"):
        return str(pq.read_table(io.BytesIO(content)).to_pydict()).encode()
    if name.endswith((".zip", ".xlsx")):
        with zipfile.ZipFile(io.BytesIO(content)) as archive:
            return b"".join(unpack(entry, archive.read(entry)) for entry in archive.namelist())
    return name.encode() + content


def find_leaks(folder: str) -> list[Path]:
    files = [path for path in Path(folder).rglob("*") if path.is_file()]
    assert files
    return [path for path in files if b"planted" in unpack(str(path), path.read_bytes())]


def read_write_times(pattern: str) -> dict[Path, int]:
    return {path: path.stat().st_mtime_ns for path in Path("out/cells").rglob(pattern)}


@pytest.mark.slow
def test_no_file_has_a_key_and_the_run_resumes(capfd):
    run("remote,program,served", "--executor", "processes", "--workers", "1")
    written = read_write_times("*.json")
    run("remote,program,served")
    assert read_write_times("*.json") == written

    video = str(next(Path("out/cells/remote").glob("*.mkv")))
    score = ["score", video, "--prompts", "a fox", "--method", "given", "--plugin", "plugin.py", "--out", "out"]
    assert call(*score, "--set", "metrics.judge.token=planted-metric", "--json", "out/given.json") == 0
    assert call(*score) == 0
    assert "secrets are not stored" not in "".join(capfd.readouterr())
    call(*score, "--method", "added", "--frames", "3")
    output = "".join(capfd.readouterr())
    assert "--set metrics.judge.token=VALUE" in output
    assert "To compute judge, repeat the command with the --set shown above." in output
    assert "missing weights" not in output
    assert [video.scores["judge"].status for video in Store("out").records() if video.method == "added"] == ["skipped"]

    assert call("report", "out", "--xlsx", "--bundle", "out/shared.zip") == 0
    assert find_leaks("out") == []
    for owner, name in {"remote": "API_KEY", "workers": "TOKEN", "program": "API_KEY", "served": "PASSWORD"}.items():
        quote = f"used ${name} and $VIDEO_API_KEY"
        assert any(quote in log.read_text() for log in Path("out/logs", owner).iterdir())
        assert quote in Path("out/run.log").read_text()


@pytest.mark.slow
@pytest.mark.parametrize("value", ["fast_attn", "/opt/models/wan", "temporalconsistency", "TemporalConsistency"])
def test_ordinary_values_stay_in_errors_titles_and_settings(value):
    plugin = PLUGIN.replace("self.api_key", "self.score_key").replace("api_key: str", "score_key: str")
    Path("plugin.py").write_text(BRIGHTNESS + plugin)
    profile = Path("tiny.toml").read_text().replace('api_key = "planted-method"', f'score_key = "{value}"')
    Path("tiny.toml").write_text(profile.replace('LICENSE = "planted-table"', f'LICENSE = "{value}"'))
    run("remote", "--set", "methods.remote.score_key=other")
    run("remote,program")

    store = Store("out")
    assert store.info().settings["methods"]["remote"]["score_key"] == value
    assert any(f"used {value} and" in record.reason for record in store.records())
    assert f"used {value} and" in Path("out/run.log").read_text()
    titles = {record.title for record in gather([store], all_runs=True).records}
    assert any("score_key=" in title and Path(value).name in title for title in titles), titles


@pytest.mark.slow
def test_keys_that_an_earlier_release_stored_reach_no_report():
    run("remote")
    store = Store("out")
    info = re.sub(r'(?<="api_key": )"[^"]*"', json.dumps("planted-method"), Path("out/run.json").read_text())
    Path("out/run.json").write_text(info)
    for record in store.records():
        scores = {name: replace(score, settings={"token": "planted-metric"}) for name, score in record.scores.items()}
        reason = record.reason and "used planted-method and planted-variable at /v1?key=planted-4711"
        write_record(store.record_path(record), replace(record, reason=reason, scores=scores))

    assert call("report", "out", "--bundle", "out/report/shared.zip") == 0
    assert find_leaks("out/report") == []

    written = read_write_times("*.mkv")
    run("remote")
    assert read_write_times("*.mkv") == written
    assert find_leaks("out") == []


def test_a_key_that_a_metric_exports_while_it_scores_reaches_no_record():
    Path("late.py").write_text(
        "import dataclasses, os\n"
        "from metrics import PerFrame, metric\n"
        "@metric(name='late', title='Late', unit='', better='higher', version='1')\n"
        "@dataclasses.dataclass\n"
        "class Late(PerFrame):\n"
        "    def measure(self, frames):\n"
        "        os.environ['LATE_API_KEY'] = 'planted-late'\n"
        "        raise ValueError(os.environ['LATE_API_KEY'])\n"
    )
    run("remote", "--plugin", "late.py", "--metrics", "late")
    assert "ValueError: $LATE_API_KEY" in Path("out/run.log").read_text()
    assert find_leaks("out/cells") == []


@pytest.mark.slow
def test_a_key_with_a_known_prefix_reaches_no_bundle_under_an_ordinary_name():
    key = "hf_planted" + "x" * 24
    url = f"https://{key}@example.invalid/model.git"
    for file in (Path("plugin.py"), Path("tiny.toml")):
        file.write_text(file.read_text().replace("api_key", "repository").replace("planted-method", url))
    run("remote")
    store = Store("out")
    record = next(record for record in store.records() if record.status == "ok")
    score = replace(record.scores["judge"], parts={"account": key})
    store.save(replace(record, extra={"origin": url}, memory=url, scores={"judge": score}))

    assert call("report", "out", "--bundle", "out/shared.zip") == 0
    assert find_leaks("out") == []
