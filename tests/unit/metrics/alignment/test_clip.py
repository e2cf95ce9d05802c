"""The CLIP score from given embeddings, against values computed by hand, and the identity of its features."""

import math
import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from metrics import score_frames
from metrics.alignment.clip import ZERO_NORM_REASON, ClipScore
from metrics.alignment.languages import UNREADABLE_REASON, is_mostly_non_latin, reads_only_english
from metrics.api import PromptSchedule
from metrics.errors import WeightsError
from metrics.features.base import VideoFacts
from metrics.features.clip import ClipFeatures
from metrics.features.openai_clip import ClipCheckpoint
from tests.support.small_metrics import CLIP

IMAGE = [[3, 4], [-8, 6], [0, 2], [5, 0]]
"""Embeddings with the directions (0.6, 0.8), (-0.8, 0.6), (0, 1) and (1, 0)."""


def score_embeddings(image, text, prompt="a ball", **arrays):
    metric = ClipScore()
    features = {"image": np.float32(image), "text": np.float32(text), "activation": ["GELU"], "truncated": [False]}
    return metric.read({metric.features()[0]: features | arrays}, VideoFacts(prompt, 10.0, len(image), ()))


def test_the_score_is_100_times_the_mean_cosine_without_clamping():
    score = score_embeddings(IMAGE, [7, 0])
    assert score.series["cosine"] == pytest.approx([0.6, -0.8, 0, 1])
    assert score.value == pytest.approx(20)
    windows = [ClipScore().window(score.series, *window) for window in ((0, 1), (1, 3), (3, 4), (2, 2))]
    assert windows == pytest.approx([60, -40, 100, None])
    assert score.parts == {
        "model": "ViT-B-32-quickgelu/openai",
        "activation": "GELU",
        "preprocess": "crop",
        "dtype": "float32",
        "prompt_truncated": False,
    }


def test_each_frame_is_compared_with_the_prompt_that_applies_to_it():
    score = score_embeddings(IMAGE, [[7, 0], [0, 3]], PromptSchedule("a ball", ((2, "a cube"),)))
    assert score.series["cosine"] == pytest.approx([0.6, -0.8, 1, 0])
    preference_before, preference_after = 70 - (-10), 50 - 50  # for the second prompt over the first
    assert score.parts["switch_response"] == pytest.approx(preference_after - preference_before)
    assert score.parts["texts"] == 2


def test_a_sigmoid_model_also_gives_a_probability():
    scale, bias = np.float32([2 * math.log(3)]), np.float32([-math.log(3)])
    score = score_embeddings([[1, 0], [1, 0], [0, 1]], [1, 0], scale=scale, bias=bias)
    assert score.parts["probability"] == pytest.approx((3 / 4 + 3 / 4 + 1 / 4) / 3)


@pytest.mark.parametrize(
    ("image", "reason"), [([[1, 0], [0, 0]], ZERO_NORM_REASON), (np.empty((0, 2)), "the video has no frames")]
)
def test_an_undefined_score_has_its_reason(image, reason):
    score = score_embeddings(image, [1, 0])
    assert (score.value, score.reason) == (None, reason)


@pytest.fixture(scope="module")
def network():
    return ClipFeatures(weights=CLIP).load()


def test_one_truncated_prompt_of_a_schedule_is_reported_with_the_limit(network):
    long_prompt = PromptSchedule("a ball", ((2, "red " * 100),))
    short, long = (network.begin(prompt).arrays() for prompt in ("a ball", long_prompt))
    assert (short["truncated"].tolist(), "max_tokens" in short, "bias" in short) == ([False], False, False)
    assert long["image"].shape == (0, len(short["text"]))
    np.testing.assert_array_equal(long["text"][0], short["text"])
    parts = score_embeddings(IMAGE, [1, 0], truncated=long["truncated"], max_tokens=long["max_tokens"]).parts
    assert (parts["prompt_truncated"], parts["max_tokens"]) == (True, network._tokenizer.context_length)


def test_only_the_default_weights_can_be_unavailable(monkeypatch):
    default = ClipFeatures()
    features = (default, replace(default, weights=CLIP), replace(default, pretrained="laion400m_e32"))
    monkeypatch.setattr(ClipCheckpoint, "is_missing", lambda checkpoint: True)
    assert [feature.is_unavailable() for feature in features] == [True, False, False]
    with pytest.raises(WeightsError, match="bench fetch clip`"):
        default.load()
    monkeypatch.setattr(ClipCheckpoint, "is_missing", lambda checkpoint: False)
    assert not default.is_unavailable()
    monkeypatch.setattr("metrics.features.clip.is_torch_installed", lambda: False)
    assert all(feature.is_unavailable() for feature in features)


@pytest.mark.parametrize("setting", ["pretrained", "model"])
def test_the_identity_of_local_weights_follows_their_content(setting, tmp_path):
    file = tmp_path / "model.safetensors"
    (tmp_path / "config.json").write_text("{}")
    feature = ClipFeatures(**{setting: str(file if setting == "pretrained" else tmp_path)})
    identities = set()
    for content in (b"first", b"second"):
        file.write_bytes(content)
        identities.add(feature.identity("a ball"))
    assert len(identities) == 2


def test_the_preprocessing_of_a_published_model_is_looked_up(tmp_path, monkeypatch):
    """Source: open_clip, `pretrained.py`: SigLIP's weights were trained on squashed images."""
    assert ClipFeatures(model="ViT-B-16-SigLIP", pretrained="webli").fitted() == "squash"
    assert ClipFeatures(preprocess="own").fitted() == "crop"
    config = tmp_path / "open_clip_config.json"
    config.write_text('{"preprocess_cfg": {"resize_mode": "longest"}}')
    cached = {"owner/padded": str(config)}
    monkeypatch.setattr("huggingface_hub.try_to_load_from_cache", lambda repository, name: cached.get(repository))
    assert [ClipFeatures(model=f"hf-hub:owner/{name}").fitted() for name in ("padded", "missing")] == ["pad", "crop"]


def test_a_folder_without_weights_is_an_error_instead_of_a_random_network(tmp_path):
    shutil.copy(Path(CLIP, "open_clip_config.json"), tmp_path)
    with pytest.raises(WeightsError, match=r"must contain .* open_clip_model\.safetensors"):
        ClipFeatures(weights=str(tmp_path)).load()


def test_a_video_without_frames_has_no_score():
    score = ClipScore(weights=CLIP).begin("a ball", 10.0).compute()
    assert (score.value, score.reason) == (None, "the video has no frames")


def test_frames_are_encoded_in_batches_of_16(network):
    """Another batch size would change the last digits of stored scores."""
    batches = network.begin("a ball").prepare(np.zeros((35, 8, 8, 3), np.uint8))
    assert [len(batch) for batch in batches] == [16, 16]


@pytest.mark.parametrize(
    "prompt",
    ["一只熊猫在 Times Square 弹吉他", "Лиса бежит, 4k", "ثعلب يركض", '"여우"', PromptSchedule("rain", ((8, "晴れ"),))],
)
def test_prompts_in_other_scripts_are_found(prompt):
    assert is_mostly_non_latin(prompt)


@pytest.mark.parametrize(
    "prompt", ["", "A sign: “北京欢迎你”", "A lantern with 福 on it", "Phở ở Huế", "ｆｏｘ 🦊🦊🦊"]
)
def test_latin_prompts_may_have_foreign_characters(prompt):
    assert not is_mostly_non_latin(prompt)


@pytest.mark.parametrize(("template", "expected"), [("A sign reads “{}”", False), ("“{}”, 4K", True)])
def test_a_long_quotation_counts_unless_a_sentence_frames_it(template, expected):
    assert is_mostly_non_latin(template.format("Добро пожаловать в наш прекрасный город")) == expected


@pytest.mark.parametrize("prompt", [None, math.nan, 7, ["a fox"], "狐".encode(), PromptSchedule("rain", ((8, None),))])
def test_a_prompt_that_is_not_a_string_has_no_language(prompt):
    assert not is_mostly_non_latin(prompt)


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({"model": "hub:google/siglip-base-patch16-224", "weights": "unused"}, True),
        ({"model": "ViT-B-32", "weights": "/models/vit_base_patch32_clip_224.openai"}, True),
        ({"model": "ViT-B-32", "weights": "/models/mine"}, False),
        ({"model": "ViT-B-32", "weights": "/models/siglip/mine"}, False),
        ({"model": "ViT-B-32", "pretrained": "/models/mine.pt"}, False),
        ({"model": "ViT-B-32", "pretrained": "laion2b_s34b_b79k"}, True),
        ({"model": "/models/clip-vit-base-patch32"}, True),
        ({"model": "/models/clip-vit-base-patch32-ko"}, False),
        ({"model": "ViT-B-16-SigLIP2"}, False),
        ({"model": "hub:OFA-Sys/chinese-clip-vit-base-patch16"}, False),
    ],
)
def test_only_known_models_count_as_english(settings, expected):
    assert reads_only_english("clip", settings) == expected


@pytest.mark.parametrize("prompt", ["一条鲨鱼在海里游", PromptSchedule("rain", ((1, "晴れ"),))])
def test_an_english_model_gives_no_score_for_another_script(prompt):
    score = score_frames(np.zeros((2, 8, 8, 3), np.uint8), 8, prompt, [ClipScore(weights=CLIP)])["clip"]
    assert (score.value, score.reason) == (None, UNREADABLE_REASON)


def test_none_counts_as_no_prompt():
    scores = score_frames(np.zeros((2, 8, 8, 3), np.uint8), 8, None, ["scuts", ClipScore(weights=CLIP)])
    assert scores["scuts"].value == 0
    assert "needs a prompt" in scores["clip"].reason
