"""Counts network operations while a method makes a chunk, without changing a bit of it.

The formulas are those of torch's own counter, which sees fused attention (`scaled_dot_product_attention`) where
counters built on module hooks do not. Two of its forms are added here: the fused path of `nn.MultiheadAttention`, and
the one on processors, which torch up to 2.13 leaves out. In inference mode torch's counter takes operations
apart, which changes the last bits of a picture and takes seven times as long; here torch's dispatcher tells of products
and convolutions alone, and they run as they do without a counter.

Example:
    >>> import torch
    >>> with count_flops() as counter:
    ...     _ = torch.ones(2, 3) @ torch.ones(3, 5)
    >>> counter.total
    60
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from typing import Any

DISPATCH_KEY = "TESTING_ONLY_GenericMode"
"""A stop of torch's dispatcher that torch does not use itself; operations of a thread pass it while it is on."""


@dataclass
class FlopCount:
    """What has been counted so far, a multiply-add as two operations."""

    total: int = 0


@contextmanager
def count_flops() -> Iterator[FlopCount]:
    """Returns a context in which operations are counted."""
    import torch

    (counts, _), count = _register_kernels(), FlopCount()
    counts.append(count)
    torch._C._dispatch_tls_set_dispatch_key_included(DISPATCH_KEY, True)
    try:
        yield count
    finally:
        torch._C._dispatch_tls_set_dispatch_key_included(DISPATCH_KEY, False)
        counts.remove(count)


@cache
def _register_kernels() -> tuple[list[FlopCount], Any]:
    """Makes torch's products tell of themselves where `DISPATCH_KEY` is on.

    Returns the list of counts that they tell, and what has to be kept for as long.
    """
    import torch
    from torch.utils.flop_counter import FlopCounterMode

    fused = {
        torch.ops.aten._native_multi_head_attention: attention_flops,
        torch.ops.aten._scaled_dot_product_flash_attention_for_cpu: product_flops,
    }
    counts: list[FlopCount] = []
    library: Any = torch.library.Library
    others, products = library("_", "IMPL", DISPATCH_KEY), library("aten", "IMPL", DISPATCH_KEY)
    others.fallback(torch.library.fallthrough_kernel)
    formulas: dict[Any, Any] = FlopCounterMode(display=False, custom_mapping=fused).flop_registry
    for operation, formula in formulas.items():
        for name in getattr(operation, "overloads", list)():  # the newest products are no single operation
            form = getattr(operation, name)
            products.impl(form, _make_counting_kernel(form, formula, counts))
    return counts, (others, products)


def _make_counting_kernel(operation: Any, formula: Callable[..., int], counts: list[FlopCount]) -> Callable[..., Any]:
    """Returns an operation that adds what it computes to all counts."""
    import torch

    key = torch._C._parse_dispatch_key(DISPATCH_KEY)
    assert key is not None
    here = torch._C.DispatchKeySet(key)
    known: dict[tuple[Any, ...], int] = {}  # by shapes: a formula takes longer than most operations

    def run(*args: Any, **kwargs: Any) -> Any:
        with torch._C._ExcludeDispatchKeyGuard(here):
            result = operation(*args, **kwargs)
        if not counts:  # an inference mode that began while somebody counted has ended, and switched it on again
            torch._C._dispatch_tls_set_dispatch_key_included(DISPATCH_KEY, False)
        elif type(result[0] if isinstance(result, tuple) else result) is torch.Tensor:  # else a compiler only traces it
            call = _shape(args), *kwargs, _shape([*kwargs.values()])
            if call not in known or not hasattr(formula, "__wrapped__"):  # torch wraps those that see only shapes
                known[call] = formula(*args, **kwargs, out_val=result)
            for count in counts:
                count.total += known[call]
        return result

    return run


def _shape(value: Any) -> Any:
    """Returns the shape of a tensor, those of several, and anything else as it is."""
    if isinstance(value, (list, tuple)):
        return tuple(map(_shape, value))
    return getattr(value, "shape", value)


def attention_flops(
    query: Any, key: Any, value: Any, embed_dim: int, num_head: int, *_: Any, out_shape: Any = None, **__: Any
) -> int:
    """Returns the operations of fused multi-head attention: four projections and two products, 2 per multiply-add.

    Takes shapes [B, L, C], as torch's counter hands them over. Source: `aten::_native_multi_head_attention`.
    """
    batch, length, width = query
    source = key[1]
    projections = 2 * batch * (2 * length + 2 * source) * width * width
    return int(projections + 2 * 2 * batch * length * source * width)


def product_flops(query: Any, key: Any, value: Any, *_: Any, out_shape: Any = None, **__: Any) -> int:
    """Returns the operations of the two products of fused attention, 2 per multiply-add.

    Takes shapes [B, heads, L, C]. Source: `aten::_scaled_dot_product_flash_attention_for_cpu`.
    """
    batch, heads, length, width = query
    return int(2 * batch * heads * length * key[2] * (width + value[3]))
