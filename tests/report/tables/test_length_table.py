"""`by-length.tex` has the cells of the blocks of each length, side by side."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

import bench
from bench.analysis.loader import LoadedResults
from bench.report_content.sections.build import build_table_report
from bench.report_content.sections.lengths import add_shorter_lengths
from bench.report_content.sections.report_options import ReportOptions, select_frames
from bench.reporting.renderers.tex_layout import TexTable, fit_to_page
from bench.reporting.tables.length_table import build_length_table
from bench.reporting.tables.paper_table import build_paper_table
from tests.support.protocol_runs import NAMES, write_long_files
from tests.support.reports import make_sources
from tests.support.stable_runs import stability_run, stability_scores


def build_two_lengths(**settings):
    """No model degrades within the shorter length."""
    scores = {"steady": [stability_scores()] * 3, "late": [stability_scores(7.0)] * 3}
    loaded = LoadedResults(make_sources(*stability_run(scores)))
    options = ReportOptions(**settings).with_lengths([], [4, 12])
    return add_shorter_lengths(build_table_report(select_frames(loaded, options), options), loaded, options)


@pytest.mark.slow
def test_each_group_of_columns_has_the_cells_of_its_block():
    report = build_two_lengths()
    table, stacked = build_length_table(report), build_paper_table(report)
    for length, rows in stacked.groups.items():
        positions = [position for position, column in enumerate(table.columns) if column.group == length]
        own = table.select_columns([0, *positions])
        assert [replace(column, group="") for column in own.columns] == stacked.columns
        assert {row.key: row.cells for row in own.rows} == {row.key: row.cells for row in rows}
    assert stacked.get_cell("late", "Degradation").text == "0.00"  # It is 0 for all models only in this block.


@pytest.mark.slow
def test_metrics_chooses_the_columns():
    table = build_length_table(build_two_lengths(metrics="degradation,time_to_failure"))
    assert [(column.group, column.title) for column in table.columns[1:]] == [
        (length, title) for length in ("4 s", "12 s") for title in ("Degradation", "Time to failure")
    ]


@pytest.mark.slow
@pytest.mark.usefixtures("workdir")
def test_result_files_give_a_row_per_model_beside_a_tag_that_is_named_length():
    for folder, num_clips in {"4s/base": 2, "4s/ours": 2, "8s/ours": 4}.items():
        write_long_files(folder, num_clips=num_clips)
    prompts = [name.removesuffix("-0") for name in NAMES]
    Path("list.csv").write_text("prompt,tags\n" + "".join(f"{name},length:short\n" for name in prompts))
    Path("facts.csv").write_text("model,Params\nbase,14B\n")
    options = {"metrics": "quality", "columns": "facts.csv", "prompts": "list.csv", "by": "length"}
    bench.report("{seconds}s/*", profile="vbench-long-quality", seconds=[4, 8], out="t", tables_only=True, **options)
    markdown = Path("t/by-length.md").read_text(encoding="utf-8")
    assert "| Model | Params | 4 s: Quality ↑ | 8 s: Quality ↑ |" in markdown
    assert re.search(r"(?m)^\| base \| 14B \| [*\d.]+ \| – \|$", markdown)
    assert r"\cmidrule(lr){3-3}\cmidrule(lr){4-4}" in Path("t/by-length.tex").read_text(encoding="utf-8")
    assert Path("t/by-tag-length.tex").is_file()


def test_every_part_of_a_split_table_has_all_lengths():
    headers = [f"column{number}" for number in range(12)]
    groups = ["30 s"] * 12 + ["60 s"] * 12
    parts = fit_to_page(TexTable("Caption.", headers * 2, [("", [["ours", *groups]])], column_groups=groups))
    assert len(parts) > 1
    for part in parts:
        half = len(part.headers) // 2
        assert part.headers[:half] == part.headers[half:]
        assert part.column_groups == part.groups[0][1][0][1:] == ["30 s"] * half + ["60 s"] * half
