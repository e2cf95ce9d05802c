"""Collect the videos of a model, and hide the frames at which faults line up for a reason outside the model.

These reasons are prompt switches and a shared first chunk.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise

import numpy as np

from bench.analysis.metric_names import EXPOSURE
from bench.analysis.model_events.coincidence import NO_FRAME, Positions
from bench.analysis.model_events.fault_kinds import BREAKS, FAULTS, PAUSE_SECONDS, Fault
from bench.analysis.model_events.signals import Matrix, read_signals, stack_signals
from bench.analysis.results import Results
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from metrics.failures.break_types import ASSUMED_FPS, Array, SeriesByMetric
from metrics.failures.switches import CUT_TOLERANCE_SECONDS, TRANSITION_FRAMES, Switches
from metrics.packed_series import has_values, to_array

OPENING_SECONDS = 0.75
"""The first block of frames does not count, because models settle during it."""

APPEARANCE_SERIES = ("luma", "contrast", "saturation")
SAME_APPEARANCE = 0.005
"""Two videos show the same footage while these series of `exposure` differ by at most this much."""


@dataclass(frozen=True, eq=False)
class Video:
    """The signals and facts of one video that the pooling reads.

    Attributes:
        method: The model.
        prompt: The key of the prompt.
        fps: The frame rate, or 0 if it is unknown.
        num_frames: The number of frames.
        series: The stored series.
        breaks: The frames of its breaks, by kind.
        seams: The declared first frames of chunks.
        switches: The frames at which the prompt changes.
        first_chunk: The length of a declared first chunk that the model was given.
        shared_opening: The number of first frames that another video also shows.
        file_hash: The SHA-256 of its file, or "" if that is unknown.
        key: The key of its record.
    """

    method: str
    prompt: str
    fps: float
    num_frames: int
    series: SeriesByMetric
    breaks: Mapping[str, Sequence[int]] = field(default_factory=dict)
    seams: Sequence[int] = ()
    switches: Sequence[int] = ()
    first_chunk: int = 0
    shared_opening: int = 0
    file_hash: str = ""
    key: str = ""


@dataclass(frozen=True)
class VideoStack:
    """Videos of one frame rate, with a row per video in every array.

    Attributes:
        videos: The videos.
        fps: Their frame rate, or an assumed one.
        signals: Their signals by name.
        prompts: The index of each video's prompt.
        seams: The declared seams after the first chunk.
    """

    videos: Sequence[Video]
    fps: float
    signals: Mapping[str, Matrix]
    prompts: Positions
    seams: Positions

    @classmethod
    def of(cls, videos: Sequence[Video]) -> VideoStack:
        """Stack videos up to the length of the second longest, because nothing can line up with the rest."""
        fps = videos[0].fps or ASSUMED_FPS
        num_frames = sorted(video.num_frames for video in videos)[-2:][0]
        kinds = {kind for video in videos for kind in video.breaks}
        signals = stack_signals([_read_all_signals(video, kinds, fps) for video in videos], num_frames)
        _, prompts = np.unique([video.prompt for video in videos], return_inverse=True)
        own_seams = [[seam for seam in video.seams if video.first_chunk < seam < num_frames] for video in videos]
        seams = np.full((len(videos), max(map(len, own_seams))), NO_FRAME)
        for row, frames in zip(seams, own_seams, strict=True):
            row[: len(frames)] = frames
        return cls(videos, fps, signals, prompts, seams)

    def list_windows(self) -> list[tuple[Fault, int]]:
        """Return every fault that the signals can show, with each width of its windows."""
        faults = [fault for fault in FAULTS if fault.signals[0] in self.signals]
        return [(fault, width) for fault in faults for width in fault.list_widths(self.fps)]

    def measure(self, fault: Fault, width: int) -> Matrix:
        """Return the size of a fault in the window that starts at each frame, or NaN where it does not count."""
        sizes = fault.measure(self.signals, width, self.fps).copy()
        sizes[:, : round(OPENING_SECONDS * self.fps)] = np.nan
        radius = round(CUT_TOLERANCE_SECONDS * self.fps)
        for row, video in zip(sizes, self.videos, strict=True):
            row[: video.first_chunk + TRANSITION_FRAMES] = np.nan
            for switch in video.switches:
                row[max(0, switch - radius - width + 1) : switch + radius + 1] = np.nan
        return sizes

    def hide_shared_openings(self, sizes: Matrix) -> Matrix:
        """Return the sizes without an undeclared first chunk. Its end counts only as one of several periodic joins."""
        openings = np.array([video.shared_opening for video in self.videos])
        is_shared = np.arange(sizes.shape[1]) < openings[:, None] + TRANSITION_FRAMES
        return np.where(is_shared, np.float32(np.nan), sizes)


def collect_videos(results: Results, methods: Collection[str]) -> list[Video]:
    """Return every intact video of some models."""
    records = {
        index: record
        for index, record in enumerate(results.records)
        if record.status == "ok" and record.method in methods and not record.broken
    }
    shared_openings = _find_shared_openings(list(records.values()))
    breaks = _collect_breaks(results, records)
    return [
        Video(
            method=record.method,
            prompt=record.prompt_key,
            fps=stated_rate(record),
            num_frames=record.num_frames,
            series={name: score.series for name, score in record.scores.items()},
            breaks=breaks[index],
            seams=record.seams,
            switches=Switches.of(record).frames,
            first_chunk=results.shared_frames(record),
            shared_opening=shared_openings.get(record.key, 0),
            file_hash=record.video_sha256,
            key=record.key,
        )
        for index, record in records.items()
    ]


def _collect_breaks(results: Results, records: Mapping[int, Record]) -> dict[int, dict[str, list[int]]]:
    """Return the frames of the pooled breaks, by video and kind. A brief freeze is left to the signal of pauses."""
    kinds = [kind for fault in BREAKS for kind in fault.signals]
    breaks = results.breaks[results.breaks["kind"].isin(kinds) & results.breaks["video"].isin(records)]
    frames: dict[int, dict[str, list[int]]] = defaultdict(dict)
    for event in breaks.itertuples():
        record = records[event.video]
        is_brief = event.size <= max(PAUSE_SECONDS) * (stated_rate(record) or ASSUMED_FPS)
        is_pause = event.kind == "freeze" and is_brief and event.frame + event.size < record.num_frames - 1
        if not is_pause:
            frames[event.video].setdefault(event.kind, []).append(event.frame)
    return frames


def _read_all_signals(video: Video, kinds: Collection[str], fps: float) -> dict[str, Array]:
    """Return the signals of the stored series, and for each kind of break a signal that is 1 at its frames."""
    signals = read_signals(video.series, video.num_frames, fps)
    for kind in kinds:
        signals[kind] = np.isin(np.arange(video.num_frames), video.breaks.get(kind, ())).astype(np.float64)
    return signals


def _find_shared_openings(records: Sequence[Record]) -> dict[str, int]:
    """Return how many first frames a video shares with another one of its prompt or model, by record key.

    This concerns external videos and programs, which declare no first chunk. Videos that agree for most of their length
    are two versions of one video instead. Of a model's identical files, only the first is read, because only that one
    is pooled.
    """
    by_prompt: dict[tuple[str, int], list[Record]] = defaultdict(list)
    by_model: dict[str, list[Record]] = defaultdict(list)
    appearances = {}
    originals: dict[tuple[str, str], Record] = {}
    for record in records:
        originals.setdefault((record.method, record.video_sha256 or record.key), record)
    for record in originals.values():
        series = record.scores[EXPOSURE].series if EXPOSURE in record.scores else {}
        may_share_opening = bool(record.source) or (bool(record.calls) and not record.start)
        if may_share_opening and all(has_values(series, name) for name in APPEARANCE_SERIES):
            appearances[record.key] = np.array([to_array(series, name) for name in APPEARANCE_SERIES], np.float32)
            by_prompt[record.prompt_key, record.seed].append(record)
            by_model[record.method].append(record)

    shared_frames: dict[str, int] = {}
    for group in (*by_prompt.values(), *by_model.values()):
        for first, second in pairwise(group):
            half = min(appearances[first.key].shape[1], appearances[second.key].shape[1]) // 2
            distances = np.abs(appearances[first.key][:, :half] - appearances[second.key][:, :half]).max(axis=0)
            different_frames = np.flatnonzero(distances > SAME_APPEARANCE)
            if len(different_frames):
                for key in (first.key, second.key):
                    shared_frames[key] = max(shared_frames.get(key, 0), int(different_frames[0]))
    return shared_frames
