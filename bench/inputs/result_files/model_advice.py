"""Suggest the command that gives each of a model's competing folders of videos a row. It is tried first."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import combinations
from pathlib import Path

from bench._system.portability import join_arguments
from bench.errors import ConfigError
from bench.inputs.file_names import tokenize_name
from bench.inputs.pairing.by_pattern import identifies_prompts
from bench.inputs.result_files.model_files import MODEL, LoadedFiles, ModelFiles, assign_models

OTHER_OUT = "by-folder"
"""The subfolder of `--out` for a suggested table that would not have all other rows of the user's table."""


@dataclass
class ModelAdvisor:
    """Advises on the competing folders in one `report --profile`.

    Attributes:
        loaded: All files of the command.
        assigned: The models that the command's own pattern gives.
        arguments: The command's arguments, except for `--names`, `--methods` and `--out`.
        pattern: The value of `--names`, or "".
        out: The value of `--out`.
        selects_rows: Whether the command has `--methods`, which cannot be repeated because the models' names change.
    """

    loaded: LoadedFiles
    assigned: Mapping[float | None, ModelFiles]
    arguments: Sequence[str]
    pattern: str
    out: Path
    selects_rows: bool
    _trials: dict[str, Mapping[float | None, ModelFiles] | None] = field(default_factory=dict, init=False)

    def advise(self, title: str, groups: Collection[Collection[str]]) -> str:
        """Return a sentence on how to separate the folders in each of a model's groups."""
        pattern = _suggest_pattern(groups, self.pattern)
        trial = self._try_pattern(pattern) if pattern else None
        if trial is None:
            return "If the folders hold different models, import each one's files with --import MODEL=FILE."
        out = self.out if self._keeps_other_rows(title, trial) else self.out / OTHER_OUT
        command = join_arguments(["report", *self.arguments, "--names", pattern, "--out", str(out)])
        return f"If the folders hold different models, give each a row: python -m bench {command}"

    def _try_pattern(self, pattern: str) -> Mapping[float | None, ModelFiles] | None:
        """Return the models that a pattern gives, or None if it does not fit every model's paths."""
        if pattern not in self._trials:
            try:
                self._trials[pattern] = assign_models(self.loaded, pattern)
            except ConfigError:
                self._trials[pattern] = None
        return self._trials[pattern]

    def _keeps_other_rows(self, title: str, trial: Mapping[float | None, ModelFiles]) -> bool:
        """Return whether all other models keep their titles and their files. A pattern may split their seeds."""
        for length, found in self.assigned.items():
            if any(trial[length].files.get(other) != files for other, files in found.files.items() if other != title):
                return False
        return not self.selects_rows


def _suggest_pattern(groups: Collection[Collection[str]], pattern: str) -> str:
    """Return a value of `--names` that tells apart the folders in each group, or "" if there is none.

    A level at which the folders differ in their words is preferred, because numbers alone may be seeds or dates.
    The folders that `pattern` marks as models stay marked.

    Example:
        >>> _suggest_pattern([["runs/rover/out_7", "runs/glider/out_9"]], "")
        '{model}/{_}/{_}'
    """
    parts = [[folder.split("/")[::-1] if folder else [] for folder in group] for group in groups]
    depth = min(len(folder) for group in parts for folder in group)

    def separates(levels: Sequence[int], *, by_words: bool) -> bool:
        names = [["/".join(folder[level] for level in levels) for folder in group] for group in parts]
        if by_words:
            names = [[" ".join(filter(str.isalpha, tokenize_name(name))) for name in group] for group in names]
        return all(len(set(group)) == len(group) for group in names)

    single = [[level] for level in range(depth)]
    pairs = [list(levels) for levels in combinations(range(depth), 2)]
    usable = [levels for levels in single if separates(levels, by_words=True)]
    usable += [levels for levels in (*single, *pairs, [*range(depth)]) if separates(levels, by_words=False)]
    if not usable:
        return ""
    name, *given = pattern.split("/")[::-1]
    levels = [*usable[0], *(level for level, folder in enumerate(given) if MODEL in folder)]
    folders = [MODEL if level in levels else "{_}" for level in range(max(levels), -1, -1)]
    return "/".join([*folders, name if identifies_prompts(name) or MODEL in name else "{_}"])
