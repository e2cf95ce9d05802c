"""Compare the fingerprints of stored results with the files of a method or metric as they are now."""

import os
from pathlib import Path, PurePosixPath
from typing import Any

from bench._system.file_state import read_state
from bench.config.importing.file_log import normalize_path
from bench.config.importing.file_versions import UNKNOWN, has_same_content
from bench.config.importing.hub_cache import BRANCH_NAME, BranchFile, get_default_cache
from bench.config.importing.local_imports import is_local
from bench.config.importing.saved_contents import is_cache_content, remember_content, was_last_saved_by_model
from bench.config.profile_sections import Settings
from bench.identity.comparison import (
    IGNORED,
    LOCATION_SEPARATOR,
    PLACEHOLDERS,
    Fingerprints,
    is_checkpoint,
    is_guess,
    is_inside,
    list_differences,
    strip_location,
)
from bench.identity.guessed_checkpoints import refresh_guess
from bench.identity.keys import content_key
from bench.identity.named_files import CONFIGURATION_EXTENSIONS
from bench.identity.plugin_files import IN_HUB_CACHE, IN_WEIGHTS_DIR, WEIGHTS_DIR, Identity, read_versions
from bench.identity.private_files import tag_secret
from generators.paths import exists, is_dir


class CurrentIdentity(Identity):
    """The identity of a plugin as the planner sees it. Each file is hashed once."""

    def __init__(self, cls: type[Any], settings: Settings, run_weights_dir: str = "") -> None:
        super().__init__(cls, settings, run_weights_dir)
        self._current: dict[Path, str] = {}
        self._changes: dict[frozenset[tuple[str, str]], list[str]] = {}

    def list_changes(self, stored: Fingerprints) -> list[str]:
        """Return the files whose content differs from stored fingerprints, apart from the plugin's own source.

        A file that is not on this machine is skipped, unless another checkpoint in its folder may take its place.
        """
        key = frozenset(stored.items())
        if key not in self._changes:
            others = {name: fingerprint for name, fingerprint in stored.items() if name not in self._own_code}
            others = self._without_settled_guesses(others)
            current = self._compute_current(others)
            names = list_differences(others, current)
            if not any(map(is_checkpoint, current)):
                names = [name for name in names if not name.endswith(" (removed)")]
            changed = [name for name in others if strip_location(name) in names]
            outputs = {strip_location(name) for name in changed if self._is_cache(name, others[name], current)}
            self._changes[key] = [self._show_weights_dir(name) for name in names if name not in outputs]
        return self._changes[key]

    def _is_cache(self, name: str, stored: str, current: Fingerprints) -> bool:
        """Return whether a changed file is a cache or a counter. If so, the next video must find that out too."""
        path, now = self._locate(name), current.get(strip_location(name), "")
        is_cache = is_cache_content(path, stored, now) or was_last_saved_by_model(path)
        if is_cache and not is_cache_content(path, now):
            remember_content(path, now)
        return is_cache

    def _without_settled_guesses(self, stored: Fingerprints) -> dict[str, str]:
        """Return stored fingerprints without the guesses that `requires` has since ended by naming checkpoints."""
        required = [self._home / table["path"] for table in self._settings["requires"]] if self._is_program else []
        required = [normalize_path(path) for path in required]
        named = [path for path in self.files.values() if is_checkpoint(path.name)]
        if not any(path.resolve().is_relative_to(folder.resolve()) for path in named for folder in required):
            return dict(stored)
        folders = [path.resolve() for path in self.files.values()]
        return {
            name: value
            for name, value in stored.items()
            if not is_guess(value) or any(map(self._locate(name).resolve().is_relative_to, folders))
        }

    def list_source_changes(self, stored: Fingerprints) -> list[str]:
        """Return the plugin's file, or the Python files of its package, that were edited, added or removed."""
        current = self._compute_current(stored)
        own = [name for name in self._own_code if stored.get(name, IGNORED) != IGNORED]
        changes = [name for name in own if not has_same_content(stored[name], current.get(name, ""))]
        package = next(iter(self._list_package_files()), "")
        if package in stored:
            changes += [f"{name} (new)" for name in self._own_code if name not in stored]
            modules = [name for name in stored if is_inside(name, package) and name.endswith(".py")]
            changes += [f"{name} (removed)" for name in modules if name not in self._own_code]
        return sorted(changes)

    def hash_source(self, stored: Fingerprints | None = None) -> str:
        """Return a hash of the plugin's file or of its package's Python files, as stored or as they are now."""
        if stored is None:
            stored = self._compute_current(dict.fromkeys(self._own_code, UNKNOWN))
        package = next(iter(self._list_package_files()), None)
        names = self._own_code
        if package is not None:
            names = [name for name in stored if name.endswith(".py") and is_inside(name, package)]
        return content_key({name: stored.get(name) for name in names})

    def accept_changes(self, stored: Fingerprints) -> dict[str, str]:
        """Return stored fingerprints as if the current files had produced the result."""
        current = self._compute_current(stored)
        accepted = dict(stored)
        for name, fingerprint in stored.items():
            now = current.pop(strip_location(name), None)
            if now is None:
                is_removed = any(is_inside(strip_location(name), strip_location(other)) for other in stored)
                accepted[name] = IGNORED if is_removed else fingerprint
            elif fingerprint not in PLACEHOLDERS and not has_same_content(fingerprint, now):
                # Both versions of a method's source find its video, so it must differ from neither.
                is_source = name in self._own_code and not self._is_metric
                accepted[name] = IGNORED if is_source else tag_secret(self._locate(name), now)
        return accepted | dict.fromkeys(filter(is_checkpoint, current), IGNORED)

    def follow_weights_dir(self, stored: Fingerprints, earlier_dir: str) -> Fingerprints:
        """Return fingerprints that refer to the current `weights_dir`, although they were stored with another one."""
        if self._weights_dir is None or earlier_dir == self._settings[WEIGHTS_DIR]:
            return stored
        earlier_folder = normalize_path(os.path.expanduser(earlier_dir))  # noqa: PTH111
        followed = dict(stored)
        for name in stored:
            path = self._locate(name)
            if LOCATION_SEPARATOR not in name or name.startswith(IN_WEIGHTS_DIR) or path.suffix == ".py":
                continue
            folders = [folder for folder in path.parents if folder == earlier_folder]
            if (
                not earlier_dir and path.suffix not in CONFIGURATION_EXTENSIONS
            ):  # The plugin has chosen a folder itself.
                folders = list(reversed(path.parents))
            for relative in (path.relative_to(folder).as_posix() for folder in folders):
                if exists(self._weights_dir / relative):
                    followed[f"{IN_WEIGHTS_DIR}/{relative}"] = followed.pop(name)
                    break
        return followed

    def _show_weights_dir(self, name: str) -> str:
        is_in_weights_dir = self._weights_dir is not None and name.partition("/")[0] == WEIGHTS_DIR
        return name.replace(WEIGHTS_DIR, self._settings[WEIGHTS_DIR].rstrip("/"), 1) if is_in_weights_dir else name

    def _locate(self, name: str) -> Path:
        """Return the path that a stored name has now."""
        if name in self.files:
            return self.files[name]
        if name.startswith("$") and name[1:] in self._variables:
            return self._locate_variable(name[1:])
        if name.startswith(IN_WEIGHTS_DIR):
            return normalize_path(f"{self._weights_dir or Path.cwd()}{name.removeprefix(IN_WEIGHTS_DIR)}")
        location, _, relative = name.rpartition(LOCATION_SEPARATOR)
        if location and BRANCH_NAME.fullmatch(relative):
            cache = get_default_cache() if location == IN_HUB_CACHE else self._home / location
            return _find_successor(BranchFile(cache, relative).locate())
        folders = [self._home] if location else [self._home, Path()]
        candidates = [normalize_path(folder / form) for form in _list_module_forms(name) for folder in folders]
        return next(filter(read_state, candidates), candidates[0])

    def _compute_current(self, stored: Fingerprints) -> dict[str, str]:
        """Return the current fingerprints of stored files. Other files that the plugin may load are `UNKNOWN`."""
        current = dict.fromkeys(self.files, UNKNOWN)
        for name in (name for name in stored if LOCATION_SEPARATOR in name and "/*" in name):  # A search's pattern.
            depth = name.count("/*")
            folder = self._locate(name).parents[depth - 1]
            found = (path.relative_to(folder) for path in folder.glob(name[name.index("/*") + 1 :]))
            current |= {str(PurePosixPath(strip_location(name)).parents[depth - 1] / path): UNKNOWN for path in found}
        files = {strip_location(name): self._locate(name) for name in stored if stored[name] not in PLACEHOLDERS}
        guesses = {strip_location(name): value for name, value in stored.items() if is_guess(value)}
        self._current |= {
            path: refresh_guess(path, guesses[name])
            for name, path in files.items()
            if name in guesses and path not in self._current
        }
        missing = {name: path for name, path in files.items() if path not in self._current}
        self._current |= {path: version.fingerprint for path, version in read_versions(missing).items()}
        self._current |= {path: path.resolve().name for path in missing.values() if is_dir(path)}
        for name, path in files.items():
            current.pop(name, None)
            if self._current.get(path) and (path.suffix != ".py" or is_local(path)):
                current[name] = self._current[path]
        return current


def _list_module_forms(name: str) -> list[str]:
    """Return a stored name, followed by the names that its module has if it has become a package, or the reverse."""
    stem = name.removesuffix(".py")
    if stem == name:
        return [name]
    package = stem.removesuffix("/__init__").removesuffix("/__main__")
    return [name, f"{package}.py"] if package != stem else [name, f"{stem}/__main__.py", f"{stem}/__init__.py"]


def _find_successor(file: Path) -> Path:
    """Return a file of a Hub snapshot or, if the snapshot lacks that checkpoint, one that has taken its place."""
    if exists(file) or not is_checkpoint(file.name):
        return file
    return min((other for other in file.parent.glob("*") if is_checkpoint(other.name)), default=file)
