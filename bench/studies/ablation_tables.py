"""Format the tables of `bench.studies.ablations` with the same statistics as the report.

The input is a DataFrame with one row per model, prompt and seed, and one column per score.

Example:
    >>> index = pd.MultiIndex.from_product([["ours"], [*"abcd"], [0]], names=PLACE)
    >>> print(means(pd.DataFrame({"cuts": [1.0, 2.0, 3.0, 2.0]}, index)))
    | method | videos | cuts |
    |---|---|---|
    | `ours` | 4 | 2 ± 0.75 |
"""

import numpy as np
import pandas as pd

from bench.analysis.stats.intervals import summarize
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL, PairedTest, paired_tests
from bench.validation.templating import markdown_table

PLACE = ["method", "prompt_id", "seed"]
"""The index levels of the input DataFrame."""


def means(values: pd.DataFrame) -> str:
    """Return a Markdown table of each model's means, ± half the width of the 95% confidence interval."""
    methods = values.groupby("method", sort=False)
    table = methods.size().to_frame("videos").join(methods.agg(_mean))
    return markdown_table(table.rename("`{}`".format))


def _mean(values: pd.Series[float]) -> str:
    summary = summarize(values.tolist(), values.index.get_level_values("prompt_id").tolist())
    margin = "" if summary.low is None or summary.high is None else f" ± {(summary.high - summary.low) / 2:.2g}"
    return "–" if summary.mean is None else f"{summary.mean:.3g}{margin}"


def differences(values: pd.DataFrame) -> str:
    """Return a Markdown table of each model's paired differences from the first model.

    The p-values come from sign-flip tests over prompts and are Holm-corrected within each column. A star marks
    p < 0.05. Each confidence interval inverts its test, so it excludes zero only for a significant difference.
    """
    first, *others = values.index.unique("method")
    table = pd.DataFrame(index=pd.Index(others, name=f"minus `{first}`"))
    for name, column in values.items():
        wide = column.unstack("method")
        reference = np.repeat([wide[first].to_numpy()], len(others), axis=0)
        tests = paired_tests(wide[others].to_numpy().T, reference, wide.index.get_level_values("prompt_id").tolist())
        table[name] = [_difference(test) for test in tests]
    return markdown_table(table.rename("`{}`".format))


def _difference(test: PairedTest) -> str:
    if test.difference is None or test.p_holm is None:
        return "–"
    interval = "" if test.low is None or test.high is None else f" [{test.low:.3g}, {test.high:.3g}]"
    return f"{test.difference:+.3g}{interval}, p {test.p_holm:.2g}{'*' if test.p_holm < SIGNIFICANCE_LEVEL else ''}"
