"""Evaluation protocols: the `[table]` and `[[published]]` sections of a profile, which describe a published table.

Example:
    >>> protocol = get_protocol(load_profile("reward-forcing-60s"))
    >>> protocol.columns["drift"].metric, protocol.columns["drift"].reading
    ('imaging_quality', 'std_2s_sample')
    >>> protocol.published[0].rows["SkyReels-V2"]["total"]
    75.94
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Annotated, Any, Literal

import msgspec
from msgspec import Meta, Struct

from bench._system.console import join_words, log_message
from bench.config.profile import Profile, convert_setting, load_profile, packaged_profiles
from bench.config.profile_sections import Settings
from bench.config.prompt import prompts_fingerprint
from bench.errors import ConfigError
from metrics.aggregation.helios import THRESHOLDS
from metrics.aggregation.totals import Formula
from metrics.vbench.dimensions import DIMENSIONS, LONG, QUALITY, SEMANTIC, build_total_formula

VBENCH_TOTALS = {"quality": QUALITY, "semantic": SEMANTIC, "long": LONG}
"""The dimensions in each VBench total, by the value of a total's `vbench` key. That key may also list dimensions."""

MOVING = "moving"
"""The reading of a column that shows the fraction of videos that VBench classifies as dynamic."""


class Column(Struct, frozen=True, forbid_unknown_fields=True):
    """A column of a published table.

    Attributes:
        title: The column's header.
        metric: The metric that measures it. Empty for totals, and for values that can only be imported.
        reading: How the metric is aggregated over time; see `bench.analysis.temporal.windows`. "moving" is the
            fraction of videos that move.
        segment: The segment's number, from 1, if `reading` is "segment".
        times: The factor by which the metric's mean is multiplied.
        speed: For a speed column: "throughput" is new frames per second over the whole video, and "latency" is the
            time in seconds until the first new frames.
        rated: The Helios dimension whose rating from 1 to 10 replaces the mean; empty for none.
        decimals: The number of decimals in the published table.
        note: How our measurement differs from the paper's; empty if it does not.
        part: The detail of each video's score (a key of its `parts`) that is averaged instead of the score.
    """

    title: str
    metric: str = ""
    reading: str = "video"
    segment: int = 0
    times: float = 1.0
    speed: Literal["", "throughput", "latency"] = ""
    rated: str = ""
    decimals: int = 2
    note: str = ""
    part: str = ""

    def __post_init__(self) -> None:
        if self.part and self.reading != "video":
            raise ValueError("`part` describes a whole video, so it cannot be combined with `reading`")


class VideoRequirements(Struct, frozen=True, forbid_unknown_fields=True):
    """The requirements that a protocol places on videos. A value is zero or empty if no source specifies it.

    Attributes:
        prompts: Descriptions of the accepted prompt lists, by `prompts_fingerprint`.
        number: The number of prompts.
        per_prompt: The number of videos per prompt.
        frames: The video lengths in frames.
        seconds: The accepted durations, if `frames` is not specified. Each duration has its own table.
        from_seconds: The minimum duration.
        under_seconds: The exclusive maximum duration.
        fps: The frame rate.
        size: The width and height.
        shorter_side: The height of landscape videos, if the source gives only that: 480 for 480p.
        gpu: A word in the name of the GPU on which speed was measured.
        selected_from: The `prompts_fingerprint` of a longer list from which the protocol selects its prompts.
        selected_lines: The positions of the protocol's prompts in that list, counted from 0.
    """

    prompts: Mapping[str, str] = msgspec.field(default_factory=dict)
    number: int = 0
    per_prompt: int = 0
    frames: tuple[int, ...] = ()
    seconds: tuple[float, ...] = ()
    from_seconds: float = 0.0
    under_seconds: float = 0.0
    fps: float = 0.0
    size: tuple[int, ...] = ()
    shorter_side: int = 0
    gpu: str = ""
    selected_from: str = ""
    selected_lines: tuple[Annotated[int, Meta(ge=0)], ...] = ()

    def select_lines(self, texts: Sequence[str]) -> tuple[int, ...]:
        """Return the positions of the protocol's prompts if `texts` is the list that it selects from, or else ()."""
        if not self.selected_from or prompts_fingerprint(texts) != self.selected_from:
            return ()
        if max(self.selected_lines, default=0) >= len(texts):
            raise ConfigError(f"table.asked.selected_lines must be below {len(texts)}, the length of the prompt list")
        return self.selected_lines


class PublishedRows(Struct, frozen=True):
    """The results in one published table.

    Attributes:
        source: The paper and table number.
        rows: Values by model and then by column. Values that were not published are absent.
        videos: The format of these videos, if the source is more specific than the protocol.
        groups: The models in each group, if the table has groups.
    """

    source: str
    rows: Mapping[str, Mapping[str, float]]
    videos: VideoRequirements = msgspec.field(default_factory=VideoRequirements)
    groups: Mapping[str, tuple[str, ...]] = msgspec.field(default_factory=dict)


@dataclass(frozen=True)
class Protocol:
    """An evaluation protocol: requirements on the videos, columns, totals and published results.

    Attributes:
        name: The name of the profile.
        title: The title of the table.
        columns: The columns by name, in order.
        totals: The formulas of the total columns. Each follows the totals that it uses.
        full: The maximum score, such as 100 for percentages.
        asked: The requirements on the videos.
        unknown: Details that no source specifies.
        differs: Ways in which our computation always differs from the source.
        published: The published results.
        own_prompts: Whether each column averages only the videos whose prompt has the tag "dimension:COLUMN".
        notes: Sentences that are printed below the table.
    """

    name: str
    title: str
    columns: Mapping[str, Column]
    totals: tuple[Formula, ...]
    full: float
    asked: VideoRequirements
    unknown: tuple[str, ...]
    differs: tuple[str, ...]
    published: tuple[PublishedRows, ...]
    own_prompts: bool = False
    notes: tuple[str, ...] = ()

    def get_title(self, name: str) -> str:
        """Return the title of a column, or the name itself if the table has no such column."""
        return self.columns[name].title if name in self.columns else name


def packaged_protocols() -> dict[str, Protocol]:
    """Return the built-in protocols by profile name."""
    protocols = {name: get_protocol(load_profile(name)) for name in packaged_profiles()}
    return {name: protocol for name, protocol in protocols.items() if protocol is not None}


def get_protocol(profile: Profile) -> Protocol | None:
    """Return a profile's protocol, or None if the profile has no `[table]`."""
    return read_protocol(profile.name, profile.table, profile.published)


def check_protocol(profile: Profile, *, is_fatal: bool) -> None:
    """Report the mistakes in a profile's protocol before any work. A total that cannot have a value gets a warning.

    Raises:
        ConfigError: A key or value is invalid, and that `is_fatal`. Otherwise it gets a warning too.
    """
    try:
        protocol = get_protocol(profile)
    except ConfigError as error:
        if is_fatal:
            raise
        log_message(f"warning: {error}. Correct the profile and repeat this call before you write a report.")
        return
    for problem in _describe_unknown_terms(protocol) if protocol else ():
        log_message(f"warning: profile {profile.name}: {problem}")


def _describe_unknown_terms(protocol: Protocol) -> Iterator[str]:
    total_names = {formula.name for formula in protocol.totals}
    known = [name for name, column in protocol.columns.items() if column.metric or name not in total_names]
    for formula in protocol.totals:
        if unknown := [repr(name) for name in formula.weights if name not in known]:
            yield (
                f"table.totals.{formula.name} will have no value, because it uses {join_words(unknown)}. A total can "
                f"use only plain columns and the totals above it: {', '.join(known) or 'none'}."
            )
        known.append(formula.name)


def get_requirements(table: Settings) -> VideoRequirements:
    """Return the requirements in the section `[table]` of a profile. There are none if the section is empty."""
    requirements: VideoRequirements = convert_setting(
        VideoRequirements, _wrap_single_lengths(table.get("asked", {})), "table.asked"
    )
    return requirements


def read_protocol(name: str, table: Settings, published: Sequence[Settings]) -> Protocol | None:
    """Parse a protocol from the sections of the profile `name`. Return None if `table` is empty.

    Raises:
        ConfigError: A key or value is invalid.
    """
    if not table:
        return None
    try:
        section = convert_setting(_Table, {**table, "asked": _wrap_single_lengths(table.get("asked", {}))}, "table")
        for column in section.columns.values():
            if column.rated not in ("", *THRESHOLDS):
                available = ", ".join(THRESHOLDS)
                raise ConfigError(f"table.columns: unknown dimension rated = {column.rated!r}. Available: {available}")
        totals = [_build_formula(total_name, total, section.full) for total_name, total in section.totals.items()]
        return Protocol(
            name=name,
            title=section.title or name,
            columns=section.columns,
            totals=tuple(totals),
            full=section.full,
            asked=section.asked,
            unknown=section.unknown,
            differs=section.differs,
            published=tuple(_parse_published(rows, section.columns) for rows in published),
            own_prompts=section.own_prompts,
            notes=section.notes,
        )
    except ConfigError as error:
        raise ConfigError(f"profile {name}: {error}") from None


def is_same_table(first: Settings, second: Settings) -> bool:
    """Return whether two `[table]` sections define the same protocol.

    Runs store this section, and releases may reword its descriptions, so these are ignored.
    """
    return _strip_descriptions(first) == _strip_descriptions(second)


def _strip_descriptions(table: Settings) -> object:
    stripped = {key: value for key, value in table.items() if key not in ("unknown", "differs", "notes")}
    columns = table.get("columns")
    if isinstance(columns, Mapping):
        stripped["columns"] = {
            name: {**column, "note": ""} if isinstance(column, Mapping) else column for name, column in columns.items()
        }
    requirements = table.get("asked")
    if isinstance(requirements, Mapping) and isinstance(requirements.get("prompts"), Mapping):
        stripped["asked"] = {**requirements, "prompts": sorted(requirements["prompts"])}
    return stripped


class _Total(Struct, frozen=True, forbid_unknown_fields=True):
    """A total in `[table.totals]`: either a VBench total or a weighted sum.

    An entry such as `total = { of = { quality = 4, semantic = 1 } }` computes the column of the same name. It may use
    earlier totals.

    Attributes:
        vbench: A VBench total: "quality", "semantic", "long" or a list of dimensions.
        of: The weight of each column.
        divisor: The divisor of the weighted sum. The default is the sum of the weights.
        steps: The minimum and maximum of an integer rating. The total is rounded up and clamped.
    """

    vbench: str | tuple[str, ...] = ""
    of: Mapping[str, float] = msgspec.field(default_factory=dict)
    divisor: Annotated[float, Meta(gt=0)] | None = None
    steps: tuple[float, float] | None = None


class _Table(Struct, frozen=True, forbid_unknown_fields=True):
    """The section `[table]` of a profile. `Protocol` explains its keys."""

    title: str = ""
    columns: Mapping[str, Column] = msgspec.field(default_factory=dict)
    totals: Mapping[str, _Total] = msgspec.field(default_factory=dict)
    full: float = 100.0
    asked: VideoRequirements = msgspec.field(default_factory=VideoRequirements)
    unknown: tuple[str, ...] = ()
    differs: tuple[str, ...] = ()
    own_prompts: bool = False
    notes: tuple[str, ...] = ()


class _Published(Struct, frozen=True, forbid_unknown_fields=True):
    """A `[[published]]` section. Each row is a model name and one value per column, with "" for a missing value."""

    source: str = ""
    columns: tuple[str, ...] = ()
    rows: tuple[tuple[float | str, ...], ...] = ()
    videos: VideoRequirements = msgspec.field(default_factory=VideoRequirements)
    groups: Mapping[str, tuple[str, ...]] = msgspec.field(default_factory=dict)


def _wrap_single_lengths(requirements: Any) -> Any:
    """Wrap a single number under `frames` or `seconds` in a list. A profile may give either form."""
    if not isinstance(requirements, Mapping):
        return requirements
    wrapped = dict(requirements)
    for name in ("frames", "seconds"):
        if isinstance(wrapped.get(name), int | float):
            wrapped[name] = [wrapped[name]]
    return wrapped


def _build_formula(name: str, total: _Total, full: float) -> Formula:
    where = f"table.totals.{name}"
    if total.vbench:
        dimensions = VBENCH_TOTALS.get(total.vbench, ()) if isinstance(total.vbench, str) else total.vbench
        if not dimensions or not set(dimensions) <= set(DIMENSIONS):
            known = ", ".join(VBENCH_TOTALS)
            raise ConfigError(
                f"{where}.vbench must be one of {known}, or a list of VBench's dimensions, not {total.vbench!r}"
            )
        return build_total_formula(name, dimensions, full)
    if total.divisor is None and not sum(total.of.values()) > 0:
        raise ConfigError(f"{where}.of: give the weight of every column, such as {{quality = 4, semantic = 1}}")
    return Formula(name, total.of, total.divisor, full=full, steps=total.steps)


def _parse_published(raw: Settings, columns: Mapping[str, Column]) -> PublishedRows:
    section = convert_setting(_Published, {**raw, "videos": _wrap_single_lengths(raw.get("videos", {}))}, "published")
    for name in section.columns:
        if name not in columns:
            raise ConfigError(f"published.columns: unknown column {name!r}. Available: {', '.join(columns)}")
    rows = {}
    for model, *values in section.rows:
        if len(values) != len(section.columns) or not all(value == "" or isinstance(value, float) for value in values):
            expected = f'a model name and {len(section.columns)} numbers ("" for a missing one)'
            raise ConfigError(f"published.rows: expected {expected}, got {[model, *values]}")
        cells = zip(section.columns, values, strict=True)
        rows[str(model)] = {name: value for name, value in cells if isinstance(value, float)}
    return PublishedRows(section.source, rows, section.videos, section.groups)
