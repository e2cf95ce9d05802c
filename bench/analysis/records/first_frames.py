"""Apply `report --frames` and `--seconds`: score the beginning of each video from its stored series.

A metric's `window` gives the value. The series are cut too, so that curves and breaks end there. Details in
`parts` describe the whole video, so they are dropped, unless the metric computes them again in `score_prefix`.
"""

import inspect
import math
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any

from bench._system.console import join_words, log_message
from bench.analysis.inline_code import without_backticks
from bench.analysis.metric_names import PROMPT_TRUNCATED_KEY, STILLNESS, WHOLE_VIDEO_MOVES
from bench.analysis.records.imported_lengths import is_nearly_whole, mention_imports, omit_imports
from bench.analysis.records.sources import Sources
from bench.analysis.temporal import switch_scores
from bench.analysis.temporal.derived_scores import DYNAMIC_DEGREE_LONG
from bench.analysis.temporal.windows import can_read_series, restore_metric
from bench.analysis.titles import display_title
from bench.config.importing.scopes import use_modules_of
from bench.errors import ConfigError, PluginError, wrap_errors
from bench.formats.common_format import nearly_equal
from bench.inputs.result_files.imports import ImportedResults, is_imported
from bench.store.external_videos import stated_rate, truncation_flag
from bench.store.records import Record, StoredScore
from bench.store.score_validation import validate_score
from metrics.aggregation.drift import window_value
from metrics.api import AssumedFps, Metric, Part, Prefix, Score, Series, SupportsPrefix, onset_parts
from metrics.motion.moving_stills import count_required_frames
from metrics.per_frame import WindowedMetric

POSITION_SERIES = ("frame", "cuts", "seam", "clip_start")
"""Series that hold frame indices. A score's other series of the same length have one value for each of them."""

KEPT_PARTS = ("variant", "notes", PROMPT_TRUNCATED_KEY)
"""Details that do not depend on the length of the video."""

DERIVED_METRICS = frozenset({DYNAMIC_DEGREE_LONG.name, *(column.info.name for column in switch_scores.COLUMNS)})
"""Columns that are derived again from the shortened scores."""

MIN_FRAMES = 2
"""Every score needs a pair of frames."""

NOT_DERIVABLE = "the stored series do not give its value for the first {0} frames; score the videos with --frames {0}"


def keep_first_frames(sources: Sources, frames: int, classes: Mapping[str, type[Any]]) -> Sources:
    """Return the sources as if each longer video ended after `frames` frames.

    At different frame rates, equally many frames would cover different durations. All videos then end after the time
    that `frames` frames take at the highest rate.

    Args:
        sources: The runs.
        frames: The number of frames to keep.
        classes: The metric classes by name. A metric without one has no score on a shortened video.

    Raises:
        ConfigError: Fewer than `MIN_FRAMES` frames would be left.
        PluginError: A metric fails on its own series.
    """
    if frames < MIN_FRAMES:
        raise ConfigError(f"--frames {frames}: a score needs {MIN_FRAMES} frames or more")
    limits = {record.key: frames for record in sources.records}
    rates = list_rates(sources.records)
    if not rates or nearly_equal(rates[0], rates[-1]):
        return _shorten_with_notes(sources, limits, classes, extent=f"{frames} frames")

    seconds = frames / rates[-1]
    note = (
        f"The frame rates differ, so `--frames {frames}` keeps the first {seconds:.4g} s of every video, which are "
        f"{frames} frames at {rates[-1]:.4g} fps. `--seconds` sets the duration directly."
    )
    log_message(f"note: {note}")
    limits |= count_frames(sources.records, seconds, f"--frames {frames}")  # Videos without a rate keep `frames`.
    sources = replace(sources, notes=(*sources.notes, note))
    return _shorten_with_notes(sources, limits, classes, extent=f"{seconds:.4g} s")


def keep_first_seconds(sources: Sources, seconds: float, classes: Mapping[str, type[Any]]) -> Sources:
    """Return the sources as if each longer video ended after `seconds`. See `keep_first_frames` for the arguments.

    Raises:
        ConfigError: A video has no frame rate, or fewer than `MIN_FRAMES` frames would be left.
        PluginError: A metric fails on its own series.
    """
    option = f"--seconds {seconds:g}"
    if not 0 < seconds < math.inf:
        raise ConfigError(f"{option}: expected a duration above 0")
    without_rate = [record.title for record in sources.records if record.status == "ok" and not stated_rate(record)]
    if without_rate:
        models = join_words([*dict.fromkeys(without_rate)], most=3)
        raise ConfigError(f"{option}: videos of {models} state no frame rate. Score them with --fps, or use --frames")
    limits = count_frames(sources.records, seconds, option)
    return _shorten_with_notes(sources, limits, classes, extent=f"{seconds:g} s")


def list_rates(records: Sequence[Record]) -> list[float]:
    """Return the known frame rates of the finished videos, in ascending order."""
    return sorted({stated_rate(record) for record in records if record.status == "ok"} - {0.0})


def count_frames(records: Sequence[Record], seconds: float, option: str) -> dict[str, int]:
    """Return the number of frames in `seconds`, by record key, for the finished videos that have a frame rate.

    Rates that count as equal, such as 29.97 and 30 fps, get the same number of frames.
    """
    rates = list_rates(records)
    frames_by_rate = {}
    for rate in rates:
        lowest_equal_rate = next(other for other in rates if nearly_equal(other, rate))
        frames_by_rate[rate] = round(seconds * lowest_equal_rate)
        if frames_by_rate[rate] < MIN_FRAMES:
            raise ConfigError(f"{option}: a score needs {MIN_FRAMES} frames, which take longer at {rate:.4g} fps")
    finished = [record for record in records if record.status == "ok"]
    return {record.key: frames_by_rate[stated_rate(record)] for record in finished if stated_rate(record)}


def _shorten_with_notes(
    sources: Sources, limits: Mapping[str, int], classes: Mapping[str, type[Any]], *, extent: str
) -> Sources:
    """Shorten each video to its number of frames in `limits`, and add notes that name the `extent`."""
    longer = [record for record in sources.records if record.num_frames > limits.get(record.key, record.num_frames)]
    if not longer:
        return sources
    clearly_longer = [record for record in longer if not is_nearly_whole(limits[record.key], record.num_frames)]
    sources = _without_imports(sources, {record.method for record in clearly_longer})
    errors: list[PluginError] = []
    shortened = shorten_sources(sources, limits, classes, errors)
    if errors:
        raise errors[0]
    shortened = replace(
        shortened, records=tuple(map(_restore_imports, sources.records, shortened.records, strict=True))
    )
    lost_metrics: set[str] = set()
    for record in shortened.records:
        reason = NOT_DERIVABLE.format(record.num_frames)
        lost_metrics.update(name for name, score in record.scores.items() if score.reason == reason)

    frame_counts = set(limits.values())
    if len(frame_counts) == 1:
        option = f"--frames {frame_counts.pop()}"
        explanation = ""
    else:
        option = "--frames N"
        explanation = f", where N is the number of frames in {extent} of a video"
    coverage = (
        f"The scores of longer videos cover their first {extent}, and come from the stored series. A metric "
        f"that looks ahead can differ slightly from `score {option}`. Costs cover the whole videos."
    )
    notes = [mention_imports(coverage, shortened.records)]
    metrics = shortened.info.metrics
    lost_titles = [without_backticks(display_title(metric)) for metric in metrics if metric.name in lost_metrics]
    if lost_titles:
        notes.append(f"For {join_words(lost_titles)}, score the videos again with `{option}`{explanation}.")
    return replace(shortened, notes=(*sources.notes, *notes))


def _restore_imports(whole: Record, shortened: Record) -> Record:
    """Return a shortened record with the imported scores that its model has kept. They have no series to cut."""
    imported = {name: score for name, score in whole.scores.items() if is_imported(score)}
    return replace(shortened, scores={**shortened.scores, **imported})


def _without_imports(sources: Sources, methods: Collection[str]) -> Sources:
    """Return the sources without the imported scores of these methods, and warn if they had any."""
    means = sources.imported.means if sources.imported else {}  # A bundle has imported scores only in its records.
    kept = omit_imports(ImportedResults(sources.info, sources.records, means), methods)
    for warning in kept.warnings:
        log_message(f"warning: {warning}")
    imported = replace(sources.imported, means=kept.means) if sources.imported else None
    return replace(sources, records=kept.records, imported=imported, notes=(*sources.notes, *kept.warnings))


def shorten_sources(
    sources: Sources, limits: Mapping[str, int], classes: Mapping[str, type[Any]], errors: list[PluginError]
) -> Sources:
    """Shorten the videos, and derive the columns in `DERIVED_METRICS` again.

    Args:
        sources: The runs.
        limits: The number of frames to keep, by record key. Other videos stay whole.
        classes: The metric classes by name.
        errors: Receives the error of each metric that fails on its own series. That score is left out.
    """
    derived = DERIVED_METRICS - classes.keys()
    records = []
    for record in sources.records:
        scores = {name: score for name, score in record.scores.items() if name not in derived}
        frames = limits.get(record.key, record.num_frames)
        records.append(_shorten_record(replace(record, scores=scores), frames, classes, errors))
    metrics = tuple(metric for metric in sources.info.metrics if metric.name not in derived)
    return replace(sources, info=replace(sources.info, metrics=metrics), records=tuple(records)).with_derived_scores()


def _shorten_record(record: Record, frames: int, classes: Mapping[str, type[Any]], errors: list[PluginError]) -> Record:
    if record.num_frames <= frames:
        return record
    scores = {}
    for name, score in record.scores.items():
        try:
            scores[name] = _shorten_score(score, classes.get(name), record, frames)
        except PluginError as error:
            errors.append(error)
    if STILLNESS in scores and _has_passed_stillness(record) and frames < count_required_frames(record.fps):
        scores[STILLNESS] = replace(scores[STILLNESS], parts={**scores[STILLNESS].parts, WHOLE_VIDEO_MOVES: True})
    flags = [flag for flag in record.flags if flag != truncation_flag(record.num_frames)]
    return replace(
        record,
        num_frames=frames,
        seams=tuple(seam for seam in record.seams if seam < frames),
        flags=(*flags, truncation_flag(frames)),
        has_unscored_frames=True,
        scores=scores,
    )


def _has_passed_stillness(record: Record) -> bool:
    """Return whether a video was long enough for the check for moving stills and loops, and showed neither."""
    parts = record.scores[STILLNESS].parts
    is_long_enough = bool(record.fps) and record.num_frames >= count_required_frames(record.fps)
    is_checked = is_long_enough or bool(parts.get(WHOLE_VIDEO_MOVES))
    return is_checked and not parts.get("moving_still_share") and parts.get("flag") != "loop"


def _shorten_score(score: StoredScore, cls: type[Any] | None, record: Record, frames: int) -> StoredScore:
    if score.value is None and not score.series:
        return score
    parts = {name: part for name, part in score.parts.items() if name in KEPT_PARTS}
    undefined = replace(score, value=None, parts=parts, series={}, reason=NOT_DERIVABLE.format(frames))
    if cls is None or not score.series or not can_read_series(cls.info, score):
        return undefined
    whole_series = dict(score.series)
    series = _cut_series(whole_series, record.num_frames, frames)
    with use_modules_of(cls), wrap_errors(PluginError, f"metric {cls.info.name} on its own series"):
        metric = restore_metric(score, cls)
        value = _score_first_frames(metric, score.series, frames)
        if value is None:
            return replace(undefined, reason=score.reason or undefined.reason)
        fps = stated_rate(record) or AssumedFps(record.fps)
        full_score = Score(score.value, score.parts, whole_series, score.reason)
        prefix = Prefix(frames, fps, value, series, full_score, record.num_frames)
        if isinstance(metric, SupportsPrefix):
            shortened = validate_score(metric.score_prefix(prefix), "score_prefix")
        else:
            shortened = Score(value, _keep_earlier_onset(prefix), series)
        cut = score.with_score(replace(shortened, parts={**parts, **shortened.parts}))
        if cut.series and _score_first_frames(metric, cut.series, frames) != cut.value:
            # The series have a layout that `_cut_series` does not know. `window` still reads the whole ones.
            return replace(cut, series=score.series)
    return cut


def _score_first_frames(metric: Metric, series: Series, frames: int) -> float | None:
    """Return a metric's score on the first frames. Only our own `window` receives packed series."""
    accepts_packed = inspect.getattr_static(metric, "window") is WindowedMetric.window
    return window_value(metric, series if accepts_packed else dict(series), 0, frames)


def _keep_earlier_onset(prefix: Prefix) -> dict[str, Part]:
    """Return the parts that state the stored onset, if it lies within the prefix."""
    frame = prefix.full_score.parts.get("onset_frame")
    if isinstance(frame, int | float) and frame < prefix.num_frames:
        return onset_parts(int(frame), prefix.fps)
    return {}


def _cut_series(series: Series, length: int, frames: int) -> Series:
    """Drop the values that belong to frames from `frames` on, in a video of `length` frames.

    Example:
        >>> _cut_series({"cuts": [1, 3], "per_frame": [5, 6, 7, 8], "per_pair": [1, 1, 1], "fps": [8]}, 4, 2)
        {'cuts': [1], 'per_frame': [5, 6], 'per_pair': [1], 'fps': [8]}
    """
    kept_by_length = {length: frames, length - 1: frames - 1}  # series with one value per frame, or per frame pair
    for name in POSITION_SERIES:
        if name in series:
            kept = sum(frame is not None and frame < frames for frame in series[name])
            kept_by_length.setdefault(len(series[name]), kept)
    return {name: values[: kept_by_length.get(len(values))] for name, values in series.items()}
