"""The `audit` command: recompute the totals of a printed table."""

import sys

import click

from bench._system.console import print_output
from bench.cli.help import Command
from bench.cli.options import profile_option
from bench.errors import BenchError, ConfigError


@click.command(
    cls=Command,
    short_help="Recompute the totals of a table printed in a paper.",
    examples=["audit table.tex", "audit table.csv --profile vbench-long --column Subj=subject_consistency"],
)
@click.argument("table")
@profile_option("vbench", "The protocol that defines the totals.")
@click.option(
    "--column",
    "column_names",
    multiple=True,
    metavar="HEADER=NAME",
    help="Map a header that is not recognized to a column of the protocol. Repeatable.",
)
def audit(table: str, profile: str, column_names: tuple[str, ...]) -> None:
    """Check that the totals in a printed table follow from its columns, allowing for rounding.

    TABLE is a CSV, Markdown or LaTeX file, or - for standard input. Exits with 1 if a total does not match.
    """
    from bench.analysis.protocols import audit as auditing
    from bench.config.profile import load_profile
    from bench.config.protocol import get_protocol, packaged_protocols
    from bench.inputs.tables.printed_tables import read_cells
    from bench.reporting.renderers.plain_text import format_plain_rows
    from bench.reporting.terminal.screen import detect_screen

    protocol = get_protocol(load_profile(profile))
    profiles = ", ".join(packaged_protocols())
    if protocol is None:
        raise ConfigError(f"profile {profile} has no [table]. Profiles that define one: {profiles}")
    name_by_header = {
        header.strip(): name.strip() for header, _, name in (mapping.rpartition("=") for mapping in column_names)
    }
    printed, notes = auditing.match_columns(read_cells(table), protocol, name_by_header)
    checks = [*auditing.audit(printed, protocol)]
    if not checks:
        advice = f"For other totals, pass --profile with one of: {profiles}."
        raise ConfigError(" ".join([f"{table}: no total of {profile} can be checked.", *notes, advice]))
    if unchecked := [model for model in printed.index if all(check.system != model for check in checks)]:
        notes = [*notes, f"Not checked, because a total or one of its columns is missing: {', '.join(unchecked)}."]
    mismatches = sum(check.verdict == auditing.MISMATCH for check in checks)
    result = f"{mismatches} of {len(checks)} totals do not match." if mismatches else f"All {len(checks)} totals match."
    rows = format_plain_rows([auditing.TotalCheck._fields, *checks], detect_screen())
    print_output("\n".join([rows, "", *notes, result]))
    sys.exit(BenchError.exit_code if mismatches else 0)
