"""The steps that upgrade run descriptions and records, in the order in which they apply."""

from collections.abc import Callable
from pathlib import Path

from bench.store.migrations import fields, mawe_formula, protocols
from bench.store.migrations.derived_formats import add_native_format
from bench.store.migrations.derived_independent_calls import add_independent_calls
from bench.store.migrations.hidden_words import restore_hidden_words
from bench.store.migrations.imported_suites import correct_imported_suites
from bench.store.migrations.retrained_weights import add_earlier_weights
from bench.store.migrations.stored_run import StoredRun
from bench.store.records import Record, read_record
from bench.store.run_info import RunInfo, read_info

RUN_STEPS: tuple[Callable[[RunInfo], RunInfo], ...] = (
    fields.add_merged_runs,
    fields.unrank_diagnostic_metrics,
    fields.rename_own_prompts,
    protocols.upgrade_protocols,
    mawe_formula.rename_mawe_in_run,
)
"""The steps for run.json."""

RECORD_STEPS: tuple[Callable[[Record], Record], ...] = (
    fields.add_package_versions,
    fields.join_title_lines,
    fields.add_outdated_parts,
    fields.drop_hub_client_list,
    Record.with_broken_continuation,
    correct_imported_suites,
    mawe_formula.rename_mawe_scores,
)
"""The steps that need only the record. The index caches their result."""

COMPLETION_STEPS: tuple[Callable[[Record, StoredRun], Record], ...] = (
    fields.add_profiles,
    restore_hidden_words,
    add_native_format,
    add_independent_calls,
    add_earlier_weights,
)
"""The steps that take what a record lacks from the description of its run."""


def read_upgraded_info(path: Path) -> RunInfo:
    """Read run.json, and apply `RUN_STEPS`."""
    info = read_info(path)
    for step in RUN_STEPS:
        info = step(info)
    return info


def read_upgraded_record(path: Path, *, series: bool = True) -> Record:
    """Read a record, and apply `RECORD_STEPS`. See `read_record`."""
    record = read_record(path, series=series)
    for step in RECORD_STEPS:
        record = step(record)
    return record


def complete_record(record: Record, run: StoredRun) -> Record:
    """Apply `COMPLETION_STEPS` to an upgraded record."""
    for step in COMPLETION_STEPS:
        record = step(record, run)
    return record
