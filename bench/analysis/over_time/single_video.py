"""Scores a single video just enough to say where it breaks.

Example:
    >>> scored, found = scored_breaks(Path("clip.mp4"))   # doctest: +SKIP
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from importlib.util import find_spec
from pathlib import Path
from typing import ClassVar

import numpy as np

from bench.analysis.over_time.breaks import Break, breaks_of
from generators.weights import MissingWeightsError, resolve_weights
from metrics.api import Accumulator, AssumedRate, Frames, Metric, MetricInfo, Score, Series
from metrics.errors import WeightsError, networks_for
from metrics.features.base import listed
from metrics.features.networks import transnet_version
from metrics.files import ScoredFile, score_file
from metrics.named import chosen_metrics
from metrics.stillness import Stillness
from metrics.vbench.consistency import SubjectConsistency

MEASURED = ("scuts", "exposure", "collapse")
"""Metrics without weights whose series show breaks, beside `stillness` without its flow."""

SUBJECT = "subject_consistency"
"""The metric whose series shows another subject."""

SUBJECT_WEIGHTS = "hub:facebook/dinov2-small"
"""A small network for it: VBench's takes four times as long."""

GLANCES = 2
"""Frames a second that the network looks at."""


def scored_breaks(
    video: Path,
    prompt: str = "",
    seams: Sequence[int] = (),
    profile: str = "",
    num_frames: int | None = None,
    *,
    networks: bool = True,
) -> tuple[ScoredFile, list[Break]]:
    """Returns the scores of a video file and its breaks, the surest first.

    Args:
        video: a video file or a folder of pictures.
        prompt: its text; empty leaves CLIP out.
        seams: first frame of every chunk but the first.
        profile: gives the settings of the metrics; empty for their defaults.
        num_frames: read no more than this many frames; None for all.
        networks: whether networks look for cuts and for another subject, too; they take most of the time.

    Raises:
        VideoError: it is not a readable video.
        SettingError: there is no such profile.
    """
    names = [
        *MEASURED,
        *(["tcuts"] if networks and transnet_version() != "missing" else []),
        *(["clip"] if prompt else []),
    ]
    metrics = chosen_metrics([Stillness(flow=""), *names], profile)
    if networks:
        metrics[SUBJECT] = _subject(profile)
    scored = score_file(video, metrics, prompt, seams, num_frames)
    rate = 0.0 if isinstance(scored.probe.fps, AssumedRate) else scored.probe.fps
    return scored, breaks_of({name: score.series for name, score in scored.scores.items()}, rate, seams)


def _subject(profile: str) -> Metric | WeightsError:
    """Returns subject consistency at a glance, with the network of a profile or a small one."""
    if profile:
        metric = chosen_metrics([SUBJECT], profile)[SUBJECT]
        return metric if isinstance(metric, WeightsError) else SubjectAtAGlance(metric)
    try:
        with networks_for(SUBJECT):
            if find_spec("torch") is None:  # weights that are fetched for the light installation are in vain
                raise ModuleNotFoundError(name="torch")
        return SubjectAtAGlance(SubjectConsistency(str(resolve_weights(SUBJECT_WEIGHTS))))
    except (MissingWeightsError, WeightsError) as missing:
        return WeightsError(str(missing))


@dataclass
class SubjectAtAGlance:
    """Subject consistency of a few frames a second; between them, its series are straight lines."""

    metric: Metric
    info: ClassVar[MetricInfo] = SubjectConsistency.info

    def begin(self, prompt: str, fps: float) -> Accumulator:
        """Returns a fresh accumulator for one video."""
        return _Glances(self.metric.begin(prompt, fps), max(1, round(fps / GLANCES)))

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Returns the value of a part of a video."""
        return self.metric.window(series, start, stop)


class _Glances:
    def __init__(self, accumulator: Accumulator, every: int) -> None:
        self._accumulator, self._every, self._num_frames = accumulator, every, 0

    def update(self, frames: Frames) -> None:
        self._accumulator.update(frames[-self._num_frames % self._every :: self._every])
        self._num_frames += len(frames)

    def compute(self, seams: Sequence[int] = ()) -> Score:
        score = self._accumulator.compute()
        series = {name: self._between(values) for name, values in score.series.items()}
        return replace(score, series=series)

    def _between(self, values: Sequence[float | None]) -> list[float | None]:
        """Returns a value for every frame but the first, as consistency has it."""
        seen = self._every * np.arange(1, len(values) + 1)
        known = np.array(values, dtype=np.float64)
        return listed(np.interp(np.arange(1, self._num_frames), seen, known)) if len(values) else []
