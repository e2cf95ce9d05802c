"""Protocols: the part of a profile that says what a published table holds, `[table]` and `[[published]]`.

Example:
    >>> protocol = protocol_of(load_profile("reward-forcing-60s"))
    >>> protocol.columns["drift"].metric, protocol.columns["drift"].reading
    ('imaging_quality', 'std_2s_sample')
    >>> protocol.published[0].rows["SkyReels-V2"]["total"]
    75.94
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Annotated, Any, Literal

import msgspec
from msgspec import Meta, Struct

from bench.config.profile import Profile, Settings, convert_setting, load_profile, packaged_profiles
from bench.errors import ConfigError
from metrics.aggregation.helios import THRESHOLDS
from metrics.aggregation.totals import Formula
from metrics.vbench.totals import DIMENSIONS, LONG, QUALITY, SEMANTIC, weighted

VBENCH_TOTALS = {"quality": QUALITY, "semantic": SEMANTIC, "long": LONG}
"""Dimensions of VBench's totals, by the value of `vbench` in a profile, which may list others."""


class Column(Struct, frozen=True, forbid_unknown_fields=True):
    """A column of a published table.

    Attributes:
        title: its head.
        metric: metric that measures it; empty for totals, and for what only imported results or papers have.
        reading: which reading of that metric (see `bench.analysis.temporal.windows.read_windows`); "moving" for the share
            of videos that move.
        segment: with the reading "segment", its number from 1.
        times: what the metric's mean is multiplied by to stand in the table.
        speed: for a column that no metric measures: "throughput" is new frames a second over the whole video, "latency"
            seconds to the first new ones.
        rated: dimension of Helios whose rating from 1 to 10 stands in the table in place of the mean; empty for none.
        decimals: as printed.
        note: how our column differs from what the paper measured; empty if it does not.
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


class VideoRequirements(Struct, frozen=True, forbid_unknown_fields=True):
    """What a protocol asks of the videos; zero or empty where no source says it.

    Attributes:
        prompts: fingerprints of the lists that count, and what each is; see `prompts_fingerprint`.
        number: how many prompts.
        per_prompt: videos of each.
        frames: lengths that the videos have.
        seconds: where frames are not said, lengths of which all videos have one: a table for each.
        from_seconds: the shortest length that counts.
        under_seconds: lengths from here on do not count.
        shorter_side: height of videos that are wider than high, where a source says no more: 480 for 480p.
        gpu: a word in the name of the one GPU that speeds were measured on.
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


class PublishedRows(Struct, frozen=True):
    """Rows of one published table.

    Attributes:
        source: where they are printed.
        rows: values by column, by system; a column that was not printed is absent.
        videos: length, rate and size of their videos, where the source says more than the protocol asks for.
        groups: systems by the name of their group, where the table has any.
    """

    source: str
    rows: Mapping[str, Mapping[str, float]]
    videos: VideoRequirements = msgspec.field(default_factory=VideoRequirements)
    groups: Mapping[str, tuple[str, ...]] = msgspec.field(default_factory=dict)


@dataclass(frozen=True)
class Protocol:
    """A published table: what it asks for, its columns, its totals and its rows.

    Attributes:
        name: of the profile.
        title: of the table.
        columns: by name, in the order of the table.
        totals: formulas of the totals among them, each after those that it builds on.
        full: highest value of the scores: 100 for percent.
        asked: what it asks of the videos.
        unknown: what no source says.
        differs: in what columns here are always computed otherwise.
        own_prompts: whether a column is the mean over the videos of its own prompts, tagged "dimension:COLUMN".
        published: rows, with their source.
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


def packaged_protocols() -> dict[str, Protocol]:
    """Returns the protocols that travel with the package, by name of their profile."""
    found = {name: get_protocol(load_profile(name)) for name in packaged_profiles()}
    return {name: protocol for name, protocol in found.items() if protocol is not None}


def get_protocol(profile: Profile) -> Protocol | None:
    """Returns the protocol that a profile holds in `[table]` and `[[published]]`, or None."""
    return read_protocol(profile.name, profile.table, profile.published)


def read_protocol(name: str, table: Settings, published: Sequence[Settings]) -> Protocol | None:
    """Returns a protocol from the sections of a profile, or None if there is no `[table]`; raises as `get_protocol`."""
    if not table:
        return None
    try:
        read = convert_setting(_Table, {**table, "asked": _with_lists(table.get("asked", {}))}, "table")
        if strange := [column.rated for column in read.columns.values() if column.rated not in ("", *THRESHOLDS)]:
            raise ConfigError(f"table.columns: rated = {strange[0]!r} is none; there are {', '.join(THRESHOLDS)}")
        return Protocol(
            name,
            read.title or name,
            read.columns,
            tuple(_formula(total, about, read.full) for total, about in read.totals.items()),
            read.full,
            read.asked,
            read.unknown,
            read.differs,
            tuple(_published(rows, read.columns) for rows in published),
            read.own_prompts,
        )
    except ConfigError as error:
        raise ConfigError(f"profile {name}: {error}") from None


class _Total(Struct, frozen=True, forbid_unknown_fields=True):
    """A total as a profile writes it: one of VBench's, or a weighted sum."""

    vbench: str | tuple[str, ...] = ""
    of: Mapping[str, float] = msgspec.field(default_factory=dict)
    divisor: Annotated[float, Meta(gt=0)] | None = None
    steps: tuple[float, float] | None = None


class _Table(Struct, frozen=True, forbid_unknown_fields=True):
    """The section `[table]` of a profile."""

    title: str = ""
    columns: Mapping[str, Column] = msgspec.field(default_factory=dict)
    totals: Mapping[str, _Total] = msgspec.field(default_factory=dict)
    full: float = 100.0
    asked: VideoRequirements = msgspec.field(default_factory=VideoRequirements)
    unknown: tuple[str, ...] = ()
    differs: tuple[str, ...] = ()
    own_prompts: bool = False


class _Published(Struct, frozen=True, forbid_unknown_fields=True):
    """A section `[[published]]`; a row is a system and a value for every column, "" where none is printed."""

    source: str = ""
    columns: tuple[str, ...] = ()
    rows: tuple[tuple[float | str, ...], ...] = ()
    videos: VideoRequirements = msgspec.field(default_factory=VideoRequirements)
    groups: Mapping[str, tuple[str, ...]] = msgspec.field(default_factory=dict)


def _with_lists(asked: Any) -> Any:
    """Returns what is asked of videos with lists of lengths; a single one needs none in a profile."""
    if not isinstance(asked, Mapping):
        return asked
    lengths = {name: [asked[name]] for name in ("frames", "seconds") if isinstance(asked.get(name), int | float)}
    return {**asked, **lengths}


def _formula(name: str, total: _Total, full: float) -> Formula:
    where = f"table.totals.{name}"
    if total.vbench:
        dimensions = VBENCH_TOTALS.get(total.vbench, ()) if isinstance(total.vbench, str) else total.vbench
        if not dimensions or not set(dimensions) <= set(DIMENSIONS):
            known = ", ".join(VBENCH_TOTALS)
            raise ConfigError(
                f"{where}.vbench must be one of {known}, or a list of VBench's dimensions, not {total.vbench!r}"
            )
        return weighted(name, dimensions, full)
    if total.divisor is None and not sum(total.of.values()) > 0:
        raise ConfigError(f"{where}.of: give the weight of every column, such as {{quality = 4, semantic = 1}}")
    return Formula(name, total.of, total.divisor, full=full, steps=total.steps)


def _published(raw: Settings, columns: Mapping[str, Column]) -> PublishedRows:
    about = convert_setting(_Published, {**raw, "videos": _with_lists(raw.get("videos", {}))}, "published")
    if strange := [name for name in about.columns if name not in columns]:
        raise ConfigError(
            f"published.columns: {strange[0]!r} is no column of the table; there are {', '.join(columns)}"
        )
    rows = {}
    for system, *values in about.rows:
        if len(values) != len(about.columns) or not all(value == "" or isinstance(value, float) for value in values):
            wanted = f'a system and {len(about.columns)} numbers, "" for none'
            raise ConfigError(f"published.rows: write {wanted}, not {[system, *values]}")
        rows[str(system)] = {n: v for n, v in zip(about.columns, values, strict=True) if isinstance(v, float)}
    return PublishedRows(about.source, rows, about.videos, about.groups)
