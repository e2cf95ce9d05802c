"""Keep the finished table of a results folder when another command writes to it.

A command adds its videos to those that a report shows. It is refused if it would hide some of them, lose a score, or
put videos into one row that were generated or scored in different ways.
"""

from collections.abc import Callable, Iterable, Sequence

from bench._system.console import abbreviate, count_noun, escape_text, join_words
from bench.config.catalog import Catalog
from bench.config.settings import matches_settings
from bench.errors import ConflictError, Remedies
from bench.planning.grid import Grid
from bench.planning.task import TaskPlanner
from bench.store.inspection.hidden_videos import compare_formats, list_shown_records, read_format
from bench.store.records import Record
from bench.store.run_info import list_video_sets
from bench.store.run_to_report import find_unused_folder
from bench.store.store import Store


def list_kept_records(grid: Grid, store: Store) -> list[Record]:
    """Return the shown records that stay in the table beside a command's own videos."""
    shown = list_shown_records(store)
    started = {record.method for record in shown if record.status == "ok"}
    kept_keys = grid.kept_keys | list_same_version_keys(grid, store)
    return [
        record
        for record in _omit_named(shown, grid)
        if record.method in started and (record.method not in grid.methods or record.key in kept_keys)
    ]


def _omit_named(records: Iterable[Record], grid: Grid) -> list[Record]:
    """Omit the records for whose model, prompt and seed the command has a video."""
    named = {(cell.method, cell.prompt_key, cell.seed) for cell in grid.cells}
    keys = {cell.key for cell in grid.cells}
    return [
        record
        for record in records
        if record.key not in keys and (record.method, record.prompt_key, record.seed) not in named
    ]


def list_same_version_keys(grid: Grid, store: Store) -> set[str]:
    """Return the keys of the command's videos, and of those that differ from them only in prompts and seeds."""
    info = store.info_or_none()
    own_keys = {cell.key for cell in grid.cells}.union(*grid.related_keys.values())
    keys = set(own_keys)
    for video_set in list_video_sets(info) if info else ():
        if video_set.version == grid.versions.get(video_set.method) or not own_keys.isdisjoint(video_set.keys):
            keys.update(video_set.keys)
    return keys


def check_run(grid: Grid, catalog: Catalog, store: Store, is_acceptable: Callable[[str], bool]) -> None:
    """Raise ConflictError if a `run` would hide finished videos, or replace only a part of a model's row.

    `is_acceptable` says whether `--accept-changes` would keep the videos of a method.
    """
    finished = [record for record in list_shown_records(store) if record.status == "ok"]
    if unprompted := [record for record in finished if not record.prompt.text]:
        raise conflict(store, f"has {count_videos(unprompted)} without prompts, which cannot share a table with a run")
    generated = [record for record in finished if not record.source]
    video = grid.profile.video
    own_format = {"num_frames": video.num_frames, "width": video.width, "height": video.height, "fps": video.fps}
    if others := [record for record in generated if read_format(record) != own_format]:
        _check_format(own_format, others, store)
        return
    kept = list_kept_records(grid, store)
    kept_keys = {record.key for record in kept}
    if replaced := [record for record in _omit_named(generated, grid) if record.key not in kept_keys]:
        remedies: Remedies = {"To replace them": select_samples(replaced, grid, store)}
        if all(map(is_acceptable, {record.method for record in replaced})):
            remedies["If the edit changes no frame"] = {"--accept-changes": True}
        raise conflict(
            store,
            f"has {count_videos(replaced)} with other settings or code, which this command would remove from the "
            "table. Only a command with all their prompts and seeds replaces them",
            remedies,
        )
    check_metric_settings(grid, kept, catalog, store)


def select_samples(records: Sequence[Record], grid: Grid, store: Store) -> dict[str, str]:
    """Return the options with which a `run` in this folder has the prompts and seeds of some stored videos."""
    options = {"--out": str(store)}  # The name of the default folder may depend on the prompts.
    seeds = {record.seed for record in records}
    if not seeds <= set(grid.seeds):
        options["--seeds"] = ",".join(map(str, sorted(seeds.union(grid.seeds))))
    if not {record.prompt.text_hash for record in records} <= {prompt.text_hash for prompt in grid.prompts}:
        options["--prompts"] = f"{store}/run.json"
    return options


def _check_format(own: dict[str, float], others: Sequence[Record], store: Store) -> None:
    """Refuse another format. In a folder that already has several, a command may return to a larger table."""
    stored = store.records_of_methods(store.info().methods)
    if sum(not record.source and read_format(record) == own for record in stored) >= len(others):
        return
    theirs = dict(compare_formats(read_format(others[0]), own))
    ours = dict(compare_formats(own, read_format(others[0])))
    raise conflict(
        store,
        f"has {count_videos(others)} with {join_words(list(theirs.values()))}, but this command asks for "
        f"{join_words(list(ours.values()))}. A results folder keeps its {join_words(list(theirs))}",
    )


def check_metric_settings(grid: Grid, kept: Sequence[Record], catalog: Catalog, store: Store) -> None:
    """Raise ConflictError if the command's videos would be scored differently from the rest of their row."""
    own = [record for record in kept if record.method in grid.methods]
    if not own:
        return
    planner = TaskPlanner(grid, catalog)
    for name, settings in planner.settings.items():
        different = [
            record
            for record in own
            if name in list_scored(record)
            and not (
                matches_settings(record.scores[name].settings, settings)
                and planner.has_color_conversion(record.scores[name], record)
            )
        ]
        if different:
            raise conflict(
                store,
                f"has {count_videos(different)} with other settings of {name}, which this command leaves out. Only a "
                "command with all videos of a model changes the settings",
            )


def list_scored(record: Record | None) -> set[str]:
    """Return the names of the metrics for which a record has a value."""
    return set() if record is None else {name for name, score in record.scores.items() if score.value is not None}


def count_videos(records: Sequence[Record]) -> str:
    """Return a phrase such as "3 videos of Ours"."""
    titles = list(dict.fromkeys(record.title for record in records))
    return f"{count_noun(len(records), 'video')} of {abbreviate(titles)}"


def conflict(store: Store, finding: str, remedies: Remedies | None = None, hint: str = "") -> ConflictError:
    """Return the error for a finding about a results folder. A new folder is always one of its remedies."""
    remedies = {"To use a new folder": {"--out": find_unused_folder(store)}, **(remedies or {})}
    return ConflictError(escape_text(f"{store} {finding}"), remedies, escape_text(hint))
