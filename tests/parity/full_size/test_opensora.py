"""OpenSora matches the official code at full size, when it is loaded from files in the official layout."""

import pytest

from tests.parity.full_size.recordings import Recording, paper_method

pytestmark = pytest.mark.by_hand


@pytest.fixture(scope="module")
def networks(weights_dir):
    transformer = Recording("opensora_stdit3").write_model_folder(weights_dir / "stdit", "model.safetensors")
    vae = Recording("opensora_vae").write_model_folder(weights_dir / "vae", "model.safetensors")
    return paper_method("opensora", weights=str(transformer), vae=str(vae)).networks


def test_transformer_with_conditioning_frames(networks):
    recording = Recording("opensora_stdit3")
    io = recording.io
    transformer, _ = networks
    velocity = transformer(io["sample"], io["timestep"], io["text"], io["text_mask"], io["fps"], 720, 720, io["x_mask"])
    recording.check("out", velocity[:, :, io["x_mask"][0]])


def test_autoencoder_with_two_segments(networks):
    recording = Recording("opensora_vae")
    video = recording.io["video"]
    _, vae = networks
    recording.check("encoded", vae.encode(video))
    recording.check("decoded", vae.decode(recording.io["latents"], num_frames=video.shape[2]))
