"""Log the report's warnings and its deviations from the protocol, before any video is generated or scored."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from itertools import combinations

from bench._system.console import count_noun, escape_text, log_message
from bench.analysis.protocols.published_table_1 import TABLE_1, is_table_1
from bench.analysis.stats.significance import MIN_MEAN_RANK_PROMPTS, fewest_prompts
from bench.config.catalog import REFERENCE_GROUPS
from bench.config.protocol import get_protocol
from bench.planning.grid import Grid, empty_record
from bench.planning.hardware import warn_of_unfused_attention
from bench.planning.prepare import PreparedWork
from bench.planning.requests import without_skipped_toys
from bench.store.records import Record


def log_too_few_prompts(work: PreparedWork) -> None:
    """Log a note if the results folder is going to have several models, but too few prompts to rank any two."""
    grid = work.grid
    references = {name for name, plugin in work.catalog.methods.items() if plugin.info.group in REFERENCE_GROUPS}
    planned = [empty_record(grid, cell, "ok", "") for cell in grid.cells]
    prompts = defaultdict(set)
    records = [*planned, *work.store.records_without_series()]
    for record in records:
        if record.source or record.method not in references:
            prompts[record.method].add(record.prompt_key)
    shared_counts = [len(first & second) for first, second in combinations(prompts.values(), 2)]
    num_tested_pairs = sum(map(bool, shared_counts))
    if not num_tested_pairs:
        return
    required = fewest_prompts(num_tested_pairs)  # As in the report, whose correction covers all pairs.
    purpose = f"to test the differences between {len(prompts)} models"
    if _expects_table_1(grid, records):
        required, purpose = MIN_MEAN_RANK_PROMPTS, f"for a clear winner in Table 1, and {required} {purpose}"
    if max(shared_counts) < required:
        subject = count_noun(max(shared_counts), "prompt is", "prompts are")
        log_message(f"note: {subject} too few to rank models. Use at least {required} {purpose}.")


def _expects_table_1(grid: Grid, records: Sequence[Record]) -> bool:
    """Predict the result of `bench.report_content.sections.main_columns.find_table_1_columns`, which needs scores."""
    if grid.reference or not grid.metrics.keys() >= set(TABLE_1):
        return False
    protocol = get_protocol(grid.profile)
    follows_protocol = protocol is not None and is_table_1(protocol)
    return follows_protocol or any(not record.source for record in records)


def log_planned_warnings(work: PreparedWork) -> None:
    """Log one line for each warning and each deviation that the report is going to list, and for old GPUs."""
    finished = {record.key for record in work.store.records_without_series() if record.status == "ok"}
    runnable = replace(work, grid=without_skipped_toys(work.grid, work.catalog))
    pending = {cell.method for cell in work.part.cells if work.grid.redo or cell.key not in finished}
    pending &= {cell.method for cell in runnable.grid.cells}
    if pending:
        from bench.reporting.predicted_warnings import predict_warnings  # It imports pandas.

        for warning in warn_of_unfused_attention(pending, work.grid):
            log_message(f"warning: {warning}")
        for warning in predict_warnings(runnable):
            log_message(f"note: {escape_text(warning)}")
        log_too_few_prompts(runnable)
    protocol = get_protocol(work.grid.profile)
    if protocol is None:
        return
    from bench.reporting.predicted_warnings import predict_protocol_deviations  # It imports pandas.

    if deviations := list(predict_protocol_deviations(protocol, work.grid, work.catalog)):
        heading = f"note: this run deviates from its protocol ({escape_text(protocol.title)}):"
        log_message("\n".join([heading, *(f"- {escape_text(deviation)}" for deviation in deviations)]))
