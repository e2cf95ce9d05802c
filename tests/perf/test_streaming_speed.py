"""The streaming stage generates the same frames as a plain reference loop, with fewer FLOPs and in less time.

The reference loop follows the official pipeline. In every window it encodes the prompt, the anchor frame and two unused
latents, and decodes all frames. In every step it runs both guidance branches through all of CAM as one doubled batch.

The slow tier counts FLOPs. The timing test is marked `by_hand`.
"""

import statistics
import time
from collections.abc import Callable

import pytest
import torch
from torch import Tensor

from bench.config.profile import load_profile
from generators.streaming_t2v.method import StreamingT2V
from generators.streaming_t2v.streaming import StreamingStage, StreamState
from tests.perf.arithmetic import count_flops

pytestmark = pytest.mark.slow


PROMPT = "a red circle bouncing up and down on grass"


def build_toy_stage() -> StreamingStage:
    """Build the streaming stage of the `mini` profile, with the official eta and guidance scale."""
    settings = dict(load_profile("mini").methods["streaming_t2v"])
    return StreamingT2V(**(settings | {"eta": 1.0, "guidance_scale": 7.5}))._stage


@torch.no_grad()
def run_reference_loop(stage: StreamingStage, state: StreamState, windows: int) -> Tensor:
    """Generate new frames [8 * windows, 3, H, W] in [0, 1] as the official pipeline does."""
    network, codec, scheduler = stage.network, stage.codec, stage.scheduler
    generator = torch.Generator()
    generator.set_state(state.generator)
    context = state.frames
    chunks = []
    for _ in range(windows):
        text = stage.encode_text([stage.negative_prompt, PROMPT])
        assert stage.encode_image is not None
        images = stage.encode_image(torch.cat([torch.zeros_like(state.anchor), state.anchor]))[:, None]
        codec.encode(context)  # the official pipeline encodes twice and discards both results
        codec.encode(context)
        latents = torch.randn(1, 4, 16, 8, 8, generator=generator)
        scheduler.set_timesteps(stage.num_inference_steps)
        for timestep in scheduler.timesteps:
            prepared = network.prepare(text, images, torch.stack([context, context]))
            without, with_prompt = network(torch.cat([latents] * 2), timestep, prepared).chunk(2)
            guided = without + stage.guidance_scale * (with_prompt - without)
            noise = torch.randn(16, 4, 8, 8, generator=generator).transpose(0, 1)[None]
            latents = scheduler.step(guided, timestep, latents, eta=stage.eta, variance_noise=noise).prev_sample
        context = codec.decode(latents[0].transpose(0, 1))[-8:]
        chunks.append(context)
    return (torch.cat(chunks) + 1) / 2


Run = Callable[[], Tensor]


@pytest.fixture(scope="module")
def runs() -> tuple[Run, Run]:
    """Functions that generate the first window with the streaming stage and with the reference loop."""
    stage = build_toy_stage()
    start = torch.rand(16, 3, 64, 64, generator=torch.Generator().manual_seed(1)) * 2 - 1
    state = stage.begin(start, seed=3)

    def ours() -> Tensor:
        return torch.cat([window.frames for window in stage.stream(PROMPT, state, 8)])

    def plain() -> Tensor:
        return run_reference_loop(stage, state, 1)

    return ours, plain


def measure_cpu_seconds(run: Run) -> float:
    start_time = time.process_time()
    run()
    return time.process_time() - start_time


def test_same_frames_with_1_6_times_fewer_flops(runs: tuple[Run, Run]) -> None:
    ours, plain = runs
    frames: list[Tensor] = []
    ratio = count_flops(lambda: frames.append(plain())) / count_flops(lambda: frames.append(ours()))
    assert float((frames[0] - frames[1]).abs().max()) < 0.5 / 255
    print(f"operations, a straightforward loop against ours: {ratio:.2f}x")
    assert ratio >= 1.6


@pytest.mark.by_hand
def test_at_least_1_3_times_as_fast(runs: tuple[Run, Run]) -> None:
    ours, plain = runs
    ratio = statistics.median(measure_cpu_seconds(plain) / measure_cpu_seconds(ours) for _ in range(9))
    print(f"frames per second, ours against a straightforward loop: {ratio:.2f}x")
    assert ratio >= 1.3
