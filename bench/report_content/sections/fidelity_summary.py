"""Summarize how closely the videos of a modified model match those of the reference model.

Any small change makes two runs of a model diverge within seconds, after which all settings score alike. The report
therefore focuses on short windows at the start of the videos. The score of the whole video is the least informative.
"""

import pandas as pd

from bench.analysis.records.reference_scores import describe_uncompared
from bench.analysis.results import Results
from bench.analysis.temporal.windows import SPANS
from bench.report_content.sentences.phrases import format_range
from metrics.reference.fidelity import IDENTICAL_PSNR

MIN_MATCHING_PSNR = 25.0
"""PSNR in dB above which two videos still match. A shift by two pixels gives about 22 dB, H.264 about 39 dB."""


def fidelity_table(results: Results) -> pd.DataFrame:
    """Return each model's mean scores in the time windows `SPANS`, with one row per model, metric and window."""
    spans = results.summary[(results.summary["reading"] == "span") & (results.summary["n"] > 0)]
    longest = max((record.num_frames / record.fps for record in results.records if record.num_frames), default=0.0)
    rows = []
    for row in spans.sort_values(["method", "metric", "window"]).itertuples():
        start, stop = SPANS[row.window]
        rows.append((row.method, row.metric, start, round(min(stop, longest), 1), row.mean, row.n))
    return pd.DataFrame(rows, columns=["method", "metric", "start_seconds", "stop_seconds", "value", "videos"])


def warn_of_uncompared(results: Results) -> list[str]:
    """Return why some videos were not compared with the reference model."""
    return list(describe_uncompared(results.records, _get_reference_title(results))) if results.info.reference else []


def describe_fidelity(results: Results) -> str:
    """Return a sentence on how long each model matches the reference model, or "" if none was compared with one."""
    if not results.info.reference:
        return ""
    titles = {record.method: record.title for record in results.records}
    psnr = results.summary[(results.summary["metric"] == "psnr") & (results.summary["n"] > 0)]
    clauses = []
    for method, seconds in psnr[psnr["reading"] == "second"].groupby("method", observed=True):
        divergence = _describe_divergence(results, method, seconds, _get_reference_title(results))
        clauses.append(f"{titles[method]} {divergence}")
    return f"{'; '.join(clauses)}." if clauses else ""


def _get_reference_title(results: Results) -> str:
    reference = results.info.reference
    return next((record.title for record in results.records if record.method == reference), reference)


def _describe_divergence(results: Results, method: str, seconds: pd.DataFrame, reference_title: str) -> str:
    """Return a clause that states when a model's PSNR to the reference first drops below `MIN_MATCHING_PSNR`."""
    scored = [record for record in results.finished(method) if "psnr" in record.scores]
    records = [record for record in scored if record.scores["psnr"].value is not None]
    if all(record.scores["psnr"].value == IDENTICAL_PSNR for record in records):
        return f"is identical to {reference_title}"
    diverged_at = min(seconds["window"][seconds["mean"] < MIN_MATCHING_PSNR], default=None)
    if diverged_at == 0:
        remarks = f"PSNR below {MIN_MATCHING_PSNR:g} dB; the videos must start on the same frame"
        return f"diverges from {reference_title} in the first second ({remarks})"
    if diverged_at is None:
        lengths = [round(record.num_frames / record.fps, 1) for record in records]
        extent = "all " + format_range(f"{min(lengths):g}", f"{max(lengths):g}")
    else:
        extent = str(diverged_at)
    return f"follows {reference_title} for {extent} s (PSNR above {MIN_MATCHING_PSNR:g} dB)"
