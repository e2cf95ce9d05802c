"""Count the FLOPs of a method's networks without changing their results.

The formulas come from torch's `FlopCounterMode`, which sees fused attention (`scaled_dot_product_attention`), unlike
counters based on module hooks. Two formulas are added here: the fused path of `nn.MultiheadAttention`, and fused
attention on the CPU, which torch omits up to version 2.13.

`FlopCounterMode` itself is not used. In inference mode it decomposes operations, which changes the last bits of an
image and is seven times slower. Instead, torch's dispatcher reports only matrix products and convolutions, and they run
unchanged. This relies on private torch functions. If they fail, only the FLOP count is lost.

Example:
    >>> import torch
    >>> with count_flops() as counter:
    ...     _ = torch.ones(2, 3) @ torch.ones(3, 5)
    >>> counter.total
    60
"""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import cache
from typing import Any

from bench._system.console import log_message

DISPATCH_KEY = "TESTING_ONLY_GenericMode"
"""A dispatch key that torch does not use itself. While it is enabled, a thread's operations pass through it."""


@dataclass
class FlopCount:
    """The result of counting.

    Attributes:
        total: The floating-point operations so far. A multiply-add counts as two.
        error: The reason why `total` is incomplete, or "" if it is valid.
    """

    total: int = 0
    error: str = ""


@contextmanager
def count_flops() -> Iterator[FlopCount]:
    """Count the FLOPs in a block. If counting fails, the block still runs, a warning is logged and `error` is set."""
    count = FlopCount()
    with ExitStack() as stack:
        try:
            counts, _ = _register_kernels()
            _set_counting(True)
        except Exception as error:  # noqa: BLE001 - Private torch functions can change in any release.
            count.error = f"{type(error).__name__}: {error}"
        else:
            counts.append(count)
            stack.callback(counts.remove, count)
            stack.callback(_set_counting, False)
        yield count
    if count.error:
        log_message(f"warning: FLOPs are not reported, because counting them failed ({count.error})")


def _set_counting(enabled: bool) -> None:
    import torch

    torch._C._dispatch_tls_set_dispatch_key_included(DISPATCH_KEY, enabled)


@cache
def _register_kernels() -> tuple[list[FlopCount], Any]:
    """Register a counting kernel under `DISPATCH_KEY` for each operation that has a formula.

    Returns:
        The list of active counts that the kernels add to, and the registrations, which must be kept alive.
    """
    import torch
    from torch.utils.flop_counter import FlopCounterMode

    fused = {
        torch.ops.aten._native_multi_head_attention: attention_flops,
        torch.ops.aten._scaled_dot_product_flash_attention_for_cpu: product_flops,
    }
    counts: list[FlopCount] = []
    library: Any = torch.library.Library
    others = library("_", "IMPL", DISPATCH_KEY)
    others.fallback(torch.library.fallthrough_kernel)
    registrations = [others]
    formulas: dict[Any, Any] = FlopCounterMode(display=False, custom_mapping=fused).flop_registry
    for operation, formula in formulas.items():
        for name in getattr(operation, "overloads", list)():  # Some recent entries have no overloads.
            overload = getattr(operation, name)
            registration = library(overload.namespace, "IMPL", DISPATCH_KEY)  # Not every operation is in "aten".
            registration.impl(overload, _make_counting_kernel(overload, formula, counts))
            registrations.append(registration)
    return counts, registrations


def _make_counting_kernel(operation: Any, formula: Callable[..., int], counts: list[FlopCount]) -> Callable[..., Any]:
    """Return a kernel that runs `operation` and adds its FLOPs to all active counts."""
    import torch

    key = torch._C._parse_dispatch_key(DISPATCH_KEY)
    assert key is not None
    key_set = torch._C.DispatchKeySet(key)
    # Look up this private class now. If it is missing, that must not raise an error in the middle of an operation.
    exclude_keys = torch._C._ExcludeDispatchKeyGuard
    flops_by_shapes: dict[tuple[Any, ...], int] = {}  # Evaluating a formula takes longer than most operations.

    def compute_flops(args: tuple[Any, ...], kwargs: dict[str, Any], result: Any) -> int:
        shapes = _shape(args), *kwargs, _shape([*kwargs.values()])
        depends_only_on_shapes = hasattr(formula, "__wrapped__")  # torch wraps the formulas that take shapes.
        if shapes not in flops_by_shapes or not depends_only_on_shapes:
            flops_by_shapes[shapes] = formula(*args, **kwargs, out_val=result)
        return flops_by_shapes[shapes]

    def kernel(*args: Any, **kwargs: Any) -> Any:
        with exclude_keys(key_set):
            result = operation(*args, **kwargs)
        output = result[0] if isinstance(result, tuple) else result
        if not counts:  # Leaving an inference mode that was entered during counting enables the key again.
            _set_counting(False)
        elif type(output) is torch.Tensor:  # A subclass means that a compiler is only tracing the operation.
            for count in counts:
                try:
                    count.total += compute_flops(args, kwargs, result)
                except Exception as error:  # noqa: BLE001 - A broken formula must not fail the method.
                    count.error = f"{type(error).__name__}: {error}"
        return result

    return kernel


def _shape(value: Any) -> Any:
    """Replace tensors by their shapes, also inside lists and tuples. Return other values unchanged."""
    if isinstance(value, (list, tuple)):
        return tuple(map(_shape, value))
    return getattr(value, "shape", value)


def attention_flops(
    query: Any, key: Any, value: Any, embed_dim: int, num_head: int, *_: Any, out_shape: Any = None, **__: Any
) -> int:
    """Return the FLOPs of fused multi-head attention: four projections and two matrix products.

    `query`, `key` and `value` are shapes [B, L, C]. Source: `aten::_native_multi_head_attention`.
    """
    batch, length, width = query
    source = key[1]
    projections = 2 * batch * (2 * length + 2 * source) * width * width
    return int(projections + 2 * 2 * batch * length * source * width)


def product_flops(query: Any, key: Any, value: Any, *_: Any, out_shape: Any = None, **__: Any) -> int:
    """Return the FLOPs of the two matrix products of fused attention.

    `query`, `key` and `value` are shapes [B, heads, L, C].

    Source: `aten::_scaled_dot_product_flash_attention_for_cpu`.
    """
    batch, heads, length, width = query
    return int(2 * batch * heads * length * key[2] * (width + value[3]))
