"""The `compare` command: test whether a new version of a model is worse than the old one."""

import sys
from functools import partial
from pathlib import Path

import click

from bench._system.console import split_commas
from bench.cli.help import Command
from bench.cli.options import details_option
from bench.errors import INCONCLUSIVE_EXIT_CODE, BenchError, ConfigError

STANDARD_OUTPUT = "-"
"""The file name that stands for standard output."""


@click.command(
    cls=Command,
    short_help="Test whether a new version of a model is worse.",
    examples=[
        "compare baseline ours",
        "compare results/v1 results/v2 --fail-if-worse",
        "compare results/all:old results/all:new --margin mawe=5%",
        "compare results/fp16 results/int8 --frame-by-frame --margin psnr=30",
    ],
)
@click.argument("old")
@click.argument("new", required=False)
@click.option(
    "--metrics",
    default="",
    metavar="A,B",
    help="Metrics to compare. Default: all metrics in OLD or NEW that rank models. "
    "A protocol's total, such as total under vbench-long, affects the result only if this option or --margin names it.",
)
@click.option(
    "--fail-if-worse",
    is_flag=True,
    help="Exit with 1 if NEW is significantly worse, has newly broken videos, or if only one version has a metric. "
    "Exit with 5 if the result is inconclusive: only more prompts can decide.",
)
@click.option(
    "--margin",
    default="",
    metavar="METRIC=LOSS,...",
    help="The largest acceptable loss per metric, such as mawe=5%,clip=0.5. "
    "Exit with 1 if the loss reaches it, and with 5 if the loss is smaller, but not significantly.",
)
@click.option(
    "--reference",
    "--frame-by-frame",
    "reference",
    is_flag=True,
    help="Compare the pixels of NEW's videos with OLD's, instead of their scores. "
    "--margin then sets the required value, such as psnr=30.",
)
@click.option("--allow-missing", is_flag=True, help="Do not fail because of missing scores or errors.")
@click.option("--all-runs", is_flag=True, help="Include the prompts and seeds that a report does not show.")
@click.option(
    "--accept-changes",
    is_flag=True,
    help="Compare the stored scores although NEW's videos have changed since they were scored, or although "
    "a file that both models share was edited between their runs in one folder. Nothing is recorded.",
)
@click.option(
    "--json",
    "json_path",
    metavar="[FILE]",
    is_flag=False,
    flag_value=STANDARD_OUTPUT,
    help="Write the result as JSON to FILE, or to standard output.",
)
@click.option("--junit", metavar="FILE", help="Write JUnit XML with one test case per metric.")
@click.option("--markdown", metavar="FILE", help="Write Markdown for a pull request. Use - for standard output.")
@details_option
def compare(
    old: str,
    new: str | None,
    metrics: str,
    fail_if_worse: bool,
    margin: str,
    reference: bool,
    allow_missing: bool,
    all_runs: bool,
    accept_changes: bool,
    json_path: str | None,
    junit: str | None,
    markdown: str | None,
    details: bool,
) -> None:
    """Test whether NEW is worse than OLD, on videos with the same prompts and seeds.

    OLD and NEW are results folders, or .zip files from `report --bundle`. Append :MODEL to select one model, as in
    results/ours:svd. A model name alone refers to the latest folder under results/.

    Without NEW, estimate how many prompts are needed to detect the loss given in --margin.
    """
    from bench._system.console import log_message, print_output
    from bench.gate.frame_diff import compare_videos
    from bench.gate.gate import CompareOptions, compare_versions, parse_margins
    from bench.gate.output import full_table
    from bench.gate.output.printout import format_comparison_text
    from bench.gate.power import analyze_power
    from bench.gate.runs import open_versions
    from bench.reporting.renderers.plain_text import to_text
    from bench.reporting.terminal.screen import detect_screen
    from bench.store.file_operations import write_text
    from bench.store.output_files import COMPARISON_JSON, COMPARISON_JUNIT, COMPARISON_MARKDOWN, check_output

    screen = detect_screen(details=details)
    margins = parse_margins(margin)
    options = CompareOptions(
        metrics=split_commas(metrics),
        margins=margins,
        fail_if_worse=fail_if_worse or None,
        allow_missing=allow_missing,
        all_runs=all_runs,
    )
    if new is None:
        if reference:
            raise ConfigError(f"--reference compares the videos of two versions. Pass the new version after {old}.")
        version = open_versions(old, all_runs=all_runs)
        for note in version.hidden_notes:
            log_message(f"note: {note}")
        print_output(to_text([full_table.build_power_table(old, analyze_power(version, options))], screen))
        return
    is_gate = fail_if_worse or reference or bool(margins)
    files = (
        (COMPARISON_JSON, json_path, full_table.format_comparison_json),
        (COMPARISON_JUNIT, junit, full_table.format_comparison_junit),
        (COMPARISON_MARKDOWN, markdown, partial(full_table.format_comparison_markdown, gate=is_gate)),
    )
    for kind, name, _ in files:
        if name is not None and name != STANDARD_OUTPUT:
            check_output(Path(name), kind)
    if reference:
        result = compare_videos(old, new, options)
    else:
        versions = open_versions(old, new, all_runs=all_runs, accepts_changes=accept_changes)
        result = compare_versions(versions, options)
    used_stdout = False
    for _, name, formatter in files:
        if name == STANDARD_OUTPUT:
            click.echo(formatter(result), nl=False)  # The formatter has escaped it.
            used_stdout = True
        elif name is not None:
            write_text(Path(name), formatter(result))
    print_table = log_message if used_stdout else print_output  # Keep machine-readable output free of the table.
    print_table(format_comparison_text(result, is_gate, screen))
    if is_gate and not result.passed:
        sys.exit(INCONCLUSIVE_EXIT_CODE if result.inconclusive else BenchError.exit_code)
