"""What shards say about each other, their common `--redo all`, and the repair of mixed first chunks."""

import json
import re
import shutil
from pathlib import Path

import numpy as np
import pytest

from bench.execution.phases import Phases
from bench.execution.worker import Worker
from bench.store.store import Store
from tests.support.quick_runs import RUN, QuickRuns
from tests.support.tiny_grid import WALK

STILL = f"{RUN} --methods still --prompts 1 --seeds 0,1,2,3,4,5 --out out --quiet"


@pytest.fixture
def bench(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    return QuickRuns(monkeypatch, capsys)


def test_the_last_line_has_the_progress_of_all_shards(bench):
    for options in ("", "--metrics exposure", "--redo all"):
        first, last = (bench(f"{STILL} {options} --shard {number}/2").splitlines()[-1] for number in (1, 2))
        assert first.startswith("out: 3 videos ok. This was shard 1/2. Whole run: 3 of 6 videos ok, 3 pending. When")
        assert last.endswith("Whole run: 6 of 6 videos ok. Next: python -m bench report out")
    assert not list(Path("out").glob("redo-*"))


@pytest.mark.parametrize("command", [f"{RUN} --methods still,pan --prompts 3", "score a b --metrics scuts"])
def test_pending_videos_are_not_called_incomparable(bench, command):
    for number in range(6):
        folder = Path("ab"[number // 3])
        folder.mkdir(exist_ok=True)
        np.save(folder / f"{number % 3}.npy", np.full((4, 32, 32, 3), 50 + number, np.uint8))
    for number in (1, 2):
        output = bench(f"{command} --out out --shard {number}/2 --details")
        assert not re.search("same prompts for all|not comparable(?! with)|no shared prompts", output)
        assert ("pending" in output) == (number == 1)


def test_only_the_marks_of_the_same_command_are_called_interruptions(bench):
    bench.fatal_seed = 0
    bench(f"{STILL} --shard 1/2", code=143)
    assert "1 video comes last, because an earlier command" in bench(f"{STILL} --shard 1/2", code=143)
    for path in Path("out/starts").glob("*.json"):
        Store("out").coordination.add_mark(path.stem, "neighbor")
    assert "last, because" not in bench(f"{STILL} --methods pan")
    bench.fatal_seed = None
    assert "1 video comes last, because another command has begun it" in bench(STILL)


@pytest.mark.parametrize("final_shards", [["1/1"], ["2/3", "3/3"], ["1/2", "2/2"]])
def test_an_unfinished_redo_is_noticed_and_resumed_with_any_shards(bench, final_shards):
    bench(STILL)
    bench(f"{STILL} --redo all --shard 1/3")
    assert "pass --redo all with --shard 2/3, 3/3" in bench(STILL)
    bench.fatal_seed = 4
    bench(f"{STILL} --redo all --shard 2/3", code=143)
    bench.fatal_seed = None
    assert "unfinished after 3 of 6 videos, in shard 2/3. To finish it, pass --redo all again" in bench(STILL)
    generated = []
    for shard in final_shards:
        bench(f"{STILL} --redo all --shard {shard}")
        generated += bench.generated
    assert sorted(generated) == [2, 4, 5]
    assert not list(Path("out").glob("redo-*"))


def test_a_redo_that_was_never_interrupted_is_not_resumed(bench):
    for shard, count in (("1/3", 2), ("1/3", 2), ("1/1", 6)):
        bench(f"{STILL} --redo all --shard {shard}")
        assert len(bench.generated) == count
        assert "--redo" not in bench(f"{STILL} --methods still,pan")


def test_the_unfinished_redo_of_an_earlier_release_is_noticed(bench):
    bench(STILL)
    bench.fatal_seed = 4
    bench(f"{STILL} --redo all --shard 2/3", code=143)
    bench.fatal_seed = None
    (file,) = Path("out").glob("redo-*")
    file.write_text(json.dumps({"id": json.loads(file.read_text())["id"]}))
    assert "--redo all with other options" in bench(STILL)
    bench(f"{STILL} --redo all --shard 2/3")
    assert bench.generated == [4]
    assert "--redo" not in bench(STILL)


def test_a_command_restores_its_metric_in_an_overwritten_run_json(bench, monkeypatch):
    bench(STILL)
    earlier = Path("out/run.json").read_bytes()
    run = Phases.run
    monkeypatch.setattr(Phases, "run", lambda *args: Path("out/run.json").write_bytes(earlier) and run(*args))
    bench("score --out out --metrics exposure --executor serial")
    assert [metric.name for metric in Store("out").info().metrics] == ["scuts", "exposure"]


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


@pytest.mark.usefixtures("blank_figures")
def test_the_plan_and_the_report_warn_of_mixed_videos(bench):
    mix_first_chunks(bench, "still")
    for command in (f"{STILL} --dry-run", "report out"):
        assert "1 video did not continue the stored first chunk. To repair this, run: " in bench(command)


def test_a_repair_restores_the_settings_of_an_earlier_command(bench):
    mix_first_chunks(bench, "still", "--set methods.other.class=pan")
    bench(f"{STILL} --set methods.other.class=pan --methods other --frames 18 --set first_chunk.guidance_scale=2")
    bench(find_advice(bench("verify out", code=4)))
    assert bench.generated == [7]


def test_a_repair_runs_no_code_that_only_the_folder_names(bench):
    Path("walk.py").write_text(WALK)
    mix_first_chunks(bench, "walk", "--plugin walk.py")
    assert "stored videos of walk. Add the --profile, --plugin" in bench("run --out out --redo mixed", code=2)


def test_deleted_first_chunks_are_no_mixture(bench):
    bench(STILL)
    bench.gpu = 1
    bench(f"{STILL} --methods pan --set first_chunk.guidance_scale=2")
    assert "all intact" in bench("verify out")
    shutil.rmtree("out/starts")
    assert "first chunk" not in bench(STILL)
    assert "all intact" in bench("verify out")
    assert "all selected videos continue their stored first chunks" in bench("run --out out --redo mixed")
