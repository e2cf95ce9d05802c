"""Run the GPU kernels on a CPU in Triton's interpreter, which then checks every address against its tensor's bounds."""

import importlib
import sys
import warnings
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from unittest import mock

import numpy as np
import pytest
import torch

from metrics.ops.cuda import convolution
from tests.support.fake_cuda import unwrap

KERNELS = "metrics.ops.cuda.kernels"


@contextmanager
def interpreted_kernels() -> Iterator[list[str]]:
    """Make the kernels accept tensors on the CPU or on the simulated GPU. Yield the names of the launched kernels."""
    triton = pytest.importorskip("triton")
    from triton.runtime import interpreter

    importlib.import_module("triton.experimental.gluon")  # A launch imports it, and it rejects interpreted functions.

    launches: list[str] = []
    bounds: list[tuple[int, int]] = []
    launch = interpreter.GridExecutor.__call__
    builder = interpreter.InterpreterBuilder

    def launch_with_bounds(self, *arguments, **options):
        arguments = [unwrap(argument) for argument in arguments]
        options = {name: unwrap(value) for name, value in options.items()}
        values = (*arguments, *options.values())
        bounds[:] = [_find_bounds(value) for value in values if isinstance(value, torch.Tensor)]
        launches.append(self.fn.__name__)
        with warnings.catch_warnings(action="ignore"), torch.utils._python_dispatch._disable_current_modes():
            return launch(self, *arguments, **options)

    def check_addresses(method, mask_index):
        def checked(self, pointers, *arguments, **options):
            addresses = pointers.data[np.broadcast_to(arguments[mask_index].data, pointers.data.shape).astype(bool)]
            if addresses.size and not any(
                start <= addresses.min() and addresses.max() < stop for start, stop in bounds
            ):
                raise AssertionError(f"{launches[-1]} accesses memory outside of its tensors")
            return method(self, pointers, *arguments, **options)

        return checked

    def interpret(function):
        return interpreter.InterpretedFunction(function.fn)

    with ExitStack() as stack:
        patch = lambda owner, name, value: stack.enter_context(mock.patch.object(owner, name, value))  # noqa: E731
        patch(interpreter.GridExecutor, "__call__", launch_with_bounds)
        patch(builder, "create_masked_load", check_addresses(builder.create_masked_load, 0))
        patch(builder, "create_masked_store", check_addresses(builder.create_masked_store, 1))
        patch(convolution, "REPAIR_BLOCKS", 2)  # They run one after another here, and any number covers all tiles.
        # These checks take a quarter of the time, and their result is used only in Triton's debug mode.
        patch(interpreter.interpreter_builder, "options", interpreter.InterpreterOptions(sanitize_overflow=False))
        patch(torch.cuda, "_exchange_device", lambda index: -1)
        patch(torch.cuda, "_maybe_exchange_device", lambda index: -1)
        # Each call of a helper would patch the language again, which is slow, and would never be undone.
        for function in (triton.language.cdiv, importlib.import_module(KERNELS).convolve):
            stack.callback(interpreter._patch_lang(function.fn).restore)
        patch(
            interpreter.InterpretedFunction, "__call__", lambda self, *args, **options: self.rewrite()(*args, **options)
        )
        # TRITON_INTERPRET works only before Triton is imported, which other tests' libraries may have done.
        for module in (importlib.import_module(KERNELS), triton.language, sys.modules["triton.language.standard"]):
            for name, value in list(vars(module).items()):
                is_combiner = name.endswith("_combine") or name.startswith("_elementwise")
                if isinstance(value, triton.JITFunction) and not is_combiner:
                    patch(module, name, interpret(value))
        yield launches


def _find_bounds(tensor: torch.Tensor) -> tuple[int, int]:
    """Return the address of a tensor's first element, and the address after its last."""
    last = sum((size - 1) * stride for size, stride in zip(tensor.shape, tensor.stride(), strict=True))
    return tensor.data_ptr(), tensor.data_ptr() + (last + 1) * tensor.element_size()
