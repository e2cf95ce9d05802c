"""Patch each Python process for the machines in `IMITATED_MACHINES`. Libraries are patched once they are imported."""

import ctypes
import os
import sys
from collections import defaultdict
from functools import cache
from importlib.machinery import PathFinder
from pathlib import Path

NUM_GPUS = 4
NUM_CORES = 64

CUDA_DEVICE_TYPE = 1
REGISTER_DEVICE_GUARD = "_ZN3c104impl19registerDeviceGuardENS_10DeviceTypeEPKNS0_24DeviceGuardImplInterfaceE"
"""The symbol of `c10::impl::registerDeviceGuard`."""


class ImportPatches:
    """A finder that passes a module to each of its patches after the import."""

    def __init__(self):
        self.by_module = defaultdict(list)

    def find_spec(self, name, path=None, target=None):
        if name not in self.by_module or (spec := PathFinder.find_spec(name, path)) is None or spec.loader is None:
            return None
        execute = spec.loader.exec_module

        def execute_and_patch(module):
            execute(module)
            for patch in self.by_module.pop(name, ()):
                patch(module)

        spec.loader.exec_module = execute_and_patch
        return spec


def add_gpus(torch):
    torch.cuda._raw_device_count_nvml = lambda: NUM_GPUS
    torch._C._cuda_getDeviceCount = cache(torch.cuda._device_count_nvml)  # CUDA reads its variable only once.


def remove_cuda(torch):
    library = ctypes.CDLL(str(Path(torch.__file__).parent / "lib/libc10.so"))
    library[REGISTER_DEVICE_GUARD](CUDA_DEVICE_TYPE, None)
    torch.backends.cuda.is_built = torch.cuda._is_compiled = lambda: False
    torch.version.cuda = None


def keep_imitation_in_children(subprocess):
    """Put this folder back on a `PYTHONPATH` that a test has replaced."""
    folder = str(Path(__file__).parent)
    start = subprocess.Popen.__init__

    def start_imitated(self, *arguments, env=None, **options):
        if env and folder not in str(env.get("PYTHONPATH", folder)):
            env = {**env, "PYTHONPATH": f"{env['PYTHONPATH']}{os.pathsep}{folder}"}
        start(self, *arguments, env=env, **options)

    subprocess.Popen.__init__ = start_imitated


def imitate(machines):
    patches = ImportPatches()
    sys.meta_path.insert(sys.meta_path.index(PathFinder), patches)
    patches.by_module["subprocess"].append(keep_imitation_in_children)
    if "gpus" in machines:
        patches.by_module["torch"].append(add_gpus)
    if "cpu_build" in machines:
        patches.by_module["torch"].append(remove_cuda)
    if "many_cores" in machines:
        os.cpu_count = lambda: NUM_CORES
        os.sched_getaffinity = lambda pid: set(range(NUM_CORES))
    if "mac" in machines:
        import imitated_mac

        imitated_mac.install(patches.by_module)


imitate(os.environ.get("IMITATED_MACHINES", "").split(","))
