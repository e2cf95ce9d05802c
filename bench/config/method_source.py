"""Describe where a method's class comes from, so that another process can import it without any other plugin."""

import hashlib
import os
from dataclasses import dataclass, replace
from importlib.metadata import EntryPoint
from pathlib import Path
from typing import Any, Literal

import baselines
from baselines.adapters.program.command import Command
from bench.config.discovery import UserModule
from bench.config.environment import PACKAGE_ROOT
from bench.config.importing.plugin_import import import_entry_point, import_plugin_file, import_user_module
from bench.config.importing.scopes import get_scope
from bench.config.inheritance import find_base_class
from bench.config.plugin import Plugin
from bench.errors import PluginError, TransientStorageError
from generators.api import MethodInfo
from generators.paths import exists, is_file


@dataclass(frozen=True)
class MethodSource:
    """The code of a method or of the first-chunk model, as it was when the command was planned.

    Attributes:
        owner: Whose code runs in Python: the benchmark's, or the user's, which includes any diffusers pipeline.
            "program" stands for the benchmark's adapter around an external program.
        kind: Whether `location` is an entry point's "MODULE:CLASS", a plugin file, or a module in `baselines/`.
        info: The method's description, or None for the first-chunk model.
        digest: The hash of a plugin file or of a module's `files`.
        code: The content of a plugin file or one-file module. The user may edit the file while the command runs.
        files: The Python files of a module in `baselines/`.
        declared_name: The name in the class's `@method`, if a section of the profile gives the method another one.
        base_name: The name of the method to which `based_on` leads, or "".
    """

    owner: Literal["benchmark", "user", "program"]
    kind: Literal["entry point", "file", "module"]
    location: str
    info: MethodInfo | None = None
    digest: str = ""
    code: bytes = b""
    files: tuple[Path, ...] = ()
    declared_name: str = ""
    base_name: str = ""

    def relocate(self) -> MethodSource:
        """Return the source for another machine, whose `baselines/` may be elsewhere, or may lack a one-file module.

        That machine imports its local copy of a module. Without one, it uses the driver's path on a shared file system.
        If a one-file module is missing or differs there, it runs the transmitted `code`.
        """
        if self.kind != "module":
            return self
        shared_path = Path(self.location)
        local_copy = PACKAGE_ROOT / "baselines" / shared_path.name
        uses_shared_path = os.access(shared_path, os.R_OK) and not exists(local_copy)
        module_path = shared_path if uses_shared_path else local_copy

        needs_transmitted_code = self.code and not (is_file(module_path) and module_path.read_bytes() == self.code)
        if needs_transmitted_code:
            return replace(self, kind="file", location=str(local_copy))
        files = tuple(module_path / file.relative_to(shared_path) for file in self.files)
        return replace(self, location=str(module_path), files=files)

    def import_class(self) -> type[Any]:
        """Import the class in this process.

        Raises:
            PluginError: The import failed.
            TransientStorageError: The code has changed, so its videos would be stored under the wrong keys.
        """
        if self.kind == "entry point":
            cls: type[Any] = import_entry_point(EntryPoint("", self.location, ""))
            return cls
        if self.kind == "file":
            classes = import_plugin_file(self.location, self.code, self.digest)
        else:
            module = UserModule(Path(self.location), self.files)
            if str(module.path.parent) not in baselines.__path__:  # The calling program has extended the package.
                baselines.__path__.append(str(module.path.parent))
            if module.digest != self.digest:
                raise TransientStorageError(
                    f"plugin {module.origin} changed while the command ran. Run the command again."
                )
            classes = import_user_module(module)
        assert self.info is not None
        name = self.declared_name or self.info.name
        for cls in classes:
            info = vars(cls).get("info")
            if isinstance(info, MethodInfo) and info.name == name:
                return cls
        raise PluginError(f"{self.location} defines the method {name} only in some processes")


def locate_method(plugin: Plugin[MethodInfo]) -> MethodSource:
    """Return the source of a method in the catalog."""
    if plugin.parent is not None:
        return replace(locate_method(plugin.root), info=plugin.info, declared_name=plugin.root.info.name)
    base_name = find_base_class(plugin.cls).info.name if plugin.info.based_on else ""
    return replace(_locate_code(plugin), base_name=base_name)


def _locate_code(plugin: Plugin[MethodInfo]) -> MethodSource:
    scope = get_scope(plugin.cls)
    path = None if scope is None else scope.files.source
    if path is None:
        return replace(locate_class(plugin.cls, from_section=bool(plugin.digest)), info=plugin.info)
    if plugin.is_discovered:
        code = path.read_bytes() if is_file(path) else b""
        if hashlib.sha256(code).hexdigest() != plugin.digest:  # It is a package, or was edited since its import.
            code = b""
        return MethodSource("user", "module", str(path), plugin.info, plugin.digest, code, files=plugin.files)
    return MethodSource("user", "file", str(path), plugin.info, plugin.digest, code=plugin.code)


def locate_class(cls: type[Any], *, from_section: bool) -> MethodSource:
    """Return the source of an installed class. `from_section` is true if a profile selects it with `class`."""
    scope = get_scope(cls)
    if scope is not None:
        return MethodSource("user", "entry point", str(scope.key))
    location = f"{cls.__module__}:{cls.__qualname__}"
    if issubclass(cls, Command):
        return MethodSource("program", "entry point", location)
    return MethodSource("user" if from_section else "benchmark", "entry point", location)
