"""Recover the options that earlier `score` commands gave for external videos."""

import os
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from bench._system.console import abbreviate, escape_text, log_message
from bench._system.containers import group_by
from bench.inputs.manifest import VideoEntry
from bench.store.cell import ExternalVideo
from bench.store.external_videos import is_resampled, truncation_flag
from bench.store.records import Record
from bench.store.run_info import RunInfo
from bench.store.store import Store
from metrics.decoding.sources import absolute_path


class _StatedRates:
    """The frame rates that earlier commands stated for external videos."""

    def __init__(self, store: Store) -> None:
        run = store.info_or_none()
        self.by_path = dict(run.stated_rates) if run is not None else {}
        for record in store.records_without_series():
            if fps := _get_stated_rate(record):
                self.by_path.setdefault(record.source, (record.video_sha256, fps))
        self._relocation = store.relocation
        self._moved = {sha256: fps for path, (sha256, fps) in self.by_path.items() if not os.path.lexists(path)}

    def find(self, path: Path, sha256: str) -> float:
        """Return the rate of an unchanged or a moved file, or 0. Only a copy of the whole project inherits it."""
        for counterpart in self._relocation.list_counterparts(str(path)):
            earlier_sha256, fps = self.by_path.get(counterpart, ("", 0.0))
            if sha256 == earlier_sha256:
                return fps
        return self._moved.get(sha256, 0.0)


def keep_stated_rates(videos: Sequence[VideoEntry], store: Store, hash_file: Callable[[Path], str]) -> list[VideoEntry]:
    """Give each video without a stated frame rate the one that was last stated for its file, even if that has moved."""
    rates = _StatedRates(store)
    if not rates.by_path:
        return list(videos)
    updated = []
    for video in videos:
        path = absolute_path(video.path)
        updated.append(replace(video, fps=video.fps or rates.find(path, hash_file(path))))
    _log_kept_rates([new for old, new in zip(videos, updated, strict=True) if new.fps != old.fps])
    return updated


def _log_kept_rates(videos: Sequence[VideoEntry]) -> None:
    for fps, group in group_by(videos, lambda video: video.fps).items():
        paths = abbreviate([escape_text(video.path) for video in group], 1)
        log_message(f"note: keeping the earlier --fps {fps:g} for {paths}. Pass --fps to change it")


def _get_stated_rate(record: Record) -> float:
    """Return the frame rate that the user stated for a record's scores, or 0. run.json may lack it."""
    if record.wanted is not None and record.wanted.rate:
        return record.wanted.stated_fps
    return record.fps if any(score.stated_fps == record.fps for score in record.scores.values()) else 0.0


def restore_external_video(record: Record, run: RunInfo) -> ExternalVideo:
    """Return the options with which a finished external video was read, without its hashes."""
    is_rate_listed = run.stated_rates.get(record.source) == (record.video_sha256, record.fps)
    return ExternalVideo(
        record.source,
        num_frames=record.num_frames if truncation_flag(record.num_frames) in record.flags else None,
        seams=record.seams,
        extra=tuple(record.extra.items()),
        fps=record.fps if is_rate_listed and not is_resampled(record) else _get_stated_rate(record),
        wanted=record.wanted,
        by_position=record.by_position,
    )
