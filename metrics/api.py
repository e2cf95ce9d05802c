"""The interface of a metric: implement it to add a column to the table.

One that is a number per frame takes ten lines, see `metrics.PerFrame`. Any other is a dataclass decorated with
`@metric(...)`: its fields are its settings, and profiles set them by name (a field called `device` is filled from the
profile). `begin` returns a fresh accumulator for one video; the weights live in the metric and are loaded on the first
`begin`, the state lives in the accumulator. The score keeps per-frame series, and `window` reads any stretch of the
video out of them, so curves over time cost nothing.

Example:
    >>> import dataclasses
    >>> @metric(name="brightness", title="Brightness", unit="0..255", better="higher", version="1")
    ... @dataclasses.dataclass
    ... class Brightness:
    ...     '''Mean grey level.'''
    ...     def begin(self, prompt, fps):
    ...         return _Sum(self)
    ...     def window(self, series, start, stop):
    ...         return mean_or_none(series["grey"][start:stop])
    >>> class _Sum:
    ...     def __init__(self, metric):
    ...         self.metric, self.grey = metric, []
    ...     def update(self, frames):
    ...         self.grey += [float(f.mean()) for f in frames]
    ...     def compute(self, seams=()):
    ...         series = {"grey": self.grey}
    ...         return Score(self.metric.window(series, 0, len(self.grey)), {}, series)
    >>> accumulator = Brightness().begin("a prompt", fps=10.0)
    >>> accumulator.update(np.full((2, 4, 4, 3), 100, np.uint8))
    >>> accumulator.compute().value
    100.0
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import ClassVar, Literal, Protocol, TypeVar, runtime_checkable

import numpy as np
from numpy.typing import NDArray

__all__ = [
    "BESIDE",
    "DIRECTIONS",
    "INPUTS",
    "Accumulator",
    "AssumedFps",
    "Frames",
    "Metric",
    "MetricInfo",
    "Part",
    "PromptSchedule",
    "Score",
    "Series",
    "StyledPrompt",
    "SupportsBatchedWindows",
    "SupportsResolvedSettings",
    "mean_or_none",
    "metric",
    "row_means",
]

Frames = NDArray[np.uint8]
"""RGB video frames [T, H, W, 3], uint8 in 0..255, T >= 1: the only array that packages exchange."""

Series = Mapping[str, Sequence[float | None]]
"""Named per-frame, per-pair or per-event numbers of one video, plain lists that JSON can hold (None = undefined)."""

Part = float | int | str | bool | None

DIRECTIONS = ("lower", "higher", "neither")
"""Values of `better`."""

INPUTS = "prompt, fps"
"""What a metric may read beside the frames."""

BESIDE = "fps, reference"
"""Inputs of a metric that compares a video with that of a reference run; see `metrics.fidelity`."""


class PromptSchedule(str):
    """A prompt that changes during the video; as a string it is the first text, so that every metric can read it.

    `changes` holds (first frame, text) of every later one, by rising frame.

    Example:
        >>> text = ChangingText("rain", ((2, "sunshine"),))
        >>> text.upper(), text.texts, text.active_text_index(4)
        ('RAIN', ('rain', 'sunshine'), [0, 0, 1, 1])
    """

    changes: tuple[tuple[int, str], ...]

    def __new__(cls, first: str, changes: tuple[tuple[int, str], ...]) -> PromptSchedule:
        made = super().__new__(cls, first)
        made.changes = changes
        return made

    def __getnewargs__(self) -> tuple[str, tuple[tuple[int, str], ...]]:  # type: ignore[override]
        return str(self), self.changes

    def __repr__(self) -> str:
        return f"ChangingText({str(self)!r}, {self.changes!r})"

    @property
    def texts(self) -> tuple[str, ...]:
        """All texts in order, the first one included."""
        return (str(self), *(text for _, text in self.changes))

    def active_text_index(self, num_frames: int) -> list[int]:
        """Returns for each frame of a video the index in `texts` of the text that describes it."""
        return [sum(at <= frame for at, _ in self.changes) for frame in range(num_frames)]

    in_force = active_text_index  # the name of earlier releases, which plugins may call


class StyledPrompt(str):
    """A prompt with the phrase that names its style; as a string it is the prompt, so that every metric can read it.

    Example:
        >>> text = StyledText("a boat, Van Gogh style", "Van Gogh style")
        >>> text.upper(), text.style
        ('A BOAT, VAN GOGH STYLE', 'Van Gogh style')
    """

    style: str

    def __new__(cls, prompt: str, style: str) -> StyledPrompt:
        made = super().__new__(cls, prompt)
        made.style = style
        return made

    def __getnewargs__(self) -> tuple[str, str]:  # type: ignore[override]
        return str(self), self.style

    def __repr__(self) -> str:
        return f"StyledText({str(self)!r}, {self.style!r})"


class AssumedFps(float):
    """The rate assumed for a video that states none; as a number it is that rate, so that every metric can read it.

    Metrics whose value depends on the rate return None with a reason.

    Example:
        >>> AssumedRate(10.0) == 10.0, isinstance(10.0, AssumedRate)
        (True, False)
    """


@dataclass(frozen=True)
class MetricInfo:
    """Description of a metric, as `list metrics` prints it.

    Attributes:
        name: identifier on the command line: 1 to 64 lower case letters, digits, underscores.
        title: column head in tables.
        unit: unit of the value, such as "cuts" or "100 x cosine".
        better: "lower", "higher", or "neither" for a diagnosis that does not rank.
        version: changes whenever the same frames would give another value; stale scores are recomputed.
        definition: the measured quantity, in one line for readers of the table.
        package: installed distribution that decides the values, empty for none; its version is kept among the settings
            of a score, so that scores by another one are stale.
        reads: which of `INPUTS` decide the value, such as "fps"; empty for none. Where the user states another one, the
            score is stale.
        same_series: earlier versions whose stored series mean the same, so that scores over time are read from them.
    """

    name: str
    title: str
    unit: str
    better: Literal["lower", "higher", "neither"]
    version: str
    definition: str = ""
    package: str = ""
    reads: str = INPUTS
    same_series: tuple[str, ...] = ()


@dataclass(frozen=True)
class Score:
    """Result of a metric on one video.

    Attributes:
        value: the number in the table, or None where it is undefined.
        parts: named scalars and settings behind it (counts of unusual frames, mode, model, library versions).
        series: per-frame, per-pair or per-event values; their index convention is in the metric's docstring.
        reason: why `value` is None, in a sentence; empty otherwise.
    """

    value: float | None
    parts: Mapping[str, Part] = field(default_factory=dict)
    series: Series = field(default_factory=dict, repr=False)  # thousands of numbers would hide the score
    reason: str = ""


class Accumulator(Protocol):
    """State of one metric on one video; fresh per video, never reset.

    An accumulator receives its own copy of the frames. One that never modifies them can avoid that copy by setting the
    class attribute `preserves_frames = True`.
    """

    def update(self, frames: Frames) -> None:
        """Takes the next frames. How a video is cut into calls never changes the score."""
        ...

    def compute(self, seams: Sequence[int] = ()) -> Score:
        """Returns the score of all frames so far; called once, after the last `update`.

        Args:
            seams: first frame of every chunk but the first, where the maker of the video is known to have joined
                chunks; empty if unknown.
        """
        ...


class Metric(Protocol):
    """A measure of a video. The decorator `@metric` sets `info`."""

    info: ClassVar[MetricInfo]

    def begin(self, prompt: str, fps: float) -> Accumulator:
        """Returns a fresh accumulator for one video.

        Args:
            prompt: the text the video was made from; may be empty, and a metric that needs it then gives None.
            fps: frames per second, > 0; an `AssumedFps` where the video states none.
        """
        ...

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Returns the value of the metric on frames start <= i < stop of a video with this series, or None.

        Loads no weights and reads nothing but `series` and the metric's settings. On the whole video it equals
        `Score.value`.
        """
        ...


@runtime_checkable
class SupportsBatchedWindows(Protocol):
    """Optional second form of `Metric.window`, for reports of thousands of videos; a metric without it is complete."""

    def windows(self, series: Mapping[str, NDArray[np.float64]], start: int, stop: int) -> NDArray[np.float64]:
        """Returns what `window` returns for each of several videos, NaN for None.

        Args:
            series: arrays [videos, values] without undefined values.
            start: first frame.
            stop: the frame after the last one.
        """
        ...


@runtime_checkable
class SupportsResolvedSettings(Protocol):
    """Optional part of a metric whose settings do not say all that decides its values."""

    def resolved(self) -> Mapping[str, str]:
        """Returns what is stored with a score in place of the settings of these names, or beside them; loads nothing.

        Such as the meaning of a setting that is left to a model, or the version of a library behind one estimator.
        """
        ...


MetricT = TypeVar("M")


def metric(
    *,
    name: str,
    title: str,
    unit: str,
    better: Literal["lower", "higher", "neither"],
    version: str,
    definition: str = "",
    package: str = "",
    reads: str = INPUTS,
    same_series: tuple[str, ...] = (),
) -> Callable[[type[MetricT]], type[MetricT]]:
    """Declares a class as a metric: sets its `info` (see `MetricInfo` for the arguments).

    Raises:
        ValueError: `name` has other characters than allowed, `better` is not one of `DIRECTIONS`, or `reads` holds
            something else than `INPUTS`.
    """
    if not re.fullmatch("[a-z0-9_]{1,64}", name):
        raise ValueError(f"name {name!r}: give 1 to 64 lower case letters, digits and underscores")
    if better not in DIRECTIONS:
        raise ValueError(f"metric {name!r}: better must be one of {', '.join(DIRECTIONS)}, not {better!r}")
    if reads not in ("", "prompt", "fps", INPUTS, BESIDE):
        raise ValueError(f"metric {name!r}: reads must be {INPUTS!r}, one of them, or empty, not {reads!r}")
    info = MetricInfo(name, title, unit, better, version, definition, package, reads, same_series)

    def stamp(cls: type[MetricT]) -> type[MetricT]:
        cls.info = info  # type: ignore[attr-defined]
        return cls

    return stamp


def row_means(values: NDArray[np.float64]) -> NDArray[np.float64]:
    """Returns the mean of each row, NaN where there are no columns."""
    return values.mean(axis=1) if values.shape[1] else np.full(len(values), np.nan)


def mean_or_none(values: Sequence[float | None]) -> float | None:
    """Returns the arithmetic mean in float64, or None if there is no value or one of them is undefined."""
    if not values or any(v is None for v in values):
        return None
    return float(np.mean(np.asarray(values, dtype=np.float64)))
