"""StreamingT2V's Table 1, whose order of rows and columns every table has."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache
from types import MappingProxyType
from typing import NamedTuple

from bench.config.profile import load_profile
from bench.config.protocol import get_protocol

TABLE_1 = ("mawe", "scuts", "clip")
"""Its columns, in order."""


class PrintedRow(NamedTuple):
    """A system in StreamingT2V's Table 1: its place from the top, its group, and its values by metric."""

    place: int = 99
    group: str = ""
    values: Mapping[str, float] = MappingProxyType({})


def printed_row(method: str) -> PrintedRow:
    """Returns the row of a method, which is called after its title; one of no values for a method without one."""
    return _table_1().get(_plain(method), PrintedRow())


@cache
def _table_1() -> Mapping[str, PrintedRow]:
    protocol = get_protocol(load_profile("table1"))
    assert protocol is not None
    (table,) = protocol.published
    groups = {system: group for group, systems in table.groups.items() for system in systems}
    return {_plain(one): PrintedRow(n, groups[one], own) for n, (one, own) in enumerate(table.rows.items())}


def _plain(name: str) -> str:
    return re.sub(r"[\W_]", "", name).lower()
