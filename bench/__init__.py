"""The harness of the benchmark, and its functions for scripts and notebooks: what the commands of these names do.

Example:
    >>> from bench import load, report, run, score
    >>> scores = run(methods="still,pan", prompts=2, frames=32, out="results/first")        # doctest: +SKIP
    >>> scores.groupby(["metric", "title"]).value.mean()                                    # doctest: +SKIP
"""

from __future__ import annotations

import os
import sys

if os.environ.get("PYTHONSAFEPATH") == "bench":  # in a process that we have started; see `bench.config.environment`
    del os.environ["PYTHONSAFEPATH"]
if sys.argv[:1] == ["-m"] and not sys.flags.safe_path and __file__ != f"{sys.path[0]}/bench/__init__.py":
    del sys.path[0]  # `python -m bench` searches the working folder first, and would run a click.py that lies there

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Literal

from bench.monitoring.monitor import Monitor
from generators._compat import install as _install_deprecated_names

if TYPE_CHECKING:
    from bench.analysis.regression.gate import VersionComparison
    from bench.analysis.scores import Scores
    from bench.execution.summary import RunSummary
    from bench.store.store import Store

Words = str | Sequence[str]
"""Names, in a list or separated by commas."""


@contextmanager
def _called_from_python() -> Iterator[None]:
    """Returns a context for one call: our packages are not hidden by the caller's files, and nothing is downloaded."""
    from bench.config.environment import offline, reject_shadowed_packages
    from bench.errors import require_supported_platform

    require_supported_platform()
    reject_shadowed_packages()
    with offline():
        yield


@_called_from_python()
def run(
    methods: Words = "all",
    prompts: str | int | Path | Sequence[str] = "",
    profile: str | Path = "mini",
    *,
    frames: int | None = None,
    seeds: int | Sequence[int] = (),
    metrics: Words = (),
    out: str | Path = "",
    executor: Literal["", "serial", "processes", "ray"] = "",
    plugins: Sequence[str | Path] = (),
    set: Mapping[str, object] | None = None,
    redo: Literal["", "failed", "all"] = "",
    shard: str = "",
    switch_every: str = "",
    score_prompt: str | Path | Sequence[str] = "",
    reference: str = "",
) -> Scores:
    """Makes and scores videos, and returns the scores of their folder as `load` does.

    The same call again does only what is left. What failed or was skipped is a row with its reason, no error.

    Args:
        methods: "all", a group such as "ablations", or names.
        prompts: a number of the profile's prompts, "all", a packaged set, a prompt file, or a list of texts.
        profile: a packaged profile or a .toml file.
        frames: per video, the first chunk included; None for those of the profile.
        seeds: empty for those of the profile.
        metrics: names; empty for those of the profile.
        out: folder of the run, or s3://BUCKET/RUN; empty for results/PROFILE-HASH.
        executor: who does the work; empty for that of the profile. No `if __name__ == "__main__"` is needed.
        plugins: Python files with methods or metrics.
        set: settings of the profile by dotted name, such as {"methods.svd.num_frames": 9, "run.workers": 2}.
        redo: make failed cells, or all, again.
        shard: "I/N" for every N-th cell only, from the I-th on.
        switch_every: how long each text of a changing prompt is shown where its list does not say it: "10s", or frames.
        score_prompt: a second list: its texts score the videos in place of the prompts they are made from.
        reference: the method with whose videos all others are compared, frame by frame; empty for none.

    Raises:
        BenchError: an argument, a plugin or the folder is not usable; the class says which.
    """
    from bench.execution.run import execute
    from bench.planning.options import RunOptions
    from bench.planning.prepare import prepare_run

    options = RunOptions(
        methods=",".join(_words(methods)),
        prompts=str(prompts) if isinstance(prompts, int | Path) else prompts,
        profile=str(profile),
        overrides=_overrides(set, executor),
        frames=frames,
        seeds=[seeds] if isinstance(seeds, int) else seeds,
        metrics=_words(metrics),
        plugins=_texts(plugins),
        out=str(out),
        switch_every=switch_every,
        score_prompt=_text(score_prompt),
        redo=_known(redo),
        shard=shard,
        reference=reference,
    )
    work = prepare_run(options)
    return _scores_of(work.store, execute(work))


@_called_from_python()
def score(
    paths: str | Path | Sequence[str | Path] = (),
    prompts: str | Path | Sequence[str] = "",
    *,
    manifest: str | Path = "",
    method: str = "",
    title: str = "",
    metrics: Words = (),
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
    plugins: Sequence[str | Path] = (),
    set: Mapping[str, object] | None = None,
    redo: Literal["", "failed", "all"] = "",
    shard: str = "",
    imports: Sequence[str | Path] = (),
    fps: float | None = None,
    switch_every: str = "",
    score_prompt: str | Path | Sequence[str] = "",
    timing: str | Path = "",
    size: str | tuple[int, int] = "",
    rate: float | None = None,
    reference: str | Path = "",
    names: str = "",
) -> Scores:
    """Scores videos made elsewhere, and returns the scores of the folder `out` as `load` does.

    Args:
        paths: video files, folders of videos, folders of pictures, or globs; or a manifest.
        prompts: a prompt file, one text for all, or a list of texts; names of videos, or else their order, say which
            is whose.
        manifest: a table with the columns path, prompt, method and seed, in place of `paths`.
        method: name of their row; empty for the manifest's, or the folder.
        title: name of the row in tables.
        metrics: names; empty for those of the profile.
        out: folder, or s3://BUCKET/RUN; the videos join the rows that it holds. Empty for results/scores, or for
            results/PROFILE where the profile is of a published table.
        frames: score the first so many frames only; None for all.
        seams: first frame of every chunk but the first, such as range(16, 240, 8).
        max_damaged: refuse videos with more damaged frames than this.
        keep_extra: has no effect; further columns of a manifest are always kept, as `extra.NAME`.
        profile: gives the settings of the metrics; None for that of the run in `out`, or "paper".
        device: a torch device; None for that of the run in `out`, or "cpu".
        flow: estimator of optical flow, such as "dis" (no weights), "mini" or "raft_large".
        flow_weights: its weights file.
        cache: keep flow numbers and CLIP features on disk.
        imports: files with results of VBench or Helios about these videos; "ROW=FILE" where their names say too little.
        fps: frames per second, where files state none or a wrong one.
        timing: a table with the columns video, seconds, frames and hardware: when each chunk of a video was ready.
        size: width and height, such as "576x320", to which all frames are scaled and cropped as they are read.
        rate: frames per second that are picked of each video, so that all have the same; `frames` counts these.
        reference: folder of the videos, or name of the row, with which all others are compared, frame by frame.
        names: how names of videos give their prompt, such as "rank{_}-{n}-{seed}_ema": {n} counts the prompts from 1,
            {n0} from 0, {prompt} is its text, {_} anything; "*" for the order of the list. Empty to find out.
        executor, plugins, set, redo, shard, switch_every, score_prompt: as for `run`.

    Raises:
        BenchError: an argument, a plugin or the folder is not usable; the class says which.
    """
    from bench.cli.score import score_videos
    from bench.errors import ConfigError
    from bench.execution.run import Progress
    from bench.inputs.prompt_schedules import parse_frame_rate, parse_resolution
    from bench.planning.options import ScoreOptions
    from bench.planning.scoring_settings import scoring_folder

    if frames is not None and frames < 2:
        raise ConfigError(f"frames={frames}: a score needs 2 frames or more")
    width, height = parse_resolution(size if isinstance(size, str) else "x".join(map(str, size)), "size")
    named = None if profile is None else str(profile)
    options = ScoreOptions(
        paths=_texts([paths] if isinstance(paths, str | Path) else paths),
        prompts=_text(prompts),
        manifest=str(manifest),
        method=method,
        title=title,
        metrics=_words(metrics),
        out=str(out) or scoring_folder(named),
        num_frames=frames,
        seams=seams,
        max_damaged=max_damaged,
        profile=named,
        device=device,
        flow=flow,
        flow_weights=str(flow_weights),
        cache=cache,
        overrides=_overrides(set, executor),
        plugins=_texts(plugins),
        redo=_known(redo),
        shard=shard,
        imports=_texts(imports),
        fps=parse_frame_rate("" if fps is None else str(fps), "fps"),
        switch_every=switch_every,
        names=names,
        score_prompt=_text(score_prompt),
        timing=str(timing),
        width=width,
        height=height,
        rate=parse_frame_rate("" if rate is None else str(rate), "rate"),
        reference=str(reference),
    )
    work, summary = score_videos(options, Progress())
    assert summary is not None
    return _scores_of(work.store, summary)


@_called_from_python()
def report(
    *runs: str | Path,
    out: str | Path | None = None,
    methods: Words = (),
    metrics: Words = (),
    drift: str = "",
    scale: Literal["", "vbench"] = "",
    sort: str = "",
    bundle: str | Path | None = None,
    imports: Sequence[str | Path] = (),
    export: Literal["", "vbench"] = "",
    xlsx: bool = False,
    all_videos: bool = False,
    plugins: Sequence[str | Path] = (),
) -> Path | str:
    """Writes tables, curves and one page that shows them; returns its path, or its address in object storage.

    Args:
        runs: folders, addresses or bundles, in one table; none for the latest run under results/.
        out: folder to write to, needed for several runs or a bundle; None for `report` in the run.
        methods: rows to show, in this order, each with "=TITLE" behind its name or not; empty for all.
        metrics: columns to show, likewise.
        drift: show drifts by one definition, such as "start_end_15", in Table 1.
        scale: "vbench" for Table 1 on VBench's final scale.
        sort: order rows by this metric.
        bundle: a .zip file to pack all but the videos into.
        imports: as for `score`, for this report only.
        export: "vbench" to write the scores in the form of its results, too.
        xlsx: write the main tables as one workbook, too.
        all_videos: show every video of a long row, not 24 at most.
        plugins: plugin files whose metrics the runs hold; empty for those that you have named before.

    Raises:
        BenchError: a run cannot be read, there is no such row, or the report cannot be written.
    """
    from bench.analysis.leaderboard.report import ReportOptions
    from bench.reporting import write_report
    from bench.store.bundles import open_runs

    options = ReportOptions(
        methods=",".join(_words(methods)),
        metrics=",".join(_words(metrics)),
        drift=drift,
        scale=scale,
        sort=sort,
        bundle=None if bundle is None else Path(bundle),
        imports=_texts(imports),
        export=export,
        xlsx=xlsx,
        all_videos=all_videos,
        plugins=_texts(plugins),
    )
    with open_runs(_texts(runs), None if out is None else str(out)) as stores:
        page = write_report(*stores, folder=Path(out) if runs and out is not None else None, options=options)
        address = stores[0].upload_report(page)
        return address if "://" in address else Path(address)


@_called_from_python()
def compare(
    old: str | Path,
    new: str | Path,
    metrics: Words = (),
    *,
    margin: str | Mapping[str, float | str] = "",
    fail_if_worse: bool | None = None,
    allow_missing: bool = False,
    reference: bool = False,
) -> VersionComparison:
    """Returns whether a new version of a model is worse than the old one, by videos of the same prompts and seeds.

    `passed` is the answer of the gate, `failures` says why not, and `table` has the numbers.

    Args:
        old: a run folder, an address, a bundle, or a row of one, such as "results/ours:svd".
        new: likewise.
        metrics: names; empty for all that rank in the old run.
        margin: largest accepted loss by metric, such as {"mawe": "5%", "clip": 0.5}.
        fail_if_worse: whether metrics without a margin decide, too; None for yes unless there are margins.
        allow_missing: let missing and failed scores pass.
        reference: compare the videos themselves, frame by frame; a margin is then what has to be reached: {"psnr": 30}.

    Raises:
        BenchError: a run cannot be read, has no such row or metric, or no video pairs.
    """
    from bench.analysis.regression.frame_diff import compare_videos
    from bench.analysis.regression.gate import CompareOptions, compare_versions, parse_margins
    from bench.analysis.regression.runs import open_versions

    stated = margin if isinstance(margin, str) else ",".join(f"{name}={size}" for name, size in margin.items())
    options = CompareOptions(
        metrics=_words(metrics),
        margins=parse_margins(stated, "margin"),
        fail_if_worse=fail_if_worse,
        allow_missing=allow_missing,
    )
    if reference:
        return compare_videos(str(old), str(new), options)
    return compare_versions(open_versions(str(old), str(new), named=options.named), options)


@_called_from_python()
def load(*folders: str | Path, methods: Words = "") -> Scores:
    """Returns the scores of run folders as a tidy pandas table; see `bench.analysis.scores.Scores`.

    Args:
        folders: of runs, addresses such as s3://bucket/run, or bundles; rows of several stand in one table.
        methods: names of the rows to take; empty for all.

    Raises:
        ConfigError: no folder is named, or none has a row of that name.
        StoreError: a folder holds no run.
    """
    from bench.analysis.scores import load_scores
    from bench.errors import ConfigError

    if not folders:
        raise ConfigError('name the folder of a run, such as load("results/table1")')
    return load_scores(folders, ",".join(_words(methods)))


def _scores_of(store: Store, summary: RunSummary) -> Scores:
    """Says why anything failed, and returns the scores of a folder."""
    from bench._system.console import log_message
    from bench.analysis.scores import load_scores

    for line in summary.remarks():
        log_message(line)
    return load_scores([str(store)])


def _known(redo: str) -> str:
    """Returns the argument `redo`, which the command line checks by itself."""
    from bench.errors import ConfigError

    if redo not in ("", "failed", "all"):
        raise ConfigError(f'redo={redo!r}: give "failed", "all", or "" for neither')
    return redo


def _text(words: str | Path | Sequence[str]) -> str | Sequence[str]:
    """Returns a path as text; texts stay."""
    return str(words) if isinstance(words, Path) else words


def _texts(paths: Sequence[str | Path]) -> list[str]:
    return [str(path) for path in paths]


def _words(names: Words) -> list[str]:
    from bench._system.console import split_commas

    return split_commas(names) if isinstance(names, str) else [*names]


def _overrides(settings: Mapping[str, object] | None, executor: str) -> list[str]:
    """Returns settings as overrides of the profile."""
    from bench.config.profile import format_override

    chosen = {**(settings or {}), **({"run.executor": executor} if executor else {})}
    return [format_override(key, value) for key, value in chosen.items()]


__all__ = ["Monitor", "compare", "load", "report", "run", "score"]

_install_deprecated_names(__name__)
