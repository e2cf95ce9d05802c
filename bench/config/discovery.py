"""Find and import the modules and packages that a user has added to `baselines/`.

Only files that use our `@method` decorator are imported, so a training script in that folder is never run. Names that
start with an underscore or a dot are ignored.
"""

import ast
import hashlib
import importlib
import re
import warnings
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import baselines
from bench.errors import PluginError, wrap_errors
from generators.api import MethodInfo
from generators.paths import exists, is_dir, is_file, is_symlink, list_folder
from metrics.registry import find_entry_points

SHARED_MODULES = frozenset(
    {
        *("adapters", "animatediff", "networks"),
        *("__init__.py", "autoregressive.py", "latent_video.py", "model_output.py", "padding.py", "train.py"),
        "video_transformer.py",
    }
)
"""The built-in folders and files of `baselines` that register no method."""

OUTPUT_FOLDERS = frozenset(
    {"lightning_logs", "log", "logs", "mlruns", "multirun", "output", "outputs", "runs", "wandb", "work_dirs"}
)
"""The folders into which loggers and training frameworks write, unless they are packages."""

METHOD_DECORATOR = re.compile(rb"^[ \t]*@[\w.]*method\s*\(", re.MULTILINE)

DECLARED_NAME = re.compile(rb"""method\s*\([^@]*?\bname\s*=\s*["'](\w+)["']""")


def list_user_modules() -> list[Path]:
    """Return the Python files and the folders in `baselines/` that are neither built in nor have an entry point."""
    installed = _list_installed_names()
    if installed == SHARED_MODULES:  # The benchmark is not installed, so its own methods would look like the user's.
        return []
    paths = [path for folder in baselines.__path__ for path in list_folder(Path(folder), "[!.]*")]
    ignored = {*installed, "__pycache__"}
    return [path for path in paths if path.name not in ignored and (path.suffix == ".py" or is_dir(path))]


def _list_installed_names() -> frozenset[str]:
    """Return the names of the files and folders in `baselines/` that are built in or have an entry point."""
    names = set()
    for entry in find_entry_points("bench.methods"):
        if entry.module.startswith("baselines."):
            _, name, *submodules = entry.module.split(".")
            is_single_file = not submodules and any(
                is_file(Path(folder, f"{name}.py")) for folder in baselines.__path__
            )
            names.add(f"{name}.py" if is_single_file else name)
    return SHARED_MODULES | names


def format_origin(path: Path) -> str:
    """Return the name of a user's module in messages and plans. It is the same on every machine."""
    return f"baselines/{path.name}"


def find_origin(file: str) -> str:
    """Return the origin of the user's module that is or contains `file`, or "" if there is none."""
    for path in list_user_modules():
        if not path.name.startswith("_") and Path(file).resolve().is_relative_to(path.resolve()):
            return format_origin(path)
    return ""


class UserModule:
    """A user's file or package in `baselines/`.

    Args:
        path: The file or folder.
        files: The Python files that count as its code. By default, all do that are not in one of `OUTPUT_FOLDERS`.

    Attributes:
        name: Its name as a module.
        origin: Its name in messages.
        sources: The content of each Python file.

    Raises:
        PluginError: A file cannot be read.
    """

    def __init__(self, path: Path, files: Sequence[Path] | None = None) -> None:
        self.path = path
        self.name = path.name.removesuffix(".py")
        self.origin = format_origin(path)
        with wrap_errors(PluginError, f"{self.origin}: reading"):
            files = list_code_files(path) if files is None else files
            self.sources: Mapping[Path, bytes] = {file: file.read_bytes() for file in files}

    @property
    def digest(self) -> str:
        """The SHA-256 of the code. A single file has the same hash as with `--plugin`, so it keeps its videos."""
        if self.path in self.sources:
            return hashlib.sha256(self.sources[self.path]).hexdigest()
        digest = hashlib.sha256()
        for file, source in self.sources.items():
            digest.update(self._name_module(file).encode() + hashlib.sha256(source).digest())
        return digest.hexdigest()

    @property
    def declared_names(self) -> list[str]:
        """The method names that appear in the source. They identify a module that cannot be imported."""
        return [name.decode() for source in self.sources.values() for name in DECLARED_NAME.findall(source)]

    def imports(self, other: UserModule) -> bool:
        """Return whether an import statement in this module names another module."""
        statement = re.compile(rf"^[ \t]*(from|import)\b.*\b{re.escape(other.name)}\b".encode(), re.MULTILINE)
        return other is not self and any(map(statement.search, self.sources.values()))

    def list_method_files(self) -> list[Path]:
        """Return the files that use `@method`, without the copies of them that a logger has put into subfolders.

        Raises:
            PluginError: The module cannot be imported under its name.
        """
        if self.sources and (problem := self._explain_invalid_name()):
            raise PluginError(f"{self.origin}: {problem}")
        files = [file for file, source in self.sources.items() if _declares_method(source)]
        return [file for file in files if not any(self._is_copy(file, original) for original in files)]

    def _is_copy(self, file: Path, original: Path) -> bool:
        is_below = original.parent in file.parent.parents and file.name == original.name
        names = DECLARED_NAME.findall(self.sources[file])
        return is_below and bool(names) and names == DECLARED_NAME.findall(self.sources[original])

    def import_methods(self, files: Sequence[Path]) -> list[type[Any]]:
        """Import some of the files, and return their decorated classes."""
        classes = []
        for file in files:
            module = importlib.import_module(self._name_module(file))
            members = [value for value in vars(module).values() if isinstance(value, type)]
            classes += [cls for cls in members if cls.__module__ == module.__name__]
        return [cls for cls in dict.fromkeys(classes) if isinstance(vars(cls).get("info"), MethodInfo)]

    def _explain_invalid_name(self) -> str:
        """Return why the module cannot be imported under its name, or "" if it can."""
        if "." in self.name:
            return "Python cannot import a name with a dot; use an underscore instead"
        if taken := {self.name, f"{self.name}.py"} & _list_installed_names():
            return (
                f"Python cannot tell it from baselines/{min(taken)}; choose another name, such as my_{self.path.name}"
            )
        return ""

    def _name_module(self, file: Path) -> str:
        parts = file.relative_to(self.path.parent).with_suffix("").parts
        return ".".join(["baselines", *parts]).removesuffix(".__init__")


def _declares_method(source: bytes) -> bool:
    """Return whether a file applies our `@method` to a class. Other libraries have decorators of that name."""
    if not METHOD_DECORATOR.search(source):
        return False
    try:
        with warnings.catch_warnings(action="ignore"):
            nodes = list(ast.walk(ast.parse(source)))
    except SyntaxError, ValueError:
        return b"generators" in source or b"continues_start" in source  # Importing it only reports the error.
    our_names = {"generators"}
    for node in nodes:
        if isinstance(node, ast.ImportFrom) and not node.level and str(node.module).split(".")[0] == "generators":
            our_names |= {"method" if alias.name == "*" else alias.asname or alias.name for alias in node.names}
        elif isinstance(node, ast.Import):
            our_names |= {alias.asname for alias in node.names if alias.asname and alias.name.startswith("generators.")}
    decorators = [decorator for node in nodes if isinstance(node, ast.ClassDef) for decorator in node.decorator_list]
    for call in (decorator for decorator in decorators if isinstance(decorator, ast.Call)):
        is_imported_from_us = ast.unparse(call.func).split(".")[0] in our_names
        has_our_argument = any(keyword.arg == "continues_start" for keyword in call.keywords)  # It may be re-exported.
        if is_imported_from_us or has_our_argument:
            return True
    return False


def list_code_files(path: Path) -> list[Path]:
    """Return the Python files of a user's file or package, without the snapshots of the code that loggers write."""
    if not is_dir(path):
        return list_python_files(path)
    children = [child for child in _list_children(path) if not _is_output_folder(child)]
    return [file for child in children for file in list_code_files(child)]


def _is_output_folder(path: Path) -> bool:
    return path.name in OUTPUT_FOLDERS and not exists(path / "__init__.py")


def _list_children(folder: Path) -> list[Path]:
    return [child for child in list_folder(folder, "[!.]*") if is_file(child) or not is_symlink(child)]


def list_python_files(path: Path) -> list[Path]:
    """Return the Python files at or below a path, without hidden files, dangling links and links to folders."""
    if not is_dir(path):
        return [path] if path.suffix == ".py" else []
    return [file for child in _list_children(path) for file in list_python_files(child)]
