"""Compare AMT-S activations, frames and motion smoothness with VBench on the same seeded weights."""

import json

import numpy as np
import pytest
import torch
from safetensors.torch import load_file

from metrics.features.amt import AmtS, LevelEstimate
from metrics.features.networks import InterpolationErrors
from metrics.features.preprocessing import pad_to_multiple
from metrics.scoring import VideoScorer
from metrics.vbench.smoothness import MotionSmoothness
from tests.conftest import golden
from tests.parity.goldens import assert_near, inputs_and_outputs
from tests.parity.quality_networks import fill_weights, fingerprint, save_rounded

FOLDER = golden("vbench", "smoothness", "io.safetensors").parent
CONFIG = json.loads((FOLDER / "config.json").read_text(encoding="utf-8"))
LIMITS = CONFIG["tolerance"]
FIRST_ROW = 40
"""The full correlation tables are stored from this row on."""


@pytest.fixture(scope="module")
def io():
    return load_file(FOLDER / "io.safetensors")


@pytest.fixture(scope="module")
def weights(tmp_path_factory):
    """A checkpoint file with the golden network's seeded weights."""
    rule = CONFIG["weights"]
    network = fill_weights(AmtS(), rule["seed"], rule["gains"], one=0.25)
    state = network.state_dict()
    for scaled in rule["scaled_channels_of_decoder1.convblock.2"]:
        channels = slice(scaled["first"], scaled["stop"])
        state["decoder1.convblock.2.weight"][:, channels] *= scaled["factor"]
        state["decoder1.convblock.2.bias"][channels] *= scaled["factor"]
    file = tmp_path_factory.mktemp("amt") / "weights.safetensors"
    assert fingerprint(save_rounded(network, file)) == rule["sha256"]
    return str(file)


@pytest.fixture(scope="module")
def amt(weights):
    return InterpolationErrors(weights).load().begin("")


def to_padded_images(frames):
    return pad_to_multiple(frames.permute(0, 3, 1, 2), 16).float() / 255


@pytest.fixture(scope="module")
def intermediates(io, amt):
    """The network's intermediate activations, keyed by their names in the golden files."""
    output_frame = io["out"][0].permute(1, 2, 0)
    fitting = [clip for clip in CONFIG["clips"] if io[f"{clip}.interpolated"][0].shape == output_frame.shape]
    clip = min(fitting, key=lambda clip: float((io[f"{clip}.interpolated"][0] / 255 - output_frame).abs().mean()))
    out = {}
    modules = {name: module for name, module in amt._network.named_modules() if name.count(".") < 2}
    with inputs_and_outputs(modules, out), torch.inference_mode():
        before, after = to_padded_images(io[f"{clip}.frames"][:3:2]).split(1)
        activations = {"out": amt._network(before, after)}
    shifted = out["feat_encoder"][0][0][:1]  # the first of the two frames in the batch
    activations["mid.mean"] = (before - shifted).mean().view(1, 1, 1, 1)
    activations["mid.fmap0"] = out["feat_encoder"][1][:1]
    activations |= {f"mid.encoder0_{number}": maps[:1] for number, maps in enumerate(out["encoder"][1], start=1)}
    correlation = out["update4"][0][1]
    activations["mid.correlation_0"] = correlation.forward[0][FIRST_ROW:, 0]
    activations["mid.correlation_3"] = correlation.forward[3][:, 0]
    activations["mid.correlation_back_0"] = correlation.backward[0][FIRST_ROW:, 0]
    for name, (_, output) in out.items():
        if isinstance(output, LevelEstimate):
            activations |= {f"mid.{name}_flows": output.flows, f"mid.{name}_features": output.features}
    for level in (4, 3, 2):
        activations[f"mid.lookup{level}"] = out[f"update{level}.convc1"][0][0]
        activations[f"mid.lookup{level}_flows"] = out[f"update{level}.convf1"][0][0]
    names = ("flows0", "flows1", "masks", "residuals")
    activations |= {f"mid.{name}": part for name, part in zip(names, out["decoder1"][1], strict=True)}
    activations["mid.candidates"], activations["mid.combined"] = out["comb_block"][0][0], out["comb_block"][1]
    return activations


@pytest.mark.parametrize("name", [name for name in CONFIG["shapes"] if name == "out" or name.startswith("mid.")])
def test_intermediates(io, intermediates, name):
    step = CONFIG["steps"].get(name, 1)
    ours = intermediates[name][..., ::step, ::step]
    if name in ("mid.correlation_0", "mid.correlation_back_0"):
        ours = intermediates[name][: len(io[name])]
    assert_near(ours, io[name], LIMITS["rel_l2"], name)


@pytest.mark.parametrize("clip", CONFIG["clips"])
def test_interpolated_frames_and_scores(io, amt, weights, clip):
    frames = io[f"{clip}.frames"].numpy()
    expected = io[f"{clip}.interpolated"].numpy()
    output = np.stack([amt.interpolate(frames[[2 * p, 2 * p + 2]])[0] for p in range(len(expected))])
    steps = np.abs(output - expected)
    assert steps.max() <= 1
    assert (steps > 0).mean() <= 1e-3

    metric = MotionSmoothness(weights)
    scorer = VideoScorer({"it": metric}, "", 8.0)
    for start in range(0, len(frames), 2):
        scorer.update(frames[start : start + 2])
    score = scorer.compute()["it"]
    assert score.series["error"] == pytest.approx(io[f"{clip}.pair_difference"].tolist(), abs=LIMITS["pair_difference"])
    assert score.value == pytest.approx(float(io[f"{clip}.score"]), abs=LIMITS["score"])


@pytest.mark.parametrize("name", [name for name in CONFIG["shapes"] if name.endswith(".padded_frame0")])
def test_padding_replicates_both_borders(io, name):
    frames = io[f"{name.partition('.')[0]}.frames"]
    ours = (to_padded_images(frames[:1])[0] * 255).round().to(torch.uint8).permute(1, 2, 0)
    assert torch.equal(ours, io[name])
