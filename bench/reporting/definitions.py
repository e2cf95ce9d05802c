"""What every metric measures, for its card and for the page: `definitions.toml` holds the texts.

Example:
    >>> list(definitions())[:5]
    ['mawe', 'scuts', 'clip', 'seams', 'stillness']
"""

from __future__ import annotations

import tomllib
from dataclasses import dataclass
from importlib import resources


@dataclass(frozen=True)
class Definition:
    """One metric.

    Attributes:
        title: for people.
        text: what it measures and why.
        formula: Markdown with mathematics.
        source: the paper or code that defines it.
        range: unit and range, and which way is good.
        advice: how to read it.
        real: what real videos score, in Markdown; empty where nobody has measured it.
    """

    title: str
    text: str
    formula: str
    source: str
    range: str
    advice: str
    real: str = ""


def definitions() -> dict[str, Definition]:
    """Returns the definitions of all metrics by name, in the order of the table."""
    text = resources.files("bench.reporting").joinpath("definitions.toml").read_text(encoding="utf-8")
    return {name: Definition(**fields) for name, fields in tomllib.loads(text).items()}
