"""A machine with several imitated GPUs that other jobs share, for every process that a command starts.

As in CUDA, a process gets a context on a GPU when it first waits for it, and the current GPU is 0 until it selects
another. Waiting fails if the GPU is "full" or "reserved". `nvidia-smi` shows every GPU as empty, as if the other jobs
had started a moment later.
"""

import json
import os
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from types import SimpleNamespace

FOLDER_VARIABLE = "SHARED_GPUS"
REPOSITORY = Path(__file__).parents[2]

ERRORS = {
    "full": "CUDA error: out of memory",
    "reserved": "CUDA error: CUDA-capable device(s) is/are busy or unavailable",
}


def create_machine(folder: Path, phases: Mapping[int, Sequence[str]]) -> dict[str, str]:
    """Return the variables of a machine. `phases` has the GPUs' states, from some number of successful waits on."""
    folder.mkdir()
    (folder / "phases.json").write_text(json.dumps(phases))
    (folder / "waits.txt").touch()
    loader = f"import runpy, sys\nif 'resource_tracker' not in str(sys.orig_argv): runpy.run_path({__file__!r})"
    (folder / "sitecustomize.py").write_text(f"{loader}['install']()\n")
    rows = "".join(f"echo GPU-{gpu}, 80000, Default\n" for gpu in range(len(phases[0])))
    (folder / "nvidia-smi").write_text(f"#!/bin/sh\n{rows}")
    (folder / "nvidia-smi").chmod(0o755)
    return {
        FOLDER_VARIABLE: str(folder),
        "CUDA_VISIBLE_DEVICES": ",".join(map(str, range(len(phases[0])))),
        "PATH": f"{folder}{os.pathsep}{os.environ['PATH']}",
        "PYTHONPATH": os.pathsep.join(filter(None, [str(folder), str(REPOSITORY), os.environ.get("PYTHONPATH")])),
    }


def list_waits(folder: Path) -> list[tuple[int, str]]:
    """Return the GPU of each wait of all processes, with its state at that time."""
    return [(int(gpu), state) for gpu, state in map(str.split, (folder / "waits.txt").read_text().splitlines())]


def install() -> None:
    """Patch torch for the rest of this process's life."""
    import torch

    folder = Path(os.environ[FOLDER_VARIABLE])
    phases = {int(start): states for start, states in json.loads((folder / "phases.json").read_text()).items()}
    process = SimpleNamespace(current=0, contexts=set())

    def list_visible() -> list[int]:
        return list(map(int, os.environ["CUDA_VISIBLE_DEVICES"].split(",")))  # A forked process has its own.

    def find_index(device: object = None) -> int:
        index = device if device is None or isinstance(device, int) else torch.device(device).index
        return process.current if index is None else index

    def wait(device: object = None) -> None:
        index = find_index(device)
        is_check = sys._getframe(1).f_globals["__name__"].startswith("bench.")
        if is_check and index in process.contexts:  # Another job does not take a context away.
            return
        gpu = list_visible()[index]
        successes = sum(state == "free" for _, state in list_waits(folder))
        state = phases[max(start for start in phases if start <= successes)][gpu]
        with (folder / "waits.txt").open("a") as log:
            print(gpu, state, file=log)
        if state in ERRORS:
            raise RuntimeError(ERRORS[state])
        process.contexts.add(index)

    def exchange(index: int) -> int:
        previous, process.current = process.current, index
        return previous

    cuda = torch.cuda
    cuda.is_available = torch.backends.cuda.is_built = lambda: True
    cuda.device_count = lambda: len(list_visible())
    cuda.get_arch_list = lambda: ["sm_80"]
    cuda.is_initialized = lambda: bool(process.contexts)
    cuda.current_device = lambda: process.current
    cuda.synchronize = wait
    cuda._maybe_exchange_device = cuda.set_device = exchange
    torch._C._cuda_hasPrimaryContext = process.contexts.__contains__
    for name in ("init", "empty_cache", "reset_peak_memory_stats", "manual_seed_all"):
        setattr(cuda, name, lambda *_: None)
    cuda.memory_reserved = cuda.memory_allocated = cuda.max_memory_allocated = lambda device=None: 0
    cuda.get_device_properties = lambda device=None: SimpleNamespace(
        name="Imitated", total_memory=80 << 30, major=8, minor=0, uuid=list_visible()[find_index(device)]
    )
