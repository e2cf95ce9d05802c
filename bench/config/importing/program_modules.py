"""Keep track of the local modules that the calling program has imported, and of edits to their source.

A plugin shares such a module, with the values that the program has set in it, unless its source was edited afterwards.
"""

import inspect
import marshal
import sys
from collections.abc import Container, Iterator, Mapping
from importlib.machinery import ModuleSpec
from importlib.util import MAGIC_NUMBER, cache_from_source
from pathlib import Path
from types import CodeType, FunctionType, ModuleType
from typing import NamedTuple
from weakref import WeakKeyDictionary

from bench.config.importing.file_versions import FileVersion
from bench.config.importing.modules import changed_since_start, get_file

BYTECODE_HEADER_BYTES = 16
"""The length of the header of a .pyc file, as in PEP 552."""


class _Sighting(NamedTuple):
    """The state of a module when a command first saw it. `importlib.reload` gives the module a new `spec`."""

    spec: ModuleSpec | None
    source: FileVersion | None
    was_edited: bool


class ProgramModules:
    """The set of local modules that belong to the calling program."""

    def __init__(self) -> None:
        self._sightings: WeakKeyDictionary[ModuleType, _Sighting] = WeakKeyDictionary()

    def __contains__(self, module: object) -> bool:
        """Return whether the program has imported a module."""
        return isinstance(module, ModuleType) and module in self._sightings

    def select(self, modules: Mapping[str, ModuleType]) -> dict[str, ModuleType]:
        """Return the subset of `modules` that the program has imported."""
        return {name: module for name, module in modules.items() if module in self}

    def update(self, loaded: Mapping[str, object], left_by_plugins: Container[ModuleType]) -> None:
        """Add the program's new modules. One that a plugin imported first counts once the program refers to it."""
        # `id` calls the audit hooks, which is slow for thousands of values. `isinstance` would load lazy objects.
        values = list_program_values() if loaded else ()
        held = {id(value) for value in values if issubclass(type(value), ModuleType)}
        for module in loaded.values():
            if not isinstance(module, ModuleType):
                continue
            if module in left_by_plugins and module not in self and id(module) not in held:
                continue
            spec = object.__getattribute__(module, "__dict__").get("__spec__")
            if module not in self or self._sightings[module].spec is not spec:
                file = get_file(module)
                was_edited = file is not None and changed_since_start(module) and _has_other_code(module, file)
                self._sightings[module] = _Sighting(spec, None if file is None else FileVersion(file), was_edited)

    def is_edited(self, module: ModuleType) -> bool:
        """Return whether the source of one of these modules has changed since the program imported it."""
        _, source, was_edited = self._sightings[module]
        return was_edited or (source is not None and not source.is_current())


def list_program_values() -> Iterator[object]:
    """Yield the global and local variables of the program's functions that have called the benchmark."""
    frame = inspect.currentframe()
    while frame is not None:
        if not str(frame.f_globals.get("__name__")).startswith("bench."):
            yield from list(frame.f_globals.values())
            yield from list(frame.f_locals.values())
        frame = frame.f_back


def _has_other_code(module: ModuleType, file: Path) -> bool:
    """Return whether a module was imported from other source code than its file has now.

    The file's age does not tell, because a notebook may write a module and import it afterwards. The import has left
    its bytecode in the cache. Without that cache, only the module's functions can be compared.
    """
    if file.suffix != ".py":
        return False
    try:
        current = compile(file.read_bytes(), str(file), "exec", dont_inherit=True)
    except OSError, SyntaxError, ValueError:  # Importing the file again reports the error.
        return True
    cache = Path(cache_from_source(str(file)))
    bytecode = cache.read_bytes() if cache.is_file() and not sys.dont_write_bytecode else b""
    if bytecode.startswith(MAGIC_NUMBER):
        return bool(marshal.loads(bytecode[BYTECODE_HEADER_BYTES:]) != current)  # noqa: S302 - Python has run this file
    definitions = set(_list_definitions(current))
    return any(code.co_filename == str(file) and code not in definitions for code in _list_loaded_functions(module))


def _list_definitions(code: CodeType) -> Iterator[CodeType]:
    """Yield the code of all functions and classes that some code defines, at any depth."""
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield constant
            yield from _list_definitions(constant)


def _list_loaded_functions(module: ModuleType) -> list[CodeType]:
    """Return the code of a module's functions and of the methods of its classes."""
    values = list(vars(module).values())
    values += [member for value in values if isinstance(value, type) for member in vars(value).values()]
    return [value.__code__ for value in values if isinstance(value, FunctionType)]
