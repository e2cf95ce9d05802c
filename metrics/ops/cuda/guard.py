"""Run the kernels for as long as they work, and the reference operators from then on.

The kernels may fail to compile, as without Triton or a C compiler. A layer's first result may differ from the
reference's. An input may exceed the range of float16. Each case gives one note, and none changes a score.
"""

import sys
from collections.abc import Callable, Sequence
from functools import cached_property, partial

import torch
from torch import Tensor
from torch.nn import functional
from torch.utils.weak import WeakIdKeyDictionary

from metrics.ops import reference
from metrics.ops.cuda.convolution import SplitConvolution
from metrics.ops.cuda.correlation import CorrelationPyramid

TOLERANCE = 1e-4
"""The largest difference of a layer's first result from the reference's, as a fraction of its largest value."""

CHECKED_CELLS = 32
"""The side of the corner of two feature maps on which the correlations are checked."""

MIN_LINEAR_WEIGHTS = 2**17
"""A smaller linear layer takes less time than the launch of a kernel."""


class KernelGuard:
    """The kernels' operators in one process."""

    def __init__(self) -> None:
        self._has_failed = False
        self._has_checked_correlations = False
        self._layers = WeakIdKeyDictionary()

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
        layer = _Layer(self, stride, [taps // 2 for taps in weight.shape[2:]], relu)
        return partial(layer.run, reference.Convolution(weight, bias, stride, relu=relu), weight, bias)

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

    def replaces_linear(self, weight: Tensor) -> bool:
        """Return whether a linear layer with this weight matrix is faster on tensor cores."""
        return weight.dtype == torch.float32 and weight.dim() == 2 and weight.numel() >= MIN_LINEAR_WEIGHTS

    def linear(self, input: Tensor, weight: Tensor, bias: Tensor | None = None) -> Tensor:
        """Return `functional.linear(input, weight, bias)`. The weights must not change between calls."""
        run_reference = partial(functional.linear, weight=weight, bias=bias)
        if not self.replaces_linear(weight):
            return run_reference(input)
        rows = input.reshape(1, 1, -1, input.shape[-1])
        result = self._find_layer(weight, 1, (0, 0)).run(run_reference, weight[..., None, None], bias, rows)
        return result.reshape(*input.shape[:-1], len(weight))

    def conv2d(
        self,
        input: Tensor,
        weight: Tensor,
        bias: Tensor | None = None,
        stride: int | Sequence[int] = 1,
        padding: int | Sequence[int] | str = 0,
        dilation: int | Sequence[int] = 1,
        groups: int = 1,
    ) -> Tensor:
        """Return `functional.conv2d` of the same arguments. The weights must not change between calls."""

        def run_reference(maps: Tensor) -> Tensor:
            result = functional.conv2d(maps.permute(0, 3, 1, 2), weight, bias, stride, padding, dilation, groups)
            return result.permute(0, 2, 3, 1)

        step, other_step = _as_pair(stride)
        is_plain = step == other_step and _as_pair(dilation) == (1, 1) and groups == 1
        if weight.dtype != torch.float32 or isinstance(padding, str) or not is_plain:
            return functional.conv2d(input, weight, bias, stride, padding, dilation, groups)
        layer = self._find_layer(weight, step, _as_pair(padding))
        return layer.run(run_reference, weight, bias, input.permute(0, 2, 3, 1)).permute(0, 3, 1, 2)

    def _find_layer(self, weight: Tensor, stride: int, padding: Sequence[int]) -> _Layer:
        layer: _Layer | None = self._layers.get(weight)  # type: ignore[no-untyped-call]
        if layer is None:
            layer = self._layers[weight] = _Layer(self, stride, padding, relu=False)
        return layer

    def _give_up(self, reason: str) -> None:
        if not self._has_failed:
            self._has_failed = True
            print(
                f"note: not using the GPU kernels, because {reason}. Scoring is slower, and gives the same scores",
                file=sys.stderr,
            )


class _Layer:
    """The split weights of one layer. It keeps no reference to the originals, so that those can be freed."""

    def __init__(self, guard: KernelGuard, stride: int, padding: Sequence[int], relu: bool) -> None:
        self._guard = guard
        self._options = (stride, padding, relu)
        self._kernel: SplitConvolution | None = None

    def run(self, run_reference: Callable[..., Tensor], weight: Tensor, bias: Tensor | None, *inputs: Tensor) -> Tensor:
        """Apply the layer to maps [N, H, W, C_i]. The first call also compares the kernel with the reference."""
        if self._kernel is None and self._guard.uses_kernels():
            kernel = SplitConvolution(weight, bias, *self._options, self._guard.overflow)
            sample = [maps[:1] for maps in inputs]
            self._guard.check(lambda: kernel(*sample), lambda: run_reference(*sample))
            self._kernel = kernel
        if self._kernel is None or not self._guard.uses_kernels():
            return run_reference(*inputs)
        return self._kernel(*inputs)


def _as_pair(value: int | Sequence[int]) -> tuple[int, int]:
    return (value, value) if isinstance(value, int) else (value[0], value[-1])
