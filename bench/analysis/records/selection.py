"""Apply `--methods` and `--metrics`, which select, order and rename the models and columns of a table.

Example:
    >>> parse_selection("clip, mawe=Warp error", {"mawe": "mawe", "clip": "clip"}, "--metrics")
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
    """Parse a selection into an ordered mapping from names to new titles ("" keeps the current title).

    Args:
        text: Comma-separated names or titles, each optionally followed by "=TITLE". Quote entries that contain a comma.
        known: The canonical name for every accepted name or title.
        option: The command-line option, for error messages.
    """
    titles = {}
    for entry in filter(None, next(csv.reader([" ".join(text.split())], skipinitialspace=True), [])):
        name = normalize_nfc(entry.strip())
        title = ""
        if name not in known:
            name, title = (part.strip() for part in name.partition("=")[::2])
        if name not in known:
            raise ConfigError(
                f"{option} {entry}: unknown name. Available: {', '.join(dict.fromkeys(known.values())) or 'none'}"
            )
        titles[known[name]] = title
    return titles


def select_models(info: RunInfo, records: Sequence[Record], text: str) -> tuple[RunInfo, tuple[Record, ...]]:
    """Keep the models named by `--methods`. Published models are filtered only if it names some of them, too."""
    published = [table for run in settings_of_runs(info) for table in run.get("published", ())]
    published_models = {row[0]: row[0] for table in published for row in table["rows"]}
    known = (
        published_models | {record.title: record.method for record in records} | {name: name for name in info.methods}
    )
    chosen = parse_selection(text, known, "--methods")
    titles = {name: title for name, title in chosen.items() if name in info.methods}
    if not titles:
        raise ConfigError(f"--methods {text}: selects no model of this run. Available: {', '.join(info.methods)}")
    published_titles = {name: title or name for name, title in chosen.items() if name not in titles}
    settings = _filter_published_models(info.settings, published_titles) if published_titles else info.settings
    cells = tuple(cell for cell in info.cells if cell.partition("/")[0] in titles)
    shown = tuple(replace(r, title=titles[r.method] or r.title) for r in records if r.method in titles)
    unused = {_prompt_identity(record.prompt) for record in records} - {
        _prompt_identity(record.prompt) for record in shown
    }
    prompts = tuple(prompt for prompt in info.prompts if _prompt_identity(prompt) not in unused)
    return replace(info, methods=tuple(titles), cells=cells, settings=settings, prompts=prompts), shown


def _prompt_identity(prompt: Prompt) -> str:
    """Return the hash of a prompt's text, or the video's name if the prompt is unknown."""
    return prompt.text_hash if prompt.text else prompt.id


def _filter_published_models(settings: Mapping[str, Any], titles: Mapping[str, str]) -> dict[str, Any]:
    """Return the settings with only the models in `titles` left in the published tables, under their new titles."""
    filtered = {
        name: _filter_published_models(run, titles) if isinstance(run, Mapping) else run
        for name, run in settings.items()
    }
    if "published" in settings:
        tables = [
            {**table, "rows": [[titles[row[0]], *row[1:]] for row in table["rows"] if row[0] in titles]}
            for table in settings["published"]
        ]
        filtered["published"] = [table for table in tables if table["rows"]]
    return filtered


def select_metrics(info: RunInfo, protocol: Protocol | None, text: str) -> tuple[RunInfo, dict[str, str]]:
    """Keep the metrics named by `--metrics`. Return the run, and the titles of the selected protocol columns.

    Naming a metric selects the protocol columns based on it, and vice versa. If the selection includes no metric of the
    run, the run keeps all its metrics.
    """
    columns = protocol.columns if protocol is not None else {}
    metrics = {metric.name: metric for metric in info.metrics}
    named = [*((name, column.title) for name, column in columns.items()), *((m.name, m.title) for m in info.metrics)]
    known = {title: name for name, title in named} | {name: name for name, _ in named}
    selected = dict[str, MetricInfo]()
    column_titles = dict[str, str]()
    for name, title in parse_selection(text, known, "--metrics").items():
        if metric := metrics.get(name if name in metrics else columns[name].metric):
            selected.setdefault(metric.name, replace(metric, title=title or metric.title))
        for key in [name] if name in columns else [key for key, column in columns.items() if column.metric == name]:
            column_titles[key] = title or columns[key].title
    return replace(info, metrics=tuple(selected.values()) or info.metrics), column_titles
