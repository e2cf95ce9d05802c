"""The command `report`: writes the report of one run or several."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from bench._system.console import print_output
from bench.cli.options import import_option, none_to_empty, plugin_option


@click.command()
@click.argument("runs", nargs=-1)
@click.option("--out", help="With RUNS, where to write; else the run itself.")
@click.option("--methods", default="", metavar="A,B=TITLE", help="Models to show, in this order. Default: all.")
@click.option("--metrics", default="", metavar="A,B=TITLE", help="Metrics to show, in this order. Default: all.")
@click.option("--drift", default="", metavar="NAME", help="Show drift by one definition, such as start_end_15.")
@click.option("--scale", type=click.Choice(["vbench"]), callback=none_to_empty, help="Show scores on VBench's scale.")
@click.option("--sort", default="", metavar="METRIC", help="Sort models by this metric. Default: stable time.")
@click.option(
    "--bundle", type=click.Path(path_type=Path), metavar="FILE.zip", help="Pack everything except the videos."
)
@import_option
@click.option(
    "--export",
    type=click.Choice(["vbench"]),
    callback=none_to_empty,
    help="Also write the scores in VBench's format.",
)
@click.option("--xlsx", is_flag=True, help="Also write the main tables as a workbook, tables.xlsx.")
@click.option("--all-videos", is_flag=True, help="Show every video, instead of at most 24 per model.")
@plugin_option
@click.option("--quiet", is_flag=True, help="Print only the path of the page, not the table.")
def report(runs: tuple[str, ...], out: str | None, quiet: bool, **chosen: Any) -> None:
    """Write tables, curves, frames and one page that shows them all; several RUNS share one table."""
    from bench.analysis.leaderboard.report import ReportOptions
    from bench.cli.progress import show_spinner
    from bench.reporting import write_report
    from bench.reporting.terminal.summary import TERMINAL_TABLE_FILE
    from bench.store.bundles import open_runs

    folder, options = Path(out) if runs and out else None, ReportOptions(**chosen)
    with open_runs(runs, out) as stores:
        with show_spinner("writing tables, curves and previews"):
            page = write_report(*stores, folder=folder, options=options)
            address = stores[0].upload_report(page)
        if not quiet and (table := (page.parent / TERMINAL_TABLE_FILE).read_text(encoding="utf-8")):
            tex = "protocol.tex" if (page.parent / "protocol.tex").is_file() else "table1.tex"
            others = [name for name in ("stability.tex", "survival.pdf") if (page.parent / name).is_file()]
            beside = f" (beside it: {', '.join(others)})" if others else ""
            print_output(f"{table}\n\nFor a paper: {address.removesuffix(page.name)}{tex}{beside}")
        print_output(f"Open {address}" + (f"; packed into {options.bundle}" if options.bundle else ""))
        for store in stores:
            store.raise_if_corrupt()  # the page says what is damaged, and so does the end of the command
