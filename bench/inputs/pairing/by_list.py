"""Pair videos with prompts by the other columns of the list: file names, ids and numbers."""

import re
from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import combinations, pairwise
from typing import Literal

from bench.inputs.file_names import extract_alphanumerics, tokenize_name
from bench.inputs.pairing.types import BY_LIST, Pairing, PromptList, VideoNames
from bench.inputs.prompt_schedules import normalize_integer
from bench.inputs.tables.columns import INPUT_COLUMN_WORDS
from bench.inputs.tables.text_prompts import is_file_name
from metrics.decoding.images import IMAGE_EXTENSIONS

ColumnKind = Literal["own", "other", "input"]
"""The kind of file that a column names: the videos being paired, videos in another folder, or conditioning inputs."""

_ID_COLUMN = re.compile(
    r"(?:id|idx|index|key|line|video|clip|file|scene|shot|#|№|编号|序号|番号|\bn|no|nr|num|number)\.?\Z"
)
"""The end of the name of an id column, such as `prompt id`, `Nr.` or `#`."""


@dataclass(frozen=True)
class IdColumn:
    """A column that numbers the prompts.

    Attributes:
        prompts: the prompt of each number.
        certain: False if the numbers are the names of files in a folder, which need not be the videos.
    """

    prompts: dict[int, str]
    certain: bool


@dataclass(frozen=True)
class _SplitName:
    """The words and numbers of a file name, split around an id of the list."""

    before: Sequence[str]
    id: Sequence[str]
    after: Sequence[str]


def pair_by_list(videos: VideoNames, listing: PromptList) -> dict[ColumnKind, list[Pairing]]:
    """Return the pairings from columns that name videos, by kind. A video that a column omits has an empty prompt.

    The first rule that applies decides the kind of a column:

    1. A column that is named after the videos' folder is "own". Its name counts as a further part of their paths.
    2. A column of conditioning inputs is "input".
    3. A column of paths is "other" if only their file names match, and some of them lead to another folder.
    4. Any other column of file names, paths or ids is "own".

    Among the columns of one kind, those that match the most parts of the videos' paths are kept.
    """
    pairings: dict[ColumnKind, dict[int, list[Pairing]]] = {
        "own": defaultdict(list),
        "other": defaultdict(list),
        "input": defaultdict(list),
    }
    for column, cells in listing.columns():
        by_files = _pair_by_files(videos, cells, listing.texts)
        pairing, matched_parts, kind = by_files or (_pair_by_ids(videos, cells, listing.texts), 0, "own")
        if extract_alphanumerics(column) == extract_alphanumerics(videos.folder):
            matched_parts += 1
            kind = "own"
        elif _is_input_column(column, cells):
            kind = "input"
        if any(pairing.texts):
            pairings[kind][matched_parts].append(pairing)
    return {kind: by_parts[max(by_parts, default=0)] for kind, by_parts in pairings.items()}


def find_id_columns(listing: PromptList) -> Iterator[IdColumn]:
    """Yield the columns that give each prompt a number."""
    for column, cells in listing.columns():
        are_files = all(map(is_file_name, cells))
        ids = [normalize_integer(_get_stem(cell) if are_files else cell) for cell in cells]
        if not all(map(str.isdecimal, ids)) or _is_input_column(column, cells):
            continue
        prompts = _map_unique_prompts(zip(map(int, ids), listing.texts, strict=True))
        is_named_as_id = are_files or not column or _ID_COLUMN.search(column.lower().replace("_", " "))
        looks_like_ids = max(prompts) > 2 * len(cells)
        if all(prompts.values()) and (is_named_as_id or looks_like_ids):
            yield IdColumn(prompts, certain=not are_files or all(len(_list_path_tails(cell)) == 1 for cell in cells))


def _pair_by_files(
    videos: VideoNames, cells: Sequence[str], texts: Sequence[str]
) -> tuple[Pairing, int, ColumnKind] | None:
    """Match each video with the listed file that shares the longest end of its path.

    Returns:
        The pairing, the number of path parts that every match shares, and the column's kind; None if nothing matches.
    """
    files = [(_list_path_tails(cell), text) for cell, text in zip(cells, texts, strict=True) if is_file_name(cell)]
    if not files:
        return None
    prompt_by_key = _map_unique_prompts((suffix, text) for suffixes, text in files for suffix in suffixes)
    matches = [
        next((suffix for suffix in _list_path_tails(path) if suffix in prompt_by_key), ())
        for path in videos.paths or videos.names
    ]
    matched = set(matches) - {()}
    if not matched:
        return None
    matched_parts = min(map(len, matched))
    whole_paths = {suffixes[0] for suffixes, _ in files}
    kind: ColumnKind = "own" if matched_parts > 1 or matched <= whole_paths else "other"
    return Pairing(tuple(prompt_by_key.get(match, "") for match in matches), (), BY_LIST), matched_parts, kind


def _pair_by_ids(videos: VideoNames, cells: Sequence[str], texts: Sequence[str]) -> Pairing:
    """Match each video with the longest id in its name; a single number after the id is the seed.

    Ids that are plain numbers are left to `by_number`.
    """
    ids = (" ".join(tokenize_name(_get_stem(cell))) for cell in cells)
    prompt_by_key = _map_unique_prompts(zip(ids, texts, strict=True))
    if "" in prompt_by_key or len(prompt_by_key) < 2 or all(key.replace(" ", "").isdecimal() for key in prompt_by_key):
        return Pairing(())
    names = [_split_at_id(tokenize_name(name), prompt_by_key) for name in videos.names]
    if len(set(map(_make_template, names))) > 1:  # `clip` and `clip (3)` are not two samples of the id `clip`.
        return Pairing(())
    prompts = tuple(prompt_by_key.get(" ".join(name.id), "") for name in names)
    seeds = tuple(map(_read_seed, names))
    return Pairing(prompts, seeds if all(seeds) else (), BY_LIST)


def _split_at_id(tokens: Sequence[str], ids: Container[str]) -> _SplitName:
    """Split a name at the longest id that it contains. If it has none, the whole name follows an empty id."""
    spans = combinations(range(len(tokens) + 1), 2)
    id_spans = [(start, stop) for start, stop in spans if " ".join(tokens[start:stop]) in ids]
    start, stop = max(id_spans, key=lambda span: span[1] - span[0], default=(0, 0))
    return _SplitName(tokens[:start], tokens[start:stop], tokens[stop:])


def _read_seed(name: _SplitName) -> str:
    """Return the only number after the id, apart from a length such as `frames81`; otherwise an empty string."""
    numbers = [token for label, token in pairwise(("", *name.after)) if token.isdecimal() and label != "frames"]
    return numbers[0] if len(numbers) == 1 else ""


def _make_template(name: _SplitName) -> tuple[str, ...]:
    """Return a name with placeholders for its id and its numbers. One generator's names all have the same template."""
    after = name.after
    for start in range(len(name.after)):
        stop = start + len(name.id)
        if name.after[start:stop] == name.id:  # `fox_0301/i2v_fox` has the id twice.
            after = (*name.after[:start], *name.after[stop:])
    return tuple("#" if token.isdecimal() else token for token in (*name.before, "", *after))


def _map_unique_prompts[Key](pairs: Iterable[tuple[Key, str]]) -> dict[Key, str]:
    """Return the prompt of each key. A key with several prompts gets an empty one."""
    prompts: dict[Key, str] = {}
    for key, text in pairs:
        prompts[key] = text if prompts.get(key, text) == text else ""
    return prompts


def _is_input_column(column: str, cells: Sequence[str]) -> bool:
    """Return whether a column lists conditioning images, source videos or references."""
    return bool(set(tokenize_name(column)) & INPUT_COLUMN_WORDS) or any(
        cell.lower().endswith(tuple(IMAGE_EXTENSIONS)) for cell in cells
    )


def _list_path_tails(path: str) -> list[tuple[str, ...]]:
    """Return the parts of a path without its file extension, followed by each of its shorter suffixes."""
    *folders, name = [part for part in re.split(r"[/\\]+", path) if part not in ("", ".")] or [""]
    stem = re.sub(r"\.[A-Za-z]\w{1,4}\Z", "", name)
    return [(*folders[start:], stem) for start in range(len(folders) + 1)]


def _get_stem(path: str) -> str:
    return _list_path_tails(path)[-1][0]
