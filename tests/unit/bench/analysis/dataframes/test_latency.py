"""Streaming measurements from scripted clocks and from external timing files."""

import json
from dataclasses import asdict, replace
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from bench import score
from bench.analysis.dataframes.costs import LIVE_COSTS, timed_records_by_hardware, video_costs
from bench.analysis.dataframes.latency import Playback, prompt_latency, simulate_playback
from bench.analysis.loader import load_results
from bench.analysis.timing_conditions import hardware_name
from bench.config.prompt import Prompt
from bench.errors import ConfigError, CorruptFileError
from bench.execution.cost import CostMeter
from bench.inputs.timing import match_timings
from bench.report_content.sections.build import build_run_report
from bench.store.cell import Cell, ExternalVideo
from bench.store.ffv1 import VideoWriter
from bench.store.records import ChunkTime, Record, read_record, write_record
from bench.store.store import Store
from generators.api import TextChange
from tests.support.video_files import write_gray_videos


def chunks(*times: float, frames: int = 8) -> tuple[ChunkTime, ...]:
    return tuple(ChunkTime(seconds, frames) for seconds in times)


def make_record(method: str = "svd", **changes: object) -> Record:
    record = Record("k", method, method, Prompt("p", "a fox"), 0, "ok", num_frames=24, height=16, width=16, fps=8.0)
    return replace(record, video_bytes=1, **changes)


@pytest.mark.parametrize(
    ("ready", "expected"),
    [
        ((2.0, 3.0, 4.0), Playback(8.0, 1.0, 0, 0.0, 2.0)),  # exactly as fast as it plays
        ((2.0, 2.5, 3.0), Playback(16.0, 2.0, 0, 0.0, 2.0)),
        ((2.0, 4.0, 6.0), Playback(4.0, 0.5, 2, 2.0, 4.0)),  # every chunk is a second late
        ((2.0, 5.0, 5.0), Playback(8 * 2 / 3, 2 / 3, 1, 2.0, 4.0)),  # one long stall, then ahead of playback
        ((2.0, 2.1, 9.0), Playback(16 / 7, 2 / 7, 1, 5.0, 7.0)),  # buffered frames last for a while
        ((2.0,), Playback(None, None, 0, 0.0, 2.0)),  # all at once
        ((), Playback()),
    ],
)
def test_playback_of_scripted_clocks(ready: tuple[float, ...], expected: Playback) -> None:
    actual, expected_values = asdict(simulate_playback(chunks(*ready), fps=8.0)), asdict(expected)
    assert actual == {name: None if value is None else pytest.approx(value) for name, value in expected_values.items()}


def test_the_start_delay_is_the_smallest_without_a_stall() -> None:
    """Simulate playback with random clocks. No frame is late with the delay, and one is late with a shorter delay."""
    random = np.random.default_rng(0)
    for _ in range(50):
        ready = np.cumsum(random.exponential(1.0, 6))
        frames = random.integers(1, 20, 6)
        times = tuple(ChunkTime(float(s), int(n)) for s, n in zip(ready, frames, strict=True))
        playback = simulate_playback(times, fps=10.0)
        assert playback.start_delay is not None
        frame_ready = np.repeat(ready, frames)
        shown = np.arange(len(frame_ready)) / 10.0
        assert (frame_ready <= playback.start_delay + shown + 1e-9).all()
        assert (frame_ready > playback.start_delay - 0.01 + shown).any()
        assert playback.stall_seconds == pytest.approx(playback.start_delay - ready[0], abs=0.01)


@pytest.mark.parametrize(
    ("changes", "given", "expected"),
    [
        ((8,), 0, 1.0),  # a chunk ends there, so the next one uses the new prompt
        ((12,), 0, 3.0),  # the current chunk still uses the old prompt
        ((8, 16), 0, 1.5),
        ((4,), 0, 3.0),
        ((24,), 16, 1.0),
        ((8, 16), 16, None),  # before the method begins
        ((20,), 0, None),  # no chunk follows
        ((), 0, None),
    ],
)
def test_prompt_latency_depends_on_chunk_boundaries(
    changes: tuple[int, ...], given: int, expected: float | None
) -> None:
    assert prompt_latency(chunks(2.0, 3.0, 5.0), changes, given) == expected


def test_only_methods_that_follow_prompts_have_a_prompt_latency() -> None:
    scenes = Prompt("p", "a fox", changes=(TextChange(8, "a boat"),))
    own = make_record(prompt=scenes, chunks=chunks(2.0, 3.0, 5.0))
    actual = [video_costs(record)["prompt_latency"] for record in (own, replace(own, follows_prompts=True))]
    assert actual == [None, 1.0]


def test_every_measurement_has_a_column() -> None:
    assert list(LIVE_COSTS) == [*asdict(Playback()), "prompt_latency"]


def test_the_meter_records_when_each_chunk_was_ready(monkeypatch: pytest.MonkeyPatch) -> None:
    now = [100.0]
    monkeypatch.setattr("bench.execution.cost.time", SimpleNamespace(perf_counter=lambda: now[0]))
    meter = CostMeter()
    for seconds in (2.0, 0.5):
        with meter.step():
            now[0] += seconds
        meter.add(np.zeros((8, 1, 1, 3), np.uint8))
        now[0] += 64.0  # time spent in metrics
    assert meter.chunks == chunks(2.0, 2.5)


def test_records_store_chunk_times_and_old_records_have_none(tmp_path: Path) -> None:
    path = tmp_path / "svd/k.json"
    write_record(path, make_record(chunks=chunks(1.0, 2.0)))
    assert read_record(path).chunks == chunks(1.0, 2.0)
    earlier = {
        name: value for name, value in json.loads(path.read_text()).items() if name not in ("chunks", "checksum")
    }
    path.write_text(json.dumps(earlier))
    assert video_costs(read_record(path)) == dict.fromkeys(LIVE_COSTS)
    path.write_text(json.dumps({**earlier, "chunks": [{"seconds": 2, "frames": 8}, {"seconds": 1, "frames": 8}]}))
    with pytest.raises(CorruptFileError, match="are not in ascending order"):
        read_record(path)


def test_hardware_is_named_and_never_mixed() -> None:
    gpu = make_record("a", machine={"device": "cuda:1 (NVIDIA L4)", "node": "n"}, chunks=chunks(1.0))
    other = make_record("b", machine={"device": "cpu", "node": "n", "processor": "AMD EPYC"}, chunks=chunks(1.0))
    same = make_record("c", machine={"device": "cuda:0 (NVIDIA L4)", "node": "m"}, chunks=chunks(1.0))
    external = make_record("d", source="/x.mp4", machine={"device": "cpu"}, chunks=chunks(1.0))
    untimed = make_record("e", machine={"device": "cpu"})
    actual = timed_records_by_hardware([gpu, other, same, external, untimed])
    assert {hardware: [r.method for r in of] for hardware, of in actual.items()} == {
        "AMD EPYC": ["b"],
        "NVIDIA L4": ["a", "c"],
        "unknown hardware": ["d"],
    }
    assert hardware_name(make_record(machine={"device": "cpu", "node": "n"})) == "processor of n"


def test_a_gpu_that_was_requested_but_not_seen_is_not_named() -> None:
    machine = {"device": "cuda", "node": "n", "processor": "AMD EPYC"}
    assert hardware_name(make_record(machine=machine)) == "AMD EPYC"
    assert hardware_name(make_record(machine=machine | {"driver": "570.86.15"})) == "GPU of n"


# -- external timing files ---------------------------------------------------------------------------------------------

VIDEOS = ("/v/ours/fox.mp4", "/v/theirs/fox.mp4", "/v/ours/boat.mp4")


def write_timing_file(folder: Path, text: str) -> dict[str, tuple[ChunkTime, ...]]:
    file = folder / "chunks.csv"
    file.write_text(text)
    cells = [Cell(str(i), "m", Prompt("p", ""), 0, "", external=ExternalVideo(path)) for i, path in enumerate(VIDEOS)]
    return {path: timing.chunks for path, timing in match_timings(file, cells).items()}


@pytest.mark.parametrize("name", ["/v/ours/boat.mp4", "ours/boat.mp4", "boat.mp4", "boat", "ours\\boat.mp4"])
def test_a_timing_file_accepts_common_ways_to_name_videos(tmp_path: Path, name: str) -> None:
    actual = write_timing_file(tmp_path, f"Video;Seconds;Frames\n{name};2,5;8\n{name};3;8\n")
    assert actual == {"/v/ours/boat.mp4": chunks(2.5, 3.0)}


def test_videos_that_are_not_scored_are_named(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert write_timing_file(tmp_path, "video,seconds,frames\nowl,1,8\nboat,1,8\n") == {"/v/ours/boat.mp4": chunks(1.0)}
    assert "not among the videos that are scored: owl" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("rows", "problem"),
    [
        ("fox.mp4,1,8", "Write more of its path"),
        ("owl.mp4,1,8", "not among the videos.*owl.mp4"),
        ("boat,1,8\nboat.mp4,2,8", "second name"),
        ("boat,2,8\nboat,1,8", "row 3.*not from the previous chunk"),
        ("boat,1735041234.5,8\nboat,1735041236.5,8", "row 2.*looks like a timestamp"),
        ("boat,soon,8", "row 2.*`seconds`"),
        ("boat,-1,8", "`seconds`"),
        ("boat,1,", "`frames`"),
        ("boat,1,7.5", "`frames`"),
        ("", "empty|no rows|names no"),
    ],
)
def test_an_invalid_timing_file_is_rejected(tmp_path: Path, rows: str, problem: str) -> None:
    with pytest.raises(ConfigError, match=problem):
        write_timing_file(tmp_path, f"video,seconds,frames\n{rows}\n")


def test_chunk_times_are_added_to_scored_videos_and_persist(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    for name, level in (("a.mkv", 9), ("b.mkv", 99)):
        with VideoWriter(Path(name), 8.0) as video:
            video.write(np.full((16, 32, 32, 3), level, np.uint8))
    Path("t.csv").write_text("video,seconds,frames,hardware\na,2,8,NVIDIA H100\na,4,8,\nb,1,99,\n")

    def scored(**options: str) -> tuple[object, ...]:
        table = score(["a.mkv", "b.mkv"], metrics="scuts", out="out", cache=False, executor="serial", **options)
        line = table[table.video.str.endswith("a.mkv")].iloc[0]
        return line.stall_seconds, line.start_delay, line.seconds_to_first_chunk, line.hardware

    scored()
    assert scored(timing="t.csv") == (1.0, 3.0, 2.0, "NVIDIA H100")
    assert "b.mkv: chunk times are ignored: they cover 99 frames, the video has 16" in capsys.readouterr().err
    assert scored(redo="all") == (1.0, 3.0, 2.0, "NVIDIA H100")
    assert [len(record.chunks) for record in Store("out").records()] == [2, 0]


@pytest.mark.slow
@pytest.mark.usefixtures("workdir")
def test_the_first_listed_video_of_each_model_is_its_warm_up() -> None:
    for model in ("base", "ours"):
        write_gray_videos(model, [10, 20, 30])
    times = {"ours/2": 12, "base/1": 14, "ours/0": 2, "ours/1": 2, "base/0": 3, "base/2": 3}
    Path("t.csv").write_text("video,seconds,frames\n" + "".join(f"{name},{time},2\n" for name, time in times.items()))
    for options in ({"timing": "t.csv"}, {"redo": "all"}):
        score(["base", "ours"], metrics="scuts", out="out", cache=False, executor="serial", **options)
        rows = build_run_report(load_results([Store("out")])).rows
        assert {row.method: row.cost["seconds_to_first_chunk"] for row in rows} == {"base": 3, "ours": 2}
