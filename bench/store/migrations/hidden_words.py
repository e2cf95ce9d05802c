"""Restore the ordinary settings that 0.13.0 took for secrets, so that its scores are comparable with all others."""

from dataclasses import replace

from bench.store.migrations.stored_run import StoredRun
from bench.store.records import Record
from generators.supervision.redaction import has_hidden, restore_hidden


def restore_hidden_words(record: Record, run: StoredRun) -> Record:
    """Replace the placeholders whose values the run stores for the same metric."""
    restored = {
        name: replace(score, settings=restore_hidden(score.settings, run.list_sections("metrics", name)))
        for name, score in record.scores.items()
        if has_hidden(score.settings)
    }
    return replace(record, scores={**record.scores, **restored}) if restored else record
