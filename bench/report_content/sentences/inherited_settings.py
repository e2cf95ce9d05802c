"""Name the inherited settings in which a variant differs from its parent, using their stored settings."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from bench._system.console import escape_text, join_words, pluralize
from bench._system.portability import parse_stored_path
from bench.analysis.inline_code import without_backticks
from bench.analysis.records.setting_titles import shows_setting
from bench.analysis.records.sources import Sources
from bench.config.adapter_settings import INCIDENTAL_SETTINGS
from bench.config.catalog import FIRST_CHUNK
from bench.config.profile_sections import CLASS_KEY, Settings
from bench.store.records import Record
from bench.store.run_info import without_limits
from bench.store.setting_labels import label_settings
from generators.supervision.redaction import map_texts

NOT_INHERITED = (CLASS_KEY, FIRST_CHUNK, "run")
"""The entries of a row's stored settings that are not settings of its method."""


class _Model(NamedTuple):
    """A row with generated videos.

    Attributes:
        title: Its name in the sentence.
        method: Its name in its own folder. A sweep or a merge may give the row another one.
        parent: The method that it names with `class`, or else with `based_on`. Empty for none.
        settings: Its settings that can change a frame.
    """

    title: str
    method: str
    parent: str
    settings: Settings


def describe_inherited_settings(run: Sources) -> list[str]:
    """Return the sentences of `describe_variants` for all rows of a table."""
    titles = {record.method: record.title for record in run.records}
    return describe_variants([(run, row, title) for row, title in titles.items()])


def describe_variants(rows: Sequence[tuple[Sources, str, str]]) -> list[str]:
    """State how each variant's settings differ from its parent's, unless both titles already show it.

    Args:
        rows: For each row, its run, its name in that run, and its title.
    """
    parents = {name: info.based_on for run, _, _ in rows for name, info in run.info.method_infos.items()}
    models = list(_read_models(rows))
    titles_by_difference = defaultdict(list)
    for variant in models:
        for parent in _find_nearest_ancestors(variant, models, parents):
            own, inherited = _label_differences(variant.settings, parent.settings)
            if not all(shows_setting(model.title, name) for model in (variant, parent) for name in own):
                difference = join_words([*own.values()]), parent.title, join_words([*inherited.values()])
                titles_by_difference[difference].append(variant.title)
    sentences = []
    for (own_values, parent_title, parent_values), titles in titles_by_difference.items():
        verb, pronoun = pluralize(len(titles), "has", "have"), pluralize(len(titles), "its", "their")
        sentence = f"{join_words(titles)} {verb} {own_values}; {pronoun} parent {parent_title} has {parent_values}."
        sentences.append(without_backticks(escape_text(sentence)))
    return sentences


def _read_models(rows: Sequence[tuple[Sources, str, str]]) -> Iterator[_Model]:
    for run, row, title in rows:
        if row not in run.definitions:
            continue
        record = next((record for record in run.records if record.method == row and record.status == "ok"), None)
        if record is None:
            continue
        definition = run.definitions[row]
        based_on = run.info.method_infos[row].based_on if row in run.info.method_infos else ""
        parent = str(definition.settings.get(CLASS_KEY, based_on))
        unkeyed_names = run.info.unkeyed_names.get(definition.stored_name)
        settings = _select_frame_settings(definition.settings, unkeyed_names, record)
        yield _Model(title, definition.stored_name, parent, settings)


def _select_frame_settings(settings: Settings, unkeyed_names: Sequence[str] | None, record: Record) -> Settings:
    """Return the settings of a method that can change a frame."""
    if unkeyed_names is None:  # Then only the records name such settings, and they omit limits and logs.
        unkeyed_names = [*record.unkeyed_settings, *filter(INCIDENTAL_SETTINGS.fullmatch, settings)]
    omitted = {*NOT_INHERITED, *unkeyed_names}
    selected = {
        name: value
        for name, value in without_limits(settings).items()
        if name not in omitted and not name.startswith("_")
    }
    if isinstance(selected.get("device"), str):
        selected["device"] = selected["device"].partition(":")[0]  # As in a key, the GPU's index does not count.
    return selected


def _find_nearest_ancestors(variant: _Model, models: Sequence[_Model], parents: Mapping[str, str]) -> list[_Model]:
    """Return the rows of a variant's parent. If it has none, follow the stored names to the parent's parent."""
    visited = {variant.method}
    name = variant.parent
    while name and name not in visited:
        if ancestors := [model for model in models if model.method == name]:
            return ancestors
        visited.add(name)
        name = parents.get(name, "")
    return []


def _label_differences(variant: Settings, parent: Settings) -> list[dict[str, str]]:
    """Label both values of each shared setting that differs. A path equals the file name that a bundle keeps of it."""
    names = []
    for name in sorted(variant.keys() & parent.keys()):
        if variant[name] != _without_folders(parent[name]) and parent[name] != _without_folders(variant[name]):
            names.append(name)
    return label_settings([{name: settings[name] for name in names} for settings in (variant, parent)])


def _without_folders(value: Any) -> Any:
    def shorten(_name: str, text: str) -> str:
        path = parse_stored_path(text)
        return path.name if path.is_absolute() else text

    return map_texts(value, shorten)
