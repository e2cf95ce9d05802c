"""Merge the records of several runs into one table. Different models with the same name are renamed.

Models with a video in common are merged, unless their code or checkpoints differ, or one has replaced an external video
of the other. Other models with the same name get their folder's name added.

A finished video or score takes the place of an error, in any order of the folders. If two folders
have different finished results for one video, the first folder's is shown.

Equal file names in different subfolders, such as ours/a/0.mp4 and ours/b/0.mp4, are different samples.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from bench._system.console import abbreviate, count_noun, escape_text
from bench.analysis.inline_code import without_backticks
from bench.analysis.records.detector_labels import get_variant, rank_variant
from bench.analysis.records.merged_keys import match_version_keys
from bench.analysis.records.model_versions import (
    count_replaced_videos,
    is_other_part,
    list_different_files,
    select_videos,
    separate_versions,
)
from bench.analysis.records.results_folder import RunRecords
from bench.analysis.records.training_runs import merge_training_runs
from bench.config.prompt import Prompt
from bench.store.cell_names import format_cell_name, get_key, get_method
from bench.store.records import Record, StoredScore
from bench.store.run_info import RunInfo, column_order
from metrics.runtime.availability import OMITTED

STATUS_ORDER = ("skipped", "failed", "ok")
"""If two folders have the same video or score, the later status in this list wins, in any order of the folders."""


def merge_runs(runs: Sequence[RunRecords]) -> RunRecords:
    """Merge one or more runs, so that each adds the videos and scores that the earlier ones lack or did not finish.

    The versions of a model get numbered keys, which `merged_keys.choose_final_keys` replaces.
    """
    if len(runs) == 1:
        return runs[0]
    merged, *others = match_version_keys(runs)
    labels = _label_runs(runs)
    for count, other in enumerate(others, start=1):
        merged = _merge_two_runs(merged, other, " + ".join(labels[:count]), labels[count])
    profiles = dict.fromkeys(run.info.profile for run in runs)
    prompt_sets = dict.fromkeys(run.info.prompt_set for run in runs)
    info = replace(merged.info, profile=" + ".join(profiles), prompt_set=" + ".join(prompt_sets))
    return replace(merged, info=info, records=_sort_records(merged, runs))


def _label_runs(runs: Sequence[RunRecords]) -> list[str]:
    """Return the name of each run for notes. Equal names get the folder's position, since a note contains no path."""
    names = [without_backticks(run.info.name) for run in runs]
    return [name if names.count(name) == 1 else f"{name} (folder {number})" for number, name in enumerate(names, 1)]


def _sort_records(merged: RunRecords, runs: Sequence[RunRecords]) -> tuple[Record, ...]:
    """Group the records by model, and sort each model's records in the same way for any order of the runs.

    The bootstrap draws prompts by their position, so their order affects the confidence intervals.
    """
    positions: dict[tuple[str, str], list[tuple[str, int]]] = {}
    for run in runs:
        grid = f"{run.info.prompts[:1]} {run.info.seeds}"  # Equal for the shards of a run.
        indices = {key: index for index, (_, key) in enumerate(_planned_videos(run.info))}
        for record in run.records:
            positions.setdefault((record.key, record.video_sha256), []).append((grid, indices.get(record.key, 0)))
    models = list(dict.fromkeys(record.method for record in merged.records))

    def sort_key(record: Record) -> tuple[int, tuple[str, int], str]:
        _, stored = merged.places[record.key]
        return models.index(record.method), min(positions[stored.key, stored.video_sha256]), stored.key

    return tuple(sorted(merged.records, key=sort_key))


def _merge_two_runs(first: RunRecords, other: RunRecords, first_label: str, other_label: str) -> RunRecords:
    """Merge two runs. If two different models have the same name, the second one gets its run's name as a suffix."""
    other = separate_versions(first, other)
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
        if existing is not None and _rank_record(existing) >= _rank_record(record):
            records[record.key] = _merge_records(existing, record)
            is_same_video = record.status == "ok" and record.video_sha256 == existing.video_sha256
            if is_same_video and not _has_video_file(first, record.key) and _has_video_file(other, record.key):
                places[record.key] = other.places[record.key]
            continue
        name = names[record.method]
        title = _choose_title(record, name, matches, first_titles, other.info.name, other_label)
        records[record.key] = replace(record, method=name, title=title)
        places[record.key] = other.places[record.key]

    info = _merge_run_info(first.info, other.info, names)
    warnings = tuple(_describe_other_versions(first, other, matches, first_label, other_label))
    notes = (*first.notes, *other.notes, *warnings, *_describe_merge(first, other, names, first_label, other_label))
    definitions = {names[row]: other.definitions[row] for row in names if row in other.definitions}
    merged = RunRecords(info, tuple(records.values()), places, notes, definitions={**definitions, **first.definitions})
    return replace(
        merged,
        merge_warnings=(*first.merge_warnings, *warnings),
        imports=(*first.imports, *(file._replace(method=names.get(file.method, "")) for file in other.imports)),
        import_warnings=(*first.import_warnings, *other.import_warnings),
    )


def _choose_title(
    record: Record, name: str, matches: Collection[str], first_titles: Mapping[str, str], run_name: str, run_label: str
) -> str:
    """Return the title of a record of the second run, whose model has this name in the merged run."""
    if record.method in matches:  # Both runs have this model.
        return first_titles.get(name, record.title)
    if name == record.method:  # No other model has its name.
        return record.title
    title = f"{record.title} ({run_name})"
    return f"{record.title} of {run_label}" if title in first_titles.values() else title


def _has_video_file(run: RunRecords, key: str) -> bool:
    """Return whether a video can be shown. A bundle, or a folder that was copied without its videos, has no files."""
    store, stored = run.places[key]
    return store.has_video_file(stored)


def _rank_record(record: Record) -> tuple[int, bool]:
    """Return how far the work on a video has come. A refusal is final, whereas missing weights are not."""
    return STATUS_ORDER.index(record.status), record.refused


def _rank_score(score: StoredScore) -> tuple[int, bool, int]:
    """Return how far the work on a score has come. A finished one may lack an optional part, or a better detector."""
    return STATUS_ORDER.index(score.status), OMITTED not in score.parts, rank_variant(get_variant(score))


def _merge_records(first: Record, other: Record) -> Record:
    """Complete the first of two records with the same key. Each score comes from the record that has come further."""
    scores = {**other.scores, **first.scores}
    cost = {**other.cost, **first.cost} if first.video_sha256 == other.video_sha256 else dict(first.cost)
    for metric in first.scores.keys() & other.scores.keys():
        if _rank_score(other.scores[metric]) > _rank_score(first.scores[metric]):
            scores[metric] = other.scores[metric]
            seconds = f"{metric}_seconds"
            if seconds in other.cost:
                cost[seconds] = other.cost[seconds]
    merged = replace(first, scores=scores, cost=cost)
    # The check for broken videos runs during scoring, so a record whose scoring was lost has no verdict.
    is_other_verdict_better = first.broken is None or first.check_version < other.check_version
    if first.video_sha256 == other.video_sha256 and other.broken is not None and is_other_verdict_better:
        merged = replace(merged, broken=other.broken, suspect=other.suspect, blank_spans=other.blank_spans)
        merged = replace(merged, check_version=other.check_version, broken_continuation=other.broken_continuation)
    if first.video_sha256 == other.video_sha256 and first.frozen_spans is None:
        merged = replace(merged, frozen_spans=other.frozen_spans)
    return merged


def _describe_other_versions(
    first: RunRecords, other: RunRecords, matches: Collection[str], first_label: str, other_label: str
) -> Iterator[str]:
    """Yield a warning for each model of the second run whose files or videos differ from those in the first run."""
    finished = [record for record in first.records if record.status == "ok"]
    first_hashes = {record.key: record.video_sha256 for record in finished if record.fingerprints}
    for method in other.info.methods:
        videos = select_videos(other, method)
        records = [record for record in other.records if record.method == method]
        num_replaced = 0 if method in matches else count_replaced_videos(first, method, other, method)
        if method not in matches and (names := list_different_files(select_videos(first, method), videos)):
            warning = (
                f"{videos[0].title} comes from different versions of {abbreviate(names)} in {first_label} and "
                f"{other_label}, so each version has its own row."
            )
        elif 0 < num_replaced < len(records):  # Models without a common video are simply namesakes.
            warning = (
                f"{records[0].title} has {count_noun(num_replaced, 'different video')} in {first_label} and "
                f"{other_label}, so each version has its own row. To show only one, use --methods."
            )
        elif any(first_hashes.get(video.key, video.video_sha256) != video.video_sha256 for video in videos):
            warning = (
                f"{videos[0].title} has different videos in {first_label} and {other_label}, although its "
                f"known files are the same. Only those of {first_label} are shown."
            )
        else:
            continue
        yield without_backticks(escape_text(warning))


def _describe_merge(
    first: RunRecords, other: RunRecords, names: Mapping[str, str], first_label: str, other_label: str
) -> Iterator[str]:
    """Yield notes on the models that both runs have, and on different prompts. `names` renames the second run's."""
    first_keys = {record.key for record in first.records}
    repeated_methods = dict.fromkeys(record.method for record in other.records if record.key in first_keys)
    for method in repeated_methods:
        yield f"{other_label}: the model {method} is the same as in {first_label} and is listed once."
    has_same_prompts = _hash_prompts(first.info.prompts) == _hash_prompts(other.info.prompts)
    has_same_models = set(first.info.methods) == set(names.values())
    if not has_same_prompts and not has_same_models:
        yield (
            f"{first_label} and {other_label} do not have the same prompts: means cover each model's own prompts, "
            "and tests use the prompts that two models share."
        )


def _hash_prompts(prompts: Sequence[Prompt]) -> set[str]:
    """Return the hashes of the prompts whose text is known."""
    return {prompt.text_hash for prompt in prompts if prompt.text}


def _match_models(first: RunRecords, other: RunRecords) -> dict[str, str]:
    """Map the models of the second run that also occur in the first run to their names there.

    Two models match if their grids share a video, as shards do. They also match if they have the same method and
    settings and files but disjoint prompts or seeds, as when a table is generated in parts.
    """
    first_methods = {key: method for method, key in _planned_videos(first.info)}
    matches = {}
    for method, key in _planned_videos(other.info):
        if key in first_methods:
            matches[method] = first_methods[key]

    for method in first.info.methods:
        if method not in matches and is_other_part(first, other, method):
            matches[method] = method
    return matches


def _planned_videos(info: RunInfo) -> Iterator[tuple[str, str]]:
    """Yield the method and key of every video in the grid, whether or not it was generated."""
    for cell in info.cells:
        method, key = get_method(cell), get_key(cell)
        yield method, key


def _merge_run_info(first: RunInfo, other: RunInfo, names: Mapping[str, str]) -> RunInfo:
    """Merge the descriptions of two runs, keeping the settings and provenance of each. `names` renames methods."""
    first_keys = {key for _, key in _planned_videos(first)}
    new_cells = []
    for method, key in _planned_videos(other):
        if method in names and key not in first_keys:
            new_cells.append(format_cell_name(names[method], key))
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
        merged_runs=(*first.run_names, *other.run_names),
        profile_named=first.profile_named or other.profile_named,
        named_metrics=tuple(dict.fromkeys((*first.named_metrics, *other.named_metrics))),
        methods=tuple(dict.fromkeys((*first.methods, *names.values()))),
        metrics=tuple({metric.name: metric for metric in (*other.metrics, *first.metrics)}.values()),
        prompts=_merge_prompts(first.prompts, other.prompts),
        seeds=tuple(dict.fromkeys((*first.seeds, *other.seeds))),
        settings=_nest_by_run([(first, first.settings), (other, other.settings)]),
        provenance=_nest_by_run([(first, first.provenance), (other, other.provenance)]),
        plugins=tuple(dict.fromkeys((*first.plugins, *other.plugins))),
        cells=(*first.cells, *new_cells),
        method_infos={**renamed_infos, **first.method_infos},
        unkeyed_names={**other.unkeyed_names, **first.unkeyed_names},
        columns=column_order([first.columns, other.columns]),
        former_models={**former_models, **first.former_models},
        training_runs=merge_training_runs(first, other, names),
    )


def _merge_prompts(first: Sequence[Prompt], other: Sequence[Prompt]) -> tuple[Prompt, ...]:
    """Return the union of two prompt lists. Unknown prompts are all kept, because each represents one video."""
    known = _hash_prompts(first)
    return (*first, *(prompt for prompt in other if prompt.text_hash not in known))


def _nest_by_run(contents: Sequence[tuple[RunInfo, Mapping[str, Any]]]) -> dict[str, Any]:
    """Nest the settings or provenance of runs under their names. The content of a merged run is already nested."""
    nested: dict[str, Any] = {}
    for info, content in contents:
        content_by_run = content if info.merged_runs else {info.name: content}
        for name, run_content in content_by_run.items():
            unique_name = name
            number = 2
            while unique_name in nested:
                unique_name = f"{name} ({number})"
                number += 1
            nested[unique_name] = run_content
    return nested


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
