"""Whether a changed model is still the same one: how far its videos are from those of the untouched model.

Two runs of one model part for good after some seconds, and from then on every setting scores alike. So the windows of a
report are short at the beginning, and the whole video says least.
"""

from __future__ import annotations

from collections.abc import Iterator

import pandas as pd

from bench.analysis.results import Results
from bench.analysis.temporal.windows import SPANS
from bench.execution.reference_scoring import describe_uncompared
from metrics.reference.fidelity import IDENTICAL_PSNR

MIN_MATCHING_PSNR = 25.0
"""PSNR in dB above which a second still shows the same: a picture moved by two pixels has some 22, H.264 leaves 39."""


def fidelity_table(results: Results) -> pd.DataFrame:
    """Returns the means of every row in each of `SPANS`: method, metric, start and stop in seconds, value, videos."""
    spans = results.summary[(results.summary["reading"] == "span") & (results.summary["n"] > 0)]
    longest = max((record.num_frames / record.fps for record in results.records if record.num_frames), default=0.0)
    rows = [
        (row.method, row.metric, SPANS[row.window][0], round(min(SPANS[row.window][1], longest), 1), row.mean, row.n)
        for row in spans.sort_values(["method", "metric", "window"]).itertuples()
    ]
    return pd.DataFrame(rows, columns=["method", "metric", "start_seconds", "stop_seconds", "value", "videos"])


def describe_fidelity(results: Results) -> Iterator[str]:
    """Yields why videos are not compared with the reference row, and how long each row with a PSNR follows it."""
    if not results.info.reference:
        return
    titles = {record.method: record.title for record in results.records}
    name = titles.get(results.info.reference, results.info.reference)
    yield from describe_uncompared(results.records, name)
    psnr = results.summary[(results.summary["metric"] == "psnr") & (results.summary["n"] > 0)]
    for method, seconds in psnr[psnr["reading"] == "second"].groupby("method", observed=True):
        yield f"{titles[method]} {_describe_divergence(results, method, seconds, name)}."


def _describe_divergence(results: Results, method: str, seconds: pd.DataFrame, name: str) -> str:
    """Returns how long a row follows the reference `name`: until the first second whose PSNR is below `MIN_MATCHING_PSNR`."""
    records = [r for r in results.finished(method) if "psnr" in r.scores and r.scores["psnr"].value is not None]
    if all(record.scores["psnr"].value == IDENTICAL_PSNR for record in records):
        return f"is identical to {name}"
    parted = min(seconds["window"][seconds["mean"] < MIN_MATCHING_PSNR], default=None)
    if parted == 0:
        return f"parts from {name} in the first second (PSNR below {MIN_MATCHING_PSNR:g} dB)"
    lengths = [record.num_frames / record.fps for record in records]
    whole = " to ".join(dict.fromkeys(f"{round(length, 1):g}" for length in (min(lengths), max(lengths))))
    return f"follows {name} for {f'all {whole}' if parted is None else parted} s (PSNR above {MIN_MATCHING_PSNR:g} dB)"
