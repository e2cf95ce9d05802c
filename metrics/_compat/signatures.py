"""Add deprecated members to classes, and deprecated arguments to functions and constructors."""

from __future__ import annotations

import inspect
import os
import re
from collections.abc import Callable, Mapping, Sequence
from functools import wraps
from numbers import Real
from pkgutil import resolve_name
from types import MethodType
from typing import Any

from metrics._compat.warning import warn_deprecated

Layouts = Sequence[Sequence[str]]
"""Orders of positional arguments, newest release first. `name=PATTERN` restricts the values that an entry matches."""


class _AdaptedMethod:
    """Descriptor for a removed method. Its adapter receives the instance, or the class if it is called on the class."""

    def __init__(self, name: str, adapter: str, replacement: str) -> None:
        self._name = name
        self._adapter = adapter
        self._replacement = replacement

    def __get__(self, instance: object, cls: type) -> Any:
        warn_deprecated(self._name, self._replacement)
        return MethodType(resolve_name(self._adapter), cls if instance is None else instance)


def add_adapted_method(cls: type, name: str, adapter: str, replacement: str) -> None:
    """Restore a removed method with a function, given as `module:function`."""
    setattr(cls, name, _AdaptedMethod(f"{cls.__name__}.{name}", adapter, replacement))


class _RenamedMember:
    """Descriptor that forwards the old name of a method, property or attribute to the new name."""

    def __init__(self, owner: type, old: str, new: str) -> None:
        self._owner = owner
        self._old = old
        self._new = new

    def __get__(self, instance: object, cls: type) -> Any:
        if instance is None and not hasattr(cls, self._new):
            raise AttributeError(f"type object {cls.__name__!r} has no attribute {self._old!r}")
        self.warn()
        if inspect.getattr_static(cls, self._old) is not self:
            # A subclass overrides the old name and calls `super()`. The new name would lead back to that override.
            member = inspect.getattr_static(self._owner, self._new)
            return member.__get__(instance, cls) if hasattr(member, "__get__") else member
        return getattr(cls if instance is None else instance, self._new)

    def __set__(self, instance: object, value: Any) -> None:
        self.warn()
        setattr(instance, self._new, value)

    def __delete__(self, instance: object) -> None:
        self.warn()
        delattr(instance, self._new)

    def warn(self) -> None:
        warn_deprecated(f"{self._owner.__name__}.{self._old}", f"{self._owner.__name__}.{self._new}")


def add_renamed_members(cls: Any, renamed: Mapping[str, str]) -> None:
    """Make old member names work on instances, in subclasses that override them, and in pickles."""
    descriptors = {old: _RenamedMember(cls, old, new) for old, new in renamed.items()}
    for old, descriptor in descriptors.items():
        setattr(cls, old, descriptor)
    own_hook = vars(cls).get("__init_subclass__")

    def adopt_overrides(subclass: type, /, **options: Any) -> None:
        hook = own_hook.__get__(None, subclass) if own_hook else super(cls, subclass).__init_subclass__
        hook(**options)
        for old, new in renamed.items():
            if old in vars(subclass) and new not in vars(subclass):
                descriptors[old].warn()
                setattr(subclass, new, vars(subclass)[old])

    restore_state = getattr(cls, "__setstate__", None)

    def restore_renamed_state(instance: object, state: Any) -> None:
        if isinstance(state, dict):
            state = {renamed.get(name, name): value for name, value in state.items()}
        if restore_state:
            restore_state(instance, state)
        else:
            vars(instance).update(state)

    cls.__init_subclass__ = classmethod(adopt_overrides)
    if "__slots__" not in vars(cls):
        cls.__setstate__ = restore_renamed_state


def rename_arguments(owner: str, arguments: Mapping[str, Any], renamed: Mapping[str, str]) -> dict[str, Any]:
    """Return keyword arguments or profile settings under their current names, and warn about each old name.

    A new name such as `parts.vae` is an entry of a dictionary argument. An empty string selects that entry's default.

    Raises:
        TypeError: If an argument is given under both names.
    """
    current = {name: value for name, value in arguments.items() if name not in renamed}
    for old, value in arguments.items():
        if old not in renamed:
            continue
        warn_deprecated(f"The argument {old!r} of {owner}", repr(renamed[old]))
        new, _, entry = renamed[old].partition(".")
        if not entry:
            if new in current:
                raise TypeError(f"{owner} got both {new!r} and its deprecated name {old!r}; pass only {new!r}")
            current[new] = value
        elif value != "":
            current[new] = {**current.get(new, {}), entry: value}
    return current


def accept_old_arguments(owner: Any, name: str, renamed: Mapping[str, str], positional: Layouts) -> None:
    """Make a function, method or class of `owner` accept old keyword names and an old order of positional arguments."""
    member = inspect.getattr_static(owner, name)
    if isinstance(member, type):
        _adapt_constructor(member, renamed, positional)
    elif isinstance(member, staticmethod | classmethod):
        setattr(owner, name, type(member)(_adapt_function(member.__func__, renamed)))
    else:
        setattr(owner, name, _adapt_function(member, renamed))


def _adapt_function(function: Callable[..., Any], renamed: Mapping[str, str]) -> Callable[..., Any]:
    @wraps(function)
    def call(*args: Any, **kwargs: Any) -> Any:
        return function(*args, **rename_arguments(function.__qualname__, kwargs, renamed))

    return call


def _adapt_constructor(cls: Any, renamed: Mapping[str, str], positional: Layouts) -> None:
    initialize = cls.__init__
    dictionaries = {new.partition(".")[0] for new in renamed.values() if "." in new}

    @wraps(initialize)
    def call(instance: object, /, *args: Any, **kwargs: Any) -> None:
        by_name = _name_positional_arguments(initialize, positional, args)
        if by_name:
            if repeated := by_name.keys() & kwargs.keys():
                raise TypeError(f"{cls.__name__} got multiple values for argument {min(repeated)!r}")
            warn_deprecated(f"Passing arguments to {cls.__name__} by position", "keyword arguments")
            args = ()
            kwargs = by_name | kwargs
        current = rename_arguments(cls.__name__, kwargs, renamed)
        for name in dictionaries & (current.keys() - kwargs.keys()):
            current[name] = getattr(cls(), name) | current[name]  # keep the other default entries
        initialize(instance, *args, **current)

    cls.__init__ = call
    if renamed:
        cls.renamed = renamed  # profiles accept the old names as settings


def _name_positional_arguments(initialize: Callable[..., Any], layouts: Layouts, args: Sequence[Any]) -> dict[str, Any]:
    """Return positional arguments by name, or an empty dictionary if the current signature should bind them.

    Releases differ in their order of arguments. The first layout that fits the types of the values applies.
    """
    if not args or not layouts:
        return {}
    parameters = inspect.signature(initialize).parameters
    current_order = [name for name, one in parameters.items() if one.kind is one.POSITIONAL_OR_KEYWORD][1:]

    def fits(entry: str, value: object) -> bool:
        name, has_pattern, pattern = entry.partition("=")
        if has_pattern:
            return re.fullmatch(pattern, str(value)) is not None
        default = parameters[name].default if name in parameters else None
        if isinstance(default, bool):
            return isinstance(value, bool)
        if isinstance(default, str):
            return isinstance(value, str | os.PathLike)
        return not isinstance(default, int | float) or isinstance(value, Real)

    for layout in layouts:
        if len(args) <= len(layout) and all(map(fits, layout, args)):
            names = [entry.partition("=")[0] for entry in layout[: len(args)]]
            return {} if names == current_order[: len(args)] else dict(zip(names, args, strict=True))
    return {}
