"""Measure how far `degradation` moves when a few frames are cut from either end of a video."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
import pandas as pd

from bench._system.console import track_progress
from bench.studies.stability.label_accuracy import format_rate
from bench.studies.stability.labels import Label
from bench.studies.stability.measuring import MeasuredVideo, Measurer
from metrics.stability.assessment import VideoChanges
from metrics.stability.calibration import load_calibration
from metrics.stability.severity import BORDERLINE_MARGIN, measure_severity_level

MAX_CUT_FRAMES = 8


def measure_trimming(measurer: Measurer, labels: Sequence[Label], variants: Sequence[str]) -> pd.DataFrame:
    """Return the absolute change of the score, by video and variant.

    `end` is the largest change among all cuts of 1 to 8 frames. A cut at the start moves every sample and needs new
    features, so `start` is the change for one cut, whose size cycles through 1 to 8 frames from video to video.
    """
    rows = []
    for index, label in enumerate(track_progress(labels, "Cut videos", len(labels))):
        whole = measurer.measure(label)
        cut_at_start = measurer.measure(label, first_frame=1 + index % MAX_CUT_FRAMES).changes
        cuts_at_end = [_cut_end(whole, frames) for frames in range(1, MAX_CUT_FRAMES + 1)]
        for variant in variants:
            score = _score(whole.changes, variant)
            start = abs(_score(cut_at_start, variant) - score)
            end = max(abs(_score(cut, variant) - score) for cut in cuts_at_end)
            rows.append({"path": label.path, "variant": variant, "start": start, "end": end})
    return pd.DataFrame(rows)


def summarize_trimming(changes: pd.DataFrame) -> pd.DataFrame:
    """Return, for each variant in a table from `measure_trimming`, how many scores stay within the margin."""
    columns = {}
    for variant, rows in changes.groupby("variant", sort=False):
        moves = {"start": rows["start"], "end": rows["end"], "either": rows[["start", "end"]].max(axis=1)}
        columns[variant] = {side: format_rate(move.to_numpy() <= BORDERLINE_MARGIN) for side, move in moves.items()}
    return pd.DataFrame(columns).rename_axis(f"moves by at most {BORDERLINE_MARGIN} with a cut at")


def _cut_end(video: MeasuredVideo, frames: int) -> VideoChanges:
    """Measure a video without its last frames. The features of the remaining samples stay the same."""
    facts = replace(video.facts, num_frames=video.facts.num_frames - frames)
    statistics, embeddings = dict(video.changes.statistics), dict(video.changes.embeddings)
    for arrays in filter(None, (statistics, embeddings)):
        is_kept = arrays["frame"] < facts.num_frames
        for name in arrays.keys() - {"notes"}:
            arrays[name] = arrays[name][is_kept]
    return VideoChanges.measure(facts, statistics, embeddings)


def _score(changes: VideoChanges, variant: str) -> float:
    severity = changes.assess(variant, load_calibration()).series["severity"]
    return float(measure_severity_level(np.array(severity, float), changes.fps).max())
