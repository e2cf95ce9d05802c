"""Compare the refiner's solver and randomized blending with recordings of the official sampler on a toy denoiser."""

import json
import math
from collections.abc import Iterator
from pathlib import Path

import pytest
import torch
from safetensors.torch import load_file
from torch import Tensor

from generators.streaming_t2v.blending import ChunkedDenoising, LatentChunk, split_into_chunks
from generators.streaming_t2v.sdedit import SDEdit, nearest_timestep, refiner_sigmas, solver_sigmas
from tests.conftest import golden_folders
from tests.parity.goldens import relative_error

FOLDERS = golden_folders("streamingt2v*/blending.safetensors")


class Recorded:
    """One recording: its random samples, and a denoising process that replays them with the toy network."""

    def __init__(self, folder: Path) -> None:
        self.data = load_file(folder / "blending.safetensors")
        meta = json.loads((folder / "meta.json").read_text())["blending"]
        self.chunk = meta["chunk"]
        self.overlap = meta["overlap"]
        self.denoiser = SDEdit(
            self.toy, self.noise, refiner_sigmas(), start=int(self.data["t_start"]), steps=meta["steps"],
            guidance_scale=meta["guide_scale"], guidance_rescale=meta["guide_rescale"],
        )  # fmt: skip
        self.process = ChunkedDenoising(self.denoiser, "released", self.overlap, self.threshold)

    def toy(self, chunk: LatentChunk, latents: Tensor, timestep: int) -> tuple[Tensor, Tensor]:
        position = torch.linspace(-1, 1, latents.shape[1])[:, None, None]
        base = 0.7 * latents + 0.5 * latents.mean(1, keepdim=True) + 0.1 * position
        texts = (self.data["y_neg"], self.data["y"])
        unconditional, conditional = (
            torch.tanh(base + y[:, None, None, None]) * math.cos(timestep / 300) for y in texts
        )
        return unconditional, conditional

    def noise(self, step: int, chunk: LatentChunk) -> Tensor:
        video_noise: Tensor = self.data["noise"][0] if step < 0 else self.data["sde_noise"][step]
        return video_noise[:, chunk.start : chunk.start + chunk.latents.shape[1]]

    def threshold(self, step: int, boundary: int) -> int:
        return int(self.data["offsets"][step, boundary])

    def chunks(self) -> Iterator[LatentChunk]:
        return map(self.denoiser.begin, split_into_chunks(self.data["x0_input"][0].unbind(1), self.chunk, self.overlap))


@pytest.fixture(scope="module", params=FOLDERS, ids=lambda folder: folder.name)
def recorded(request: pytest.FixtureRequest) -> Recorded:
    return Recorded(request.param)


def test_schedule(recorded: Recorded) -> None:
    data = recorded.data
    schedule = refiner_sigmas()
    torch.testing.assert_close(schedule, data["schedule_sigmas"], atol=1e-6, rtol=0)
    sigmas = solver_sigmas(schedule, recorded.denoiser.start, recorded.denoiser.steps)
    assert relative_error(sigmas, data["solver_sigmas"]) < 1e-5
    assert [nearest_timestep(schedule, float(sigma)) for sigma in sigmas[:-1]] == data["model_t"].tolist()


def test_first_network_call(recorded: Recorded) -> None:
    chunk = next(recorded.chunks())
    frames = chunk.latents.shape[1]
    scaled = chunk.latents / math.sqrt(1 + recorded.denoiser.sigmas[0] ** 2)
    assert relative_error(scaled, recorded.data["model_input"][0][:, :frames]) < 1e-5
    assert relative_error(recorded.denoiser.predict(chunk, 0).latents, recorded.data["chunk_x0"][0, 0]) < 1e-5


@pytest.mark.parametrize("run", ["lock_step", "wavefront"])
def test_refined_latents(recorded: Recorded, run: str) -> None:
    process = recorded.process
    result = torch.cat([process.new_frames(chunk) for chunk in getattr(process, run)(recorded.chunks())], dim=1)
    assert relative_error(result, recorded.data["result"][0]) < 1e-5
