"""Find the user's own source files that a Python file imports, without running any of them."""

import ast
import sys
import sysconfig
import warnings
from collections.abc import Iterable, Sequence
from functools import cache, lru_cache
from importlib.util import find_spec
from pathlib import Path

from bench.config.discovery import list_user_modules
from bench.config.environment import OUR_PACKAGES, PACKAGE_ROOT
from generators.paths import is_file


def is_local(path: Path) -> bool:
    """Return whether an absolute path belongs neither to Python, nor to an installed package, nor to the benchmark."""
    parts = path.parts  # Comparing them is much faster than `Path.is_relative_to`, and every import calls this.
    root = PACKAGE_ROOT.parts
    package = parts[len(root)] if len(parts) > len(root) and parts[: len(root)] == root else ""
    if package == "baselines":
        return any(map(path.is_relative_to, list_user_modules()))
    if package in ("bench", *OUR_PACKAGES) or "site-packages" in parts or "dist-packages" in parts:
        return False
    standard_library = _locate_standard_library().parts
    return parts[: len(standard_library)] != standard_library


@cache
def _locate_standard_library() -> Path:
    return Path(sysconfig.get_path("stdlib"))


def find_script_imports(script: Path, working_directory: Path) -> dict[str, Path]:
    """Return the local files that a script imports when an external program runs it."""
    script = script.resolve()
    search_path = [working_directory.absolute(), *(Path(entry).absolute() for entry in sys.path)]
    return find_local_imports([script], [script.parent, *filter(is_local, search_path)])


def find_local_imports(files: Sequence[Path], roots: Sequence[Path], skipped: Iterable[str] = ()) -> dict[str, Path]:
    """Return the local files that some files import, directly or not, also inside functions.

    Files are named relative to their entry of the search path, so the names stay the same if a project is moved.

    Args:
        files: Absolute paths of Python files.
        roots: The search path.
        skipped: Top-level names that are not looked up in `roots`.
    """
    found: dict[str, Path] = {}
    visited = set(files)
    seen_imports: set[tuple[str, int, Path | None]] = set()
    skipped = frozenset(skipped)
    queue = list(files)
    while queue:
        file = queue.pop()
        for module, level in list_imports(file):
            statement = (module, level, file.parent if level else None)
            if statement in seen_imports or (not level and module.partition(".")[0] in skipped):
                continue
            seen_imports.add(statement)
            for name, path in _locate_module(module, level, file, roots):
                if path not in visited and is_local(path):
                    visited.add(path)
                    queue.append(path)
                    found[name] = path
    return found


def list_imports(file: Path) -> tuple[tuple[str, int], ...]:
    """Return the dotted name of everything that a file imports, with the number of leading dots.

    After `import a`, the use of `a.b` counts as an import of that name.
    """
    try:
        return _parse_imports(file.read_bytes())
    except OSError, SyntaxError, ValueError:  # The plugin reports this error if it uses the file.
        return ()


def list_strings(file: Path) -> list[str]:
    """Return the string literals of a Python file."""
    nodes = ast.walk(parse_file(file))
    return [node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)]


def parse_file(file: Path) -> ast.Module:
    """Return the syntax tree of a Python file, or an empty one if the file is unreadable or invalid."""
    try:
        return _parse(file.read_bytes())
    except OSError, SyntaxError, ValueError:  # The plugin reports this error if it uses the file.
        return _parse(b"")


def _parse(source: bytes) -> ast.Module:
    with warnings.catch_warnings(action="ignore"):
        return ast.parse(source)


@lru_cache(maxsize=2048)
def _parse_imports(source: bytes) -> tuple[tuple[str, int], ...]:
    imports: list[tuple[str, int]] = []
    modules: dict[str, str] = {}  # The module that each variable refers to.
    attributes = []
    for node in ast.walk(_parse(source)):
        if isinstance(node, ast.Import):
            imports += [(alias.name, 0) for alias in node.names]
            modules |= {alias.asname or alias.name: alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            prefix = f"{node.module}." if node.module else ""
            imports += [(prefix + alias.name, node.level) for alias in node.names]
        elif isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name):
            attributes.append((node.value.id, node.attr))
    imports += [(f"{modules[variable]}.{name}", 0) for variable, name in attributes if variable in modules]
    return tuple(dict.fromkeys(imports))


def _locate_module(module: str, level: int, importer: Path, roots: Sequence[Path]) -> list[tuple[str, Path]]:
    """Return the name and path of a module's file and of its packages' files."""
    if level:
        package = importer.parents[min(level, len(importer.parents)) - 1]
        root = next((root for root in roots if package.is_relative_to(root)), package.parent)
        return list_module_files(root, (*package.relative_to(root).parts, *module.split(".")))
    parts = module.split(".")
    for root in roots:
        if files := list_module_files(root, parts):
            return files
    # An editable installation may be known only to an import hook.
    spec = getattr(sys.modules[parts[0]], "__spec__", None) if parts[0] in sys.modules else find_spec(parts[0])
    if spec is None or not spec.origin or not spec.has_location:
        return []
    folder = Path(spec.origin).parent
    return list_module_files(folder.parent if spec.submodule_search_locations else folder, parts)


def list_module_files(root: Path, parts: Sequence[str]) -> list[tuple[str, Path]]:
    """Return the name and path of each file below `root` that importing the dotted name `parts` would run."""
    stems = ["/".join(parts[:length]) for length in range(1, len(parts) + 1)]
    names = [stem + ending for stem in stems for ending in (".py", "/__init__.py")]
    return [(name, root / name) for name in names if is_file(root / name)]
