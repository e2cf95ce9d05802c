"""`report --profile` gives one row to each model that the user names, and says when a row draws on several."""

import json
import re
from pathlib import Path

import pandas as pd
import pytest

import bench
from bench.errors import ConfigError
from tests.support.protocol_runs import LEVELS, NAMES, write_long_files, write_unscored_run

pytestmark = pytest.mark.usefixtures("workdir", "without_figures")

COMMAND = "report --profile vbench-long-quality --out tables"
GAINS = {"base": 0.0, "rival": 0.01, "ours": 0.02}
IMAGING = {model: pytest.approx(66 * (1 + gain), abs=0.1) for model, gain in GAINS.items()}


def read_imaging():
    return pd.read_csv("tables/protocol.csv").set_index("system")["imaging_quality"].to_dict()


def write_one_file(path_form):
    """Write one file per dimension that lists all three models."""
    merged = {}
    for model, gain in GAINS.items():
        names = [path_form.format(model=model, n=number) for number in range(8)]
        for file in write_long_files(f"scratch/{model}", names, gain=gain, videos="v").glob("*eval_results.json"):
            ((dimension, (_, *lists)),) = json.loads(file.read_text()).items()
            entry = merged.setdefault(dimension, [0.5, *([] for _ in lists)])
            for items, added in zip(entry[1:], lists, strict=True):
                items += added
    Path("eval").mkdir()
    Path("eval/all_eval_results.json").write_text(json.dumps(merged))


def test_each_folder_is_a_model_and_other_entries_get_one_note(run_command):
    write_long_files("eval/base")
    write_long_files("storage/run_17", gain=0.01)
    write_long_files("elsewhere", gain=0.02)
    Path("eval/rival").symlink_to("../storage/run_17")
    Path("eval/logs").mkdir()
    Path("eval/notes.zip").touch()
    output = run_command(f"{COMMAND} eval/base eval/logs eval/notes.zip eval/rival --import ours=elsewhere")
    assert read_imaging() == IMAGING
    assert re.findall("skipped.*: (.*)", output.err) == [f"{Path('eval/logs')}, {Path('eval/notes.zip')}"]
    assert "warning" not in output.err


def write_renamed_files(folder, gain):
    """Write result files under other names, beside JSON files that have no results of VBench."""
    for file in write_long_files(folder, gain=gain).glob("*eval_results.json"):
        file.with_name(file.name.replace("eval_results", "vbench")).write_text(file.read_text(), encoding="utf-16")
        file.unlink()
    others = {"summary": {"imaging_quality": [0.1]}, "settings": {"models": {"a": {"steps": 50}}}, "empty": {}}
    for name, content in others.items():
        Path(folder, f"{name}.json").write_text(json.dumps(content))


@pytest.mark.parametrize("arguments", ["eval/*", "eval/base eval/rival --import ours=eval/ours"])
def test_renamed_files_are_read_if_no_folder_has_the_usual_name(run_command, arguments):
    for model, gain in GAINS.items():
        write_renamed_files(f"eval/{model}", gain)
    Path("eval/base/cut.json").write_text('{"color": [0.5, [')
    Path("eval/base/no mean.json").write_text('{"color": [null, [{"video_path": "a.mp4", "video_results": 1}]]}')
    output = run_command(f"{COMMAND} {arguments}")
    assert read_imaging() == IMAGING
    assert f"VBench's format are read: {Path('eval/base/results_0_vbench.json')}" in output.err
    assert re.findall("skipped eval.base.(.*?),", output.err) == ["cut.json", "no mean.json"]
    assert "warning" not in output.err


@pytest.mark.parametrize("argument", ["eval/base", "--import base=eval/base"])
def test_renamed_files_are_not_read_beside_files_with_the_usual_name(run_command, argument):
    write_long_files("eval/base")
    write_renamed_files("eval/base/trial", -0.5)
    write_renamed_files("eval/ours", 0.02)
    assert "VBench's format" not in run_command(f"{COMMAND} eval/ours {argument}").err
    assert read_imaging() == {"base": IMAGING["base"]}


def test_renamed_files_may_be_imported_for_only_some_lengths(run_command):
    for folder in ("3/base", "4/base", "4/ours"):
        write_renamed_files(folder, 0)
    run_command(f"{COMMAND} {{seconds}}/base --import ours={{seconds}}/ours --seconds 3,4")
    assert re.findall(r"(?m)^(base|ours) &", Path("tables/protocol.tex").read_text("utf-8")) == ["base", "base", "ours"]


def test_folders_of_one_name_are_named_after_their_parents():
    for model, gain in GAINS.items():
        write_long_files(f"{model}/evaluation_results", gain=gain)
    bench.report("*/evaluation_results", profile="vbench-long-quality", out="tables")
    assert read_imaging() == IMAGING


@pytest.mark.parametrize(("folder", "words"), [("run", "reads no results folder"), ("empty", "found no folder")])
def test_a_results_folder_and_a_folder_without_results_are_refused(folder, words):
    write_unscored_run(Path("run"))
    write_long_files("run/report/vbench")
    Path("empty").mkdir()
    with pytest.raises(ConfigError, match=words):
        bench.report(folder, profile="vbench-long-quality", out="tables")


@pytest.mark.parametrize(
    ("form", "pattern"),
    [
        ("{model}-video-{n}", "{model}-video-{n0}"),
        ("{model}-A tram at stop {n}-0", "{model}-{_}"),
        ("{model}/{n}-0", "{model}/{n0}-{seed}"),
        ("{model}/run-2/{n}-0", "{model}/{_}/{_}"),
    ],
)
def test_a_pattern_splits_one_file_into_models(form, pattern):
    write_one_file(form)
    bench.report(profile="vbench-long-quality", imports="eval", names=pattern, out="tables")
    assert read_imaging() == IMAGING
    assert set(pd.read_csv("tables/comparisons.csv")["prompts"]) == {8}


def test_a_video_without_a_model_is_named_and_left_out(run_command):
    write_one_file("{model}-video-{n}")
    write_long_files("eval/trial", ["demo"], gain=-0.5)
    assert "demo.mp4" in run_command(f"{COMMAND} eval --names {{model}}-video-{{n0}}").err
    assert read_imaging() == IMAGING


def test_a_name_stays_for_one_model_and_precedes_a_model_of_several_folders():
    write_one_file("{model}-video-{n}")
    write_long_files("single", [f"ours-video-{number}" for number in range(8)])
    Path("earlier").mkdir()
    Path("earlier/all_eval_results.json").write_text(
        Path("eval/all_eval_results.json").read_text().replace("/v/", "/w/")
    )
    imports = ["old=earlier", "new=eval", "Mine=single"]
    bench.report(profile="vbench-long-quality", imports=imports, names="{model}-video-{n0}", out="tables")
    assert [*read_imaging()] == [*(f"{source}/{model}" for source in ("old", "new") for model in GAINS), "Mine"]


def test_scored_videos_split_a_file_of_several_models():
    write_one_file("{model}/{n}-0")
    write_unscored_run(Path("run"), list(GAINS))
    bench.report("run", imports="eval", out="tables")
    assert {title.lower(): value for title, value in read_imaging().items()} == IMAGING


@pytest.mark.parametrize(
    ("has_random_seeds", "words"), [(False, "Only rival/videos counts"), (True, "may come from several checkpoints")]
)
def test_the_command_in_the_warning_separates_competing_folders(run_command, has_random_seeds, words):
    for number, (model, gain) in enumerate(GAINS.items()):
        names = [f"A tram at stop {name}" + f"-{71500 + number}" * has_random_seeds for name in NAMES]
        write_long_files(f"all runs/{model}", names, gain=gain, videos=f"{model}/videos")
    (warning,) = re.findall(
        "(?:warning|error): .*", run_command(f"{COMMAND} 'all runs'", code=2 * has_random_seeds).err
    )
    assert words in warning
    assert "warning" not in run_command(warning.partition("python -m bench ")[2]).err
    assert read_imaging() == IMAGING


def write_checkpoints(folder):
    for model in ("rival", "ours"):
        write_long_files(f"{folder}/{model}", gain=GAINS[model], videos=f"runs/{model}")


def paste_advice(run_command, arguments):
    """Run a command, and then the one that its only warning suggests. Return the first one's LaTeX table."""
    (warning,) = re.findall("warning: .*", run_command(f"{COMMAND} {arguments}").err)
    table = Path("tables/protocol.tex").read_text(encoding="utf-8")
    assert "warning" not in run_command(warning.partition("python -m bench ")[2]).err
    return table


def test_the_command_in_the_warning_keeps_the_other_models_lengths_and_options(run_command):
    write_long_files("eval/3/base")
    write_long_files("eval/4/base")
    write_checkpoints("eval/4/new")
    paste_advice(run_command, "eval/{seconds}/base --import new=eval/{seconds}/new --seconds 3,4 --sort quality")
    table = Path("tables/protocol.tex").read_text(encoding="utf-8")
    assert re.findall(r"(?m)^(base|rival|ours) &", table) == ["base", "ours", "rival", "base"]


@pytest.mark.parametrize(("num_seeds", "options"), [(2, ""), (1, "--methods base=Baseline,new")])
def test_a_command_that_would_change_other_rows_writes_to_another_folder(run_command, num_seeds, options):
    for seed in range(num_seeds):
        write_long_files(f"base/{seed}", videos=f"base/seed{seed}")
    write_checkpoints("new")
    assert paste_advice(run_command, f"base new {options}") == Path("tables/protocol.tex").read_text(encoding="utf-8")
    assert {"rival", "ours"} < set(pd.read_csv("tables/by-folder/protocol.csv")["system"])


def test_the_command_in_the_warning_keeps_the_models_of_the_pattern_apart(run_command):
    for number, videos in enumerate(["base/step1", "ours/step1", "ours/step2"]):
        write_long_files(f"eval/{number}", videos=videos)
    paste_advice(run_command, "--import eval --names {model}/{_}/{_}")
    assert list(pd.read_csv("tables/by-folder/protocol.csv")["system"]) == ["base_step1", "ours_step1", "ours_step2"]


def test_a_pattern_that_does_not_fit_another_model_is_not_suggested(run_command):
    for file in write_long_files("base").iterdir():
        file.write_text(file.read_text().replace("/data/base/", ""))
    write_checkpoints("new")
    (warning,) = re.findall("warning: .*", run_command(f"{COMMAND} base new").err)
    assert warning.endswith("--import MODEL=FILE.")


@pytest.mark.parametrize("renamed", ["{}-0", "{}-0-ema"])
def test_videos_that_were_renamed_in_their_folder_get_a_warning(run_command, renamed):
    write_long_files("eval/1", [f"{number}-0_ema" for number in range(8)], videos="ours")
    write_long_files("eval/2", [renamed.format(number) for number in range(8)], videos="ours")
    output = run_command(f"{COMMAND} eval")
    assert "mix two runs in subject_consistency, background" in output.err
    assert "8 prompts with 2 samples" in output.err


@pytest.mark.parametrize(
    ("rivals", "is_counted"),
    [
        ([NAMES], False),
        ([NAMES, [*NAMES, "demo"]], False),
        ([[*NAMES, "demo"]], True),
        ([[*NAMES, "demo"], NAMES[:2]], True),
        ([NAMES[:2]], True),
    ],
    ids=["lacked", "lacked by one", "shared", "shared beside a trial", "only a trial lacks it"],
)
def test_an_oddly_named_video_counts_unless_a_finished_model_lacks_it(run_command, rivals, is_counted):
    write_long_files("eval/ours", [*NAMES, "demo"])
    file = next(file for file in Path("eval/ours").iterdir() if "imaging_quality" in file.read_text())
    _, clips, *_ = json.loads(file.read_text())["imaging_quality"]
    for clip in clips:
        clip["video_results"] = 25.0 if "demo" in clip["video_path"] else 70.0
    file.write_text(json.dumps({"imaging_quality": [0.65, clips, clips]}))
    for number, names in enumerate(rivals):
        write_long_files(f"eval/rival{number}", names, gain=0.01 * (number + 1))
    assert ": demo." in run_command(f"{COMMAND} eval/*").err
    assert read_imaging()["ours"] == pytest.approx(65 if is_counted else 70)
    assert pd.read_csv("tables/protocol.csv")["ranked"].sum() == 1 + sum(len(names) > 2 for names in rivals)


@pytest.mark.parametrize("num_videos", [2, 30])
@pytest.mark.parametrize("owners", [["ours"], ["base", "ours"]])
def test_a_file_of_another_suite_unranks_no_model(run_command, owners, num_videos):
    write_long_files("eval/base")
    write_long_files("eval/ours", gain=0.01)
    for model in owners:
        paths = [f"i2v/{model}/a {'very ' * number}old bridge-0.mp4" for number in range(num_videos)]
        videos = [{"video_path": path, "video_results": 0.2 * len(model) + 0.1 * (model == "ours")} for path in paths]
        Path(f"eval/{model}/z_eval_results.json").write_text(json.dumps({"i2v_subject": [0.9, videos]}))
    assert "named like" not in run_command(f"{COMMAND} eval/base eval/ours").err
    assert pd.read_csv("tables/protocol.csv")["ranked"].tolist() == [True, True]


def test_a_later_mean_by_hand_replaces_a_score_with_a_warning(run_command):
    write_long_files("eval")
    Path("eval/z_eval_results.json").write_text(json.dumps({"imaging_quality": [0.7]}))
    assert "replaces the mean imaging_quality" in run_command(f"{COMMAND} eval").err
    assert read_imaging() == {"eval": pytest.approx(70)}


def test_a_model_with_too_few_prompts_is_named_in_the_table(run_command):
    write_long_files("eval/base")
    write_long_files("eval/rival", gain=0.01)
    run_command(f"{COMMAND} eval/base eval/rival")
    assert "Not ranked" not in Path("tables/protocol.tex").read_text(encoding="utf-8")
    write_long_files("eval/ours", NAMES[:2], gain=0.02)
    run_command(f"{COMMAND} eval/base eval/rival eval/ours")
    assert "Not ranked: ours (it has only 2 of 8 prompts)." in Path("tables/protocol.tex").read_text(encoding="utf-8")


def test_the_caption_counts_only_the_prompts_of_the_tables_columns(run_command):
    write_long_files("eval", [f"A tram at stop {name}" for name in NAMES])
    videos = [{"video_path": f"/data/eval/A {color} bus-0.mp4", "video_results": 1} for color in ("red", "blue")]
    Path("eval/color_eval_results.json").write_text(json.dumps({"color": [1, videos]}))
    assert "VBench-Long (8 prompts)" in run_command(f"{COMMAND} eval").out


@pytest.mark.parametrize("form", ["seed42_sample{}", "sample_30_seed{}"])
def test_folders_that_differ_in_any_labeled_number_are_samples(run_command, form):
    for seed in range(3):
        write_long_files(f"eval/{seed}", videos=form.format(seed))
    output = run_command(f"{COMMAND} eval")
    assert "8 prompts with 3 samples each" in output.err
    assert "warning" not in output.err


@pytest.mark.parametrize(
    ("form", "words"),
    [
        ("samples_{}", "samples_0 and samples_1. Only samples_1 counts"),
        ("cfg7.5.seed4{}", "cfg7.5.seed40 and cfg7.5.seed41. Only cfg7.5.seed41 counts"),
        ("seed{}/sample_5", "Only seed1/sample_5 counts"),
    ],
)
def test_folders_that_may_be_seeds_are_named_in_the_warning(run_command, form, words):
    for seed in range(2):
        write_long_files(f"eval/{seed}", videos=form.format(seed))
    assert words in run_command(f"{COMMAND} eval").err


@pytest.mark.parametrize("ratings", [{"theirs": 8}, {"base": 6, "ours": 8}])
def test_a_named_model_takes_its_row_from_a_table_of_ratings(ratings):
    content = {"models": {model: {"semantic": rating} for model, rating in ratings.items()}}
    Path("all.json").write_text(json.dumps(content))
    bench.report(profile="helios", imports="ours=all.json", out="tables")
    assert pd.read_csv("tables/protocol.csv").iloc[-1][["system", "semantic"]].tolist() == ["ours", 8]


def test_a_model_whose_evaluation_found_no_video_keeps_an_empty_row(run_command):
    write_long_files("base")
    Path("a.json").write_text(json.dumps({"imaging_quality": [0, [], []]}))
    run_command(f"{COMMAND} base --import ours=a.json --methods base,ours")
    assert pd.isna(read_imaging()["ours"])


def evaluate_twice(earlier, later, omitted=(*LEVELS,)[2:]):
    """Evaluate the videos of `ours` in two folders, the second time without some dimensions. Paths stay as given."""
    write_long_files("eval/base")
    for number, (folder, without) in enumerate([(earlier, ()), (later, omitted)], start=1):
        for file in write_long_files(f"eval/ours/{number}", gain=0.02, videos="@", without=without).iterdir():
            file.write_text(file.read_text().replace("/data/@", folder))


@pytest.mark.parametrize(
    ("earlier", "later"),
    [
        ("videos/ours", "/project/videos/ours"),
        ("C:/project/videos/ours", "ours"),
        ("../videos/ours", "/project/videos/ours"),
    ],
)
@pytest.mark.parametrize("arguments", [f"{COMMAND} eval/base eval/ours", "report run --out tables"])
def test_a_rerun_under_another_spelling_keeps_the_winner(run_command, arguments, earlier, later):
    evaluate_twice(earlier, later, omitted=())
    if "--profile" not in arguments:
        write_unscored_run(Path("run"))
        arguments += " --import base=eval/base --import ours=eval/ours"
    output = run_command(arguments)
    assert "replaces an earlier evaluation" in " ".join(output.text.split())
    assert "ours leads" in Path("tables/protocol.tex").read_text(encoding="utf-8").lower()


@pytest.mark.parametrize(
    ("earlier", "later"),
    [("/a/step1/v", "/a/step2/v"), ("ours", "/a/not-ours"), (".", "/a/v"), ("v", "ema/v"), ("v", "v")],
)
def test_a_half_finished_rerun_has_no_winner(run_command, earlier, later):
    evaluate_twice(earlier, later)
    assert "only in part" in run_command(f"{COMMAND} eval/base eval/ours").err
    assert "leads" not in Path("tables/protocol.tex").read_text(encoding="utf-8")


def test_videos_without_a_record_count_once_under_two_spellings(run_command):
    write_unscored_run(Path("run"), ["ours"])
    for name, (folder, value) in {"a": ("copies", 50), "b": ("/data/copies", 70)}.items():
        videos = [{"video_path": f"{folder}/renamed.mp4", "video_results": value}]
        Path(f"{name}.json").write_text(json.dumps({"imaging_quality": [value / 100, videos]}))
    run_command("report run --import ours=a.json --import ours=b.json --out tables")
    assert [*read_imaging().values()] == [pytest.approx(70)]


@pytest.mark.parametrize(("names", "videos"), [(NAMES[:2], "ours"), (NAMES, "trial")])
def test_a_trial_of_one_dimension_leads_to_a_ranked_full_evaluation(run_command, names, videos):
    write_long_files("eval/base")
    write_long_files("eval/ours", gain=0.02)
    trial = write_long_files("trial", names, gain=0.01, videos=videos, without=set(LEVELS) - {"imaging_quality"})
    (file,) = trial.glob("*eval_results.json")
    file.rename("eval/ours/results_-1_eval_results.json")
    output = run_command(f"{COMMAND} eval/base eval/ours")
    assert "replaces an earlier evaluation" in " ".join((output.out + output.err).split())
    assert "not ranked" not in output.out + output.err
    assert read_imaging()["ours"] == IMAGING["ours"]
