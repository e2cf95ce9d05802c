"""Tensors on huge pages behave like those of `torch.empty`."""

import pytest
import torch

from metrics.runtime.cpu_memory import ALIGNMENT, empty_on_huge_pages


@pytest.mark.parametrize("dtype", [torch.float32, torch.float64, torch.bfloat16])
@pytest.mark.parametrize("shape", [(1,), (3, 5, 7), (1025, 1025)])
def test_a_tensor_is_contiguous_and_aligned(shape, dtype):
    tensor = empty_on_huge_pages(shape, dtype)
    assert (tensor.shape, tensor.dtype, tensor.is_contiguous()) == (shape, dtype, True)
    assert tensor.data_ptr() % ALIGNMENT == 0
