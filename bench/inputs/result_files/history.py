"""Find out whether a model's result files describe one set of videos, and one evaluation of them.

VBench writes all runs into one folder. The files of a model are one of these:

- Disjoint parts, such as shards, seeds or dimensions. They form one row.
- A complete replacement. Only the later evaluation counts.
- Mixed, because a later evaluation changed some scores and left others. The row is not ranked.

Two folders of videos compete if they have a prompt in common in one dimension, unless their names carry different
seed numbers. A path that is the tail of exactly one other names the same folder.
"""

import math
import posixpath
import re
from collections import Counter
from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from typing import NamedTuple

from bench._system.console import escape_text, join_words
from bench._system.grouping import count_common_prefix, group_by
from bench.errors import ConfigError
from bench.inputs.result_files.reader import ResultsFile, omits_videos
from bench.inputs.result_files.samples_in_names import LABELED_SAMPLE
from bench.inputs.result_files.video_paths import find_full_spellings, reverse_posix_path
from bench.store.records import Record

SEED_LABELS = ("seed", "sample")
"""The labels in `LABELED_SAMPLE` that keep folders from competing. Others, such as `version`, may name checkpoints."""

SHARD = re.compile(
    r"(?i)(?<![a-z])(?:shard|gpu|cuda|rank|node|worker|part|chunk|split|batch|take|samples|repeat)[-_ ]?\d+"
    r"|(?<![^/])\d\d?(?![^/])"
)
"""The part of a folder's path that numbers a shard or a sample, and not a checkpoint."""

RERUN_TOLERANCE = 1e-4
"""The relative change of a score that the same video may show on another GPU."""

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
    """The verdict on one model's files.

    Attributes:
        warnings: The sentences on replaced or mixed evaluations.
        is_mixed: Whether the scores that count come from several evaluations.
        superseded: The positions and dimensions to ignore, because VBench omitted other videos in a later evaluation.
    """

    warnings: list[str]
    is_mixed: bool
    superseded: Collection[tuple[int, str]]


class _Score(NamedTuple):
    """One video's value in one file. `position` is the file's place in the order of the import.

    `origin` has the folders of the file and of the video, as they are spelled.
    `options` is equal if VBench computed the value in the same way, and `is_selective` is `omits_videos`.
    """

    dimension: str
    position: int
    folder: str
    name: VideoName
    value: float
    origin: tuple[str, str]
    options: Hashable
    is_selective: bool


def unify_spellings(files: Sequence[MatchedFile]) -> list[MatchedFile]:
    """Return the files with their `full_spellings`, because one run may use a relative path and another one not."""
    spellings = {}
    for method, own in group_by(files, lambda file: file.method).items():
        lists = {frozenset(map(posixpath.dirname, paths)) for file in own for paths in file.results.videos.values()}
        spellings[method] = find_full_spellings(lists)
    return [file._replace(full_spellings=spellings[file.method]) for file in files]


def review_history(files: Sequence[MatchedFile], remedy: Remedy) -> History:
    """Return the history of one model, given its files in the order of their import.

    Raises:
        ConfigError: The files alone do not tell whether two folders hold samples of one model, or two models.
    """
    by_video = _collect_scores(files)
    changes = [(old, own[-1]) for own in by_video for old in own[:-1] if _is_other_result(old, own[-1])]
    superseded = {(old.position, old.dimension) for old, new in changes if new.is_selective}
    kept = [own for own in by_video if (own[-1].position, own[-1].dimension) not in superseded]
    counted = [own[-1] for own in kept]
    listed = sorted((score for own in by_video for score in own), key=lambda score: score.position)
    groups = _find_competing_folders(listed)
    moved = {score.folder for old, new in changes if old.folder != new.folder for score in (old, new)}
    competing = moved.union(*groups)

    title = files[0].title
    folders = f" The videos are in {_join_folders(listed, competing)}." if competing else ""
    advice = f" {remedy(title, groups)}" if groups else ""
    problem = ""
    if stale := _find_stale_scores(kept, changes):
        problem = f"a later evaluation is complete only in part. Earlier scores remain in {_join_dimensions(stale)}"
    elif repeated := _find_repeated_samples(counted):
        problem = f"its results mix two runs in {_join_dimensions(repeated)}, with the same samples under other names"
    elif any(len({SHARD.sub("", folder) for folder in group}) > 1 for group in _find_competing_folders(counted)):
        problem = "several folders have videos with the same names"
        if files[0].names is not None:
            finding = f"the results of {title} have several videos of a prompt, which may come from several checkpoints"
            samples = "If they are samples of one model, name their folders seed0, seed1 and so on in the files."
            raise ConfigError(escape_text(f"{finding}.{folders} {samples}{advice}"))

    if problem:
        warning = f"{title} is not ranked: {problem}.{folders} Import one complete evaluation.{advice}"
    elif changes:
        warning = f"{files[changes[0][1].position].results.file} ({title}): replaces an earlier evaluation.{folders}"
        warning += f" Only {_join_folders(counted, competing)} counts." if moved else ""
        warning += advice or " If that describes another checkpoint or length, import it as a model of its own."
    else:
        warning = _describe_replaced_means(files)
    return History([escape_text(warning)] if warning else [], bool(problem), superseded)


def _find_stale_scores(by_video: Sequence[Sequence[_Score]], changes: Sequence[tuple[_Score, _Score]]) -> list[_Score]:
    """Return the scores that count although a later evaluation has changed others from the same run."""
    replaced = {(old.position, old.dimension) for old, _ in changes}
    earlier_origins = {old.origin for old, _ in changes} - {new.origin for _, new in changes}
    later_start = _find_later_start(by_video, changes)
    stale = []
    for *earlier, score in by_video:
        is_from_earlier_run = score.position < later_start or score.origin in earlier_origins
        if (score.position, score.dimension) in replaced or (is_from_earlier_run and not earlier):
            stale.append(score)
    return stale


def _find_later_start(by_video: Sequence[Sequence[_Score]], changes: Sequence[tuple[_Score, _Score]]) -> int:
    """Return the position of the later evaluation's first file.

    After a trial of one dimension, the full evaluation may begin with other dimensions. Their files are known by its
    folders, or by the videos that it has added to the trial's dimension.

    For example, file 0 is a trial of Imaging on video A. After retraining, file 1 has Aesthetic and file 2 has Imaging,
    both on A and B. Only file 2 changes a score. But it adds B, which file 1 has too, so the result is 1.
    """
    changed = {(new.position, new.dimension) for _, new in changes}
    new_origins = {new.origin for _, new in changes} - {old.origin for old, _ in changes}
    added = {(own[0].folder, own[0].name) for own in by_video if (own[0].position, own[0].dimension) in changed}
    earlier_end = max((old.position for old, _ in changes), default=0)
    later = [
        score.position
        for score, *_ in by_video
        if score.position > earlier_end and (score.origin in new_origins or (score.folder, score.name) in added)
    ]
    return min([*later, *(position for position, _ in changed)], default=0)


def _collect_scores(files: Sequence[MatchedFile]) -> list[list[_Score]]:
    """Return the scores of each video in each dimension, in the order of the files. The last one counts."""
    by_video: dict[tuple[str, bool, str], list[_Score]] = {}
    for position, file in enumerate(files):
        results = file.results
        names = _identify_samples(file) if file.names is None else file.names
        for dimension in results.videos:
            for path, value in results.list_averaged_values(dimension).items():
                parts = results.get_parts(dimension, path)
                origin = posixpath.dirname(results.file), posixpath.dirname(path)
                options = results.suites.get(dimension), frozenset(parts)
                score = _Score(
                    dimension,
                    position,
                    file.get_folder(path),
                    names[path],
                    value,
                    origin,
                    options,
                    omits_videos(dimension, parts),
                )
                by_video.setdefault((dimension, results.fits_protocols(dimension), file.identify(path)), []).append(
                    score
                )
    return [*by_video.values()]


def _is_other_result(old: _Score, new: _Score) -> bool:
    """Return whether a score has changed because its video did, and not because VBench ran with other options."""
    is_equal = math.isclose(old.value, new.value, rel_tol=RERUN_TOLERANCE)
    return not is_equal and (old.options == new.options or old.folder != new.folder)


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


def _join_folders(scores: Iterable[_Score], competing: Collection[str]) -> str:
    """Name those competing folders that have some scores, without the parents that all have in common."""
    num_parents = count_common_prefix(folder.split("/")[:-1] for folder in competing)
    folders = dict.fromkeys(score.folder for score in scores if score.folder in competing)
    return join_words(["/".join(folder.split("/")[num_parents:]) or "." for folder in folders], most=MAX_LISTED_FOLDERS)


def _find_repeated_samples(scores: Iterable[_Score]) -> list[_Score]:
    """Return a score of each sample that two files have in one folder under different names, as after a renaming."""
    by_sample = group_by(scores, lambda score: (score.dimension, score.folder, score.name))
    return [own[0] for own in by_sample.values() if len({score.position for score in own}) > 1]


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
