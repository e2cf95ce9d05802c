"""StreamingT2V's Table 1, which sets the default order of models and columns in every results table."""

import re
from collections.abc import Mapping
from functools import cache
from types import MappingProxyType
from typing import NamedTuple

from bench.config.profile import load_profile
from bench.config.protocol import Protocol, get_protocol

TABLE_1 = ("mawe", "scuts", "clip")
"""The metrics of Table 1, in order."""


def is_table_1(protocol: Protocol) -> bool:
    """Return whether a protocol has the columns of StreamingT2V's Table 1."""
    return protocol.columns.keys() >= {*TABLE_1}


class PublishedRow(NamedTuple):
    """A model in Table 1: its position from the top, its group, and its values by metric."""

    position: int = 99
    group: str = ""
    values: Mapping[str, float] = MappingProxyType({})


def find_published_row(method: str) -> PublishedRow:
    """Return the row whose title matches a method name, or an empty row if the method is not in Table 1."""
    return _load_table_1().get(_normalize_name(method), PublishedRow())


@cache
def _load_table_1() -> Mapping[str, PublishedRow]:
    protocol = get_protocol(load_profile("table1"))
    assert protocol is not None
    table = protocol.published[0]
    groups = {model: group for group, models in table.groups.items() for model in models}
    return {
        _normalize_name(title): PublishedRow(n, groups[title], values)
        for n, (title, values) in enumerate(table.rows.items())
    }


def _normalize_name(name: str) -> str:
    return re.sub(r"[\W_]", "", name).lower()
