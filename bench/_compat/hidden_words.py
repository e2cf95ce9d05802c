"""Restore the ordinary settings that 0.13.0 took for secrets, so that its scores are comparable with all others."""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from bench.store.records import Record
from bench.store.run_info import RunInfo, settings_of_runs
from generators.supervision.redaction import has_hidden, restore_hidden


def restore_score_settings(records: Iterable[Record], runs: Iterable[RunInfo]) -> Iterator[Record]:
    """Yield the records without the placeholders whose values one of the runs stores for the same metric."""
    tables = [settings.get("metrics", {}) for run in runs for settings in settings_of_runs(run)]
    for record in records:
        restored = {
            name: replace(score, settings=restore_hidden(score.settings, [table.get(name) for table in tables]))
            for name, score in record.scores.items()
            if has_hidden(score.settings)
        }
        yield replace(record, scores={**record.scores, **restored}) if restored else record
