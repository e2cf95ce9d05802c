"""Import plugin files, the user's modules in `baselines/` and installed plugins, each in its own scope."""

from __future__ import annotations

import hashlib
import importlib
import sys
from collections.abc import Callable, Sequence
from importlib.metadata import EntryPoint
from importlib.util import find_spec
from pathlib import Path
from types import ModuleType
from typing import Any, TypeVar

from bench._system.global_settings import default_settings, plugin_step
from bench.config.discovery import UserModule
from bench.config.environment import OUR_PACKAGES, plain_arguments
from bench.config.importing.conflicts import explain_failed_import
from bench.config.importing.file_log import normalize_path
from bench.config.importing.local_imports import list_imports
from bench.config.importing.modules import is_shared_name
from bench.config.importing.scopes import ImportScope, note_program_modules
from bench.errors import PluginError, wrap_errors

T = TypeVar("T")


def import_plugin_file(file: str, source: bytes, digest: str) -> list[type[Any]]:
    """Run the source of a plugin file, and return the classes that it defines.

    The file can import the modules beside it and in the working directory, and those of its package relatively.
    """
    path = normalize_path(file)
    scope = ImportScope(path, [path.resolve().parent], key=path, searches_working_directory=True)
    scope.files.add_code(path)
    module = ModuleType(f"bench_plugin_{digest[:16]}")
    module.__file__ = str(path)

    def execute() -> None:
        module.__package__ = _add_package(path.resolve(), scope)
        sys.modules[module.__name__] = module  # dataclasses and pickle look up a class's module there.
        exec(compile(source, str(path), "exec"), vars(module))  # noqa: S102 - cached bytecode can be stale

    _import(execute, scope, [path], f"plugin {file}")
    members = [member for member in vars(module).values() if isinstance(member, type)]
    classes = [cls for cls in dict.fromkeys(members) if cls.__module__ == module.__name__]
    for cls in classes:
        if "info" in vars(cls):
            scope.attach(cls)
    return classes


def _add_package(file: Path, scope: ImportScope) -> str:
    """Make the package that contains a plugin file importable in the active scope, and return its name or ""."""
    depth = max((level for _, level in list_imports(file)), default=0)  # A namespace package has no other mark.
    while depth < len(file.parents) and (file.parents[depth] / "__init__.py").is_file():
        depth += 1
    if not 0 < depth < len(file.parents):
        return ""
    top = file.parents[depth - 1]
    name = top.name
    if not _is_available(name, top, scope):
        name = f"bench_package_{hashlib.sha256(bytes(top)).hexdigest()[:16]}"
    scope.packages[name] = top
    return ".".join([name, *file.parent.relative_to(top).parts])


def _is_available(name: str, folder: Path, scope: ImportScope) -> bool:
    """Return whether a package can have its folder's name, so that absolute imports give the same modules."""
    if not name.isidentifier() or is_shared_name(name):
        return False
    scope.packages[name] = folder
    spec = find_spec(name)
    del scope.packages[name]
    return spec is not None and list(spec.submodule_search_locations or ()) == [str(folder)]


def import_user_module(module: UserModule) -> list[type[Any]]:
    """Import a user's file or package in `baselines/`, and return its methods."""
    scope = ImportScope(module.path, [module.path] if module.path.is_dir() else [], key=module.path)
    files = module.list_method_files()
    classes = _import(lambda: module.import_methods(files), scope, files, module.origin) if files else []
    for cls in classes:
        scope.attach(cls)
    return classes


def import_entry_point(entry: EntryPoint) -> Any:
    """Import the class of a built-in or installed plugin. The code of an editable installation is local."""
    subject = f"entry point {entry.value}"
    if entry.module.partition(".")[0] in OUR_PACKAGES:
        with wrap_errors(PluginError, f"{subject}: import"):
            return entry.load()
    scope = ImportScope(None, [], key=entry.value)
    cls = _import(entry.load, scope, [], subject)
    if isinstance(cls, type) and cls.__module__.partition(".")[0] not in (*OUR_PACKAGES, "builtins"):
        scope.attach(cls)
    return cls


def _import(load: Callable[[], T], scope: ImportScope, sources: Sequence[Path], subject: str) -> T:
    """Call `load` inside a scope, and keep the global settings that it changes for the plugin alone.

    Raises:
        PluginError: The import failed. The message has the remedy if a module of the plugin is hidden.
    """
    importlib.invalidate_caches()
    note_program_modules()
    try:
        with (
            default_settings(),
            plugin_step(with_directory=True) as changed,
            scope.activate(),
            wrap_errors(PluginError, f"{subject}: import"),
        ):
            result = load()
    except PluginError as error:
        if isinstance(error.__cause__, SystemExit) and len(sys.argv) > 1:  # `parse_args` rejected a script's options.
            with plain_arguments():
                return _import(load, scope, sources, subject)
        if explanation := explain_failed_import(scope, sources, error.__cause__):
            raise PluginError(f"{error}. {explanation}") from error.__cause__
        raise
    scope.settings |= changed
    return result
