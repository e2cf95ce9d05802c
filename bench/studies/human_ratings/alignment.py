"""Compare CLIP scores with the rated alignment, across prompts and between the clips of one prompt."""

from itertools import combinations

import numpy as np
import pandas as pd

from bench.analysis.stats.intervals import Array, bootstrap_statistic
from bench.validation.correlation import spearman_correlation


def compare_clip_scores(ours: pd.Series[float], published: pd.Series[float], ratings: pd.Series[float]) -> pd.DataFrame:
    """Return a row for our scores, for FETV's on the same clips, and for FETV's on all clips.

    All arguments have the index (model, prompt_id). Brackets are 95 % confidence intervals over prompts.
    """
    rows = {
        "`clip`": _summarize_agreement(ours, ratings),
        "FETV's CLIPScore, same clips": _summarize_agreement(published.loc[ours.index], ratings),
        "FETV's CLIPScore, all clips": _summarize_agreement(published, ratings),
    }
    return pd.DataFrame(rows).T.rename_axis("Score")


def count_agreeing_pairs(scores: Array, ratings: Array) -> tuple[Array, Array]:
    """Return each prompt's number of pairs that the scores order as the ratings do, and of pairs with unequal ratings.

    Both arguments are [prompts, models], with NaN for a missing score. A pair with equal scores counts half.
    """
    first, second = np.transpose(list(combinations(range(scores.shape[1]), 2)))
    score_order = np.sign(scores[:, first] - scores[:, second])
    rating_order = np.sign(ratings[:, first] - ratings[:, second])
    is_counted = (rating_order != 0) & np.isfinite(score_order)
    agreement = (1 + score_order * rating_order) / 2
    return agreement.sum(axis=1, where=is_counted), is_counted.sum(axis=1, dtype=float)


def _summarize_agreement(scores: pd.Series[float], ratings: pd.Series[float]) -> dict[str, str]:
    score_table = scores.unstack("model").to_numpy()
    rating_table = ratings.loc[scores.index].unstack("model").to_numpy()
    num_prompts = len(score_table)
    num_agreeing, num_pairs = count_agreeing_pairs(score_table, rating_table)

    def compute_correlations(samples: Array) -> Array:
        selections = (np.repeat(np.arange(num_prompts), counts) for counts in samples.astype(int))
        return np.array([spearman_correlation(score_table[i].ravel(), rating_table[i].ravel()) for i in selections])

    def compute_fractions(samples: Array) -> Array:
        fractions: Array = (samples @ num_agreeing) / (samples @ num_pairs)
        return fractions

    statistics = {"Spearman's correlation": compute_correlations, "Pairs in the rated order": compute_fractions}
    row = {"Clips": f"{len(scores):,}"}
    for title, statistic in statistics.items():
        (value,) = statistic(np.ones((1, num_prompts)))
        low, high = bootstrap_statistic(statistic, num_prompts)
        row[title] = f"{value:.2f}" if low is None else f"{value:.2f} [{low:.2f}, {high:.2f}]"
    return row
