"""Whatever a pipeline returns becomes the same uint8 frames, or raises an error that names the argument to pass."""

import subprocess
import sys
import tracemalloc

import numpy as np
import pytest
import torch
from PIL import Image

import bench
import metrics
from bench import Monitor, score_frames
from bench.errors import ConfigError
from metrics import SettingError, VideoError, read_frames
from metrics.arrays import frame_chunks
from metrics.conversion import FramesError, detect_batch_range
from metrics.registry import resolve_metrics
from metrics.scoring import VideoScorer
from tests.support import stores
from tests.support.commands import call

VIDEO = np.random.default_rng(0).integers(0, 256, (20, 8, 10, 3), np.uint8)
TCHW = torch.from_numpy(VIDEO).permute(0, 3, 1, 2)
CTHW = TCHW.transpose(0, 1)
IMAGES = [Image.fromarray(frame) for frame in VIDEO]

FORMS = {
    "floats": lambda: VIDEO / 255,
    "signed floats": lambda: VIDEO.astype(np.float32) / 127.5 - 1,
    "batch of one": lambda: VIDEO[None],
    "uint8 tensor": lambda: TCHW,
    "half tensor": lambda: (TCHW / 255).half(),
    "signed batch with gradients": lambda: (CTHW[None] / 127.5 - 1).requires_grad_(),
    "list of CHW tensors": lambda: list(TCHW / 255),
    "images": lambda: IMAGES,
    "RGBA images": lambda: [image.convert("RGBA") for image in IMAGES],
    "batch of images": lambda: [IMAGES],
    "diffusers output": lambda: {"frames": [IMAGES]},
    "chunks of images": lambda: iter([IMAGES[:7], [], IMAGES[7:]]),
    "empty chunks": lambda: [VIDEO[:0], VIDEO[:5], VIDEO[:0] / 255, VIDEO[5:]],
    "chunks of three frames after a longer one": lambda: iter(CTHW[None].split([14, 0, 3, 3], dim=2)),
}


def convert(frames, **options):
    return np.concatenate(list(frame_chunks(frames, **options)))


@pytest.mark.parametrize("form", FORMS)
def test_every_form_gives_the_same_frames(form):
    np.testing.assert_array_equal(convert(FORMS[form]()), VIDEO, strict=True)


def test_bfloat16_is_as_exact_as_its_eight_bits():
    assert np.abs(convert((TCHW / 127.5 - 1).bfloat16()).astype(int) - VIDEO).max() <= 1


def test_overshoot_is_clipped_and_does_not_wrap_around():
    frames = np.broadcast_to(np.array([-1.2, 0.0, 1.2]), (2, 4, 4, 3))
    assert convert(frames)[0, 0, 0].tolist() == [0, 128, 255]


@pytest.mark.parametrize("wrap", [np.asarray, torch.from_numpy, list])
@pytest.mark.parametrize(("outlier", "clipped"), [(-0.03, 0), (-0.3, 0), (-0.5, 0), (1.4, 255)])
def test_a_few_outliers_are_clipped_and_do_not_change_the_range(wrap, outlier, clipped):
    frames = VIDEO / 255
    frames[5, 3, 6, :2] = outlier
    expected = VIDEO.copy()
    expected[5, 3, 6, :2] = clipped
    np.testing.assert_array_equal(convert(wrap(frames)), expected)


@pytest.mark.parametrize(("outlier", "count"), [(-1.9, 1), (-0.1, 48), (40.0, 1)])
def test_outliers_that_are_too_large_or_too_many_are_an_error(outlier, count):
    frames = VIDEO / 255
    frames.flat[:count] = outlier
    with pytest.raises(VideoError, match=rf"{outlier:g}.*floats from 0 to 1 or from -1 to 1.*`value_range`"):
        convert(frames)


def test_outliers_are_counted_in_every_block_of_a_large_video(monkeypatch):
    monkeypatch.setattr("metrics.conversion.MAX_BLOCK_VALUES", 100)
    video = np.concatenate([np.full_like(VIDEO, 200), VIDEO])
    np.testing.assert_array_equal(convert(video / 127.5 - 1), video)


def test_range_of_a_list_is_detected_from_all_its_frames():
    video = np.concatenate([np.full_like(VIDEO, 200), VIDEO])
    np.testing.assert_array_equal(convert(list(video / 127.5 - 1)), video)


@pytest.mark.parametrize(
    ("make", "argument", "value", "expected"),
    [
        (lambda: TCHW[:3], "layout", "TCHW", VIDEO[:3]),
        (lambda: CTHW[:, :3], "layout", "CTHW", VIDEO[:3]),
        (lambda: TCHW.float(), "value_range", (0, 255), VIDEO),
        (lambda: VIDEO.astype(int), "value_range", (0, 255), VIDEO),
        (lambda: VIDEO.clip(110) / 127.5 - 1, "value_range", (-1, 1), VIDEO.clip(110)),
        (
            lambda: iter([VIDEO.clip(200) / 127.5 - 1, VIDEO / 127.5 - 1]),
            "value_range",
            (-1, 1),
            [*VIDEO.clip(200), *VIDEO],
        ),
    ],
)
def test_ambiguous_frames_name_the_argument_that_resolves_them(make, argument, value, expected):
    with pytest.raises(VideoError, match=argument):
        convert(make())
    np.testing.assert_array_equal(convert(make(), **{argument: value}), expected)


@pytest.mark.parametrize(
    ("frames", "options", "message"),
    [
        (np.stack([VIDEO] * 2), {}, "batch of 2 videos"),
        ([IMAGES, IMAGES], {}, "batch of 2 videos"),
        (VIDEO * np.nan, {"value_range": (0, 1)}, "NaN"),
        ([image.convert("I") for image in IMAGES], {}, "dtype int32"),
        ("video.mp4", {}, "use `score`"),
        (None, {}, "is a NoneType"),
        (VIDEO, {"layout": "TCHW"}, "expected RGB as TCHW"),
        (VIDEO, {"layout": "BTHWC"}, "layout must be"),
        (VIDEO, {"value_range": (1, 1)}, "value_range must be"),
    ],
)
def test_invalid_input_is_rejected(frames, options, message):
    with pytest.raises(VideoError, match=message):
        convert(frames, **options)


def test_videos_of_a_batch_share_their_range_and_those_of_a_list_must_agree():
    videos = [VIDEO.clip(200) / 127.5 - 1, VIDEO / 127.5 - 1]
    assert detect_batch_range(np.stack(videos)) == (-1, 1)
    with pytest.raises(FramesError, match="value_range"):
        detect_batch_range(videos)


def test_a_long_float_video_is_not_copied():
    video = np.zeros((3, 2000, 32, 32), np.float32)
    tracemalloc.start()
    assert sum(map(len, frame_chunks(video))) == 2000
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < video.nbytes / 10


def test_scorer_ignores_an_empty_chunk():
    names = ["exposure", "degradation", "scuts", "flickering"]
    scorer = VideoScorer(resolve_metrics(names, ""), "", 8.0)
    for chunk in (VIDEO[:0], VIDEO[:5], VIDEO[:0], VIDEO[5:]):
        scorer.update(chunk)
    assert scorer.compute() == metrics.score_frames(VIDEO, 8, metrics=names)


@pytest.mark.slow
def test_numpy_input_does_not_import_torch():
    program = "import sys, numpy, metrics; metrics.score_frames(numpy.ones((4, 32, 32, 3)), 8, metrics=['scuts'])"
    subprocess.run([sys.executable, "-c", f"{program}; assert 'torch' not in sys.modules"], check=True)


@pytest.mark.parametrize("frames", [VIDEO, TCHW, IMAGES, IMAGES[0], [VIDEO], {"frames": [IMAGES]}], ids=type)
def test_functions_for_files_point_to_score_frames(frames, tmp_path):
    with pytest.raises(ConfigError, match=r"^score takes the paths.{,60}metrics\.score_frames"):
        bench.score(frames, out=tmp_path)
    with pytest.raises(SettingError, match="score_frames"):
        metrics.score(frames)


def make_bright_video(dark_pixels: int, darkest: float = -0.8) -> np.ndarray:
    """Return 20 frames from -1 to 1 of a bright wall, along which a few dark pixels move."""
    video = np.full((20, 40, 40, 3), 0.6, np.float32)
    for index, frame in enumerate(video):
        frame[index, :dark_pixels] = darkest
    return video


@pytest.mark.usefixtures("workdir")
def test_bright_floats_are_read_from_minus_one_with_a_warning(capsys):
    video = make_bright_video(dark_pixels=10)
    expected = score_frames(video, 8, metrics="exposure", value_range=(-1, 1))["exposure"]
    with pytest.warns(UserWarning, match="read as -1 to 1.*value_range"):
        assert score_frames(video, 8, metrics="exposure")["exposure"] == expected

    np.save("wall.npy", video)
    assert call("score", "wall.npy", "--fps", "8", "--metrics", "exposure", "--out", "out") == 0
    assert "wall.npy: few values are negative" in capsys.readouterr().err
    assert stores.Store("out").records()[0].scores["exposure"].series == expected.series


@pytest.mark.usefixtures("workdir")
def test_later_frames_decide_the_range_if_the_first_ones_allow_both():
    opening = make_bright_video(dark_pixels=1, darkest=-0.4)
    dusk = np.full_like(opening, -0.6)
    np.save("dusk.npy", np.concatenate([opening, dusk]))
    frames = np.concatenate(list(read_frames("dusk.npy")))
    assert frames[[0, -1], -1, -1, 0].tolist() == [204, 51]

    with pytest.warns(UserWarning, match="the brightness jumps"):
        assert list(frame_chunks(iter([opening, dusk])))[-1].max() == 51
    with pytest.warns(UserWarning, match="all are read as -1 to 1"):
        assert detect_batch_range([opening, dusk]) == (-1, 1)


@pytest.mark.usefixtures("workdir")
@pytest.mark.slow
def test_monitor_accepts_bright_floats(capsys):
    assert Monitor("out", metrics="exposure", fps=8).log(1, [make_bright_video(dark_pixels=10)], ["a wall"])
    assert capsys.readouterr().err.count("read as -1 to 1") == 1
