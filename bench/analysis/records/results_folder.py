"""Read the records of one results folder.

A folder contributes every model that it has for the prompts, seeds and video length in its run.json. Its other
videos, and interim saves, are hidden unless they are requested. See `bench.store.inspection.hidden_videos`.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain
from typing import NamedTuple

from bench._system.console import escape_surrogates, to_one_line
from bench.analysis.records.edited_files import note_edited_files
from bench.analysis.records.reference_scores import drop_outdated_scores
from bench.analysis.records.setting_titles import RowDefinition, define_rows
from bench.identity.comparison import without_local_paths
from bench.inputs.known_lists import identify_known_list
from bench.inputs.result_files.imports import name_suites
from bench.inputs.result_files.video_matching import ModelResults
from bench.store.cell_names import format_cell_name, get_key, get_method
from bench.store.inspection.hidden_videos import HiddenVideo, find_foreign_records, find_hidden_videos
from bench.store.inspection.interim_saves import find_interim_saves
from bench.store.records import Record
from bench.store.renaming import restore_former_models
from bench.store.run_info import (
    OWN_PROMPTS,
    FormerModel,
    RunInfo,
    external_method_info,
    generated_methods,
    with_current_prompt_ids,
)
from bench.store.store import Store


@dataclass(frozen=True)
class RunRecords:
    """The description and the records of one run, or of several merged runs.

    Attributes:
        info: The description of the run. For several folders, the union of their models, prompts and seeds.
        records: The existing records, grouped by model.
        places: For each record key, its store and the record as stored there, where the model may have another name.
        notes: Notes on omitted or corrupt records.
        merge_warnings: The notes on models that were not merged because their files differ.
        hidden: The finished videos that `records` leaves out.
        definitions: The method and the settings of each generated model.
        imports: The saved result files of other benchmarks, by model. Their scores are not yet in `records`.
        import_warnings: The notes on imported numbers that are not shown as their file states them.
    """

    info: RunInfo
    records: tuple[Record, ...]
    places: Mapping[str, tuple[Store, Record]]
    notes: tuple[str, ...] = ()
    merge_warnings: tuple[str, ...] = field(default=(), kw_only=True)
    hidden: tuple[HiddenVideo, ...] = field(default=(), kw_only=True)
    definitions: Mapping[str, RowDefinition] = field(default_factory=dict, kw_only=True)
    imports: tuple[ModelResults, ...] = field(default=(), kw_only=True)
    import_warnings: tuple[str, ...] = field(default=(), kw_only=True)


def read_results_folder(store: Store, *, all_runs: bool = False, hidden_rows: Collection[str] = ()) -> RunRecords:
    """Return the records of a folder that belong in its table, with notes on the others.

    Args:
        store: The folder.
        all_runs: Whether to include all hidden videos.
        hidden_rows: The values of `HiddenVideo.row` whose videos are included in any case.
    """
    stored_info = store.info()
    selection = _select_records(store, stored_info, all_runs, hidden_rows)
    records, outdated_notes = _clean_records(selection.records, store, stored_info)
    shown = note_edited_files(_move_to_rows(records, selection.included), selection.records, stored_info, store)
    info = name_suites(_describe_run(stored_info, selection, shown), shown)
    # These are named after a folder and a file.
    info = replace(info, name=escape_surrogates(info.name), prompt_set=escape_surrogates(info.prompt_set))

    places = {record.key: (store, record) for record in records}
    notes = (*selection.corruption_notes, *outdated_notes)
    definitions = define_rows(info, shown, selection.included)
    return RunRecords(info, shown, places, notes, hidden=tuple(selection.hidden), definitions=definitions)


class _Selection(NamedTuple):
    """The records that belong in a folder's table, and how they differ from the list in run.json.

    Attributes:
        unlisted: The records that run.json lacks.
        foreign: The keys of the records that do not belong to this run.
        included: The hidden videos that the caller asks for.
        hidden: The videos that stay hidden.
        former_models: The value of `RunInfo.former_models`.
    """

    records: list[Record]
    unlisted: list[Record]
    foreign: Collection[str]
    included: list[HiddenVideo]
    hidden: list[HiddenVideo]
    former_models: Mapping[str, FormerModel]
    corruption_notes: Sequence[str]


def _select_records(store: Store, info: RunInfo, all_runs: bool, hidden_rows: Collection[str]) -> _Selection:
    listed, corruption_notes = store.load_records()
    restored, former_models = restore_former_models(store)
    unlisted = [*store.unlisted_records(), *with_current_prompt_ids(restored, info)]
    candidates = [*listed, *unlisted]
    foreign = {*find_foreign_records(info, candidates)}
    interim = (
        [] if info.has_all_runs else find_interim_saves(record for record in candidates if record.key not in foreign)
    )
    foreign.update(video.record.key for video in interim)

    included, hidden = [], []
    for video in (*find_hidden_videos(store, info, candidates), *interim):
        if all_runs or video.row in hidden_rows:
            included.append(video)
        else:
            hidden.append(video)
    records = [record for record in candidates if record.key not in foreign]
    records += with_current_prompt_ids([_read_series(store, video.record) for video in included], info)
    return _Selection(records, unlisted, foreign, included, hidden, former_models, corruption_notes)


def _clean_records(records: Sequence[Record], store: Store, info: RunInfo) -> tuple[Sequence[Record], Sequence[str]]:
    """Return the records without local paths, secrets and outdated scores, and notes on those scores."""
    return drop_outdated_scores(store.redact(map(_without_local_paths, records)), info.reference)


def _describe_run(stored: RunInfo, selection: _Selection, shown: Sequence[Record]) -> RunInfo:
    """Return the description of a run with the models, prompts and metrics of the shown records."""
    listed = _add_unlisted_records(stored, selection.unlisted)
    own_cells = tuple(cell for cell in listed.cells if get_key(cell) not in selection.foreign)
    complete = _add_hidden_videos(replace(listed, cells=own_cells), selection.included)
    methods_with_cells = {get_method(cell) for cell in complete.cells}
    unknown_prompts = tuple(record.prompt for record in shown if not record.prompt.text)
    info = replace(
        _without_empty_columns(complete, shown),
        methods=tuple(method for method in complete.methods if method in methods_with_cells),
        prompts=complete.prompts + unknown_prompts,
        former_models=selection.former_models,
        # Only planning needs these fields. Local paths must not reach a report or a bundle.
        folders={},
        stated_rates={},
        history=(),
        locations=(),
        unused_sections=None,
    )
    return info if generated_methods(info) else _with_current_prompts(info, shown)


def _read_series(store: Store, record: Record) -> Record:
    return store.read_record(store.record_path(record)).with_packed_series()


def _move_to_rows(records: Sequence[Record], included: Sequence[HiddenVideo]) -> tuple[Record, ...]:
    """Give the records of formerly hidden videos the name and title of their rows, and group all records by row."""
    by_key = {video.record.key: video for video in included}
    rows: dict[str, list[Record]] = {}
    for record in records:
        video = by_key.get(record.key)
        moved = replace(record, method=video.row, title=to_one_line(video.title)) if video else record
        rows.setdefault(moved.method, []).append(moved)
    return tuple(chain.from_iterable(rows.values()))


def _add_hidden_videos(info: RunInfo, videos: Sequence[HiddenVideo]) -> RunInfo:
    """Add formerly hidden videos, with their prompts, seeds and rows, to the description of a run."""
    if not videos:
        return info
    methods = list(info.methods)
    method_infos = dict(info.method_infos)
    method_settings = dict(info.settings.get("methods", {}))
    prompts = {prompt.text_hash: prompt for prompt in info.prompts}
    for video in videos:
        method = video.record.method
        if video.record.prompt.text:
            prompts.setdefault(video.record.prompt.text_hash, video.record.prompt)
        if video.row not in methods:
            methods.insert(methods.index(method) + 1, video.row)
            method_settings[video.row] = video.settings or method_settings.get(method, {})
            if method in method_infos:
                row_info = replace(method_infos[method], name=video.row, title=video.title)
                mode, current_mode = (method_settings.get(row, {}).get("shared_start") for row in (video.row, method))
                if "continue" in (mode, current_mode):  # FreeNoise continues the first chunk only in this mode.
                    row_info = replace(row_info, continues_start=mode == "continue")
                method_infos[video.row] = row_info
    has_new_prompts = len(prompts) > len(info.prompts)
    return replace(
        info,
        methods=tuple(methods),
        method_infos=method_infos,
        settings={**info.settings, "methods": method_settings},
        cells=(*info.cells, *(format_cell_name(video.row, video.record.key) for video in videos)),
        prompts=tuple(prompts.values()),
        prompt_set=f"{info.prompt_set} and earlier prompts" if has_new_prompts else info.prompt_set,
        seeds=tuple(sorted({*info.seeds, *(video.record.seed for video in videos)})),
        has_all_runs=True,
    )


def _without_empty_columns(info: RunInfo, records: Sequence[Record]) -> RunInfo:
    """Drop the metrics of earlier commands that none of the shown videos has."""
    empty = {name for name in info.earlier_metrics if not any(name in record.scores for record in records)}
    return replace(info, metrics=tuple(metric for metric in info.metrics if metric.name not in empty))


def _without_local_paths(record: Record) -> Record:
    """Return a record whose fingerprints have the same names on every machine."""
    scores = {
        name: replace(score, fingerprints=without_local_paths(score.fingerprints))
        for name, score in record.scores.items()
        if score.fingerprints
    }
    if scores:
        record = replace(record, scores={**record.scores, **scores})
    return replace(record, fingerprints=without_local_paths(record.fingerprints)) if record.fingerprints else record


def _with_current_prompts(info: RunInfo, records: Sequence[Record]) -> RunInfo:
    """Keep only the prompts that external videos currently use. Later commands may have corrected the list."""
    used = {record.prompt.text_hash for record in records}
    prompts = tuple(prompt for prompt in info.prompts if prompt.text_hash in used)
    label = identify_known_list(prompt.texts for prompt in prompts) or OWN_PROMPTS
    return replace(info, prompts=prompts, prompt_set=label)


def _add_unlisted_records(info: RunInfo, records: Sequence[Record]) -> RunInfo:
    """Add records that run.json does not list, and their models, to the description of a run."""
    titles = {record.method: record.title for record in records}
    external = {record.method for record in records if record.source}
    return replace(
        info,
        methods=info.methods + tuple(titles),
        cells=info.cells + tuple(record.cell_name for record in records),
        method_infos={**info.method_infos, **{name: external_method_info(name, titles[name]) for name in external}},
    )
