"""The filmstrip for a paper: the frames of some prompts at the same times, in one row per model."""

from __future__ import annotations

import hashlib
import math
import statistics
from collections.abc import Collection, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from itertools import islice
from pathlib import PurePath
from textwrap import shorten, wrap
from typing import TYPE_CHECKING

import numpy as np
from av import VideoFrame

from bench._system.console import escape_text, log_message, to_one_line
from bench._system.resources import count_usable_cores
from bench.analysis.temporal.survival_times import read_record_stability
from bench.config.provenance import current_release
from bench.errors import ConfigError, StoreError
from bench.inputs.extra_columns import ID_COLUMN, VALUE_SEPARATOR
from bench.report_content.sections.report import Report
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting.figures.frames_over_time import OVER_TIME_FILE, TimeAxis, VideoCurves, draw_over_time
from bench.reporting.figures.model_labels import count_lines, wrap_label
from bench.reporting.figures.saving import save_pdf
from bench.reporting.figures.style import (
    COLUMN_WIDTH,
    can_draw,
    choose_line_style,
    create_figure,
    escape_label,
    paper_style,
)
from bench.reporting.figures.wide_filmstrip import WideFilmstrip, shrink_frame
from bench.reporting.folder import ReportFolder
from bench.reporting.html.previews import PREVIEW_SIDE, Previews, decode_scored_frames
from bench.reporting.html.transcode import decode_plain_video
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from generators.api import Frames

if TYPE_CHECKING:
    from matplotlib.figure import Figure

FILMSTRIP_FILE = "filmstrip.pdf"

MAX_ROWS = 12
"""Maximum number of models, so that the figure fits on a page."""

MIN_FRAMES, MAX_FRAMES = 4, 8
ROW_HEIGHT = 0.38
"""The number of frames per row is chosen so that a row is about this high, in inches."""

LABEL_HEIGHT, GAP = 0.15, 0.025
"""The height of a line of text and the space between frames, in inches."""

PROMPT_LINE_LENGTH, MAX_PROMPT_LINES = 56, 4
"""A longer prompt is shortened."""

NUM_WIDE_FRAMES = 5
"""The default number of frames per row if there are several prompts."""

FRAME_PIXELS = (260, 400)
"""The largest width and height of a frame in the one-column filmstrip and in `over-time.pdf`."""


def choose_filmstrip_videos(report: Report, prompt: str) -> list[Record]:
    """Return one video per model, in the order of the table, for the seed that most models have.

    Args:
        report: The report, arranged for display.
        prompt: The id of a prompt, a video's file name, or a part of a prompt. Empty for the first prompt that most
            models have.

    Raises:
        ConfigError: `prompt` matches no prompt or several, or none of its videos is available.
    """
    candidates = [record for record in report.results.records if record.status == "ok"]
    if prompt:
        candidates = _match_prompt(candidates, prompt)
    viewable = report.results.sources.viewable_keys
    groups: dict[tuple[str, int], dict[str, Record]] = {}  # The video of each model, by prompt and seed.
    for record in candidates:
        if record.key in viewable:
            group = groups.setdefault((record.prompt_key, record.seed), {})
            group[record.method] = record
    if prompt and not groups:
        raise ConfigError(f"--filmstrip {prompt}: the videos of this prompt are not on this machine")
    videos = max(groups.values(), key=len, default={})
    methods = [row.method for row in report.rows if row.method in videos]
    highlighted_first = sorted(methods, key=lambda method: method != report.highlight)
    shown = highlighted_first[:MAX_ROWS]
    if prompt and len(shown) < len(methods):
        log_message(f"note: the filmstrip shows {len(shown)} of {len(methods)} models. Choose them with --methods.")
    return [videos[method] for method in methods if method in shown]


def _match_prompt(records: Sequence[Record], query: str) -> list[Record]:
    """Return the videos of the one prompt that a query names."""
    matches = [record for record in records if query in _list_names(record)]
    with_listed_id = [record for record in records if query in _list_listed_ids(record)]
    if not matches:
        matches = with_listed_id
    if not matches:
        matches = [record for record in records if query.casefold() in record.prompt.text.casefold()]
    keys = {record.prompt_key for record in matches}
    if len(keys) != 1:
        raise ConfigError(
            f"--filmstrip {query}: matches {len(keys) or 'no'} prompts. Pass the id or some words of one prompt, "
            f"such as: {_list_example_prompts(matches or records)}"
        )
    if others := [record for record in with_listed_id if record.prompt_key not in keys]:
        shown, other = (escape_text(_list_example_prompts(videos)) for videos in (matches, others))
        log_message(
            f"note: --filmstrip {escape_text(query)} shows {shown}. It is also the `extra.id` of {other}; "
            "to show that prompt, pass some of its words."
        )
    return [record for record in records if record.prompt_key in keys]


def _list_listed_ids(record: Record) -> tuple[str, ...]:
    """Return the ids that the prompt list or manifest gives a video. A repeated prompt may have several."""
    ids = record.extra.get(ID_COLUMN, "")
    return ids, *ids.split(VALUE_SEPARATOR)


def _list_names(record: Record) -> tuple[str, ...]:
    """Return the strings that name a video's prompt exactly."""
    file = PurePath(record.source)
    return record.prompt.id, record.prompt.text, file.name, file.stem


def _list_example_prompts(records: Sequence[Record]) -> str:
    prompts = {record.prompt_key: record.prompt for record in records}
    examples = []
    for prompt in islice(prompts.values(), 5):
        text = shorten(prompt.text, 50, placeholder="…")
        examples.append(f"{prompt.id} ({text})")
    return "; ".join(examples)


def choose_times(ends: Sequence[float], count: int, *, whole: bool = False) -> list[float]:
    """Return round, evenly spread times up to the last frame of the longest video, or of all if they nearly agree.

    Args:
        ends: The time of each video's last frame.
        count: The number of times. A very short video gets fewer.
        whole: Whether the times must be whole numbers. Otherwise, those of a short video have one decimal.

    Example:
        >>> choose_times([15.0, 15.5], 5), choose_times([1.9, 5.06], 5)
        ([0.0, 4.0, 8.0, 11.0, 15.0], [0.0, 1.2, 2.5, 3.8, 5.0])
    """
    nearly_agree = min(ends) >= 0.9 * max(ends)
    end = min(ends) if nearly_agree else max(ends)
    steps_per_unit = 1 if whole or end >= 2 * count else 10
    last_step = math.floor(end * steps_per_unit)
    times = np.linspace(0, last_step, count).round() / steps_per_unit
    return sorted(set(times.tolist()))


def draw_filmstrip(
    report: Report,
    strips: Sequence[Sequence[Record]],
    curves: VideoCurves | None,
    previews: Previews,
    folder: ReportFolder,
    options: ReportOptions,
) -> None:
    """Write `filmstrip.pdf` and, if the videos have `curves`, `over-time.pdf`. Each video is decoded once for both.

    `strips` has the videos of each prompt, and `curves` those of the first. A shorter video's row ends early.
    With several prompts or chosen seconds, the filmstrip spans two columns.
    """
    if not strips[0]:
        return
    videos = [video for strip in strips for video in strip]
    num_times = NUM_WIDE_FRAMES if len(strips) > 1 else _count_frames_per_row(videos)
    labels, strip_indices = _choose_frames(report, videos, options.filmstrip_at, num_times)
    fingerprint = _hash_remote_inputs(report, videos, curves, options.filmstrip_at)
    files = [FILMSTRIP_FILE] if curves is None else [FILMSTRIP_FILE, OVER_TIME_FILE]
    if all(_has_fingerprint(folder, name, fingerprint) for name in files) and all(map(folder.keep_existing, files)):
        return
    plotted = curves.videos if curves else []
    plot_axis = TimeAxis(plotted or videos)
    axis_indices = {video.key: plot_axis.list_frames(video) for video in plotted}
    with paper_style():
        wide = WideFilmstrip(report, strips, labels) if len(strips) > 1 or options.filmstrip_at else None
        width, height = map(max, FRAME_PIXELS, wide.frame_pixels, strict=True) if wide else FRAME_PIXELS
        read_frames = partial(_read_frames, report, previews, folder, (width, height))
        indices = [{*strip_indices[video.key], *axis_indices.get(video.key, ())} for video in videos]
        with ThreadPoolExecutor(count_usable_cores()) as pool:  # Ctrl-C while this waits cancels the other videos.
            decoded = dict(zip(strip_indices, pool.map(read_frames, videos, indices), strict=True))

        is_complete = all(decoded[video.key] or not own for video, own in zip(videos, indices, strict=True))
        keywords = fingerprint if is_complete else None
        if wide:
            cells = {key: [decoded[key].get(index) for index in own] for key, own in strip_indices.items()}
            save_pdf(wide.draw(cells), FILMSTRIP_FILE, folder, keywords=keywords)
        elif rows := _select_frames(videos, decoded, strip_indices):
            figure = _draw_rows(report, rows, labels, _wrap_prompt(videos[0].prompt.text))
            save_pdf(figure, FILMSTRIP_FILE, folder, keywords=keywords)
        if curves is not None and (rows := _select_frames(plotted, decoded, axis_indices)):
            figure = draw_over_time(
                report, [video for video in strips[0] if video.method in rows], plot_axis, rows, curves
            )
            save_pdf(figure, OVER_TIME_FILE, folder, embed_fonts=True, keywords=keywords)


def _choose_frames(
    report: Report, videos: Sequence[Record], seconds: Sequence[float], count: int
) -> tuple[list[str], dict[str, list[int]]]:
    """Return the labels of the times, and by record key the nearest frame to each time until its video ends.

    Without `seconds`, `count` times are spread evenly. They are frame numbers if a video has no frame rate.
    """
    axis = TimeAxis(videos)
    if seconds and not axis.is_timed:
        log_message(
            "warning: the filmstrip shows frame numbers instead of the seconds of --filmstrip-at, because some of its "
            "videos have no frame rate. To set it, pass --fps to `score`."
        )
        seconds = ()
    if seconds:  # They may exceed the common duration to which the report has cut its videos.
        places = report.results.sources.places
        videos = [replace(video, num_frames=places[video.key][1].num_frames) for video in videos]
        if (shortest := min(video.num_frames / video.fps for video in videos)) < max(seconds):
            log_message(f"note: the filmstrip has empty cells, because its shortest video ends at {shortest:.4g} s.")
    ends = [(video.num_frames - 1) / axis.get_rate(video) for video in videos]
    times = seconds or choose_times(ends, count, whole=not axis.is_timed)
    labels = [f"{time:g} s" if axis.is_timed else f"#{time:g}" for time in times]
    return labels, {video.key: _locate_times(video, times, axis.get_rate(video)) for video in videos}


def _locate_times(video: Record, times: Sequence[float], rate: float) -> list[int]:
    """Return the index of the nearest frame to each time within a video."""
    return [min(round(time * rate), video.num_frames - 1) for time in times if time * rate <= video.num_frames]


def _select_frames(
    videos: Sequence[Record], decoded: Mapping[str, Mapping[int, Frames]], indices: Mapping[str, Sequence[int]]
) -> dict[str, list[Frames]]:
    """Return the frames at some indices by method. A model without any is left out."""
    rows = {}
    for video in videos:
        frames = decoded[video.key]
        if row := [shrink_frame(frames[index], FRAME_PIXELS) for index in indices[video.key] if index in frames]:
            rows[video.method] = row
    return rows


def _hash_remote_inputs(
    report: Report, videos: Sequence[Record], curves: VideoCurves | None, seconds: Sequence[float]
) -> str | None:
    """Return a hash of all that the figures show, or None if drawing them again downloads nothing."""
    if not any(store.is_remote for store in report.results.sources.stores):
        return None
    models = [(row.method, row.title, choose_line_style(report, row.method)) for row in report.rows]
    frames = [(video.key, video.prompt, video.video_sha256, video.num_frames, stated_rate(video)) for video in videos]
    failures = [read_record_stability(video) for video in videos]
    lines = curves and (
        curves.metric,
        [video.key for video in curves.videos],
        {method: own["mean"].tolist() for method, own in curves.curves.items()},
    )
    shown = (current_release(), report.highlight, models, frames, failures, lines, seconds)
    return hashlib.sha256(repr(shown).encode()).hexdigest()


def _has_fingerprint(folder: ReportFolder, name: str, fingerprint: str | None) -> bool:
    path = folder.path / name
    return fingerprint is not None and path.is_file() and fingerprint.encode() in path.read_bytes()


def _wrap_prompt(text: str) -> list[str]:
    """Return the escaped lines of a prompt in quotes. There are none if it is empty, or if no font can draw it."""
    if not text.strip() or not can_draw(text):
        return []
    lines = wrap(f"“{to_one_line(text)}”", PROMPT_LINE_LENGTH, max_lines=MAX_PROMPT_LINES, placeholder=" …”")
    return [escape_label(line) for line in lines]


def _count_frames_per_row(videos: Sequence[Record]) -> int:
    aspect_ratio = statistics.median(video.width / video.height for video in videos)
    count = round(COLUMN_WIDTH / ROW_HEIGHT / aspect_ratio)
    return min(max(count, MIN_FRAMES), MAX_FRAMES)


def _read_frames(
    report: Report,
    previews: Previews,
    folder: ReportFolder,
    size: tuple[int, int],
    video: Record,
    indices: Collection[int],
) -> dict[int, Frames]:
    """Return frames of a video by index, or of its preview if the video is gone. The page lists such videos."""
    if not indices:
        return {}
    video = replace(video, num_frames=max(indices) + 1)
    try:
        frames = decode_scored_frames(report.results.sources, video, max(PREVIEW_SIDE, *size))
        return _pick_frames(frames, indices, size)
    except StoreError:
        if video.key not in previews.by_key:
            return {}
        preview_path = folder.path / previews.by_key[video.key].file
        return _pick_frames(decode_plain_video(preview_path, video.num_frames), indices, size)


def _pick_frames(frames: Iterable[VideoFrame], indices: Collection[int], size: tuple[int, int]) -> dict[int, Frames]:
    """Return the frames at some indices, no larger than a width and a height."""
    picked = ((index, frame) for index, frame in enumerate(frames) if index in indices)
    return {
        index: shrink_frame(np.asarray(frame.to_ndarray(format="rgb24"), np.uint8), size) for index, frame in picked
    }


def _draw_rows(
    report: Report, rows: Mapping[str, Sequence[Frames]], labels: Sequence[str], prompt_lines: Sequence[str]
) -> Figure:
    """Draw the prompt, each model's name above its frames, and the times at the bottom. Coordinates are inches."""
    pitch = (COLUMN_WIDTH + GAP) / len(labels)  # The distance between the left edges of two frames.
    row_heights = {}
    for method, frames in rows.items():
        height, width = frames[0].shape[:2]
        row_heights[method] = (pitch - GAP) * height / width
    titles = {
        row.method: wrap_label(row.title, COLUMN_WIDTH, is_bold=True) for row in report.rows if row.method in rows
    }
    num_lines = len(prompt_lines) + sum(map(count_lines, titles.values())) + 1
    figure_height = sum(row_heights.values()) + LABEL_HEIGHT * num_lines
    figure = create_figure(COLUMN_WIDTH, figure_height)
    axes = figure.add_axes((0, 0, 1, 1))
    for number, line in enumerate(prompt_lines, 1):
        axes.text(0, number * LABEL_HEIGHT - 0.035, line)
    bottom = LABEL_HEIGHT * len(prompt_lines)
    for method, title in titles.items():
        top = bottom + LABEL_HEIGHT * count_lines(title)
        bottom = top + row_heights[method]
        axes.text(0, top - 0.035, title, fontweight="bold" if method == report.highlight else "normal")
        for position, frame in enumerate(rows[method]):
            left, right = position * pitch, (position + 1) * pitch - GAP
            axes.imshow(frame, extent=(left, right, bottom, top), interpolation="none")
    for position, label in enumerate(labels):
        center = (position + 0.5) * pitch - GAP / 2
        axes.text(center, figure_height - 0.025, label, ha="center")
    axes.set(xlim=(0, COLUMN_WIDTH), ylim=(figure_height, 0))
    axes.set_axis_off()
    return figure
