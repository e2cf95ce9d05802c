"""Compare overall consistency and appearance style with VBench on tiny networks with the same seeded weights."""

import json

import numpy as np
import open_clip
import pytest
import torch
from open_clip import OPENAI_DATASET_MEAN as MEAN
from open_clip import OPENAI_DATASET_STD as STD
from safetensors.torch import load_file

from metrics.api import StyledPrompt
from metrics.decoding import read_frames
from metrics.features.networks import ViClipFeatures
from metrics.features.viclip import ViClip, ViClipConfig, sample_frame_indices
from metrics.scoring import VideoScorer
from metrics.vbench.text import AppearanceStyle, OverallConsistency
from tests.conftest import golden
from tests.parity.clips import clip_path
from tests.parity.goldens import assert_near, inputs_and_outputs, relative_error
from tests.parity.quality_networks import fill_weights, save_rounded

FOLDER = golden("vbench", "viclip", "io.safetensors").parent
CONFIG = json.loads((FOLDER / "config.json").read_text(encoding="utf-8"))
LIMITS, STEPS, PROMPTS = CONFIG["tolerance"], CONFIG["steps"], CONFIG["prompts"]


@pytest.fixture(scope="module")
def io():
    return load_file(FOLDER / "io.safetensors")


def load_frames(clip, io):
    stored = io.get(f"{clip}.frames")
    return np.concatenate(list(read_frames(clip_path(clip)))) if stored is None else stored.numpy()


@pytest.fixture(scope="module")
def weights(tmp_path_factory):
    """The golden network as a checkpoint file, with a config file next to it."""
    folder = tmp_path_factory.mktemp("viclip")
    vision, text = CONFIG["constructor"]["vision"], CONFIG["constructor"]["text"]
    sizes = {name: vision[name] for name in ("width", "layers", "heads")}
    sizes |= {f"text_{name}": text[f"transformer_{name}"] for name in ("width", "layers", "heads")}
    sizes["features"] = vision["output_dim"]
    (folder / "config.json").write_text(json.dumps(sizes))
    network = fill_weights(ViClip(ViClipConfig(**sizes)), CONFIG["weights"]["seed"], CONFIG["weights"]["gains"])
    save_rounded(network, folder / "weights.safetensors")
    return str(folder / "weights.safetensors")


@pytest.fixture(scope="module")
def viclip(weights) -> ViClip:
    return ViClipFeatures(weights).load()


@pytest.mark.parametrize("clip", CONFIG["clips"])
def test_pixels_and_features(io, viclip, clip):
    frames = load_frames(clip, io)
    crops = viclip.crops(frames[sample_frame_indices(len(frames))]).numpy()
    step = STEPS[f"{clip}.resized0"]
    np.testing.assert_array_equal(crops[0].transpose(2, 0, 1)[:, ::step, ::step], io[f"{clip}.resized0"])
    pixels = viclip.pictures(crops)
    np.testing.assert_allclose(pixels.mean(dim=(2, 3)), io[f"{clip}.pixels_mean"], atol=1e-5)
    np.testing.assert_allclose(pixels.std(dim=(2, 3), correction=0), io[f"{clip}.pixels_std"], atol=1e-5)
    feature = viclip.video(crops)[None]
    assert_near(feature, io[f"{clip}.feature_raw"], LIMITS["rel_l2"])
    assert_near(feature / feature.norm(), io[f"{clip}.feature"], LIMITS["rel_l2"])


def test_text_embeddings(io, viclip):
    tokens = viclip._tokenizer(PROMPTS)
    assert torch.equal(tokens, io["text.tokens"])
    tower = viclip.text_encoder
    features, last, out = [], [], {}
    with inputs_and_outputs({"last": tower.ln_final}, out):
        for prompt in PROMPTS:
            features.append(viclip.text(prompt)[0])
            last.append(out["last"][1])
    features = torch.stack(features)
    assert_near(torch.cat(last), io["text.last"], LIMITS["rel_l2"])
    assert_near(features, io["text.feature_raw"], LIMITS["rel_l2"])
    assert_near(features / features.norm(dim=1, keepdim=True), io["text.feature"], LIMITS["rel_l2"])
    assert [viclip.text(prompt)[1] for prompt in PROMPTS] == [49407 in row[-1:] for row in tokens.tolist()]


def test_intermediates(io, viclip):
    """Compare the activations for the clip that each golden was computed from."""
    tower, step = viclip.vision_encoder, STEPS["mid.patches"]
    parts = {"patches": tower.conv1, "tokens": tower.ln_pre, "block0": tower.transformer.resblocks[0]}
    parts["last"] = tower.transformer
    calls = []
    for clip in CONFIG["clips"]:
        frames, out = load_frames(clip, io), {}
        with inputs_and_outputs(parts, out):
            viclip.video(viclip.crops(frames[sample_frame_indices(len(frames))]).numpy())
        calls.append(out | {"patches": out["patches"][1][0, :, :, ::step, ::step]})
    out = min(calls, key=lambda out: relative_error(out["patches"], io["mid.patches"]))
    assert_near(out["patches"], io["mid.patches"], LIMITS["rel_l2"])
    actual = {"tokens_before_norm": out["tokens"][0][0], "tokens": out["tokens"][1], "block0": out["block0"][1]}
    with torch.inference_mode():
        actual["last"] = tower.ln_post(out["last"][1])
    for name, tokens in actual.items():
        expected = io[f"mid.{name}"]
        assert_near(tokens[0, : len(expected)], expected, LIMITS["rel_l2"], name)


@pytest.mark.slow
@pytest.mark.parametrize("clip", CONFIG["clips"])
def test_overall_consistency(io, weights, clip):
    metric, frames = OverallConsistency(weights), load_frames(clip, io)
    for prompt, expected in zip(PROMPTS, io[f"{clip}.scores"].tolist(), strict=True):
        scorer = VideoScorer({"it": metric}, prompt, 8.0)
        for start in range(0, len(frames), 5):
            scorer.update(frames[start : start + 5])
        assert scorer.compute()["it"].value == pytest.approx(expected, abs=LIMITS["scores"])


@pytest.mark.parametrize("case", CONFIG["frame_indices"])
def test_sampled_frame_indices(case):
    clip, frames = case.removesuffix(" frames)").split(" (")
    assert clip in CONFIG["clips"]
    assert sample_frame_indices(int(frames)) == CONFIG["frame_indices"][case]


APPEARANCE = CONFIG["appearance_style"]
STYLED = golden("vbench", "viclip", "appearance", "io.safetensors")


@pytest.fixture(scope="module")
def styled_io():
    return load_file(STYLED)


@pytest.fixture(scope="module")
def clip_folder(tmp_path_factory):
    """An open_clip model folder with the golden network's seeded weights."""
    folder = tmp_path_factory.mktemp("clip")
    config = STYLED.with_name("open_clip_config.json").read_text(encoding="utf-8")
    (folder / "open_clip_config.json").write_text(config, encoding="utf-8")
    rule = APPEARANCE["weights"]
    network = fill_weights(open_clip.CLIP(**json.loads(config)["model_cfg"]), rule["seed"], rule["gains"])
    save_rounded(network, folder / "open_clip_model.safetensors")
    return str(folder)


@pytest.mark.slow
@pytest.mark.parametrize("clip", APPEARANCE["scores"])
def test_appearance_style(io, styled_io, clip_folder, clip):
    metric, frames = AppearanceStyle(weights=clip_folder), load_frames(clip, io)
    (feature,) = metric.features()
    for number, style in enumerate(APPEARANCE["styles"]):
        scorer = VideoScorer({"it": metric}, StyledPrompt(f"a boat, {style}", style), 8.0)
        for start in range(0, len(frames), 5):
            scorer.update(frames[start : start + 5])
        score = scorer.compute()["it"]
        np.testing.assert_allclose(score.series["score"], styled_io[f"{clip}.frame_scores"][number], atol=1e-5)
        assert score.value == pytest.approx(float(styled_io[f"{clip}.scores"][number]), abs=LIMITS["scores"])
        actual = scorer.tables[feature]
        assert_near(torch.from_numpy(actual["image"]), styled_io[f"{clip}.image_features"], LIMITS["rel_l2"])
        assert_near(torch.from_numpy(actual["style"]), styled_io["text.features"][number], LIMITS["rel_l2"])
        assert actual["scale"] == pytest.approx(float(styled_io["logit_scale_exp"]))


@pytest.mark.parametrize("clip", APPEARANCE["scores"])
def test_pixels_and_tokens_of_appearance_style(io, styled_io, clip_folder, clip):
    (feature,) = AppearanceStyle(weights=clip_folder).features()
    network = feature.load()
    assert torch.equal(network._tokenizer(APPEARANCE["styles"]), styled_io["text.tokens"])
    side, mean, std = 224, torch.tensor(MEAN).view(3, 1, 1), torch.tensor(STD).view(3, 1, 1)
    pixels = ((network.prepare(load_frames(clip, io)[:1])[0] * std + mean) * 255).round().to(torch.uint8)
    expected = styled_io[f"{clip}.resized0"]
    step = side // expected.shape[-1]
    assert torch.equal(pixels[:, ::step, ::step], expected)
