"""Subject and background consistency with toy models and precomputed features."""

import json
from functools import partial

import numpy as np
import pytest
import torch
from safetensors.torch import save_file
from transformers import Dinov2Config, Dinov2ForImageClassification, Dinov2Model

from generators.weights import resolve_weights
from metrics.aggregation.drift import DRIFTS, window_value
from metrics.errors import WeightsError
from metrics.features.base import VideoFacts
from metrics.features.dino import VisionTransformer, infer_architecture, interpolate_positions, load_dino
from metrics.features.networks import DinoFeatures
from metrics.scoring import VideoScorer
from metrics.vbench.consistency import BackgroundConsistency, SubjectConsistency, consistency, lag_curve, similarities
from metrics.vbench.long import BackgroundConsistencyLong, SubjectConsistencyLong, clip_spans
from metrics.vbench.quality import AestheticQuality, ImagingQuality

ENCODER = str(resolve_weights("mini:svd/image_encoder"))


def score_in_chunks(metric, frames, chunk):
    scorer = VideoScorer({"it": metric}, "", fps=3.0)
    for start in range(0, len(frames), chunk):
        scorer.update(frames[start : start + chunk])
    return scorer.compute()["it"]


@pytest.mark.slow
def test_consistency_does_not_depend_on_chunking():
    rng = np.random.default_rng(0)
    frames = np.concatenate([rng.integers(0, 256, (1, 48, 64, 3), np.uint8).repeat(6, 0) for _ in range(2)])
    metric = SubjectConsistency(weights=ENCODER)
    whole = score_in_chunks(metric, frames, 12)
    assert whole == score_in_chunks(metric, frames, 5)
    assert whole.series["previous"][5] < 0.999 < min(whole.series["previous"][:5])
    assert whole.value < metric.window(whole.series, 0, 6)
    assert metric.window(whole.series, 0, 6) == pytest.approx(1, abs=1e-5)
    long = score_in_chunks(SubjectConsistencyLong(weights=ENCODER, long_weights=ENCODER), frames, 7)
    assert long.parts["clips"] == 2
    assert long.parts["clip_to_clip"] < long.parts["in_clip"]


@pytest.mark.parametrize(
    ("metric", "words"),
    [
        (SubjectConsistency(), "fetch vbench"),
        (SubjectConsistency(weights="nowhere"), "nowhere"),
        (SubjectConsistencyLong(weights=ENCODER), "fetch subject_consistency_long"),
        (ImagingQuality(), "fetch vbench"),
        (AestheticQuality(), "LAION-AI"),
    ],
)
def test_missing_weights_are_reported_before_the_first_frame(metric, words, without_downloaded_weights):
    with pytest.raises(WeightsError, match=words):
        metric.begin("", 8.0)


def test_weights_of_other_models_are_rejected(tmp_path):
    save_file({"layer.weight": torch.zeros(2, 2)}, tmp_path / "model.safetensors")
    with pytest.raises(WeightsError, match="is not a DINO checkpoint"):
        SubjectConsistency(weights=str(tmp_path)).begin("", 8.0)
    with pytest.raises(WeightsError, match="does not contain MUSIQ's weights"):
        ImagingQuality(weights=str(tmp_path / "model.safetensors")).begin("", 8.0)
    (tmp_path / "broken.pth").write_bytes(b"not a pickle")
    with pytest.raises(WeightsError, match="cannot be read as weights"):
        SubjectConsistency(weights=str(tmp_path / "broken.pth")).begin("", 8.0)


@pytest.mark.parametrize(
    ("kind", "swiglu"), [(Dinov2Model, False), (Dinov2Model, True), (Dinov2ForImageClassification, False)]
)
def test_dinov2_features_match_transformers(tmp_path, kind, swiglu):
    torch.manual_seed(0)
    sizes = {"hidden_size": 32, "num_hidden_layers": 1, "num_attention_heads": 2, "image_size": 518}
    network = kind(Dinov2Config(**sizes, use_swiglu_ffn=swiglu, initializer_range=0.5)).eval()
    network.save_pretrained(tmp_path)
    images = torch.rand(2, 3, 224, 224)
    with torch.inference_mode():
        expected = network.base_model(pixel_values=images).pooler_output
        torch.testing.assert_close(load_dino(str(tmp_path), "cpu")(images), expected)


def test_dinov2_with_missing_weights_is_rejected(tmp_path):
    sizes = {"hidden_size": 32, "num_hidden_layers": 1, "num_attention_heads": 4}
    (tmp_path / "config.json").write_text(json.dumps({"model_type": "dinov2", **sizes}))
    save_file({"layernorm.weight": torch.zeros(32)}, tmp_path / "model.safetensors", {"format": "pt"})
    with pytest.raises(WeightsError, match=r"do not match its config\.json: embeddings\.cls_token is missing"):
        load_dino(str(tmp_path), "cpu")


def test_zero_features_give_an_undefined_score():
    metric = SubjectConsistency(weights="unread")
    features = np.ones((5, 4), np.float32)
    features[2] = 0
    facts = VideoFacts("", 8.0, 5)
    score = metric.read({DinoFeatures("unread"): {"image": features}}, facts)
    assert score.value is None
    assert "zero length" in score.reason
    assert score.parts["lag_1"] is None
    single = metric.read({DinoFeatures("unread"): {"image": features[:1]}}, VideoFacts("", 8.0, 1))
    assert single.value is None
    assert "two" in single.reason


def test_lag_curve_decreases_as_features_rotate():
    angles = np.linspace(0, np.pi / 2, 41)
    features = np.stack([np.cos(angles), np.sin(angles)], axis=1)
    curve = lag_curve(features)
    assert curve[1] > curve[4] > curve[16]
    assert curve[16] == pytest.approx(np.cos(16 * np.pi / 80))
    assert curve[64] is None


def test_negative_cosines_count_as_zero():
    result = similarities(np.array([[1.0, 0.0], [-1.0, 0.0], [1.0, 0.0]]))
    assert consistency(**result) == pytest.approx((0 + 0 + 0 + 1) / 4)


def test_architecture_is_inferred_from_the_checkpoint():
    sizes = {"width": 64, "depth": 2, "heads": 1, "patch": 8, "table": 4, "mlp": 96, "scaled": True}
    assert infer_architecture(VisionTransformer(**sizes).state_dict()) == sizes


def test_position_table_is_interpolated_unless_the_image_fits():
    table = torch.randn(1, 1 + 16, 8, generator=torch.Generator().manual_seed(0))
    assert interpolate_positions(table, 4, 4, square=True) is table
    shifted = interpolate_positions(table, 4, 4, square=False)
    assert shifted.shape == table.shape
    assert not torch.allclose(shifted, table)
    assert interpolate_positions(table, 4, 7, square=False).shape == (1, 1 + 28, 8)


def test_background_consistency_uses_vbench_preprocessing(tmp_path):
    (feature,) = BackgroundConsistency(weights=str(tmp_path)).features()
    assert feature.preprocess == "vbench"
    assert "vbench" in feature.identity("")


def make_constant_clip_series(num_frames, fps=10.0):
    """Return the series of a video whose similarities within and between clips are constant."""
    spans = clip_spans(num_frames, fps)
    starts, stops = ([float(edge) for edge in edges] for edges in zip(*spans, strict=True))
    between = [0.95] * (len(spans) - 1)
    return {
        "clip_start": starts,
        "clip_stop": stops,
        "in_clip": [0.9] * len(spans),
        "clip_previous": between,
        "clip_first": between,
    }


@pytest.mark.parametrize("metric", [SubjectConsistencyLong(), BackgroundConsistencyLong()])
@pytest.mark.parametrize("num_frames", [45, 200, 600])
def test_constant_video_has_no_long_consistency_drift(metric, num_frames):
    window = partial(window_value, metric, make_constant_clip_series(num_frames))
    result = {name: drift.read(window, num_frames, 10.0) for name, drift in DRIFTS.items()}
    assert {name: value for name, value in result.items() if value not in (None, pytest.approx(0))} == {}
    if num_frames == 600:
        assert result["start_end_15"] == result["first_last_5s"] == result["slope_10s"] == pytest.approx(0)


def test_first_clip_alone_is_scored_only_if_it_is_the_whole_video():
    metric = SubjectConsistencyLong()
    assert metric.window(make_constant_clip_series(20), 0, 20) == pytest.approx(0.9)
    assert metric.window(make_constant_clip_series(60), 0, 20) is None
    assert metric.window(make_constant_clip_series(60), 0, 60) == pytest.approx(
        metric.window(make_constant_clip_series(60), 20, 60)
    )
