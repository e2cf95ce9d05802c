"""Measure how well each metric orders the models as the judges do."""

from collections.abc import Mapping

from bench.human_eval.bradley_terry import Strength, pairwise_accuracy
from bench.report_content.sections.report import Report


def measure_metric_agreement(report: Report, strengths: Mapping[str, Strength]) -> dict[str, float]:
    """Return the pairwise accuracy of each metric that has a direction and tells some of the judged models apart."""
    human_scores = {method: strength.value for method, strength in strengths.items()}
    agreements = {}
    for column in report.columns:
        if column.better == "neither":
            continue
        sign = 1.0 if column.better == "higher" else -1.0
        metric_scores = {}
        for row in report.rows:
            mean = row.scores[column.name].mean
            if mean is not None and row.method in strengths and row.is_compared_on(column.name):
                metric_scores[row.method] = sign * mean
        accuracy = pairwise_accuracy(human_scores, metric_scores)
        if accuracy is not None and len(set(metric_scores.values())) > 1:
            agreements[column.name] = accuracy
    return agreements
