"""Write the captions of the filmstrip and of the plots that are one column wide, as comments for the LaTeX files.

The tables are written before the figures, and also without them. A caption therefore follows from the report alone.
"""

from collections.abc import Sequence

from bench._system.console import count_noun
from bench.analysis.temporal.derived_scores import source_metric
from bench.report_content.sections.report import Report
from bench.report_content.sentences.scope import describe_prompt_count, describe_toys
from bench.report_content.sentences.unfinished import describe_unfinished
from bench.reporting.figures.curves_caption import format_caption_comment
from bench.reporting.figures.filmstrip import FILMSTRIP_FILE
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.stability import DEGRADATION, STABLE_TIME

BANDS = "Any shaded band is a 95% confidence interval."


def write_figure_captions(report: Report, strips: Sequence[Sequence[Record]]) -> str:
    """Return the captions that follow the main table.

    Args:
        report: The report, arranged for figures.
        strips: The videos of each prompt of the filmstrip.
    """
    prompts = describe_prompt_count(report.results)
    comments = []
    if report.stability:
        text = (
            f"The fraction of each model's videos that have not yet failed the automatic checks, for {prompts} "
            f"(Kaplan-Meier estimate). A tick marks videos that end without a failure. {BANDS}"
        )
        comments.append(_format_comment(report, "survival.pdf", text))
    comments += [_describe_windows(report, own) for own in _list_timed_metrics(report) if own.name == DEGRADATION]
    if report.training_curves:
        text = f"The mean scores of each training step, for {prompts}. {BANDS}"
        comments.append(_format_comment(report, "figures/training.pdf", text, report.columns))
    if strips[0]:
        subject = "the same prompt" if len(strips) == 1 else f"each of {count_noun(len(strips), 'prompt')}"
        text = f"Frames of one video per model for {subject}, at the same times."
        comments.append(_format_comment(report, FILMSTRIP_FILE, text))
    return "".join(comments)


def write_window_captions(report: Report) -> str:
    """Return the captions of the other metrics over time, which follow the table of all metrics."""
    return "".join(_describe_windows(report, own) for own in _list_timed_metrics(report) if own.name != DEGRADATION)


def _list_timed_metrics(report: Report) -> list[MetricInfo]:
    """Return the metrics whose scores have values over time."""
    records = report.results.records
    with_series = {name for record in records for name, score in record.scores.items() if score.series}
    metrics = [report.by_name[metric.name] for metric in report.info.metrics if metric.name != STABLE_TIME]
    return [metric for metric in metrics if not with_series.isdisjoint({metric.name, source_metric(metric.name)})]


def _describe_windows(report: Report, metric: MetricInfo) -> str:
    text = f"{metric.title} in short time windows, averaged over {describe_prompt_count(report.results)}. {BANDS}"
    return _format_comment(report, f"figures/window-{metric.name}.pdf", text, [metric])


def _format_comment(report: Report, file: str, text: str, metrics: Sequence[MetricInfo] = ()) -> str:
    """Return a caption as a comment, with the caveats that every figure needs, since it may stand alone."""
    caveats = [
        report.shortening_note,
        describe_unfinished(report.rows, report.results),
        describe_toys(report.rows, metrics, report.results.records),
    ]
    return format_caption_comment(" ".join(filter(None, [text, *caveats])), file)
