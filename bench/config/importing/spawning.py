"""Let the processes that a plugin spawns import the plugin, as the workers of a DataLoader do to unpickle its classes.

Python cannot find a plugin file, or the package around it, under the module's name. A spawned process inherits
`sys.path`, so the plugin gets a further entry there: a folder in the user's cache with a stub for each of these names.
"""

import hashlib
import sys
from collections.abc import Mapping
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import module_from_spec
from pathlib import Path
from types import ModuleType
from uuid import uuid4


def write_stubs(module: ModuleType, source: bytes, packages: Mapping[str, Path]) -> list[str]:
    """Write the stubs of a plugin's module and packages. Return their folder, or nothing if the cache is unusable."""
    from metrics.features.cache import default_folder

    # The stub holds the source, because the user may edit the file while the command runs.
    calls = {module.__name__: f"run_plugin(__name__, {module.__file__!r}, {module.__package__!r}, {source!r})"}
    calls |= {name: f"run_package(__name__, {str(folder)!r})" for name, folder in packages.items()}
    features = default_folder()
    if features is None:
        return []
    digest = hashlib.sha256(ascii(calls).encode()).hexdigest()
    folder = features.parent.absolute() / "plugins" / f"stubs-{digest[:16]}"
    try:
        for name, call in calls.items():
            _write_once(folder / f"{name}.py", f"import {__name__}\n\n{__name__}.{call}\n")
    except OSError:  # Most plugins spawn no process, and must work with a full or read-only home folder.
        return []
    return [str(folder)]


def _write_once(file: Path, text: str) -> None:
    """Create a file atomically, because the processes of other commands may be reading it."""
    if file.is_file():
        return
    file.parent.mkdir(parents=True, exist_ok=True)
    temporary = file.with_suffix(f".{uuid4().hex}")
    temporary.write_text(text, encoding="utf-8")
    temporary.replace(file)


def run_plugin(name: str, file: str, package: str, source: bytes) -> None:
    """Replace the stub that is being imported with the plugin's module."""
    execute_plugin(ModuleType(name), file, package, source)


def execute_plugin(module: ModuleType, file: str, package: str, source: bytes) -> None:
    """Run a plugin's source in an empty module, which belongs to `package` unless that is empty."""
    # Relative imports and tracebacks read the spec, whose name determines the package.
    full_name = f"{package}.{module.__name__}".lstrip(".")
    module.__spec__ = ModuleSpec(full_name, SourceFileLoader(full_name, file), origin=file)
    module.__file__, module.__package__ = file, package
    sys.modules[module.__name__] = module  # dataclasses and pickle look up a class's module there.
    exec(compile(source, file, "exec"), vars(module))  # noqa: S102 - cached bytecode can be stale


def run_package(name: str, folder: str) -> None:
    """Replace the stub that is being imported with the package in a folder."""
    spec = describe_package(name, [folder])
    module = sys.modules[name] = module_from_spec(spec)
    if isinstance(spec.loader, SourceFileLoader):
        spec.loader.exec_module(module)


def describe_package(name: str, folders: list[str]) -> ModuleSpec:
    """Return the spec of a regular package in the first folder, or else of a namespace package in all folders."""
    initializer = str(Path(folders[0], "__init__.py"))
    spec = ModuleSpec(name, None, is_package=True)
    if Path(initializer).is_file():
        spec = ModuleSpec(name, SourceFileLoader(name, initializer), origin=initializer, is_package=True)
        spec.has_location = True
    spec.submodule_search_locations = folders
    return spec
