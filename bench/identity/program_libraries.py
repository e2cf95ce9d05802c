"""Find the installed libraries that a plugin has in common with the calling program, which may have configured them."""

import re
import sys
from collections.abc import Iterable
from functools import cache
from importlib.metadata import PackageNotFoundError, packages_distributions, requires
from types import FunctionType, ModuleType

from bench.config.environment import OUR_PACKAGES
from bench.config.importing.modules import LIBRARIES, MAIN_MODULES, RESERVED_PACKAGES, is_local_module
from bench.config.importing.program_modules import list_program_values
from bench.config.importing.scopes import is_imported_by_plugin, list_program_modules
from bench.requirements import select_requirements

NOT_LIBRARIES = frozenset({*RESERVED_PACKAGES, *OUR_PACKAGES, *MAIN_MODULES})


def select_program_libraries(packages: Iterable[str]) -> set[str]:
    """Return those of a plugin's top-level imports that the program has imported, and that the benchmark does not use.

    A library that a plugin imported first counts once the program refers to it.
    """
    loaded = _omit_dependencies(filter(_is_loaded_library, packages))
    referenced = _list_referenced_libraries() if loaded else set()
    return {name for name in loaded if name in referenced or not is_imported_by_plugin(name)}


def list_libraries_at_risk(packages: set[str]) -> set[str]:
    """Return the libraries that the program refers to, and that a plugin with these top-level imports may use."""
    referenced = _list_referenced_libraries()
    libraries = {name for name in packages if name not in sys.modules or _is_loaded_library(name)}
    if referenced and _omit_dependencies(libraries):  # An unknown library may import any other.
        return referenced
    return referenced & packages


def _list_referenced_libraries() -> set[str]:
    """Return the installed libraries to which the variables of the program and of its local modules refer."""
    values = list(list_program_values())
    values += [value for module in list_program_modules().values() for value in vars(module).values()]
    packages = {_get_module_name(value).partition(".")[0] for value in values}
    return set(filter(_is_loaded_library, packages))


def _is_loaded_library(name: str) -> bool:
    return name in sys.modules and name not in NOT_LIBRARIES and not is_local_module(name, sys.modules[name])


def _get_module_name(value: object) -> str:
    """Return the name of a module, or of the module that defines a value. Lazy objects stay unloaded."""
    if issubclass(type(value), ModuleType):
        return str(object.__getattribute__(value, "__dict__").get("__name__"))
    definition = value if issubclass(type(value), type | FunctionType) else type(value)
    return str(getattr(definition, "__module__", ""))


def _omit_dependencies(packages: Iterable[str]) -> set[str]:
    """Return the packages that belong neither to Python, nor to the benchmark, nor to one of its dependencies."""
    others = set(packages) - NOT_LIBRARIES - LIBRARIES
    return others - _list_dependency_packages() if others else others


@cache
def _list_dependency_packages() -> frozenset[str]:
    """Return the top-level packages of the benchmark's direct and indirect dependencies."""
    dependencies = set()
    queue = ["longvideo-bench"]
    while queue:
        name = _normalize_name(queue.pop())
        if name not in dependencies:
            dependencies.add(name)
            queue += _list_requirements(name)
    owners = packages_distributions()
    return frozenset(package for package in owners if dependencies & set(map(_normalize_name, owners[package])))


def _list_requirements(distribution: str) -> list[str]:
    try:
        return select_requirements(requires(distribution) or (), light=False)
    except PackageNotFoundError:  # It is meant for another platform, or missing from the light installation.
        return []


def _normalize_name(requirement: str) -> str:
    """Return the name of the distribution at the start of a requirement, normalized as in PEP 503."""
    name = re.split(r"[^\w.-]", requirement or "")[0]
    return re.sub(r"[-_.]+", "-", name).lower()
