"""The models of Open-Sora 1.2 and OpenSoraPlan 1.2: checkpoint keys, sizes, sampling, tiling and input checks."""

import math
import os
import pickle
from dataclasses import asdict
from pathlib import Path

import pytest
import torch
from hypothesis import given
from hypothesis import strategies as st
from safetensors.torch import save_file
from torch import Tensor

from baselines.networks.checkpoint_files import read_config, write_checkpoint
from baselines.opensora.continuation import load_stdit3
from baselines.opensora.rectified_flow import guided_velocity, sample, sampling_timesteps, transform_timesteps
from baselines.opensora.stdit3 import STDiT3, STDiT3Config
from baselines.opensora.vae import OpenSoraVAE, TemporalVAEConfig, latent_frames
from baselines.opensora_plan.continuation import denoise
from baselines.opensora_plan.transformer import InpaintTransformer, fold_mask, inpainting_mask
from baselines.opensora_plan.vae import (
    CausalVAE,
    CausalVAEConfig,
    Tiling,
    apply_tiled,
)
from generators.checkpoints import CheckpointError, read_tensors
from generators.weights import MissingWeightsError


@pytest.mark.slow
@torch.no_grad()
def test_pretrained_configurations_run_at_the_resolution_of_the_paper() -> None:
    with torch.device("meta"):
        stdit3, inpaint = STDiT3(STDiT3Config(depth=1)), InpaintTransformer(num_layers=1)
        vae = CausalVAE(CausalVAEConfig())
        two = torch.ones(2)
        active = torch.ones(2, 15, dtype=torch.bool)
        velocity = stdit3(
            torch.ones(2, 4, 15, 90, 90), two, torch.ones(2, 1, 300, 4096), torch.ones(2, 300), two, 720, 720, active
        )
        noise = inpaint(torch.ones(2, 12, 24, 60, 80), two, torch.ones(2, 1, 512, 4096), torch.ones(2, 512))
        mean, _ = vae.encode(torch.ones(1, 3, 93, 480, 640), Tiling())
        video = vae.decode(mean, Tiling())
    assert velocity.shape == (2, 8, 15, 90, 90)
    assert noise.shape == (2, 4, 24, 60, 80)
    assert mean.shape == (1, 4, 24, 60, 80)
    assert video.shape == (1, 3, 93, 480, 640)


def tiny_stdit3() -> STDiT3:
    torch.manual_seed(0)
    config = STDiT3Config(depth=1, hidden_size=24, num_heads=2, caption_channels=8, model_max_length=4)
    return STDiT3(config).eval()


def test_loading_is_strict_except_for_duplicate_rotary_frequencies(tmp_path: Path) -> None:
    network = tiny_stdit3()
    state = dict(network.state_dict())

    def load(tensors: dict[str, torch.Tensor]) -> STDiT3:
        write_checkpoint(tmp_path, asdict(network.config), tensors)
        return load_stdit3(tmp_path, "cpu", torch.float32)

    assert load(state | {"temporal_blocks.0.rope.freqs": state["rope.freqs"]}).state_dict().keys() == state.keys()
    with pytest.raises(ValueError, match=r"temporal_blocks\.0\.rope\.freqs"):
        load(state | {"temporal_blocks.0.rope.freqs": state["rope.freqs"] + 1})
    with pytest.raises(CheckpointError, match=f"{tmp_path} does not match the model: 1 extra: mystery"):
        load(state | {"mystery": torch.ones(1)})
    with pytest.raises(CheckpointError, match=r"1 missing: final_layer\.linear\.bias"):
        load({name: value for name, value in state.items() if name != "final_layer.linear.bias"})


def test_stdit3_ignores_text_padding_and_uses_every_condition() -> None:
    network = tiny_stdit3()
    x, y = torch.randn(1, 4, 3, 4, 4), torch.randn(1, 1, 4, 8)
    text_mask = torch.tensor([[1.0, 1.0, 0.0, 0.0]])
    inputs = {"x": x, "timestep": torch.tensor([500.0]), "y": y, "mask": text_mask, "fps": torch.tensor([24.0])}

    def run(**changes: object) -> Tensor:
        with torch.no_grad():
            return network(**({"height": 32, "width": 32} | inputs | changes))  # type: ignore[arg-type]

    reference = run()
    padding, token = y.clone(), y.clone()
    padding[:, :, 2:] = 9.0
    token[:, :, 0] = 9.0
    assert torch.equal(reference, run(y=padding))
    for change in (
        {"y": token}, {"fps": torch.tensor([8.0])}, {"height": 64}, {"timestep": torch.tensor([100.0])},
        {"x_mask": torch.tensor([[False, True, True]])},
    ):  # fmt: skip
        assert not torch.allclose(reference, run(**change), atol=1e-5), change


@given(frames=st.integers(1, 60))
def test_latent_frame_count(frames: int) -> None:
    segments = [17] * (frames // 17) + ([frames % 17] if frames % 17 else [])
    assert latent_frames(frames) == sum(math.ceil(segment / 4) for segment in segments)


@pytest.fixture(scope="module")
def vae() -> OpenSoraVAE:
    torch.manual_seed(0)
    return OpenSoraVAE(
        {"block_out_channels": (4, 4, 4, 4), "layers_per_block": 1, "norm_num_groups": 2},
        TemporalVAEConfig(filters=4, num_res_blocks=1, channel_multipliers=(1, 1, 1, 1), num_groups=2),
    ).eval()


@pytest.mark.slow
@torch.no_grad()
def test_opensora_vae_encodes_segments_independently(vae: OpenSoraVAE) -> None:
    video = torch.rand(1, 3, 35, 16, 16) * 2 - 1
    latents = vae.encode(video)
    assert latents.shape == (1, 4, latent_frames(35), 2, 2)
    torch.testing.assert_close(latents[:, :, 5:10], vae.encode(video[:, :, 17:34]))
    assert vae.decode(latents, 35).shape == video.shape
    one, two = (vae.encode(video, torch.Generator().manual_seed(seed)) for seed in (0, 1))
    assert not torch.equal(one, two)
    assert torch.equal(one, vae.encode(video, torch.Generator().manual_seed(0)))


@torch.no_grad()
def test_latents_of_16_and_17_frames_are_not_aligned(vae: OpenSoraVAE) -> None:
    video = torch.rand(1, 3, 17, 16, 16) * 2 - 1
    assert not torch.allclose(vae.encode(video)[:, :, 1:], vae.encode(video[:, :, 1:]), atol=1e-3)


def test_opensora_vae_loads_the_official_format(vae: OpenSoraVAE) -> None:
    config = {
        "vae_2d": {"type": "VideoAutoencoderKL", "block_out_channels": [4, 4, 4, 4], "layers_per_block": 1,
                   "norm_num_groups": 2},
        "vae_temporal": {"filters": 4, "num_res_blocks": 1, "channel_multipliers": [1, 1, 1, 1], "num_groups": 2},
        "shift": [0.0, 0.0, 0.0, 0.5],
    }  # fmt: skip
    other = OpenSoraVAE.from_json(config)
    state = vae.state_dict()
    assert {name.split(".")[0] for name in state} == {"spatial_vae", "temporal_vae", "shift", "scale"}
    assert any(name.startswith("spatial_vae.module.encoder.") for name in state)
    other.load_released({name: value for name, value in state.items() if name not in ("shift", "scale")})
    assert other.shift[0, 3] == 0.5
    other.load_released(state)
    assert other.shift[0, 3] == pytest.approx(0.98)
    with pytest.raises(RuntimeError, match=r"temporal_vae\.quant_conv"):
        other.load_released({n: v for n, v in state.items() if not n.startswith("temporal_vae.quant_conv")})


@given(steps=st.integers(1, 40), height=st.integers(64, 1280), width=st.integers(64, 1280), segments=st.integers(1, 12))
def test_timesteps_descend_from_pure_noise(steps: int, height: int, width: int, segments: int) -> None:
    t = sampling_timesteps(steps, height=height, width=width, num_frames=17 * segments)
    assert t[0] == pytest.approx(1000.0, rel=1e-5)
    assert t[0] <= 1000.0, "generated frames must be active from the first step"
    assert bool((t.diff() < 0).all())
    assert t[-1] > 0


def test_timestep_transform_needs_a_full_segment() -> None:
    with pytest.raises(ValueError, match="17"):
        transform_timesteps(torch.tensor([500.0]), 64, 64, 16)


def test_conditioning_frames_stay_fixed_and_guidance_is_applied() -> None:
    z, mask = torch.randn(2, 4, 5, 2, 2), torch.tensor([[0.0, 0.0, 1.0, 1.0, 1.0], [0.0, 1.0, 1.0, 1.0, 1.0]])
    steps = sampling_timesteps(4, height=64, width=64, num_frames=17)
    out = sample(lambda z, t, active: torch.ones_like(z), z, mask, steps, torch.randn_like)
    is_conditioning = (mask == 0)[:, None, :, None, None].expand_as(z)
    assert torch.equal(out[is_conditioning], z[is_conditioning])
    torch.testing.assert_close(out[~is_conditioning], z[~is_conditioning] + float(steps[0]) / 1000)
    velocity = guided_velocity(lambda z, t, active: torch.cat([z[:1], 0 * z[1:]]).repeat(1, 2, 1, 1, 1), 7.0)
    torch.testing.assert_close(velocity(z[:1], steps[:1], None), 7.0 * z[:1])


@given(latents=st.integers(1, 6), data=st.data())
def test_mask_fold_moves_planes_and_loses_none(latents: int, data: st.DataObject) -> None:
    frames = 4 * (latents - 1) + 1
    frame = data.draw(st.integers(0, frames - 1))
    folded = fold_mask(inpainting_mask(frames, (frame,), 2, 2))
    assert folded.shape == (1, 4, latents, 2, 2)
    planes = range(4) if frame == 0 else [frame + 3]
    expected = torch.ones(4, latents)
    for plane in planes:
        expected[plane // latents, plane % latents] = 0.0
    assert torch.equal(folded[0, :, :, 0, 0], expected)


def test_mask_fold_needs_whole_latents() -> None:
    with pytest.raises(ValueError, match="8 frames"):
        fold_mask(torch.ones(1, 1, 8, 2, 2))


def test_untrained_inpainting_transformer_ignores_the_condition() -> None:
    torch.manual_seed(0)
    network = InpaintTransformer(
        num_layers=1, num_attention_heads=2, attention_head_dim=12, cross_attention_dim=24, caption_channels=8
    ).eval()
    x, text = torch.randn(1, 12, 3, 4, 4), torch.randn(1, 5, 8)
    other = torch.cat([x[:, :4], torch.randn(1, 8, 3, 4, 4)], dim=1)
    with torch.no_grad():
        a, b = (network(value, torch.tensor([5]), text, torch.ones(1, 5)) for value in (x, other))
    assert torch.equal(a, b)


def test_pndm_recovers_the_clean_latents_of_a_perfect_prediction() -> None:
    from diffusers import PNDMScheduler

    clean, calls = torch.full((1, 4, 2, 2, 2), 0.5), []
    alphas = PNDMScheduler().alphas_cumprod

    def predict(latents: Tensor, timestep: Tensor) -> Tensor:
        calls.append(int(timestep))
        alpha = alphas[int(timestep)]
        return (latents - alpha.sqrt() * clean) / (1 - alpha).sqrt()

    out = denoise(predict, torch.randn(1, 4, 2, 2, 2, generator=torch.Generator().manual_seed(0)), 20)
    assert len(calls) == 20 + 9, "three Runge-Kutta steps cost four calls each"
    torch.testing.assert_close(out, clean, atol=0.05, rtol=0)


def tiny_causal_config(**changes: object) -> CausalVAEConfig:
    return CausalVAEConfig.from_json(
        {"hidden_size": 4, "hidden_size_mult": [1, 1, 1, 1], "num_res_blocks": 1, "norm_groups": 2} | changes
    )


@torch.no_grad()
def test_causal_vae_does_not_depend_on_later_frames() -> None:
    torch.manual_seed(0)
    vae = CausalVAE(tiny_causal_config()).eval()
    video = torch.rand(1, 3, 9, 16, 16)
    other = video.clone()
    other[:, :, 5:] = 0.0
    # Group norms use statistics of the whole clip, so disable them to test the convolutions alone.
    for module in vae.modules():
        if isinstance(module, torch.nn.GroupNorm):
            module.forward = lambda x: x  # type: ignore[method-assign]
    ours, changed_latents = vae.encode(video)[0], vae.encode(other)[0]
    torch.testing.assert_close(ours[:, :, :2], changed_latents[:, :, :2])
    assert not torch.allclose(ours[:, :, 2], changed_latents[:, :, 2])


def test_causal_vae_reports_an_unknown_layer() -> None:
    with pytest.raises(ValueError, match="LinAttnBlock"):
        CausalVAE(tiny_causal_config(decoder_attention="LinAttnBlock"))


def test_training_checkpoints_are_unwrapped(tmp_path: Path) -> None:
    bare = {"a": torch.ones(1)}
    averaged = {"ema_state_dict": {"module.a": bare["a"]}, "state_dict": {}}
    for content in (averaged, {"ema_state_dict": {}, "state_dict": {"gen_model": bare}}, {"state_dict": bare}, bare):
        torch.save(content, tmp_path / "a.ckpt")
        assert read_tensors(tmp_path, "ema_state_dict", "state_dict", "gen_model") == bare


@pytest.mark.parametrize(("frames", "height", "width"), [(93, 480, 64), (29, 512, 512), (1, 720, 1280), (33, 64, 520)])
def test_tiles_cover_the_video_once(frames: int, height: int, width: int) -> None:
    def shrink(x: Tensor) -> Tensor:
        return x[:, :, ::4, ::8, ::8]

    def grow(z: Tensor) -> Tensor:
        wide = z.repeat_interleave(8, dim=3).repeat_interleave(8, dim=4)
        return torch.cat([wide[:, :, :1], wide[:, :, 1:].repeat_interleave(4, dim=2)], dim=2)

    video = torch.zeros(1, 1, frames, height, width)
    video[0, 0] += torch.arange(frames)[:, None, None] + torch.arange(height)[:, None] // 8 + torch.arange(width) // 8
    latents = apply_tiled(shrink, video, Tiling(), 1 / 8)
    torch.testing.assert_close(latents, shrink(video))
    torch.testing.assert_close(apply_tiled(grow, latents, Tiling().latent, 8.0), grow(latents))


def test_tiles_blend_where_they_overlap() -> None:
    levels = iter([0.0, 1.0, 1.0])
    output = apply_tiled(
        lambda x: torch.full_like(x, next(levels)), torch.zeros(1, 1, 1, 4, 12), Tiling(5, 8, 0.5), 1.0
    )
    assert torch.equal(output[0, 0, 0, 0], torch.tensor([0.0] * 4 + [0.0, 0.25, 0.5, 0.75] + [1.0] * 4))


def test_small_videos_are_not_tiled() -> None:
    input_shapes: list[tuple[int, ...]] = []

    def record(x: Tensor) -> Tensor:
        input_shapes.append(tuple(x.shape))
        return x

    for tiling, size in ((Tiling(), (1, 3, 29, 512, 480)), (Tiling().latent, (1, 4, 8, 64, 60))):
        apply_tiled(record, torch.zeros(size), tiling, 1.0)
        apply_tiled(record, torch.zeros(size), None, 1.0)
        assert input_shapes[-2:] == [size, size]


def test_checkpoints_are_loaded_as_weights_only(tmp_path: Path) -> None:
    with pytest.raises(MissingWeightsError, match="found: none"):
        read_tensors(tmp_path)
    torch.save({"ema_state_dict": {"module.a": torch.ones(2)}}, tmp_path / "a.ckpt")
    assert torch.equal(read_tensors(tmp_path, "ema_state_dict")["a"], torch.ones(2))
    (tmp_path / "b.ckpt").write_bytes(pickle.dumps(Path("x")))
    with pytest.raises(MissingWeightsError, match=r"a\.ckpt, b\.ckpt"):
        read_tensors(tmp_path)
    torch.save({"path": os.mkdir}, tmp_path / "a.ckpt")
    (tmp_path / "b.ckpt").unlink()
    with pytest.raises(ValueError, match="other than tensors"):
        read_tensors(tmp_path)
    save_file({"a": torch.ones(1)}, tmp_path / "model-00001-of-00002.safetensors")
    save_file({"b": torch.ones(1)}, tmp_path / "model-00002-of-00002.safetensors")
    assert set(read_tensors(tmp_path)) == {"a", "b"}


def test_config_files_are_checked(tmp_path: Path) -> None:
    with pytest.raises(MissingWeightsError, match=r"config\.json"):
        read_config(tmp_path)
    (tmp_path / "config.json").write_text("{")
    with pytest.raises(ValueError, match="not valid JSON"):
        read_config(tmp_path)
    (tmp_path / "config.json").write_text("[1]")
    with pytest.raises(ValueError, match="list"):
        read_config(tmp_path)


@torch.no_grad()
def test_timesteps_are_rounded_to_the_precision_of_the_weights() -> None:
    """Source: Open-Sora, stdit3.py. Between 512 and 1000, bfloat16 has only the multiples of 4."""
    torch.manual_seed(0)
    network = STDiT3(STDiT3Config(depth=1, hidden_size=16, num_heads=2, caption_channels=4, model_max_length=2))

    def embed(timestep: float) -> Tensor:
        return network.frame_times(torch.tensor([timestep]), torch.tensor([24.0]), None)

    assert not torch.equal(embed(901.7), embed(900.0))
    network.bfloat16()
    assert torch.equal(embed(901.7), embed(900.0))
    assert not torch.equal(embed(902.1), embed(900.0))
