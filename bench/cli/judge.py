"""The `judge` command: add human judgments to a results folder."""

from __future__ import annotations

from pathlib import Path

import click

from bench._system.console import print_output
from bench._system.portability import quote_argument
from bench.cli.help import Command


@click.command(
    cls=Command,
    short_help="Add human judgments to a results folder.",
    examples=["judge judgments.json --run results/scores"],
)
@click.argument("files", nargs=-1, required=True, type=click.Path(path_type=Path))
@click.option(
    "--out",
    "--run",
    "out",
    multiple=True,
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="The results folder. Repeat it if the judged report combined several. Default: the latest under results/.",
)
@click.option("--remove", is_flag=True, help="Remove the judgments in FILES instead of adding them.")
def judge(files: tuple[Path, ...], out: tuple[Path, ...], remove: bool) -> None:
    """Add the pairwise judgments in FILES, which the report's judging page exports.

    Prints each model's Bradley-Terry strength, and how well each metric agrees with the judges. With several
    results folders, the judgments are stored in the first.
    """
    from bench._system.console import escape_text
    from bench.analysis.human_eval.agreement import format_human_evaluation, summarize_judgements
    from bench.analysis.human_eval.judgements import read_judgements, remove_judgements, save_judgements
    from bench.analysis.leaderboard.report import ReportOptions, build_short_report
    from bench.analysis.records.sources import gather
    from bench.analysis.results import Results
    from bench.analysis.titles import display_title
    from bench.cli.progress import show_spinner
    from bench.reporting import write_report
    from bench.reporting.folder import shows_all_videos
    from bench.store.store import find_latest_run, open_store

    stores = [open_store(str(folder)) for folder in out or (find_latest_run(Path("results")),)]
    sources = gather(stores)
    for file in files:
        read_judgements(file, sources.records)  # Validate all files before storing any.
    for file in files:
        if remove:
            removed = sum(remove_judgements(file, store.path) for store in stores)
            click.echo(f"{removed} judgments of {escape_text(str(file))} removed")
        else:
            save_judgements(file, stores[0].path)
    report = build_short_report(Results(sources))
    agreement = summarize_judgements(report)
    if agreement is not None:
        titles = {row.method: row.title for row in report.rows}
        titles |= {column.name: display_title(column) for column in report.columns}
        print_output("\n".join(format_human_evaluation(agreement, titles)))
    if len(stores) > 1:
        runs = " ".join(quote_argument(str(store)) for store in stores)
        print_output(f"Stored in {stores[0]}. Next: python -m bench report {runs} --out FOLDER")
    else:
        options = ReportOptions(all_videos=shows_all_videos(stores[0].path / "report"))
        with show_spinner("writing tables, curves and previews"):
            page = write_report(stores[0], options=options, sources=sources)
        print_output(f"Open {page}")
