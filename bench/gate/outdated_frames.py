"""Prevent `compare` from mixing scores whose videos were decoded by different revisions of the video reader."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from bench.analysis.exclusion_rules.comparable import OUTDATED_FRAMES
from bench.store.external_videos import is_animated_image, is_resampled, may_be_outdated, outdated_reason, stated_rate
from bench.store.records import Record
from metrics.decoding.rates import same_rate
from metrics.decoding.source_checks import IRREGULAR_STEPS


def flag_outdated(records: Sequence[Record]) -> tuple[Record, ...]:
    """Return the records, with `OUTDATED_FRAMES` added to those that cannot be compared with the others."""
    current = [record for record in records if record.status == "ok" and (record.reader_revision or not record.source)]
    rates = {stated_rate(record) for record in current}
    irregular = any(flag.startswith(IRREGULAR_STEPS) for record in current for flag in record.flags)

    def is_outdated(record: Record) -> bool:
        animated = is_animated_image(record)
        # If the same older reader resampled both sides, they agree with each other. Merged frames are wrong regardless.
        if not may_be_outdated(record) or not (animated or current):
            return False
        path = Path(record.source)
        reason = outdated_reason(record, path) if path.is_absolute() else None
        if reason is not None:
            return bool(reason)
        # The video file is missing, so use the records: merged frames show up as a lower average frame rate.
        if not animated:
            return irregular
        return any(is_resampled(record) or not same_rate(stated_rate(record), rate) for rate in rates)

    return tuple(
        replace(record, flags=(*record.flags, OUTDATED_FRAMES)) if is_outdated(record) else record for record in records
    )
