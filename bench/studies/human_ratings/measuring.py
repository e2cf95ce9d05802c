"""Score the clips, and keep the scores in a CSV file so that the study can be resumed.

Three changes keep the study short on a CPU. The networks that have such a setting run in bfloat16, `mawe_fast` samples
fewer frame pairs, and the expensive metrics score only the clips of the first prompts. The stored scores of subject
consistency come from bfloat16 too, so new ones, which use float32, differ by rounding.
"""

from collections.abc import Sequence
from pathlib import Path

import pandas as pd

from bench.studies.human_ratings.fetv import MODELS, Clip
from metrics import Metric, WeightsError, score
from metrics.alignment.clip import ClipScore
from metrics.motion.mawe_fast import MaweFast
from metrics.registry import resolve_metrics
from metrics.vbench.consistency import BackgroundConsistency
from metrics.vbench.flickering import Flickering

COLUMNS = ("model", "prompt_id", "metric", "value")

FLOW_PAIRS = 4
"""The frame pairs per clip that `mawe_fast` samples, instead of 20."""

NUM_PROMPTS = {"flickering": 35, "clip": 35, "background_consistency": 12, "mawe_fast": 12, "subject_consistency": 12}
"""The number of prompts on which each metric is measured, for every model. There are 35 in all."""


def score_missing_clips(clips: Sequence[Clip], flow_weights: str, file: Path) -> None:
    """Append to `file` every score that it lacks, from the cheapest metric to the most expensive."""
    for metric in (
        Flickering(),
        ClipScore(dtype="bfloat16"),
        BackgroundConsistency(dtype="bfloat16"),
        MaweFast(flow_weights=flow_weights, flow_precision="bfloat16", pairs=FLOW_PAIRS),
    ):
        _append_scores(clips, metric, file)
    (subject_consistency,) = resolve_metrics(["subject_consistency"], profile="paper").values()
    if isinstance(subject_consistency, WeightsError):
        raise subject_consistency
    _append_scores(clips, subject_consistency, file)


def _append_scores(clips: Sequence[Clip], metric: Metric, file: Path) -> None:
    name = metric.info.name
    finished = set()
    if file.exists():
        stored = pd.read_csv(file).query("metric == @name")
        finished = set(zip(stored.model, stored.prompt_id, strict=True))
    for clip in clips[: NUM_PROMPTS[name] * len(MODELS)]:
        if (clip.model, clip.prompt_id) not in finished:
            value = score(clip.path, clip.prompt, [metric])[name].value
            row = pd.DataFrame([(clip.model, clip.prompt_id, name, value)], columns=COLUMNS)
            row.to_csv(file, mode="a", header=not file.exists(), index=False, float_format="%.6g")
