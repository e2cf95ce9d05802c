"""Read one or more results folders into the set of records that one table shows.

A folder contributes every model that it has for the prompts, seeds and video length of its latest `run`. Different
models with the same name in several folders are renamed. The table flags models that cannot be compared.

Example:
    >>> sources = gather([Store("results/mini-1a2b3c"), Store("results/ours")])  # doctest: +SKIP
    >>> sources.info.methods  # doctest: +SKIP
    ('svd', 'still', 'ours')
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TypeVar

from bench._system.console import abbreviate, count_noun, escape_text, log_message, pluralize, to_one_line
from bench.analysis.inline_code import without_backticks
from bench.analysis.protocols.imports import (
    ImportedResults,
    load_saved_results,
    merge_results,
    parse_import_argument,
    save_results,
)
from bench.analysis.protocols.result_files import check_scale, load_results
from bench.analysis.protocols.table_1 import upgrade_table_1
from bench.analysis.records.selection import select_models
from bench.analysis.records.variants import with_common_variant
from bench.analysis.temporal.derived_scores import with_long_dynamics
from bench.analysis.temporal.switch_scores import describe_excused_metrics, with_switch_scores
from bench.config.prompt import Prompt
from bench.errors import ConfigError, StoreError
from bench.execution.reference_scoring import drop_outdated_scores
from bench.inputs.known_lists import identify_known_list
from bench.inputs.method_names import make_method_name
from bench.store.external_videos import truncation_flag
from bench.store.files import path_exists
from bench.store.records import Record
from bench.store.renaming import restore_former_models
from bench.store.run_info import (
    RunInfo,
    column_order,
    external_method_info,
    generated_methods,
    list_aliases,
    settings_of_runs,
)
from bench.store.store import Store
from generators.api import Frames
from metrics.decoding.sources import stored_file

V = TypeVar("V")


PREVIEW_ENCODING_VERSION = "1"
"""The version of the encoding in `bench.reporting.html.previews`. It is part of every preview's file name."""


STORED_LABELS = {"of the videos": "the videos' own prompts"}
"""Display text for prompt set labels stored in run.json."""

FORMERLY_RANKED_METRICS = frozenset({"collapse"})
"""Diagnostic metrics that the run.json of earlier releases lists as ranking metrics."""


def preview_file(record: Record) -> str:
    """Return the path of a video's preview within the report folder. It depends on the content, so it can be reused.

    The preview of an external or shortened video shows only the frames that were scored.
    """
    name = record.video_sha256[:24] or record.key
    if record.source or truncation_flag(record.num_frames) in record.flags:
        name += f"-{record.num_frames}"
    if record.wanted is not None:
        name += f"-{record.wanted.identity}"
    return f"videos/{name}-{PREVIEW_ENCODING_VERSION}.mp4"


@dataclass(frozen=True)
class Sources:
    """The input of a report.

    Attributes:
        info: The description of the run. For several folders, the union of their models, prompts and seeds.
        records: The existing records, grouped by model.
        places: For each record key, its store and the record as stored there, where the model may have another name.
        notes: Notes on omitted or corrupt records.
        imported: Results imported from other benchmarks, or None. Their scores are also in `info` and `records`.
        import_warnings: The notes on imported numbers that are not shown as their file states them.
    """

    info: RunInfo
    records: tuple[Record, ...]
    places: Mapping[str, tuple[Store, Record]]
    notes: tuple[str, ...] = ()
    imported: ImportedResults | None = None
    import_warnings: tuple[str, ...] = ()

    @property
    def videos(self) -> dict[str, Path]:
        """The path of every finished video, by record key. An external video may have moved since."""
        paths = {}
        for record in self.records:
            if record.status == "ok":
                store, stored = self.places[record.key]
                paths[record.key] = store.video_path(stored)
        return paths

    @property
    def viewable_keys(self) -> frozenset[str]:
        """The keys of the videos whose file or preview is available. A bundle has previews of only some prompts."""
        return frozenset(record.key for record in self.records if record.status == "ok" and self._is_viewable(record))

    def _is_viewable(self, record: Record) -> bool:
        store, stored = self.places[record.key]
        if "://" in store.location or path_exists(stored_file(store.video_path(stored))):
            return True
        return self.preview(record) is not None

    def with_common_variant(self) -> Sources:
        """Return these sources with `degradation` and `stable_time` in the variant that all videos have."""
        metrics, records, notes = with_common_variant(self.info.metrics, self.records)
        return replace(self, info=replace(self.info, metrics=metrics), records=records, notes=(*self.notes, *notes))

    def with_derived_scores(self) -> Sources:
        """Return these sources with the columns that are computed from stored scores."""
        info, records = with_long_dynamics(self.info, self.records)
        info, records = with_switch_scores(info, records)
        return replace(self, info=info, records=records)

    def log_warnings(self) -> None:
        """Warn about imported results, and about external videos that were overwritten after they were scored."""
        for warning in self.import_warnings:
            log_message(f"warning: {warning}")
        places = [self.places[record.key] for record in self.records]
        if paths := [escape_text(stored.source) for store, stored in places if store.is_overwritten(stored)]:
            log_message(
                f"warning: {count_noun(len(paths), 'video has', 'videos have')} changed since scoring: "
                f"{abbreviate(paths, 3)}. The report shows the old scores. Run `score` again to update them."
            )

    def changed(self, records: Iterable[Record]) -> Iterator[str]:
        """Yield a message for each external video that has moved or changed since it was scored."""
        for record in records:
            store, stored = self.places[record.key]
            if Path(stored.source).is_absolute():  # a bundle stores only file names
                try:
                    store.verified_video(stored)
                except StoreError as error:
                    yield str(error)

    def preview(self, record: Record) -> Path | None:
        """Return the preview that an earlier report created in the record's folder, or None."""
        store, stored = self.places[record.key]
        candidates = [record]
        if not path_exists(stored_file(store.video_path(stored))):
            candidates.append(stored)  # A bundle may have only the preview of the whole video.
        paths = (store.path / "report" / preview_file(candidate) for candidate in candidates)
        return next((path for path in paths if path.is_file() and not path.is_symlink()), None)

    def frames(self, record: Record) -> Generator[Frames, None, None]:
        """Verify a video's hash and yield the frames that were scored, in batches of shape [T, H, W, 3].

        Raises:
            StoreError: The video is missing, unreadable, or has changed since it was scored.
        """
        store, stored = self.places[record.key]
        remaining = record.num_frames  # fewer than were stored, after `--frames`
        with closing(store.frames(stored)) as batches:
            for batch in batches:
                yield batch[:remaining]
                remaining -= len(batch)
                if remaining <= 0 and record.num_frames < stored.num_frames:
                    return


def gather(
    stores: Sequence[Store], methods: str = "", imports: Sequence[str] = (), *, keep_variants: bool = False
) -> Sources:
    """Read and merge results folders.

    Args:
        stores: One or more folders, each with a run.json.
        methods: The models to keep, in the format of `selection.parse_selection`. Empty for all.
        imports: Result files of other benchmarks, as `[MODEL=]FILE`, in addition to those saved in the folders.
        keep_variants: Do not call `Sources.with_common_variant`, because the caller selects models first.

    Raises:
        ConfigError: A model is not in any folder, or an imported file matches no model.
        StoreError: A run.json cannot be read.
    """
    folders = [_read_folder(store) for store in stores]
    merged = folders[0]
    for other in folders[1:]:
        merged = _merge_sources(merged, other)
    merged = _with_imports(merged, stores, imports)
    merged = merged.with_derived_scores()
    merged = replace(merged, notes=(*merged.notes, *describe_excused_metrics(merged.info.metrics, merged.records)))
    if methods:
        info, records = select_models(merged.info, merged.records, methods)
        merged = replace(merged, info=info, records=records)
    return merged if keep_variants else merged.with_common_variant()


def _with_imports(sources: Sources, stores: Sequence[Store], files: Sequence[str]) -> Sources:
    """Add the imported results saved in the folders, if they still match, and the results in `files`."""
    saved_files = [saved for store in stores for saved in load_saved_results(store.path)]
    if not saved_files and not files:
        return sources
    info, records = with_long_dynamics(sources.info, sources.records)  # An import must not replace these scores.
    merged = ImportedResults(info, records, {})
    omitted = []
    for saved in saved_files:
        try:
            saved.check_videos(records)
            merged = merge_results(merged, _find_current_name(saved.model, info), saved.results)
        except ConfigError as error:
            omitted.append(f"Imported results are not shown: {error}.")
    for model, path in map(parse_import_argument, files):
        merged = merge_results(merged, _find_current_name(model, info), load_results(path))
    warnings = tuple(dict.fromkeys(map(without_backticks, (*omitted, *merged.warnings))))
    sources = replace(sources, notes=(*sources.notes, *warnings), import_warnings=warnings)
    if not merged.means:
        return sources
    return replace(sources, info=merged.info, records=merged.records, imported=merged)


def _find_current_name(model: str, info: RunInfo) -> str:
    """Return the new name of a model that was renamed, and otherwise the given name or title."""
    return list_aliases(info).get(make_method_name(model), model)


def check_imports(files: Sequence[str], store: Store) -> None:
    """Raise ConfigError if a file contains no valid results, or if the store cannot save imports."""
    for row, path in map(parse_import_argument, files):
        check_scale(load_results(path), row)
    if files and "://" in store.location:
        raise ConfigError(f"{store} is in object storage, where imports cannot be saved. Pass --import to `report`")


def save_imports(files: Sequence[str], store: Store) -> None:
    """Copy result files of other benchmarks into a results folder.

    Raises:
        ConfigError: A file does not match the videos of the run.
    """
    if not files:
        return
    sources = gather([store], imports=files)
    for warning in sources.import_warnings:
        log_message(f"warning: {warning}")
    for file in files:
        save_results(file, store.path, sources.records)


# -- one folder --------------------------------------------------------------------------------------------------------


def _read_folder(store: Store) -> Sources:
    # Only planning needs the folders and fingerprints. Their local paths must not reach a report or a bundle.
    info = replace(_upgrade_run_info(store.info()), folders={})
    listed, corruption_notes = store.load_records()
    restored, former_models = restore_former_models(store)
    info = replace(info, former_models=former_models)
    unlisted = [*store.unlisted_records(), *_with_current_prompt_ids(restored, info)]
    records = [replace(_upgrade_record(record, info.profile), fingerprints=None) for record in (*listed, *unlisted)]
    records, outdated_notes = drop_outdated_scores(records, info.reference)
    foreign = _find_foreign_records(info, records) if generated_methods(info) else {}
    shown = tuple(record for record in records if record.key not in foreign)

    info = _add_unlisted_records(info, unlisted)
    cells = tuple(cell for cell in info.cells if cell.partition("/")[2] not in foreign)
    methods_with_cells = {cell.partition("/")[0] for cell in cells}
    methods = tuple(method for method in info.methods if method in methods_with_cells)
    unknown_prompts = tuple(record.prompt for record in shown if not record.prompt.text)
    info = replace(info, cells=cells, methods=methods, prompts=info.prompts + unknown_prompts)
    if not generated_methods(info):
        info = _with_current_prompts(info, shown)

    places = {record.key: (store, record) for record in shown}
    notes = (*corruption_notes, *outdated_notes, *_describe_foreign_records(records, foreign))
    return Sources(info, shown, places, notes)


def _upgrade_run_info(info: RunInfo) -> RunInfo:
    """Apply `FORMERLY_RANKED_METRICS` and `STORED_LABELS` to the description of a run."""
    info = replace(info, settings=upgrade_table_1(info.settings))
    metrics = []
    for metric in info.metrics:
        metrics.append(replace(metric, better="neither") if metric.name in FORMERLY_RANKED_METRICS else metric)
    return replace(info, prompt_set=STORED_LABELS.get(info.prompt_set, info.prompt_set), metrics=tuple(metrics))


def _upgrade_record(record: Record, profile: str) -> Record:
    """Adapt a record of an earlier release, whose title may have line breaks and whose scores may name no profile."""
    scores = dict(record.scores)
    for name, score in record.scores.items():
        if not score.profile:
            scores[name] = replace(score, profile=profile)
    return replace(record, title=to_one_line(record.title), scores=scores)


def _with_current_prompt_ids(records: Sequence[Record], info: RunInfo) -> Iterator[Record]:
    """Yield the records with the IDs that their prompts have now, as `Store.load_records` does for listed records."""
    prompts = {prompt.text_hash: prompt for prompt in info.prompts if prompt.text}
    for record in records:
        current = prompts.get(record.prompt.text_hash, record.prompt)
        yield replace(record, prompt=replace(record.prompt, id=current.id, tags=current.tags))


def _with_current_prompts(info: RunInfo, records: Sequence[Record]) -> RunInfo:
    """Keep only the prompts that external videos currently use. Later commands may have corrected the list."""
    used = {record.prompt.text_hash for record in records}
    prompts = tuple(prompt for prompt in info.prompts if prompt.text_hash in used)
    label = identify_known_list(prompt.texts for prompt in prompts) or STORED_LABELS["of the videos"]
    return replace(info, prompts=prompts, prompt_set=label)


def _add_unlisted_records(info: RunInfo, records: Sequence[Record]) -> RunInfo:
    """Add records that run.json does not list, and their models, to the description of a run."""
    titles = {record.method: record.title for record in records}
    external = {record.method for record in records if record.source}
    return replace(
        info,
        methods=info.methods + tuple(titles),
        cells=info.cells + tuple(f"{record.method}/{record.key}" for record in records),
        method_infos={**info.method_infos, **{name: external_method_info(name, titles[name]) for name in external}},
    )


def _find_foreign_records(info: RunInfo, records: Sequence[Record]) -> dict[str, str]:
    """Return the records whose prompt, seed or length does not belong to the run, as a reason by record key."""
    length = info.settings.get("video", {}).get("num_frames")  # None in a bundle of several folders: already filtered
    texts = {prompt.text_hash for prompt in info.prompts}
    reasons = dict[str, str]()
    for record in records:
        if record.prompt.text_hash not in texts:
            reasons[record.key] = "other prompts"
        elif record.seed not in info.seeds:
            reasons[record.key] = "other seeds"
        elif record.status == "ok" and not record.source and length is not None and record.num_frames != length:
            reasons[record.key] = f"another length ({record.num_frames} frames)"
    return reasons


def _describe_foreign_records(records: Sequence[Record], reasons: Mapping[str, str]) -> Iterator[str]:
    """Yield a note for each model and reason in the result of `_find_foreign_records`."""
    counts: Counter[tuple[str, str]] = Counter()
    for record in records:
        if record.key in reasons:
            counts[without_backticks(record.title), reasons[record.key]] += 1
    for (title, reason), count in counts.items():
        yield f"{title}: {count} of its videos {pluralize(count, 'is', 'are')} not shown (generated with {reason})."


# -- several folders ---------------------------------------------------------------------------------------------------


def _merge_sources(first: Sources, other: Sources) -> Sources:
    """Merge two runs, so that each adds the videos and scores that the other lacks.

    If two different models have the same name, the second one gets its run's name as a suffix.
    """
    matches = _match_models(first, other)
    names: dict[str, str] = {}  # The name in the merged run of each model of `other`.
    for method in other.info.methods:
        taken = (*first.info.methods, *names.values())
        names[method] = matches.get(method) or _unique_method_name(method, taken, other.info)

    first_records = {record.key: record for record in first.records}
    first_titles = {record.method: record.title for record in first.records}
    records = dict(first_records)
    places = dict(first.places)
    for record in other.records:
        existing = first_records.get(record.key)
        if existing is not None and (existing.status == "ok" or record.status != "ok"):
            records[record.key] = replace(existing, scores={**record.scores, **existing.scores})
            continue
        name = names[record.method]
        title = record.title
        if record.method in matches:
            title = first_titles.get(name, title)
        elif name != record.method:
            title += f" ({other.info.name})"
        records[record.key] = replace(record, method=name, title=title)
        places[record.key] = other.places[record.key]

    info = _merge_run_info(first.info, other.info, names)
    notes = (*first.notes, *other.notes, *_describe_merge(first, other, names))
    return Sources(info, tuple(records.values()), places, notes)


def _describe_merge(first: Sources, other: Sources, names: Mapping[str, str]) -> Iterator[str]:
    """Yield notes on the models that both runs have, and on different prompts. `names` renames the second run's."""
    first_name = without_backticks(first.info.name)
    other_name = without_backticks(other.info.name)
    first_keys = {record.key for record in first.records}
    repeated_methods = dict.fromkeys(record.method for record in other.records if record.key in first_keys)
    for method in repeated_methods:
        yield f"{other_name}: the model {method} is the same as in {first_name} and is listed once."
    has_same_prompts = _hash_prompts(first.info.prompts) == _hash_prompts(other.info.prompts)
    has_same_models = set(first.info.methods) == set(names.values())
    if not has_same_prompts and not has_same_models:
        yield (
            f"{first_name} and {other_name} do not have the same prompts: means cover each model's own prompts, "
            "and tests use the prompts that two models share."
        )


def _hash_prompts(prompts: Sequence[Prompt]) -> set[str]:
    """Return the hashes of the prompts whose text is known."""
    return {prompt.text_hash for prompt in prompts if prompt.text}


def _match_models(first: Sources, other: Sources) -> dict[str, str]:
    """Map the models of the second run that also occur in the first run to their names there.

    Two models match if their grids share a video, as shards do. They also match if they have the same method and
    settings but disjoint prompts or seeds, as when a table is generated in parts.
    """
    first_methods = {key: method for method, key in _planned_videos(first.info)}
    matches = {}
    for method, key in _planned_videos(other.info):
        if key in first_methods:
            matches[method] = first_methods[key]

    overlap = _list_contents(first) & _list_contents(other)
    excluded = {method for method, _, _ in overlap}
    excluded |= {record.method for record in (*first.records, *other.records) if not record.prompt.text}
    for method in first.info.methods:
        settings = _generation_settings(first.info, method)
        if method not in excluded and settings is not None and settings == _generation_settings(other.info, method):
            matches[method] = method
    return matches


def _list_contents(sources: Sources) -> set[tuple[str, str, int]]:
    """Return the method, prompt and seed of every video."""
    return {(record.method, record.prompt_key, record.seed) for record in sources.records}


def _generation_settings(info: RunInfo, method: str) -> Sequence[object] | None:
    """Return all settings of a run that determine a method's videos, or None if they were not recorded."""
    for settings in settings_of_runs(info):
        if method in settings.get("methods", {}):
            return settings["methods"][method], settings.get("video"), settings.get("first_chunk")
    return None


def _planned_videos(info: RunInfo) -> Iterator[tuple[str, str]]:
    """Yield the method and key of every video in the grid, whether or not it was generated."""
    for cell in info.cells:
        method, _, key = cell.partition("/")
        yield method, key


def _merge_run_info(first: RunInfo, other: RunInfo, names: Mapping[str, str]) -> RunInfo:
    """Merge the descriptions of two runs, keeping the settings and provenance of each. `names` renames methods."""
    first_keys = {key for _, key in _planned_videos(first)}
    new_cells = []
    for method, key in _planned_videos(other):
        if method in names and key not in first_keys:
            new_cells.append(f"{names[method]}/{key}")
    renamed_infos = {}
    for method, method_info in other.method_infos.items():
        if method in names:
            renamed_infos[names[method]] = replace(method_info, name=names[method])
    former_models = {}
    for name, former in other.former_models.items():
        if former.successor in names:
            former_models[name] = replace(former, successor=names[former.successor])
    return replace(
        first,
        name=f"{first.name} + {other.name}",
        profile=_join_labels(first.profile, other.profile),
        profile_named=first.profile_named or other.profile_named,
        named_metrics=tuple(dict.fromkeys((*first.named_metrics, *other.named_metrics))),
        prompt_set=_join_labels(first.prompt_set, other.prompt_set),
        methods=tuple(dict.fromkeys((*first.methods, *names.values()))),
        metrics=tuple({metric.name: metric for metric in (*other.metrics, *first.metrics)}.values()),
        prompts=_merge_prompts(first.prompts, other.prompts),
        seeds=tuple(dict.fromkeys((*first.seeds, *other.seeds))),
        settings=_nest_by_run(first, first.settings, other, other.settings),
        provenance=_nest_by_run(first, first.provenance, other, other.provenance),
        plugins=tuple(dict.fromkeys((*first.plugins, *other.plugins))),
        cells=(*first.cells, *new_cells),
        method_infos={**renamed_infos, **first.method_infos},
        columns=column_order([first.columns, other.columns]),
        former_models={**former_models, **first.former_models},
    )


def _merge_prompts(first: Sequence[Prompt], other: Sequence[Prompt]) -> tuple[Prompt, ...]:
    """Return the union of two prompt lists. Unknown prompts are all kept, because each represents one video."""
    known = _hash_prompts(first)
    return (*first, *(prompt for prompt in other if prompt.text_hash not in known))


def _nest_by_run(
    first: RunInfo, content: Mapping[str, V], other: RunInfo, other_content: Mapping[str, V]
) -> dict[str, V | Mapping[str, V]]:
    """Nest the settings or provenance of two runs under their names. Content of a merged run is already nested."""
    nested: dict[str, V | Mapping[str, V]] = {}
    if " + " in first.name:
        nested.update(content)
    else:
        nested[first.name] = content
    name = other.name
    number = 2
    while name in nested:
        name = f"{other.name} ({number})"
        number += 1
    return nested | {name: other_content}


def _join_labels(first: str, other: str) -> str:
    return first if other in first.split(" + ") else f"{first} + {other}"


def _unique_method_name(method: str, taken: Collection[str], other: RunInfo) -> str:
    """Return a name for a model of the run `other` that is not taken and clashes with no other model of that run."""
    if method not in taken:
        return method
    suffix = "".join(char if char.isascii() and char.isalnum() else "_" for char in other.name.lower())
    name = f"{method}_{suffix}"[:60]
    number = 2
    while name in {*taken, *other.methods}:
        name = f"{method}_{suffix}"[:58] + f"_{number}"
        number += 1
    return name
