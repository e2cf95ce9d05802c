"""Detect manifests that list several models as one, through a column that is not `method`, or one model as several."""

import re
from collections import defaultdict
from collections.abc import Sequence

from bench._system.console import abbreviate, escape_text, join_words
from bench._system.containers import group_by
from bench.config.prompt import normalize_prompt
from bench.inputs.manifest import VideoEntry
from bench.inputs.tables.text_prompts import is_file_name


def find_differing_columns(videos: Sequence[VideoEntry]) -> list[str]:
    """Return the extra columns in which videos differ, except those that only repeat a path, a prompt or a seed."""
    values: dict[str, set[str]] = defaultdict(set)
    columns = dict.fromkeys(column for video in videos for column, _ in video.extra)
    for video in videos:
        cells = dict(video.extra)
        for column in columns:
            cell = cells.get(column, "").strip()
            is_repeated = is_file_name(cell) or cell in (video.prompt, video.score_prompt)
            values[column].add("" if is_repeated else cell)
    return [column for column in columns if len(values[column]) > 1]


def describe_merged_models(videos: Sequence[VideoEntry], manifest: str) -> str:
    """Return a warning if videos of one model and prompt differ in an extra column; empty otherwise."""
    columns = _find_model_columns(videos)
    if not columns:
        return ""
    described = [f"{column!r} ({abbreviate(list(map(escape_text, values)), 3)})" for column, values in columns.items()]
    return (
        f"{escape_text(manifest)}: videos with the same prompt differ in the column {join_words(described)}, but are "
        "averaged as samples of one model. If a column names the model, rename it to `method`"
    )


def _find_model_columns(videos: Sequence[VideoEntry]) -> dict[str, list[str]]:
    """Return the extra columns that may name a model, each with its distinct values."""
    with_prompt = [video for video in videos if video.prompt]
    by_model_and_prompt = group_by(with_prompt, lambda video: (video.method, normalize_prompt(video.prompt)))
    groups = [group for group in by_model_and_prompt.values() if len(group) > 1]
    averaged_videos = [video for group in groups for video in group]
    columns = dict.fromkeys(column for group in groups for column in find_differing_columns(group))
    differing = {column: _list_distinct_values(averaged_videos, column) for column in columns}

    # Model names recur for every prompt, so they do not outnumber one prompt's videos. Ids and run times do.
    max_models = max(map(len, groups), default=0)
    recurring = {column: values for column, values in differing.items() if len(values) <= max_models}
    if recurring:
        return recurring
    # Seeds explain why a prompt has several videos. Without them, any differing column may be the reason.
    return {} if all(video.seed for video in averaged_videos) else differing


def _list_distinct_values(videos: Sequence[VideoEntry], column: str) -> list[str]:
    return list(dict.fromkeys(dict(video.extra).get(column, "") for video in videos))


def describe_split_models(videos: Sequence[VideoEntry], manifest: str) -> str:
    """Return a warning if model names differ only in case or in the separators of their words; empty otherwise."""
    spellings: dict[str, list[str]] = defaultdict(list)
    for method in dict.fromkeys(video.method for video in videos):
        spellings[re.sub(r"[\s_-]+", "", method.casefold())].append(repr(escape_text(method)))
    similar = [join_words(names) for names in spellings.values() if len(names) > 1]
    if not similar:
        return ""
    return (
        f"{escape_text(manifest)}: {'; '.join(similar)} are scored as different models. If they are one model, spell "
        "its name the same way in every row"
    )
