"""Describe the breaks of a video in words.

Example:
    >>> format_breaks([])
    'No break found.'
"""

import math
from collections.abc import Mapping, Sequence

from bench.analysis.dataframes.break_rows import explain_encoding_cuts
from bench.analysis.model_events.model_videos import Video
from bench.analysis.model_events.pooling import find_seam_faults
from bench.analysis.temporal.break_detection import DRIFTS, KINDS, Break
from bench.analysis.temporal.survival_times import VideoStability
from bench.report_content.sentences.event_descriptions import name_fault
from bench.reporting.terminal.screen import PIPE, Screen
from metrics.api import Score, mean_or_none
from metrics.cards import load_cards
from metrics.failures.jumps import JUMP_UNIT, count_encoding_cuts
from metrics.files import ScoredFile
from metrics.stability import DEGRADATION
from metrics.stability.severity import CLEAR

SLIGHT = 1.0
"""The degradation score that the scale labels "slight"."""


def describe_slight_degradation(video: VideoStability) -> str:
    """Return a sentence if a video degrades slightly but has no onset. Empty otherwise."""
    if video.onset is not None or video.severity is None:
        return ""
    if not SLIGHT <= video.severity < CLEAR:
        return ""
    score = math.floor(round(100 * video.severity, 6)) / 100  # Rounding up could reach the threshold.
    return f"It shows slight degradation: {score:.2f} of 3, below the threshold of {CLEAR:g} for a break."


def describe_seam_faults(scored: ScoredFile, seams: Sequence[int]) -> list[str]:
    """Return a sentence for each fault that a video shows at its declared seams, such as a pause."""
    fps = scored.probe.fps if scored.probe.fps_known else 0.0
    series = {name: score.series for name, score in scored.scores.items()}
    events = find_seam_faults(Video("", "", fps, scored.num_frames, series, seams=seams))
    return [f"At its seams, the video {name_fault(event)}." for event in events]


def format_breaks(breaks: Sequence[Break], screen: Screen = PIPE) -> str:
    """Return the breaks of one video as a table, in the order in which they happen."""
    if not breaks:
        return "No break found."
    rows = [("time", "frame", "kind", "what happens", "confidence", "evidence")]
    for event in sorted(breaks, key=lambda event: event.frame):
        time = "–" if event.seconds is None else f"{event.seconds:.1f} s"
        label = event.label or event.kind
        confidence = f"{event.certainty:.0%}"
        rows.append((time, str(event.frame), label, KINDS[event.kind], confidence, describe_evidence(event)))
    return screen.fit_table(rows)


def describe_clip_score(score: Score) -> str:
    """Return the CLIP score at both ends of a video, or "" if it has none. A drop is no evidence of a break.

    Example:
        >>> describe_clip_score(Score(30.0, {}, {"cosine": [0.32, 0.31, 0.29, 0.28]}))
        'The CLIP score is 32.0 in the first quarter of the video and 28.0 in the last.'
    """
    cosine = score.series.get("cosine", ())
    quarter = math.ceil(len(cosine) / 4)
    first, last = mean_or_none(cosine[:quarter]), mean_or_none(cosine[-quarter:])
    if first is None or last is None:
        return ""
    return f"The CLIP score is {100 * first:.1f} in the first quarter of the video and {100 * last:.1f} in the last."


def describe_file_cuts(scored: ScoredFile) -> tuple[str, ...]:
    """Return a note if SCuts counts keyframes or repeated frames of a video as cuts."""
    series = {name: score.series for name, score in scored.scores.items()}
    num_encoding_cuts = count_encoding_cuts(series, scored.probe.fps)
    return (explain_encoding_cuts(num_encoding_cuts, len(series["scuts"]["cuts"])),) if num_encoding_cuts else ()


def describe_skipped_checks(reasons: Mapping[str, str]) -> list[str]:
    """Return a sentence for every check that was skipped, given the reason by metric name.

    Example:
        >>> describe_skipped_checks({"scuts": "the video has one frame"})
        ['Not checked: scuts (the video has one frame).']
    """
    checks = {"clip": "the CLIP score"}
    for name, card in load_cards().items():
        if card.onset:
            checks[name] = f"whether {KINDS[card.onset.kind]}"
    return [f"Not checked: {checks.get(name, name)} ({reason})." for name, reason in reasons.items()]


def describe_evidence(event: Break) -> str:
    """Return the evidence for a break: the metric that shows it, and by how much."""
    if event.kind == "broken":
        return "its first seconds show no content"
    if event.unit == JUMP_UNIT:
        return f"this frame changes {event.size:.2g} times as much as usual"
    if event.metric == DEGRADATION:
        return f"degradation {event.size:.1f} of 3"
    if event.kind in DRIFTS:
        return f"{event.metric} {event.size:+.3g} {event.unit}"  # The sign gives the direction of the drift.
    return f"{event.metric} {event.size:.3g} {event.unit}"
