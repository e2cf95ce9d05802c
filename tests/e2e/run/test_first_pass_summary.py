"""The first pass names each fault before any model gets its second video, and a bundle holds the evidence."""

import io
import logging
import re
import zipfile
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

import bench
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.planning.grid import plan
from bench.store.store import Store
from generators.api import InitialChunk
from tests.support.commands import call
from tests.support.tiny_grid import BRIGHTNESS, PROFILE, arguments, write_inputs

pytestmark = pytest.mark.usefixtures("shared_imports")


LARGE_PROFILE = (
    PROFILE.replace("together = true", "together = false")
    .replace("num_frames = 21\nheight = 16\nwidth = 24", "num_frames = 40\nheight = 64\nwidth = 64")
    .replace("threads = 1", "threads = 1\nmax_retries = 0")
)

HEADER = """
import os, signal
from dataclasses import dataclass
import numpy as np
from generators.api import method
"""

MODEL = """
@method(name="{name}", title="{name}", paper="", licence="none", continues_start=True)
@dataclass
class Model_{name}:
    def generate(self, request, start):
        shape = (request.num_frames - len(start.frames), 64, 64, 3)
        yield {frames}
"""

FRAMES = {
    "incomplete": "{}['conv_out.weight']",
    "killed": "os.kill(os.getpid(), signal.SIGKILL)",
    "noisy": "np.random.default_rng(0).integers(0, 256, shape, np.uint8)",
    "black": "np.zeros(shape, np.uint8)",
}


@pytest.fixture
def inputs(here):
    """Write the faulty models, and intact first chunks that are long enough to pass the stored content check."""
    models = "".join(MODEL.format(name=name, frames=frames) for name, frames in FRAMES.items())
    write_inputs(here, HEADER + models + BRIGHTNESS, LARGE_PROFILE)
    grid = plan(find_plugins(), load_profile("tiny.toml", ["run.metrics=[]"]), methods="still", prompts="p.txt")
    gradient = np.broadcast_to(4 * np.arange(64, dtype=np.uint8)[:, None], (16, 64, 64, 3)).copy()
    for cell in grid.cells:
        Store("out").first_chunks.publish(cell.start_key, InitialChunk(gradient, gradient), 8.0, {})


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_each_fault_is_named_in_the_first_pass_and_reaches_the_bundle(inputs, here, capsys):
    assert call(*arguments(methods="incomplete,killed,noisy,black,still")) == 1
    first_pass = capsys.readouterr().err.partition("First pass")[2].partition("videos]")[0]
    assert re.findall(r"^(\w+) +(error|\d)", first_pass, re.MULTILINE) == [
        *[(name, "error") for name in ("incomplete", "killed")],
        *[(name, "0") for name in ("noisy", "black", "still")],
    ]
    warnings = dict(re.findall(r"^warning: (\w+): (.*)", first_pass, re.MULTILINE))
    assert warnings.keys() == FRAMES.keys()
    assert "conv_out.weight" in warnings["incomplete"]
    assert "SIGKILL" in warnings["killed"]
    assert warnings["noisy"] == "the frames after the first chunk are broken (noise)"
    assert warnings["black"] == "the frames after the first chunk are broken (blank)"
    with Image.open(re.search("Contact sheet: (.*)", first_pass)[1]) as sheet:
        assert sheet.height // 100 == 3
    assert sum(record.status == "ok" for record in Store("out").records()) == 6

    assert call("report", "out", "--bundle", "out.zip", "--compact") == 0
    with zipfile.ZipFile("out.zip") as bundle:
        files = {name: bundle.read(name) for name in bundle.namelist()}
    assert {"report/figures/together.jpg", "report/figures/contact-noisy.jpg"} <= files.keys()
    assert not any(name.endswith((".mp4", ".png", ".html")) for name in files)
    content = b"".join(files.values())
    assert all(word in content for word in (b"conv_out.weight", b"SIGKILL", b"generation_seconds", b"packages"))
    assert str(here).encode() not in content
    assert bench.load("out.zip")["value"].count() == 6


def test_a_python_caller_gets_the_summary_through_the_logger(inputs, monkeypatch):
    log = io.StringIO()
    monkeypatch.setattr(logging.getLogger("bench"), "handlers", [logging.StreamHandler(log)])
    Path("plugin.py").write_text(BRIGHTNESS)
    bench.run("still", "p.txt", "tiny.toml", plugins=["plugin.py"], out="out")
    assert re.search(r"^still +0\.0", log.getvalue(), re.MULTILINE)
    assert f"Contact sheet: {Path('out/first-pass.png')}" in log.getvalue()


def test_a_first_chunk_that_keeps_failing_is_named_and_set_aside(here, capsys, monkeypatch):
    requests = []

    def fail(self, request):
        requests.append(request)
        raise KeyError("conv_out.weight")

    monkeypatch.setattr("generators.first_chunk.FirstChunk.draw", fail)
    write_inputs(here, BRIGHTNESS, LARGE_PROFILE, "".join(f"prompt {number}\n" for number in range(6)))
    assert call(*arguments("--set", "first_chunk.weights=mini:text_to_video", methods="still")) == 1
    messages = capsys.readouterr().err
    assert re.search(r"^warning: still: first.chunk.*conv_out.weight", messages, re.MULTILINE)
    assert "set aside again: python -m bench run --methods still " in messages
    assert len({request.prompt for request in requests}) == 3
    records = Store("out").records()
    assert [record.status for record in records] == 6 * ["failed"]
    assert sum("KeyError" in record.traceback for record in records) == 3


@pytest.mark.parametrize("step", ["make_thumbnail", "can_draw", "compose_sheet"])
def test_a_picture_that_cannot_be_drawn_does_not_end_the_run(inputs, capsys, monkeypatch, step):
    def fail(*_):
        raise RuntimeError("no font")

    monkeypatch.setattr(f"bench.reporting.first_pass.{step}", fail)
    assert call(*arguments(methods="still")) == 0
    assert re.search("warning: .*no font", capsys.readouterr().err)
    assert [record.status for record in Store("out").records()] == ["ok", "ok"]
