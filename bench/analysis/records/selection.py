"""Apply `--methods` and `--metrics`, which select, order and rename the models and columns of a table.

Example:
    >>> parse_selection("CLIP, mawe=Warp error", [("mawe", "MAWE"), ("clip", "CLIP")], (), "--metrics")
    {'clip': '', 'mawe': 'Warp error'}
"""

import csv
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from bench._system.console import join_words, normalize_nfc
from bench._system.grouping import group_by
from bench._system.portability import quote_argument
from bench.analysis.records.results_folder import RunRecords
from bench.analysis.titles import list_column_titles
from bench.config.catalog import PAPER_MODELS, TABLE_1_GROUP
from bench.config.prompt import Prompt
from bench.config.protocol import Protocol
from bench.errors import ConfigError
from bench.inputs.method_names import make_method_name
from bench.store.cell_names import get_method
from bench.store.records import Record
from bench.store.run_info import RunInfo, list_aliases, settings_of_runs
from metrics.api import MetricInfo
from metrics.names import Titles, find_name, join_split_titles, pair_aliases
from metrics.registry import BUILT_IN, GROUPS


def parse_selection(
    text: str, titles: Titles, aliases: Titles, option: str, groups: Mapping[str, Sequence[str]] | None = None
) -> dict[str, str]:
    """Parse a selection into an ordered mapping from names to new titles ("" keeps the current title).

    Args:
        text: Comma-separated names or titles, each optionally followed by "=TITLE". Quote a new title that has a comma.
        titles, aliases: The names to choose from. See `metrics.names.find_name`.
        option: The command-line option, for error messages.
        groups: The members of each group. A group selects those that are among the names to choose from.
    """
    known = dict.fromkeys(name for name, _ in (*titles, *aliases))
    new_titles: dict[str, str] = {}
    for entry, (name, title) in _read_entries(text, titles, aliases).items():
        if name in known:
            new_titles[name] = title
        elif members := [member for member in (groups or {}).get(entry, ()) if member in known]:
            new_titles |= {member: new_titles.get(member, "") for member in members}
        else:
            problem = "the results have no member of this group" if entry in (groups or {}) else "unknown name"
            raise ConfigError(f"{option} {entry}: {problem}. Available: {', '.join(known) or 'none'}")
    return new_titles


def _read_entries(text: str, titles: Titles, aliases: Titles) -> dict[str, tuple[str, str]]:
    """Return the name and the new title for each entry of a selection. The name may be unknown."""
    spellings = [*titles, *aliases]
    known = {name for name, _ in spellings}
    entries = {}
    for entry in join_split_titles(_split_entries(text), spellings):
        name = find_name(entry, titles, aliases, error=ConfigError)
        title = ""
        if name not in known:  # A known title may itself contain "=".
            typed, _, title = entry.partition("=")
            name = find_name(typed.strip(), titles, aliases, error=ConfigError)
        entries[entry] = name, title.strip()
    return entries


def _split_entries(text: str) -> list[str]:
    one_line = " ".join(text.split())
    entries = next(csv.reader([one_line], skipinitialspace=True), [])
    return [normalize_nfc(entry.strip()) for entry in entries if entry]


def list_selected_names(text: str, titles: Titles) -> set[str]:
    """Return the names in a selection. Unknown entries are included, without their new titles."""
    return {name for name, _ in _read_entries(text, titles, ()).values()}


def find_hidden_rows(runs: Sequence[RunRecords], text: str) -> set[str]:
    """Return the models in a selection that no run shows, but of which some run has hidden videos."""
    shown = {spelling for run in runs for pair in list_model_titles(run.info, run.records) for spelling in pair}
    hidden = {(video.row, video.title) for run in runs for video in run.hidden}
    rows = set()
    # Each row is looked up by itself. The folders are not merged yet, so `select_models` reports an ambiguous title.
    for row, title in hidden:
        spellings = [(row, spelling) for spelling in {row, title} - shown]
        if spellings and row in list_selected_names(text, spellings):
            rows.add(row)
    return rows


def list_model_titles(info: RunInfo, records: Sequence[Record]) -> list[tuple[str, str]]:
    """Return the name of each model of a run with its title. See `metrics.names`."""
    titles = [(name, name) for name in info.methods]
    return list(dict.fromkeys([*titles, *((record.method, record.title) for record in records)]))


def find_shown_model(text: str, titles: Titles, stored_titles: Titles) -> str:
    """Return the model in `titles` that has this name or title, or whose name was made from it. See `find_name`."""
    shown = {name for name, _ in titles}
    stored = [(name, title) for name, title in stored_titles if name in shown]
    name = find_name(text, titles, stored, error=ConfigError)
    return name if name in shown else find_name(make_method_name(text), titles, error=ConfigError)


def list_stored_titles(run: RunRecords) -> list[tuple[str, str]]:
    """Return the name of each model with its title in the merged run, and with its title in its own results folder."""
    titles = [(record.method, record.title) for record in run.records]
    titles += [(record.method, run.places[record.key][1].title) for record in run.records if record.key in run.places]
    return list(dict.fromkeys(titles))


class ModelSelection(NamedTuple):
    """The results of the selected models. `names_published` says whether a published model was selected too."""

    info: RunInfo
    records: tuple[Record, ...]
    names_published: bool


def select_models(info: RunInfo, records: Sequence[Record], text: str, stored_titles: Titles = ()) -> ModelSelection:
    """Keep the models named by `--methods`. Published models are filtered only if it names some of them, too.

    A model can also be selected by one of its `stored_titles`.
    """
    published = [(name, name) for name in _list_published_models(info)]
    own_aliases = [*pair_aliases(list_aliases(info)), *stored_titles]
    taken = {alias for _, alias in own_aliases}
    aliases = [*((name, alias) for name, alias in published if alias not in taken), *own_aliases]
    titles = {}
    published_titles = {}
    selection = parse_selection(text, list_model_titles(info, records), aliases, "--methods", _list_groups(info))
    for name, title in selection.items():
        if name in info.methods:
            titles[name] = title
        else:
            published_titles[name] = title or name
    if not titles:
        raise ConfigError(f"--methods {text}: selects no model of this run. Available: {', '.join(info.methods)}")

    shown = []
    for record in records:
        if record.method in titles:
            shown.append(replace(record, title=titles[record.method] or record.title))
    all_prompts = {_prompt_identity(record.prompt) for record in records}
    hidden_prompts = all_prompts - {_prompt_identity(record.prompt) for record in shown}
    info = replace(
        info,
        methods=tuple(titles),
        cells=tuple(cell for cell in info.cells if get_method(cell) in titles),
        prompts=tuple(prompt for prompt in info.prompts if _prompt_identity(prompt) not in hidden_prompts),
    )
    if published_titles:
        info = replace(info, settings=_filter_published_models(info.settings, published_titles))
    return ModelSelection(info, tuple(shown), names_published=bool(published_titles))


def _list_groups(info: RunInfo) -> dict[str, Sequence[str]]:
    """Return the groups that `run --methods` accepts, with the models that the results have of each."""
    described = [name for name in info.methods if name in info.method_infos]
    groups = group_by(described, lambda name: info.method_infos[name].group)
    return {TABLE_1_GROUP: PAPER_MODELS, **groups, "all": info.methods}


def _list_published_models(info: RunInfo) -> Iterator[str]:
    for run in settings_of_runs(info):
        for table in run.get("published", ()):
            for name, *_ in table["rows"]:
                yield name


def _prompt_identity(prompt: Prompt) -> str:
    """Return the hash of a prompt's text, or the video's name if the prompt is unknown."""
    return prompt.text_hash if prompt.text else prompt.id


def _filter_published_models(settings: Mapping[str, Any], titles: Mapping[str, str]) -> dict[str, Any]:
    """Return the settings with only the models in `titles` left in the published tables, under their new titles."""
    filtered = dict(settings)
    for name, section in settings.items():
        if isinstance(section, Mapping):  # The settings of merged runs are nested under the names of the runs.
            filtered[name] = _filter_published_models(section, titles)
    if "published" in settings:
        filtered["published"] = []
        for table in settings["published"]:
            rows = [[titles[name], *values] for name, *values in table["rows"] if name in titles]
            if rows:
                filtered["published"].append({**table, "rows": rows})
    return filtered


def select_metrics(
    info: RunInfo, protocol: Protocol | None, text: str, folders: Sequence[str] = ()
) -> tuple[RunInfo, dict[str, str]]:
    """Keep the metrics named by `--metrics`. Return the run, and the titles of the selected protocol columns.

    Naming a metric selects the protocol columns based on it, and vice versa. If the selection includes no metric of the
    run, the run keeps all its metrics. `folders` are the results folders to which an error advises adding scores.
    """
    columns = protocol.columns if protocol is not None else {}
    metrics = {metric.name: metric for metric in info.metrics}
    titles = [*((name, name) for name in columns), *list_column_titles(info)]

    column_aliases = [(name, column.title) for name, column in columns.items()]
    requested = {name for name, _ in _read_entries(text, titles, column_aliases).values()}
    if unscored := (requested & BUILT_IN.keys()) - {*metrics, *columns}:
        names = ",".join(sorted(unscored))
        commands = [f"`python -m bench score --out {quote_argument(folder)} --metrics {names}`" for folder in folders]
        advice = f"To add the scores, run {join_words(commands)}" if commands else "Scoring needs the videos"
        available = ", ".join([*columns, *metrics]) or "none"
        raise ConfigError(f"--metrics {names}: not scored in these results. Available: {available}. {advice}")
    selected: dict[str, MetricInfo] = {}
    column_titles = {}
    for name, title in parse_selection(text, titles, column_aliases, "--metrics", GROUPS).items():
        metric_name = name if name in metrics else columns[name].metric
        if metric_name in metrics and metric_name not in selected:
            metric = metrics[metric_name]
            selected[metric_name] = replace(metric, title=title or metric.title)
        if name in columns:
            column_titles[name] = title or columns[name].title
            continue
        for column_name, column in columns.items():
            if column.metric == name:
                column_titles[column_name] = title or column.title
    if selected:
        info = replace(info, metrics=tuple(selected.values()))
    return info, column_titles
