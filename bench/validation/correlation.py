"""Rank correlation for the validation and the studies, without SciPy."""

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike


def spearman_correlation(first: ArrayLike, second: ArrayLike) -> float:
    """Return Spearman's correlation of two sequences that are paired by position.

    Pairs with a NaN are left out. The result is NaN if either sequence is constant.

    Example:
        >>> spearman_correlation([1, 2, 30, 4], [10, 30, 20, np.nan])
        0.5
    """
    pairs = pd.DataFrame({"first": np.asarray(first, float), "second": np.asarray(second, float)})
    return float(pairs.corr(method="spearman").to_numpy()[0, 1])
