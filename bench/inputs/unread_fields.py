"""Warn about the fields of a table that no reader uses, but that could hold a switch time or a further prompt.

Generators name these fields in many ways, so a field is judged by the words in its name and by its values. Fields that
describe a whole video, such as `num_frames` or `negative_prompt`, get no warning.

Example:
    >>> row = Row("line 1", {"prompt": "rain"}, {}, {"next_prompt": "the sun", "negative_prompt": "low quality"})
    >>> find_suspect_fields([row])
    ["'next_prompt'"]
"""

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Any

from bench._system.console import abbreviate, escape_text, join_words, log_message
from bench.inputs.prompt_schedules import SCHEDULE_ADVICE
from bench.inputs.schedule_rows import (
    DURATION_WORDS,
    END_WORDS,
    FRAME_WORDS,
    NEUTRAL_WORDS,
    SECOND_WORDS,
    START_WORDS,
    assemble_schedules,
    get_video_name,
    split_values,
)
from bench.inputs.tables.columns import COLUMN_ALIASES, split_words
from bench.inputs.tables.reader import Row, Table
from bench.inputs.times import CLOCK, NUMBER, TIME_WITH_UNIT, UNIT, find_time_labels, look_like_start_times

SWITCH_WORDS = frozenset({"keyframe", "keyframes", "schedule", "switch", "switches", "timeline"})
"""Words that suggest a change of the prompt, even if a video seems to have only one."""

POSITION_WORDS = START_WORDS | END_WORDS | {"offset", "offsets"}

TIME_WORDS = frozenset(
    {
        *(*SWITCH_WORDS, *POSITION_WORDS, *DURATION_WORDS, *FRAME_WORDS, *SECOND_WORDS),
        *("block", "blocks", "boundaries", "change", "changes", "chunk", "chunks", "cuts", "dur", "every", "interval"),
        *("latent", "latents", "len", "ms", "range", "ranges", "segment", "segments", "span", "t", "timecode"),
        *("timing", "transition", "transitions", "when"),
        "column",  # A table without a header has a `column 2`, which may hold anything.
        *("dauer", "zeit", "durée", "début", "duración", "inicio", "время", "时间", "时长", "开始", "時間"),
    }
)

INDEX_WORDS = frozenset({"idx", "index", "indices"})

TOTAL_WORDS = frozenset({"count", "max", "n", "num", "number", "total", "video"})
"""Words that make a length the length of the whole video, as in `num_frames`."""

OTHER_QUANTITY_WORDS = frozenset(
    {
        *("aspect", "decade", "era", "fps", "guidance", "height", "rate", "rating", "ratio", "score", "seed"),
        *("resolution", "seeds", "shape", "size", "step", "steps", "width"),
    }
)

TRAINER_OPTIONS = ("--s", "--d")
"""The steps and the seed in a trainer's list of sample prompts, as in `a cat --s 20 --d 42`."""

PROMPT_WORDS = frozenset({*COLUMN_ALIASES["prompt"]["words"], "captions", "descriptions", "prompts", "texts"})

SEQUENCE_WORDS = frozenset(
    {"after", "continuation", "end", "ending", "final", "last", "later", "next", "second", "then", "third"}
)

NON_PROMPT_WORDS = frozenset(
    {
        *("category", "encoder", "file", "id", "model", "n", "neg", "negative", "path", "set", "source", "style"),
        *("system", "type", "uncond"),
    }
)
"""Words that tell `negative_prompt` or `prompt_source` from a prompt."""

MIN_SENTENCE_WORDS = 3

MAX_DEPTH = 3
"""The number of levels of nested objects that are examined."""

FieldPath = tuple[str, ...]
"""The name of a field, followed by the keys of any nested objects."""

Cell = tuple[Row, Any]
"""A row, and its value of one field."""

_TIME = rf"(?:{CLOCK}|{NUMBER}(?:{UNIT}| ?(?:ms|f|frames?|%))?)"
_DATE = re.compile(r"\d{4}-\d\d-\d\d")
_TIME_OR_RANGE = re.compile(rf"{_TIME}(?:(?: ?[-–—,] ?| to | ){_TIME})*", re.IGNORECASE)
_WORD = re.compile(r"[\u3040-\u9fff]{2}|(?<!\S)[^\W\d_]+(?=[,.!?]?(?!\S))")
"""A word, or two characters of a language without spaces, but no part of a file name or an id."""

_HAS_UNIT = re.compile(rf"(?<![0-9]){TIME_WITH_UNIT}", re.IGNORECASE)


def read_video_rows(table: Table, name: str) -> list[Row]:
    """Return one row per video of a prompt list or a manifest, and warn about the fields that remain unread."""
    rows = assemble_schedules(table.rows, name)
    if problems := describe_unread_fields(table, rows):
        log_message(format_warning(name, problems))
    return rows


def describe_unread_fields(table: Table, rows: Sequence[Row], has_one_video: bool = False) -> list[str]:
    """Return a sentence for each kind of input in a table that may be part of a schedule, but is not read as one.

    Args:
        table: the table as it was read.
        rows: its rows, after `assemble_schedules`.
        has_one_video: whether the table is known to describe a single video.
    """
    problems = []
    fields = find_suspect_fields(rows, has_one_video)
    if table.beside:
        fields += find_suspect_fields([Row("", {}, {}, table.beside)])
    if fields:
        subject = "is not used, but it" if len(fields) == 1 else "are not used, but they"
        problems.append(f"{join_words(fields, most=5)} {subject} may hold switch times or further prompts")
    if len(rows) > 1 and (times := find_time_labels(table.labels)):
        problems.append(f"{abbreviate(times, 3)} are not read as switch times, so each prompt is a separate video")
    for row, following in pairwise(rows):
        name = get_video_name(row)
        if name and name == get_video_name(following) and _list_texts(row) != _list_texts(following):
            problems.append(f"the prompts of {escape_text(name)[:60]!r} are read as separate videos")
            break
    return problems


def format_warning(name: str, problems: Sequence[str]) -> str:
    """Return one warning about a file, which ends with the form of a schedule that always works."""
    return f"warning: {name}: {'; '.join(problems)}. {SCHEDULE_ADVICE}"


def find_suspect_fields(rows: Sequence[Row], has_one_video: bool = False) -> list[str]:
    """Return the quoted names of the unread fields that could hold a switch time or a further prompt."""
    cells_by_path: dict[FieldPath, list[Cell]] = {}
    for row in rows:
        for name, value in row.unread.items():
            if isinstance(value, dict) and value.keys() <= row.columns.keys():
                continue  # `flatten_entry` has copied these fields to the top level.
            if name in TRAINER_OPTIONS and str(value).isdecimal():
                continue
            for path, nested in _flatten((name,), value):
                cells_by_path.setdefault(path, []).append((row, nested))
    videos = {get_video_name(row) for row in rows}
    rows_are_videos = has_one_video or ("" not in videos and len(videos) == len(rows))
    suspects = []
    for path, cells in cells_by_path.items():
        words = split_words(path[-1])
        if _may_hold_times(words, cells, rows_are_videos) or _may_hold_prompts(words, cells):
            suspects.append(repr(escape_text(path[0])[:40]))
    return list(dict.fromkeys(suspects))


def _flatten(path: FieldPath, value: Any) -> Iterator[tuple[FieldPath, Any]]:
    """Yield a field, or the fields of the objects in it. Keys that are times count as a field `keyframes`."""
    items = value if isinstance(value, list) else [value]
    objects = [item for item in items if isinstance(item, dict)]
    if not objects or len(path) > MAX_DEPTH:
        yield path, value
        return
    for item in objects:
        if item and all(_TIME_OR_RANGE.fullmatch(str(key)) for key in item):
            yield (*path, "keyframes"), list(item)
        for key, nested in item.items():
            yield from _flatten((*path, str(key)), nested)


def _may_hold_times(words: frozenset[str], cells: Sequence[Cell], rows_are_videos: bool) -> bool:
    """Judge a field by the words in its name and by its values.

    `rows_are_videos` says whether each row is known to describe a whole video.
    """
    is_row_number = bool(words & INDEX_WORDS) and not words & TIME_WORDS
    if is_row_number or (words & OTHER_QUANTITY_WORDS and not words & SWITCH_WORDS):
        return False
    has_time_name = bool(words & TIME_WORDS) and words <= NEUTRAL_WORDS | TIME_WORDS | INDEX_WORDS
    times_by_cell = _list_times(cells, has_time_name)
    all_times = [time for times in times_by_cell for time in times]
    if all(map(_is_zero, all_times)):
        return False

    has_schedules = any(len(_list_texts(row)) > 1 for row, _ in cells)
    if not words & TIME_WORDS and not any(map(_HAS_UNIT.search, all_times)):  # Only the values can tell.
        if has_schedules:
            return any(_is_list(value) and not _is_numbering(split_values(value)) for _, value in cells)
        return not rows_are_videos and look_like_start_times(all_times)
    count_from_zero = _is_zero(all_times[0]) and bool(find_time_labels(all_times))
    is_position = has_time_name and (bool(words & POSITION_WORDS) or count_from_zero)
    if is_position or words & SWITCH_WORDS or any(len(times) > 1 for times in times_by_cell):
        return True
    # One length per row is harmless if it is the length of a whole video.
    is_total = bool(words & TOTAL_WORDS) and "per" not in words
    return not is_total and (has_schedules or not rows_are_videos)


def _list_times(cells: Sequence[Cell], has_time_name: bool) -> list[list[str]]:
    """Return the numbers, times and ranges in each cell.

    If the field's name says that it holds times, anything with a digit counts, except for a date. Otherwise the result
    is empty if any cell contains something else.
    """
    times_by_cell = []
    for _, value in cells:
        items = [str(item).strip("[]() ") for item in split_values(value) if item not in (None, "")]
        if has_time_name:
            times_by_cell.append([item for item in items if re.search(r"\d", item) and not _DATE.match(item)])
        elif all(_TIME_OR_RANGE.fullmatch(item) and not _DATE.match(item) for item in items):
            times_by_cell.append(items)
        else:
            return []
    return times_by_cell


def _is_zero(time: str) -> bool:
    return not time.strip("0.:s")


def _is_list(value: Any) -> bool:
    return isinstance(value, list) or (isinstance(value, str) and value.startswith("["))


def _is_numbering(values: Sequence[Any]) -> bool:
    """Return whether values count from 0 or from 1, as the numbers of a video's shots do."""
    texts = list(map(str, values))
    return any(texts == [str(first + index) for index in range(len(texts))] for first in (0, 1))


def _may_hold_prompts(words: frozenset[str], cells: Sequence[Cell]) -> bool:
    """Judge a field by the words in its name and by its values. The clearer the name, the less text is needed."""
    if words & NON_PROMPT_WORDS:
        return False
    is_in_sequence = bool(words & SEQUENCE_WORDS) or any(map(str.isdecimal, words))
    if words & PROMPT_WORDS:
        min_texts, min_words = 1, (1 if is_in_sequence else 2)
    elif is_in_sequence:
        min_texts, min_words = 1, MIN_SENTENCE_WORDS
    else:
        min_texts, min_words = 2, MIN_SENTENCE_WORDS
    for row, value in cells:
        if min_texts > 1 and not _is_list(value):
            continue
        items = split_values(value) if _is_list(value) else [value]
        texts = {item.strip() for item in items if isinstance(item, str)}.difference(_list_texts(row))
        if sum(len(_WORD.findall(text)) >= min_words for text in texts) >= min_texts:
            return True
    return False


def _list_texts(row: Row) -> list[str]:
    """Return the prompts that a row's known columns contain."""
    value = row.known.get("prompts", row.known.get("prompt", []))
    if "prompts" in row.known and isinstance(value, str) and value.startswith("["):
        value = split_values(value)
    segments = value if isinstance(value, list) else [value]
    return [str(item.get("text", item.get("prompt")) if isinstance(item, dict) else item).strip() for item in segments]
