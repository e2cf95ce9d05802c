"""VideoCrafter2 with FreeNoise matches the official code at full size, after conversion of its checkpoint."""

import pytest
import torch

from tests.parity.full_size.recordings import Recording, paper_method

pytestmark = pytest.mark.by_hand


@pytest.fixture(scope="module")
def recording():
    return Recording("freenoise")


@pytest.fixture(scope="module")
def method(recording, weights_dir):
    torch.save({"state_dict": recording.weights()}, weights_dir / "model.ckpt")
    return paper_method("freenoise", weights=str(weights_dir), weights_dir=str(weights_dir))


def test_unet_with_two_windows(recording, method):
    io = recording.io
    recording.check("out", method.predict_branches(io["sample"], io["timestep"], io["text"], io["fps"]))


def test_autoencoder(recording, method):
    """Compare both directions, including the scale of the latents."""
    io = recording.io
    recording.check("encoded", method.codec.encode(io["frames"], io["posterior_noise"]))
    recording.check("decoded", method.codec.decode(io["latents"]))
