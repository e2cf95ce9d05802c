"""The command `score`: scores videos made elsewhere."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn

import click

from bench._system.console import log_message, print_output, split_commas, stderr_is_terminal
from bench.cli.options import (
    METRICS_HELP,
    PARTS,
    SETTINGS,
    GroupedCommand,
    as_overrides,
    grouped_option,
    import_option,
    shared_options,
)

if TYPE_CHECKING:
    from bench.execution.run import Progress
    from bench.execution.summary import RunSummary
    from bench.planning.grid import Grid
    from bench.planning.options import ScoreOptions
    from bench.planning.prepare import PreparedWork
    from bench.store.records import Record
    from bench.store.store import Store
    from metrics.api import MetricInfo

NAMES_HELP = "How names give the prompt: 'rank{_}-{n}-{seed}'; {n} counts from 1, {n0} from 0; '*' for in order."

VIDEO_TABLE = "scores-per-video.txt"
"""The file in the output directory that gets the per-video table when it is too long for the terminal."""

VIDEOS = "Videos"
"""Heading of the options that say what the videos are."""


@click.command(cls=GroupedCommand)
@click.argument("paths", nargs=-1)
@click.option(
    "--prompts", default="", help="A list, or one text for all; names of videos, or else their order, pair them."
)
@click.option("--manifest", default="", help="A table with path, prompt, method, seed: CSV, JSON, XLSX, …")
@click.option("--method", default="", metavar="NAME", help="Name of their row. Default: the manifest's, or the folder.")
@click.option("--metrics", default="", help=METRICS_HELP)
@click.option("--out", default="", help="Folder, or s3://BUCKET/RUN. Default: results/scores, or that of the protocol.")
@grouped_option(VIDEOS, "--title", default="", help="Name of the row in tables.")
@grouped_option(VIDEOS, "--names", default="", metavar="PATTERN", help=NAMES_HELP)
@grouped_option(
    VIDEOS, "--fps", default="", metavar="RATE", help="Frames per second, where files state none or a wrong one."
)
@grouped_option(
    VIDEOS, "--size", default="", metavar="WxH", help="Scale and crop all frames to this size, such as 576x320."
)
@grouped_option(
    VIDEOS, "--rate", default="", metavar="FPS", help="Pick so many frames a second, the same for all videos."
)
@grouped_option(
    VIDEOS, "--frames", "num_frames", type=click.IntRange(min=2), help="Score the first so many frames only."
)
@grouped_option(VIDEOS, "--seams", default="", help="First frame of every chunk but the first: 16,24,32.")
@grouped_option(VIDEOS, "--chunk", type=int, help="Frames per chunk, in place of --seams.")
@grouped_option(VIDEOS, "--first", type=int, help="Frames of the first chunk, with --chunk.")
@grouped_option(
    VIDEOS, "--max-damaged", type=click.IntRange(min=0), help="Refuse videos with more damaged frames than this."
)
@grouped_option(
    VIDEOS, "--extra", type=click.Choice(["keep"]), expose_value=False, help="Has no effect: columns are kept."
)
@grouped_option(
    VIDEOS, "--timing", default="", metavar="FILE", help="When chunks were ready: video, seconds, frames, hardware."
)
@shared_options
@grouped_option(SETTINGS, "--profile", help="For the metrics. Default: that of the run in --out, or paper.")
@grouped_option(SETTINGS, "--device", help="A torch device. Default: that of the run in --out, or cpu.")
@grouped_option(SETTINGS, "--flow", default="", help="Flow estimator, such as dis (no weights), mini, raft_large.")
@grouped_option(SETTINGS, "--flow-weights", default="", metavar="FILE", help="Weights of the --flow estimator.")
@grouped_option(SETTINGS, "--no-cache", is_flag=True, help="Neither read nor keep flow numbers and CLIP features.")
@grouped_option(PARTS, "--json", "json_path", type=click.Path(path_type=Path), help="Write all results as JSON, too.")
@import_option
def score(
    out: str,
    metrics: str,
    fps: str,
    size: str,
    rate: str,
    seams: str,
    chunk: int | None,
    first: int | None,
    no_cache: bool,
    dry_run: bool,
    json_path: Path | None,
    **options: Any,
) -> None:
    """Score videos made elsewhere: files, folders of pictures, globs. They become rows of the folder --out."""
    from bench.cli.dry_run import describe_dry_run
    from bench.cli.progress import ProgressDisplay
    from bench.inputs.prompt_schedules import parse_frame_rate, parse_resolution
    from bench.planning.options import ScoreOptions
    from bench.planning.scoring_settings import parse_seams, scoring_folder
    from bench.reporting.terminal.plan_table import format_pairs
    from bench.store.files import check_output

    width, height = parse_resolution(size, "--size")
    chosen = ScoreOptions(
        out=out or scoring_folder(options["profile"]),
        metrics=split_commas(metrics),
        fps=parse_frame_rate(fps, "--fps"),
        width=width,
        height=height,
        rate=parse_frame_rate(rate, "--rate"),
        seams=parse_seams(seams, chunk, first),
        cache=not (no_cache or dry_run),
        **as_overrides(options),
    )
    if json_path is not None:
        check_output(json_path, "--json", ".json", made=Path(chosen.out))
    work, summary = score_videos(chosen, None if dry_run else ProgressDisplay())
    if summary is not None:
        _conclude(work.part, work.store, summary, json_path)
    print_output(format_pairs(work.part, work.pairs))
    for line in describe_dry_run(work):
        print_output(line)


def score_videos(options: ScoreOptions, progress: Progress | None) -> tuple[PreparedWork, RunSummary | None]:
    """Scores videos made elsewhere, and says before which prompt each one has; without `progress` it only plans."""
    from bench.analysis.sources import check_imports, save_imports
    from bench.execution.external_scoring import save_chunk_times
    from bench.execution.run import execute
    from bench.inputs.collection import collect
    from bench.inputs.folders import expand_folder_globs
    from bench.inputs.reference_paths import add_reference_paths
    from bench.inputs.timing import match_timings
    from bench.planning.prepare import prepare_scoring
    from bench.reporting.terminal.plan_table import SCREEN_VIDEOS, format_plan, summarize_reference_pairs

    named = add_reference_paths(expand_folder_globs(options.paths), options.reference)
    videos = collect(named, options.prompts, options.manifest, options.score_prompt, options.names)
    work = prepare_scoring(videos, options, use_fetched=True)
    ready = match_timings(Path(options.timing), work.grid.cells) if options.timing else {}
    compact = progress is not None and stderr_is_terminal() and len(videos) > SCREEN_VIDEOS
    log_message(format_plan(work.grid, videos, compact))
    for line in summarize_reference_pairs(work.grid, work.pairs):
        log_message(line)
    if progress is None:
        return work, None
    check_imports(options.imports, work.store)
    summary = execute(work, progress)
    save_imports(options.imports, work.store)
    for warning in save_chunk_times(ready, work.part.cells, work.store):
        log_message(f"warning: {warning}")
    return work, summary


def _found(grid: Grid, store: Store) -> Iterator[Record]:
    """Yields the records of a grid, with the further columns in the order of the manifest."""
    for cell in grid.cells:
        if (record := store.find(cell)) is not None and cell.external is not None:
            yield replace(record, extra=dict(cell.external.extra))


def _print_results(records: Sequence[Record], metrics: Sequence[MetricInfo], store: Store, summary: RunSummary) -> None:
    """Print the tables and the next step. A terminal gets the per-video table only if it fits on a screen."""
    from bench.reporting.terminal import scores_table
    from bench.reporting.terminal.plan_table import SCREEN_VIDEOS
    from bench.store.files import write_text

    next_step = f"{store}: {summary.sentence()}. Next: python -m bench report --out {shlex.quote(str(store))}"
    if len(records) <= SCREEN_VIDEOS or not sys.stdout.isatty():
        print_output(scores_table.format_score_tables(records, metrics))
        print_output(next_step)
        return
    print_output(scores_table.format_model_table(records, metrics))
    for line in scores_table.list_failed_videos(records, metrics):
        print_output(line)
    print_output(next_step)
    write_text(store.path / VIDEO_TABLE, scores_table.format_video_table(records, metrics) + "\n")
    print_output(f"Scores of each video: {store.upload(VIDEO_TABLE)}")


def _conclude(grid: Grid, store: Store, summary: RunSummary, json_path: Path | None) -> NoReturn:
    """Prints the scores, writes them as JSON where asked, and ends the process."""
    from bench.analysis.temporal.stability import describe_detector
    from bench.reporting.terminal import scores_table

    for line in summary.remarks():
        log_message(line)
    known = {metric.name: metric for metric in store.info().metrics}
    metrics = [known[name] for name in grid.metrics]
    records = [record for cell in grid.cells if (record := store.find_without_series(cell)) is not None]
    for hint in scores_table.suggest_weightless_options(records):
        log_message(hint)
    for warning in scores_table.describe_corrupt_videos(records):
        log_message(f"warning: {warning}")
    if detector := describe_detector(records):
        log_message(detector)
    _print_results(records, metrics, store, summary)
    earlier = Path(store.location, "scores.json")  # release 0.1.0 (d6e5b39) wrote one: it must not keep old numbers
    for path in filter(None, (json_path, earlier if earlier.is_file() else None)):  # last: a full disk takes no table
        scores_table.write_results(path, list(_found(grid, store)), metrics)
    sys.exit(summary.exit_code or int(bool(grid.cells) and not scores_table.has_any_score(records)))
