"""Flags of the rows of a table: what keeps them from being compared or ranked, or has to be known of their videos.

Of several values for one prompt and seed, that of most methods counts; on a tie the one that most videos of the run
have, and then that of the method that comes first.

Example:
    >>> settings_label(StoredScore(1.0, version="2", settings={"size": 720, "device": "cpu"}))
    'version 2, size = 720'
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, replace
from enum import Enum, auto
from operator import eq
from typing import Any

import numpy as np

from bench._system.console import join_words
from bench.config.settings import UNRECORDED_VERSIONS
from bench.planning.common_format import nearly_equal
from bench.store.external_videos import ASSUMED_RATE_FLAG, stated_rate, truncation_flag
from bench.store.records import UNNAMED_RELEASES, Record, StoredScore
from bench.store.run_info import EXTERNAL
from generators.api import MethodInfo
from metrics.decoding import END_UNKNOWN, UNEVEN_FPS_PREFIX
from metrics.decoding.sources import IRREGULAR_STEPS

STILLNESS = "stillness"
"""Name of the metric whose part `flag` says "frozen", "loop" or nothing."""

EXPOSURE, APPEARANCE_SERIES = "exposure", ("luma", "saturation", "contrast")
"""The metric that keeps how the frames look, and its series of that, 0..1."""

FROZEN_TOLERANCE = 1e-5
"""Largest change between two frames of the same picture: any motion changes one of these series by more."""

MIN_STATIC_FRACTION = 0.5
"""Share of flagged videos from which a row is not ranked: standing still must not win."""

PROMPT_TRUNCATED_KEY = "prompt_truncated"
"""Name of the part that says whether a metric's network took the whole prompt."""

FLOW = "flow"
"""Setting that names the flow estimator of a metric which reads optical flow."""

ADJACENT_FRAME_METRICS = frozenset({"flickering", "motion_smoothness"})
"""Metrics without optical flow that score neighbouring frames: the less time is between these, the better."""


class FlagKind(Enum):
    """What a flag is about. Code tests the kind of a flag, never its wording."""

    STATIC = auto()
    NO_SHARED_PROMPTS = auto()
    OTHER_START = auto()
    OTHER_LENGTH = auto()
    OTHER_RESOLUTION = auto()
    OTHER_FRAME_RATE = auto()
    OTHER_COMPRESSION = auto()
    FEWER_VIDEOS = auto()
    MORE_VIDEOS = auto()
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


# -- in what videos of one prompt and seed differ ----------------------------------------------------------------------


def _is_same_length(one: tuple[int, float], other: tuple[int, float]) -> bool:
    """Returns whether two videos are of one length, each given as its number of frames and its rate.

    Videos of as many frames are, and so are those of different rates that last as long, to a frame.
    """
    (frames, rate), (others, other_rate) = one, other
    if frames == others or not rate or not other_rate or nearly_equal(rate, other_rate):
        return frames == others
    seconds, other_seconds = frames / rate, others / other_rate
    return nearly_equal(seconds, other_seconds) or abs(seconds - other_seconds) <= 1 / min(rate, other_rate)


VIDEO_PROPERTIES: Mapping[str, tuple[Callable[[Record], Any], Callable[[Any, Any], bool]]] = {
    "start": (lambda record: record.start or None, eq),
    "length": (lambda record: (record.num_frames, stated_rate(record)), _is_same_length),
    "size": (lambda record: (record.height, record.width), eq),
    "rate": (lambda record: stated_rate(record) or None, nearly_equal),
    "coding": (lambda record: record.lossy if record.source else bool(record.lossy), eq),
}
"""In what videos may differ: the fact of a video, None where unknown, and when two are one."""


def find_mismatched_models(records: Sequence[Record], what: str) -> frozenset[str]:
    """Returns the methods whose videos differ from those of most in one of `VIDEO_PROPERTIES`, for some prompt and seed."""
    fact, alike = VIDEO_PROPERTIES[what]
    known = [(r.method, r.prompt_key, r.seed, fact(r)) for r in records if r.status == "ok"]
    return _find_minority([entry for entry in known if entry[-1] is not None], alike)


def _find_minority(facts: Sequence[tuple[str, str, int, Any]], alike: Callable[[Any, Any], bool]) -> frozenset[str]:
    """Returns the methods with another fact than most methods; given are method, prompt, seed and fact of videos."""

    def count(fact: Any, counts: Mapping[Any, int]) -> int:
        return sum(number for other, number in counts.items() if alike(fact, other))

    places: dict[tuple[str, int], dict[str, Any]] = {}
    for method, prompt, seed, fact in facts:
        places.setdefault((prompt, seed), {})[method] = fact
    everywhere = Counter(fact for *_, fact in facts)
    found = set()
    for by_method in places.values():
        here = Counter(by_method.values())
        # The whole run decides a tie, so that a row of mixed videos is found, and not its neighbour.
        usual = max(here, key=lambda fact: (count(fact, here), count(fact, everywhere)))
        found |= {method for method, fact in by_method.items() if not alike(fact, usual)}
    return frozenset(found)


# -- in what scores of one metric differ -------------------------------------------------------------------------------


def uses_optical_flow(records: Sequence[Record], metric: str) -> bool:
    """Returns whether a metric reads optical flow, as its settings say.

    Flow is in pixels a frame: the same motion is another number in frames of another size or rate. And what
    compression leaves out of a picture, or adds to it, decides how well one frame predicts the next.
    """
    return any(FLOW in record.scores[metric].settings for record in records if metric in record.scores)


def depends_on_rate(records: Sequence[Record], metric: str) -> bool:
    """Returns whether the same motion has another score by a metric where more frames show it."""
    return metric in ADJACENT_FRAME_METRICS or uses_optical_flow(records, metric)


def settings_label(score: StoredScore) -> str:
    """Returns how a score was computed, such as "version 2, mode = official, size = 720": all but the device.

    An empty text is a setting that nobody made: weights at their own place, an option that is off.
    """
    told = sorted((name, value) for name, value in score.settings.items() if name != "device" and value != "")
    return ", ".join([f"version {score.version}", *(f"{name} = {value}" for name, value in told)])


def settings_labels(records: Sequence[Record], metric: str) -> list[str]:
    """Returns the different settings that a metric was computed with, each as a `settings_label`."""
    scores = (record.scores.get(metric) for record in records if record.status == "ok")
    return sorted({settings_label(score) for score in scores if score is not None and score.status == "ok"})


def find_other_settings(records: Sequence[Record], metric: str) -> frozenset[str]:
    """Returns the methods whose scores by a metric were computed in another way than those of most methods.

    The way is the metric's version and settings, but for the device. The mean of a method whose own scores were
    computed in several ways is comparable with nobody's.
    """
    scores = ((record.method, record.scores.get(metric)) for record in records if record.status == "ok")
    scored = [(method, score) for method, score in scores if score is not None and score.status == "ok"]
    # What an earlier release did not write down contradicts nothing.
    unsaid = {name for name in UNRECORDED_VERSIONS if any(name not in score.settings for _, score in scored)}
    ways: dict[str, set[str]] = {}
    for method, score in scored:
        said = {name: value for name, value in score.settings.items() if name not in unsaid}
        ways.setdefault(method, set()).add(settings_label(replace(score, settings=said)))
    mixed = frozenset(method for method, own in ways.items() if len(own) > 1)
    return mixed | _find_minority([(method, "", 0, min(own)) for method, own in ways.items() if len(own) == 1], eq)


def find_incomparable_metrics(records: Sequence[Record], metrics: Sequence[str]) -> dict[str, set[str]]:
    """Returns the metrics on which a method is not compared with others, by method."""
    found: dict[str, set[str]] = {record.method: set() for record in records}
    size, rate, coding = (find_mismatched_models(records, what) for what in ("size", "rate", "coding"))
    for metric in metrics:
        apart = find_other_settings(records, metric)
        apart |= size | coding if uses_optical_flow(records, metric) else frozenset()
        apart |= rate if depends_on_rate(records, metric) else frozenset()
        for method in apart:
            found[method].add(metric)
    return found


# -- flags -------------------------------------------------------------------------------------------------------------


@dataclass(frozen=True)
class Flag:
    """A warning about one model's videos.

    Attributes:
        word: Short label for tables. It is also stored in the `flags` column of `table1.csv`.
        sentence: The explanation, without the model's name.
        unranked: A clause that says why the model is excluded from rankings and tests. Empty if it is not.
        compared: False if the model's scores cannot be compared with the others at all. Such a model is not ranked.
        kind: What the flag is about.
    """

    word: str
    sentence: str
    unranked: str = ""
    compared: bool = True
    kind: FlagKind = FlagKind.REMARK


OTHER_VIDEOS = "so its means cover different videos. Tests use only the videos that two models share."

FLAGS: Mapping[FlagKind, Flag] = {
    FlagKind.STATIC: Flag("{what} {count}", "{said}.", "{why}"),
    FlagKind.NO_SHARED_PROMPTS: Flag(
        "other prompts", "shares no prompt and seed with another model.", "no shared prompts", compared=False
    ),
    FlagKind.OTHER_START: Flag(
        "other start", "continues a different first chunk than the other models.", "another first chunk", compared=False
    ),
    FlagKind.OTHER_LENGTH: Flag(
        "other length", "its videos differ in length from the other models'.", "another length", compared=False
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
    FlagKind.FEWER_VIDEOS: Flag(
        "{made} of {usual} videos", f"has {{made}} of the {{usual}} videos that most models have, {OTHER_VIDEOS}"
    ),
    FlagKind.MORE_VIDEOS: Flag(
        "{more} more {videos}", f"has {{more}} {{videos}} that other models lack, {OTHER_VIDEOS}"
    ),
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
        "first text only", "cannot switch prompts: its videos use only the first prompt of each sequence."
    ),
    FlagKind.REMARK: Flag("{note}", "{note}, according to its section in the profile."),
}
"""Text templates of every flag, in the order in which tables list them."""

MISMATCH_FLAGS: Mapping[str, FlagKind] = {
    "start": FlagKind.OTHER_START,
    "length": FlagKind.OTHER_LENGTH,
    "size": FlagKind.OTHER_RESOLUTION,
    "rate": FlagKind.OTHER_FRAME_RATE,
    "coding": FlagKind.OTHER_COMPRESSION,
}
"""The flag of a model whose videos differ from most others, by key of `VIDEO_PROPERTIES`."""

DETAILS: Mapping[FlagKind, Callable[[Record], object]] = {
    FlagKind.CONVERTED: lambda record: record.wanted or "",
    FlagKind.TRUNCATED: lambda record: (
        truncation_flag(record.num_frames) if truncation_flag(record.num_frames) in record.flags else ""
    ),
    FlagKind.CORRUPT_FRAMES: lambda record: record.damaged,
    FlagKind.UNKNOWN_END: lambda record: END_UNKNOWN in record.flags,
    FlagKind.ASSUMED_FRAME_RATE: lambda record: ASSUMED_RATE_FLAG in record.flags,
    FlagKind.VARIABLE_FRAME_RATE: lambda record: next(
        (flag for flag in record.flags if flag.startswith(f"{UNEVEN_FPS_PREFIX} ")), ""
    ),
    FlagKind.IRREGULAR_STEPS: lambda record: next(
        (flag for flag in record.flags if flag.startswith(IRREGULAR_STEPS)), ""
    ),
    FlagKind.OFFLOADED: lambda record: record.memory,
    FlagKind.OLD_RELEASE: lambda r: r.release if not r.source and r.release == UNNAMED_RELEASES[0] else "",
    FlagKind.PROMPT_TRUNCATED: lambda record: join_words(
        [f"`{name}`" for name, s in record.scores.items() if s.parts.get(PROMPT_TRUNCATED_KEY)]
    ),
}
"""What single videos have that earns their row a flag; empty or 0 for nothing."""

PairingKey = tuple[str, int]
"""Prompt and seed of a video."""


def collect_flags(
    methods: Sequence[str], records: Sequence[Record], infos: Mapping[str, MethodInfo]
) -> dict[str, tuple[Flag, ...]]:
    """Returns the flags of every row by method; `infos` describe the methods that are known."""
    unlike = {what: find_mismatched_models(records, what) for what in VIDEO_PROPERTIES}
    made: dict[str, list[Record]] = {method: [] for method in methods}
    for record in records:
        made.setdefault(record.method, []).append(record)
    places = {method: {(r.prompt_key, r.seed) for r in own if r.status == "ok"} for method, own in made.items()}
    held, rows = Counter(place for own in places.values() for place in own), sum(map(bool, places.values()))
    usual = {place for place, count in held.items() if 2 * count > rows}
    shared = {place for place, count in held.items() if count > 1 or rows == 1}
    found = {}
    for method, own in made.items():
        finished = [record for record in own if record.status == "ok"]
        told = dict(_video_flags(finished))
        told |= dict(_coverage_flags(places[method], usual, shared))
        told |= {
            MISMATCH_FLAGS[what]: _describe_formats(finished) for what, others in unlike.items() if method in others
        }
        told |= dict(_method_flags(infos.get(method), any(record.prompt.changes for record in own)))
        found[method] = tuple(_fill_flag(kind, told[kind]) for kind in FLAGS if kind in told)
    return found


def find_static_flag(done: Sequence[Record]) -> Flag | None:
    """Returns the flag of a row with these finished videos if some of them stand still, or repeat themselves."""
    return next((_fill_flag(kind, told) for kind, told in _static_flags(done)), None)


def _fill_flag(kind: FlagKind, fields: Mapping[str, object]) -> Flag:
    template = FLAGS[kind]
    word, sentence, unranked = (text.format(**fields) for text in (template.word, template.sentence, template.unranked))
    return Flag(word, sentence, unranked, template.compared, kind)


FlagFields = Iterator[tuple[FlagKind, Mapping[str, object]]]
"""The kinds of a model's flags, each with the fields of its text templates."""


def _describe_formats(finished: Sequence[Record]) -> Mapping[str, object]:
    """Return the resolutions and frame rates of a model's videos as template fields."""
    sizes = " and ".join(f"{height} x {width}" for height, width in sorted({(r.height, r.width) for r in finished}))
    rates = " and ".join(f"{rate:g}" for rate in sorted({stated_rate(r) for r in finished} - {0.0}))
    return {"sizes": sizes, "rates": rates}


def _video_flags(done: Sequence[Record]) -> FlagFields:
    """Yield the flags that follow from a model's finished videos alone."""
    yield from _static_flags(done)
    if len(lengths := sorted({record.num_frames for record in done})) > 1:
        yield FlagKind.MIXED_LENGTHS, {"lengths": ", ".join(map(str, lengths))}
    for kind, detail in DETAILS.items():
        if details := [str(found) for record in done if (found := detail(record))]:
            videos = "its videos" if len(details) == len(done) else f"{len(details)} of its {len(done)} videos"
            yield kind, {"count": f"{len(details)}/{len(done)}", "detail": details[-1], "videos": videos}


def detect_static(record: Record) -> str | None:
    """Returns "frozen" or "loop" for a video that does not go on, "" for one that does, None where nothing tells.

    Where the stillness metric has not looked, a video is frozen if half of its neighbouring frames or more have the
    same brightness, saturation and contrast.
    """
    score, picture = record.scores.get(STILLNESS), record.scores.get(EXPOSURE)
    if score is not None and score.status == "ok":
        return str(score.parts.get("flag") or "")
    if picture is None or not all(picture.series.get(name) for name in APPEARANCE_SERIES):
        return None
    looks = np.array([picture.series[name] for name in APPEARANCE_SERIES], dtype=np.float64)
    same = np.abs(np.diff(looks)).max(axis=0) <= FROZEN_TOLERANCE
    return "frozen" if len(same) and same.mean() >= MIN_STATIC_FRACTION else ""


def _static_flags(done: Sequence[Record]) -> FlagFields:
    """Yields how many videos are frozen or a loop, if any is."""
    flags = [flag for record in done if (flag := detect_static(record)) is not None]
    found = Counter(filter(None, flags))
    if found:
        number, videos = found.total(), len(flags)
        verbs = {"loop": "loops" if number == 1 else "loop", "frozen": "is frozen" if number == 1 else "are frozen"}
        who = f"{number} of {videos} videos"
        if number == videos:
            who = "its video" if videos == 1 else f"all {videos} videos"
        said = f"{who} {' or '.join(verbs.get(what, what) for what in sorted(found, reverse=True))}"
        why = said if number >= MIN_STATIC_FRACTION * videos else ""
        yield (
            FlagKind.STATIC,
            {"what": found.most_common(1)[0][0], "count": f"{number}/{videos}", "said": said, "why": why},
        )


def _coverage_flags(own: Set[PairingKey], usual: Set[PairingKey], shared: Set[PairingKey]) -> FlagFields:
    """Yields what a row with videos lacks of those that most rows have, what it has beyond, or that it is alone."""
    if own and not own & shared:
        yield FlagKind.NO_SHARED_PROMPTS, {}
    if own and len(own & usual) < len(usual):
        yield FlagKind.FEWER_VIDEOS, {"made": len(own & usual), "usual": len(usual)}
    if usual and (more := len(own - usual)):
        yield FlagKind.MORE_VIDEOS, {"more": more, "videos": f"video{'s' * (more != 1)}"}


def _method_flags(info: MethodInfo | None, changing: bool) -> FlagFields:
    """Yields whether a system reads only the first text of prompts that change, and its own remark.

    Floors read no text at all; of what made given videos nothing is known.
    """
    if info is not None and changing and not info.follows_prompts and info.group not in ("floor", EXTERNAL):
        yield FlagKind.FIRST_PROMPT_ONLY, {}
    if info is not None and info.note:
        yield FlagKind.REMARK, {"note": info.note}
