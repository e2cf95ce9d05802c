"""Rank the models with each variant of `degradation`, to show how much the seconds and the order depend on it."""

from dataclasses import replace

import pandas as pd

from bench.analysis.dataframes.comparisons import significant_pairs
from bench.analysis.loader import LoadedResults
from bench.analysis.records.sources import Sources
from bench.config.degradation_default import VARIANT_METRICS
from bench.report_content.sections.build import build_run_report
from bench.store.records import Record
from metrics.failures.time_to_failure import TIME_TO_FAILURE
from metrics.stability.variants import BUNDLED, DINOV2, LABELS, view_variant


def compare_variants(sources: Sources) -> pd.DataFrame:
    """Return each model's mean time to failure by variant, with the significant pairs and how many DINOv2 reverses."""
    rows = {}
    winners_and_losers = {}
    for variant in (DINOV2, *BUNDLED):
        records = tuple(_select_variant(record, variant) for record in sources.records)
        report = build_run_report(LoadedResults(replace(sources, records=records)))
        tests = report.comparisons[report.comparisons["metric"] == TIME_TO_FAILURE.name]
        pairs = {
            (test.first, test.second) if test.difference > 0 else (test.second, test.first)
            for test in significant_pairs(tests).itertuples()
        }
        winners_and_losers[variant] = pairs
        rows[LABELS[variant]] = {
            **{row.model.title: row.time_text for row in report.scorecard.rows},
            "significant pairs": f"{len(pairs)} of {len(tests)}",
            "reversed": str(sum((loser, winner) in winners_and_losers[DINOV2] for winner, loser in pairs)),
        }
    return pd.DataFrame.from_dict(rows, orient="index").rename_axis("variant")


def _select_variant(record: Record, variant: str) -> Record:
    scores = dict(record.scores)
    for name in scores.keys() & set(VARIANT_METRICS):
        scores[name] = scores[name].with_score(view_variant(scores[name], variant))
    return replace(record, scores=scores)
