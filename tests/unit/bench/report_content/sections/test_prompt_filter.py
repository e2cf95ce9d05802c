"""`report --prompts` limits every row to some prompts."""

import json
import shlex
from dataclasses import replace
from pathlib import Path

import pandas as pd
import pytest

from bench import report
from bench.analysis.loader import LoadedResults
from bench.errors import ConfigError
from bench.report_content.sections.build import build_run_report
from bench.report_content.sections.prompt_filter import advise_on_shared_prompts, select_prompts
from bench.report_content.sections.report_options import ReportOptions
from tests.support.reports import report_from_scores


def load_unfinished():
    """Return two models, of which `ours` has an error on prompt 2, and has not run on prompts 0 and 1 yet."""
    sources = report_from_scores({"base": range(8), "ours": range(8)}).results.sources
    records = [video for video in sources.records if video.key not in ("ours-p0", "ours-p1")]
    records[8] = replace(records[8], status="failed", reason="error", scores={})
    return LoadedResults(replace(sources, records=tuple(records)))


def test_shared_prompts_rank_an_unfinished_model_and_keep_its_lost_video():
    rows = build_run_report(select_prompts(load_unfinished(), "shared")).rows
    assert [(row.ranked, row.pending, row.scores["mawe"].n) for row in rows] == [(True, 0, 6)] * 2
    assert [row.scores["mawe"].mean for row in rows] == pytest.approx([4.5, 32 / 6])


def test_a_list_selects_prompts_by_their_text(tmp_path, capsys):
    (tmp_path / "list.txt").write_text("prompt 0\nPrompt  7.\nprompt 6\nan unknown prompt\n")
    base, ours = build_run_report(select_prompts(load_unfinished(), str(tmp_path / "list.txt"))).rows
    assert (base.scores["mawe"].mean, ours.ranked, ours.pending) == (pytest.approx(13 / 3), False, 1)
    assert "1 prompt has no video" in capsys.readouterr().err
    with pytest.raises(ConfigError, match="no video has a prompt of this list"):
        select_prompts(load_unfinished(), ["an unknown prompt"])


def test_the_advised_command_repeats_the_other_options():
    options = ReportOptions(methods="base=A b,ours", all_runs=True, imports=["x", "y"]).with_lengths([], [60, 30])
    advice = advise_on_shared_prompts(build_run_report(load_unfinished()).rows, ["my run"], options)
    assert shlex.split(advice.split("`")[1])[3:] == [
        *("report", "my run", "--methods", "base=A b,ours", "--prompts", "shared", "--import", "x", "--import", "y"),
        *("--seconds", "30,60", "--all-runs"),
    ]


@pytest.mark.usefixtures("workdir")
def test_means_of_result_files_are_computed_again():
    for model, numbers in (("base", range(8)), ("ours", range(4))):
        videos = [{"video_path": f"a {'abcdefgh'[n]} fox-0.mp4", "video_results": 0.1 * n} for n in numbers]
        Path(model).mkdir()
        content = {"aesthetic_quality": [0.05 * numbers[-1], videos]}
        Path(model, "results_eval_results.json").write_text(json.dumps(content))
    report("base", "ours", profile="vbench-long-quality", prompts="shared", out="tables")
    table = pd.read_csv("tables/protocol.csv").dropna(subset="ranked")
    assert table["aesthetic_quality"].tolist() == pytest.approx([15, 15])
    assert table["ranked"].all()
