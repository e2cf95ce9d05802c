"""Log the report's warnings and its deviations from the protocol, before any video is generated."""

from bench._system.console import escape_text, log_message
from bench.config.protocol import get_protocol
from bench.planning.prepare import PreparedWork
from bench.planning.readiness import warn_of_unfused_attention


def log_planned_warnings(work: PreparedWork) -> None:
    """Log one line for each warning and each deviation that the report is going to list, and for old GPUs."""
    finished = {record.key for record in work.store.records_without_series() if record.status == "ok"}
    if pending := {cell.method for cell in work.part.cells if work.grid.redo or cell.key not in finished}:
        from bench.analysis.sentences.predicted import predict_warnings  # It imports pandas.

        for warning in warn_of_unfused_attention(pending, work.grid):
            log_message(f"warning: {warning}")
        for warning in predict_warnings(work):
            log_message(f"note: {escape_text(warning)}")
    protocol = get_protocol(work.grid.profile)
    if protocol is None:
        return
    from bench.analysis.protocols.deviations import predict_deviations  # It imports pandas.

    if deviations := list(predict_deviations(protocol, work.grid, work.catalog)):
        heading = f"note: this run deviates from its protocol ({escape_text(protocol.title)}):"
        log_message("\n".join([heading, *(f"- {escape_text(deviation)}" for deviation in deviations)]))
