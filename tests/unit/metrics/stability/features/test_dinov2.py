"""The NumPy implementation of DINOv2 agrees with `transformers`."""

import numpy as np
import pytest
import torch
from scipy.special import erf
from transformers import Dinov2Config, Dinov2Model

from metrics.stability.features.dinov2 import load_dinov2, load_dinov2_with_torch
from metrics.stability.features.vision_transformer import gelu


def test_gelu_is_close_to_the_exact_function():
    values = np.linspace(-200, 200, 400_001)
    exact = values * (1 + erf(values / np.sqrt(2))) / 2
    assert np.abs(gelu(values.astype(np.float32)) - exact).max() < 3e-5


@pytest.mark.slow
def test_every_layer_matches_transformers(tmp_path):
    torch.manual_seed(0)
    network = Dinov2Model(Dinov2Config(hidden_size=128, num_attention_heads=2, num_hidden_layers=9, image_size=518))
    with torch.no_grad():
        for parameter in network.parameters():  # The initial biases and scales would hide a missing term.
            parameter.add_(0.05 * torch.randn_like(parameter))
    network.save_pretrained(tmp_path)
    image = np.random.default_rng(0).integers(0, 256, (224, 224, 3), np.uint8)

    ours = load_dinov2(tmp_path, "cpu")(image)
    theirs = load_dinov2_with_torch(tmp_path, "cpu")(image)
    np.testing.assert_allclose(ours.states, theirs.states, atol=1e-3)
    for name, vector in ours.summarize().items():
        np.testing.assert_allclose(vector, theirs.summarize()[name], atol=2e-4)
