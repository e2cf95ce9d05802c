"""Measure how many of the differences in Table 1's metrics `compare` still finds on a few of a run's prompts."""

from collections import Counter
from collections.abc import Sequence
from itertools import combinations, product

import numpy as np

from bench.analysis.dataframes.comparisons import pair_scores, prompt_codes
from bench.analysis.loader import load_results
from bench.analysis.metric_names import MAWE
from bench.analysis.protocols.published_table_1 import find_published_row
from bench.analysis.records.comparison_scores import add_derived_metrics
from bench.analysis.results import Results
from bench.analysis.stats.joint_test import PairedScores
from bench.gate.gate import CompareOptions, choose_metrics
from bench.gate.measurements import measure_differences
from bench.store.bundles import open_records

RANKED_METRICS = (MAWE, "scuts", "clip")
SUBSET_SIZES = (6, 12)
SUBSETS_PER_PAIR = 30


def find_differences(
    scores: Sequence[PairedScores], prompts: Sequence[int], subset: Sequence[int]
) -> set[tuple[str, bool]]:
    """Return each of `RANKED_METRICS` that differs significantly on some prompts, and whether that is a loss."""
    is_kept = np.isin(prompts, subset)
    kept = [PairedScores(paired.metric, paired.old[is_kept], paired.new[is_kept]) for paired in scores]
    rows = measure_differences(kept, np.array(prompts)[is_kept].tolist())
    return {(row.metric.name, row.loss > 0) for row in rows if row.is_significant and row.metric.name in RANKED_METRICS}


def tabulate_findings(run: str) -> str:
    """Return the fraction of the differences on all prompts and metrics that random subsets find, as Markdown."""
    results = Results(add_derived_metrics(load_results([open_records(run)]).whole))
    ranked = choose_metrics(results, CompareOptions(metrics=RANKED_METRICS))
    every_metric = choose_metrics(results, CompareOptions())
    families = {f"All {len(every_metric)}": every_metric, "Table 1's three": ranked}
    models = [method for method in results.info.methods if find_published_row(method).values]
    prompts = prompt_codes(results.scores)

    rng = np.random.default_rng(0)
    num_differences = 0
    found: Counter[tuple[str, int]] = Counter()
    for pair in combinations(models, 2):
        scores = {metric.name: pair_scores(results.scores, metric, pair, results.durations) for metric in every_metric}
        differences = find_differences(list(scores.values()), prompts, subset=prompts)
        num_differences += len(differences)
        for size, _ in product(SUBSET_SIZES, range(SUBSETS_PER_PAIR)):
            subset = rng.choice(np.unique(prompts), size, replace=False).tolist()
            for name, family in families.items():
                tested = [scores[metric.name] for metric in family]
                found[name, size] += len(differences & find_differences(tested, prompts, subset))

    lines = ["| Tested metrics | " + " | ".join(f"{size} prompts" for size in SUBSET_SIZES) + " |", "|---|---:|---:|"]
    for name in families:
        cells = [f"{found[name, size] / SUBSETS_PER_PAIR / num_differences:.0%}" for size in SUBSET_SIZES]
        lines.append(f"| {name} | {' | '.join(cells)} |")
    return "\n".join([f"{len(models)} models have {num_differences} significant differences.", "", *lines])
