"""The fake CUDA device rejects what a real one rejects, and counts synchronizations."""

from collections.abc import Callable

import pytest
import torch
from accelerate import cpu_offload_with_hook
from torch import nn

from tests.support.fake_cuda import simulated_gpu

Call = Callable[[torch.Tensor], object]


def ones(*shape: int, device: str = "cuda", dtype: torch.dtype = torch.float32) -> torch.Tensor:
    return torch.ones(shape, device=device, dtype=dtype)


def offloaded(call: Callable[[nn.Module, torch.Tensor], object]) -> None:
    network = nn.Sequential(nn.Linear(2, 2))
    cpu_offload_with_hook(network, "cuda")
    call(network, ones(1, 2))


@pytest.mark.parametrize(
    ("wrong", "words"),
    [
        (lambda: ones(2) + ones(2, device="cpu"), "one device"),
        (lambda: torch.cat([ones(2), ones(2, device="cpu")]), "one device"),
        (lambda: nn.Linear(2, 2)(ones(1, 2)), "one device"),
        (lambda: offloaded(lambda network, x: network[0](x)), "one device"),
        (lambda: ones(1, 2, dtype=torch.float16) @ ones(2, 1), "one precision"),
        (lambda: nn.LayerNorm(2).to("cuda")(ones(1, 2, dtype=torch.bfloat16)), "one precision"),
        (lambda: torch.rand(2, device="cuda", generator=torch.Generator()), "a generator on cpu"),
        (lambda: torch.rand(2, generator=torch.Generator("cuda")), "a generator on cuda:0"),
        (lambda: ones(2).numpy(), "numpy"),
        (lambda: ones(2).to("cpu", non_blocking=True), "read before they are there"),
        (lambda: nn.functional.grid_sample(ones(2**16, 1, 2, 2), ones(2**16, 1, 1, 2), align_corners=True), "cuDNN"),
    ],
)
def test_invalid_device_operations_raise(wrong: Callable[[], object], words: str) -> None:
    with simulated_gpu(), torch.no_grad(), pytest.raises((RuntimeError, TypeError), match=words):
        wrong()


def test_valid_device_operations_compute() -> None:
    with simulated_gpu() as gpu, torch.no_grad():
        table = torch.arange(6.0, device="cuda").view(2, 3)
        table[:, 1] *= torch.tensor(10.0)  # a number, which may come from the CPU
        offloaded(lambda network, x: network(x))
        assert torch.rand(2, device="cuda", generator=torch.Generator("cuda").manual_seed(1)).is_cuda
        gpu.waits.clear()
        assert table.tolist() == [[0, 10, 2], [3, 40, 5]]
        assert table.half().mean().item() == 10
    assert gpu.waits.total() == 2
    assert torch.Generator().device == torch.device("cpu")


@pytest.mark.parametrize(
    ("waiting", "quick"),
    [
        (lambda x: x.tolist(), lambda x: x.sum()),
        (lambda x: x[x > 0], lambda x: torch.where(x > 0, x, 0)),
        (lambda x: x * torch.tensor([1.0, 2.0], device="cuda"), lambda x: x * torch.arange(1, 3, device="cuda")),
        (lambda x: ones(2, device="cpu").to(x), lambda x: ones(2, device="cpu").to(x, non_blocking=True)),
        (lambda x: x[[0, 1]], lambda x: x[0:2]),
    ],
)  # fmt: skip
def test_synchronizations_are_counted(waiting: Call, quick: Call) -> None:
    with simulated_gpu() as gpu:
        quick(ones(2))
        assert not gpu.waits
        waiting(ones(2))
        assert gpu.waits.total() == 1
