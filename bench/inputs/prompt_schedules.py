"""Texts that change during a video, and the moments at which they do, in frames or seconds.

Example:
    >>> texts = texts_of({"prompt": [{"at": 0, "text": "rain"}, {"at": "2s", "text": "sun"}]}, "line 1")
    >>> text_changes(texts, fps=16, every="", where="line 1")
    (TextChange(at=32, text='sun'),)
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

from bench.errors import ConfigError
from bench.inputs.tables.file_formats import parse_json
from generators.api import TextChange

DEFAULT_SWITCH_INTERVAL = "10s"
"""How long each text is shown where neither the list nor the command says it: LongLive's and MemFlow's lists."""

CHUNK_COLUMNS = ("switch_chunks", "n_chunks")
"""Columns that count moments in chunks: those that begin another text, and how many the video has."""

_MOMENT = re.compile(r"(\d{1,9})|(\d{1,9}(?:\.\d{1,9})?) ?s|(\d{1,6})/(\d{1,6})", re.ASCII)


@dataclass(frozen=True)
class TimedText:
    """One text of a video.

    Attributes:
        at: when it begins, in frames ("160"), seconds ("10s") or as a share of the video ("3/6"); empty where the list
            does not say.
        text: what the video shows from there on.
    """

    at: str
    text: str


def parse_schedule(known: Mapping[str, Any], where: str) -> tuple[TimedText, ...]:
    """Returns the texts that a row says in `prompts` or `prompt`: none, one, or those of a prompt that changes.

    A changing one is a list such as ["rain", "sun"] or [{"at": 0, "text": "rain"}, {"at": "10s", "text": "sun"}]; a
    cell holds it as JSON, or as Python writes it.

    Raises:
        ConfigError: it is another value.
    """
    value = known.get("prompts", known.get("prompt", ""))
    if isinstance(value, str) and "prompts" in known and value.startswith("["):
        (_, value), *more = parse_json(value, f"{where}: `prompts`")
        if more:
            raise ConfigError(f'{where}: `prompts` is not one list such as ["rain", "sun"]')
    if isinstance(value, list):
        texts = tuple(_timed_text(entry, where) for entry in value)
    elif isinstance(value, bool) or not isinstance(value, str | int | float):
        raise ConfigError(f"{where}: `prompt` must be a text, not {value!r}")
    else:
        texts = (TimedText("", str(value)),) if str(value).strip() else ()
    if any(text.at for text in texts) and not all(text.at for text in texts[1:]):
        raise ConfigError(f"{where}: give `at` for every text, or for none")
    if texts and texts[0].at and convert_to_frame(texts[0].at, 1, where) != 0:
        raise ConfigError(f"{where}: `at` counts from the first frame: it is 0 for the first text, not {texts[0].at}")
    return _by_chunks(texts, known, where) if CHUNK_COLUMNS[0] in known else texts


def _timed_text(entry: Any, where: str) -> TimedText:
    part = {"text": entry} if isinstance(entry, str) else entry
    if isinstance(part, dict) and part.keys() <= {"at", "text", "prompt"}:
        text, at = part.get("text", part.get("prompt")), part.get("at", "")
        if isinstance(text, str) and text.strip() and isinstance(at, str | int | float) and at is not True:
            return TimedText(str(at).strip(), text.strip())
    raise ConfigError(
        f'{where}: a changing text is a list of texts, or of objects such as {{"at": "10s", "text": "rain"}}, not '
        f"{str(entry)[:60]}"
    )


def _by_chunks(texts: Sequence[TimedText], known: Mapping[str, Any], where: str) -> tuple[TimedText, ...]:
    """Returns texts that begin with chunks of a video, `"switch_chunks": [3]` for the second one, of `n_chunks`."""
    begins, count = (
        re.findall(r"\d+", str(known[CHUNK_COLUMNS[0]])),
        normalize_integer(str(known.get(CHUNK_COLUMNS[1], ""))),
    )
    if len(begins) != len(texts) - 1 or not count.isdecimal() or not all(0 < int(n) < int(count) for n in begins):
        raise ConfigError(
            f"{where}: `switch_chunks` has the first chunk of each text but the first, counted from 0, and `n_chunks` "
            f"how many chunks the video has: {len(texts)} texts, {known[CHUNK_COLUMNS[0]]} of {count or 'unknown'}"
        )
    return tuple(TimedText(f"{n}/{count}", text.text) for n, text in zip([0, *begins], texts, strict=True))


def describe_default_interval(prompts: Iterable[Sequence[TimedText]]) -> str:
    """Returns a sentence about when texts change whose lists do not say it; empty if all do."""
    unsaid = any(len(texts) > 1 and not texts[1].at for texts in prompts)
    return f"prompts change every {DEFAULT_SWITCH_INTERVAL}; --switch-every says otherwise" if unsaid else ""


def compute_text_changes(
    texts: Sequence[TimedText], fps: float, every: str, where: str, num_frames: int = 0
) -> tuple[TextChange, ...]:
    """Returns the texts of a video behind the first one with their first frames.

    `every` says how long each is shown where the texts do not; `num_frames` is for those that begin at a share of it.

    Raises:
        ConfigError: the moments do not ascend.
    """
    length = convert_to_frame(every or DEFAULT_SWITCH_INTERVAL, fps, "--switch-every")
    if length < 1:
        raise ConfigError(f"--switch-every {every}: give at least one frame")
    later = [
        (convert_to_frame(t.at, fps, where, num_frames) if t.at else n * length, t.text)
        for n, t in enumerate(texts)
        if n
    ]
    frames = [0, *(frame for frame, _ in later)]
    if any(after <= before for before, after in pairwise(frames)):
        raise ConfigError(f"{where}: `at` counts frames: each is above the one before, not {frames}")
    return tuple(TextChange(frame, text) for frame, text in later)


def convert_to_frame(moment: str, fps: float, where: str, num_frames: int = 0) -> int:
    """Returns the frame at a moment such as "160" (frames), "10s" (seconds) or "3/6" (half of `num_frames`).

    Raises:
        ConfigError: it is another word.
    """
    match = _MOMENT.fullmatch(normalize_integer(moment))
    if match is None:
        raise ConfigError(f'{where}: {moment!r} is no moment: give frames (160) or seconds ("10s")')
    if match[3]:
        return round(int(match[3]) * num_frames / int(match[4]))
    return int(match[1]) if match[1] else round(float(match[2]) * fps)


def parse_frame_rate(text: str, where: str) -> float:
    """Returns frames per second from a text such as "16", "23.976" or "24000/1001"; 0 for an empty one.

    Raises:
        ConfigError: it is no rate from 0.01 to 1000.
    """
    frames, parted, seconds = text.strip().replace(",", ".").partition("/")
    try:
        rate = float(frames) / float(seconds if parted else 1) if frames else 0.0
    except (ValueError, ZeroDivisionError):
        rate = -1.0
    if rate and not 0.01 <= rate <= 1000:
        raise ConfigError(f"{where}: {text[:40]!r} is no frame rate: give frames per second, such as 16")
    return rate


def parse_resolution(text: str, where: str) -> tuple[int, int]:
    """Returns width and height from a text such as "576x320"; zeros for an empty one.

    Raises:
        ConfigError: it is no size from 16 to 8192 pixels.
    """
    sides = [int(side) for side in re.split("[x*×]", text.strip().lower()) if re.fullmatch(r"\d{1,6}", side, re.ASCII)]
    if text.strip() and not (len(sides) == 2 and all(16 <= side <= 8192 for side in sides)):
        raise ConfigError(f"{where}: {text[:40]!r} is no size: give width and height in pixels, such as 576x320")
    return (sides[0], sides[1]) if sides else (0, 0)


def normalize_integer(text: str) -> str:
    """Returns a whole number as digits, however a program saved it; any other text as it is.

    Three zeros behind a point may be thousands, and a power of ten behind a point has lost digits: both stay.

    Example:
        >>> [whole_number(text) for text in ("42.0", "1e3", "7", "1.000", "4.2E+07")]
        ['42', '1000', '7', '1.000', '4.2E+07']
    """
    match = re.fullmatch(r"(\d+)(?:[.,]0{1,2}|[eE]\+?(\d{1,2}))?", unicodedata.normalize("NFKC", text.strip()))
    return str(int(match[1]) * 10 ** int(match[2] or 0)) if match and len(match[1]) < 100 else text
