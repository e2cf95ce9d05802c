"""A simulated GPU: tensors report the device "cuda", while the CPU does the arithmetic.

The simulation raises the errors that a GPU would raise: for mixed devices or dtypes in one operator, for a random
generator on the wrong device, and for modules that no offloading hook has moved. It also counts synchronizations, which
are all device-to-host transfers ("fetch") and all blocking host-to-device transfers ("upload").

Example:
    >>> with simulated_gpu() as gpu:
    ...     total = torch.ones(3, device="cuda") + 1
    ...     print(total.device, total.tolist(), gpu.waits.total())
    cuda:0 [2.0, 2.0, 2.0] 1
"""

import sys
import threading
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
from torch.utils._device import _device_constructors
from torch.utils._python_dispatch import TorchDispatchMode

from tests.conftest import REPOSITORY

CPU, GPU = torch.device("cpu"), torch.device("cuda:0")
ROOT = str(REPOSITORY)

COPY_OPS = ("copy_", "_to_copy")
INDEX_OPS = ("index", "index_put", "index_put_", "_index_put_impl_")
"""Operators that accept mixed devices: copies between any devices, and indexing with CPU indices."""

MATMUL_OPS = ("convolution", "addmm", "mm", "bmm", "baddbmm", "addmv", "mv", "dot")
"""Operators that are slow in half precision on a CPU. They run in float32 and round the result, as on a GPU."""

SINGLE_DTYPE_OPS = (*MATMUL_OPS, "native_layer_norm", "native_group_norm")
"""Operators that require a single dtype on a GPU, although some accept mixed dtypes on a CPU."""

SYNCHRONIZING_OPS = ("_local_scalar_dense", "nonzero", "masked_select", "_unique2", "unique_dim", "equal")
"""Operators that make the CPU wait for their result."""

CUDNN_SAMPLER_BATCH = 65_535
"""Largest batch of cuDNN's grid sampler, which handles bilinear sampling with zero padding and aligned corners."""

GPU_SEED_OFFSET = 2**63
"""Offset that marks the seeds of simulated GPU generators. All seeds in this project are smaller."""


class FakeCudaTensor(Tensor):
    """A tensor on the simulated GPU. Its data is stored in `cpu_tensor`."""

    cpu_tensor: Tensor

    def __new__(cls, value: Tensor, requires_grad: bool = False) -> Tensor:
        """Create a parameter. Accelerate creates parameters by calling the class of the ones that it replaces."""
        return torch.nn.Parameter(value, requires_grad)

    @classmethod
    def from_cpu(cls, cpu_tensor: Tensor) -> FakeCudaTensor:
        """Wrap a CPU tensor without copying it."""
        tensor: FakeCudaTensor = Tensor._make_wrapper_subclass(
            cls,
            cpu_tensor.shape,
            strides=cpu_tensor.stride(),
            storage_offset=cpu_tensor.storage_offset(),
            dtype=cpu_tensor.dtype,
            device=GPU,
        )
        tensor.cpu_tensor = cpu_tensor
        return tensor

    __torch_function__ = torch._C._disabled_torch_function_impl

    @classmethod
    def __torch_dispatch__(cls, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        raise AssertionError(f"{function}: a simulated GPU tensor was used outside of `simulated_gpu()`")

    def tolist(self) -> Any:
        return self.cpu().tolist()

    def __repr__(self) -> str:
        return f"{self.cpu_tensor!r} on the simulated GPU"

    def __format__(self, form: str) -> str:
        return format(repr(self) if self.ndim else self.item(), form)

    def __float__(self) -> float:
        hidden = torch._C._dispatch_tls_is_dispatch_key_excluded(torch._C.DispatchKey.Python)
        return float(self.cpu_tensor if hidden else super().__float__())  # hidden inside of `torch.Tensor([...])`


class Generator(torch.Generator):
    """A random generator for the CPU or the simulated GPU. The seed encodes the device, as operators see only that."""

    def __new__(cls, device: str | torch.device = "cpu") -> Generator:
        generator = super().__new__(cls)
        generator._offset = GPU_SEED_OFFSET if torch.device(device).type == "cuda" else 0
        return generator.manual_seed(0)

    def manual_seed(self, seed: int) -> Generator:
        super().manual_seed(seed + self._offset)
        return self

    @property
    def device(self) -> torch.device:
        return generator_device(self)


def generator_device(generator: torch.Generator) -> torch.device:
    return GPU if generator.initial_seed() >= GPU_SEED_OFFSET else CPU


class FakeCudaMode(TorchDispatchMode):
    """A dispatch mode that runs the operators of the simulated GPU on the CPU.

    Attributes:
        waits: Number of synchronizations, by kind and source line.
        is_apple: Whether to enforce the limits of Apple's GPUs too. They have no float64 and no 64-bit atomic
            operations, and an asynchronous upload may read freed memory. Only CUDA gets pinned memory, so an
            asynchronous upload of any other memory would also happen on them.
    """

    supports_higher_order_operators = True

    def __init__(self) -> None:
        super().__init__()
        self.waits: Counter[str] = Counter()
        self.is_apple = False

    @classmethod
    def _should_skip_dynamo(cls) -> bool:
        return False  # skipping Dynamo would make PyTorch import it

    def __torch_dispatch__(
        self, function: Any, types: Any, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None
    ) -> Any:
        if torch.is_inference_mode_enabled():  # inference tensors do not work with the dispatch below
            with torch.inference_mode(False), torch.no_grad():
                return self.__torch_dispatch__(function, types, args, kwargs)
        if isinstance(function, HigherOrderOperator):
            with self:
                return function.py_kernels[torch._C.DispatchKey.CompositeExplicitAutograd](*args, **(kwargs or {}))
        kwargs = {name: value for name, value in (kwargs or {}).items() if name != "pin_memory"}
        tensors: list[Tensor] = []
        map_tensors((*args, *kwargs.values()), tensors.append)
        gpu_tensors = [tensor for tensor in tensors if isinstance(tensor, FakeCudaTensor)]
        device = kwargs.get("device") or (GPU if gpu_tensors else CPU)
        if (generator := kwargs.get("generator")) is not None and generator_device(generator).type != device.type:
            raise RuntimeError(f"{function}: a generator on {generator_device(generator)} cannot draw on {device}")
        if not gpu_tensors and device.type != "cuda":
            return function(*args, **kwargs)
        if is_composite(function):
            with self:
                if (result := function.decompose(*args, **kwargs)) is not NotImplemented:
                    return result
        name = function._schema.name.removeprefix("aten::")
        check_operands(name, function, tensors)
        check_grid_sampler(name, args)
        if kind := classify_synchronization(name, args, kwargs, device):
            self.waits[f"{kind} at {find_call_site()}"] += 1
        if device.type != "cuda":
            return function(*map_tensors(args, unwrap), **kwargs)
        result = run_on_cpu(name, function, args, kwargs)
        if self.is_apple:
            check_apple_limits(name, args, kwargs)
            map_tensors(result, reject_float64)
        return map_tensors(result, make_result_wrapper(gpu_tensors))


def check_apple_limits(name: str, args: Sequence[Any], kwargs: Mapping[str, Any]) -> None:
    """Raise RuntimeError if the operator would crash or corrupt data on an Apple GPU."""
    if name.startswith("scatter_reduce") and args[0].dtype == torch.int64:
        raise RuntimeError(f"this GPU has no 64-bit atomic operations, at {find_call_site()}")
    is_upload = name == "_to_copy" and not isinstance(args[0], FakeCudaTensor)
    if is_upload and kwargs.get("non_blocking") and not getattr(args[0], "is_pinned_for_cuda", False):
        raise RuntimeError(f"an upload that does not block may read freed memory, at {find_call_site()}")


def pin_memory(tensor: Tensor) -> Tensor:
    """Mark a tensor as pinned. Uploads begin here, and Apple's GPUs allow them in only one thread."""
    if threading.current_thread() is not threading.main_thread():
        raise RuntimeError(f"an upload from a second thread, at {find_call_site()}")
    tensor.is_pinned_for_cuda = True
    return tensor


def reject_float64(tensor: Tensor) -> None:
    if tensor.dtype == torch.float64:
        raise TypeError(f"this GPU does not support float64, at {find_call_site()}")


def run_on_cpu(name: str, function: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
    """Run an operator on the CPU data of simulated GPU tensors."""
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
    """Return True if the operator decomposes into other operators, which are then checked individually."""
    return bool(function._can_decompose())


def map_tensors(values: Any, transform: Callable[[Tensor], Any]) -> Any:
    """Apply a function to every tensor in a nested structure of tuples, lists and dictionaries."""
    if isinstance(values, Tensor):
        return transform(values)
    if isinstance(values, tuple | list):
        return type(values)([map_tensors(value, transform) for value in values])
    if isinstance(values, dict):
        return {name: map_tensors(value, transform) for name, value in values.items()}
    return values


def unwrap(tensor: Tensor) -> Tensor:
    """Return the CPU tensor that stores a tensor's data."""
    return tensor.cpu_tensor if isinstance(tensor, FakeCudaTensor) else tensor


def check_operands(name: str, function: Any, tensors: Sequence[Tensor]) -> None:
    """Raise RuntimeError if a GPU would reject the devices or dtypes of the operands."""
    cpu_tensors = [tensor for tensor in tensors if not isinstance(tensor, FakeCudaTensor)]
    # Older versions of PyTorch implement `tensor[index] = 0` as `fill_` with a scalar on the CPU.
    fills_gpu_tensor = name == "fill_" and isinstance(tensors[0], FakeCudaTensor)
    accepts_scalars = torch.Tag.pointwise in function.tags or fills_gpu_tensor
    only_scalars = accepts_scalars and all(tensor.ndim == 0 for tensor in cpu_tensors)
    if cpu_tensors and len(cpu_tensors) < len(tensors) and not only_scalars and name not in COPY_OPS + INDEX_OPS:
        devices = ", ".join(f"{list(tensor.shape)} on {tensor.device}" for tensor in tensors)
        raise RuntimeError(f"{name} takes tensors of one device, not {devices}")
    if name in SINGLE_DTYPE_OPS and len({tensor.dtype for tensor in tensors}) > 1:
        raise RuntimeError(f"{name} takes tensors of one precision, not {[str(tensor.dtype) for tensor in tensors]}")


def check_grid_sampler(name: str, args: Sequence[Any]) -> None:
    """Raise RuntimeError if cuDNN would reject the batch size of `grid_sample`."""
    uses_cudnn = name == "grid_sampler_2d" and tuple(args[2:]) == (0, 0, True)
    if uses_cudnn and len(args[0]) > CUDNN_SAMPLER_BATCH:
        raise RuntimeError(f"cuDNN error: CUDNN_STATUS_NOT_SUPPORTED for a batch of {len(args[0])} in grid_sample")


def classify_synchronization(name: str, args: Sequence[Any], kwargs: Mapping[str, Any], device: torch.device) -> str:
    """Return "fetch" or "upload" if the operator makes the CPU wait for the GPU, and "" otherwise."""
    if name in SYNCHRONIZING_OPS:
        return "fetch"
    if name in INDEX_OPS:
        indices = [index for index in args[1] if index is not None]
        if any(index.dtype in (torch.bool, torch.uint8) for index in indices):
            return "fetch"  # the output size depends on the number of true elements
        return "" if all(isinstance(index, FakeCudaTensor) for index in indices) else "upload"
    if name not in COPY_OPS:
        return ""
    source, target = (args[1], args[0].device) if name == "copy_" else (args[0], device)
    if source.device.type == target.type:
        return ""
    non_blocking = kwargs.get("non_blocking") or (name == "copy_" and len(args) > 2 and args[2])
    if target.type == "cpu" and non_blocking:
        raise RuntimeError("a fetch that does not block: its numbers are read before they are there")
    if target.type == "cpu":
        return "fetch"
    return "" if non_blocking else "upload"


def find_call_site() -> str:
    """Return "file:line" of the innermost stack frame in this repository, excluding tests."""
    frame = sys._getframe(2)
    while frame.f_back is not None:
        file = frame.f_code.co_filename.removeprefix(ROOT + "/")
        if not file.startswith(("/", "tests/", "<")):
            return f"{file}:{frame.f_lineno}"
        frame = frame.f_back
    return "nowhere"


def make_result_wrapper(inputs: Sequence[FakeCudaTensor]) -> Callable[[Tensor], Tensor]:
    """Return a function that wraps results as GPU tensors. In-place operators get their input tensor back."""
    by_data_id = {id(tensor.cpu_tensor): tensor for tensor in inputs}
    return lambda cpu_tensor: (
        by_data_id[id(cpu_tensor)] if id(cpu_tensor) in by_data_id else FakeCudaTensor.from_cpu(cpu_tensor)
    )


def _build_tensor(data: Any, *, build: Any = torch.tensor, **options: Any) -> Any:
    """Replace `torch.tensor`, which would ask the driver for the values of GPU scalars in a list."""
    if isinstance(data, list):
        data = [item.item() if isinstance(item, torch.Tensor) else item for item in data]
    return build(data, **options)


@contextmanager
def simulated_gpu() -> Iterator[FakeCudaMode]:
    """Simulate the "cuda" device within the context. Skip the test if PyTorch sees a real GPU or has no CUDA."""
    if torch.cuda.is_available():
        pytest.skip("this machine has a GPU, which the tests in tests/gpu use")
    if not torch.backends.cuda.is_built():
        pytest.skip("the simulated GPU needs CUDA's device guard, and this PyTorch was built without CUDA")
    torch._C._ensureCUDADeviceGuardSet()
    with ExitStack() as restore:
        for name in ("_lazy_init", "get_rng_state", "set_rng_state"):
            restore.enter_context(mock.patch(f"torch.cuda.{name}", return_value=None))
        restore.enter_context(mock.patch("torch.cuda.mem_get_info", return_value=(80 << 30, 80 << 30)))
        # Accelerate would search for the driver each time that it moves a parameter.
        restore.enter_context(mock.patch("accelerate.utils.modeling.clear_device_cache", return_value=None))
        restore.enter_context(mock.patch("torch.Generator", Generator))
        # PyTorch lists the functions that `with torch.device(...)` affects only once. It must not list the replacement.
        _device_constructors()
        restore.enter_context(mock.patch("torch.tensor", _build_tensor))
        restore.enter_context(mock.patch("torch.Tensor.pin_memory", pin_memory))
        # cuDNN operators have no CPU implementation. Disable cuDNN and keep metrics from enabling it again.
        restore.callback(torch._C._set_cudnn_enabled, torch._C._get_cudnn_enabled())
        torch._C._set_cudnn_enabled(False)
        enabled = mock.PropertyMock(return_value=False)
        restore.enter_context(mock.patch.object(type(torch.backends.cudnn), "enabled", enabled))
        # Make `torch.tensor` transfer its data through an operator, and make `Module.to` create new parameters.
        restore.callback(torch._C._set_only_lift_cpu_tensors, torch._C._only_lift_cpu_tensors())
        torch._C._set_only_lift_cpu_tensors(True)
        overwrites = torch.__future__.get_overwrite_module_params_on_conversion()
        restore.callback(torch.__future__.set_overwrite_module_params_on_conversion, overwrites)
        torch.__future__.set_overwrite_module_params_on_conversion(True)
        yield restore.enter_context(FakeCudaMode())


def real_or_simulated_gpu() -> AbstractContextManager[object]:
    """Return a context in which "cuda" is the real GPU if there is one, and the simulated GPU otherwise."""
    return nullcontext() if torch.cuda.is_available() else simulated_gpu()
