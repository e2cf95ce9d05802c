"""StreamingT2V matches the official code at full size, after conversion of its checkpoint.

The checkpoint's models are loaded one at a time, because together they take 13 GB. The largest comes last, because the
allocator keeps freed memory.
"""

import pytest
import torch
from transformers import CLIPTextModel

from generators.components.loading import load_image_encoder
from generators.pipelines import load_network
from generators.streaming_t2v import loading
from tests.parity.full_size.recordings import Recording, paper_method
from tests.support.sparse_checkpoints import read_inventory

pytestmark = pytest.mark.by_hand


@pytest.fixture(scope="module")
def recording():
    return Recording("streaming_t2v")


@pytest.fixture(scope="module")
def method(recording, weights_dir):
    keys = read_inventory("streaming_t2v")["tensors"]
    state = recording.create_weights({entry["name"]: entry["shape"] for entry in keys})
    torch.save({"state_dict": state}, weights_dir / "streaming_t2v.ckpt")
    return paper_method("streaming_t2v", weights=str(weights_dir), weights_dir=str(weights_dir))


@pytest.fixture(scope="module")
def converted(method):
    return loading.streaming_folder(method.weights, method.weights_dir)


def test_image_encoder(recording, method, converted):
    encoder = load_image_encoder([converted], method)
    recording.check("anchor_embedding", encoder(recording.io["anchor_frame"]))


def test_text_encoder(recording, method, converted):
    encoder = load_network(CLIPTextModel, converted / "text_encoder", method)
    recording.check("text_embeddings", encoder(recording.io["token_ids"]).last_hidden_state)


def test_unet_with_cam_and_apm(recording, method, converted):
    io = recording.io
    network = loading.load_streaming_network(converted, method)
    conditioning = network.prepare(io["text"], io["image_embeddings"], io["conditioning_frames"])
    recording.check("out", network(io["sample"], io["timestep"], conditioning))
