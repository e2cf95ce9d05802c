"""Read the result files of other benchmarks: VBench's `*_eval_results.json` and Helios' merged ratings.

Example:
    >>> found = read_results({"color": [0.5, [{"video_path": "v/a red fox-0.mp4", "video_results": 0.5}]]}, "x.json")
    >>> found.means[""], found.videos["color"]
    ({'color': 0.5}, {'v/a red fox-0.mp4': 0.5})

Source: VBench 45e79ec, `vbench2_beta_long/utils.py`, for the paths of clips.
"""

import json
import math
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path, PurePosixPath
from statistics import fmean
from typing import Any

from bench._system.console import escape_surrogates, to_one_line
from bench.analysis.protocols.suites import (
    I2V_CAMERA_MOTION,
    I2V_CONSISTENCIES,
    OTHER_SUITES,
    VBENCH_2_DIMENSIONS,
    identify_suite,
    normalize_dimension,
)
from bench.errors import ConfigError, StoreError
from bench.store.files import read_bytes

CLIP_PATHS = (
    re.compile(r"(?P<folder>.*/|)filtered_clips/(?:[^/]+/)*?(?P<name>[^/]+?)(?:-Scene-\d+)?_(?:\d+|full)\.mp4"),
    re.compile(r"(?P<folder>.*/|)split_clip/(?P<name>[^/]+?)(?:-Scene-\d+)?/"),
)
"""The start of the path of a clip of VBench-Long, with and without its filter for static videos."""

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

LAST_FRAME = "cur_sim"
"""The appearance style of a video's last frame. On several GPUs, VBench averages it instead of `video_results`."""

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
        last_frames: The videos' `LAST_FRAME`, for a dimension whose mean follows only from these values.
        clip_gaps: The reason why a video's value lacks the clip-to-clip score, by dimension and video path.
        fingerprint: Equal for files with the same results. None if two models could have these results by chance.
        num_clips: The average number of clips per video, or 0 if the file does not show all of them.
    """

    file: str
    full: float
    means: Mapping[str, Mapping[str, float]]
    videos: Mapping[str, Mapping[str, float]] = field(default_factory=dict)
    is_long: bool = False
    suites: Mapping[str, str] = field(default_factory=dict)
    last_frames: Mapping[str, Mapping[str, float]] = field(default_factory=dict)
    clip_gaps: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    fingerprint: int | None = None
    num_clips: float = 0.0

    def fits_protocols(self, dimension: str) -> bool:
        """Return whether a protocol's table may show a dimension."""
        return self.suites.get(dimension) not in OTHER_SUITES


def read_results(content: Mapping[str, Any], file: str) -> ResultsFile:
    """Parse a result file of Helios, or of one of VBench's suites.

    Raises:
        ConfigError: The content has none of these formats.
    """
    file = escape_surrogates(file)
    if isinstance(content.get("summary"), dict):
        return ResultsFile(file, MAX_RATING, {"": _read_ratings(content["summary"])}, fingerprint=hash(repr(content)))
    if isinstance(content.get("models"), dict):
        ratings = {name: _numeric_fields(model) for name, model in content["models"].items()}
        return ResultsFile(file, MAX_RATING, ratings)
    means: dict[str, float] = {}
    videos: dict[str, dict[str, float]] = {}
    last_frames = {}
    clip_gaps = {}
    for name, entry in content.items():
        if not isinstance(entry, list) or not entry or type(entry[0]) not in (int, float):
            raise ConfigError(
                f"{file}: no results that can be imported (at {to_one_line(name)!r}). Pass VBench's "
                "NAME_eval_results.json, or Helios' merged_results.json"
            )
        dimension = normalize_dimension(name)
        means[dimension] = float(entry[0])
        videos[dimension] = _average_by_video(entry)
        if dimension in CONSISTENCIES:
            clip_gaps[dimension] = _find_clip_gaps(entry)
        if dimension == "appearance_style" and (values := _read_last_frames(entry, videos[dimension], entry[0])):
            last_frames[dimension] = values
        if name in VBENCH_2_DIMENSIONS:
            videos[dimension] = {path: value for path, value in videos[dimension].items() if value != NOT_EVALUATED}
    if not means:
        raise ConfigError(f"{file}: contains no results")
    is_long = any(map(_has_long_format, content.values()))
    is_image_to_video = _has_i2v_format(content)
    suites = {
        normalize_dimension(name): identify_suite(name, is_long=is_long, is_image_to_video=is_image_to_video)
        for name in content
    }
    # Two models may well move in the same clips, but their other scores differ.
    is_distinctive = any(values for dimension, values in videos.items() if dimension != "dynamic_degree")
    fingerprint = hash(repr(videos)) if is_distinctive else None
    results = ResultsFile(file, MAX_FRACTION, {"": means}, videos, is_long, suites, last_frames, clip_gaps, fingerprint)
    num_clips = max(_count_clips(entry, len(videos[normalize_dimension(name)])) for name, entry in content.items())
    return replace(results, num_clips=num_clips)


def _count_clips(entry: Sequence[object], num_videos: int) -> float:
    """Return the average number of clips per video in a dimension, or 0 unless it lists the unfiltered clips."""
    items = _list_items(entry[1]) if num_videos and len(entry) > 1 else []
    lists_clips = bool(items) and CLIP_PATHS[-1].match(items[0]["video_path"].replace("\\", "/"))
    return len(items) / num_videos if lists_clips else 0.0


def _read_last_frames(entry: Sequence[object], videos: Mapping[str, float], mean: float) -> dict[str, float]:
    """Return each video's `LAST_FRAME` if the file's mean follows from these values, and not from `videos`."""
    last_frames = _average_by_video(entry, LAST_FRAME)
    if not videos or last_frames.keys() != videos.keys() or abs(fmean(videos.values()) - mean) < MEAN_TOLERANCE:
        return {}
    return last_frames if abs(fmean(last_frames.values()) - mean) < MEAN_TOLERANCE else {}


def _find_clip_gaps(entry: Sequence[object]) -> dict[str, str]:
    """Return the videos whose value is only the consistency within their clips, each with the reason."""
    gaps = {}
    for item in _list_items(entry[-1], "inclip_score"):
        value, mapped = item.get("video_results"), item.get("mapped_clip2clip_score")
        if not isinstance(value, int | float) or not isinstance(mapped, int | float):
            continue
        if not math.isclose(value, item["inclip_score"]) or math.isclose(value, mapped):
            continue
        video = _find_source_video(item["video_path"]) or item["video_path"]
        if mapped:
            gaps[video] = NO_DEV_FLAG
        else:
            gaps[video] = UNDERSCORE if "_" in PurePosixPath(video).name else ZERO_SCORE
    return gaps


def _has_i2v_format(content: Mapping[str, Sequence[object]]) -> bool:
    """Return whether a file compares videos with their input images, or has the camera motion's means by type."""
    has_means_by_type = any(isinstance(part, dict) for part in content.get(I2V_CAMERA_MOTION, ()))
    return has_means_by_type or not content.keys().isdisjoint(I2V_CONSISTENCIES)


def _has_long_format(entry: Sequence[object]) -> bool:
    """Return whether a dimension has two lists after its mean, or a consistency within clips, or paths of clips."""
    items = _list_items(entry[-1])
    has_two_lists = len(entry) > 2 and isinstance(entry[1], list)
    return has_two_lists or any("inclip_score" in item or _find_source_video(item["video_path"]) for item in items)


def _average_by_video(entry: Sequence[object], key: str = "video_results") -> dict[str, float]:
    """Return the value of each video in a dimension, which is [mean, videos] or [mean, clips, videos].

    The clips are preferred, because VBench-Long's last list cuts the name of a video at its first underscore.
    """
    items = _list_items(entry[1], key) if len(entry) > 1 else []
    if not any(_find_source_video(item["video_path"]) for item in items):
        items = _list_items(entry[-1], key)
    values_by_video: dict[str, list[float]] = {}
    for item in items:
        video = _find_source_video(item["video_path"]) or item["video_path"]
        values_by_video.setdefault(video, []).append(float(item[key]))
    return {video: sum(values) / len(values) for video, values in values_by_video.items()}


def _list_items(results: object, key: str = "video_results") -> list[dict[str, Any]]:
    """Return the items of a list of results that have a path, and a number under `key`."""
    if not isinstance(results, list):
        return []
    with_path = [item for item in results if isinstance(item, dict) and isinstance(item.get("video_path"), str)]
    return [item for item in with_path if isinstance(item.get(key), int | float)]


def _find_source_video(path: str) -> str:
    """Return the video from which VBench-Long cut a clip, or "" if the path does not name a clip.

    Example:
        >>> _find_source_video("ours/split_clip/0-0_ema/0-0_ema_006.mp4/0-0.mp4")
        'ours/0-0_ema.mp4'
    """
    for pattern in CLIP_PATHS:
        if match := pattern.match(path.replace("\\", "/")):
            return f"{match['folder']}{match['name']}.mp4"
    return ""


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
        content = json.loads(read_bytes(path))
    except (StoreError, ValueError, RecursionError) as error:
        advice = "Check the path" if isinstance(error, StoreError) else "If it is incomplete, copy or write it again"
        raise ConfigError(f"--import {path}: cannot be read ({error.__cause__ or error}). {advice}") from error
    if not isinstance(content, dict):
        raise ConfigError(f"--import {path}: cannot be read (it is not a JSON object)")
    return content


def load_results(path: Path) -> ResultsFile:
    """Load a result file. Raise ConfigError if it is unreadable or contains no results."""
    return read_results(load_content(path), path.name)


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
        if not low <= value <= high:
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
