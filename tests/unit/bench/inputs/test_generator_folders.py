"""Output folders of real generators: every video gets its own prompt, or an error explains how to proceed."""

import json
import shlex
from collections.abc import Callable, Iterable
from pathlib import Path
from urllib.parse import quote

import pytest

from bench.errors import ConfigError
from bench.inputs.collection import collect
from bench.inputs.folders import expand_folder_globs
from bench.inputs.method_names import choose_model_titles

PROMPTS = [
    "a lantern swings above a wooden bridge while small waves run below it, late evening",
    "a cart/wagon rolls downhill",
    "two kites, one green, cross",
    "a cart/wagon rolls downhill in the rain",
    "An owl turns its head",
]

ASKED = "the file names do not identify the prompts"

File = Callable[[str, int, int], str]
"""A function that builds a video's relative path from its prompt, line number and sample index."""


def plain(text: str) -> str:
    return text.replace("/", "")


def joined(text: str) -> str:
    return text.replace(" ", "_").replace("/", "_")


def dashed(text: str) -> str:
    return "-".join("".join(char if char.isalpha() else " " for char in text.lower()).split())


FILES: dict[str, File] = {
    "prompt, sample": lambda text, line, sample: f"{plain(text)}-{sample}.mp4",
    "line, sample, weights": lambda text, line, sample: f"{line}-{sample}_ema.mp4",
    "rank first": lambda text, line, sample: f"rank{line % 2}-{line}-{sample}_ema.mp4",
    "size, prompt, time": lambda text, line, sample: (
        f"t2v-1.3B_832*480_1_1_{joined(text)[:50]}_20250301_10{line:02}{sample:02}.mp4"
    ),
    "time, seed, prompt": lambda text, line, sample: f"2025-03-01-10-{line:02}-11_seed{40 + sample}_{plain(text)}.mp4",
    "prompt, clock": lambda text, line, sample: f"{joined(text)}_0{line}_0{sample}_02_{line}345.mp4",
    "a folder each prompt and sample": lambda text, line, sample: f"{line}_{joined(text)}/{sample}/000000.mp4",
    "a folder each prompt": lambda text, line, sample: f"{plain(text)}/{sample}.mp4",
    "a folder each line": lambda text, line, sample: f"{line:04}/{sample}.gif",
    "a folder each seed": lambda text, line, sample: f"seed{sample}/{line:04}.mp4",
    "sample and number": lambda text, line, sample: f"sample_{line * 2 + sample:04}.mp4",
    "words, seed, size": lambda text, line, sample: (
        f"video_output_{sample}_{dashed(text)[:38]}_{171198 + sample}_512x768x121_0.mp4"
    ),
    "counter of a workflow": lambda text, line, sample: f"ComfyUI_{line * 2 + sample + 1:05}_.mp4",
    "line and seed": lambda text, line, sample: f"{line:06}-seed{42 + sample}.mp4",
    "number and ten words": lambda text, line, sample: (
        f"{line * 2 + sample}-{'-'.join(plain(text).split(' ')[:10])}.gif"
    ),
    "prompt, seed, time": lambda text, line, sample: (
        f"{plain(text)[:60]}_{sample * 977}_2025-03-01_10-{line:02}-00.mp4"
    ),
    "model and line": lambda text, line, sample: f"wan2.1-14b_steps50_{line}_{sample}.webm",
    "codes of an address": lambda text, line, sample: f"{quote(text, safe='')[:150]}-{sample}.mp4",
    "letters for samples": lambda text, line, sample: f"{line:03}{'ab'[sample]}.mp4",
    "numbers with letters": lambda text, line, sample: f"p{line + 1}s{sample + 1}.mp4",
    "a folder of pictures each": lambda text, line, sample: f"{line * 2 + sample:04}/00001.png",
}

BARE_COUNTERS = ("sample and number", "counter of a workflow", "a folder of pictures each")
"""The layouts whose names do not show the order of the prompts."""


def write_videos(folder: Path, file: File, lines: range = range(len(PROMPTS))) -> dict[str, str]:
    """Write two empty videos per prompt and return the prompts by video name."""
    prompt_by_path = {}
    for line in lines:
        for sample in range(2):
            path = folder / file(PROMPTS[line], line, sample)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.touch()
            prompt_by_path[str(path.parent if path.suffix == ".png" else path)] = PROMPTS[line]
    return prompt_by_path


@pytest.mark.slow
@pytest.mark.parametrize("file", FILES.values(), ids=FILES)
@pytest.mark.parametrize("named", ["folder", "pattern", "shell", "two models"])
def test_every_video_has_its_own_prompt(tmp_path: Path, file: File, named: str) -> None:
    prompt_by_path = write_videos(tmp_path / "ours", file)
    depth = file("a", 0, 0).count("/")
    words = [str(tmp_path / "ours")]
    if named == "pattern" and depth:
        words = [str(Path(words[0], *["*"] * (depth + 1)))] if "png" not in file("a", 0, 0) else words
    if named == "shell":
        words = sorted(prompt_by_path)
    if named == "two models":
        prompt_by_path |= write_videos(tmp_path / "theirs", file)
        words.append(str(tmp_path / "theirs"))
    is_counter = file in [FILES[name] for name in BARE_COUNTERS]
    if is_counter:
        with pytest.raises(ConfigError, match="--names AABB"):
            collect(words, PROMPTS, "")
    entries = collect(words, PROMPTS, "", names="AABB" if is_counter else "")
    assert {video.path: video.prompt for video in entries} == prompt_by_path
    assert {*choose_model_titles(entries)} == ({"ours", "theirs"} if named == "two models" else {"ours"})


@pytest.mark.parametrize(
    ("names", "prompts", "sentence"),
    [
        (["3f2a9c1d77", "9b1c44e0aa"], ["a cat", "a dog"], ASKED),
        (
            ["1-0", "2-0"],
            ["a cat", "a dog", "an owl"],
            "from 0, and 'a cat' by the number in their names, from 1",
        ),
        (["a/0001", "b/0001"], ["a cat", "a dog"], "contains subfolders of videos. If each subfolder is a model"),
        (
            ["a cat on a sofa_0", "a cat on a sofa_1"],
            ["a cat on a sofa sleeps", "a cat on a sofa eats"],
            "start with the same words",
        ),
        (["0_dog", "1_cat"], ["a cat", "a dog"], "by the number in their names, from 0, and 'a dog' by the words"),
        (["0/001", "0/003", "1/001"], ["a cat", "a dog", "an owl", "rain"], ASKED),
        (["7010_0", "7010_1", "7011_0"], ["a cat", "a dog", "an owl"], ASKED),
        (["__-0", "___-0", "__-1"], ["a cat", "a dog", "an owl"], ASKED),
        (["evening", "lake", "morning"], ["a cat", "a dog", "an owl"], ASKED),
        (["a cat", "grid"], ["a cat", "a dog"], r"except for \S*grid.mp4"),
        (["1", "2", "grid"], ["a cat", "a dog", "an owl"], r"except for \S*grid.mp4"),
        (["wan_0", "wan_1", "pika_0", "pika_1"], ["a cat", "a dog", "an owl", "rain"], ASKED),
        (["tmp8xjpm8fx", "tmpq2wze5rt"], ["a cat", "a dog"], ASKED),
        (
            ["0_wan", "0_pika", "1_wan", "1_pika"],
            ["a cat", "a dog"],
            "names with 'wan' and with 'pika'",
        ),
        (
            ["wan a cat", "pika a cat", "wan a dog", "pika a dog"],
            ["a cat", "a dog"],
            "names with 'wan' and with 'pika'",
        ),
        (["seed7", "seed9"], ["a cat", "a dog"], ASKED),
        (["take_1", "take_2"], ["a cat", "a dog"], ASKED),
        (["ckpt_1", "ckpt_2"], ["a cat", "a dog"], ASKED),
        (["wan2", "wan5"], ["a cat", "a dog"], ASKED),
        (["veo3.0", "veo3.1"], ["a cat", "a dog"], ASKED),
        (["pika_2", "pika_3"], ["a cat", "a dog", "an owl"], ASKED),
        (["job3_9", "job3_18", "job5_9", "job5_18"], ["a cat", "a dog", "an owl", "rain"], ASKED),
        (["batch0_0", "batch0_1", "batch1_0", "batch1_1"], ["a cat", "a dog", "an owl", "rain"], ASKED),
        (["gpu0_0", "gpu0_1", "gpu1_0", "gpu1_1"], ["a cat", "a dog", "an owl", "rain"], ASKED),
        (["cat_1", "cat_2"], ["a cat", "a dog"], "but its words belong to another prompt"),
        (
            ["owl_0", "owl_1"],
            ["a cat", "a dog", "a pig", "an owl", *"abcdef"],
            "but its words belong to another prompt",
        ),
    ],
)
def test_ambiguous_file_names_are_rejected(tmp_path: Path, names: list[str], prompts: list[str], sentence: str) -> None:
    for name in names:
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / f"{name}.mp4").touch()
    with pytest.raises(ConfigError, match=sentence):
        collect([str(tmp_path)], prompts, "")


def test_numbered_duplicate_downloads_are_paired_in_order(tmp_path: Path) -> None:
    names = ["video.mp4", "video (1).mp4", "video (2).mp4"]
    for name in names:
        (tmp_path / name).touch()
    entries = collect([str(tmp_path)], ["a cat", "a dog", "an owl"], "")
    assert [(Path(video.path).name, video.prompt) for video in entries] == [
        *zip(names, ["a cat", "a dog", "an owl"], strict=True)
    ]


def test_samples_of_one_prompt_in_subfolders_share_the_prompt(tmp_path: Path) -> None:
    for sample in ("sample0", "sample1"):
        (tmp_path / sample).mkdir()
        (tmp_path / sample / "a dog.mp4").touch()
    assert {video.prompt for video in collect([str(tmp_path)], ["a cat", "a dog"], "")} == {"a dog"}


def test_videos_named_after_their_subject_are_paired(tmp_path: Path) -> None:
    for name in ("owl", "cat", "dog"):
        (tmp_path / f"{name}.mp4").touch()
    entries = collect([str(tmp_path)], ["a dog runs", "an owl turns", "a cat sleeps"], "")
    assert [video.prompt for video in entries] == ["a dog runs", "an owl turns", "a cat sleeps"]
    assert [Path(video.path).stem for video in entries] == ["dog", "owl", "cat"]


def test_job_folders_are_not_treated_as_models(tmp_path: Path) -> None:
    for folder in ("0a1b2c3d-1111-4222-a333-444455556666", "9f8e7d6c-1111-4222-a333-444455556666"):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "video.mp4").touch()
    with pytest.raises(ConfigError, match=ASKED):
        collect([str(path) for path in sorted(tmp_path.glob("*/*"))], ["a cat", "a dog"], "")


def test_one_video_of_each_model_is_not_paired_by_position(tmp_path: Path) -> None:
    for model in ("ours", "theirs"):
        (tmp_path / model).mkdir()
        (tmp_path / model / "output_001.mp4").touch()
    with pytest.raises(ConfigError, match=r"could have the prompt 'a dog' by .* and 'a cat' by"):
        collect([f"{tmp_path}/ours", f"{tmp_path}/theirs"], ["a cat", "a dog"], "")


def test_exact_prompt_match_wins_over_a_prefix_match(tmp_path: Path) -> None:
    """Trailing numbers do not matter, because a timestamp is not a prompt index."""
    for name in ("a_12_45_02_794772", "a_13_45_02_42450"):
        (tmp_path / f"{name}.mp4").touch()
    assert {video.prompt for video in collect([str(tmp_path)], ["a", "a a"], "")} == {"a"}


def test_other_files_next_to_videos_are_reported_and_ignored(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for name in ("a_1.mp4", "a_1.png", "a_2.mp4", "a_2.png", "run.yaml", "prompts.csv"):
        (tmp_path / name).touch()
    (tmp_path / "prompts.csv").write_text("prompt\na cat\na dog\n")
    entries = collect([str(tmp_path)], "", "")
    assert [video.prompt for video in entries] == ["a cat", "a dog"]
    assert (
        capsys.readouterr().err == f"note: {tmp_path}: skipped files that are not videos: a_1.png, a_2.png, run.yaml\n"
    )
    listed = collect([str(tmp_path / "a_1.mp4"), str(tmp_path / "prompts.csv")], "", "")
    assert (len(listed), capsys.readouterr().err) == (1, "note: skipped files that are not videos: prompts.csv\n")


def test_folder_glob_gives_one_model_per_folder_with_or_without_quotes(tmp_path: Path) -> None:
    for model in ("model 10", "model 2"):
        write_videos(tmp_path / model, FILES["line, sample, weights"])
    words = expand_folder_globs([f"{tmp_path}/*", "other.mp4"])
    assert words == [str(tmp_path / "model 2"), str(tmp_path / "model 10"), "other.mp4"]
    assert {*choose_model_titles(collect(words[:2], "", ""))} == {"model 2", "model 10"}


def test_several_folders_as_one_model_suggest_how_to_separate_them(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for model in ("wan", "pika"):
        write_videos(tmp_path / "my videos" / model, FILES["line, sample, weights"])
    entries = collect([f"{tmp_path}/my videos/*/*.mp4"], "", "")
    assert {*choose_model_titles(entries)} == {"my videos"}
    said, line = capsys.readouterr().err.strip().rsplit(": python -m bench score ", 1)
    assert "scores 2 folders as one model" in said
    words = expand_folder_globs(shlex.split(line))
    assert {*choose_model_titles(collect(words, "", ""))} == {"wan", "pika"}
    write_videos(tmp_path / "ours", FILES["a folder each prompt"])
    collect([f"{tmp_path}/ours/*/*.mp4"], PROMPTS, "")
    assert capsys.readouterr().err == ""


def test_numbered_folders_can_be_models(tmp_path: Path) -> None:
    for model in ("1", "2"):
        write_videos(tmp_path / model, FILES["prompt, sample"])
    words = [str(path) for path in sorted(tmp_path.glob("*/*"))]
    entries = collect(words, PROMPTS, "")
    assert {*choose_model_titles(entries)} == {"1", "2"}


def test_metadata_may_name_videos_in_folders_below(tmp_path: Path) -> None:
    (tmp_path / "train").mkdir()
    for name in ("a.mp4", "b.mp4"):
        (tmp_path / "train" / name).touch()
    (tmp_path / "metadata.csv").write_text("file_name,text\ntrain/b.mp4,a cat\ntrain/a.mp4,a dog\n")
    entries = collect([str(tmp_path)], "", "")
    assert {Path(video.path).name: video.prompt for video in entries} == {"a.mp4": "a dog", "b.mp4": "a cat"}


# -- several folders and one list --------------------------------------------------------------------------------------

TEXTS = [f"text {letter}" for letter in "abcdef"]


def folders(root: Path, names: dict[str, Iterable[object]], name: str = "{}.mp4") -> list[str]:
    """Write numbered empty videos into folders and return the folders."""
    for folder, numbers in names.items():
        (root / folder).mkdir()
        for number in numbers:
            (root / folder / name.format(number)).touch()
    return [str(root / folder) for folder in names]


def listed(root: Path, words: list[str], prompts: str | list[str] = "") -> dict[str, list[str]]:
    """Return the last letters of the prompts of each folder, in the order of its names."""
    found: dict[str, list[str]] = {}
    videos = collect(words, prompts or TEXTS, "")
    for video in sorted(videos, key=lambda video: video.path):
        found.setdefault(str(Path(video.path).parent.relative_to(root)), []).append(video.prompt[-1])
    return found


@pytest.mark.parametrize("name", ["{}.mp4", "{:04}-0.mp4", "out_{}.mp4"])
def test_folders_that_restart_numbering_cannot_share_a_concatenated_list(tmp_path: Path, name: str) -> None:
    words = folders(tmp_path, {"color": range(2), "motion": range(4)}, name)
    with pytest.raises(ConfigError, match=r"as color and motion have .*score color --prompts color\.txt"):
        collect(words, TEXTS, "")


def test_folders_with_the_same_offset_get_the_same_part_of_a_list(tmp_path: Path) -> None:
    words = folders(tmp_path, {"color": range(4, 7), "motion": range(4, 7)})
    assert listed(tmp_path, words) == {"color": ["d", "e", "f"], "motion": ["d", "e", "f"]}


def test_folders_with_continued_numbering_share_a_concatenated_list(tmp_path: Path) -> None:
    words = folders(tmp_path, {"color": range(1, 3), "motion": range(3, 7)})
    assert listed(tmp_path, words) == {"color": ["a", "b"], "motion": ["c", "d", "e", "f"]}


def test_a_number_means_the_same_in_every_folder(tmp_path: Path) -> None:
    """One of two batch-numbered folders lacks a video, so its numbers could be read as prompts and samples."""
    batches = [f"{line // 2}_{line % 2}" for line in range(9)]
    words = folders(tmp_path, {"ours": [name for name in batches if name != "1_1"], "theirs": batches})
    with pytest.raises(ConfigError, match="in a folder that is numbered in batches"):
        collect(words, [f"text {letter}" for letter in "abcdefghi"], "")


@pytest.mark.parametrize("made", [2, 6])
def test_methods_share_a_list(tmp_path: Path, made: int) -> None:
    words = folders(tmp_path, {"method_a": range(made), "method_b": range(made)})
    assert listed(tmp_path, words) == {"method_a": [*"abcdef"[:made]], "method_b": [*"abcdef"[:made]]}


def test_folder_named_after_a_category_gets_the_prompts_of_that_category(tmp_path: Path) -> None:
    words = folders(tmp_path, {"color": range(2), "camera motion": range(4)})
    of = {"Color": TEXTS[:2], "camera_motion": TEXTS[2:]}
    (tmp_path / "p.json").write_text(json.dumps(of))
    (tmp_path / "p.csv").write_text("kind,prompt\n" + "".join(f"{k},{t}\n" for k, own in of.items() for t in own))
    for name in ("p.json", "p.csv"):
        expected = {"color": ["a", "b"], "camera motion": ["c", "d", "e", "f"]}
        assert listed(tmp_path, words, f"{tmp_path}/{name}") == expected
        assert listed(tmp_path, words[1:], f"{tmp_path}/{name}") == {"camera motion": expected["camera motion"]}
    by = collect(words[:1], f"{tmp_path}/p.csv", "")[0].paired_by
    assert by == "the number in their names, from 0, among the prompts labeled 'color'"


def test_a_folder_of_a_category_may_be_numbered_by_the_whole_list(tmp_path: Path) -> None:
    of = {"abcdefghijklmnopqrst"[line]: ("animals", "people")[line % 2] for line in range(20)}
    (tmp_path / "p.csv").write_text("kind,prompt\n" + "".join(f"{kind},text {text}\n" for text, kind in of.items()))
    (words,) = folders(tmp_path, {"animals": range(0, 18, 2)}, "{:04}.mp4")
    assert listed(tmp_path, [words], f"{tmp_path}/p.csv") == {"animals": [*"acegikmoq"]}
    with pytest.raises(ConfigError, match="could refer to all 20 prompts, or only the 10 labeled"):
        collect([f"{words}/{number:04}.mp4" for number in (0, 2, 4)], f"{tmp_path}/p.csv", "")


@pytest.mark.parametrize("column", ["winner", "source", "baseline"])
def test_non_category_column_does_not_select_prompts(tmp_path: Path, column: str) -> None:
    rows = "".join(f"text {text},{('wan', 'pika')[line % 2]}\n" for line, text in enumerate("abcdef"))
    (tmp_path / "p.csv").write_text(f"prompt,{column}\n{rows}")
    (part,) = folders(tmp_path, {"wan": range(3)}, "{:04}.mp4")
    with pytest.raises(ConfigError, match="could refer to all 6 prompts, or only the 3 labeled"):
        collect([part], f"{tmp_path}/p.csv", "")
    (whole,) = folders(tmp_path, {"pika": range(1730000000, 1730000546, 91)}, "output_{}.mp4")
    assert listed(tmp_path, [whole], f"{tmp_path}/p.csv") == {"pika": [*"abcdef"]}
