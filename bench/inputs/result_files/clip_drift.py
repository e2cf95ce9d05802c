"""Compute a drift from the clips in VBench-Long's result files, for `report --drift`.

A definition applies only if each of its windows consists of whole clips. Nothing is approximated.
"""

from dataclasses import replace

import msgspec

from bench._system.console import escape_text, join_words
from bench.config.profile import Profile
from bench.config.protocol import Protocol
from bench.errors import ConfigError
from bench.inputs.result_files.clip_times import ClipsByDimension, TimedClips, time_clips
from bench.inputs.result_files.imports import ImportedResults, is_imported
from bench.inputs.result_files.reader import CONSISTENCIES
from metrics.aggregation.drift import DRIFTS
from metrics.vbench.dimensions import DIMENSIONS

NOMINAL_FPS = 1000
"""The definitions count frames. At this rate, rounding to frames moves no window onto the border of a clip."""

RELATIVE_DRIFTS = ("vde", "vde_log", "vde_even")
"""The definitions that divide by the first window's score, so that they do not have the unit of the table."""

BY_SIMILARITY = (
    *("helios_8_frames", "first_last_5s", "start_end_15"),
    *("vde", "vde_log", "vde_even"),
    *("std_2s", "std_2s_sample", "slope_10s"),
)
"""The definitions that compare both ends, then those that compare each part with the start, and then the others."""

DECIMALS = 3

SCORING_ADVICE = "score the videos with `score`, and report its results folder"


def compute_clip_drift(clips: TimedClips, drift: str) -> float | None:
    """Return one video's drift, or None unless the windows of that definition consist of whole clips.

    Example:
        >>> clips = TimedClips((60.0, 50.0, 50.0, 40.0), 2.0, 8.0)
        >>> compute_clip_drift(clips, "std_2s"), compute_clip_drift(clips, "first_last_5s")
        (7.07..., None)
    """
    definition = DRIFTS[drift]
    if not definition.in_seconds and clips.video_seconds != clips.end_seconds:  # The windows depend on the length.
        return None

    def average(start: int, stop: int) -> float | None:
        return clips.average(start / NOMINAL_FPS, stop / NOMINAL_FPS)

    return definition.read(average, round(clips.end_seconds * NOMINAL_FPS), NOMINAL_FPS)


def require_drift(drift: str) -> None:
    """Raise ConfigError if a definition is unknown."""
    if drift not in DRIFTS:
        raise ConfigError(f"--drift {escape_text(drift)}: unknown drift definition. Available: {', '.join(DRIFTS)}")


def add_clip_drifts(
    imported: ImportedResults, drift: str, seconds: float | None, required: str | None = ""
) -> ImportedResults:
    """Return the results with each video's drift as a part of its imported scores, under the name of the definition.

    Args:
        imported: The merged result files.
        drift: The definition.
        seconds: The length that the user stated for the videos, or None.
        required: The dimension in which some video must have this drift: "" for any, or None for none.

    Raises:
        ConfigError: No video has the required drift.
    """
    timed = time_clips(imported, seconds)
    wanted = {name: videos for name, videos in timed.items() if required in ("", name)}
    if required is not None and not _has_drift(wanted, drift):
        prefix = f"{required}:" if required else ""
        problem = _explain_missing_drift(wanted, drift, prefix) if wanted else _explain_missing_clips(timed)
        raise ConfigError(f"--drift {prefix}{drift}: {problem}")
    records = []
    for record in imported.records:
        scores = dict(record.scores)
        for dimension, score in record.scores.items():
            clips = timed.get(dimension, {}).get(record.key)
            if clips is not None and score.value is not None and is_imported(score):
                scores[dimension] = replace(score, parts={**score.parts, drift: compute_clip_drift(clips, drift)})
        records.append(replace(record, scores=scores))
    return replace(imported, records=tuple(records))


def _has_drift(timed: ClipsByDimension, drift: str) -> bool:
    return any(compute_clip_drift(clips, drift) is not None for videos in timed.values() for clips in videos.values())


def _explain_missing_clips(timed: ClipsByDimension) -> str:
    problem = "the result files have no clips with a time and a score of their own"
    if timed:
        return f"{problem} in this dimension. Choose one of {', '.join(timed)}, or {SCORING_ADVICE}"
    return f"{problem}. That needs VBench-Long, without its splitting at scene changes. Otherwise, {SCORING_ADVICE}"


def _explain_missing_drift(timed: ClipsByDimension, drift: str, prefix: str) -> str:
    clips = [own for videos in timed.values() for own in videos.values()]
    lengths = join_words([f"{length:g} s" for length in sorted({own.clip_seconds for own in clips})], "or")
    sentences = [f"it needs several windows that consist of whole clips, which last {lengths}"]
    usable = [name for name in DRIFTS if _has_drift(timed, name)]
    if usable:
        nearest = min(usable, key=lambda name: abs(BY_SIMILARITY.index(name) - BY_SIMILARITY.index(drift)))
        sentences.append(
            f"The nearest definition that they give is --drift {prefix}{nearest} ({DRIFTS[nearest].title})"
        )
    sentences.append(f"These definitions work here: {', '.join(usable) or 'none'}")
    if any(own.video_seconds is None for own in clips):
        sentences.append("Definitions that divide the video also need its length, as in --seconds 60")
    return ". ".join([*sentences, f"For any other definition, {SCORING_ADVICE}"])


def with_drift_table(profile: Profile, protocol: Protocol, drift: str, *, is_length_known: bool) -> Profile:
    """Return a profile whose table has the drift of each dimension instead of its score, and no totals.

    Raises:
        ConfigError: The definition is unknown.
    """
    require_drift(drift)
    columns = {}
    for name, column in protocol.columns.items():
        if name in DIMENSIONS and name not in CONSISTENCIES and not column.rated:
            times = 1.0 if drift in RELATIVE_DRIFTS else column.times
            title = f"{column.title} drift"
            columns[name] = {"title": title, "metric": name, "reading": drift, "times": times, "decimals": DECIMALS}
    if not columns:
        raise ConfigError(f"--drift needs the clips of VBench-Long, but --profile {profile.name} has no such column")
    scope = "" if is_length_known else ", without each video's last clip"
    table = {"title": f"Drift: {DRIFTS[drift].title}{scope}", "columns": columns, "full": protocol.full}
    return msgspec.structs.replace(profile, table=table, published=())
