"""Quantized weights either load with their true values, or are refused."""

import json
import shutil

import pytest
import torch
from diffusers import AutoencoderKL, TextToVideoSDPipeline
from safetensors.torch import load_file, save_file
from transformers import CLIPTextModel

from generators.pipelines import PipelineSettings, load_network, load_part, load_pipeline
from generators.weights import resolve_weights
from metrics.errors import WeightsError
from metrics.runtime.weights import load_pretrained

FLOAT8 = torch.float8_e4m3fn
NETWORKS = {"text_encoder": CLIPTextModel, "vae": AutoencoderKL}
SETTINGS = PipelineSettings()


@pytest.fixture
def weights(tmp_path):
    return shutil.copytree(resolve_weights("mini:text_to_video"), tmp_path / "weights")


def quantize(folder, dtype, scale_name, variant=""):
    """Store a model's last matrix in `dtype`, beside a scale if that has a name."""
    (file,) = folder.glob("*.safetensors")
    tensors = {name: tensor.clone() for name, tensor in load_file(file).items()}
    name = max(name for name, tensor in tensors.items() if tensor.ndim > 1)
    tensors[name] = tensors[name].to(dtype)
    if scale_name:
        tensors[name.removesuffix("weight") + scale_name] = torch.tensor(0.01)
    save_file(tensors, file.with_stem(file.stem + variant), {"format": "pt"})


@pytest.mark.parametrize("part", NETWORKS)
@pytest.mark.parametrize(
    ("dtype", "scale_name"),
    [(FLOAT8, "scale_weight"), (FLOAT8, "scale"), (torch.int8, "SCB"), (torch.int8, ""), (torch.half, "weight_scale")],
)
def test_scaled_weights_are_refused_alone_and_in_a_pipeline(weights, part, dtype, scale_name):
    quantize(weights / part, dtype, scale_name)
    with pytest.raises(ValueError, match="holds quantized weights"):
        load_network(NETWORKS[part], weights / part, SETTINGS)
    with pytest.raises(ValueError, match="holds quantized weights"):
        load_pipeline(TextToVideoSDPipeline, weights, SETTINGS)


def test_an_unknown_method_is_refused_for_generators_and_for_metrics(weights):
    folder = weights / "text_encoder"
    quantize(folder, FLOAT8, "weight_scale")
    config = json.loads((folder / "config.json").read_text()) | {"quantization_config": {"quant_method": "mine"}}
    (folder / "config.json").write_text(json.dumps(config))
    with pytest.raises(ValueError, match="holds quantized weights"):
        load_network(CLIPTextModel, folder, SETTINGS)
    with pytest.raises(WeightsError, match="holds quantized weights"):
        load_pretrained(CLIPTextModel, folder)


@pytest.mark.parametrize("part", NETWORKS)
@pytest.mark.parametrize("scale_name", ["", "input_scale"])
def test_plain_float8_weights_keep_their_values(weights, part, scale_name):
    original = load_network(NETWORKS[part], resolve_weights("mini:text_to_video") / part, SETTINGS)
    quantize(weights / part, FLOAT8, scale_name)
    loaded = load_network(NETWORKS[part], weights / part, SETTINGS)
    torch.testing.assert_close(loaded.state_dict(), original.state_dict(), rtol=2**-4, atol=2**-10)


def test_quantized_files_matter_only_if_they_are_loaded(weights):
    quantize(weights / "vae", FLOAT8, "scale", variant=".fp8")
    quantize(weights / "text_encoder", FLOAT8, "scale")
    encoder = load_network(CLIPTextModel, resolve_weights("mini:text_to_video/text_encoder"), SETTINGS)
    assert load_pipeline(TextToVideoSDPipeline, weights, SETTINGS, {"text_encoder": encoder}).text_encoder is encoder
    with pytest.raises(ValueError, match="vae holds quantized weights"):
        load_network(AutoencoderKL, weights / "vae", PipelineSettings(variant="fp8"))


def test_a_single_file_and_an_unknown_precision_are_named(weights):
    (file,) = (weights / "vae").glob("*.safetensors")
    with pytest.raises(ValueError, match=r"parts\.vae: .* is a single file"):
        load_part(TextToVideoSDPipeline, "vae", file, SETTINGS)
    with pytest.raises(ValueError, match='"fp8" is not a supported precision'):
        load_pipeline(TextToVideoSDPipeline, weights, SETTINGS, part_dtypes={"vae": "fp8"})
