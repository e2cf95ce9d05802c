"""Add the results of other benchmarks to a run.

An import belongs to one model, and to the videos that the model had then.
Per-video results become columns marked "imported". Per-model means complete the totals of a published table. A column
reproduces the mean that its file states, or a warning explains the difference.

Results of VBench-I2V and VBench-2.0 become columns too, but enter no protocol's table and no export.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import count
from statistics import fmean

from bench._system.console import abbreviate, count_noun, join_words
from bench._system.grouping import group_by
from bench.inputs.result_files.history import MatchedFile, Remedy, review_history, unify_spellings
from bench.inputs.result_files.import_warnings import ImportProblem
from bench.inputs.result_files.reader import LAST_FRAME, MEAN_TOLERANCE, Clips, Parts, ResultsFile, get_video_scale
from bench.inputs.result_files.saved_imports import FOLDER
from bench.inputs.result_files.suites import OTHER_SUITES, get_suite
from bench.inputs.result_files.video_matching import (
    ExportedPaths,
    ModelResults,
    NamedVideo,
    index_by_name,
    match_videos,
)
from bench.inputs.result_files.video_paths import reverse_any_path
from bench.store.records import Record, StoredScore
from bench.store.run_info import RunInfo
from metrics.api import MetricInfo
from metrics.vbench.dimensions import DYNAMIC_DEGREE

PARTLY_REPLACED = "partly_replaced"
"""The part that marks the scores of a model whose files are not one evaluation of it."""

RENAMED_DIMENSIONS = {"temporal_flickering": "flickering", "temporal_style": "overall_consistency"}
"""Our metric for each dimension of VBench that has another name."""


@dataclass(frozen=True)
class ImportedResults:
    """A run with imported results merged in.

    Attributes:
        info: The description of the run, with a column for each new dimension.
        records: The records, including the imported scores.
        means: Imported means by method and dimension, as fractions or ratings. It has every method with an import,
            but only the dimensions that a protocol's table may show.
        full: The upper end of the scale of these means, or 0 if there are none.
        videos: The imported values by method, dimension and `ResultsFile.fits_protocols`, and then by record key or
            unmatched path.
        warnings: Explanations of imported numbers that the tables leave out, or that come from several evaluations.
        problems: The dimensions that the tables do not show as their file states them.
        suites: The suite behind each of `means`, by method and dimension. Empty for Helios.
        unmatched: The details of each video that has no record, by method and dimension, and then by path.
        sums: The method and the dimension of each of `means` that comes from one of `ResultsFile.sums`.
        clips: The values of the clips behind `means`, by method and dimension, and then by record key.
    """

    info: RunInfo
    records: tuple[Record, ...]
    means: Mapping[str, Mapping[str, float]]
    full: float = 0.0
    videos: Mapping[tuple[str, str, bool], Mapping[str, float]] = field(default_factory=dict)
    warnings: tuple[str, ...] = ()
    problems: tuple[ImportProblem, ...] = ()
    suites: Mapping[tuple[str, str], str] = field(default_factory=dict)
    unmatched: Mapping[tuple[str, str], Mapping[str, Parts]] = field(default_factory=dict)
    sums: Collection[tuple[str, str]] = ()
    clips: Mapping[tuple[str, str], Mapping[str, Clips]] = field(default_factory=dict)

    def list_unmatched(self, method: str, dimension: str) -> list[Parts]:
        """Return the details of the videos that one of `means` covers, and that have no record."""
        if dimension not in self.means.get(method, {}):
            return []
        return list(self.unmatched.get((method, dimension), {}).values())


def is_measured(score: StoredScore | None) -> bool:
    """Return whether a score has a value that was not imported."""
    return score is not None and score.value is not None and "imported" not in score.settings


def is_imported(score: StoredScore) -> bool:
    """Return whether a score has an imported value."""
    return score.value is not None and "imported" in score.settings


def match_files(
    records: Sequence[Record], files: Sequence[ModelResults], find_paths: Callable[[ResultsFile], ExportedPaths]
) -> list[MatchedFile]:
    """Return each file with the finished videos of its model that it describes, given the file's exported paths."""
    finished = group_by((record for record in records if record.status == "ok"), lambda record: record.method)
    indexes: dict[str, tuple[ExportedPaths, Mapping[str, Sequence[NamedVideo]]]] = {}
    matched = []
    for file in files:
        videos, exported = finished[file.method], find_paths(file.results)
        if file.method not in indexes or indexes[file.method][0] is not exported:  # A model may have many files.
            indexes[file.method] = exported, index_by_name(videos, exported)
        _, by_name = indexes[file.method]
        matched.append(MatchedFile(file.method, videos[0].title, file.results, match_videos(file.results, by_name)))
    return matched


def _advise_removal(title: str, folders: Collection[Collection[str]]) -> str:
    return (
        "If a folder holds another model's videos, import its files for that model with --import MODEL=FILE, and "
        f"delete any earlier copies from {FOLDER}/ in the results folder."
    )


def merge_files(
    run: ImportedResults,
    files: Sequence[MatchedFile],
    remedy: Remedy = _advise_removal,
    mislabeled: Collection[str] = (),
) -> ImportedResults:
    """Merge result files into a run. A video keeps its measured scores, and otherwise the last file counts.

    The methods in `mislabeled` are not ranked, like those whose files mix several evaluations.
    """
    files = unify_spellings(files)
    by_method = group_by(files, lambda file: file.method)
    histories = {method: review_history(own, remedy) for method, own in by_method.items()}
    positions = {method: count() for method in by_method}
    merger = _Merger(run)
    for file in files:
        history, position = histories[file.method], next(positions[file.method])
        dimensions = [name for name in file.results.means[""] if (position, name) not in history.superseded]
        merger.add_file(
            file, dimensions, {PARTLY_REPLACED: True} if history.is_mixed or file.method in mislabeled else {}
        )
    warnings = [warning for history in histories.values() for warning in history.warnings]
    return replace(merger.finish(), warnings=(*run.warnings, *warnings))


class _Merger:
    """The fields of `ImportedResults` while files are added. Each file takes time in proportion to its own size."""

    def __init__(self, run: ImportedResults) -> None:
        self.run = run
        self.full = run.full
        self.means = {method: dict(means) for method, means in run.means.items()}
        self.videos = {key: dict(values) for key, values in run.videos.items()}
        self.suites = dict(run.suites)
        self.unmatched = {key: dict(parts) for key, parts in run.unmatched.items()}
        self.sums = dict.fromkeys(run.sums)
        self.clips = {key: dict(clips) for key, clips in run.clips.items()}
        self.problems = list(run.problems)
        self.columns = {column.name: column for column in run.info.metrics}
        self.measured = {name for record in run.records for name, score in record.scores.items() if is_measured(score)}
        self.scores: dict[str, dict[str, StoredScore]] = {}
        self.sharded: set[tuple[str, str]] = set()

    def add_file(self, file: MatchedFile, dimensions: Sequence[str], common_parts: Parts) -> None:
        """Add one model's results. Every video gets `common_parts` in addition to its own details."""
        results = file.results
        has_only_other_suites = bool(results.suites) and not any(map(results.fits_protocols, results.suites))
        if not has_only_other_suites:
            self._set_scale(file)
        self.means.setdefault(file.method, {})
        for dimension in dimensions:
            values = results.videos.get(dimension, {})
            parts = {path: {**results.get_parts(dimension, path), **common_parts} for path in values}
            self._add_mean(file, dimension, parts)
            if dimension in results.videos and dimension not in results.sums:
                self._add_scores(file, dimension, parts)

    def finish(self) -> ImportedResults:
        """Return the run with all files. If several files have videos of a dimension, its mean covers them all."""
        for method, dimension in self.sharded:
            mean = fmean(self.videos[method, dimension, True].values())
            self.means[method][dimension] = mean / get_video_scale(dimension)
        records = tuple(
            replace(record, scores={**record.scores, **self.scores[record.key]})
            if record.key in self.scores
            else record
            for record in self.run.records
        )
        info = name_suites(replace(self.run.info, metrics=tuple(self.columns.values())), records)
        merged = ImportedResults(info, records, self.means, self.full, self.videos, problems=tuple(self.problems))
        return replace(merged, suites=self.suites, unmatched=self.unmatched, sums=tuple(self.sums), clips=self.clips)

    def _warn(self, file: MatchedFile, dimension: str, cause: str, text: str) -> None:
        self.problems.append(ImportProblem(file.title, file.results.file, dimension, cause, text))

    def _set_scale(self, file: MatchedFile) -> None:
        if self.full not in (0, file.results.full):
            problem = (
                "the protocol's table omits the earlier imports, because it cannot mix VBench's and Helios' scales"
            )
            self._warn(file, "", "scale", problem)
            self.means = {method: {} for method in self.means}
            self.videos.clear()
            self.sharded.clear()
        self.full = file.results.full

    def _add_mean(self, file: MatchedFile, dimension: str, parts: Mapping[str, Parts]) -> None:
        results = file.results
        fits_protocols = results.fits_protocols(dimension)
        added = {file.identify(path): value for path, value in results.list_averaged_values(dimension).items()}
        videos = self.videos.setdefault((file.method, dimension, fits_protocols), {})
        videos.update(added)
        if not fits_protocols:
            return
        column = (file.method, dimension)
        self.means[file.method][dimension] = results.means[""][dimension]
        self.suites[column] = results.suites.get(dimension, "")
        unmatched = {file.identify(path): parts[path] for path in parts if path not in file.matched}
        self.unmatched.setdefault(column, {}).update(unmatched)
        self._add_clips(file, dimension)
        if added and len(videos) > len(added):
            self.sharded.add(column)
        else:
            self.sharded.discard(column)
        if dimension in results.sums:
            self.sums[column] = None
        else:
            self.sums.pop(column, None)

    def _add_clips(self, file: MatchedFile, dimension: str) -> None:
        """Replace the clips of the videos that a file has scored. A file without clips removes the earlier ones."""
        clips = self.clips.setdefault((file.method, dimension), {})
        added = file.results.clips.get(dimension, {})
        for path in filter(file.matched.__contains__, file.results.videos.get(dimension, {})):
            if path in added:
                clips[file.matched[path].key] = added[path]
            else:
                clips.pop(file.matched[path].key, None)

    def _add_scores(self, file: MatchedFile, dimension: str, parts: Mapping[str, Parts]) -> None:
        """Give the values of one dimension to the videos that have no measured score."""
        results, matched = file.results, file.matched
        metric = _choose_metric(dimension, results.is_long, self.measured)
        cause, problem = _explain_other_mean(results, matched, dimension, metric)
        if problem:
            self._warn(file, dimension, cause, problem)
        scores = {}
        for path, value in results.videos[dimension].items():
            if path not in matched or is_measured(matched[path].scores.get(metric)):
                continue
            details = {"dynamic": value, **parts[path]} if metric == DYNAMIC_DEGREE else parts[path]
            scores[matched[path].key] = StoredScore(value, details, settings={"imported": results.suites[dimension]})
        if not scores:
            return

        if metric not in self.measured:
            self.columns[metric] = _imported_column(metric)
        elif metric == DYNAMIC_DEGREE:
            tables = "only the protocol's table" if results.fits_protocols(dimension) else "no table"
            problem = f"{tables} shows {dimension}, because the measured column is in pixels of flow"
            self._warn(file, dimension, "pixels", problem)
            return
        else:
            videos = count_noun(len(scores), "video")
            problem = f"the {metric} of {videos} is imported, and the others were measured here"
            self._warn(file, dimension, "partly measured", problem)
        for key, score in scores.items():
            self.scores.setdefault(key, {})[metric] = score


def _choose_metric(dimension: str, is_long: bool, measured: Collection[str]) -> str:
    """Return the column for a dimension: the metric that measures it in this run, or else its own name."""
    metric = RENAMED_DIMENSIONS.get(dimension, f"{dimension}_long" if is_long else dimension)
    return metric if metric in measured else dimension


def _explain_other_mean(
    results: ResultsFile, matched: Mapping[str, Record], dimension: str, metric: str
) -> tuple[str, str]:
    """Return why the videos of a file lack its mean in the column `metric`, as a cause and a clause, or two ""."""
    values = results.videos[dimension]
    scale = get_video_scale(dimension)
    mean = results.means[""][dimension] * scale
    stated = f"its mean {dimension} is {mean:.5g}"
    fits_protocols = results.fits_protocols(dimension)
    tables = "only the protocol's table" if fits_protocols else "no table"
    if not values:
        return "no videos", f"{stated}, but it has no per-video values, so {tables} shows it"
    if unmatched := [reverse_any_path(path)[0] for path in values if path not in matched]:
        return "unmatched", (
            f"{stated}, but {tables} includes the {len(unmatched)} of its {len(values)} videos "
            f"that match no scored video by name: {abbreviate(unmatched, 2)}"
        )
    if any(matched[path].broken for path in values):
        return "broken", f"{stated}, but the main table penalizes broken videos"
    shown = dict(values)
    for path in values:
        score = matched[path].scores.get(metric)
        if score is not None and is_measured(score):
            shown[path] = float(score.parts.get("dynamic", score.value) or 0)
    shown_mean = fmean(shown.values())
    if abs(shown_mean - mean) < MEAN_TOLERANCE * scale:
        return "", ""
    if shown != values:
        return "measured", f"{stated}, but the scores that were measured here are kept, which gives {shown_mean:.5g}"
    averaged = f"{stated}, but its videos average {shown_mean:.5g}"
    if any(LAST_FRAME in results.get_parts(dimension, path) for path in values):
        cause = f"On several GPUs, VBench averages only the last frames ({LAST_FRAME})"
        return "last frames", f"{averaged}. {cause}, so the protocol's table and the tests of its totals do too"
    causes = "which may give longer videos more weight, or include videos that it lists without a value"
    return "weights", f"{averaged}. {tables.capitalize()} shows the file's mean, {causes}"


def is_imported_column(metric: MetricInfo) -> bool:
    """Return whether a column has only imported scores. It may have the name of one of our metrics."""
    return metric.unit == "imported"


def name_suites(info: RunInfo, records: Sequence[Record]) -> RunInfo:
    """Return the description of a run in which the imported columns name their suites, unless all are VBench's."""
    columns = {column.name: column for column in info.metrics}
    for column in filter(is_imported_column, info.metrics):
        suites = {get_suite(record.scores.get(column.name)) for record in records} - {""}
        if not suites.isdisjoint(OTHER_SUITES):
            columns[column.name] = _imported_column(column.name, join_words(sorted(suites)))
    return replace(info, metrics=tuple(columns.values()))


def _imported_column(dimension: str, source: str = "VBench's results") -> MetricInfo:
    title = dimension.replace("_", " ").capitalize()
    description = f"{title}, imported from {source}; not measured here."
    return MetricInfo(dimension, f"{title} (imported)", "imported", "higher", "1", description)
