"""Add the occurrences of a model's events to the `breaks` DataFrame."""

import math
from collections.abc import Sequence

import pandas as pd

from bench.analysis.metric_names import EXPOSURE, STILLNESS
from bench.analysis.model_events.fault_kinds import BREAKS, Fault
from bench.analysis.model_events.pooling import ModelEvent
from bench.analysis.results import Results
from bench.report_content.sentences.event_descriptions import name_event

MODEL_EVENT = "model_event"
"""The kind of these rows. A fault may be too faint to be a break of a single video."""


def add_model_events(results: Results, events: Sequence[ModelEvent]) -> pd.DataFrame:
    """Return `results.breaks` with a row for each frame at which a video shows an event, labeled with the finding.

    Pooled breaks, such as resets, have their rows already.
    """
    indices = {record.key: index for index, record in enumerate(results.records)}
    rows = [
        {
            "video": indices[key],
            "method": event.method,
            "frame": frame,
            "seconds": frame / event.fps if event.fps else math.nan,
            "kind": MODEL_EVENT,
            "certainty": 1 - 0.5 / max(1.0, size / event.fault.min_size),
            **_describe_size(event.fault, size),
            "label": name_event(event),
        }
        for event in events
        if event.fault not in BREAKS
        for key, frame, size in event.occurrences
    ]
    if not rows:
        return results.breaks
    breaks = pd.DataFrame([*results.breaks.to_dict("records"), *rows])
    return breaks.sort_values("video", kind="stable", ignore_index=True)


def _describe_size(fault: Fault, size: float) -> dict[str, object]:
    if fault.unit == "fraction":
        return {"metric": EXPOSURE, "size": 100 * size, "unit": "% change"}
    unit = "× slower" if fault.unit == "duration" else "× its motion"
    return {"metric": STILLNESS, "size": math.exp(size), "unit": unit}
