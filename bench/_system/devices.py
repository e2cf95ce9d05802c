"""Check whether PyTorch can compute on a device, and measure the free memory of GPUs.

A CUDA context takes hundreds of megabytes, and blocks a GPU that is in exclusive mode. The checks therefore create
none, and leave the GPUs to the workers.
"""

import os
import re
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import NamedTuple

from bench._system.console import count_noun, split_commas
from bench._system.import_hooks import on_import
from bench._system.resources import available_memory
from bench.errors import ConfigError
from metrics.errors import FULL_INSTALL_HINT
from metrics.runtime.availability import is_torch_installed

VISIBLE_DEVICES_VARIABLE = "CUDA_VISIBLE_DEVICES"
"""The variable that CUDA reads. Source: CUDA C++ Programming Guide, "CUDA Environment Variables"."""

COMMON_DEVICE = re.compile(r"(cpu|cuda|mps|xpu)(:(0|[1-9][0-9]*))?")
"""The names that are accepted without importing torch."""

ARCHITECTURE = re.compile(r"(?P<kind>sm|compute)_(?P<major>\d+)(?P<minor>\d)[a-z]?")
"""An entry of `torch.cuda.get_arch_list()`: machine code ("sm"), or PTX that the driver compiles ("compute")."""

INSTALLATION_PAGE = "docs/guides/gpus.md"

QUERY_TIMEOUT_SECONDS = 20


class GpuState(NamedTuple):
    """The free memory of a GPU, and whether only one process at a time may use it."""

    free_bytes: int
    is_exclusive: bool = False


def get_device_type(device: object) -> str:
    """Return a device's name without its index, such as "cuda" for "cuda:1"."""
    return str(device).partition(":")[0]


def get_device_index(device: str) -> int:
    """Return the index in a valid device name, or 0 if it has none."""
    return int(device.partition(":")[2] or 0)


def is_device_name(device: str) -> bool:
    """Return whether PyTorch knows this name. The device itself need not exist."""
    if COMMON_DEVICE.fullmatch(device):
        return True
    if not is_torch_installed():
        return False
    import torch

    try:
        torch.device(device)  # Packages such as torch_npu register further names.
    except RuntimeError:
        return False
    return True


def is_available_gpu(device: str) -> bool:
    """Return whether a device is a CUDA device, and PyTorch finds a GPU."""
    if not device.startswith("cuda") or not is_torch_installed():
        return False
    import torch

    return torch.cuda.is_available()


def list_used_gpus() -> list[int]:
    """Return the indices of the GPUs on which this process has a CUDA context. Waiting for another would create one."""
    import torch

    return [index for index in range(torch.cuda.device_count()) if torch._C._cuda_hasPrimaryContext(index)]


@contextmanager
def select_gpu(device: str) -> Iterator[None]:
    """Make a device such as "cuda:1" the current GPU of this thread, as soon as torch is imported.

    Code that names no GPU, such as `tensor.cuda()` or a Triton kernel, would otherwise use GPU 0. Unlike
    `torch.cuda.device`, this creates no context.
    """
    with ExitStack() as cleanup:

        def select() -> None:
            import torch

            index = get_device_index(device)
            is_current = index == 0 and not torch.cuda.is_initialized()  # type: ignore[no-untyped-call]
            if not is_current and torch.cuda.is_available() and index < torch.cuda.device_count():
                cleanup.callback(_set_current_gpu, torch.cuda.current_device())
                _set_current_gpu(index)

        if has_gpu_index(device):
            cleanup.enter_context(on_import("torch", select))
        yield


def _set_current_gpu(index: int) -> None:
    """Select a GPU. For one without a context, torch defers the choice, and only `set_device` cancels that."""
    import torch

    if index in list_used_gpus():
        torch.cuda.set_device(index)
    else:
        torch.cuda._maybe_exchange_device(index)


def has_gpu_index(device: object) -> bool:
    """Return whether a device names one CUDA GPU, as "cuda:1" does."""
    return re.fullmatch(r"cuda:[0-9]+", str(device)) is not None


def list_named_gpus() -> list[str]:
    """Return the entries of `CUDA_VISIBLE_DEVICES`."""
    return split_commas(os.environ.get(VISIBLE_DEVICES_VARIABLE, ""))


def check_device_name(device: str) -> None:
    """Raise ConfigError unless PyTorch knows this name."""
    if not is_device_name(device):
        raise ConfigError(
            f"unknown device {device!r}. Use cpu, cuda (all NVIDIA GPUs), cuda:N (one of them) or mps (Apple's GPU)"
        )


def describe_device_problem(device: str) -> str:
    """Return why this machine cannot compute on a device, and the remedy. Return "" if it can."""
    if not is_device_name(device):
        return "PyTorch has no such device"
    if get_device_type(device) == "cpu":
        return ""
    if not is_torch_installed():
        return f"PyTorch is not installed: {FULL_INSTALL_HINT}"
    if get_device_type(device) == "cuda":
        return _describe_cuda_problem(get_device_index(device))
    import torch

    if get_device_type(device) == "mps" and not torch.backends.mps.is_available():
        return f"PyTorch {torch.__version__} finds no Apple GPU. It needs Apple silicon and a recent version of macOS"
    try:
        torch.ones(1, device=device).add(1).cpu()
    except (RuntimeError, AssertionError, ImportError) as error:  # Each backend reports its absence in its own way.
        reason = str(error).strip().partition("\n")[0].partition(". ")[0]
        return f"PyTorch {torch.__version__} cannot compute on it ({reason}). Install a build for this device"
    return ""


def _describe_cuda_problem(index: int) -> str:
    import torch

    if torch.cuda.is_available():
        count = torch.cuda.device_count()
        if index >= count:
            return f"this process sees {count_noun(count, 'GPU')}. Indices start at 0"
        return describe_unsupported_gpu(index)
    if driver_problem := describe_driver_problem():
        return driver_problem
    if not torch.backends.cuda.is_built():  # type: ignore[no-untyped-call]
        return f"PyTorch {torch.__version__} was built without CUDA. Install a CUDA build ({INSTALLATION_PAGE})"
    visible = os.environ.get(VISIBLE_DEVICES_VARIABLE)
    if visible is not None:
        return f"PyTorch finds no CUDA GPU with {VISIBLE_DEVICES_VARIABLE}={visible!r}. Correct or unset that variable"
    return (
        "this machine has no CUDA GPU, or no NVIDIA driver. Install the driver until `nvidia-smi` lists the GPU. In a "
        "container or a cluster job, request a GPU"
    )


def describe_driver_problem() -> str:
    """Explain why torch cannot use the GPUs that it counts. Return "" if it can, or if it counts none.

    Counting asks the driver's management library, which works even if the driver is too old to start CUDA.
    """
    import torch

    if torch.cuda.is_available() or not torch.cuda.device_count():
        return ""
    return (
        f"this machine has a GPU, but its driver cannot start CUDA {torch.version.cuda}, for which PyTorch "
        f"{torch.__version__} was built. Update the driver, or install a PyTorch build for an older CUDA version. "
        f"Drivers 525 to 575 run the build for CUDA 12.6, with torch 2.11 to 2.14 ({INSTALLATION_PAGE})"
    )


def describe_unsupported_gpu(index: int) -> str:
    """Explain that the installed PyTorch has no kernels for a visible GPU. Return "" if it has."""
    import torch

    architectures = [match for name in torch.cuda.get_arch_list() if (match := ARCHITECTURE.fullmatch(name))]
    if not architectures:  # The builds for AMD's GPUs use other names.
        return ""
    capability = torch.cuda.get_device_capability(index)
    if any(_runs_on(architecture, capability) for architecture in architectures):
        return ""
    versions = [(int(architecture["major"]), int(architecture["minor"])) for architecture in architectures]
    if capability < min(versions):
        remedy = "Install a build for an older CUDA version. A V100 or P40 needs CUDA 12.6 and torch 2.11 to 2.14"
    else:
        remedy = "Install a build for a newer CUDA version"
    remedy += f" ({INSTALLATION_PAGE})"
    if torch.cuda.device_count() > 1:
        remedy += f". {VISIBLE_DEVICES_VARIABLE} can select other GPUs"
    supported = ", ".join(dict.fromkeys(f"{major}.{minor}" for major, minor in versions))
    return (
        f"GPU {index} ({torch.cuda.get_device_name(index)}) has compute capability {capability[0]}.{capability[1]}, "
        f"but PyTorch {torch.__version__} was built for {supported}. {remedy}"
    )


def _runs_on(architecture: re.Match[str], capability: tuple[int, int]) -> bool:
    """Return whether a GPU runs this code. Machine code runs only within its major version, and PTX on any newer GPU.

    Source: CUDA C++ Programming Guide, "Binary Compatibility" and "PTX Compatibility".
    """
    major = int(architecture["major"])
    if architecture["kind"] == "sm" and major != capability[0]:
        return False
    return (major, int(architecture["minor"])) <= capability


def measure_gpus(indices: Sequence[int]) -> list[GpuState]:
    """Return the current state of some visible CUDA GPUs, which other users may share."""
    import torch

    reported = _query_nvidia_smi()
    states = []
    for index in indices:
        gpu = torch.cuda.get_device_properties(index)
        if getattr(gpu, "is_integrated", False):
            # It shares the host's memory with the workers. CUDA would count the page cache as used.
            states.append(GpuState(available_memory() // 2))
        else:
            states.append((reported and reported.get(f"GPU-{gpu.uuid}")) or _measure_with_context(index))
    return states


def _query_nvidia_smi() -> dict[str, GpuState]:
    """Return the state of each GPU by UUID. MIG instances and GPUs that share the host's memory are not listed."""
    program = shutil.which("nvidia-smi")
    if program is None:
        return {}
    command = [program, "--query-gpu=uuid,memory.free,compute_mode", "--format=csv,noheader,nounits"]
    try:
        output = subprocess.run(  # noqa: S603
            command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=QUERY_TIMEOUT_SECONDS, check=True
        ).stdout
    except OSError, subprocess.SubprocessError:  # The caller asks CUDA instead.
        return {}
    rows = re.findall(r"^(GPU-\S+), (\d+), (.*)$", output, re.MULTILINE)
    return {
        uuid: GpuState(0 if mode == "Prohibited" else int(mebibytes) * 2**20, mode.startswith("Exclusive"))
        for uuid, mebibytes, mode in rows
    }


def _measure_with_context(index: int) -> GpuState:
    import torch

    try:
        free_bytes, _ = torch.cuda.mem_get_info(index)
    except RuntimeError:  # The GPU is reserved, or too full even for a context.
        return GpuState(0)
    return GpuState(free_bytes)
