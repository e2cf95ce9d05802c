"""Check the fields of a table that no reader uses, but that hold switch times or further prompts.

Generators name these fields in many ways, so a field is judged by the words in its name and by its values. Unread
switch times are an error. Fields that describe a whole video, such as `duration` or `negative_prompt`, get no message.

Example:
    >>> row = Row("line 1", {"prompt": "rain"}, {}, {"next_prompt": "the sun", "negative_prompt": "low quality"})
    >>> check_unread_fields(Table([row]), [row], "p.jsonl", has_interval=False)
    ["'next_prompt' may hold switch times or further prompts, but is not used"]
"""

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Any

from bench._system.console import abbreviate, escape_text, log_message
from bench.errors import ConfigError
from bench.inputs.prompt_schedules import SCHEDULE_ADVICE, parse_schedule
from bench.inputs.schedule_rows import START_WORDS, assemble_schedules, get_video_name, split_values
from bench.inputs.tables.columns import COLUMN_ALIASES, split_words
from bench.inputs.tables.reader import Row, Table
from bench.inputs.times import CLOCK, NUMBER, UNIT, find_time_labels, look_like_start_times

SWITCH_WORDS = frozenset({"keyframe", "keyframes", "schedule", "switch", "switches", "timeline"})
"""Words that suggest a change of the prompt, even if a video seems to have only one."""

INTERVAL_WORDS = SWITCH_WORDS | {"boundaries", "change", "changes", "cuts", "every", "interval", "per", "transition"}
"""Words that make a single number the time of a switch, rather than the length of the whole video."""

OTHER_QUANTITY_WORDS = frozenset(
    {
        *("aspect", "cfg", "fps", "guidance", "height", "id", "ids", "idx", "index", "rate", "rating", "ratings"),
        *("ratio", "resolution", "score", "scores", "seed", "seeds", "shape", "size", "step", "steps", "width"),
    }
)

PROMPT_WORDS = frozenset({*COLUMN_ALIASES["prompt"]["words"], "captions", "descriptions", "prompts", "texts"})

SEQUENCE_WORDS = frozenset({"2", "continuation", "ending", "later", "next", "second", "shots", "then"})
"""Words that make a text a later prompt, unlike those of `extended_prompt`."""

MAX_DEPTH = 3
"""The number of levels of nested objects that are examined."""

FieldPath = tuple[str, ...]
"""The name of a field, followed by the keys of any nested objects."""

Cell = tuple[Row, Any]
"""A row, and its value of one field."""

_TIME = rf"(?:{CLOCK}|{NUMBER}(?:{UNIT}| ?(?:ms|f|frames?|%))?)"
_TIME_OR_RANGE = re.compile(rf"(?!\d{{4}}-\d\d-\d\d){_TIME}(?:(?: ?[-–—,] ?| to | ){_TIME})*", re.IGNORECASE)
_TIME_ZERO = re.compile(r"\D*0+(?::00)*(?![\d:.])")


def read_video_rows(table: Table, name: str, has_interval: bool) -> list[Row]:
    """Return one row per video of a prompt list or a manifest, and check the fields that remain unread."""
    rows = assemble_schedules(table.rows, name)
    if problems := check_unread_fields(table, rows, name, has_interval):
        log_message(format_warning(name, problems))
    return rows


def format_warning(name: str, problems: Sequence[str]) -> str:
    """Return one warning about a file, which ends with the form of a schedule that always works."""
    return f"warning: {name}: {'; '.join(problems)}. {SCHEDULE_ADVICE}"


def check_unread_fields(table: Table, rows: Sequence[Row], name: str, has_interval: bool) -> list[str]:
    """Return a clause for each kind of input in a table that may be part of a schedule, but is not read as one.

    Args:
        table: the table as it was read.
        rows: its rows, after `assemble_schedules`.
        name: its name in messages.
        has_interval: whether `--switch-every` gives the times of prompts that have none.

    Raises:
        ConfigError: the table states switch times that would not be used.
    """
    fields: dict[FieldPath, list[Cell]] = {}
    for row in rows:
        for column, value in row.unread.items():
            is_copied = isinstance(value, dict) and value.keys() <= row.columns.keys()  # By `flatten_entry`.
            for path, nested in () if is_copied else _flatten((column,), value):
                fields.setdefault(path, []).append((row, nested))
    prompts = [path[0] for path, cells in fields.items() if _holds_later_prompts(path, cells)]
    times = [path[0] for path, cells in fields.items() if _holds_switch_times(path, cells, has_interval, bool(prompts))]
    times += [column for column in table.beside if "switch" in split_words(column)]
    titles = [path[0] for path in fields]  # The title above a line of a text file is a field.
    labels = (find_time_labels(table.labels) or find_time_labels(titles)) if len(rows) > 1 else []
    if labels and _TIME_ZERO.match(labels[0]) and not labels[-1].isdecimal():  # Plain numbers may be ids.
        times += labels
    if times:
        interval = "pass --switch-every if all prompts last equally long, or " if any(map(_lacks_times, rows)) else ""
        raise ConfigError(
            f"{name}: {_quote(times)} cannot be read as switch times. {SCHEDULE_ADVICE}. Otherwise, {interval}"
            "delete these values if they are not switch times"
        )

    suspects = prompts + [path[0] for path, cells in fields.items() if _may_hold_start_times(path, cells)]
    problems = [f"{_quote(suspects)} may hold switch times or further prompts, but is not used"] if suspects else []
    if labels:
        problems.append(f"{abbreviate(labels, 3)} are not read as switch times, so each prompt is a separate video")
    for row, following in pairwise(rows):
        video = get_video_name(row)
        if video and video == get_video_name(following) and _read_texts(row) != _read_texts(following):
            return [*problems, f"the prompts of {_quote([video])} are read as separate videos"]
    return problems


def _quote(names: Sequence[str]) -> str:
    return abbreviate([repr(escape_text(name)[:60]) for name in dict.fromkeys(names)], 3)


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


def _holds_later_prompts(path: FieldPath, cells: Sequence[Cell]) -> bool:
    words = split_words(path[-1])
    if not words & SEQUENCE_WORDS or words & {"neg", "negative"}:
        return False
    return any(re.search(r"[^\W\d_]" if words & PROMPT_WORDS else r"[a-z] \w+ \w", str(value)) for _, value in cells)


def _is_other_quantity(words: frozenset[str]) -> bool:
    return bool(words & OTHER_QUANTITY_WORDS and not words & {"frame", "switch"})


def _may_hold_start_times(path: FieldPath, cells: Sequence[Cell]) -> bool:
    """Return whether the name of a field or its values suggest that the single prompts of the rows are consecutive."""
    words = split_words(path[-1])
    values = [str(value) for row, value in cells if "path" not in row.known and len(_read_texts(row)) == 1]
    has_times = any(re.fullmatch(r"[\d.:ms]*[1-9][\d.:ms]*", value) for value in values)
    is_named = has_times and bool(words & SWITCH_WORDS or words <= START_WORDS)
    return not _is_other_quantity(words) and (is_named or look_like_start_times(values))


def _holds_switch_times(path: FieldPath, cells: Sequence[Cell], has_interval: bool, has_later_prompts: bool) -> bool:
    """Return whether a field has the times of consecutive prompts that have no other times."""
    words = split_words(path[-1])
    times_by_cell = [[str(item).strip("[]() ") for item in split_values(value)] for _, value in cells]
    times = [time for own in times_by_cell for time in own if time]
    if _is_other_quantity(words) or not all(map(_TIME_OR_RANGE.fullmatch, times)) or not "".join(times).strip("0.:s"):
        return False
    for (row, value), own in zip(cells, times_by_cell, strict=True):
        if _lacks_times(row):
            is_list = len(own) > 1 or isinstance(value, list)
            has_one_per_prompt = is_list and len(_read_texts(row)) - len(own) in (0, 1)
            is_numbering = own in ([str(first + index) for index in range(len(own))] for first in (0, 1))
            return not has_interval and bool(words & INTERVAL_WORDS or (has_one_per_prompt and not is_numbering))
    if words & SWITCH_WORDS and (has_later_prompts or split_words(path[0]) & PROMPT_WORDS):
        return True
    rows_are_videos = len({get_video_name(row) for row, _ in cells} - {""}) == len(cells)
    return bool(words & START_WORDS and not rows_are_videos and find_time_labels(times))


def _read_texts(row: Row) -> list[str]:
    return [segment.text for segment in parse_schedule(row.known, row.where)]


def _lacks_times(row: Row) -> bool:
    """Return whether a row has several prompts without times."""
    return any(not segment.at for segment in parse_schedule(row.known, row.where)[1:])
