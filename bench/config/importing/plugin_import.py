"""Import plugin files, the user's modules in `baselines/` and installed plugins, each in its own scope."""

import hashlib
import importlib
import sys
from collections.abc import Callable, Sequence
from importlib.metadata import EntryPoint
from importlib.util import find_spec
from pathlib import Path
from types import ModuleType
from typing import Any

from bench._system.global_settings import default_settings, plugin_step
from bench.config.discovery import UserModule
from bench.config.environment import OUR_PACKAGES, plain_arguments
from bench.config.importing.conflicts import explain_failed_import
from bench.config.importing.file_log import normalize_path
from bench.config.importing.file_versions import HASH_DIGITS
from bench.config.importing.local_imports import list_imports
from bench.config.importing.modules import is_shared_name
from bench.config.importing.scopes import ImportScope, note_program_modules
from bench.config.importing.spawning import execute_plugin, write_stubs
from bench.errors import PluginError, wrap_errors
from generators.paths import is_dir, is_file


def import_plugin_file(file: str, source: bytes, digest: str) -> list[type[Any]]:
    """Run the source of a plugin file, and return the classes that it defines.

    The file can import the modules beside it and in the working directory, and those of its package relatively.
    """
    path = normalize_path(file)
    scope = ImportScope(path, [path.resolve().parent], key=path, searches_working_directory=True)
    scope.files.add_code(path)
    version = scope.files.used[path]
    if version.fingerprint and path.read_bytes() != source:  # The file is a stale copy, or was edited after planning.
        version.fingerprint = digest[:HASH_DIGITS]
    module = ModuleType(f"bench_plugin_{digest[:16]}")

    def execute() -> None:
        execute_plugin(module, str(path), _add_package(path.resolve(), scope), source)

    _import_in_scope(execute, scope, [path], f"plugin {file}")
    scope.stub_folders = write_stubs(module, source, scope.packages)
    all_classes = dict.fromkeys(member for member in vars(module).values() if isinstance(member, type))
    own_classes = [cls for cls in all_classes if cls.__module__ == module.__name__]
    for cls in own_classes:
        if "info" in vars(cls):  # `@method` and `@metric` set this attribute.
            scope.attach(cls)
    return own_classes


def _add_package(file: Path, scope: ImportScope) -> str:
    """Make the package that contains a plugin file importable in the active scope, and return its name or ""."""
    folder = _find_top_package(file)
    if folder is None:
        return ""
    name = folder.name
    if not _can_use_folder_name(folder, scope):
        name = f"bench_package_{hashlib.sha256(bytes(folder)).hexdigest()[:16]}"
    scope.packages[name] = folder
    return ".".join([name, *file.parent.relative_to(folder).parts])


def _find_top_package(file: Path) -> Path | None:
    """Return the folder of the outermost package that contains a file, or None if it is in no package."""
    # A namespace package has no __init__.py. Only the file's relative imports show how far up it reaches.
    depth = max((num_dots for _, num_dots in list_imports(file)), default=0)
    while depth < len(file.parents) and is_file(file.parents[depth] / "__init__.py"):
        depth += 1
    return file.parents[depth - 1] if 0 < depth < len(file.parents) else None


def _can_use_folder_name(folder: Path, scope: ImportScope) -> bool:
    """Return whether `import NAME` would give the package in this folder, once the active scope offers it.

    Absolute and relative imports then give the same modules. The scope's import hook serves `scope.packages` last, so
    an installed package or another module of the plugin may take the name. A trial lookup finds that out.
    """
    name = folder.name
    if not name.isidentifier() or is_shared_name(name):
        return False
    scope.packages[name] = folder
    try:
        found = find_spec(name)
    finally:
        del scope.packages[name]
    return found is not None and list(found.submodule_search_locations or ()) == [str(folder)]


def import_user_module(module: UserModule) -> list[type[Any]]:
    """Import a user's file or package in `baselines/`, and return its methods."""
    folders = [module.path] if is_dir(module.path) else []
    scope = ImportScope(module.path, folders, key=module.path)
    files = module.list_method_files()
    if not files:
        return []
    classes = _import_in_scope(lambda: module.import_methods(files), scope, files, module.origin)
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
    cls = _import_in_scope(entry.load, scope, [], subject)
    if isinstance(cls, type) and cls.__module__.partition(".")[0] not in (*OUR_PACKAGES, "builtins"):
        scope.attach(cls)
    return cls


def _import_in_scope[T](load: Callable[[], T], scope: ImportScope, sources: Sequence[Path], subject: str) -> T:
    """Call `load` inside a scope, and keep the global settings that it changes for the plugin alone.

    Args:
        load: Imports the plugin.
        scope: The plugin's scope.
        sources: The plugin's files, whose import statements may explain a failure.
        subject: The plugin's name in an error message.

    Raises:
        PluginError: The import failed. The message has the remedy if a module of the plugin is hidden.
    """
    importlib.invalidate_caches()
    note_program_modules()
    try:
        with (
            default_settings(),
            plugin_step(with_directory=True) as changed_settings,
            scope.activate(),
            wrap_errors(PluginError, f"{subject}: import"),
        ):
            result = load()
    except PluginError as error:
        # Research code often calls `parse_args` at import, which exits if the calling script has other options.
        may_reject_arguments = isinstance(error.__cause__, SystemExit) and len(sys.argv) > 1
        if may_reject_arguments:
            with plain_arguments():
                return _import_in_scope(load, scope, sources, subject)
        if explanation := explain_failed_import(scope, sources, error.__cause__):
            raise PluginError(f"{error}. {explanation}") from error.__cause__
        raise
    scope.settings |= changed_settings
    return result
