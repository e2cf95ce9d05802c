"""Title the rows of one method with the settings in which they differ, as in "SVD (num_frames=14)"."""

import re
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from itertools import combinations
from typing import Any, NamedTuple

from bench._system.console import abbreviate
from bench._system.grouping import group_by
from bench.config.profile_sections import CLASS_KEY
from bench.store.inspection.hidden_videos import MAX_NAMED, HiddenVideo, compare_formats, read_format
from bench.store.records import Record
from bench.store.run_info import RunInfo, select_video_settings, settings_of_runs
from bench.store.setting_labels import label_settings


class RowDefinition(NamedTuple):
    """The method and settings that generated a row's videos.

    Attributes:
        method: The registered method.
        title: The title in the stored records.
        settings: The settings that determine the videos.
        video_format: The length, resolution and frame rate of the videos.
        is_titled: Whether a report has already added labels to `title`, as in a bundle.
        stored_name: The model's name in the stored records. The rows of a sweep share it.
        has_own_title: Whether the row is a variant whose section of the profile gives it a `title`.
    """

    method: str
    title: str
    settings: Mapping[str, Any]
    video_format: Mapping[str, float]
    is_titled: bool
    stored_name: str
    has_own_title: bool = False


def define_rows(info: RunInfo, records: Sequence[Record], earlier: Sequence[HiddenVideo]) -> dict[str, RowDefinition]:
    """Define each generated row of a folder. `earlier` are the included videos of earlier commands."""
    earlier_rows = {video.row: video for video in earlier if video.row != video.record.method}
    first_records = {record.method: record for record in reversed(records) if not record.source}
    formats = {record.method: read_format(record) for record in records if record.status == "ok"}
    definitions = {}
    for row, record in first_records.items():
        video = earlier_rows.get(row)
        stored = record if video is None else video.record
        if stored.method in info.settings.get("methods", {}):  # A bundle of several folders has its final titles.
            settings = (video and video.settings) or select_video_settings(info.settings, stored.method)
            method = str(settings.get(CLASS_KEY, stored.method))
            method_info = info.method_infos.get(stored.method)
            is_titled = method_info is not None and stored.title.startswith(f"{method_info.title} (")
            has_own_title = CLASS_KEY in settings and method_info is not None and method_info.title != stored.method
            definitions[row] = RowDefinition(
                method, stored.title, settings, formats.get(row, {}), is_titled, stored.method, has_own_title
            )
    return definitions


def define_merged_rows(info: RunInfo, records: Sequence[Record]) -> dict[str, RowDefinition]:
    """Define the rows of a bundle of several folders, except those whose name has different settings in two of them."""
    if not info.merged_runs:
        return {}
    by_run = [define_rows(replace(info, settings=settings), records, ()) for settings in settings_of_runs(info)]
    rows = {name: row for definitions in by_run for name, row in definitions.items()}
    return {name: row for name, row in rows.items() if all(other.get(name, row) == row for other in by_run)}


def add_settings_to_titles(records: Sequence[Record], rows: Mapping[str, RowDefinition]) -> tuple[Record, ...]:
    """Return the records with titles that show the settings in which the rows of their method differ.

    No two rows get the same title. If nothing else tells them apart, their names do.
    """
    stored_titles = {record.method: record.title for record in records}
    titles = dict(stored_titles)
    for names in group_by(rows, lambda name: rows[name].method).values():
        siblings = {name: rows[name] for name in names}
        titles |= _title_siblings(siblings, stored_titles)
    titles = {name: titles[name] for name in stored_titles}
    while repeated := _find_repeated(titles):
        titles |= {name: f"{titles[name]} ({name})" for name in repeated}
    changed = {name: title for name, title in titles.items() if title != stored_titles[name]}
    return tuple(
        replace(record, title=changed[record.method]) if record.method in changed else record for record in records
    )


def _title_siblings(siblings: Mapping[str, RowDefinition], stored_titles: Mapping[str, str]) -> dict[str, str]:
    """Return the titles of those rows of one method that differ from the others in their format or settings.

    A variant keeps the title that the user has given it, unless another row has the same. If all variants keep theirs,
    so does their parent.
    """
    counts = Counter(row.title for row in siblings.values())
    unlabelled = {name for name, row in siblings.items() if row.has_own_title and counts[row.title] == 1}
    if all(name in unlabelled or name == row.method for name, row in siblings.items()):
        return {}
    setting_labels = label_settings([row.settings for row in siblings.values()])
    labels = {
        name: {**_label_format(row, siblings), **dict(sorted(own_labels.items()))}
        for (name, row), own_labels in zip(siblings.items(), setting_labels, strict=True)
    }
    labels |= {name: {} for name in unlabelled}
    named = _choose_named_settings(list(labels.values()))
    titles = {
        name: _append_labels(row.title, row, labels[name], named) for name, row in siblings.items() if labels[name]
    }
    for name in _find_repeated(titles):  # These rows differ in their code or files, which their stored titles say.
        titles[name] = _append_labels(stored_titles.get(name, titles[name]), siblings[name], labels[name], named)
    return titles


def _label_format(row: RowDefinition, siblings: Mapping[str, RowDefinition]) -> dict[str, str]:
    """Return a label for each quantity in which a row's videos differ from those of another row."""
    labels = {pair for other in siblings.values() for pair in compare_formats(row.video_format, other.video_format)}
    return dict(sorted(labels))


def _choose_named_settings(labels: Sequence[Mapping[str, str]]) -> set[str]:
    """Return the settings that the titles name: the first few, and any others that tell two rows apart."""
    named = {name for row in labels for name in list(row)[:MAX_NAMED]}
    for first, second in combinations(labels, 2):
        differing = [name for name in first if first[name] != second.get(name, first[name])]
        if named.isdisjoint(differing):
            named.update(differing[:1])
    return named


def _append_labels(title: str, row: RowDefinition, labels: Mapping[str, str], named: Collection[str]) -> str:
    """Append the labels of the named settings to a title, and count the others. No label is repeated."""
    missing = {name: label for name, label in labels.items() if not _has_label(title, label)}
    if row.is_titled:  # A bundle's settings lack the folders that its titles show.
        missing = {name: label for name, label in missing.items() if not shows_setting(title, name)}
    shown = [label for name, label in missing.items() if name in named]
    if not shown:
        return title
    others = [label for name, label in missing.items() if name not in named]
    return f"{title} ({abbreviate([*shown, *others], len(shown))})"


def shows_setting(title: str, name: str) -> bool:
    """Return whether a title contains a value of a setting."""
    return re.search(rf"[( ]{re.escape(name)}=", title) is not None


def _has_label(title: str, label: str) -> bool:
    """Return whether a title contains a whole label. "steps=4" is not contained in "steps=40"."""
    return re.search(rf"(?<![^( ]){re.escape(label)}(?=[,)]|$| and \d+ more)", title) is not None


def _find_repeated(titles: Mapping[str, str]) -> list[str]:
    """Return the rows that share their title with another row."""
    counts = Counter(titles.values())
    return [name for name, title in titles.items() if counts[title] > 1]
