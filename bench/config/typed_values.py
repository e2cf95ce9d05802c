"""Give each value in a section the type of its setting.

The type comes from the setting's annotation and default. Inside a dictionary such as `arguments`, it comes from the
value that is replaced, and is only a hint: no value is rejected there. A value that already has the type stays exactly
as it is, and so does its cache key: 5 is not turned into 5.0.

| Type | Examples for `--set` |
|---|---|
| Boolean | `false`, `False`, `off` |
| Number | `8`, `.5`, `1e-4`, and `None` if the setting is optional |
| Text | `1234567` and `1.10` stay text. For an optional setting, `None` is no value, and `'"None"'` is the word. |

In a dictionary, `21` becomes the text "21" if the old value is text. For a new key, `off` is text too.

Example:
    >>> @dataclasses.dataclass
    ... class Model:
    ...     revision: str = "main"
    ...     arguments: dict[str, Any] = dataclasses.field(default_factory=lambda: {"tiled": True})
    >>> read_section(Model, {"revision": 1234567, "arguments": {"tiled": "off"}}).values
    {'revision': '1234567', 'arguments': {'tiled': False}}
"""

import dataclasses
import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from types import NoneType
from typing import Any

from bench._system.portability import quote_argument
from bench.config.override_text import Override, parse_text, parse_toml
from bench.config.profile_sections import Section, Settings, as_section
from bench.config.value_types import KEYWORDS, UNKNOWN, ValueType, find_declared_type, infer_type, read_annotation

WORDS: Mapping[str, object] = {
    **dict.fromkeys(("true", "yes", "on"), True),
    **dict.fromkeys(("false", "no", "off"), False),
    **dict.fromkeys(("none", "null")),
}
"""The values of these words, in any letter case, for a setting that is not text."""

KIND_NAMES: Mapping[type, str] = {
    bool: "bool",
    int: "int",
    float: "float",
    str: "str",
    list: "array",
    dict: "object",
    NoneType: "null",
}
"""The names of the types in error messages, as `msgspec` has them."""

SPELLINGS = {
    "bool": "true or false",
    "int": "an integer such as 8",
    "float": "a number such as 7.5",
    "str": "text in quotes",
    "array": 'a list such as [1, 2] or ["a", "b"]',
    "object": "a table such as { name = 1 }",
    "null": "None",
}
"""The description of each type's valid values, for error messages."""


@dataclass
class TypedSection:
    """The values of a section, and a sentence for each value that does not have the type of its setting.

    Attributes:
        errors: The values that cannot be used.
        warnings: The values that are passed on as they are, because the method or metric may accept them. Also those
            of a profile that are converted, and text that may be meant as another type.
    """

    values: dict[str, Any]
    errors: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


def read_section(cls: type[Any], section: Settings) -> TypedSection:
    """Convert the values of a section to the types of a dataclass's fields. Unknown keys stay as they are."""
    # `Monitor` imports this module beside a user's own `generators`, which this import would fail on.
    from bench.config.importing.scopes import use_modules_of

    defaults = get_defaults(cls)
    reader = _SectionReader(as_section(section), defaults)
    with use_modules_of(cls):
        for name, value in section.items():
            if name in defaults:
                default = defaults[name]
                declared = find_declared_type(cls, name, default)
                is_strict = default is not None and default is not dataclasses.MISSING
                reader.result.values[name] = reader.read((name,), value, declared, is_strict=is_strict)
    return reader.result


def read_text(section: Settings, name: str) -> object:
    """Return a key of a section that is always text, such as `title`, as the user has typed it."""
    given = next(reversed(list(as_section(section).trace([name]))), None)
    value = section.get(name, "")
    return given.text if isinstance(given, Override) and given.text and not isinstance(value, str) else value


def read_override(override: Override, annotation: Any) -> object:
    """Return the value of an override in the type of an annotation, or as it is if it cannot be converted."""
    return _choose_value(override, read_annotation(annotation))


def get_defaults(cls: type[Any]) -> dict[str, Any]:
    """Return the default of each field of a dataclass, or `dataclasses.MISSING` if it has none.

    A `Path` is returned as text, which is how profiles, cache keys and results hold it. See `restore_paths`.
    """
    return format_paths(_get_declared_defaults(cls))


def format_paths(settings: Settings) -> dict[str, Any]:
    """Return the settings with text in place of each `Path`."""
    return {name: str(value) if _is_path_setting(name, value) else value for name, value in settings.items()}


def restore_paths(cls: type[Any], settings: Settings) -> Settings:
    """Return the settings as a class receives them, with a `Path` for each setting whose default is one."""
    restored = dict(settings)
    for name, default in _get_declared_defaults(cls).items():
        if _is_path_setting(name, default) and isinstance(settings.get(name), str):
            restored[name] = Path(settings[name])
    return restored


def _is_path_setting(name: str, value: object) -> bool:
    """Return whether a setting is converted to text and back. Plugins rely on getting `--weights-dir` as text."""
    return isinstance(value, Path) and name != "weights_dir"


def _get_declared_defaults(cls: type[Any]) -> dict[str, Any]:
    fields = dataclasses.fields(cls) if dataclasses.is_dataclass(cls) else ()
    return {
        field.name: field.default_factory() if callable(field.default_factory) else field.default for field in fields
    }


def advise_spelling(kind_names: Sequence[str]) -> str:
    """Return a sentence on how to write a value of one of these types."""
    return f"Write {', or '.join(SPELLINGS[name] for name in kind_names)}"


class _SectionReader:
    """Converts the values of one section, and collects their problems in `result`."""

    def __init__(self, section: Section, defaults: Settings) -> None:
        self._history = Section({}, [defaults, *section.layers])
        self.result = TypedSection(dict(section))

    def read(self, path: tuple[str, ...], value: object, declared: ValueType, *, is_strict: bool = False) -> object:
        """Return the value at a path in its type. With `is_strict`, any value of another type is an error."""
        history = list(self._history.trace(path))
        latest = history[-1] if history else value
        if value is None and not isinstance(latest, Override):  # JSON stores an infinite number as null.
            return None
        given = Override(value, _as_override(latest).text)

        if declared.kinds:
            value = self._read_declared(path, given, declared, is_strict=is_strict)
        elif _may_be_misread(given):
            value = self._read_undeclared(path, given, _infer_replaced_type(history[:-1]))

        item_type = declared.item or UNKNOWN
        if isinstance(value, dict):
            return {key: self.read((*path, key), item, item_type) for key, item in value.items()}
        if isinstance(value, list) and declared.item is not None:
            return [self.read((*path, f"[{index}]"), item, item_type) for index, item in enumerate(value)]
        return value

    def _read_declared(self, path: tuple[str, ...], given: Override, declared: ValueType, *, is_strict: bool) -> object:
        value = self._convert(path, given, declared, is_strict=is_strict)
        if _is_usable(value, declared):
            return value
        problem = _describe_mismatch(path, given, declared)
        # An unreadable word would count as true, or fail once the model is loaded. Any other value may be meant.
        is_unreadable = value == given.text and value not in KEYWORDS and not declared.kinds & {list, dict}
        if is_strict:
            self.result.errors.append(problem)
        elif is_unreadable:
            self.result.errors.append(f"{problem}. If the setting takes text, write {_quote_text(value)}")
        else:
            self.result.warnings.append(f"{problem}. The value is passed on as it is")
        return value

    def _read_undeclared(self, path: tuple[str, ...], given: Override, replaced: ValueType) -> object:
        value = self._convert(path, given, replaced, is_strict=False)
        if given.text is not None and isinstance(value, str):
            is_quoted = value != given.text
            if not is_quoted and (advice := _advise_other_meaning(path, value, replaced)):
                self.result.warnings.append(
                    f"{_format_path(path)} stays the text {value!r}. {advice}. For the text, write {_quote_text(value)}"
                )
        elif not _is_usable(value, replaced):
            self.result.warnings.append(f"{_describe_mismatch(path, given, replaced)}. The value is passed on as it is")
        return value

    def _convert(self, path: tuple[str, ...], given: Override, value_type: ValueType, *, is_strict: bool) -> object:
        value = _choose_value(given, value_type, is_strict=is_strict)
        if given.text is None and not is_strict and type(value) is not type(given.value):
            self.result.warnings.append(
                f"{_format_path(path)}: {given.value!r} is read as {value!r}, in the type of its setting"
            )
        return value


def _is_usable(value: object, value_type: ValueType) -> bool:
    """Return whether a value has a type. As in Python, 0 and 1 can serve as Booleans."""
    return value_type.accepts(value) or (bool in value_type.kinds and value in (0, 1))


def _describe_mismatch(path: Sequence[str], given: Override, value_type: ValueType) -> str:
    expected = _name_kinds(value_type)
    actual = KIND_NAMES.get(type(given.value), type(given.value).__name__)
    return (
        f"{_format_path(path)}: Expected '{' | '.join(expected)}', got '{actual}' "
        f"({given.text or json.dumps(given.value, default=str)}). {advise_spelling(expected)}"
    )


def _advise_other_meaning(path: Sequence[str], text: str, replaced: ValueType) -> str:
    """Return how to write what an unquoted text may mean instead, or "" if it is evidently text."""
    meaning = _choose_value(Override(text, text), read_annotation(bool | float | None))
    replaces_text = str in replaced.kinds  # Then `--set` cannot spell a number or None.
    if isinstance(meaning, bool):
        return f"For the Boolean, write {json.dumps(meaning)}"
    if isinstance(meaning, int | float) and replaces_text:
        return f"For the number, write `{_format_path(path)} = {meaning}` in its section of a profile"
    if isinstance(meaning, int | float):
        return f"For the number, write {meaning}"
    if meaning is None and replaces_text:
        return f"For no value, set its whole table, as in {quote_argument(f'{{ {path[-1]} = None }}')}"
    if meaning is None:
        return "For no value, write None"
    if not replaced.accepts(text):
        return f"{advise_spelling(_name_kinds(replaced))}, to keep the type of the value that it replaces"
    return ""


def _name_kinds(value_type: ValueType) -> list[str]:
    return [name for kind, name in KIND_NAMES.items() if kind in value_type.kinds]


def _quote_text(text: object) -> str:
    """Return the spelling with which `--set` receives a value in quotes from the shell."""
    return quote_argument(json.dumps(text, ensure_ascii=False))


def _format_path(path: Sequence[str]) -> str:
    return ".".join(path).replace(".[", "[")


def _as_override(entry: object) -> Override:
    return entry if isinstance(entry, Override) else Override(entry, None)


def _infer_replaced_type(history: Sequence[object]) -> ValueType:
    """Return the type of the last of a setting's earlier values, each read in the type of the one before it."""
    value_type = UNKNOWN
    for entry in map(_as_override, history):
        value_type = infer_type(_choose_value(entry, value_type) if _may_be_misread(entry) else entry.value)
    return value_type


def _may_be_misread(given: Override) -> bool:
    """Return whether the type of a replaced value decides what a new one means. A list may replace a number."""
    if given.text is None:
        return isinstance(given.value, str)
    return not isinstance(parse_toml(given.text), bool | list | dict)


def _choose_value(given: Override, value_type: ValueType, *, is_strict: bool = True) -> object:
    """Return the most literal meaning of a value that has a type, or else the value itself."""
    return next(filter(value_type.accepts, _list_candidates(given, is_strict=is_strict)), given.value)


def _list_candidates(given: Override, *, is_strict: bool) -> Iterator[object]:
    """Yield what the user may mean by a value, the most literal meaning first."""
    value, text = given.value, given.text
    yield value
    if isinstance(value, str):
        yield parse_text(value.strip())
        yield WORDS.get(value.strip().lower(), value)
        with suppress(ValueError):
            yield int(value)
        with suppress(ValueError):
            yield float(value)
    elif text is not None:
        yield text
    elif type(value) is int:
        yield str(value)
    if is_strict and type(value) is int and value in (0, 1):
        yield bool(value)
