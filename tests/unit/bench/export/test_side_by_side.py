"""`export --side-by-side` plays the videos of a prompt in step, and touches no other file."""

import tracemalloc
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
import pytest
from PIL import Image

from bench.config.prompt import Prompt
from bench.export.side_by_side.layout import BACKGROUND, GAP, draw_titles, plan_grid
from bench.store.ffv1 import VideoWriter
from bench.store.file_operations import file_digest
from bench.store.store import Store
from metrics.decoding.reader import FrameFormat, probe, read_frames
from tests.support.stores import info, record

pytestmark = pytest.mark.usefixtures("workdir")

FOX, OWL = Prompt("fox", "A fox"), Prompt("owl", "An owl")
WIDTH, HEIGHT, BITS = 320, 32, 8
EXPORT = "export run --out out --side-by-side"


def number_frames(count):
    """Return frames whose black and white stripes are the bits of their index."""
    bits = np.unpackbits(np.arange(count, dtype=np.uint8)[:, None], axis=1)
    return np.broadcast_to(255 * bits.repeat(WIDTH // BITS, axis=1)[:, None, :, None], (count, HEIGHT, WIDTH, 3)).copy()


def read_numbers(cell, name="fox-seed0.mp4"):
    """Return the number that a cell in a single row shows in each frame, or None while it is blank."""
    columns = cell * (WIDTH + GAP) + (np.arange(BITS) * 2 + 1) * WIDTH // BITS // 2
    stripes = np.concatenate([frames[:, -HEIGHT // 2, columns, 1] for frames in read_frames(Path("out", name))])
    return [None if np.allclose(row, BACKGROUND, atol=8) else int(np.packbits(row > 128)[0]) for row in stripes]


def write_h264(path, frames, fps, times=None, **settings):
    with av.open(path, "w") as container:
        stream = container.add_stream("libx264", rate=fps, options={"preset": "ultrafast"})
        stream.codec_context.height, stream.codec_context.width = frames.shape[1:3]
        for name, value in settings.items():
            setattr(stream.codec_context, name, value)
        for index, pixels in enumerate(frames):
            frame = av.VideoFrame.from_ndarray(pixels, format="rgb24")
            frame = frame.reformat(format="yuv420p", dst_colorspace="ITU709" if "colorspace" in settings else None)
            frame.pts = times[index] if times else index
            container.mux(stream.encode(frame))
        container.mux(stream.encode())


def open_run(*methods):
    store = Store("run")
    store.open(replace(info("run", methods, prompts=(FOX, OWL)), settings={}, cells=()))
    return store


def save(store, method, frames, fps, prompt=FOX, source="", **changes):
    """Store a video as a generated one, or store the record of the external file `source`."""
    height, width = frames.shape[1:3]
    video = record(method, prompt, 0.0, frames=len(frames), fps=float(fps), height=height, width=width, **changes)
    path = Path(source).absolute() if source else store.video_path(video)
    if source:
        video = replace(video, source=str(path), is_joined=False)
    else:
        path.parent.mkdir(parents=True, exist_ok=True)
        with VideoWriter(path, fps) as writer:
            writer.write(frames)
    run = store.info()
    prompts, seeds = tuple(dict.fromkeys([*run.prompts, prompt])), tuple({*run.seeds, video.seed})
    store.open(replace(run, cells=(*run.cells, video.cell_name), prompts=prompts, seeds=seeds))
    store.save(replace(video, video_sha256=file_digest(path), video_bytes=path.stat().st_size))


@pytest.fixture
def store():
    store = open_run("oak", "elm")
    for method, prompt in (("oak", FOX), ("oak", OWL), ("elm", FOX), ("elm", OWL)):
        save(store, method, number_frames(3), 8, prompt)
    return store


@pytest.mark.parametrize("extension", ["", ".mp4", ".avi"])
def test_numbered_frames_of_three_rates_stay_in_step_and_a_finished_cell_turns_blank(run_command, extension):
    seconds = {8: 3, 16: 1, 24: 2}
    store = open_run("at24", "at16", "at8")
    for fps, length in seconds.items():
        frames = number_frames(fps * length)
        if extension:
            write_h264(f"{fps}{extension}", frames, fps)
        save(store, f"at{fps}", frames, fps, source=extension and f"{fps}{extension}")
    run_command(f"{EXPORT} --methods at8,at16,at24")
    assert probe("out/fox-seed0.mp4").fps == 24
    for cell, (fps, length) in enumerate(seconds.items()):
        assert read_numbers(cell) == [tick * fps // 24 if tick < 24 * length else None for tick in range(72)]


@pytest.mark.parametrize("name", ["held.mp4", "held.flv"])
def test_a_held_frame_lasts_until_the_timestamp_of_the_next(run_command, name):
    write_h264(name, number_frames(6), 8, times=[0, 1, 2, 6, 7, 8])
    store = open_run("oak", "elm")
    save(store, "oak", number_frames(6), probe(name).fps, source=name)
    save(store, "elm", number_frames(8), 8)
    run_command(EXPORT)
    assert read_numbers(0)[:9] == [0, 1, 2, 2, 2, 2, 3, 4, 5]


@pytest.mark.parametrize(
    ("fps", "scored", "changes", "shown"),
    [
        (4, 12, {}, 12),
        (8, 6, {"wanted": FrameFormat(16, 16, 8.0)}, 12),
        (8, 4, {"wanted": FrameFormat(rate=8.0), "flags": ("first 4 frames",)}, 8),
    ],
    ids=["--fps", "--rate and --size", "--frames"],
)
def test_a_scored_video_has_its_own_frames_at_the_stated_rate_for_the_scored_time(
    run_command, fps, scored, changes, shown
):
    write_h264("a.mp4", number_frames(12), 16)
    save(open_run("oak"), "oak", number_frames(scored), fps, source="a.mp4", **changes)
    run_command(EXPORT)
    assert (probe("out/fox-seed0.mp4").fps, read_numbers(0)) == (16 if changes else fps, list(range(shown)))


def test_videos_keep_their_proportions_and_colors(run_command):
    store = open_run("tall", "wide", "anamorphic")
    colors = [(220, 40, 90), (30, 200, 60), (40, 60, 230)]
    sizes = [(63, 31), (32, 64), (32, 32)]
    tall, wide, anamorphic = (
        np.full((2, *size, 3), color, np.uint8) for size, color in zip(sizes, colors, strict=True)
    )
    write_h264("wide.mp4", wide, 8, colorspace=1)
    write_h264("anamorphic.mp4", anamorphic, 8, sample_aspect_ratio=Fraction(3, 2))
    save(store, "tall", tall, 8)
    save(store, "wide", wide, 8, source="wide.mp4")
    save(store, "anamorphic", anamorphic, 8, source="anamorphic.mp4")
    run_command(EXPORT)
    frame = next(read_frames(Path("out/fox-seed0.mp4")))[0].astype(int)
    for color, ratio in zip(colors, (31 / 63, 2, 1.5), strict=True):
        rows, columns = np.nonzero(np.abs(frame - color).max(axis=2) <= 5)
        assert np.ptp(columns) / np.ptp(rows) == pytest.approx(ratio, rel=0.03)


@pytest.mark.parametrize("size", [(64, 64), (833, 481), (1280, 720), (720, 1280), (7680, 4320), (4000, 10)])
def test_any_grid_has_even_sides_within_the_limit(size):
    for number in range(1, 40):
        grid = plan_grid([Image.new("L", (1300, 96))] * number, *size)
        width, height = grid.size
        assert (width <= 3840, height <= 2160, width % 2, height % 2) == (True, True, 0, 0)
        assert 0 <= grid.columns * grid.rows - number < grid.columns


def test_videos_that_fit_are_not_scaled():
    for number, columns in ((2, 2), (3, 3), (4, 2), (6, 3)):
        grid = plan_grid([Image.new("L", (1300, 96))] * number, 1280, 720)
        assert (grid.columns, grid.cell_width, grid.cell_height) == (columns, 1280, 720)


def test_titles_are_drawn_literally_and_a_missing_font_is_named(capsys):
    def measure_ink(image):
        return np.ptp(np.nonzero(np.asarray(image) > 128)[1])

    plain, dollars, _, _ = draw_titles(["xx", "$xx$", r"$\frac{$ %{n}: 'a'", "\U00013000"])
    assert measure_ink(dollars) > 1.8 * measure_ink(plain)
    assert capsys.readouterr().err.count("show boxes") == 1


def test_each_cell_has_the_title_of_its_model_even_without_a_video(run_command):
    store = open_run("oak", "elm", "ash")
    save(store, "oak", number_frames(3), 8)
    save(store, "elm", number_frames(3), 8, OWL)
    store.open(replace(store.info(), cells=(*store.info().cells, "ash/ash-fox-24")))
    store.save(record("ash", FOX, 0.0, status="failed", reason="out of memory", video_sha256="", scores={}))
    output = run_command(f"{EXPORT} --methods elm=I,oak=WWWWWW,ash").text
    assert "I has no video in fox-seed0.mp4" in output
    assert "Ash is left out" in output
    assert (read_numbers(0), read_numbers(1)) == ([None] * 3, [0, 1, 2])
    is_ink = next(read_frames(Path("out/fox-seed0.mp4")))[0, :-HEIGHT, :, 1] > 128
    assert is_ink.shape[1] == 2 * WIDTH + GAP
    assert 0 < 5 * is_ink[:, :WIDTH].sum() < is_ink[:, WIDTH:].sum()


def test_prompts_with_similar_ids_and_their_seeds_get_files_of_their_own(run_command):
    store = open_run("oak")
    for number, (name, seed) in enumerate([("a/b", 0), ("a/b", 7), ("A:b", 0)]):
        frames = number_frames(number + 1)
        write_h264(f"{number}.mp4", frames, 8)
        save(
            store,
            "oak",
            frames,
            8,
            Prompt(name, f"text of {name}"),
            f"{number}.mp4",
            seed=seed,
            key=f"k{number}",
            start="",
        )
    run_command(EXPORT)
    lengths = {path.name: len(read_numbers(0, path.name)) for path in Path("out").glob("*.mp4")}
    assert lengths == {"a b-seed0.mp4": 1, "a b-seed7.mp4": 2, "A b (2)-seed0.mp4": 3}


def test_the_files_enter_no_list_of_an_export_in_the_same_folder(store, run_command):
    run_command("export run --out out")
    before = {path: path.read_bytes() for path in Path().rglob("*") if path.is_file()}
    run_command(EXPORT)
    added = {path for path in Path().rglob("*") if path.is_file()} - before.keys()
    assert {path.parts[1] for path in added} == {".side-by-side", "fox-seed0.mp4", "owl-seed0.mp4"}
    assert "4 were already there" in run_command("export run --out out").text
    assert before == {path: path.read_bytes() for path in before}


def test_a_second_export_replaces_only_its_own_outdated_files(store, run_command):
    run_command(EXPORT)
    Path("out/owl-seed0.mp4").write_text("edited")
    assert "2 videos exported, of which 1 were" in run_command(EXPORT).text
    run_command(f"{EXPORT} --methods elm")
    assert probe("out/fox-seed0.mp4").width == WIDTH
    assert [path.read_text() for path in Path("out").glob("*saved*")] == ["edited"]


def test_a_changed_video_stops_only_its_own_file(store, run_command):
    next(Path("run/cells/elm").glob("*fox*.mkv")).write_text("corrupt")
    assert "fox-seed0.mp4: " in run_command(EXPORT, code=4).text
    assert [path.name for path in Path("out").glob("*.mp4")] == ["owl-seed0.mp4"]


def test_a_video_that_ends_early_is_an_error(run_command):
    write_h264("a.mp4", number_frames(3), 8)
    save(open_run("oak"), "oak", number_frames(5), 8, source="a.mp4")
    assert "only 3 of 5 frames" in run_command(EXPORT, code=4).text
    assert not list(Path("out").glob("*.mp4"))


@pytest.mark.parametrize("option", ["--lossless", "--first-chunks"])
def test_another_kind_of_export_is_refused(store, run_command, option):
    assert option in run_command(f"{EXPORT} {option}", code=2).text


@pytest.mark.slow
def test_memory_does_not_grow_with_the_length(run_command):
    store = open_run("short", "long")
    save(store, "short", number_frames(50), 8)
    save(store, "long", np.tile(number_frames(250), (8, 1, 1, 1)), 8)
    peaks = {}
    for method in ("short", "long"):
        tracemalloc.start()
        run_command(f"{EXPORT} --methods {method}")
        peaks[method] = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
    assert peaks["long"] < peaks["short"] + 2**21  # All frames would take 50 MB.
