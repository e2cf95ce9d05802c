"""Let the toy networks stand in for the pretrained ones at full resolution, on the simulated GPU.

Each network samples its input down to the size that it was trained on, and enlarges its output again. All code around
the networks works at the profile's resolution, length, precision and number of steps.
"""

import dataclasses
from collections.abc import Callable
from functools import wraps
from typing import Any
from weakref import WeakKeyDictionary

import diffusers
import pytest
import torch
from diffusers.models.autoencoders import autoencoder_kl_temporal_decoder, vae
from torch import Tensor, nn
from torch.nn import functional
from torch.nn.utils.stateless import _reparametrize_module
from torch.utils._python_dispatch import _disable_current_modes

from baselines.opensora.stdit3 import STDiT3
from baselines.opensora.vae import TemporalVAE
from baselines.opensora_plan.transformer import InpaintTransformer
from baselines.opensora_plan.vae import CausalVAE
from generators.streaming_t2v import unet
from generators.streaming_t2v.network import StreamingNetwork
from metrics.flow.raft_network import RaftNetwork
from tests.support.fake_cuda import FakeCudaTensor, unwrap

PIXELS, LATENTS = 64, 8
"""The sides of the toy models' frames and latents."""

NETWORKS = (
    (vae.Encoder, "forward", PIXELS, LATENTS),
    (vae.Decoder, "forward", LATENTS, PIXELS),
    (autoencoder_kl_temporal_decoder.TemporalDecoder, "forward", LATENTS, PIXELS),
    (TemporalVAE, "encode", LATENTS, LATENTS),
    (TemporalVAE, "decode", LATENTS, LATENTS),
    (CausalVAE, "encode", PIXELS, LATENTS),
    (CausalVAE, "decode", LATENTS, PIXELS),
    (StreamingNetwork, "remember", PIXELS, LATENTS),
    (StreamingNetwork, "forward", LATENTS, LATENTS),
    (STDiT3, "forward", LATENTS, LATENTS),
    (InpaintTransformer, "forward", LATENTS, LATENTS),
    (diffusers.I2VGenXLUNet, "forward", LATENTS, LATENTS),
    (diffusers.SparseControlNetModel, "forward", LATENTS, 0),
    (diffusers.UNet2DConditionModel, "forward", LATENTS, LATENTS),
    (diffusers.UNet3DConditionModel, "forward", LATENTS, LATENTS),
    (diffusers.UNetMotionModel, "forward", LATENTS, LATENTS),
    (diffusers.UNetSpatioTemporalConditionModel, "forward", LATENTS, LATENTS),
)
"""Each class and method, with the sides of its toy input and output. 0 leaves an output small, for the next network."""


def patch_networks(patch: pytest.MonkeyPatch) -> None:
    """Downscale the inputs of all generators' networks and of RAFT."""
    for owner, name, input_side, output_side in NETWORKS:
        patch.setattr(owner, name, downscale(getattr(owner, name), input_side, output_side))

    def denoise(network: nn.Module, clip: Tensor, timestep: Tensor, text: Tensor) -> Tensor:
        return unet.decode(network, unet.encode(network, clip, timestep, text), text)

    # The refiner calls the two halves of its U-Net itself.
    denoise_small = downscale(denoise, LATENTS, LATENTS)
    patch.setattr("generators.streaming_t2v.refiner.encode", denoise_small)
    patch.setattr("generators.streaming_t2v.refiner.decode", lambda network, prediction, text: prediction)

    encode, estimate = RaftNetwork.encode, RaftNetwork.flow

    def estimate_small(self: RaftNetwork, frames: Tensor, *features: Tensor) -> Tensor:
        return resize(estimate(self, resize(frames, (PIXELS, PIXELS)), *features), frames.shape[-2:])

    patch.setattr(RaftNetwork, "encode", lambda self, frames: encode(self, resize(frames, (PIXELS, PIXELS))))
    patch.setattr(RaftNetwork, "flow", estimate_small)


def downscale(method: Callable[..., Any], input_side: int, output_side: int) -> Callable[..., Any]:
    """Wrap a network's method. It computes in float32 outside the simulation, which would take ten times as long."""
    float32_weights: WeakKeyDictionary[nn.Module, dict[str, Tensor]] = WeakKeyDictionary()

    @wraps(method)
    def call(network: nn.Module, *args: Any, **kwargs: Any) -> Any:
        tensors: list[Tensor] = []
        map_nested((args, kwargs), tensors.append)
        maps = next(tensor for tensor in tensors if tensor.ndim >= 4)
        if not isinstance(maps, FakeCudaTensor):  # Another wrapped network is the caller.
            return method(network, *args, **kwargs)
        weight = next(network.parameters())
        assert weight.device == maps.device, f"{type(network).__name__} is not on the GPU"
        output_size = [side * output_side // input_side for side in maps.shape[-2:]]

        def shrink(tensor: Tensor) -> Tensor:
            is_map = tensor.ndim >= 4 and tensor.shape[-2:] == maps.shape[-2:]
            return to_float32(resize(unwrap(tensor), (input_side, input_side)) if is_map else tensor)

        def enlarge(tensor: Tensor) -> Tensor:
            if tensor.shape[-2:] == (output_side, output_side):
                tensor = resize(tensor, output_size, "bilinear" if output_side == PIXELS else "nearest-exact")
            return FakeCudaTensor.from_cpu(tensor.to(weight.dtype))

        with _disable_current_modes(), torch.no_grad():
            if network not in float32_weights:
                named = [*network.named_parameters(), *network.named_buffers()]
                float32_weights[network] = {name: to_float32(tensor) for name, tensor in named}
            with _reparametrize_module(network, float32_weights[network]):
                output = method(network, *map_nested(args, shrink), **map_nested(kwargs, shrink))
            return map_nested(output, enlarge)

    return call


def resize(maps: Tensor, size: Any, mode: str = "nearest-exact") -> Tensor:
    """Resize the last two axes. Enlarging and then shrinking with "nearest-exact" restores the original."""
    resized = functional.interpolate(maps.reshape(-1, 1, *maps.shape[-2:]), tuple(size), mode=mode)
    return resized.view(*maps.shape[:-2], *size)


def to_float32(tensor: Tensor) -> Tensor:
    return unwrap(tensor).float() if tensor.is_floating_point() else unwrap(tensor)


def map_nested(value: Any, function: Callable[[Tensor], Any]) -> Any:
    """Apply a function to the tensors in nested dataclasses, dictionaries, lists and tuples."""
    if isinstance(value, Tensor):
        return function(value)
    if dataclasses.is_dataclass(value):
        fields = {field.name: map_nested(getattr(value, field.name), function) for field in dataclasses.fields(value)}
        return dataclasses.replace(value, **fields)
    if isinstance(value, dict):
        return {name: map_nested(item, function) for name, item in value.items()}
    if type(value) in (list, tuple):
        return type(value)(map_nested(item, function) for item in value)
    return value
