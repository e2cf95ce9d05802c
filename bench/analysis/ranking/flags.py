"""Flags: warnings about a model's videos, some of which exclude the model from comparisons or from the ranking."""

import math
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from statistics import fmean
from types import MappingProxyType

import numpy as np

from bench._system.console import join_words, pluralize
from bench.analysis.broken import has_own_error
from bench.analysis.metric_names import EXPOSURE, PROMPT_TRUNCATED_KEY, STILLNESS
from bench.analysis.ranking.coverage import Shortfall
from bench.analysis.ranking.mismatches import find_mismatched_models, find_other_framing
from bench.analysis.records.first_frames import list_rates
from bench.analysis.result_files.imports import PARTLY_REPLACED, RENAMED_DIMENSIONS, is_imported
from bench.identity.mixtures import describe_mixed_videos
from bench.store.external_videos import ASSUMED_RATE_FLAG, truncation_flag
from bench.store.records import OUTDATED_DEFAULTS, Record
from bench.store.run_info import EXTERNAL
from generators.api import MethodInfo
from metrics.decoding import END_UNKNOWN, UNEVEN_FPS_PREFIX
from metrics.decoding.sources import IRREGULAR_STEPS, NON_SQUARE_PIXELS
from metrics.failures.freezes import can_rule_out_freeze
from metrics.failures.time_to_failure import TIME_TO_FAILURE, read_checks
from metrics.motion.moving_stills import count_required_frames
from metrics.packed_series import has_values, to_array

APPEARANCE_SERIES = ("luma", "saturation", "contrast")
"""Per-frame series of the `exposure` metric, each in the range 0 to 1."""

FROZEN_TOLERANCE = 1e-5
"""Largest change of `APPEARANCE_SERIES` between identical frames. Any motion changes one of them by more."""

MIN_FROZEN_FLICKERING = 0.999
"""VBench's Flickering if adjacent frames differ by a quarter of a gray level, the limit of `stillness`."""

MIN_STATIC_FRACTION = 0.5
"""Fraction of frozen, looping or broken videos at which a model is no longer ranked, so that it cannot win by them."""


class FlagKind(Enum):
    """The subject of a flag. Code tests the kind of a flag, never its wording."""

    BROKEN = auto()
    STATIC = auto()
    NO_SHARED_PROMPTS = auto()
    PENDING = auto()
    OTHER_START = auto()
    OTHER_LENGTH = auto()
    OTHER_RESOLUTION = auto()
    OTHER_FRAME_RATE = auto()
    OTHER_COMPRESSION = auto()
    OTHER_FRAMING = auto()
    UNFINISHED = auto()
    MIXED = auto()
    CHANGED = auto()
    ERRORS = auto()
    MIXED_LENGTHS = auto()
    CONVERTED = auto()
    TRUNCATED = auto()
    CORRUPT_FRAMES = auto()
    UNKNOWN_END = auto()
    ASSUMED_FRAME_RATE = auto()
    VARIABLE_FRAME_RATE = auto()
    IRREGULAR_STEPS = auto()
    OFFLOADED = auto()
    OLD_RELEASE = auto()
    PROMPT_TRUNCATED = auto()
    FIRST_PROMPT_ONLY = auto()
    REMARK = auto()
    NON_SQUARE_PIXELS = auto()


@dataclass(frozen=True)
class Flag:
    """A warning about one model's videos.

    Attributes:
        word: Short label for tables. It is also stored in the `flags` column of `table1.csv`.
        sentence: The explanation, without the model's name.
        unranked: A clause that explains why the model is excluded from rankings and tests. Empty if it is not.
        compared: False if the model's scores cannot be compared with the others at all. Such a model is not ranked.
        kind: The subject of the flag.
        precise_word: A label for people that replaces `word`, or empty.
    """

    word: str
    sentence: str
    unranked: str = ""
    compared: bool = True
    kind: FlagKind = FlagKind.REMARK
    precise_word: str = ""

    @property
    def label(self) -> str:
        """The short label that tables show."""
        return self.precise_word or self.word


FLAGS: Mapping[FlagKind, Flag] = {
    FlagKind.BROKEN: Flag("{what} {count}", "{clause} from the start.", "{why}"),
    FlagKind.STATIC: Flag("{what} {count}", "{clause}.", "{why}"),
    FlagKind.NO_SHARED_PROMPTS: Flag(
        "other prompts", "shares no prompt and seed with another model.", "no shared prompts", compared=False
    ),
    FlagKind.PENDING: Flag(
        "pending", "the videos for a comparison with another model are still pending.", "videos are pending"
    ),
    FlagKind.OTHER_START: Flag(
        "other start", "continues a different first chunk than the other models.", "another first chunk", compared=False
    ),
    FlagKind.OTHER_LENGTH: Flag(
        "other length", "its videos differ in length from the other models'.", "different video length", compared=False
    ),
    FlagKind.OTHER_RESOLUTION: Flag(
        "other size", "its resolution is {sizes}, so it is not compared on metrics that use optical flow."
    ),
    FlagKind.OTHER_FRAME_RATE: Flag(
        "other rate", "its frame rate is {rates} fps, so it is not compared on metrics that use adjacent frames."
    ),
    FlagKind.OTHER_COMPRESSION: Flag(
        "other coding", "its videos are compressed differently, so it is not compared on metrics that use optical flow."
    ),
    FlagKind.OTHER_FRAMING: Flag(
        "other framing", "differs in bars or judder, so it is not compared on metrics that use adjacent frames."
    ),
    FlagKind.UNFINISHED: Flag("unfinished", "has only {count} prompts.", "it has only {count} prompts"),
    FlagKind.MIXED: Flag("mixed", "{why}.", "{why}"),
    FlagKind.CHANGED: Flag(
        "changed", "its videos have changed since they were scored.", "its videos have changed since they were scored"
    ),
    FlagKind.ERRORS: Flag("{what} {count}", "{clause}.", "{why}"),
    FlagKind.MIXED_LENGTHS: Flag("mixed lengths", "its videos have {lengths} frames."),
    FlagKind.CONVERTED: Flag("{detail}", "{videos} were converted to {detail} while decoding."),
    FlagKind.TRUNCATED: Flag("{detail}", "only the {detail} of {videos} were scored."),
    FlagKind.CORRUPT_FRAMES: Flag("damaged {count}", "{videos} contain frames that the decoder reports as corrupt."),
    FlagKind.UNKNOWN_END: Flag(
        f"{END_UNKNOWN} {{count}}", "for {videos}, the file does not show whether frames are missing at the end."
    ),
    FlagKind.ASSUMED_FRAME_RATE: Flag(
        "rate assumed {count}",
        f"{{videos}} state no frame rate: {ASSUMED_RATE_FLAG}. Metrics that need one have no value.",
    ),
    FlagKind.VARIABLE_FRAME_RATE: Flag(
        "uneven rate {count}", "{videos} have a variable frame rate ({detail}). Times use the file's stated frame rate."
    ),
    FlagKind.IRREGULAR_STEPS: Flag(
        "judder {count}",
        "{videos} were resampled in {detail}, which adds judder and raises motion metrics. Use a --rate that divides "
        "every frame rate.",
    ),
    FlagKind.NON_SQUARE_PIXELS: Flag("distorted {count}", "{videos} have {detail}, and were scored as stored."),
    FlagKind.OFFLOADED: Flag("offloaded {count}", "{videos} were generated with {detail}, which takes longer."),
    FlagKind.OLD_RELEASE: Flag(
        "made by {detail}",
        "{videos} were made by release {detail}, with its packaged weights and defaults. `run --redo all` regenerates "
        "them.",
    ),
    FlagKind.PROMPT_TRUNCATED: Flag(
        "text cut {count}", "for {videos}, {detail} read only part of the prompt: the rest exceeds its token limit."
    ),
    FlagKind.FIRST_PROMPT_ONLY: Flag(
        "first text only",
        "cannot switch prompts: its videos use only the first prompt of each sequence. A method that can switch "
        "must declare `follows_prompts=True`.",
        "{why}",
    ),
    FlagKind.REMARK: Flag("{note}", "{note}."),
}
"""Text templates of every flag, in the order in which tables list them."""

MISMATCH_FLAGS: Mapping[str, FlagKind] = {
    "start": FlagKind.OTHER_START,
    "length": FlagKind.OTHER_LENGTH,
    "clips": FlagKind.OTHER_LENGTH,
    "size": FlagKind.OTHER_RESOLUTION,
    "rate": FlagKind.OTHER_FRAME_RATE,
    "coding": FlagKind.OTHER_COMPRESSION,
}
"""The flag of a model whose videos differ from most others, by key of `VIDEO_PROPERTIES`.

Another duration has no flag of its own, because it comes with another length or another frame rate.
"""


def _find_record_flag(record: Record, prefix: str) -> str:
    """Return the stored flag of a video that starts with `prefix`, or ""."""
    return next((flag for flag in record.flags if flag.startswith(prefix)), "")


def _get_outdated_release(record: Record) -> str:
    """Return the release that generated a video if its defaults are outdated, and otherwise ""."""
    return record.release if not record.source and OUTDATED_DEFAULTS in record.outdated else ""


def _list_truncating_metrics(record: Record) -> str:
    """Name the metrics that read only part of a video's prompt."""
    return join_words([f"`{name}`" for name, score in record.scores.items() if score.parts.get(PROMPT_TRUNCATED_KEY)])


DETAILS: Mapping[FlagKind, Callable[[Record], object]] = {
    FlagKind.CONVERTED: lambda record: record.wanted,
    FlagKind.TRUNCATED: lambda record: _find_record_flag(record, truncation_flag(record.num_frames)),
    FlagKind.CORRUPT_FRAMES: lambda record: record.damaged,
    FlagKind.UNKNOWN_END: lambda record: END_UNKNOWN in record.flags,
    FlagKind.ASSUMED_FRAME_RATE: lambda record: ASSUMED_RATE_FLAG in record.flags,
    FlagKind.VARIABLE_FRAME_RATE: lambda record: _find_record_flag(record, f"{UNEVEN_FPS_PREFIX} "),
    FlagKind.IRREGULAR_STEPS: lambda record: _find_record_flag(record, IRREGULAR_STEPS),
    FlagKind.NON_SQUARE_PIXELS: lambda record: _find_record_flag(record, NON_SQUARE_PIXELS),
    FlagKind.OFFLOADED: lambda record: record.memory,
    FlagKind.OLD_RELEASE: _get_outdated_release,
    FlagKind.PROMPT_TRUNCATED: _list_truncating_metrics,
}
"""Flags that apply to single videos, each with a function that returns its detail, or a false value if it is absent."""


def collect_flags(
    methods: Sequence[str],
    records: Sequence[Record],
    infos: Mapping[str, MethodInfo],
    *,
    has_pending: bool = False,
    shortfalls: Mapping[str, Shortfall] = MappingProxyType({}),
    changed: Collection[str] = (),
) -> dict[str, tuple[Flag, ...]]:
    """Return the flags of every model, by method name. `infos` describes the methods that are known."""
    mismatched = [(kind, find_mismatched_models(records, name)) for name, kind in MISMATCH_FLAGS.items()]
    mismatched.append((FlagKind.OTHER_FRAMING, find_other_framing(records)))
    records_by_method: dict[str, list[Record]] = {method: [] for method in methods}
    for record in records:
        records_by_method.setdefault(record.method, []).append(record)
    has_follower = any(
        infos[name].follows_prompts and infos[name].group not in ("floor", "ceiling")
        for name in methods
        if name in infos
    )
    isolated = _find_isolated_models(records)

    flags = {}
    for method, model_records in records_by_method.items():
        finished = [record for record in model_records if record.status == "ok"]
        has_prompt_changes = any(record.prompt.changes for record in model_records)
        found = [*_video_flags(finished), *_method_flags(infos.get(method), has_prompt_changes, has_follower)]
        if method in isolated:
            found.append(_fill_flag(FlagKind.PENDING if has_pending else FlagKind.NO_SHARED_PROMPTS))
        if shortfall := shortfalls.get(method):
            found.append(_fill_flag(FlagKind.UNFINISHED, count=f"{shortfall.present} of {shortfall.usual}"))
        if why := explain_mixture(model_records):
            found.append(_fill_flag(FlagKind.MIXED, why=why))
        if method in changed:
            found.append(_fill_flag(FlagKind.CHANGED))
        errors = sum(map(has_own_error, model_records))
        lost, attempted = errors + sum(bool(record.broken) for record in finished), errors + len(finished)
        if finished and errors and lost >= MIN_STATIC_FRACTION * attempted:
            found.append(
                _flag_failed_videos(FlagKind.ERRORS, "lost", lost, attempted, pluralize(lost, "is lost", "are lost"))
            )
        found += [_fill_format_flag(kind, finished) for kind, others in mismatched if method in others]
        flags[method] = tuple(sorted(found, key=lambda flag: list(FLAGS).index(flag.kind)))
    return flags


def _fill_flag(kind: FlagKind, **fields: object) -> Flag:
    template = FLAGS[kind]
    return Flag(
        word=template.word.format(**fields),
        sentence=template.sentence.format(**fields),
        unranked=template.unranked.format(**fields),
        compared=template.compared,
        kind=kind,
    )


def _fill_format_flag(kind: FlagKind, finished: Sequence[Record]) -> Flag:
    """Return one of `MISMATCH_FLAGS`, with the resolutions and frame rates of a model's videos."""
    shapes = sorted({(record.height, record.width) for record in finished})
    sizes = " and ".join(f"{height} x {width}" for height, width in shapes)
    rates = " and ".join(f"{rate:g}" for rate in list_rates(finished))
    return _fill_flag(kind, sizes=sizes, rates=rates)


def _video_flags(finished: Sequence[Record]) -> Iterator[Flag]:
    """Yield the flags that follow from a model's finished videos alone."""
    total = len(finished)
    broken = sum(bool(record.broken) for record in finished)
    if broken:
        yield _flag_failed_videos(
            FlagKind.BROKEN, "broken", broken, total, pluralize(broken, "is broken", "are broken")
        )
    if static_flag := find_static_flag(finished):
        yield static_flag

    lengths = sorted({record.num_frames for record in finished})
    if len(lengths) > 1:
        yield _fill_flag(FlagKind.MIXED_LENGTHS, lengths=", ".join(map(str, lengths)))

    for kind, get_detail in DETAILS.items():
        details = [detail for detail in map(get_detail, finished) if detail]
        if not details:
            continue
        videos = "its videos" if len(details) == total else f"{len(details)} of its {total} videos"
        yield _fill_flag(kind, count=f"{len(details)}/{total}", detail=str(details[-1]), videos=videos)


def detect_static(record: Record) -> str | None:
    """Return how a video is static, "" if it is not, and None if it was not checked.

    A static video is "frozen", "nearly static", a "loop" or a "moving still". A nearly static video, such as a quiet
    scene, has mostly frozen frame pairs but no freeze. It does not fail, yet it must not win: it scores like a frozen
    video on most metrics, and no score tells it from a frozen picture with a ticking clock.

    The check of the content finds frozen videos with any metrics, and also under grain. Without a `stillness` score, a
    video also counts as frozen if at least half of its adjacent frames have the same brightness, saturation and
    contrast.
    """
    score = record.scores.get(STILLNESS)
    exposure = record.scores.get(EXPOSURE)
    if score is not None and score.status == "ok":
        if float(score.parts.get("moving_still_share") or 0) >= MIN_STATIC_FRACTION:
            return "moving still"
        flag = str(score.parts.get("flag") or "")
        if flag or not record.is_frozen:
            return "nearly static" if flag == "frozen" and _is_free_of_freezes(record) else flag
    if record.is_frozen:
        return "frozen"
    if exposure is None or not all(has_values(exposure.series, name) for name in APPEARANCE_SERIES):
        return None if record.frozen_spans is None else ""
    appearance = np.array([to_array(exposure.series, name) for name in APPEARANCE_SERIES])
    is_unchanged = np.abs(np.diff(appearance)).max(axis=0) <= FROZEN_TOLERANCE
    if len(is_unchanged) and is_unchanged.mean() >= MIN_STATIC_FRACTION:
        return "frozen"
    return ""


def is_too_short_to_check(record: Record) -> bool:
    """Return whether a video is too short for the check for moving stills and loops."""
    return bool(record.fps) and record.num_frames < count_required_frames(record.fps)


def is_checked_for_stills(record: Record) -> bool:
    """Return whether `stillness` would have found that a video is a moving still."""
    score = record.scores.get(STILLNESS)
    return score is not None and score.status == "ok" and not is_too_short_to_check(record)


def _is_free_of_freezes(record: Record) -> bool:
    """Return whether the time to failure has checked a video with mostly frozen frame pairs, and found no freeze."""
    failure = record.scores.get(TIME_TO_FAILURE.name)
    if failure is None or "freeze" not in read_checks(failure) or "freeze" in failure.parts:
        return False
    return can_rule_out_freeze({STILLNESS: record.scores[STILLNESS].series}, record.num_frames / record.fps)


def find_static_flag(finished: Sequence[Record]) -> Flag | None:
    """Return the flag for a model's finished videos if any of them is static. See `detect_static`."""
    checked = 0
    counts: Counter[str] = Counter()
    for record in finished:
        kind = detect_static(record)
        if kind is None:
            continue
        checked += 1
        if kind and not record.broken:  # A blank video is also frozen, but it is reported as broken.
            counts[kind] += 1
    if not counts:
        return None
    static = counts.total()
    verbs = {
        "loop": pluralize(static, "loops for most of its length", "loop for most of their length"),
        "frozen": pluralize(static, "is frozen", "are frozen"),
        "nearly static": pluralize(static, "is nearly static", "are nearly static"),
        "moving still": pluralize(static, "is a moving still image", "are moving still images"),
    }
    predicate = " or ".join(verbs.get(kind, kind) for kind in sorted(counts, reverse=True))
    most_common_kind, _ = counts.most_common(1)[0]
    flag = _flag_failed_videos(FlagKind.STATIC, most_common_kind, static, checked, predicate)
    if "loop" not in counts:
        return flag
    # A short loop also fails a video, so a table may count more loops among the failures.
    what = "long loop" if len(counts) == 1 else "loop or static"
    return replace(flag, precise_word=f"{what} {static}/{checked}")


def flag_frozen_results(means: Mapping[str, float], finished: Sequence[Record]) -> tuple[Flag, ...]:
    """Return a flag if a model's imported results show frozen videos: no clip is dynamic, and no frame changes.

    A calm model has few dynamic clips too, but a lower Flickering. `means` are those that its result files state, by
    dimension. A bundle has only the scores of the videos.
    """

    def read_mean(dimension: str) -> float:
        scores = [record.scores.get(RENAMED_DIMENSIONS.get(dimension, dimension)) for record in finished]
        values = [score.value or 0.0 for score in scores if score is not None and is_imported(score)]
        return means.get(dimension, fmean(values) if values else math.nan)

    if not (read_mean("dynamic_degree") == 0 and read_mean("temporal_flickering") >= MIN_FROZEN_FLICKERING):
        return ()
    clause = "its videos are frozen, because no clip is dynamic and Flickering is nearly perfect"
    return (Flag("frozen videos", f"{clause}.", clause, kind=FlagKind.STATIC),)


def _flag_failed_videos(kind: FlagKind, what: str, number: int, videos: int, predicate: str) -> Flag:
    """Return a flag that excludes a model from the ranking if it applies to many videos."""
    if number < videos:
        clause = f"{number} of {videos} videos {predicate}"
    elif videos == 1:
        clause = f"its video {predicate}"
    else:
        clause = f"all {videos} videos {predicate}"
    is_unranked = number >= MIN_STATIC_FRACTION * videos
    return _fill_flag(kind, what=what, count=f"{number}/{videos}", clause=clause, why=clause if is_unranked else "")


def _find_isolated_models(records: Sequence[Record]) -> set[str]:
    """Return the models that share no prompt and seed with any of the others."""
    videos = {(record.method, record.prompt_key, record.seed) for record in records if record.status == "ok"}
    num_models = Counter((prompt, seed) for _, prompt, seed in videos)
    methods = {method for method, _, _ in videos}
    paired = {method for method, prompt, seed in videos if num_models[prompt, seed] > 1}
    return methods - paired if len(methods) > 1 else set()


def explain_mixture(records: Sequence[Record]) -> str:
    """Return a clause if a model's means do not describe one version of it, and otherwise ""."""
    if describe_mixed_videos(records):
        return "its videos come from several versions"
    if any(PARTLY_REPLACED in score.parts for record in records for score in record.scores.values()):
        return "its result files are not one evaluation of this model"
    return ""


def _method_flags(info: MethodInfo | None, has_prompt_changes: bool, has_follower: bool) -> Iterator[Flag]:
    """Yield flags for a model that ignores prompt changes, or that declares a note.

    Trivial baselines use no prompt, and it is unknown how external videos were generated. Neither is flagged for
    ignoring prompt changes. A model that ignores them has an easier task, so it is not ranked beside one that follows.
    """
    if info is None:
        return
    if has_prompt_changes and not info.follows_prompts and info.group not in ("floor", EXTERNAL):
        yield _fill_flag(FlagKind.FIRST_PROMPT_ONLY, why="it ignores prompt changes" if has_follower else "")
    if info.note:
        yield _fill_flag(FlagKind.REMARK, note=info.note)
