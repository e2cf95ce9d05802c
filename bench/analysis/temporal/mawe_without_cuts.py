"""Compute MAWE again without the frame pairs at the cuts that no prompt requests.

The optical flow across a cut is meaningless, and its square can be a thousand times that of the other pairs. One cut
can therefore lower a video's MAWE by two thirds.
"""

import math
from collections.abc import Collection
from dataclasses import replace

import numpy as np

from bench.analysis.metric_names import MAWE, MAWE_SCRIPT
from bench.analysis.temporal.switch_scores import MAWE_WITHIN_SHOTS
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from metrics.failures.break_types import ASSUMED_FPS
from metrics.failures.events import find_jumps_and_resets
from metrics.failures.jumps import read_cuts
from metrics.failures.switches import Switches
from metrics.motion.mawe import Mawe, summarize_series
from metrics.packed_series import has_values, to_array

PAIR_SERIES = ("warp_error", "motion", "motion_squared")


def find_unrequested_cuts(record: Record) -> set[int]:
    """Return the first frame after each cut of SCuts, and after each break of the kinds "cut" and "seam"."""
    series = {name: score.series for name, score in record.scores.items()}
    fps = stated_rate(record) or ASSUMED_FPS
    cuts = {jump.frame for jump in find_jumps_and_resets(series, fps, record.seams) if jump.kind in ("cut", "seam")}
    cuts.update(read_cuts(series.get("scuts", {})))
    return cuts - Switches.of(record).select_requested(cuts, fps)


def remove_cuts(record: Record, metrics: Collection[str]) -> Record:
    """Return a record whose scores in some versions of MAWE omit these pairs. A slide show then scores infinity."""
    source = record.scores.get(MAWE) or record.scores.get(MAWE_SCRIPT)
    if record.broken or source is None or not all(has_values(source.series, name) for name in PAIR_SERIES):
        return record
    cuts = find_unrequested_cuts(record)
    if not cuts:
        return record
    pairs = {name: to_array(source.series, name) for name in PAIR_SERIES}
    is_kept = ~np.isin(np.arange(len(pairs["motion"])) + 1, list(cuts))  # Pair i leads to frame i + 1.
    kept = {name: values[is_kept].tolist() for name, values in pairs.items()}
    formulas = summarize_series(kept, float(source.parts.get("coeff") or Mawe.coeff))
    values = {MAWE: formulas["paper"], MAWE_SCRIPT: formulas["official"]}
    if MAWE_WITHIN_SHOTS.info.name in metrics:  # Its shots need the positions. Zeros drop out of a ratio of sums.
        zeroed = replace(source, series={name: np.where(is_kept, own, 0.0).tolist() for name, own in pairs.items()})
        values[MAWE_WITHIN_SHOTS.info.name] = MAWE_WITHIN_SHOTS.compute(record, zeroed, Switches.of(record))

    scores = dict(record.scores)
    for name, value in values.items():
        if name in metrics and name in scores and scores[name].value is not None:
            scores[name] = replace(scores[name], value=math.inf if value is None else float(value))
    return replace(record, scores=scores)
