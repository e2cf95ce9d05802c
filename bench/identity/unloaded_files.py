"""Decide which of the files that a method's settings and command lines name have produced its video."""

# ruff: noqa: PTH111, PTH113 - unlike pathlib, os.path accepts any text, such as a long prompt

import os
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from os.path import expanduser, isfile
from pathlib import Path

from bench.config.importing.file_log import COMPILED_FORMATS, CommandLine, FileLog, holds_weights, normalize_path
from bench.config.importing.hub_cache import HUB_PREFIX
from bench.config.importing.local_imports import is_local
from bench.identity.command_lines import list_path_words, list_shell_words
from bench.identity.comparison import is_checkpoint
from bench.identity.named_files import MAX_CONFIGURATION_BYTES, find_command_files, without_outputs
from generators.paths import is_dir

NOTE_EXTENSIONS = frozenset({".md", ".rst", ".txt"})

SHELL_SHEBANG = re.compile(rb"#!.*sh\b")


def has_unseen_script(words: Iterable[str], folder: Path, log: FileLog) -> bool:
    """Return whether a command names a Python script that has not reported its accesses, as after `python -I`."""
    words = list(dict.fromkeys(words))
    for word in words:  # The list grows by the words of each shell script.
        script = folder / expanduser(word)
        if _is_shell_script(script):
            inner = dict.fromkeys(list_shell_words(script.read_text("utf-8", errors="replace")))
            words.extend([word for word in inner if word not in words])
    names = [word for word in words if word.endswith(".py") and "config" not in word]
    modules = {name for name in names if name.endswith("/__main__.py") or f"{name[:-3]}/__main__.py" in names}
    if set(names) - modules and not any(path.suffix == ".py" for path in log.used):
        return True  # A shell or a container may have found the script in another folder.
    scripts = [folder / expanduser(name) for name in names]
    seen = {path.resolve() for path in log.used if path.name in {script.name for script in scripts}}
    return any(isfile(script) and is_local(script) and script.resolve() not in seen for script in scripts)


def _is_shell_script(path: Path) -> bool:
    is_readable = isfile(path) and os.access(path, os.R_OK) and path.stat().st_size <= MAX_CONFIGURATION_BYTES
    return is_readable and (path.suffix == ".sh" or bool(SHELL_SHEBANG.match(path.read_bytes())))


def add_command_files(command: CommandLine, log: FileLog, folders: Sequence[Path]) -> bool:
    """Record the files that a plugin has passed to a program. Return whether the program has an unseen script."""
    words = list_path_words(command.argv, command.folder)
    is_unseen = has_unseen_script(words, command.folder, log)
    files = [command.folder / expanduser(word) for word in words]
    if is_unseen or not any(file.suffix == ".py" and isfile(file) for file in files):
        reachable = without_outputs(find_command_files(words, command.folder)).values()
        if is_unseen:
            files += reachable
        elif log.list_opened_weights():  # A tool such as git does not read the checkpoints in a folder that it gets.
            files += [file for file in reachable if file.suffix in COMPILED_FORMATS]
        else:
            files += [file for file in reachable if file.suffix != ".py"]
    for file in filter(isfile, files):
        log.add_argument(normalize_path(file), [*folders, command.folder])
    return is_unseen


@dataclass
class Evidence:
    """The named files of a method, and its recorded accesses after a video.

    Attributes:
        named: The files and folders that the settings lead to.
        stated: The names that the settings themselves contain. Such a file counts, even if it was not opened.
        is_blind: Whether the method runs Python code whose accesses are not recorded.
    """

    named: Mapping[str, Path]
    stated: Collection[str]
    log: FileLog
    is_blind: bool

    def list_unloaded(self) -> set[str]:
        """Return the names of the files and folders whose changes cannot affect the method."""
        log = self.log
        unopened = {name: path for name, path in self.named.items() if path in log.named and path not in log.used}
        unloaded = {name for name, path in unopened.items() if self._is_output(path)}
        unseen = []
        for name in unopened.keys() - unloaded - set(self.stated):
            if self._may_be_read_unseen(name, unopened[name]):
                unseen.append(unopened[name])
            else:
                unloaded.add(name)
        for name, folder in self._folders.items():  # A new checkpoint counts in every folder that stays.
            may_be_read = not _contains_any(folder, self._weights) and (self.is_blind or _contains_any(folder, unseen))
            is_empty_search = folder in log.listed_folders and not _contains_any(folder, log.used)
            is_searched = is_empty_search or any(search.folder == folder for search in log.searched.values())
            if name.startswith(HUB_PREFIX) or not (may_be_read or is_searched):
                unloaded.add(name)
        return unloaded

    def list_possible_products(self) -> list[str]:
        """Return the checkpoints that only a script's text names, and that have changed unseen during the video."""
        log = self.log
        names = [name for name, path in self.named.items() if is_checkpoint(path.name) and name not in self.stated]
        unopened = [name for name in names if self.named[name] in log.named and self.named[name] not in log.used]
        return [name for name in unopened if not log.named[self.named[name]].is_current()]

    @cached_property
    def _folders(self) -> dict[str, Path]:
        return {name: path for name, path in self.named.items() if is_dir(path) and path != self.log.source}

    @cached_property
    def _weights(self) -> list[Path]:
        """The weights that the method has opened."""
        return self.log.list_opened_weights()

    def _is_output(self, path: Path) -> bool:
        """Return whether a program has written a file during the video."""
        return not is_checkpoint(path.name) and path.suffix != ".py" and not self.log.named[path].is_current()

    def _may_be_read_unseen(self, name: str, path: Path) -> bool:
        """Return whether a file that was not opened may still have been read, such as by a compiled library."""
        folders = [folder for folder in self._folders.values() if path.is_relative_to(folder)]
        if any(_contains_any(folder, self._weights) for folder in folders):
            return self.is_blind and path.suffix == ".py"
        if folders and path.suffix in NOTE_EXTENSIONS:
            return False
        if self.is_blind or path.suffix in COMPILED_FORMATS:
            return True
        if path.suffix in (".py", ".sh"):  # A shell reads its scripts, and a configuration may be parsed as text.
            return not folders and (path.suffix == ".sh" or "config" in name)
        is_beside_used_code = any(_contains_any(folder, self.log.used) for folder in folders)
        return not self._weights and (holds_weights(path) or not is_beside_used_code)


def _contains_any(folder: Path, paths: Iterable[Path]) -> bool:
    return any(path.is_relative_to(folder) for path in paths)
