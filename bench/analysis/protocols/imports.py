"""Add the results of other benchmarks to a run, and save them in its results folder.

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

from bench._system.console import abbreviate, count_noun, join_words, normalize_nfc, to_one_line
from bench._system.containers import group_by
from bench._system.shortening import count_shared_items
from bench.analysis.protocols.result_files import ResultsFile, check_scale, get_video_scale, load_content, read_results
from bench.analysis.protocols.suites import OTHER_SUITES, get_suite
from bench.analysis.temporal.derived_scores import DYNAMIC_DEGREE
from bench.errors import ConfigError
from bench.store.json_files import nan_to_none, read_json, write_json
from bench.store.records import Record, StoredScore
from bench.store.run_info import RunInfo
from generators.paths import exists, list_folder
from metrics.api import MetricInfo

FOLDER = "imports"
"""The subfolder of a run in which imported results are saved."""

MEAN_TOLERANCE = 5e-5
"""The difference between two means, as fractions, below which tables print the same percentage."""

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
        warnings: Explanations of imported numbers that the tables do not show as their file states them.
    """

    info: RunInfo
    records: tuple[Record, ...]
    means: Mapping[str, Mapping[str, float]]
    full: float = 0.0
    videos: Mapping[tuple[str, str, bool], Mapping[str, float]] = field(default_factory=dict)
    warnings: tuple[str, ...] = ()


@dataclass(frozen=True)
class SavedResults:
    """A result file that is saved in a results folder.

    Attributes:
        name: The path of the copy within the folder.
        model: The model that it was imported for, or "".
        hashes: The SHA-256 that each matched video had at the time, by path. Earlier releases stored none.
    """

    name: str
    model: str
    results: ResultsFile
    hashes: Mapping[str, str]

    def check_videos(self, records: Sequence[Record]) -> None:
        """Raise ConfigError if a video was replaced after the import."""
        for record in records:
            if record.status == "ok" and self.hashes.get(record.source) not in (None, record.video_sha256):
                raise ConfigError(
                    f"{self.results.file} describes an earlier version of {Path(record.source).name}. "
                    f"Import new results, and delete {self.name} from the results folder"
                )


def parse_import_argument(argument: str) -> tuple[str, Path]:
    """Split `[MODEL=]FILE` into the model (empty if not given) and the path."""
    model, equals, file = argument.partition("=")
    if not equals or Path(argument).exists():  # A file name may contain "=".
        return "", Path(argument)
    return model, Path(file)


def save_results(argument: str, run: Path, records: Sequence[Record] = ()) -> None:
    """Copy the file of `--import [MODEL=]FILE` into the results folder of `records`, for later reports."""
    model, path = parse_import_argument(argument)
    content = load_content(path)
    target = run / FOLDER / f"{hashlib.sha256(model.encode() + path.read_bytes()).hexdigest()[:16]}.json"
    matched = _match_videos(read_results(content, path.name), _select_finished(records, model))
    hashes = {record.source: record.video_sha256 for record in matched.values() if record.source}
    if exists(target):  # Repeating a command must not attach the same results to replaced videos.
        hashes |= read_json(target).get("hashes", {})
    saved = {"file": path.name, "row": model, "time": datetime.now(UTC).isoformat(), "hashes": hashes}
    target.parent.mkdir(exist_ok=True)
    write_json(target, {**saved, "results": nan_to_none(content)})


def load_saved_results(run: Path) -> list[SavedResults]:
    """Return the result files that are saved in a results folder, in the order of their import."""
    contents = {path.name: read_json(path) for path in list_folder(run / FOLDER, "*.json")}
    files = []
    for name, saved in sorted(contents.items(), key=lambda item: str(item[1].get("time", ""))):
        results = read_results(saved.get("results", {}), str(saved.get("file", "")))
        files.append(SavedResults(f"{FOLDER}/{name}", str(saved.get("row", "")), results, saved.get("hashes", {})))
    return files


def is_measured(score: StoredScore | None) -> bool:
    """Return whether a score has a value that was not imported."""
    return score is not None and score.value is not None and "imported" not in score.settings


def is_imported(score: StoredScore) -> bool:
    """Return whether a score has an imported value."""
    return score.value is not None and "imported" in score.settings


def merge_results(run: ImportedResults, row: str, results: ResultsFile) -> ImportedResults:
    """Merge a result file into a run. A video keeps its measured scores, and otherwise the latest import counts.

    Args:
        run: The run, with any previously imported results.
        row: The name or title of the model that the results describe. If empty, the model is identified by its videos.
        results: The results to add.

    Raises:
        ConfigError: The results match no model, or several.
    """
    check_scale(results, row)
    finished = _select_finished(run.records, row)
    if not finished:
        names = ", ".join(dict.fromkeys(record.method for record in run.records))
        raise ConfigError(f"--import {row}={results.file}: no finished video of this model. Available: {names}")
    matched = _match_videos(results, finished)
    has_only_other_suites = bool(results.suites) and not any(map(results.fits_protocols, results.suites))
    full = run.full if has_only_other_suites else results.full
    if run.full not in (0, full):
        problem = "the protocol's table omits the earlier imports, because it cannot mix VBench's and Helios' scales"
        run = _with_warning(replace(run, means={method: {} for method in run.means}, videos={}), results, problem)
    for model in _select_models(results, finished):
        method = _identify_method(finished, row or model, matched.values(), results)
        for dimension, mean in results.means[model].items():
            run = _add_mean(run, results, matched, method, dimension, mean)
    for dimension in results.videos:
        run = _add_scores(run, results, matched, dimension)
    return replace(run, full=full)


def _with_warning(run: ImportedResults, results: ResultsFile, problem: str) -> ImportedResults:
    return replace(run, warnings=(*run.warnings, to_one_line(f"{results.file}: {problem}.")))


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


def _add_mean(
    run: ImportedResults, results: ResultsFile, matched: Mapping[str, Record], method: str, dimension: str, mean: float
) -> ImportedResults:
    """Set a model's mean of one dimension. If earlier files have other videos, the mean covers those too."""
    fits_protocols = results.fits_protocols(dimension)
    key = (method, dimension, fits_protocols)
    earlier = run.videos.get(key, {})
    added = {}
    for path, value in results.videos.get(dimension, {}).items():
        added[matched[path].key if path in matched else path] = value
    if num_replaced := sum(earlier.get(video, value) != value for video, value in added.items()):
        problem = f"replaces the {dimension} of {count_noun(num_replaced, 'video')} from an earlier import"
        run = _with_warning(run, results, problem)
    videos = {**earlier, **added}
    if added and len(videos) > len(added):
        mean = fmean(videos.values()) / get_video_scale(dimension)
    means = dict(run.means.get(method, {}))
    if fits_protocols:
        means[dimension] = mean
    return replace(run, means={**run.means, method: means}, videos={**run.videos, key: videos})


def _add_scores(
    run: ImportedResults, results: ResultsFile, matched: Mapping[str, Record], dimension: str
) -> ImportedResults:
    """Give the values of one dimension to the videos that have no measured score."""
    measured = {name for record in run.records for name, score in record.scores.items() if is_measured(score)}
    metric = _choose_metric(dimension, results.is_long, measured)
    if problem := _explain_other_mean(results, matched, dimension, metric):
        run = _with_warning(run, results, problem)
    scores = {}
    for path, value in results.videos[dimension].items():
        if path in matched and not is_measured(matched[path].scores.get(metric)):
            parts = {"dynamic": value} if metric == DYNAMIC_DEGREE else {}
            scores[matched[path].key] = StoredScore(value, parts, settings={"imported": results.suites[dimension]})
    if not scores:
        return run

    columns = {column.name: column for column in run.info.metrics}
    if metric not in measured:
        columns[metric] = _imported_column(metric)
    elif metric == DYNAMIC_DEGREE:
        tables = "only the protocol's table" if results.fits_protocols(dimension) else "no table"
        problem = f"{tables} shows {dimension}, because the measured column is in pixels of flow"
        return _with_warning(run, results, problem)
    else:
        problem = f"the {metric} of {count_noun(len(scores), 'video')} is imported, and the others were measured here"
        run = _with_warning(run, results, problem)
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


def _explain_other_mean(results: ResultsFile, matched: Mapping[str, Record], dimension: str, metric: str) -> str:
    """Return why the videos of a file do not have its mean in the column `metric`, or "" if they do."""
    values = results.videos[dimension]
    scale = get_video_scale(dimension)
    mean = results.means[""][dimension] * scale
    stated = f"its mean {dimension} is {mean:.5g}"
    fits_protocols = results.fits_protocols(dimension)
    tables = "only the protocol's table" if fits_protocols else "no table"
    if not values:
        return f"{stated}, but it has no per-video values, so {tables} shows it"
    if unmatched := [_reversed_path_parts(path)[0] for path in values if path not in matched]:
        return (
            f"{stated}, but {tables} includes the {len(unmatched)} of its {len(values)} videos "
            f"that match no scored video by name: {abbreviate(unmatched, 2)}"
        )
    if any(matched[path].broken for path in values):
        return f"{stated}, but the main table penalizes broken videos"
    shown = dict(values)
    for path in values:
        score = matched[path].scores.get(metric)
        if score is not None and is_measured(score):
            shown[path] = float(score.parts.get("dynamic", score.value) or 0)
    shown_mean = fmean(shown.values())
    if abs(shown_mean - mean) < MEAN_TOLERANCE * scale:
        return ""
    if shown != values:
        return f"{stated}, but the scores that were measured here are kept, which gives {shown_mean:.5g}"
    contrast = ", whereas VBench gives longer videos more weight" if fits_protocols else ""
    return f"{stated}, but its videos average {shown_mean:.5g}. The main table counts every video once{contrast}"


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
    return [record for record in records if record.status == "ok" and model_name in ("", record.method, record.title)]


def _match_videos(results: ResultsFile, records: Sequence[Record]) -> dict[str, Record]:
    """Return the record of each path in a file that has one.

    Videos are matched by file name without extension. If several videos have that name, the parent folders decide.
    """
    by_name = group_by(records, lambda record: _reversed_path_parts(_get_path(record))[0])
    matched: dict[str, Record] = {}
    for values in results.videos.values():
        paths_by_name = group_by(values, lambda path: _reversed_path_parts(path)[0])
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
                f"--import {file}: {_reversed_path_parts(path)[0]} matches videos of both {best.method} and "
                f"{rivals[0]}. Use --import MODEL=FILE"
            )
        if not tied and _find_closest(_get_path(best), paths) == [paths.index(path)]:
            matched[path] = best
    return matched


def _get_path(record: Record) -> str:
    return record.source or f"{record.cell_name}.mkv"


def _find_closest(path: str, candidates: Sequence[str]) -> list[int]:
    """Return the indices of the candidates that share the most trailing components with a path."""
    parts = _reversed_path_parts(path)
    overlaps = [count_shared_items(parts, _reversed_path_parts(candidate)) for candidate in candidates]
    longest = max(overlaps)
    return [index for index, overlap in enumerate(overlaps) if overlap == longest]


def _reversed_path_parts(path: str) -> list[str]:
    """Return the components of a path from last to first, without the file extension."""
    steps = re.split(r"[/\\]+", normalize_nfc(path).rstrip("/\\"))[::-1]
    return [re.sub(r"\.[A-Za-z0-9]{1,5}$", "", steps[0]), *steps[1:]]


def _identify_method(records: Sequence[Record], name: str, matched: Collection[Record], results: ResultsFile) -> str:
    """Return the method that imported means describe: the named method, the videos' method, or the only method."""
    candidates = {record.method for record in records if name and name in (record.method, record.title)}
    if not candidates:
        candidates = {record.method for record in matched}
    if not candidates and not results.videos:
        candidates = {record.method for record in records}
    if len(candidates) != 1:
        names = ", ".join(dict.fromkeys(record.method for record in records))
        problem = "matches several models" if candidates else "matches no video of this run"
        raise ConfigError(f"--import {results.file}: {problem}. Use --import MODEL=FILE with one of {names}")
    return candidates.pop()
