"""Shared code of the parity tests: golden data folders, and hooks that record intermediate outputs."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cached_property
from typing import Any

import torch
from safetensors.torch import load_file
from torch import Tensor, nn

from metrics.motion.mawe import MaweScript
from tests.conftest import golden
from tests.parity.seeded import seeded_normal, seeded_weight, subsample


class Golden:
    """A folder with one model's golden data. All sizes come from its `config.json`."""

    parent_folder = "baselines"

    def __init__(self, name: str, *, required_file: str = "io.safetensors") -> None:
        self.folder = golden(self.parent_folder, name, required_file).parent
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


class SeededGolden(Golden):
    """Recorded outputs of an original implementation. The weights and the large inputs are recreated from seeds."""

    parent_folder = "seeded"

    @cached_property
    def io(self) -> dict[str, Tensor]:
        """The stored tensors and the seeded inputs by name."""
        shapes = self.config["seeded_inputs"]
        inputs = {name: seeded_normal(f"{self.folder.name}:{name}", *shape) for name, shape in shapes.items()}
        return inputs | load_file(self.folder / "io.safetensors")

    def weights(self) -> dict[str, Tensor]:
        """Return the original's state dict with its own key names, so that loading it tests our converter."""
        shapes = json.loads((self.folder / "keys.json").read_text())
        state = {key: seeded_weight(self.folder.name, key, shape) for key, shape in shapes.items()}
        for name, tensor in self.io.items():
            if name.startswith("weights."):  # rotary frequencies, which the original computes and never trains
                state[name.removeprefix("weights.")] = tensor
        return state

    def intermediate_names(self) -> set[str]:
        return {name for name in self.io if name.startswith("mid.")}

    def check(self, name: str, ours: Tensor) -> None:
        if name in self.config["subsampled"]:
            assert list(ours.shape) == self.config["subsampled"][name], name
            ours = subsample(ours)
        super().check(name, ours)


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


def official_mawe(warp_error, motion):
    """Compute MAWE from per-pair values as the official script does."""
    return MaweScript().window(
        {"warp_error": warp_error, "motion": motion, "motion_squared": motion}, 0, len(motion) + 1
    )
