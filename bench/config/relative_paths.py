"""Keep the relative paths in a plugin's settings valid after the plugin has changed the working directory.

`weights_dir` is always a path. Any other value may also be a plain word, or relative to the folder that the plugin
enters. It is made absolute only if the user has set it, the plugin uses `chdir`, the value is evidently a path, and the
command's folder is the only one that has it.
"""

# ruff: noqa: PTH110, PTH111, PTH112, PTH113, PTH117, PTH118, PTH121, PTH122
# Unlike pathlib, os.path accepts any text, such as a long prompt.

import os
import re
from collections.abc import Callable, Mapping
from functools import cached_property, partial
from pathlib import Path
from typing import Any

from bench.config.importing.directory_changes import FolderParts, find_path_attributes, trace_directory_changes
from bench.config.importing.file_log import CHECKPOINT_EXTENSIONS
from bench.config.importing.local_imports import find_local_imports, list_imports
from bench.config.importing.modules import RESERVED_PACKAGES, get_file
from bench.config.importing.scopes import ImportScope, get_scope
from bench.config.profile_sections import Settings

CHANGE_DIRECTORY = frozenset({"os.chdir", "contextlib.chdir"})

PATH_SETTING = re.compile(
    r"(path|dir|directory|folder|root|file|cwd|repo|repository|clone|checkpoint|ckpt|weight|lora|data|dataset)s?$"
)
"""The end of a setting's name that says that its value is a path."""

MODEL_CONFIGS = ("model_index.json", "config.json")
"""The files at the top of a model from the Hugging Face Hub, which may also bring its own Python code."""

MODEL_FILES = (*MODEL_CONFIGS, *(f"*{extension}" for extension in CHECKPOINT_EXTENSIONS))
"""Patterns of the files in a folder of weights."""

MAX_DEPTH = 3
"""The most parts in the path of a folder that a plugin enters, as in `HERE / "third_party" / self.model`."""


def with_absolute_paths(cls: type[Any], settings: Settings, defaults: Settings) -> Settings:
    """Return the settings for a plugin's constructor, with the paths that start in the command's folder absolute."""
    scope = get_scope(cls)
    return settings if scope is None else _PathResolver(cls, scope, settings).resolve(defaults)


def describe_relative_paths(cls: type[Any], settings: Settings, defaults: Settings) -> list[str]:
    """Return a sentence for each value that is made absolute, or that stays although the command's folder has it."""
    scope = get_scope(cls)
    if scope is None:
        return []
    resolver = _PathResolver(cls, scope, settings)
    resolver.resolve(defaults)
    return resolver.notes


class _PathResolver:
    """Decides which settings of one plugin are paths that start in the command's folder."""

    def __init__(self, cls: type[Any], scope: ImportScope, settings: Settings) -> None:
        self._cls = cls
        self._scope = scope
        self._settings = settings
        self._start = str(scope.working_directory)
        self.notes: list[str] = []

    def resolve(self, defaults: Settings) -> Settings:
        """Return the settings with absolute paths, and explain each decision in `notes`."""
        resolved = dict(self._settings)
        for name, value in self._settings.items():
            if value == defaults.get(name):
                continue
            if name == "weights_dir" and _is_relative(value):
                resolved[name] = self._resolve_weights_dir(value)
            else:
                resolved[name] = _map_strings(self._resolve_value, name, value)
        return resolved

    def _resolve_weights_dir(self, value: str) -> str:
        path = os.path.join(self._start, value)
        return value if self._exists_in_plugin(value) and not os.path.exists(path) else path

    def _resolve_value(self, name: str, value: str) -> str:
        path = os.path.join(self._start, value)
        if not _is_relative(value) or not os.path.exists(path) or not self._changes_directory:
            return value
        others = [os.path.join(folder, value) for folder in self._enterable_folders]
        copies = [other for other in others if os.path.exists(other) and not os.path.samefile(other, path)]
        if copies and value.strip("./"):  # Every folder has "." and "..".
            self.notes.append(f"{name} stays {value!r}, because {copies[0]} exists too. To use {path}, set that path")
            return value
        is_path = name in self._path_attributes or _is_path(name, value, path)
        if self._is_found_by_plugin(name, value) or not is_path:
            self.notes.append(f"{name} stays {value!r}. If the plugin needs {path}, set that path")
            return value
        self.notes.append(f"{name} becomes {path}, because the plugin changes the directory")
        return path

    def _is_found_by_plugin(self, name: str, value: str) -> bool:
        """Return whether the plugin enters this folder from its own, as in `os.chdir(HERE / self.model)`."""
        parts = self._folder_parts
        starts_at_plugin = name in parts.settings and "__file__" in parts.variables
        return starts_at_plugin and self._exists_in_plugin(value)

    def _exists_in_plugin(self, value: str) -> bool:
        return any(os.path.exists(os.path.join(folder, value)) for folder in self._scope.own_folders)

    @cached_property
    def _source_files(self) -> list[Path]:
        """The plugin's file and the local modules that it imports."""
        source = get_file(self._scope.modules.get(self._cls.__module__))
        if source is None:
            return []
        return [source, *find_local_imports([source], self._scope.roots, RESERVED_PACKAGES).values()]

    @cached_property
    def _changes_directory(self) -> bool:
        return any(name in CHANGE_DIRECTORY for file in self._source_files for name, _ in list_imports(file))

    @cached_property
    def _path_attributes(self) -> set[str]:
        return find_path_attributes(self._source_files)

    @cached_property
    def _folder_parts(self) -> FolderParts:
        return trace_directory_changes(self._source_files, self._settings.keys())

    @cached_property
    def _enterable_folders(self) -> list[str]:
        """The folders that the plugin may enter: its own, and those that it passes to `chdir`."""
        parts = self._folder_parts
        values = [self._settings[name] for name in parts.settings if isinstance(self._settings[name], str)]
        words = {os.path.expanduser(word) for word in (*parts.literals, *values)}
        words |= {word.lstrip("/") for word in parts.literals}  # As in f"{HERE}/clone".
        own_folders = [str(folder) for folder in self._scope.own_folders]
        folders = dict.fromkeys([*own_folders, self._start])
        for _ in range(MAX_DEPTH):
            paths = [os.path.normpath(os.path.join(folder, word)) for folder in folders for word in sorted(words)]
            folders |= dict.fromkeys(path for path in paths if os.path.isdir(path))
        return [folder for folder in folders if folder != self._start]


def _is_relative(value: object) -> bool:
    return type(value) is str and value != "" and not value.startswith("~") and not os.path.isabs(value)


def _is_path(name: str, value: str, path: str) -> bool:
    """Return whether the value of the setting `name` means the existing `path`, and is not a word that matches it."""
    if "/" in value or os.sep in value or value in (os.curdir, os.pardir):
        return True
    if any(PATH_SETTING.search(part) for part in name.lower().split(".")):
        return True
    if os.path.isfile(path):
        return os.path.splitext(value)[1] != ""
    folder = Path(path)
    has_weights = any(any(folder.glob(f"{level}{pattern}")) for level in ("", "*/") for pattern in MODEL_FILES)
    is_repository = any(folder.glob("*.py")) and not any((folder / config).exists() for config in MODEL_CONFIGS)
    return has_weights and not is_repository


def _map_strings(function: Callable[[str, str], str], name: str, value: Any) -> Any:
    """Apply a function to the dotted name and the value of each string in a setting."""
    if isinstance(value, Mapping):
        return {key: _map_strings(function, f"{name}.{key}", item) for key, item in value.items()}
    if type(value) in (list, tuple):
        return type(value)(map(partial(_map_strings, function, name), value))
    return function(name, value) if isinstance(value, str) else value
