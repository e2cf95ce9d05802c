"""Find the user's own source files that a Python file imports, without running any of them."""

from __future__ import annotations

import ast
import sys
import sysconfig
import warnings
from collections.abc import Collection, Iterator, Sequence
from importlib.util import find_spec
from pathlib import Path

from bench.config.discovery import list_user_modules
from bench.config.environment import OUR_PACKAGES, PACKAGE_ROOT


def is_local(path: Path) -> bool:
    """Return whether an absolute path belongs neither to Python, nor to an installed package, nor to the benchmark."""
    if path.is_relative_to(PACKAGE_ROOT / "baselines"):
        return any(map(path.is_relative_to, list_user_modules()))
    folders = [Path(sysconfig.get_path("stdlib")), *(PACKAGE_ROOT / package for package in ("bench", *OUR_PACKAGES))]
    return {"site-packages", "dist-packages"}.isdisjoint(path.parts) and not any(map(path.is_relative_to, folders))


def find_local_imports(script: Path, working_directory: Path) -> dict[str, Path]:
    """Return the local files that a script imports, directly or not, also inside functions.

    Files are named relative to their entry of the search path, so the names stay the same if a project is moved.
    """
    script = script.resolve()
    search_path = [script.parent, working_directory.absolute(), *(Path(entry).absolute() for entry in sys.path)]
    roots = [root for root in dict.fromkeys(search_path) if root == script.parent or is_local(root)]
    found: dict[str, Path] = {}
    visited = {script}
    queue = [script]
    while queue:
        file = queue.pop()
        for module, level in _list_imports(file):
            for name, path in _locate_module(module, level, file, roots):
                if path not in visited and is_local(path):
                    visited.add(path)
                    queue.append(path)
                    found[name] = path
    return found


def list_new_modules(known: Collection[str]) -> list[Path]:
    """Return the local source files of the loaded modules whose names are not in `known`."""
    modules = [module for name, module in sys.modules.copy().items() if name not in known]
    files = [getattr(module, "__dict__", {}).get("__file__") for module in modules]
    paths = [Path(file).absolute() for file in files if isinstance(file, str)]
    return list(filter(is_local, paths))


def _list_imports(file: Path) -> Iterator[tuple[str, int]]:
    """Yield the dotted name of everything that a file imports, with the number of leading dots."""
    try:
        with warnings.catch_warnings(action="ignore"):
            tree = ast.parse(file.read_bytes())
    except (OSError, SyntaxError, ValueError):  # The method reports this error if it uses the file.
        return
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from ((alias.name, 0) for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            prefix = f"{node.module}." if node.module else ""
            yield from ((prefix + alias.name, node.level) for alias in node.names)


def _locate_module(module: str, level: int, importer: Path, roots: Sequence[Path]) -> list[tuple[str, Path]]:
    """Return the name and path of a module's file and of its packages' files."""
    if level:
        package = importer.parents[min(level, len(importer.parents)) - 1]
        root = next((root for root in roots if package.is_relative_to(root)), Path(package.anchor))
        return _list_module_files(root, (*package.relative_to(root).parts, *module.split(".")))
    parts = module.split(".")
    for root in roots:
        if files := _list_module_files(root, parts):
            return files
    # An editable installation may be known only to an import hook.
    spec = getattr(sys.modules[parts[0]], "__spec__", None) if parts[0] in sys.modules else find_spec(parts[0])
    if spec is None or not spec.origin or not spec.has_location:
        return []
    folder = Path(spec.origin).parent
    return _list_module_files(folder.parent if spec.submodule_search_locations else folder, parts)


def _list_module_files(root: Path, parts: Sequence[str]) -> list[tuple[str, Path]]:
    stems = ["/".join(parts[:length]) for length in range(1, len(parts) + 1)]
    names = [stem + ending for stem in stems for ending in (".py", "/__init__.py")]
    return [(name, root / name) for name in names if (root / name).is_file()]
