"""Make PyTorch report GPUs that this machine does not have. `fake_cuda` simulates their arithmetic instead."""

from collections.abc import Sequence
from types import SimpleNamespace

import pytest

CUDA_13_ARCHITECTURES = ("sm_75", "sm_80", "sm_86", "sm_90", "sm_100", "sm_120", "compute_120")


def report_gpus(
    monkeypatch: pytest.MonkeyPatch,
    free_gb: Sequence[float],
    capability: tuple[int, int] = (8, 9),
    *,
    has_driver: bool = True,
    total_gb: float = 80.0,
    is_integrated: bool = False,
) -> None:
    """Report one GPU for each amount of free memory, also on a machine that has real ones."""

    def get_properties(index: object = 0) -> SimpleNamespace:
        major, minor = capability
        memory = {"total_memory": total_gb * 1e9, "is_integrated": is_integrated}
        return SimpleNamespace(name="Fake", major=major, minor=minor, uuid=f"fake-{index}", **memory)

    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    monkeypatch.setattr("torch.backends.cuda.is_built", lambda: True)
    monkeypatch.setattr("torch.cuda.is_available", lambda: has_driver and bool(free_gb))
    monkeypatch.setattr("torch.cuda.device_count", lambda: len(free_gb))
    monkeypatch.setattr("torch.cuda.get_arch_list", lambda: list(CUDA_13_ARCHITECTURES))
    monkeypatch.setattr("torch.cuda.get_device_properties", get_properties)
    monkeypatch.setattr("torch.cuda.current_device", lambda: 0)
    monkeypatch.setattr("torch._C._cuda_hasPrimaryContext", lambda index: False, raising=False)
    monkeypatch.setattr("torch.cuda._maybe_exchange_device", lambda index: 0)
    monkeypatch.setattr("torch.cuda.mem_get_info", lambda index: (int(free_gb[index] * 1e9), int(total_gb * 1e9)))
