"""Give `mawe` the paper's formula. Up to 0.24.0, the setting `mode` chose the formula, by default the script's.

The details of each score hold the values of both formulas, so nothing is computed from a video again.
"""

import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import numpy as np

from bench.store.records import Record, StoredScore
from bench.store.run_info import RunInfo, UnusedSection
from metrics.api import MetricInfo

MAWE, SCRIPT, FAST = "mawe", "mawe_script", "mawe_fast"

APPENDIX = "mawe_appendix"
"""Up to 0.25.0, a name of the paper's formula. Settings and a report's options stored it as the user typed it."""

WITHIN_SHOTS = "mawe_within_shots"
"""A score that is derived on reading. Bundles stored it with the old formula."""

VERSIONS = {"2": "3"}
"""The new version of a score. Version 1 measured the flow differently, and stays outdated."""

UNIT = "grey levels² per squared pixel of motion"

DEFINITION = (
    "Motion-aware warp error: the mean error of predicting each frame with optical flow, divided by the mean squared "
    "motion."
)

FAST_DEFINITION = (
    "An estimate of the authors' script's MAWE from sampled frame pairs and low-resolution optical flow. "
    "Table 1 ranks another formula."
)


def rename_mawe_scores(record: Record) -> Record:
    """Upgrade a record's scores of MAWE, and its failed attempts at them."""
    if MAWE not in record.scores and FAST not in record.scores:
        return record
    return replace(
        record, scores=_upgrade_scores(record.scores), failed_rescoring=_upgrade_scores(record.failed_rescoring)
    )


def _upgrade_scores(scores: Mapping[str, StoredScore]) -> dict[str, StoredScore]:
    upgraded = {}
    for name, score in scores.items():
        if name == MAWE and (_get_mode(score) or score.version in VERSIONS):
            new_name, new_score = _upgrade_mawe(score)
            upgraded[new_name] = new_score
        elif name == FAST and _get_mode(score) and "+" not in score.version:  # A plugin's version has its file's hash.
            upgraded[name] = _without_mode(_with_script_estimate(score) if _get_mode(score) == "paper" else score)
        elif name != WITHIN_SHOTS or not _get_mode(score):
            upgraded[name] = score
    return upgraded


def _upgrade_mawe(score: StoredScore) -> tuple[str, StoredScore]:
    """Return the name and the content of a score. Without the paper's value among its details, it is the script's."""
    upgraded = replace(_without_mode(score), version=VERSIONS.get(score.version, score.version))
    if _get_mode(score) == "paper":
        return MAWE, upgraded
    if "paper" not in score.parts:
        return MAWE if score.value is None else SCRIPT, upgraded
    value = score.parts["paper"]
    upgraded = replace(upgraded, parts={"official": score.value, **upgraded.parts})
    if isinstance(value, int | float):
        return MAWE, replace(upgraded, value=float(value), reason="")
    return MAWE, replace(upgraded, value=None, reason=score.reason or "the video has no motion to divide by")


def _with_script_estimate(score: StoredScore) -> StoredScore:
    """Return a score of `mawe_fast` with the script's formula, from its series."""
    if score.value is None or not score.series:
        return replace(score, value=None)
    weight, warp_error, motion = (np.array(score.series[name], float) for name in ("weight", "warp_error", "motion"))
    if not motion.all():
        return replace(score, value=None, reason="a frame pair has no motion to divide by")
    ratios = warp_error / (score.settings.get("coeff", 9.5) * motion)
    return replace(score, value=float(np.average(ratios, weights=weight)))


def _get_mode(score: StoredScore) -> str:
    return str(score.settings.get("mode") or score.parts.get("mode") or "")


def _without_mode(score: StoredScore) -> StoredScore:
    return replace(score, settings=_drop_mode(score.settings), parts=_drop_mode(score.parts))


def _drop_mode(values: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in values.items() if name != "mode"}


def rename_mawe_in_run(info: RunInfo) -> RunInfo:
    """Upgrade the descriptions of MAWE, its settings, and the columns of a protocol."""
    plugins = {metric.name for metric in info.metrics if not metric.is_built_in}
    names = {MAWE, FAST, APPENDIX} - plugins
    metrics = tuple(
        _upgrade_description(metric) if metric.name in names else metric
        for metric in info.metrics
        if metric.name != WITHIN_SHOTS or metric.name in plugins or metric.unit == UNIT
    )
    if info.merged_runs:
        settings = {run: _upgrade_settings(settings, names) for run, settings in info.settings.items()}
    else:
        settings = _upgrade_settings(info.settings, names)
    unused = info.unused_sections and {
        name: UnusedSection(_drop_mode(section.settings), _drop_mode(section.own)) if name in names else section
        for name, section in info.unused_sections.items()
    }
    return replace(info, metrics=metrics, settings=settings, unused_sections=unused)


def _upgrade_description(metric: MetricInfo) -> MetricInfo:
    if metric.name == FAST:
        return replace(metric, definition=FAST_DEFINITION) if metric.version == "1" else metric
    if metric.unit != "grey levels² per pixel of motion":
        return metric
    version = VERSIONS.get(metric.version, metric.version)
    return replace(metric, unit=UNIT, definition=DEFINITION, version=version, same_series=("1", "2"))


def _upgrade_settings(settings: Any, names: set[str]) -> Any:
    if not isinstance(settings, Mapping):
        return settings
    upgraded = dict(settings)
    if sections := settings.get("metrics"):
        upgraded["metrics"] = {name: _drop_mode(one) if name in names else one for name, one in sections.items()}
    run = settings.get("run")
    if APPENDIX in names and isinstance(run, Mapping) and APPENDIX in run.get("metrics", ()):
        selected = dict.fromkeys(MAWE if name == APPENDIX else name for name in run["metrics"])
        upgraded["run"] = {**run, "metrics": [*selected]}
    table = settings.get("table")
    if isinstance(table, Mapping) and "columns" in table:
        columns = {name: _upgrade_column(one, names) for name, one in table["columns"].items()}
        upgraded["table"] = {**table, "columns": columns}
    return upgraded


def _upgrade_column(column: Mapping[str, Any], names: set[str]) -> Mapping[str, Any]:
    """Let a protocol's column name the metric instead of a detail or a former name of `mawe`."""
    if APPENDIX in names and column.get("metric") == APPENDIX:
        return {**column, "metric": MAWE}
    metric = {"paper": MAWE, "official": SCRIPT}.get(column.get("part", ""))
    if column.get("metric") != MAWE or metric is None:
        return column
    title = "MAWE" if column["title"] == "MAWE (appendix)" else column["title"]
    return {name: value for name, value in column.items() if name != "part"} | {"title": title, "metric": metric}


def rename_mawe_in_options(options: Mapping[str, object]) -> Mapping[str, object]:
    """Upgrade the saved `--metrics` and `--sort` of a report, with which `judge` writes the report again."""
    pattern = re.compile(rf"(^|,)\s*{APPENDIX}\s*(?=[,=]|$)", re.IGNORECASE)
    return {
        name: pattern.sub(rf"\1{MAWE}", value) if name in ("metrics", "sort") and isinstance(value, str) else value
        for name, value in options.items()
    }
