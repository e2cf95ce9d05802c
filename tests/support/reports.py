"""Build `Sources` and reports from in-memory records."""

from __future__ import annotations

from pathlib import Path

from bench.analysis.leaderboard.report import Report, build_short_report
from bench.analysis.records.sources import Sources
from bench.analysis.results import Results
from bench.store.store import Store


def make_sources(info, records, folder=Path("nowhere")) -> Sources:
    store = Store(folder)
    return Sources(info, tuple(records), {record.key: (store, record) for record in records})


def make_report(info, records, classes=None, **options) -> Report:
    return build_short_report(Results(make_sources(info, records), classes or {}), **options)
