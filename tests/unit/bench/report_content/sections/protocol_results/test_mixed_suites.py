"""A table is called after the suite that computed its scores, and lists another suite as a deviation."""

import json
import re
from pathlib import Path

import pytest

import bench
from bench.analysis.records.imported_scores import save_imports
from tests.support.protocol_runs import NAMES, build_report, write_unscored_run
from tests.support.tables import format_protocol_latex, format_protocol_markdown

pytestmark = pytest.mark.usefixtures("workdir")

PLAIN, LONG, MEAN = 1, 2, 0
"""The number of lists that follow a dimension's mean."""

NOT_LONG = "computed with VBench, not VBench-Long"


def write_files(base, ours):
    """Write Smoothness and Aesthetic for two models, given the format of each file."""
    for value, (model, formats) in zip((0.5, 0.6), {"base": base, "ours": ours}.items(), strict=True):
        Path(model).mkdir()
        videos = [{"video_path": f"{model}/{name}.mp4", "video_results": value} for name in NAMES]
        for dimension, num_lists in zip(("motion_smoothness", "aesthetic_quality"), formats, strict=True):
            content = {dimension: [value, *[videos] * num_lists]}
            Path(model, f"{dimension}_eval_results.json").write_text(json.dumps(content))
    return ["base=base", "ours=ours"]


def report_files(profile, imports):
    bench.report(profile=profile, imports=imports, out="paper")
    return [Path("paper", name).read_text(encoding="utf-8") for name in ("protocol.tex", "protocol.md")]


def report_videos(profile, imports):
    store = write_unscored_run(Path("run"), profile=profile)
    save_imports(imports, store)
    report = build_report(store)
    return format_protocol_latex(report), format_protocol_markdown(report)


@pytest.mark.parametrize("build", [report_files, report_videos])
@pytest.mark.parametrize(
    ("profile", "base", "ours", "title", "deviations"),
    [
        ("vbench-long-quality", (LONG, LONG), (LONG, LONG), "VBench-Long", []),
        ("vbench-long-quality", (LONG, LONG), (MEAN, MEAN), "VBench-Long", []),
        ("vbench-long-quality", (PLAIN, PLAIN), (PLAIN, PLAIN), "VBench", [f"the scores were {NOT_LONG}"]),
        ("vbench-long-quality", (LONG, LONG), (LONG, PLAIN), "VBench and VBench-Long", [f"Aesthetic was {NOT_LONG}"]),
        ("vbench-long", (PLAIN, PLAIN), (PLAIN, PLAIN), "VBench and VBench-Long", [f"the scores were {NOT_LONG}"]),
        ("moviegen-128", (PLAIN, PLAIN), (PLAIN, PLAIN), "MovieGen-128", [f"the scores were {NOT_LONG}"]),
        ("vbench", (PLAIN, PLAIN), (PLAIN, PLAIN), "VBench", []),
        (
            "vbench",
            (LONG, LONG),
            (LONG, LONG),
            "VBench and VBench-Long",
            ["the scores were computed with VBench-Long, not VBench"],
        ),
        ("self-forcing", (LONG, LONG), (LONG, LONG), "Self-Forcing, Table 1", []),
    ],
)
def test_the_title_and_the_deviations_name_the_suite(build, profile, base, ours, title, deviations):
    tex, markdown = build(profile, write_files(base, ours))
    assert re.search(r"\\caption\{(.*?)( \(|\. )", tex)[1] == title
    assert markdown.startswith((f"# {title}\n", f"# {title} ("))
    assert re.findall(r"(?m)^% Deviation: (?:\w+: )?(.* computed with VBench.*)\.$", tex) == deviations


def test_the_caption_and_the_page_say_which_scores_are_plain():
    tex, _ = report_files("vbench-long-quality", write_files((LONG, LONG), (LONG, PLAIN)))
    page = Path("paper/index.html").read_text(encoding="utf-8")
    for text in (tex.partition(r"\caption")[2], page):
        assert f"For ours, Aesthetic was {NOT_LONG}." in text
    assert not re.search(r'(<caption>|<summary>|label=")VBench-Long', page)
