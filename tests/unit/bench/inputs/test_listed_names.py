"""Prompt lists that name their videos, caption files, and markup around prompts."""

import json
import textwrap
from collections.abc import Callable
from pathlib import Path

import pytest

from bench.errors import ConfigError
from bench.inputs.collection import collect
from bench.inputs.manifest import VideoEntry
from bench.inputs.prompt_lists import read_prompts

OF = {"x9": "a red fox", "k2": "two kites cross", "b7": "an old man reads", "a1": "waves at night"}
"""Prompts by video name, deliberately not in alphabetical order."""

LISTS: dict[str, Callable[[], tuple[str, str]]] = {
    "an object": lambda: ("p.json", json.dumps({f"{name}.mp4": text for name, text in OF.items()})),
    "a table": lambda: ("p.csv", "prompt,file\n" + "".join(f"{text},out/{name}.mp4\n" for name, text in OF.items())),
    "addresses": lambda: (
        "p.jsonl",
        "\n".join(json.dumps({"url": f"https://example.org/{name}.webm", "text": text}) for name, text in OF.items()),
    ),
    "lines": lambda: ("p.txt", "".join(f"{name}.mp4|{text}\n" for name, text in OF.items())),
    "files by prompt": lambda: ("p.json", json.dumps({text: f"out/{name}.mp4" for name, text in OF.items()})),
    "lists of files by prompt": lambda: ("p.json", json.dumps({text: [f"{name}.mp4"] for name, text in OF.items()})),
    "ids": lambda: ("p.yaml", "".join(f"- clip: {name}\n  caption: {text}\n" for name, text in OF.items())),
}


def get_prompts_by_stem(found: list[VideoEntry]) -> dict[str, str]:
    return {Path(video.path).stem: video.prompt for video in found}


@pytest.mark.parametrize("written", LISTS.values(), ids=LISTS)
@pytest.mark.parametrize("samples", [1, 2])
def test_list_that_names_its_videos_determines_the_pairing(
    tmp_path: Path, written: Callable[[], tuple[str, str]], samples: int
) -> None:
    name, text = written()
    (tmp_path / name).write_text(text)
    (tmp_path / "ours").mkdir()
    for video in OF:
        for sample in range(samples):
            (tmp_path / "ours" / f"{video}{f'_{sample}' * (samples > 1)}.mp4").touch()
    entries = collect([str(tmp_path / "ours")], str(tmp_path / name), "")
    assert {video.split("_")[0]: prompt for video, prompt in get_prompts_by_stem(entries).items()} == OF
    assert {video.seed for video in entries} == ({"0", "1"} if samples > 1 else {""})


def test_numbers_identify_videos_only_in_an_id_column(tmp_path: Path) -> None:
    for number in (3, 1, 2):
        (tmp_path / f"{number}.mp4").touch()
    entries = [{"video_id": number, "rating": 4 - number, "prompt": f"text {'abc'[number]}"} for number in (2, 0, 1)]
    listed = [{**entry, "video_id": int(entry["video_id"]) + 1} for entry in entries]
    (tmp_path / "prompts.json").write_text(json.dumps(listed))
    found = collect([str(tmp_path)], "", "")
    assert get_prompts_by_stem(found) == {"1": "text a", "2": "text b", "3": "text c"}


@pytest.mark.parametrize("column", ["id", "Prompt ID", "index", "Nr.", "#", ""])
@pytest.mark.parametrize("name", ["{}", "{:04}", "wan2.1_{}_seed0", "{}-0"])
def test_numbered_list_is_paired_by_its_own_numbers(tmp_path: Path, column: str, name: str) -> None:
    """The list is a subset saved by pandas with an unnamed index column, or it is in another order."""
    for numbers in ((3, 1, 2), (2, 5, 0)):
        rows = "".join(f"{number},text {'abcdef'[number]}\n" for number in numbers)
        (tmp_path / "p.csv").write_text(f"{column},prompt\n{rows}")
        (tmp_path / "ours").mkdir(exist_ok=True)
        of = {name.format(number): f"text {'abcdef'[number]}" for number in numbers[1:]}
        for video in of:
            (tmp_path / "ours" / f"{video}.mp4").touch()
        assert (
            get_prompts_by_stem(collect([f"{tmp_path}/ours/{video}.mp4" for video in of], f"{tmp_path}/p.csv", ""))
            == of
        )


@pytest.mark.parametrize(
    "rows",
    [
        "index,id,prompt\n0,2,text c\n1,0,text a\n2,1,text b\n",
        "video,rating,prompt\n2,0,text c\n0,1,text a\n1,2,text b\n",
        "id,seed,prompt\n2,0,text c\n2,1,text c\n0,0,text a\n0,1,text a\n1,0,text b\n1,1,text b\n",
        "id,prompt\n1,text a\n2,text b\n3,text c\n4,text d\n",
    ],
)
def test_id_column_is_preferred_to_row_numbers(tmp_path: Path, rows: str) -> None:
    """Row numbers are ignored if the list has other numbers. A prompt with several seeds repeats its number."""
    (tmp_path / "p.csv").write_text(rows)
    (tmp_path / "ours").mkdir()
    for name in ("0_0", "0_1", "1_0", "1_1", "2_0", "2_1"):
        (tmp_path / "ours" / f"{name}.mp4").touch()
    found = get_prompts_by_stem(collect([str(tmp_path / "ours")], str(tmp_path / "p.csv"), ""))
    assert found == {f"{n}_{seed}": f"text {'abc'[n]}" for n in range(3) for seed in range(2)}


def test_numbers_missing_from_a_list_are_not_used_as_line_numbers(tmp_path: Path) -> None:
    (tmp_path / "p.csv").write_text("id,prompt\n5,a cat\n0,a dog\n7,an owl\n")
    (tmp_path / "0.mp4").touch()
    (tmp_path / "1.mp4").touch()
    with pytest.raises(ConfigError, match="file names do not identify the prompts"):
        collect([str(tmp_path)], str(tmp_path / "p.csv"), "")


def test_a_list_that_names_some_videos_only_is_rejected(tmp_path: Path) -> None:
    for name in ("x9", "k2", "b7", "other"):
        (tmp_path / f"{name}.mp4").touch()
    (tmp_path / "prompts.json").write_text(json.dumps({f"{name}.mp4": text for name, text in OF.items()}))
    with pytest.raises(ConfigError, match=r"the list names every file, except for \S*other.mp4.* other.mp4\|"):
        collect([str(tmp_path)], "", "")


@pytest.mark.parametrize("name", ["clip ({})", "clip_{}"])
def test_unlisted_video_is_not_a_sample_of_a_similarly_named_one(tmp_path: Path, name: str) -> None:
    names = ["clip", *map(name.format, (1, 2, 3))]
    for video in names:
        (tmp_path / f"{video}.mp4").touch()
    (tmp_path / "prompts.json").write_text(json.dumps(dict(zip(names[:3], OF.values(), strict=False))))
    with pytest.raises(ConfigError, match=r"except for \S*clip.mp4"):
        collect([str(tmp_path)], "", "")


@pytest.mark.parametrize("name", ["{text}-{sample}", "{line}/{sample}", "prompt_{line}/seed_{sample}/video"])
def test_list_of_first_samples_only_needs_an_explicit_name_pattern(tmp_path: Path, name: str) -> None:
    texts = [*OF.values()]
    names = [name.format(text=text, line=line, sample=sample) for line, text in enumerate(texts) for sample in range(2)]
    for video in names:
        (tmp_path / "ours" / f"{video}.mp4").parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "ours" / f"{video}.mp4").touch()
    rows = [f"{text},{video}.mp4" for text, video in zip(texts, names[::2], strict=True)]
    (tmp_path / "p.csv").write_text("\n".join(["prompt,file", *rows]))
    entries = collect([f"{tmp_path}/ours"], f"{tmp_path}/p.csv", "")
    assert [video.prompt for video in entries] == [text for text in texts for _ in range(2)]
    others = [f"{text},{video}.mp4" for text, video in zip(texts, names[-2::-2], strict=True)]
    (tmp_path / "p.csv").write_text("\n".join(["prompt,file", *others]))
    with pytest.raises(
        ConfigError, match=r"could have the prompt 'a red fox' by .* and 'waves at night' by the names in the list"
    ):
        collect([f"{tmp_path}/ours"], f"{tmp_path}/p.csv", "")


def test_video_list_next_to_the_prompt_list_is_used(tmp_path: Path) -> None:
    (tmp_path / "videos").mkdir()
    for name in OF:
        (tmp_path / "videos" / f"{name}.mp4").touch()
    (tmp_path / "prompts.txt").write_text("\n".join(OF.values()))
    (tmp_path / "videos.txt").write_text("\n".join(f"videos/{name}.mp4" for name in OF))
    assert get_prompts_by_stem(collect([str(tmp_path / "videos")], str(tmp_path / "prompts.txt"), "")) == OF


def test_folder_of_text_files_is_a_prompt_list(tmp_path: Path) -> None:
    for folder in ("videos", "texts"):
        (tmp_path / folder).mkdir()
    for name, text in OF.items():
        (tmp_path / "videos" / f"{name}_0.mp4").touch()
        (tmp_path / "texts" / f"{name}.txt").write_text(text)
    entries = collect([str(tmp_path / "videos")], str(tmp_path / "texts"), "")
    assert get_prompts_by_stem(entries) == {f"{name}_0": text for name, text in OF.items()}


FILES = {"wan/1": "rain", "wan/2": "sun", "wan/3": "night", "pika/1": "sun", "pika/2": "night", "pika/3": "rain"}
"""Prompts by video path. File names repeat across folders, and their numbers are not list positions."""


@pytest.mark.parametrize(
    "lines",
    [
        ["prompt,Wan,Pika", "night,3.mp4,2.mp4", "rain,1.mp4,3.mp4", "sun,2.mp4,1.mp4"],
        ["prompt,a,b", "night,/x/wan/3.mp4,pika/2.mp4", "rain,/x/wan/1.mp4,pika/3.mp4", "sun,/x/wan/2.mp4,pika/1.mp4"],
        ["file,prompt", *(f"{video}.mp4,{text}" for video, text in reversed(FILES.items()))],
    ],
)
def test_listed_files_take_precedence_over_numbers(tmp_path: Path, lines: list[str]) -> None:
    (tmp_path / "p.csv").write_text("\n".join(lines))
    for video in FILES:
        (tmp_path / video).parent.mkdir(exist_ok=True)
        (tmp_path / f"{video}.mp4").touch()
    entries = collect([f"{tmp_path}/wan", f"{tmp_path}/pika"], f"{tmp_path}/p.csv", "")
    assert {str(Path(video.path).relative_to(tmp_path))[:-4]: video.prompt for video in entries} == FILES
    (tmp_path / "wan" / "4.mp4").touch()
    with pytest.raises(ConfigError, match=r"except for \S*4.mp4|could have the prompt 'night' by .* and 'rain' by"):
        collect([f"{tmp_path}/wan"], f"{tmp_path}/p.csv", "")


@pytest.mark.parametrize("column", ["image,im/{}.png", "start_video,starts/{}.mp4"])
def test_listed_input_files_do_not_affect_numbering(tmp_path: Path, column: str) -> None:
    title, file = column.split(",")
    rows = (f"{text},{file.format(number)}\n" for text, number in (("rain", 3), ("sun", 1), ("night", 2)))
    (tmp_path / "p.csv").write_text(f"prompt,{title}\n{''.join(rows)}")
    (tmp_path / "ours").mkdir()
    for name in ("1", "2", "3"):
        (tmp_path / "ours" / f"{name}.mp4").touch()
    entries = collect([f"{tmp_path}/ours"], f"{tmp_path}/p.csv", "")
    assert get_prompts_by_stem(entries) == {"1": "rain", "2": "sun", "3": "night"}


@pytest.mark.parametrize("source", ["source_video,{}.mp4", "gt,{}.mp4", "image,{}.png"])
@pytest.mark.parametrize("names", ["123", "abc"])
def test_input_files_are_not_mistaken_for_the_videos(tmp_path: Path, source: str, names: str) -> None:
    """The input column comes first, and its file names equal the output names of other prompts."""
    title, file = source.split(",")
    (tmp_path / "ours").mkdir()
    rows = [f"{title},prompt,edited"]
    for name, other, text in zip(names, names[1:] + names[0], ("rain", "sun", "night"), strict=True):
        (tmp_path / "ours" / f"{name}.mp4").touch()
        rows.append(f"{file.format(other)},{text},{name}.mp4")
    (tmp_path / "p.csv").write_text("\n".join(rows))
    entries = collect([f"{tmp_path}/ours"], f"{tmp_path}/p.csv", "")
    assert get_prompts_by_stem(entries) == dict(zip(names, ("rain", "sun", "night"), strict=True))


@pytest.mark.parametrize("column", ["file,out/{}.mp4", "wan,wan/{}.mp4"])
@pytest.mark.parametrize("names", [("1", "2"), ("1_0", "1_1", "2_0", "2_1")])
def test_ambiguous_file_column_is_rejected(tmp_path: Path, column: str, names: tuple[str, ...]) -> None:
    title, file = column.split(",")
    (tmp_path / "p.csv").write_text(f"prompt,{title}\nrain,{file.format(2)}\nsun,{file.format(1)}\n")
    (tmp_path / "ours").mkdir()
    for name in names:
        (tmp_path / "ours" / f"{name}.mp4").touch()
    with pytest.raises(ConfigError, match=r"could have the prompt 'sun' by .* in the list, and 'rain' by the number"):
        collect([f"{tmp_path}/ours"], f"{tmp_path}/p.csv", "")


def test_folder_name_selects_among_conflicting_file_columns(tmp_path: Path) -> None:
    (tmp_path / "p.csv").write_text("prompt,wan,pika\nrain,1.mp4,2.mp4\nsun,2.mp4,1.mp4\n")
    for folder in ("pika", "run7"):
        (tmp_path / folder).mkdir()
        for name in ("1", "2"):
            (tmp_path / folder / f"{name}.mp4").touch()
    assert get_prompts_by_stem(collect([f"{tmp_path}/pika"], f"{tmp_path}/p.csv", "")) == {"1": "sun", "2": "rain"}
    with pytest.raises(
        ConfigError,
        match="'1' could have the prompt 'rain' by the names in the list, and 'sun' by the names in the list",
    ):
        collect([f"{tmp_path}/run7"], f"{tmp_path}/p.csv", "")


def test_file_may_appear_in_several_rows_with_the_same_prompt(tmp_path: Path) -> None:
    """Results tables have one row per metric."""
    for name in ("1", "2"):
        (tmp_path / f"{name}.mp4").touch()
    rows = ["2.mp4,rain,clip", "2.mp4,rain,mawe", "1.mp4,sun,clip", "1.mp4,sun,mawe"]
    (tmp_path / "p.csv").write_text("\n".join(["file,prompt,metric", *rows]))
    assert get_prompts_by_stem(collect([str(tmp_path)], f"{tmp_path}/p.csv", "")) == {"1": "sun", "2": "rain"}
    (tmp_path / "p.csv").write_text("\n".join(["file,prompt,metric", *rows[:3], "1.mp4,night,clip"]))
    with pytest.raises(ConfigError, match=r"could have the prompt 'sun' by|except for .*1.mp4"):
        collect([str(tmp_path)], f"{tmp_path}/p.csv", "")


@pytest.mark.parametrize("samples", [("",), ("_0", "_1"), ("-1", "-2")])
def test_numbers_in_listed_file_names_identify_prompts(tmp_path: Path, samples: tuple[str, ...]) -> None:
    of = {"0003": "rain", "0002": "sun", "0001": "night"}
    (tmp_path / "p.json").write_text(json.dumps({f"{name}.mp4": text for name, text in of.items()}))
    for name in of:
        for sample in samples:
            (tmp_path / f"{name}{sample}.mp4").touch()
    entries = collect([str(tmp_path)], f"{tmp_path}/p.json", "")
    assert {name[:4]: text for name, text in get_prompts_by_stem(entries).items()} == of


@pytest.mark.parametrize("name", ["{}.mp4", "wan-{}-s4.mp4"])
def test_listed_names_match_despite_case_and_punctuation(tmp_path: Path, name: str) -> None:
    of = {"Snow Fox": "rain", "Night (sea)": "sun"}
    (tmp_path / "p.csv").write_text("title,prompt\n" + "".join(f"{title},{text}\n" for title, text in of.items()))
    for file in ("snow_fox", "night_sea"):
        (tmp_path / name.format(file)).touch()
    found = get_prompts_by_stem(collect([str(tmp_path)], f"{tmp_path}/p.csv", ""))
    assert [*found.values()] == ["rain", "sun"]
    assert "fox" in next(iter(found))


def test_numbers_in_listed_names_are_not_merged(tmp_path: Path) -> None:
    (tmp_path / "p.csv").write_text("title,prompt\nscene1_12,rain\nscene2_5,sun\n")
    for name in ("scene11_2", "scene2_5"):
        (tmp_path / f"{name}.mp4").touch()
    with pytest.raises(ConfigError, match="file names do not identify the prompts"):
        collect([str(tmp_path)], f"{tmp_path}/p.csv", "")


def test_numeric_file_names_can_match_any_column(tmp_path: Path) -> None:
    (tmp_path / "p.csv").write_text("prompt,seed\nrain,1234\nsun,42\nnight,77\n")
    for seed in (42, 77, 1234):
        (tmp_path / f"{seed}.mp4").touch()
    entries = collect([str(tmp_path)], f"{tmp_path}/p.csv", "")
    assert get_prompts_by_stem(entries) == {"1234": "rain", "42": "sun", "77": "night"}


def test_random_suffix_after_the_prompt_is_ignored(tmp_path: Path) -> None:
    for name, end in zip(OF, ("8u3k2", "abcde", "zzy91", "q1w2e"), strict=True):
        (tmp_path / f"{OF[name].replace(' ', '_')}_{end}.mp4").touch()
    entries = collect([str(tmp_path)], list(OF.values()), "")
    assert all(name.startswith(prompt.replace(" ", "_")) for name, prompt in get_prompts_by_stem(entries).items())


def test_caption_file_provides_the_prompt(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    for name in ("a", "b", "c", "d"):
        (tmp_path / f"{name}.mp4").touch()
    for name, text in (("a.txt", "a cat\nsleeps\n"), ("b.mp4.txt", "a café"), ("c.json", '{"steps": 20}')):
        (tmp_path / name).write_text(text, "utf-8")
    entries = collect([str(tmp_path)], "", "")
    assert get_prompts_by_stem(entries) == {"a": "a cat sleeps", "b": "a café", "c": "", "d": ""}
    assert capsys.readouterr().err.splitlines() == [
        f"warning: found no prompt in {tmp_path / 'c.json'}; scoring without a prompt",
        "warning: no caption file for d.mp4; scoring without a prompt",
    ]
    assert {*get_prompts_by_stem(collect([f"{tmp_path}/*.mp4"], "a dog", "")).values()} == {"a dog"}


@pytest.mark.parametrize(("name", "text"), [("1.json", '{"seed": 4, "prompt": "a cat"}'), ("1.yaml", "prompt: a cat")])
def test_sidecar_settings_file_provides_the_prompt(tmp_path: Path, name: str, text: str) -> None:
    (tmp_path / "1.mp4").touch()
    (tmp_path / name).write_text(text)
    entries = collect([str(tmp_path)], "", "")
    assert (get_prompts_by_stem(entries), entries[0].paired_by) == ({"1": "a cat"}, "caption files")


@pytest.mark.parametrize("name", ["1.txt", "1.json"])
def test_a_caption_file_in_a_legacy_encoding_is_rejected(tmp_path: Path, name: str) -> None:
    (tmp_path / "1.mp4").touch()
    (tmp_path / name).write_text('{"prompt": "一只猫在沙发上睡觉"}', encoding="gbk")
    with pytest.raises(ConfigError, match="Save it as UTF-8"):
        collect([str(tmp_path)], "", "")


def test_invalid_json_beside_a_video_is_reported(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "1.mp4").touch()
    (tmp_path / "1.json").write_text("{'prompt': 'a cat'}")
    assert get_prompts_by_stem(collect([str(tmp_path)], "", "")) == {"1": ""}
    assert "invalid JSON" in capsys.readouterr().err


@pytest.mark.parametrize(
    "text", ['{"prompt": "a c', "[1, 2, 3]", '{"caption": "a", "text": "b"}', '{"prompt": {"3": 4}}']
)
def test_unrelated_sidecar_data_is_not_a_prompt(tmp_path: Path, text: str) -> None:
    (tmp_path / "1.mp4").touch()
    (tmp_path / "1.json").write_text(text)
    assert get_prompts_by_stem(collect([str(tmp_path)], "", "")) == {"1": ""}


@pytest.mark.parametrize(
    ("lines", "said"),
    [
        ("1. {}\n2. {}\n", "the numbering"),
        ("1) {}\n1) {}\n", "the numbering"),
        ("[0] {}\n[1] {}\n", "the numbering"),
        ("101: {}\n102: {}\n", "the numbering"),
        ("101 {}\n102 {}\n", "the numbering"),
        ("- {}\n\n- {}\n", "the bullets"),
        ('"{}",\n"{}"\n', "the quotes"),
        ("Prompt 1: {}\nPrompt 2: {}\n", "the numbering"),
        ("{} --w 832 --h 480 --s 20\n{}\n", "the options"),
        ('{}{{"seed": 4}}\n{}{{"seed": 4}}\n', "the options"),
        ('--prompt "{}" --seed 4\n--prompt "{}"\n', "the options and the quotes"),
        ('python run.py --prompt "{}" --seed 4\npython run.py --prompt "{}"\n', "the options"),
        ('1. "{}"\n2. "{}"\n', "the numbering and the quotes"),
        ("# animals\n{}\n{}\n", "comments"),
        ('["{}", "{}"]', ""),
        ("prompts = [\n  '{}',\n  '{}',\n]", ""),
        ("#animals\n{}\n// people\n{}", "comments"),
        ("Prompts:\n{}\n{}", "titles"),
        ("My list\n1. {}\n2. {}", "the title and the numbering"),
        ("Shot 1 - {}\nShot 2 - {}", "the numbering"),
        ("1、{}\n2、{}", "the numbering"),
        ("→ {}\n→ {}", "the bullets"),
        ("'{}'\n'{}'", "the quotes"),
        ("{};\n{};", "the trailing punctuation"),
        ("{}\n---\n{}", "the dividers"),
        ("{}\nNegative prompt: blur\nSteps: 20, Seed: 4\n\n{}\nNegative prompt: x", "negative prompts and settings"),
        ("prompt: {}\nnegative: blur\n\nprompt: {}\nnegative: blur", "negative prompts and the leading labels"),
        ("{}\t0\n{}\t1", ""),
        ("{} @@ a.jpg\n{} @@ b.jpg", ""),
        ("001 {}\n002 {}", "the numbering"),
        ("000_{}\n001_{}", "the numbering"),
        ("1. **{}**\n2. **{}**", "the numbering and the asterisks"),
        ("**Cat**: {}\n**Dogs** – {}", "the bold titles"),
        ("**Cat:** {}\n**Dogs:** {}", "the bold titles"),
        ("# nr,prompt\n17,{}\n4,{}", "commas"),
        ("# prompts\n1. {}\n2. {}", "comments and the numbering"),
        ("Sure! Here are 2 prompts:\n\n{}\n\n{}", "titles"),
        ("\u200b{}\u200b\n\u200b{}", ""),
        ("nr;prompt;kind\n1;{};x\n2;{};x", "semicolons"),
        ("| # | prompt |\n|---|---|\n| 1 | {} |\n| 2 | {} |", "bars"),
    ],
)
def test_markup_around_every_line_is_not_part_of_prompts(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], lines: str, said: str
) -> None:
    (tmp_path / "p.txt").write_text(lines.format("a cat", "3 dogs"))
    assert [entry.text for entry in read_prompts(str(tmp_path / "p.txt"))] == ["a cat", "3 dogs"]
    assert said in capsys.readouterr().err


@pytest.mark.parametrize(
    "lines",
    [
        ["3 dogs run", "2 cats sleep"],
        ['"Stop" says a man and "go"', "a cat"],
        ["2001: a space ship", "2002: a moon"],
        ["#1 fan of a team", "a cat"],
        ["a man -- a doctor -- runs", "a cat"],
        ["[wide shot] a cat", "[close] a dog"],
        ["[bird's view] a 'red' cat", "{{a dog}}"],
        ["1.5 litres of milk", "2.5 litres of milk"],
        ["a cat, a dog", "text, neon, night"],
        ["'90s car", "a dog's bowl"],
        ["12:30 on a clock", "3 s later"],
        ["**A red fox** runs through deep snow", "**Two kites** cross"],
        ["a neon sign that says:", "a cat", "a dog"],
        ["A red fox runs through deep snow at night,", "two kites cross above a wide and sunny field", "a brown dog"],
    ],
)
def test_markup_that_is_part_of_a_prompt_is_kept(tmp_path: Path, lines: list[str]) -> None:
    (tmp_path / "p.txt").write_text("\n".join(lines))
    assert [entry.text for entry in read_prompts(str(tmp_path / "p.txt"))] == lines


@pytest.mark.parametrize(
    ("lines", "sentence"),
    [
        (["a cat|blur", "a dog|a fog"], r"line 1: cannot tell which of the fields separated by \| is the prompt"),
        (
            ["1. a cat", "sleeps", "2. a dog"],
            "line 2: lacks the number or bullet that most lines have. Write each prompt on one line",
        ),
        (["a cat", "a dog", "---", "an owl"], "line 3: --- separates groups of lines. Replace all such lines with ###"),
        (["prompts = [", "  'a cat',", "  'a dog'  # runs", "  'an owl',", "]"], "line 4: no comma before 'an owl'"),
    ],
)
def test_ambiguous_lines_are_rejected(tmp_path: Path, lines: list[str], sentence: str) -> None:
    (tmp_path / "p.txt").write_text("\n".join(lines))
    with pytest.raises(ConfigError, match=sentence):
        read_prompts(str(tmp_path / "p.txt"))


LONG = [
    "A cat sleeps on a sofa in a quiet room while the rain falls against the window, and the light of a lamp flickers.",
    "A dog runs through the snow towards a forest of tall pines. Its breath forms small clouds in the cold air.",
    "Waves roll.",
]


@pytest.mark.parametrize("width", [40, 60, 88])
def test_paragraphs_that_an_editor_wrapped_are_one_prompt_each(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], width: int
) -> None:
    for name, title in (("p.txt", ""), ("p.md", "# Prompts\n\n")):
        (tmp_path / name).write_text(title + "\n\n".join(textwrap.fill(text, width) for text in LONG))
        assert [entry.text for entry in read_prompts(str(tmp_path / name))] == LONG
        assert "the line breaks in paragraphs" in capsys.readouterr().err


@pytest.mark.parametrize(
    "text",
    [
        "\n".join(textwrap.fill(text, 40) for text in LONG),
        "A cat sleeps.\nThe camera moves closer.\n\nA dog runs.\nIt barks.\n",
    ],
)
def test_apparent_continuation_lines_are_rejected(tmp_path: Path, text: str) -> None:
    (tmp_path / "p.txt").write_text(text)
    with pytest.raises(ConfigError, match=r"line 2: seems to continue the previous line. Write each prompt on one"):
        read_prompts(str(tmp_path / "p.txt"))


@pytest.mark.parametrize(
    "groups",
    [
        ["a cat sleeps\na dog runs through the snow", "waves at night"],
        ["A cat sleeps on a sofa in a quiet room\na dog runs", "The camera follows an owl\nrain falls"],
        ["Two kites cross.\nThe camera circles a tower.", "An old man reads.\nA child laughs."],
    ],
)
def test_grouped_prompts_are_not_merged(tmp_path: Path, groups: list[str]) -> None:
    (tmp_path / "p.txt").write_text("\n\n".join(groups))
    assert [entry.text for entry in read_prompts(str(tmp_path / "p.txt"))] == "\n".join(groups).split("\n")


@pytest.mark.parametrize("text", ["0s: rain\n5s: sun\n0s: a\n5s: b", "[0-5s] rain\n[5-9s] sun\n[0-5s] a\n[5-9s] b"])
def test_leading_timestamps_define_prompt_changes(tmp_path: Path, text: str) -> None:
    (tmp_path / "p.txt").write_text(text)
    found = read_prompts(str(tmp_path / "p.txt"))
    assert [[(part.at, part.text) for part in entry.texts] for entry in found] == [
        [("0s", "rain"), ("5s", "sun")],
        [("0s", "a"), ("5s", "b")],
    ]


def test_partial_list_keeps_its_numbers(tmp_path: Path) -> None:
    (tmp_path / "p.txt").write_text("3. a cat\n7. a dog\n")
    (tmp_path / "0007.mp4").touch()
    (tmp_path / "0003.mp4").touch()
    assert get_prompts_by_stem(collect([str(tmp_path)], str(tmp_path / "p.txt"), "")) == {
        "0003": "a cat",
        "0007": "a dog",
    }


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("- a: b: c", r"line 1: invalid YAML"),
        ("a: &a [x, x]\nb: [*a, *a]", "YAML aliases"),
        ("[" * 100_000, "invalid YAML"),
        ("", "contains no prompts"),
    ],
)
def test_unsupported_yaml_is_rejected(tmp_path: Path, text: str, words: str) -> None:
    (tmp_path / "p.yaml").write_text(text)
    with pytest.raises(ConfigError, match=words):
        read_prompts(str(tmp_path / "p.yaml"))


@pytest.mark.parametrize("head", ["user_prompt,generated_prompt", "original_prompt,generated_prompt"])
def test_original_user_prompt_column_is_preferred(tmp_path: Path, head: str) -> None:
    (tmp_path / "p.csv").write_text(f"{head}\na cat,a cat on a sofa\na dog,a dog on a lawn\n")
    assert [entry.text for entry in read_prompts(str(tmp_path / "p.csv"))] == ["a cat", "a dog"]


GENERATOR_TEXTS = {
    "Cosmos": "[Prompt]\na red\nfox\n[Negative Prompt]\nblurry\nstatic\n[Refined Prompt]\nA fox in the snow.\n",
    "Cosmos in chunks": "[Prompt]\r\na red fox\r\n[Refined Prompt for chunk 0]\r\nA fox in the snow.\r\n",
    "Cosmos without other sections": "[Prompt]\na red fox\n",
    "web UI": "a red fox\nNegative prompt: blurry,\nstatic\nSteps: 20, Seed: 4\n",
    "negative first": "Negative prompt: blurry\nPrompt: a red fox\n",
    "ComfyUI": "positive:a red fox\nnegative:blurry, watermark\n",
    "ComfyUI, negative first": 'Negative = blurry\nPositive = "a red fox"\n',
    "markup": '# take 2\nPositive prompt: "a red fox" --seed 4\n',
    "JSON": '{"prompt": "a red fox", "negative_prompt": "blurry"}\n',
}


def read_as_caption(text: str) -> str:
    Path("a.mp4").touch()
    Path("a.txt").write_bytes(text.encode())
    return collect(["a.mp4"], "", "")[0].prompt


@pytest.mark.parametrize("text", GENERATOR_TEXTS.values(), ids=GENERATOR_TEXTS)
def test_caption_files_and_lists_are_cleaned_alike(workdir: Path, text: str) -> None:
    assert read_as_caption(text) == "a red fox"
    Path("list.txt").write_bytes((text + text.replace("red", "gray")).encode())
    assert [entry.text for entry in read_prompts("list.txt")] == ["a red fox", "a gray fox"]


@pytest.mark.parametrize(
    ("text", "prompts"),
    [
        ("positive:a fox\nnegative:blur\n---\npositive:a cat\nnegative:\n", ["a fox", "a cat"]),
        ("1. Positive: a fox\nNegative: blur\n2. Positive: a cat\n", ["a fox", "a cat"]),
        ("positive: a fox\nnegative: blur\na sign says positive: yes\n", ["a fox", "a sign says positive: yes"]),
        ("Positive energy: a fox\nnegative: blur\n", ["Positive energy: a fox"]),
        ("Positive: a smile\nPositive: a laugh\n", ["Positive: a smile", "Positive: a laugh"]),
    ],
)
def test_label_positive_is_removed_only_beside_negative_prompts(workdir: Path, text: str, prompts: list[str]) -> None:
    Path("list.txt").write_text(text)
    assert [entry.text for entry in read_prompts("list.txt")] == prompts


def test_caption_ends_at_its_negative_prompt_with_a_note(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert read_as_caption("Prompt:\na red\nfox\n\nNegative prompt:\nblurry\nSeed: 4\n") == "a red fox"
    assert "a.txt: read without negative prompts" in capsys.readouterr().err


@pytest.mark.parametrize(
    "text",
    [
        "A fox runs.\n\nIt stops --then it jumps.\nNegative space surrounds it.",
        "1. A fox runs.\n2. It stops.\n---\n- Snow falls.",
        "A fox runs.\n[Pan left]\nA sign shows two texts:\nstop | go",
        "#sunset at sea",
        "Positive: a test strip shows two lines.",
        "#sunset at sea,\nwith gulls\n; no boats\n#cinematic #4k",
        "Text: SALE in neon.\nSteps: 300, all mossy.\nA monk climbs.",
        '{"subject": "a fox", "camera": "static"}',
    ],
)
def test_plain_caption_stays_whole(workdir: Path, capsys: pytest.CaptureFixture[str], text: str) -> None:
    assert read_as_caption(text) == " ".join(text.split())
    assert "a.txt" not in capsys.readouterr().err


def test_lone_prompt_heading_is_the_title_of_a_list(workdir: Path) -> None:
    Path("list.txt").write_text("[Prompt]\na red fox\na gray fox\n")
    assert [entry.text for entry in read_prompts("list.txt")] == ["a red fox", "a gray fox"]


@pytest.mark.parametrize("titles", ["[Refined Prompt]", "[Negative Prompt]\n[animals]"])
def test_sections_do_not_empty_a_list(workdir: Path, titles: str) -> None:
    Path("list.txt").write_text(f"{titles}\na fox\na cat\n")
    assert [entry.text for entry in read_prompts("list.txt")] == ["a fox", "a cat"]


def test_lone_refined_prompt_is_the_caption(workdir: Path) -> None:
    assert read_as_caption("[Refined Prompt]\na fox") == "a fox"


def test_caption_folder_with_a_lone_negative_prompt_is_rejected(workdir: Path) -> None:
    assert read_as_caption("Negative prompt: blur") == ""
    with pytest.raises(ConfigError, match="no `prompt`"):
        read_prompts(str(workdir))


@pytest.mark.parametrize(
    ("text", "prompt", "warning"),
    [
        ("Negative prompt:\nblurry\nPrompt:\na fox", "a fox", ""),
        ("Negative prompt: blurry,\na fox", "a fox", ""),
        ("A fox.\nNegative prompt: blurry,\n\nIt jumps.", "A fox. It jumps.", "a.txt: 'It jumps.' follows"),
        ("Negative: blur\nA shop.\nCaption: hi", "A shop. Caption: hi", ""),
        ("a fox\nNegative prompt: blurry\n\n1980s look\nSteps: 20, Seed: 4", "a fox", ""),
        ("Prompt: a fox\nNegative prompt: blurry,\nstatic\n\nSeed: 4\nSampler: Euler a", "a fox", ""),
        ("Prompt: a coat\nLens: 35mm\nModel: a tall man", "a coat Lens: 35mm Model: a tall man", ""),
        ("Negative: blur\nA shop.\nText: SALE", "A shop. Text: SALE", ""),
        ("1980s car\nNegative: blur,\n1990s look", "1980s car", ""),
        ("A scoreboard.\nHome: 3", "A scoreboard. Home: 3", ""),
        ("cfg: 5.0\nnegative_prompt: blurry\nprompt: a fox", "cfg: 5.0 prompt: a fox", "a.txt: 'cfg: 5.0' looks"),
        ("Prompt: a fox\nSeed: 41", "a fox Seed: 41", "a.txt: 'Seed: 41' looks"),
        ("prompt=a fox\nsampler=euler", "a fox sampler=euler", "a.txt: 'sampler=euler' looks"),
        ("[Prompt]\na fox\nSize: 8x8\n[Negative Prompt]\nblur", "a fox Size: 8x8", "a.txt: 'Size: 8x8' looks"),
        ("a fox\nNegative prompt: blurry\nin snow", "a fox", "a.txt: 'in snow' is not used"),
        ("Prompt: a fox\nNegative: blur\nPrompt: a cat", "a fox", "a.txt: 'Prompt: a cat' is not used"),
        ("a fox\nSteps: 2, Seed: 4\na cat\nSteps: 2, Seed: 5", "a fox", "a.txt: 'a cat' is not used"),
        ("Negative prompt: blurry", "", "no prompt in a.txt"),
    ],
)
def test_caption_gives_its_prompt_or_a_warning(workdir, capsys, text, prompt, warning):
    assert read_as_caption(text) == prompt
    messages = capsys.readouterr().err
    assert messages.count("warning:") == bool(warning)
    assert warning in messages


def test_timed_caption_continues_after_a_negative_prompt(workdir):
    read_as_caption("0-5s: rain\nNegative prompt: blur\n5-9s: sun\nNegative prompt: blur")
    assert [segment.text for segment in collect(["a.mp4"], "", "")[0].texts] == ["rain", "sun"]
