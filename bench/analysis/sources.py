"""Reads one run folder or several as one grid: the records that one table can show, and where their videos are.

A folder shows every row it holds for the prompts, seeds and length of its latest `run`, whichever command made it. Rows
of several folders stand in one table under different names; what cannot be compared in it, the table itself says.

Example:
    >>> sources = gather([Store("results/mini-1a2b3c"), Store("results/ours")])   # doctest: +SKIP
    >>> sources.info.methods                                                      # doctest: +SKIP
    ('svd', 'still', 'ours')
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Generator, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TypeVar

from bench._system.console import to_one_line
from bench.analysis.leaderboard.inline_code import without_backticks
from bench.analysis.protocols.imports import (
    ImportedResults,
    check_scale,
    load_results,
    load_saved_results,
    merge_results,
    parse_import_argument,
    save_results,
)
from bench.analysis.selection import select_models
from bench.analysis.temporal.derived_scores import with_long_dynamics
from bench.analysis.variants import with_common_variant
from bench.config.prompt import Prompt
from bench.errors import ConfigError, StoreError
from bench.execution.reference_scoring import drop_outdated_scores
from bench.inputs.known_lists import identify_known_list
from bench.store.files import path_exists
from bench.store.records import Record
from bench.store.run_info import RunInfo, column_order, external_method_info, generated_methods, settings_of_runs
from bench.store.store import Store
from generators.api import Frames
from metrics.decoding.sources import stored_file

V = TypeVar("V")


PREVIEW_ENCODING_VERSION = "1"
"""Version of how `bench.reporting.html.previews` codes; part of every preview's name."""


STORED_LABELS = {"of the videos": "the videos' own prompts"}
"""Labels of prompts in run.json that reports show in other words."""

FORMERLY_RANKED_METRICS = frozenset({"collapse"})
"""Metrics by which earlier releases ranked, as their run.json says; they are diagnoses, and rank nobody."""


def preview_file(record: Record) -> str:
    """Returns where the preview of a video lies below the folder of a report: named by content, so made once.

    Of a given video the frames that were scored are shown, which may be its first ones only.
    """
    read = f"-{record.num_frames}" if record.source else ""
    if record.wanted is not None:
        read += f"-{record.wanted.identity}"
    return f"videos/{record.video_sha256[:24] or record.key}{read}-{PREVIEW_ENCODING_VERSION}.mp4"


@dataclass(frozen=True)
class Sources:
    """What a report is made from.

    Attributes:
        info: as run.json of one folder would say it: of several folders, all their rows, prompts and seeds.
        records: of the cells that exist, row by row.
        places: folder of each record and its record there, by key; in another folder a row may have another name.
        notes: sentences about what is left out or damaged.
        imported: results of others, whose scores stand in `info` and `records`, too; None without any.
    """

    info: RunInfo
    records: tuple[Record, ...]
    places: Mapping[str, tuple[Store, Record]]
    notes: tuple[str, ...] = ()
    imported: ImportedResults | None = None

    @property
    def videos(self) -> dict[str, Path]:
        """Where the video of every finished cell is, by key; a given one may have moved."""
        return {
            record.key: store.video_path(there)
            for record in self.records
            if record.status == "ok"
            for store, there in [self.places[record.key]]
        }

    @property
    def viewable_keys(self) -> frozenset[str]:
        """Keys of the videos that can be shown: a bundle has those of some prompts, and others may be gone."""
        places = ((record, *self.places[record.key]) for record in self.records if record.status == "ok")
        return frozenset(
            record.key
            for record, store, there in places
            if "://" in store.location or path_exists(stored_file(store.video_path(there))) or self.preview(record)
        )

    def with_common_variant(self) -> Sources:
        """Return these sources with `degradation` and `stable_time` in the variant that all videos have."""
        metrics, records, notes = with_common_variant(self.info.metrics, self.records)
        return replace(self, info=replace(self.info, metrics=metrics), records=records, notes=(*self.notes, *notes))

    def changed(self, records: Iterable[Record]) -> Iterator[str]:
        """Yields a sentence for each given video that has moved or changed since it was scored."""
        for store, there in (self.places[record.key] for record in records):
            if Path(there.source).is_absolute():  # a bundle has names alone
                try:
                    store.verified_video(there)
                except StoreError as error:
                    yield str(error)

    def preview(self, record: Record) -> Path | None:
        """Returns the preview that an earlier report of the record's folder made, None if there is none."""
        path = self.places[record.key][0].path / "report" / preview_file(record)
        return path if path.is_file() and not path.is_symlink() else None

    def frames(self, record: Record) -> Generator[Frames, None, None]:
        """Yields the frames [t, H, W, 3] of a record: of the video that was made, or what was read of the given one.

        Its bytes are checked before.

        Raises:
            StoreError: the video is missing, is not the one that was scored, or cannot be read.
        """
        store, there = self.places[record.key]
        yield from store.frames(there)


def gather(
    stores: Sequence[Store], methods: str = "", imports: Sequence[str] = (), *, keep_variants: bool = False
) -> Sources:
    """Returns what the folders hold.

    Args:
        stores: one folder or several, each with a run.json.
        methods: names or titles of the rows to show, as `selection.selected` reads them; empty for all.
        imports: files with results of others, `[ROW=]FILE`, beside those that the folders keep.
        keep_variants: Do not call `Sources.with_common_variant`, because the caller selects rows first.

    Raises:
        ConfigError: none of the folders has a row of that name, or an import fits none.
        StoreError: a run.json cannot be read.
    """
    found = [_read_folder(store) for store in stores]
    together = found[0]
    for other in found[1:]:
        together = _merge_sources(together, other)
    together = _with_imports(together, stores, imports)
    info, records = with_long_dynamics(together.info, together.records)
    together = replace(together, info=info, records=records)
    if methods:
        info, records = select_models(together.info, together.records, methods)
        together = replace(together, info=info, records=records)
    return together if keep_variants else together.with_common_variant()


def _with_imports(sources: Sources, stores: Sequence[Store], files: Sequence[str]) -> Sources:
    """Returns what folders hold with results of others: those they keep, where these still fit, and further files."""
    placed, notes = ImportedResults(sources.info, sources.records, {}), []
    for row, results in (kept for store in stores for kept in load_saved_results(store.path)):
        try:
            placed = merge_results(placed, row, results)
        except ConfigError as error:
            notes.append(f"Imported results are not shown: {error}.")
    for row, path in map(parse_import_argument, files):
        placed = merge_results(placed, row, load_results(path))
    if not placed.means:
        return replace(sources, notes=(*sources.notes, *notes))
    return replace(sources, info=placed.info, records=placed.records, notes=(*sources.notes, *notes), imported=placed)


def check_imports(files: Sequence[str], store: Store) -> None:
    """Raises ConfigError if a file holds no results, or a folder cannot keep them."""
    for row, path in map(parse_import_argument, files):
        check_scale(load_results(path), row)
    if files and "://" in store.location:
        raise ConfigError(f"{store} is in object storage, which keeps no imports; give --import to `report`")


def save_imports(files: Sequence[str], store: Store) -> None:
    """Copies files with results of others into a run's folder; each must fit its videos.

    Raises:
        ConfigError: one does not.
    """
    if files:
        gather([store], imports=files)
    for file in files:
        save_results(file, store.path)


# -- one folder --------------------------------------------------------------------------------------------------------


def _read_folder(store: Store) -> Sources:
    info = store.info()
    metrics = tuple(replace(m, better="neither") if m.name in FORMERLY_RANKED_METRICS else m for m in info.metrics)
    info = replace(info, prompt_set=STORED_LABELS.get(info.prompt_set, info.prompt_set), metrics=metrics)
    records, damage = store.load_records()
    older = store.unlisted_records()
    # Folders of earlier versions hold titles as they were given, which pictures and tables cannot show.
    records = [
        _fill_score_profiles(replace(record, title=to_one_line(record.title)), info.profile)
        for record in (*records, *older)
    ]
    records, outdated = drop_outdated_scores(records, info.reference)
    strange = _find_foreign_records(info, records) if generated_methods(info) else {}
    info = _add_unlisted_records(info, older)
    shown = tuple(record for record in records if record.key not in strange)
    cells = tuple(cell for cell in info.cells if cell.partition("/")[2] not in strange)
    counts = Counter(
        (without_backticks(record.title), strange[record.key]) for record in records if record.key in strange
    )
    notes = (
        f"{title}: {number} of its videos {'is' if number == 1 else 'are'} not shown, for {why} than this table's."
        for (title, why), number in counts.items()
    )
    rows = {cell.partition("/")[0] for cell in cells}
    unknown = tuple(record.prompt for record in shown if not record.prompt.text)
    methods = tuple(method for method in info.methods if method in rows)
    info = replace(info, cells=cells, methods=methods, prompts=info.prompts + unknown)
    if not generated_methods(info):
        info = _with_current_prompts(info, shown)
    return Sources(info, shown, {record.key: (store, record) for record in shown}, (*damage, *outdated, *notes))


def _fill_score_profiles(record: Record, profile: str) -> Record:
    """Returns a record whose scores name their profile: earlier releases named it in run.json only."""
    unnamed = {name: replace(score, profile=profile) for name, score in record.scores.items() if not score.profile}
    return replace(record, scores={**record.scores, **unnamed}) if unnamed else record


def _with_current_prompts(info: RunInfo, records: Sequence[Record]) -> RunInfo:
    """Returns a run of given videos with the prompts that they have now; lists are corrected, and others join."""
    own = {record.prompt.text_hash for record in records}
    prompts = tuple(prompt for prompt in info.prompts if prompt.text_hash in own)
    label = identify_known_list(prompt.texts for prompt in prompts) or STORED_LABELS["of the videos"]
    return replace(info, prompts=prompts, prompt_set=label)


def _add_unlisted_records(info: RunInfo, records: Sequence[Record]) -> RunInfo:
    """Returns what run.json would say if it listed these records of further rows, too."""
    titles = {record.method: record.title for record in records}
    external = {record.method for record in records if record.source}
    return replace(
        info,
        methods=info.methods + tuple(titles),
        cells=info.cells + tuple(f"{record.method}/{record.key}" for record in records),
        method_infos={**info.method_infos, **{name: external_method_info(name, titles[name]) for name in external}},
    )


def _find_foreign_records(info: RunInfo, records: Sequence[Record]) -> dict[str, str]:
    """Returns the keys of the records that have no place in the table of a run, and why."""
    length = info.settings.get("video", {}).get("num_frames")  # none in a bundle of several folders, which were asked
    texts, found = {prompt.text_hash for prompt in info.prompts}, dict[str, str]()
    for record in records:
        if record.prompt.text_hash not in texts:
            found[record.key] = "other prompts"
        elif record.seed not in info.seeds:
            found[record.key] = "other seeds"
        elif record.status == "ok" and not record.source and length is not None and record.num_frames != length:
            found[record.key] = f"another length ({record.num_frames} frames)"
    return found


# -- several folders ---------------------------------------------------------------------------------------------------


def _merge_sources(first: Sources, other: Sources) -> Sources:
    """Returns both in one; a row of a name that is taken is called after its folder, too, unless it is the same row.

    Each adds the videos and the scores that the other lacks.
    """
    same, names, notes = _match_models(first, other), dict[str, str](), []
    own_name, its_name = without_backticks(first.info.name), without_backticks(other.info.name)
    for method in other.info.methods:
        names[method] = same.get(method) or _unique_method_name(
            method, (*first.info.methods, *names.values()), other.info
        )
    known = {record.key: record for record in first.records}
    titles = {record.method: record.title for record in first.records}
    records, places = dict(known), dict(first.places)
    for record in other.records:
        there, name = known.get(record.key), names[record.method]
        if there is not None and (there.status == "ok" or record.status != "ok"):
            records[record.key] = replace(there, scores={**record.scores, **there.scores})
            continue
        suffix = "" if name == record.method else f" ({other.info.name})"
        title = titles.get(name, record.title) if record.method in same else record.title + suffix
        records[record.key] = replace(record, method=name, title=title)
        places[record.key] = other.places[record.key]
    for method in dict.fromkeys(record.method for record in other.records if record.key in known):
        notes.append(f"{its_name}: its row {method} is that of {own_name}, and stands once.")
    prompts = [{prompt.text_hash for prompt in run.info.prompts if prompt.text} for run in (first, other)]
    if prompts[0] != prompts[1] and set(first.info.methods) != set(names.values()):
        notes.append(
            f"{own_name} and {its_name} do not have the same prompts: means are over each row's own, "
            "tests over those that two rows share."
        )
    info = _merge_run_info(first.info, other.info, names)
    return Sources(info, tuple(records.values()), places, (*first.notes, *other.notes, *notes))


def _match_models(first: Sources, other: Sources) -> dict[str, str]:
    """Returns the rows of the second run that are rows of the first one, with their names there.

    Rows whose grids have a video in common are the same, as those of shards are. So are those of one method with the
    same settings on other prompts: a table made in parts.
    """
    keys = {key: row for row, key in _planned_videos(first.info)}
    shards = {row: keys[key] for row, key in _planned_videos(other.info) if key in keys}
    held = [{(r.method, r.prompt_key, r.seed) for r in run.records} for run in (first, other)]
    others = {method for method, _, _ in held[0] & held[1]}
    others |= {record.method for run in (first, other) for record in run.records if not record.prompt.text}
    made = {row: _generation_settings(first.info, row) for row in first.info.methods if row not in others}
    parts = {row: row for row, how in made.items() if how is not None and how == _generation_settings(other.info, row)}
    return shards | parts


def _generation_settings(info: RunInfo, method: str) -> Sequence[object] | None:
    """Returns everything in a run's settings that decides the videos of a method; None where nothing says it."""
    own = next((run for run in settings_of_runs(info) if method in run.get("methods", {})), None)
    return None if own is None else (own["methods"][method], own.get("video"), own.get("first_chunk"))


def _planned_videos(info: RunInfo) -> Iterator[tuple[str, str]]:
    """Yields row and key of every cell in a grid, made or not."""
    for cell in info.cells:
        row, _, key = cell.partition("/")
        yield row, key


def _merge_run_info(first: RunInfo, other: RunInfo, names: Mapping[str, str]) -> RunInfo:
    """Returns what run.json of both folders in one would say, so that the page can say how each was made."""
    taken = {cell.partition("/")[2] for cell in first.cells}
    cells = (cell.split("/", 1) for cell in other.cells)
    own_stamps = {names[n]: replace(s, name=names[n]) for n, s in other.method_infos.items() if n in names}
    return replace(
        first,
        name=f"{first.name} + {other.name}",
        profile=_join_labels(first.profile, other.profile),
        prompt_set=_join_labels(first.prompt_set, other.prompt_set),
        methods=tuple(dict.fromkeys((*first.methods, *names.values()))),
        metrics=tuple({metric.name: metric for metric in (*other.metrics, *first.metrics)}.values()),
        prompts=_merge_prompts(first.prompts, other.prompts),
        seeds=tuple(dict.fromkeys((*first.seeds, *other.seeds))),
        settings=_nest_by_run(first, first.settings, other, other.settings),
        provenance=_nest_by_run(first, first.provenance, other, other.provenance),
        plugins=tuple(dict.fromkeys((*first.plugins, *other.plugins))),
        cells=first.cells + tuple(f"{names[m]}/{key}" for m, key in cells if m in names and key not in taken),
        method_infos={**own_stamps, **first.method_infos},
        columns=column_order([first.columns, other.columns]),
    )


def _merge_prompts(first: Sequence[Prompt], other: Sequence[Prompt]) -> tuple[Prompt, ...]:
    """Returns the prompts of both, those of one text once; of an unknown text there is one for each video."""
    known = {prompt.text_hash for prompt in first if prompt.text}
    return (*first, *(prompt for prompt in other if prompt.text_hash not in known))


def _nest_by_run(
    first: RunInfo, content: Mapping[str, V], other: RunInfo, theirs: Mapping[str, V]
) -> dict[str, V | Mapping[str, V]]:
    """Returns what each run says of itself under its name; what several said before stands so already."""
    found = dict[str, V | Mapping[str, V]](content if " + " in first.name else {first.name: content})
    name, number = other.name, 2
    while name in found:
        name, number = f"{other.name} ({number})", number + 1
    return found | {name: theirs}


def _join_labels(first: str, other: str) -> str:
    return first if other in first.split(" + ") else f"{first} + {other}"


def _unique_method_name(method: str, taken: Collection[str], other: RunInfo) -> str:
    """Returns the name of a row of another folder in the common table, which is no further row's of that folder."""
    if method not in taken:
        return method
    suffix = "".join(char if char.isascii() and char.isalnum() else "_" for char in other.name.lower())
    name, number = f"{method}_{suffix}"[:60], 2
    while name in {*taken, *other.methods}:
        name, number = f"{method}_{suffix}"[:58] + f"_{number}", number + 1
    return name
