"""Treat PyTorch's meta device as a GPU, and record the most bytes that its tensors hold at one time.

Meta tensors have shapes but no data. A tensor that is moved from the meta device to the CPU becomes *hollow*: a single
zero, expanded to the right shape. Offloaded weights therefore need no RAM either.

Example:
    >>> with MetaGpu() as gpu:
    ...     weights = torch.empty(250, device="meta")
    ...     output = (weights * 2 + 1).cpu()
    >>> gpu.peak_bytes, gpu.live_bytes
    (3000, 1000)
"""

import weakref
from collections.abc import Callable, Hashable, Mapping, Sequence
from typing import Any

import torch
from torch import Tensor
from torch.overrides import TorchFunctionMode
from torch.utils._python_dispatch import TorchDispatchMode

DEVICE = "meta"

Layout = tuple[torch.Size, tuple[int, ...], torch.dtype]
"""The shape, strides and dtype of a tensor."""


def make_hollow(tensor: Tensor, dtype: torch.dtype | None = None) -> Tensor:
    """Return CPU zeros in the shape of `tensor` that occupy the memory of one element."""
    return torch.zeros((), dtype=dtype or tensor.dtype, device="cpu").expand(tensor.shape)


class MetaGpu(TorchDispatchMode):
    """A context that counts the bytes of all meta tensors that are created inside it.

    Attributes:
        live_bytes: The size of the tensors that still exist.
        peak_bytes: The largest value that `live_bytes` has had.
    """

    def __init__(self) -> None:
        super().__init__()  # type: ignore[no-untyped-call]
        self.live_bytes = 0
        self.peak_bytes = 0
        self._storages: weakref.WeakSet[torch.UntypedStorage] = weakref.WeakSet()
        self._layouts: dict[Hashable, list[Layout]] = {}

    def __torch_dispatch__(
        self, function: Any, types: Any, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None
    ) -> Any:
        result = self._run(function, args, kwargs or {})
        for tensor in result if isinstance(result, tuple | list) else [result]:
            if isinstance(tensor, Tensor) and tensor.is_meta:
                self._count(tensor.untyped_storage())
        return result

    def _run(self, function: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
        source = args[0] if args and isinstance(args[0], Tensor) else None
        if source is None:
            return function(*args, **kwargs)
        if function is torch.ops.aten._to_copy.default:
            has_no_data = source.is_meta or (source.numel() > 1 and not any(source.stride()))
            if has_no_data and kwargs.get("device", source.device).type == "cpu":
                return make_hollow(source, kwargs.get("dtype"))
        if source.is_meta and torch.Tag.pointwise in function.tags and function._opname.endswith("_"):
            return source  # In-place arithmetic allocates nothing.
        if not source.is_meta or function.is_view or function._schema.is_mutable:
            return function(*args, **kwargs)
        if function is torch.ops.aten._local_scalar_dense.default:
            return True  # The models read only checks from the GPU, such as whether all values are finite.
        return self._run_cached(function, args, kwargs)

    def _run_cached(self, function: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
        """Run an operator, or reuse the layout of its last result. PyTorch derives most layouts in slow Python code."""
        key = (function, _describe(args), _describe(list(kwargs.items())))
        if (layouts := self._layouts.get(key)) is not None:
            tensors = [torch.empty_strided(size, stride, dtype=dtype, device=DEVICE) for size, stride, dtype in layouts]
            return tensors[0] if len(tensors) == 1 else tuple(tensors)
        result = function(*args, **kwargs)
        outputs = result if isinstance(result, tuple) else (result,)
        if all(isinstance(output, Tensor) and output.untyped_storage() not in self._storages for output in outputs):
            self._layouts[key] = [(output.shape, output.stride(), output.dtype) for output in outputs]
        return result

    def _count(self, storage: torch.UntypedStorage) -> None:
        if storage not in self._storages:
            self._storages.add(storage)
            self.live_bytes += storage.nbytes()
            self.peak_bytes = max(self.peak_bytes, self.live_bytes)
            weakref.finalize(storage, self._release, storage.nbytes())

    def _release(self, size: int) -> None:
        self.live_bytes -= size


def _describe(value: Any) -> Hashable:
    """Return everything about an operator's argument that can affect the layout of the result."""
    if isinstance(value, Tensor):
        return value.shape, value.stride(), value.dtype
    if isinstance(value, tuple | list):
        return tuple(map(_describe, value))
    return value.__class__, value


class FusedAttention(TorchFunctionMode):
    """A context in which attention allocates only its output, as on a GPU. The meta device builds the full matrix."""

    def __torch_function__(
        self, function: Callable[..., Any], types: Any, args: Sequence[Any] = (), kwargs: Any = None
    ) -> Any:
        kwargs = kwargs or {}
        if function is torch.nn.functional.scaled_dot_product_attention:
            query = args[0] if args else kwargs["query"]
            if query.ndim == 4:  # The fused kernels accept no other shape.
                batch, heads, tokens, width = query.shape
                return query.new_empty(batch, tokens, heads, width).transpose(1, 2)
        return function(*args, **kwargs)
