"""Find the user's files that changed between the runs of two models that both use them.

Only one path within one results folder counts. Two folders are meant to differ, and a fork shares only the names of
its files with its original. Videos of earlier releases have no known paths, and so have no such files.
"""

import posixpath
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import combinations, groupby
from pathlib import Path

from bench._system.console import escape_text
from bench._system.grouping import group_by, list_strings
from bench._system.portability import join_arguments, make_relative
from bench.config.importing.file_log import normalize_path
from bench.config.importing.file_versions import UNKNOWN, has_same_content
from bench.config.profile import is_profile_file
from bench.identity.comparison import IGNORED, LOCATION_SEPARATOR, ignore_written, shorten_outside_path, strip_location
from bench.identity.keys import content_key
from bench.identity.plugin_files import IN_HUB_CACHE, IN_WEIGHTS_DIR
from bench.store.method_files import HOME, EditedFile, MethodFiles
from bench.store.records import Record
from bench.store.run_info import RunInfo
from bench.store.store import Store
from generators.supervision.redaction import NOT_STORED, has_hidden


def note_edited_files(
    shown: Sequence[Record], stored: Sequence[Record], info: RunInfo, store: Store
) -> tuple[Record, ...]:
    """Return the shown records of a folder with their `edited_files`. The `stored` ones still have local paths."""
    orders = {key: order for order, own in enumerate(info.history) if own.files for key in own.keys}
    finished = (record for record in stored if record.key in orders and record.status == "ok")
    by_order = group_by(finished, lambda record: orders[record.key])
    folder = store.path.resolve()
    uses: dict[Path, list[EditedFile]] = {}
    for order, records in by_order.items() if len(by_order) > 1 else ():
        files = info.history[order].files or MethodFiles()
        for path, (name, fingerprint) in _list_used_files(files, records, folder).items():
            uses.setdefault(path, []).append(EditedFile(name, "", fingerprint, order))

    edited: dict[int | None, list[EditedFile]] = {}
    for path, own in uses.items():
        if any(_differ(first, second) for first, second in combinations(own, 2)):
            file_id = content_key({"folder": store.location if store.is_remote else str(folder), "file": str(path)})
            for file in own:
                name = shorten_outside_path(strip_location(file.name))
                edited.setdefault(file.order, []).append(replace(file, name=name, id=file_id))
    return tuple(
        replace(record, edited_files=tuple(own)) if (own := edited.get(orders.get(record.key), [])) else record
        for record in shown
    )


def _list_used_files(files: MethodFiles, records: Sequence[Record], folder: Path) -> dict[Path, tuple[str, str]]:
    """Return the name and the fingerprint of each file that some videos have used, by path."""
    versions = [version for version, _ in groupby(record.fingerprints or {} for record in records)]
    fingerprints: dict[str, str] = {}
    for version in ignore_written(versions):
        fingerprints |= {name: value for name, value in version.items() if value not in (IGNORED, UNKNOWN)}
    fingerprints |= files.own_code
    paths = {name: _locate(name, files) for name in fingerprints}
    return {normalize_path(folder / path): (name, fingerprints[name]) for name, path in paths.items() if path}


def _locate(name: str, files: MethodFiles) -> str:
    """Return the path behind a name in a method's fingerprints, as in `MethodFiles`, or "" if it is unknown."""
    if name in files.paths or LOCATION_SEPARATOR not in name:
        return files.paths.get(name, "")
    if name.startswith(IN_HUB_CACHE):  # All models share that cache, so the name identifies the file.
        return name
    base = IN_WEIGHTS_DIR if name.startswith(IN_WEIGHTS_DIR) else HOME
    if base not in files.paths:
        return ""
    return posixpath.join(files.paths[base], name.removeprefix(f"{IN_WEIGHTS_DIR}/"))


def _differ(first: EditedFile, second: EditedFile) -> bool:
    return not has_same_content(first.fingerprint, second.fingerprint)


def list_later_edits(own: Sequence[Record], other: Sequence[Record]) -> Iterator[str]:
    """Yield the names of the files that changed after one model's videos were generated, and before another's."""
    theirs = {file.id: file for record in other for file in record.edited_files}
    for file in {file.id: file for record in own for file in record.edited_files}.values():
        later = theirs.get(file.id)
        if later is not None and later.order > file.order and _differ(file, later):
            yield file.name


def format_run_command(store: Store, records: Sequence[Record]) -> str:
    """Return the command that plans the stored videos of a model again, or "" if its folder does not describe one.

    Variables and secrets are not stored. A command without them would replace the model's videos.
    """
    example = records[0]
    info = store.info_or_none()
    history = [own for own in info.history if own.method == example.method] if info else []
    files = history[-1].files if history and example.key in history[-1].keys else None
    if info is None or files is None:
        return ""
    settings = [history[-1].settings, info.settings.get("metrics", {})]
    if NOT_STORED in list_strings(settings) or has_hidden(settings):
        return ""

    def locate(path: str) -> str:
        return make_relative(normalize_path(store.path.resolve() / path))

    words = ["python", "-m", "bench", "run", "--methods", example.method, "--out", str(store)]
    words += ["--profile", locate(files.profile) if is_profile_file(files.profile) else files.profile]
    words += [word for plugin in files.plugins for word in ("--plugin", locate(plugin))]
    words += ["--prompts", f"{str(store).rstrip('/')}/run.json", "--frames", str(example.num_frames)]
    words += ["--seeds", ",".join(map(str, sorted({record.seed for record in records})))]
    if metrics := dict.fromkeys(name for record in records for name in record.scores):
        words += ["--metrics", ",".join(metrics)]
    words += [word for override in files.overrides for word in ("--set", override)]
    return escape_text(join_arguments(words))
