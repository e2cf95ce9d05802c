"""The metric interface. Implement it to add a column to the results table.

A metric that averages one number per frame only needs to subclass `metrics.PerFrame`, or `metrics.PerPair` for one
number per pair of neighboring frames. Any other metric is a dataclass decorated with `@metric(...)`. Its fields are its
settings, which profiles set by name. A field named `device` is filled in from the profile.

`begin` returns a new accumulator for each video. The metric owns the weights and loads them on the first call, and the
accumulator owns the per-video state. A score includes per-frame series. `window` computes the score of any frame range
from these series, so curves over time do not require scoring the video again.

Example:
    >>> import dataclasses
    >>> @metric(name="brightness", title="Brightness", unit="0..255", better="higher", version="1")
    ... @dataclasses.dataclass
    ... class Brightness:
    ...     '''Mean gray level.'''
    ...     def begin(self, prompt, fps):
    ...         return _Sum(self)
    ...     def window(self, series, start, stop):
    ...         return mean_or_none(series["gray"][start:stop])
    >>> class _Sum:
    ...     def __init__(self, metric):
    ...         self.metric, self.gray = metric, []
    ...     def update(self, frames):
    ...         self.gray += [float(f.mean()) for f in frames]
    ...     def compute(self, seams=()):
    ...         series = {"gray": self.gray}
    ...         return Score(self.metric.window(series, 0, len(self.gray)), {}, series)
    >>> accumulator = Brightness().begin("a prompt", fps=10.0)
    >>> accumulator.update(np.full((2, 4, 4, 3), 100, np.uint8))
    >>> accumulator.compute().value
    100.0
"""

import math
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import ClassVar, Literal, Protocol, TypeGuard, get_args, runtime_checkable

import numpy as np
from numpy.typing import NDArray

from metrics.errors import SettingError

__all__ = [
    "DEFAULT_INPUTS",
    "DIRECTIONS",
    "REFERENCE_INPUTS",
    "Accumulator",
    "AssumedFps",
    "Frames",
    "Metric",
    "MetricInfo",
    "Onset",
    "Part",
    "Prefix",
    "PromptSchedule",
    "Score",
    "Series",
    "StyledPrompt",
    "SupportsBatchedWindows",
    "SupportsPrefix",
    "SupportsResolvedSettings",
    "mean_or_none",
    "metric",
    "onset_parts",
    "row_means",
]

Frames = NDArray[np.uint8]
"""RGB video frames: uint8 [T, H, W, 3] with T >= 1. All packages exchange videos in this format."""

Series = Mapping[str, Sequence[float | None]]
"""Per-frame, per-pair or per-event values of one video by name, as JSON-serializable lists. None means undefined."""

Part = float | int | str | bool | None
"""A scalar in `Score.parts`."""

DIRECTIONS = ("lower", "higher", "neither")
"""The valid values of `MetricInfo.better`."""

DEFAULT_INPUTS = "prompt, fps"
"""The default of `MetricInfo.reads`: the score may depend on the prompt and on the frame rate."""

REFERENCE_INPUTS = "fps, reference"
"""The value of `MetricInfo.reads` for a full-reference metric. See `metrics.reference.fidelity`."""

_OPTIONAL_INPUTS = ("prompt", "fps", "switches")


class PromptSchedule(str):
    """A prompt that changes during the video.

    As a string it equals the first prompt, so metrics that do not support schedules can still use it.

    Attributes:
        changes: The first frame and the text of each later prompt, in frame order. These frames delimit the segments
            that are scored against each prompt. Empty if one scoring prompt describes all segments.
        switch_frames: The frame at which each later prompt takes effect. Use it for anything measured at a switch. It
            defaults to the frames of `changes`. LongLive's segments start at 160, 320, ..., but it switches at 165,
            321, ..., because it generates frames in blocks.
        cuts: The frames in `switch_frames` at which the prompt asks for a cut.

    Example:
        >>> prompt = PromptSchedule("rain", ((2, "sunshine"),))
        >>> prompt.upper(), prompt.texts, prompt.active_text_index(4), prompt.switch_frames
        ('RAIN', ('rain', 'sunshine'), [0, 0, 1, 1], (2,))
    """

    changes: tuple[tuple[int, str], ...]
    cuts: tuple[int, ...]
    switch_frames: tuple[int, ...]

    def __new__(
        cls,
        first: str,
        changes: tuple[tuple[int, str], ...],
        cuts: Iterable[int] = (),
        switch_frames: Iterable[int] | None = None,
    ) -> PromptSchedule:
        instance = super().__new__(cls, first)
        instance.changes = changes
        instance.cuts = tuple(cuts)
        instance.switch_frames = tuple(at for at, _ in changes) if switch_frames is None else tuple(switch_frames)
        check_switches(len(changes) or len(instance.switch_frames), instance.switch_frames, instance.cuts)
        return instance

    def __getnewargs__(self) -> tuple[object, ...]:  # type: ignore[override]
        return str(self), self.changes, self.cuts, self.switch_frames

    def __repr__(self) -> str:
        arguments = [repr(str(self)), repr(self.changes)]
        if self.cuts:
            arguments.append(f"cuts={self.cuts}")
        if self.switch_frames != tuple(at for at, _ in self.changes):
            arguments.append(f"switch_frames={self.switch_frames}")
        return f"PromptSchedule({', '.join(arguments)})"

    @property
    def texts(self) -> tuple[str, ...]:
        """All prompts in order, including the first."""
        return (str(self), *(text for _, text in self.changes))

    def active_text_index(self, num_frames: int) -> list[int]:
        """Return, for each frame, the index in `texts` of the prompt that applies to it."""
        return [sum(at <= frame for at, _ in self.changes) for frame in range(num_frames)]


def has_several_texts(prompt: str) -> TypeGuard[PromptSchedule]:
    """Return whether the segments of a video are scored against different entries of a schedule."""
    return isinstance(prompt, PromptSchedule) and bool(prompt.changes)


def check_switches(num_changes: int, switch_frames: Sequence[int], cuts: Sequence[int]) -> None:
    """Raise SettingError unless each prompt change has one switch frame, and each cut is at a switch."""
    if len(switch_frames) != num_changes:
        raise SettingError(
            f"got {len(switch_frames)} switch frames for {num_changes} prompt changes; give one for each"
        )
    if not set(cuts) <= set(switch_frames):
        raise SettingError(f"the cuts {list(cuts)} must be among the switch frames {list(switch_frames)}")


class StyledPrompt(str):
    """A prompt together with the phrase that names its style. As a string it equals the whole prompt.

    Example:
        >>> prompt = StyledPrompt("a boat, Van Gogh style", "Van Gogh style")
        >>> prompt.upper(), prompt.style
        ('A BOAT, VAN GOGH STYLE', 'Van Gogh style')
    """

    style: str

    def __new__(cls, prompt: str, style: str) -> StyledPrompt:
        instance = super().__new__(cls, prompt)
        instance.style = style
        return instance

    def __getnewargs__(self) -> tuple[str, str]:  # type: ignore[override]
        return str(self), self.style

    def __repr__(self) -> str:
        return f"StyledPrompt({str(self)!r}, {self.style!r})"


class AssumedFps(float):
    """A fallback frame rate for a video that does not specify one. It behaves like a float.

    Metrics that depend on the frame rate check for this type and return an undefined score.

    Example:
        >>> AssumedFps(10.0) == 10.0, isinstance(10.0, AssumedFps)
        (True, False)
    """


OnsetKind = Literal["colour", "exposure", "sharpness", "noise", "structure", "text", "identity"]
"""The kinds of breaks that persist once they have started."""


@dataclass(frozen=True)
class Onset:
    """Declares that a metric finds the frame from which a video has a lasting fault, which reports list as a break.

    The metric gives that frame in `Score.parts`; see `onset_parts`.

    Attributes:
        kind: The kind of break.
        threshold: The score at which the metric starts to report an onset. A break is more certain the further the
            score is beyond it.
        label: The name that readers see. Defaults to `kind`.
        unit: The words that follow the score in a list of breaks. Defaults to the metric's unit.
    """

    kind: OnsetKind
    threshold: float
    label: str = ""
    unit: str = ""

    def __post_init__(self) -> None:
        if self.kind not in get_args(OnsetKind):
            raise SettingError(f"unknown kind of onset {self.kind!r}. Available: {', '.join(get_args(OnsetKind))}")
        if not 0 < self.threshold < math.inf:
            raise SettingError(f"the threshold of an onset must be a number above 0, not {self.threshold!r}")
        if not (self.label + self.unit).isprintable():
            raise SettingError("the label and the unit of an onset must each be a single line of printable text")


def onset_parts(frame: int | None, fps: float) -> dict[str, Part]:
    """Return the entries of `Score.parts` that state an onset. `frame` is None if the video has no onset.

    Example:
        >>> onset_parts(20, fps=8.0)
        {'onset_frame': 20, 'onset_seconds': 2.5}
    """
    if frame is None or isinstance(fps, AssumedFps):
        return {"onset_frame": frame, "onset_seconds": None}
    return {"onset_frame": frame, "onset_seconds": frame / fps}


@dataclass(frozen=True)
class MetricInfo:
    """The description of a metric, as printed by `list metrics` and stored in results folders.

    Attributes:
        name: Identifier on the command line: 1 to 64 lowercase letters, digits and underscores.
        title: Column header in tables.
        unit: Unit of the value, such as "cuts" or "100 x cosine".
        better: "lower", "higher", or "neither" for a diagnostic metric that does not rank models.
        version: Change it whenever the same frames would get a different value. Scores of other versions are
            recomputed.
        definition: A one-line explanation for readers of the results table.
        package: An installed distribution that affects the values, if any. Its version is stored with each score, and
            scores from a different version are recomputed.
        reads: The comma-separated inputs other than the frames that affect the value: any of "prompt", "fps" and
            "switches" (the `switch_frames` and `cuts` of a `PromptSchedule`, without its texts). A score is recomputed
            when one of them changes. Use `inputs` to test for an input.
        same_series: Earlier versions whose stored series have the same meaning, so that `window` can still use them.
        resolution: The smallest difference between two means that the metric can resolve, in its unit. A regression
            gate ignores smaller losses.
        large_loss: A loss of this size, in its unit, makes a regression gate inconclusive if it is not significant.
            With 0, a loss is large relative to the spread between prompts.
        onset: The break that starts at the metric's onset, or None if the metric reports no such break.
        position: The place among the leading columns of a report, where lower numbers come first. With None, the
            column follows them.
        is_plugin: Whether the class is defined outside this package. `@metric` sets it. Use `is_built_in` to test it.

    A built-in metric declares its limits, its onset and its position on its card. See `metrics.cards.apply_card`.
    """

    name: str
    title: str
    unit: str
    better: Literal["lower", "higher", "neither"]
    version: str
    definition: str = ""
    package: str = ""
    reads: str = DEFAULT_INPUTS
    same_series: tuple[str, ...] = ()
    resolution: float = 0.0
    large_loss: float = 0.0
    onset: Onset | None = None
    position: int | None = None
    is_plugin: bool = field(default=False, compare=False)

    @property
    def is_built_in(self) -> bool:
        """False for a plugin, even if it has the name of a built-in metric."""
        has_file_hash = "+" in self.version  # the only mark of a plugin in some stored results
        return not self.is_plugin and not has_file_hash

    @property
    def inputs(self) -> frozenset[str]:
        """The names in `reads` as a set. `reads` itself is a string, because results folders store it."""
        return _parse_inputs(self.reads)

    @property
    def needs_reference(self) -> bool:
        """True for a full-reference metric, which compares a video with a reference video."""
        return "reference" in self.inputs


def _parse_inputs(reads: str | Iterable[str]) -> frozenset[str]:
    """Return the input names in a comma-separated string or a collection."""
    return frozenset(reads.replace(",", " ").split() if isinstance(reads, str) else reads)


@dataclass(frozen=True)
class Score:
    """The result of one metric on one video.

    Attributes:
        value: The score, or None if it is undefined.
        parts: Details of the score by name, such as counts of unusual frames, settings and library versions.
        series: Per-frame, per-pair or per-event values. Each metric's docstring describes its series.
        reason: A sentence that explains why `value` is None. Empty otherwise.
    """

    value: float | None
    parts: Mapping[str, Part] = field(default_factory=dict)
    series: Series = field(default_factory=dict)
    reason: str = ""

    def __repr__(self) -> str:
        """Show numbers with four significant digits, and leave out the series, which would hide the score."""

        def shorten(value: Part) -> Part:
            return float(f"{value:.4g}") if isinstance(value, float) else value

        parts = {name: shorten(part) for name, part in self.parts.items()}
        return f"Score(value={shorten(self.value)!r}, parts={parts!r}, reason={self.reason!r})"


class Accumulator(Protocol):
    """The state of one metric on one video. Each video gets a new accumulator.

    An accumulator receives its own copy of the frames. One that never modifies them can avoid that copy by setting the
    class attribute `preserves_frames = True`.
    """

    def update(self, frames: Frames) -> None:
        """Process the next frames. The score must not depend on how the video is split into calls."""

    def compute(self, seams: Sequence[int] = ()) -> Score:
        """Return the score of the video. Called once, after the last `update`.

        Args:
            seams: The first frame of every chunk except the first, if the video was generated in chunks. Empty if
                unknown. They are passed here because they are known only when the video is complete.
        """


class Metric(Protocol):
    """A video metric. The `@metric` decorator sets `info`."""

    info: ClassVar[MetricInfo]

    def begin(self, prompt: str, fps: float) -> Accumulator:
        """Return a new accumulator for one video.

        Args:
            prompt: The video's prompt. If it is empty, a metric that needs a prompt returns an undefined score.
            fps: The frame rate, greater than 0. An `AssumedFps` if the video does not specify one.
        """

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Compute the score of frames start <= i < stop from a video's series, or None if it is undefined.

        This must use only `series` and the metric's settings, and must not load weights. For the whole video, the
        result equals `Score.value`.
        """


@runtime_checkable
class SupportsBatchedWindows(Protocol):
    """An optional, vectorized form of `Metric.window` that speeds up reports on thousands of videos."""

    def windows(self, series: Mapping[str, NDArray[np.float64]], start: int, stop: int) -> NDArray[np.float64]:
        """Compute `window` for several videos at once. Undefined scores are NaN.

        Args:
            series: Arrays of shape [videos, values] that contain no undefined values.
            start: The first frame.
            stop: One past the last frame.
        """


@dataclass(frozen=True)
class Prefix:
    """The first frames of a scored video.

    Attributes:
        num_frames: The length of the prefix.
        fps: The frame rate. An `AssumedFps` if the video does not specify one.
        value: The result of `Metric.window` for the prefix.
        series: The series without the values of later frames. A series is cut if it has one value per frame, per frame
            pair, or per entry of a series `frame` of frame indices. Other series are unchanged.
        full_score: The stored score of the whole video.
        full_num_frames: The length of the whole video.
    """

    num_frames: int
    fps: float
    value: float
    series: Series
    full_score: Score
    full_num_frames: int


@runtime_checkable
class SupportsPrefix(Protocol):
    """An optional interface that keeps a metric's `parts`, such as its onset, when a report shortens a video."""

    def score_prefix(self, prefix: Prefix) -> Score:
        """Return the score of a video's first frames, with the `parts` that the series give. Must not load weights."""


@runtime_checkable
class SupportsResolvedSettings(Protocol):
    """An optional interface for a metric whose values depend on more than its literal settings."""

    def resolved(self) -> Mapping[str, str]:
        """Return entries that replace or extend the settings stored with a score. Must not load weights.

        Examples are the effective value of a setting whose default depends on the model, and the version of the library
        that implements a flow estimator.
        """


def metric[MetricT](
    *,
    name: str,
    title: str,
    unit: str,
    better: Literal["lower", "higher", "neither"],
    version: str,
    definition: str = "",
    package: str = "",
    reads: str | Iterable[str] = DEFAULT_INPUTS,
    same_series: tuple[str, ...] = (),
    resolution: float = 0.0,
    large_loss: float = 0.0,
    onset: Onset | None = None,
    position: int | None = None,
) -> Callable[[type[MetricT]], type[MetricT]]:
    """Declare a class as a metric by setting its `info` attribute. See `MetricInfo` for the arguments.

    `reads` may be a collection of input names, such as `{"prompt", "fps"}`, or a comma-separated string.

    Raises:
        SettingError: If an argument is invalid. This is both a `MetricError` and a `ValueError`.
    """
    if not re.fullmatch("[a-z0-9_]{1,64}", name):
        raise SettingError(f"invalid metric name {name!r}: use 1 to 64 lowercase letters, digits and underscores")
    if better not in DIRECTIONS:
        raise SettingError(f"metric {name!r}: better must be one of {', '.join(DIRECTIONS)}, not {better!r}")
    inputs = _parse_inputs(reads) if isinstance(reads, Iterable) else None
    if inputs is None or not (inputs <= set(_OPTIONAL_INPUTS) or inputs == _parse_inputs(REFERENCE_INPUTS)):
        raise SettingError(f"metric {name!r}: reads must be any of {', '.join(_OPTIONAL_INPUTS)}, not {reads!r}")
    for option, limit in (("resolution", resolution), ("large_loss", large_loss)):
        if not 0 <= limit < math.inf:
            raise SettingError(f"metric {name!r}: {option} must be a number of 0 or more, not {limit!r}")
    if not isinstance(onset, Onset | None):
        raise SettingError(f"metric {name!r}: onset must be a metrics.Onset, not {onset!r}")
    stored_reads = ", ".join(key for key in (*_OPTIONAL_INPUTS, "reference") if key in inputs)

    def decorate(cls: type[MetricT]) -> type[MetricT]:
        cls.info = MetricInfo(  # type: ignore[attr-defined]
            name=name,
            title=title,
            unit=unit,
            better=better,
            version=version,
            definition=definition,
            package=package,
            reads=stored_reads,
            same_series=same_series,
            resolution=resolution,
            large_loss=large_loss,
            onset=onset,
            position=position,
            is_plugin=not cls.__module__.startswith("metrics."),
        )
        return cls

    return decorate


def row_means(values: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return the mean of each row of a 2-D array, or NaN if the rows are empty."""
    return values.mean(axis=1) if values.shape[1] else np.full(len(values), np.nan)


def mean_or_none(values: Sequence[float | None]) -> float | None:
    """Return the mean in float64, or None if `values` is empty or contains None."""
    if not values or any(v is None for v in values):
        return None
    return float(np.mean(np.asarray(values, dtype=np.float64)))
