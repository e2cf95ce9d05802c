"""The LaTeX of a blind review: a table of its own, and the cells and the caption that other tables share."""

from bench.analysis.leaderboard.content import Report
from bench.analysis.ranking.precision import format_value
from bench.analysis.scorecard.card import NO_VALUE, ScorecardRow
from bench.analysis.scorecard.review import COMBINATION_RULE, ReviewSummary
from bench.analysis.sentences.signs import LEGEND, LOWER_BOUND
from bench.reporting.renderers.tex_layout import TexRow, TexTable
from bench.reporting.renderers.tex_source import escape_latex
from bench.reporting.tables.formatting import format_model_name, format_score
from metrics.failures.time_to_failure import TIME_TO_FAILURE


def build_review_tables(report: Report, main_label: str) -> list[TexTable]:
    """Return a list with the reviewed and the automatic failures of the same videos. Empty without a review."""
    review = report.review
    if review is None or not review.rows:
        return []
    headers = ["Failed", "Time to failure", "95% interval"]
    units = ["review", "review (s) ↑", "review"]
    if review.automatic_rows:
        headers += ["Failed", "Time to failure"]
        units += ["automatic", "automatic (s) ↑"]
    lines: list[TexRow] = []
    for row in report.rows:
        reviewed = review.rows.get(row.method)
        if reviewed is None:
            continue
        interval = format_score(reviewed.model, TIME_TO_FAILURE).interval or NO_VALUE
        line = [escape_latex(format_model_name(row)), *_format_failures(reviewed), escape_latex(interval)]
        if review.automatic_rows:
            line += _format_failures(review.automatic_rows.get(row.method))
        lines.append(line)
    sentences = [describe_review(review), review.agreement]
    if any(LOWER_BOUND in row.time_text for row in (*review.rows.values(), *review.automatic_rows.values())):
        sentences.append(LEGEND[LOWER_BOUND])
    caption = escape_latex(" ".join(filter(None, sentences)))
    return [TexTable(caption, headers, [("", lines)], label=f"{main_label}-review", units=units, is_plain=True)]


def _format_failures(row: ScorecardRow | None) -> list[str]:
    return [escape_latex(NO_VALUE)] * 2 if row is None else [row.failed_text, format_mean_time(row)]


def format_mean_time(row: ScorecardRow) -> str:
    """Return the source of a model's mean time to failure, which is bold if it has or shares the lead."""
    if row.stability is None:
        return escape_latex(NO_VALUE)
    time = format_value(row.stability.restricted_mean.seconds)
    if row.leads:
        time = rf"\textbf{{{time}}}"
    if row.stability.is_censored:
        time = rf"{escape_latex(LOWER_BOUND)}\,{time}"
    return time


def describe_review(review: ReviewSummary) -> str:
    """Return the sentences of a caption that say what the reviewed values rest on, as plain text."""
    sentences = [f"The reviewed values come from a blind review ({review.scope})."]
    if any(len(video.answers) > 1 for video in review.reviews.videos):
        sentences.append(COMBINATION_RULE)
    if any(row.leads for row in review.rows.values()):
        sentences.append("A bold reviewed time has or shares a significant lead.")
    return " ".join(sentences)
