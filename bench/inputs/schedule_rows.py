"""Assemble prompt schedules from the rows of a table, and read their times from fields other than `at`.

A field is read only if its name says what it holds and its unit is certain, as in `start_frame` or in a `duration` of
`5s`. `bench.inputs.unread_fields` reports the others.

Example:
    >>> find_start_times({"durations": ["5s", "3s", "4s"], "seed": [1, 2, 3]}, 3)
    (['0s', '5s', '8s'], ['durations'])
    >>> find_start_times({"switch_frames": [40]}, 2), find_start_times({"start": [0, 5]}, 2)
    ((['0', '40'], ['switch_frames']), ([], []))
"""

import re
import unicodedata
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from itertools import accumulate, pairwise
from typing import Any, NamedTuple

from bench._system.console import join_words, log_message
from bench._system.grouping import group_by
from bench.config.prompt import normalize_prompt
from bench.errors import ConfigError
from bench.inputs.prompt_schedules import normalize_integer, read_prompt_cell
from bench.inputs.tables.columns import split_words
from bench.inputs.tables.reader import Row
from bench.inputs.times import NUMBER, format_seconds, parse_seconds

START_WORDS = frozenset({"at", "begin", "from", "start", "starts", "switch", "switches"})
END_WORDS = frozenset({"end", "ends", "stop", "to", "until"})
DURATION_WORDS = frozenset({"duration", "durations", "length", "lengths"})

FRAME_WORDS = frozenset({"frame", "frames"})
INSTANT_WORDS = frozenset({"time", "times", "timestamp", "timestamps"})
SECOND_WORDS = INSTANT_WORDS | {"s", "sec", "second", "seconds", "secs"}

NEUTRAL_WORDS = FRAME_WORDS | SECOND_WORDS | {"in", "prompt", "scene", "segment", "shot"}
"""Words that do not change whether a field holds starts, ends or durations."""

VIDEO_NAME_WORDS = frozenset({"file", "filename", "id", "name", "path", "story", "video"})
"""The words in the name of a column that identifies a prompt's video, such as `video_id`."""

_DECIMAL_COMMA = re.compile(r",(?=[0-9]{1,2}(?![0-9]))")
"""The comma in `5,5`, but not in `1,040`."""


class Times(NamedTuple):
    """The values of a field, all in seconds or all in frames."""

    amounts: list[float]
    in_seconds: bool


def assemble_schedules(rows: Sequence[Row], name: str = "") -> list[Row]:
    """Return one row per video. The `prompts` of a row have an `at` if any field states their times clearly.

    Args:
        rows: the rows of a prompt list or a manifest.
        name: the file's name in the note about the fields that were read. If empty, no note is logged.

    Raises:
        ConfigError: rows that belong to a schedule lack an id or a prompt, or have an invalid `prompt_index`.
    """
    has_schedule_columns = any(
        {"group", "prompt_index"} & row.known.keys() or {"at", "id"} <= row.known.keys() for row in rows
    )
    rows = [_mark_unread_columns(row) for row in rows]
    if has_schedule_columns:
        assembled = [_merge_rows(group) for group in _group_by_id(rows)]
    else:
        assembled = _merge_if_timed(rows) or [_attach_listed_times(row) for row in rows]
    fields = dict.fromkeys(field for _, time_fields in assembled for field in time_fields if field != "at")
    if fields and name:
        log_message(f"note: {name}: read the times of the prompts from {join_words(list(map(repr, fields)))}")
    return [row for row, _ in assembled]


def _mark_unread_columns(row: Row) -> Row:
    """Count `at`, and a `prompt` next to `prompts`, as unread until a schedule uses them."""
    listed = row.known.get("prompts")
    if isinstance(listed, str) and not listed.startswith("[") and "prompt" not in row.known:  # It is one prompt.
        row = replace(row, known={"prompt" if name == "prompts" else name: value for name, value in row.known.items()})
    columns = ["at", "prompt"] if "prompts" in row.known else ["at"]
    unread = {column: row.known[column] for column in columns if column in row.known}
    return replace(row, unread={**row.unread, **unread}) if unread else row


def get_video_name(row: Row) -> str:
    """Return the path, id or other value that identifies the video of a row, or an empty string."""
    for column in ("path", "id"):
        if column in row.known:
            return str(row.known[column])
    for column, value in row.unread.items():
        if isinstance(value, str | int) and column and split_words(column) <= VIDEO_NAME_WORDS:
            return str(value)
    return ""


# -- One row per prompt ------------------------------------------------------------------------------------------------


def _group_by_id(rows: Sequence[Row]) -> list[list[Row]]:
    """Return the rows of each video, in the order of `prompt_index`."""
    rows_by_video: dict[str, list[tuple[int, Row]]] = {}
    for row in rows:
        video = row.known.get("group", row.known.get("id"))
        if video is None:
            raise ConfigError(f"{row.where}: no `id`. Add the id of the video that this prompt belongs to")
        if "prompt" not in row.known:
            raise ConfigError(f"{row.where}: no `prompt`. Enter one, or delete the entry")
        index = normalize_integer(str(row.known.get("prompt_index", "0")))
        if not (index.isascii() and index.isdigit()):
            raise ConfigError(f"{row.where}: `prompt_index` must be an integer, the prompt's position in its video")
        segments = rows_by_video.setdefault(normalize_prompt(str(video)), [])
        if "prompt_index" in row.known and any(int(index) == other for other, _ in segments):
            raise ConfigError(f"{row.where}: the video {video!r} already has this `prompt_index`. Use each index once")
        segments.append((int(index), row))
    return [[row for _, row in sorted(segments, key=lambda segment: segment[0])] for segments in rows_by_video.values()]


def _merge_if_timed(rows: Sequence[Row]) -> list[tuple[Row, list[str]]]:
    """Merge the rows of each video if a field gives the times of all its prompts. Otherwise return an empty list."""
    if not all(isinstance(row.known.get("prompt"), str) and "prompts" not in row.known for row in rows):
        return []
    groups = _group_by_name(rows) or _group_by_start_times(rows)
    if len(groups) == len(rows):
        return []
    merged = []
    for group in groups:
        row, time_fields = _merge_rows(group)
        has_one_text = len({member.known["prompt"] for member in group}) == 1
        if len(group) > 1 and (has_one_text or not time_fields):
            return []
        merged.append((row, time_fields) if len(group) > 1 else (_mark_read(group[0], time_fields), time_fields))
    return merged


def _group_by_name(rows: Sequence[Row]) -> list[list[Row]]:
    """Group the rows that name the same video. Return an empty list if a row names none."""
    rows_by_video = group_by(rows, get_video_name)
    return [] if "" in rows_by_video else list(rows_by_video.values())


def _group_by_start_times(rows: Sequence[Row]) -> list[list[Row]]:
    """Begin a new video at each start time of 0. Return an empty list if no field has start times."""
    for field in rows[0].unread if rows else ():
        times = _parse_times(field, [row.unread.get(field) for row in rows]) if _holds_starts(field) else None
        if times is not None and times.amounts[0] == 0:
            firsts = [index for index, amount in enumerate(times.amounts) if amount == 0]
            return [list(rows[first:stop]) for first, stop in pairwise([*firsts, len(rows)])]
    return []


def _merge_rows(rows: Sequence[Row]) -> tuple[Row, list[str]]:
    """Merge the rows of one video. Return the row, and the fields that supplied its times."""
    names = dict.fromkeys(name for row in rows for name in row.unread)
    fields = {name: [row.unread.get(name) for row in rows] for name in names}
    if any("at" in row.known for row in rows):  # `parse_schedule` validates these times.
        starts = [row.known.get("at", "") for row in rows]
        time_fields = ["at", *_find_matching_ends(fields, _parse_times("at", starts))]
    else:
        starts, time_fields = find_start_times(fields, len(rows))
    schedule = [
        {"text": row.known["prompt"], "at": start, "cut": row.known.get("cut")}
        for row, start in zip(rows, starts or [""] * len(rows), strict=True)
    ]
    unread = {name: values if _is_per_prompt(values) else values[0] for name, values in fields.items()}
    merged = replace(rows[0], known={**rows[0].known, "prompts": schedule, "cut": False}, unread=unread)
    return _mark_read(merged, time_fields), time_fields


def _is_per_prompt(values: Sequence[Any]) -> bool:
    """Return whether each prompt has its own value. Equal texts describe the video, but equal numbers may add up.

    Example:
        >>> _is_per_prompt(["day", "night"]), _is_per_prompt(["anime", "anime"]), _is_per_prompt(["5s", "5s"])
        (True, False, True)
    """
    return any(value != values[0] or str(value)[:1].isdecimal() for value in values[1:])


def _mark_read(row: Row, fields: Collection[str]) -> Row:
    return replace(row, unread={name: value for name, value in row.unread.items() if name not in fields})


# -- One row per video -------------------------------------------------------------------------------------------------


def _attach_listed_times(row: Row) -> tuple[Row, list[str]]:
    """Give the prompts of a row the times in a list next to them. Return the row, and the fields that supplied them."""
    if not row.unread or "switch_chunks" in row.known:
        return row, []
    texts = read_prompt_cell(row.known, row.where)
    if not (isinstance(texts, list) and len(texts) > 1 and all(isinstance(text, str) for text in texts)):
        return row, []
    fields = {name: split_values(value) for name, value in row.unread.items()}
    starts, time_fields = find_start_times(fields, len(texts))
    if not starts:
        return row, []
    schedule = [{"text": text, "at": start} for text, start in zip(texts, starts, strict=True)]
    return _mark_read(replace(row, known={**row.known, "prompts": schedule}), time_fields), time_fields


def split_values(value: Any) -> list[Any]:
    """Return the items of a list, or of a table cell such as `[40, 80]` or `5s; 10s`. Any other value is one item."""
    if isinstance(value, str):
        return [item.strip(" \"'") for item in re.split("[,;|]", value.strip("[]() "))]
    return value if isinstance(value, list) else [value]


# -- Fields with times -------------------------------------------------------------------------------------------------


def find_start_times(fields: Mapping[str, Sequence[Any]], num_prompts: int) -> tuple[list[str], list[str]]:
    """Return the `at` of each prompt, and the fields that state or confirm it. Both are empty if that is unclear.

    Args:
        fields: the values of each field of one video. Start times may omit the first prompt's.
        num_prompts: the number of prompts of that video.
    """
    readings = {name: _read_start_times(name, values, num_prompts) for name, values in fields.items()}
    found = {name: starts for name, starts in readings.items() if starts is not None}
    if not found:
        return [], []
    starts = next(iter(found.values()))
    if any(other.in_seconds == starts.in_seconds and other != starts for other in found.values()):
        return [], []
    time_fields = [name for name, other in found.items() if other == starts]
    texts = [format_seconds(amount) if starts.in_seconds else f"{amount:.0f}" for amount in starts.amounts]
    return texts, [*time_fields, *_find_matching_ends(fields, starts)]


def _read_start_times(name: str, values: Sequence[Any], num_prompts: int) -> Times | None:
    """Return the start of each prompt according to a field of start times or durations, if they begin at 0."""
    is_duration = _is_named(name, DURATION_WORDS)
    times = _parse_times(name, values) if is_duration or _holds_starts(name) else None
    if times is None:
        return None
    amounts = times.amounts
    if is_duration:
        amounts = [0, *accumulate(amounts)][:-1]
    elif len(amounts) == num_prompts - 1:
        amounts = [0, *amounts]
    is_valid = len(amounts) == num_prompts and amounts[0] == 0 and all(a < b for a, b in pairwise(amounts))
    return Times([round(amount, 6) for amount in amounts], times.in_seconds) if is_valid else None


def _find_matching_ends(fields: Mapping[str, Sequence[Any]], starts: Times | None) -> list[str]:
    """Return the fields of end times that add nothing, because each prompt ends where the next one starts."""
    matching = []
    for name, values in fields.items():
        ends = _parse_times(name, values) if _is_named(name, END_WORDS) else None
        if starts is not None and ends is not None and ends.amounts[:-1] == starts.amounts[1:]:
            matching.append(name)
    return matching


def _is_named(name: str, words: Collection[str]) -> bool:
    """Return whether a name consists of some of these words, apart from `NEUTRAL_WORDS`."""
    meaningful = split_words(name) - NEUTRAL_WORDS
    return bool(meaningful) and meaningful.issubset(words)


def _holds_starts(name: str) -> bool:
    words = split_words(name)
    names_an_instant = words <= NEUTRAL_WORDS and not words.isdisjoint({"frame", *INSTANT_WORDS})
    return names_an_instant or _is_named(name, START_WORDS)


def _parse_times(name: str, values: Sequence[Any]) -> Times | None:
    """Parse a field's values. Return None unless the name or the values state one unit for all of them.

    A plain 0 is the same time in every unit, so it needs no unit and does not count as a frame number.
    """
    words = split_words(name)
    units = set()
    amounts = []
    for value in values:
        text = _DECIMAL_COMMA.sub(".", unicodedata.normalize("NFKC", str(value)).strip())
        if (seconds := parse_seconds(text)) is not None:
            amounts.append(seconds)
            units.add("seconds")
            continue
        if not re.fullmatch(rf"{NUMBER}(?:[eE][-+]?0?[0-9])?", text):
            return None
        amount = float(text)
        amounts.append(amount)
        fits_any_unit = amount == 0
        if (name == "at" or words & FRAME_WORDS) and amount.is_integer():
            if not fits_any_unit:
                units.add("frames")
        elif words & SECOND_WORDS:
            units.add("seconds")
        elif not fits_any_unit:
            return None
    return None if not amounts or {"frames", "seconds"} <= units else Times(amounts, "seconds" in units)
