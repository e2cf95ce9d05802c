"""The steps that the `score` command and `bench.score` share."""

from pathlib import Path

from bench._system.console import join_words, log_message, stderr_is_terminal
from bench.config.protocol import check_protocol
from bench.execution.external_scoring import save_chunk_times
from bench.execution.opening_check import check_openings
from bench.execution.phases import Progress
from bench.execution.run import execute
from bench.execution.run_outcome import RunSummary
from bench.inputs.collection import collect
from bench.inputs.folders import expand_folder_globs
from bench.inputs.reference_paths import add_reference_paths
from bench.inputs.skipped_videos import CommandFormatter, format_plain_command
from bench.inputs.timing import match_timings
from bench.planning.changed_files import refuse_changed_files
from bench.planning.ignored_settings import refuse_ignored_score_settings
from bench.planning.prepare import PreparedWork, check_scoring_device, prepare_scoring
from bench.planning.reuse.origin import follow_origin
from bench.planning.reuse.stored_grid import open_stored_videos, selects_stored_videos
from bench.planning.run_options import ScoreOptions
from bench.planning.scoring_settings import read_prompt_requirements
from bench.reporting.planned_warnings import log_too_few_prompts
from bench.reporting.terminal.plan_table import SCREEN_VIDEOS, format_plan, summarize_reference_pairs
from bench.store.store import Store, open_store
from metrics.cards import metrics_for_question


def score_videos(
    options: ScoreOptions,
    progress: Progress | None,
    *,
    is_command_line: bool = False,
    prints_table: bool = False,
    format_command: CommandFormatter | None = None,
) -> tuple[PreparedWork, RunSummary | None]:
    """Find the videos, log how they were matched to prompts, and score them.

    Args:
        options: The options of the call.
        progress: The receiver of progress updates, or None for a dry run.
        is_command_line: See `bench.execution.run.execute`.
        prints_table: Whether the caller prints the protocol's table, so that a mistake in its definition is an error.
        format_command: Formats the running command with other paths, for advice.

    Returns:
        The planned work, and a summary of its execution. The summary is None for a dry run.
    """
    refuse_ignored_score_settings(options)
    options, videos = follow_origin(options)
    if not videos and not selects_stored_videos(options):
        if progress is not None and not open_store(options.out).exists():  # Stored scores may need no device any more.
            check_scoring_device(options, use_fetched=True)
        paths = add_reference_paths(expand_folder_globs(options.paths), options.reference)
        requirements = read_prompt_requirements(options.profile, options.out) if options.prompts else None
        videos = collect(
            paths,
            options.prompts,
            options.manifest,
            options.score_prompt,
            options.names,
            options.switch_every,
            requirements,
            format_command or format_plain_command,
        )
    work = prepare_scoring(videos, options, use_fetched=True)
    refuse_changed_files(work.grid, work.catalog, work.store)
    check_protocol(work.grid.profile, is_fatal=prints_table)
    timings = match_timings(Path(options.timing), work.grid.cells) if options.timing else {}
    compact = progress is not None and stderr_is_terminal() and len(videos) > SCREEN_VIDEOS
    if videos:
        log_message(format_plan(work.grid, videos, compact))
    _warn_of_missing_prompts(work)
    if not options.reference:  # A distance from a reference needs no ranking.
        log_too_few_prompts(work)
    for line in summarize_reference_pairs(work.grid, work.pairs):
        log_message(line)
    if progress is None:
        return work, None

    from bench.analysis.records.imported_scores import check_imports, save_imports  # Too slow for a dry run.

    check_imports(options.imports)
    summary = execute(work, progress, is_command_line=is_command_line)
    warnings = save_chunk_times(timings, work.part.cells, work.store)
    for warning in (*warnings, *check_openings(work.part.cells, work.store)):
        log_message(f"warning: {warning}")
    save_imports(options.imports, work.store, accepts_changes=options.accept_changes)
    return work, summary


def import_scores(options: ScoreOptions, *, dry_run: bool = False) -> tuple[Store, int]:
    """Store the result files of a command that `only_imports`. Return the results folder and the number of files."""
    from bench.analysis.records.imported_scores import check_imports, save_imports

    store = open_stored_videos(options)
    check_imports(options.imports)
    return store, save_imports(options.imports, store, accepts_changes=options.accept_changes, dry_run=dry_run)


def _warn_of_missing_prompts(work: PreparedWork) -> None:
    """Warn if `--metrics` names metrics that need prompts, and no video has one."""
    names = [name for name in work.grid.named_metrics if name in metrics_for_question("prompt")]
    if names and work.grid.cells and not any(cell.prompt.text for cell in work.grid.cells):
        log_message(f"warning: no video has a prompt, so {join_words(names)} cannot be scored. Pass --prompts FILE")
