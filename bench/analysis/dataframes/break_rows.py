"""Build the `breaks` DataFrame, and compare the cuts that the two cut detectors find.

`breaks` has one row per break, with the most certain break of each video first. Its columns are video (the index of the
record), method, and the fields of `bench.analysis.temporal.break_detection.Break`.
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import astuple, fields, replace
from types import MappingProxyType

import pandas as pd

from bench._system.console import count_noun
from bench.analysis.temporal.break_detection import LASTING_KINDS, Break, find_breaks, to_breaks
from bench.analysis.temporal.onset_breaks import find_stagnation
from bench.analysis.temporal.survival_times import read_record_stability
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.content import KINDS as BROKEN_KINDS
from metrics.failures.break_types import ASSUMED_FPS, LOOP, RESET
from metrics.failures.jumps import CUT_DETECTORS, count_encoding_cuts, read_cuts
from metrics.failures.switches import Switches
from metrics.stability import DEGRADATION, STAGNATION

FIELDS = [field.name for field in fields(Break) if field.name != "label"]
"""The columns that describe a break in `breaks.csv`. The newer column `label` comes last in that file."""

FAILURE_CAUSES = {RESET: "reset", LOOP: "loop", "cut": "cuts", "seam": "cuts", "flash": "flashes"}
"""The kind of failure that a kind of break can cause, where their names differ."""

CUT_TOLERANCE_FRAMES = 2
"""Two detected cuts this close together are the same cut. A dissolve has no exact frame."""


def build_breaks_table(
    records: Sequence[Record],
    shared: Callable[[Record], int],
    metrics: Sequence[MetricInfo] = (),
    uncut: Mapping[str, Record] = MappingProxyType({}),
) -> pd.DataFrame:
    """Return the breaks of all finished videos.

    Args:
        records: The videos.
        shared: Returns the length of a video's shared first chunk.
        metrics: The metrics of the run.
        uncut: The records before the cut to their common duration, by key.
    """
    rows = []
    for video, record in enumerate(records):
        if record.status == "ok":
            events = _breaks_after_first_chunk(record, shared(record), metrics)
            whole = uncut.get(record.key, record)
            if whole.num_frames > record.num_frames and _lacks_first_failure(events, record):
                in_whole = _breaks_after_first_chunk(whole, shared(record), metrics)
                early = [event for event in in_whole if event.frame < record.num_frames]
                events += [event for event in early if _is_first_failure(event.kind, event.metric, record)]
                events.sort(key=lambda event: (-event.certainty, event.frame))
            rows += [(video, record.method, *astuple(event)) for event in events]
    return pd.DataFrame(rows, columns=["video", "method", *FIELDS, "label"]).astype({"video": int, "seconds": float})


def _lacks_first_failure(events: Sequence[Break], record: Record) -> bool:
    """Return whether a shortened video fails, but its own frames end too soon to show that as a break."""
    video = read_record_stability(record)
    if video is None or video.onset is None:
        return False
    return not any(_is_first_failure(event.kind, event.metric, record) for event in events)


def _breaks_after_first_chunk(record: Record, shared: int, metrics: Sequence[MetricInfo]) -> list[Break]:
    """Return the breaks that the model caused.

    Jumps within the shared first chunk are dropped. Drifts that start there are moved to its end. A broken video
    has a single break, because nothing else that is measured in it is meaningful.
    """
    fps = stated_rate(record)
    if record.broken:
        label = f"broken ({BROKEN_KINDS[record.broken]})"
        return [Break(0, 0.0 if fps else None, "broken", 1.0, "content", 1.0, "video", label)]
    found = find_breaks(record.scores, fps, record.seams, Switches.of(record), metrics=metrics)
    if not any(event.kind == "stagnation" for event in found):
        # The report also counts videos as stagnating that are static from the start, or that end in a freeze.
        found += to_breaks([*find_stagnation(record.scores.get(STAGNATION), from_start=True)], fps)
        found.sort(key=lambda event: (-event.certainty, event.frame))
    breaks = []
    for event in found:
        if event.frame >= shared:
            breaks.append(event)
        elif event.kind in LASTING_KINDS:
            breaks.append(replace(event, frame=shared, seconds=shared / fps if fps else None))
    return breaks


def summarize_break_kinds(breaks: pd.DataFrame, records: Sequence[Record]) -> pd.DataFrame:
    """Return the most certain break of each method and label, with the most frequent labels first.

    A degradation of several kinds counts for each of them, as in the scorecard. Three columns are added: videos (the
    number of affected videos), failed (those whose first failure is of this kind) and first (the earliest second).
    """
    pairs = zip(breaks["metric"], breaks["label"], strict=True)
    labels = [label.split(", ") if metric == DEGRADATION else [label] for metric, label in pairs]
    breaks = breaks.assign(label=labels).explode("label", ignore_index=True)
    names = ["method", "label"]
    most_certain = breaks.loc[breaks.groupby(names, sort=False)["certainty"].idxmax()] if len(breaks) else breaks
    earliest = breaks.sort_values(["video", "frame"], kind="stable").drop_duplicates(["video", "label"])
    earliest["failed"] = [_is_first_failure(row.kind, row.metric, records[row.video]) for row in earliest.itertuples()]
    counts = earliest.groupby(names).agg(videos=("video", "size"), failed=("failed", "sum"), first=("seconds", "min"))
    return most_certain.join(counts, on=names).sort_values("videos", ascending=False, kind="stable")


def _is_first_failure(kind: str, metric: str, record: Record) -> bool:
    video = read_record_stability(record)
    cause = DEGRADATION if metric == DEGRADATION else FAILURE_CAUSES.get(kind, kind)
    return video is not None and video.cause == cause


def merge_cuts(record: Record) -> list[tuple[int, str]]:
    """Return each cut of a video as (first frame after the cut, detector): "scuts", "tcuts" or "both"."""
    first_detector, second_detector = CUT_DETECTORS
    unmatched = _read_cuts(record, second_detector)
    cuts = []
    for cut in _read_cuts(record, first_detector):
        nearest = min(unmatched, key=lambda other: abs(other - cut), default=None)
        if nearest is not None and abs(nearest - cut) <= CUT_TOLERANCE_FRAMES:
            unmatched.remove(nearest)
            cuts.append((cut, "both"))
        else:
            cuts.append((cut, first_detector))
    cuts += [(cut, second_detector) for cut in unmatched]
    return sorted(cuts)


def _read_cuts(record: Record, detector: str) -> list[int]:
    return read_cuts(record.scores[detector].series) if _has_value(record, detector) else []


def _has_value(record: Record, metric: str) -> bool:
    return metric in record.scores and record.scores[metric].value is not None


def describe_detector_agreement(records: Sequence[Record]) -> tuple[str, ...]:
    """Return a note on how well the two cut detectors agree. Empty if no video was scored by both."""
    num_videos = 0
    counts: Counter[str] = Counter()
    for record in records:
        if all(_has_value(record, detector) for detector in CUT_DETECTORS):
            num_videos += 1
            counts.update(detector for _, detector in merge_cuts(record))
    if not num_videos:
        return ()
    return (
        f"Of the cuts in {num_videos} videos that SCuts and TCuts both scored, both see {counts['both']}, "
        f"SCuts alone {counts['scuts']}, TCuts alone {counts['tcuts']}: `cuts.csv` names them.",
    )


def describe_encoding_cuts(records: Sequence[Record]) -> tuple[str, ...]:
    """Return a note if SCuts counts keyframes or repeated frames of compressed videos as cuts."""
    num_encoding_cuts, num_cuts = _count_cuts(records)
    return (explain_encoding_cuts(num_encoding_cuts, num_cuts),) if num_encoding_cuts else ()


def are_most_cuts_from_encoding(records: Sequence[Record]) -> bool:
    """Return whether more than half of the cuts of SCuts are keyframes or repeated frames of compressed videos."""
    num_encoding_cuts, num_cuts = _count_cuts(records)
    return 2 * num_encoding_cuts > num_cuts


def _count_cuts(records: Sequence[Record]) -> tuple[int, int]:
    """Return the number of cuts that come from the encoding, and the number of all cuts."""
    num_cuts = num_encoding_cuts = 0
    for record in records:
        cuts = _read_cuts(record, "scuts")
        num_cuts += len(cuts)
        if cuts and record.lossy:
            series = {name: score.series for name, score in record.scores.items()}
            num_encoding_cuts += count_encoding_cuts(series, stated_rate(record) or ASSUMED_FPS)
    return num_encoding_cuts, num_cuts


def explain_encoding_cuts(num_encoding_cuts: int, num_cuts: int) -> str:
    """Return the sentence that says how many of the cuts of SCuts come from the encoding."""
    return (
        f"SCuts counts {count_noun(num_cuts, 'cut')}, {num_encoding_cuts} of them at keyframes or repeated frames. "
        "These come from the encoding, and are no breaks."
    )
