"""Name the models of a `score` command, and keep the stored models consistent with them.

Folders are named as if all had been passed to one command, so the order of the commands does not matter. A stored model
that is named after its folder is replaced by a new model only if all of its videos have moved there.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from pathlib import Path

from bench._system.console import escape_text, to_one_line
from bench._system.grouping import group_by
from bench.errors import ConfigError
from bench.inputs.manifest import VideoEntry
from bench.inputs.method_names import (
    assign_method_names,
    choose_model_titles,
    disambiguate_folders,
    list_model_folders,
    make_method_name,
)
from bench.planning.run_options import ScoreOptions
from bench.store.cell import Cell
from bench.store.external_videos import size_on_disk, video_state
from bench.store.records import Record
from bench.store.renaming import Rename, count_videos, rename_in_run_info
from bench.store.run_info import RunInfo
from bench.store.store import Store
from generators.paths import is_dir, is_file
from metrics.decoding.source_checks import absolute_path
from metrics.names import list_matching_names


@dataclass(frozen=True)
class ModelNames:
    """The models of a command.

    Attributes:
        methods: The method name of each video.
        titles: The titles by method name.
        folders: The folders of the models that are named after them, by method name.
        renames: The stored models that need another name to be told apart from the command's models.
    """

    methods: Sequence[str]
    titles: Mapping[str, str]
    folders: Mapping[str, str]
    renames: Sequence[Rename]


def name_models(
    videos: Sequence[VideoEntry], options: ScoreOptions, store: Store, copies: Mapping[str, set[Path]]
) -> ModelNames:
    """Name the model of each video. Raise ConfigError if `--method` or `--title` does not suit the videos.

    `copies` has the videos that belong to a stored model despite their paths; see `bench.planning.copied_videos`.
    """
    run = store.info_or_none()
    folders = list_model_folders(videos)
    unnamed = [
        index for index, video in enumerate(videos) if not (options.method or video.method or video.model_in_name)
    ]
    stored_folders: dict[str, Path] = {}
    renames: list[Rename] = []
    paths: dict[str, set[Path]] = {}
    if run is not None and not options.method:
        # The earlier names of renamed models still work, so other folders must not take them.
        former_names = set(chain(*run.former_names.values())) - set(run.methods)
        paths = _list_video_paths(store, run, former_names, videos) | dict(copies)
    if run is not None and unnamed:
        folder_by_video = {absolute_path(videos[index].path): folders[index] for index in unnamed}
        stored_folders = _locate_stored_models(run, paths, folder_by_video)
        located = {name: str(stored_folders[name].resolve()) for name in copies if name in run.folders}
        run = replace(run, folders={**run.folders, **located})
        renames = _rename_namesakes(run, stored_folders, folders, options.reference, taken=paths.keys())
        run = rename_in_run_info(run, renames)
        for rename in renames:
            paths[rename.new] = paths.get(rename.old, set())

    stored_titles = _stored_titles(run)
    taken = {title: paths[method] for method, title in stored_titles.items() if method in paths} | paths
    known_titles = {} if run is None else {Path(folder): stored_titles[name] for name, folder in run.folders.items()}
    video_titles = choose_model_titles(videos, options.method, taken, stored_folders.values(), known_titles)
    names = assign_method_names(video_titles, stored_titles)
    methods = [names[title] for title in video_titles]
    titles = dict(zip(methods, video_titles, strict=True))
    if options.title and len(titles) > 1:
        raise ConfigError(
            f"--title applies to one model, but the videos belong to {len(titles)}: {', '.join(titles.values())}"
        )
    if title := to_one_line(options.title):
        return ModelNames(methods, dict.fromkeys(titles, title), {}, renames)
    # A name without a stored folder, such as one that the user chose, stays fixed.
    fixed = set() if run is None else set(run.methods) - run.folders.keys()
    named_after = {methods[index]: str(folders[index].resolve()) for index in unnamed if methods[index] not in fixed}
    return ModelNames(methods, titles, named_after, renames)


def _locate_stored_models(
    run: RunInfo, paths: Mapping[str, set[Path]], folder_by_video: Mapping[Path, Path]
) -> dict[str, Path]:
    """Return the current folder of each stored model that is named after a part of its path."""
    spellings = {folder.resolve(): folder for folder in set(folder_by_video.values())}
    folders = {}
    for method, title in _stored_titles(run).items():
        videos = sorted(paths.get(method, ()))
        if method in run.folders:
            folder = Path(run.folders[method])
        elif videos and title in videos[0].parts[:-2]:  # run.json lacks the folder.
            folder = videos[0].parent
        else:
            continue
        folder = spellings.get(folder.resolve(), folder)
        folders[method] = next((folder_by_video[video] for video in videos if video in folder_by_video), folder)
    return folders


def _rename_namesakes(
    run: RunInfo, stored: Mapping[str, Path], folders: Sequence[Path], reference: str, taken: Collection[str]
) -> list[Rename]:
    """Rename the stored models whose folder has the name of another folder. The reference model keeps its name."""
    titles = disambiguate_folders(sorted({*stored.values(), *folders}))
    stored_titles = _stored_titles(run)
    references = {run.reference, *list_matching_names(reference, stored_titles.items())}
    used = {*run.methods, *taken}
    renames = []
    for method, folder in stored.items():
        title = titles[folder]
        name = make_method_name(title)
        needs_other_title = title not in (to_one_line(folder.resolve().name), stored_titles[method])
        if method in run.folders and needs_other_title and method not in references and name not in used:
            used.add(name)
            has_moved = folder.resolve() != Path(run.folders[method])
            renames.append(Rename(method, name, title, has_moved))
    return renames


def find_moved_models(store: Store, cells: Sequence[Cell], names: ModelNames) -> tuple[list[Rename], list[str]]:
    """Return the stored models that the command's models replace, and notes on those that they only duplicate."""
    run = store.info_or_none()
    if run is None:
        return [], []
    new_videos: dict[str, Counter[str]] = defaultdict(Counter)
    for cell in cells:
        if cell.external is not None:
            new_videos[cell.method][cell.external.sha256] += 1
    handled = {*new_videos, *(rename.old for rename in names.renames)}
    stored_names = {*run.methods, *(rename.new for rename in names.renames)}
    others: dict[str, list[Record]] = defaultdict(list)
    for record in store.records_without_series():
        if record.source and record.status == "ok" and record.video_sha256 and record.method not in handled:
            others[record.method].append(record)

    renames = []
    notes = []
    for old, records in others.items():
        old_videos = count_videos(records)
        num_shared = {method: (old_videos & videos).total() for method, videos in new_videos.items()}
        new = max(num_shared, key=num_shared.__getitem__)
        has_moved = num_shared[new] == len(records) and all(map(_is_missing, records))
        is_named_after_folder = old in run.folders
        if has_moved and is_named_after_folder and new not in stored_names:
            renames.append(Rename(old, new, names.titles[new], has_moved=True))
        elif num_shared[new]:
            note = (
                f"{num_shared[new]} of the {len(records)} stored videos of {records[0].title} are identical to videos "
                f"of {names.titles[new]}. The report shows both models, unless you choose with `report --methods`"
            )
            notes.append(escape_text(note))
    return renames, notes


def _is_missing(record: Record) -> bool:
    return video_state(record.source) == "missing"


def _list_video_paths(
    store: Store, run: RunInfo, former_names: set[str], videos: Sequence[VideoEntry]
) -> dict[str, set[Path]]:
    """Return the paths of each stored model's external videos, and their new paths if all have moved to one folder."""
    records = [*store.records_without_series(), *store.records_of_methods(former_names)]
    external = [record for record in records if record.source]
    records_by_method = group_by(external, lambda record: record.method)
    paths = {
        method: {Path(store.relocation.get_place(record)) for record in own}
        for method, own in records_by_method.items()
    }

    missing_sizes = {record.video_bytes for record in external if _is_missing(record)}
    if not missing_sizes:
        return paths
    digests_by_folder: dict[Path, dict[Path, str]] = defaultdict(dict)
    for video, folder in zip(videos, list_model_folders(videos), strict=True):
        path = absolute_path(video.path)
        if is_dir(path) or (is_file(path) and size_on_disk(path) in missing_sizes):
            digests_by_folder[folder][path] = store.hash_if_readable(path, None).sha256
    owners = {Path(folder): method for method, folder in run.folders.items()}
    for method, own in records_by_method.items():
        old_videos = count_videos(own)
        for folder, digests in digests_by_folder.items():
            is_free = owners.get(folder.resolve(), method) == method
            if is_free and old_videos <= Counter(digests.values()) and all(map(_is_missing, own)):
                if method in run.folders:
                    owners[folder.resolve()] = method
                paths[method].update(path for path, digest in digests.items() if digest in old_videos)
    return paths


def _stored_titles(run: RunInfo | None) -> dict[str, str]:
    """Return the title of each model in the results folder. It is "" if run.json lacks it."""
    if run is None:
        return {}
    return {name: to_one_line(run.method_infos[name].title) if name in run.method_infos else "" for name in run.methods}
