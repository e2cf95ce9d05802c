"""VBench-Long's clips: cutting, re-encoding and averaging."""

import os
import subprocess
import sys
import threading
import weakref
from dataclasses import make_dataclass

import av
import numpy as np
import psutil
import pytest

from generators.weights import resolve_weights
from metrics.api import AssumedFps, StyledPrompt
from metrics.errors import SettingError, WeightsError
from metrics.features.cache import CachedFeatures, FeatureCache
from metrics.features.frame_statistics import FrameStatistics
from metrics.scoring import VideoScorer
from metrics.vbench import clips
from metrics.vbench.consistency import SubjectConsistency
from metrics.vbench.dynamic_degree import DynamicDegree
from metrics.vbench.flickering import Flickering
from metrics.vbench.long import BackgroundConsistencyLong, SubjectConsistencyLong, clip_spans, count_dynamic_clips
from metrics.vbench.quality import ImagingQuality
from metrics.vbench.text import AppearanceStyle

ENCODER = str(resolve_weights("mini:svd/image_encoder"))
CLIP = str(resolve_weights("mini:clip_score"))
RAFT = str(resolve_weights("mini:raft"))
PROMPT = StyledPrompt("a ball, oil painting", "oil painting")
FPS = 3
SPANS = [(0, 6), (6, 12), (8, 14)]


def make_video(speeds=(3,) * 14, height=128, width=144):
    """Return a texture that pans by the given number of pixels before each frame."""
    texture = np.random.default_rng(0).integers(0, 256, (16, 48, 3), np.uint8).repeat(8, 0).repeat(8, 1)
    return np.stack([texture[:height, left : left + width] for left in np.cumsum(speeds)])


def score(metrics, frames, fps=FPS, chunk=5):
    scorer = VideoScorer(metrics, PROMPT, fps)
    for start in range(0, len(frames), chunk):
        scorer.update(frames[start : start + chunk])
    return scorer.compute()


def score_one(metric, frames, fps=FPS):
    return score({"it": metric}, frames, fps)["it"]


@pytest.fixture
def reencode(tmp_path):
    """A function that writes frames to a file with x264's default quality or a bit rate, and reads them back."""

    def round_trip(frames, bit_rate=0):
        with av.open(tmp_path / "clip.mp4", "w") as container:
            stream = container.add_stream("libx264", rate=FPS, height=frames.shape[1], width=frames.shape[2])
            parameters = (
                clips.select_encoder_options("1024k").get("x264-params", "") if bit_rate else "cpu-independent=1"
            )
            stream.codec_context.options = {"x264-params": parameters} if parameters else {}
            stream.codec_context.thread_count = 16
            stream.codec_context.bit_rate = bit_rate
            for frame in frames:
                container.mux(stream.encode(av.VideoFrame.from_ndarray(np.array(frame), format="rgb24")))
            container.mux(stream.encode())
        with av.open(tmp_path / "clip.mp4") as container:
            return np.stack([frame.to_ndarray(format="rgb24") for frame in container.decode(video=0)])

    return round_trip


@pytest.mark.parametrize("num_frames", [1, 5, 6, 7, 12, 14])
def test_streamed_clips_have_the_spans_of_vbench_long(num_frames):
    spans = []
    stream = clips.ClipStream(clips.ClipFormat.for_video(2, 3.9), lambda clip: spans.append((clip.start, clip.stop)))
    for frame in np.zeros((num_frames, 1, 2, 2, 3), np.uint8):
        stream.update(frame)
    stream.flush()
    assert spans == clip_spans(num_frames, 3.9)


@pytest.mark.parametrize(("cls", "settings"), [(Flickering, {}), (AppearanceStyle, {"weights": CLIP})])
def test_score_is_the_mean_over_reencoded_clips(reencode, cls, settings):
    frames, plain, metric = make_video(), cls(**settings), cls(**settings, clip_seconds=2)
    expected = [score_one(plain, reencode(frames[start:stop])).value for start, stop in SPANS]
    actual = score_one(metric, frames)
    assert actual.series["clip_score"] == expected
    assert expected[0] != score_one(plain, frames[:6]).value
    assert actual.value == pytest.approx(np.mean(expected), abs=1e-12)
    assert metric.window(actual.series, 0, 14) == pytest.approx(actual.value, abs=1e-12)
    assert metric.window(actual.series, 6, 12) == expected[1]


def test_clips_and_their_first_frames_have_the_chosen_encoding(reencode):
    frames, plain = make_video(), SubjectConsistency(weights=ENCODER)
    encoded = [reencode(frames[start:stop], 1_024_000) for start, stop in SPANS]
    first_frames = reencode(np.stack([clip[0] for clip in encoded]), 1_024_000)
    metrics = {
        "subject": SubjectConsistencyLong(weights=ENCODER, between="dino", reencode=True, clip_encoding="1024k"),
        "1024k": Flickering(clip_seconds=2, clip_encoding="1024k"),
        "crf23": Flickering(clip_seconds=2),
    }
    actual = score(metrics, frames)
    assert actual["1024k"].series["clip_score"] == [score_one(Flickering(), clip).value for clip in encoded]
    assert actual["crf23"] == score_one(metrics["crf23"], frames) != actual["1024k"]
    assert actual["subject"].parts["clip_to_clip"] == pytest.approx(score_one(plain, first_frames).value, abs=1e-9)


@pytest.mark.slow
def test_dynamic_degree_follows_the_encoding():
    metrics = {name: DynamicDegree("mini", RAFT, clip_seconds=2, clip_encoding=name) for name in clips.ENCODINGS}
    actual = score(metrics, make_video()[:3])
    assert actual["crf23"].value != actual["1024k"].value


@pytest.mark.slow
def test_the_pixels_do_not_depend_on_uninitialized_memory():
    """glibc fills new memory with the byte that `MALLOC_PERTURB_` selects. x264's code for AVX-512 would read it."""
    program = """
import hashlib, numpy as np
from metrics.vbench.clips import ENCODINGS, Clip
random = np.random.default_rng(0)
texture = random.integers(0, 128, (16, 48, 3), np.uint8).repeat(8, 0).repeat(8, 1)
pan = np.stack([texture[:, 3 * index : 3 * index + 144] for index in range(12)])
frames = pan + random.integers(0, 32, pan.shape, np.uint8)  # Without grain, the fault does not show.
print([hashlib.sha256(next(Clip(0, frames, 16, encoding).read())).hexdigest() for encoding in ENCODINGS])
"""
    command = [sys.executable, "-c", program]
    first, second = (subprocess.check_output(command, env=os.environ | {"MALLOC_PERTURB_": n}) for n in ("255", "85"))
    assert first == second


def test_per_frame_metrics_keep_one_value_per_frame(reencode):
    frames, metric = make_video(), AppearanceStyle(weights=CLIP, clip_seconds=2)
    series = score_one(metric, frames).series
    last_clip = score_one(AppearanceStyle(weights=CLIP), reencode(frames[8:])).series
    assert len(series["score"]) == 14
    assert series["score"][12:] == last_clip["score"][4:]
    assert metric.window(series, 0, 9) == pytest.approx(np.mean(series["score"][:9]))


def test_first_frames_are_encoded_twice(reencode):
    frames, plain = make_video(), SubjectConsistency(weights=ENCODER)
    encoded = [reencode(frames[start:stop]) for start, stop in SPANS]
    first_frames = reencode(np.stack([clip[0] for clip in encoded]))
    actual = score_one(SubjectConsistencyLong(weights=ENCODER, between="dino", reencode=True), frames)
    assert actual.series["in_clip"] == pytest.approx([score_one(plain, clip).value for clip in encoded], abs=1e-9)
    assert actual.parts["clip_to_clip"] == pytest.approx(score_one(plain, first_frames).value, abs=1e-9)


@pytest.mark.slow
def test_dynamic_degree_is_decided_for_each_clip():
    metric = DynamicDegree("mini", RAFT, clip_seconds=2)
    actual = score_one(metric, make_video((6,) * 6 + (0,) * 8))
    assert actual.series["clip_dynamic"] == [1, 0, 0]
    assert actual.series["frame"] == [0, 1, 2, 3, 4, 6, 7, 8, 9, 10, 12]
    assert actual.value == metric.window(actual.series, 0, 14)
    assert count_dynamic_clips(actual.series, 14, FPS) == (1, 3)
    assert count_dynamic_clips(actual.series, 13, FPS) == (1, 2)


@pytest.mark.slow
def test_static_filter_selects_clips():
    actual = score_one(Flickering("mini", RAFT, clip_seconds=2), make_video((6,) * 6 + (0,) * 6))
    assert actual.series["clip_start"] == [6]
    assert actual.parts["unfiltered"] < 0.95 < actual.value


@pytest.mark.slow
def test_each_clip_is_encoded_once_for_all_metrics(monkeypatch):
    frames = make_video()
    metrics = {"flickering": Flickering(clip_seconds=2), "style": AppearanceStyle(weights=CLIP, clip_seconds=2)}
    separately = {name: score_one(metric, frames) for name, metric in metrics.items()}
    videos = []
    encoded_video = clips.EncodedVideo
    monkeypatch.setattr(clips, "EncodedVideo", lambda *settings: videos.append(encoded_video(*settings)) or videos[-1])
    assert score(metrics, frames, chunk=13) == separately
    assert len(videos) == len(SPANS)


def test_each_clip_is_decoded_once_and_then_released(monkeypatch):
    decoded = []
    read = clips.EncodedVideo.read

    def watch(video):
        for chunk in read(video):
            decoded.append(weakref.ref(chunk))
            yield chunk

    monkeypatch.setattr(clips.EncodedVideo, "read", watch)
    shared = {}
    streams = [clips.ClipStream(clips.ClipFormat(2, FPS), lambda clip: list(clip.read())) for _ in range(2)]
    for stream in streams:
        stream.share(shared)
    for num_clips in range(1, 5):
        for stream in streams:
            stream.update(make_video((3,) * 6, height=32, width=32))
        assert len(decoded) == num_clips
        assert all(chunk() is None for chunk in decoded[:-1])


def test_features_of_clips_are_cached_by_frame_rate(tmp_path):
    metrics = {"it": Flickering(clip_seconds=2)}
    scorer = VideoScorer(metrics, "", FPS)
    scorer.update(make_video())
    expected = scorer.compute()["it"]
    cached = CachedFeatures(FeatureCache(tmp_path), "content", "")
    cached.keep(scorer.tables, {})
    again = VideoScorer({}, "", FPS)
    again.tables |= cached.find(metrics, FPS)
    again.add("it", metrics["it"])
    assert again.compute()["it"] == expected
    assert not cached.find(metrics, FPS + 1)
    assert not cached.find({"it": Flickering(clip_seconds=2, clip_encoding="1024k")}, FPS)
    (feature,) = scorer.tables
    assert feature.identity("") == f"per clip 1 2 {FPS} {av.__version__} {feature.feature.identity('')}"  # as in 0.21.0
    assert not cached.find({"it": Flickering()}, FPS)


@pytest.mark.parametrize(("height", "width"), [(1, 1), (33, 47)])
def test_odd_frame_sizes_are_encoded(height, width):
    frames = make_video(height=height, width=width)[:3]
    assert np.concatenate(list(clips.Clip(0, frames, FPS).read())).shape == frames.shape


@pytest.mark.parametrize(
    "metric",
    [
        Flickering(clip_seconds=2),
        DynamicDegree("mini", RAFT, clip_seconds=2),
        SubjectConsistencyLong(weights=ENCODER, between="dino", reencode=True),
    ],
    ids=lambda metric: metric.info.name,
)
def test_videos_without_frame_rate_or_frame_pairs_are_undefined(metric):
    frames = make_video()
    assert "frame rate" in score_one(metric, frames, AssumedFps(FPS)).reason
    for num_frames in (0, 1):
        actual = score_one(metric, frames[:num_frames])
        assert actual.value is None
        assert actual.reason
        assert metric.window(actual.series, 0, num_frames) is None


@pytest.mark.usefixtures("without_downloaded_weights")
def test_errors_come_before_the_first_frame():
    with pytest.raises(SettingError, match="clip_seconds"):
        Flickering(clip_seconds=-2)
    with pytest.raises(SettingError, match="clip_encoding"):
        SubjectConsistencyLong(clip_encoding="1024")
    with pytest.raises(WeightsError, match="fetch vbench"):
        ImagingQuality(clip_seconds=2).begin("", FPS)


@pytest.mark.parametrize(
    ("parent", "settings", "name", "valid"),
    [
        (BackgroundConsistencyLong, {}, "between", "dreamsim"),
        (BackgroundConsistencyLong, {"reencode": True}, "between", "dreamsim"),
        (SubjectConsistencyLong, {"reencode": True}, "clip_encoding", "1024k"),
        (BackgroundConsistencyLong, {"reencode": True}, "clip_encoding", "1024k"),
        (Flickering, {"clip_seconds": 2}, "clip_encoding", "1024k"),
    ],
)
def test_an_unknown_choice_is_refused_in_a_subclass_too(parent, settings, name, valid):
    subclass = make_dataclass("Mine", [(name, str, "its own meaning")], bases=(parent,))
    default = parent(**settings).features_at(FPS)
    with pytest.raises(SettingError, match=f"`{name}` must be"):
        subclass(**settings).features_at(FPS)
    changed = {**settings, name: valid}
    assert subclass(**changed).features_at(FPS) == parent(**changed).features_at(FPS) != default
    with pytest.raises(SettingError, match=f"`{name}` must be .* or '{valid}', not 'typo'"):
        parent(**{**settings, name: "typo"}).features_at(FPS)


def test_a_subclass_of_background_runs_the_post_init_of_its_mixin():
    class Mixin:
        def __post_init__(self):
            self.is_prepared = True

    assert make_dataclass("Mine", [], bases=(BackgroundConsistencyLong, Mixin))().is_prepared


def test_a_subclass_of_background_keeps_the_resolved_settings_of_its_mixin():
    class Mixin:
        def resolved(self):
            return {"revision": "7"}

    assert make_dataclass("Mine", [], bases=(BackgroundConsistencyLong, Mixin))().resolved() == {"revision": "7"}


@pytest.mark.parametrize(
    ("parent", "settings"),
    [(BackgroundConsistencyLong, {"weights": CLIP}), (SubjectConsistencyLong, {"weights": ENCODER, "between": "dino"})],
)
def test_a_subclass_adds_a_feature_without_changing_the_score(parent, settings):
    class WithMotion(parent):
        def features(self):
            return (*super().features(), FrameStatistics("difference"))

    frames = make_video()
    assert score_one(WithMotion(**settings), frames) == score_one(parent(**settings), frames)


def test_only_the_slices_of_x264_get_threads():
    before = psutil.Process().num_threads()
    video = clips.EncodedVideo(fps=8)
    video.write(np.zeros((128, 128, 3), np.uint8))
    assert psutil.Process().num_threads() - before <= 4  # two slices, each with a thread for the lookahead


def test_threads_encode_a_bounded_number_of_clips_ahead_with_the_same_pixels(monkeypatch):
    frames = np.random.default_rng(0).integers(0, 256, (11, 32, 32, 3), np.uint8)
    monkeypatch.setattr(clips, "MAX_BYTES_AHEAD", 2 * frames[:2].nbytes)
    threads, read = set(), clips.EncodedVideo.read
    monkeypatch.setattr(
        clips.EncodedVideo, "read", lambda video: threads.add(threading.current_thread()) or read(video)
    )

    def cut(on_gpu):
        received = []
        stream = clips.ClipStream(clips.ClipFormat(2, 1), lambda clip: received.extend(clip.read()), on_gpu=on_gpu)
        stream.update(frames)
        count = len(received)
        stream.flush()
        return count, np.concatenate(received)

    count, ahead = cut(on_gpu=True)
    assert threading.current_thread() not in threads
    assert count == 5 - 2
    np.testing.assert_array_equal(ahead, cut(on_gpu=False)[1])


def test_the_last_clips_are_freed_without_the_garbage_collector():
    accumulator = Flickering(clip_seconds=2).begin("", FPS)
    accumulator.update(make_video())
    accumulator.compute()
    (cutter,) = (weakref.ref(stream._cutter) for stream in accumulator._passes.values())
    del accumulator
    assert cutter() is None
