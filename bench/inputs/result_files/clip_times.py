"""Find out when the clips in VBench-Long's result files start and end, which the files do not state.

A video is cut into clips of 2 s. On VBench's own prompts, the standard mode cuts clips of 10 s for three dimensions.
A remainder is extended backwards to a whole clip, so the last clip may overlap its predecessor.

Source: VBench 45e79ec, `vbench2_beta_long/utils.py` and `configs/clip_length_mix.yaml`.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from statistics import fmean, median

from bench._system.console import count_noun, join_words
from bench._system.grouping import group_by
from bench.inputs.result_files.imports import ImportedResults
from bench.inputs.result_files.reader import CONSISTENCIES, Clips
from bench.store.external_videos import stated_rate

SHORT_CLIP_SECONDS, LONG_CLIP_SECONDS = 2.0, 10.0

LONG_CLIP_DIMENSIONS = ("human_action", "temporal_style", "overall_consistency")
"""The dimensions that have clips of 10 s in the standard mode, and of 2 s in the mode for any prompts."""

SHARING_DIMENSIONS = ("aesthetic_quality", "imaging_quality")
"""The dimensions that the standard mode scores on the prompts of Overall consistency, and thus on its clips."""


@dataclass(frozen=True)
class TimedClips:
    """The scores of the consecutive clips of one video in one dimension.

    Attributes:
        values: The score of each clip that is known not to overlap another, or NaN if the file omits that clip.
        clip_seconds: The length of a clip.
        video_seconds: The length of the video, or None if it is unknown.
    """

    values: Clips
    clip_seconds: float
    video_seconds: float | None

    @property
    def end_seconds(self) -> float:
        """The time at which the last of these clips ends."""
        return len(self.values) * self.clip_seconds

    def average(self, start_seconds: float, stop_seconds: float) -> float | None:
        """Return the mean score between two times, or None unless whole clips fill that window.

        Example:
            >>> clips = TimedClips((60.0, 50.0, 30.0), 2.0, None)
            >>> clips.average(2, 6), clips.average(0, 5), clips.average(4, 8)
            (40.0, None, None)
        """
        if start_seconds % self.clip_seconds or stop_seconds % self.clip_seconds or stop_seconds > self.end_seconds:
            return None
        inside = self.values[round(start_seconds / self.clip_seconds) : round(stop_seconds / self.clip_seconds)]
        scored = [value for value in inside if not math.isnan(value)]
        return fmean(scored) if scored else None


ClipsByDimension = Mapping[str, Mapping[str, TimedClips]]
"""The clips of each video by dimension, and then by record key."""


def time_clips(imported: ImportedResults, seconds: float | None) -> ClipsByDimension:
    """Return the clips that have a time and a score of their own.

    Args:
        imported: The merged result files.
        seconds: The length that the user stated for the videos. It applies to those that were not scored here.
    """
    durations = {
        record.key: record.num_frames / stated_rate(record) if record.num_frames and stated_rate(record) else seconds
        for record in imported.records
    }
    timed: dict[str, dict[str, TimedClips]] = {}
    for (method, dimension), videos in imported.clips.items():
        # A consistency also compares all clips of the video, so the value of a clip does not describe its own time.
        if dimension in CONSISTENCIES or dimension not in imported.means.get(method, {}):
            continue
        numbered = {key: values for key, values in videos.items() if values and key in durations}
        if not numbered:
            continue
        known_seconds = [duration for key in numbered if (duration := durations[key])]
        clip_seconds = _choose_clip_seconds(imported, method, dimension, known_seconds)
        for key, values in numbered.items():
            whole = _keep_whole_clips(values, clip_seconds, durations[key])
            timed.setdefault(dimension, {})[key] = TimedClips(whole, clip_seconds, durations[key])
    return timed


def _keep_whole_clips(values: Clips, clip_seconds: float, video_seconds: float | None) -> Clips:
    """Leave out the last clip, unless the length of the video shows that it overlaps no other.

    Example:
        >>> [len(_keep_whole_clips((1.0,) * count, 2, seconds)) for count, seconds in [(15, None), (15, 30), (16, 30)]]
        [14, 15, 15]
    """
    ends_with_video = video_seconds is not None and math.isclose(len(values) * clip_seconds, video_seconds)
    return values if ends_with_video else values[:-1]


def _choose_clip_seconds(imported: ImportedResults, method: str, dimension: str, durations: Sequence[float]) -> float:
    """Return the length of a model's clips in one dimension.

    If it depends on VBench-Long's mode, the number of clips has to fit the `durations` of the videos, or else the
    number of clips in the other dimensions.
    """
    if dimension not in (*LONG_CLIP_DIMENSIONS, *SHARING_DIMENSIONS):
        return SHORT_CLIP_SECONDS
    counts = {}
    for (owner, name), videos in imported.clips.items():
        if owner == method and any(videos.values()):
            counts[name] = median(len(values) for values in videos.values() if values)
    short_counts = [count for name, count in counts.items() if name not in LONG_CLIP_DIMENSIONS]
    if not durations and not short_counts:
        return LONG_CLIP_SECONDS
    video_seconds = median(durations) if durations else SHORT_CLIP_SECONDS * max(short_counts)
    lengths = (SHORT_CLIP_SECONDS, LONG_CLIP_SECONDS)
    return min(lengths, key=lambda length: abs(math.log(counts[dimension] * length / video_seconds)))


def describe_untimed_videos(imported: ImportedResults) -> list[str]:
    """Return a sentence on the videos that VBench-Long split at scene changes, if there are any."""
    untimed = {key for videos in imported.clips.values() for key, values in videos.items() if not values}
    by_title = group_by((record for record in imported.records if record.key in untimed), lambda record: record.title)
    if not by_title:
        return []
    counts = join_words([f"{count_noun(len(records), 'video')} of {title}" for title, records in by_title.items()])
    return [f"Videos that were split at scene changes have no times, and thus no curve: {counts}."]
