"""Write the captions of the stability curves. They explain the signs, so that the figures need no printed notes."""

from collections.abc import Sequence

import pandas as pd

from bench._system.console import join_words
from bench.analysis.metric_names import MAWE
from bench.analysis.temporal.survival_times import read_record_stability
from bench.report_content.sections.report import Report
from bench.report_content.sections.stability_curves import WindowCurves, find_shared_seconds
from bench.report_content.sentences.caveats import warn_of_unknown_words
from bench.report_content.sentences.formulas import cite_formulas
from bench.report_content.sentences.scope import describe_prompt_count, describe_toys
from bench.report_content.sentences.signs import DOUBTFUL_START_LEGEND, LEGEND, OWN_START
from bench.report_content.sentences.unfinished import describe_unfinished
from bench.reporting.figures.frames_over_time import VideoCurves
from bench.reporting.figures.style import MAX_INTERVALS, shows_interval
from bench.reporting.renderers.tex_source import escape_latex
from bench.reporting.tables.formatting import explain_unranked
from metrics.api import MetricInfo


def write_windows_caption(report: Report, curves: WindowCurves, logarithmic: Sequence[MetricInfo] = ()) -> str:
    """Return the caption of `curves.pdf` and `curves-column.pdf`.

    Args:
        report: The report, arranged for figures.
        curves: The content of the figure.
        logarithmic: The metrics with a logarithmic axis.
    """
    rows = report.curve_rows
    metrics, points = curves.metrics, curves.tabulate_drawn()
    opening = _describe_means(report, metrics, "in consecutive time windows")
    sentences = [opening, *curves.notes, *_describe_axes(logarithmic)]
    for metric in metrics:
        if metric.name == MAWE:
            sentences.append(
                f"{metric.title} is a ratio of means, so its windows need not average to the table's value."
            )
    if find_shared_seconds(report.results):
        sentences.append("Shaded: the shared first chunk.")

    with_interval = set(points.loc[points["low"].notna(), "method"])
    with_bars = [row for row in rows if row.method in with_interval and shows_interval(report, row.method, len(rows))]
    if with_bars:
        whose = f" of {with_bars[0].title}" if len(rows) > MAX_INTERVALS else ""
        sentences.append(f"Bars: 95% confidence intervals{whose}, clipped to the axes.")
    if 1 < len(rows) <= MAX_INTERVALS:
        sentences.append("Models are offset within each window.")
    return " ".join([*sentences, *_list_shared_sentences(report, metrics, points)])


def write_cumulative_caption(
    report: Report, metrics: Sequence[MetricInfo], points: pd.DataFrame, logarithmic: Sequence[MetricInfo] = ()
) -> str:
    """Return the caption of `curves-cumulative.pdf`, given its points with their column `is_partial`."""
    opening = _describe_means(report, metrics, "on the first n frames")
    return " ".join([opening, *_describe_axes(logarithmic), *_list_shared_sentences(report, metrics, points)])


def _describe_axes(logarithmic: Sequence[MetricInfo]) -> list[str]:
    return [f"The axis of {metric.title} is logarithmic." for metric in logarithmic]


def _describe_means(report: Report, metrics: Sequence[MetricInfo], windows: str) -> str:
    titles = join_words([metric.title for metric in metrics])
    basis = "as means over" if any(row.ok > 1 for row in report.rows) else "for"
    return f"{titles} {windows}, {basis} {describe_prompt_count(report.results)}."


def _list_shared_sentences(report: Report, metrics: Sequence[MetricInfo], points: pd.DataFrame) -> list[str]:
    rows = report.curve_rows
    sentences = [report.shortening_note, report.length_note, cite_formulas(metrics, report.results.records)]
    if points["is_partial"].any():
        sentences.append("Hollow markers: some videos have no value.")
    if any(row.broken for row in rows):
        sentences.append("A broken video counts as no better than the worst intact one.")
    if any(row.own_start for row in rows):
        sentences.append(DOUBTFUL_START_LEGEND if any(row.has_doubtful_start for row in rows) else LEGEND[OWN_START])
    sentences.append(explain_unranked(rows))
    sentences.append(describe_unfinished(report.rows, report.results))
    sentences.append(describe_toys(rows, metrics, report.results.records))
    sentences += (note.caption for note in warn_of_unknown_words(rows, metrics, report.results.records))
    return list(filter(None, sentences))


def write_over_time_caption(report: Report, curves: VideoCurves) -> str:
    """Return the caption of `over-time.pdf`, given the report as it is arranged for figures."""
    sentences = [
        "Frames of one video per model for the same prompt, each centered on its time.",
        f"Below: {curves.metric.title} of these videos in sliding windows.",
    ]
    if any(stability and stability.onset is not None for stability in map(read_record_stability, curves.videos)):
        sentences.append("An arrowhead marks a video's first failure, as found by the automatic checks.")
    rows = [row for row in report.rows if row.method in {video.method for video in curves.videos}]
    sentences += [report.shortening_note, describe_toys(rows, [curves.metric], curves.videos)]
    return " ".join(filter(None, sentences))


def format_caption_comment(caption: str, files: str = "curves.pdf and curves-column.pdf") -> str:
    """Return the caption of a figure as a comment for the LaTeX file of its table."""
    return f"% Caption for {files}:\n% {escape_latex(caption)}\n"
