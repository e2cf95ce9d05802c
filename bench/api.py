"""The functions that `bench` exports. Heavy modules are imported inside them, so that `import bench` stays fast."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from bench.api_arguments import (
    Files,
    Names,
    build_overrides,
    check_paths,
    check_redo,
    join_selection,
    path_to_str,
    split_names,
    to_pairs,
    to_strings,
)

if TYPE_CHECKING:
    from fractions import Fraction

    from bench.analysis.scores import Scores
    from bench.execution.phases import Progress
    from bench.execution.run_outcome import RunSummary
    from bench.gate.gate import VersionComparison
    from bench.planning.prepare import PreparedWork
    from bench.store.records import Record
    from bench.store.store import Store
    from metrics import Metric, VideoScores


@contextmanager
def _api_call(*, reads_only: bool = False) -> Iterator[None]:
    """Prepare an API call: handle user files that shadow our packages, disable downloads, and draw into files.

    A call that only reads results works next to such files. Other calls run the user's code, which may import them.
    """
    from bench._system.shared_contexts import take_turns
    from bench.config.environment import file_backend, offline, reject_shadowed_packages, use_our_packages

    if not reads_only:
        reject_shadowed_packages()
    turn = take_turns() if reads_only else nullcontext()
    with turn, use_our_packages(), offline(), file_backend():
        yield


def _reject_misplaced_urls[**P, T](function: Callable[P, T]) -> Callable[P, T]:
    """Decorate a function so that it raises ConfigError if an argument that must be a local path is a URL."""

    @wraps(function)
    def wrapper(*args: P.args, **kwargs: P.kwargs) -> T:
        from bench._system.urls import check_local_arguments

        check_local_arguments(inspect.signature(function).bind_partial(*args).arguments | kwargs)
        return function(*args, **kwargs)

    return wrapper


@_api_call()
@_reject_misplaced_urls
def run(
    methods: Names = "all",
    prompts: str | int | Path | Sequence[str] = "",
    profile: str | Path = "",
    *,
    frames: int | None = None,
    seeds: int | Sequence[int] = (),
    metrics: Names = (),
    out: str | Path = "",
    executor: Literal["", "serial", "processes", "ray"] = "",
    plugins: Files = (),
    set: Mapping[str, object] | None = None,
    redo: Literal["", "failed", "all", "mixed"] = "",
    accept_changes: bool = False,
    shard: str = "",
    switch_every: str = "",
    score_prompt: str | Path | Sequence[str] = "",
    reference: str = "",
    join: str | Path = "",
    device: str | None = None,
) -> Scores:
    """Generate and score videos, and return all scores in the results folder.

    Calling it again resumes the run. A failed or skipped video does not raise an error: its rows in the result have a
    `status` and a `reason`.

    Args:
        methods: The models to run: names, a group such as "ablations", or "all".
        prompts: A prompt file, a list of prompts, a built-in prompt set, N for the profile's first N prompts, or "all".
        profile: A built-in profile or a .toml file. Defaults to "mini", or to the joined table's built-in profile.
        frames: Frames per video, including the first chunk. Defaults to the profile's value.
        seeds: One video is generated per seed. Defaults to the profile's seeds.
        metrics: Metric names or groups. Defaults to the profile's metrics.
        out: The results folder, or s3://BUCKET/RUN. Defaults to results/PROFILE-HASH.
        executor: How to run the work. Defaults to the profile's executor. The calling script needs no
            `if __name__ == "__main__"` guard.
        plugins: Python files that define methods or metrics.
        set: Overrides of the profile by dotted key, such as {"methods.svd.num_frames": 9, "run.workers": 2}.
        redo: Generate the "failed" videos, including broken ones, or "all" videos, again. "mixed" generates only the
            videos of the results folder that did not continue its stored first chunks.
        accept_changes: Keep the stored videos and scores although a plugin, a module or a checkpoint has changed,
            because the edit changes no result. Otherwise a changed module or checkpoint raises an error.
        shard: "I/N" processes every N-th video, starting at I.
        switch_every: For prompts that change during a video and have no times: how long each one lasts, in seconds
            ("10s") or frames ("160").
        score_prompt: Prompts to score against, instead of the prompts that generate the videos.
        reference: A model whose videos are compared frame by frame with those of all other models.
        join: A bundle or results folder whose table the models join. It is not changed. Its prompts, seeds, format,
            metrics and first chunks are used, and its rows are copied to `out`.
        device: The torch device for neural networks. "cuda" uses every visible GPU that has room, unless `executor`
            is "serial". Defaults to the profile's device.

    Returns:
        A DataFrame with one row per video and metric, as from `load`.

    Raises:
        BenchError: An argument, a plugin or the results folder is invalid. The subclass tells which.
    """
    from bench.errors import require_supported_platform
    from bench.execution.run import execute
    from bench.planning.prepare import prepare_run
    from bench.planning.run_options import RunOptions
    from bench.reporting.planned_warnings import log_planned_warnings

    require_supported_platform()
    options = RunOptions(
        methods=",".join(split_names(methods)),
        prompts=str(prompts) if isinstance(prompts, int | Path) else prompts,
        profile=str(profile),
        overrides=build_overrides(set, executor),
        frames=frames,
        seeds=[seeds] if isinstance(seeds, int) else seeds,
        metrics=split_names(metrics),
        plugins=to_strings(plugins),
        out=str(out),
        switch_every=switch_every,
        score_prompt=path_to_str(score_prompt),
        redo=check_redo(redo),
        accept_changes=accept_changes,
        shard=shard,
        reference=reference,
        join=str(join),
        device=device,
    )
    work = prepare_run(options)
    log_planned_warnings(work)
    return _log_and_load(work.store, execute(work, _create_first_pass_logger(work)))


@_api_call()
@_reject_misplaced_urls
def score(
    paths: Files = (),
    prompts: str | Path | Sequence[str] = "",
    *,
    manifest: str | Path = "",
    method: str = "",
    title: str = "",
    metrics: Names = (),
    out: str | Path = "",
    frames: int | None = None,
    seams: Sequence[int] = (),
    max_damaged: int | None = None,
    keep_extra: bool = True,
    profile: str | Path | None = None,
    device: str | None = None,
    flow: str = "",
    flow_weights: str | Path = "",
    cache: bool = True,
    executor: Literal["", "serial", "processes", "ray"] = "",
    plugins: Files = (),
    set: Mapping[str, object] | None = None,
    redo: Literal["", "failed", "all"] = "",
    accept_changes: bool = False,
    shard: str = "",
    imports: Files = (),
    fps: float | None = None,
    switch_every: str = "",
    score_prompt: str | Path | Sequence[str] = "",
    timing: str | Path = "",
    size: str | tuple[int, int] = "",
    rate: float | None = None,
    reference: str | Path = "",
    names: str = "",
) -> Scores:
    """Score external videos, and return all scores in the results folder.

    Args:
        paths: Video files, folders of videos, folders of frame images, glob patterns, or a manifest. Without
            `paths` and `manifest`, `metrics` or `imports` are added to the videos in `out`, including those of
            `run`.
        prompts: A prompt file, a list of prompts, or one prompt for all videos. Videos are matched to prompts by file
            name, otherwise by order.
        manifest: Instead of `paths`: a table with the columns path, prompt, method and seed.
        method: The model's name. Defaults to the name in the manifest, or the folder's name.
        title: The model's display name in tables.
        metrics: Metric names or groups. Defaults to the metrics in `out`, or the profile's.
        out: The results folder, or s3://BUCKET/RUN. The videos are added to those that it already contains. Defaults
            to results/scores, or to results/PROFILE if the profile is a protocol.
        frames: Score only this many frames from the start, counted after resampling to `rate`.
        seams: The frame indices at which a new chunk starts, such as range(16, 240, 8).
        max_damaged: Reject videos with more corrupt frames than this.
        keep_extra: Has no effect. Extra manifest columns are always kept, as `extra.NAME`.
        profile: The profile with the settings of the metrics. Defaults to the settings stored in `out`, or "paper".
        device: The torch device for neural networks. Defaults to the device stored in `out` if it works, or "cpu".
        flow: The optical flow estimator, such as "raft_large", "dis" (needs no weights) or "mini".
        flow_weights: A weights file for the flow estimator.
        cache: Whether to cache flow statistics and features on disk.
        imports: Files with scores that VBench or Helios computed for these videos. Use "MODEL=FILE" if the file does
            not identify the model. With `accept_changes`, you state that they have scored the current videos.
        fps: The true frame rate, for files that store none or a wrong one. No frames are dropped.
        timing: A table of when each chunk was generated, with the columns video, seconds, frames and hardware.
        size: Scale and crop all videos to this resolution, given as "576x320" or (576, 320).
        rate: Resample all videos to this frame rate.
        reference: A model, or a folder of videos, that all other models are compared with frame by frame.
        names: How file names identify prompts, such as "rank{_}-{n}-{seed}_ema". {n} is the prompt's number from 1,
            {n0} from 0, {prompt} its text, and {_} matches anything. "*" matches by order, and so do "AABB" and
            "ABAB" for several videos per prompt. Detected by default.
        executor, plugins, set, redo, accept_changes, shard, switch_every, score_prompt: See `run`.

    Returns:
        A DataFrame with one row per video and metric, as from `load`.

    Raises:
        BenchError: An argument, a plugin or the results folder is invalid. The subclass tells which.
    """
    from bench.errors import ConfigError
    from bench.execution.phases import Progress
    from bench.inputs.prompt_schedules import parse_frame_rate, parse_resolution
    from bench.planning.run_options import ScoreOptions
    from bench.planning.scoring_settings import scoring_folder
    from bench.score_steps import import_scores, score_videos

    if frames is not None and frames < 2:
        raise ConfigError(f"frames={frames}: a score needs 2 frames or more")
    video_paths = check_paths(paths)
    if not video_paths and not isinstance(paths, tuple) and not (manifest or reference):  # A glob may match nothing.
        raise ConfigError("no videos to score: `paths` is empty. To add a metric to stored videos, omit that argument")
    width, height = parse_resolution(size if isinstance(size, str) else "x".join(map(str, size)), "size")
    profile_name = None if profile is None else str(profile)
    options = ScoreOptions(
        paths=video_paths,
        prompts=path_to_str(prompts),
        manifest=str(manifest),
        method=method,
        title=title,
        metrics=split_names(metrics),
        out=str(out) or scoring_folder(profile_name),
        num_frames=frames,
        seams=seams,
        max_damaged=max_damaged,
        profile=profile_name,
        device=device,
        flow=flow,
        flow_weights=str(flow_weights),
        cache=cache,
        overrides=build_overrides(set, executor),
        plugins=to_strings(plugins),
        redo=check_redo(redo),
        accept_changes=accept_changes,
        shard=shard,
        imports=to_strings(imports),
        fps=parse_frame_rate("" if fps is None else str(fps), "fps"),
        switch_every=switch_every,
        names=names,
        score_prompt=path_to_str(score_prompt),
        timing=str(timing),
        width=width,
        height=height,
        rate=parse_frame_rate("" if rate is None else str(rate), "rate"),
        reference=str(reference),
    )
    if options.only_imports:
        store, _ = import_scores(options)
        return load(str(store))
    work, summary = score_videos(options, Progress())
    assert summary is not None
    return _log_and_load(work.store, summary)


def score_frames(
    frames: Any,
    fps: float | Fraction,
    prompt: str = "",
    metrics: str | Metric | Sequence[str | Metric] | None = None,
    *,
    seams: Sequence[int] = (),
    profile: str = "",
    layout: str = "",
    value_range: tuple[float, float] | None = None,
) -> VideoScores:
    """Score frames in memory, without a results folder. See `metrics.score_frames` for the arguments."""
    from bench.config.environment import reject_shadowed_packages

    reject_shadowed_packages(["metrics"])
    import metrics as package

    return package.score_frames(
        frames, fps, prompt, metrics, seams=seams, profile=profile, layout=layout, value_range=value_range
    )


@_api_call(reads_only=True)
@_reject_misplaced_urls
def report(
    *runs: str | Path,
    out: str | Path | None = None,
    methods: Names = (),
    metrics: Names = (),
    drift: str = "",
    scale: Literal["", "vbench"] = "",
    sort: str = "",
    bundle: str | Path | None = None,
    imports: Files = (),
    export: Literal["", "vbench"] = "",
    xlsx: bool = False,
    all_videos: bool = False,
    plugins: Files = (),
    frames: int | Sequence[int] | None = None,
    seconds: float | Sequence[float] | None = None,
    title: str = "",
    highlight: str = "",
    filmstrip: str | Sequence[str] = (),
    filmstrip_at: float | Sequence[float] = (),
    review_prompts: int = 0,
    questions: str | Sequence[str] = (),
    all_runs: bool = False,
    compact: bool = False,
    profile: str | Path = "",
    names: str = "",
    baseline: str = "",
    pairs: Sequence[str] | Iterable[Sequence[str]] = (),
    label: str = "",
    columns: str | Path | None = None,
    prompts: str | Path | Sequence[str] = "",
    accept_changes: bool = False,
    by: str = "",
    tables_only: bool = False,
) -> Path | str:
    """Write an HTML report with tables and curves, and return its path or its address in object storage.

    Args:
        runs: Results folders, s3:// addresses or bundles, which are combined in one table. Defaults to the latest
            folder under results/. With `profile`, folders with one model's result files each, or patterns of them.
        out: The output directory; required for several runs, a bundle or `profile`. Defaults to `report/` in the
            results folder.
        methods: The models to show, in order, each as "NAME" or "NAME=TITLE". Defaults to all.
        metrics: The metrics to show, in the same form.
        prompts: Limit every row to the prompts of a list or, with "shared", to those that all models have.
        by: Also write the main table with a block for each value of this tag, such as "subject" in "subject:animal".
            Result files take their tags from the list `prompts`.
        tables_only: Write only the tables, delete nothing, and return the path of the ablation or the main table.
        drift: Show drift in the results table under one definition, such as "start_end_15". With a metric, as in
            "imaging_quality:std_2s", add only that drift, beside the scores.
        scale: "vbench" normalizes the results table as VBench's totals do.
        sort: The metric or total to sort the models by.
        bundle: A .zip file to pack the results into, without the videos.
        compact: Omit the page, figures and previews from the bundle, and round its series. Contact sheets stay.
        imports: See `score`. These scores are used for this report only.
        export: "vbench" also writes the scores in VBench's format.
        xlsx: Whether to also write the main tables as a workbook.
        all_videos: Whether to show every video, instead of at most 24 per model.
        plugins: The plugin files that define the runs' metrics. Defaults to files that you have loaded before.
        frames: Compare only this many frames from the start, using the stored series. If the frame rates differ,
            every video keeps the duration that these frames have at the highest rate. With several lengths, the
            protocol's table and `paper-table.tex` get a block for each, and `by-length.tex` puts them side by side.
            All other outputs describe the longest.
        seconds: The same in seconds, such as `[30, 60, 120]`. With `profile`, `{seconds}` in each path stands for the
            length.
        title: The heading of the page. Defaults to the name of the results folder.
        baseline: A model to test all others against, for `ablation.tex`. `comparisons.csv` then has only these pairs.
        pairs: Instead of `baseline`, the pairs to test, such as `[("ours-a", "a"), ("ours-b", "b")]`. Each names a
            model and then its baseline.
        label: A name that is appended to each LaTeX label, as in `tab:ablation-NAME`.
        columns: A table with the column model, whose other columns are added to the main table and the ablation.
            The column cite has BibTeX keys.
        highlight: A model to emphasize in the tables and figures.
        filmstrip: Up to four prompts to show in `filmstrip.pdf`, each by its id, some of its words, or a video's file
            name. `over-time.pdf` shows the first.
        filmstrip_at: The seconds at which `filmstrip.pdf` shows frames, such as `[0, 10, 30, 60]`.
        review_prompts: Write `blind-review.zip` and `blind-comparison.zip`, with the videos of this many random
            prompts, for other people to judge. Without it, only the report's page offers these studies.
        questions: Up to five questions that the blind comparison asks about each pair. With `highlight`, it shows only
            the pairs that include that model.
        all_runs: Whether to include the videos that are not shown, such as a sweep's earlier settings.
        profile: Build this protocol's table from the result files in `runs` and `imports` alone, without videos.
        names: With `profile`, the pattern of the videos' file names, as in `score`. `{model}` may also be a folder.
        accept_changes: Show the stored scores of videos that have changed since they were scored, and test models
            against each other although a file that they share was edited between their runs. For a bundle or a
            read-only run, also confirm the files of `imports`. Nothing is recorded.

    Raises:
        BenchError: A run cannot be read, a model is unknown, videos have changed, or the report cannot be written.
    """
    from bench.report_content.sections.report_options import ReportOptions, list_numbers
    from bench.reporting import write_report
    from bench.store.bundles import open_runs

    options = ReportOptions(
        methods=join_selection(methods),
        metrics=join_selection(metrics),
        prompts=str(prompts) if isinstance(prompts, str | Path) else list(prompts),
        by=by,
        tables_only=tables_only,
        drift=drift,
        scale=scale,
        sort=sort,
        bundle=None if bundle is None else Path(bundle),
        compact=compact,
        imports=to_strings(imports),
        export=export,
        xlsx=xlsx,
        all_videos=all_videos,
        title=title,
        baseline=baseline,
        pairs=to_pairs(pairs),
        label=label,
        columns=Path(columns) if columns else None,
        highlight=highlight,
        review_prompts=review_prompts,
        questions=tuple(to_strings(questions)),
        all_runs=all_runs,
        accept_changes=accept_changes,
        plugins=to_strings(plugins),
    ).with_lengths(list_numbers(frames, int), list_numbers(seconds, float))
    options = options.with_filmstrip(to_strings(filmstrip), list_numbers(filmstrip_at, float))
    if profile or names:
        from bench.reporting.result_file_report import write_result_file_report

        return write_result_file_report(str(profile), to_strings(runs), out, options, names)
    with open_runs(to_strings(runs), None if out is None else str(out)) as stores:
        folder = Path(out) if runs and out is not None else None
        page = write_report(*stores, folder=folder, options=options, inputs=to_strings(runs))
        address = stores[0].upload_report(page)
        return address if "://" in address else Path(address)


@_api_call(reads_only=True)
def compare(
    old: str | Path,
    new: str | Path,
    metrics: Names = (),
    *,
    margin: str | Mapping[str, float | str] = "",
    fail_if_worse: bool | None = None,
    allow_missing: bool = False,
    reference: bool = False,
    all_runs: bool = False,
    accept_changes: bool = False,
) -> VersionComparison:
    """Test whether a new version of a model is worse than the old one, on videos with the same prompts and seeds.

    Args:
        old: A results folder, an s3:// address or a bundle. Append ":MODEL" to select a model: "results/ours:svd".
            A plain model name selects that model in the latest results folder under results/.
        new: The new version, in the same form.
        metrics: The metrics to compare. Defaults to all that either version has and that rank models. A protocol's
            total, such as "quality", affects the gate only if `metrics` or `margin` names it.
        margin: The largest acceptable loss per metric, such as {"mawe": "5%", "clip": 0.5}.
        fail_if_worse: Whether metrics without a margin can fail the gate. Defaults to True if there are no margins.
        allow_missing: Whether the gate passes despite missing or failed scores.
        reference: Compare the videos frame by frame instead of their scores. `margin` then sets the required values,
            such as {"psnr": 30}.
        all_runs: Whether to include the prompts and seeds that a report does not show.
        accept_changes: Compare the stored scores although the new version's videos have changed since they were
            scored, or although a file that both models share was edited between their runs in one folder.

    Returns:
        A comparison with the gate's verdict in `passed`, the reasons in `failures`, and the numbers in `table`. An
        `inconclusive` result has not passed either.

    Raises:
        BenchError: A run cannot be read, a model or metric is unknown, or the versions have no videos in common.
    """
    from bench.gate.frame_diff import compare_videos
    from bench.gate.gate import CompareOptions, compare_versions, parse_margins
    from bench.gate.output.printout import PrintableComparison
    from bench.gate.runs import open_versions

    margin_text = margin if isinstance(margin, str) else ",".join(f"{name}={size}" for name, size in margin.items())
    options = CompareOptions(
        metrics=split_names(metrics),
        margins=parse_margins(margin_text, "margin"),
        fail_if_worse=fail_if_worse,
        allow_missing=allow_missing,
        all_runs=all_runs,
    )
    if reference:
        comparison = compare_videos(str(old), str(new), options)
    else:
        versions = open_versions(str(old), str(new), all_runs=all_runs, accepts_changes=accept_changes)
        comparison = compare_versions(versions, options)
    return PrintableComparison(**vars(comparison))


@_api_call(reads_only=True)
def load(*folders: str | Path, methods: Names = "", all_runs: bool = False) -> Scores:
    """Load scores as a DataFrame with one row per video and metric. See `bench.analysis.scores.Scores`.

    A warning names the videos that were regenerated after scoring. Arrays and other large lossless videos are hashed
    for this, and compressed videos are checked by their size and timestamp first. The hashes are saved in the results
    folder's `.index`. If that folder is read-only or in a bucket, each call computes them again.

    Args:
        folders: Results folders, addresses such as s3://bucket/run, or bundles. Several are combined in one table.
        methods: The models to load. Defaults to all.
        all_runs: Whether to include the videos that are not shown, such as a sweep's earlier settings.

    Raises:
        ConfigError: No folder was passed, or a model is in none of the folders.
        StoreError: A folder contains no results.
    """
    from bench.analysis.scores import load_scores
    from bench.errors import ConfigError

    if not folders:
        raise ConfigError('pass at least one results folder, such as load("results/table1")')
    return load_scores(folders, join_selection(methods), warns=True, all_runs=all_runs)


def _create_first_pass_logger(work: PreparedWork) -> Progress:
    """Return a progress listener that logs only the summary of the first pass."""
    from bench.execution.phases import Progress

    class FirstPassLogger(Progress):
        def first_pass_done(self, records: Sequence[Record]) -> None:
            from bench.reporting.first_pass import log_first_pass
            from bench.reporting.terminal.screen import PIPE

            log_first_pass(records, work.grid, work.store, PIPE)

    return FirstPassLogger()


def _log_and_load(store: Store, summary: RunSummary) -> Scores:
    """Log the reasons for any failures, and load the scores of a results folder."""
    from bench._system.console import log_message
    from bench.analysis.scores import load_scores

    for line in filter(None, (*summary.remarks(), summary.advise_on_broken_videos())):
        log_message(line)
    return load_scores([str(store)], failures=summary.unsaved_failures)
