"""Run large float32 linear layers on oneDNN, if the CPU is from AMD.

torch computes these layers with MKL, which leaves AVX-512 unused on AMD's CPUs. oneDNN is twice as fast there, and
slightly faster with AVX2 alone. MKL is tuned for Intel's CPUs, so they keep it, and ARM and GPUs keep their libraries.
"""

import torch
from torch import Tensor
from torch.nn import functional

MIN_WEIGHTS, MIN_ROWS = 2**17, 16
"""The smallest layer and the fewest input vectors for which oneDNN's gain clearly exceeds its cost per call."""


def is_onednn_faster() -> bool:
    """Return whether torch includes oneDNN, and runs on an AMD CPU with AVX2 or later."""
    capabilities = torch.cpu.get_capabilities()
    is_amd = capabilities.get("sse4a")  # Intel never adopted this extension. Virtual machines may hide the CPU's name.
    return bool(is_amd and capabilities.get("avx2") and torch.backends.mkldnn.is_available())  # type: ignore[no-untyped-call]


def gains_from_onednn(weight: Tensor) -> bool:
    """Return whether a linear layer with this weight matrix is faster on oneDNN."""
    is_large_matrix = weight.dim() == 2 and weight.numel() >= MIN_WEIGHTS
    return weight.is_cpu and weight.dtype == torch.float32 and is_large_matrix and is_onednn_faster()


def linear(input: Tensor, weight: Tensor, bias: Tensor | None = None) -> Tensor:
    """Return `functional.linear(input, weight, bias)`, except for rounding."""
    is_plain_inference = not torch.is_grad_enabled() and not torch.is_autocast_enabled("cpu")
    if is_plain_inference and input.shape[:-1].numel() >= MIN_ROWS and gains_from_onednn(weight):
        return onednn_linear(input, weight, bias)
    return functional.linear(input, weight, bias)


def onednn_linear(inputs: Tensor, weight: Tensor, bias: Tensor | None) -> Tensor:
    """Call the private operator that `torch.compile` uses for linear layers. It has no gradient."""
    dense_bias = None if bias is None else bias.contiguous()  # The operator ignores the stride of the bias.
    outputs: Tensor = torch.ops.mkldnn._linear_pointwise(inputs, weight, dense_bias, "none", [], "")
    return outputs
