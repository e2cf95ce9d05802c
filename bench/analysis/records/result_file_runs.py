"""Build the input of a report from result files alone, for `report --profile`.

Each video in the files gets a record without a length, size or frame rate. The files are then imported as for scored
videos, so both routes give the same numbers.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TypeVar

from bench._system.console import escape_surrogates, escape_text, join_words, normalize_nfc, to_one_line
from bench._system.containers import group_by
from bench.analysis.inline_code import without_backticks
from bench.analysis.protocols.import_arguments import expand_imports, parse_import_argument
from bench.analysis.protocols.import_warnings import ModelFolders, describe_wrong_files, summarize_problems
from bench.analysis.protocols.imports import ImportedResults, merge_results, reverse_path
from bench.analysis.protocols.result_files import ResultsFile, check_scale, load_results
from bench.analysis.records.common_duration import MIN_DURATION_RATIO
from bench.analysis.records.sources import Sources
from bench.config.profile import Profile
from bench.config.prompt import Prompt
from bench.errors import ConfigError
from bench.inputs.method_names import assign_method_names
from bench.inputs.samples_in_names import LABELED_SAMPLE, Sample, align_prompts, describe_shifted_numbers, read_samples
from bench.store.records import Record
from bench.store.run_info import SCHEMA, RunInfo, external_method_info
from bench.store.store import Store
from metrics.decoding.natural_order import natural_order

Value = TypeVar("Value")


def gather_result_files(profile: Profile, arguments: Sequence[str], pattern: str, folder: Path) -> Sources:
    """Read the result files that `--import` names.

    Args:
        profile: The profile with the protocol.
        arguments: The values of `--import`.
        pattern: The value of `--names`, or "".
        folder: The report's folder, which gives the run its name. Nothing is read from it.

    Raises:
        ConfigError: A file is invalid or has no model, or the names of its videos are ambiguous.
    """
    files = _load_files(arguments)
    methods = assign_method_names(list(files), {})
    names = {title: _name_videos(own_files, 1 + pattern.count("/")) for title, own_files in files.items()}
    samples = {}
    for title, by_path in names.items():
        distinct = natural_order([*set(by_path.values())]).names
        samples[title] = dict(zip(distinct, read_samples(title, distinct, pattern) if distinct else [], strict=True))
    aligned = align_prompts({title: list(own.values()) for title, own in samples.items()})
    records = []
    for title, method in methods.items():
        records += _build_records(method, title, dict(zip(samples[title], aligned[title], strict=True)))

    imported = ImportedResults(_describe_run(profile, records, folder), tuple(records), {})
    for title, method in methods.items():
        for results in files[title]:
            imported = merge_results(imported, method, _rename_videos(results, names[title]))
    owned = [(method, results) for title, method in methods.items() for results in files[title]]
    folders = {method: ModelFolders(title, [title]) for title, method in methods.items()}
    problems = [*describe_wrong_files(owned, folders), *summarize_problems(imported.problems)]
    problems += [*describe_shifted_numbers(aligned), *_describe_other_lengths(files)]
    warnings = tuple(map(without_backticks, problems))
    store = Store(folder)
    places = {record.key: (store, record) for record in records}
    return Sources(
        imported.info, imported.records, places, warnings, imported, has_videos=False, import_warnings=warnings
    )


def _load_files(arguments: Sequence[str]) -> dict[str, list[ResultsFile]]:
    """Return the result files by the title of their model. Only a table of Helios' ratings names its models itself."""
    files: dict[str, list[ResultsFile]] = {}
    for model, path in map(parse_import_argument, expand_imports(arguments)):
        # Subfolders may have files of one name.
        results = replace(load_results(path), file=escape_surrogates(Path(*path.parts[-2:]).as_posix()))
        check_scale(results, model)
        for title in [model] if model else results.means:
            if not title.strip():
                raise ConfigError(f"--import {path}: --profile needs the name of the model. Use --import MODEL=PATH")
            own = results if model else replace(results, means={"": results.means[title]})
            files.setdefault(normalize_nfc(to_one_line(title)), []).append(own)
    return files


def _describe_other_lengths(files: Mapping[str, Sequence[ResultsFile]]) -> Iterator[str]:
    """Yield a warning if the models' videos have clearly different numbers of clips."""
    counts = {title: round(max(results.num_clips for results in own)) for title, own in files.items()}
    titles_by_count = group_by((title for title in counts if counts[title]), counts.__getitem__)
    if titles_by_count and min(titles_by_count) + 1 < MIN_DURATION_RATIO * max(titles_by_count):
        lengths = [f"{count} for {join_words(titles)}" for count, titles in titles_by_count.items()]
        yield (
            f"The videos differ in length, because the number of clips per video is {', and '.join(lengths)}. "
            "Most scores fall with the length, so evaluate videos of one length for all models."
        )


def _name_videos(files: Sequence[ResultsFile], depth: int) -> dict[str, str]:
    """Return the name of the video behind each path in a model's files.

    The dimensions may have been evaluated in different places. A name therefore includes only the folders that are
    labeled as a sample, or that tell the videos of one dimension in one file apart. It has at least `depth` components.
    """
    path_lists = [list(values) for results in files for values in results.videos.values()]
    parts = {path: reverse_path(path) for path in {path for paths in path_lists for path in paths}}
    max_depth = max(map(len, parts.values()), default=1)
    for paths in path_lists:
        while depth < max_depth and len({tuple(parts[path][:depth]) for path in paths}) < len(paths):
            depth += 1
    labels = {path: [name for name in own[depth:] if LABELED_SAMPLE.search(name)][:1] for path, own in parts.items()}
    if not all(labels.values()) or len({name for own in labels.values() for name in own}) < 2:
        labels = {}
    return {path: "/".join(reversed([*own[:depth], *labels.get(path, ())])) for path, own in parts.items()}


def _make_file_name(name: str) -> str:
    """Return a name in the form that `merge_results` matches at once, without comparing folders."""
    return f"{name.replace('/', ' > ')}.mp4"


def _rename_videos(results: ResultsFile, names: Mapping[str, str]) -> ResultsFile:
    """Return a file whose paths are the sources of the records."""

    def rename(by_dimension: Mapping[str, Mapping[str, Value]]) -> dict[str, dict[str, Value]]:
        return {
            dimension: {_make_file_name(names[path]): value for path, value in values.items() if path in names}
            for dimension, values in by_dimension.items()
        }

    videos, last_frames = rename(results.videos), rename(results.last_frames)
    return replace(results, videos=videos, last_frames=last_frames, clip_gaps=rename(results.clip_gaps))


def _build_records(method: str, title: str, samples: Mapping[str, Sample]) -> list[Record]:
    """Return a record for each named video. A model that has only means gets one without a prompt, for its row."""
    if not samples:
        return [Record(method, method, title, Prompt("", ""), 0, "ok", source=method)]
    records = []
    for number, (name, sample) in enumerate(samples.items()):
        prompt = Prompt(sample.prompt, sample.prompt)
        key = f"{method}-{number}"
        records.append(Record(key, method, title, prompt, sample.seed, "ok", source=_make_file_name(name)))
    return records


def _describe_run(profile: Profile, records: Sequence[Record], folder: Path) -> RunInfo:
    titles = {record.method: record.title for record in records}
    return RunInfo(
        schema=SCHEMA,
        name=escape_text(folder.absolute().name),
        created="",
        prompt_set="the file names",
        methods=tuple(titles),
        metrics=(),
        prompts=tuple(dict.fromkeys(record.prompt for record in records if record.prompt.text)),
        seeds=tuple(sorted({record.seed for record in records})),
        profile=profile.name,
        settings={"table": profile.table, "published": profile.published},
        provenance={},
        cells=tuple(record.cell_name for record in records),
        method_infos={method: external_method_info(method, title) for method, title in titles.items()},
        profile_named=True,
    )
