"""Merge a writer's record with the stored one, so that no finished video or score is lost.

As in version control, the *base* is the record that was stored when the writer began its work.
"""

from dataclasses import replace

from bench.store.records import Record


def merge_records(record: Record, stored: Record | None, base: Record | None) -> Record:
    """Return the record to store in place of `stored`."""
    if stored is None or stored.status != "ok":
        return record
    if record.status == "failed" and not has_new_video(stored, base):
        return replace(stored, failure=record.find_failure())
    if record.status != "ok":
        return stored
    return with_finished_scores(_with_concurrent_scores(record, stored, base), stored)


def has_new_video(stored: Record, base: Record | None) -> bool:
    """Return whether the stored record has a finished video that its base lacked."""
    return stored.status == "ok" and (base is None or base.video_sha256 != stored.video_sha256)


def _has_same_frames(first: Record, second: Record) -> bool:
    is_read_alike = first.reader_revision == second.reader_revision and bool(first.is_joined) == bool(second.is_joined)
    return first.video_sha256 == second.video_sha256 and is_read_alike


def _with_concurrent_scores(record: Record, stored: Record, base: Record | None) -> Record:
    """Add the scores that were stored since `base`, except for metrics of which the record has a new score itself."""
    if not _has_same_frames(record, stored):
        return record
    base_scores = base.scores if base is not None and _has_same_frames(base, stored) else {}
    concurrent = {}
    for name, score in stored.scores.items():
        base_score = base_scores.get(name)
        if score != base_score and record.scores.get(name) in (None, base_score):
            concurrent[name] = score
    if not concurrent:
        return record
    return replace(record.with_scores(concurrent), cost={**stored.cost, **record.cost})


def with_finished_scores(record: Record, earlier: Record) -> Record:
    """Return the record, with missing scores and chunk times filled in from an earlier record of the same video."""
    if record.video_sha256 != earlier.video_sha256:
        return record
    if not record.chunks:
        cold = {"cold": earlier.cost["cold"]} if record.source and "cold" in earlier.cost else {}
        record = replace(record, chunks=earlier.chunks, timed_on=earlier.timed_on, cost={**record.cost, **cold})
    if not _has_same_frames(record, earlier):
        return record
    others = [name for name in earlier.scores if name not in record.scores]
    scores = {**record.scores, **{name: earlier.scores[name] for name in others}}
    failed_rescoring = {name: score for name, score in earlier.failed_rescoring.items() if name in others}
    failed_rescoring |= record.failed_rescoring
    seconds = {key: earlier.cost[key] for key in (f"{name}_seconds" for name in others) if key in earlier.cost}
    for name, score in record.scores.items():
        kept = earlier.scores.get(name)
        if score.status == "ok" or kept is None or kept.status != "ok":
            continue
        scores[name] = kept
        if score.status == "failed" or (score.version, score.settings) != (kept.version, kept.settings):
            failed_rescoring[name] = score
    return replace(record, scores=scores, failed_rescoring=failed_rescoring, cost={**record.cost, **seconds})
