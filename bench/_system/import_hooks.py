"""Run a function when a library is imported, without importing it now."""

import contextlib
import os
import sys
import threading
from collections.abc import Callable, Collection, Iterator, Sequence
from importlib.abc import MetaPathFinder
from importlib.machinery import ExtensionFileLoader, ModuleSpec, SourceFileLoader
from types import ModuleType


@contextlib.contextmanager
def on_import(name: str, callback: Callable[[], object]) -> Iterator[None]:
    """Call a function before a module can be used: now if it is already imported, otherwise right after its import.

    If these contexts are nested, the outer function is called first.
    """
    if name in sys.modules:
        callback()
        yield
        return

    def call_after_execution(spec: ModuleSpec) -> None:
        assert spec.loader is not None
        execute = spec.loader.exec_module

        def exec_module(module: ModuleType) -> None:
            execute(module)
            callback()

        spec.loader.exec_module = exec_module  # type: ignore[method-assign]

    with _ImportHook(lambda module: module == name, call_after_execution):
        yield


def around_extension_loading(
    packages: Collection[str], create_context: Callable[[], contextlib.AbstractContextManager[None]]
) -> contextlib.AbstractContextManager[None]:
    """Enter a context whenever a compiled module of these packages is loaded, with the libraries that it links."""

    def wrap_loading(spec: ModuleSpec) -> None:
        if not isinstance(spec.loader, ExtensionFileLoader):
            return
        load = spec.loader.create_module

        def create_module(spec: ModuleSpec) -> ModuleType:
            with create_context():
                return load(spec)

        spec.loader.create_module = create_module  # type: ignore[method-assign]

    return _ImportHook(lambda module: module.partition(".")[0] in packages, wrap_loading)


def around_imports(
    packages: Collection[str], create_context: Callable[[], contextlib.AbstractContextManager[None]]
) -> contextlib.AbstractContextManager[None]:
    """Enter a context whenever this thread imports a new module of these packages. It includes any nested imports."""
    thread, process = threading.current_thread(), os.getpid()
    is_importing = False

    def is_watched() -> bool:
        # A forked child keeps the thread object, and may have inherited a lock that the context would wait for.
        return not is_importing and threading.current_thread() is thread and os.getpid() == process

    def matches(module: str) -> bool:
        return module.partition(".")[0] in packages and is_watched()

    def wrap_execution(spec: ModuleSpec) -> None:
        if not isinstance(spec.loader, SourceFileLoader):
            return
        loader = spec.loader
        execute = loader.exec_module

        def exec_module(module: ModuleType) -> None:
            nonlocal is_importing
            vars(loader).pop("exec_module", None)  # The module's `__spec__` must remain picklable.
            if not is_watched():  # The module was found earlier, and is loaded lazily.
                execute(module)
                return
            is_importing = True
            try:
                with create_context():
                    execute(module)
            finally:
                is_importing = False

        spec.loader.exec_module = exec_module  # type: ignore[method-assign]

    return _ImportHook(matches, wrap_execution)


class _ImportHook(MetaPathFinder):
    """Inside a `with` block, delegates the lookup of some modules to the other finders, and adapts their loaders."""

    def __init__(self, matches: Callable[[str], bool], adapt_loader: Callable[[ModuleSpec], None]) -> None:
        self._matches = matches
        self._adapt_loader = adapt_loader

    def __enter__(self) -> None:
        sys.meta_path.insert(0, self)

    def __exit__(self, *_: object) -> None:
        with contextlib.suppress(ValueError):  # A plugin may have restored an earlier list.
            sys.meta_path.remove(self)

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if not self._matches(fullname):
            return None
        others = sys.meta_path[sys.meta_path.index(self) + 1 :]
        specs = (finder.find_spec(fullname, path, target) for finder in others if hasattr(finder, "find_spec"))
        spec = next(filter(None, specs), None)
        if spec is not None and spec.loader is not None:
            self._adapt_loader(spec)
        return spec
