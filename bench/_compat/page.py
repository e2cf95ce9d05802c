"""Render the table of deprecated names for docs/interface.md. `docs/hooks.py` inserts it into the built site."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from metrics._compat.table import NameTable


def render_tables(table: NameTable) -> str:
    """Return one Markdown section for each kind of deprecated name."""
    renamed = ("Deprecated", "Replacement")
    sections = [
        _section("Modules", renamed, _module_rows(table)),
        _section("Classes, functions and constants", renamed, _attribute_rows(table)),
        _section("Methods and attributes of classes", renamed, _member_rows(table)),
        _section("Arguments and settings", renamed, _argument_rows(table)),
        _section("Names that could not be kept", ("Reason", "Names"), _removed_rows(table)),
    ]
    return "\n".join(filter(None, sections))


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
    return "\n".join([f"### {title}", "", f"| {' | '.join(header)} |", "|---|---|", *lines, ""])


def _code(reference: str) -> str:
    return f"`{reference.replace(':', '.')}`"
