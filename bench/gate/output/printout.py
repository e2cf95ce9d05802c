"""The text that `compare` prints, on a terminal, in a pipe and in a notebook."""

from bench.gate.gate import VersionComparison
from bench.gate.output.full_table import build_comparison_table
from bench.gate.output.short_table import build_overview_table
from bench.reporting.renderers.plain_text import to_text
from bench.reporting.terminal.screen import PIPE, Screen


class PrintableComparison(VersionComparison):
    """The result of `bench.compare`. Its `repr` is what the command prints."""

    def __repr__(self) -> str:
        return format_comparison_text(self, gate=True)


def format_comparison_text(comparison: VersionComparison, gate: bool = False, screen: Screen = PIPE) -> str:
    """Return the verdict and the overview, and with details also the table of all metrics.

    Args:
        comparison: The comparison of the two versions.
        gate: If true, also state whether the regression gate passes.
        screen: Where the text is printed.
    """
    overview = build_overview_table(comparison, gate, brief=not screen.details)
    if screen.details:
        return to_text([overview, build_comparison_table(comparison, gate)], screen)
    return f"{to_text([overview], screen)}\nAll metrics, tests and notes: --details"
