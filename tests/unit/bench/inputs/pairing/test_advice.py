"""An error about file names suggests only remedies that give every video its own prompt, and names stray files."""

import re
import shlex
from contextlib import nullcontext
from pathlib import Path
from unittest.mock import Mock

import pytest

from bench.errors import ConfigError
from bench.inputs.collection import collect
from bench.inputs.manifest import VideoEntry
from bench.inputs.rank_repeats import drop_repeats_across_ranks

PROMPTS = ["A camel crosses dunes", "Kites above a beach", "Snow covers a barn", "Otters play in kelp"]
SLUGS = [prompt.replace(" ", "_") for prompt in PROMPTS]
BASE = [f"{slug}_1{line}_02_33_48{line}107" for line, slug in enumerate(SLUGS)]
ENHANCED = [f"{slug}_1{line}_09_51_7{line}2260_enhanced" for line, slug in enumerate(SLUGS)]


@pytest.fixture(autouse=True)
def workdir(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("p.txt").write_text("\n".join(PROMPTS))


def write(names, folder="out"):
    Path(folder).mkdir()
    for name in names:
        Path(folder, f"{name}.mp4").touch()
    return folder


def read_error(*folders):
    with pytest.raises(ConfigError) as error:
        collect(folders, "p.txt", "")
    return str(error.value)


def pair(argument, pattern=""):
    """Return the line of each video's prompt, by name."""
    videos = collect([argument], "p.txt", "", names=pattern)
    return {Path(video.path).stem: PROMPTS.index(video.prompt) for video in videos}


def read_offered_pairings(folder, problem):
    """Return the pairing of each pattern that an error offers, after checking the example that comes with it."""
    message = read_error(folder)
    assert problem in message
    pairings = []
    for pattern, name, prompt in re.findall(r"--names '?([^' ]+)'? if '(.*?)' has the prompt '(.*?)'", message):
        pairings.append(pair(folder, pattern))
        assert PROMPTS[pairings[-1][name]] == prompt
    return pairings


@pytest.mark.parametrize(
    "names",
    [
        [f"rank{line % 2}_{line // 2}" for line in range(4)],
        [f"{line // 3}_gpu{line % 3}" for line in range(4)],
        [f"worker{line % 2}_{line // 2}_seed{line}" for line in range(4)],
    ],
)
def test_numbers_that_restart_for_each_job_get_no_pattern(names):
    message = read_error(write(names))
    assert re.search("restarts for each (rank|gpu|worker).*--manifest", message)
    assert "--names" not in message


@pytest.mark.parametrize(
    "names",
    [
        ["0_0", "0_1", "1_0", "1_1"],  # Ranks, batches or samples.
        ["ant", "bee", "cow", "elk"],  # The alphabet is not the order of generation.
        ["kelp_0", "kelp_1"],
        ["seed7", "seed9", "seed11", "seed13"],
        ["clip_3", "clip_17", "clip_40"],
        ["step_1_0", "step_2_1", "step_3_2", "step_3_7"],
    ],
)
def test_a_pattern_without_a_sensible_result_is_not_suggested(names):
    message = read_error(write(names))
    assert "--manifest" in message
    assert "--names" not in message


@pytest.mark.parametrize(
    ("lines", "pattern", "models"),
    [
        ({"rank0-1-0_ema": 0, "rank1-2-0_ema": 1, "rank0-3-0_ema": 2}, "rank{_}-{n}-0_ema", {""}),
        ({"seed7_1": 0, "seed8_1": 0, "seed7_2": 1, "seed8_2": 1}, "seed{seed}_{n}", {""}),
        ({f"output_{seed}_{n}": n for seed in (1, 2, 3) for n in range(4)}, "output_{seed}_{n0}", {""}),
        ({f"{seed}-{n + 1}": n for seed in (1, 2, 3) for n in range(5 - seed)}, "{seed}-{n}", {""}),
        ({f"cfg{cfg}_{n}": n for cfg in (5, 7.5) for n in range(4)}, "cfg{model}_{n0}", {"cfg5", "cfg7.5"}),
        ({f"{SLUGS[n]}_{m}": n for m in ("wan", "ours") for n in range(4)}, "{prompt}_{model}", {"wan", "ours"}),
        ({f"{m}-{SLUGS[n]}": n for m in ("wan", "my_net") for n in range(4)}, "{model}-{prompt}", {"wan", "my_net"}),
    ],
)
def test_the_suggested_pattern_pairs_the_files(lines, pattern, models):
    assert f"--names '{pattern}'" in read_error(write(lines))
    assert pair("out", pattern) == lines
    assert {video.model_in_name for video in collect(["out"], "p.txt", "", names=pattern)} == models


@pytest.mark.parametrize(("other", "is_separate"), [("step_{}_{}", False), ("ckpt{}-{}", True)])
def test_a_pattern_is_tried_on_the_other_folders_too(other, is_separate):
    for folder, template in (("a", "step_{}_{}"), ("b", other)):
        write([template.format(step, line) for step in (1, 2) for line in range(4)], folder)
    assert ("in a separate command" in read_error("a", "b")) == is_separate


@pytest.mark.parametrize(
    ("names", "strays"),
    [
        (BASE, ["temp"]),
        (range(4), ["grid", "tmp"]),
        (range(4), ["999"]),
        (["camel", "kites", "snow", "otters"], ["preview"]),
        ("abcd", ["all"]),
    ],
)
def test_stray_files_are_named(names, strays):
    message = read_error(write([*names, *strays]))
    assert f"except for {', '.join(f'out/{stray}.mp4' for stray in strays)}. " in message
    for selection in re.findall("or pass '(.*?)' in place", message):
        assert pair(selection) == {str(name): line for line, name in enumerate(names)}


def test_no_file_is_blamed_if_any_of_several_could_be_the_stray():
    assert "except for" not in read_error(write(range(5)))


@pytest.mark.parametrize("enhanced", [ENHANCED, ENHANCED[:-1]], ids=["finished", "interrupted"])
def test_one_message_suffices_for_the_output_folder_of_streaming_t2v(enhanced, capsys):
    message = read_error(write([*BASE, *enhanced, "temp"]))
    assert "except for out/temp.mp4" in message
    assert not capsys.readouterr().err
    commands = [shlex.split(line) for line in message.splitlines() if line.startswith("  python -m bench score")]
    assert [command[5:] for command in commands] == [
        ["--method", "out", "--prompts", "p.txt"],
        ["--method", "out_enhanced", "--prompts", "p.txt"],
    ]
    for command, names in zip(commands, (BASE, enhanced), strict=True):
        assert pair(command[4]) == {name: line for line, name in enumerate(names)}


def test_a_stray_file_among_the_videos_of_one_prompt_is_rejected():
    with pytest.raises(ConfigError, match=r"except for \S*temp\.mp4.*--names '\*'"):
        collect([write([BASE[0], ENHANCED[0], "temp"])], PROMPTS[0], "")
    assert len(collect(["out"], PROMPTS[0], "", names="*")) == 3


def test_models_of_one_prompt_may_name_their_videos_differently():
    assert len(collect([write([BASE[0], ENHANCED[0]]), write(["output"], "other")], PROMPTS[0], "")) == 3


def test_a_pattern_for_checkpoints_is_not_suggested_if_one_file_defeats_it():
    message = read_error(write([f"{slug}_step{step}" for slug in SLUGS for step in (1, 2)] + [f"{SLUGS[0]}_final"]))
    assert re.search("averaged as one model.*--manifest", message)
    assert "--names" not in message


def test_one_pattern_separates_checkpoints_and_settings():
    names = [f"{slug}_step{step}_480p_cfg{cfg}" for slug in SLUGS for step in (1, 2) for cfg in (5, 7.5)]
    (pattern,) = re.findall("--names '(.*)'", read_error(write(names)))
    assert len({video.model_in_name for video in collect(["out"], "p.txt", "", names=pattern)}) == 4


def test_steps_are_samples_if_the_user_says_so():
    lines = {f"step{step}_{line}": line for step in (1, 2) for line in range(4)}
    assert pair(write(lines), "step{seed}_{n0}") == lines
    for column, cell in (("method", "ours"), ("seed", "{name[4]}"), ("note", "none")):
        rows = [f"out/{name}.mp4,{PROMPTS[line]},{cell.format(name=name)}" for name, line in lines.items()]
        Path("m.csv").write_text("\n".join([f"path,prompt,{column}", *rows]))
        with pytest.raises(ConfigError, match="step1, step2") if column == "note" else nullcontext():
            assert len(collect([], "", "m.csv")) == 8


def test_numbers_in_a_prompt_or_a_random_id_are_not_checkpoints():
    prompts = ["fold at step 1 and step 2", "a dog"]
    names = [f"{prompts[0]}_4f-e123-9c", f"{prompts[0]}_77-e456-01", "a dog_1c-a3f0-77", "a dog_90-77b1-3d"]
    assert len(collect([write(names)], prompts, "")) == 4


@pytest.mark.parametrize("num_epochs", [2, 4, 5])
@pytest.mark.parametrize(
    "template",
    [
        "tuned_e{epoch:06d}_{line:02d}_202503141{epoch}1{line}07_4{line}",
        "E{epoch}_{line}",
        "{line}_e{epoch}",
        "lora-ep_{epoch}-sample{line}",
        "it{epoch}_{line}",
        "globalstep={epoch}-{line}",
        "{epoch}epochs_{line}",
        "run_{epoch}steps_{line}",
    ],
)
def test_an_epoch_or_a_step_is_not_the_prompt(template, num_epochs):
    lines = {template.format(epoch=epoch + 1, line=line): line for epoch in range(num_epochs) for line in range(4)}
    (pattern,) = re.findall("averaged as one model.*--names '(.*)'", read_error(write(lines)))
    assert pair("out", pattern) == lines
    assert len({video.model_in_name for video in collect(["out"], "p.txt", "", names=pattern)}) == num_epochs


@pytest.mark.parametrize("suffix", ["480p", "42", "1"])
def test_a_lone_number_that_may_be_an_epoch_is_rejected(suffix):
    lines = {f"ep{line + 1}_{suffix}": line for line in range(4)}
    assert read_offered_pairings(write(lines), "may be an epoch") == [lines]


@pytest.mark.parametrize("template", ["{taken}-{other}_ema", "run_{taken:06d}_{other:02d}", "sample_{other}_{taken}"])
def test_two_numbers_that_fit_the_list_are_rejected_with_a_pattern_for_each(template):
    names = {template.format(taken=a + 1, other=b): (a, b) for a in range(4) for b in range(4)}
    expected = [{name: lines[reading] for name, lines in names.items()} for reading in (0, 1)]
    assert read_offered_pairings(write(names), "two numbers") == expected


def test_the_suggested_list_line_has_the_folder_if_file_names_repeat():
    lines = {f"{seed}/{line}.mp4": line for seed in range(4) for line in range(4)}
    for name in lines:
        Path("out", name).parent.mkdir(parents=True, exist_ok=True)
        Path("out", name).touch()
    assert f"as in {Path('0/0.mp4')}|" in read_error("out")
    Path("p.txt").write_text("\n".join(f"{name}|{PROMPTS[line]}" for name, line in lines.items()))
    assert all(video.prompt == PROMPTS[int(Path(video.path).stem)] for video in collect(["out"], "p.txt", ""))


def test_seeds_before_the_index_are_not_taken_for_a_partial_run():
    lines = {f"{seed}_{line}": line for seed in range(2) for line in range(4)}
    assert read_offered_pairings(write(lines), "two numbers")[1] == lines


@pytest.mark.parametrize("template", ["{}-{}_ema", "{:04d}_{}"])
def test_a_partial_run_is_paired_if_its_layout_marks_the_prompt(template):
    lines = {template.format(line, sample): line for line in range(2) for sample in range(2)}
    assert pair(write(lines)) == lines


@pytest.mark.parametrize("template", ["sample_{line}_{seed}", "sample{line}-{seed}", "sample_{seed}_{line}"])
def test_the_number_that_alone_covers_a_long_list_is_the_prompt_despite_the_word_sample(template):
    names = {template.format(line=line, seed=seed): f"Tram {line}" for line in range(9) for seed in range(2)}
    folder = write(names)
    Path("p.txt").write_text("\n".join(dict.fromkeys(names.values())))
    assert {Path(video.path).stem: video.prompt for video in collect([folder], "p.txt", "")} == names


def test_a_finished_model_settles_the_numbers_of_a_partial_one():
    partial = write([f"{line}_{sample}" for line in range(2) for sample in range(2)])
    finished = write([f"{line}_{sample}" for line in range(4) for sample in range(2)], "finished")
    Path("p.txt").write_text("\n".join([*PROMPTS, "A tram climbs"]))
    assert "two numbers" in read_error(partial)
    videos = collect([partial, finished], "p.txt", "")
    assert all(video.prompt == PROMPTS[int(Path(video.path).name[0])] for video in videos)


@pytest.mark.parametrize(
    ("template", "num_samples"),
    [("{}-{}_ema", 3), ("{}_seed{}", 4), ("{}_sample{}", 4), ("prompt{}_{}", 4), ("dall-e_{}_{}", 2), ("{0}_{0}", 1)],
)
def test_clear_numbers_get_no_warning(template, num_samples, capsys):
    lines = {template.format(line, sample): line for line in range(4) for sample in range(num_samples)}
    assert pair(write(lines)) == lines
    assert not capsys.readouterr().err


@pytest.mark.parametrize("template", ["wan_{:05d}_", "{}_seed7"])
@pytest.mark.parametrize("first", [0, 1])
def test_a_counter_with_several_videos_per_prompt_is_rejected_with_both_orders(template, first):
    names = [template.format(first + number) for number in range(8)]
    in_a_row, in_rounds = read_offered_pairings(write(names), "repeat the whole list")
    assert [in_a_row[name] for name in names] == [0, 0, 1, 1, 2, 2, 3, 3]
    assert [in_rounds[name] for name in names] == [0, 1, 2, 3, 0, 1, 2, 3]
    assert [video.seed for video in collect(["out"], "p.txt", "", names="ABAB")] == ["0", "1"] * 4
    with pytest.raises(ConfigError, match="--names AABB or --names ABAB"):
        pair("out", "*")


@pytest.mark.parametrize("template", ["wan_{:05d}_", "{}_seed7"])
@pytest.mark.parametrize(
    ("numbers", "gap"), [([1, 3, 4, 5], 2), ([0, 1, 3, 4], 2), ([2, 3, 4, 5], 1), ([17, 19, 20, 21], 18)]
)
def test_a_counter_with_a_gap_is_rejected(template, numbers, gap):
    lines = {template.format(number): line for line, number in enumerate(numbers)}
    assert read_offered_pairings(write(lines), f"gap at {gap},") == [lines]


@pytest.mark.parametrize(
    "names",
    [
        pytest.param([f"{n}_seed{7 + n % 2}" for n in range(8)], id="seeds restart"),
        pytest.param([f"{n}_{PROMPTS[n // 2].split()[-1]}" for n in range(8)], id="words of the prompts"),
        pytest.param([f"wan_{n:05d}_" for n in range(17, 21)], id="continued counter"),
        pytest.param([f"20250301_10{n}722" for n in range(4)], id="timestamps"),
        pytest.param(["video", "video (2)", "video (3)", "video (4)"], id="copies on Windows"),
        pytest.param(["0", "1", "3"], id="missing video"),
    ],
)
def test_a_clear_order_gets_no_warning(names, capsys):
    pair(write(names))
    assert not capsys.readouterr().err


@pytest.mark.parametrize("samples", [1, 2])
@pytest.mark.parametrize("ranks", [3, 8])
def test_a_sampler_s_padding_is_not_called_a_restart(ranks, samples):
    positions = range(6 if ranks == 3 else 8)
    lines = {f"rank{at % ranks}-{at % 4}-{sample}_ema": at % 4 for at in positions for sample in range(samples)}
    message = read_error(write(lines))
    assert "restarts" not in message
    paired = pair("out", re.search(r"--names '(.+?)'", message)[1])
    assert paired.items() <= lines.items()
    assert sorted(paired.values()) == sorted([0, 1, 2, 3] * samples * (1 if ranks == 3 else 2))


@pytest.mark.parametrize(
    ("template", "shares", "is_identical", "repeats"),
    [
        ("rank{rank}-{slug}-0", ["03", "10", "21"], False, 2),
        ("gpu{rank}_{position}_{slug}", ["03", "10", "21"], True, 2),
        ("rank{rank}-{slug}", ["0123", "13"], True, 2),
        ("rank{rank}-{slug}", ["0123", "0123"], True, 4),
        ("rank{rank}-{slug}", ["0123", "0123"], False, 0),  # Each rank is a seed.
        ("rank{rank}-{slug}", ["0123", "012"], False, 0),
        ("rank{rank}-{slug}", ["02", "13"], True, 0),
    ],
)
def test_videos_that_repeat_across_ranks_count_once(template, shares, is_identical, repeats, capsys):
    write([])
    for rank, lines in enumerate(shares):
        for position, line in enumerate(lines):
            name = template.format(rank=rank, position=position, slug=SLUGS[int(line)])
            Path("out", f"{name}.mp4").write_text(line if is_identical else name)
    paired = pair("out")
    assert (len(paired), set(paired.values())) == (len("".join(shares)) - repeats, {0, 1, 2, 3})
    assert capsys.readouterr().err.partition("of another rank")[2].count(".mp4") == repeats


def test_different_videos_of_one_sample_are_rejected_unless_they_are_padding():
    names = [f"rank0-{slug}" for slug in SLUGS] + [f"rank1-{SLUGS[1]}"]
    assert re.search(f"rank1-{SLUGS[1]}.*earlier run", read_error(write(names)))


def test_finding_repeats_across_ranks_opens_each_file_once(tmp_path, monkeypatch):
    paths = [tmp_path / f"rank{number % 8}_{number}.npy" for number in range(40)]
    for number, path in enumerate(paths):
        path.write_bytes(bytes([number]) * 100)
    counted_open = Mock(wraps=open)
    monkeypatch.setattr("builtins.open", counted_open)
    monkeypatch.setattr("io.open", counted_open)
    drop_repeats_across_ranks([VideoEntry(str(path)) for path in paths])
    assert counted_open.call_count == len(paths)
