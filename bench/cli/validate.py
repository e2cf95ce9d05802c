"""The command `validate`: measures the metrics against ground truth."""

from __future__ import annotations

from pathlib import Path

import click

from bench._system.console import print_output


@click.command()
@click.option("--out", type=click.Path(path_type=Path), default=Path("docs/metric-cards"), show_default=True)
@click.option("--quick", is_flag=True, help="A tenth of the videos, in some ten minutes: too few to quote a number.")
def validate(out: Path, quick: bool) -> None:
    """Measure the metrics against ground truth, and write a page about each."""
    from bench.validation import run_validation

    run_validation(out, quick=quick)
    print_output(f"See {out / 'README.md'}")
