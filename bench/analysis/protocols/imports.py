"""Add the results of other benchmarks to a run, and save them in its results folder.

An import belongs to one model, and to the videos that the model had then.
Per-video results are matched by file name and become columns marked "imported". Per-model means complete the totals of
a published table. A column reproduces the mean that its file states, or a warning explains the difference.

Results of VBench-I2V and VBench-2.0 become columns too, but enter no protocol's table and no export.
"""

import hashlib
import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

from bench._system.console import abbreviate, count_noun, join_words, normalize_nfc, to_one_line
from bench._system.containers import group_by
from bench._system.shortening import count_shared_items
from bench.analysis.protocols.import_arguments import parse_import_argument
from bench.analysis.protocols.import_warnings import ImportProblem
from bench.analysis.protocols.result_files import (
    LAST_FRAME,
    MEAN_TOLERANCE,
    ResultsFile,
    check_scale,
    get_video_scale,
    load_content,
    read_results,
)
from bench.analysis.protocols.suites import OTHER_SUITES, get_suite
from bench.analysis.temporal.derived_scores import DYNAMIC_DEGREE
from bench.errors import ConfigError
from bench.store.json_files import nan_to_none, read_json, write_json
from bench.store.records import Number, Record, StoredScore
from bench.store.run_info import RunInfo
from generators.paths import exists, list_folder
from metrics.api import MetricInfo

FOLDER = "imports"
"""The subfolder of a run in which imported results are saved."""

CLIP_GAP = "lacks_clip_to_clip"
"""The entry in the `parts` of an imported score that says why it lacks the clip-to-clip score."""

RENAMED_DIMENSIONS = {"temporal_flickering": "flickering", "temporal_style": "overall_consistency"}
"""Our metric for each dimension of VBench that has another name."""


@dataclass(frozen=True)
class ImportedResults:
    """A run with imported results merged in.

    Attributes:
        info: The description of the run, with a column for each new dimension.
        records: The records, including the imported scores.
        means: Imported means by method and dimension, as fractions or ratings. It has every method with an import,
            but only the dimensions that a protocol's table may show.
        full: The upper end of the scale of these means, or 0 if there are none.
        videos: The imported values by method, dimension and `ResultsFile.fits_protocols`, and then by record key or
            unmatched path.
        warnings: Explanations of imported numbers that the tables leave out.
        problems: The dimensions that the tables do not show as their file states them.
        suites: The suite behind each of `means`, by method and dimension. Empty for Helios.
        unmatched_gaps: `CLIP_GAP` or "" for each video that has no record, by method and dimension, and then by path.
    """

    info: RunInfo
    records: tuple[Record, ...]
    means: Mapping[str, Mapping[str, float]]
    full: float = 0.0
    videos: Mapping[tuple[str, str, bool], Mapping[str, float]] = field(default_factory=dict)
    warnings: tuple[str, ...] = ()
    problems: tuple[ImportProblem, ...] = ()
    suites: Mapping[tuple[str, str], str] = field(default_factory=dict)
    unmatched_gaps: Mapping[tuple[str, str], Mapping[str, str]] = field(default_factory=dict)


class ModelResults(NamedTuple):
    """The results of one model in a file, and the time of their import. A table of several models has no `method`."""

    method: str
    results: ResultsFile
    time: str = ""


@dataclass(frozen=True)
class SavedResults:
    """A result file that is saved in a results folder.

    Attributes:
        name: The path of the copy within the folder.
        model: The model that it was imported for, or "".
        hashes: The SHA-256 that each described video had at the time, by path. Releases up to 0.21.0 stored only those
            of matched external videos, or none.
        time: The time of the import, in ISO 8601.
    """

    name: str
    model: str
    results: ResultsFile
    hashes: Mapping[str, str]
    time: str = ""

    def find_replaced_video(self, records: Sequence[Record]) -> str:
        """Return the file name of a video that was replaced after the import, or "" if the import still applies."""
        current = {_get_path(record): record.video_sha256 for record in records if record.status == "ok"}
        replaced = [path for path, sha256 in self.hashes.items() if current.get(path, sha256) != sha256]
        if not replaced and set(self.hashes.values()).isdisjoint(current.values()):
            replaced = list(self.hashes)
        return Path(replaced[0]).name if replaced else ""


def save_results(argument: str, run: Path, records: Sequence[Record] = (), current_name: str = "") -> None:
    """Copy the file of `--import [MODEL=]FILE` into the results folder of `records`, for later reports.

    `current_name` is the name that MODEL has in the records, if it was renamed.
    """
    model, path = parse_import_argument(argument)
    content = load_content(path)
    target = run / FOLDER / f"{hashlib.sha256(model.encode() + path.read_bytes()).hexdigest()[:16]}.json"
    results = read_results(content, path.name)
    hashes = {}
    if records and len(results.means) == 1:  # A table of several models does not say which videos it describes.
        (owner,) = assign_results(records, current_name or model, results)
        model = owner.method  # A later model may have the same file names.
        hashes = {_get_path(record): record.video_sha256 for record in _list_described(owner, records)}
    if exists(target):  # Repeating a command must not attach the same results to replaced videos.
        hashes |= read_json(target).get("hashes", {})
    saved = {"file": path.name, "row": model, "time": datetime.now(UTC).isoformat(), "hashes": hashes}
    target.parent.mkdir(exist_ok=True)
    write_json(target, {**saved, "results": nan_to_none(content)})


def _list_described(owner: ModelResults, records: Sequence[Record]) -> Collection[Record]:
    """Return the videos that a file describes. If no name matches, as with renamed copies, it describes all."""
    finished = _select_finished(records, owner.method)
    return _match_videos(owner.results, finished).values() or finished


def load_saved_results(run: Path) -> list[SavedResults]:
    """Return the result files that are saved in a results folder, in the order of their import."""
    contents = {path.name: read_json(path) for path in list_folder(run / FOLDER, "*.json")}
    files = []
    for name, saved in contents.items():
        results = read_results(saved.get("results", {}), str(saved.get("file", "")))
        model, time = str(saved.get("row", "")), str(saved.get("time", ""))
        files.append(SavedResults(f"{FOLDER}/{name}", model, results, saved.get("hashes", {}), time))
    return sorted(files, key=lambda file: (file.time, file.results.file))


def is_measured(score: StoredScore | None) -> bool:
    """Return whether a score has a value that was not imported."""
    return score is not None and score.value is not None and "imported" not in score.settings


def is_imported(score: StoredScore) -> bool:
    """Return whether a score has an imported value."""
    return score.value is not None and "imported" in score.settings


def assign_results(records: Sequence[Record], row: str, results: ResultsFile) -> list[ModelResults]:
    """Return the results of each model that a file describes. Only a table of Helios' ratings can have several.

    Args:
        records: The records of a run.
        row: The name or title of the model that the results describe. If empty, the model is identified by its videos.
        results: The content of the file.

    Raises:
        ConfigError: A value is out of range, or the results match no model, or several.
    """
    check_scale(results, row)
    finished = _select_finished(records, row)
    if not finished:
        names = ", ".join(dict.fromkeys(record.method for record in records))
        raise ConfigError(f"--import {row}={results.file}: no finished video of this model. Available: {names}")
    owners = []
    for model in _select_models(results, finished):
        method = _identify_method(finished, row or model, results)
        owners.append(ModelResults(method, replace(results, means={"": results.means[model]})))
    return owners


def merge_results(run: ImportedResults, row: str, results: ResultsFile) -> ImportedResults:
    """Merge a result file into a run. A video keeps its measured scores, and otherwise the latest import counts.

    See `assign_results` for the arguments and the errors.
    """
    for method, own_results, _ in assign_results(run.records, row, results):
        finished = _select_finished(run.records, method)
        file = _MatchedFile(method, finished[0].title, own_results, _match_videos(results, finished))
        has_only_other_suites = bool(results.suites) and not any(map(results.fits_protocols, results.suites))
        full = run.full if has_only_other_suites else results.full
        if run.full not in (0, full):
            problem = (
                "the protocol's table omits the earlier imports, because it cannot mix VBench's and Helios' scales"
            )
            run = file.warn(replace(run, means={method: {} for method in run.means}, videos={}), "", "scale", problem)
        for dimension in own_results.means[""]:
            run = _add_mean(run, file, dimension)
        for dimension in results.videos:
            run = _add_scores(run, file, dimension)
        run = replace(run, full=full)
    return run


class _MatchedFile(NamedTuple):
    """One model's results, with the record of each path that has one."""

    method: str
    title: str
    results: ResultsFile
    matched: Mapping[str, Record]

    def warn(self, run: ImportedResults, dimension: str, cause: str, text: str) -> ImportedResults:
        """Return the run with a further problem."""
        problem = ImportProblem(self.title, self.results.file, dimension, cause, text)
        return replace(run, problems=(*run.problems, problem))


def _select_models(results: ResultsFile, records: Sequence[Record]) -> list[str]:
    """Return the only model of a file, or those of its models that have the name or title of a record."""
    if len(results.means) == 1:
        return list(results.means)
    models = [model for model in results.means if _select_finished(records, model)]
    if not models:
        raise ConfigError(
            f"--import {results.file}: the model's name must be one of those in the file: "
            f"{to_one_line(abbreviate(list(results.means)))}. Name the model with `score --title`"
        )
    return models


def _add_mean(run: ImportedResults, file: _MatchedFile, dimension: str) -> ImportedResults:
    """Set a model's mean of one dimension. If earlier files have other videos, the mean covers those too."""
    method, _, results, matched = file
    fits_protocols = results.fits_protocols(dimension)
    key = (method, dimension, fits_protocols)
    earlier = run.videos.get(key, {})
    values = results.last_frames.get(dimension) or results.videos.get(dimension, {})
    added = {matched[path].key if path in matched else path: value for path, value in values.items()}
    if num_replaced := sum(earlier.get(video, value) != value for video, value in added.items()):
        problem = (
            f"replaces the {dimension} of {count_noun(num_replaced, 'video')} from an earlier file. If that file "
            "describes another checkpoint or length, import it as a model of its own"
        )
        run = file.warn(run, dimension, "replaced", problem)
    other_names = {reverse_path(video)[0] for video in earlier.keys() - added.keys()}
    if num_namesakes := sum(reverse_path(video)[0] in other_names for video in added):
        problem = (
            f"the mean {dimension} includes both its videos and those of an earlier import, although "
            f"{num_namesakes} of them have the same names. If the earlier file describes other videos of this model, "
            f"such as an older checkpoint's, leave it out or delete it from {FOLDER}/ in the results folder"
        )
        run = file.warn(run, dimension, "namesakes", problem)

    videos = {**earlier, **added}
    mean = results.means[""][dimension]
    if added and len(videos) > len(added):
        mean = fmean(videos.values()) / get_video_scale(dimension)
    run = replace(run, means={method: {}, **run.means}, videos={**run.videos, key: videos})
    if not fits_protocols:
        return run
    gaps = {path: results.clip_gaps.get(dimension, {}).get(path, "") for path in values if path not in matched}
    column = (method, dimension)
    return replace(
        run,
        means={**run.means, method: {**run.means[method], dimension: mean}},
        suites={**run.suites, column: results.suites.get(dimension, "")},
        unmatched_gaps={**run.unmatched_gaps, column: {**run.unmatched_gaps.get(column, {}), **gaps}},
    )


def _add_scores(run: ImportedResults, file: _MatchedFile, dimension: str) -> ImportedResults:
    """Give the values of one dimension to the videos that have no measured score."""
    _, _, results, matched = file
    measured = {name for record in run.records for name, score in record.scores.items() if is_measured(score)}
    metric = _choose_metric(dimension, results.is_long, measured)
    cause, problem = _explain_other_mean(results, matched, dimension, metric)
    if problem:
        run = file.warn(run, dimension, cause, problem)
    scores = {}
    for path, value in results.videos[dimension].items():
        if path not in matched or is_measured(matched[path].scores.get(metric)):
            continue
        parts: dict[str, Number] = {"dynamic": value} if metric == DYNAMIC_DEGREE else {}
        if dimension in results.last_frames:
            parts[LAST_FRAME] = results.last_frames[dimension][path]
        if gap := results.clip_gaps.get(dimension, {}).get(path):
            parts[CLIP_GAP] = gap
        scores[matched[path].key] = StoredScore(value, parts, settings={"imported": results.suites[dimension]})
    if not scores:
        return run

    columns = {column.name: column for column in run.info.metrics}
    if metric not in measured:
        columns[metric] = _imported_column(metric)
    elif metric == DYNAMIC_DEGREE:
        tables = "only the protocol's table" if results.fits_protocols(dimension) else "no table"
        problem = f"{tables} shows {dimension}, because the measured column is in pixels of flow"
        return file.warn(run, dimension, "pixels", problem)
    else:
        problem = f"the {metric} of {count_noun(len(scores), 'video')} is imported, and the others were measured here"
        run = file.warn(run, dimension, "partly measured", problem)
    records = tuple(
        replace(record, scores={**record.scores, metric: scores[record.key]}) if record.key in scores else record
        for record in run.records
    )
    info = name_suites(replace(run.info, metrics=tuple(columns.values())), records)
    return replace(run, info=info, records=records)


def _choose_metric(dimension: str, is_long: bool, measured: Collection[str]) -> str:
    """Return the column for a dimension: the metric that measures it in this run, or else its own name."""
    metric = RENAMED_DIMENSIONS.get(dimension, f"{dimension}_long" if is_long else dimension)
    return metric if metric in measured else dimension


def _explain_other_mean(
    results: ResultsFile, matched: Mapping[str, Record], dimension: str, metric: str
) -> tuple[str, str]:
    """Return why the videos of a file lack its mean in the column `metric`, as a cause and a clause, or two ""."""
    values = results.videos[dimension]
    scale = get_video_scale(dimension)
    mean = results.means[""][dimension] * scale
    stated = f"its mean {dimension} is {mean:.5g}"
    fits_protocols = results.fits_protocols(dimension)
    tables = "only the protocol's table" if fits_protocols else "no table"
    if not values:
        return "no videos", f"{stated}, but it has no per-video values, so {tables} shows it"
    if unmatched := [reverse_path(path)[0] for path in values if path not in matched]:
        return "unmatched", (
            f"{stated}, but {tables} includes the {len(unmatched)} of its {len(values)} videos "
            f"that match no scored video by name: {abbreviate(unmatched, 2)}"
        )
    if any(matched[path].broken for path in values):
        return "broken", f"{stated}, but the main table penalizes broken videos"
    shown = dict(values)
    for path in values:
        score = matched[path].scores.get(metric)
        if score is not None and is_measured(score):
            shown[path] = float(score.parts.get("dynamic", score.value) or 0)
    shown_mean = fmean(shown.values())
    if abs(shown_mean - mean) < MEAN_TOLERANCE * scale:
        return "", ""
    if shown != values:
        return "measured", f"{stated}, but the scores that were measured here are kept, which gives {shown_mean:.5g}"
    averaged = f"{stated}, but its videos average {shown_mean:.5g}"
    if dimension in results.last_frames:
        cause = f"On several GPUs, VBench averages only the last frames ({LAST_FRAME})"
        return "last frames", f"{averaged}. {cause}, so the protocol's table and the tests of its totals do too"
    contrast = ", whereas VBench gives longer videos more weight" if fits_protocols else ""
    return "weights", f"{averaged}. The main table counts every video once{contrast}"


def is_imported_column(metric: MetricInfo) -> bool:
    """Return whether a column has only imported scores. It may have the name of one of our metrics."""
    return metric.unit == "imported"


def name_suites(info: RunInfo, records: Sequence[Record]) -> RunInfo:
    """Return the description of a run in which the imported columns name their suites, unless all are VBench's."""
    columns = {column.name: column for column in info.metrics}
    for column in filter(is_imported_column, info.metrics):
        suites = {get_suite(record.scores.get(column.name)) for record in records} - {""}
        if not suites.isdisjoint(OTHER_SUITES):
            columns[column.name] = _imported_column(column.name, join_words(sorted(suites)))
    return replace(info, metrics=tuple(columns.values()))


def _imported_column(dimension: str, source: str = "VBench's results") -> MetricInfo:
    title = dimension.replace("_", " ").capitalize()
    description = f"{title}, imported from {source}; not measured here."
    return MetricInfo(dimension, f"{title} (imported)", "imported", "higher", "1", description)


def _select_finished(records: Sequence[Record], model_name: str) -> list[Record]:
    """Return the finished videos of one model, or of all models if `model_name` is empty."""
    finished = [record for record in records if record.status == "ok"]
    by_name = [record for record in finished if model_name in ("", record.method)]
    return by_name or [record for record in finished if record.title == model_name]


def _match_videos(results: ResultsFile, records: Sequence[Record]) -> dict[str, Record]:
    """Return the record of each path in a file that has one.

    Videos are matched by file name without extension. If several videos have that name, the parent folders decide.
    """
    by_name = group_by(records, lambda record: reverse_path(_get_path(record))[0])
    matched: dict[str, Record] = {}
    for values in results.videos.values():
        paths_by_name = group_by(values, lambda path: reverse_path(path)[0])
        for name, paths in paths_by_name.items():
            if name in by_name:
                matched |= _match_namesakes(paths, by_name[name], results.file)
    return matched


def _match_namesakes(paths: Sequence[str], records: Sequence[Record], file: str) -> dict[str, Record]:
    """Match paths and records that all have one file name. Each must be the other's only closest match."""
    record_paths = list(map(_get_path, records))
    matched = {}
    for path in paths:
        best, *tied = (records[index] for index in _find_closest(path, record_paths))
        if rivals := [record.method for record in tied if record.method != best.method]:
            raise ConfigError(
                f"--import {file}: {reverse_path(path)[0]} matches videos of both {best.method} and "
                f"{rivals[0]}. Use --import MODEL=FILE"
            )
        if not tied and _find_closest(_get_path(best), paths) == [paths.index(path)]:
            matched[path] = best
    return matched


def _get_path(record: Record) -> str:
    return record.source or f"{record.cell_name}.mkv"


def _find_closest(path: str, candidates: Sequence[str]) -> list[int]:
    """Return the indices of the candidates that share the most trailing components with a path."""
    parts = reverse_path(path)
    overlaps = [count_shared_items(parts, reverse_path(candidate)) for candidate in candidates]
    longest = max(overlaps)
    return [index for index, overlap in enumerate(overlaps) if overlap == longest]


def reverse_path(path: str) -> list[str]:
    """Return the components of a path from last to first, without the file extension."""
    steps = re.split(r"[/\\]+", normalize_nfc(path).rstrip("/\\"))[::-1]
    return [re.sub(r"\.[A-Za-z0-9]{1,5}$", "", steps[0]), *steps[1:]]


def _identify_method(records: Sequence[Record], name: str, results: ResultsFile) -> str:
    """Return the method that imported means describe: the named method, the videos' method, or the only method."""
    candidates = {record.method for record in _select_finished(records, name) if name}
    if not candidates:
        candidates = {record.method for record in _match_videos(results, records).values()}
    if not candidates and not results.videos:
        candidates = {record.method for record in records}
    if len(candidates) != 1:
        names = ", ".join(dict.fromkeys(record.method for record in records))
        problem = "matches several models" if candidates else "matches no video of this run"
        raise ConfigError(f"--import {results.file}: {problem}. Use --import MODEL=FILE with one of {names}")
    return candidates.pop()
