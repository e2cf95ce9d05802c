"""Build the input of a report from result files alone, for `report --profile`.

Each video in the files gets a record without a length, size or frame rate. The files are then imported as for scored
videos, so both routes give the same numbers.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from pathlib import Path

from bench._system.console import abbreviate, escape_text, join_words, pluralize, to_one_line
from bench._system.grouping import group_by
from bench.analysis.inline_code import without_backticks
from bench.analysis.records.clip_counts import ResultFileRecord, have_similar_lengths
from bench.analysis.records.sources import Sources
from bench.analysis.records.stray_videos import Evaluation, ListedVideo, find_stray_paths, remove_paths
from bench.config.profile import Profile
from bench.config.prompt import Prompt
from bench.errors import ConfigError
from bench.inputs.file_names import tokenize_name
from bench.inputs.pairing.by_pattern import fits_pattern, identifies_prompts, split_off_model
from bench.inputs.result_files.history import MatchedFile, Remedy, VideoName
from bench.inputs.result_files.import_warnings import (
    ModelFolders,
    find_wrong_files,
    refuse_wrong_files,
    summarize_problems,
)
from bench.inputs.result_files.imports import ImportedResults, merge_files
from bench.inputs.result_files.model_files import MODEL, ModelFiles
from bench.inputs.result_files.reader import ResultsFile
from bench.inputs.result_files.samples_in_names import (
    LABELED_SAMPLE,
    NameReading,
    Sample,
    align_prompts,
    describe_shifted_numbers,
    number_samples,
    read_names,
)
from bench.inputs.result_files.video_matching import assign_results
from bench.inputs.result_files.video_paths import reverse_posix_path
from bench.store.records import Record
from bench.store.run_info import SCHEMA, RunInfo, external_method_info
from bench.store.store import Store
from metrics.aggregation.drift import WINDOW_SECONDS
from metrics.decoding.natural_order import natural_order

LEFT_OUT = "The means leave out such videos, because another model lacks them."
COUNTED = "The means include such videos. To leave one out, remove it and run VBench again into an empty folder."


class _Videos:
    """The videos in one model's files.

    Attributes:
        names: The name of the video behind each path. Paths with the same name have scores of the same video.
        readings: The reading of each distinct name, in natural order.
        num_clips: The average number of clips per video if the files show it, or 0.
        has_seed_in_folder: Whether `--names` reads the seed from a folder.
    """

    def __init__(self, title: str, files: Sequence[ResultsFile], pattern: str) -> None:
        detects_prompts = MODEL in pattern and not identifies_prompts(pattern)
        self.has_seed_in_folder = "{seed}" in pattern.rpartition("/")[0] and not detects_prompts
        self.names = _name_videos(files, 1 if detects_prompts else 1 + pattern.count("/"))
        if detects_prompts:
            self.names = {path: _remove_model(name, pattern) for path, name in self.names.items()}
        distinct = natural_order([*set(self.names.values())]).names
        readings = read_names(title, distinct, "" if detects_prompts else pattern)
        self.readings: dict[str, NameReading] = dict(zip(distinct, readings, strict=True))
        counts = {self.names[path]: count for results in files for path, count in results.clip_counts.items()}
        self.num_clips = round(sum(counts.values()) / len(counts)) if counts else 0

    def interpret(self, path: str) -> VideoName:
        """Return the prompt and the sample of a path. Without a seed, the numbers in its name identify the sample."""
        prompt, seed, _ = self.readings[self.names[path]]
        numbers = tuple(token for token in tokenize_name(reverse_posix_path(path)[0]) if not token.isalpha())
        folder_seed = int(seed) if seed and self.has_seed_in_folder else None
        return VideoName(tokenize_name(prompt) or prompt, int(seed) if seed else numbers, folder_seed)


def gather_result_files(
    profile: Profile,
    found: ModelFiles,
    methods: Mapping[str, str],
    pattern: str,
    folder: Path,
    remedy: Remedy,
    seconds: float | None = None,
) -> Sources:
    """Build the records of the videos in some result files, and import the files.

    Args:
        profile: The profile with the protocol.
        found: The files of each model.
        methods: The method of each of these models, by title.
        pattern: The value of `--names`, or "".
        folder: The report's folder, which gives the run its name. Nothing is read from it.
        remedy: Completes the warning on a model's competing folders.
        seconds: The length that the user stated for these videos, or None.

    Raises:
        ConfigError: The names of the videos are ambiguous, the pattern does not fit them, or the files contradict
            their model or their length.
    """
    files, videos, stray_warnings = _leave_out_strays(found.files, pattern)
    samples = _identify_samples(videos)
    records: list[Record] = []
    matched_files = []
    for title, own in videos.items():
        own_samples = dict(zip(own.readings, samples[title], strict=True))
        by_name = _build_records(methods[title], title, own_samples, own)
        records += by_name.values()
        matched = {path: by_name[name] for path, name in own.names.items()}
        names = {path: own.interpret(path) for path in own.names}
        for file in files[title]:
            if "" not in file.means:  # A table of Helios' ratings has a row for this model.
                file = assign_results([*by_name.values()], methods[title], file, {})[0].results
            matched_files.append(MatchedFile(methods[title], title, file, matched, names))

    run = ImportedResults(_describe_run(profile, records, folder), tuple(records), {})
    folders = {methods[title]: ModelFolders(title, [title]) for title in videos}
    refuse_wrong_files(find_wrong_files([(file.method, file.results) for file in matched_files], folders))
    imported = merge_files(run, matched_files, remedy)
    problems = [*found.warnings, *imported.warnings]
    problems += [*summarize_problems(imported.problems), *stray_warnings]
    problems += [*describe_shifted_numbers(samples), *_describe_other_lengths(videos, seconds)]
    warnings = tuple(map(without_backticks, problems))
    store = Store(folder)
    places = {record.key: (store, record) for record in records}
    return Sources(
        imported.info, imported.records, places, warnings, imported, has_videos=False, import_warnings=warnings
    )


def _identify_samples(videos: Mapping[str, _Videos]) -> dict[str, list[Sample]]:
    """Return the sample behind each of `_Videos.readings`, by model."""
    return align_prompts({title: number_samples([*own.readings.values()]) for title, own in videos.items()})


def _leave_out_strays(
    files: Mapping[str, Sequence[ResultsFile]], pattern: str
) -> tuple[dict[str, Sequence[ResultsFile]], dict[str, _Videos], list[str]]:
    """Return each model's files and videos without its stray videos, and warnings on all unusual names."""
    videos = {title: _Videos(title, own, pattern) for title, own in files.items()}
    evaluations = {}
    for title, samples in _identify_samples(videos).items():
        readings, names = videos[title].readings, videos[title].names
        listed = {name: ListedVideo(own, readings[name].is_stray) for name, own in zip(readings, samples, strict=True)}
        evaluations[title] = Evaluation(files[title], {path: listed[name] for path, name in names.items()})

    kept = dict(files)
    warnings: list[str] = []
    for title, own in evaluations.items():
        strays = find_stray_paths(own, (evaluations[other] for other in evaluations if other != title))
        counted = {path for path, video in own.videos.items() if video.has_unusual_name} - strays
        warnings += _describe_unusual_names(title, own, videos[title], strays, LEFT_OUT)
        warnings += _describe_unusual_names(title, own, videos[title], counted, COUNTED)
        if strays:
            kept[title] = remove_paths(own.files, strays)
            videos[title] = _Videos(title, kept[title], pattern)
    return kept, videos, warnings


def _describe_unusual_names(
    title: str, evaluation: Evaluation, videos: _Videos, paths: Set[str], outcome: str
) -> Iterator[str]:
    """Yield a warning that names some of a model's videos. Other suites have their own names, and get none."""
    files = [file for file in evaluation.files if any(map(file.fits_protocols, file.suites))]
    listed = [(file, path) for file in files for path in file.paths if path in paths]
    usual = [
        videos.names[path] for file in files for path in file.paths if not evaluation.videos[path].has_unusual_name
    ]
    if listed and usual:
        names = [*dict.fromkeys(videos.names[path] for _, path in listed)]
        subject = pluralize(len(names), "a video that is", "videos that are")
        finding = f"lists {subject} not named like {usual[0]}: {abbreviate(names, 3)}"
        yield to_one_line(f"{listed[0][0].file} ({title}): {finding}. {outcome}")


def _describe_other_lengths(videos: Mapping[str, _Videos], seconds: float | None) -> Iterator[str]:
    """Yield a warning if the numbers of clips clearly differ. Raise ConfigError if they contradict `seconds`."""
    titles_by_count = group_by((title for title in videos if videos[title].num_clips), lambda t: videos[t].num_clips)

    def list_counts(counts: Collection[int]) -> str:
        return ", and ".join(f"{count} for {join_words(titles_by_count[count], most=4)}" for count in counts)

    expected = (seconds or 0) / WINDOW_SECONDS
    if expected and (others := [count for count in titles_by_count if not have_similar_lengths(count, expected)]):
        raise ConfigError(
            f"videos of {seconds:g} s have about {expected:.0f} clips of {WINDOW_SECONDS:g} s, but the number of clips "
            f"per video is {list_counts(others)}. Move these result files to the folder of their length, or correct "
            "--seconds"
        )
    if titles_by_count and not have_similar_lengths(min(titles_by_count), max(titles_by_count)):
        yield (
            f"The videos differ in length, because the number of clips per video is {list_counts(titles_by_count)}. "
            "Most scores fall with the length, so evaluate videos of one length for all models, into an empty folder."
        )


def _name_videos(files: Sequence[ResultsFile], depth: int) -> dict[str, str]:
    """Return the name of the video behind each path in a model's files.

    The dimensions may have been evaluated in different places, so a name omits most folders. It has the last `depth`
    components of the path, and more if one list would otherwise have a name twice. If the folders above these state
    different seeds, the name starts with its seed.

    Example:
        >>> paths = ["step9_seed0/gpu1/fox.mp4", "step9_seed1/gpu0/owl.mp4"]
        >>> files = [ResultsFile("", 1, {}, {"color": {path: 1}}) for path in paths]
        >>> [*_name_videos(files, 1).values()], [*_name_videos(files[:1], 1).values()]
        (['seed0/fox', 'seed1/owl'], ['fox'])
    """
    parts = {path: reverse_posix_path(path) for results in files for path in results.paths}
    max_depth = max(map(len, parts.values()), default=1)
    for paths in (values for results in files for values in results.videos.values()):
        while depth < max_depth and len({tuple(parts[path][:depth]) for path in paths}) < len(paths):
            depth += 1
    tails = {path: own[:depth] for path, own in parts.items()}
    folders = {path: next(filter(LABELED_SAMPLE.search, own[depth:]), "") for path, own in parts.items()}
    if len(set(map(tuple, tails.values()))) > 1:  # Otherwise, only the folders can name the prompts.
        folders = {path: _spell_seeds(folder) for path, folder in folders.items()}
    if len(set(folders.values()) - {""}) < 2:
        folders = dict.fromkeys(folders, "")
    return {path: "/".join(filter(None, [folders[path], *reversed(tail)])) for path, tail in tails.items()}


def _spell_seeds(folder: str) -> str:
    """Return only the labeled numbers in a folder's name, so that equal seeds have one spelling."""
    return "_".join(f"seed{int(label['number'])}" for label in LABELED_SAMPLE.finditer(folder))


def _remove_model(name: str, pattern: str) -> str:
    """Return a name without the text that `{model}` stands for in the last component of a pattern."""
    folder, slash, stem = name.rpartition("/")
    last = pattern.rpartition("/")[2]
    if MODEL not in last or not fits_pattern(stem, last):
        return name
    return folder + slash + (split_off_model(stem, last)[1].strip("-_ ") or stem)


def _build_records(method: str, title: str, samples: Mapping[str, Sample], videos: _Videos) -> dict[str, Record]:
    """Return a record for each named video. A model that has only means gets one without a prompt, for its row."""
    if not samples:
        return {"": Record(method, method, title, Prompt("", ""), 0, "ok", source=method)}
    records: dict[str, Record] = {}
    for number, (name, sample) in enumerate(samples.items()):
        prompt = Prompt(sample.prompt, sample.prompt)
        key = f"{method}-{number}"
        records[name] = ResultFileRecord(
            key,
            method,
            title,
            prompt,
            sample.seed,
            "ok",
            source=f"{name}.mp4",
            num_clips=videos.num_clips or None,
        )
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
