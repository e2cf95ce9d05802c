"""SEINE matches the official code at full size, after conversion of its checkpoint."""

import pytest
import torch
from diffusers import AutoencoderKL

from tests.parity.full_size.recordings import Recording, paper_method

pytestmark = pytest.mark.by_hand


def test_unet(weights_dir):
    """The autoencoder is a placeholder, because diffusers loads the real one from Stable Diffusion's repository."""
    recording = Recording("seine")
    io = recording.io
    torch.save({"ema": recording.weights()}, weights_dir / "seine.pt")
    AutoencoderKL().save_pretrained(weights_dir / "vae")
    location = str(weights_dir)
    method = paper_method("seine", weights=location, base=location, weights_dir=location)
    recording.check("out", method.predict_branches(io["sample"], io["timestep"], io["text"]))
