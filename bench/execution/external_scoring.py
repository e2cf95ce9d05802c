"""Scores a video that was made elsewhere, where it lies. A file that is no sound video fails its own cell only."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path

from bench._system.console import escape_text
from bench.config.profile import Settings
from bench.errors import MethodFailure, TransientStorageError, raise_if_transient, wrap_errors
from bench.execution.scorer import Scorer
from bench.inputs.timing import Timing
from bench.store.cell import Cell, ExternalVideo
from bench.store.external_videos import ASSUMED_RATE_FLAG, hash_video, size_on_disk, stat_fingerprint, truncation_flag
from bench.store.records import Record, StoredScore
from bench.store.store import Store
from metrics.decoding import VideoReader
from metrics.decoding.revisions import READER_REVISION
from metrics.errors import VideoError
from metrics.features.cache import FeatureCache, KeptFeatures


def score_external(
    record: Record,
    external: ExternalVideo,
    metrics: Mapping[str, Settings],
    scorer: Scorer,
    cache: FeatureCache | None,
) -> Record:
    """Returns the record of an external video with the scores of these metrics added; `record` is the earlier one.

    A video that cannot be read fails its cell, or only these scores where it was read before.
    """
    known, record = record, replace(record, source=external.path, content=external.content, extra=dict(external.extra))
    try:
        with wrap_errors(MethodFailure, "reading", passing=(VideoError,)):
            return _read_and_score(record, external, metrics, scorer, cache)
    except (VideoError, MethodFailure) as error:
        raise_if_transient(error)
        if known.status == "ok":  # it was read before: a share that is gone for a moment takes no score away
            failed = StoredScore(None, reason=str(error), status="failed")
            return replace(known, scores={**known.scores, **dict.fromkeys(metrics, failed)})
        return replace(record, status="failed", reason=str(error), num_frames=0, seams=(), scores={})


def save_chunk_times(timing: Mapping[str, Timing], cells: Iterable[Cell], store: Store) -> list[str]:
    """Stores when chunks of videos were ready, by path; returns a warning for every video that cannot have them."""
    warnings = []
    for cell in cells:
        known = timing.get(cell.external.path) if cell.external is not None else None
        if cell.external is None or known is None:
            continue
        name, frames = escape_text(cell.external.path), sum(chunk.frames for chunk in known.chunks)
        with store.lock(cell) as mine:
            record = store.find(cell) if mine else None
            if not mine:
                warnings.append(f"{name}: another command works on it: give its chunk times again later")
            elif record is None or record.status != "ok":
                continue  # without a video there is nothing to watch, and the command says why there is none
            elif record.wanted is not None and record.wanted.rate:
                warnings.append(f"{name}: its chunk times are left out: they count frames that --rate leaves out")
            elif frames > record.num_frames and cell.external.num_frames is None:
                warnings.append(
                    f"{name}: its chunk times are left out: of {frames} frames, and it has {record.num_frames}"
                )
            else:
                store.save(replace(record, chunks=known.chunks, timed_on=known.hardware))
    return warnings


def _read_and_score(
    record: Record,
    external: ExternalVideo,
    metrics: Mapping[str, Settings],
    scorer: Scorer,
    cache: FeatureCache | None,
) -> Record:
    path = Path(external.path)
    reader = VideoReader(path, external.max_damaged)
    facts = reader.probe()
    wanted = external.wanted
    rate = (wanted.rate if wanted is not None else 0.0) or external.fps or facts.fps
    content = reader.cache_key(external.content, wanted)
    features = KeptFeatures(cache, content, record.prompt.scored_text) if cache is not None else None
    scored = scorer.begin(metrics, record.prompt.scored_text, rate, features, external.fps)
    if record.status == "ok" and not scored.active:  # weights are missing still: no need to read the video again
        return replace(record, scores={**record.scores, **scored.scores(())})
    count = scored.read(reader.frames(num_frames=external.num_frames, wanted=wanted))
    if record.status == "ok" and count != record.num_frames:  # a decoder takes a read error for the end
        raise TransientStorageError(
            f"{path}: {count} of {record.num_frames} frames could be read; give the same command again"
        )
    if count < 2:
        raise VideoError("one-frame", f"{path} is a single picture: a video has at least two frames")
    unchanged = external.marks and external.marks == stat_fingerprint(path)
    hashed = external if unchanged else hash_video(path, external.num_frames)  # of what was scored
    if hashed.content != external.content:
        raise VideoError("changed", f"{path} changed while the command ran: give the same command again")
    seams = tuple(seam for seam in external.seams if seam < count)
    scores = {**record.scores, **scored.scores(seams)}
    seconds = (record.cost.get("metric_seconds") or 0.0) + sum(scored.seconds.values())
    flags = [*reader.condition.flags(), *([str(wanted)] if wanted is not None else [])]
    if count == external.num_frames:
        flags.append(truncation_flag(count))
    if not facts.fps_known and not external.fps:
        flags.append(ASSUMED_RATE_FLAG)
    return replace(
        record,
        status="ok",
        reason="",
        num_frames=count,
        height=(wanted.height if wanted is not None else 0) or facts.height,
        width=(wanted.width if wanted is not None else 0) or facts.width,
        fps=float(rate),  # an assumed one, too, is a plain number in a record
        seams=seams,
        video_sha256=hashed.sha256,
        video_bytes=size_on_disk(path),
        lossy=facts.lossy,
        damaged=reader.condition.damaged,
        flags=tuple(flags),
        cost={
            **record.cost,
            "metric_seconds": seconds,
            **{f"{name}_seconds": own for name, own in scored.seconds.items()},
        },
        scores=scores,
        wanted=wanted,
        reader_revision=record.reader_revision if record.status == "ok" else READER_REVISION,
        source_size=(facts.width, facts.height) if wanted is not None and wanted.width else None,
        by_position=external.by_position,
    )
