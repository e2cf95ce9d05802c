"""The videos and frames behind the findings that are not first failures, such as stagnation or a periodic flash."""

from collections.abc import Iterator
from typing import NamedTuple

from bench._system.grouping import group_by
from bench.analysis.ranking.stability_order import ModelStability
from bench.analysis.temporal.survival_times import read_record_stability
from bench.report_content.sections.report import Report
from bench.report_content.sentences.event_descriptions import name_event
from bench.store.records import Record


class Sighting(NamedTuple):
    """A frame of a video that shows a finding."""

    finding: str
    record: Record
    frame: int


def list_sightings(report: Report) -> dict[str, list[Sighting]]:
    """Return the frames that show each model's further findings, by method."""
    records = {record.key: record for record in report.results.records}
    sightings = [
        Sighting(name_event(event), records[occurrence.video], occurrence.frame)
        for event in report.model_events
        for occurrence in event.occurrences
    ]
    for model in report.stability:
        for record in report.results.finished(model.row.method):
            sightings += _find_in_video(record, model)
    return group_by(sightings, lambda sighting: sighting.record.method)


def _find_in_video(record: Record, model: ModelStability) -> Iterator[Sighting]:
    """Yield the faults of a video that `bench.report_content.scorecard.findings` counts."""
    video = read_record_stability(record)
    if video is None:
        return
    onsets = {"stagnant": video.stagnation_onset} if model.mostly_stagnates else {}
    if video.onset is None:
        onsets |= {"blank frames": video.blank_onset, "subject changes": video.subject_onset}
    for finding, seconds in onsets.items():
        if seconds is not None:
            yield Sighting(finding, record, round(seconds * record.fps))
