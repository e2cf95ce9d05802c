"""The mean rank of models over several columns, and whether its leader survives resampling the prompts.

All values are losses: lower is better.

Example: equal values share their ranks.
    >>> average_ranks(np.array([[1.0, 0.0], [2.0, 0.0], [3.0, 5.0]])).tolist()
    [1.25, 1.75, 3.0]
"""

from collections.abc import Sequence

import numpy as np
import pandas as pd

from bench.analysis.stats.intervals import RESAMPLES, Array
from bench.analysis.stats.significance import MIN_MEAN_RANK_PROMPTS

CLEAR_FRACTIONS = {MIN_MEAN_RANK_PROMPTS: 1.0, 10: 0.999, 25: 0.995}
"""The fraction of the resamples that a clear leader wins alone, by the least number of prompts.

The usual 97.5 % would give two equal models a clear leader in more than 5 % of the runs, because resampling
underestimates the spread of few prompts, of rare cuts, and of scores with outliers.
"""


def average_ranks(losses: Array) -> Array:
    """Return the mean ranks [models, ...] of losses [models, columns, ...]. A model with a NaN gets no mean rank."""
    ranks = pd.DataFrame(losses.reshape(len(losses), -1)).rank().to_numpy()
    mean_ranks: Array = ranks.reshape(losses.shape).mean(axis=1)
    return mean_ranks


def survives_resampling(losses: Array, prompts: Sequence[int], leader: int) -> bool | None:
    """Return whether a model has the best mean rank alone in nearly all resamples. None if there are too few prompts.

    The leader meets each rival on the videos that both have, so that it gains nothing by failing on hard prompts.

    Args:
        losses: [models, columns, videos] The scores, aligned by prompt and seed, with NaN where missing.
        prompts: [videos] The prompt of each video. The videos of a prompt are resampled together.
        leader: The index of the model.
    """
    is_scored = np.isfinite(losses)
    with_mean_rank = [model for model, columns in enumerate(is_scored) if columns.any(axis=1).all()]
    rivals = [model for model in with_mean_rank if model != leader]
    # The scores determine the order of the prompts, so that the order of a prompt list cannot change the result.
    sums = _sum_by_prompt(losses, prompts)
    order = np.lexsort(sums.reshape(-1, sums.shape[-1]))
    weights = np.random.default_rng(0).multinomial(len(order), np.full(len(order), 1 / len(order)), RESAMPLES).T

    wins = np.ones(RESAMPLES, dtype=bool)
    num_prompts = len(order)
    for rival in rivals:
        is_counted = is_scored & is_scored[leader] & is_scored[rival]
        sums = _sum_by_prompt(np.where(is_counted, losses, 0.0), prompts)[..., order]
        counts = _sum_by_prompt(is_counted.astype(np.float64), prompts)[..., order]
        num_prompts = min(num_prompts, *np.count_nonzero(counts[leader], axis=1))
        with np.errstate(invalid="ignore"):
            means = (sums @ weights) / (counts @ weights)
        ranks = average_ranks(means.astype(np.float32))  # Rounding errors must not break a tie.
        wins &= ranks[leader] < ranks[rival]

    fractions = [fraction for fewest, fraction in CLEAR_FRACTIONS.items() if num_prompts >= fewest]
    return bool(wins.mean() >= min(fractions)) if fractions else None


def _sum_by_prompt(values: Array, prompts: Sequence[int]) -> Array:
    """Reduce [models, columns, videos] to [models, columns, prompts]. A prompt with only NaN keeps it."""
    by_video = pd.DataFrame(values.reshape(-1, len(prompts)).T)
    sums: Array = by_video.groupby(np.array(prompts)).sum(min_count=1).to_numpy()
    return sums.T.reshape(*values.shape[:-1], -1)
