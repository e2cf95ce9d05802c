"""Detect manifests that list several models as one, through a column that is not `method`, or one model as several."""

import re
from collections import defaultdict
from collections.abc import Sequence

from bench._system.console import abbreviate, escape_text, join_words
from bench._system.grouping import group_by
from bench.config.prompt import normalize_prompt
from bench.errors import ConfigError
from bench.inputs.file_names import extract_alphanumerics, tokenize_name
from bench.inputs.manifest import VideoEntry
from bench.inputs.pairing.numbers import MODEL_LABELS, MODEL_NUMBER, NON_PROMPT_LABELS
from bench.inputs.tables.columns import COLUMN_ALIASES
from bench.inputs.tables.text_prompts import is_file_name

MODEL_WORDS = frozenset(
    {
        *(*MODEL_LABELS, *COLUMN_ALIASES["method"]["words"]),
        *("ablation", "algorithm", "approach", "checkpoints", "config", "epochs", "experiment", "generator"),
        *("guidance", "iterations", "lora", "sampler", "scheduler", "setting", "system", "variant", "version"),
        "weights",
    }
)
"""The last word in the name of a column that states a model, a checkpoint or a setting."""

SAMPLE_WORDS = NON_PROMPT_LABELS | {"date", "day", "host", "sample"}
"""Words in the name of a column that says where or when a sample was generated."""

QUALIFIERS = frozenset({"dir", "file", "id", "name", "number", "path", "scale", "size", "strength"})
"""Words that do not change what a column is about, as in `checkpoint_name` and unlike `step_time`."""

WEIGHT_EXTENSIONS = (".bin", ".ckpt", ".gguf", ".pt", ".pth", ".safetensors")


def find_differing_columns(videos: Sequence[VideoEntry]) -> list[str]:
    """Return the extra columns in which videos differ, except those that only repeat a path, a prompt or a seed."""
    values: dict[str, set[str]] = defaultdict(set)
    columns = dict.fromkeys(column for video in videos for column, _ in video.extra)
    for video in videos:
        cells = dict(video.extra)
        for column in columns:
            cell = cells.get(column, "").strip()
            is_path = is_file_name(cell) and not cell.endswith(WEIGHT_EXTENSIONS)
            is_repeated = is_path or cell in (video.prompt, video.score_prompt)
            values[column].add("" if is_repeated else cell)
    return [column for column in columns if len(values[column]) > 1]


def check_model_columns(videos: Sequence[VideoEntry], manifest: str) -> None:
    """Raise ConfigError if the videos of one model and prompt differ in an extra column that names a model."""
    by_model_and_prompt = group_by(videos, lambda video: (video.method, normalize_prompt(video.prompt)))
    groups = [group for group in by_model_and_prompt.values() if len(group) > 1]
    averaged = [video for group in groups for video in group]
    for column in dict.fromkeys(column for group in groups for column in find_differing_columns(group)):
        stated = [video for video in averaged if dict(video.extra).get(column)]
        cells = [dict(video.extra)[column] for video in stated]
        values = list(dict.fromkeys(cells))
        recurs = len(groups) == 1 or len(values) < len(cells)  # Unlike ids, models recur for every prompt.
        if len(values) > 1 and recurs and _names_models(column, cells, stated):
            fix = "give each its own name in the column" if averaged[0].method else "rename the column to"
            raise ConfigError(
                f"{escape_text(manifest)}: videos that differ in the column {escape_text(column)!r} "
                f"({abbreviate(list(map(escape_text, values)), 3)}) would be averaged as one model. To score each as "
                f"a model, {fix} `method`. If they are samples of one model, delete the column"
            )


def _names_models(column: str, cells: Sequence[str], videos: Sequence[VideoEntry]) -> bool:
    """Judge a column by its name, or by values that are checkpoints or that the paths repeat, as in `wan/0.mp4`."""
    words = [word for word in tokenize_name(column) if word not in QUALIFIERS]
    are_checkpoints = all(MODEL_NUMBER.fullmatch(cell) or cell.endswith(WEIGHT_EXTENSIONS) for cell in cells)
    if are_checkpoints or MODEL_WORDS.intersection(words[-1:]):
        return True
    are_in_paths = all(
        len(cell) > 1 and cell[0].isalpha() and extract_alphanumerics(cell) in extract_alphanumerics(video.path)
        for cell, video in zip(cells, videos, strict=True)
    )
    are_unnamed = all(video.prompt and not video.method for video in videos)
    return are_in_paths and are_unnamed and SAMPLE_WORDS.isdisjoint(words)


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
