"""Direct convolutions of channels-last maps, on oneDNN wherever it runs.

With one thread, `conv2d` leaves 1 x 1 filters to MKL, as `bmm` does its products, and MKL leaves AVX-512 unused on
AMD's CPUs. The private operators that `torch.compile` calls always use oneDNN. They also accept packed weights, and
apply a ReLU at no cost. They have no gradient.
"""

import torch
from torch import Tensor
from torch.nn import functional


def runs_on_onednn(tensor: Tensor) -> bool:
    """Return whether oneDNN is included and enabled, the CPU has AVX2 or later, and the tensor is float32."""
    onednn = torch.backends.mkldnn
    is_usable = onednn.is_available() and onednn.enabled  # type: ignore[no-untyped-call]
    return bool(is_usable and tensor.dtype == torch.float32 and torch.cpu.get_capabilities().get("avx2"))


def convolve(maps: Tensor, weight: Tensor, bias: Tensor, stride: int = 1, *, relu: bool = False) -> Tensor:
    """Convolve maps [N, H, W, C] with a weight [K, C, r, s]. The zero padding is half of the filter's size."""
    inputs = maps.permute(0, 3, 1, 2)
    padding = [taps // 2 for taps in weight.shape[2:]]
    if runs_on_onednn(maps):
        result: Tensor = torch.ops.mkldnn._convolution_pointwise(
            inputs, weight, bias.contiguous(), padding, [stride, stride], [1, 1], 1, "relu" if relu else "none", [], ""
        )
    else:
        result = functional.conv2d(inputs, weight, bias, stride, padding)
        if relu:
            result.relu_()
    return result.permute(0, 2, 3, 1)


class GroupedLinear:
    """One linear layer per group, from [rows, groups, C] to [rows, groups, K]. It is a grouped 1 x 1 convolution.

    oneDNN packs the weight for one number of rows and of threads. With another number, a call can take 40 times as
    long, so ask `is_packed_for` first. A packed weight can be neither copied nor pickled.

    Args:
        weight: [groups, K, C].
        bias: [groups, K].
        rows: The number of rows in every call.
    """

    def __init__(self, weight: Tensor, bias: Tensor, rows: int) -> None:
        self._bias = bias
        self._packed_for = rows, torch.get_num_threads()
        groups, _, channels = weight.shape
        if runs_on_onednn(weight):
            self._weight = torch.ops.mkldnn._reorder_convolution_weight(
                weight.reshape(-1, channels, 1, 1), groups=groups, input_size=[1, groups * channels, 1, rows]
            )
        else:
            self._weight = weight.mT.contiguous()

    def is_packed_for(self, rows: int) -> bool:
        """Return whether calls with this many rows are fast in the calling thread."""
        return self._packed_for == (rows, torch.get_num_threads())

    def __call__(self, values: Tensor) -> Tensor:
        rows, groups, _ = values.shape
        if not self._weight.is_mkldnn:
            return torch.baddbmm(self._bias[:, None], values.transpose(0, 1), self._weight).transpose(0, 1)
        inputs = values.view(1, 1, rows, -1).permute(0, 3, 1, 2)
        result: Tensor = torch.ops.mkldnn._convolution_pointwise(
            inputs, self._weight, self._bias.flatten(), [0, 0], [1, 1], [1, 1], groups, "none", [], ""
        )
        return result.permute(0, 2, 3, 1).view(rows, groups, -1)
