"""Check and convert the arguments of the functions in `bench.api`. Like it, this module imports ours only on use."""

import os
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

Names = str | Sequence[str]
"""A list of names or titles, in any letter case, or one string in which commas separate them."""

Files = str | Path | Sequence[str | Path]
"""One path, or a list of paths."""


def check_paths(paths: str | Path | Iterable[str | Path]) -> list[str]:
    """Return the `paths` argument as a list of strings, and reject frames in memory."""
    from bench.errors import ConfigError

    items = paths if isinstance(paths, Iterable) and not isinstance(paths, str | Path) else [paths]
    checked = []
    for item in items.values() if isinstance(items, dict) and "frames" in items else items:
        if not isinstance(item, str | int | os.PathLike):
            raise ConfigError(
                f"score takes the paths of videos, but got a {type(item).__name__}. For frames in memory, use "
                "metrics.score_frames(frames, fps), or bench.Monitor to also store the scores."
            )
        checked.append(str(item))
    return checked


def check_redo(redo: str) -> str:
    """Validate and return the `redo` argument."""
    from bench.errors import ConfigError

    if redo not in ("", "failed", "all", "mixed"):
        raise ConfigError(f'redo={redo!r}: expected "failed", "all", "mixed" or ""')
    return redo


def path_to_str(prompts: str | Path | Sequence[str]) -> str | Sequence[str]:
    """Return a path as a string, and anything else unchanged."""
    return str(prompts) if isinstance(prompts, Path) else prompts


def to_strings(values: Files) -> list[str]:
    """Return one or several paths or names as a list. Reject a method or metric itself, which no worker could load."""
    from bench.errors import ConfigError

    if isinstance(values, str):
        return [values] if values else []
    items = list(values) if isinstance(values, Iterable) and not isinstance(values, os.PathLike) else [values]
    for item in items:
        if isinstance(item, type) or hasattr(item, "generate") or hasattr(item, "begin"):
            name = item.__name__ if isinstance(item, type) else type(item).__name__
            raise ConfigError(
                f"expected a name or a path, but got the class {name}, which other processes cannot load. Save your "
                "class in a file, in a notebook with `%%writefile mine.py`. Then pass the name in its decorator, and "
                'plugins="mine.py"'
            )
    return [item if isinstance(item, str) else str(item) for item in items]  # `str` gives an enum member's name.


def to_pairs(pairs: Sequence[str] | Iterable[Sequence[str]]) -> tuple[tuple[str, str], ...]:
    """Return the argument `pairs`, which has several pairs of names, or only one."""
    from bench.errors import ConfigError

    names = [to_strings(item) for item in (pairs.items() if isinstance(pairs, Mapping) else pairs)]
    if [len(item) for item in names] == [1, 1] and not isinstance(pairs, str):
        names = [[*names[0], *names[1]]]
    if any(len(pair) != 2 for pair in names):
        raise ConfigError(f'pairs={pairs!r}: expected a model and its baseline in each pair, as in [("ours", "base")]')
    return tuple((model, baseline) for model, baseline in names)


def split_names(names: Names) -> list[str]:
    """Return the names of a list, or of one string in which commas separate them."""
    from bench._system.console import split_commas

    return split_commas(names) if isinstance(names, str) else to_strings(names)


def join_selection(names: Names) -> str:
    """Return names or titles as `report --methods` takes them. A quoted title keeps the spaces after its commas."""
    return names if isinstance(names, str) else ",".join(to_strings(names))


def build_overrides(settings: Mapping[str, object] | None, executor: str) -> dict[str, object]:
    """Combine the arguments `set` and `executor` into overrides of the profile."""
    from bench.config.profile import merge_overrides, refuse_conflict

    refuse_conflict(merge_overrides(settings or {}), "run.executor", "`executor`", executor or None)
    return merge_overrides(settings or {}, {"run.executor": executor} if executor else {})
