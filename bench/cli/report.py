"""The `report` command: write the report of one or more results folders."""

from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any

import click

from bench._system.console import join_words, log_message, print_output
from bench._system.portability import quote_argument
from bench.cli.help import Command
from bench.cli.options import (
    OUTPUT,
    details_option,
    grouped_option,
    import_option,
    none_to_empty,
    plugin_option,
)

# Headings in `--help`.
RESULT_FILES = "Result files without videos"
VIDEOS = "Videos"
TABLES = "Tables"
PAGE = "Page and figures"
STUDIES = "Blind studies"


def _parse_numbers(
    kind: click.IntRange | click.FloatRange, context: click.Context, option: click.Parameter, text: str | None
) -> list[float]:
    """Convert the value of an option that takes one number, or several that are separated by commas."""
    numbers: list[Any] = [] if text is None else text.split(",")
    return [kind.convert(number, option, context) for number in numbers]


@click.command(
    cls=Command,
    short_help="Write Table 1 or a scorecard, with curves and an HTML page.",
    examples=[
        "report",
        "report results/scores",
        "report results/ablation --baseline base",
        "report results/scores --pair ours-a base-a --pair ours-b base-b",
        "report results/ours results/baselines --out comparison",
        "report --profile vbench-long-quality eval/* --out tables",
        "report results/scores --metrics time_to_failure,scuts --highlight ours --filmstrip 'red balloon'",
    ],
)
@click.argument("runs", nargs=-1)
@click.option(
    "--out",
    metavar="DIR",
    help="The output directory; required for several RUNS, a bundle or --profile. Otherwise, without RUNS: the results "
    "folder to report on.",
)
@click.option(
    "--methods",
    default="",
    metavar="A,B=TITLE",
    help="Models to show, in order, with optional titles, or groups such as table1. Default: all.",
)
@click.option(
    "--metrics", default="", metavar="A,B=TITLE", help="Metrics to show, in order, with optional titles. Default: all."
)
@click.option(
    "--sort",
    default="",
    metavar="METRIC",
    help="Order the rows by this metric or total. Default: the paper's order in Table 1, and otherwise the time to "
    "failure.",
)
@click.option("--highlight", default="", metavar="MODEL", help="A model to emphasize in the tables and figures.")
@grouped_option(
    RESULT_FILES,
    "--profile",
    default="",
    metavar="NAME",
    help="Build this protocol's table from result files alone. Each of RUNS is then a folder with one model's files, "
    "and --import adds further models.",
)
@grouped_option(
    RESULT_FILES,
    "--names",
    default="",
    metavar="PATTERN",
    help="With --profile: how the videos' file names identify prompts and samples, as in `score`. {model} splits the "
    "files into models, and may also stand for a folder, as in '{model}/{prompt}-{seed}'. Default: detected.",
)
@grouped_option(
    VIDEOS,
    "--prompts",
    default="",
    metavar="LIST|shared",
    help="Limit every row to the prompts of this list or, with 'shared', to those that all models have. Default: all.",
)
@grouped_option(
    VIDEOS,
    "--frames",
    callback=partial(_parse_numbers, click.IntRange(min=2)),
    metavar="N,...",
    help="Compare only the first N frames of each video. The scores come from the stored series. With several "
    "lengths, the protocol's table and paper-table.tex get a block for each, and by-length.tex puts them side by side.",
)
@grouped_option(
    VIDEOS,
    "--seconds",
    callback=partial(_parse_numbers, click.FloatRange(min=0, min_open=True)),
    metavar="S,...",
    help="The same in seconds, such as 30,60,120. Use this instead of --frames if the frame rates differ. With "
    "--profile, {seconds} in each path stands for the length, as in 'eval/{seconds}s/*'.",
)
@grouped_option(
    VIDEOS,
    "--all-runs",
    is_flag=True,
    help="Include the videos that are not shown, such as a sweep's earlier settings. Default: the latest settings.",
)
@grouped_option(
    VIDEOS,
    "--accept-changes",
    is_flag=True,
    help="Show the stored scores of videos that have changed since they were scored, and test models against each "
    "other although a file that they share was edited between their runs. For a bundle or a read-only "
    "run, also confirm the files of --import. Nothing is recorded.",
)
@grouped_option(
    TABLES,
    "--baseline",
    default="",
    metavar="MODEL",
    help="Write an ablation table: each other model's differences from this one, with intervals and significance. "
    "One correction covers the shown models and metrics.",
)
@grouped_option(
    TABLES,
    "--pair",
    "pairs",
    nargs=2,
    multiple=True,
    metavar="MODEL BASELINE",
    help="Instead of --baseline: test only this pair. Repeatable. The ablation table gets a block per baseline, and "
    "one correction covers all pairs and shown metrics.",
)
@grouped_option(
    TABLES,
    "--by",
    default="",
    metavar="TAG",
    help="Also write by-TAG.tex, the main table with a block for each value of a tag, such as subject in "
    "subject:animal. Result files take their tags from the list of --prompts.",
)
@grouped_option(
    TABLES,
    "--columns",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="Add your own columns, such as parameters and FPS, to the main table and the ablation. FILE is a table with "
    "the column model. A header with one ↑ or ↓ gets marks. The column cite has BibTeX keys.",
)
@grouped_option(
    TABLES,
    "--drift",
    default="",
    metavar="[METRIC:]NAME",
    help="Show how much each score changes over a video, instead of the score. NAME is a definition of drift, such as "
    "start_end_15, which compares the first and the last 15 % of the frames. With METRIC, add only its drift, beside "
    "the scores.",
)
@grouped_option(
    TABLES,
    "--scale",
    type=click.Choice(["vbench"]),
    callback=none_to_empty,
    help="Normalize scores as VBench's totals do.",
)
@grouped_option(
    TABLES,
    "--label",
    default="",
    metavar="NAME",
    help="Append NAME to each LaTeX label, as in tab:ablation-NAME, so that a paper can include several reports.",
)
@grouped_option(PAGE, "--title", default="", help="The heading of the page. Default: the name of the results folder.")
@grouped_option(
    PAGE,
    "--filmstrip",
    multiple=True,
    metavar="PROMPT",
    help="A prompt to show in filmstrip.pdf: its id, some of its words, or a video's file name. Repeat it for up to "
    "four; over-time.pdf shows the first. Default: the first that most models have a video of.",
)
@grouped_option(
    PAGE,
    "--filmstrip-at",
    callback=partial(_parse_numbers, click.FloatRange(min=0)),
    metavar="S,...",
    help="The seconds at which filmstrip.pdf shows frames, such as 0,10,30,60. Default: evenly spread.",
)
@grouped_option(
    PAGE,
    "--all-videos",
    is_flag=True,
    help="Preview every video. Default: at most 24 per model, and fewer if the videos are long.",
)
@grouped_option(
    STUDIES,
    "--review-prompts",
    type=click.IntRange(min=0),
    default=0,
    metavar="N",
    help="Write blind-review.zip and blind-comparison.zip, with the videos of N random prompts, for other people to "
    "judge. Without it, only the report's page offers these studies.",
)
@grouped_option(
    STUDIES,
    "--question",
    "questions",
    multiple=True,
    metavar="TEXT",
    help="A question that the blind comparison asks about each pair, such as 'Visual quality'. Repeat it for up to "
    "five. With --highlight, only the pairs that include that model are shown. Default: which video is better.",
)
@grouped_option(
    OUTPUT,
    "--bundle",
    type=click.Path(path_type=Path),
    metavar="FILE.zip",
    help="Also pack the results, without the videos, into an archive for sharing.",
)
@grouped_option(
    OUTPUT,
    "--compact",
    is_flag=True,
    help="Omit the page, figures and previews from the bundle, and round its series. Contact sheets stay.",
)
@grouped_option(
    OUTPUT,
    "--export",
    type=click.Choice(["vbench"]),
    callback=none_to_empty,
    help="Also write the scores in VBench's format.",
)
@grouped_option(
    OUTPUT, "--tables-only", is_flag=True, help="Skip the page, figures, previews and long data files. Delete nothing."
)
@grouped_option(OUTPUT, "--xlsx", is_flag=True, help="Also write the main tables as a workbook, tables.xlsx.")
@grouped_option(OUTPUT, "--quiet", is_flag=True, help="Print only the path of the report, not its table.")
@details_option
@import_option
@plugin_option
def report(
    runs: tuple[str, ...],
    out: str | None,
    profile: str,
    names: str,
    quiet: bool,
    details: bool,
    frames: list[int],
    seconds: list[float],
    filmstrip: tuple[str, ...],
    filmstrip_at: list[float],
    **report_options: Any,
) -> None:
    """Print Table 1, and write it as an HTML page with curves and previews, and as LaTeX and CSV files.

    Videos from `score` get a scorecard of their failures instead, or the table of their protocol, such as vbench-long.

    RUNS are results folders, s3:// addresses or bundles. Several RUNS are combined in one table. The default is the
    latest folder under results/ that has a finished video. A single folder gets its report in the subdirectory report/.
    """
    from bench.report_content.sections.report_options import ReportOptions
    from bench.reporting import write_report
    from bench.reporting.interchange.blind_archives import COMPARISON_ARCHIVE, REVIEW_ARCHIVE
    from bench.reporting.terminal.file_locations import format_paths
    from bench.reporting.terminal.progress import TerminalProgress
    from bench.reporting.terminal.screen import detect_screen
    from bench.store.bundles import open_runs
    from bench.store.report_list import list_report_files

    folder = Path(out) if runs and out else None
    options = ReportOptions(**report_options).with_lengths(frames, seconds).with_filmstrip(filmstrip, filmstrip_at)
    screen = detect_screen(details=details)
    if profile or names:
        from bench.reporting.result_file_report import write_result_file_report

        with closing(TerminalProgress(screen, quiet=quiet)) as progress:
            page = write_result_file_report(profile, runs, out, options, names, progress)
        print_output(format_paths(str(page), progress.recommended, None, screen))
        return
    with open_runs(runs, out) as stores:
        with closing(TerminalProgress(screen, quiet=quiet)) as progress:
            page = write_report(*stores, folder=folder, options=options, progress=progress, inputs=runs)
            address = stores[0].upload_report(page)
        written = [] if options.tables_only else list_report_files(page.parent)
        archives = [name for name in (REVIEW_ARCHIVE, COMPARISON_ARCHIVE) if name in written]
        if archives:
            hint = f". Pass --report {quote_argument(str(folder))} when you import their answers" if folder else ""
            sized = [f"{name} ({(page.parent / name).stat().st_size / 1e6:,.1f} MB)" for name in archives]
            log_message(f"note: send reviewers only {join_words(sized, 'or')} from the report's folder{hint}")
        print_output(format_paths(str(address), progress.recommended, options.bundle, screen))
        for store in stores:
            store.raise_if_corrupt()  # The report lists corrupt files, and the exit code must show them too.
