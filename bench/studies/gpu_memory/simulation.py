"""Simulate a method's peak GPU memory on PyTorch's meta device.

The result counts weights and activations, with fused attention. It is a lower bound, because it omits cuDNN's
workspace and the temporary tensors inside an operator.
"""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any
from unittest import mock

import diffusers
import torch
from diffusers.models.modeling_utils import no_init_weights
from torch import nn
from torch.utils._python_dispatch import _disable_current_modes

from bench.config.profile import Profile
from bench.studies.gpu_memory.full_size import full_size_networks
from bench.studies.gpu_memory.meta_gpu import DEVICE, FusedAttention, MetaGpu, make_hollow
from bench.studies.gpu_memory.workload import build_method, generate_chunks

SCHEDULERS = (diffusers.DDIMScheduler, diffusers.DPMSolverMultistepScheduler, diffusers.EulerDiscreteScheduler)


def simulate_peak_gb(name: str, profile: Profile, offload: str) -> float:
    """Return the peak size in GB of a method's tensors on the GPU."""
    method = build_method(name, profile, DEVICE, offload)
    with full_size_networks(name, build_hollow), _adapt_diffusers(), FusedAttention(), MetaGpu() as gpu:
        list(generate_chunks(name, method, profile, is_short=True))
    return float(gpu.peak_bytes / 1e9)


def build_hollow(create: Callable[[], Any], dtype: torch.dtype) -> Any:
    """Build a network on the CPU whose weights occupy no memory."""
    with _disable_current_modes():
        with torch.device(DEVICE), no_init_weights():
            network: nn.Module = create()
        network._apply(lambda tensor: make_hollow(tensor, dtype if tensor.is_floating_point() else None))  # type: ignore[no-untyped-call]
    return network.eval().requires_grad_(False)


@contextmanager
def _adapt_diffusers() -> Iterator[None]:
    """Let diffusers run on the meta device, which has neither a cache nor values."""
    with ExitStack() as patches:
        patches.enter_context(mock.patch("diffusers.pipelines.pipeline_utils.empty_device_cache"))
        for scheduler in SCHEDULERS:
            patches.enter_context(mock.patch.object(scheduler, "set_timesteps", _on_cpu(scheduler.set_timesteps)))
        yield


def _on_cpu(set_timesteps: Callable[[Any, int], None]) -> Callable[..., None]:
    """Keep a scheduler's timesteps on the CPU, because the scheduler reads their values."""
    return lambda scheduler, num_inference_steps, device=None: set_timesteps(scheduler, num_inference_steps)
