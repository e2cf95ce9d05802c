"""Say how a run will deviate from its protocol, before any video is generated."""

from __future__ import annotations

from bench._system.console import escape_text, log_message
from bench.config.protocol import get_protocol
from bench.planning.prepare import PreparedWork


def log_planned_deviations(work: PreparedWork) -> None:
    """Log one line for each deviation that the report is going to list."""
    protocol = get_protocol(work.grid.profile)
    if protocol is None:
        return
    from bench.analysis.protocols.deviations import predict_deviations  # It imports pandas.

    if deviations := list(predict_deviations(protocol, work.grid, work.catalog)):
        heading = f"note: this run deviates from its protocol ({escape_text(protocol.title)}):"
        log_message("\n".join([heading, *(f"- {escape_text(deviation)}" for deviation in deviations)]))
