"""An edit between the runs of two models is not credited to either of them."""

import os
import re
import shlex
import shutil
import sys
from pathlib import Path

import pytest

import bench
from bench.analysis.exclusions import Cause
from bench.analysis.loader import load_results
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from bench.store.bundles import open_records
from tests.support.commands import call

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("project", "shared_imports")]

PLUGIN = """
import sys
from dataclasses import dataclass
from pathlib import Path
import numpy as np
from generators.api import method
{header}
import my_sampler

@method(name="{name}", title="{name}", paper="", licence="none", continues_start=False, reads_start=False)
@dataclass
class Model:
    checkpoint: str = "last.ckpt"
    token: str = ""
    step: int = {step}

    def generate(self, request, start):
        Path(self.checkpoint).read_text() + Path("run" + "time.pt").read_text()
        image = np.random.default_rng(len(request.prompt)).integers(60, 200, (16, 16, 3), "uint8")
        for index in range(request.num_frames):
            yield image[None] + np.uint8(index % 2 * self.step)
"""

SHARED_FILES = ("my_sampler.py", "last.ckpt", "runtime.pt")
OPTIONS = "--prompts 6 --frames 4 --metrics flickering --executor serial --set video.height=16 --set video.width=16"


@pytest.fixture
def project(tmp_path, monkeypatch):
    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")
    monkeypatch.setattr(sys, "path", [*sys.path])
    for name in SHARED_FILES:
        Path(name).write_text("# first version\n")
    write_plugin("base", step=10)
    write_plugin("ours", step=20)


def write_plugin(name, step, header=""):
    Path(f"{name}.py").write_text(PLUGIN.format(name=name, step=step, header=header))


def edit(name):
    Path(name).write_text(Path(name).read_text() + "# edited\n")


def run(method, options="", out="out"):
    assert call(*shlex.split(f"run --plugin {method}.py --methods {method} {OPTIONS} --out {out} {options}")) == 0


def build_report(*folders, **options):
    options = ReportOptions(**options)
    return build_full_report(load_results([*map(open_records, folders or ["out"])], options.selection), options)


def read_outcome(*folders, **options):
    """Return whether the best model, which is the older one, has its mark, and whether the two are tested."""
    report = build_report(*folders, **options)
    return report.rankings["flickering"].get_mark("base") == "best", bool(report.comparisons["p"].notna().any())


@pytest.mark.parametrize("file", SHARED_FILES)
def test_models_around_an_edit_are_not_tested(file):
    run("base")
    edit(file)
    run("ours")
    assert read_outcome() == (False, False)
    assert read_outcome(accept_changes=True) == (True, True)
    gate = bench.compare("out:ours", "./out:base")
    assert not gate.passed
    assert f"before {file} changed" in str(gate.failures)
    assert bench.compare("out:ours", "out:base", accept_changes=True).passed


@pytest.mark.usefixtures("without_figures")
def test_the_finding_holds_after_a_move_and_in_a_bundle():
    run("base")
    shutil.copytree(".", "../moved")
    os.chdir("../moved")
    edit("my_sampler.py")
    run("ours")
    bench.report("out", bundle="out.zip", compact=True)
    assert read_outcome() == read_outcome("out.zip") == (False, False)


@pytest.mark.parametrize("remedy", ["--redo all", "--accept-changes"])
def test_the_printed_commands_make_the_models_comparable(remedy):
    Path("mine.toml").write_text('extends = "mini"\n[video]\nfps = 12\n')
    run("base", "--profile mine.toml --set methods.base.step=5 --seeds 3")
    edit("my_sampler.py")
    run("ours", "--profile mine.toml --seeds 3")
    keys = {record.key for record in open_records("out").records()}
    (exclusion,) = (own for own in build_report().results.exclusions if own.cause is Cause.EDITED_FILES)
    command = re.search(f"`python -m bench ([^`]* {remedy})`", exclusion.advice[0])[1]
    assert call(*shlex.split(command)) == 0
    assert read_outcome() == (True, True)
    assert {record.key for record in open_records("out").records()} == keys


def test_an_edit_of_the_plugin_counts_after_an_earlier_one_was_accepted():
    Path("ours.py").write_text(Path("ours.py").read_text() + "import base\n")
    run("base")
    edit("base.py")
    run("base", "--accept-changes")
    run("ours")
    assert read_outcome() == (True, True)
    edit("base.py")
    run("ours", "--redo all")
    assert read_outcome() == (False, False)


def test_a_cache_that_both_models_update_is_no_edit():
    Path("cache.json").write_text("[]")
    update = 'Path("cache.json").write_text(Path("cache.json").read_text() + " ")\n        image ='
    for name in ("base", "ours"):
        Path(f"{name}.py").write_text(Path(f"{name}.py").read_text().replace("image =", update))
        run(name)
    assert read_outcome() == (True, True)


def test_two_folders_measure_the_edit():
    run("base")
    edit("my_sampler.py")
    run("ours", out="new")
    assert read_outcome("out", "new") == (True, True)


def test_a_fork_and_another_checkpoint_are_no_edits():
    Path("fork").mkdir()
    Path("fork/my_sampler.py").write_text("STEPS = 4\n")
    Path("fork/last.ckpt").write_text("other weights")
    write_plugin("ours", step=20, header='sys.path.insert(0, "fork")')
    run("base")
    edit("base.py")
    run("ours", "--set methods.ours.checkpoint=fork/last.ckpt")
    assert read_outcome() == (True, True)


def test_the_stored_options_hold_no_secret():
    run("base", "--set methods.base.token=hf_abcdefghijklmnopqrstuvwxyz123456 --set methods.base.step=5")
    assert "hf_abcdef" not in Path("out/run.json").read_text()
    assert "methods.base.step=5" in open_records("out").info().history[0].files.overrides
