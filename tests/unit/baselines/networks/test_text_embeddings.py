"""A text encoder gets the weights that transformers would load, and the rest of its checkpoint takes no memory."""

import sys

import pytest
import torch
from transformers import AutoModelForTextEncoding, MT5Config, MT5ForConditionalGeneration

from baselines.networks.text_embeddings import load_encoder
from generators.weights import MissingWeightsError
from tests.support import sparse_checkpoints as sparse

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def model():
    torch.manual_seed(0)
    return MT5ForConditionalGeneration(MT5Config(d_model=8, d_kv=4, d_ff=8, num_layers=1, num_heads=2, vocab_size=16))


@pytest.mark.parametrize("dtype", ["float32", "float16", "bfloat16"])
@pytest.mark.parametrize("form", ["safetensors", "shards", "zip", "old format"])
def test_the_weights_equal_those_of_transformers(model, tmp_path, form, dtype):
    model.save_pretrained(tmp_path, max_shard_size="2KB" if form == "shards" else "1GB")
    expected = AutoModelForTextEncoding.from_pretrained(tmp_path, dtype=getattr(torch, dtype)).state_dict()
    if form in ("zip", "old format"):
        (tmp_path / "model.safetensors").unlink()
        torch.save(model.state_dict(), tmp_path / "pytorch_model.bin", _use_new_zipfile_serialization=form == "zip")
    encoder = load_encoder(tmp_path, dtype)
    torch.testing.assert_close(encoder.state_dict(), expected, rtol=0, atol=0)
    assert encoder.shared.weight is encoder.encoder.embed_tokens.weight


@pytest.mark.skipif(sys.platform != "linux", reason="needs Linux's limits and sparse files")
@pytest.mark.parametrize(
    ("name", "save"),
    [("pytorch_model.bin", sparse.save_sparse_pickle), ("model.safetensors", sparse.save_sparse_safetensors)],
)
def test_an_unused_decoder_takes_no_address_space(model, tmp_path, name, save):
    model.config.save_pretrained(tmp_path)
    save(model.state_dict() | sparse.make_unused_tensors(8), tmp_path / name)
    with sparse.limit_address_space(2_000_000_000):
        assert load_encoder(tmp_path, "bfloat16").shared.weight.shape == (16, 8)


def test_a_folder_without_a_checkpoint_is_an_error(model, tmp_path):
    model.config.save_pretrained(tmp_path)
    with pytest.raises(MissingWeightsError, match=r"neither model\.safetensors nor pytorch_model\.bin"):
        load_encoder(tmp_path, "float32")
