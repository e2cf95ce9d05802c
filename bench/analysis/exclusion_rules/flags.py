"""Flags: the labels and warnings on a model's videos. They decide nothing; see `rules`."""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

import numpy as np

from bench._system.console import join_words, pluralize
from bench.analysis.broken import has_own_error
from bench.analysis.exclusions import Cause, Exclusion
from bench.analysis.metric_names import EXPOSURE, PROMPT_TRUNCATED_KEY, STILLNESS, WHOLE_VIDEO_MOVES
from bench.analysis.records.first_frames import list_rates
from bench.store.external_videos import ASSUMED_RATE_FLAG, truncation_flag
from bench.store.records import OUTDATED_DEFAULTS, Record
from bench.store.run_info import EXTERNAL
from generators.api import MethodInfo
from metrics.decoding import END_UNKNOWN, UNEVEN_FPS_PREFIX
from metrics.decoding.source_checks import IRREGULAR_STEPS, NON_SQUARE_PIXELS
from metrics.failures.freezes import can_rule_out_freeze
from metrics.failures.time_to_failure import TIME_TO_FAILURE, read_checks
from metrics.motion.moving_stills import count_required_frames
from metrics.packed_series import has_values, to_array

APPEARANCE_SERIES = ("luma", "saturation", "contrast")
"""Per-frame series of the `exposure` metric, each in the range 0 to 1."""

FROZEN_TOLERANCE = 1e-5
"""Largest change of `APPEARANCE_SERIES` between identical frames. Any motion changes one of them by more."""

MIN_STATIC_FRACTION = 0.5
"""A video is static if at least this fraction of it is frozen, or a moving still."""


class FlagKind(Enum):
    """The subject of a flag. Code tests the kind of a flag, never its wording."""

    FROZEN_RESULTS = auto()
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
        kind: The subject of the flag.
        precise_word: A label for people that replaces `word`, or empty.
        clause: For broken, static or lost videos, a clause that counts them.
        fraction: Their fraction of the model's videos.
    """

    word: str
    sentence: str
    kind: FlagKind = FlagKind.REMARK
    precise_word: str = ""
    clause: str = ""
    fraction: float = 0.0

    @property
    def label(self) -> str:
        """The short label that tables show."""
        return self.precise_word or self.word


FLAGS: Mapping[FlagKind, Flag] = {
    FlagKind.FROZEN_RESULTS: Flag("frozen videos", "{reason}."),
    FlagKind.BROKEN: Flag("{what} {count}", "{clause} from the start."),
    FlagKind.STATIC: Flag("{what} {count}", "{clause}."),
    FlagKind.NO_SHARED_PROMPTS: Flag("other prompts", "shares no prompt and seed with another model."),
    FlagKind.PENDING: Flag("pending", "the videos for a comparison with another model are still pending."),
    FlagKind.OTHER_START: Flag("other start", "continues a different first chunk than the other models."),
    FlagKind.OTHER_LENGTH: Flag("other length", "its videos differ in length from the other models'."),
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
    FlagKind.UNFINISHED: Flag("unfinished", "{reason}."),
    FlagKind.MIXED: Flag("mixed", "{reason}."),
    FlagKind.CHANGED: Flag("changed", "{reason}."),
    FlagKind.ERRORS: Flag("{what} {count}", "{clause}."),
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
        "text cut {count}",
        "for {videos}, {detail} read only part of the prompt: the rest exceeds its token limit.",
        precise_word="a metric read only part of the prompt for {videos}",
    ),
    FlagKind.FIRST_PROMPT_ONLY: Flag(
        "first text only",
        "cannot switch prompts: its videos use only the first prompt of each sequence. A method that can switch "
        "must declare `follows_prompts=True`.",
    ),
    FlagKind.REMARK: Flag("{note}", "{note}."),
}
"""Text templates of every flag, in the order in which tables list them."""

EXCLUSION_FLAGS: Mapping[Cause, FlagKind] = {
    Cause.FROZEN_RESULTS: FlagKind.FROZEN_RESULTS,
    Cause.NO_SHARED_PROMPTS: FlagKind.NO_SHARED_PROMPTS,
    Cause.PENDING: FlagKind.PENDING,
    Cause.OTHER_START: FlagKind.OTHER_START,
    Cause.OTHER_LENGTH: FlagKind.OTHER_LENGTH,
    Cause.OTHER_SIZE: FlagKind.OTHER_RESOLUTION,
    Cause.OTHER_RATE: FlagKind.OTHER_FRAME_RATE,
    Cause.OTHER_COMPRESSION: FlagKind.OTHER_COMPRESSION,
    Cause.OTHER_FRAMING: FlagKind.OTHER_FRAMING,
    Cause.UNFINISHED: FlagKind.UNFINISHED,
    Cause.MIXED: FlagKind.MIXED,
    Cause.CHANGED_VIDEOS: FlagKind.CHANGED,
}
"""The flags that only label an exclusion.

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
    records: Sequence[Record], info: MethodInfo | None = None, exclusions: Sequence[Exclusion] = ()
) -> tuple[Flag, ...]:
    """Return the flags of one model, given its records, its description if that is known, and its exclusions."""
    finished = [record for record in records if record.status == "ok"]
    found = list(_video_flags(finished))
    if info is not None and ignores_changes(info, records):
        found.append(_fill_flag(FlagKind.FIRST_PROMPT_ONLY))
    if info is not None and info.note:
        found.append(_fill_flag(FlagKind.REMARK, note=info.note))
    for exclusion in exclusions:
        if exclusion.cause is Cause.ERRORS:
            found += filter(None, [find_lost_flag(records)])
        elif exclusion.cause in EXCLUSION_FLAGS:
            found.append(_flag_exclusion(exclusion, finished))
    return tuple(sorted(found, key=lambda flag: list(FLAGS).index(flag.kind)))


def _fill_flag(kind: FlagKind, **fields: object) -> Flag:
    template = FLAGS[kind]
    return Flag(
        word=template.word.format(**fields),
        sentence=template.sentence.format(**fields),
        kind=kind,
        precise_word=template.precise_word.format(**fields),
    )


def _flag_exclusion(exclusion: Exclusion, finished: Sequence[Record]) -> Flag:
    """Return one of `EXCLUSION_FLAGS`, with its reason, or the resolutions and frame rates of a model's videos."""
    shapes = sorted({(record.height, record.width) for record in finished})
    sizes = " and ".join(f"{height} x {width}" for height, width in shapes)
    rates = " and ".join(f"{rate:g}" for rate in list_rates(finished))
    reason = "; ".join([exclusion.reason, *exclusion.advice])
    return _fill_flag(EXCLUSION_FLAGS[exclusion.cause], reason=reason, sizes=sizes, rates=rates)


def _video_flags(finished: Sequence[Record]) -> Iterator[Flag]:
    """Yield the flags that follow from a model's finished videos alone."""
    total = len(finished)
    yield from filter(None, (find_broken_flag(finished), find_static_flag(finished)))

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
    """Return whether a video is too short for the check for moving stills and loops, and has not passed it uncut."""
    if STILLNESS in record.scores and record.scores[STILLNESS].parts.get(WHOLE_VIDEO_MOVES):
        return False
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


def find_broken_flag(finished: Sequence[Record]) -> Flag | None:
    """Return the flag for a model's finished videos if any of them is broken."""
    broken = sum(bool(record.broken) for record in finished)
    if not broken:
        return None
    predicate = pluralize(broken, "is broken", "are broken")
    return _flag_failed_videos(FlagKind.BROKEN, "broken", broken, len(finished), predicate)


def find_lost_flag(records: Sequence[Record]) -> Flag | None:
    """Return the flag for a model's errors and broken videos, if it has errors beside some finished videos."""
    finished = [record for record in records if record.status == "ok"]
    errors = sum(map(has_own_error, records))
    if not finished or not errors:
        return None
    lost = errors + sum(bool(record.broken) for record in finished)
    predicate = pluralize(lost, "is lost", "are lost")
    return _flag_failed_videos(FlagKind.ERRORS, "lost", lost, errors + len(finished), predicate)


def _flag_failed_videos(kind: FlagKind, what: str, number: int, videos: int, predicate: str) -> Flag:
    """Return a flag that counts some of a model's videos."""
    if number < videos:
        clause = f"{number} of {videos} videos {predicate}"
    elif videos == 1:
        clause = f"its video {predicate}"
    else:
        clause = f"all {videos} videos {predicate}"
    flag = _fill_flag(kind, what=what, count=f"{number}/{videos}", clause=clause)
    return replace(flag, clause=clause, fraction=number / videos)


def ignores_changes(info: MethodInfo, records: Sequence[Record]) -> bool:
    """Return whether a method's videos ignore the changes of their prompts.

    Trivial baselines use no prompt, and it is unknown how external videos were generated. Neither counts.
    """
    has_prompt_changes = any(record.prompt.changes for record in records)
    return has_prompt_changes and not info.follows_prompts and info.group not in ("floor", EXTERNAL)
