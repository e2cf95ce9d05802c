"""Convert the rows of a table that names models and a prompt to rows with the keys of videos.

A model's name does not say which version of a video a person has seen. A row therefore gets its videos at its first
import and keeps them in every later download. A new row is refused if its video has replaced another one.
"""

import json
import re
from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any

from bench._system.console import abbreviate, escape_text
from bench._system.grouping import group_by
from bench.analysis.records.selection import list_model_titles
from bench.analysis.records.sources import Sources
from bench.config.prompt import normalize_prompt
from bench.errors import ConfigError
from bench.human_eval.answer_file_versions import has_origin, is_version
from bench.human_eval.answer_files import IDENTITY_COLUMNS, Answer, Export
from bench.human_eval.video_names import CONTENT_FIELDS
from bench.inputs.file_names import tokenize_name
from bench.inputs.method_names import make_method_name
from bench.inputs.tables.columns import normalize_column_name
from bench.store.inspection.hidden_videos import read_format
from bench.store.records import Record
from bench.store.reviews import identify_video
from bench.store.run_info import list_aliases
from metrics.names import list_matching_names, pair_aliases

NAME_FIELDS = {"a": "a_named_as", "b": "b_named_as"}
"""For each side of a pair, the stored field with the model, the prompt and the seed by which a table named it."""

PROMPT_COLUMNS = ("prompt", "inputprompt", "prompttext", "caption", "promptid", "inputpromptid")
"""The normalized names of the columns with a prompt. The first one that a row has is used. MTurk adds `Input.`."""

SEED_COLUMNS = ("seed", "inputseed")

MAX_CHOICES = 10
"""The most models, prompts or seeds that an error lists."""

_KEY = re.compile(r"[0-9a-f]{8,}(-[0-9a-f]+)?")
"""The form of a video's key. If it is unknown, its video belongs to another run or has been replaced."""


class ModelNames:
    """Finds the videos of some results folders by their model, prompt and seed."""

    def __init__(self, sources: Sources) -> None:
        self._sources = sources
        self._titles = list_model_titles(sources.info, sources.records)
        self._aliases = [*pair_aliases(list_aliases(sources.info)), *sources.stored_titles]
        self._models: dict[str, list[str]] = {}

    @property
    def choices(self) -> str:
        """The names of the models, for a message."""
        return abbreviate(list(self._sources.info.methods), MAX_CHOICES)

    def is_used_by(self, export: Export) -> bool:
        """Return whether a table names a model. The export must have the content hashes of its known keys."""
        return any(self._list_models(row.cells[side]) for row, side in _list_unknown_sides(export))

    def bind(self, export: Export, origin: str, stored: Sequence[Export]) -> Export:
        """Return a table with the keys and content hashes of the videos that it names.

        Args:
            export: The table, with the path of its file.
            origin: See `identify_origin`.
            stored: The exports that the results folders have.

        Raises:
            ConfigError: A name is unknown or ambiguous, or a new row names a video that has replaced another one.
        """
        bound = _list_bound_videos(stored)
        imported = _list_imported_rows(export, origin, stored)
        judged = _list_judged_contents(stored)
        answers = [dict(row.fields) for row in export.rows]
        for row, side in _list_unknown_sides(export):
            name = _name_video(row, side)
            if row.number in imported and name in bound:
                key, content = bound[name]
            elif _KEY.fullmatch(row.cells[side]) and not self._list_models(row.cells[side]):
                continue
            else:
                video = self._find_video(row, side)
                key, content = video.key, identify_video(video)
                _, first_content = bound.get(name, (key, content))
                if key in self._replaced_keys or {first_content, *judged.get(key, ())} != {content}:
                    raise _make_error(
                        row,
                        f"the video of {row.cells[side]!r} for the prompt {video.prompt.id!r} has been replaced, so "
                        "the name does not say which version was judged. In the new rows, put the keys of the judged "
                        "videos into `a` and `b`, from the report/videos.csv of that version",
                    )
            answers[row.number - 1] |= {side: key, CONTENT_FIELDS[side]: content, NAME_FIELDS[side]: name}
        return Export(export.path, {**export.content, "answers": answers})

    def _list_models(self, text: str) -> list[str]:
        """Return the models that a name or title fits. Several folders may each have a model of that name."""
        if text not in self._models:
            names = list_matching_names(text.strip(), self._titles, self._aliases)
            names = names or list_matching_names(make_method_name(text), self._titles)
            places = self._sources.places
            namesakes = [video.method for video in self._sources.records if places[video.key][1].method == text]
            self._models[text] = sorted({*names, *namesakes})
        return self._models[text]

    def _find_video(self, row: Answer, side: str) -> Record:
        text = row.cells[side]
        models = self._list_models(text)
        if not models:
            raise _make_error(
                row, f"{text[:60]!r} in the column `{side}` is neither a key nor a model. Available: {self.choices}"
            )
        if len(models) > 1:
            titles = [repr(dict(self._titles)[model]) for model in models]
            raise _make_error(
                row, f"the model {text!r} is ambiguous. Use one of these titles: {abbreviate(titles, MAX_CHOICES)}"
            )
        videos = self._videos.get((models[0], self._find_prompt(row)), [])
        if not videos:
            raise _make_error(
                row, f"{text!r} has no video of this prompt. Delete the row, or add the video to the results"
            )
        seed = _read_cell(row, SEED_COLUMNS)
        matches = [video for video in videos if not seed or _fold(seed) == str(video.seed)]
        if len(matches) != 1:
            problem = f"no video with the seed {seed[:20]!r}" if seed and not matches else "several videos"
            seeds = abbreviate([str(video.seed) for video in videos], MAX_CHOICES)
            raise _make_error(
                row, f"{text!r} has {problem} for this prompt. Put one of these into a column `seed`: {seeds}"
            )
        return matches[0]

    def _find_prompt(self, row: Answer) -> str:
        """Return the key of a row's prompt."""
        text = _read_cell(row, PROMPT_COLUMNS)
        matches = (self._prompts[spelling] for spelling in _list_spellings(text) if spelling in self._prompts)
        ids: dict[str, str] = next(matches, {})
        if len(ids) == 1:
            return next(iter(ids))
        if not text:
            problem = "it names models, but no prompt"
        else:
            problem = f"the prompt {text[:60]!r} is {'ambiguous' if ids else 'unknown'}"
        choices = ids.values() or dict.fromkeys(video.prompt.id for video in self._sources.records)
        raise _make_error(
            row,
            f"{problem}. Put a prompt's text or id from report/videos.csv into the column `prompt`. "
            f"Available: {abbreviate(list(choices), MAX_CHOICES)}",
        )

    @cached_property
    def _videos(self) -> dict[tuple[str, str], list[Record]]:
        finished = (video for video in self._sources.records if video.status == "ok")
        return group_by(finished, lambda video: (video.method, video.prompt_key))

    @cached_property
    def _prompts(self) -> dict[str, dict[str, str]]:
        """For each spelling of a text or an id, the ids of the prompts that it fits, by their keys."""
        prompts: dict[str, dict[str, str]] = {}
        for video in self._sources.records:
            prompt = video.prompt
            for text in filter(None, (prompt.id, prompt.text, prompt.score_prompt, " | ".join(prompt.texts))):
                for spelling in _list_spellings(text):
                    prompts.setdefault(spelling, {})[video.prompt_key] = prompt.id
        return prompts

    @cached_property
    def _replaced_keys(self) -> set[str]:
        """The videos that `--redo all` has generated, or whose folder has an earlier video in their place."""
        earlier = {
            path: group_by(store.list_earlier_records(store.info()), _identify_sample)
            for path, store in self._sources.folders.items()
        }
        keys = set()
        for key, (store, video) in self._sources.places.items():
            rivals = earlier[store.path].get(_identify_sample(video), ())
            if video.redo_id or any(_is_other_version(rival, video) for rival in rivals):
                keys.add(key)
        return keys


def _identify_sample(video: Record) -> tuple[str, str, int]:
    return video.method, video.prompt_key, video.seed


def _is_other_version(earlier: Record, video: Record) -> bool:
    """Return whether an earlier video has other content. A trial of another length or resolution does not count."""
    is_comparable = bool(video.source) or read_format(earlier) == read_format(video)
    return is_comparable and earlier.video_sha256 not in ("", video.video_sha256)


def restore_keys(export: Export, stored: Sequence[Export]) -> Export:
    """Return a table with the keys that its names of models got at their first import."""
    bound = _list_bound_videos(stored)
    answers = [dict(row.fields) for row in export.rows]
    for row, side in _list_unknown_sides(export):
        if (name := _name_video(row, side)) in bound:
            answers[row.number - 1][side], _ = bound[name]
    return Export(export.path, {**export.content, "answers": answers})


def _list_unknown_sides(export: Export) -> list[tuple[Answer, str]]:
    """Return each row and side whose video has no content hash."""
    sides = ((row, side) for row in export.comparisons for side in CONTENT_FIELDS)
    return [(row, side) for row, side in sides if side in row.cells and CONTENT_FIELDS[side] not in row.cells]


def _list_bound_videos(stored: Sequence[Export]) -> dict[str, tuple[str, str]]:
    """Return the key and the content hash of each video that a stored table has named."""
    return {
        row.cells[field]: (row.cells[side], row.cells[CONTENT_FIELDS[side]])
        for export in stored
        for row in export.rows
        for side, field in NAME_FIELDS.items()
        if field in row.cells
    }


def _list_judged_contents(stored: Sequence[Export]) -> dict[str, set[str]]:
    """Return the content hashes that each key had in the stored answers."""
    contents: dict[str, set[str]] = {}
    for row in (row for export in stored for row in export.rows):
        for side, field in CONTENT_FIELDS.items():
            if side in row.cells and field in row.cells:
                contents.setdefault(row.cells[side], set()).add(row.cells[field])
    return contents


def _list_imported_rows(export: Export, origin: str, stored: Sequence[Export]) -> set[int]:
    """Return the numbers of the rows that repeat or correct stored rows which named the same models and prompts."""
    new = _replace_keys_with_names(export)
    rows: list[Answer] = []
    for other in stored:
        if other.columns.intersection(NAME_FIELDS.values()):
            earlier = _replace_keys_with_names(other)
            rows += new.find_repeats(earlier)
            if has_origin(earlier, origin) and is_version(new, earlier):
                rows += new.match_rows(earlier, IDENTITY_COLUMNS)
    return {row.number for row in rows}


def _replace_keys_with_names(export: Export) -> Export:
    answers: list[dict[str, Any]] = []
    for row in export.rows:
        fields = dict(row.fields)
        for side, content_field in CONTENT_FIELDS.items():
            is_key = fields.pop(content_field, None) is not None
            fields[side] = fields.pop(NAME_FIELDS[side], None) or (fields[side] if is_key else _name_video(row, side))
        answers.append(fields)
    return replace(export, content={**export.content, "answers": answers})


def _name_video(row: Answer, side: str) -> str:
    names = (row.cells.get(side, ""), _read_cell(row, PROMPT_COLUMNS), _read_cell(row, SEED_COLUMNS))
    return json.dumps([normalize_prompt(name) for name in names], ensure_ascii=False)


def _read_cell(row: Answer, columns: Sequence[str]) -> str:
    cells = {normalize_column_name(name): text for name, text in row.cells.items()}
    return next((cells[name] for name in columns if name in cells), "")


def _list_spellings(text: str) -> list[str]:
    """Return the forms under which a prompt is looked up, from the exact one to its words without punctuation."""
    words = tokenize_name(text)
    return [normalize_prompt(text), _fold(text), *([repr(words)] if words else [])]


def _fold(text: str) -> str:
    """Remove differences in case, spacing and a final period, and the leading zeros that spreadsheets drop."""
    return re.sub(r"^0+(?=\d+$)", "", normalize_prompt(text).casefold().removesuffix("."))


def _make_error(row: Answer, problem: str) -> ConfigError:
    return ConfigError(escape_text(f"{row.path}, answer {row.number}: {problem}"))
