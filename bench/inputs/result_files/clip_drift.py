"""Compute a drift from the clips in VBench-Long's result files, for `report --profile --drift`.

A definition applies only if each of its windows consists of whole clips. Nothing is approximated.
"""

from dataclasses import replace

import msgspec

from bench._system.console import escape_text, join_words
from bench.config.profile import Profile
from bench.config.protocol import Protocol
from bench.errors import ConfigError
from bench.inputs.result_files.clip_times import ClipsByDimension, TimedClips, time_clips
from bench.inputs.result_files.imports import ImportedResults
from bench.inputs.result_files.reader import CONSISTENCIES
from metrics.aggregation.drift import DRIFTS
from metrics.vbench.dimensions import DIMENSIONS

NOMINAL_FPS = 1000
"""The definitions count frames. At this rate, rounding to frames moves no window onto the border of a clip."""

RELATIVE_DRIFTS = ("vde", "vde_log", "vde_even")
"""The definitions that divide by the first window's score, so that they do not have the unit of the table."""

DECIMALS = 3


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


def add_clip_drifts(imported: ImportedResults, drift: str, seconds: float | None) -> ImportedResults:
    """Return the results with each video's drift as a part of its scores, under the name of the definition.

    Raises:
        ConfigError: No video has this drift.
    """
    timed = time_clips(imported, seconds)
    if not _has_drift(timed, drift):
        raise ConfigError(f"--drift {drift}: {_explain_missing_drift(timed, seconds)}")
    records = []
    for record in imported.records:
        scores = {}
        for dimension, score in record.scores.items():
            clips = timed.get(dimension, {}).get(record.key)
            value = None if clips is None else compute_clip_drift(clips, drift)
            scores[dimension] = replace(score, parts={**score.parts, drift: value})
        records.append(replace(record, scores=scores))
    return replace(imported, records=tuple(records))


def _has_drift(timed: ClipsByDimension, drift: str) -> bool:
    return any(compute_clip_drift(clips, drift) is not None for videos in timed.values() for clips in videos.values())


def _explain_missing_drift(timed: ClipsByDimension, seconds: float | None) -> str:
    alternative = "score the videos with `score`, and report its results folder"
    if not timed:
        return (
            "the result files have no clips with a time and a score of their own. That needs VBench-Long, without "
            f"its splitting at scene changes. Otherwise, {alternative}"
        )
    lengths = sorted({clips.clip_seconds for videos in timed.values() for clips in videos.values()})
    problem = f"its windows do not consist of whole clips, which last {join_words([f'{s:g} s' for s in lengths], 'or')}"
    usable = [name for name in DRIFTS if _has_drift(timed, name)]
    sentences = [problem, f"These definitions work here: {', '.join(usable) or 'none'}"]
    if seconds is None:
        sentences.append("Definitions that divide the video also need its length, as in --seconds 60")
    return ". ".join([*sentences, f"For any other definition, {alternative}"])


def with_drift_table(profile: Profile, protocol: Protocol, drift: str, *, is_length_known: bool) -> Profile:
    """Return a profile whose table has the drift of each dimension instead of its score, and no totals.

    Raises:
        ConfigError: The definition is unknown.
    """
    if drift not in DRIFTS:
        raise ConfigError(f"--drift {escape_text(drift)}: unknown drift definition. Available: {', '.join(DRIFTS)}")
    columns = {}
    for name, column in protocol.columns.items():
        if name in DIMENSIONS and name not in CONSISTENCIES and not column.rated:
            times = 1.0 if drift in RELATIVE_DRIFTS else column.times
            title = f"{column.title} ({drift})"
            columns[name] = {"title": title, "metric": name, "reading": drift, "times": times, "decimals": DECIMALS}
    if not columns:
        raise ConfigError(f"--drift needs the clips of VBench-Long, but --profile {profile.name} has no such column")
    scope = "" if is_length_known else ", without each video's last clip"
    table = {"title": f"Drift: {DRIFTS[drift].title}{scope}", "columns": columns, "full": protocol.full}
    return msgspec.structs.replace(profile, table=table, published=())
