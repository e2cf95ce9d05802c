"""Tell the user's loaded modules from the shared ones, and exchange them in `sys.modules`."""

import sys
import time
from collections.abc import Iterable, Mapping
from functools import cache
from importlib.machinery import ModuleSpec
from itertools import islice, takewhile
from pathlib import Path
from types import ModuleType
from weakref import WeakSet

import msgspec

from bench._system.file_state import read_state
from bench.config.discovery import list_user_modules
from bench.config.importing.file_log import normalize_path
from bench.config.importing.local_imports import is_local

RESERVED_PACKAGES = frozenset({"bench", "generators", "metrics", "prompts", *sys.stdlib_module_names})
"""The top-level names that never refer to the user's code. `baselines` is missing, because it may contain some."""

LIBRARIES = frozenset(
    {
        *("accelerate", "av", "cv2", "diffusers", "huggingface_hub", "numpy", "open_clip", "PIL", "safetensors"),
        *("torch", "torchvision", "transformers"),
    }
)
"""The libraries that the benchmark itself uses. A process has one copy of each, even of an editable installation."""

MAIN_MODULES = frozenset({"__main__", "__mp_main__"})


def is_shared_name(name: str) -> bool:
    """Return whether all plugins get the same module under this name, wherever its file is."""
    package = name.partition(".")[0]
    return name == "baselines" or package in RESERVED_PACKAGES or package in LIBRARIES or package in MAIN_MODULES


def get_file(module: object) -> Path | None:
    """Return the file of a module. Lazy modules stay unloaded."""
    if not issubclass(type(module), ModuleType):  # A cffi library passes `isinstance`, but has no `__dict__`.
        return None
    file = object.__getattribute__(module, "__dict__").get("__file__")
    return normalize_path(file) if isinstance(file, str) else None


def is_local_spec(spec: ModuleSpec) -> bool:
    """Return whether a spec describes the user's own module or namespace package."""
    if spec.has_location and spec.origin:
        return _are_local(spec.name, [spec.origin])
    return spec.loader is None and _are_local(spec.name, spec.submodule_search_locations or ())


def _are_local(name: str, locations: Iterable[str | Path]) -> bool:
    paths = list(map(normalize_path, locations))
    if name.startswith("baselines."):
        own = list_user_modules()
        return bool(paths) and all(any(map(path.is_relative_to, own)) for path in paths)
    installed = Path(msgspec.__file__).parents[1]  # After `pip install --target`, this folder may have any name.
    return bool(paths) and all(is_local(path) and not path.is_relative_to(installed) for path in paths)


def changed_since_start(module: ModuleType) -> bool:
    """Return whether a module's file was written after this process started, so that the loaded code may be older."""
    file = get_file(module)
    state = None if file is None else read_state(file)
    return state is not None and max(state.changed_ns, state.modified_ns) > _find_start_time() * 1e9


@cache
def _find_start_time() -> float:
    """Return when this process started, in seconds since the epoch."""
    import psutil

    started: float = psutil.Process().create_time()
    if sys.platform == "linux":  # Its boot time is rounded down to a second, and its start time to 10 ms.
        started += time.time() - time.clock_gettime(time.CLOCK_BOOTTIME) - psutil.boot_time() + 0.01
    return started


class _OtherNames:
    """A cache of the names in `sys.modules` that are known not to be local.

    It is consulted twice for each chunk that a plugin generates or scores, so it avoids reading thousands of names.
    `sys.modules` keeps the order of insertion, and exchanging the local modules moves them to its end:

        sys, os, ..., torch.nn | model, einops, utils
        head: known, skipped   | tail: read each time
    """

    def __init__(self) -> None:
        self.names: set[str] = set()
        self._head: list[str] = []

    def list_remaining(self) -> set[str]:
        """Return `sys.modules.keys() - names`. Forget the names of removed modules, which a local one may take."""
        tail = self._read_tail()
        remaining = set(tail) - self.names
        num_still_loaded = len(self._head) + len(tail) - len(remaining)
        if num_still_loaded != len(self.names):
            self.names.intersection_update(self._head + tail)
        self._head += takewhile(self.names.__contains__, tail)
        return remaining

    def _read_tail(self) -> list[str]:
        """Return the names after the head. If a module of the head was removed, start again with an empty head."""
        tail_length = len(sys.modules) - len(self._head)
        if self._head and tail_length >= 0:
            *reversed_tail, last_of_head = islice(reversed(sys.modules), tail_length + 1)
            if last_of_head == self._head[-1]:  # Any removal from the head would have moved this name.
                return reversed_tail[::-1]
        self._head = []
        return list(sys.modules)


class LocalModules:
    """The local modules in `sys.modules`. Each of the thousands of other modules is examined only once.

    Attributes:
        left_by_plugins: The modules that a plugin, and not the calling program, has imported first.
        plugin_libraries: The names of the other modules, which are not local, that a plugin has imported first.
    """

    def __init__(self) -> None:
        self._others = _OtherNames()
        self._known: dict[str, ModuleType] = {}
        self.left_by_plugins: WeakSet[ModuleType] = WeakSet()
        self.plugin_libraries: set[str] = set()
        self._is_replaced = False

    def list_loaded(self) -> dict[str, ModuleType]:
        """Return the local modules by name, each after its package."""
        local: dict[str, ModuleType] = {}
        for name in sorted(self._others.list_remaining()):
            if name not in sys.modules:  # Another thread has just removed it.
                continue
            module = sys.modules[name]
            is_known = name.rpartition(".")[0] in local or self._known.get(name, self) is module
            if is_known or is_local_module(name, module):
                local[name] = self._known[name] = module
            else:
                self._others.names.add(name)
                if self._is_replaced:
                    self.plugin_libraries.add(name)
        return local

    def may_be_local(self, name: str) -> bool:
        """Return whether a submodule belongs to a local package or to `baselines`."""
        package = name.partition(".")[0]
        return package == "baselines" or (package not in self._others.names and package in self.list_loaded())

    def add(self, modules: Mapping[str, ModuleType]) -> None:
        """Add the modules whose names are free."""
        for name, module in modules.items():
            package, _, attribute = name.rpartition(".")
            if sys.modules.setdefault(name, module) is module and isinstance(sys.modules.get(package), ModuleType):
                vars(sys.modules[package]).setdefault(attribute, module)

    def replace(self, modules: Mapping[str, ModuleType]) -> dict[str, ModuleType]:
        """Make `modules` the only local modules, and return the previous ones."""
        previous = self.list_loaded()
        self._exchange(previous, modules)
        self._is_replaced = True
        return previous

    def _exchange(self, previous: Mapping[str, ModuleType], modules: Mapping[str, ModuleType]) -> None:
        for name, module in previous.items():
            package, _, attribute = name.rpartition(".")
            if modules.get(name, self) is not module:
                del sys.modules[name]
                if package == "baselines":  # `from baselines import mine` would still find the module.
                    vars(sys.modules[package]).pop(attribute, None)
        self.add(modules)

    def restore(self, previous: Mapping[str, ModuleType]) -> dict[str, ModuleType]:
        """Undo `replace`, and return the modules that were present. They stay, unless the program has others."""
        present = self.list_loaded()
        self._is_replaced = False
        new = {name: module for name, module in present.items() if previous.get(name) is not module}
        clashes = new.keys() & previous.keys()
        superseded = {name for name in clashes if previous[name] in self.left_by_plugins}
        self.left_by_plugins.update(module for module in new.values() if isinstance(module, ModuleType))
        self._exchange(present, _omit_packages(previous, superseded) | _omit_packages(present, clashes - superseded))
        return present


def _omit_packages(modules: Mapping[str, ModuleType], names: Iterable[str]) -> dict[str, ModuleType]:
    """Return the modules without some of them and their submodules."""
    prefixes = tuple(f"{name}." for name in names)
    return {name: module for name, module in modules.items() if not f"{name}.".startswith(prefixes)}


def is_local_module(name: str, module: object) -> bool:
    """Return whether a loaded module is the user's own, as opposed to an installed one."""
    if is_shared_name(name) or not isinstance(module, ModuleType):
        return False
    package = name.rpartition(".")[0]
    if package and package != "baselines" and package in sys.modules:
        return False  # Its package is not local.
    if file := get_file(module):
        return _are_local(name, [file])
    return _are_local(name, object.__getattribute__(module, "__dict__").get("__path__") or ())
