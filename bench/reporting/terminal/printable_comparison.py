"""The result of `bench.compare`, which displays in a notebook as the command prints it."""

from __future__ import annotations

from bench.analysis.regression.gate import VersionComparison
from bench.reporting.tables.comparison import format_comparison_text


class PrintableComparison(VersionComparison):
    """A comparison whose `repr` is the verdict, the table and the notes."""

    def __repr__(self) -> str:
        return format_comparison_text(self, gate=True)
