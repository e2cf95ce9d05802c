"""A copied or moved project keeps its videos."""

import os
import shutil
import sys
from pathlib import Path

import pytest

from bench.errors import ConfigError
from bench.planning.prepare import prepare_run
from bench.planning.run_options import RunOptions
from bench.store.store import Store
from tests.support.repositories import define_method, get_means, run, write
from tests.support.stores import write_flat_video

pytestmark = pytest.mark.core

BODY = "os.system('echo call >> calls.log'); level = int(Path(self.checkpoint).read_text())"
MODEL = define_method("ours", BODY, "import os\n", "checkpoint: str = str(HERE / 'weights/last.pt')")


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    (tmp_path / "home").mkdir()
    monkeypatch.chdir(tmp_path / "home")
    monkeypatch.setattr(sys, "path", [*sys.path])
    write({"model.py": MODEL, "weights/last.pt": 100})


def relocate(name, how=shutil.copytree):
    """Copy or move the project, and enter it. As with `cp -r`, all files get a new modification time."""
    source, target = Path.cwd(), Path.cwd().with_name(name)
    os.chdir(source.parent)
    how(source, target)
    os.chdir(target)
    Path("weights/last.pt").touch()


def generate(prompts=2, **options):
    """Return the mean level, and the number of videos that were generated."""
    write({"calls.log": ""})
    level = get_means(run("ours", "model.py", prompts=prompts, **options))["ours"]
    return level, Path("calls.log").read_text().count("call")


def list_keys():
    return {record.key for record in Store("out").records()}


@pytest.mark.slow
@pytest.mark.parametrize("how", [shutil.copytree, shutil.move])
@pytest.mark.parametrize("out", ["out", ""], ids=["named folder", "default folder"])
def test_a_project_keeps_its_videos_wherever_it_goes(how, out, capsys):
    assert generate(out=out) == (100, 2)
    for place in ("scratch", "archive"):
        relocate(place, how)
        assert generate(out=out) == generate(out=out) == (100, 0)
    assert "warning" not in capsys.readouterr().err


@pytest.mark.slow
def test_a_copy_finishes_the_videos_under_the_keys_of_the_original():
    generate(prompts=1)
    relocate("scratch")
    assert generate() == (100, 1)
    keys = list_keys()
    os.chdir("../home")
    assert generate() == (100, 1)
    assert list_keys() == keys


def test_a_copy_with_another_checkpoint_generates_its_own_videos():
    generate()
    relocate("scratch")
    write({"weights/last.pt": 200})
    assert generate() == (200, 2)


@pytest.mark.slow
def test_a_copy_watches_its_own_checkpoint_and_not_the_original(capsys):
    generate()
    relocate("scratch")
    generate()
    write({"../home/weights/last.pt": 150})
    assert generate() == (100, 0)
    assert "warning" not in capsys.readouterr().err
    write({"weights/last.pt": 200})
    with pytest.raises(ConfigError, match=r"2 videos of ours from before .*last.pt changed"):
        generate()


@pytest.mark.parametrize(("folder", "is_same"), [("{}/cache", True), ("{}/other", False)])
def test_a_path_without_content_must_have_moved_with_the_project(folder, is_same):
    write({"model.py": define_method("ours", "level = 100", fields="cache: str = ''")})
    run("ours", "model.py", set={"methods.ours.cache": f"{Path.cwd()}/cache"})
    relocate("scratch")
    overrides = {"video.height": 16, "video.width": 16, "run.executor": "serial"}
    overrides["methods.ours.cache"] = folder.format(Path.cwd())
    options = RunOptions(methods="ours", prompts="1", frames=2, plugins=["model.py"], overrides=overrides, out="out")
    assert ({cell.key for cell in prepare_run(options).grid.cells} == list_keys()) == is_same


PROGRAM = """
echo call >> calls.log
cp "${1#--video=}" "$2"
"""


def test_an_external_program_in_a_moved_project_keeps_its_videos():
    write({"repo/make.sh": PROGRAM})
    write_flat_video(Path("repo/clip.mkv"), 100, count=2)
    for place in ("scratch", "archive"):
        argv = ["sh", "make.sh", f"--video={Path.cwd()}/repo/clip.mkv", "{work}/out.mkv"]
        section = {"class": "command", "argv": argv, "cwd": f"{Path.cwd()}/repo", "result": "out.mkv"}
        assert get_means(run("program", set={"methods.program": section})) == {"program": 100}
        relocate(place, shutil.move)
    assert Path("repo/calls.log").read_text() == "call\n"
