"""Warn about result files, once per model and cause. VBench-Long writes one file for each dimension."""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from typing import NamedTuple

from bench._system.console import join_words, pluralize, to_one_line
from bench._system.grouping import group_by
from bench.errors import ConfigError
from bench.inputs.method_names import make_method_name
from bench.inputs.result_files.reader import ResultsFile


class ImportProblem(NamedTuple):
    """A problem with one dimension of a model's result file. `text` is a clause, and `cause` groups equal problems."""

    title: str
    file: str
    dimension: str
    cause: str
    text: str


class ModelFolders(NamedTuple):
    """A model's title, and the names under which its folder may appear in the paths of a result file."""

    title: str
    names: Sequence[str]


def summarize_problems(problems: Sequence[ImportProblem]) -> Iterator[str]:
    """Yield a warning for the first problem of each model and cause, which also names the other dimensions."""
    for first, *others in group_by(problems, lambda problem: (problem.title, problem.cause)).values():
        warning = f"{first.file} ({first.title}): {first.text}."
        if dimensions := [problem.dimension for problem in others if problem.dimension != first.dimension]:
            warning += f" The same applies to {join_words([*dict.fromkeys(dimensions)])}."
        yield to_one_line(warning)


def describe_empty_dimensions(files: Sequence[tuple[str, ResultsFile]]) -> Iterator[str]:
    """Yield one warning per model whose files have dimensions without any video. A file's model may be ""."""
    with_gaps = [(model, results) for model, results in files if results.not_evaluated]
    for model, own in group_by(with_gaps, lambda file: file[0]).items():
        dimensions = [*dict.fromkeys(dimension for _, results in own for dimension in results.not_evaluated)]
        names = _join_files([results.file for _, results in own])
        warning = (
            f"{names}{f' ({model})' if model else ''}: VBench evaluated no video for {join_words(dimensions)}, so "
            f"{pluralize(len(dimensions), 'this result is', 'these results are')} ignored."
        )
        if "temporal_flickering" in dimensions:
            warning += " The static filter keeps only videos of VBench's own prompts. Evaluate others without it."
        yield to_one_line(warning)


def describe_sums(titles: Mapping[str, str], sums: Collection[tuple[str, str]]) -> str:
    """Return a note on the models, among `titles`, whose means come from sums over frames. Empty if there are none."""
    shown = [(method, dimension) for method, dimension in sums if method in titles]
    if not shown:
        return ""
    models = join_words([*dict.fromkeys(titles[method] for method, _ in shown)], most=4)
    dimensions = join_words([*dict.fromkeys(dimension for _, dimension in shown)])
    return to_one_line(
        f"The files of {models} have the format of VBench 0.1.2 or older, in which each video's {dimensions} is a sum "
        "over its frames. They give the mean, but no value per video, no confidence interval and no test."
    )


def find_wrong_files(files: Sequence[tuple[str, ResultsFile]], models: Mapping[str, ModelFolders]) -> dict[str, str]:
    """Return a sentence for each method whose files were swapped with another model's, or were imported for several.

    Videos in another model's folder prove nothing on their own, because a fork keeps the name of its original.

    Args:
        files: The result files, each with the method that it was imported for.
        models: All models of the report, by method.
    """
    names = {method: set(map(make_method_name, model.names)) for method, model in models.items()}
    moves: dict[tuple[str, str], str] = {}  # By a file's model and the model whose folder holds its videos.
    for method, results in files:
        folders = _list_folders(results)
        for other in models:
            has_other_folder = not folders.isdisjoint(names[other] - names[method])
            if has_other_folder and folders.isdisjoint(_select_distinctive(names, method, other)):
                moves.setdefault((method, other), results.file)
    problems = {
        method: f"{file} was imported for {models[method].title}, but its videos are in the folder of "
        f"{models[other].title}."
        for (method, other), file in moves.items()
        if method in _list_reachable(other, moves)
    }
    for fingerprint, copies in group_by(files, lambda file: file[1].fingerprint).items():
        methods = dict.fromkeys(method for method, _ in copies)
        if fingerprint is not None and len(methods) > 1:
            titles = join_words([models[method].title for method in methods])
            problems |= dict.fromkeys(methods, f"The same results were imported for {titles}: {copies[0][1].file}.")
    return {method: to_one_line(problem) for method, problem in problems.items()}


def refuse_wrong_files(problems: Mapping[str, str]) -> None:
    """Raise ConfigError if `find_wrong_files` has found any."""
    if problems:
        raise ConfigError(
            f"{' '.join(dict.fromkeys(problems.values()))} Import each model's own files with --import MODEL=PATH"
        )


def _select_distinctive(names: Mapping[str, Set[str]], method: str, other: str) -> Set[str]:
    """Return the folder names that speak for a model against another one. Namesakes have only their common name."""
    return (names[method] - names[other]) or names[method]


def _list_reachable(start: str, edges: Collection[tuple[str, str]]) -> set[str]:
    """Return the nodes that directed edges lead to from `start`. Three models may be swapped in a circle."""
    reached = {start}
    while found := {target for source, target in edges if source in reached} - reached:
        reached |= found
    return reached


def _list_folders(results: ResultsFile) -> set[str]:
    """Return the folders in the paths of a file as method names."""
    parents = {path.rpartition("/")[0] for path in results.paths}
    return {make_method_name(name) for parent in parents for name in re.findall(r"[^/]+", parent)}


def _join_files(names: Sequence[str]) -> str:
    return join_words([*dict.fromkeys(names)], most=1, rest="more")
