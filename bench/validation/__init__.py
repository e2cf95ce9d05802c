"""Validate the metrics against ground truth and write a card for each.

The toy videos have exact motion and corruptions of known severity. The cards can therefore state which corruptions
each metric detects, from which severity, and which it misses.

Example:
    $ python -m bench validate --quick --out /tmp/cards
"""

from collections.abc import Callable, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

import pandas as pd

from bench._system.urls import require_local_output
from bench.config.provenance import installed_version
from bench.errors import StoreError
from bench.store.backends import Folder
from bench.store.own_files import write_outputs
from bench.validation.cuts import summarize_cuts
from bench.validation.figures import save_severity_figures
from bench.validation.flow_error import summarize_flow_errors
from bench.validation.invariances import summarize_invariance
from bench.validation.measuring import Rows, collect_rows
from bench.validation.pages import RECORDED_PACKAGES, Tables, write_pages
from bench.validation.severity_responses import classify_responses
from bench.validation.tasks import list_corruption_tasks, list_cut_tasks, list_flow_tasks, list_invariance_tasks
from bench.validation.validation_results import FULL, QUICK, Counts, ValidationResults, summary

__all__ = ["FULL", "QUICK", "Counts", "ValidationResults", "run_validation", "summary"]


def run_validation(
    out: Path,
    counts: Counts | None = None,
    say: Callable[[str], None] | None = None,
    workers: int = 0,
    *,
    quick: bool = False,
) -> ValidationResults:
    """Validate the metrics and write the pages, the figures and `numbers.json`.

    Args:
        out: The output directory. It is created if necessary. The user's files that are in the way are renamed.
        counts: The sample sizes. The default is `FULL`.
        say: Called with a message before each stage.
        workers: The number of processes, or 0 for one per core.
        quick: Use `QUICK` as the default of `counts`.

    Raises:
        StoreError: If the directory cannot be created.
    """
    require_local_output(out)
    try:
        out.mkdir(parents=True, exist_ok=True)
    except OSError as cause:
        raise StoreError(f"{out}: cannot write pages there ({cause.strerror}); choose another --out") from cause
    counts = counts or (QUICK if quick else FULL)

    def measure(title: str, tasks: Sequence[Callable[[], Rows]]) -> pd.DataFrame:
        if say is not None:
            say(f"Measuring {title}")
        return collect_rows(title, tasks, workers)

    sweep = measure("corruptions", list_corruption_tasks(counts))
    tables = Tables(
        answers=classify_responses(sweep),
        flow=summarize_flow_errors(measure("optical flow", list_flow_tasks(counts))),
        cuts=summarize_cuts(measure("cuts and pans", list_cut_tasks(counts))),
        changes=summarize_invariance(measure("harmless changes", list_invariance_tasks(counts))),
    )
    with TemporaryDirectory() as name:
        scratch = Path(name)
        save_severity_figures(sweep, tables.answers, scratch)
        write_pages(tables, scratch, quick=counts.scenes < FULL.scenes)
        write_outputs(Folder(out), {path.name: path.read_bytes() for path in scratch.iterdir()})
    versions = {name: installed_version(name) or "missing" for name in RECORDED_PACKAGES}
    return ValidationResults(counts, (), tables.flow, tables.cuts, tables.answers, tables.changes, versions)
