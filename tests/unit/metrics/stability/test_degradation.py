"""`degradation` and `stable_time` on synthetic videos whose faults are known, and the sampling of their frames."""

import cv2
import numpy as np
import pytest

from bench.studies.stability.camera_moves import MOVES, render_camera_move
from metrics.api import AssumedFps
from metrics.decoding import read_frames
from metrics.errors import SettingError, WeightsError
from metrics.features.cache import CachedFeatures, FeatureCache
from metrics.scoring import VideoScorer
from metrics.stability import assessment
from metrics.stability.camera import estimate_camera_steps
from metrics.stability.degradation import Degradation
from metrics.stability.features import embeddings
from metrics.stability.features.image_statistics import measure_image
from metrics.stability.features.sampling import FrameSampler, resize_square
from metrics.stability.kinds import parse_kinds
from metrics.stability.pixel_changes import measure_changes
from metrics.stability.severity import find_onset
from metrics.stability.siglip_changes import load_directions
from metrics.stability.stable_time import StableTime
from metrics.stability.stagnation import Stagnation
from metrics.stability.variants import DINOV2, PIXELS, SIGLIP, TEXTURE, view_variant
from tests.conftest import shared_data
from tests.support.synthetic_scenes import FAULTS, FPS, SIZE, degrade, draw_scene, make_pan, make_still, score_frames

METRICS = (Degradation, StableTime, Stagnation)


@pytest.mark.slow
@pytest.mark.parametrize("kind", FAULTS)
def test_a_gradual_fault_is_detected_located_and_named(kind):
    score = score_frames(Degradation(), degrade(make_still(0, 12), kind, 4, 8))
    assert score.value >= 1.5
    assert 4 <= score.parts["onset_seconds"] <= 8
    assert parse_kinds(score.parts["kinds"])[0] == kind


@pytest.mark.slow
@pytest.mark.parametrize("kind", FAULTS)
def test_a_stronger_fault_scores_higher(kind):
    values = [score_frames(Degradation(), degrade(make_still(0, 4), kind, 1, 2, a)).value for a in (0, 0.3, 0.6, 1)]
    assert values[0] == 0
    assert np.all(np.diff(values) > 0)


def test_degradation_and_stable_time_measure_a_video_once(monkeypatch):
    calls = []
    monkeypatch.setattr(assessment, "measure_changes", lambda *inputs: calls.append(1) or measure_changes(*inputs))
    frames = degrade(make_still(0, 3), "blur", 1, 2)
    metrics = {"degradation": Degradation(), "stable_time": StableTime(), "pixels": Degradation(PIXELS)}
    scorer = VideoScorer(metrics, "", FPS)
    scorer.update(frames)
    together = scorer.compute()
    assert len(calls) == 1
    assert together == {name: score_frames(metric, frames) for name, metric in metrics.items()}


@pytest.mark.parametrize("grain", [0, 1, 4], ids=["black", "fine noise", "coarse noise"])
def test_a_sudden_collapse_is_not_mistaken_for_a_new_scene(grain):
    frames = make_pan(0, 12)
    generator = np.random.default_rng(0)
    for frame in frames[64:]:
        noise = generator.integers(0, 256, (SIZE // max(grain, 1),) * 2 + (3,), np.uint8)
        frame[:] = cv2.resize(noise, (SIZE, SIZE)) if grain else 0
    score = score_frames(Degradation(), frames)
    assert score.value >= 2
    assert score.parts["onset_seconds"] == 8


@pytest.mark.slow
@pytest.mark.parametrize("speed", [1, 4, 12], ids=["slow", "moderate", "fast"])
def test_a_pan_is_measured_and_a_fault_in_a_fixed_shot_is_not(speed):
    def measure_travel(frames):
        thumbnails = np.array([measure_image(resize_square(frame, 112))[1] for frame in frames])
        return np.linalg.norm(estimate_camera_steps(thumbnails).sum(axis=0))

    scene = draw_scene(0, 4 * SIZE)
    assert measure_travel(scene[:, 2 * speed * step :][:, :SIZE] for step in range(16)) == pytest.approx(
        30 * speed / SIZE, rel=0.15
    )
    for kind in FAULTS:
        assert measure_travel(degrade(make_still(0, 8), kind, 0, 8)[::4]) < 0.02


@pytest.mark.slow
@pytest.mark.parametrize("clip", ["sam2_dog_289f.mp4", "bigbuckbunny_132f.mp4"])
@pytest.mark.parametrize("seed", range(3), ids=MOVES)
def test_a_camera_move_over_a_photograph_does_not_degrade(clip, seed):
    frames = render_camera_move(next(read_frames(shared_data("clips", clip), chunk=1))[0], seed)
    assert score_frames(Degradation(), frames, fps=2.0).parts["onset_seconds"] is None


@pytest.mark.slow
@pytest.mark.parametrize("kind", FAULTS)
def test_a_fault_is_detected_during_a_pan(kind):
    assert score_frames(Degradation(), degrade(make_pan(0, 12), kind, 4, 8)).value >= 1.5


@pytest.mark.slow
def test_degradation_is_detected_across_many_cuts():
    frames = np.concatenate([make_still(seed, 2) for seed in range(8)])
    assert score_frames(Degradation(PIXELS), frames).value < 0.5
    assert score_frames(Degradation(), frames).parts["onset_seconds"] is None
    assert score_frames(Degradation(), degrade(frames, "darkening", 4, 12)).value >= 1.5


@pytest.mark.parametrize("seed", range(3))
def test_camera_motion_and_a_new_scene_are_not_degradation(seed):
    score = score_frames(Degradation(), np.concatenate([make_pan(seed, 8), make_pan(seed + 10, 8)]))
    assert (score.parts["onset_seconds"], score.parts["kinds"]) == (None, "")


def test_a_flash_and_a_fade_in_are_not_degradation():
    frames = make_still(0, 12)
    frames[48] = 255
    frames[:8] = frames[:8] * np.linspace(0, 1, 8, endpoint=False)[:, None, None, None]
    assert score_frames(Degradation(), frames).value < 0.1


def test_a_series_of_version_1_keeps_its_onset():
    severity = [0, 2, 0, 0, 0, 1.3, 2, 2, 3, 3]
    assert find_onset({"frame": list(range(0, 40, 4)), "severity": severity}) == 20


@pytest.mark.slow
def test_stable_time_is_the_onset_or_the_capped_length():
    clean = make_still(0, 10)
    faulty = degrade(clean, "darkening", 4, 6)
    stable, failed = score_frames(StableTime(), clean), score_frames(StableTime(), faulty)
    assert (stable.value, stable.parts["capped"]) == (10, True)
    assert (failed.value, failed.parts["capped"]) == (score_frames(Degradation(), faulty).parts["onset_seconds"], False)
    assert StableTime().window(failed.series, 0, 24) == 3


@pytest.mark.slow
@pytest.mark.parametrize("metric", METRICS)
@pytest.mark.parametrize("count", [2, 3, 5, 9, 13, 40, 50])
def test_chunking_does_not_matter_and_the_whole_window_is_the_score(metric, count):
    frames = degrade(make_pan(0, 7), "darkening", 0, 1)[:count]
    score = score_frames(metric(), frames)
    assert score == score_frames(metric(), frames, chunk=1)
    if metric is Stagnation and count < 48:
        assert score.value is None
        return
    assert score.value == metric().window(score.series, 0, count)
    assert np.isfinite(score.value)
    assert metric().window(score.series, 1, 2) is not None
    assert metric().window(score.series, 1, 1) is None


@pytest.mark.parametrize("metric", METRICS)
def test_a_single_frame_has_a_reason_and_no_value(metric):
    score = score_frames(metric(), make_still(0, 1)[:1])
    assert score.value is None
    assert "needs" in score.reason


@pytest.mark.slow
def test_without_a_frame_rate_nothing_is_reported_in_seconds():
    frames = degrade(make_still(0, 10), "darkening", 4, 6)
    degradation, stable_time, stagnation = (score_frames(metric(), frames, AssumedFps(FPS)) for metric in METRICS)
    assert degradation.parts["onset_frame"] is not None
    assert degradation.parts["onset_seconds"] is None
    assert stable_time.value is stagnation.value is None
    assert "--fps" in stable_time.reason


@pytest.mark.parametrize(("fps", "expected"), [(0.5, [0, 1, 2]), (5.0, [0, 3, 5]), (29.97, [0, 15, 30])])
def test_samples_follow_time_and_never_repeat_a_frame(fps, expected):
    sampler = FrameSampler(fps, 4)
    sampler.push(np.zeros((40, 4, 4, 3), np.uint8))
    assert sampler.indices[:3] == expected


def test_cached_features_are_not_reused_at_another_frame_rate(tmp_path):
    metrics = {"stagnation": Stagnation()}
    scorer = VideoScorer(metrics, "", FPS)
    scorer.update(make_still(0, 2))
    scorer.compute()
    cached = CachedFeatures(FeatureCache(tmp_path), "video", "")
    cached.keep(scorer.tables, {})
    assert cached.find(metrics, FPS).keys() == scorer.tables.keys()
    assert cached.find(metrics, 2 * FPS) == {}


@pytest.fixture
def encoder_calls(monkeypatch):
    """Replace SigLIP with an encoder to which an image looks degraded if its top left pixel is white."""
    calls = {"loads": 0, "images": 0}
    degraded = load_directions().mean(axis=0)
    neutral = np.random.default_rng(0).normal(0, 768**-0.5, 768)

    def encode(image):
        calls["images"] += 1
        vector = (neutral + (image[0, 0, 0] == 255) * degraded).astype(np.float32)
        return {"embedding": vector, "subject": vector[:384]}

    def load(model, device):
        calls["loads"] += 1
        return encode

    monkeypatch.setattr(embeddings, "load_encoder", load)
    return calls


def test_siglip_runs_once_for_both_metrics_and_stores_the_bundled_variants(encoder_calls):
    frames = make_still(0, 12)
    frames[48:, :2, :2] = 255
    scorer = VideoScorer({"degradation": Degradation(SIGLIP), "stable_time": StableTime(SIGLIP)}, "", FPS)
    scorer.update(frames)
    scores = scorer.compute()
    assert encoder_calls == {"loads": 1, "images": 7}  # at 0, 1, 2, 4, 6, 8 and 10 s
    assert scores["degradation"].parts["variant"] == SIGLIP
    assert 4 < scores["stable_time"].value == scores["degradation"].parts["onset_seconds"] <= 6
    assert view_variant(scores["degradation"], PIXELS) == score_frames(Degradation(PIXELS), frames)
    assert view_variant(scores["stable_time"], TEXTURE) == score_frames(StableTime(), frames)
    assert scores["stable_time"].parts["pixels_capped"]


@pytest.mark.parametrize("model", [SIGLIP, DINOV2])
def test_a_model_is_loaded_once_for_videos_of_any_rate_and_length(encoder_calls, model):
    metric = Degradation(model)
    for fps, count in ((8.0, 2), (16.0, 9), (24.0, 40)):
        assert score_frames(metric, make_still(0, 5)[:count], fps).value == 0
    assert encoder_calls["loads"] == 1


def test_another_model_is_rejected(tmp_path):
    with pytest.raises(SettingError, match="Unknown degradation model"):
        Degradation("hub:openai/clip-vit-base-patch32")
    with pytest.raises(WeightsError, match="fetch degradation"):
        Degradation(str(tmp_path)).begin("", FPS)
    (tmp_path / "config.json").write_text("{}")
    (tmp_path / "model.safetensors").write_bytes(b"other weights")
    with pytest.raises(WeightsError, match="is not the SigLIP checkpoint"):
        Degradation(str(tmp_path)).begin("", FPS)
    (tmp_path / "config.json").write_text('{"model_type": "dinov2"}')
    with pytest.raises(WeightsError, match="is not the DINOv2 checkpoint"):
        Degradation(str(tmp_path)).begin("", FPS)
