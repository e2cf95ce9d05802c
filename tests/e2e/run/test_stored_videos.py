"""A setting that cannot change a frame never costs a finished video, whichever release has stored it."""

import json
from contextlib import contextmanager
from pathlib import Path

import pytest

import bench
from bench.store.store import Store
from tests.support.commands import call
from tests.support.tiny_grid import BRIGHTNESS, write_inputs

pytestmark = pytest.mark.core

PROGRAM = """
echo "$1" >> calls
if [ -e "fails-$1" ]; then exit 1; fi
for number in 0 1; do printf 'P6 2 2 255 %s' "${COLOR:-aaaaaaaaaaaa}" > "$2/$number.ppm"; done
"""
SECTION = {"class": "command", "argv": ["sh", "program.sh", "{prompt}", "{out_dir}"], "cwd": ".", "result": "out"}


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_inputs(tmp_path, BRIGHTNESS, prompts="first\nsecond\n")
    Path("program.sh").write_text(PROGRAM)
    with Path("tiny.toml").open("a") as profile:
        profile.write(
            "\n[methods.mine]\n" + "\n".join(f"{key} = {json.dumps(value)}" for key, value in SECTION.items())
        )


@contextmanager
def earlier_release():
    """Compute keys as releases up to 0.11.0 did, from the real `timeout` and `logs`."""
    with pytest.MonkeyPatch.context() as patch:
        for module in ("grid", "reuse.stored_videos"):
            patch.setattr(f"bench.planning.{module}.pin_settings", lambda cls, settings: settings)
        patch.setattr("bench.planning.reuse.stored_videos._list_variants", lambda *_: ())
        patch.setattr("bench.planning.reuse.stored_videos._has_same_videos", lambda *_: False)
        yield


def run(*options: str, failing: str = "", **settings: object) -> list[str]:
    """Run the program's method, and return the prompts for which the program was called."""
    Path("calls").write_text("")
    Path(f"fails-{failing}").touch()
    overrides = [f"--set=methods.mine.{name}={value}" for name, value in settings.items()]
    fixed = "run --profile tiny.toml --plugin plugin.py --prompts p.txt --methods mine --frames 2 --seeds 0 --quiet"
    assert call(*fixed.split(), "--metrics", "brightness", *overrides, *options) == (1 if failing else 0)
    Path(f"fails-{failing}").unlink()
    return list(dict.fromkeys(Path("calls").read_text().split()))


def list_rows(*folders: str) -> dict[str, int]:
    """Return the number of videos with a score in each row of a merged table."""
    scores = bench.load(*folders)
    return scores[scores.value.notna() & (scores.metric == "brightness")].groupby("method").size().to_dict()


@pytest.mark.slow
def test_limits_are_not_part_of_a_key():
    run("--out", "a")
    run("--out", "b", timeout=10, logs="copies")
    assert Store("a").info().cells == Store("b").info().cells


@pytest.mark.slow
@pytest.mark.parametrize("out", [(), ("--out", "out")], ids=["default folder", "named folder"])
@pytest.mark.parametrize("timeout", [10, "inf"])
def test_videos_of_an_earlier_release_survive_every_change_of_the_limits(out, timeout, capsys):
    with earlier_release():
        run(*out, timeout=timeout, logs="copies", failing="second")
    assert run(*out, "--redo", "failed", timeout=20) == ["second"]
    assert run(*out, timeout=40) == run(*out) == []
    (folder,) = Path().glob("**/run.json")
    assert list_rows(str(folder.parent)) == {"mine": 2}
    assert "generated again" not in capsys.readouterr().err


@pytest.mark.slow
def test_videos_of_two_earlier_limits_complete_each_other():
    with earlier_release():
        run("--out", "out", timeout=10, failing="second")
        run("--out", "out", timeout=20, failing="first")
    assert run("--out", "out", timeout=30) == run("--out", "out") == []
    assert list_rows("out") == {"mine": 2}


def test_a_program_keeps_its_videos_if_the_first_chunk_that_it_never_sees_changes():
    run()
    assert run("--set", "run.dtype=bfloat16", "--set", "run.threads=2") == []
    assert run("--set", "first_chunk.num_inference_steps=3") == []
    assert len(list(Path("results").iterdir())) == 1


@pytest.mark.parametrize("change", [{"frame_step": 2, "num_frames": 2}, {"env.COLOR": "bbbbbbbbbbbb"}])
def test_a_setting_that_may_change_the_frames_gets_new_videos_in_a_new_folder(change):
    with earlier_release():
        run(timeout=10, **{"env.COLOR": "aaaaaaaaaaaa"})
    assert run(timeout=20, **{"env.COLOR": "aaaaaaaaaaaa", **change}) == ["first", "second"]
    assert len(list(Path("results").iterdir())) == 2


def test_a_folder_of_weights_keeps_the_default_folder():
    run()
    (folder,) = Path("results").iterdir()
    run("--set", "run.weights_dir=elsewhere")
    assert list(Path("results").iterdir()) == [folder]


@pytest.mark.slow
@pytest.mark.parametrize("settings", [{}, {"env.COLOR": "aaaaaaaaaaaa"}], ids=["plain", "with env"])
@pytest.mark.parametrize("shards", [("1/2", "2/2"), ("1/1", "1/1")], ids=["shards", "repetition"])
def test_folders_of_two_releases_merge_into_one_row(shards, settings):
    with earlier_release():
        run("--out", "old", "--shard", shards[0], timeout=10, **settings)
    run("--out", "new", "--shard", shards[1], timeout=20, **settings)
    assert list_rows("old", "new") == list_rows("new", "old") == {"mine": 2}


def test_folders_whose_variables_give_other_videos_keep_their_rows():
    with earlier_release():
        run("--out", "old", timeout=10, **{"env.COLOR": "aaaaaaaaaaaa"})
    run("--out", "new", timeout=20, **{"env.COLOR": "bbbbbbbbbbbb"})
    assert list(list_rows("old", "new").values()) == [2, 2]


def test_kept_videos_name_their_interpreter_until_they_are_replaced(capsys):
    def list_notes(*options, **settings):
        run("--out", "out", *options, **settings)
        return [line for line in capsys.readouterr().err.splitlines() if "generated with" in line]

    assert not list_notes(python="upstream", failing="second")
    for options in (("--redo", "failed"), ()):
        (note,) = list_notes(*options, python="fork")
        assert "keeps 1 video generated with python = 'upstream' (now 'fork')" in note
    assert not list_notes(*note.partition("pass ")[2].partition(",")[0].split(), python="fork")
    assert not list_notes(python="fork", timeout=9, timeout_per_frame=1, logs="copies", max_frames=99)


OFFLOADED = """
from dataclasses import dataclass, field
import numpy as np
from generators.api import method

@method(name="remote", title="Remote", paper="", licence="", continues_start=False)
@dataclass
class Remote:
    needs_start = False
    offload: str = "none"
    api_key: str = field(default="", metadata={"affects_frames": False})

    def generate(self, request, start):
        yield np.zeros((request.num_frames, request.height, request.width, 3), np.uint8)
"""


@pytest.mark.slow
def test_another_offload_is_named_but_another_secret_is_not(capsys):
    Path("remote.py").write_text(OFFLOADED)
    for offload, key in (("none", "sk-first0123456"), ("model", "sk-second0123456")):
        settings = (f"--set=methods.remote.offload={offload}", f"--set=methods.remote.api_key={key}")
        run("--out", "out", "--plugin", "remote.py", "--methods", "remote", *settings)
    assert "2 videos generated with offload = 'none' (now 'model'). For" in capsys.readouterr().err
    assert not any("sk-first" in file.read_text() for file in Path("out").rglob("*.json"))
