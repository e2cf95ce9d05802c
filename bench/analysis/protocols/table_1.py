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


class PublishedRow(NamedTuple):
    """A system in StreamingT2V's Table 1: its place from the top, its group, and its values by metric."""

    place: int = 99
    group: str = ""
    values: Mapping[str, float] = MappingProxyType({})


def find_published_row(method: str) -> PublishedRow:
    """Returns the row of a method, which is called after its title; one of no values for a method without one."""
    return _load_table_1().get(_normalize_name(method), PublishedRow())


@cache
def _load_table_1() -> Mapping[str, PublishedRow]:
    protocol = get_protocol(load_profile("table1"))
    assert protocol is not None
    (table,) = protocol.published
    groups = {system: group for group, systems in table.groups.items() for system in systems}
    return {_normalize_name(one): PublishedRow(n, groups[one], own) for n, (one, own) in enumerate(table.rows.items())}


def _normalize_name(name: str) -> str:
    return re.sub(r"[\W_]", "", name).lower()
