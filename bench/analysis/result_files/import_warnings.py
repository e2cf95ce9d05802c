"""Warn about result files, once per model and cause. VBench-Long writes one file for each dimension."""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from typing import NamedTuple

from bench._system.console import join_words, pluralize, to_one_line
from bench._system.containers import group_by
from bench.analysis.result_files.reader import ResultsFile
from bench.inputs.method_names import make_method_name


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


def describe_wrong_files(files: Sequence[tuple[str, ResultsFile]], models: Mapping[str, ModelFolders]) -> Iterator[str]:
    """Yield a warning if a file seems to describe another model, or was imported for several.

    Args:
        files: The result files, each with the method that it was imported for.
        models: All models of the report, by method.
    """
    names = {method: set(map(make_method_name, model.names)) for method, model in models.items()}
    misplaced: dict[tuple[str, str], list[str]] = {}
    for method, results in files:
        folders = _list_folders(results)
        for other in models:
            has_other_folder = not folders.isdisjoint(names[other] - names[method])
            if has_other_folder and folders.isdisjoint(_select_distinctive(names, method, other)):
                misplaced.setdefault((method, other), []).append(results.file)
    for (method, other), file_names in misplaced.items():
        title, other_title = models[method].title, models[other].title
        yield to_one_line(
            f"The results of {title} may be those of {other_title}: the paths in {_join_files(file_names)} contain "
            f"the folder of {other_title} instead of the folder of {title}. Check the values of --import."
        )

    shared: dict[tuple[str, ...], list[str]] = {}
    for fingerprint, copies in group_by(files, lambda file: file[1].fingerprint).items():
        methods = tuple(dict.fromkeys(method for method, _ in copies))
        if fingerprint is not None and len(methods) > 1:
            shared.setdefault(methods, []).append(copies[0][1].file)
    for methods, file_names in shared.items():
        titles = join_words([models[method].title for method in methods])
        yield to_one_line(
            f"The same results were imported for {titles}: {_join_files(file_names)}. Import each model's own files."
        )


def _select_distinctive(names: Mapping[str, Set[str]], method: str, other: str) -> Set[str]:
    """Return the folder names that speak for a model against another one. Namesakes have only their common name."""
    return (names[method] - names[other]) or names[method]


def _list_folders(results: ResultsFile) -> set[str]:
    """Return the names of all folders in the paths of a file, in the form of method names."""
    parents = {path.rpartition("/")[0] for path in results.paths}
    return {make_method_name(name) for parent in parents for name in re.findall(r"[^/]+", parent)}


def _join_files(names: Sequence[str]) -> str:
    return join_words([*dict.fromkeys(names)], most=1, rest="more")
