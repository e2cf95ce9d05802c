"""Find the modules of a plugin that one process cannot give it, because their names are taken."""

from __future__ import annotations

import pkgutil
import sys
import warnings
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path

from bench._system.console import escape_text
from bench.config.environment import OUR_PACKAGES
from bench.config.importing.file_log import normalize_path
from bench.config.importing.local_imports import find_local_imports, is_local, list_imports, list_module_files
from bench.config.importing.modules import LIBRARIES, RESERVED_PACKAGES, get_file
from bench.config.importing.scopes import ImportScope, find_first_importer, list_plugin_folders

SEPARATE_PROCESS = 'run the model in its own process with class = "command" (docs/extend/external-program.md)'
SEPARATE_COMMANDS = f"Run each plugin in its own command, or {SEPARATE_PROCESS}"


@dataclass(frozen=True)
class Conflict:
    """A local module that an import statement does not get.

    Attributes:
        package: The top-level name in the statement.
        message: What is wrong, and what to do.
        is_certain: Whether the plugin cannot run its own code. Otherwise the statement may never run, or may be meant
            for the other module.
    """

    package: str
    message: str
    is_certain: bool


def find_conflicts(scope: ImportScope, sources: Iterable[Path]) -> list[Conflict]:
    """Return the conflicts in the import statements of a plugin's own files, and of the files that they import."""
    sources = list(sources)
    files = [*sources, *find_local_imports(sources, scope.roots, RESERVED_PACKAGES).values()]
    conflicts: dict[Path, Conflict] = {}
    other_folders = set(map(Path, list_plugin_folders())) - set(scope.roots)
    for library, file in list_local_libraries().items():
        is_imported = any(name.partition(".")[0] == library for source in files for name, _ in list_imports(source))
        if is_imported and file.parents[1] in other_folders:
            message = f"`import {library}` gives {file}, which another plugin has imported. {SEPARATE_COMMANDS}"
            conflicts[file] = Conflict(library, escape_text(message), is_certain=True)
    with scope.activate():
        for importer in files:
            for name, hidden, root in _list_own_imports(importer, scope):
                if hidden not in conflicts and (conflict := _examine(name, hidden, root, importer in sources, scope)):
                    conflicts[hidden] = conflict
    return list(conflicts.values())


def list_local_libraries() -> dict[str, Path]:
    """Return the file of each loaded library that is a local copy, such as a fork of diffusers."""
    files = {library: get_file(sys.modules.get(library)) for library in sorted(LIBRARIES)}
    return {library: file for library, file in files.items() if file is not None and is_local(file)}


def _list_own_imports(importer: Path, scope: ImportScope) -> Iterator[tuple[str, Path, Path]]:
    """Yield each absolute import that the plugin's own folders could serve, with the first such file and its folder."""
    folders = scope.own_folders
    for name, level in list_imports(importer):
        for folder in folders if not level else ():
            files = [file for _, file in list_module_files(folder, name.split(".")) if is_local(file)]
            if files and files[0] != importer:
                yield name, files[0], folder
                break


def _examine(name: str, hidden: Path, root: Path, is_in_source: bool, scope: ImportScope) -> Conflict | None:
    package = name.partition(".")[0]
    if package in RESERVED_PACKAGES or package in OUR_PACKAGES:
        if _exists(name):
            return None
        owner = "Python" if package in sys.stdlib_module_names else "the benchmark"
        message = (
            f"{hidden} is hidden by {owner}'s own module `{package}`, which has no `{name.partition('.')[2]}`. Rename "
            f"your module, import it relatively (`from . import {package}`), or {SEPARATE_PROCESS}"
        )
        return Conflict(package, escape_text(message), is_certain=is_in_source)
    used = _locate(package)
    if used is None or used.resolve().is_relative_to((root / package).resolve()) or used.resolve() == hidden.resolve():
        return None
    finding = f"`import {package}` gives {used}, and not {hidden}"
    if str(root) not in scope.prepended:
        if is_local(used):
            return None  # Python searches an earlier folder first.
        advice = f"To use your own module, rename it, or call sys.path.insert(0, {str(root)!r}) before the import"
        return Conflict(
            package, escape_text(f"{finding}, because installed packages come first. {advice}"), is_certain=False
        )
    is_own_import = package in scope.modules or find_first_importer(package) == scope.files.source
    if is_own_import and not is_in_source:
        return None  # The repository behaves in the same way when it runs alone.
    advice = f"Rename your module, give each model its own plugin file and command, or {SEPARATE_PROCESS}"
    message = f"{finding}, because this process has already imported it. {advice}"
    return Conflict(package, escape_text(message), is_certain=not is_own_import)


def _exists(name: str) -> bool:
    """Return whether a dotted name is a module, or an attribute of one."""
    try:
        with warnings.catch_warnings(action="ignore"):
            pkgutil.resolve_name(name.removesuffix(".*"))
    except (AttributeError, ImportError, ValueError):
        return False
    return True


def _locate(package: str) -> Path | None:
    """Return the file that importing a top-level name gives, or None for a namespace package."""
    if package in sys.modules:
        return get_file(sys.modules[package])
    spec = find_spec(package)
    return normalize_path(spec.origin) if spec is not None and spec.has_location and spec.origin else None
