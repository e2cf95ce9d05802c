"""CLIP scores against the reference implementation, on a tiny open_clip model with both activations."""

import json

import numpy as np
import pytest
import torch
from open_clip.transform import PreprocessCfg, image_transform_v2
from PIL import Image
from safetensors.torch import save_file

from metrics.alignment.clip import ClipScore
from tests.conftest import golden
from tests.parity.clips import matching_names, read_clip

pytestmark = pytest.mark.core

GOLDEN = golden("metrics")


def load(name):
    with np.load(GOLDEN / "clip" / name) as file:
        return {key: file[key] for key in file.files}


@pytest.fixture(scope="module")
def recorded():
    return load("clip_golden.npz")


@pytest.fixture(scope="module", params=["gelu", "quickgelu"])
def tiny(request, tmp_path_factory):
    """An open_clip model folder with the tiny CLIP model of the golden data."""
    folder = tmp_path_factory.mktemp(request.param)
    config = json.loads((GOLDEN / "clip" / "config.json").read_text())
    model = {**config, "quick_gelu": request.param == "quickgelu"}
    (folder / "open_clip_config.json").write_text(json.dumps({"model_cfg": model, "preprocess_cfg": {}}))
    weights = load("tiny_clip_weights_fp16.npz")
    tensors = {name: torch.from_numpy(array.astype(np.float32)) for name, array in weights.items()}
    save_file(tensors, folder / "open_clip_model.safetensors")
    return request.param, ClipScore(weights=str(folder))


with np.load(GOLDEN / "clip" / "clip_golden.npz") as file:
    ARRAYS = file.files
CLIP_NAMES = matching_names("(.+)__cos_gelu", ARRAYS)


@pytest.mark.parametrize("clip", CLIP_NAMES)
def test_cosines_scores_and_prefixes(tiny, recorded, clip):
    activation, metric = tiny
    frames = read_clip(clip)
    prompts = json.loads((GOLDEN / "clip" / "prompts.json").read_text())
    for i, prompt in enumerate(prompts):
        accumulator = metric.begin(prompt, fps=10.0)
        accumulator.update(frames)
        score = accumulator.compute()
        np.testing.assert_allclose(score.series["cosine"], recorded[f"{clip}__cos_{activation}"][:, i], atol=1e-5)
        assert score.value == pytest.approx(recorded[f"{clip}__score100_mean_{activation}"][i], abs=1e-3)
        for row, stop in enumerate((8, 16, 24)):
            expected = recorded[f"{clip}__score100_prefix8_16_24_{activation}"][row, i]
            assert metric.window(score.series, 0, stop) == pytest.approx(expected, abs=1e-3)
        assert score.parts["prompt_truncated"] is bool(recorded["tokens"][i, -1])
        assert score.parts["activation"] == {"gelu": "GELU", "quickgelu": "QuickGELU"}[activation]


def test_raw_features(tiny, recorded):
    activation, metric = tiny
    feature = metric.features()[0]
    running = metric.open(feature, json.loads((GOLDEN / "clip" / "prompts.json").read_text())[0])
    running.update(read_clip(CLIP_NAMES[0]))
    arrays = running.arrays()
    np.testing.assert_allclose(arrays["image"], recorded[f"{CLIP_NAMES[0]}__image_raw_{activation}"], atol=1e-4)
    np.testing.assert_allclose(arrays["text"], recorded[f"text_raw_{activation}"][0], atol=1e-4)


@pytest.mark.parametrize("key", matching_names(r"(pre\d+_pil_.+)", ARRAYS))
def test_preprocessing_matches_the_reference(recorded, key):
    size, _, clip = key.removeprefix("pre").split("_", 2)
    fitted = image_transform_v2(PreprocessCfg(size=int(size), mean=(0, 0, 0), std=(1, 1, 1)), is_train=False)
    expected = recorded[key].reshape(-1, int(size), int(size), 3)
    for frame, expected_pixels in zip(read_clip(clip), expected, strict=False):
        pixels = 255 * fitted(Image.fromarray(frame)).permute(1, 2, 0)
        np.testing.assert_array_equal(pixels.round().numpy(), expected_pixels)
