"""Shared code of the parity tests: golden data folders, and hooks that record intermediate outputs."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cached_property
from typing import Any

import torch
from diffusers.models.resnet import TemporalConvLayer
from diffusers.models.transformers.transformer_temporal import TransformerTemporalModel
from safetensors.torch import load_file
from torch import Tensor, nn

from metrics.motion.mawe import Mawe
from tests.conftest import golden


class Golden:
    """A folder with one model's golden data. All sizes come from its `config.json`."""

    def __init__(self, name: str, *, required_file: str = "io.safetensors", bundled: bool = False) -> None:
        self.folder = golden("baselines", name, required_file, bundled=bundled).parent
        self.config: dict[str, Any] = json.loads((self.folder / "config.json").read_text())
        self.constructor: dict[str, Any] = self.config["constructor"]
        self.limit: float = self.config["tolerance"]["rel_l2"]

    @cached_property
    def io(self) -> dict[str, Tensor]:
        """Inputs, outputs and intermediates by name."""
        return load_file(self.folder / "io.safetensors")

    def weights(self) -> dict[str, Tensor]:
        return {key: tensor.float() for key, tensor in load_file(self.folder / "weights.safetensors").items()}

    def check(self, name: str, ours: Tensor) -> None:
        assert_near(ours, self.io[name], self.limit, name)


def assert_near(ours: Tensor, expected: Tensor, limit: float, name: str = "output") -> None:
    assert ours.shape == expected.shape, name
    error = relative_error(ours, expected)
    assert error <= limit, f"{name}: relative error {error:.1e} > {limit:.0e}"


def relative_error(ours: Tensor, expected: Tensor) -> float:
    """Return the relative error in the L2 norm."""
    assert ours.shape == expected.shape
    return float(torch.linalg.vector_norm(ours - expected) / torch.linalg.vector_norm(expected))


def capture_outputs(modules: dict[str, nn.Module]) -> dict[str, Tensor]:
    """Return a dict that holds each module's latest output once the network has run."""
    outputs: dict[str, Tensor] = {}
    for name, module in modules.items():

        def keep(module: nn.Module, inputs: object, output: Any, name: str = name) -> None:
            outputs[name] = output[0] if isinstance(output, tuple) else output

        module.register_forward_hook(keep)
    return outputs


@contextmanager
def inputs_and_outputs(modules: dict[str, nn.Module], out: dict[str, tuple[Any, Any]]) -> Iterator[None]:
    """Record each module's latest inputs and output in `out` while the context is active."""

    def keep(name: str, module: nn.Module) -> Any:
        def hook(module: nn.Module, inputs: Any, output: Any) -> None:
            out[name] = (inputs, output)

        return module.register_forward_hook(hook)

    hooks = [keep(name, module) for name, module in modules.items()]
    try:
        yield
    finally:
        for hook in hooks:
            hook.remove()


def attention_levels(constructor: dict[str, Any]) -> tuple[bool, ...]:
    """Return whether each level of a VGen model has cross-attention. The scale halves at every level."""
    return tuple(0.5**level in constructor["attn_scales"] for level in range(len(constructor["dim_mult"])))


def block_types(levels: tuple[bool, ...]) -> dict[str, tuple[str, ...]]:
    """Return diffusers' names of the blocks of a 3D UNet, down and up."""
    down = tuple("CrossAttnDownBlock3D" if attends else "DownBlock3D" for attends in levels)
    up = tuple("CrossAttnUpBlock3D" if attends else "UpBlock3D" for attends in reversed(levels))
    return {"down_block_types": down, "up_block_types": up}


def resize_temporal_parts(network: nn.Module, head_dim: int, heads: int, norm_groups: int, conv_groups: int) -> None:
    """Rebuild a streaming model's temporal layers with the original's head and group counts, which diffusers lacks."""
    for half in [module for module in network.modules() if hasattr(module, "transformer_in")]:
        half.transformer_in = TransformerTemporalModel(
            heads, head_dim, half.conv_in.out_channels, num_layers=1, norm_num_groups=norm_groups
        )
        for block in [*half.down_blocks, half.mid_block, *getattr(half, "up_blocks", ())]:
            block.temp_convs = nn.ModuleList(
                TemporalConvLayer(conv.in_dim, conv.out_dim, 0.1, conv_groups) for conv in block.temp_convs
            )


def official_mawe(warp_error, motion):
    """Compute MAWE from per-pair values as the official script does."""
    return Mawe().window({"warp_error": warp_error, "motion": motion, "motion_squared": motion}, 0, len(motion) + 1)
