"""A GPU on a machine without one: tensors that say they lie on "cuda" while the CPU does their arithmetic.

What a GPU refuses is an error here too: tensors of two devices in one operator, precisions that do not fit, noise drawn
by a generator of the other device, networks that no offloading hook has moved. What makes the CPU wait for a GPU is
counted: every fetch, and every upload that blocks.

Example:
    >>> with pretended_gpu() as gpu:
    ...     total = torch.ones(3, device="cuda") + 1
    ...     print(total.device, total.tolist(), gpu.waits.total())
    cuda:0 [2.0, 2.0, 2.0] 1
"""

from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from functools import cache
from typing import Any
from unittest import mock

import pytest
import torch
from torch import Tensor
from torch._ops import HigherOrderOperator
from torch.utils._python_dispatch import TorchDispatchMode

from tests.conftest import REPOSITORY

CPU, GPU = torch.device("cpu"), torch.device("cuda:0")
ROOT = str(REPOSITORY)

COPY_OPS = ("copy_", "_to_copy")
INDEX_OPS = ("index", "index_put", "index_put_", "_index_put_impl_")
"""Operators that take tensors of two devices: all of them, or indices on the CPU."""

MATMUL_OPS = ("convolution", "addmm", "mm", "bmm", "baddbmm", "addmv", "mv", "dot")
"""Operators that a CPU computes slowly in half precision: here in float32, with rounded results, as a GPU does."""

SINGLE_DTYPE_OPS = (*MATMUL_OPS, "native_layer_norm", "native_group_norm")
"""Operators that a GPU refuses unless their tensors have one precision; a CPU takes some."""

SYNCHRONIZING_OPS = ("_local_scalar_dense", "nonzero", "masked_select", "_unique2", "unique_dim", "equal")
"""Operators whose result the CPU needs before it can go on."""

CUDNN_SAMPLER_BATCH = 65_535
"""Largest batch of cuDNN's grid sampler, which handles bilinear sampling with zero padding and aligned corners."""

GPU_SEED_OFFSET = 2**63
"""Seeds of the pretended GPU's generators begin here; those of this project end below."""


class FakeCudaTensor(Tensor):
    """A tensor of the pretended GPU; its numbers lie in `unwrap`, on the CPU."""

    held: Tensor

    def __new__(cls, value: Tensor, requires_grad: bool = False) -> Tensor:
        """Returns a parameter: accelerate makes them by calling the class of those that they replace."""
        return torch.nn.Parameter(value, requires_grad)

    @classmethod
    def from_cpu(cls, held: Tensor) -> FakeCudaTensor:
        """Returns the tensor of the GPU whose numbers are these."""
        made: FakeCudaTensor = Tensor._make_wrapper_subclass(
            cls, held.shape, strides=held.stride(), storage_offset=held.storage_offset(), dtype=held.dtype, device=GPU
        )
        made.held = held
        return made

    __torch_function__ = torch._C._disabled_torch_function_impl

    @classmethod
    def __torch_dispatch__(cls, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        raise AssertionError(f"{function}: a tensor of the pretended GPU is used outside of its block")

    def tolist(self) -> Any:
        return self.cpu().tolist()

    def __repr__(self) -> str:
        return f"{self.held!r} on the pretended GPU"

    def __format__(self, form: str) -> str:
        return format(repr(self) if self.ndim else self.item(), form)

    def __float__(self) -> float:
        hidden = torch._C._dispatch_tls_is_dispatch_key_excluded(torch._C.DispatchKey.Python)
        return float(self.held if hidden else super().__float__())  # hidden inside of `torch.Tensor([...])`


class Generator(torch.Generator):
    """A generator of the CPU, or one of the pretended GPU, whose seed says so: operators see nothing else of it."""

    def __new__(cls, device: str | torch.device = "cpu") -> Generator:
        made = super().__new__(cls)
        made._offset = GPU_SEED_OFFSET if torch.device(device).type == "cuda" else 0
        return made.manual_seed(0)

    def manual_seed(self, seed: int) -> Generator:
        super().manual_seed(seed + self._offset)
        return self

    @property
    def device(self) -> torch.device:
        return generator_device(self)


def generator_device(generator: torch.Generator) -> torch.device:
    return GPU if generator.initial_seed() >= GPU_SEED_OFFSET else CPU


class FakeCudaMode(TorchDispatchMode):
    """Lets the CPU compute what is asked of the pretended GPU.

    Attributes:
        waits: how often the CPU waited for the GPU, by what it did and where in this repository.
    """

    supports_higher_order_operators = True

    def __init__(self) -> None:
        super().__init__()
        self.waits: Counter[str] = Counter()

    @classmethod
    def _should_skip_dynamo(cls) -> bool:
        return False  # to skip it, torch would import its compiler

    def __torch_dispatch__(
        self, function: Any, types: Any, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None
    ) -> Any:
        if torch.is_inference_mode_enabled():  # whose tensors take no part in what follows
            with torch.inference_mode(False), torch.no_grad():
                return self.__torch_dispatch__(function, types, args, kwargs)
        if isinstance(function, HigherOrderOperator):
            with self:
                return function.py_kernels[torch._C.DispatchKey.CompositeExplicitAutograd](*args, **(kwargs or {}))
        kwargs = {name: value for name, value in (kwargs or {}).items() if name != "pin_memory"}
        tensors: list[Tensor] = []
        map_tensors((*args, *kwargs.values()), tensors.append)
        own = [tensor for tensor in tensors if isinstance(tensor, FakeCudaTensor)]
        place = kwargs.get("device") or (GPU if own else CPU)
        if (generator := kwargs.get("generator")) is not None and generator_device(generator).type != place.type:
            raise RuntimeError(f"{function}: a generator on {generator_device(generator)} cannot draw on {place}")
        if not own and place.type != "cuda":
            return function(*args, **kwargs)
        if is_composite(function):
            with self:
                if (made := function.decompose(*args, **kwargs)) is not NotImplemented:
                    return made
        name = function._schema.name.removeprefix("aten::")
        check_operands(name, function, tensors)
        check_grid_sampler(name, args)
        if kind := classify_synchronization(name, args, kwargs, place):
            self.waits[f"{kind} at {find_call_site()}"] += 1
        if place.type != "cuda":
            return function(*map_tensors(args, unwrap), **kwargs)
        return map_tensors(run_on_cpu(name, function, args, kwargs), make_result_wrapper(own))


def run_on_cpu(name: str, function: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
    """Returns what the CPU computes from the numbers of the GPU's tensors."""
    if name == "_fused_sdp_choice":
        return torch.nn.attention.SDPBackend.MATH.value
    args, kwargs = (
        map_tensors(args, unwrap),
        map_tensors(kwargs, unwrap) | ({"device": CPU} if "device" in kwargs else {}),
    )
    if name in MATMUL_OPS and args[0].dtype in (torch.float16, torch.bfloat16):
        return function(*map_tensors(args, Tensor.float), **kwargs).to(args[0].dtype)
    return function(*args, **kwargs)


@cache
def is_composite(function: Any) -> bool:
    """Returns whether an operator is made of others, which are looked at one by one."""
    return bool(function._can_decompose())


def map_tensors(values: Any, change: Callable[[Tensor], Any]) -> Any:
    """Returns the values with every tensor changed, also those in tuples, lists and dictionaries."""
    if isinstance(values, Tensor):
        return change(values)
    if isinstance(values, tuple | list):
        return type(values)([map_tensors(value, change) for value in values])
    if isinstance(values, dict):
        return {name: map_tensors(value, change) for name, value in values.items()}
    return values


def unwrap(tensor: Tensor) -> Tensor:
    """Returns the numbers of a tensor, on the CPU."""
    return tensor.held if isinstance(tensor, FakeCudaTensor) else tensor


def check_operands(name: str, function: Any, tensors: Sequence[Tensor]) -> None:
    """Raises RuntimeError where a GPU would refuse an operator."""
    elsewhere = [tensor for tensor in tensors if not isinstance(tensor, FakeCudaTensor)]
    numbers = torch.Tag.pointwise in function.tags and all(tensor.ndim == 0 for tensor in elsewhere)
    if elsewhere and len(elsewhere) < len(tensors) and not numbers and name not in COPY_OPS + INDEX_OPS:
        places = ", ".join(f"{list(tensor.shape)} on {tensor.device}" for tensor in tensors)
        raise RuntimeError(f"{name} takes tensors of one device, not {places}")
    if name in SINGLE_DTYPE_OPS and len({tensor.dtype for tensor in tensors}) > 1:
        raise RuntimeError(f"{name} takes tensors of one precision, not {[str(tensor.dtype) for tensor in tensors]}")


def check_grid_sampler(name: str, args: Sequence[Any]) -> None:
    """Raises RuntimeError where cuDNN would reject the batch size of `grid_sample`."""
    uses_cudnn = name == "grid_sampler_2d" and tuple(args[2:]) == (0, 0, True)
    if uses_cudnn and len(args[0]) > CUDNN_SAMPLER_BATCH:
        raise RuntimeError(f"cuDNN error: CUDNN_STATUS_NOT_SUPPORTED for a batch of {len(args[0])} in grid_sample")


def classify_synchronization(name: str, args: Sequence[Any], kwargs: Mapping[str, Any], place: torch.device) -> str:
    """Returns what the CPU waits for in an operator: "fetch" or "upload"; empty for nothing."""
    if name in SYNCHRONIZING_OPS:
        return "fetch"
    if name in INDEX_OPS:
        indices = [index for index in args[1] if index is not None]
        if any(index.dtype in (torch.bool, torch.uint8) for index in indices):
            return "fetch"  # how many are true
        return "" if all(isinstance(index, FakeCudaTensor) for index in indices) else "upload"
    if name not in COPY_OPS:
        return ""
    source, target = (args[1], args[0].device) if name == "copy_" else (args[0], place)
    if source.device.type == target.type:
        return ""
    quick = kwargs.get("non_blocking") or (name == "copy_" and len(args) > 2 and args[2])
    if target.type == "cpu" and quick:
        raise RuntimeError("a fetch that does not block: its numbers are read before they are there")
    return "fetch" if target.type == "cpu" else "" if quick else "upload"


def find_call_site() -> str:
    """Returns the file and line of this repository, tests aside, that is being run."""
    frame = sys._getframe(2)
    while frame.f_back is not None:
        file = frame.f_code.co_filename.removeprefix(ROOT + "/")
        if not file.startswith(("/", "tests/", "<")):
            return f"{file}:{frame.f_lineno}"
        frame = frame.f_back
    return "nowhere"


def make_result_wrapper(known: Sequence[FakeCudaTensor]) -> Callable[[Tensor], Tensor]:
    """Returns what makes a result a tensor of the GPU: the same one again where an operator writes in place."""
    found = {id(tensor.held): tensor for tensor in known}
    return lambda held: found[id(held)] if id(held) in found else FakeCudaTensor.from_cpu(held)


@contextmanager
def simulated_gpu() -> Iterator[FakeCudaMode]:
    """A block in which "cuda" is the pretended GPU."""
    if torch.cuda.is_available():
        pytest.skip("this machine has a GPU, which the tests in tests/gpu use")
    torch._C._ensureCUDADeviceGuardSet()
    with ExitStack() as restore:
        for name in ("_lazy_init", "get_rng_state", "set_rng_state"):
            restore.enter_context(mock.patch(f"torch.cuda.{name}", return_value=None))
        restore.enter_context(mock.patch("torch.Generator", Generator))
        restore.enter_context(mock.patch("torch.Tensor.pin_memory", lambda tensor: tensor))
        # cuDNN's operators have no counterpart on a CPU. Nobody turns them on again, which metrics do.
        restore.callback(torch._C._set_cudnn_enabled, torch._C._get_cudnn_enabled())
        torch._C._set_cudnn_enabled(False)
        enabled = mock.PropertyMock(return_value=False)
        restore.enter_context(mock.patch.object(type(torch.backends.cudnn), "enabled", enabled))
        # `torch.tensor` moves its numbers to a device by an operator, and a module takes new parameters there.
        restore.callback(torch._C._set_only_lift_cpu_tensors, torch._C._only_lift_cpu_tensors())
        torch._C._set_only_lift_cpu_tensors(True)
        overwrites = torch.__future__.get_overwrite_module_params_on_conversion()
        restore.callback(torch.__future__.set_overwrite_module_params_on_conversion, overwrites)
        torch.__future__.set_overwrite_module_params_on_conversion(True)
        yield restore.enter_context(FakeCudaMode())


def real_or_simulated_gpu() -> AbstractContextManager[object]:
    """A block in which "cuda" is this machine's GPU, or the pretended one where it has none."""
    return nullcontext() if torch.cuda.is_available() else simulated_gpu()
