"""Parse prompt schedules (prompts that change during a video), frame rates and resolutions.

Example:
    >>> schedule = parse_schedule({"prompt": [{"at": 0, "text": "rain"}, {"at": "2s", "text": "sun"}]}, "line 1")
    >>> compute_text_changes(schedule, fps=16, every="", where="line 1")
    (TextChange(at=32, text='sun'),)
"""

import re
import unicodedata
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from itertools import pairwise
from typing import Any

from bench.config.prompt import Prompt, normalize_prompt
from bench.errors import ConfigError
from bench.inputs.tables.file_formats import parse_json_or_python
from bench.inputs.times import format_seconds, normalize_time, split_at_times
from generators.api import TextChange

DEFAULT_SWITCH_INTERVAL = "10s"
"""The duration of each prompt if neither the list nor `--switch-every` states it, as in LongLive and MemFlow."""

SCHEDULE_ADVICE = (
    "For a prompt that changes, give each video one line in a .jsonl file, with "
    '"prompts": [{"at": 0, "text": "rain"}, {"at": "5s", "text": "sun"}]. Add "cut": true to a prompt that starts '
    "with an intended cut"
)
"""The form of a schedule that always works, for messages about other forms."""

CHUNK_COLUMNS = ("switch_chunks", "n_chunks")
"""Columns that give switch times in chunks: the chunks at which the prompt changes, and the total number of chunks."""

SCHEDULE_COLUMNS = ("prompts", "cut", *CHUNK_COLUMNS)
"""The columns that `parse_schedule` reads besides `prompt`."""

CUT_PREFIX = "The scene transitions."
"""The beginning of a prompt that asks for a cut, as in LongLive 2."""

WAN_FPS = 16
BLOCK_FRAMES = 12
"""The frames in a block of three latents, which Self-Forcing and its successors generate at once."""

_SUBTITLES_NOTE = (
    "note: the text after `;` is not part of the prompts: Infinity-RoPE and Echo-Forcing show it as subtitles"
)

_BOOLEANS = {"true": True, "yes": True, "1": True, "false": False, "no": False, "0": False, "": False, "none": False}

_DURATION = r"\[(?P<seconds>[0-9]{1,6}(?:\.[0-9]{0,6})?)\s*s\s*(?P<mark>[#@]?)\]"
_FINAL_DURATION = re.compile(rf"{_DURATION}[\s.#]*(?=[|;]|\Z)")
"""The duration at the end of a prompt of Infinity-RoPE or Echo-Forcing: `[5s]`, `[7.5 s]`, `[10s#]`, `[10s@]`."""

_LONE_HASH = re.compile(r"#(?!\w)")
"""A cut mark outside the brackets, but not `#1` or a hashtag."""

_SWITCH_TIME = re.compile(
    r"(?P<frames>\d{1,9})|(?P<seconds>\d{1,9}(?:\.\d{1,9})?) ?s|(?P<numerator>\d{1,6})/(?P<denominator>\d{1,6})",
    re.ASCII,
)
"""A time in frames (`160`), in seconds (`2.5s`), or as a fraction of the video (`3/6`)."""

_LIST_FORM = re.compile(
    r"""\s*\[\s*(?:\{[^{}]*?["'](?:at|text|prompt|cut)["']\s*:|["'].*?["']\s*,\s*["'].*\]\s*\Z)""", re.DOTALL
)
"""A changing prompt as a list of objects, or of several strings. `[wide shot] a fox` is a single prompt."""

_KEYWORDS_THEN_TEXT = re.compile(r"""\s*\[(?:\s*(?:"[^"\\]*"|'[^'\\]*')\s*+,?)+\s*\][^\[\w]*\w""")
"""A single prompt whose text continues after a list, such as `["Open", "Closed"] signs flicker [4k]`."""

_EXPORTED_INTEGER = re.compile(r"(?P<digits>\d+)(?:[.,]0{1,2}|[eE]\+?(?P<exponent>\d{1,2}))?")
"""An integer as spreadsheets and pandas may write it: `42`, `42.0`, `42,00`, `1e3`."""


class Generator(StrEnum):
    """The generators whose own prompt files determine the switch frames, by their names in messages."""

    INFINITY_ROPE = "Infinity-RoPE and Echo-Forcing"
    LONGLIVE_2 = "LongLive 2"
    SVI = "Stable Video Infinity"
    DITCTRL = "DiTCtrl (the middle of each blend)"


@dataclass(frozen=True)
class TimedText:
    """One prompt of a schedule.

    Attributes:
        at: the start time in frames ("160"), in seconds ("10s") or as a fraction of the video ("3/6"). Empty if the
            list states no time.
        text: the prompt from that time on.
        cut: whether the switch to this prompt is a requested cut.
        generator: the generator whose format the schedule has, if any.
        frame: the frame at which that generator switches to this prompt, if its file alone determines that.
        messages: notes about what had to be assumed. `check_schedules` logs each once.
    """

    at: str
    text: str
    cut: bool = False
    generator: Generator | None = None
    frame: int = 0
    messages: tuple[str, ...] = field(default=(), compare=False)


Schedule = tuple[TimedText, ...]


@dataclass(frozen=True)
class Switches:
    """The later prompts of a schedule, with their times in frames. `Prompt` describes the fields."""

    changes: tuple[TextChange, ...] = ()
    cuts: tuple[int, ...] = ()
    exact: tuple[int, ...] = ()
    nominal: tuple[int, ...] = ()

    @classmethod
    def of(cls, schedule: Sequence[TimedText], changes: tuple[TextChange, ...]) -> Switches:
        """Return the changes together with the cuts that the schedule requests."""
        return cls(changes, tuple(change.at for change, later in zip(changes, schedule[1:], strict=True) if later.cut))

    @property
    def frames(self) -> tuple[int, ...]:
        """The frame at which each later prompt takes effect."""
        return self.exact or tuple(change.at for change in self.changes)

    def apply(self, prompt: Prompt) -> Prompt:
        """Return the prompt with these switches."""
        return replace(
            prompt, changes=self.changes, cuts=self.cuts, exact_switches=self.exact, nominal_starts=self.nominal
        )


def parse_schedule(values: Mapping[str, Any], where: str) -> Schedule:
    """Return the schedule in a row's `prompts` or `prompt` column. It is empty if the row has no prompt.

    A changing prompt is a list such as `["rain", "sun"]` or `[{"at": 0, "text": "rain"}, {"at": "10s", "text":
    "sun", "cut": true}]`, or a string such as `rain[10s#] | sun[5s]` or `0s: rain; 5s: sun`. A table cell contains
    the list as JSON or as a Python literal.

    Args:
        values: the row's values by canonical column name.
        where: the row's location, for error messages.

    Raises:
        ConfigError: the value is neither a string nor a valid schedule.
    """
    value = read_prompt_cell(values, where)
    if isinstance(value, list):
        schedule = tuple(_parse_segment(item, where) for item in value)
    elif isinstance(value, bool) or not isinstance(value, str | int | float):
        raise ConfigError(f"{where}: `prompt` must be a string, not {value!r}")
    elif has_durations(str(value)):
        return parse_durations(str(value), where)
    elif timed_texts := split_at_times(str(value)):
        schedule = tuple(TimedText(at, text) for at, text in timed_texts)
    else:
        schedule = (TimedText("", str(value)),) if str(value).strip() else ()
    if any(segment.at for segment in schedule) and not all(segment.at for segment in schedule[1:]):
        raise ConfigError(f"{where}: only some prompts have a start time. Give `at` for all of them, or for none")
    if schedule and schedule[0].at and convert_to_frame(schedule[0].at, 1, where) != 0:
        raise ConfigError(f"{where}: `at` must be 0 for the first prompt, not {schedule[0].at}")
    if "cut" in values and len(schedule) > 1:
        schedule = _apply_cuts(schedule, values["cut"], where)
    return _apply_chunk_times(schedule, values, where) if "switch_chunks" in values else schedule


def read_prompt_cell(values: Mapping[str, Any], where: str) -> Any:
    """Return a row's `prompts` or `prompt`, and parse a list. A prompt that `score_prompt` repeats stays a text."""
    if "prompts" in values:
        return parse_list_cell(values["prompts"], "prompts", where)
    value = values.get("prompt", "")
    is_list = isinstance(value, str) and _LIST_FORM.match(value) and not _KEYWORDS_THEN_TEXT.match(value)
    if is_list and value != values.get("score_prompt"):
        return parse_list_cell(value.strip(), "prompt", where)
    return value


def parse_list_cell(value: Any, column: str, where: str) -> Any:
    """Parse a table cell that contains a list. Return any other value unchanged."""
    if not (isinstance(value, str) and value.startswith("[")):
        return value
    (_, parsed), *surplus = parse_json_or_python(value, f"{where}: `{column}`")
    if surplus:
        raise ConfigError(f"{where}: `{column}` must be a single list")
    return parsed


def _parse_segment(item: Any, where: str) -> TimedText:
    fields = {"text": item} if isinstance(item, str) else item
    if isinstance(fields, dict) and fields.keys() <= {"at", "text", "prompt", "cut"}:
        text = fields.get("text", fields.get("prompt"))
        at = fields.get("at", "")
        if isinstance(text, str) and text.strip() and isinstance(at, str | int | float) and at is not True:
            is_cut = _parse_cut(fields.get("cut"), where) or normalize_prompt(text).startswith(CUT_PREFIX)
            return TimedText(normalize_time(str(at).strip()), text.strip(), is_cut)
    raise ConfigError(
        f'{where}: a changing prompt must be a list of strings, or of objects such as {{"at": "10s", "text": "rain"}}, '
        f"not {str(item)[:60]}"
    )


def _parse_cut(value: Any, where: str) -> bool:
    is_cut = _BOOLEANS.get(normalize_integer(str(value)).strip().lower())
    if is_cut is None:
        raise ConfigError(f"{where}: `cut` must be true or false, not {str(value)[:40]!r}")
    return is_cut


def _apply_cuts(schedule: Schedule, value: Any, where: str) -> Schedule:
    """Mark cuts from a list with one value per prompt, as in StoryMem, or from one value for all switches."""
    value = parse_list_cell(value, "cut", where)
    marks = value if isinstance(value, list) else [value] * len(schedule)
    if len(marks) != len(schedule):
        raise ConfigError(
            f"{where}: `cut` has {len(marks)} values for {len(schedule)} prompts. Give one per prompt, including the "
            "first: true if the prompt starts with a cut"
        )
    return tuple(
        replace(segment, cut=_parse_cut(mark, where) or segment.cut)
        for segment, mark in zip(schedule, marks, strict=True)
    )


def _apply_chunk_times(schedule: Schedule, values: Mapping[str, Any], where: str) -> Schedule:
    """Set start times from chunk indices: `"switch_chunks": [3], "n_chunks": 6` starts the second prompt at "3/6"."""
    starts = re.findall(r"\d+", str(values["switch_chunks"]))
    num_chunks = normalize_integer(str(values.get("n_chunks", "")))
    are_in_range = num_chunks.isdecimal() and all(0 < int(start) < int(num_chunks) for start in starts)
    if len(starts) != len(schedule) - 1 or not are_in_range:
        raise ConfigError(
            f"{where}: `switch_chunks` must list the 0-based first chunk of each prompt after the first, and "
            f"`n_chunks` the total number of chunks. Got {len(schedule)} prompts, {values['switch_chunks']} of "
            f"{num_chunks or 'unknown'}"
        )
    return tuple(
        replace(segment, at=f"{start}/{num_chunks}") for start, segment in zip([0, *starts], schedule, strict=True)
    )


def has_durations(line: str, in_such_list: bool = False) -> bool:
    """Return whether a line has Infinity-RoPE's syntax: a prompt that ends in a duration, followed by `|`.

    In a list with such lines, a duration at the end of the line is enough.

    Example:
        >>> [has_durations(line) for line in ("rain[5s] | sun", "rain | sun", "a [5s] timer | neon", "A | B [5s]")]
        [True, False, False, False]
    """
    return any(in_such_list or line.startswith("|", match.end()) for match in _FINAL_DURATION.finditer(line))


def parse_durations(line: str, where: str) -> Schedule:
    """Parse a line of Infinity-RoPE or Echo-Forcing. The subtitles after `;` are dropped.

    The marks `#` (a new scene) and `@` (an earlier scene) ask for a cut at the end of their prompt. Each prompt lasts a
    whole number of blocks, so 10 s are 9.75 s.

    Example:
        >>> [(later.at, later.frame, later.cut) for later in parse_durations("a[10s#] | b[5s] | c; subtitle", "")[1:]]
        [('10s', 153, True), ('15s', 225, False)]

    Raises:
        ConfigError: a prompt is empty, lacks its duration, or contains `;`.
    """
    prompts, _, subtitles = line.partition(";")
    if _FINAL_DURATION.search(subtitles):
        raise ConfigError(
            f"{where}: a prompt contains `;`, but Infinity-RoPE and Echo-Forcing read the rest of the line as "
            "subtitles. Remove the `;`, or the text after it if the generator ignored that text"
        )
    schedule: list[TimedText] = []
    start, num_blocks, is_cut = 0.0, 0, False
    messages = [_SUBTITLES_NOTE] if subtitles.strip() else []
    parts = prompts.strip().removesuffix("|").split("|")
    if not all(re.search(_DURATION, part) for part in parts[:-1]):
        raise ConfigError(
            f"{where}: a prompt has no duration, so it lasts 10.5 s in Infinity-RoPE, but 15.75 s in Echo-Forcing. End "
            "each prompt with its duration, as in `rain[10.5s] | sun[10.5s]`"
        )
    for part in parts:
        text = _LONE_HASH.sub("", re.sub(_DURATION, "", part)).strip()
        if not text:
            raise ConfigError(f"{where}: prompt {len(schedule) + 1} is empty. Write `rain[10s] | sun[10s]`")
        frame = max(0, BLOCK_FRAMES * num_blocks - 3)
        schedule.append(TimedText(format_seconds(start), text, is_cut, Generator.INFINITY_ROPE, frame, tuple(messages)))
        duration = re.search(_DURATION, part)
        seconds = float(duration["seconds"]) if duration else 0.0  # Only the last prompt may have none.
        start += seconds
        num_blocks += max(1, int(seconds * WAN_FPS / BLOCK_FRAMES))
        is_cut = bool((duration and duration["mark"]) or _LONE_HASH.search(part))
    return tuple(schedule)


def describe_default_interval(schedules: Iterable[Sequence[TimedText]]) -> str:
    """Return a note about the default switch interval if any schedule lacks times, otherwise an empty string."""
    if any(len(schedule) > 1 and not schedule[1].at for schedule in schedules):
        return f"prompts change every {DEFAULT_SWITCH_INTERVAL}; set another interval with --switch-every"
    return ""


def describe_short_prompts(schedule: Sequence[TimedText], every: str, fps: float, num_frames: int) -> str:
    """Return a note if times without a unit, which are frames, may be meant as seconds; otherwise an empty string."""
    times = [normalize_integer(segment.at or every) for segment in schedule[1:]]
    if not times or not fps or not all(time.isascii() and time.isdigit() for time in times):
        return ""
    last_switch = int(times[-1]) if schedule[-1].at else int(times[-1]) * len(times)
    if int(times[0]) >= fps and last_switch * fps >= num_frames:
        return ""
    source = "the switch time" if schedule[-1].at else "--switch-every"
    return f'{source} {times[0]} has no unit, so it is read as frames. For seconds, write "{times[0]}s"'


def compute_text_changes(
    schedule: Sequence[TimedText], fps: float, every: str, where: str, num_frames: int = 0
) -> tuple[TextChange, ...]:
    """Return the prompts after the first one, each with its first frame.

    Args:
        schedule: all prompts of the video.
        fps: the frame rate, for times in seconds.
        every: the duration of each prompt if the schedule has no times. Empty for `DEFAULT_SWITCH_INTERVAL`.
        where: the schedule's location, for error messages.
        num_frames: the length of the video, for times that are fractions.

    Raises:
        ConfigError: a time is invalid, or the times do not increase.
    """
    interval = convert_to_frame(every or DEFAULT_SWITCH_INTERVAL, fps, "--switch-every")
    if interval < 1:
        raise ConfigError(f"--switch-every {every}: give at least one frame")
    frames = [0]
    for index, segment in enumerate(schedule[1:], start=1):
        frames.append(convert_to_frame(segment.at, fps, where, num_frames) if segment.at else index * interval)
    if any(frame <= previous for previous, frame in pairwise(frames)):
        raise ConfigError(f"{where}: the times in `at` must increase, but they fall on the frames {frames}")
    return tuple(TextChange(frame, segment.text) for frame, segment in zip(frames[1:], schedule[1:], strict=True))


def convert_to_frame(time: str, fps: float, where: str, num_frames: int = 0) -> int:
    """Convert a time such as "160" (frames), "10s" (seconds) or "3/6" (a fraction of `num_frames`) to a frame index.

    Raises:
        ConfigError: the time has none of these forms.
    """
    match = _SWITCH_TIME.fullmatch(normalize_integer(normalize_time(time)))
    if match is None or not int(match["denominator"] or 1):
        raise ConfigError(f'{where}: {time!r} is not a valid time. Give frames (160) or seconds ("10s")')
    if match["numerator"]:
        return round(int(match["numerator"]) * num_frames / int(match["denominator"]))
    return int(match["frames"]) if match["frames"] else round(float(match["seconds"]) * fps)


def parse_frame_rate(text: str, where: str) -> float:
    """Parse a frame rate such as "16", "23.976" or "24000/1001". An empty string gives 0.

    Raises:
        ConfigError: the text is not a number from 0.01 to 1000.
    """
    numerator, slash, denominator = text.strip().replace(",", ".").partition("/")
    try:
        fps = float(numerator) / float(denominator if slash else 1) if numerator else 0.0
    except ValueError, ZeroDivisionError:
        fps = -1.0
    if fps and not 0.01 <= fps <= 1000:
        raise ConfigError(
            f"{where}: {text[:40]!r} is not a valid frame rate. Give 0.01 to 1000 frames per second, such as 16"
        )
    return fps


def parse_resolution(text: str, where: str) -> tuple[int, int]:
    """Parse a resolution such as "576x320" into width and height. An empty string gives (0, 0).

    Raises:
        ConfigError: the text is not two sizes from 16 to 8192 pixels.
    """
    sides = [int(side) for side in re.split("[x*×]", text.strip().lower()) if re.fullmatch(r"\d{1,6}", side, re.ASCII)]
    if text.strip() and not (len(sides) == 2 and all(16 <= side <= 8192 for side in sides)):
        raise ConfigError(
            f"{where}: {text[:40]!r} is not a valid resolution. Give width and height, each 16 to 8192 pixels, such as "
            "576x320"
        )
    return (sides[0], sides[1]) if sides else (0, 0)


def normalize_integer(text: str) -> str:
    """Rewrite an integer as plain digits. Return any other text unchanged.

    "1.000" may contain a thousands separator, and "4.2E+07" has lost digits, so both stay unchanged.

    Example:
        >>> [normalize_integer(text) for text in ("42.0", "1e3", "7", "1.000", "4.2E+07")]
        ['42', '1000', '7', '1.000', '4.2E+07']
    """
    match = _EXPORTED_INTEGER.fullmatch(unicodedata.normalize("NFKC", text.strip()))
    if match is None or len(match["digits"]) >= 100:
        return text
    return str(int(match["digits"]) * 10 ** int(match["exponent"] or 0))
