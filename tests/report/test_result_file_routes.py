"""The same result files give the same table with and without their videos, also if they mix several evaluations."""

import json
import re
from pathlib import Path
from statistics import fmean, stdev

import pandas as pd
import pytest

import bench
from bench.analysis.records.imported_scores import save_imports
from tests.support.protocol_runs import LEVELS, NAMES, write_long_files, write_unscored_run

pytestmark = pytest.mark.usefixtures("workdir", "without_figures")

IMPORTS = ["base=eval/base", "ours=eval/ours"]
LATER = ("dynamic_degree", "aesthetic_quality", "imaging_quality")

IN_CLIP = """extends = "vbench-long-quality"
name = "in-clip"
[table.columns]
subject_consistency.part = "in_clip"
background_consistency.part = "in_clip"
imaging_quality.reading = "start_end_15"
"""


def evaluate(run, videos="ours", names=NAMES, **options):
    """Write a run's files among those of the model ours. A later run's names come later."""
    for file in write_long_files(f"scratch/{run}", names, videos=videos, **options).glob("*eval_results.json"):
        Path("eval/ours").mkdir(parents=True, exist_ok=True)
        file.rename(f"eval/ours/{run}_{file.name}")


def write_entry(model, dimension, entry):
    Path(f"eval/{model}/z_eval_results.json").write_text(json.dumps({dimension: entry}))


def filter_clips(model):
    folder = f"/data/{model}/temporal_filtered_cilps/filtered_videos/filtered_clips"
    clips = [{"video_path": f"{folder}/{name}_000.mp4", "video_results": 0.995} for name in NAMES]
    write_entry(model, "temporal_flickering", [0.995, clips, clips])


def single_run():
    evaluate("a", gain=0.01)


def complete_rerun():
    evaluate("a", "step500", gain=-0.1)
    evaluate("b", "step4000", gain=0.01)


def partial_rerun():
    evaluate("a", "step500", gain=-0.1)
    evaluate("b", "step4000", gain=0.01, without=LATER)


def equal_seeds():
    evaluate("a", "step500_seed0", gain=-0.1)
    evaluate("b", "step4000_seed0", gain=0.01)


def rerun_in_place():
    evaluate("a", gain=0.01)
    evaluate("b", names=NAMES[:3], gain=0.02, without=LATER)


def shards_and_dimensions():
    for shard in range(2):
        evaluate(f"a{shard}", f"gpu{shard}/first", NAMES[shard::2], gain=0.01, without=LATER)
        evaluate(f"b{shard}", f"gpu{shard}/second", NAMES[shard::2], gain=0.01, without=LEVELS.keys() - LATER)


def repeated_file():
    single_run()
    Path("eval/ours/copy_eval_results.json").write_bytes(Path("eval/ours/a_results_0_eval_results.json").read_bytes())


def empty_dimension():
    single_run()
    write_entry("ours", "temporal_flickering", [0, [], []])


def no_video_found():
    single_run()
    write_entry("ours", "motion_smoothness", [float("nan"), []])


def one_filter():
    evaluate("a", without=["temporal_flickering"])
    filter_clips("ours")


def both_filters():
    evaluate("a", gain=0.01, without=["temporal_flickering"])
    Path("eval/base/results_2_eval_results.json").unlink()
    filter_clips("ours")
    filter_clips("base")
    text = Path("eval/ours/z_eval_results.json").read_text()
    Path("eval/ours/z_eval_results.json").write_text(text.replace("0.995", "0.996"))


def old_sums():
    evaluate("a", gain=0.01, without=["subject_consistency"])
    sums = [{"video_path": f"/data/ours/{name}.mp4", "video_results": 15 * 0.95} for name in NAMES]
    write_entry("ours", "subject_consistency", [0.95, sums])


def write_both_reports(profile="vbench-long-quality"):
    bench.report(profile=profile, imports=IMPORTS, out="alone")
    store = write_unscored_run(Path("run"), profile=profile)
    save_imports(IMPORTS, store)
    bench.report("run", out="videos", methods="base=base,ours=ours")


def read_table(folder):
    """Return the rows of protocol.tex with their marks, and the caption's sentence on the winner."""
    text = Path(folder, "protocol.tex").read_text(encoding="utf-8")
    return re.findall(r"(?m)^(?:base|ours).*&.*", text), re.search(r"(\w+ leads in|No \w+ winner).*?\.(?!\d)", text)[0]


@pytest.mark.parametrize(
    ("write_files", "winner", "words"),
    [
        (single_run, "ours leads", ""),
        (partial_rerun, "No overall", "remain in dynamic_degree, aesthetic_quality and imaging_quality"),
        *(
            pytest.param(*case, marks=pytest.mark.slow)
            for case in [
                (shards_and_dimensions, "ours leads", ""),
                (repeated_file, "ours leads", ""),
                (both_filters, "ours leads", ""),
                (complete_rerun, "ours leads", "step500 and step4000. Only step4000 counts"),
                (equal_seeds, "ours leads", "Only step4000_seed0 counts"),
                (rerun_in_place, "No overall", "Earlier scores remain in subject_consistency,"),
                (empty_dimension, "ours leads", "no video for temporal_flickering"),
                (no_video_found, "ours leads", "no video for motion_smoothness"),
                (one_filter, "No overall", "static filter is missing from the flickering of base"),
                (old_sums, "No overall", "VBench 0.1.2 or older"),
            ]
        ),
    ],
)
def test_both_routes_give_the_same_values_marks_and_winner(capsys, write_files, winner, words):
    write_long_files("eval/base")
    write_files()
    write_both_reports()
    alone, scored = (pd.read_csv(f"{folder}/protocol.csv").drop(columns="imported") for folder in ("alone", "videos"))
    assert alone.equals(scored)
    rows, answer = read_table("alone")
    assert (rows, answer) == read_table("videos")
    assert answer.startswith(winner)
    for folder in ("alone", "videos"):
        assert words in Path(folder, "protocol.md").read_text(encoding="utf-8").replace("\\", "")
    if not words:
        assert not re.search("warning: (?!the page lacks)", capsys.readouterr().err)
    if write_files is partial_rerun:
        assert "textbf" not in "".join(rows)


def read_clips(number, key):
    ((_, (_, clips, *_)),) = json.loads(Path(f"eval/ours/results_{number}_eval_results.json").read_text()).items()
    return [clip[key] for clip in clips]


def read_own_rows():
    return [pd.read_csv(f"{folder}/protocol.csv").iloc[-1] for folder in ("alone", "videos")]


@pytest.mark.slow
@pytest.mark.parametrize("names", [NAMES, [f"copy{name}" for name in NAMES]])
def test_a_column_takes_the_score_within_clips_and_no_other_reading(names):
    write_long_files("eval/base", names, dev_flag=False)
    write_long_files("eval/ours", names, gain=0.01)
    Path("in-clip.toml").write_text(IN_CLIP)
    write_both_reports("in-clip.toml")
    for row in read_own_rows():
        assert row["subject_consistency"] == pytest.approx(100 * fmean(read_clips(0, "inclip_score")))
        assert "imaging_quality" not in row
    text = Path("alone/protocol.tex").read_text(encoding="utf-8")
    assert "not given by the imported result files: Imaging" in text
    assert "clip-to-clip" not in text


@pytest.mark.parametrize("names", [NAMES, pytest.param([f"copy{name}" for name in NAMES], marks=pytest.mark.slow)])
def test_the_drift_is_the_standard_deviation_of_each_videos_clips(names):
    for model in ("base", "ours"):
        write_long_files(f"eval/{model}", names, num_clips=3)
    write_both_reports("reward-forcing-60s")
    clips = read_clips(6, "video_results")
    for row in read_own_rows():
        assert row["drift"] == pytest.approx(fmean(stdev(clips[start : start + 3]) for start in range(0, 24, 3)))


def test_overall_consistency_does_not_fill_temporal_style():
    Path("eval/ours").mkdir(parents=True)
    write_entry("ours", "overall_consistency", [0.25, [{"video_path": "a.mp4", "video_results": 0.25}]])
    bench.report("eval/ours", profile="vbench", out="alone")
    row = pd.read_csv("alone/protocol.csv").iloc[-1]
    assert row["overall_consistency"] == 25
    assert pd.isna(row["temporal_style"])
