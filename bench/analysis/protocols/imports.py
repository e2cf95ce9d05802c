"""Results that other suites wrote about the same videos: VBench's `*_eval_results.json`, and Helios' merged ratings.

What they say of single videos joins the videos by name and becomes columns marked "imported"; what they say of a whole
row completes the totals of a published table.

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
"""Where a run keeps imported results, below its folder."""

MAX_FRACTION, MAX_RATING = 1.0, 10.0
"""Highest value of VBench's means, and of Helios' ratings."""

MIN_VIDEO_VALUE, MAX_PERCENT = -1.0, 100.0
"""Lowest value of a single video, of which some are cosines, and the highest of its imaging quality."""


@dataclass(frozen=True)
class ResultsFile:
    """One file of results.

    Attributes:
        file: its name.
        full: highest value of its means, `MAX_FRACTION` or `MAX_RATING`.
        means: of a whole row by dimension, by the name of the model; "" where the file names none.
        videos: values of single videos by path, by dimension.
    """

    file: str
    full: float
    means: Mapping[str, Mapping[str, float]]
    videos: Mapping[str, Mapping[str, float]] = field(default_factory=dict)


@dataclass(frozen=True)
class ImportedResults:
    """Results placed in a run.

    Attributes:
        info: the run, with a column for every dimension that it did not have.
        records: its records with their scores.
        means: of whole rows by dimension, by method, as fractions or ratings.
        full: highest value of these means; 0 without any.
    """

    info: RunInfo
    records: tuple[Record, ...]
    means: Mapping[str, Mapping[str, float]]
    full: float = 0.0


def read_results(content: Mapping[str, Any], file: str) -> ResultsFile:
    """Returns the results in a file of VBench, VBench-Long or Helios.

    Raises:
        ConfigError: it is none of these.
    """
    if isinstance(content.get("summary"), dict):
        return ResultsFile(file, MAX_RATING, {"": _read_ratings(content["summary"])})
    if isinstance(content.get("models"), dict):
        return ResultsFile(
            file, MAX_RATING, {name: _numeric_fields(model) for name, model in content["models"].items()}
        )
    means: dict[str, float] = {}
    videos: dict[str, dict[str, float]] = {}
    for name, entry in content.items():
        if not isinstance(entry, list) or not entry or type(entry[0]) not in (int, float):
            raise ConfigError(
                f"{file}: no results that can be imported (at {to_one_line(name)!r}); give VBench's "
                "NAME_eval_results.json, or Helios' merged_results.json"
            )
        dimension = re.sub(r"[^a-z0-9]+", "_", name.lower())[:64]
        means[dimension] = float(entry[0])
        found: dict[str, list[float]] = {}
        for video in entry[-1] if isinstance(entry[-1], list) else ():  # of VBench-Long, videos stand behind clips
            value = video.get("video_results") if isinstance(video, dict) else None
            if isinstance(value, bool | int | float) and isinstance(video.get("video_path"), str):
                found.setdefault(video["video_path"], []).append(float(value))
        videos[dimension] = {path: fmean(values) for path, values in found.items()}
    if not means:
        raise ConfigError(f"{file}: holds no results")
    return ResultsFile(file, MAX_FRACTION, {"": means}, videos)


def _read_ratings(summary: Mapping[str, Any]) -> dict[str, float]:
    sections = [summary[name] for name in ("non_drifting", "drifting") if isinstance(summary.get(name), dict)]
    entries = {name: entry for section in sections for name, entry in section.items() if isinstance(entry, dict)}
    return _numeric_fields({name: entry.get("rating") for name, entry in entries.items()})


def _numeric_fields(model: object) -> dict[str, float]:
    """Returns the numbers of an object; one that holds something else has none of them."""
    items = model.items() if isinstance(model, dict) else ()
    return {name: float(value) for name, value in items if type(value) in (int, float)}


def parse_import_argument(word: str) -> tuple[str, Path]:
    """Returns row and file of `--import [ROW=]FILE`; the row is empty where none is named."""
    row, equals, file = word.partition("=")
    return (row, Path(file)) if equals and not Path(word).exists() else ("", Path(word))


def load_results(path: Path) -> ResultsFile:
    """Returns the results in a file; raises ConfigError if it cannot be read or holds none."""
    try:
        content = read_json(path)
    except StoreError as error:
        raise ConfigError(f"--import {path}: cannot be read ({error.__cause__ or 'no JSON object'})") from error
    return read_results(content, path.name)


def save_results(word: str, run: Path) -> None:
    """Copies the file of `--import [ROW=]FILE` into a run's folder, where every later report finds it."""
    row, path = parse_import_argument(word)
    content = read_json(path)
    target = run / FOLDER / f"{hashlib.sha256(row.encode() + path.read_bytes()).hexdigest()[:16]}.json"
    target.parent.mkdir(exist_ok=True)
    write_json(target, {"file": path.name, "row": row, "results": content})


def load_saved_results(run: Path) -> list[tuple[str, ResultsFile]]:
    """Returns what a run keeps, with the row that each file was given for."""
    found = [read_json(path) for path in sorted((run / FOLDER).glob("*.json"))]
    return [
        (str(kept.get("row", "")), read_results(kept.get("results", {}), str(kept.get("file", "")))) for kept in found
    ]


def check_scale(results: ResultsFile, row: str) -> None:
    """Raises ConfigError if a value lies outside of its scale: one such number would decide every total.

    Args:
        results: of a file.
        row: that they were given for; "" if the file says it.
    """
    means = [(model or row, name, value) for model, own in results.means.items() for name, value in own.items()]
    videos = [(path, name, value) for name, own in results.videos.items() for path, value in own.items()]
    for entries, low in ((means, 0.0), (videos, MIN_VIDEO_VALUE)):
        for of, name, value in entries:
            full = MAX_PERCENT if entries is videos and name == "imaging_quality" else results.full
            if not low <= value <= full:
                raise ConfigError(
                    f"--import {results.file}: {name} of {to_one_line(of) or 'its row'} is {value:g}, and lies between "
                    f"{low:g} and {full:g}; give the file as the other suite wrote it"
                )


def merge_results(run: ImportedResults, row: str, results: ResultsFile) -> ImportedResults:
    """Returns a run with further results of others; what the run has scores of itself stays.

    Args:
        run: the run, with the results placed before.
        row: name or title of the row that they are about; "" to find it by the videos.
        results: to be placed.

    Raises:
        ConfigError: they fit no row, or several.
    """
    check_scale(results, row)
    found = _match_videos(results, _finished_records(run.records, row, results.file))
    measured = {name for record in run.records for name, score in record.scores.items() if score.value is not None}
    new = {dimension: values for dimension, values in found.items() if dimension not in measured}
    records = tuple(
        replace(record, scores={**record.scores, **_imported_scores(record.key, new, results.file)})
        for record in run.records
    )
    means = dict(run.means)
    known = {name for record in run.records for name in (record.method, record.title)}
    for model, numbers in results.means.items():
        if len(results.means) == 1 or (row or model) in known:  # a file about many models may hold others
            method = _identify_method(run.records, row or model, found, results)
            means[method] = {**means.get(method, {}), **numbers}
    columns = {metric.name: metric for metric in run.info.metrics} | {
        name: _imported_column(name, results) for name in new
    }
    return ImportedResults(replace(run.info, metrics=tuple(columns.values())), records, means, results.full)


def _imported_scores(key: str, dimensions: Mapping[str, Mapping[str, float]], file: str) -> dict[str, StoredScore]:
    """Returns the scores of one video; VBench's dynamic degree is also the yes or no that it is."""
    return {
        dimension: StoredScore(
            values[key],
            {"dynamic": bool(values[key])} if dimension == "dynamic_degree" else {},
            settings={"imported": file},
        )
        for dimension, values in dimensions.items()
        if key in values
    }


def _imported_column(dimension: str, results: ResultsFile) -> MetricInfo:
    title = dimension.replace("_", " ").capitalize()
    about = f"{title} as {to_one_line(results.file)} says; not measured here."
    return MetricInfo(dimension, f"{title} (imported)", "imported", "higher", "1", about)


def _finished_records(records: Sequence[Record], row: str, file: str) -> list[Record]:
    """Returns the finished videos of a row, or all without one."""
    own = [record for record in records if record.status == "ok" and row in ("", record.method, record.title)]
    if not own:
        names = ", ".join(dict.fromkeys(record.method for record in records))
        raise ConfigError(f"--import {row}={file}: there is no finished video of such a row; there are {names}")
    return own


def _match_videos(results: ResultsFile, records: Sequence[Record]) -> dict[str, dict[str, float]]:
    """Returns values by key of the record, by dimension.

    Videos are known by their name without its ending; where several rows have it, by the folders above, too.
    """
    by_name: dict[str, list[Record]] = {}
    for record in records:
        by_name.setdefault(_reversed_path_parts(record.source)[0], []).append(record)
    found: dict[str, dict[str, float]] = {}
    for dimension, values in results.videos.items():
        for path, value in values.items():
            parts = _reversed_path_parts(path)
            candidates = by_name.get(parts[0], [])
            alike = [_common_prefix_length(parts, _reversed_path_parts(record.source)) for record in candidates]
            best = [record for record, shared in zip(candidates, alike, strict=True) if shared == max(alike)]
            if len(best) > 1:
                rows = " and ".join(record.method for record in best[:2])
                raise ConfigError(f"--import {results.file}: {parts[0]} is a video of {rows}; write --import ROW=FILE")
            if best:
                found.setdefault(dimension, {})[best[0].key] = value
    return found


def _reversed_path_parts(path: str) -> list[str]:
    """Returns the steps of a path from the last one up, the ending taken off."""
    steps = re.split(r"[/\\]", path.rstrip("/\\"))[::-1]
    return [re.sub(r"\.[A-Za-z0-9]{1,5}$", "", steps[0]), *steps[1:]]


def _common_prefix_length(first: Sequence[str], other: Sequence[str]) -> int:
    """Returns how many steps two paths share from the end."""
    return next(
        (at for at, (a, b) in enumerate(zip(first, other, strict=False)) if a != b), min(len(first), len(other))
    )


def _identify_method(
    records: Sequence[Record], name: str, found: Mapping[str, Mapping[str, float]], results: ResultsFile
) -> str:
    """Returns the row that means are about: the named one, that of the videos, or the only one."""
    own = {record.method for record in records if name and name in (record.method, record.title)}
    keys = {key for values in found.values() for key in values}
    own = own or {record.method for record in records if record.key in keys}
    own = own or ({record.method for record in records} if not results.videos else set())
    if len(own) != 1:
        names = ", ".join(dict.fromkeys(record.method for record in records))
        why = "is about several rows" if own else "is about no video of this run"
        raise ConfigError(
            f"--import {results.file}: {why}; say which row it is about, as --import ROW=FILE, of {names}"
        )
    return own.pop()
