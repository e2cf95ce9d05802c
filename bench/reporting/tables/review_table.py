"""The table of a blind review, beside the automatic checks of the same videos."""

from dataclasses import replace

from bench.analysis.ranking.marks import Ranking
from bench.report_content.scorecard.review_summary import COMBINATION_RULE, ReviewSummary
from bench.report_content.sections.report import Report
from bench.report_content.sentences.notes import make_remarks
from bench.reporting.tables.formatting import format_score
from bench.reporting.tables.mean_scores import list_standing_warnings
from bench.reporting.tables.scorecard_table import format_times
from bench.reporting.tables.table import MODEL_COLUMN, Cell, Column, Row, Table
from bench.store.reviews import REVIEW_KINDS
from metrics.failures.time_to_failure import TIME_TO_FAILURE


def build_review_tables(report: Report, name: str = "review") -> list[Table]:
    """Return a list with the reviewed and the automatic failures. Empty without a finished prompt."""
    review = report.review
    if review is None or not review.rows:
        return []

    rows = [Row(row.method, [Cell(row.title)]) for row in report.ordered_rows if row.method in review.rows]
    notes = [*make_remarks(review.agreement, in_caption=True), *list_standing_warnings(report)]
    table = Table(name, "Blind review", [MODEL_COLUMN], {"": rows}, caption=describe_review(review), notes=notes)

    times = format_times(review.rows, review.ranking)
    for method, row in review.rows.items():
        times[method] = replace(times[method], interval=format_score(row.model, review.ranking, detailed=True).interval)
    legend = "Brackets: 95% confidence interval." if any(cell.interval for cell in times.values()) else ""
    unranked_times = format_times(review.automatic_rows, Ranking(TIME_TO_FAILURE))
    for source, own_rows, own_times in (
        ("review", review.rows, times),
        ("checks", review.automatic_rows, unranked_times),
    ):
        failures = {method: Cell(row.failed_text) for method, row in own_rows.items()}
        table = table.add_column(Column("Faulty", unit=source), failures)
        table = table.add_column(Column("Mean time", "higher", unit=source, legend=legend), own_times)

    kinds = {}
    for method, row in review.rows.items():
        if causes := row.stability.causes if row.stability else {}:
            kinds[method] = Cell(", ".join(f"{REVIEW_KINDS[kind]} ({count})" for kind, count in causes.items()))
    return [table.add_column(Column("First failures", unit="review", is_text=True), kinds)]


def describe_review(review: ReviewSummary) -> str:
    """Return the sentences of a caption on the size and the rule of a blind review."""
    sentence = f"The reviewed values come from a blind review ({review.scope})."
    has_shared_videos = any(len(video.answers) > 1 for video in review.reviews.videos)
    return f"{sentence} {COMBINATION_RULE}" if has_shared_videos else sentence
