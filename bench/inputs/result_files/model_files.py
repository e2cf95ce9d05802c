"""Assign result files to models for `report --profile`: by their source, or by `{model}` in `--names`."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from bench._system.console import abbreviate, escape_surrogates, join_words, to_one_line
from bench._system.grouping import group_by
from bench.errors import ConfigError
from bench.inputs.pairing.by_pattern import split_off_model
from bench.inputs.result_files.file_sources import FilesByLength, FileSource
from bench.inputs.result_files.import_warnings import describe_empty_dimensions
from bench.inputs.result_files.reader import ResultsFile, check_scale, load_result_file
from bench.inputs.result_files.samples_in_names import select_fitting
from bench.inputs.result_files.video_paths import reverse_posix_path

MODEL = "{model}"

LoadedFiles = Mapping[float | None, Sequence[tuple[FileSource, ResultsFile]]]
"""The content of each file with its source, by length."""


@dataclass
class ModelFiles:
    """The result files of one length.

    Attributes:
        files: The files by the title of their model, in the order of their import.
        warnings: The warnings on results that no model gets.
    """

    files: dict[str, list[ResultsFile]] = field(default_factory=dict)
    warnings: list[str] = field(default_factory=list)


def load_files(sources: FilesByLength) -> LoadedFiles:
    """Read the files of each length. Raise ConfigError if one is invalid."""
    return {
        length: [(source, _load_file(path, source.title)) for source in own for path in source.files]
        for length, own in sources.items()
    }


def assign_models(loaded: LoadedFiles, pattern: str) -> dict[float | None, ModelFiles]:
    """Return the models' files at each length. A model has the same title at every length.

    Raises:
        ConfigError: A file has no model, or `pattern` does not fit.
    """
    by_source = group_by((file for own in loaded.values() for file in own), lambda file: file[0].title)
    models = {title: _read_models([results for _, results in own], pattern) for title, own in by_source.items()}
    titles = _choose_titles({source: set(by_path.values()) for source, by_path in models.items()})

    by_length = {}
    for length, files in loaded.items():
        found = by_length[length] = ModelFiles()
        found.warnings += describe_empty_dimensions([(source.title, results) for source, results in files])
        left_out: dict[str, None] = {}
        for source, results in files:
            if results.is_empty and not source.title:
                continue
            shares = _split_file(results, source.title, models[source.title], titles[source.title])
            for title, share in shares.items():
                found.files.setdefault(title, []).append(share)
            left_out |= dict.fromkeys(_list_left_out(results, shares.values()))
        if left_out:
            warning = (
                f"--names {pattern} finds no model for these results, so no row has them: {abbreviate([*left_out])}."
            )
            found.warnings.append(to_one_line(warning))
    return by_length


def _load_file(path: Path, title: str) -> ResultsFile:
    name = escape_surrogates(Path(*path.parts[-2:]).as_posix())  # Subfolders may have files of one name.
    results = replace(load_result_file(path), file=name)
    check_scale(results, title)
    return results


def _read_models(files: Sequence[ResultsFile], pattern: str) -> dict[str, str]:
    """Return the model that `{model}` stands for in each path. A few stray paths may have none."""
    if MODEL not in pattern:
        return {}
    depth = 1 + pattern.count("/")
    names = {path: "/".join(reversed(reverse_posix_path(path)[:depth])) for results in files for path in results.paths}
    fitting = select_fitting([*dict.fromkeys(names.values())], pattern)
    models = {name: to_one_line(split_off_model(name, pattern)[0]) for name in fitting}
    return {path: models[name] for path, name in names.items() if models.get(name)}


def _choose_titles(models: Mapping[str, Collection[str]]) -> dict[str, dict[str, str]]:
    """Return the title of each model in the paths, by the title of its source.

    A named source with only one model keeps its name. As in `score`, a model that several sources have gets the name of
    its source as a prefix.
    """
    split = {source: own for source, own in models.items() if len(own) > 1 or not source}
    counts = Counter([*models.keys() - split.keys(), *(model for own in split.values() for model in own)])
    titles: dict[str, dict[str, str]] = {source: {} for source in models}
    for source, own in split.items():
        titles[source] = {model: f"{source}/{model}" if source and counts[model] > 1 else model for model in own}
    return titles


def _split_file(
    results: ResultsFile, source: str, models: Mapping[str, str], titles: Mapping[str, str]
) -> dict[str, ResultsFile]:
    """Return each model's share of a file, by title. `models` has the model of each path."""
    if len(titles) > 1 and "" in results.means:
        paths_by_title = group_by((path for path in results.paths if path in models), lambda path: titles[models[path]])
        shares = {title: results.select_videos(paths) for title, paths in paths_by_title.items()}
        return {title: share for title, share in shares.items() if share.means[""]}
    if source:
        return {source: results}
    if titles and "" in results.means:
        return dict.fromkeys(titles.values(), results)
    if not all(name.strip() for name in results.means):  # Only a table of Helios' ratings names its models itself.
        raise ConfigError(
            f"--import {results.file}: --profile needs the name of the model. Use --import MODEL=PATH, pass each "
            f"model's folder without --import, or mark the model in the videos' paths with {MODEL} in --names"
        )
    return {to_one_line(name): replace(results, means={"": means}) for name, means in results.means.items()}


def _list_left_out(results: ResultsFile, shares: Collection[ResultsFile]) -> list[str]:
    """Return the names of the videos, and the means without videos, that are in none of a file's shares."""
    if any(share is results for share in shares):
        return []
    paths = {path for share in shares for path in share.paths}
    dimensions = {dimension for share in shares for dimension in share.means[""]}
    means = [name for name in results.means.get("", ()) if name not in dimensions and not results.videos.get(name)]
    left_out = [f"the mean {join_words(means)} in {results.file}"] if means else []
    with_values = dict.fromkeys(path for values in results.videos.values() for path in values)
    return [*left_out, *(path for path in with_values if path not in paths)]
