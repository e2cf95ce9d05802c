"""Every output gives the same number for a model."""

from dataclasses import replace

import pandas as pd
import pytest

from bench import load
from bench.errors import ConfigError
from bench.gate.gate import CompareOptions, compare_versions
from bench.gate.runs import combine_versions
from bench.reporting.interchange.data_files import tabulate_video_breaks
from bench.reporting.terminal.scores_table import summarize_models
from bench.store.store import Store
from tests.support.reports import make_report, make_sources
from tests.support.stable_runs import stability_report, stability_run, stability_scores


def unequal_seeds():
    """Return a run with three seeds of one prompt that hold for 12 s, and one seed of another that fails at 7 s."""
    info, (holding, failing) = stability_run({"ours": [stability_scores(), stability_scores(7.0)]})
    records = [*(replace(holding, key=f"seed{seed}", seed=seed) for seed in range(3)), failing]
    return replace(info, seeds=(0, 1, 2), cells=tuple(f"ours/{record.key}" for record in records)), records


def save(folder, info, records):
    store = Store(folder)
    store.open(info)
    for record in records:
        store.save(replace(record, video_bytes=1))
    return folder


def test_stable_time_with_unequal_seeds_is_the_same_in_every_output(tmp_path):
    info, records = unequal_seeds()
    report = make_report(info, records)
    sources = make_sources(info, records)
    versions = combine_versions((sources, "ours", "Old"), (sources, "ours", "New"))
    loaded = load(save(tmp_path, info, records)).summarize().set_index("metric")
    means = {
        "score": summarize_models(records, info.metrics)[0]["mean"]["stable_time"],
        "report": report.rows[0].scores["stable_time"].mean,
        "summary": report.summary.query("metric == 'stable_time' and reading == 'video'")["mean"].item(),
        "load": loaded.loc["stable_time", "mean"],
        "compare": compare_versions(versions, CompareOptions(metrics=["stable_time"])).rows[0].new,
    }
    assert means == dict.fromkeys(means, 9.5)
    assert loaded["lower_bound"].to_dict() == {
        "degradation": False,
        "stagnation": False,
        "stable_time": True,
        "time_to_failure": True,
    }


def test_a_slice_of_loaded_scores_summarizes_its_own_rows(tmp_path):
    scores = load(save(tmp_path / "a", *unequal_seeds()))
    summary = scores[(scores["seed"] == 0) & (scores["metric"] == "degradation")].summarize()
    assert summary[["metric", "mean", "n"]].values.tolist() == [["degradation", 1.5, 2]]
    with pytest.raises(ConfigError, match="one call of `load`"):
        pd.concat([scores, load(save(tmp_path / "b", *unequal_seeds()))]).summarize()


def test_a_summary_says_which_means_compete(tmp_path):
    info, records = stability_run({name: [stability_scores()] for name in ("ours", "base", "blank", "tuned")})
    records[2] = replace(records[2], broken="blank")
    tuned = replace(records[3].scores["stagnation"], settings={"size": 2})
    records[3] = replace(records[3], scores={**records[3].scores, "stagnation": tuned})
    summary = load(save(tmp_path, info, records)).summarize()
    assert set(summary.query("not ranked")["method"]) == {"blank"}
    assert summary.query("not compared")[["method", "metric"]].values.tolist() == [["tuned", "stagnation"]]


def test_breaks_list_every_video_that_counts_as_stagnating():
    report = stability_report({"ours": [stability_scores(stagnation=onset) for onset in (0.0, 4.0, None)]})
    breaks = tabulate_video_breaks(report.results)
    assert sum(video.stagnation_onset is not None for video in report.stability[0].videos.values()) == 2
    assert breaks[["kind", "seconds"]].values.tolist() == [["stagnation", 0.0], ["stagnation", 4.0]]
