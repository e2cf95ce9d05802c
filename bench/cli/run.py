"""The command `run`: makes and scores videos."""

from __future__ import annotations

import shlex
import sys
from functools import partial
from pathlib import Path
from typing import Any

import click

from bench._system.console import log_message, print_output, split_commas
from bench.cli.options import (
    METRICS_HELP,
    PARTS,
    PROFILE_HELP,
    SETTINGS,
    GroupedCommand,
    as_overrides,
    grouped_option,
    parse_seeds,
    shared_options,
)


@click.command(cls=GroupedCommand)
@click.option("--methods", default="all", show_default=True, help="all, a group such as ablations, or names: a,b.")
@click.option(
    "--prompts", default="", help="A number of the profile's prompts, all, a packaged set, a file, or one text."
)
@click.option("--frames", type=int, help="Frames per video, the first chunk included.")
@click.option("--profile", default="mini", show_default=True, help=PROFILE_HELP)
@click.option("--out", default="", help="Folder of the run, or s3://BUCKET/RUN. Default: results/PROFILE-HASH.")
@shared_options
@grouped_option(SETTINGS, "--metrics", default="", help=METRICS_HELP)
@grouped_option(PARTS, "--quiet", is_flag=True, help="Print no table at the end.")
@grouped_option(SETTINGS, "--seeds", default="", help="Whole numbers: 0,1. Default: those of the profile.")
def run(seeds: str, metrics: str, dry_run: bool, quiet: bool, **options: Any) -> None:
    """Make and score videos: methods x prompts x seeds. The same command again does only what is left."""
    from bench.cli.dry_run import describe_dry_run
    from bench.cli.progress import ProgressDisplay
    from bench.execution.run import execute
    from bench.planning.options import RunOptions
    from bench.planning.prepare import prepare_run
    from bench.reporting.terminal.summary import format_run_summary

    chosen = RunOptions(seeds=parse_seeds(seeds), metrics=split_commas(metrics), **as_overrides(options))
    work = prepare_run(chosen)
    if dry_run:
        for line in describe_dry_run(work):
            print_output(line)
        return
    table = partial(format_run_summary, work.store)
    try:
        summary = execute(work, ProgressDisplay(None if quiet else table))
    except KeyboardInterrupt:
        if not quiet and work.store.info_or_none() is not None:
            print_output(f"\n{table()}")
        raise
    for line in summary.remarks():
        log_message(line)
    if not quiet and (now := table()):
        print_output(f"{now}\n")
    print_output(
        f"{work.store}: {summary.sentence()}. Next: python -m bench report --out {shlex.quote(str(work.store))}"
    )
    whole = work.grid.profile.whole_table
    if whole and not chosen.prompts and Path(whole).is_file():
        print_output(f"The whole table is in {whole}: python -m bench report {shlex.quote(whole)} --out page")
    sys.exit(summary.exit_code)
