"""The repair of videos that continue different first chunks."""

import re
import shutil
from pathlib import Path

import pytest

from bench.execution.worker import Worker
from bench.store.store import Store
from tests.support.quick_runs import RUN, STILL, QuickRuns
from tests.support.tiny_grid import WALK

pytestmark = [pytest.mark.core, pytest.mark.usefixtures("shared_imports")]


@pytest.fixture
def bench(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    return QuickRuns(monkeypatch, capsys)


def mix_first_chunks(bench, methods, options=""):
    """Let `methods` continue a first chunk that is then overwritten, and return the output of the run of Pan."""
    Path("prompts.txt").write_text("a red circle\na blue square\n")
    command = f"{RUN} --prompts prompts.txt --seeds 7 --out out --quiet --methods"
    bench(f"{command} pan")  # With a plugin, the first chunks would be drawn in a process that lacks the stand-in.
    bench(f"{command} {methods} {options}")
    min(Path("out/starts").glob("*.json")).unlink()
    bench.gpu = 1
    bench(f"{command} pan --redo all")
    return bench(f"{command} pan {options}")


def find_advice(output):
    return re.search("only these videos again: python -m bench (.*)", output)[1]


@pytest.mark.slow
@pytest.mark.parametrize("adviser", ["run", "verify"])
def test_the_printed_command_repairs_only_the_mixed_videos(bench, adviser):
    Path("walk.py").write_text(WALK)
    output = mix_first_chunks(bench, "still,walk", "--plugin walk.py --set methods.still.chunk=2")
    bench("score --out out --metrics exposure --executor serial")
    if adviser == "verify":
        output = bench("verify out", code=4)
    assert sorted(re.findall(r"^  (\w+) · .* · seed 7", output, re.MULTILINE)) == ["still", "walk"]
    info, before = Store("out").info(), Store("out").records()

    assert "warning" not in bench(find_advice(output))
    after = Store("out").records()
    assert [new.method for old, new in zip(before, after, strict=True) if old != new] == ["still", "walk"]
    assert len({record.start for record in after}) == 2
    assert all(record.scores.keys() == {"scuts", "exposure"} for record in after)
    assert Store("out").info() == info
    assert "all intact" in bench("verify out")
    bench(find_advice(output))
    assert Store("out").records() == after


def test_an_interrupted_repair_is_finished_by_the_same_command(bench, monkeypatch):
    def interrupt(*_, **__):
        raise KeyboardInterrupt

    command = find_advice(mix_first_chunks(bench, "still"))
    with monkeypatch.context() as patch:
        patch.setattr(Worker, "_score", interrupt)
        bench(command, code=130)
    bench(command)
    assert not bench.generated
    assert all("scuts" in record.scores for record in Store("out").records())


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_the_plan_and_the_report_warn_of_mixed_videos(bench):
    mix_first_chunks(bench, "still")
    for command in (f"{STILL} --dry-run", "report out"):
        assert "1 video did not continue the stored first chunk. To repair this, run: " in bench(command)


@pytest.mark.slow
def test_a_repair_restores_the_settings_of_an_earlier_command(bench):
    mix_first_chunks(bench, "still", "--set methods.other.class=pan")
    bench(f"{STILL} --set methods.other.class=pan --methods other --set first_chunk.guidance_scale=2")
    bench(find_advice(bench("verify out", code=4)))
    assert bench.generated == [7]


@pytest.mark.slow
def test_a_repair_runs_no_code_that_only_the_folder_names(bench):
    Path("walk.py").write_text(WALK)
    mix_first_chunks(bench, "walk", "--plugin walk.py")
    assert "stored videos of walk. Add the --profile, --plugin" in bench("run --out out --redo mixed", code=2)


@pytest.mark.slow
def test_deleted_first_chunks_are_no_mixture(bench):
    bench(STILL)
    bench.gpu = 1
    bench(f"{STILL} --methods pan --set first_chunk.guidance_scale=2")
    assert "all intact" in bench("verify out")
    shutil.rmtree("out/starts")
    assert "first chunk" not in bench(STILL)
    assert "all intact" in bench("verify out")
    assert "all selected videos continue their stored first chunks" in bench("run --out out --redo mixed")
