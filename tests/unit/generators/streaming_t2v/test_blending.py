"""Tests of randomized blending: chunking, thresholds, and the equivalence of wavefront and lock-step denoising."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import pairwise
from typing import get_args

import numpy as np
import pytest
import torch
from hypothesis import given, settings
from hypothesis import strategies as st
from torch import Tensor

from generators.streaming_t2v.ablations import IndependentNoise
from generators.streaming_t2v.blending import (
    Blending,
    ChunkedDenoising,
    LatentChunk,
    SharedNoise,
    chunk_ranges,
    random_thresholds,
    split_into_chunks,
)
from generators.streaming_t2v.sdedit import SDEdit, guided_prediction, refiner_sigmas, solver_sigmas


def toy_network(chunk: LatentChunk, latents: Tensor, timestep: int) -> tuple[Tensor, Tensor]:
    """A network whose output depends on the whole chunk, so that chunks disagree in their overlap."""
    mean = latents.mean(1, keepdim=True)
    return torch.tanh(latents + mean), torch.tanh(latents - 0.5 * mean + timestep / 1000)


def make_process(mode: Blending, steps: int, overlap: int) -> ChunkedDenoising:
    noise = IndependentNoise(5) if mode == "independent" else SharedNoise(5)
    solver = SDEdit(toy_network, noise, refiner_sigmas(), start=599, steps=steps)
    return ChunkedDenoising(solver, mode, overlap, random_thresholds(mode, overlap, seed=9))


def random_latents(num_frames: int) -> list[Tensor]:
    return list(torch.randn(num_frames, 2, 3, 2, generator=torch.Generator().manual_seed(num_frames)))


def noisy_chunks(denoising: ChunkedDenoising, frames: Iterable[Tensor], chunk: int) -> Iterator[LatentChunk]:
    assert isinstance(denoising.solver, SDEdit)
    return map(denoising.solver.begin, split_into_chunks(frames, chunk, denoising.overlap))


@pytest.mark.slow
@given(num_frames=st.integers(1, 200), chunk=st.integers(1, 30), data=st.data())
def test_chunks_cover_every_frame_exactly_once(num_frames: int, chunk: int, data: st.DataObject) -> None:
    overlap = data.draw(st.integers(0, chunk // 2))
    pieces = list(
        split_into_chunks([torch.full((1, 1, 1), float(index)) for index in range(num_frames)], chunk, overlap)
    )
    stops = [piece.start + piece.latents.shape[1] for piece in pieces]
    assert chunk_ranges(num_frames, chunk, overlap) == [(p.start, stop) for p, stop in zip(pieces, stops, strict=True)]
    assert [piece.start for piece in pieces[1:]] == [stop - overlap for stop in stops[:-1]]
    new = torch.cat([make_process("released", 1, overlap).new_frames(piece) for piece in pieces], dim=1).flatten()
    assert new.tolist() == list(range(num_frames))


@pytest.mark.slow
@settings(max_examples=25)
@given(
    mode=st.sampled_from(get_args(Blending)), num_frames=st.integers(1, 60), chunk=st.integers(2, 12),
    steps=st.integers(1, 5), data=st.data(),
)  # fmt: skip
def test_wavefront_equals_lock_step_exactly(
    mode: Blending, num_frames: int, chunk: int, steps: int, data: st.DataObject
) -> None:
    denoising = make_process(mode, steps, data.draw(st.integers(0, chunk // 2)))
    expected, streamed = (
        torch.cat(
            [denoising.new_frames(piece) for piece in run(noisy_chunks(denoising, random_latents(num_frames), chunk))],
            dim=1,
        )
        for run in (denoising.lock_step, denoising.wavefront)
    )
    assert expected.shape[1] == num_frames
    assert torch.equal(streamed, expected)


def test_lock_step_matches_equation_8() -> None:
    """Eq. 8 after every step: the first overlapping frames come from the left chunk, and the rest from the right."""
    denoising = make_process("paper", 4, overlap=3)
    solver = denoising.solver
    chunks = list(noisy_chunks(denoising, random_latents(18), 8))
    result = list(denoising.lock_step(chunks))
    for step in range(solver.num_steps):
        chunks = [solver.advance(solver.predict(chunk, step), step) for chunk in chunks]
        for left, right in pairwise(chunks):
            threshold = denoising.thresholds(step, left.index)
            right.latents[:, :threshold] = left.latents[:, 5 : 5 + threshold]
            left.latents[:, 5 + threshold :] = right.latents[:, threshold:3]
    assert all(torch.equal(a.latents, b.latents) for a, b in zip(result, chunks, strict=True))


def test_the_wavefront_holds_a_bounded_number_of_chunks() -> None:
    denoising = make_process("released", 3, overlap=2)
    num_consumed = 0
    num_buffered = []

    def counted() -> Iterator[LatentChunk]:
        nonlocal num_consumed
        for chunk in noisy_chunks(denoising, iter(random_latents(200)), 6):
            num_consumed += 1
            yield chunk

    for yielded, _ in enumerate(denoising.wavefront(counted()), start=1):
        num_buffered.append(num_consumed - yielded + 1)
    assert yielded == num_consumed == len(chunk_ranges(200, 6, 2))
    assert max(num_buffered) == denoising.solver.num_steps + 1


@pytest.mark.parametrize(("mode", "count"), [("paper", 9), ("released", 8)])
def test_thresholds_are_uniform_over_their_range(mode: Blending, count: int) -> None:
    thresholds = random_thresholds(mode, 8, seed=1)
    drawn = torch.tensor([thresholds(step, boundary) for step in range(40) for boundary in range(100)])
    frequencies = drawn.bincount(minlength=count) / len(drawn)
    assert len(frequencies) == count
    assert float((frequencies - 1 / count).abs().max()) < 0.025
    repeated = random_thresholds(mode, 8, seed=1)
    assert [repeated(3, boundary) for boundary in range(5)] == [thresholds(3, boundary) for boundary in range(5)]


def test_overlap_agreement_in_each_mode() -> None:
    """Blending makes overlaps equal throughout, shared noise only at the start, and independent noise never."""
    table: dict[Blending, tuple[bool, bool]] = {
        "paper": (True, True),
        "released": (True, True),
        "shared_noise": (True, False),
        "independent": (False, False),
    }
    for mode, (same_start, same_end) in table.items():
        denoising = make_process(mode, 3, overlap=3)
        initial = list(noisy_chunks(denoising, random_latents(13), 8))
        for (left, right), same in ((initial, same_start), (denoising.lock_step(initial), same_end)):
            assert torch.equal(left.latents[:, -3:], right.latents[:, :3]) == same, mode


def test_paper_and_released_blending_differ() -> None:
    modes: tuple[Blending, ...] = ("paper", "released")
    results = []
    for mode in modes:
        denoising = replace(make_process(mode, 4, overlap=4), thresholds=random_thresholds("released", 4, seed=0))
        results.append(
            torch.cat([c.latents for c in denoising.wavefront(noisy_chunks(denoising, random_latents(22), 8))], dim=1)
        )
    assert not torch.allclose(results[0], results[1])


@pytest.mark.parametrize(("chunk", "overlap"), [(8, 5), (8, -1), (0, 0)])
def test_invalid_overlaps_are_rejected(chunk: int, overlap: int) -> None:
    with pytest.raises(ValueError, match="cannot overlap"):
        chunk_ranges(20, chunk, overlap)
    with pytest.raises(ValueError, match="cannot overlap"):
        next(split_into_chunks(random_latents(3), chunk, overlap))


def test_invalid_steps_are_rejected() -> None:
    for start, steps in ((599, 0), (999, 3), (-1, 3)):
        with pytest.raises(ValueError, match="need at least 1 step"):
            solver_sigmas(refiner_sigmas(), start, steps)


def test_refiner_noise_levels() -> None:
    """Check known values of the official schedule and its 30 network calls from timestep 599."""
    schedule = refiner_sigmas()
    for timestep, sigma in ((599, 0.97236), (300, 0.78257), (100, 0.32262)):
        assert float(schedule[timestep]) == pytest.approx(sigma, abs=5e-6)
    sigmas = solver_sigmas(schedule, 599, 30)
    assert len(sigmas) == 31
    assert sigmas[-1] == 0
    assert bool((sigmas[:-1] > sigmas[1:]).all())


def test_rescaled_guidance_keeps_the_conditional_standard_deviation() -> None:
    negative, positive = torch.randn(2, 4, 50, generator=torch.Generator().manual_seed(0)).unbind(0)
    assert torch.allclose(guided_prediction(negative, positive, 1.0, 0.3), positive)
    full = guided_prediction(negative, positive, 7.5, 1.0)
    assert float(full.std()) == pytest.approx(float(positive.std()), rel=1e-5)


@pytest.mark.parametrize(("num_frames", "flags"), [(4, [True]), (7, [False, True]), (8, [False, False, True])])
def test_only_the_last_chunk_is_marked_as_last(num_frames: int, flags: list[bool]) -> None:
    assert [chunk.is_last for chunk in split_into_chunks(random_latents(num_frames), 4, 1)] == flags


@pytest.mark.parametrize(
    ("mode", "overlap", "values"),
    [("paper", 0, {0}), ("paper", 1, {0, 1}), ("released", 0, {0}), ("released", 1, {0}), ("released", 2, {0, 1})],
)
def test_thresholds_of_the_smallest_overlaps(mode: Blending, overlap: int, values: set[int]) -> None:
    thresholds = random_thresholds(mode, overlap, seed=1)
    assert {thresholds(step, 0) for step in range(30)} == values


def test_shared_noise_is_standard_normal_and_independent_between_seeds_steps_and_frames() -> None:
    chunk = LatentChunk(1, 3, torch.empty(4, 2, 30, 40))
    noises = [SharedNoise(seed)(step, chunk) for seed in (0, 1) for step in (-1, 0, 1)]
    frames = torch.cat(noises, dim=1).transpose(0, 1).flatten(1)
    torch.testing.assert_close(frames @ frames.T / frames.shape[1], torch.eye(12), rtol=0, atol=0.08)
    assert abs(float(frames.mean())) < 0.02


def test_the_seeds_of_the_shared_noise_stay_the_same() -> None:
    """Other seeds would be just as valid, but would change every stored video that was refined."""
    (state,) = np.random.SeedSequence((5, 0, 3)).generate_state(1, np.uint64)
    expected = torch.randn(2, 1, 3, 4, generator=torch.Generator().manual_seed(int(state) // 2))
    assert torch.equal(SharedNoise(5)(-1, LatentChunk(1, 3, torch.empty(2, 1, 3, 4))), expected)
