"""Copy tensors to the device of a model."""

import torch
from torch import Tensor


def copy_to(tensor: Tensor, device: str | torch.device, dtype: torch.dtype | None = None) -> Tensor:
    """Return a tensor on a device, without waiting for the copy if that device is a CUDA GPU.

    Apple's GPUs may read the source of an asynchronous copy after it has been freed, so other devices wait.

    Source: pytorch/pytorch issue 189690.
    """
    return tensor.to(device=device, dtype=dtype, non_blocking=torch.device(device).type == "cuda")
