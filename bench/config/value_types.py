"""The type of a setting, from its annotation or from a value that it has had."""

from __future__ import annotations

import collections.abc
import dataclasses
import os
import sys
import typing
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import Enum
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin

KEYWORDS = frozenset({"", "all", "auto", "default", "max", "random"})
"""Words that libraries accept in place of a number or a switch. They say nothing about a setting's type."""

_FALLBACK_NAMES = {**vars(collections.abc), **vars(typing)}
"""The names for annotations of a module that imports them only under `TYPE_CHECKING`."""


@dataclass(frozen=True)
class ValueType:
    """The kinds of values that a setting accepts.

    Attributes:
        kinds: Some of bool, int, float, str, list, dict and NoneType. Empty if the type is unknown.
        item: The type of a list's elements or of a dictionary's values, or None if it is unknown.
    """

    kinds: frozenset[type] = frozenset()
    item: ValueType | None = None

    def accepts(self, value: object) -> bool:
        """Return whether a value is of this type, whatever its items. As in Python, an integer counts as a float."""
        kind = _find_kind(type(value))
        return not self.kinds or kind in self.kinds or (kind is int and float in self.kinds)

    def __or__(self, other: ValueType) -> ValueType:
        """Return the union of two types, of which an unknown one adds nothing."""
        item = self.item | other.item if self.item and other.item else self.item or other.item
        return ValueType(self.kinds | other.kinds, item)


UNKNOWN = ValueType()
NONE = ValueType(frozenset({NoneType}))


def read_annotation(annotation: Any) -> ValueType:
    """Return the type that an evaluated annotation describes.

    Example:
        >>> scales = read_annotation(float | list[float] | None)
        >>> scales.accepts(1), scales.accepts("1"), scales.item.accepts(0.5)
        (True, False, True)
    """
    annotation = getattr(annotation, "__supertype__", annotation)  # A `NewType`
    origin, arguments = get_origin(annotation) or annotation, get_args(annotation)
    if origin in (Annotated, typing.Final):
        return read_annotation(arguments[0]) if arguments else UNKNOWN
    if origin in (Union, UnionType):
        return _unite(map(read_annotation, arguments))
    if origin is Literal:
        return _unite(read_annotation(type(value)) for value in arguments)
    if isinstance(origin, type) and issubclass(origin, Enum):
        return _unite(read_annotation(type(member.value)) for member in origin)
    kind = _find_kind(NoneType if origin is None else origin)
    if kind is None:
        return UNKNOWN
    items = arguments[1:] if kind is dict else [argument for argument in arguments if argument is not ...]
    item = _unite(map(read_annotation, items))
    return ValueType(frozenset({kind}), item if item.kinds else None)


def _unite(types: Iterable[ValueType]) -> ValueType:
    """Return the union of some types, which is unknown if any of them is."""
    union = UNKNOWN
    for member in types:
        if not member.kinds:
            return UNKNOWN
        union |= member
    return union


def _find_kind(cls: object) -> type | None:
    """Return the type with which a profile writes the instances of a class, or None if it has none."""
    if not isinstance(cls, type):
        return None
    if issubclass(cls, str | os.PathLike):
        return str
    if issubclass(cls, Mapping):
        return dict
    if cls in (Iterable, collections.abc.Collection) or issubclass(cls, collections.abc.Sequence | collections.abc.Set):
        return list
    return next((kind for kind in (bool, int, float, NoneType) if issubclass(cls, kind)), None)


def find_declared_type(cls: type[Any], name: str, default: object) -> ValueType:
    """Return the type of a dataclass field: its annotation, and the type of its default."""
    annotated = read_annotation(_evaluate_annotation(cls, name))
    if default is None:
        return annotated | NONE if annotated.kinds else UNKNOWN
    return annotated if default is dataclasses.MISSING else annotated | read_annotation(type(default))


def _evaluate_annotation(cls: type[Any], name: str) -> Any:
    """Return a field's annotation with its strings evaluated, or `Any` if that is impossible.

    Each field is evaluated alone, because another one may name a class that only a type checker imports.
    """
    fields = ((base, vars(base).get("__dataclass_fields__", {}).get(name)) for base in reversed(cls.__mro__))
    field = cls.__dataclass_fields__[name]
    owner = next(base for base, candidate in fields if candidate is field)
    module = sys.modules.get(owner.__module__)
    names = {**_FALLBACK_NAMES, **(vars(module) if module else {})}
    holder = type("Holder", (), {"__annotations__": {name: field.type}})
    try:
        return typing.get_type_hints(holder, names, names)[name]
    except NameError, AttributeError, TypeError, SyntaxError:
        return Any


def infer_type(replaced: object) -> ValueType:
    """Return the type of an undeclared setting from the value that is replaced. Only text cannot become None."""
    if replaced is None or (isinstance(replaced, str) and replaced and replaced in KEYWORDS):
        return UNKNOWN
    if isinstance(replaced, str):
        return read_annotation(str)
    if isinstance(replaced, bool):
        return read_annotation(bool | None)
    return read_annotation(float | None) if isinstance(replaced, int | float) else UNKNOWN
