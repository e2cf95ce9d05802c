"""Check that every tensor of the official checkpoint is converted with the right shape, or is known to be unused."""

import re
from collections import Counter
from typing import Any

import open_clip
import pytest
import torch
from torch import Tensor
from transformers import CLIPVisionConfig, CLIPVisionModelWithProjection

from generators.checkpoints import CheckpointError, check_state_dict
from generators.streaming_t2v.checkpoint import UNUSED_KEYS, map_checkpoint, released_modules
from generators.streaming_t2v.denoising import parameter_table, set_trainable
from generators.streaming_t2v.network import StreamingNetwork
from tests.support.sparse_checkpoints import read_inventory


@pytest.fixture(scope="module")
def official_keys() -> list[dict[str, Any]]:
    keys: list[dict[str, Any]] = read_inventory("streaming_t2v")["tensors"]
    return keys


@pytest.fixture(scope="module")
def official_state(official_keys: list[dict[str, Any]]) -> dict[str, Tensor]:
    return {entry["name"]: torch.empty(entry["shape"], device="meta") for entry in official_keys}


@pytest.fixture(scope="module")
def modules() -> dict[str, torch.nn.Module]:
    return released_modules()


def test_every_tensor_is_mapped_or_listed_as_unused(
    official_state: dict[str, Tensor], modules: dict[str, torch.nn.Module]
) -> None:
    assert len(official_state) == 3407
    mapped = map_checkpoint(official_state)
    for name, module in modules.items():
        check_state_dict(module.state_dict(), mapped[name], name)
    expected = {
        f"image_encoder.model.{name}"
        for name in (
            "positional_embedding", "token_embedding.weight", "ln_final.weight", "ln_final.bias", "text_projection",
            "logit_scale",
        )
    }  # fmt: skip
    assert {name for name in official_state if any(re.fullmatch(pattern, name) for pattern in UNUSED_KEYS)} == expected
    attention_parts = 32 * 2 * 2  # in_proj weight and bias of 32 layers become three tensors each
    assert sum(map(len, mapped.values())) + len(expected) - attention_parts == len(official_state)


def test_trainable_parameters_match_the_official_ones(
    official_keys: list[dict[str, Any]], modules: dict[str, Any]
) -> None:
    network = modules["network"]
    assert isinstance(network, StreamingNetwork)
    set_trainable(network, "released")
    rows = {row.part: row for row in parameter_table(network)}
    counts: Counter[str] = Counter()
    for entry in official_keys:
        if entry.get("trained"):
            counts[entry["name"].split(".")[0]] += torch.Size(entry["shape"]).numel()
    assert rows["APM: anchor MLP"].trained == counts["resampler"] == 22_299_904
    assert rows["CAM: frame encoder"].trained + rows["CAM: encoder half"].trained == counts["unet"]
    assert rows["CAM: mergers"].trained == 68_867_200
    assert rows["APM: projection blocks"].trained == 377_744
    assert rows["base model: temporal layers"].trained == 0
    assert rows["base model: temporal layers"].parameters == 545_323_136
    assert sum(row.trained for row in rows.values()) == sum(counts.values())


def test_wrong_checkpoint_error_names_the_tensors(
    official_state: dict[str, Tensor], modules: dict[str, torch.nn.Module]
) -> None:
    with pytest.raises(CheckpointError, match=r"1 tensors do not belong to StreamingT2V: optimizer\.state"):
        map_checkpoint(official_state | {"optimizer.state": torch.zeros(1)})
    corrupt = dict(official_state)
    del corrupt["base_model.cross_attention_merger_mid_block.temporal_transformer.norm.bias"]
    corrupt["unet.conv_in.weight"] = torch.empty(320, 8, 3, 3, device="meta")
    corrupt["base_model.down_blocks.9.what.weight"] = torch.empty(1, device="meta")
    with pytest.raises(CheckpointError) as error:
        check_state_dict(modules["network"].state_dict(), map_checkpoint(corrupt)["network"], "the file")
    for part in ("1 missing: injector.middle.norm.bias", "1 extra: unet.down_blocks.9.what.weight", "[320, 8, 3, 3]"):
        assert part in str(error.value)


@torch.no_grad()
def test_converted_image_encoder_matches_open_clip() -> None:
    """A tiny vision tower gives the same embedding in open_clip and, after conversion, in transformers."""
    torch.manual_seed(0)
    reference = open_clip.transformer.VisionTransformer(
        image_size=32, patch_size=16, width=32, layers=2, heads=4, mlp_ratio=2, output_dim=12
    ).eval()
    config = CLIPVisionConfig(
        image_size=32, patch_size=16, hidden_size=32, num_hidden_layers=2, num_attention_heads=4, intermediate_size=64,
        projection_dim=12, hidden_act="gelu",
    )  # fmt: skip
    converted = CLIPVisionModelWithProjection(config).eval()
    official = {f"image_encoder.model.visual.{key}": tensor for key, tensor in reference.state_dict().items()}
    state = map_checkpoint(official)["image_encoder"]
    check_state_dict(converted.state_dict(), state, "open_clip")
    converted.load_state_dict(state)
    pixels = torch.randn(2, 3, 32, 32)
    torch.testing.assert_close(converted(pixels).image_embeds, reference(pixels), atol=1e-5, rtol=1e-4)
