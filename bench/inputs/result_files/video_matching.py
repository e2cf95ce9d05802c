"""Find the models and the videos of a run that a result file describes. Videos are matched by file name."""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from bench._system.console import abbreviate, to_one_line
from bench._system.grouping import count_common_prefix, group_by
from bench.errors import ConfigError
from bench.inputs.result_files.reader import ResultsFile, check_scale
from bench.inputs.result_files.video_paths import reverse_any_path
from bench.store.records import Record

ExportedPaths = Mapping[str, Collection[str]]
"""The paths that `export` gives each generated video, by the key of its record."""


class NamedVideo(NamedTuple):
    """A record with one of the paths under which a result file may list its video."""

    path: str
    record: Record


class ModelResults(NamedTuple):
    """The results of one model in a file, and the time of their import. A table of several models has no `method`.

    `is_expired` marks a saved file whose videos have been replaced since.
    """

    method: str
    results: ResultsFile
    time: str = ""
    is_expired: bool = False


def assign_results(
    records: Sequence[Record], row: str, results: ResultsFile, exported: ExportedPaths
) -> list[ModelResults]:
    """Return the results of each model that a file describes.

    Args:
        records: The records of a run.
        row: The name or title of the model that the results describe. If empty, the models are identified by their
            videos, or by their names in a table of Helios' ratings.
        results: The content of the file.
        exported: The further paths of the generated videos.

    Raises:
        ConfigError: A value is out of range, or the results match no model, or a video matches several.
    """
    check_scale(results, row)
    finished = select_finished(records, row)
    if not finished:
        names = ", ".join(dict.fromkeys(record.method for record in records))
        raise ConfigError(f"--import {row}={results.file}: no finished video of this model. Available: {names}")
    if not row and (owners := _split_by_videos(results, finished, exported)):
        return owners
    owners = []
    for model in _select_models(results, finished):
        method = _identify_method(finished, row or model, results, exported)
        owners.append(ModelResults(method, replace(results, means={"": results.means[model]})))
    return owners


def _split_by_videos(results: ResultsFile, records: Sequence[Record], exported: ExportedPaths) -> list[ModelResults]:
    """Return each model's share of a file that has several models, if all of its videos match a record."""
    matched = match_videos(results, index_by_name(records, exported))
    paths_by_method = group_by(matched, lambda path: matched[path].method)
    if len(paths_by_method) < 2 or len(matched) < len(results.paths):
        return []
    return [ModelResults(method, results.select_videos(paths)) for method, paths in paths_by_method.items()]


def _select_models(results: ResultsFile, records: Sequence[Record]) -> list[str]:
    """Return the only model of a file, or those of its models that have the name or title of a record."""
    if len(results.means) == 1:
        return list(results.means)
    models = [model for model in results.means if select_finished(records, model)]
    if not models:
        raise ConfigError(
            f"--import {results.file}: the model's name must be one of those in the file: "
            f"{to_one_line(abbreviate(list(results.means)))}. Name the model with `score --title`"
        )
    return models


def _identify_method(records: Sequence[Record], name: str, results: ResultsFile, exported: ExportedPaths) -> str:
    """Return the method that imported means describe: the named method, the videos' method, or the only method."""
    candidates = {record.method for record in select_finished(records, name) if name}
    if not candidates:
        matched = match_videos(results, index_by_name(records, exported))
        candidates = {record.method for record in matched.values()}
    if not candidates and not results.videos:
        candidates = {record.method for record in records}
    if len(candidates) != 1:
        names = ", ".join(dict.fromkeys(record.method for record in records))
        problem = "matches several models" if candidates else "matches no video of this run"
        raise ConfigError(f"--import {results.file}: {problem}. Use --import MODEL=FILE with one of {names}")
    return candidates.pop()


def select_finished(records: Sequence[Record], model_name: str) -> list[Record]:
    """Return the finished videos of one model, or of all models if `model_name` is empty."""
    finished = [record for record in records if record.status == "ok"]
    by_name = [record for record in finished if model_name in ("", record.method)]
    return by_name or [record for record in finished if record.title == model_name]


def index_by_name(records: Sequence[Record], exported: ExportedPaths) -> dict[str, list[NamedVideo]]:
    """Return the records by the file names of their video and of its export, without the extension."""
    videos = [NamedVideo(path, own) for own in records for path in (get_video_path(own), *exported.get(own.key, ()))]
    return group_by(videos, lambda video: reverse_any_path(video.path)[0])


def match_videos(results: ResultsFile, by_name: Mapping[str, Sequence[NamedVideo]]) -> dict[str, Record]:
    """Return the record of each path in a file that has one. If several videos have a name, their folders decide."""
    matched: dict[str, Record] = {}
    for values in (*results.videos.values(), *results.sums.values()):
        paths_by_name = group_by(values, lambda path: reverse_any_path(path)[0])
        for name, paths in paths_by_name.items():
            if name in by_name:
                matched |= _match_namesakes(paths, by_name[name], results.file)
    return matched


def _match_namesakes(paths: Sequence[str], videos: Sequence[NamedVideo], file: str) -> dict[str, Record]:
    """Match paths and records that all have one file name. Each must be the other's only closest match."""
    matched = {}
    for path in paths:
        (best_path, best), *tied = select_closest(path, videos, lambda video: video.path)
        if rivals := [record.method for _, record in tied if record.method != best.method]:
            raise ConfigError(
                f"--import {file}: {reverse_any_path(path)[0]} matches videos of both {best.method} and "
                f"{rivals[0]}. Use --import MODEL=FILE"
            )
        if not tied and select_closest(best_path, paths) == [path]:
            matched[path] = best
    return matched


def get_video_path(record: Record) -> str:
    """Return the stored path of an external video, or the path of a generated video within its results folder."""
    return record.source or f"{record.cell_name}.mkv"


def select_closest[Item](path: str, items: Iterable[Item], locate: Callable[[Item], str] = str) -> list[Item]:
    """Return the items whose paths share the most trailing components with a path, which may be another machine's."""
    parts = reverse_any_path(path)
    by_overlap = group_by(items, lambda item: count_common_prefix([parts, reverse_any_path(locate(item))]))
    return by_overlap[max(by_overlap)] if by_overlap else []
