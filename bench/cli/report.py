"""The command `report`: writes the report of one run or several."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from bench.cli.options import import_option, or_empty, plugin_option
from bench.config.messages import answer


@click.command()
@click.argument("runs", nargs=-1)
@click.option("--out", help="With RUNS, where to write; else the run itself.")
@click.option("--methods", default="", metavar="A,B=TITLE", help="Rows to show, in this order. Default: all.")
@click.option("--metrics", default="", metavar="A,B=TITLE", help="Columns to show, in this order. Default: all.")
@click.option("--drift", default="", metavar="NAME", help="Table 1 of drifts by one definition, such as start_end_15.")
@click.option("--scale", type=click.Choice(["vbench"]), callback=or_empty, help="Table 1 on VBench's final scale.")
@click.option("--sort", default="", metavar="METRIC", help="Order rows by it. Default: the published table's order.")
@click.option(
    "--bundle", type=click.Path(path_type=Path), metavar="FILE.zip", help="Pack all but the videos, to share."
)
@import_option
@click.option(
    "--export",
    type=click.Choice(["vbench"]),
    callback=or_empty,
    help="Write scores in VBench's form, too.",
)
@click.option("--xlsx", is_flag=True, help="Write the main tables as one workbook, too: tables.xlsx.")
@click.option("--all-videos", is_flag=True, help="Show every video of a long row, not 24 at most.")
@plugin_option
@click.option("--quiet", is_flag=True, help="Print no table, only where the page is.")
def report(runs: tuple[str, ...], out: str | None, quiet: bool, **chosen: Any) -> None:
    """Write tables, curves, frames and one page that shows them all; several RUNS share one table."""
    from bench.analysis.report import ReportOptions
    from bench.cli.progress import waiting
    from bench.rendering import write_report
    from bench.rendering.terminal import TERMINAL_TABLE
    from bench.store.bundles import open_runs

    folder, options = Path(out) if runs and out else None, ReportOptions(**chosen)
    with open_runs(runs, out) as stores:
        with waiting("writing tables, curves and previews"):
            page = write_report(*stores, folder=folder, options=options)
            address = stores[0].published(page)
        if not quiet and (table := (page.parent / TERMINAL_TABLE).read_text(encoding="utf-8")):
            tex = "protocol.tex" if (page.parent / "protocol.tex").is_file() else "table1.tex"
            answer(f"{table}\n\nFor a paper: {address.removesuffix(page.name)}{tex}")
        answer(f"Open {address}" + (f"; packed into {options.bundle}" if options.bundle else ""))
        for store in stores:
            store.refuse_damage()  # the page says what is damaged, and so does the end of the command
