"""Compare aesthetic and imaging quality with VBench on the same seeded networks."""

import json

import numpy as np
import pytest
import torch
from safetensors.torch import save_file

from metrics.decoding import read_frames
from metrics.features import musiq
from metrics.features.musiq import Musiq, patch_tokens
from metrics.vbench.quality import AestheticQuality, ImagingQuality
from tests.conftest import golden
from tests.parity.clips import clip_path, clips_in
from tests.parity.quality_networks import NETWORKS, fill_golden_weights, write_clip_model


def load(name):
    with np.load(golden("quality", name)) as file:
        return {key: file[key] for key in file.files}


@pytest.fixture(scope="module")
def musiq_file(tmp_path_factory):
    folder = tmp_path_factory.mktemp("musiq")
    net = NETWORKS["musiq"]["net"]
    sizes = {"width": net["hidden_size"], "mlp": net["mlp_dim"], "heads": net["num_heads"], "depth": net["num_layers"]}
    network, digest, description = fill_golden_weights(Musiq(**sizes), "musiq")
    assert digest == description["weights_sha256"]
    save_file(network.state_dict(), folder / "model.safetensors")
    (folder / "config.json").write_text(json.dumps(sizes))
    return str(folder / "model.safetensors")


@pytest.mark.parametrize("clip", clips_in("musiq.npz", "(.+)__per_frame"))
def test_imaging_quality(musiq_file, clip):
    expected = load("musiq.npz")
    frames = np.concatenate(list(read_frames(clip_path(clip))))[:: int(expected[f"{clip}__every"])]
    metric = ImagingQuality(weights=musiq_file)
    accumulator = metric.begin("", 8.0)
    accumulator.update(frames)
    score = accumulator.compute()
    np.testing.assert_allclose(score.series["score"], expected[f"{clip}__per_frame"], atol=1e-2)
    assert score.value == pytest.approx(float(expected[f"{clip}__score_0_100"]), abs=1e-2)
    images = musiq.preprocess_frames(frames[:1], "cpu")
    assert tuple(images.shape) == tuple(expected[f"{clip}__input_shape"])
    actual = (float(images.mean()), float(images.std(correction=0)))
    assert actual == pytest.approx(expected[f"{clip}__input_mean_std"].tolist(), abs=1e-4)
    patches, positions, scales = patch_tokens(2 * images - 1)
    expected_mask = expected[f"{clip}__mask"]
    np.testing.assert_array_equal(positions, expected[f"{clip}__positions"][expected_mask])
    np.testing.assert_array_equal(scales, expected[f"{clip}__scales"][expected_mask])
    flat = patches[0].flatten(1)
    np.testing.assert_allclose(flat.mean(dim=1), expected[f"{clip}__patch_mean"][expected_mask], atol=1e-5)
    np.testing.assert_allclose(flat.abs().mean(dim=1), expected[f"{clip}__patch_absmean"][expected_mask], atol=1e-5)


@pytest.fixture(scope="module")
def aesthetic(tmp_path_factory):
    folder = tmp_path_factory.mktemp("aesthetic")
    net = NETWORKS["aesthetic_head"]["net"]
    head, digest, description = fill_golden_weights(
        torch.nn.Linear(net["in_features"], net["out_features"]), "aesthetic_head"
    )
    assert digest == description["weights_sha256"]
    file = folder / "head.pth"
    torch.save(head.state_dict(), file)
    weights = write_clip_model(tmp_path_factory.mktemp("clip_l14"), "clip_l14")
    return AestheticQuality(weights=weights, head=str(file))


@pytest.mark.slow
@pytest.mark.parametrize("clip", clips_in("aesthetic.npz", "(.+)__per_frame"))
def test_aesthetic_quality(aesthetic, clip):
    expected = load("aesthetic.npz")
    accumulator = aesthetic.begin("", 8.0)
    for frames in read_frames(clip_path(clip), chunk=9):
        accumulator.update(frames)
    score = accumulator.compute()
    np.testing.assert_allclose(score.series["score"], expected[f"{clip}__per_frame"], atol=1e-4)
    assert score.value == pytest.approx(float(expected[f"{clip}__score"]), abs=1e-5)
