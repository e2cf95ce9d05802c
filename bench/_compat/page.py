"""Generate docs/compatibility.md from the table of deprecated names: `python -m bench._compat.page`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from metrics._compat.table import PACKAGE_ROOT, NameTable

PAGE = PACKAGE_ROOT / "docs" / "compatibility.md"

INTRODUCTION = """\
# Deprecated names

<!-- Generated from metrics/_compat/names.toml by `python -m bench._compat.page`. Do not edit. -->

Programs written against an earlier release keep working. Every deprecated name on this page emits a
`DeprecationWarning` that names its replacement, and none is scheduled for removal. [The interface page](interface.md)
states what each release guarantees.

To find the deprecated names that a program uses, turn the warnings into errors:

```
python -W error::DeprecationWarning my_script.py
```

An old module path works in imports, with `python -m`, in entry points, in pickles and as the target of `mock.patch`.
There are two limits. A star import from a module that still exists binds its deprecated names without a warning.
Patching a renamed method on its class has no effect on the benchmark's own calls, so patch the new name.

Some constructors had different orders of positional arguments in different releases. The most recent order that fits
the values applies. Pass settings by keyword to avoid any ambiguity.
"""


def render_page(table: NameTable) -> str:
    """Return the page as Markdown."""
    renamed = ("Deprecated", "Replacement")
    sections = [
        _section("Modules", renamed, _module_rows(table)),
        _section("Classes, functions and constants", renamed, _attribute_rows(table)),
        _section("Methods and attributes of classes", renamed, _member_rows(table)),
        _section("Arguments and settings", renamed, _argument_rows(table)),
        _section("Names that could not be kept", ("Reason", "Names"), _removed_rows(table)),
    ]
    return "\n".join([INTRODUCTION, *filter(None, sections)])


def _module_rows(table: NameTable) -> Iterator[tuple[str, str]]:
    for old, successors in table.modules.items():
        current = dict.fromkeys(_code(table.current_module(new) or new) for new in successors)
        label = f"Names that {_code(old)} no longer defines" if table.source_file(old) else _code(old)
        yield label, ", ".join(current)


def _attribute_rows(table: NameTable) -> Iterator[tuple[str, str]]:
    for old in table.attributes:
        yield _code(old), _code(table.replacement(old))


def _member_rows(table: NameTable) -> Iterator[tuple[str, str]]:
    for reference, renamed in table.members.items():
        owner = table.current_reference(reference)
        for old, new in renamed.items():
            yield _code(f"{owner}.{old}"), _code(table.replacement(new) if new in table.adapters else new)


def _argument_rows(table: NameTable) -> Iterator[tuple[str, str]]:
    for reference, renamed in table.parameters.items():
        for old, new in renamed.items():
            yield _code(f"{table.current_reference(reference)}({old}=...)"), _code(new)
    for reference, layouts in table.positional.items():
        for layout in layouts:
            names = ", ".join(entry.partition("=")[0] for entry in layout)
            yield _code(f"{table.current_reference(reference)}({names})"), "The same arguments by keyword"


def _removed_rows(table: NameTable) -> Iterator[tuple[str, str]]:
    for reason, references in table.removed.items():
        yield reason, ", ".join(map(_code, references))


def _section(title: str, header: tuple[str, str], rows: Iterable[tuple[str, str]]) -> str:
    lines = [f"| {' | '.join(row)} |" for row in sorted(rows)]
    if not lines:
        return ""
    return "\n".join([f"## {title}", "", f"| {' | '.join(header)} |", "|---|---|", *lines, ""])


def _code(reference: str) -> str:
    return f"`{reference.replace(':', '.')}`"


if __name__ == "__main__":
    PAGE.write_text(render_page(NameTable.load()), "utf-8")
