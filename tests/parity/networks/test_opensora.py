"""Open-Sora 1.2 matches the official implementation: transformer, temporal autoencoder and sampling loop."""

import re

import pytest
import torch
from safetensors.torch import load_file
from torch import Tensor

from baselines.opensora.rectified_flow import guided_velocity, sample, sampling_timesteps, transform_timesteps
from baselines.opensora.stdit3 import STDiT3, STDiT3Config, drop_duplicate_freqs, grid_positions
from baselines.opensora.vae import TemporalVAE, TemporalVAEConfig
from tests.parity.goldens import Golden, SeededGolden, assert_near, capture_outputs


@pytest.fixture(scope="module")
def transformer() -> STDiT3:
    golden = SeededGolden("opensora_stdit3")
    network = STDiT3(STDiT3Config.from_json(golden.constructor)).eval()
    network.load_state_dict(drop_duplicate_freqs(golden.weights()))
    return network


def run_transformer(network: STDiT3, io: dict[str, Tensor], x_mask: Tensor | None) -> Tensor:
    with torch.no_grad():
        return network(
            io["x"],
            io["timestep"],
            io["y"],
            io["mask"],
            io["fps"],
            float(io["height"][0]),
            float(io["width"][0]),
            x_mask,
        )


def test_stdit3_output_and_intermediates(transformer: STDiT3) -> None:
    golden = SeededGolden("opensora_stdit3")
    outputs = capture_outputs(
        {
            "mid.t_embedder": transformer.t_embedder,
            "mid.spatial_block_0": transformer.spatial_blocks[0],
            "mid.temporal_block_0": transformer.temporal_blocks[0],
        }
    )
    outputs["out"] = run_transformer(transformer, golden.io, None)
    for name, ours in outputs.items():
        golden.check(name, ours)


def test_stdit3_with_conditioning_frames(transformer: STDiT3) -> None:
    golden = SeededGolden("opensora_stdit3")
    active = golden.io["x_mask"]
    ours = run_transformer(transformer, golden.io, active).transpose(1, 2)[active]
    assert_near(ours, golden.io["out_x_mask"].transpose(1, 2)[active], golden.limit)


@pytest.mark.slow
def test_temporal_vae_of_every_length() -> None:
    golden = SeededGolden("opensora_vae")
    vae = TemporalVAE(TemporalVAEConfig.from_json(golden.constructor)).eval()
    vae.load_state_dict(golden.weights())
    lengths = sorted({int(match[1]) for match in map(re.compile(r"frames(\d+)\.x$").match, golden.io) if match})
    assert lengths
    for frames in lengths:
        with torch.no_grad():
            mean, log_variance = vae.encode(golden.io[f"frames{frames}.x"])
            decoded = vae.decode(golden.io[f"frames{frames}.z"], frames)
        golden.check(f"frames{frames}.mean", mean)
        golden.check(f"frames{frames}.logvar", log_variance)
        golden.check(f"frames{frames}.decoded", decoded)


def test_timestep_transform() -> None:
    golden = Golden("opensora12_rflow_loop")
    recorded = load_file(golden.folder / "timestep_transform.safetensors")
    sizes = [name.removeprefix("transform_") for name in recorded if name.startswith("transform_")]
    assert sizes
    for size in sizes:
        height, width, frames = map(int, size.split("x"))
        ours = transform_timesteps(recorded["t"], height, width, frames)
        assert_near(ours, recorded[f"transform_{size}"], golden.limit, size)


def toy_network(io: dict[str, Tensor], calls: list[tuple[Tensor, Tensor, Tensor | None]]):
    """Return the toy model that the golden folder's config.json describes. It appends its inputs to `calls`."""
    text = torch.cat([io["y_cond"], io["y_null"]]).mean(dim=(1, 2, 3))[:, None, None, None, None]

    def network(z: Tensor, t: Tensor, active: Tensor | None) -> Tensor:
        half = z.shape[0] // 2
        calls.append((z[:half], t[:half], None if active is None else active[:half]))
        flags = torch.ones(z.shape[0], z.shape[2]) if active is None else active.float()
        wave = torch.cos(t / 400)[:, None, None, None, None]
        v = torch.tanh(0.6 * z + 3 * text) * wave - 0.3 * z * flags[:, None, :, None, None]
        v = v + 0.5 * z.mean(dim=2, keepdim=True)
        return torch.cat([v, torch.full_like(v, 7.0)], dim=1)

    return network


def schedule(golden: Golden) -> Tensor:
    config = golden.config
    return sampling_timesteps(
        golden.constructor["num_sampling_steps"],
        height=config["height"], width=config["width"], num_frames=config["num_frames"],
    )  # fmt: skip


def test_masked_rectified_flow() -> None:
    golden = Golden("opensora12_rflow_loop")
    io = golden.io
    noises = iter(io["step_noise"])
    calls: list = []
    velocity = guided_velocity(toy_network(io, calls), golden.constructor["cfg_scale"])
    result = sample(velocity, io["z"], io["mask"], schedule(golden), lambda _z: next(noises))
    golden.check("result", result)
    golden.check("timesteps", torch.stack([t for _, t, _ in calls]))
    golden.check("z_in", torch.stack([z for z, _, _ in calls]))
    assert torch.equal(torch.stack([active for _, _, active in calls]).float(), io["x_mask"])
    assert next(noises, None) is None, "one full draw per step, also where no frame needs it"


def test_rectified_flow_without_mask() -> None:
    golden = Golden("opensora12_rflow_loop")
    io = golden.io
    velocity = guided_velocity(toy_network(io, []), golden.constructor["cfg_scale"])
    golden.check("result_no_mask", sample(velocity, io["z"], None, schedule(golden), torch.randn_like))


def test_position_frequencies_are_rounded_to_the_models_dtype() -> None:
    """Casting the original model also casts its buffer of frequencies. Source: blocks.py, PositionEmbedding2D."""
    positions = grid_positions(1, 45, 1152, scale=1.0, base_size=45, device=torch.device("cpu"), dtype=torch.bfloat16)
    frequencies = (1.0 / 10000 ** (torch.arange(0, 576, 2) / 576)).bfloat16()
    expected = torch.outer(torch.arange(45.0), frequencies).sin().bfloat16()
    torch.testing.assert_close(positions[:, :288], expected, rtol=0, atol=2**-8)
