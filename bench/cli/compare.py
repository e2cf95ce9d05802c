"""The command `compare`: says whether a new version of a model is worse than the old one."""

from __future__ import annotations

import sys
from functools import partial
from pathlib import Path

import click

from bench._system.console import split_commas
from bench.errors import BenchError, ConfigError

STANDARD_OUTPUT = "-"
"""Name of a file that stands for what the command prints."""


@click.command()
@click.argument("old")
@click.argument("new", required=False)
@click.option("--metrics", default="", help="Names: a,b. Default: all that rank in OLD.")
@click.option("--fail-if-worse", is_flag=True, help="Exit with 1 if NEW is significantly worse, or scores are missing.")
@click.option(
    "--margin", default="", metavar="a=5%,b=0.5", help="Exit with 1 unless the loss is shown to be smaller than this."
)
@click.option(
    "--reference", is_flag=True, help="Compare NEW's videos with OLD's frame by frame; --margin psnr=30 is the least."
)
@click.option("--allow-missing", is_flag=True, help="Let missing and failed scores pass.")
@click.option(
    "--json", "json_path", metavar="[FILE]", is_flag=False, flag_value=STANDARD_OUTPUT, help="Print JSON, or write it."
)
@click.option("--junit", metavar="FILE", help="Write JUnit XML, a test case per metric.")
@click.option("--markdown", metavar="FILE", help="Write Markdown for a pull request; - prints it.")
def compare(
    old: str,
    new: str | None,
    metrics: str,
    fail_if_worse: bool,
    margin: str,
    reference: bool,
    allow_missing: bool,
    json_path: str | None,
    junit: str | None,
    markdown: str | None,
) -> None:
    """Say whether the row NEW is worse than OLD, by videos of the same prompts and seeds.

    OLD and NEW are run folders, bundles, or single rows of them: results/ours:svd. Without NEW, says how many prompts
    it takes to show a loss of the size in --margin.
    """
    from bench._system.console import log_message, print_output
    from bench.analysis.regression.frame_diff import compare_videos
    from bench.analysis.regression.gate import CompareOptions, compare_versions, parse_margins
    from bench.analysis.regression.power import analyze_power
    from bench.analysis.regression.runs import open_versions
    from bench.reporting.tables import comparison as version_tables
    from bench.store.files import atomic_write, check_output

    margins = parse_margins(margin)
    options = CompareOptions(
        metrics=split_commas(metrics), margins=margins, fail_if_worse=fail_if_worse or None, allow_missing=allow_missing
    )
    if new is None:
        if reference:
            raise ConfigError(f"--reference compares the videos of two versions: name the new one behind {old}")
        print_output(version_tables.format_power_table(old, analyze_power(open_versions(old), options)))
        return
    gate = fail_if_worse or reference or bool(margins)
    files = (
        ("--json", json_path, ".json", version_tables.format_comparison_json),
        ("--junit", junit, ".xml", version_tables.format_comparison_junit),
        ("--markdown", markdown, ".md", partial(version_tables.format_comparison_markdown, gate=gate)),
    )
    for option, name, ending, _ in files:
        if name is not None and name != STANDARD_OUTPUT:
            check_output(Path(name), option, ending, made=Path())
    if reference:
        found = compare_videos(old, new, options)
    else:
        found = compare_versions(open_versions(old, new, named=options.named), options)
    printed = False
    for _, name, _, layout in files:
        if name == STANDARD_OUTPUT:
            click.echo(layout(found), nl=False)  # escaped by its format
            printed = True
        elif name is not None:
            with atomic_write(Path(name)) as temporary:
                temporary.write_text(layout(found), encoding="utf-8")
    (log_message if printed else print_output)(version_tables.format_comparison_text(found, gate))
    sys.exit(BenchError.exit_code if gate and found.failures else 0)
