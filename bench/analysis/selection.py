"""Rows and columns chosen for the tables of a run, with their order and titles.

Example:
    >>> selected("clip, mawe=Warp error", {"mawe": "mawe", "clip": "clip"}, "--metrics")
    {'clip': '', 'mawe': 'Warp error'}
"""

from __future__ import annotations

import csv
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from bench._system.console import normalize_nfc
from bench.config.prompt import Prompt
from bench.config.protocol import Protocol
from bench.errors import ConfigError
from bench.store.records import Record
from bench.store.run_info import RunInfo, settings_of_runs
from metrics.api import MetricInfo


def parse_selection(text: str, known: Mapping[str, str], option: str) -> dict[str, str]:
    """Returns the chosen names in their order, each with its new title, "" where it keeps its own.

    Args:
        text: names or titles separated by commas, each with "=TITLE" behind it or not; one with a comma in quotes.
        known: names by every word that means them.
        option: that the text was given for.
    """
    found = {}
    for word in filter(None, next(csv.reader([" ".join(text.split())], skipinitialspace=True), [])):
        name, title = normalize_nfc(word.strip()), ""
        if name not in known:
            name, title = (part.strip() for part in name.partition("=")[::2])
        if name not in known:
            raise ConfigError(f"{option} {word}: there are {', '.join(dict.fromkeys(known.values())) or 'none'}")
        found[known[name]] = title
    return found


def select_models(info: RunInfo, records: Sequence[Record], text: str) -> tuple[RunInfo, tuple[Record, ...]]:
    """Returns a run with the rows of `--methods`; published rows stay all unless it names some of them, too."""
    published = [table for run in settings_of_runs(info) for table in run.get("published", ())]
    systems = {row[0]: row[0] for table in published for row in table["rows"]}
    known = systems | {record.title: record.method for record in records} | {name: name for name in info.methods}
    chosen = parse_selection(text, known, "--methods")
    rows = {name: title for name, title in chosen.items() if name in info.methods}
    if not rows:
        raise ConfigError(f"--methods {text}: names no row of the run; there are {', '.join(info.methods)}")
    kept = {name: title or name for name, title in chosen.items() if name not in rows}
    settings = _filter_published_models(info.settings, kept) if kept else info.settings
    cells = tuple(cell for cell in info.cells if cell.partition("/")[0] in rows)
    shown = tuple(replace(r, title=rows[r.method] or r.title) for r in records if r.method in rows)
    others = {_prompt_identity(record.prompt) for record in records} - {
        _prompt_identity(record.prompt) for record in shown
    }
    prompts = tuple(prompt for prompt in info.prompts if _prompt_identity(prompt) not in others)
    return replace(info, methods=tuple(rows), cells=cells, settings=settings, prompts=prompts), shown


def _prompt_identity(prompt: Prompt) -> str:
    """Returns what tells a prompt from others: its text, or the name of a video whose text nobody knows."""
    return prompt.text_hash if prompt.text else prompt.id


def _filter_published_models(settings: Mapping[str, Any], titles: Mapping[str, str]) -> dict[str, Any]:
    """Returns settings whose published tables hold these systems only, under these titles."""
    found = {
        name: _filter_published_models(run, titles) if isinstance(run, Mapping) else run
        for name, run in settings.items()
    }
    if "published" in settings:
        tables = [
            {**table, "rows": [[titles[row[0]], *row[1:]] for row in table["rows"] if row[0] in titles]}
            for table in settings["published"]
        ]
        found["published"] = [table for table in tables if table["rows"]]
    return found


def select_metrics(info: RunInfo, protocol: Protocol | None, text: str) -> tuple[RunInfo, dict[str, str]]:
    """Returns a run with the metrics of `--metrics`, whole if it has none of them, and the protocol's columns by title.

    A metric of the run stands for the columns that it measures, and a column for its metric.
    """
    columns = protocol.columns if protocol is not None else {}
    metrics = {metric.name: metric for metric in info.metrics}
    named = [*((name, column.title) for name, column in columns.items()), *((m.name, m.title) for m in info.metrics)]
    known = {title: name for name, title in named} | {name: name for name, _ in named}
    scored, printed = dict[str, MetricInfo](), dict[str, str]()
    for name, title in parse_selection(text, known, "--metrics").items():
        if metric := metrics.get(name if name in metrics else columns[name].metric):
            scored.setdefault(metric.name, replace(metric, title=title or metric.title))
        for key in [name] if name in columns else [key for key, column in columns.items() if column.metric == name]:
            printed[key] = title or columns[key].title
    return replace(info, metrics=tuple(scored.values()) or info.metrics), printed
