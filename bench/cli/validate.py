"""The `validate` command: measure the metrics against ground truth."""

from pathlib import Path

import click

from bench._system.console import print_output
from bench.cli.help import Command


@click.command(
    cls=Command,
    short_help="Measure the accuracy of the metrics on synthetic videos.",
    examples=["validate --quick --out metric-cards"],
)
@click.option(
    "--out",
    type=click.Path(path_type=Path),
    default=Path("docs/metric-cards"),
    show_default=True,
    metavar="DIR",
    help="The directory for the metric cards.",
)
@click.option(
    "--quick",
    is_flag=True,
    help="Use a tenth of the videos. The figures are too noisy to cite.",
)
def validate(out: Path, quick: bool) -> None:
    """Measure the metrics on synthetic videos with known defects, and write a metric card for each.

    A metric card is a Markdown page that shows which defects a metric detects and which it misses.
    """
    from bench.validation import run_validation

    run_validation(out, quick=quick)
    print_output(f"See {out / 'README.md'}")
