"""Measure a method's peak memory on a GPU, and extrapolate its time per video from a few calls of each network."""

import gc
import math
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import islice
from typing import Any
from unittest import mock

import torch
from torch import Tensor
from transformers import PreTrainedModel

from bench.config.catalog import FIRST_CHUNK
from bench.config.profile import Profile
from bench.studies.gpu_memory.call_sampler import CallSampler
from bench.studies.gpu_memory.full_size import full_size_networks
from bench.studies.gpu_memory.random_weights import RandomWeights
from bench.studies.gpu_memory.workload import build_method, generate_chunks
from generators.streaming_t2v.refiner import Refiner

DEVICE = "cuda"

TIMED_CHUNKS = 2
"""The chunks of a video that are timed. The others cost the same, except in `UNEVEN_METHODS`, which run to the end."""

UNEVEN_METHODS = ("streaming_t2v",)

MAX_LATENT = 30.0
"""A random denoiser does not remove noise, so its latents are clamped before they are decoded."""


def measure_full_speed(name: str, profile: Profile) -> tuple[float, float]:
    """Return a method's peak memory in GB without offloading, and its minutes per video once it is loaded."""
    with _random_networks(name) as sampler:
        method = build_method(name, profile, DEVICE, "none", all_steps=True)
        list(generate_chunks(name, method, profile, is_short=True))
        seconds = time_video(name, method, profile, sampler)
    return torch.cuda.max_memory_allocated() / 1e9, seconds / 60


def measure_offloaded_gb(name: str, profile: Profile, limit_gb: float) -> float:
    """Return a method's peak memory in GB with offloading.

    Raises:
        torch.OutOfMemoryError: PyTorch needs more than `limit_gb`, including the memory that is lost to fragmentation.
    """
    total_gb = torch.cuda.get_device_properties().total_memory / 1e9
    torch.cuda.set_per_process_memory_fraction(min(1.0, limit_gb / total_gb))
    try:
        with _random_networks(name):
            list(generate_chunks(name, build_method(name, profile, DEVICE, "model"), profile, is_short=True))
    finally:
        torch.cuda.set_per_process_memory_fraction(1.0)
    return torch.cuda.max_memory_allocated() / 1e9


def time_video(name: str, method: Any, profile: Profile, sampler: CallSampler) -> float:
    """Return the seconds that a method needs for the profile's video, extrapolated from its first chunks."""
    chunks = generate_chunks(name, method, profile, is_short=False)
    timed_chunks = islice(chunks, None if name in UNEVEN_METHODS else TIMED_CHUNKS)
    lengths, seconds = sampler.measure(lambda: [len(chunk) for chunk in timed_chunks])
    if name == FIRST_CHUNK or name in UNEVEN_METHODS:
        return seconds
    shared = profile.first_chunk["num_frames"] if method.info.continues_start else 0
    num_chunks: int = math.ceil((profile.video.num_frames - shared) / lengths[0])
    return seconds / len(lengths) * num_chunks


@contextmanager
def _random_networks(name: str) -> Iterator[CallSampler]:
    """Empty the GPU, and let a method load random networks whose calls are sampled."""
    gc.collect()
    torch.cuda.empty_cache()
    torch.cuda.reset_peak_memory_stats()
    weights = RandomWeights()
    sampler = CallSampler(_read_clock)

    def build(create: Callable[[], Any], dtype: torch.dtype) -> Any:
        network = weights.build(create, dtype)
        if hasattr(network, "decode"):
            network.encode = sampler.wrap(network.encode)
            network.decode = sampler.wrap(_clamp_latents(network.decode))
        elif not isinstance(network, PreTrainedModel):  # The encoders of texts and images run only once per chunk.
            network.forward = sampler.wrap(network.forward)
        return network

    # The refiner runs the halves of its U-Net without calling `forward`.
    with full_size_networks(name, build), mock.patch.object(Refiner, "_predict", sampler.wrap(Refiner._predict)):
        yield sampler


def _read_clock() -> float:
    torch.cuda.synchronize()
    return time.perf_counter()


def _clamp_latents(decode: Callable[..., Any]) -> Callable[..., Any]:
    def decode_clamped(latents: Tensor, *arguments: Any, **options: Any) -> Any:
        return decode(latents.clamp(-MAX_LATENT, MAX_LATENT), *arguments, **options)

    return decode_clamped
