"""Collect the files that identify a method or metric with given settings, and compare them with stored fingerprints."""

from __future__ import annotations

import dataclasses
import os
import sys
from collections.abc import Mapping
from contextlib import AbstractContextManager, nullcontext
from functools import cached_property
from pathlib import Path, PurePosixPath
from typing import Any

from baselines.adapters.program.command import Command
from bench._system.console import abbreviate, escape_text
from bench._system.containers import list_strings as list_setting_strings
from bench._system.file_state import read_state
from bench.config.discovery import format_origin, list_code_files
from bench.config.environment import PACKAGE_ROOT
from bench.config.importing.conflicts import explain_failed_import, find_conflicts
from bench.config.importing.file_log import WEIGHT_EXTENSIONS, FileLog, normalize_path
from bench.config.importing.file_versions import UNKNOWN, FileVersion, is_unchanged
from bench.config.importing.local_imports import find_local_imports, is_local, list_imports, list_strings
from bench.config.importing.modules import LIBRARIES, RESERVED_PACKAGES, changed_since_start, get_file
from bench.config.importing.scopes import get_scope, list_program_modules
from bench.config.sections import Settings
from bench.identity.comparison import (
    LOCATION_SEPARATOR,
    OUTPUT,
    Fingerprints,
    is_checkpoint,
    is_inside,
    list_differences,
    strip_location,
)
from bench.identity.named_files import INCIDENTAL_SETTINGS, find_program_files, find_setting_files, without_outputs
from bench.identity.program_libraries import select_program_libraries
from generators.paths import is_dir
from metrics.api import MetricInfo

MAX_HASHED_BYTES = 2**37
"""If the named files are larger in total, as a folder with all steps of a training run is, only samples are hashed."""


class Identity:
    """The local code and files of a method, a metric or the first-chunk model. Built-in code is left out.

    The planner calls `list_changes`. A worker calls `start` before it constructs the class, runs the instance inside
    `activate`, and stores `get_fingerprints` with each result.
    """

    def __init__(self, cls: type[Any], settings: Settings) -> None:
        self._cls = cls
        self._settings = settings
        scope = get_scope(cls)
        self._scope = None if scope is None else scope.copy((cls.__qualname__, repr(sorted(settings.items()))))
        self._log = FileLog(None) if self._scope is None else self._scope.files
        self._started: dict[str, Path] = {}  # The result of `find_files` when the class was constructed.
        self._folder_names: dict[str, str] = {}
        self._current: dict[Path, str] = {}  # Fingerprints of the files as they are now.
        self._changes: dict[frozenset[tuple[str, str]], list[str]] = {}
        self._checked_folders: list[Path] | None = None

    def activate(self) -> AbstractContextManager[None]:
        """Return the context in which the plugin imports its own modules, and in which its files are recorded."""
        return nullcontext() if self._scope is None else self._scope.activate()

    # -- the files that are known before the plugin runs ---------------------------------------------------------------

    @cached_property
    def files(self) -> dict[str, Path]:
        """The files and folders that the plugin's import statements and settings name, by their names in messages."""
        return self._find_files()

    @property
    def may_have_files(self) -> bool:
        """False for a built-in class whose settings name no file."""
        return self._scope is not None or bool(self.files)

    def _find_files(self) -> dict[str, Path]:
        if issubclass(self._cls, Command):
            files = find_program_files(self._settings)
        else:
            # The plugin may already have left the command's working directory.
            folders = [] if self._scope is None else [*self._scope.own_folders, self._scope.working_directory]
            files = find_setting_files({**self._settings, "": self._list_literal_weights()}, folders)
        if self._scope is not None:
            files |= {source.name: source for source in self._sources}
            files |= find_local_imports(self._sources, self._scope.roots, RESERVED_PACKAGES)
            files |= self._list_package_files()
        elif isinstance(getattr(self._cls, "info", None), MetricInfo) and not any(map(is_checkpoint, files)):
            return {}  # An option of a built-in metric, such as "crop", matches a folder by chance.
        return {name: normalize_path(path) for name, path in files.items()}

    def list_imported_files(self) -> list[Path]:
        """Return the local files that the plugin has imported, or that its import statements name."""
        if self._scope is None:
            return []
        named = find_local_imports(self._sources, self._scope.roots, RESERVED_PACKAGES)
        return [*self._log.used, *map(normalize_path, named.values())]

    def list_input_files(self) -> dict[str, Path]:
        """Return the files that another machine needs to compute the same results, by their names in messages."""
        files = without_outputs(self.files)
        if issubclass(self._cls, Command):  # Its folder may be relative to the home or to the working directory.
            files = {str(Path(self._settings["cwd"], name)): path for name, path in files.items()}
        for path in self._log.used.keys() - set(files.values()) - self._log.written:  # Its import has read them.
            files[strip_location(self._name_used_file(path))] = path
        module = self._cls.__module__
        is_installed = self._scope is not None and self._log.source is None
        file = self._sources[0] if self._sources else get_file(sys.modules.get(module))
        if is_installed and file is not None:  # Each machine may have it in another folder of `sys.path`.
            files.pop(file.name, None)
            files[module.replace(".", "/") + ("/__init__.py" if file.stem == "__init__" else file.suffix)] = file
        in_baselines = {path for path in files.values() if path.is_relative_to(PACKAGE_ROOT / "baselines")}
        files = {name: path for name, path in files.items() if path not in in_baselines}
        return files | {path.relative_to(PACKAGE_ROOT).as_posix(): path for path in in_baselines}

    def list_texts(self) -> list[str]:
        """Return the strings in the settings and in the plugin's source, without defaults that settings replace."""
        values = [value for name, value in self._settings.items() if name not in INCIDENTAL_SETTINGS]
        return list(dict.fromkeys([*list_setting_strings(values), *self._list_literals()]))

    def list_mentioned_checkpoints(self) -> dict[str, Path]:
        """Return the checkpoints whose paths appear in the plugin's source."""
        names = [text for text in self._list_literals() if text.endswith(tuple(WEIGHT_EXTENSIONS))]
        return {name: normalize_path(path) for name, path in find_setting_files({"": names}, [self._home]).items()}

    @cached_property
    def _sources(self) -> list[Path]:
        """The local file that defines the class, if there is one."""
        file = None if self._scope is None else get_file(self._scope.modules.get(self._cls.__module__))
        return [] if file is None else [file]

    def _list_literal_weights(self) -> list[str]:
        """Return the safetensors files that the source names, except as defaults. Any library may open them."""
        return [text for text in self._list_literals() if text.endswith(".safetensors")]

    def _list_literals(self) -> list[str]:
        literals = [text for source in self._sources for text in list_strings(source)]
        defaults = (
            [field.default for field in dataclasses.fields(self._cls)] if dataclasses.is_dataclass(self._cls) else []
        )
        replaceable = {default for default in defaults if isinstance(default, str)}
        return [text for text in literals if text not in replaceable]

    def _list_package_files(self) -> dict[str, Path]:
        """Return the user's package in `baselines/` that defines the method, followed by its Python files."""
        package = self._log.source
        if package is None or not is_dir(package):
            return {}
        origin = PurePosixPath(format_origin(package))
        paths = (package, *list_code_files(package))
        return {str(origin / path.relative_to(package).as_posix()): path for path in paths}

    def check_new_imports(self) -> list[str]:
        """Return a warning for each of the plugin's modules that its import statements may not get.

        The check is repeated only after the plugin has changed its search path.
        """
        if self._scope is None or self._scope.own_folders == self._checked_folders:
            return []
        self._checked_folders = self._scope.own_folders
        return list(find_conflicts(self._scope, self._sources).values())

    def explain_error(self, error: BaseException | None) -> str:
        """Explain an error of the plugin that two modules of the same name may have caused, or return ""."""
        return "" if self._scope is None else explain_failed_import(self._scope, self._sources, error)

    @property
    def class_name(self) -> str:
        """The name of the plugin's class."""
        return self._cls.__name__

    @cached_property
    def code_files(self) -> list[Path]:
        """The local Python files of the plugin."""
        return [file for file in self.files.values() if file.suffix == ".py"]

    @cached_property
    def imported_packages(self) -> set[str]:
        """The top-level names that the plugin imports from elsewhere than its local files."""
        if self._scope is None:  # A built-in adapter, such as that of a diffusers pipeline.
            return set(LIBRARIES)
        files = list(self.code_files)
        packages = set()
        if not self._sources and (installed_file := get_file(sys.modules.get(self._cls.__module__))):
            files.append(installed_file)
            packages.add(self._cls.__module__.partition(".")[0])
        packages |= {name.partition(".")[0] for file in files for name, level in list_imports(file) if not level}
        # A string may name a loaded library too, as in `importlib.import_module("trainlib")`.
        packages |= {text for file in files for text in list_strings(file) if text in sys.modules}
        local_names = {PurePosixPath(name).parts[0].removesuffix(".py") for name in self.files if name.endswith(".py")}
        return packages - local_names

    def uses_program_state(self, *, libraries: bool) -> bool:
        """Return whether the plugin may import a module that the calling program has imported or created.

        Args:
            libraries: Whether installed libraries count too, unless the benchmark depends on them.
        """
        if self._scope is None:
            return False
        if libraries and select_program_libraries(self.imported_packages):
            return True
        program = list_program_modules()
        if any(self._scope.modules.get(name) is module for name, module in program.items()):
            return True
        code = self.code_files
        if not set(code).isdisjoint(map(get_file, program.values())):
            return True
        imported = {name.partition(".")[0] for file in code for name, level in list_imports(file) if not level}
        named = {text for file in code for text in list_strings(file)}  # As in `importlib.import_module("state")`.
        is_created = any(_has_no_source(sys.modules.get(name)) for name in imported)
        return "__main__" in imported or is_created or not named.isdisjoint(program)

    # -- the files that were loaded ------------------------------------------------------------------------------------

    def start(self) -> list[str]:
        """Record the named files as they are now. Return a warning if this process cannot load their current code."""
        self._started = self._find_files()
        if self._scope is not None:
            self._scope.register()
        versions = read_versions(self._started)
        # Large files are hashed now, because training may overwrite them while the first video is generated.
        self._log.named |= {path: version for path, version in versions.items() if version.fingerprint}
        self._folder_names = {name: path.resolve().name for name, path in self._started.items() if is_dir(path)}
        outdated = self._list_outdated_code()
        for path in outdated:
            self._log.used[path] = FileVersion(path)
            self._log.used[path].fingerprint = UNKNOWN
        if not outdated:
            return []
        names = abbreviate([name for name, path in self._started.items() if path in outdated] or [outdated[0].name])
        return [escape_text(f"{names} changed, but cannot be imported again. Restart Python to run the new code.")]

    def _list_outdated_code(self) -> list[Path]:
        """Return the edited files of compiled modules and of libraries, which a process loads only once."""
        if self._scope is None:
            return []
        modules = [module for module in self._scope.modules.values() if (get_file(module) or Path()).suffix == ".so"]
        for library in LIBRARIES:
            file = get_file(sys.modules.get(library))
            if file is None or not is_local(file) or file not in self._started.values():
                continue
            modules += [module for name, module in sys.modules.copy().items() if name.partition(".")[0] == library]
        files = [get_file(module) for module in modules if changed_since_start(module)]
        return [file for file in files if file is not None]

    def get_fingerprints(self) -> dict[str, str]:
        """Return the fingerprints of the files as the plugin has loaded them so far."""
        log = self._log
        names = {name: path for name, path in self._started.items() if path in log.named}
        for path in sorted(log.used.keys() - set(names.values()) - log.written - {log.source}):
            name = self._name_used_file(path)
            namesake = next((other for other in names if strip_location(other) == strip_location(name)), None)
            if namesake is None:
                names[name] = path
            elif names[namesake] in log.used and names[namesake] != log.source:
                names[path.as_posix()] = path
            else:  # The plugin has used this file instead of the expected one.
                del names[namesake]
                names[name] = path
        fingerprints = dict(self._folder_names)
        for name, path in names.items():
            if path in log.searched and LOCATION_SEPARATOR in name:
                location, _, relative = name.partition(LOCATION_SEPARATOR)
                folder = PurePosixPath(relative).parents[path.parents.index(log.searched[path])]
                fingerprints[f"{location}{LOCATION_SEPARATOR}{folder}"] = log.searched[path].name
        for name in self._folder_names:
            if any(path.is_relative_to(self._started[name]) and is_checkpoint(path.name) for path in log.written):
                fingerprints[name] = OUTPUT
        for name, path in names.items():
            fingerprints[name] = OUTPUT if path in log.written else (log.used.get(path) or log.named[path]).fingerprint
        return {name: fingerprints[name] for name in sorted(fingerprints) if fingerprints[name]}

    def _name_used_file(self, path: Path) -> str:
        """Return "LOCATION/./NAME" for a file that only the running plugin has revealed."""
        assert self._scope is not None
        folder = self._log.searched.get(path, path.parent)  # NAME must contain it.
        roots = [root for root in self._scope.roots if folder.is_relative_to(root)]
        if not roots:  # The folder's name tells apart the files of several models, but a user's name must not appear.
            is_in_home = str(folder) == os.path.expanduser("~")  # noqa: PTH111 - `Path.home` may raise
            roots = [folder if is_in_home else folder.parent]
        root = max(roots, key=lambda root: len(root.parts))
        location = root.relative_to(self._home) if root.is_relative_to(self._home) else root
        return f"{location.as_posix()}{LOCATION_SEPARATOR}{path.relative_to(root).as_posix()}"

    @property
    def _home(self) -> Path:
        """The folder to which stored locations are relative, so that they stay valid if the project is moved."""
        return self._sources[0].parent if self._sources else Path.cwd()

    # -- the files as they are now -------------------------------------------------------------------------------------

    def list_changes(self, stored: Fingerprints) -> list[str]:
        """Return the files that differ from stored fingerprints. A file that is not on this machine is skipped."""
        key = frozenset(stored.items())
        if key not in self._changes:
            self._changes[key] = list_differences(stored, self._compute_current(stored), is_unchanged)
        return self._changes[key]

    def list_content_changes(self, stored: Fingerprints) -> list[str]:
        """Return the files whose content differs from stored fingerprints. Unlike `list_changes`, a copy never does."""
        return list_differences(stored, self._compute_current(stored))

    def _compute_current(self, stored: Fingerprints) -> dict[str, str]:
        """Return the fingerprints that the named files and the files in `stored` have now."""
        files = dict(self.files)
        for name in stored:
            if LOCATION_SEPARATOR in name and name not in self.files:
                files[strip_location(name)] = normalize_path(self._home / name)
            elif name not in files:  # An earlier release has found it in another way.
                candidates = [normalize_path(folder / name) for folder in (self._home, Path())]
                files[name] = next(filter(read_state, candidates), candidates[0])
        missing = {name: path for name, path in files.items() if path not in self._current}
        self._current |= {path: version.fingerprint for path, version in read_versions(missing).items()}
        self._current |= {path: path.resolve().name for path in missing.values() if is_dir(path)}
        return {name: self._current[path] for name, path in files.items() if self._current.get(path)}

    def list_newer_files(self, result: Path, stored: Fingerprints | None) -> list[str]:
        """Return the files without a stored fingerprint that were modified after the file of a result was written.

        Releases before 0.7.0 stored no fingerprints, 0.7.0 none of the checkpoints that a configuration names, and
        0.8.0 none for metrics. The plugin's own source needs none, because its hash is part of the key.
        """
        source = self._log.source
        files = {name: path for name, path in self.files.items() if path != source}
        if stored is not None:
            recorded = set(map(strip_location, stored))
            outputs = [name for name in stored if stored[name] == OUTPUT]
            unrecorded = [name for name in files if is_checkpoint(name) and name not in recorded]
            files = {name: files[name] for name in unrecorded if not any(is_inside(name, output) for output in outputs)}
        return _list_newer_files(files, result) + self._list_new_checkpoints(result, stored or {})

    def _list_new_checkpoints(self, result: Path, stored: Fingerprints) -> list[str]:
        """Return the checkpoints that were written after a result, into a folder that the plugin searched for one."""
        written = read_state(result)
        new = []
        for folder in (name for name in stored if LOCATION_SEPARATOR in name):
            short_folder = PurePosixPath(strip_location(folder))
            loaded = [PurePosixPath(name) for name in map(strip_location, stored) if is_inside(name, str(short_folder))]
            patterns = {
                "*/" * len(file.relative_to(short_folder).parts[:-1]) + f"*{file.suffix}"
                for file in loaded
                if is_checkpoint(file.name)
            }
            location = normalize_path(self._home / folder)
            for path in (path for pattern in sorted(patterns) for path in sorted(location.glob(pattern))):
                state = read_state(path)
                name = short_folder / path.relative_to(location).as_posix()
                if written and state and state.modified_ns > written.modified_ns and name not in loaded:
                    new.append(f"{name} (new)")
        return new

    def list_package_changes(self, result: Path, stored: Fingerprints) -> list[str]:
        """Return the Python files of the user's package that were edited, added or removed since a result."""
        files = self._list_package_files()
        package = next(iter(files), "")
        if package not in stored:  # Release 0.7.0 stored only the imported files.
            return _list_newer_files(files, result)
        current = self._compute_current({})
        changes = []
        for name in sorted({*stored, *current}):
            if name.startswith(f"{package}/") and name.endswith(".py") and stored.get(name) != current.get(name):
                remark = " (new)" if name not in stored else " (removed)" if name not in current else ""
                changes.append(name + remark)
        return changes


def _has_no_source(module: object) -> bool:
    """Return whether a program has put a module into `sys.modules` by hand."""
    return module is not None and getattr(module, "__spec__", None) is None and get_file(module) is None


def _list_newer_files(files: Mapping[str, Path], result: Path) -> list[str]:
    written = read_state(result)
    if written is None:  # It is in object storage.
        return []
    states = {name: state for name, path in files.items() if (state := read_state(path))}
    return [f"the modification time of {name}" for name in states if states[name].modified_ns > written.modified_ns]


def read_versions(files: Mapping[str, Path]) -> dict[Path, FileVersion]:
    """Return the version of each regular file."""
    sizes = {path: state.size for path in files.values() if (state := read_state(path))}
    samples_only = sum(sizes.values()) > MAX_HASHED_BYTES
    return {path: FileVersion(path, samples_only=samples_only) for path in sizes}
