"""SCuts at the limits of its rules: the shortest scene, the shortest video, window borders and downscaling."""

import av
import numpy as np
import pytest
from scenedetect import AdaptiveDetector, detect

from metrics.continuity.scuts import SceneCuts


def make_scenes(cuts, num_frames, height=16, width=16):
    """Return a video that alternates between black and white at the cuts."""
    scene = np.searchsorted(cuts, np.arange(num_frames), side="right")
    return np.full((num_frames, height, width, 3), 255 * (scene % 2)[:, None, None, None], np.uint8)


def score_cuts(frames, rule="installed"):
    accumulator = SceneCuts(rule).begin("", 10.0)
    accumulator.update(frames)
    return accumulator.compute()


@pytest.mark.parametrize(
    ("cuts", "expected"),
    [((2, 17, 32), [2, 17, 32]), ((5, 19, 23, 37), [5, 23]), ((5, 20, 34), [5, 20]), ((1, 38), [])],
)
def test_the_rule_of_the_paper_keeps_the_first_cut_and_scenes_of_15_frames(cuts, expected):
    """Source: PySceneDetect 0.6.2, `adaptive_detector.py:160-170`."""
    score = score_cuts(make_scenes(cuts, 40), "0.6.2")
    assert (score.value, score.series["cuts"]) == (len(expected), expected)
    assert (score.parts["frames"], score.parts["first_cut"]) == (40, min(expected, default=None))


@pytest.fixture
def detector_inputs(monkeypatch):
    """A list that receives every image that the library's detector sees."""
    images = []
    process_frame = AdaptiveDetector.process_frame

    def record(self, timecode, image):
        images.append(image.copy())
        return process_frame(self, timecode, image)

    monkeypatch.setattr(AdaptiveDetector, "process_frame", record)
    return images


def detect_in_file(frames, path):
    """Return the cuts that the library finds when it reads the frames from a lossless file."""
    with av.open(str(path), "w") as container:
        stream = container.add_stream("ffv1", rate=10, height=frames.shape[1], width=frames.shape[2], pix_fmt="bgr0")
        for frame in frames:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        container.mux(stream.encode())
    return [start.frame_num for start, _ in detect(str(path), AdaptiveDetector())[1:]]


@pytest.mark.parametrize("first_cut", [12, 13, 14, 15])
def test_the_shortest_scene_is_that_of_the_library(first_cut, tmp_path):
    frames = make_scenes((first_cut, 2 * first_cut, 45), 50)
    expected = detect_in_file(frames, tmp_path / "scenes.mkv")
    assert expected
    assert score_cuts(frames).series["cuts"] == expected


@pytest.mark.parametrize("size", [(50, 400), (400, 50), (40, 256), (2, 800), (800, 2)], ids=str)
def test_the_detector_sees_the_same_pixels_as_in_the_library(size, detector_inputs, tmp_path):
    frames = np.random.default_rng(0).integers(0, 256, (2, *size, 3), np.uint8)
    score_cuts(frames)
    detect_in_file(frames, tmp_path / "noise.mkv")
    np.testing.assert_array_equal(detector_inputs[:2], detector_inputs[2:], strict=True)


@pytest.mark.parametrize(
    ("size", "downscaled"),
    [
        ((20, 511), (20, 511)),
        ((20, 512), (10, 256)),
        ((600, 20), (600, 20)),
        ((20, 770), (7, 257)),
        ((1, 768), (1, 256)),
    ],
    ids=str,
)
def test_the_rule_of_the_paper_downscales_by_a_whole_factor_of_the_width(size, downscaled, detector_inputs):
    """Source: PySceneDetect 0.6.2, `scene_manager.py:149`."""
    parts = score_cuts(make_scenes((), 1, *size), "0.6.2").parts
    assert detector_inputs[0].shape[:2] == (parts["detector_height"], parts["detector_width"]) == downscaled


def test_two_frames_are_enough_for_a_count():
    none, one, two = (score_cuts(make_scenes((), num_frames)) for num_frames in range(3))
    assert [score.value for score in (none, one, two)] == [None, None, 0]
    assert one.reason == "cut detection needs at least two frames"
    assert (none.parts["detector_height"], none.parts["detector_width"]) == (0, 0)


@pytest.mark.parametrize(
    ("start", "stop", "count"), [(20, 22, 0), (21, 23, 1), (22, 24, 1), (23, 25, 0), (22, 23, None)]
)
def test_a_cut_counts_in_the_window_with_the_third_frame_of_the_new_scene(start, stop, count):
    assert SceneCuts().window({"cuts": [20]}, start, stop) == count
