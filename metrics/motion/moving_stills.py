"""Find the spans of a video in which one still image only pans, zooms or rotates."""

import math
from collections.abc import Iterator

import numpy as np

from metrics.api import Series
from metrics.continuity.spans import Span, find_spans
from metrics.features.rigid_motion import RIGID_SERIES, SPAN_STEPS, RigidMotion
from metrics.packed_series import to_array

MAX_STILL_RESIDUAL = 0.02
"""The largest `rigid_residual` of a moving still. Compression and noise leave up to this much."""

MIN_STILL_SHIFT = 0.1
"""The smallest `rigid_shift` of a moving still. A fixed view of a calm scene is left to `stagnation`."""

MAX_RESIDUAL_PER_SHIFT = 0.04
"""The slower the image moves, the smaller its residual must be."""

STILL_SECONDS = 3.0
"""The time for which frames must match their aligned earlier frames. A real scene may hold still for a moment."""

STILL_GAP_SECONDS = 1.0
STILL_MERGE_SECONDS = 5.0
"""The longest interruption of a moving still before and after it is confirmed, such as a keyframe or a turn."""


def has_rigid_series(series: Series) -> bool:
    """Return whether a score has the series of `RIGID_SERIES`. An old score may lack them."""
    return all(name in series for name in RIGID_SERIES)


def count_required_frames(fps: float) -> int:
    """Return the length of the shortest video in which a moving still can be found, which is about 5 s."""
    return SPAN_STEPS * RigidMotion.at(fps).step + math.ceil(STILL_SECONDS * fps)


def find_still_spans(series: Series, fps: float) -> Iterator[Span]:
    """Yield the moving stills in the series of `stillness`. Their evidence is relative to the threshold."""
    if not has_rigid_series(series):
        return
    shift, residual = (to_array(series, name) for name in RIGID_SERIES)
    is_rigid = residual <= np.minimum(MAX_STILL_RESIDUAL, MAX_RESIDUAL_PER_SHIFT * shift)
    is_moving_still = is_rigid & (shift >= MIN_STILL_SHIFT)
    min_frames = STILL_SECONDS * fps
    max_gap = STILL_GAP_SECONDS * fps
    for span in find_spans(is_moving_still.astype(float), min_frames, max_gap, STILL_MERGE_SECONDS * fps):
        start = span.start - SPAN_STEPS * RigidMotion.at(fps).step
        if start <= max_gap:
            start = 0
        yield span._replace(start=start, evidence=span.evidence / min_frames)
