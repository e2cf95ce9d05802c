"""The command `audit`: computes the totals of a printed table again."""

from __future__ import annotations

import sys

import click

from bench._system.console import print_output
from bench.cli.options import PROFILE_HELP
from bench.errors import BenchError, ConfigError


@click.command()
@click.argument("table")
@click.option("--profile", default="vbench", show_default=True, help=f"Whose totals. {PROFILE_HELP}")
@click.option(
    "--column", "named", multiple=True, metavar="HEAD=NAME", help="Say which column a head means. Repeatable."
)
def audit(table: str, profile: str, named: tuple[str, ...]) -> None:
    """Check the totals of a printed TABLE by its own columns, rounding considered.

    TABLE is a file with CSV, Markdown or LaTeX, or - for what is pasted or piped in.
    """
    from bench.analysis.protocols import audit as auditing
    from bench.analysis.protocols.printed_tables import read_cells
    from bench.config.profile import load_profile
    from bench.config.protocol import get_protocol, packaged_protocols
    from bench.reporting.terminal.text_table import format_text_table

    protocol, profiles = get_protocol(load_profile(profile)), ", ".join(packaged_protocols())
    if protocol is None:
        raise ConfigError(f"profile {profile} has no [table]; there are {profiles}")
    by_head = {head.strip(): name.strip() for head, _, name in (word.rpartition("=") for word in named)}
    printed, notes = auditing.match_columns(read_cells(table), protocol, by_head)
    checks = [*auditing.audit(printed, protocol)]
    if not checks:
        others = f"Other totals are those of --profile {profiles}."
        raise ConfigError(" ".join([f"{table}: no total of {profile} can be checked.", *notes, others]))
    if unchecked := [system for system in printed.index if all(check.system != system for check in checks)]:
        notes = [*notes, f"Not checked, for lack of a total or of one of its columns: {', '.join(unchecked)}."]
    wrong = sum(check.verdict == auditing.MISMATCH for check in checks)
    result = f"{wrong} of {len(checks)} totals do not come out." if wrong else f"All {len(checks)} totals come out."
    print_output("\n".join([format_text_table([auditing.TotalCheck._fields, *checks]), "", *notes, result]))
    sys.exit(BenchError.exit_code if wrong else 0)
