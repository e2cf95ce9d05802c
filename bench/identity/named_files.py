"""Find the files and folders that the settings of a method or metric name.

If such a file is a configuration or a script, the files that it names or imports are included as well.
"""

# ruff: noqa: PTH111, PTH112, PTH113, PTH117, PTH120, PTH202 - unlike pathlib, os.path accepts any text, such as a long prompt

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import islice
from os.path import dirname, expanduser, getsize, isabs, isdir, isfile, normpath
from pathlib import Path

from baselines.adapters.program.installation import parse_requirements, select_requirements
from bench._system.grouping import list_strings
from bench._system.portability import make_relative
from bench.config.damaged_weights import list_local_weights
from bench.config.importing.file_log import CHECKPOINT_EXTENSIONS, LOG_EXTENSIONS, OUTPUT_EXTENSIONS
from bench.config.importing.hub_cache import HUB_PREFIX
from bench.config.importing.local_imports import find_script_imports
from bench.config.importing.local_imports import list_strings as list_literals
from bench.config.pretrained_weights import list_named_weights
from bench.config.profile_sections import Settings
from bench.identity.command_lines import list_path_words
from bench.identity.comparison import is_checkpoint
from bench.store.file_operations import is_visible
from generators.supervision.redaction import ENVIRONMENT
from generators.weights import find_entry, find_weights

MAX_FOLDER_FILES = 256
"""The number of files and subfolders that are read in a folder. A checkpoint has fewer; a dataset takes too long."""

INCIDENTAL_SETTINGS = frozenset({"device", "dtype", "weights_dir", ENVIRONMENT})

CONFIGURATION_EXTENSIONS = frozenset({".cfg", ".conf", ".ini", ".json", ".sh", ".toml", ".yaml", ".yml"})
MAX_CONFIGURATION_BYTES = 2**18
"""A larger file is data, such as a vocabulary or a list of prompts."""

CONFIGURATION_TOKEN = re.compile(
    r"""
    \#.*                                                      # a comment
    | (?P<text> "[^"\n]*" | '[^'\n]*' | [^\s"'=:,()\[\]{}]+ )  # a quoted string or a word,
      (?P<separator> [ \t]*[:=] )?                            # which is a key if a separator follows
    """,
    re.VERBOSE,
)
"""No parser would do, because a template is not valid YAML or JSON until its placeholders are filled."""


def without_outputs(files: Mapping[str, Path]) -> dict[str, Path]:
    """Return named files without possible outputs: of a folder, only code, weights and their configurations stay."""
    kept = dict(files)
    for folder in filter(isdir, files.values()):
        content = {name: path for name, path in files.items() if path.is_relative_to(folder)}
        extensions = {".py"}
        if any(map(is_checkpoint, content)):
            extensions |= CHECKPOINT_EXTENSIONS | CONFIGURATION_EXTENSIONS
        kept = {name: path for name, path in kept.items() if name not in content or path.suffix in extensions}
    return kept


def list_setting_texts(settings: Settings) -> list[str]:
    """Return the strings in a plugin's settings that may be paths."""
    return list(list_strings([value for name, value in settings.items() if name not in INCIDENTAL_SETTINGS]))


def find_setting_files(settings: Settings, own_folders: Sequence[Path]) -> dict[str, Path]:
    """Return the files and folders that settings name, in the working directory or else in the plugin's own folders."""
    files: dict[str, Path] = {}
    for value in list_setting_texts(settings):
        found = _find_named_files(value, Path())
        for folder in own_folders if not found and not isabs(value) else ():
            candidates = _find_named_files(value, folder)
            if isfile(folder / value) or any(map(is_checkpoint, candidates)):  # Other folders match a word by chance.
                found = candidates
                break
        files |= found
    return files


def find_hub_files(settings: Settings, weights_dir: str) -> dict[str, Path]:
    """Return the "hub:" locations in settings, and the weights and configurations in them, wherever they are stored."""
    files = {}
    for _, location, path, replaced in list_local_weights("method", settings, weights_dir):
        if not location.startswith(HUB_PREFIX):
            continue
        names = [file.relative_to(path).as_posix() for file in _walk_model_files(path)]
        if location.count("/") == 1 and (entry := find_entry(location)):
            names = entry.select_files(names)
        files[location] = path
        for name in names:
            is_model_file = is_checkpoint(name) or Path(name).suffix in CONFIGURATION_EXTENSIONS
            if is_model_file and name.partition("/")[0] not in replaced:
                files[f"{location}/{name}"] = path / name
    return files


def find_metric_weights(metric: str, settings: Settings, weights_dir: str) -> dict[str, Path]:
    """Return the pretrained files that a metric loads, under the same names in `weights_dir` and in the caches."""
    files = {name: path for name, path in find_hub_files(settings, weights_dir).items() if isfile(path)}
    for _, entry in list_named_weights(metric, settings):
        if (path := find_weights(entry, weights_dir)) is not None:
            folder = path.parent if isfile(path) else path
            files |= {f"{HUB_PREFIX}{entry.repository}/{name}": folder / name for name in entry.files}
    return files


def list_program_paths(settings: Settings) -> list[str]:
    """Return the words in the command line of an external program that may be paths, and its requirements."""
    argv, templates = settings["argv"], list(settings.get("files", {}).values())
    requirements = select_requirements(parse_requirements(settings.get("requires", ())), argv, templates)
    words = list_path_words(argv, Path(expanduser(settings["cwd"])))
    return [*words, *(requirement.path for requirement in requirements)]


def find_program_files(settings: Settings) -> dict[str, Path]:
    """Return the files that the command line, templates, environment and requirements of an external program name."""
    folder = Path(expanduser(settings["cwd"]))
    required = [requirement.path for requirement in parse_requirements(settings.get("requires", ()))]
    files = find_command_files([*list_program_paths(settings), *required], folder)
    for template in settings.get("files", {}).values():
        _add_configured_files(files, template, folder)
    for variable, value in settings[ENVIRONMENT].items():
        if isfile(folder / value):
            files[f"${variable}"] = folder / value  # The values of variables are never stored.
            _follow_references(files, folder / value, folder)
    return files


def find_command_files(words: Sequence[str], folder: Path) -> dict[str, Path]:
    """Return the files that a command line leads to. Without a checkpoint, those in its scripts' text are added."""
    files = _find_named_files(words, folder)
    if not any(map(is_checkpoint, files)):
        scripts = [files[word] for word in words if word in files and word.endswith(".py")]
        defaults = [text for script in scripts for text in list_literals(script) if is_checkpoint(text)]
        files |= _find_named_files(defaults, folder)
    return files


def _find_named_files(value: object, folder: Path) -> dict[str, Path]:
    """Return the paths that the strings in a setting name, with the content of folders and the files they refer to."""
    files: dict[str, Path] = {}
    for name in list_strings(value):
        path = folder / expanduser(name)
        if isfile(path) and path.suffix not in LOG_EXTENSIONS:
            files[name] = path
            _follow_references(files, path, folder)
        else:
            files |= _list_folder(name, folder)
    return files


def _follow_references(files: dict[str, Path], file: Path, folder: Path) -> None:
    """Add the local imports of a script, or the files that a configuration names, to `files`."""
    if file.suffix == ".py":
        files |= find_script_imports(file, folder)
    is_python_configuration = file.suffix == ".py" and "config" in make_relative(file, folder)
    if file.suffix in CONFIGURATION_EXTENSIONS or is_python_configuration:
        with suppress(OSError):  # The method reports this error if it uses the file.
            if getsize(file) <= MAX_CONFIGURATION_BYTES:
                text = file.read_text("utf-8", errors="replace")
                _add_configured_files(files, text, folder, dirname(make_relative(file, folder)))


def _add_configured_files(files: dict[str, Path], text: str, folder: Path, own_folder: str = "") -> None:
    """Add the files and the folders of checkpoints that the values in a configuration name to `files`.

    Args:
        folder: The working directory, to which the values are relative.
        own_folder: The configuration's folder, relative to `folder`. A base configuration is often named from there.
    """
    tokens = CONFIGURATION_TOKEN.finditer(text)
    values = dict.fromkeys(token["text"].strip("\"'") for token in tokens if _is_value(token))
    checkpoints = [folder / expanduser(value) for value in values if is_checkpoint(value)]
    for value in values:
        for name in dict.fromkeys([normpath(value), normpath(Path(own_folder, value))]):
            path = folder / expanduser(name)
            if name in files or path.suffix in OUTPUT_EXTENSIONS:
                continue
            if isfile(path):
                files[name] = path
                _follow_references(files, path, folder)
        if any(path.is_relative_to(folder / expanduser(value)) and isfile(path) for path in checkpoints):
            continue  # The configuration selects one checkpoint of the folder into which training writes.
        content = _list_folder(value, folder)
        if any(map(is_checkpoint, content)):  # Other folders hold data or outputs, or match a word by chance.
            files |= content


def _is_value(token: re.Match[str]) -> bool:
    return bool(token["text"]) and not token["separator"]


def _list_folder(name: str, folder: Path) -> dict[str, Path]:
    """Return the folder `name` and its first files, or nothing if it is missing or contains the working directory."""
    path = folder / expanduser(name)
    if not isdir(path) or folder.resolve().is_relative_to(path.resolve()):
        return {}
    files = islice(_walk_model_files(path), MAX_FOLDER_FILES)
    return {name: path} | {(name / file.relative_to(path)).as_posix(): file for file in files}


def _walk_model_files(folder: Path) -> Iterator[Path]:
    """Yield the files below a folder in a fixed order, without hidden files, outputs and results folders."""
    for parent, folders, names in islice(os.walk(folder), MAX_FOLDER_FILES):
        if "run.json" in names and "cells" in folders:
            folders.clear()
            continue
        folders[:] = sorted(filter(is_visible, folders))
        for name in sorted(filter(is_visible, names)):
            if Path(name).suffix not in OUTPUT_EXTENSIONS and ".tfevents." not in name:
                yield Path(parent, name)
