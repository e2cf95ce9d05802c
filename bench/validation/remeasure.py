"""Measure some metrics again, and keep the stored results of all others."""

from collections.abc import Collection
from pathlib import Path
from typing import Any

import pandas as pd

from bench.errors import ConfigError
from bench.validation.cuts import summarize_cuts
from bench.validation.figures import save_severity_figures
from bench.validation.invariances import summarize_invariance
from bench.validation.measuring import collect_rows
from bench.validation.metrics_under_test import create_metrics, find_metric_versions
from bench.validation.pages import read_numbers, to_records, write_numbers
from bench.validation.severity_responses import classify_responses
from bench.validation.tasks import list_corruption_tasks, list_cut_tasks, list_invariance_tasks
from bench.validation.validation_results import FULL, Counts


def remeasure_metrics(folder: Path, names: Collection[str], counts: Counts = FULL, workers: int = 0) -> None:
    """Replace the figures of the named metrics in `folder`, and their rows and versions in its `numbers.json`.

    Raises:
        ConfigError: One of the metrics cannot be measured.
    """
    for name in names:
        if not create_metrics(network=True, names=[name]):
            raise ConfigError(f"{name} cannot be measured: add [[validation]] to its card, or install its package")
    numbers = read_numbers(folder)

    sweep = collect_rows("corruptions", list_corruption_tasks(counts, names), workers)
    responses = classify_responses(sweep)
    numbers["answers"] = _replace_rows(numbers["answers"], responses, "fault")
    changes = collect_rows("harmless changes", list_invariance_tasks(counts, names), workers)
    if not changes.empty:  # Slow metrics skip this part.
        numbers["changes"] = _replace_rows(numbers["changes"], summarize_invariance(changes), "change")
    if "scuts" in names:
        numbers["cuts"] = to_records(summarize_cuts(collect_rows("cuts and pans", list_cut_tasks(counts), workers)))
    numbers.setdefault("metric_versions", {}).update(find_metric_versions(set(responses.reading)))

    save_severity_figures(sweep, responses, folder)
    write_numbers(numbers, folder)


def _replace_rows(stored: list[dict[str, Any]], measured: pd.DataFrame, condition: str) -> list[dict[str, Any]]:
    """Return the stored rows in their order, with the new result for each measurement and `condition` that has one."""
    rows = {(row["reading"], row[condition]): row for row in [*stored, *to_records(measured)]}
    return list(rows.values())
