"""Read the records of one results folder, and adapt those of earlier releases.

A folder contributes every model that it has for the prompts, seeds and video length of its latest `run`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from bench._system.console import pluralize, to_one_line
from bench.analysis.inline_code import without_backticks
from bench.analysis.protocols.table_1 import upgrade_table_1
from bench.execution.reference_scoring import drop_outdated_scores
from bench.identity.comparison import without_local_paths
from bench.inputs.known_lists import identify_known_list
from bench.store.records import Record
from bench.store.renaming import restore_former_models
from bench.store.run_info import RunInfo, external_method_info, generated_methods
from bench.store.store import Store

STORED_LABELS = {"of the videos": "the videos' own prompts"}
"""Display text for prompt set labels stored in run.json."""

FORMERLY_RANKED_METRICS = frozenset({"collapse"})
"""Diagnostic metrics that the run.json of earlier releases lists as ranking metrics."""


@dataclass(frozen=True)
class RunRecords:
    """The description and the records of one run, or of several merged runs.

    Attributes:
        info: The description of the run. For several folders, the union of their models, prompts and seeds.
        records: The existing records, grouped by model.
        places: For each record key, its store and the record as stored there, where the model may have another name.
        notes: Notes on omitted or corrupt records.
        merge_warnings: The notes on models that were not merged because their files differ.
    """

    info: RunInfo
    records: tuple[Record, ...]
    places: Mapping[str, tuple[Store, Record]]
    notes: tuple[str, ...] = ()
    merge_warnings: tuple[str, ...] = field(default=(), kw_only=True)


def read_results_folder(store: Store) -> RunRecords:
    """Return the records of a folder that belong in its table, with notes on the others."""
    # Only planning needs the folders, and the locations of files. Local paths must not reach a report or a bundle.
    info = replace(_upgrade_run_info(store.info()), folders={})
    listed, corruption_notes = store.load_records()
    restored, former_models = restore_former_models(store)
    info = replace(info, former_models=former_models)
    unlisted = [*store.unlisted_records(), *_with_current_prompt_ids(restored, info)]
    records = [_without_local_paths(_upgrade_record(record, info.profile)) for record in (*listed, *unlisted)]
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
    return RunRecords(info, shown, places, notes)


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
