"""The `run` command: generate and score videos."""

from __future__ import annotations

import sys
from collections.abc import Collection, Sequence
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from bench._system.console import log_message, print_output, split_commas
from bench._system.portability import quote_argument
from bench.cli.command_advice import after_redo, format_command, format_retry_command
from bench.cli.help import Command
from bench.cli.options import (
    COMMAND_LINE,
    METRICS_HELP,
    OUTPUT,
    details_option,
    fold_run_settings,
    grouped_option,
    parse_seeds,
    profile_option,
    shared_options,
)

if TYPE_CHECKING:
    from bench.cli.run_progress import ProgressDisplay
    from bench.execution.run_outcome import RunSummary
    from bench.planning.prepare import PreparedWork
    from bench.reporting.terminal.report_summary import InterimSummary
    from bench.reporting.terminal.screen import Screen
    from bench.store.records import Record


@click.command(
    cls=Command,
    short_help="Generate and score videos, and print Table 1.",
    examples=[
        "run --methods all",
        "run --methods still,pan --prompts 2 --frames 32",
        "run --methods ours --join table1.zip --out results/ours",
        "run --profile paper --methods svd --prompts prompts.txt --dry-run",
    ],
)
@click.option(
    "--methods",
    default="all",
    show_default=True,
    metavar="A,B",
    help="Models to run: names from `list methods`, table1 (the paper's nine), a group such as ablations, or all.",
)
@click.option(
    "--prompts",
    default="",
    metavar="PROMPTS",
    help="A prompt file, a built-in prompt set, a single prompt, N for the profile's first N prompts, or all.",
)
@click.option(
    "--frames", type=int, metavar="N", help="Frames per video, including the first chunk. Default: from the profile."
)
@click.option("--seeds", default="", metavar="0,1", help="One video is generated per seed. Default: from the profile.")
@click.option("--metrics", default="", metavar="A,B", help=METRICS_HELP)
@profile_option("", "The settings of the run. Default: mini, or the joined table's built-in profile.")
@click.option(
    "--join",
    default="",
    metavar="TABLE",
    help="Add the models to the table of a bundle or results folder, which is not changed. Its prompts, seeds, format, "
    "metrics and first chunks are used, and its rows are copied to --out.",
)
@click.option(
    "--out", default="", metavar="DIR", help="The results folder, or s3://BUCKET/RUN. Default: results/PROFILE-HASH."
)
@shared_options
@grouped_option(OUTPUT, "--quiet", is_flag=True, help="Do not print the tables.")
@details_option
def run(seeds: str, metrics: str, dry_run: bool, quiet: bool, details: bool, **options: Any) -> None:
    """Generate one video per model, prompt and seed, score it, and print Table 1.

    Run the same command again to resume. The default profile, mini, uses toy models that run on a CPU.
    """
    from bench.cli.dry_run import describe_dry_run
    from bench.cli.run_progress import format_last_line
    from bench.config.protocol import check_protocol
    from bench.execution.run import execute
    from bench.planning.prepare import prepare_run
    from bench.planning.run_options import RunOptions
    from bench.reporting.planned_warnings import log_planned_warnings
    from bench.reporting.terminal.screen import detect_screen

    run_options = RunOptions(seeds=parse_seeds(seeds), metrics=split_commas(metrics), **fold_run_settings(options))
    work = prepare_run(run_options)
    check_protocol(work.grid.profile, is_fatal=True)
    log_planned_warnings(work)
    if dry_run:
        for line in describe_dry_run(work):
            print_output(line)
        return

    screen = detect_screen(details=details)
    requested = work.grid.metrics if metrics else ()
    display = _create_display(work, screen, requested, quiet=quiet)
    try:
        summary = execute(work, display, is_command_line=click.get_current_context().obj == COMMAND_LINE)
    except KeyboardInterrupt:
        if not quiet and work.store.info_or_none() is not None:
            print_output(f"\n{_format_table(work, screen, requested)}")
        raise
    with after_redo():
        _log_advice(work, summary)
        bundle = work.grid.profile.whole_table
        if bundle and not run_options.prompts and work.table is None and Path(bundle).is_file():
            command = f"python -m bench report {quote_argument(bundle)} --out page"
            log_message(f"For precomputed results on all prompts: {command}")
        if not quiet and (table := _format_table(work, screen, requested)):
            print_output(table if screen.details else f"\n{table}")
        print_output(format_last_line(work.store, summary, screen))
    sys.exit(summary.exit_code)


def _create_display(work: PreparedWork, screen: Screen, requested: Collection[str], *, quiet: bool) -> ProgressDisplay:
    """Return the display of the progress. Its tables import pandas only when they are due."""
    from bench.cli.run_progress import ProgressDisplay
    from bench.config.catalog import PAPER_MODELS
    from bench.reporting.terminal.screen import detect_screen

    @cache
    def create_interim_summary() -> InterimSummary:
        from bench.reporting.terminal.report_summary import InterimSummary

        return InterimSummary(work.store, screen, requested, _list_trial_prompts(work))

    def format_first_table() -> str:
        from bench.reporting.terminal.report_summary import format_partial_table_1

        return format_partial_table_1(work.store, PAPER_MODELS, screen, _list_trial_prompts(work))

    def show_first_pass(records: Sequence[Record]) -> None:
        from bench.reporting.first_pass import log_first_pass

        log_first_pass(records, work.grid, work.store, None if quiet else detect_screen(stderr=True))

    # With one video per model, an interim table would only repeat a part of the final one.
    has_interim = not quiet and len({(cell.prompt.id, cell.seed) for cell in work.part.cells}) > 1
    return ProgressDisplay(
        table=(lambda: create_interim_summary().format_if_new()) if has_interim else None,
        first_table=None if quiet else format_first_table,
        first_pass=show_first_pass,
        shares_terminal=work.runs_user_code,
        shows_clock=work.is_shard,
    )


def _format_table(work: PreparedWork, screen: Screen, requested: Collection[str]) -> str:
    from bench.reporting.terminal.report_summary import format_run_summary  # The run need not wait for pandas.

    return format_run_summary(work.store, screen, requested, work.table_advice, _list_trial_prompts(work))


def _list_trial_prompts(work: PreparedWork) -> set[str]:
    """Return the ids of the prompts on which a command joins a table, so that all rows cover the same prompts."""
    return set() if work.table is None else {cell.prompt.id for cell in work.grid.cells}


def _log_advice(work: PreparedWork, summary: RunSummary) -> None:
    """Log what went wrong, and the commands that finish the work."""
    folder = str(work.store)
    repair_command = format_command(methods="", shard="", out=folder, redo="mixed")
    for line in summary.remarks(format_retry_command(), repair_command):
        log_message(line)
    if summary.set_aside:
        is_shard = len(work.part.cells) < len(work.grid.cells)  # With fewer methods, a shard has other videos.
        methods = list(work.grid.methods) if is_shard else summary.set_aside
        selected = dict.fromkeys(filter(None, (*methods, work.grid.reference)))  # `--reference` must be among them.
        retry_command = format_command(methods=",".join(selected), out=folder, redo="failed")
        log_message(f"To try the models that were set aside again: {retry_command}")
