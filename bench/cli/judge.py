"""The `judge` command: add a blind review or pairwise judgments to a results folder."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click

from bench._system.console import escape_text, print_output
from bench._system.portability import quote_argument
from bench.cli.help import Command

if TYPE_CHECKING:
    from bench.analysis.records.sources import Sources
    from bench.store.reviews import Review
    from bench.store.store import Store


@click.command(
    cls=Command,
    short_help="Add a blind review or pairwise judgments to the results.",
    examples=[
        "judge review-alice.json review-bob.json --run results/scores",
        "judge judgments.json --run results/scores",
    ],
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
@click.option("--remove", is_flag=True, help="Remove the answers in FILES instead of adding them.")
def judge(files: tuple[Path, ...], out: tuple[Path, ...], remove: bool) -> None:
    """Add the answers in FILES, which the report's page exports, and write the report again.

    For a blind review, prints the scorecard with the reviewed failures beside the automatic ones. For pairwise
    judgments, prints each model's Bradley-Terry strength, and how well each metric agrees with the judges.

    With several results folders, a review's answers are stored with their videos, and pairwise judgments in the first.
    """
    from bench.analysis.human_eval.judgements import read_judgements
    from bench.analysis.human_eval.review_import import check_review
    from bench.analysis.leaderboard.report import ReportOptions
    from bench.analysis.records.sources import gather
    from bench.cli.progress import show_spinner
    from bench.reporting import write_report
    from bench.reporting.folder import count_review_prompts, shows_all_videos
    from bench.store.reviews import read_review
    from bench.store.store import find_latest_run, open_store

    stores = [open_store(str(folder)) for folder in out or (find_latest_run(Path("results")),)]
    sources = gather(stores)
    reviews = {}
    pairwise_files = []
    for file in files:  # Validate all files before storing any.
        if review := read_review(file):
            check_review(file, review, sources)
            reviews[file] = review
        else:
            read_judgements(file, sources.records)
            pairwise_files.append(file)
    if pairwise_files:
        _apply_judgements(pairwise_files, stores, sources, remove=remove)
    if reviews:
        _apply_reviews(reviews, sources, remove=remove)
    if len(stores) > 1:
        runs = " ".join(quote_argument(str(store)) for store in stores)
        stored = f"Stored in {stores[0]}. " if pairwise_files else ""
        print_output(f"{stored}Next: python -m bench report {runs} --out FOLDER")
    else:
        folder = stores[0].path / "report"
        options = ReportOptions(all_videos=shows_all_videos(folder), review_prompts=count_review_prompts(folder))
        with show_spinner("writing tables, curves and previews"):
            page = write_report(stores[0], options=options, sources=sources)
        print_output(f"Open {page}")


def _apply_judgements(files: Sequence[Path], stores: Sequence[Store], sources: Sources, *, remove: bool) -> None:
    """Add or remove pairwise judgments, and print the strengths."""
    from bench.analysis.human_eval.agreement import format_human_evaluation, summarize_judgements
    from bench.analysis.human_eval.judgements import remove_judgements, save_judgements
    from bench.analysis.leaderboard.report import build_short_report
    from bench.analysis.results import Results
    from bench.analysis.titles import display_title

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


def _apply_reviews(reviews: Mapping[Path, Review], sources: Sources, *, remove: bool) -> None:
    """Add or remove the answers of blind reviews, and print the scorecard."""
    from bench.analysis.human_eval.review_import import import_review, withdraw_review
    from bench.analysis.leaderboard.report import build_run_report
    from bench.reporting.terminal.scorecard import format_scorecard
    from bench.reporting.terminal.screen import detect_screen

    screen = detect_screen(details=False)
    for file, review in reviews.items():
        outcome = withdraw_review(review, sources) if remove else import_review(review, sources)
        print_output(screen.wrap(f"{escape_text(str(file))}: {outcome}"))
    print_output("\n" + format_scorecard(build_run_report(sources).scorecard, screen, has_details_option=False))
