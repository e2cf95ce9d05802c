"""Compare the VBench and VBench-Long consistency metrics with the official code on the same seeded networks."""

import json

import numpy as np
import pytest
from safetensors.torch import save_file

from metrics.decoding import probe, read_frames
from metrics.features.dino import VisionTransformer, preprocess_frames
from metrics.features.networks import DinoFeatures
from metrics.scoring import VideoScorer
from metrics.vbench.consistency import BackgroundConsistency, SubjectConsistency, consistency, similarities
from metrics.vbench.long import BackgroundConsistencyLong, SubjectConsistencyLong, clip_spans, fuse_scores, remap_score
from metrics.vbench.long_tables import BACKGROUND, SUBJECT
from tests.conftest import golden
from tests.parity.clips import clip_path, clips_in, matching_names
from tests.parity.quality_networks import NETWORKS, fill_golden_weights, write_clip_model

LONG = json.loads(golden("quality", "vbench_long.json").read_text(encoding="utf-8"))
FUSED_CLIPS = sorted({entry["video"] for case in LONG["fuse"].values() for entry in case["entries"]})


def load(name):
    with np.load(golden("quality", name)) as file:
        return {key: file[key] for key in file.files}


def score_clip(name, metrics):
    scorer = VideoScorer(metrics, "", probe(clip_path(name)).fps)
    for frames in read_frames(clip_path(name), chunk=11):
        scorer.update(frames)
    return scorer.compute(), scorer.tables


@pytest.fixture(scope="module")
def transformers(tmp_path_factory):
    """Folders with the golden DINO and DINOv2 networks, in the format of the pretrained checkpoints."""
    folders = {}
    for name in ("dino", "dinov2"):
        net = NETWORKS[name]["net"]
        transformer = VisionTransformer(
            net["embed_dim"],
            net["depth"],
            net["num_heads"],
            net["patch_size"],
            net["img_size"] // net["patch_size"],
            net["mlp_ratio"] * net["embed_dim"],
            scaled=net.get("layer_scale", False),
        )
        network, digest, description = fill_golden_weights(transformer, name)
        if name == "dino":  # DINOv2's fingerprint includes its mask token, which our model omits
            assert digest == description["weights_sha256"]
        folder = tmp_path_factory.mktemp(name)
        save_file(network.state_dict(), folder / "model.safetensors")
        (folder / "config.json").write_text(json.dumps({"num_heads": net["num_heads"]}))
        folders[name] = str(folder)
    return folders


@pytest.fixture(scope="module")
def clip_folder(tmp_path_factory):
    return write_clip_model(tmp_path_factory.mktemp("clip"), "clip_b32")


@pytest.mark.parametrize("case", clips_in("consistency_given.npz", "(.+)__features"))
def test_the_formula_on_given_features(case):
    arrays = load("consistency_given.npz")
    actual = consistency(**similarities(arrays[f"{case}__features"]))
    assert actual == pytest.approx(float(arrays[f"{case}__score"]), abs=1e-6)


@pytest.mark.slow
@pytest.mark.parametrize("clip", clips_in("subject.npz", "(.+)__features"))
def test_subject_consistency(transformers, clip):
    expected = load("subject.npz")
    metric = SubjectConsistency(weights=transformers["dino"])
    scores, tables = score_clip(clip, {"it": metric})
    features = tables[DinoFeatures(transformers["dino"])]["image"]
    np.testing.assert_allclose(features, expected[f"{clip}__features"], atol=1e-4)
    assert scores["it"].value == pytest.approx(float(expected[f"{clip}__score"]), abs=1e-5)
    np.testing.assert_allclose(scores["it"].series["previous"], expected[f"{clip}__sim_prev"], atol=1e-5)
    np.testing.assert_allclose(scores["it"].series["first"], expected[f"{clip}__sim_first"], atol=1e-5)


@pytest.mark.slow
@pytest.mark.parametrize("clip", clips_in("background.npz", "(.+)__features"))
def test_background_consistency(clip_folder, clip):
    expected = load("background.npz")
    metric = BackgroundConsistency(weights=clip_folder)
    scores, tables = score_clip(clip, {"it": metric})
    (feature,) = metric.features()
    np.testing.assert_allclose(tables[feature]["image"], expected[f"{clip}__features"], atol=1e-4)
    assert scores["it"].value == pytest.approx(float(expected[f"{clip}__score"]), abs=1e-5)
    np.testing.assert_allclose(scores["it"].series["previous"], expected[f"{clip}__sim_prev"], atol=1e-5)


@pytest.mark.slow
def test_preprocessed_pixels_match_vbench(clip_folder):
    for file, preprocess in (
        ("subject.npz", lambda frames: preprocess_frames(frames, "vbench", "cpu")),
        ("background.npz", BackgroundConsistency(weights=clip_folder).features()[0].load().pixels),
    ):
        expected = load(file)
        for clip in matching_names("(.+)__pixels_shape", expected):
            pixels = preprocess(next(read_frames(clip_path(clip), chunk=1)))[0]
            assert tuple(pixels.shape) == tuple(expected[f"{clip}__pixels_shape"])
            np.testing.assert_allclose(pixels[:, :8, :8], expected[f"{clip}__pixels_first_8x8"], atol=1e-4)
            low, high = expected[f"{clip}__pixels_minmax"]
            assert float(pixels.min()) == pytest.approx(low, abs=1e-4)
            assert float(pixels.max()) == pytest.approx(high, abs=1e-4)


@pytest.mark.parametrize("clip", LONG["clips"])
def test_spans_of_two_seconds(clip):
    case = LONG["clips"][clip]
    assert clip_spans(case["frames"], float(case["int_fps"])) == [(a, b) for _, a, b in case["clips_2s"]]


def test_fractional_frame_rates_are_rounded_down():
    assert clip_spans(100, 23.976)[0] == (0, 46)
    assert clip_spans(100, 29.97)[0] == (0, 58)
    assert clip_spans(100, 0.5) == [(0, 100)]


@pytest.mark.parametrize(("name", "table"), [("subject", SUBJECT), ("background", BACKGROUND)])
def test_remapping_and_fusion(name, table):
    case = LONG["remap"][f"{name}_consistency"]
    for clip_to_clip, mapped, fused in case["rows_clip2clip_mapped_fused"]:
        assert remap_score(clip_to_clip, table) == pytest.approx(mapped, abs=1e-6)
        assert fuse_scores(case["inclip"], clip_to_clip, table, published_zero=True) == pytest.approx(fused, abs=1e-6)


@pytest.mark.parametrize(("name", "table"), [("subject", SUBJECT), ("background", BACKGROUND)])
def test_remapping_tables_equal_the_official_ones(name, table):
    official = json.loads(golden("quality", "vbench_long_tables.json", bundled=False).read_text(encoding="utf-8"))
    np.testing.assert_allclose(table, official[name], atol=1e-8)


def test_a_total_collapse_between_clips_is_not_missing():
    assert fuse_scores(0.9, 0.0, SUBJECT) == pytest.approx(0.45)
    assert fuse_scores(0.9, 0.0, SUBJECT, published_zero=True) == 0.9
    assert fuse_scores(0.9, None, SUBJECT) == 0.9


@pytest.mark.slow
@pytest.mark.parametrize("clip", FUSED_CLIPS)
def test_long_consistencies(transformers, clip_folder, clip):
    dino, dinov2 = transformers["dino"], transformers["dinov2"]
    metrics = {
        "subject_dinov2": SubjectConsistencyLong(weights=dino, long_weights=dinov2),
        "subject_dino": SubjectConsistencyLong(weights=dino, between="dino"),
        "background_clip": BackgroundConsistencyLong(weights=clip_folder),
    }
    scores, _ = score_clip(clip, metrics)
    for name, score in scores.items():
        entries = [e for e in LONG["fuse"][name]["entries"] if e["video"] == clip]
        if not entries:
            continue
        in_clip = [entry["inclip"] for entry in entries]
        np.testing.assert_allclose(score.series["in_clip"], in_clip, atol=1e-5, err_msg=name)
        for part, vbench_key in (("clip_to_clip", "clip2clip"), ("mapped", "mapped")):
            single_clip = len(entries) == 1  # VBench reports 0 if there is no second clip
            expected = None if single_clip else pytest.approx(entries[0][vbench_key], abs=1e-5)
            assert score.parts[part] == expected, name
        # VBench has one entry per clip. The score of a video is their mean.
        assert score.value == pytest.approx(np.mean([entry["fused_dev_flag"] for entry in entries]), abs=1e-5), name
        assert score.parts["in_clip"] == pytest.approx(np.mean([e["fused_no_dev_flag"] for e in entries]), abs=1e-5)


def test_single_clip_video_gets_its_in_clip_score(transformers):
    metric = SubjectConsistencyLong(weights=transformers["dino"], between="dino")
    frames = np.random.default_rng(0).integers(0, 256, (24, 48, 64, 3), np.uint8)
    scores = []
    for fps in (10.0, 30.0):
        accumulator = metric.begin("", fps)
        accumulator.update(frames)
        scores.append(accumulator.compute())
    two, score = scores
    assert two.parts["clips"] == 2
    assert score.parts["clips"] == 1
    assert score.value == score.parts["in_clip"]
    assert score.parts["clip_to_clip"] is None
