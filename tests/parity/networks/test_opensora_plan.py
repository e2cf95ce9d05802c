"""OpenSoraPlan 1.2 matches the official implementation: inpainting transformer, mask folding and autoencoder."""

import re

import pytest
import torch
from torch import Tensor

from baselines.opensora_plan.transformer import InpaintTransformer, fold_mask, inpainting_mask
from baselines.opensora_plan.vae import CausalVAE, CausalVAEConfig
from tests.parity.goldens import SeededGolden, capture_outputs


@pytest.fixture(scope="module")
def inpaint() -> InpaintTransformer:
    golden = SeededGolden("opensora_plan_inpaint")
    network = InpaintTransformer.from_json(golden.constructor).eval()
    network.load_state_dict(golden.weights())
    return network


def test_inpaint_output_and_intermediates(inpaint: InpaintTransformer) -> None:
    golden = SeededGolden("opensora_plan_inpaint")
    io = golden.io
    batch, _, frames = io["latents"].shape[:3]
    outputs = capture_outputs(
        {
            "mid.pos_embed_mask_projected": inpaint.pos_embed_mask[1],
            "mid.pos_embed_masked_video_projected": inpaint.pos_embed_masked_video[1],
            "mid.adaln_single": inpaint.adaln_single,
            "mid.block_0": inpaint.transformer_blocks[0],
        }
    )
    x = torch.cat([io["latents"], io["masked_video_latents"], io["first_folded"].float()], dim=1)
    with torch.no_grad():
        outputs["out"] = inpaint(x, io["timestep"], io["encoder_hidden_states"], io["encoder_attention_mask"])
    assert len(outputs) == 5
    for name, ours in outputs.items():
        by_sample = ours.unflatten(0, (batch, frames)).flatten(1, 2) if "projected" in name else ours
        golden.check(name, by_sample)


def test_inpaint_with_first_and_last_frame(inpaint: InpaintTransformer) -> None:
    golden = SeededGolden("opensora_plan_inpaint")
    io, frames = golden.io, golden.config["video_frames"]
    mask = fold_mask(inpainting_mask(frames, (0, frames - 1), *io["latents"].shape[3:]))
    mask = mask.expand(len(io["latents"]), -1, -1, -1, -1)
    x = torch.cat([io["latents"], io["masked_video_latents"], mask], dim=1)
    with torch.no_grad():
        out = inpaint(x, io["timestep"], io["encoder_hidden_states"], io["encoder_attention_mask"])
    golden.check("out_first_last", out)


def test_mask_fold_is_plane_major() -> None:
    golden = SeededGolden("opensora_plan_inpaint")
    io, frames = golden.io, golden.config["video_frames"]
    batch, _, _, height, width = io["latents"].shape
    numbered_planes = torch.arange(batch * frames * height * width).view(batch, 1, frames, height, width)
    assert torch.equal(fold_mask(numbered_planes), io["numbered_planes_folded"].long())
    for name, given in {"first_folded": (0,), "first_last_folded": (0, frames - 1)}.items():
        folded = fold_mask(inpainting_mask(frames, given, height, width))
        assert torch.equal(folded.expand_as(io[name]), io[name].float()), name


@pytest.fixture(scope="module")
def vae() -> CausalVAE:
    golden = SeededGolden("opensora_plan_vae")
    network = CausalVAE(CausalVAEConfig.from_json(golden.constructor)).eval()
    network.load_state_dict(golden.weights())
    return network


@pytest.mark.slow
def test_causal_vae_of_every_length(vae: CausalVAE) -> None:
    golden = SeededGolden("opensora_plan_vae")
    lengths = find_numbers(golden.io, r"frames(\d+)\.x$")
    assert lengths
    for frames in lengths:
        with torch.no_grad():
            mean, log_variance = vae.encode(golden.io[f"frames{frames}.x"])
            decoded = vae.decode(golden.io[f"frames{frames}.z"])
        golden.check(f"frames{frames}.mean", mean)
        golden.check(f"frames{frames}.logvar", log_variance)
        golden.check(f"frames{frames}.decoded", decoded)


def test_causal_vae_intermediates(vae: CausalVAE) -> None:
    golden = SeededGolden("opensora_plan_vae")
    (frames,) = find_numbers(golden.io, r"frames(\d+)\.mid\.decoder_mid_attention$")
    levels = find_numbers(golden.io, rf"frames{frames}\.mid\.encoder_down_(\d+)$")
    assert levels
    modules = {f"frames{frames}.mid.encoder_down_{level}": vae.encoder.down[level].downsample for level in levels}
    outputs = capture_outputs(modules | {f"frames{frames}.mid.decoder_mid_attention": vae.decoder.mid.attn_1})
    with torch.no_grad():
        vae.encode(golden.io[f"frames{frames}.x"])
        vae.decode(golden.io[f"frames{frames}.z"])
    assert len(outputs) == len(levels) + 1
    for name, ours in outputs.items():
        golden.check(name, ours)


@pytest.mark.slow
def test_causal_vae_with_the_legacy_attention(vae: CausalVAE) -> None:
    golden = SeededGolden("opensora_plan_vae")
    attention = {"encoder_attention": "AttnBlock3D", "decoder_attention": "AttnBlock3D"}
    legacy = CausalVAE(CausalVAEConfig.from_json(golden.constructor | attention)).eval()
    legacy.load_state_dict(vae.state_dict())
    lengths = find_numbers(golden.io, r"frames(\d+)\.AttnBlock3D\.mean$")
    assert lengths
    for frames in lengths:
        with torch.no_grad():
            golden.check(f"frames{frames}.AttnBlock3D.mean", legacy.encode(golden.io[f"frames{frames}.x"])[0])
            golden.check(f"frames{frames}.AttnBlock3D.decoded", legacy.decode(golden.io[f"frames{frames}.z"]))


def find_numbers(names: dict[str, Tensor], pattern: str) -> list[int]:
    """Return the distinct integers that the pattern's first group captures in `names`, sorted."""
    return sorted({int(match[1]) for match in map(re.compile(pattern).match, names) if match})
