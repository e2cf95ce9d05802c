"""Run the kernels for as long as they work, and the reference operators from then on.

The kernels may fail to compile, as without Triton or a C compiler. A layer's first result may differ from the
reference's. An input may exceed the range of float16. Each case gives one note, and none changes a score.
"""

import sys
from collections.abc import Callable
from functools import cached_property

import torch
from torch import Tensor

from metrics.ops import reference
from metrics.ops.cuda.convolution import SplitConvolution
from metrics.ops.cuda.correlation import CorrelationPyramid

TOLERANCE = 1e-4
"""The largest difference of a layer's first result from the reference's, as a fraction of its largest value."""

CHECKED_CELLS = 32
"""The side of the corner of two feature maps on which the correlations are checked."""


class KernelGuard:
    """The kernels' operators in one process."""

    def __init__(self) -> None:
        self._has_failed = False
        self._has_checked_correlations = False

    @cached_property
    def overflow(self) -> Tensor:
        """The flag that a kernel sets. It is in pinned memory, where the host reads it without waiting for a GPU."""
        return torch.zeros(1, dtype=torch.int32, device="cpu", pin_memory=torch.cuda.is_available())

    def uses_kernels(self) -> bool:
        """Return whether nothing has gone wrong so far."""
        if not self._has_failed and self.overflow.item():
            self._give_up("a value exceeds the range of float16")
        return not self._has_failed

    def check(self, compute: Callable[[], Tensor], compute_reference: Callable[[], Tensor]) -> None:
        """Give up the kernels unless they run and agree with the reference."""
        expected = compute_reference()
        try:
            result = compute()
        except torch.OutOfMemoryError:
            raise
        except Exception as error:  # noqa: BLE001 -- Triton passes on the errors of the compilers that it calls.
            first_line = str(error).strip().partition("\n")[0]
            self._give_up(f"they cannot run here ({type(error).__name__}: {first_line})")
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
        if self.uses_kernels() and not self._has_checked_correlations:
            first, second = (maps[:1, :CHECKED_CELLS, :CHECKED_CELLS] for maps in (features, next_features))
            targets = reference.make_coordinate_grid(first.permute(0, 3, 1, 2)).permute(0, 2, 3, 1) + 0.25
            self.check(
                lambda: CorrelationPyramid(first, second, levels, radius, self.overflow).look_up(targets),
                lambda: reference.CorrelationPyramid(first, second, levels, radius).look_up(targets),
            )
            self._has_checked_correlations = True
        if self.uses_kernels():
            return CorrelationPyramid(features, next_features, levels, radius, self.overflow)
        return reference.CorrelationPyramid(features, next_features, levels, radius)

    def _give_up(self, reason: str) -> None:
        if not self._has_failed:
            self._has_failed = True
            print(
                f"note: not using the GPU kernels, because {reason}. Scoring is slower, and gives the same scores",
                file=sys.stderr,
            )


class _CheckedConvolution:
    """A convolution whose first call also compares the kernel with the reference, on the first map of the batch."""

    def __init__(self, guard: KernelGuard, kernel: SplitConvolution, fallback: reference.Convolution) -> None:
        self._guard, self._kernel, self._fallback = guard, kernel, fallback
        self._is_checked = False

    def __call__(self, *inputs: Tensor) -> Tensor:
        if not self._is_checked and self._guard.uses_kernels():
            sample = [maps[:1] for maps in inputs]
            self._guard.check(lambda: self._kernel(*sample), lambda: self._fallback(*sample))
            self._is_checked = True
        return self._kernel(*inputs) if self._guard.uses_kernels() else self._fallback(*inputs)
