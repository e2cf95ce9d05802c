"""Suggest the options of `score` that give all videos the same resolution, frame rate and length.

Example:
    >>> suggest_format_options([VideoSpec(832, 480, 16.0, 81), VideoSpec(576, 320, 8.0, 43)])
    '--size 576x320 --rate 8 --frames 41'
    >>> suggest_format_options([VideoSpec(832, 480, 16.0, 80), VideoSpec(832, 480, 24.0, 120)])
    '--rate 8'
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from bench._system.console import join_words
from bench._system.portability import quote_argument
from bench.errors import raise_if_transient
from bench.store.cell import ExternalVideo
from bench.store.external_videos import stated_rate, truncation_flag
from bench.store.records import Record
from metrics.decoding.headers import read_header
from metrics.decoding.rates import FrameSelector, common_rate, frame_stride, same_rate
from metrics.errors import VideoError

MIN_KEPT_AREA = 0.5
"""If the smallest resolution would keep less of some video's picture, an aspect ratio in between is suggested."""

NOTABLE_KEPT_AREA = 0.8
"""The advice mentions cropping if it keeps less than this fraction of some video's picture."""

NO_RATE_NOTE = " (no usable --rate divides all frame rates, so metrics of adjacent frames cannot be compared)"
"""A note that replaces `--rate` and `--frames` if resampling would cause judder."""

UNKNOWN_RATE_NOTE = " (some videos have no frame rate; give it in the fps column of a manifest)"
"""A note appended if `--rate` is needed but some frame rates are unknown. `--fps` would override the known ones too."""


def nearly_equal(first: float, second: float) -> bool:
    """Return whether two frame rates or durations are equal up to rounding."""
    return same_rate(first, second)


class VideoSpec(NamedTuple):
    """The resolution, frame rate (0 if unknown) and number of frames of a video, which `--frames` may have cut."""

    width: int
    height: int
    rate: float
    frames: int
    is_truncated: bool = False

    @classmethod
    def of(cls, record: Record) -> VideoSpec:
        """Return the format in which a video was scored."""
        is_truncated = truncation_flag(record.num_frames) in record.flags
        return cls(record.width, record.height, stated_rate(record), record.num_frames, is_truncated)

    def kept_area(self, width: int, height: int) -> float:
        """Return the fraction of the picture that remains after `--size` has cropped it to another aspect ratio."""
        ratio = (self.width * height) / (self.height * width) if self.width and width else 1.0
        return min(ratio, 1 / ratio)

    def frames_at(self, rate: float) -> int:
        """Return the number of frames after resampling to `rate`. A higher frame rate adds no frames."""
        if not 0 < rate < self.rate:
            return self.frames
        return FrameSelector(self.rate, rate).count(self.frames)


def exceeds_frame_limit(video: ExternalVideo) -> bool | None:
    """Return whether a video has more frames than `--frames` reads, or None if its length cannot be read."""
    if video.num_frames is None:
        return False
    try:
        header = read_header(video.path)
    except (VideoError, OSError) as error:  # The file may be corrupt after the frames that are scored.
        raise_if_transient(error)
        return None
    whole = VideoSpec(header.width, header.height, video.fps or header.fps, header.num_frames)
    return whole.frames_at(video.wanted.rate if video.wanted else 0.0) > video.num_frames


def common_spec(external: Sequence[VideoSpec], generated: Sequence[VideoSpec] = ()) -> VideoSpec:
    """Return the format to which all videos can be converted.

    Args:
        external: The formats of the external videos.
        generated: The formats of the generated videos. Their resolution and frame rate cannot be changed.
    """
    candidates = generated or external
    smallest = min(candidates, key=lambda spec: spec.width * spec.height)
    width, height = smallest.width, smallest.height
    if not generated and any(spec.kept_area(width, height) < MIN_KEPT_AREA for spec in external):
        width, height = _find_compromise_size(external)
    rates = [spec.rate for spec in candidates if spec.rate]
    rate = min(rates, default=0.0)
    if rates and not generated:
        rate = common_rate(rates) or rate
    return VideoSpec(width, height, rate, min(spec.frames_at(rate) for spec in (*external, *generated)))


def _find_compromise_size(specs: Sequence[VideoSpec]) -> tuple[int, int]:
    """Return the largest resolution that crops the widest and the tallest video equally, and enlarges none."""
    aspects = [spec.width / spec.height for spec in specs]
    aspect = math.sqrt(min(aspects) * max(aspects))
    height = min(min(spec.height, spec.width / aspect) for spec in specs)
    return round(height * aspect), round(height)


def _find_differences(videos: Sequence[VideoSpec], common: VideoSpec) -> dict[str, str]:
    """Return the properties in which videos differ from the common format, each with the option that converts them."""
    differences = {}
    if any((spec.width, spec.height) != (common.width, common.height) for spec in videos):
        differences["resolution"] = f"--size {common.width}x{common.height}"
    if any(spec.rate and not nearly_equal(spec.rate, common.rate) for spec in videos):
        differences["frame rate"] = f"--rate {common.rate:.6g}"
    if any(spec.frames_at(common.rate) != common.frames for spec in videos):
        differences["length"] = f"--frames {common.frames}"
    return differences


def describe_differences(videos: Sequence[VideoSpec]) -> str:
    """Name the properties in which videos differ, such as "resolution and length"."""
    return join_words(list(_find_differences(videos, common_spec(videos))))


def suggest_format_options(external: Sequence[VideoSpec], generated: Sequence[VideoSpec] = ()) -> str:
    """Return the options that convert the external videos to the common format, or "" if none would help."""
    if not external:
        return ""
    common = common_spec(external, generated)
    width, height, rate, *_ = common
    differences = _find_differences(external, common)
    options = " ".join(differences.values())
    needs_rate = "--rate" in options
    if rate and any(spec.rate > rate and frame_stride(spec.rate, rate) is None for spec in external):
        return _suggest_without_rate(differences.get("resolution", ""), _find_suspect_rates(external, generated))
    if needs_rate and not all(spec.rate for spec in external):
        options += UNKNOWN_RATE_NOTE
    if needs_rate and (rates := _find_suspect_rates(external, generated)):
        corrections = " or ".join(f"--fps {rate:.6g}" for rate in rates)
        options += (
            " (some videos have equally many frames at different frame rates; if a file states a wrong rate, give the "
            f"true one with {corrections} instead of resampling)"
        )
    most_cropped = min(external, key=lambda spec: spec.kept_area(width, height))
    if (kept := most_cropped.kept_area(width, height)) < NOTABLE_KEPT_AREA:
        options += (
            f" (the aspect ratios differ, so --size crops the {most_cropped.width}x{most_cropped.height} videos to "
            f"{kept:.0%} of their picture)"
        )
    return options


def _suggest_without_rate(size_option: str, suspect_rates: Sequence[float]) -> str:
    """Return the options for videos in which `--rate` would cause judder."""
    if not suspect_rates:
        return size_option + NO_RATE_NOTE if size_option else ""
    corrections = " or ".join(f"--fps {rate:.6g}" for rate in suspect_rates)
    return f"{size_option} {corrections} (only if a file states a wrong frame rate){NO_RATE_NOTE}".lstrip()


def _find_suspect_rates(external: Sequence[VideoSpec], generated: Sequence[VideoSpec]) -> list[float]:
    """Return the candidates for the true frame rate, if videos with different rates have equally many frames."""
    rates_by_length: dict[int, set[float]] = defaultdict(set)
    for spec in (*external, *generated):
        if spec.rate and not spec.is_truncated:
            rates_by_length[spec.frames].add(spec.rate)
    suspects = {
        rate for rates in rates_by_length.values() if not nearly_equal(min(rates), max(rates)) for rate in rates
    }
    return sorted(suspects & {spec.rate for spec in generated} if generated else suspects)


def advise_on_formats(records: Iterable[Record], folder: str, *, is_cut: bool = False) -> str:
    """Return the command that makes the models in a results folder comparable, or "" if their formats match.

    Lengths alone need no second scoring pass, because `report --frames` reads the stored series. They need no
    command at all if the tables are already cut to the common duration (`is_cut`).
    """
    finished = [record for record in records if record.status == "ok"]
    by_prompt: dict[str, dict[str, VideoSpec]] = defaultdict(dict)
    for record in finished:
        by_prompt[record.prompt_key].setdefault(record.method, VideoSpec.of(record))
    distinct = {frozenset(by_method.values()) for by_method in by_prompt.values()}
    if not any(suggest_format_options(list(specs)) for specs in distinct):
        return ""
    external = [VideoSpec.of(record) for record in finished if record.source]
    generated = [VideoSpec.of(record) for record in finished if not record.source]
    options = suggest_format_options(external, generated)
    if options and not options.startswith("--frames"):
        return f"The models' videos differ in resolution or frame rate. To compare them, score again with {options}"
    rates = [spec.rate for spec in (*external, *generated) if spec.rate]
    if is_cut or (rates and not nearly_equal(min(rates), max(rates))):
        return ""
    frames = common_spec(external, generated).frames
    has_reference = any(score.reference for record in finished for score in record.scores.values())
    condition = " A video and its reference must start on the same frame." if has_reference else ""
    return (
        f"The models' videos differ in length.{condition} To compare their first {frames} frames without scoring "
        f"again: python -m bench report {quote_argument(folder)} --frames {frames}"
    )
