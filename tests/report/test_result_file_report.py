"""`report --profile` builds a protocol's table from result files alone."""

import json
import re
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import bench
from bench.errors import ConfigError
from tests.conftest import shared_data
from tests.support.protocol_runs import NAMES, write_long_files

pytestmark = pytest.mark.usefixtures("workdir", "blank_figures")

IMPORTS = ["base=eval/base", "ours=eval/ours"]
COMMAND = "report --profile vbench-long-quality --import base=eval/base --import ours=eval/ours --out paper"


def write_pair(names=NAMES, **ours):
    write_long_files("eval/base", names)
    write_long_files("eval/ours", **{"names": names, "gain": 0.01, **ours})


def read_test(folder="paper"):
    return pd.read_csv(f"{folder}/comparisons.csv").set_index("metric").loc["quality"]


def read(name):
    return Path("paper", name).read_text(encoding="utf-8")


def test_one_command_writes_the_table_and_invents_no_length(run_command):
    write_pair()
    output = run_command(COMMAND)
    files = {path.name for path in Path("paper").glob("[!.]*")}
    assert files == {"protocol.tex", "protocol.md", "protocol.csv", "scores.csv", "comparisons.csv", "index.html"}
    assert read_test().p == 2 / 2**8
    assert "8 prompts with 1 sample each for base and ours" in output.err
    assert "warning" not in output.err
    assert re.search(r"\\caption\{VBench-Long \(8 prompts\)\. .* computed with VBench-Long", read("protocol.tex"))
    for text in (output.text, read("protocol.tex"), read("protocol.md"), read("index.html")):
        assert text.count("were not checked") == 1
        assert "ours leads in Quality" in text
        assert not [word for word in ("0 frames", "0 × 0", "comparable", "‡", "dagger") if word in text]


@pytest.mark.slow
def test_the_numbers_equal_those_of_the_route_with_videos(run_command):
    """With 16 prompts, the test samples its sign patterns, so the prompts must also have the same order."""
    prompts = [f"A tram passes stop {number}" for number in range(16)]
    Path("prompts.txt").write_text("\n".join(prompts))
    write_pair([f"{prompt}-0" for prompt in prompts], gain=0.0002)
    for model in ("base", "ours"):
        Path(model).mkdir()
        for number, prompt in enumerate(prompts):
            frames = np.random.default_rng([len(prompt), number, ord(model[0])]).integers(
                90, 160, (1, 4, 4, 3), np.uint8
            )
            np.save(f"{model}/{prompt}-0.npy", frames.repeat(4, 0).repeat(8, 1).repeat(8, 2))
    options = {"profile": "vbench-long-quality", "imports": IMPORTS}
    bench.report(out="paper", **options)
    bench.score(
        ["base", "ours"], prompts="prompts.txt", metrics="scuts", fps=8, executor="serial", out="run", **options
    )
    bench.report("run", out="videos")
    assert read("protocol.csv") == Path("videos/protocol.csv").read_text(encoding="utf-8")
    assert read_test().equals(read_test("videos"))
    alone, scored = (pd.read_csv(f"{folder}/scores.csv").query("metric != 'scuts'") for folder in ("paper", "videos"))
    columns = ["method", "metric", "mean", "low", "high", "n"]
    assert alone[columns].to_csv(index=False) == scored[columns].to_csv(index=False)


@pytest.mark.parametrize("form", ["A tram at stop {0}-{1}", "seed{1}/{0}", "take {1}/{0}-0"])
def test_samples_are_not_tested_as_prompts(run_command, form):
    write_pair([form.format(prompt, seed) for prompt in range(3) for seed in range(4)])
    assert "3 prompts with 4 samples each" in run_command(COMMAND).err
    assert read_test().prompts == 3
    assert "(3 prompts with 4 samples each)" in read("protocol.tex")


def test_each_seed_may_have_its_own_files(run_command):
    for model in ("base", "ours"):
        for seed in range(2):
            write_long_files(f"eval/{model}/{seed}", videos=f"{model}/seed{seed}")
    output = run_command(COMMAND)
    assert "8 prompts with 2 samples each" in output.err
    assert "replaces" not in output.err


def test_swapped_folders_are_refused(run_command):
    write_pair()
    command = "report --profile vbench-long --import base=eval/ours --import ours=eval/base --out paper"
    assert "for ours, but its videos are in the folder of base" in run_command(command, code=2).err
    assert not Path("paper").exists()


def test_files_of_vbench_and_vbench_long_are_not_compared(run_command):
    write_pair(without=["aesthetic_quality"])
    videos = [{"video_path": f"{name}.mp4", "video_results": 0.6} for name in NAMES]
    Path("eval/ours/short_eval_results.json").write_text(json.dumps({"aesthetic_quality": [0.6, videos]}))
    output = run_command(COMMAND)
    assert "No overall winner" in output.out
    assert "Some values of Aesthetic come from VBench and others from VBench-Long" in output.out


def test_a_pattern_tells_equal_names_in_other_folders_apart(run_command):
    for model in ("base", "ours"):
        for shard in range(2):
            write_long_files(f"eval/{model}/{shard}", videos=f"{model}/part{shard}")
    assert "Only part1 counts" in run_command(COMMAND).err
    output = run_command(f"{COMMAND} --names part{{seed}}/{{n0}}-0")
    assert "8 prompts with 2 samples each" in output.err
    assert "warning" not in output.err


@pytest.mark.parametrize(("num_clips", "warns"), [(3, False), (4, True)])
def test_other_numbers_of_clips_get_a_warning(run_command, num_clips, warns):
    write_pair(num_clips=num_clips)
    assert ("clips per video is 2 for base, and 4 for ours" in run_command(COMMAND).err) == warns
    assert ("differ in length" in read("protocol.tex")) == warns


def test_a_pattern_reads_other_names(run_command):
    write_pair([f"{seed}-{prompt}" for prompt in range(6) for seed in range(2)])
    run_command(f"{COMMAND} --names {{seed}}-{{n0}}")
    assert read_test().prompts == 6


def test_models_without_a_shared_prompt_have_means_and_one_note(run_command):
    write_pair()
    write_long_files("eval/ours", [f"A bus at stop {number}-0" for number in range(8)])
    output = run_command(COMMAND)
    assert pd.read_csv("paper/protocol.csv")["quality"].notna().all()
    assert pd.read_csv("paper/comparisons.csv").empty
    for text in (output.text, read("protocol.tex"), read("protocol.md")):
        assert text.count("share") == 1
        assert "compared" not in text


def test_a_missing_flickering_names_the_other_profile(run_command):
    for model in ("base", "ours"):
        write_long_files(f"eval/{model}", without=["temporal_flickering"])
    assert "The total of the profile vbench-long needs only the other six" in run_command(COMMAND).out
    assert "other six" not in run_command(COMMAND.replace("-quality", "")).out


@pytest.mark.parametrize(
    ("profile", "deviation"),
    [("moviegen-128", "8 prompts, not 128"), ("vbench", "8 prompts, not 944"), ("vbench-long-quality", "")],
)
def test_the_number_of_distinct_prompts_is_checked(profile, deviation):
    write_pair()
    bench.report(profile=profile, imports=IMPORTS, out="paper")
    assert re.findall(r"% Deviation: (.* prompts, .*)\.", read("protocol.tex")) == ([deviation] if deviation else [])


def test_helios_ratings_need_no_videos():
    Path("all.json").write_text(json.dumps({"models": {"A": {"semantic": 8}, "B": {"semantic": 6}}}))
    bench.report(profile="helios", imports="all.json", out="paper", methods="B,A")
    rows = pd.read_csv("paper/protocol.csv").tail(2)
    assert rows[["system", "semantic"]].values.tolist() == [["B", 6], ["A", 8]]
    assert not re.search(r"\b1 (prompt|video)", read("protocol.tex"))


def test_real_files_give_their_means():
    folder = shared_data("golden", "vbench-long", "forcing-kv")
    bench.report(profile="vbench-long", imports=f"Self-Forcing={folder}", out="paper")
    row = pd.read_csv("paper/protocol.csv").iloc[-1]
    for path in folder.glob("*eval_results.json"):
        ((dimension, (mean, *_)),) = json.loads(path.read_text()).items()
        assert row[dimension] == pytest.approx(100 * mean)
    assert "(5 prompts)" in read("protocol.tex")
    assert "clip-to-clip" not in read("protocol.tex")


def test_titles_are_escaped():
    write_pair()
    bench.report(profile="vbench-long-quality", imports=["<b>&_=eval/base"], out="paper", title="<i>")
    assert "<b>&_" not in read("index.html") + read("protocol.tex") + read("protocol.md")
    assert "<h1>&lt;i&gt;</h1>" in read("index.html")


@pytest.mark.parametrize(
    ("runs", "options", "words"),
    [
        (["results"], {}, "reads no results folder"),
        ([], {"out": None}, "Add --out"),
        ([], {"imports": []}, "Add --import"),
        ([], {"imports": "eval/base"}, "MODEL=PATH"),
        ([], {"seconds": [30, 60]}, "cannot be combined with --seconds"),
        ([], {"seconds": 30}, "have about 15 clips"),
        ([], {"profile": "gate"}, "defines no table"),
        ([], {"profile": "helios"}, "none of its columns"),
        ([], {"profile": "", "names": "{n}"}, "Add --profile"),
    ],
)
def test_options_that_cannot_work_are_refused_before_any_file(runs, options, words):
    write_pair()
    with pytest.raises(ConfigError, match=words):
        bench.report(*runs, **{"profile": "vbench-long-quality", "imports": IMPORTS, "out": "paper", **options})
    assert not Path("paper").exists()


def test_a_truncated_file_is_named_and_the_earlier_table_stays(run_command):
    write_pair()
    run_command(COMMAND)
    table = read("protocol.tex")
    file = Path("eval/ours/results_3_eval_results.json")
    file.write_bytes(file.read_bytes()[:-100])
    assert str(file) in run_command(COMMAND, code=2).err
    assert read("protocol.tex") == table
