"""Compare a `score` command with the options that earlier commands gave for the same files."""

import os
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from bench._system.console import abbreviate, count_noun, escape_text, join_words, log_message
from bench._system.containers import group_by
from bench.inputs.manifest import VideoEntry
from bench.planning.grid import Grid
from bench.store.cell import Cell
from bench.store.external_videos import truncation_flag
from bench.store.records import Record
from bench.store.store import Store
from metrics.decoding import FrameFormat
from metrics.decoding.sources import absolute_path


class _StatedRates:
    """The frame rates that earlier commands stated for external videos."""

    def __init__(self, store: Store) -> None:
        run = store.info_or_none()
        self.by_path = dict(run.stated_rates) if run is not None else {}
        for record in store.records_without_series():
            if fps := _get_stated_rate(record):
                self.by_path.setdefault(record.source, (record.video_sha256, fps))
        self._moved = {sha256: fps for path, (sha256, fps) in self.by_path.items() if not os.path.lexists(path)}

    def find(self, path: Path, sha256: str) -> float:
        """Return the rate of an unchanged or a moved file, or 0. A copy does not inherit the rate."""
        earlier_sha256, fps = self.by_path.get(str(path), ("", 0.0))
        return fps if sha256 == earlier_sha256 else self._moved.get(sha256, 0.0)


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
    """Return the frame rate that the user stated for a record's scores, or 0. Up to 0.12.0, run.json lacked it."""
    if record.wanted is not None and record.wanted.rate:
        return record.wanted.stated_fps
    return record.fps if any(score.stated_fps == record.fps for score in record.scores.values()) else 0.0


def note_lapsed_options(grid: Grid, store: Store, has_prompts: bool) -> Iterator[str]:
    """Yield a note for each set of options with which videos were scored before, and which this command lacks."""
    new_names = {rename.old: rename.new for rename in grid.renames}
    by_path = {(cell.method, cell.external.path): cell for cell in grid.cells if cell.external}
    by_hash = {(cell.method, cell.external.sha256): cell for cell in grid.cells if cell.external}
    titles_by_options = defaultdict(list)
    for record in store.records_without_series():
        method = new_names.get(record.method, record.method)
        cell = by_path.get((method, record.source)) or by_hash.get((method, record.video_sha256))
        if cell is not None and (options := list(_list_lapsed_options(record, cell, has_prompts))):
            titles_by_options[join_words(options)].append(grid.titles[method])
    for lapsed, titles in titles_by_options.items():
        yield escape_text(
            f"scoring {count_noun(len(titles), 'video')} of {abbreviate(list(dict.fromkeys(titles)))} again without "
            f"the earlier {lapsed}. If that is not intended, repeat the earlier options"
        )


def _list_lapsed_options(record: Record, cell: Cell, has_prompts: bool) -> Iterator[str]:
    assert cell.external is not None
    earlier, current = record.wanted or FrameFormat(), cell.external.wanted or FrameFormat()
    if (fps := _get_stated_rate(record)) and not cell.external.fps:  # The file has changed.
        yield f"--fps {fps:g}"
    if earlier.rate and not current.rate:
        yield f"--rate {earlier.rate:g}"
    if earlier.width and not current.width:
        yield f"--size {earlier.width}x{earlier.height}"
    was_cut = truncation_flag(record.num_frames) in record.flags
    had_limit = record.video_sha256 == cell.external.sha256 and record.content != cell.external.content
    if (was_cut or had_limit) and cell.external.num_frames is None:
        yield f"--frames {record.num_frames}" if was_cut else "--frames"
    if not has_prompts and record.prompt.text not in ("", cell.prompt.text):
        yield "prompts (--prompts)"
