"""Score an external video in place. An unreadable file fails only its own record."""

import os
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from bench._system.console import escape_text
from bench.config.profile_sections import Settings
from bench.errors import MethodFailure, TransientStorageError, format_traceback, raise_if_transient, wrap_errors
from bench.execution.scorer import Scorer
from bench.failures.causes import find_cause
from bench.formats.common_format import exceeds_frame_limit
from bench.inputs.timing import Timing
from bench.store.cell import Cell, ExternalVideo
from bench.store.external_videos import (
    ASSUMED_RATE_FLAG,
    NONFINITE_MARK,
    hash_video,
    is_resampled,
    size_on_disk,
    stat_fingerprint,
    stated_rate,
    truncation_flag,
)
from bench.store.inspection.interim_saves import MOTION_SERIES, with_motion
from bench.store.records import Failure, Record, StoredScore
from bench.store.store import Store
from metrics.api import Frames
from metrics.content import ContentCheck, ContentFindings
from metrics.decoding import ColorConversion, VideoReader
from metrics.decoding.rates import same_rate
from metrics.decoding.revisions import READER_REVISION
from metrics.decoding.source_checks import stored_file
from metrics.errors import VideoError
from metrics.features.cache import CachedFeatures, FeatureCache
from metrics.features.frame_statistics import FrameStatisticsPass


def score_external(
    record: Record,
    external: ExternalVideo,
    metrics: Mapping[str, Settings],
    scorer: Scorer,
    cache: FeatureCache | None,
    color_conversion: ColorConversion = "exact",
) -> Record:
    """Return `record` with the scores of `metrics` added.

    If the video cannot be read, its record is marked as failed. If it was read successfully before, only the new scores
    are marked as failed.
    """
    earlier_record = record
    content = record.content or external.content  # The stored hash may include a frame limit beyond the video's end.
    record = replace(record, content=content, extra=dict(external.extra))
    try:
        with wrap_errors(MethodFailure, "reading", passing=(VideoError,)):
            return _read_and_score(record, external, metrics, scorer, cache, color_conversion)
    except (VideoError, MethodFailure) as error:
        raise_if_transient(error)
        failure = _describe_read_error(error, external)
        if earlier_record.status == "ok":  # A network drive that is briefly offline must not erase scores.
            failed = StoredScore(
                None, status="failed", reason=failure.reason, traceback=failure.traceback, cause=failure.cause
            )
            return earlier_record.with_scores(dict.fromkeys(metrics, failed))
        return replace(record, status="failed", reason=failure.reason, traceback=failure.traceback, failure=failure)


def _describe_read_error(error: VideoError | MethodFailure, external: ExternalVideo) -> Failure:
    """Return why a video could not be read. If planning could read the file and it is gone now, its drive is away."""
    was_missing = isinstance(error, VideoError) and error.reason in ("missing", "unreadable")
    if external.content and (was_missing or not os.access(stored_file(Path(external.path)), os.R_OK)):
        return Failure("scoring", "outage", str(error))
    if isinstance(error, VideoError):
        return Failure("scoring", "invalid input", str(error))
    return Failure("scoring", find_cause(error.__cause__), str(error), format_traceback(error))


def save_chunk_times(timing: Mapping[str, Timing], cells: Iterable[Cell], store: Store) -> list[str]:
    """Store the chunk times of external videos, given by path. Return a warning for each video that is left out."""
    warnings = []
    for cell in cells:
        times = timing.get(cell.external.path) if cell.external is not None else None
        if cell.external is None or times is None:
            continue
        name = escape_text(cell.external.path)
        frames = sum(chunk.frames for chunk in times.chunks)
        with store.lock(cell) as acquired:
            record = store.find(cell) if acquired else None
            if not acquired:
                warnings.append(f"{name}: locked by another process; pass its chunk times again later")
            elif record is None or record.status != "ok":
                continue  # The command already reports why the video failed.
            elif record.wanted is not None and record.wanted.rate:
                warnings.append(f"{name}: chunk times are ignored, because --rate drops frames that they count")
            elif frames > record.num_frames and cell.external.num_frames is None:
                warnings.append(
                    f"{name}: chunk times are ignored: they cover {frames} frames, the video has {record.num_frames}"
                )
            else:
                cost = {**record.cost, "cold": float(times.is_cold)}
                store.save_changes(replace(record, chunks=times.chunks, timed_on=times.hardware, cost=cost), record)
    return warnings


def _had_stated_rate(record: Record, file_fps: float) -> bool:
    """Return whether a record has another rate than its file's. Without `stated_rates`, nothing else shows `--fps`."""
    if record.status != "ok" or is_resampled(record) or not stated_rate(record):
        return False
    return not same_rate(stated_rate(record), file_fps)


def _measure(chunks: Iterable[Frames], statistics: FrameStatisticsPass) -> Iterator[Frames]:
    """Add chunks of frames to some statistics while passing them on."""
    for frames in chunks:
        statistics.prepare(frames)
        yield frames


def _read_and_score(
    record: Record,
    external: ExternalVideo,
    metrics: Mapping[str, Settings],
    scorer: Scorer,
    cache: FeatureCache | None,
    color_conversion: ColorConversion,
) -> Record:
    path = Path(external.path)
    reader = VideoReader(path, external.max_damaged, color_conversion=color_conversion)
    properties = reader.probe()
    if not external.fps and _had_stated_rate(record, properties.fps):
        external = replace(external, fps=record.fps)
    target = external.wanted
    rate = (target.rate if target is not None else 0.0) or external.fps or properties.fps
    content = reader.cache_key(external.content, target)
    features = CachedFeatures(cache, content, record.prompt.scored_text) if cache is not None else None
    video_scorer = scorer.begin(
        metrics,
        record.prompt.scored_text,
        rate,
        features,
        external.fps,
        color_conversion,
        may_have_seams=bool(external.seams),
    )
    # Each metric lacks its weights or an input, so there is no need to read the video again.
    if record.status == "ok" and not video_scorer.active:
        return record.with_scores(video_scorer.scores(()))
    check = ContentCheck(rate)
    motion = FrameStatisticsPass([MOTION_SERIES])
    chunks = _measure(reader.frames(num_frames=external.num_frames, wanted=target), motion)
    count = video_scorer.read(check.watch(chunks))
    if record.status == "ok" and count != record.num_frames:  # Decoders mistake a read error for the end of the file.
        raise TransientStorageError(
            f"{path}: only {count} of {record.num_frames} frames could be read. Run the command again."
        )
    if count < 2:
        raise VideoError("one-frame", f"{path} is a single image; a video needs at least two frames")
    has_unscored_frames = count == external.num_frames and exceeds_frame_limit(external)
    unchanged = external.marks and external.marks == stat_fingerprint(path)
    hashed = external if unchanged else hash_video(path, external.num_frames)  # Hash what was actually scored.
    if hashed.content != external.content:
        raise VideoError("changed", f"{path} changed while the command ran. Run the command again.")
    seams = tuple(seam for seam in external.seams if seam < count)
    record = with_motion(record.with_scores(video_scorer.scores(seams)), motion.arrays()[MOTION_SERIES])
    seconds = (record.cost.get("metric_seconds") or 0.0) + sum(video_scorer.seconds.values())
    flags = [*reader.condition.flags(), *([str(target)] if target is not None else [])]
    if count == external.num_frames:
        flags.append(truncation_flag(count))
    if not properties.fps_known and not external.fps:
        flags.append(ASSUMED_RATE_FLAG)
    findings = ContentFindings("nonfinite") if NONFINITE_MARK in external.extra else check.compute()
    return replace(
        record.with_findings(findings),
        status="ok",
        reason="",
        traceback="",
        failure=None,
        num_frames=count,
        height=(target.height if target is not None else 0) or properties.height,
        width=(target.width if target is not None else 0) or properties.width,
        fps=float(rate),  # Records store even an assumed frame rate as a plain float.
        seams=seams,
        video_sha256=hashed.sha256,
        video_bytes=size_on_disk(path),
        lossy=properties.lossy,
        damaged=reader.condition.damaged,
        flags=tuple(flags),
        cost={
            **record.cost,
            "metric_seconds": seconds,
            **{f"{name}_seconds": metric_seconds for name, metric_seconds in video_scorer.seconds.items()},
        },
        wanted=target,
        reader_revision=record.reader_revision if record.status == "ok" else READER_REVISION,
        is_joined=record.is_joined if record.status == "ok" else reader.condition.is_joined,
        source_size=(properties.width, properties.height) if target is not None and target.width else None,
        by_position=external.by_position,
        has_unscored_frames=has_unscored_frames,
    )
