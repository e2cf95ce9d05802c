"""Edit resets, loops, reversals and moving stills into real videos, and count the edits that are found in time."""

from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
import pandas as pd

from bench.analysis.temporal.break_detection import Break, find_breaks
from bench.studies.stability.labels import Label
from bench.validation.invariances import reencode
from metrics.api import Frames, Score
from metrics.continuity.repetition import SinkCollapse
from metrics.decoding.reader import VideoReader
from metrics.failures.break_types import Kind
from metrics.motion.stillness import Stillness
from metrics.scoring import VideoScorer

KINDS = ("loop", "repeat", "reversal", "moving_still")

LONGEST_SIDE = 320
"""Videos are downscaled to this limit."""

ONSET_SECONDS = 6
EDITED_SECONDS = 14
"""The time at which an edit begins, and the length of the edited video."""

EDITED_SOURCES = 10
TOLERANCE_SECONDS = 1.0


class Edit(NamedTuple):
    """An edited video, with the kind of break that it has from `ONSET_SECONDS` on."""

    name: str
    kind: Kind
    frames: Frames


def edit_video(frames: Frames, fps: float) -> Iterator[Edit]:
    """Yield edited versions of a video of at least `EDITED_SECONDS`."""
    onset = round(ONSET_SECONDS * fps)
    times = np.arange(round(EDITED_SECONDS * fps) - onset)

    def after_onset(tail: Frames) -> Frames:
        return np.concatenate([frames[:onset], tail])

    def fade_to(tail: Frames, seconds: float) -> Frames:
        video = after_onset(tail)
        for frame, weight in enumerate(np.linspace(0, 1, round(seconds * fps) + 2)[1:-1], start=onset):
            video[frame] = cv2.addWeighted(video[frame], weight, frames[frame], 1 - weight, 0)
        return video

    half = onset // 2
    faster = frames[np.rint(1.1 * times).astype(int)]
    still = frames[onset]
    yield Edit("reset over 0.25 s", "loop", fade_to(frames[times // 2], 0.25))
    yield Edit("hard loop", "repeat", after_onset(frames[half + times % (onset - half)]))
    yield Edit("cross-faded loop", "repeat", fade_to(frames[times % onset], 1.0))
    yield Edit("faster, paler loop", "repeat", after_onset(faster - faster // 8 + 24))
    yield Edit("reversal", "reversal", after_onset(frames[np.abs(onset - times)]))
    yield Edit(
        "panned still", "moving_still", after_onset(np.stack([move(still, 1.3, 0.015 * t) for t in times / fps]))
    )
    yield Edit(
        "zoomed still", "moving_still", after_onset(np.stack([move(still, 1 + 0.02 * t, 0) for t in times / fps]))
    )


def move(image: Frames, scale: float, shift: float) -> Frames:
    """Scale an image about its center, and shift it by a fraction of its width."""
    height, width = image.shape[:2]
    matrix = cv2.getRotationMatrix2D((width / 2, height / 2), 0, scale)
    matrix[0, 2] += shift * width
    return np.asarray(cv2.warpAffine(image, matrix, (width, height)), np.uint8)


def read_video(path: Path, seconds: float) -> tuple[Iterator[Frames], float]:
    """Return the first seconds of a video in downscaled chunks, and its frame rate."""
    reader = VideoReader(path, draft_side=LONGEST_SIDE)
    fps = reader.probe().fps
    return reader.frames(num_frames=round(seconds * fps)), fps


def score_chunks(chunks: Iterable[Frames], fps: float) -> dict[str, Score]:
    """Score a video with the two metrics that the rules read."""
    scorer = VideoScorer({"stillness": Stillness(flow=""), "collapse": SinkCollapse()}, "", fps)
    for frames in chunks:
        scorer.update(frames)
    return scorer.compute()


def find_alarms(chunks: Iterable[Frames], fps: float) -> list[Break]:
    """Return a video's breaks of the kinds in `KINDS`."""
    return [event for event in find_breaks(score_chunks(chunks, fps), fps) if event.kind in KINDS]


def measure_edits(labels: Sequence[Label], folder: Path) -> pd.DataFrame:
    """Return whether each edit is found in time after compression, for one moving video per source."""
    found_by_source: dict[str, dict[str, bool]] = {}
    for label in labels:
        if label.static > 0 or label.source in found_by_source or len(found_by_source) == EDITED_SOURCES:
            continue
        chunks, fps = read_video(folder / label.path, EDITED_SECONDS)
        frames = np.concatenate(list(chunks))
        if len(frames) < round(EDITED_SECONDS * fps):
            continue
        height, width = (side - side % 2 for side in frames.shape[1:3])  # H.264 needs even sides.
        found = found_by_source[label.source] = {}
        for edit in edit_video(frames[:, :height, :width], fps):
            alarms = find_alarms([reencode(edit.frames, crf=23)], fps)
            delays = [event.frame / fps - ONSET_SECONDS for event in alarms if event.kind == edit.kind]
            found[edit.name] = any(abs(delay) <= TOLERANCE_SECONDS for delay in delays)
    return pd.DataFrame(found_by_source).T
