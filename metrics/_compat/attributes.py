"""Forward reads, writes and deletions of deprecated module attributes to their current location."""

from __future__ import annotations

import dis
import sys
from importlib import import_module
from types import FrameType, ModuleType
from typing import Any, ClassVar

from metrics._compat.table import NameTable
from metrics._compat.warning import warn_deprecated


class _StarImported(str):
    """A deprecated name in `__all__`. A star import binds it without a warning, since the caller may never use it."""


def _is_star_import(frame: FrameType) -> bool:
    """Return whether a frame is executing `from module import *`, which is an intrinsic call since Python 3.12."""
    return dis.opname[frame.f_code.co_code[frame.f_lasti]] in ("IMPORT_STAR", "CALL_INTRINSIC_1")


class ForwardingModule(ModuleType):
    """A module with deprecated attributes, or the stand-in for a module that moved.

    Writes are forwarded too, so that patching an old name changes the object that the benchmark uses. Patching tools
    undo a write by deleting the attribute, so a deletion restores the value that the last write replaced.

    The private methods use name mangling, because a module's own globals would otherwise hide them.
    """

    _name_table: ClassVar[NameTable]
    _locations: ClassVar[dict[tuple[str, str], tuple[str, str]]]
    _replaced_values: ClassVar[dict[tuple[ModuleType, str], list[Any]]]

    @classmethod
    def for_table(cls, table: NameTable) -> type[ForwardingModule]:
        """Return the module class that forwards according to a table."""
        return type(cls.__name__, (cls,), {"_name_table": table, "_locations": {}, "_replaced_values": {}})

    def __getattr__(self, name: str) -> Any:
        submodule = f"{self.__name__}.{name}"
        if location := self.__forward(name):
            return getattr(*location)
        if name.isidentifier() and not name.startswith("__") and self._name_table.is_old_module(submodule):
            return import_module(submodule)
        raise AttributeError(f"module {self.__name__!r} has no attribute {name!r}")

    def __setattr__(self, name: str, value: Any) -> None:
        if isinstance(value, ModuleType) and value.__name__ == f"{self.__name__}.{name}":
            # The import system binds a submodule. An old submodule must not hide a current name, such as `bench.run`.
            if self._name_table.source_file(value.__name__) or not self.__locate(self.__name__, name):
                vars(self)[name] = value
        elif name == "__all__":
            vars(self)[name] = value
        elif name not in vars(self) and (location := self.__forward(name)):
            if hasattr(*location):
                self._replaced_values.setdefault(location, []).append(getattr(*location))
            setattr(*location, value)
        else:
            super().__setattr__(name, value)

    def __delattr__(self, name: str) -> None:
        location = None if name in vars(self) else self.__forward(name)
        if location is None:
            super().__delattr__(name)
        elif self._replaced_values.get(location):
            setattr(*location, self._replaced_values[location].pop())
        else:
            delattr(*location)

    def __dir__(self) -> list[str]:
        current = self._name_table.current_module(self.__name__)
        return list(vars(self)) if current in (None, self.__name__) else dir(import_module(current))

    def __reduce__(self) -> tuple[Any, ...]:
        # cloudpickle, which Ray uses, pickles plain modules by name but does not recognize subclasses.
        return import_module, (self.__name__,)

    @property
    def __all__(self) -> list[str]:
        """The names that a star import binds: the current public names and the deprecated ones.

        `__all__` marks a module as public, so an internal module shows it only to the star import itself.
        """
        table = self._name_table
        exists = table.source_file(self.__name__) is not None
        if exists and "__all__" not in vars(self) and not _is_star_import(sys._getframe(1)):
            raise AttributeError("__all__")
        modules = [self.__name__] if exists else table.successors(self.__name__)
        names: list[str] = []
        for module in filter(None, map(table.current_module, modules)):
            namespace = vars(import_module(module))
            names += namespace.get("__all__", [name for name in namespace if not name.startswith("_")])
        deprecated = [name for name in table.old_attributes(self.__name__) if not name.startswith("_")]
        return list(dict.fromkeys([*names, *map(_StarImported, deprecated)]))

    def __forward(self, name: str) -> tuple[ModuleType, str] | None:
        """Return the current module and name of a deprecated attribute and warn, or return None if there is none."""
        if name.startswith("__") or not name.isidentifier():
            return None
        # Locations are remembered so that an attribute can be set again after it was deleted.
        key = (self.__name__, str(name))
        location = self._locations.get(key) or self.__locate(*key)
        if location is None or location == key:
            return None
        self._locations[key] = location
        if not isinstance(name, _StarImported):
            self.__warn(name, *location)
        return import_module(location[0]), location[1]

    def __locate(self, module: str, name: str) -> tuple[str, str] | None:
        """Follow the table from an attribute to the existing module that defines it."""
        table = self._name_table
        exists = table.source_file(module) is not None
        if exists and name in vars(import_module(module)):
            value = vars(import_module(module))[name]
            is_submodule = isinstance(value, ModuleType) and value.__name__ == f"{module}.{name}"
            return None if is_submodule else (module, name)
        if f"{module}:{name}" in table.attributes:
            new_module, _, new_name = table.attributes[f"{module}:{name}"].partition(":")
            return self.__locate(new_module, new_name)
        if table.source_file(f"{module}.{name}"):
            return None
        return next(filter(None, (self.__locate(new, name) for new in table.successors(module))), None)

    def __warn(self, name: str, new_module: str, new_name: str) -> None:
        if new_name == name and new_module == self._name_table.current_module(self.__name__):
            warn_deprecated(self.__name__, new_module)  # the same text as for the import, so Python shows it once
        else:
            warn_deprecated(f"{self.__name__}.{name}", self._name_table.replacement(f"{new_module}:{new_name}"))
