"""Find the modules of a plugin that its import statements do not get, because their names are taken."""

import pkgutil
import sys
import warnings
from collections.abc import Iterable, Iterator
from importlib.util import find_spec
from pathlib import Path
from types import ModuleType

from bench._system.console import escape_text
from bench.config.environment import OUR_PACKAGES
from bench.config.importing.file_log import normalize_path
from bench.config.importing.local_imports import find_local_imports, is_local, list_imports, list_module_files
from bench.config.importing.modules import RESERVED_PACKAGES, get_file
from bench.config.importing.scopes import ImportScope

EXTERNAL_PROGRAM = 'run the model as an external program with class = "command" (docs/guides/other-models.md)'


def find_conflicts(scope: ImportScope, sources: Iterable[Path]) -> dict[str, str]:
    """Return a message for each top-level name under which a plugin's files import another module than its own.

    Callers report these as warnings, because the import statement may never run, or may be meant for the other module.
    """
    sources = list(sources)
    files = [*sources, *find_local_imports(sources, scope.roots, RESERVED_PACKAGES).values()]
    conflicts: dict[str, str] = {}
    with scope.activate():
        for importer in files:
            for name, hidden, root in _list_own_imports(importer, scope):
                package = name.partition(".")[0]
                if package not in conflicts and (message := _describe_conflict(name, hidden, root, scope)):
                    conflicts[package] = escape_text(message)
    return conflicts


def explain_failed_import(scope: ImportScope, sources: Iterable[Path], error: BaseException | None) -> str:
    """Explain an ImportError or AttributeError that two modules of the same name may have caused, or return ""."""
    if isinstance(error, ImportError):
        package = (error.name or "").partition(".")[0]
    elif isinstance(error, AttributeError) and isinstance(error.obj, ModuleType):
        package = error.obj.__name__.partition(".")[0]
    else:
        return ""
    if conflict := find_conflicts(scope, sources).get(package):
        return conflict
    files = [file for root in scope.roots for _, file in list_module_files(root, [package])] if package else []
    if len(files) < 2 or not any(map(files[0].is_relative_to, scope.own_folders)):
        return ""
    return escape_text(
        f"`import {package}` gives {files[0]}, and not {files[1]}, because a plugin's own folder comes first. "
        "Rename one of them"
    )


def _list_own_imports(importer: Path, scope: ImportScope) -> Iterator[tuple[str, Path, Path]]:
    """Yield each absolute import that the plugin's own folders could serve, with the first such file and its folder."""
    folders = scope.own_folders
    for name, level in list_imports(importer):
        for folder in folders if not level else ():
            files = [file for _, file in list_module_files(folder, name.split(".")) if is_local(file)]
            if files and files[0] != importer:
                yield name, files[0], folder
                break


def _describe_conflict(name: str, hidden: Path, root: Path, scope: ImportScope) -> str:
    """Return what is wrong and what to do if importing `name` does not give the file `hidden`, or else ""."""
    package = name.partition(".")[0]
    if package in RESERVED_PACKAGES or package in OUR_PACKAGES:
        if _exists(name):
            return ""
        owner = "Python" if package in sys.stdlib_module_names else "the benchmark"
        return (
            f"{hidden} is hidden by {owner}'s own module `{package}`, which has no `{name.partition('.')[2]}`. Rename "
            f"your module, import it relatively (`from . import {package}`), or {EXTERNAL_PROGRAM}"
        )
    used = _locate(package)
    if used is None or used.resolve().is_relative_to((root / package).resolve()) or used.resolve() == hidden.resolve():
        return ""
    finding = f"`import {package}` gives {used}, and not {hidden}"
    if str(root) in scope.prepended:
        if package in scope.modules:
            return ""  # The plugin has chosen the other module itself, as it does when it runs alone.
        return f"{finding}, because this process has already imported it. Rename your module, or {EXTERNAL_PROGRAM}"
    if is_local(used):
        return ""  # Python searches an earlier folder first.
    advice = f"To use your own module, rename it, or call sys.path.insert(0, {str(root)!r}) before the import"
    return f"{finding}, because installed packages come first. {advice}"


def _exists(name: str) -> bool:
    """Return whether a dotted name is a module, or an attribute of one."""
    try:
        with warnings.catch_warnings(action="ignore"):
            pkgutil.resolve_name(name.removesuffix(".*"))
    except AttributeError, ImportError, ValueError:
        return False
    return True


def _locate(package: str) -> Path | None:
    """Return the file that importing a top-level name gives, or None for a namespace package."""
    if package in sys.modules:
        return get_file(sys.modules[package])
    spec = find_spec(package)
    return normalize_path(spec.origin) if spec is not None and spec.has_location and spec.origin else None
