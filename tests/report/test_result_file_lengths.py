"""With `{seconds}`, result files give a block per length, and each block is the table of its own files."""

import re
from pathlib import Path

import pytest

import bench
from bench.errors import ConfigError
from tests.support.protocol_runs import write_long_files

pytestmark = pytest.mark.usefixtures("workdir", "without_figures")

PROFILE = "vbench-long-quality"


def write_lengths(form="eval/{seconds}s/{model}", lengths=(4, 12), models=("base", "ours")):
    for seconds in lengths:
        for number, model in enumerate(models):
            gain = (0.01 if seconds == 4 else -0.01) * number - seconds / 1000
            write_long_files(form.format(seconds=seconds, model=model), gain=gain, videos=model, num_clips=seconds // 2)


def read(folder="tables"):
    return Path(folder, "protocol.tex").read_text(encoding="utf-8")


def list_rows(folder="tables"):
    return re.findall(r"(?m)^\w+ & [\\\d].*", read(folder))


@pytest.mark.parametrize(
    ("form", "folders", "imports"),
    [
        ("eval/{seconds}s/{model}", ["eval/{seconds}s/*"], []),
        ("eval/{model}/{seconds}s", ["eval/*/{seconds}s"], []),
        ("eval/{model}_{seconds}s", ["eval/base_{seconds}s"], ["ours=eval/ours_{seconds}s"]),
    ],
)
def test_each_block_equals_the_table_of_its_length(capsys, form, folders, imports):
    write_lengths(form)
    bench.report(*folders, imports=imports, profile=PROFILE, seconds=[12, 4], out="tables")
    assert "warning" not in capsys.readouterr().err
    rows = []
    for seconds in (4, 12):
        alone = [f"{model}={form.format(seconds=seconds, model=model)}" for model in ("base", "ours")]
        bench.report(imports=alone, profile=PROFILE, out="alone")
        rows += list_rows("alone")
        answer = re.search(r"\w+ leads in .*?\)\.", read("alone"))[0]
        assert (f"% 4 s: {answer.replace('{[}', '[')}" if seconds == 4 else f"12 s: {answer}") in read()
    assert list_rows() == rows
    assert len(rows) == 4


@pytest.mark.parametrize(("seconds", "methods"), [(4, ""), (12, ""), (4, "extra=New,base")])
def test_a_model_may_lack_a_length(seconds, methods):
    write_lengths()
    write_lengths(lengths=[seconds], models=["extra"])
    bench.report("eval/{seconds}s/*", profile=PROFILE, seconds="4,12", methods=methods, out="tables")
    title = "New" if methods else "extra"
    assert [row.split()[0] for row in list_rows()].count(title) == 1
    for name in ("protocol.tex", "protocol.md", "index.html"):
        assert re.search(rf"{16 - seconds}\ss: no row for {title}", Path("tables", name).read_text(encoding="utf-8"))
    assert "shortened" not in read()


def test_clips_that_contradict_the_length_are_refused():
    write_lengths()
    write_long_files("eval/12s/ours", gain=0.02, num_clips=2)
    with pytest.raises(ConfigError, match="12 s have about 6 clips of 2 s, but the number of clips per video is 2 for"):
        bench.report("eval/{seconds}s/*", profile=PROFILE, seconds=[4, 12], out="tables")


def test_models_of_one_length_are_compared_once_the_other_is_left_out():
    write_lengths("{model}", [12])
    write_lengths("{model}", [4], ["a_short"])
    bench.report("a_short", "base", profile=PROFILE, out="tables")
    assert "leads" not in read()
    bench.report("a_short", "base", "ours", profile=PROFILE, methods="base,ours", out="tables")
    assert "base leads" in read()


@pytest.mark.parametrize(
    ("folders", "seconds", "words"),
    [
        (["eval/{seconds}s/base", "eval/4s/ours"], [4, 12], "It is missing from eval/4s/ours"),
        (["eval/{seconds}s/*"], None, "needs the lengths"),
        (["eval/{seconds}s/*"], [4, 30], "files for 30 s"),
        (["evl/{seconds}s/*"], [4, 12], "no such folder"),
    ],
)
def test_a_path_and_lengths_that_do_not_fit_are_refused(folders, seconds, words):
    write_lengths()
    with pytest.raises(ConfigError, match=words):
        bench.report(*folders, profile=PROFILE, seconds=seconds, out="tables")
