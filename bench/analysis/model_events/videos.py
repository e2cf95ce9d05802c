"""Collect the sudden events of each video, without those that line up for a reason outside the model.

These reasons are prompt switches, a shared first chunk, keyframes, and frames that a rate conversion duplicated.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise

import numpy as np
from numpy.typing import NDArray

from bench.analysis.metric_names import EXPOSURE, STILLNESS
from bench.analysis.model_events.coincidence import Positions, mark_surroundings
from bench.analysis.results import Results
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from metrics.failures.findings import ASSUMED_FPS, NEIGHBORHOOD, Kind
from metrics.failures.switches import CUT_TOLERANCE_SECONDS, TRANSITION_FRAMES, Switches

MIN_LAYOUT_CHANGE = 0.1
"""A cut lowers the correlation of adjacent thumbnails by this much. A keyframe restores only finer detail.

Even at the strongest compression of H.264, nine keyframes in ten stay below 0.07.
"""

MAX_HOLD_SECONDS = 1.0
"""The longest time for which a rate conversion repeats a frame."""

DUPLICATE_DIFFERENCE = 1.0
"""The mean absolute difference, in gray levels, that compression leaves between a frame and its duplicate."""

APPEARANCE_SERIES = ("luma", "contrast", "saturation")
SAME_APPEARANCE = 0.005
"""Two videos show the same footage while these series of `exposure` differ by at most this much."""


@dataclass(frozen=True, eq=False)
class VideoEvents:
    """The events of one video.

    Attributes:
        method: The model.
        prompt: The key of the prompt.
        fps: The frame rate, or 0 if it is unknown.
        is_observed: For each frame, whether an event there counts.
        frames: The frames of the events, by kind.
    """

    method: str
    prompt: str
    fps: float
    is_observed: NDArray[np.bool_]
    frames: Mapping[Kind, Sequence[int]]

    def select(self, kinds: Collection[Kind]) -> Positions:
        """Return the frames of the events of these kinds that count."""
        frames = np.array([frame for kind in kinds for frame in self.frames.get(kind, ())], np.int64)
        return np.unique(frames[self.is_observed[frames]])


def collect_video_events(results: Results, methods: Collection[str]) -> list[VideoEvents]:
    """Return the events of every finished video of some models."""
    frames_by_video: dict[int, dict[Kind, list[int]]] = defaultdict(dict)
    for event in results.breaks[results.breaks["method"].isin(methods)].itertuples():
        record = results.records[event.video]
        if event.frame < record.num_frames and not _is_caused_by_file(record, event.kind, event.frame, event.size):
            frames_by_video[event.video].setdefault(event.kind, []).append(event.frame)

    shared_openings = _find_shared_openings(results.records)
    videos = []
    for index, record in enumerate(results.records):
        if record.status != "ok" or record.method not in methods:
            continue
        fps = stated_rate(record)
        switch_radius = round(CUT_TOLERANCE_SECONDS * (fps or ASSUMED_FPS))
        is_observed = ~mark_surroundings(Switches.of(record).frames, switch_radius, record.num_frames)
        first_own_frame = max(results.shared_frames(record), shared_openings.get(record.key, 0))
        is_observed[: first_own_frame + TRANSITION_FRAMES] = False
        videos.append(VideoEvents(record.method, record.prompt_key, fps, is_observed, frames_by_video[index]))
    return videos


def _is_caused_by_file(record: Record, kind: Kind, frame: int, size: float) -> bool:
    """Return whether compression or a rate conversion explains a break."""
    max_hold = round(MAX_HOLD_SECONDS * (stated_rate(record) or ASSUMED_FPS))
    if kind == "freeze":
        return size < max_hold
    if kind != "cut" or STILLNESS not in record.scores:
        return False
    series = record.scores[STILLNESS].series
    pair = frame - 1
    if series.get("correlation") and _keeps_layout(series["correlation"], pair):
        return True
    return bool(series.get("difference")) and _is_step_between_duplicates(series["difference"], pair, max_hold)


def _keeps_layout(correlation: Sequence[float | None], pair: int) -> bool:
    usual = np.median(_read_neighbors(correlation, pair, NEIGHBORHOOD))
    return bool(usual - (correlation[pair] or 0.0) < MIN_LAYOUT_CHANGE)


def _is_step_between_duplicates(difference: Sequence[float | None], pair: int, max_hold: int) -> bool:
    """Return whether most nearby frames are duplicates, and another step between them is about as large."""
    neighbors = _read_neighbors(difference, pair, max_hold)
    has_similar_step = neighbors.max(initial=0.0) >= (difference[pair] or 0.0) / 2
    return bool(has_similar_step and np.mean(neighbors <= DUPLICATE_DIFFERENCE) >= 0.5)


def _read_neighbors(values: Sequence[float | None], index: int, radius: int) -> NDArray[np.float64]:
    before = values[max(0, index - radius) : index]
    after = values[index + 1 : index + radius + 1]
    return np.array([*before, *after], np.float64)


def _find_shared_openings(records: Sequence[Record]) -> dict[str, int]:
    """Return how many first frames an external video shares with another one of its prompt or model, by record key.

    External videos do not declare a first chunk. Videos that agree for most of their length are two versions of one
    video instead.
    """
    by_prompt: dict[tuple[str, int], list[Record]] = defaultdict(list)
    by_model: dict[str, list[Record]] = defaultdict(list)
    appearances = {}
    for record in records:
        series = record.scores[EXPOSURE].series if EXPOSURE in record.scores else {}
        if record.source and all(series.get(name) for name in APPEARANCE_SERIES):
            appearances[record.key] = np.array([series[name] for name in APPEARANCE_SERIES], np.float64)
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
