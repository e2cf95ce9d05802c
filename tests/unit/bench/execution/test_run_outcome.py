"""The closing line of `run` and `score`, and their exit code. Other tests parse this line with `read_closing_line`."""

from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest

import bench as api
from baselines.still import Still
from bench.config.prompt import Prompt
from bench.execution.run_outcome import RunSummary
from bench.store.records import write_record
from bench.store.store import Store
from generators.api import InitialChunk
from generators.first_chunk import FirstChunk
from tests.support.commands import read_closing_line, read_counts
from tests.support.quick_runs import STILL, QuickRuns
from tests.support.sample_run import record
from tests.support.synthetic_scenes import draw_scene

TRIAL = "run --methods still --prompts 1 --seeds 0,1 --frames 32 --metrics scuts --executor serial --out out --quiet"


def test_the_wording_of_the_closing_line(workdir, monkeypatch, capsys):
    bench = QuickRuns(monkeypatch, capsys)
    first = bench(f"{STILL} --shard 1/2").splitlines()[-1]
    assert first.startswith("out: 3 videos ok. This was shard 1/2. Whole run: 3 of 6 videos ok, 3 pending. When")
    assert bench(STILL).splitlines()[-1] == "out: 6 videos ok. Next: python -m bench report out"


@pytest.mark.parametrize(
    ("fields", "sentence", "counts", "code"),
    [
        ({"ok": 1, "failed": 1}, "1 video ok, 1 failed", {"ok": 1, "failed": 1}, 1),
        ({"ok": 1, "skipped": 1}, "1 video ok, 1 skipped", {"ok": 1, "skipped": 1}, 0),
        ({"ok": 0, "skipped": 2}, "0 videos ok, 2 skipped", {"ok": 0, "skipped": 2}, 1),
        ({"ok": 1}, "1 video ok, 1 without a record", {"ok": 1, "without a record": 1}, 1),
        ({"not_replaced": 1}, "2 videos ok, 1 not replaced", {"ok": 2, "not replaced": 1}, 1),
        ({"damage": ("a",)}, "2 videos ok, 1 corrupt file regenerated", {"ok": 2, "regenerated": 1}, 0),
        ({"not_computed": ("a", "b")}, "2 videos ok, a and b not computed", {"ok": 2, "not computed": ["a", "b"]}, 0),
        (
            {"incomplete": 1, "failed_scores": 2},
            "1 video ok, 1 incomplete, 2 scores failed",
            {"ok": 1, "incomplete": 1, "scores failed": 2},
            1,
        ),
    ],
)
def test_counts_and_exit_code(fields, sentence, counts, code):
    finished = RunSummary(planned=2, ok=2, failed=0, skipped=0, failed_scores=0, skipped_scores=0, reasons=())
    summary = replace(finished, **fields)
    assert (summary.sentence(), summary.exit_code) == (sentence, code)
    assert read_counts(f"out: {sentence}.") == counts


@pytest.fixture
def model(workdir, monkeypatch):
    """Give the seed 1 a black first chunk or the continuation `fault`, and note the seeds of the generated videos."""
    model = SimpleNamespace(has_black_start=False, fault=None, generated=[])
    generate = Still.generate

    def draw(first_chunk, request):
        frames = np.stack([draw_scene(0)[:64, :64]] * first_chunk.num_frames)
        if model.has_black_start and request.seed == 1:
            frames[:] = 0
        return InitialChunk(frames, frames)

    def generate_with_fault(method, request, start):
        model.generated.append(request.seed)
        for chunk in generate(method, request, start):
            yield model.fault(chunk.shape).astype(np.uint8) if model.fault and request.seed == 1 else chunk

    monkeypatch.setattr(FirstChunk, "draw", draw)
    monkeypatch.setattr(Still, "generate", generate_with_fault)
    return model


@pytest.mark.parametrize("kind", ["blank", "noise"])
def test_a_broken_continuation_is_counted_apart_until_it_is_generated_again(model, run_command, kind):
    model.fault = {"blank": np.zeros, "noise": lambda shape: np.random.default_rng(0).integers(0, 256, shape)}[kind]
    for line in (TRIAL, TRIAL, f"{TRIAL} --redo failed"):
        output = run_command(line)
        closing = read_closing_line(output.out)
        assert closing.counts == {"ok": 1, "broken": 1}
        assert closing.advice.startswith(
            "To generate the broken video again, fix the cause and repeat `run` with --redo"
        )
        assert f"warning: still has 1 broken video ({kind}): mini-01" in output.err
    assert model.generated == [0, 1, 1]
    assert [video.status for video in Store("out").records()] == ["ok", "ok"]
    whole_run = read_closing_line(run_command(f"{TRIAL} --shard 1/2").out).whole_run
    assert whole_run == {"ok": 1, "planned": 2, "broken": 1}

    model.fault = None
    output = run_command(f"{TRIAL} --redo failed")
    assert output.out.splitlines()[-1] == "out: 2 videos ok. Next: python -m bench report out"
    assert model.generated == [0, 1, 1, 1]


def test_a_black_continuation_of_an_earlier_release_is_broken(model, run_command, capsys):
    model.fault = np.zeros
    run_command(TRIAL)
    store = Store("out")
    for video in map(store.find, store.records()):
        write_record(store.record_path(video), replace(video, broken_continuation=""))
    api.run(methods="still", prompts=1, seeds=[0, 1], frames=32, metrics=["scuts"], out="out")
    assert "repeat `run` with --redo failed" in capsys.readouterr().err


def test_the_advice_also_repairs_a_broken_first_chunk(model, run_command):
    model.has_black_start = True
    assert "--redo failed" in read_closing_line(run_command(TRIAL).out).advice
    model.has_black_start = False
    assert read_counts(run_command(f"{TRIAL} --redo failed").out) == {"ok": 2}
    assert model.generated == [0, 1, 1]


def test_a_broken_external_video_counts_once_and_gets_no_advice():
    video = replace(record("mine", Prompt("p1", "rain"), 0.0), broken="blank", source="/videos/1.mp4")
    summary = RunSummary(planned=2, ok=2, failed=0, skipped=0, failed_scores=1, skipped_scores=0, reasons=())
    summary = replace(summary, incomplete=1, broken_videos=(video,), broken_incomplete=1)
    assert summary.sentence() == "1 video ok, 1 broken, 1 scores failed"
    assert not summary.advise_on_broken_videos()
