"""The `score` command: score external videos."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn

import click

from bench._system.console import count_noun, escape_text, log_message, print_output, split_commas
from bench._system.garbage_collection import creating_long_lived_objects, skip_final_collection
from bench._system.portability import quote_argument
from bench.cli.command_advice import after_redo, format_command, format_retry_command
from bench.cli.help import Command
from bench.cli.options import (
    COMMAND_LINE,
    METRICS_HELP,
    OUTPUT,
    PROFILE_HELP,
    PROMPTS,
    SEAMS_HELP,
    SETTINGS,
    details_option,
    fold_run_settings,
    grouped_option,
    import_option,
    shared_options,
)
from bench.config.environment import import_single_threaded_numpy
from bench.errors import ConfigError

if TYPE_CHECKING:
    from bench.execution.run_outcome import RunSummary
    from bench.planning.grid import Grid
    from bench.planning.prepare import PreparedWork
    from bench.planning.run_options import ScoreOptions
    from bench.reporting.terminal.screen import Screen
    from bench.store.records import Record
    from bench.store.store import Store

VIDEOS = "Videos"
"""The `--help` heading of the options that describe the videos."""


@click.command(
    cls=Command,
    short_help="Score videos that you generated elsewhere.",
    examples=[
        "score videos/ours videos/baseline --prompts prompts.txt",
        "score video.mp4 --metrics degradation,stagnation",
        "score --manifest videos.csv --out results/study --dry-run",
    ],
)
@click.argument("paths", nargs=-1)
@click.option(
    "--prompts",
    default="",
    metavar="FILE|TEXT",
    help="A prompt file, or one prompt for all videos. Videos are matched to prompts by file name, otherwise by order.",
)
@click.option(
    "--manifest",
    default="",
    metavar="FILE",
    help="Instead of PATHS: a table (CSV, JSON, XLSX, ...) with the columns path, prompt, method and seed.",
)
@click.option(
    "--method", default="", metavar="NAME", help="The model's name. Default: from the manifest, or the folder's name."
)
@click.option("--title", default="", help="The model's display name in tables.")
@click.option("--metrics", default="", metavar="A,B", help=METRICS_HELP)
@click.option(
    "--out",
    default="",
    metavar="DIR",
    help="The results folder, or s3://BUCKET/RUN. Default: results/scores, or results/PROFILE for a protocol.",
)
@grouped_option(
    VIDEOS,
    "--fps",
    "--source-fps",
    "fps",
    default="",
    metavar="FPS",
    help="The true frame rate, for files that store none or a wrong one. No frames are dropped.",
)
@grouped_option(
    VIDEOS,
    "--rate",
    "--resample-fps",
    "rate",
    default="",
    metavar="FPS",
    help="Resample all videos to this frame rate before scoring.",
)
@grouped_option(
    VIDEOS,
    "--size",
    "--resize",
    "size",
    default="",
    metavar="WxH",
    help="Scale and crop all videos to this resolution before scoring, such as 576x320.",
)
@grouped_option(
    VIDEOS,
    "--frames",
    "num_frames",
    type=click.IntRange(min=2),
    metavar="N",
    help="Score only the first N frames, counted after resampling.",
)
@grouped_option(VIDEOS, "--seams", default="", metavar="FRAMES", help=SEAMS_HELP)
@grouped_option(
    VIDEOS, "--chunk", "--chunk-frames", "chunk", type=int, metavar="N", help="Instead of --seams: frames per chunk."
)
@grouped_option(
    VIDEOS,
    "--first",
    "--first-chunk-frames",
    "first",
    type=int,
    metavar="N",
    help="With --chunk: frames in the first chunk, if it has another length.",
)
@grouped_option(
    VIDEOS,
    "--max-damaged",
    "--max-corrupt-frames",
    "max_damaged",
    type=click.IntRange(min=0),
    metavar="N",
    help="Reject videos with more than N corrupt frames.",
)
@grouped_option(
    VIDEOS,
    "--timing",
    default="",
    metavar="FILE",
    help="A table of when each chunk was generated, for latency and throughput. "
    "Columns: video, seconds, frames, hardware.",
)
@grouped_option(
    PROMPTS,
    "--names",
    "--name-pattern",
    "names",
    default="",
    metavar="PATTERN",
    help="How file names identify prompts, such as 'rank{_}-{n}-{seed}'. {n} is the prompt's number from 1, {n0} from "
    "0, {prompt} its text, and {_} matches anything. {model} splits a folder into models. '*' matches by order, "
    "and so do AABB and ABAB for several videos per prompt. Default: detected.",
)
@grouped_option(
    SETTINGS,
    "--profile",
    metavar="PROFILE",
    help=f"The settings of the metrics. {PROFILE_HELP} Default: the settings stored in --out, or paper.",
)
@grouped_option(
    SETTINGS,
    "--flow",
    default="",
    metavar="NAME",
    help="The optical flow estimator, such as raft_large, mini or dis. DIS needs no weights, but it mistakes flicker "
    "for motion and can rank models differently.",
)
@grouped_option(
    SETTINGS,
    "--flow-weights",
    default="",
    metavar="FILE",
    help="Weights for the flow estimator, such as the RAFT authors' raft-things.pth. Scores are compared only with "
    "scores from the same weights.",
)
@grouped_option(SETTINGS, "--no-cache", is_flag=True, help="Do not use the cache of flow statistics and features.")
@import_option
@shared_options
@grouped_option(
    OUTPUT,
    "--json",
    "json_path",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="Also write all scores as JSON.",
)
@details_option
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
    details: bool,
    **options: Any,
) -> None:
    """Score videos that you generated elsewhere.

    PATHS are video files, folders of videos, folders of frame images, or glob patterns. Each folder of videos counts
    as one model. The scores are added to the results folder --out. Run the same command again to resume.
    Omitted options are inherited from that folder. Without PATHS, --metrics or --import are added to the videos that
    it has. With --import, --accept-changes states that the files have scored the current videos.
    """
    with creating_long_lived_objects():
        import_single_threaded_numpy()
        from bench.cli.run_progress import ProgressDisplay
        from bench.inputs.prompt_schedules import parse_frame_rate, parse_resolution
        from bench.planning.run_options import ScoreOptions
        from bench.planning.scoring_settings import parse_seams, scoring_folder
        from bench.reporting.terminal.plan_table import format_pairs
        from bench.reporting.terminal.screen import detect_screen
        from bench.score_steps import score_videos
        from bench.store.output_files import SCORES_JSON, check_output

    width, height = parse_resolution(size, "--size")
    score_options = ScoreOptions(
        out=out or scoring_folder(options["profile"]),
        metrics=split_commas(metrics),
        fps=parse_frame_rate(fps, "--fps"),
        width=width,
        height=height,
        rate=parse_frame_rate(rate, "--rate"),
        seams=parse_seams(seams, chunk, first),
        cache=not (no_cache or dry_run),
        **fold_run_settings(options),
    )
    if score_options.only_imports:
        _import_scores(score_options, json_path, dry_run=dry_run)
        return
    if json_path is not None:
        inputs = [*options["paths"], options["manifest"], options["prompts"], *options["imports"]]
        check_output(json_path, SCORES_JSON, made=Path(score_options.out), inputs=inputs)
    display = (
        None
        if dry_run
        else ProgressDisplay(shares_terminal=bool(score_options.plugins), shows_clock=bool(score_options.shard))
    )
    is_command_line = click.get_current_context().obj == COMMAND_LINE
    work, summary = score_videos(
        score_options, display, is_command_line=is_command_line, prints_table=True, format_command=_format_with_paths
    )
    is_built_in = all(work.catalog.metrics[name].is_built_in for name in work.grid.metrics)
    has_plugins = bool(score_options.plugins) or not is_built_in
    if is_command_line and not has_plugins:
        skip_final_collection()
    if summary is not None:
        from bench.config.typed_names import find_metric_names

        requested = find_metric_names(score_options.metrics, work.catalog)
        with after_redo():
            _finish(work, summary, json_path, detect_screen(details=details), requested, has_plugins)

    from bench.cli.dry_run import describe_dry_run

    print_output(format_pairs(work.part, work.pairs))
    for line in describe_dry_run(work):
        print_output(line)


def _import_scores(options: ScoreOptions, json_path: Path | None, *, dry_run: bool) -> None:
    """Store the files of `--import`, and score no video."""
    from bench.score_steps import import_scores

    if json_path is not None:
        raise ConfigError("--json writes the scores that a command measures. Remove it, or add --metrics NAME")
    store, num_files = import_scores(options, dry_run=dry_run)
    files = count_noun(num_files, "result file")
    if dry_run:
        print_output(escape_text(f"{store}: {files} would be imported."))
    else:
        print_output(escape_text(f"{store}: {files} imported."))
        print_output(escape_text(f"Next: python -m bench report {quote_argument(str(store))}"))


def _format_with_paths(replacements: Mapping[str, Sequence[str]]) -> str:
    """Return the current command with other paths, also for `--reference`."""
    reference = click.get_current_context().params["reference"]
    paths = [path for paths in replacements.values() for path in paths]
    return format_command(paths=paths, reference=replacements.get(reference, [reference])[0])


def _read_records(grid: Grid, store: Store) -> Iterator[Record]:
    """Yield the full records of a grid, with their extra columns in the order of the manifest."""
    for cell in grid.cells:
        if (record := store.find(cell)) is not None:
            yield replace(store.redactor.redact(record), extra=cell.extra)


def _finish(
    work: PreparedWork,
    summary: RunSummary,
    json_path: Path | None,
    screen: Screen,
    requested: Sequence[str],
    has_plugins: bool,
) -> NoReturn:
    """Print the scores, write them as JSON if requested, and exit. `requested` has the metrics that the user named."""
    with nullcontext() if has_plugins else creating_long_lived_objects():
        from bench.analysis.loader import Selection, load_results
        from bench.cli.run_progress import format_last_line
        from bench.reporting.terminal import scores_table
        from bench.reporting.terminal.score_summary import print_score_summary
        from bench.store.records import with_unsaved_failures

    for line in summary.remarks(retry_command=format_retry_command()):
        log_message(line)
    grid, store = work.part, work.store
    metrics = [work.catalog.metrics[name].info for name in grid.metrics]
    records = [record for cell in grid.cells if (record := store.find_without_series(cell)) is not None]
    if screen.details or requested:
        for hint in scores_table.suggest_weightless_options(records, grid.metrics):
            log_message(hint)
    else:
        summary = replace(summary, not_computed=())  # The remarks have named these metrics.
    for warning in scores_table.describe_corrupt_videos(records):
        log_message(f"warning: {warning}")
    keys = {video.key for video in (work.grid.cells if work.is_shard else records)}
    loaded = load_results([store], Selection(keys=keys)) if records or not summary.unsaved_failures else None
    hidden = {video.record.key for video in loaded.stored.hidden} if loaded is not None else set()
    records = [record for record in records if record.key not in hidden]  # Interim saves count in no mean.
    if loaded is not None and not summary.unsaved_failures:
        for note in loaded.stored.hidden_notes if hidden & keys else ():
            log_message(f"note: {note}")
        if json_path is not None and work.is_shard:
            log_message(f"note: {json_path} gets only this shard's videos. For all videos, omit --shard afterward")
        print_score_summary(loaded, records, metrics, store, screen, requested)
        print_output(format_last_line(store, summary, screen))
    if json_path is not None:  # This comes last, so that the table is printed even if the disk is full.
        shown = [record for record in _read_records(grid, store) if record.key not in hidden]
        full_records = with_unsaved_failures(shown, summary.unsaved_failures)
        if loaded is not None:
            full_records = scores_table.copy_time_to_failure(full_records, loaded.whole)
        scores_table.write_results(json_path, full_records, metrics)
    sys.exit(summary.exit_code or int(bool(grid.cells) and not scores_table.has_any_score(records)))
