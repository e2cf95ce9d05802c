"""The tables of docs/studies/ablations.md, from a frame with a row per method, prompt and seed, and a column per score.

Example:
    >>> index = pd.MultiIndex.from_product([["ours"], [*"abcd"], [0]], names=PLACE)
    >>> print(means(pd.DataFrame({"cuts": [1.0, 2.0, 3.0, 2.0]}, index)))
    | method | videos | cuts |
    |---|---|---|
    | `ours` | 4 | 2 ± 0.75 |
"""

from __future__ import annotations

import numpy as np
import pandas as pd

from bench.analysis.stats.intervals import summarize
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL, PairedTest, paired_tests
from bench.validation.markdown import markdown_table

PLACE = ["method", "prompt_id", "seed"]
"""Levels of the index."""


def means(values: pd.DataFrame) -> str:
    """Returns the means of every method with half the width of their 95 % intervals, as Markdown."""
    methods = values.groupby("method", sort=False)
    table = methods.size().to_frame("videos").join(methods.agg(_mean))
    return markdown_table(table.rename("`{}`".format))


def _mean(values: pd.Series[float]) -> str:
    found = summarize(values.tolist(), values.index.get_level_values("prompt_id").tolist())
    half = "" if found.low is None or found.high is None else f" ± {(found.high - found.low) / 2:.2g}"
    return "–" if found.mean is None else f"{found.mean:.3g}{half}"


def differences(values: pd.DataFrame) -> str:
    """Returns how each method differs from the first on the videos both have: mean, interval, corrected p.

    p is of the sign-flip test over prompts, corrected by Holm's method within a column; a star marks p < 0.05.
    """
    first, *others = values.index.unique("method")
    table = pd.DataFrame(index=pd.Index(others, name=f"minus `{first}`"))
    for name, column in values.items():
        wide = column.unstack("method")
        base = np.repeat([wide[first].to_numpy()], len(others), axis=0)
        tests = paired_tests(wide[others].to_numpy().T, base, wide.index.get_level_values("prompt_id").tolist())
        table[name] = [_difference(test) for test in tests]
    return markdown_table(table.rename("`{}`".format))


def _difference(test: PairedTest) -> str:
    if test.difference is None or test.p_holm is None:
        return "–"
    ends = "" if test.low is None or test.high is None else f" [{test.low:.3g}, {test.high:.3g}]"
    return f"{test.difference:+.3g}{ends}, p {test.p_holm:.2g}{'*' if test.p_holm < SIGNIFICANCE_LEVEL else ''}"
