"""Run the kernels for as long as they work, and the reference operators from then on.

Before an operator's first use, its kernels are compared with the reference on random input. A network's own input could
hide an error: RAFT's first flow is zero, and so is a black frame. The kernels may also fail to compile, or an input may
exceed the range of float16. Each case gives one note.
"""

import os
import shutil
import sys
import sysconfig
from collections.abc import Callable, Sequence
from functools import cached_property
from pathlib import Path

import torch
from torch import Tensor

from metrics.ops import reference
from metrics.ops.cuda.convolution import TILE_DEPTH, SplitConvolution
from metrics.ops.cuda.correlation import CorrelationPyramid

TOLERANCE = 1e-4
"""The largest difference of a checked result from the reference's, as a fraction of its largest value."""

CHECKED_SIDE = 9
"""The height of the random maps. They take several tiles, and fill the last one only in part."""

OVERFLOWING_SCALE = 1e6
"""A factor that takes random input beyond the range of float16."""


class KernelGuard:
    """The kernels' operators in one process."""

    def __init__(self) -> None:
        self._has_failed = False
        self._checked: set[object] = set()

    @cached_property
    def overflow(self) -> Tensor:
        """The flag that a kernel sets. It is in pinned memory, where the host reads it without waiting for a GPU."""
        return _create_flag()

    def uses_kernels(self) -> bool:
        """Return whether nothing has gone wrong so far."""
        if not self._has_failed and self.overflow.item():
            self._give_up("a value exceeds the range of float16")
        return not self._has_failed

    def check(self, compute: Callable[[], Tensor], compute_reference: Callable[[], Tensor]) -> None:
        """Give up the kernels unless they run and agree with the reference."""
        if not self.uses_kernels():
            return
        expected = compute_reference()
        try:
            result = compute()
        except torch.OutOfMemoryError:
            raise
        except Exception as error:  # noqa: BLE001 -- Triton passes on the errors of the compilers that it calls.
            first_line = str(error).strip().partition("\n")[0]
            self._give_up(f"they cannot run here ({type(error).__name__}: {first_line})", suggest_remedy(error))
            return
        if not (result - expected).abs().max() <= TOLERANCE * expected.abs().max():
            self._give_up(f"a result differs from the reference's by more than {TOLERANCE:g} of its range")

    def convolution(
        self, weight: Tensor, bias: Tensor | None = None, stride: int = 1, *, relu: bool = False
    ) -> Callable[..., Tensor]:
        """Return the counterpart of `reference.Convolution`."""
        kernel = SplitConvolution(weight, bias, stride, [taps // 2 for taps in weight.shape[2:]], relu, self.overflow)
        return _CheckedConvolution(self, kernel, reference.Convolution(weight, bias, stride, relu=relu))

    def correlate(self, features: Tensor, next_features: Tensor, levels: int, radius: int) -> reference.Correlations:
        """Return the counterpart of `reference.CorrelationPyramid`."""
        if self.uses_kernels() and (kind := (features.device, levels, radius)) not in self._checked:
            side = 2**levels + 1  # The coarsest level keeps 2 x 2 cells.
            first, second, offsets = _draw_maps(features.device, side, [features.shape[3], features.shape[3], 2])
            targets = side / 2 * (1 + offsets)  # Many windows cross the border.
            self.check(
                lambda: CorrelationPyramid(first, second, levels, radius, self.overflow).look_up(targets),
                lambda: reference.CorrelationPyramid(first, second, levels, radius).look_up(targets),
            )
            self._checked.add(kind)
        if self.uses_kernels():
            return CorrelationPyramid(features, next_features, levels, radius, self.overflow)
        return reference.CorrelationPyramid(features, next_features, levels, radius)

    def check_repair(self, device: torch.device) -> None:
        """Check the kernel that repeats a convolution after an overflow. All layers share it."""
        if device not in self._checked:
            maps, filters = _draw_maps(device, 3, [TILE_DEPTH + 2] * 2)
            large = torch.split(OVERFLOWING_SCALE * maps, TILE_DEPTH, dim=3)
            weight = filters[:, :, :3].permute(0, 3, 1, 2)
            kernel = SplitConvolution(weight, None, 1, (1, 1), False, _create_flag())
            self.check(lambda: kernel(*large), lambda: reference.Convolution(weight)(*large))
            self._checked.add(device)

    def _give_up(self, reason: str, remedy: str = "") -> None:
        if not self._has_failed:
            self._has_failed = True
            print(f"note: not using the GPU kernels, because {reason}. Scoring is slower{remedy}", file=sys.stderr)


class _CheckedConvolution:
    """A convolution whose first call also checks its kernels."""

    def __init__(self, guard: KernelGuard, kernel: SplitConvolution, fallback: reference.Convolution) -> None:
        self._guard, self._kernel, self._fallback = guard, kernel, fallback
        self._is_checked = False

    def __call__(self, *inputs: Tensor) -> Tensor:
        if not self._is_checked and self._guard.uses_kernels():
            sample = _draw_maps(inputs[0].device, CHECKED_SIDE, [maps.shape[3] for maps in inputs])
            self._guard.check(lambda: self._kernel(*sample), lambda: self._fallback(*sample))
            self._guard.check_repair(inputs[0].device)
            self._is_checked = True
        return self._kernel(*inputs) if self._guard.uses_kernels() else self._fallback(*inputs)


def _create_flag() -> Tensor:
    return torch.zeros(1, dtype=torch.int32, device="cpu", pin_memory=torch.cuda.is_available())


def _draw_maps(device: torch.device, side: int, channels: Sequence[int]) -> list[Tensor]:
    """Return random maps with these numbers of channels. The caller's random state stays as it is."""
    generator = torch.Generator().manual_seed(0)
    return [torch.randn(2, side, side + 2, count, generator=generator).to(device) for count in channels]


def suggest_remedy(error: Exception) -> str:
    """Return a sentence that names what Triton lacks on this machine, or "" if nothing is known to be missing."""
    if isinstance(error, ImportError) and not sys.modules.get("triton"):
        return ". Install the version of triton that your PyTorch names"
    if not any(shutil.which(compiler) for compiler in ([os.environ["CC"]] if "CC" in os.environ else ["gcc", "clang"])):
        return ". Install a C compiler, such as gcc, or set CC to its path"
    if not Path(sysconfig.get_config_var("INCLUDEPY"), "Python.h").is_file():
        version = sysconfig.get_python_version()
        return f". Install Python's headers (Python.h), which Debian and Ubuntu call python{version}-dev"
    if isinstance(error, OSError):
        return ". Set TRITON_CACHE_DIR to a writable folder with free space"
    return ""
