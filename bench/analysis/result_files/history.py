"""Find out whether a model's result files describe one set of videos, and one evaluation of them.

VBench writes all runs into one folder. Two folders of videos compete if they have a prompt in common in one dimension,
unless their names carry different seed numbers. A path that is the tail of exactly one other names the same folder.
Nothing is split or refused, because the files cannot show which folders belong together.
"""

import posixpath
from collections import Counter
from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from bench._system.console import count_noun, escape_text, join_words, pluralize
from bench._system.containers import group_by
from bench.analysis.result_files.reader import ResultsFile
from bench.analysis.result_files.samples_in_names import LABELED_SAMPLE
from bench.analysis.result_files.video_paths import find_full_spellings, reverse_posix_path
from bench.store.records import Record

SEED_LABELS = ("seed", "sample")
"""The labels in `LABELED_SAMPLE` that keep folders from competing. Others, such as `version`, may name checkpoints."""

MAX_LISTED_FOLDERS = 3

Remedy = Callable[[str, Collection[Collection[str]]], str]
"""Returns a sentence on how to separate a model's folders, given its title and the groups of competing folders."""


class VideoName(NamedTuple):
    """The prompt and the sample that a video's path states.

    Attributes:
        prompt: Equal for the videos of one prompt.
        sample: Equal for the same sample of that prompt.
        stated_seed: The seed of the video's folder according to `--names`, or None.
    """

    prompt: Hashable
    sample: Hashable
    stated_seed: int | None = None


class MatchedFile(NamedTuple):
    """One model's results, with the record of each path that has one.

    `names` interprets the paths if the records were built from them. Scored videos are known to belong to their model.
    `full_spellings` has the folders that the model's other files spell differently. See `unify_spellings`.
    """

    method: str
    title: str
    results: ResultsFile
    matched: Mapping[str, Record]
    names: Mapping[str, VideoName] | None = None
    full_spellings: Mapping[str, str] = {}

    def get_folder(self, path: str) -> str:
        """Return the folder of a video, in the spelling that all files of the model share."""
        folder = posixpath.dirname(path)
        return self.full_spellings.get(folder, folder)

    def identify(self, path: str) -> str:
        """Return a text that is equal for the paths whose scores replace each other."""
        if path in self.matched:
            return self.matched[path].key
        return posixpath.join(self.get_folder(path), posixpath.basename(path))


class History(NamedTuple):
    """The warnings on a model's files, and whether a later folder of videos replaced an earlier one only in part."""

    warnings: list[str]
    is_partly_replaced: bool


class _Score(NamedTuple):
    """One video's value in one file. `position` is the file's place in the order of the import.

    `spelling` is the video's folder as the file states it, and `folder` as all files of the model share it.
    """

    dimension: str
    position: int
    folder: str
    spelling: str
    name: VideoName
    value: float


@dataclass
class _Scores:
    """All scores in a model's files, those that count, and each change of a value as the old and the new score."""

    listed: list[_Score] = field(default_factory=list)
    counted: dict[tuple[str, bool, str], _Score] = field(default_factory=dict)
    changes: list[tuple[_Score, _Score]] = field(default_factory=list)
    renewed: set[str] = field(default_factory=set)


def unify_spellings(files: Sequence[MatchedFile]) -> list[MatchedFile]:
    """Return the files with their `full_spellings`, because one run may use a relative path and another one not."""
    spellings = {}
    for method, own in group_by(files, lambda file: file.method).items():
        lists = {frozenset(map(posixpath.dirname, paths)) for file in own for paths in file.results.videos.values()}
        spellings[method] = find_full_spellings(lists)
    return [file._replace(full_spellings=spellings[file.method]) for file in files]


def review_history(files: Sequence[MatchedFile], remedy: Remedy) -> History:
    """Return the history of one model, given its files in the order of their import."""
    scores = _replay(files)
    groups = _find_competing_folders(scores.listed)
    competing = {folder for group in groups for folder in group}
    replaced_folders = set()
    reruns = []
    for old, new in scores.changes:
        if old.folder != new.folder and competing.issuperset((old.folder, new.folder)):
            replaced_folders.add(old.folder)
        else:
            reruns.append((old, new))
    remaining = [score for score in scores.counted.values() if score.folder in replaced_folders]

    warnings = []
    if replaced_folders or _find_competing_folders(scores.counted.values()):
        warnings.append(f"{_describe_folders(files[0], scores, competing, remaining)} {remedy(files[0].title, groups)}")
    if reruns:
        warnings.append(_describe_rerun(files, scores, reruns))
    if not warnings:
        warnings.append(_describe_replaced_means(files))
    warnings.append(_describe_repeated_samples(files, scores))
    return History([escape_text(warning) for warning in warnings if warning], bool(remaining))


def _replay(files: Sequence[MatchedFile]) -> _Scores:
    scores = _Scores()
    for position, file in enumerate(files):
        names = _identify_samples(file) if file.names is None else file.names
        for dimension in file.results.videos:
            for path, value in file.results.list_averaged_values(dimension).items():
                score = _Score(dimension, position, file.get_folder(path), posixpath.dirname(path), names[path], value)
                key = (dimension, file.results.fits_protocols(dimension), file.identify(path))
                if earlier := scores.counted.get(key):
                    scores.renewed.add(dimension)
                    if earlier.value != value:
                        scores.changes.append((earlier, score))
                scores.listed.append(score)
                scores.counted[key] = score
    return scores


def _identify_samples(file: MatchedFile) -> dict[str, VideoName]:
    """Identify each video by its record, or else by its file name. Namesakes within one file are different videos."""
    stems = {path: reverse_posix_path(path)[0] for path in file.results.paths}
    counts = Counter(stems.values())
    names = {}
    for path, stem in stems.items():
        is_named_by_file = path not in file.matched and counts[stem] == 1
        names[path] = VideoName(stem if is_named_by_file else file.identify(path), file.identify(path))
    return names


def _find_competing_folders(scores: Iterable[_Score]) -> set[frozenset[str]]:
    """Return the groups of folders that have a prompt in common in one dimension, and no different seeds."""
    by_prompt = group_by(scores, lambda score: (score.dimension, score.name.prompt))
    groups = set()
    for folders in {frozenset((score.folder, score.name.stated_seed) for score in own) for own in by_prompt.values()}:
        by_seeds = group_by(folders, lambda folder: _read_seeds(*folder))
        without_seed = by_seeds.get((), [])
        groups |= {frozenset(folder for folder, _ in (*own, *without_seed)) for own in by_seeds.values()}
    return {group for group in groups if len(group) > 1}


def _read_seeds(folder: str, stated_seed: int | None) -> tuple[int, ...]:
    if stated_seed is not None:
        return (stated_seed,)
    matches = LABELED_SAMPLE.finditer(folder)
    return tuple(int(match["number"]) for match in matches if match["label"].lower() in SEED_LABELS)


def _describe_folders(
    file: MatchedFile, scores: _Scores, competing: Collection[str], remaining: Sequence[_Score]
) -> str:
    """Name the competing folders, and those that count. `remaining` has the scores of partly replaced folders."""
    labels = _shorten_folders(competing)

    def list_folders(own: Iterable[_Score]) -> list[str]:
        return [*dict.fromkeys(labels[score.folder] for score in own if score.folder in labels)]

    def join(folders: Sequence[str]) -> str:
        return join_words(folders, most=MAX_LISTED_FOLDERS)

    shared = "with the same names" if file.names is None else "of the same prompts"
    listed, counted = list_folders(scores.listed), list_folders(scores.counted.values())
    opening = f"The results of {file.title} cover videos {shared} in {len(listed)} folders: {join(listed)}."
    if remaining:
        earlier = list_folders(remaining)
        later = join([folder for folder in counted if folder not in earlier]) or "Another folder"
        return (
            f"{opening} The scores of {later} replace those of {join(earlier)} only in part, so this model is not "
            f"compared. The earlier scores remain in {_join_dimensions(remaining)}. To compare the model, import one "
            "complete evaluation."
        )
    if len(counted) == len(listed):
        return f"{opening} They all count, as samples of one model."
    verb = pluralize(len(counted), "counts", "count")
    return (
        f"{opening} Only {join(counted)} {verb}, because later files replace earlier ones.{_describe_unrenewed(scores)}"
    )


def _shorten_folders(folders: Collection[str]) -> dict[str, str]:
    """Return each folder without the parents that all have in common."""
    parents = posixpath.commonprefix([folder.split("/")[:-1] for folder in folders])
    return {folder: "/".join(folder.split("/")[len(parents) :]) or "." for folder in folders}


def _describe_rerun(files: Sequence[MatchedFile], scores: _Scores, changes: Sequence[tuple[_Score, _Score]]) -> str:
    """Describe the scores that changed for the same videos, and those that are left from the earlier run."""
    first, *_ = replacing = [new for _, new in changes]
    count = sum(new.dimension == first.dimension and new.position == first.position for new in replacing)
    file = files[first.position]
    warning = (
        f"{file.results.file} ({file.title}): replaces the {first.dimension} of {count_noun(count, 'video')} from an "
        "earlier file. If that file describes another checkpoint or length, import it as a model of its own."
    )
    if others := _join_dimensions(new for new in replacing if new.dimension != first.dimension):
        warning += f" The same applies to {others}."
    warning += _describe_other_spellings(changes)
    outdated = {(old.dimension, old.position) for old, _ in changes}
    left = (score for score in scores.counted.values() if (score.dimension, score.position) in outdated)
    if mixed := _join_dimensions(left):
        warning += f" Both runs are mixed in {mixed}, because the later run lacks some videos."
    return warning + _describe_unrenewed(scores)


def _describe_other_spellings(changes: Sequence[tuple[_Score, _Score]]) -> str:
    """Name the folders of a rerun whose paths differ from those of the earlier run."""
    pairs = dict.fromkeys((old.spelling, new.spelling) for old, new in changes if old.spelling != new.spelling)
    clauses = [f"those in {new or '.'} replace those in {old or '.'}" for old, new in pairs]
    if not clauses:
        return ""
    return f" The videos count as the same although their paths differ: {join_words(clauses, most=MAX_LISTED_FOLDERS)}."


def _describe_unrenewed(scores: _Scores) -> str:
    dimensions = _join_dimensions(score for score in scores.counted.values() if score.dimension not in scores.renewed)
    return f" No later file renews {dimensions}." if dimensions else ""


def _describe_repeated_samples(files: Sequence[MatchedFile], scores: _Scores) -> str:
    """Return a warning if two files have the same sample in one folder under different names, as after a renaming."""
    by_sample = group_by(scores.counted.values(), lambda score: (score.dimension, score.folder, score.name))
    repeated = [own for own in by_sample.values() if len({score.position for score in own}) > 1]
    if not repeated:
        return ""
    names = dict.fromkeys(files[position].results.file for position in sorted(score.position for score in repeated[0]))
    return (
        f"The results of {files[0].title} mix two runs in {_join_dimensions(own[0] for own in repeated)}: "
        f"{join_words([*names], most=2)} have the same prompts and samples under different names, and all count. If "
        "the videos were renamed or generated again, import only the files of the later run."
    )


def _describe_replaced_means(files: Sequence[MatchedFile]) -> str:
    """Return a warning if a file replaces another mean of a dimension, and one of the two has no values per video."""
    latest: dict[str, ResultsFile] = {}
    replaced: dict[str, str] = {}
    for results in (file.results for file in files):
        for dimension, mean in results.means[""].items():
            earlier = latest.get(dimension, results)
            has_videos = earlier.videos.get(dimension) and results.videos.get(dimension)
            if not has_videos and earlier.full == results.full and earlier.means[""][dimension] != mean:
                replaced[dimension] = results.file
            latest[dimension] = results
    if not replaced:
        return ""
    return (
        f"{next(iter(replaced.values()))} ({files[0].title}): replaces the mean {join_words([*replaced])} of an "
        "earlier file. Means without values per video cannot be combined, so only the last one counts."
    )


def _join_dimensions(scores: Iterable[_Score]) -> str:
    return join_words([*dict.fromkeys(score.dimension for score in scores)])
