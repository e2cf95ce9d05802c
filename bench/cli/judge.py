"""The command `judge`: adds exported judgements to a run."""

from __future__ import annotations

import shlex
from pathlib import Path

import click

from bench._system.console import print_output


@click.command()
@click.argument("files", nargs=-1, required=True, type=click.Path(path_type=Path))
@click.option(
    "--out",
    multiple=True,
    type=click.Path(path_type=Path),
    help="Folder of the run; once for each run of a page of several. Default: the latest under results/.",
)
@click.option("--remove", is_flag=True, help="Take the answers in FILES out of the run again.")
def judge(files: tuple[Path, ...], out: tuple[Path, ...], remove: bool) -> None:
    """Add exported judgements (FILES) to a run: Bradley-Terry strengths, and how well each metric agrees.

    Judgements of a page of several runs are kept in the first one.
    """
    from bench._system.console import escape_text
    from bench.analysis.human_eval.agreement import format_human_evaluation, summarize_judgements
    from bench.analysis.human_eval.judgements import read_judgements, remove_judgements, save_judgements
    from bench.analysis.leaderboard.report import build_short_report
    from bench.analysis.results import Results
    from bench.analysis.sources import gather
    from bench.cli.progress import show_spinner
    from bench.reporting import write_report
    from bench.store.store import find_latest_run, open_store

    stores = [open_store(str(folder)) for folder in out or (find_latest_run(Path("results")),)]
    sources = gather(stores)
    for file in files:
        read_judgements(file, sources.records)  # all of them are sound before any is kept
    for file in files:
        if remove:
            removed = sum(remove_judgements(file, store.path) for store in stores)
            click.echo(f"{removed} judgements of {escape_text(str(file))} removed")
        else:
            save_judgements(file, stores[0].path)
    report = build_short_report(Results(sources))
    found = summarize_judgements(report)
    if found is not None:
        titles = {row.method: row.title for row in report.rows} | {c.name: c.title for c in report.columns}
        print_output("\n".join(format_human_evaluation(found, titles)))
    if len(stores) > 1:
        runs = " ".join(shlex.quote(str(store)) for store in stores)
        print_output(f"Kept in {stores[0]}. Next: python -m bench report {runs} --out FOLDER")
    else:
        with show_spinner("writing tables, curves and previews"):
            page = write_report(stores[0], sources=sources)
        print_output(f"Open {page}")
