"""Load two versions of a model as the methods `OLD` and `NEW` of one table, and check that they are comparable.

Example:
    >>> split_run_argument("results/ours:svd"), split_run_argument("s3://bucket/run"), split_run_argument("s3://bucket/run:svd")
    (('results/ours', 'svd'), ('s3://bucket/run', ''), ('s3://bucket/run', 'svd'))
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from bench._system.console import count_noun, muted_messages
from bench._system.grouping import group_by
from bench.analysis.broken import ENDS_EARLY, name_video
from bench.analysis.exclusion_rules.rules import advise_gate
from bench.analysis.exclusions import Level, find_obstacle
from bench.analysis.inline_code import without_backticks
from bench.analysis.loader import Selection, load_results
from bench.analysis.records import mismatches
from bench.analysis.records.detector_labels import get_variant, rank_variant, select_variant_scores
from bench.analysis.records.outdated_videos import refuse_changed_videos
from bench.analysis.records.seed_pairing import use_name_as_prompt
from bench.analysis.records.selection import list_model_titles
from bench.analysis.records.sources import Sources
from bench.analysis.results import Results
from bench.analysis.stats.intervals import is_defined
from bench.errors import ConfigError, StoreError
from bench.gate.ambiguous_names import ChosenModel, check_ambiguous_names
from bench.gate.outdated_frames import flag_outdated
from bench.gate.sweeps import describe_selected_values, list_models
from bench.identity.mixtures import describe_mixed_videos
from bench.inputs.result_files.imports import ImportedResults
from bench.report_content.sentences.identical_videos import ModelVideos, describe_identical_videos
from bench.report_content.sentences.inherited_settings import describe_variants
from bench.report_content.sentences.joined_clips import describe_joined_clips
from bench.store.bundles import open_records
from bench.store.cell_names import format_cell_name, get_key, get_method
from bench.store.file_operations import CREATE_RUN_HINT
from bench.store.inspection.changed_videos import ChangedVideo, describe_changed_videos, find_changed_videos
from bench.store.inspection.hidden_videos import HiddenVideo, describe_hidden_videos
from bench.store.records import Record, describe_status
from bench.store.run_info import external_method_info, list_aliases
from bench.store.run_to_report import find_latest_run
from bench.store.store import open_store
from metrics.names import find_name, pair_aliases

SIDES = OLD, NEW = "old", "new"
"""The method names of the two versions."""

RESULTS_FOLDER = Path("results")
"""The folder whose latest run holds the models that are given by name alone."""

ALL_PAIRS_NOTE = "`report` tests all pairs of this folder's models, so its p-values can be larger."

ABSENT, UNDEFINED, TRUNCATED = "no video", "undefined", "truncated video"
"""States of a missing score: the video was not generated, the metric has no value for it, or it ends early."""


def split_run_argument(argument: str) -> tuple[str, str]:
    """Split `RUN:MODEL` into the run (a folder, URL or bundle) and the model, which is empty if not given."""
    location, _, model = argument.rpartition(":")
    if not location or Path(argument).exists() or "/" in model or "\\" in model:
        return argument, ""
    return location, model


def _locate_version(argument: str) -> tuple[str, str]:
    """Return the run and the model of an argument. A name that is not a run is a model of the latest run.

    A folder of videos is not a run, so `score old new` can be followed by `compare old new`.
    """
    location, model = split_run_argument(argument)
    if model or "://" in location or Path(location).is_file() or open_store(location).exists():
        return location, model
    try:
        latest = str(find_latest_run(RESULTS_FOLDER))
    except StoreError:
        return location, model  # Opening it raises an error that names the argument.
    name = Path(location).as_posix()  # Tab completion turns `old` into `old/` or `.\old\`.
    run = load_results([open_records(latest)], Selection(all_runs=True)).stored
    with muted_messages():  # `_resolve_method` warns of a shared title.
        method = _find_model_name(run, name)
    if method in run.info.methods:
        return latest, name
    raise StoreError(
        f"{argument} is neither a results folder nor a model of the latest run, {latest} (which has "
        f"{list_models(run)}). Name the run as in RUN:MODEL, or {CREATE_RUN_HINT}"
    )


def open_versions(
    *arguments: str, all_runs: bool = False, reads_frames: bool = False, accepts_changes: bool = False
) -> Sources:
    """Open one or two arguments of the form `RUN`, `RUN:MODEL` or `MODEL` as the old and the new version.

    A run with several models needs `:MODEL`. If only one argument has it, the other run's model of the same name is
    used. See `Selection` for `all_runs` and `accepts_changes`. `reads_frames` allows decoding videos.

    Raises:
        ConfigError: The model is ambiguous or unknown, or the new version's videos have changed since scoring.
        StoreError: A run does not exist or cannot be read.
    """
    locations, models = zip(*map(_locate_version, arguments), strict=True)
    wanted = ",".join(f'"{model}"' for model in models if model)
    open_run = open_store if reads_frames else open_records
    selection = Selection(all_runs=all_runs, wanted=wanted)
    opened = {location: load_results([open_run(location)], selection).stored for location in dict.fromkeys(locations)}
    runs = [opened[location] for location in locations]
    methods = list(map(_resolve_method, runs, models, locations, strict=True))
    if locations[0] != locations[-1]:
        methods = [methods[0] or methods[1], methods[1] or methods[0]]
    for run, method, argument, location in zip(runs, methods, arguments, locations, strict=True):
        if not run.info.methods:
            raise ConfigError(" ".join((f"{argument}: the run has no model to compare.", *run.notes)))
        if method not in run.info.methods:
            raise ConfigError(
                f"{argument}: choose one of the models {list_models(run)}, such as {location}:{run.info.methods[0]}"
            )
    name_notes = check_ambiguous_names(list(map(ChosenModel, runs, locations, models, methods, strict=True)))
    sides = list(zip(runs, methods, arguments, strict=True))
    versions = combine_versions(*sides)
    setting_notes = [
        *(describe_selected_values(run, method, argument) for run, method, argument in sides),
        *describe_variants(sides),
        *describe_joined_clips(versions),
    ]
    is_one_folder = len(locations) == 2 and Path(locations[0]).resolve() == Path(locations[1]).resolve()
    if is_one_folder and len(runs[0].info.methods) > 2 and not reads_frames:  # A comparison of frames has no test.
        versions = replace(versions, notes=(*versions.notes, ALL_PAIRS_NOTE))
    changed = _find_changed_new_videos(versions, runs)
    if not accepts_changes:
        refuse_changed_videos(changed, can_accept=not reads_frames)
    videos = [
        ModelVideos(run, [record for record in run.records if record.method == method], argument)
        for run, method, argument in sides
    ]
    notes = (
        " ".join(filter(None, dict.fromkeys(setting_notes))),  # A short screen may show only one note.
        *describe_changed_videos(changed),
        *name_notes,
        *describe_identical_videos(videos),
        *_describe_hidden_videos(runs, methods, locations),
    )
    return replace(versions, hidden_notes=tuple(filter(None, notes)), accepts_changes=accepts_changes)


def _find_changed_new_videos(versions: Sources, runs: Sequence[Sources]) -> list[ChangedVideo]:
    """Return the new version's videos whose current files neither run has scored. The gate trusts no file size."""
    places = [versions.places[record.key] for record in versions.records if record.method == NEW]
    stores = [store for run in runs for store in run.stores]
    changed = find_changed_videos([(record, store, record) for store, record in places], stores, hashes_all=True)
    for store in runs[-1].stores:
        store.save_video_hashes()
    return [video for video in changed if video.is_at_place and not video.is_scored]


def _describe_hidden_videos(
    runs: Sequence[Sources], methods: Sequence[str], locations: Sequence[str]
) -> tuple[str, ...]:
    """Count the hidden videos of the versions. Those with another format or other settings are another model."""
    comparable = []
    variants: dict[str, list[HiddenVideo]] = {}
    run_by_location = dict(zip(locations, runs, strict=True))
    for location, method in dict.fromkeys(zip(locations, methods, strict=True)):
        for video in run_by_location[location].hidden:
            if video.row == method:
                comparable.append(video)
            elif video.record.method == method:
                variants.setdefault(location, []).append(video)
    arguments = [f"{location}:{method}" for location, method in zip(locations, methods, strict=True)]
    notes = [describe_hidden_videos(comparable, ["compare", *arguments])] if comparable else []
    notes += [describe_hidden_videos(videos, ["report", location]) for location, videos in variants.items()]
    return tuple(notes)


def combine_versions(*versions: tuple[Sources, str, str]) -> Sources:
    """Combine models of one or two runs into one table, under the method names `OLD` and `NEW`.

    Videos without a prompt are paired by name.

    Args:
        *versions: For each version, its run, its method name in that run, and its title.
    """
    records = []
    places = {}
    cells = []
    titles = {}
    definitions = {}
    for side, (run, selected, title) in zip(SIDES, versions, strict=False):
        titles[side] = without_backticks(title)
        if selected in run.definitions:
            definitions[side] = run.definitions[selected]
        for cell in run.info.cells:
            if get_method(cell) == selected:
                cells.append(format_cell_name(side, get_key(cell)))
        for record in run.records:
            if record.method != selected:
                continue
            key = f"{side}-{record.key}"  # different videos of two versions can have the same key
            records.append(replace(use_name_as_prompt(record), key=key, method=side, title=titles[side]))
            places[key] = run.places[record.key]
    runs = [run for run, _, _ in versions]
    old = runs[0].info
    in_old = {metric.name for metric in old.metrics}
    only_new = [metric for metric in runs[-1].info.metrics if metric.name not in in_old]
    info = replace(
        old,
        methods=tuple(titles),
        metrics=(*old.metrics, *only_new),
        cells=tuple(cells),
        method_infos={side: external_method_info(side, title) for side, title in titles.items()},
    )
    mixtures = describe_mixed_videos(records)
    notes = (*map(without_backticks, mixtures), *(note for run in runs for note in run.notes))
    sources = Sources(info, flag_outdated(list(_share_variants(records))), places, notes, definitions=definitions)
    return replace(sources, imported=_combine_imports(sources, versions)).with_named_variants()


def _share_variants(records: Sequence[Record]) -> Iterator[Record]:
    """Yield the records. Identical files get the best variant of `degradation` that either version has for them."""
    copies = group_by(records, _identify_frames)
    for record in records:
        scores = dict(record.scores)
        for copy in copies[_identify_frames(record)]:
            for name, score in select_variant_scores(copy.scores).items():
                if 0 < rank_variant(get_variant(scores.get(name))) < rank_variant(get_variant(score)):
                    scores[name] = score
        yield replace(record, scores=scores)


def _identify_frames(record: Record) -> tuple[object, ...]:
    return record.video_sha256 or record.key, record.num_frames, record.fps, record.height, record.width


def _combine_imports(combined: Sources, versions: Sequence[tuple[Sources, str, str]]) -> ImportedResults | None:
    """Return the imported means of the versions, which a protocol's totals need. Only the first scale is kept."""
    means = {}
    full = 0.0
    for side, (run, selected, _) in zip(SIDES, versions, strict=False):
        if run.imported is not None and selected in run.imported.means and full in (0, run.imported.full):
            means[side] = run.imported.means[selected]
            full = run.imported.full
    return ImportedResults(combined.info, combined.records, means, full) if means else None


def version_title(results: Results, side: str) -> str:
    """Return the display name of the version `OLD` or `NEW`."""
    return results.method_infos[side].title


def version_videos(results: Results, side: str) -> dict[mismatches.PairingKey, Record]:
    """Return the videos of one version by prompt and seed."""
    return {(record.prompt_key, record.seed): record for record in results.records if record.method == side}


def pair_videos(results: Results) -> list[tuple[Record, Record]]:
    """Return the old and the new video for every prompt and seed that both versions have.

    Raises:
        ConfigError: There is no such pair.
    """
    old = version_videos(results, OLD)
    new = version_videos(results, NEW)
    if shared := sorted(old.keys() & new.keys()):
        return [(old[key], new[key]) for key in shared]
    contents = []
    for side, videos in ((OLD, old), (NEW, new)):
        prompts = count_noun(len({prompt for prompt, _ in videos}), "prompt")
        seeds = ", ".join(map(str, sorted({seed for _, seed in videos})))
        contents.append(f"{version_title(results, side)} has {prompts} with the seeds {seeds or '(none)'}")
    raise ConfigError(
        f"the two versions share no prompt and seed: {'; '.join(contents)}. Generate or score both with the same "
        "prompts and seeds"
    )


def pair_finished_videos(results: Results) -> list[tuple[Record, Record]]:
    """Return the pairs of `pair_videos` in which both videos were generated or read."""
    return [(old, new) for old, new in pair_videos(results) if old.status == new.status == "ok"]


def is_same_file(old: Record, new: Record) -> bool:
    """Return whether two videos are identical, so that a finding in one holds for an unchecked other one."""
    return bool(new.video_sha256) and new.video_sha256 == old.video_sha256


def _find_model_name(run: Sources, text: str) -> str:
    """Return the name of the model that has this name or title, or that had it before it was renamed."""
    aliases = [*pair_aliases(list_aliases(run.info)), *run.stored_titles]
    return find_name(text, list_model_titles(run.info, run.records), aliases, error=ConfigError)


def _resolve_method(run: Sources, model: str, location: str) -> str:
    """Resolve a model's name or title to its method name. Without one, return the run's only method, or ""."""
    if not model:
        return run.info.methods[0] if len(run.info.methods) == 1 else ""
    method = _find_model_name(run, model)
    if method not in run.info.methods:
        raise ConfigError(f"{location}:{model}: unknown model. Available: {list_models(run)}")
    return method


# -- Missing and incomparable scores -----------------------------------------------------------------------------------


def describe_missing_scores(results: Results, metric: str) -> tuple[str, ...]:
    """Return one clause per reason why scores of a metric are missing, with the count for each version.

    A video that only the new version has is not missing, nor is a score that is undefined for both. A score that is
    undefined only for the new version is missing, so that a frozen video cannot drop out of the mean.
    """
    old = version_videos(results, OLD)
    new = version_videos(results, NEW)
    missing: dict[tuple[str, str], list[str]] = {}
    for key in old.keys() | new.keys():
        old_state, old_reason = _score_state(old.get(key), metric)
        new_state, new_reason = _score_state(new.get(key), metric)
        if old_state not in ("", UNDEFINED, ABSENT, TRUNCATED):
            missing.setdefault((OLD, old_state), []).append(old_reason)
        if new_state not in ("", UNDEFINED) or (new_state == UNDEFINED and not old_state):
            missing.setdefault((NEW, new_state), []).append(new_reason)
    for side in SIDES:
        pending = results.count_pending(side)
        if pending > len(missing.get((side, ABSENT), ())):
            missing[side, ABSENT] = [""] * pending
    counts: dict[str, list[str]] = {}  # report a reason once if it applies to both versions
    for side, state in sorted(missing, key=lambda gap: (SIDES.index(gap[0]), gap[1])):
        reasons = missing[side, state]
        reason = max(reasons)  # any that is not empty
        description = f"{state} ({reason})" if reason else state
        counts.setdefault(description, []).append(f"{version_title(results, side)}: {len(reasons)} ×")
    return tuple(f"{', '.join(sides)} {description}" for description, sides in counts.items())


def is_lacking_in_both(results: Results, metric: str) -> bool:
    """Return whether no finished video has a value of a metric, or an error in its place."""
    scores = [record.scores.get(metric) for record in results.records if record.status == "ok"]
    attempts = [score for score in scores if score is not None and score.status != "skipped"]
    return bool(scores) and all(score.status == "ok" and not is_defined(score.value) for score in attempts)


def _score_state(record: Record | None, metric: str) -> tuple[str, str]:
    """Return the state of a score (empty if it has a value) and the reason stored in the record."""
    if record is None:
        return ABSENT, ""
    if record.status != "ok":
        return f"video {describe_status(record.status)}", record.reason
    if ENDS_EARLY in record.flags:
        return TRUNCATED, name_video(record)
    score = record.scores.get(metric)
    if score is None:
        return "not scored", ""
    if score.status != "ok":
        return f"score {describe_status(score.status)}", score.reason
    if not is_defined(score.value):
        return UNDEFINED, score.reason
    return "", ""


def explain_obstacle(results: Results, metric: str) -> str:
    """Return why the versions are not tested on a metric, and what to do. Empty if they are."""
    exclusion = find_obstacle(results.exclusions, SIDES, metric)
    if exclusion is None:
        return ""
    title = next(video.title for video in results.records if video.method in exclusion.methods)
    reason = exclusion.reason
    if exclusion.rivals:
        reason = f"{title} {reason}"
    elif exclusion.level is Level.NOT_TESTED:
        reason = f"{title} is not ranked, because {reason}"
    videos = [video for pair in pair_videos(results) for video in pair]
    return "; ".join([reason, *advise_gate(exclusion, videos, metric)])
