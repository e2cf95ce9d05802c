"""Read the result files of other benchmarks: VBench's `*_eval_results.json` and Helios' merged ratings.

Example:
    >>> found = read_results({"color": [0.5, [{"video_path": "v/a red fox-0.mp4", "video_results": 0.5}]]}, "x.json")
    >>> found.means[""], found.videos["color"]
    ({'color': 0.5}, {'v/a red fox-0.mp4': 0.5})
"""

import json
import math
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path, PurePosixPath
from statistics import fmean, stdev
from typing import Any, NamedTuple

from bench._system.console import escape_surrogates, to_one_line
from bench._system.grouping import group_by
from bench.errors import ConfigError, StoreError
from bench.inputs.result_files.suites import (
    I2V_CAMERA_MOTION,
    I2V_CONSISTENCIES,
    OTHER_SUITES,
    VBENCH_2_DIMENSIONS,
    identify_suite,
    normalize_dimension,
)
from bench.inputs.result_files.video_paths import (
    find_clip_number,
    find_source_video,
    is_filtered,
    is_scene_clip,
    normalize_paths,
)
from bench.store.file_operations import read_bytes
from bench.store.records import Number
from generators.paths import is_file
from metrics.vbench.dimensions import QUALITY

Parts = Mapping[str, Number]
"""The details of one video's value, which become the `parts` of its score. Bundles store their names."""

Clips = tuple[float, ...]
"""The values of a video's clips in the order of time, with NaN for a gap. Empty if it was split at scene changes."""

MAX_FILE_BYTES = 2 * 10**9
"""The size of the largest result file that is read. Parsing takes several times as much memory."""

FORMATS = "Pass VBench's NAME_eval_results.json, or Helios' merged_results.json"

SMALLER_FILES = "Evaluate fewer videos or dimensions at a time, and import all the resulting files"

MAX_FRACTION = 1.0
"""The largest possible mean in VBench."""

MAX_RATING = 10.0
"""The largest possible rating in Helios."""

MIN_VIDEO_VALUE = -1.0
"""The smallest possible value of a single video. Some dimensions are cosine similarities."""

NOT_EVALUATED = -1.0
"""The value of a video that VBench-2.0 cannot judge, and leaves out of its mean."""

MAX_PERCENT = 100.0
"""The largest possible imaging quality of a single video."""

MEAN_TOLERANCE = 5e-5
"""The difference between two means, as fractions, below which tables print the same percentage."""

ROUNDING_TOLERANCE = 1e-3
"""The amount by which the similarity of equal frames may exceed 1. CLIP computes in half precision."""

LAST_FRAME = "cur_sim"
"""The appearance style of a video's last frame. On several GPUs, VBench averages it instead of `video_results`."""

IN_CLIP = "in_clip"
"""A consistency without the clip-to-clip score. Our own metrics have a part of the same name."""

CLIP_GAP = "lacks_clip_to_clip"
"""The part that says why a consistency lacks the clip-to-clip score."""

CLIP_DRIFT = "std_2s_sample"
"""Reward Forcing's Drift, under the name of its definition: the standard deviation of Imaging over a video's clips."""

STATIC_FILTER = "static_filter"
"""The part that marks a flickering which covers only static videos or clips."""

CONSISTENCIES = ("subject_consistency", "background_consistency")
"""The dimensions in which VBench-Long also compares the clips with each other."""

UNDERSCORE, NO_DEV_FLAG, ZERO_SCORE = "underscore", "no dev_flag", "zero"
"""The reasons why a consistency of VBench-Long lacks its clip-to-clip score. Bundles store these values."""


@dataclass(frozen=True)
class ResultsFile:
    """The content of one result file.

    Attributes:
        file: The file name.
        full: The upper end of its scale, `MAX_FRACTION` or `MAX_RATING`.
        means: Means by model name and dimension. The name is "" if the file has none.
        videos: Per-video values by dimension and video path. The clips of a video are averaged.
        is_long: Whether the file has the format of VBench-Long.
        suites: The suite that computed each dimension. Empty for Helios.
        parts: The details of these values, by dimension and video path. A video without any is absent.
        clip_counts: The number of clips of 2 s in each video for which the file lists all of them, by path.
        sums: The paths in each dimension that has only its mean, because VBench listed sums over frames.
        not_evaluated: The dimensions without any video. They have no mean.
        ratings_hash: The hash of a file with one model's ratings from Helios, or None.
        clips: The values of the clips, by dimension and video path. Clips that the static filter selected are absent.
    """

    file: str
    full: float
    means: Mapping[str, Mapping[str, float]]
    videos: Mapping[str, Mapping[str, float]] = field(default_factory=dict)
    is_long: bool = False
    suites: Mapping[str, str] = field(default_factory=dict)
    parts: Mapping[str, Mapping[str, Parts]] = field(default_factory=dict)
    clip_counts: Mapping[str, int] = field(default_factory=dict)
    sums: Mapping[str, Collection[str]] = field(default_factory=dict)
    not_evaluated: Sequence[str] = ()
    ratings_hash: int | None = None
    clips: Mapping[str, Mapping[str, Clips]] = field(default_factory=dict)

    @property
    def is_empty(self) -> bool:
        """True if VBench evaluated no dimension."""
        return bool(self.not_evaluated) and not self.means[""]

    @property
    def paths(self) -> list[str]:
        """The distinct paths of the videos."""
        return [*dict.fromkeys(path for paths in (*self.videos.values(), *self.sums.values()) for path in paths)]

    @property
    def fingerprint(self) -> int | None:
        """Equal for files with the same results. None if two models could have these results by chance."""
        if self.ratings_hash is not None:
            return self.ratings_hash
        # Two models may well move in the same clips, but their other scores differ.
        is_distinctive = any(values for dimension, values in self.videos.items() if dimension != "dynamic_degree")
        return hash(repr(self.videos)) if is_distinctive else None

    def is_copy(self, other: ResultsFile) -> bool:
        """Return whether two files come from one evaluation. If the scores may be equal by chance, the name decides."""
        has_equal_scores = (self.means, self.videos) == (other.means, other.videos)
        return has_equal_scores and (self.file == other.file or self.fingerprint is not None)

    def fits_protocols(self, dimension: str) -> bool:
        """Return whether a protocol's table may show a dimension."""
        return self.suites.get(dimension) not in OTHER_SUITES

    def get_parts(self, dimension: str, path: str) -> Parts:
        """Return the details of one video's value."""
        return self.parts.get(dimension, {}).get(path, {})

    def list_averaged_values(self, dimension: str) -> dict[str, float]:
        """Return the values from which VBench computed the mean of a dimension, by path. See `LAST_FRAME`."""
        values = self.videos.get(dimension, {})
        last_frames = {path: self.get_parts(dimension, path).get(LAST_FRAME) for path in values}
        return {path: values[path] if last is None else float(last) for path, last in last_frames.items()}

    def select_videos(self, paths: Collection[str]) -> ResultsFile:
        """Return the results of some videos. A dimension that has other videos too gets the mean of these ones.

        A dimension without values per video is left out, unless it has no other videos.
        """

        def select[Value](by_path: Mapping[str, Value]) -> dict[str, Value]:
            return {path: by_path[path] for path in paths if path in by_path}

        selected = replace(
            self,
            videos={dimension: select(values) for dimension, values in self.videos.items()},
            parts={dimension: select(parts) for dimension, parts in self.parts.items()},
            clip_counts=select(self.clip_counts),
            sums={dimension: own for dimension, own in self.sums.items() if set(own).issubset(paths)},
        )
        means = {}
        for dimension, mean in self.means[""].items():
            values = selected.list_averaged_values(dimension)
            if dimension in selected.sums or 0 < len(values) == len(self.videos[dimension]):
                means[dimension] = mean
            elif values:
                means[dimension] = fmean(values.values()) / get_video_scale(dimension)
        return replace(selected, means={"": means}, videos={name: selected.videos[name] for name in means})


class _Item(NamedTuple):
    """An entry in a dimension's list: its path, the path of its video, and its fields. Only a clip's paths differ."""

    path: str
    video: str
    fields: Mapping[str, Any]


def read_results(content: Mapping[str, Any], file: str) -> ResultsFile:
    """Parse a result file of Helios, or of one of VBench's suites.

    Raises:
        ConfigError: The content has none of these formats.
    """
    file = escape_surrogates(file)
    if isinstance(content.get("summary"), dict):
        return ResultsFile(file, MAX_RATING, {"": _read_ratings(content["summary"])}, ratings_hash=hash(repr(content)))
    if isinstance(content.get("models"), dict):
        ratings = {name: _numeric_fields(model) for name, model in content["models"].items()}
        return ResultsFile(file, MAX_RATING, ratings)
    if not content:
        raise ConfigError(f"{file}: contains no results")
    means, videos, parts, sums, suites, clips = {}, {}, {}, {}, {}, {}
    clip_counts: dict[str, int] = {}
    not_evaluated = []
    lists = {name: _read_lists(name, entry) for name, entry in content.items()}
    evaluated = {name: entry for name, entry in content.items() if not _is_not_evaluated(entry, lists[name])}
    stated = {name: _read_mean(file, name, entry) for name, entry in evaluated.items()}
    is_long = any(_has_long_format(entry, lists[name][-1]) for name, entry in evaluated.items())
    is_image_to_video = _has_i2v_format(evaluated)
    for name in content:
        dimension = normalize_dimension(name)
        if name not in evaluated:
            not_evaluated.append(dimension)
            continue
        first, last = lists[name]
        # The clips are preferred, because VBench-Long's last list cuts the name of a video at its first underscore.
        items = first if _has_clips(first) else last
        values = _average_by_video(items)
        if name in VBENCH_2_DIMENSIONS:
            values = {path: value for path, value in values.items() if value != NOT_EVALUATED}
        if dimension == "subject_consistency" and not is_long and _are_sums(values.values()):
            sums[dimension], values = list(values), {}
        means[dimension], videos[dimension] = stated[name], values
        parts[dimension] = _read_parts(dimension, stated[name], values, items, last)
        suites[dimension] = identify_suite(name, is_long=is_long, is_image_to_video=is_image_to_video)
        clips[dimension] = _order_clips(items)
        if dimension in QUALITY:  # Some other dimensions have clips of 10 s.
            clip_counts |= {video: len(own) for video, own in _list_clips(items).items()}
    return ResultsFile(
        file, MAX_FRACTION, {"": means}, videos, is_long, suites, parts, clip_counts, sums, not_evaluated, clips=clips
    )


def _read_mean(file: str, name: str, entry: object) -> float:
    """Return the mean at the start of a dimension. VBench's fairness dimensions pair it with the means of groups."""
    mean = entry[0] if isinstance(entry, list) and entry else None
    if isinstance(mean, list) and len(mean) == 2 and isinstance(mean[1], dict):
        mean = mean[0]
    if isinstance(mean, bool) or not isinstance(mean, int | float):
        problem = f"{to_one_line(name)!r} is not a list that starts with a number, its mean"
        raise ConfigError(f"{file}: no results that can be imported ({problem}). {FORMATS}")
    return float(mean)


def _read_lists(name: str, entry: object) -> tuple[list[_Item], list[_Item]]:
    """Return the first and the last list of a dimension, which is [mean, videos] or [mean, clips, videos].

    If the first list has clips, the list of videos adds information only for the consistency dimensions. For all other
    dimensions it is not parsed, which saves time, and the first list is returned twice.
    """
    if not isinstance(entry, list) or len(entry) < 2:
        return [], []
    first = _read_items(entry[1])
    if len(entry) == 2 or (_has_clips(first) and normalize_dimension(name) not in CONSISTENCIES):
        return first, first
    return first, _read_items(entry[-1])


def _has_clips(items: Sequence[_Item]) -> bool:
    return any(item.path != item.video for item in items)


def _read_items(results: object) -> list[_Item]:
    """Return the entries of a list that have a path and a value."""
    if not isinstance(results, list):
        return []
    with_path = [item for item in results if isinstance(item, dict) and isinstance(item.get("video_path"), str)]
    paths = normalize_paths({item["video_path"] for item in with_path})
    items = []
    for item in with_path:
        if isinstance(item.get("video_results"), int | float):
            path = paths[item["video_path"]]
            items.append(_Item(path, find_source_video(path) or path, item))
    return items


def _is_not_evaluated(entry: object, lists: Sequence[Sequence[_Item]]) -> bool:
    """Return whether VBench found no video, for which it writes 0 or NaN. A saved import has None instead of NaN."""
    if not isinstance(entry, list) or len(entry) < 2 or not isinstance(entry[1], list) or entry[1] or any(lists):
        return False
    mean = entry[0]
    return mean in (0, None) or (isinstance(mean, float) and math.isnan(mean))


def _are_sums(values: Collection[float]) -> bool:
    """Return whether similarities were summed over each video's frames, as VBench did up to 0.1.2."""
    return bool(values) and min(values) > MAX_FRACTION + ROUNDING_TOLERANCE


def _average_by_video(items: Sequence[_Item], key: str = "video_results") -> dict[str, float]:
    """Return the mean of one field over each video's entries."""
    with_key = (item for item in items if isinstance(item.fields.get(key), int | float))
    by_video = group_by(with_key, lambda item: item.video)
    return {video: sum(float(item.fields[key]) for item in own) / len(own) for video, own in by_video.items()}


def _list_clips(items: Sequence[_Item]) -> dict[str, list[float]]:
    """Return the values of each video's clips, unless the static filter selected them."""
    clips = {item.path: item for item in items if item.path != item.video and not is_filtered(item.path)}
    by_video = group_by(clips.values(), lambda item: item.video)
    return {video: [float(item.fields["video_results"]) for item in own] for video, own in by_video.items()}


def _order_clips(items: Sequence[_Item]) -> dict[str, Clips]:
    """Return the values of each video's clips in the order of time. VBench-Long lists them in their order on disk."""
    clips: dict[str, Clips] = {}
    for video, own in group_by((item for item in items if not is_filtered(item.path)), lambda item: item.video).items():
        by_number = {find_clip_number(item.path): float(item.fields["video_results"]) for item in own}
        numbers = [number for number in by_number if number is not None]
        if any(is_scene_clip(item.path) for item in own):
            clips[video] = ()
        elif numbers:
            clips[video] = tuple(by_number.get(number, math.nan) for number in range(max(numbers) + 1))
    return clips


def _read_parts(
    dimension: str, mean: float, values: Mapping[str, float], items: Sequence[_Item], last: Sequence[_Item]
) -> dict[str, Parts]:
    """Return the details of each video's value. `items` gave the `values`, and `last` is the dimension's last list."""
    by_part: dict[str, Mapping[str, Number]] = {}
    if dimension in CONSISTENCIES:
        by_part = {IN_CLIP: _average_by_video(last, "inclip_score"), CLIP_GAP: _find_clip_gaps(last)}
    elif dimension == "appearance_style":
        by_part = {LAST_FRAME: _read_last_frames(items, values, mean)}
    elif dimension == "temporal_flickering":
        by_part = {STATIC_FILTER: {item.video: True for item in items if is_filtered(item.path)}}
    elif dimension == "imaging_quality":
        clips = {video: own for video, own in _list_clips(items).items() if len(own) > 1 and math.isfinite(sum(own))}
        by_part = {CLIP_DRIFT: {video: stdev(own) for video, own in clips.items()}}
    parts: dict[str, dict[str, Number]] = {}
    for name, by_video in by_part.items():
        for video, value in by_video.items():
            parts.setdefault(video, {})[name] = value
    return dict(parts)


def _read_last_frames(items: Sequence[_Item], videos: Mapping[str, float], mean: float) -> dict[str, float]:
    """Return each video's `LAST_FRAME` if the file's mean follows from these values, and not from `videos`."""
    last_frames = _average_by_video(items, LAST_FRAME)
    if not videos or last_frames.keys() != videos.keys() or abs(fmean(videos.values()) - mean) < MEAN_TOLERANCE:
        return {}
    return last_frames if abs(fmean(last_frames.values()) - mean) < MEAN_TOLERANCE else {}


def _find_clip_gaps(items: Sequence[_Item]) -> dict[str, str]:
    """Return the videos whose value is only the consistency within their clips, each with the reason."""
    gaps = {}
    for _, video, fields in items:
        value = fields["video_results"]
        in_clip, mapped = fields.get("inclip_score"), fields.get("mapped_clip2clip_score")
        if not isinstance(in_clip, int | float) or not isinstance(mapped, int | float):
            continue
        if not math.isclose(value, in_clip) or math.isclose(value, mapped):
            continue
        if mapped:
            gaps[video] = NO_DEV_FLAG
        else:
            gaps[video] = UNDERSCORE if "_" in PurePosixPath(video).name else ZERO_SCORE
    return gaps


def _has_i2v_format(content: Mapping[str, Sequence[object]]) -> bool:
    """Return whether a file compares videos with their input images, or has the camera motion's means by type."""
    has_means_by_type = any(isinstance(part, dict) for part in content.get(I2V_CAMERA_MOTION, ()))
    return has_means_by_type or not content.keys().isdisjoint(I2V_CONSISTENCIES)


def _has_long_format(entry: Sequence[object], last: Sequence[_Item]) -> bool:
    """Return whether a dimension has two lists after its mean, or a consistency within clips, or paths of clips."""
    has_two_lists = len(entry) > 2 and isinstance(entry[1], list)
    return has_two_lists or any("inclip_score" in item.fields or item.path != item.video for item in last)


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


def load_content(path: Path) -> dict[str, Any]:
    """Return the JSON object in a file, which may be UTF-8, UTF-16 or UTF-32. Raise ConfigError if there is none."""
    try:
        if is_file(path) and path.stat().st_size > MAX_FILE_BYTES:
            limit = f"{MAX_FILE_BYTES / 1e9:g} GB"
            raise ConfigError(f"--import {path}: exceeds the limit of {limit} per file. {SMALLER_FILES}")
        content = json.loads(read_bytes(path))
    except (StoreError, OSError) as error:
        raise ConfigError(f"--import {path}: cannot be read ({error.__cause__ or error}). Check the path") from error
    except (ValueError, RecursionError) as error:
        if path.suffix.lower() != ".json":
            raise ConfigError(f"--import {path}: is not a JSON file. {FORMATS}") from error
        advice = "If it is incomplete, copy or write it again"
        raise ConfigError(f"--import {path}: cannot be read as JSON ({error}). {advice}") from error
    if not isinstance(content, dict):
        raise ConfigError(f"--import {path}: cannot be read (it is not a JSON object). {FORMATS}")
    return content


def load_result_file(path: Path) -> ResultsFile:
    """Load a result file. Raise ConfigError if it is unreadable or contains no results."""
    try:
        return read_results(load_content(path), path.name)
    except MemoryError:
        raise ConfigError(f"--import {path}: does not fit in the available memory. {SMALLER_FILES}") from None


def omits_videos(dimension: str, parts: Parts) -> bool:
    """Return whether VBench omits videos by design: those without an object in Color, or those that move."""
    return dimension == "color" or STATIC_FILTER in parts


def get_video_scale(dimension: str) -> float:
    """Return the factor from VBench's mean to its per-video values. Only the imaging quality has two scales."""
    return MAX_PERCENT if dimension == "imaging_quality" else MAX_FRACTION


def check_scale(results: ResultsFile, model_name: str) -> None:
    """Raise ConfigError if a value is out of range, because one such value would dominate every total.

    Args:
        results: The content of a result file.
        model_name: The model that the file was imported for, or "" if none was given.
    """

    def check(owner: str, dimension: str, value: float, low: float, high: float) -> None:
        if not low <= value <= high + ROUNDING_TOLERANCE:
            raise ConfigError(
                f"--import {results.file}: {dimension} of {to_one_line(owner) or 'the model'} is {value:g}, "
                f"but must be between {low:g} and {high:g}. Pass the unmodified file of the other benchmark"
            )

    for model, means in results.means.items():
        for dimension, mean in means.items():
            check(model or model_name, dimension, mean, 0.0, results.full)
    for dimension, values in results.videos.items():
        for path, value in values.items():
            check(path, dimension, value, MIN_VIDEO_VALUE, get_video_scale(dimension))
