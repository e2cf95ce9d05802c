"""Import results of other benchmarks for the same videos: VBench's `*_eval_results.json` and Helios' merged ratings.

Per-video results are matched by file name and become columns marked "imported". Per-model means complete the totals of
a published table.

Example:
    >>> found = read_results({"color": [0.5, [{"video_path": "v/a red fox-0.mp4", "video_results": 0.5}]]}, "x.json")
    >>> found.means[""], found.videos["color"]
    ({'color': 0.5}, {'v/a red fox-0.mp4': 0.5})
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from statistics import fmean
from typing import Any

from bench._system.console import to_one_line
from bench.errors import ConfigError, StoreError
from bench.store.files import read_json, write_json
from bench.store.records import Record, StoredScore
from bench.store.run_info import RunInfo
from metrics.api import MetricInfo

FOLDER = "imports"
"""The subfolder of a run in which imported results are saved."""

MAX_FRACTION = 1.0
"""The largest possible mean in VBench."""

MAX_RATING = 10.0
"""The largest possible rating in Helios."""

MIN_VIDEO_VALUE = -1.0
"""The smallest possible value of a single video. Some dimensions are cosine similarities."""

MAX_PERCENT = 100.0
"""The largest possible imaging quality of a single video."""


@dataclass(frozen=True)
class ResultsFile:
    """The content of one result file.

    Attributes:
        file: The file name.
        full: The upper end of its scale, `MAX_FRACTION` or `MAX_RATING`.
        means: Means by model name and dimension. The name is "" if the file has none.
        videos: Per-video values by dimension and video path.
    """

    file: str
    full: float
    means: Mapping[str, Mapping[str, float]]
    videos: Mapping[str, Mapping[str, float]] = field(default_factory=dict)


@dataclass(frozen=True)
class ImportedResults:
    """A run with imported results merged in.

    Attributes:
        info: The description of the run, with a column for each new dimension.
        records: The records, including the imported scores.
        means: Imported means by method and dimension, as fractions or ratings.
        full: The upper end of the scale of these means, or 0 if there are none.
    """

    info: RunInfo
    records: tuple[Record, ...]
    means: Mapping[str, Mapping[str, float]]
    full: float = 0.0


def read_results(content: Mapping[str, Any], file: str) -> ResultsFile:
    """Parse a result file of VBench, VBench-Long or Helios.

    Raises:
        ConfigError: The content has none of these formats.
    """
    if isinstance(content.get("summary"), dict):
        return ResultsFile(file, MAX_RATING, {"": _read_ratings(content["summary"])})
    if isinstance(content.get("models"), dict):
        ratings = {name: _numeric_fields(model) for name, model in content["models"].items()}
        return ResultsFile(file, MAX_RATING, ratings)
    means: dict[str, float] = {}
    videos: dict[str, dict[str, float]] = {}
    for name, entry in content.items():
        if not isinstance(entry, list) or not entry or type(entry[0]) not in (int, float):
            raise ConfigError(
                f"{file}: no results that can be imported (at {to_one_line(name)!r}). Pass VBench's "
                "NAME_eval_results.json, or Helios' merged_results.json"
            )
        dimension = re.sub(r"[^a-z0-9]+", "_", name.lower())[:64]
        means[dimension] = float(entry[0])
        videos[dimension] = _read_video_results(entry[-1])  # VBench-Long lists clips, then videos
    if not means:
        raise ConfigError(f"{file}: contains no results")
    return ResultsFile(file, MAX_FRACTION, {"": means}, videos)


def _read_video_results(entries: object) -> dict[str, float]:
    """Return the mean value of each video path in a list of VBench's per-video results. Other entries are skipped."""
    if not isinstance(entries, list):
        return {}
    values_by_path: dict[str, list[float]] = {}
    for entry in entries:
        if not isinstance(entry, dict):
            continue
        path = entry.get("video_path")
        value = entry.get("video_results")
        if isinstance(path, str) and isinstance(value, bool | int | float):
            values_by_path.setdefault(path, []).append(float(value))
    return {path: fmean(values) for path, values in values_by_path.items()}


def _read_ratings(summary: Mapping[str, Any]) -> dict[str, float]:
    """Return the rating of each dimension in the summary of a Helios result file."""
    ratings = {}
    for section in (summary.get("non_drifting"), summary.get("drifting")):
        if not isinstance(section, dict):
            continue
        for name, entry in section.items():
            if isinstance(entry, dict):
                ratings[name] = entry.get("rating")
    return _numeric_fields(ratings)


def _numeric_fields(model: object) -> dict[str, float]:
    """Return the numeric fields of a JSON object. Any other JSON value has none."""
    if not isinstance(model, dict):
        return {}
    return {name: float(value) for name, value in model.items() if type(value) in (int, float)}


def parse_import_argument(argument: str) -> tuple[str, Path]:
    """Split `[MODEL=]FILE` into the model (empty if not given) and the path."""
    model, equals, file = argument.partition("=")
    if not equals or Path(argument).exists():  # A file name may contain "=".
        return "", Path(argument)
    return model, Path(file)


def load_results(path: Path) -> ResultsFile:
    """Load a result file. Raise ConfigError if it is unreadable or contains no results."""
    try:
        content = read_json(path)
    except StoreError as error:
        raise ConfigError(
            f"--import {path}: cannot be read ({error.__cause__ or 'it is not a JSON object'})"
        ) from error
    return read_results(content, path.name)


def save_results(argument: str, run: Path) -> None:
    """Copy the file of `--import [MODEL=]FILE` into a results folder, so that later reports include it."""
    model, path = parse_import_argument(argument)
    content = read_json(path)
    target = run / FOLDER / f"{hashlib.sha256(model.encode() + path.read_bytes()).hexdigest()[:16]}.json"
    target.parent.mkdir(exist_ok=True)
    write_json(target, {"file": path.name, "row": model, "results": content})


def load_saved_results(run: Path) -> list[tuple[str, ResultsFile]]:
    """Return the result files saved in a results folder, each with the model that it was imported for."""
    files = []
    for path in sorted((run / FOLDER).glob("*.json")):
        saved = read_json(path)
        model = str(saved.get("row", ""))
        results = read_results(saved.get("results", {}), str(saved.get("file", "")))
        files.append((model, results))
    return files


def check_scale(results: ResultsFile, model_name: str) -> None:
    """Raise ConfigError if a value is out of range, because one such value would dominate every total.

    Args:
        results: The content of a result file.
        model_name: The model that the file was imported for, or "" if none was given.
    """

    def check(owner: str, dimension: str, value: float, low: float, high: float) -> None:
        if not low <= value <= high:
            raise ConfigError(
                f"--import {results.file}: {dimension} of {to_one_line(owner) or 'the model'} is {value:g}, "
                f"but must be between {low:g} and {high:g}. Pass the unmodified file of the other benchmark"
            )

    for model, means in results.means.items():
        for dimension, mean in means.items():
            check(model or model_name, dimension, mean, 0.0, results.full)
    for dimension, values in results.videos.items():
        high = MAX_PERCENT if dimension == "imaging_quality" else results.full
        for path, value in values.items():
            check(path, dimension, value, MIN_VIDEO_VALUE, high)


def merge_results(run: ImportedResults, row: str, results: ResultsFile) -> ImportedResults:
    """Merge a result file into a run. Scores that the run already has are kept.

    Args:
        run: The run, with any previously imported results.
        row: The name or title of the model that the results describe. If empty, the model is identified by its videos.
        results: The results to add.

    Raises:
        ConfigError: The results match no model, or several.
    """
    check_scale(results, row)
    matched = _match_videos(results, _finished_records(run.records, row, results.file))
    measured: set[str] = set()
    for record in run.records:
        measured.update(name for name, score in record.scores.items() if score.value is not None)
    new_dimensions = {dimension: values for dimension, values in matched.items() if dimension not in measured}
    records = []
    for record in run.records:
        imported = _imported_scores(record.key, new_dimensions, results.file)
        records.append(replace(record, scores={**record.scores, **imported}))

    means = dict(run.means)
    known_models = {record.method for record in run.records} | {record.title for record in run.records}
    for model, numbers in results.means.items():
        if len(results.means) > 1 and (row or model) not in known_models:
            continue  # A file with several models may have some that this run lacks.
        method = _identify_method(run.records, row or model, matched, results)
        means[method] = {**means.get(method, {}), **numbers}

    columns = {metric.name: metric for metric in run.info.metrics}
    for dimension in new_dimensions:
        columns[dimension] = _imported_column(dimension, results)
    return ImportedResults(replace(run.info, metrics=tuple(columns.values())), tuple(records), means, results.full)


def _imported_scores(key: str, dimensions: Mapping[str, Mapping[str, float]], file: str) -> dict[str, StoredScore]:
    """Return the imported scores of one video. VBench's dynamic degree is also stored as a binary detail."""
    scores = {}
    for dimension, values in dimensions.items():
        if key in values:
            parts = {"dynamic": bool(values[key])} if dimension == "dynamic_degree" else {}
            scores[dimension] = StoredScore(values[key], parts, settings={"imported": file})
    return scores


def _imported_column(dimension: str, results: ResultsFile) -> MetricInfo:
    title = dimension.replace("_", " ").capitalize()
    description = f"{title}, imported from {to_one_line(results.file)}; not measured here."
    return MetricInfo(dimension, f"{title} (imported)", "imported", "higher", "1", description)


def _finished_records(records: Sequence[Record], model_name: str, file: str) -> list[Record]:
    """Return the finished videos of one model, or of all models if `model_name` is empty."""
    finished = [
        record for record in records if record.status == "ok" and model_name in ("", record.method, record.title)
    ]
    if not finished:
        names = ", ".join(dict.fromkeys(record.method for record in records))
        raise ConfigError(f"--import {model_name}={file}: no finished video of this model. Available: {names}")
    return finished


def _match_videos(results: ResultsFile, records: Sequence[Record]) -> dict[str, dict[str, float]]:
    """Return the per-video values by dimension and record key.

    Videos are matched by file name without extension. If several models have that name, the parent folders decide.
    """
    by_name: dict[str, list[Record]] = {}
    for record in records:
        by_name.setdefault(_reversed_path_parts(record.source)[0], []).append(record)
    matched: dict[str, dict[str, float]] = {}
    for dimension, values in results.videos.items():
        for path, value in values.items():
            parts = _reversed_path_parts(path)
            candidates = by_name.get(parts[0], [])
            overlaps = [_common_prefix_length(parts, _reversed_path_parts(record.source)) for record in candidates]
            best = [record for record, overlap in zip(candidates, overlaps, strict=True) if overlap == max(overlaps)]
            if len(best) > 1:
                models = " and ".join(record.method for record in best[:2])
                raise ConfigError(
                    f"--import {results.file}: {parts[0]} matches videos of both {models}. Use --import MODEL=FILE"
                )
            if best:
                matched.setdefault(dimension, {})[best[0].key] = value
    return matched


def _reversed_path_parts(path: str) -> list[str]:
    """Return the components of a path from last to first, without the file extension."""
    steps = re.split(r"[/\\]", path.rstrip("/\\"))[::-1]
    return [re.sub(r"\.[A-Za-z0-9]{1,5}$", "", steps[0]), *steps[1:]]


def _common_prefix_length(first: Sequence[str], other: Sequence[str]) -> int:
    """Return the number of leading elements that two sequences share."""
    length = 0
    for item, other_item in zip(first, other, strict=False):
        if item != other_item:
            break
        length += 1
    return length


def _identify_method(
    records: Sequence[Record], name: str, matched: Mapping[str, Mapping[str, float]], results: ResultsFile
) -> str:
    """Return the method that imported means describe: the named method, the videos' method, or the only method."""
    candidates = {record.method for record in records if name and name in (record.method, record.title)}
    if not candidates:
        matched_keys = {key for values in matched.values() for key in values}
        candidates = {record.method for record in records if record.key in matched_keys}
    if not candidates and not results.videos:
        candidates = {record.method for record in records}
    if len(candidates) != 1:
        names = ", ".join(dict.fromkeys(record.method for record in records))
        problem = "matches several models" if candidates else "matches no video of this run"
        raise ConfigError(f"--import {results.file}: {problem}. Use --import MODEL=FILE with one of {names}")
    return candidates.pop()
