"""Correlate scores with ratings, over all clips and within each model."""

from statistics import fmean

import pandas as pd

from bench.studies.human_ratings.fetv import ASPECTS, RATERS
from bench.validation.correlation import spearman_correlation
from metrics.registry import metric_entry_points

MEASURED_ASPECTS = {
    "clip": "alignment",
    "flickering": "temporal_quality",
    "mawe_fast": "temporal_quality",
    "subject_consistency": "temporal_quality",
    "background_consistency": "temporal_quality",
}
"""The aspect that each metric is meant to measure. The table shows the other aspects too."""


def correlate(scores: pd.Series[float], ratings: pd.Series[float]) -> tuple[float, float]:
    """Return Spearman's correlation over all clips, and the mean of the correlations within each model.

    Both arguments have the index (model, prompt_id). Differences between models can explain the first value alone.
    """
    pairs = pd.DataFrame({"score": scores, "rating": ratings}).dropna()
    by_model = [spearman_correlation(clips.score, clips.rating) for _, clips in pairs.groupby("model")]
    return spearman_correlation(pairs.score, pairs.rating), fmean(by_model)


def correlate_raters(ratings: pd.DataFrame) -> tuple[float, float]:
    """Return `correlate` of one rater with the mean of the others, averaged over the raters (the columns)."""
    results = [correlate(ratings[rater], ratings.drop(columns=rater).mean(axis=1)) for rater in RATERS]
    overall, within = zip(*results, strict=True)
    return fmean(overall), fmean(within)


def compare_with_ratings(scores: pd.DataFrame, ratings: pd.DataFrame) -> pd.DataFrame:
    """Return a row per scored metric and one for the raters. Signs are such that a positive value means agreement."""
    values = scores.pivot_table(index=["model", "prompt_id"], columns="metric", values="value")
    ratings = ratings.loc[values.index]
    rows = {}
    for metric, measured_aspect in MEASURED_ASPECTS.items():
        if metric not in values:
            continue
        is_loss = metric_entry_points()[metric].load().info.better == "lower"
        quality = -values[metric] if is_loss else values[metric]
        row = {"Clips": str(quality.count())}
        for aspect in ASPECTS:
            cell = _format_correlations(*correlate(quality, ratings[aspect].mean(axis=1)))
            row[_to_title(aspect)] = f"**{cell}**" if aspect == measured_aspect else cell
        rows[f"`{metric}`"] = row
    raters = {_to_title(aspect): _format_correlations(*correlate_raters(ratings[aspect])) for aspect in ASPECTS}
    rows["One rater against the other two"] = {"Clips": str(len(ratings)), **raters}
    return pd.DataFrame(rows).T.rename_axis("Overall / within a model")


def _format_correlations(overall: float, within: float) -> str:
    return f"{overall:.2f} / {within:.2f}"


def _to_title(aspect: str) -> str:
    return aspect.replace("_", " ").capitalize()
