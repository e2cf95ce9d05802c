"""DynamiCrafter matches the official code at full size, after conversion of its checkpoint."""

import pytest
import torch
from transformers import CLIPVisionConfig, CLIPVisionModel

from tests.parity.full_size.recordings import Recording, paper_method

pytestmark = pytest.mark.by_hand


@pytest.fixture(scope="module")
def recording():
    return Recording("dynamicrafter")


@pytest.fixture(scope="module")
def method(recording, weights_dir):
    """Return the method with a placeholder for the image encoder, which comes from another repository."""
    torch.save({"state_dict": recording.weights()}, weights_dir / "model.ckpt")
    placeholder = CLIPVisionModel(CLIPVisionConfig(num_hidden_layers=1))
    placeholder.save_pretrained(weights_dir / "image_encoder")
    location = str(weights_dir)
    return paper_method("dynamicrafter_xl", weights=location, encoders=location, weights_dir=location)


def test_unet_with_image_projection(recording, method):
    io = recording.io
    image_tokens = method.parts.image_projection(io["clip_tokens"])
    recording.check("image_tokens", image_tokens)
    velocity = method.predict_branches(io["sample"], io["timestep"], io["text"], image_tokens, io["fps"])
    recording.check("out", velocity)


def test_autoencoder(recording, method):
    """Compare both directions, including the scale of the latents."""
    io = recording.io
    recording.check("encoded", method.codec.encode(io["frames"], io["posterior_noise"]))
    recording.check("decoded", method.codec.decode(io["latents"]))
