"""Give each plugin its own local modules, so that a baseline and its fork can both import `sampler`.

One process imports several plugins when it plans a command, and when it scores with the user's metrics. A method
generates in a process of its own, where its scope is the only one; see `bench.execution.placement`.

While a plugin runs, `sys.path` and the environment have its own entries, and `sys.modules` has no local modules but its
own. Installed packages are always shared, and so are the modules that the calling program has imported. A loaded
module is not run again if it would import the same files as before, and if none of the files that were used with it has
changed. An edit therefore takes effect in a running notebook.

Outside a scope, the calling program has its own modules back. A plugin's modules and folders remain available there
unless their names are taken, for example for a thread that the plugin has started.
"""

import os
import sys
import threading
from collections import Counter
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field
from importlib.machinery import ExtensionFileLoader, ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import cache_from_source
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any
from weakref import WeakSet

from bench._system.console import escape_text, log_message
from bench._system.file_state import read_state
from bench._system.global_settings import plugin_step
from bench.config.discovery import list_python_files
from bench.config.environment import VariableChanges, apply_variable_changes, find_variable_changes, own_variables
from bench.config.importing.file_events import record_files, trace_children
from bench.config.importing.file_log import FileLog, normalize_path
from bench.config.importing.file_versions import FileVersion
from bench.config.importing.local_imports import find_local_imports, is_local
from bench.config.importing.modules import RESERVED_PACKAGES, LocalModules, get_file, is_local_spec, is_shared_name
from bench.config.importing.program_modules import ProgramModules
from bench.config.importing.spawning import describe_package

SCOPE_ATTRIBUTE = "__import_scope__"
"""The attribute of a plugin's class that holds the scope in which the class was imported."""

SECOND_COPY_NOTE = (
    "Another copy of the module `{}` was imported earlier, by another plugin or before an edit. If it can be imported "
    "only once, import it inside `generate`, which runs in a process of its own, or restart Python"
)

FRESH_COPY_WARNING = (
    "warning: the plugin gets a fresh copy of the module `{0}`, without the values that this program has set, because "
    "the module or one that it imports has changed. To share it, call importlib.reload({0}) and set the values again"
)


class ImportScope:
    """The search path, the local modules and the used files of one plugin.

    Args:
        source: The plugin's file or package, or None for an installed plugin.
        folders: The folders whose modules take precedence over other local modules.
        key: Identifies the plugin across the commands of one process: its path, or the value of its entry point.
        searches_working_directory: Whether to look there last. Only a user who names a plugin file agrees to that.

    Attributes:
        packages: Further top-level packages by name, such as the one that contains the plugin file.
        prepended, appended: The entries that the plugin has added to `sys.path`.
        stub_folders: The entries of `sys.path` for spawned processes; see `bench.config.importing.spawning`.
        variables: The environment variables that the plugin has changed.
        settings: The global settings that importing the plugin has changed; see `bench._system.global_settings`.
    """

    def __init__(
        self, source: Path | None, folders: Sequence[Path], key: Hashable, *, searches_working_directory: bool = False
    ) -> None:
        self.key = key
        self.files = FileLog(source)
        self.folders = tuple(folders)
        self.working_directory = Path.cwd()
        self._last_folders = [self.working_directory] if searches_working_directory else []
        self.packages: dict[str, Path] = {}
        self.prepended: list[str] = []
        self.appended: list[str] = []
        self.stub_folders: list[str] = []
        self.modules: dict[str, ModuleType] = {}
        # A later import of the plugin does not run again the modules that made these changes.
        self.variables = _PROCESS.variables.setdefault(key, {})
        self.settings = _PROCESS.settings.setdefault(key, {})
        self._base_path: list[str] = []

    def copy(self, key: Hashable) -> ImportScope:
        """Return a scope for one instance. Two methods of one file may put different repositories on `sys.path`."""
        scope = ImportScope(self.files.source, self.folders, (self.key, key))
        scope.working_directory = self.working_directory
        scope._last_folders = self._last_folders
        scope.packages = dict(self.packages)
        scope.prepended = list(self.prepended)
        scope.appended = list(self.appended)
        scope.stub_folders = self.stub_folders
        scope.modules = dict(self.modules)
        scope.variables = dict(self.variables)
        scope.settings = dict(self.settings)
        scope.files.copy_events(self.files)
        return scope

    def register(self) -> None:
        """Tie the scope's modules to its files. They may cache a checkpoint, and must run again if it changes."""
        with _PROCESS.lock:
            _PROCESS.add_user(self, self.modules)

    def attach(self, cls: type[Any]) -> None:
        """Mark a class as imported in this scope."""
        setattr(cls, SCOPE_ATTRIBUTE, self)

    @property
    def own_folders(self) -> list[Path]:
        """The plugin's folders and the entries that it has added to `sys.path`, in order of precedence."""
        if _PROCESS.scope is self:
            self._read_search_path()
        return list(dict.fromkeys([*map(Path, self.prepended), *self.folders, *map(Path, self.appended)]))

    @property
    def project_folders(self) -> list[Path]:
        """The folders in which every file that the plugin reads counts."""
        return [*self.own_folders, self.working_directory]

    @property
    def roots(self) -> list[Path]:
        """All folders in which the plugin finds local modules, in order of precedence."""
        return list(dict.fromkeys([*self.own_folders, *_PROCESS.list_program_roots(), *self._last_folders]))

    @contextmanager
    def activate(self) -> Iterator[None]:
        """Run the plugin's code inside the block. Inside another scope, that scope stays active."""
        with _PROCESS.lock:
            if _PROCESS.scope is not None:
                yield
                return
            outer_path = sys.path
            outer_modules = _PROCESS.local_modules.replace(self.modules)
            program_path = _PROCESS.list_program_path()
            defaults = dict.fromkeys(map(str, (*self.folders, *self._last_folders)))
            self._base_path = [*program_path, *(folder for folder in defaults if folder not in program_path)]
            self._base_path += self.stub_folders
            sys.path = [*self.prepended, *self._base_path, *self.appended]
            _PROCESS.enter(self, outer_modules, outer_path)
            try:
                with (
                    trace_children(self.files),
                    own_variables(self.variables),
                    record_files(self.files, lambda: self.project_folders),
                ):
                    yield
            finally:
                self._read_search_path()
                _PROCESS.leave()
                self.modules = _PROCESS.local_modules.restore(outer_modules)
                sys.path = outer_path
                _PROCESS.lend_folders([*self.own_folders, *self._last_folders])

    def _read_search_path(self) -> None:
        """Update `prepended` and `appended` from `sys.path`. An entry is prepended if it precedes Python's own."""
        unseen = Counter(self._base_path)
        standard_library = str(Path(os.__file__).parent)
        prepended: list[str] = []
        appended: list[str] = []
        added = appended if standard_library in sys.path else prepended
        for entry in reversed(sys.path):
            if unseen[entry]:
                unseen[entry] -= 1
            elif isinstance(entry, str):
                added[:0] = map(str, _normalize_entries([entry]))
            if entry == standard_library:
                added = prepended
        self.prepended = list(dict.fromkeys(prepended))
        self.appended = list(dict.fromkeys(appended))

    def find_own_spec(self, name: str, default: ModuleSpec | None) -> ModuleSpec | None:
        """Return a top-level module of this plugin. `default` is the local module that Python would import."""
        own = PathFinder.find_spec(name, list(map(str, self.own_folders)))
        if own is not None and own.loader is not None:
            return own
        if name in self.packages:
            return describe_package(name, [str(self.packages[name])])
        if own is None:
            return default or _PROCESS.borrow_spec(name, self.files.source)
        portions = list(own.submodule_search_locations or ())
        if default is not None and default.loader is None:
            portions += default.submodule_search_locations or ()
        elif default is not None and not any(next(Path(portion).rglob("*.py"), None) for portion in portions):
            return default  # The plugin's folder of this name holds only data.
        return describe_package(name, list(dict.fromkeys(portions)))


def get_scope(cls: type[Any]) -> ImportScope | None:
    """Return the scope in which a plugin's class was imported, or None for a built-in class."""
    scope: ImportScope | None = vars(cls).get(SCOPE_ATTRIBUTE)
    return scope


@contextmanager
def use_modules_of(cls: type[Any]) -> Iterator[None]:
    """Run a short call of a method or metric whose result is not stored. Its changes to the process are undone."""
    scope = get_scope(cls)
    with _PROCESS.lock if scope is not None else nullcontext():
        if scope is None or _PROCESS.scope is not None:
            yield
            return
        with plugin_step(with_directory=True), scope.copy(cls.__qualname__).activate():
            yield


def note_program_modules() -> None:
    """Take note of the local modules that the calling program has imported since the last plugin."""
    with _PROCESS.lock:
        _PROCESS.program_modules.update(_PROCESS.local_modules.list_loaded(), _PROCESS.local_modules.left_by_plugins)


def list_program_modules() -> dict[str, ModuleType]:
    """Return the local modules that the calling program has imported itself, and may have configured."""
    with _PROCESS.lock:
        return _PROCESS.program_modules.select(_PROCESS.local_modules.list_loaded())


def is_imported_by_plugin(library: str) -> bool:
    """Return whether a plugin, and not the calling program, was the first to import an installed package."""
    return library in _PROCESS.local_modules.plugin_libraries


def forget_outdated_modules() -> None:
    """Make the next import of a module run it again if a file that was used with it has changed.

    A module of the calling program runs again only if its own code was edited, because it holds the program's values.
    """
    with _PROCESS.lock:
        if _PROCESS.imports:
            note_program_modules()
        imports = [loaded for copies in _PROCESS.imports.values() for loaded in copies]
        logs = {log for loaded in imports for log in loaded.users.values()}
        outdated_logs = {log for log in logs if not log.is_current()}
        for loaded in imports:
            is_edited = not all(version.is_current() for version in loaded.files.values())
            if loaded.module in _PROCESS.program_modules:
                _PROCESS.outdated.discard(loaded.module)
                if is_edited:
                    _PROCESS.imports[loaded.name].remove(loaded)
            elif is_edited or not outdated_logs.isdisjoint(loaded.users.values()):
                _PROCESS.outdated.add(loaded.module)
                _PROCESS.imports[loaded.name].remove(loaded)


def get_plugin_variables() -> dict[str, str]:
    """Return the environment variables that plugins have set in this process, for example with `load_dotenv`."""
    return {name: new for changes in _PROCESS.variables.values() for name, (_, new) in changes.items() if new}


def list_program_roots() -> list[Path]:
    """Return the folders in which the calling program finds local modules."""
    return _PROCESS.list_program_roots()


def list_plugin_folders() -> list[str]:
    """Return the entries of `sys.path` that plugins have left there."""
    return [entry for entry in sys.path if _PROCESS.lent_folders.get(entry) is entry]


def mark_plugin_folders(folders: Collection[str]) -> None:
    """Mark the entries of `sys.path` that a new process has inherited from the plugins of its parent."""
    _PROCESS.lent_folders |= {entry: entry for entry in sys.path if entry in folders}


# -- importing ---------------------------------------------------------------------------------------------------------


@dataclass(eq=False)
class _Import:
    """A local module that has been run.

    Attributes:
        parent: Its package, unless that is a namespace package.
        before: The search path with which it ran, or None if the calling program imported it.
        after: `sys.path` after it ran, or None if it did not change that.
        roots: The `ImportScope.roots` in which it found its own imports.
        modules, files: The modules and files that it loaded while it ran, including itself.
        variables: The environment variables that it changed while it ran.
        users: The files of each scope that uses it, by the scope's key.
    """

    name: str
    file: Path
    module: ModuleType
    parent: ModuleType | None
    before: list[Path] | None
    after: list[str] | None
    roots: list[Path]
    modules: dict[str, ModuleType]
    files: dict[Path, FileVersion]
    variables: VariableChanges = field(default_factory=dict)
    users: dict[Hashable, FileLog] = field(default_factory=dict)

    def add_user(self, scope: ImportScope) -> None:
        """Register a scope, which takes over from the same plugin's scope in an earlier command."""
        earlier = self.users.get(scope.key)
        if earlier is not None and earlier is not scope.files:
            scope.files.inherit(earlier)
        self.users[scope.key] = scope.files

    def is_valid_in(self, scope: ImportScope) -> bool:
        """Return whether running the module again in the active scope would give the same result."""
        if self.parent is not _get_regular_parent(self.name):
            return False
        for name, module in self.modules.items():
            is_replaced = name != self.name and sys.modules.get(name, module) is not module
            if get_file(module) is not None and (is_replaced or module in _PROCESS.outdated):
                return False
        if self.before == _describe_search_path(scope):
            return True
        if self.before is None:  # The check of a package covers its modules.
            return self.parent is not None or self._imports_same_files(scope)
        return self.after is None and self._imports_same_files(scope)

    def _imports_same_files(self, scope: ImportScope) -> bool:
        """Return whether the module, or any part of the package, would import the same files in another scope."""
        files = list_python_files(self.file.parent) if self.file.name == "__init__.py" else [self.file]
        imported = set(find_local_imports(files, self.roots, RESERVED_PACKAGES).values())
        if imported != set(find_local_imports(files, scope.roots, RESERVED_PACKAGES).values()):
            return False
        if self.before is not None:
            return True
        needed = {*files, *imported}
        loaded = [module for module in _PROCESS.outer_modules.values() if get_file(module) in needed]
        return not any(map(_PROCESS.is_outdated, loaded))


def _get_regular_parent(name: str) -> ModuleType | None:
    """Return the local package that contains a module, unless it is a namespace package."""
    parent_name = name.rpartition(".")[0]
    parent = sys.modules.get(parent_name)
    if parent is None or is_shared_name(parent_name) or get_file(parent) is None:
        return None
    return parent


def _describe_search_path(scope: ImportScope) -> list[Path]:
    return [*scope.folders, *scope.packages.values(), *_normalize_entries(_list_path_without_stubs(scope))]


def _normalize_entries(entries: Sequence[str]) -> list[Path]:
    """Return entries of `sys.path` as absolute paths. Without a working directory, relative entries are omitted."""
    try:
        return list(map(normalize_path, entries))
    except FileNotFoundError:  # A plugin has deleted it. Python's imports then skip these entries too.
        return [normalize_path(entry) for entry in entries if Path(entry).is_absolute()]


def _list_path_without_stubs(scope: ImportScope) -> list[str]:
    return [entry for entry in sys.path if entry not in scope.stub_folders]


class _SourceLoader(SourceFileLoader):
    """Runs a local module, unless the active scope can use a copy that is already loaded."""

    def get_code(self, fullname: str) -> CodeType | None:
        """Ignore bytecode that is older than the source. Python misses an edit that keeps the size and the second."""
        source = read_state(Path(self.path))
        bytecode = read_state(Path(cache_from_source(self.path)))
        if source is not None and bytecode is not None and bytecode.modified_ns <= source.changed_ns:
            return self.source_to_code(self.get_data(self.path), self.path)
        return super().get_code(fullname)

    def exec_module(self, module: ModuleType) -> None:
        """Run the module, or put a loaded copy into `sys.modules`, from which the import statement takes it."""
        scope = _PROCESS.scope
        is_import_statement = getattr(module.__spec__, "_initializing", False)  # It is false for `importlib.reload`.
        if scope is None or not is_import_statement:
            super().exec_module(module)
            return
        file = normalize_path(self.path)
        loaded = next((loaded for loaded in _PROCESS.find_copies(self.name, file) if loaded.is_valid_in(scope)), None)
        if loaded is None:
            loaded = self._run(module, file, scope)
        else:
            _reuse(loaded, scope)
        copies = _PROCESS.imports.setdefault(self.name, [])
        if loaded not in copies:
            copies.append(loaded)
        _PROCESS.add_user(scope, loaded.modules)

    def _run(self, module: ModuleType, file: Path, scope: ImportScope) -> _Import:
        before = _describe_search_path(scope)
        known_modules = set(_PROCESS.local_modules.list_loaded()) - {self.name}
        known_files = set(scope.files.used) - {file}
        environment = dict(os.environ)
        scope.files.add_code(file)
        program_copy = _PROCESS.outer_modules.get(self.name)
        if program_copy in _PROCESS.program_modules and get_file(program_copy) == file:
            log_message(escape_text(FRESH_COPY_WARNING.format(self.name)))
        try:
            super().exec_module(module)
        except (AssertionError, KeyError, RuntimeError, ValueError) as error:  # Registries raise these for duplicates.
            if self.name in _PROCESS.outer_modules and not getattr(error, "__notes__", None):
                error.add_note(SECOND_COPY_NOTE.format(self.name))
            raise
        loaded = _PROCESS.local_modules.list_loaded()
        return _Import(
            self.name,
            file,
            sys.modules.get(self.name, module),  # A module may put another object in its place.
            _get_regular_parent(self.name),
            before,
            after=None if _describe_search_path(scope) == before else _list_path_without_stubs(scope),
            roots=scope.roots,
            modules={name: other for name, other in loaded.items() if name not in known_modules},
            files={path: version for path, version in scope.files.used.items() if path not in known_files},
            variables=find_variable_changes(environment),
        )


def _reuse(loaded: _Import, scope: ImportScope) -> None:
    """Repeat the effects of a module's import on the environment, `sys.path`, `sys.modules` and the log of files."""
    apply_variable_changes(loaded.variables)
    if loaded.after is not None:
        sys.path[:] = [*loaded.after, *scope.stub_folders]
    sys.modules[loaded.name] = loaded.module
    _PROCESS.local_modules.add(loaded.modules)
    scope.files.used = loaded.files | scope.files.used


class _ExtensionLoader(ExtensionFileLoader):
    """Loads a compiled module only once, because many do not support more."""

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        """Return the module that was loaded from this file before, or load it."""
        loaded = _PROCESS.extensions.get(self.path) or _PROCESS.outer_modules.get(self.name)
        if loaded is None or get_file(loaded) != normalize_path(self.path):
            loaded = super().create_module(spec)
            super().exec_module(loaded)
        _PROCESS.extensions[self.path] = loaded
        return loaded

    def exec_module(self, module: ModuleType) -> None:
        """Do nothing, because `create_module` has initialized the module."""


class _Process:
    """The state that all scopes share. It is also the import hook while a scope is active.

    Attributes:
        scope: The active scope, or None.
        outer_modules: The local modules that the active scope hides.
        imports: The loaded copies of each local module.
        outdated: The modules that must not be used again.
        variables, settings: The `ImportScope.variables` and `ImportScope.settings` of each plugin, by its key.
        lent_folders: The entries that plugins have left on `sys.path`. Entries are compared by identity, because the
            calling program may add the same path itself.
    """

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.local_modules = LocalModules()
        self.scope: ImportScope | None = None
        self.outer_modules: dict[str, ModuleType] = {}
        self.imports: dict[str, list[_Import]] = {}
        self.outdated: WeakSet[ModuleType] = WeakSet()
        self.extensions: dict[str, ModuleType] = {}
        self.program_modules = ProgramModules()
        self.variables: dict[Hashable, VariableChanges] = {}
        self.settings: dict[Hashable, dict[str, Any]] = {}
        self._outer_path: list[str] = []
        self.lent_folders: dict[str, str] = {}
        self._borrowed: set[tuple[Path | None, str]] = set()

    def enter(self, scope: ImportScope, outer_modules: dict[str, ModuleType], outer_path: list[str]) -> None:
        """Start to serve the imports of a scope."""
        self.scope = scope
        self.outer_modules = outer_modules
        self._outer_path = outer_path
        sys.meta_path.insert(sys.meta_path.index(PathFinder), self)

    def leave(self) -> None:
        """Undo `enter`."""
        sys.meta_path.remove(self)
        self.scope = None
        self.outer_modules = {}

    def list_program_path(self) -> list[str]:
        """Return `sys.path` without the folders of plugins."""
        entries = sys.path if self.scope is None else self._outer_path
        return [entry for entry in entries if self.lent_folders.get(entry) is not entry]

    def list_program_roots(self) -> list[Path]:
        """Return the folders in which the calling program finds local modules."""
        return list(filter(is_local, _normalize_entries(self.list_program_path())))

    def lend_folders(self, folders: Sequence[Path]) -> None:
        """Keep the folders of a plugin on `sys.path` outside its scope."""
        for folder in map(str, folders):
            if folder not in sys.path:
                sys.path.append(self.lent_folders.setdefault(folder, folder))

    def borrow_spec(self, name: str, source: Path | None) -> ModuleSpec | None:
        """Return a module from the folder of another plugin, if only one has it. A fork may lack it by mistake."""
        folders = [entry for entry in self._outer_path if self.lent_folders.get(entry) is entry]
        specs = [spec for folder in folders if (spec := PathFinder.find_spec(name, [folder]))]
        if len(specs) != 1:
            return None
        (spec,) = specs
        if spec.loader is None:
            return describe_package(name, list(spec.submodule_search_locations or ()))
        if source is not None and (source, name) not in self._borrowed:
            self._borrowed.add((source, name))
            log_message(
                escape_text(f"warning: {source} has no module `{name}`, and gets {spec.origin} of another plugin")
            )
        return spec

    def add_user(self, scope: ImportScope, modules: Mapping[str, ModuleType]) -> None:
        """Register a scope as a user of some modules."""
        for name, module in modules.items():
            for loaded in self.imports.get(name, ()):
                if loaded.module is module:
                    loaded.add_user(scope)

    def is_outdated(self, module: ModuleType) -> bool:
        """Return whether a loaded module must not be used again."""
        if module in self.program_modules:
            return self.program_modules.is_edited(module)
        return module in self.outdated

    def find_copies(self, name: str, file: Path) -> list[_Import]:
        """Return the loaded copies of a file, starting with the one that the calling program has imported."""
        copies = [loaded for loaded in self.imports.get(name, ()) if loaded.file == file]
        module = self.outer_modules.get(name)
        if module is None or get_file(module) != file or self.is_outdated(module):
            return copies
        if any(loaded.module is module for loaded in copies):
            return sorted(copies, key=lambda loaded: loaded.module not in self.program_modules)
        package = self.outer_modules.get(name.rpartition(".")[0])
        parent = package if package is not None and get_file(package) else None
        files = {file: FileVersion(file)}
        own = _Import(name, file, module, parent, None, None, self.list_program_roots(), {name: module}, files)
        return [own, *copies]

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        """Return the spec of a local module, or None to leave the module to Python."""
        scope = self.scope
        if scope is None:
            return None
        if is_shared_name(name):
            return None
        if path is None:
            finders = sys.meta_path[sys.meta_path.index(self) + 1 :]
            default = next(filter(None, (finder.find_spec(name, None, target) for finder in finders)), None)
            spec = scope.find_own_spec(name, default) if default is None or is_local_spec(default) else None
        elif self.local_modules.may_be_local(name):
            spec = PathFinder.find_spec(name, path, target)
        else:
            return None
        if spec is None or not is_local_spec(spec):
            return None
        if isinstance(spec.loader, SourceFileLoader):
            spec.loader = _SourceLoader(name, spec.loader.path)
        elif isinstance(spec.loader, ExtensionFileLoader):
            spec.loader = _ExtensionLoader(name, spec.loader.path)
        return spec


_PROCESS = _Process()
"""Like `sys.modules`, this state belongs to the process."""
