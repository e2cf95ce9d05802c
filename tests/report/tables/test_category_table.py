"""`report --by` gives each value of a tag the numbers and marks of `--prompts` with its list."""

import re
from dataclasses import replace
from functools import partial
from pathlib import Path

import pandas as pd
import pytest

import bench
from bench.errors import ConfigError
from bench.inputs.prompt_lists import read_prompts
from tests.support.protocol_runs import NAMES, TABLE, draw_scores, write_long_files, write_protocol_run

pytestmark = pytest.mark.usefixtures("workdir")

TAGS = [["subject:animal"], ["subject:animal", "subject:R&D_1"], ["Subject: R&D_1; scene:snow"], ["scene:snow"]]
PROMPTS = {"animal": ["prompt 0", "prompt 1"], "R&D_1": ["prompt 1", "prompt 2"]}


def write_run(tags=TAGS, table=TABLE, **options):
    scores = {model: draw_scores(seed, num_prompts=len(tags)) for seed, model in enumerate(("base", "ours"))}
    return write_protocol_run(Path("run"), scores, table, tags=tags.__getitem__, **options)


def list_rows(path):
    return re.findall(r"(?m)^(?:Base|Ours) &.*", Path(path).read_text(encoding="utf-8"))


@pytest.mark.slow
@pytest.mark.parametrize(("table", "data_file"), [(TABLE, "protocol.csv"), ({}, "table1.csv")])
def test_each_block_equals_the_report_on_its_prompts(table, data_file):
    store = write_run(table=table)
    main = bench.report(store.path, by="subject", tables_only=True, out="by")
    assert main.read_bytes() == bench.report(store.path, tables_only=True, out="plain").read_bytes()

    data = pd.read_csv("by/by-subject.csv")
    expected = []
    for value in data["tag_value"].unique():
        rows = list_rows(bench.report(store.path, prompts=PROMPTS[value], tables_only=True, out="own"))
        expected += rows
        block = data[data["tag_value"] == value].iloc[:, 3:].reset_index(drop=True)
        pd.testing.assert_frame_equal(block, pd.read_csv(Path("own", data_file)))
    assert len(expected) == 4
    assert list_rows("by/by-subject.tex") == expected
    latex = Path("by/by-subject.tex").read_text(encoding="utf-8")
    assert r"R\&D\_1 (2 prompts)" in latex
    assert "1 prompt is in no block" in latex


@pytest.mark.slow
def test_result_files_take_their_tags_from_the_list_of_prompts():
    folders = [write_long_files(name) for name in ("Base", "Ours")]
    prompts = [name.removesuffix("-0") for name in NAMES]
    groups = {"first": prompts[:3], "second": prompts[2:7]}
    lines = [f"{prompt},kind:{value}\n" for value, own in groups.items() for prompt in own]
    Path("list.csv").write_text("".join(["prompt,tags\n", *lines]))
    report = partial(bench.report, *folders, profile="vbench-long-quality", tables_only=True)
    with pytest.raises(ConfigError, match="pass --prompts"):
        report(by="kind", out="by")
    report(by="kind", prompts="list.csv", out="by")
    expected = [row for own in groups.values() for row in list_rows(report(prompts=own, out="own"))]
    assert len(expected) == 4
    assert list_rows("by/by-kind.tex") == expected


def test_an_unknown_tag_gets_the_list_of_tags():
    with pytest.raises(ConfigError, match=r"Available: scene, subject$"):
        bench.report(write_run().path, by="camera", out="by")
    assert not Path("by").exists()


@pytest.mark.slow
def test_a_manifests_tag_gives_a_safe_file_name_and_a_table_per_page():
    def tag(video):
        return replace(video, extra={"tags": f"a:b, ../x y:{video.prompt.id}"})

    bench.report(write_run([[]] * 13, change=tag).path, by="../x y", tables_only=True, out="by")
    assert Path("by/by-___x_y.tex").read_text(encoding="utf-8").count(r"\begin{table") == 2
    assert pd.read_csv("by/by-___x_y.csv")["tag_value"].tolist()[::2] == [f"p{number}" for number in range(13)]


def test_a_cell_is_split_at_commas_and_semicolons():
    Path("list.csv").write_text('prompt,tags\na fox,"subject:animal, scene:snow; night"\n')
    assert read_prompts("list.csv")[0].tags == ("subject:animal", "scene:snow", "night")
