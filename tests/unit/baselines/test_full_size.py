"""The pretrained configurations, built on the meta device, have as many parameters as the published checkpoints.

tests/mock_hub/test_released_files.py covers the files whose tensors are known by name and shape.
"""

from collections.abc import Callable

import diffusers
import open_clip
import pytest
import torch
import transformers
from torch import nn
from torchvision.models import get_weight
from torchvision.models.optical_flow import raft_large

from generators.streaming_t2v.checkpoint import refiner_module
from generators.streaming_t2v.denoising import parameter_table
from generators.streaming_t2v.network import NetworkConfig, StreamingNetwork
from generators.streaming_t2v.refiner import pad_rows_when_downsampling
from generators.weights.entries import weights_table
from metrics.features.amt import AmtS
from metrics.features.dino import VisionTransformer
from metrics.features.musiq import Musiq
from metrics.features.viclip import ViClip, ViClipConfig

HEADS = {"cross_attention_dim": 1024, "attention_head_dim": 64}
IMAGE_VAE = {"block_out_channels": (128, 256, 512, 512), "layers_per_block": 2}
SPARSE = {"cross_attention_dim": 768, "concat_conditioning_mask": True, "use_simplified_condition_embedding": True}

IMAGE_BLOCKS = {"down_block_types": ("DownEncoderBlock2D",) * 4, "up_block_types": ("UpDecoderBlock2D",) * 4}


def count_parameters(build: Callable[[], nn.Module]) -> int:
    """Return the number of parameters of the model that `build` creates."""
    with torch.device("meta"):
        return sum(parameter.numel() for parameter in build().parameters())


def encoder_builder(kind: str, **sizes: object) -> Callable[[], nn.Module]:
    """Return a function that builds a transformers encoder of a kind such as "CLIPText"."""
    suffix = {"CLIPText": "Model", "CLIPVision": "ModelWithProjection"}[kind]
    return lambda: getattr(transformers, kind + suffix)(getattr(transformers, kind + "Config")(**sizes))


LARGE_TEXT = {"hidden_size": 1024, "intermediate_size": 4096, "num_attention_heads": 16}
LARGE_IMAGE = {"hidden_size": 1280, "intermediate_size": 5120, "num_attention_heads": 16, "patch_size": 14}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("build", "bytes_per_parameter", "megabytes"),
    [
        pytest.param(lambda: diffusers.UNet3DConditionModel(**HEADS), 2, 2820, id="ModelScope"),
        pytest.param(
            encoder_builder("CLIPText", **LARGE_TEXT, num_hidden_layers=23), 2, 681, id="ModelScope text encoder"
        ),
        pytest.param(
            encoder_builder("CLIPText", **LARGE_TEXT, num_hidden_layers=24), 2, 710, id="I2VGen-XL text encoder"
        ),
        pytest.param(
            encoder_builder("CLIPText", hidden_size=768, intermediate_size=3072, num_attention_heads=12),
            4,
            492,
            id="SD text encoder",
        ),
        pytest.param(
            encoder_builder("CLIPVision", **LARGE_IMAGE, num_hidden_layers=32, projection_dim=1024),
            2,
            1260,
            id="SVD image encoder",
        ),
        pytest.param(lambda: diffusers.AutoencoderKL(**IMAGE_VAE, **IMAGE_BLOCKS), 4, 335, id="SD autoencoder"),
        pytest.param(lambda: diffusers.SparseControlNetModel(**SPARSE), 2, 994, id="SparseCtrl"),
        pytest.param(lambda: open_clip.CLIP(**open_clip.get_model_config("ViT-B-32-quickgelu")), 4, 605, id="CLIP"),
        pytest.param(Musiq, 4, 108, id="MUSIQ"),
        pytest.param(AmtS, 4, 12, id="AMT-S"),
        pytest.param(lambda: ViClip(ViClipConfig()), 4, 1710, id="ViCLIP"),
        pytest.param(lambda: VisionTransformer(768, 12, 12, 16, 14, 3072), 4, 343, id="DINO"),
    ],
)
def test_model_size_matches_the_published_file(
    build: Callable[[], nn.Module], bytes_per_parameter: int, megabytes: float
) -> None:
    """The file sizes are those shown on the repositories' pages."""
    assert count_parameters(build) * bytes_per_parameter / 1e6 == pytest.approx(megabytes, rel=0.006)


def test_raft_parameter_count_matches_torchvision() -> None:
    pretrained = [get_weight(entry.repository) for entry in weights_table() if entry.known_as == "raft_large"]
    assert {count_parameters(raft_large)} == {weights.meta["num_params"] for weights in pretrained}


WAN_SMALL = {"num_attention_heads": 12, "ffn_dim": 8960, "num_layers": 30}
COSMOS = {"in_channels": 17, "extra_pos_embed_type": None}
COSMOS_2B = COSMOS | {"num_attention_heads": 16}
KANDINSKY = {"in_visual_dim": 16, "out_visual_dim": 16, "visual_cond": True}
MODERN_DENOISERS = {
    "wan21_i2v_14b": ("WanTransformer3DModel", {"in_channels": 36, "image_dim": 1280, "added_kv_proj_dim": 5120}),
    "wan22_i2v_a14b": ("WanTransformer3DModel", {"in_channels": 36}),
    "wan22_ti2v_5b": (
        "WanTransformer3DModel",
        {"in_channels": 48, "out_channels": 48, "num_attention_heads": 24, "ffn_dim": 14336, "num_layers": 30},
    ),
    "wan21_vace_1_3b": ("WanVACETransformer3DModel", WAN_SMALL | {"vace_layers": list(range(0, 30, 2))}),
    "wan21_vace_14b": ("WanVACETransformer3DModel", {}),
    "skyreels_v2_df_1_3b": ("SkyReelsV2Transformer3DModel", WAN_SMALL | {"inject_sample_info": True}),
    "skyreels_v2_df_14b": (
        "SkyReelsV2Transformer3DModel",
        {"num_attention_heads": 40, "ffn_dim": 13824, "num_layers": 40},
    ),
    "ltx_098_13b_distilled": (
        "LTXVideoTransformer3DModel",
        {"attention_head_dim": 128, "cross_attention_dim": 4096, "num_layers": 48},
    ),
    "ltx2_19b": ("LTX2VideoTransformer3DModel", {}),
    "framepack": ("HunyuanVideoFramepackTransformer3DModel", {"has_image_proj": True, "has_clean_x_embedder": True}),
    "helios_base": ("HeliosTransformer3DModel", {}),
    "anyflow_far_1_3b": ("AnyFlowFARTransformer3DModel", WAN_SMALL),
    "anyflow_far_14b": ("AnyFlowFARTransformer3DModel", {}),
    "cogvideox_5b_i2v": (
        "CogVideoXTransformer3DModel",
        {
            "num_attention_heads": 48,
            "num_layers": 42,
            "in_channels": 32,
            "use_rotary_positional_embeddings": True,
            "use_learned_positional_embeddings": True,
        },
    ),
    "hunyuan_i2v": ("HunyuanVideoTransformer3DModel", {}),
    "hunyuan15_i2v": ("HunyuanVideo15Transformer3DModel", {}),
    "kandinsky5_i2v_lite": ("Kandinsky5Transformer3DModel", KANDINSKY | {"model_dim": 1792, "ff_dim": 7168}),
    "kandinsky5_i2v_pro": (
        "Kandinsky5Transformer3DModel",
        KANDINSKY
        | {"time_dim": 1024, "model_dim": 4096, "ff_dim": 16384, "num_text_blocks": 4, "num_visual_blocks": 60}
        | {"axes_dims": (32, 48, 48)},
    ),
    "sana_video_2b": ("SanaVideoTransformer3DModel", {}),
    "cosmos2_2b": ("CosmosTransformer3DModel", COSMOS_2B),
    "cosmos2_14b": ("CosmosTransformer3DModel", COSMOS | {"num_attention_heads": 40, "num_layers": 36}),
    "cosmos25_2b": (
        "CosmosTransformer3DModel",
        COSMOS_2B | {"use_crossattn_projection": True, "crossattn_proj_in_channels": 100352},
    ),
}
"""The denoisers of the `modern` profile. Unset arguments use the class defaults, which match a pretrained model.

Source: for Kandinsky, kandinskylab/kandinsky-5, configs/k5_*_i2v_5s_sft_sd.yaml; for Cosmos, diffusers,
scripts/convert_cosmos_to_diffusers.py.
"""


@pytest.mark.slow
@pytest.mark.parametrize("name", MODERN_DENOISERS)
def test_weights_table_has_the_parameter_counts_of_modern_denoisers(name: str) -> None:
    network, settings = MODERN_DENOISERS[name]
    (listed,) = [entry for entry in weights_table() if name in entry.methods and "transformer" in entry.parameters]
    billions = count_parameters(lambda: getattr(diffusers, network)(**settings)) / 1e9
    assert billions == pytest.approx(listed.parameters["transformer"], rel=0.025)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("network", "settings", "millions"),
    [
        ("UNetSpatioTemporalConditionModel", {"num_attention_heads": (5, 10, 20, 20), "num_frames": 25}, 1524.6),
        ("AutoencoderKLTemporalDecoder", {**IMAGE_VAE, "down_block_types": ("DownEncoderBlock2D",) * 4}, 97.7),
        ("I2VGenXLUNet", HEADS, 1420.5),
        ("UNet3DConditionModel", HEADS, 1411.2),
        ("UNet2DConditionModel", {"cross_attention_dim": 768}, 859.5),
        ("MotionAdapter", {"use_motion_mid_block": False, "motion_max_seq_length": 32}, 417.1),
        ("SparseControlNetModel", SPARSE, 496.7),
    ],
)
def test_parameter_counts(network: str, settings: dict[str, object], millions: float) -> None:
    with torch.device("meta"):
        built = getattr(diffusers, network)(**settings)
    assert sum(parameter.numel() for parameter in built.parameters()) / 1e6 == pytest.approx(millions, abs=0.05)


@pytest.mark.slow
def test_streaming_t2v_component_sizes_match_the_paper() -> None:
    with torch.device("meta"):
        network = StreamingNetwork(NetworkConfig())
    millions = {row.part: row.parameters / 1e6 for row in parameter_table(network)}
    base = millions["base model: spatial layers"] + millions["base model: temporal layers"]
    assert base == pytest.approx(1411.2, abs=0.05)
    assert millions["CAM: mergers"] == pytest.approx(68.9, abs=0.05)
    assert millions["CAM: frame encoder"] + millions["CAM: encoder half"] == pytest.approx(622.0, abs=0.05)
    assert millions["APM: anchor MLP"] == pytest.approx(22.3, abs=0.05)
    assert millions["APM: projection blocks"] == pytest.approx(0.38, abs=0.005)
    assert sum(p.numel() for p in network.parameters()) / 1e6 == pytest.approx(sum(millions.values()))


@pytest.mark.slow
def test_the_refiner_has_the_size_of_its_base() -> None:
    refiner = pad_rows_when_downsampling(refiner_module())
    assert sum(parameter.numel() for parameter in refiner.parameters()) / 1e6 == pytest.approx(1411.2, abs=0.05)
