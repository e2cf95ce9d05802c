"""Prompt list formats used by public repositories, tested with small samples and with the real files."""

import json
import re
from pathlib import Path

import pytest

from bench.config.prompt import prompts_fingerprint
from bench.errors import ConfigError
from bench.inputs.collection import collect
from bench.inputs.prompt_lists import load_prompts, read_prompts
from bench.inputs.tables import comments
from generators.api import TextChange
from tests.conftest import shared_data

CAT, DOG = "A cat sleeps, then wakes", "a dog; 2 cats, 1.50 €"


def save(folder: Path, name: str, text: str) -> str:
    (folder / name).write_bytes(text.encode())
    return str(folder / name)


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("p.txt", f"{CAT}\r\n\r\n{DOG}"),
        ("p.txt", f"id\tprompt\n1\t{CAT}\n2\t{DOG}"),
        ("p.csv", f'id,prompt,duration\n1,"{CAT}",120\n2,"{DOG}",240\n'),
        ("p.csv", f',prompt\n0,"{CAT}"\n1,"{DOG}"\n'),
        ("p.csv", f"prompt\n{CAT}\n{DOG}\n"),
        ("p.csv", f"'{CAT}',\n'{DOG}',\n"),
        ("p.txt", f"prompts = [  # animals\n({CAT!r}),\n({DOG!r}),\n]"),
        ("p.csv", f'prompt,concept,motion_level\n"{CAT}",animal,low\n"{DOG}",animal,high\n'),
        ("p.json", json.dumps([{"prompt_en": CAT, "dimension": ["a"]}, {"prompt_en": DOG, "dimension": []}])),
        ("p.json", json.dumps({"data": [{"caption": CAT, "video_path": "a", "num_frames": 61}, {"caption": DOG}]})),
        ("p.json", json.dumps([CAT, DOG])),
        ("p.json", json.dumps({"prompts": [CAT, DOG]})),
        ("p.json", json.dumps({"cats": [CAT], "dogs": [DOG]})),
        ("p.json", json.dumps([{"category": "cats", "prompts": [CAT]}, {"category": "dogs", "prompts": [DOG]}])),
        ("p.json", json.dumps({"first": CAT, "second": DOG})),
        ("p.txt", repr({1: CAT, 2: DOG})),
        ("p.json", json.dumps({"sentences": [{"caption": CAT}, {"caption": DOG}], "videos": [{"video_id": "a"}]})),
        ("p.jsonl", json.dumps([{"prompt": CAT, "image_path": "a"}, {"prompt": DOG, "image_path": "b"}], indent=4)),
        ("p.jsonl", f"{json.dumps({'video_prompt': CAT})}\n{json.dumps({'video_prompt': DOG})}"),
        ("p.jsonl", f"{json.dumps(CAT)}\n{json.dumps(DOG)}"),
    ],
)
def test_every_list_format_is_read(tmp_path: Path, name: str, text: str) -> None:
    assert [prompt.text for prompt in load_prompts(save(tmp_path, name, text)).prompts] == [CAT, DOG]


def test_duplicate_prompts_are_generated_once_but_kept_for_pairing(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = save(tmp_path, "p.txt", f"{CAT}\n{DOG}\n{CAT}\n{CAT}\n")
    assert [entry.text for entry in read_prompts(file)] == [CAT, DOG, CAT, CAT]
    assert capsys.readouterr().err == ""
    assert [(prompt.id, prompt.text) for prompt in load_prompts(file).prompts] == [("p001", CAT), ("p002", DOG)]
    assert (
        capsys.readouterr().err
        == "note: p.txt repeats 2 of its prompts. Each is generated once; use --seeds for more samples\n"
    )


INTERACTIVE = [
    ("p.json", '[{"id": 1, "theme": "x", "prompts": ["rain", "sun", "night"]}, {"id": 2, "prompts": ["a", "b"]}]'),
    ("p.jsonl", '{"prompts": ["rain", "sun", "night"]}\n{"prompts": ["a", "b"]}\n'),
    ("p.csv", "id,prompt_index,prompt\n7.0,1.0,sun\n7.0,0.0,rain\n7.0,2.0,night\n9.0,1.0,a\n9.0,2.0,b\n"),
    ("p.csv", "id,prompt_index,prompt\r\n7,1,sun\r\n7,0,rain\r\n7,2,night\r\n9,1,a\r\n9,2,b\r\n"),
    ("p.txt", "rain\nsun\nnight\n###\na\nb\n###\n"),
]


@pytest.mark.parametrize(("name", "text"), INTERACTIVE)
def test_interactive_lists_become_changing_prompts(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], name: str, text: str
) -> None:
    file = save(tmp_path, name, text)
    first, second = load_prompts(file, fps=16, switch_every="5s").prompts
    assert (first.text, first.changes) == ("rain", (TextChange(80, "sun"), TextChange(160, "night")))
    assert (second.text, second.changes) == ("a", (TextChange(80, "b"),))
    assert load_prompts(file, switch_every="24").prompts[1].changes == (TextChange(24, "b"),)
    assert capsys.readouterr().err == ""
    assert load_prompts(file, fps=8).prompts[1].changes == (TextChange(80, "b"),)
    assert "prompts change every 10s; set another interval with --switch-every" in capsys.readouterr().err


def test_two_prompts_at_the_same_position_are_rejected(tmp_path: Path) -> None:
    wrong = {"0": "the video '7' already has this `prompt_index`", "last": "`prompt_index` must be an integer"}
    for index, words in wrong.items():
        with pytest.raises(ConfigError, match=f"row 3: {words}"):
            load_prompts(save(tmp_path, "p.csv", f"id,prompt_index,prompt\n7,0,sun\n7,{index},rain\n"))


def test_change_times_follow_the_frame_rate(tmp_path: Path) -> None:
    line = json.dumps([{"at": 0, "text": "rain"}, {"at": "2.5s", "text": "sun"}, {"at": 100, "text": "night"}])
    file = save(tmp_path, "p.jsonl", line)
    assert [change.at for change in load_prompts(file, fps=16).prompts[0].changes] == [40, 100]
    assert [change.at for change in load_prompts(file, fps=24).prompts[0].changes] == [60, 100]
    with pytest.raises(ConfigError, match=r"must increase, but they fall on the frames \[0, 125, 100\]"):
        load_prompts(file, fps=50)
    with pytest.raises(ConfigError, match="'often' is not a valid time"):
        load_prompts(save(tmp_path, "p.jsonl", '{"prompts": ["rain", "sun"]}'), switch_every="often")


def test_second_list_provides_scoring_prompts(tmp_path: Path) -> None:
    long, short = (
        save(tmp_path, "long.txt", f"{CAT} at length\n{DOG} at length\n"),
        save(tmp_path, "s.txt", f"{CAT}\n{DOG}"),
    )
    prompts = load_prompts(long, score_prompt=short).prompts
    assert [(prompt.text, prompt.scored_text) for prompt in prompts] == [
        (f"{CAT} at length", CAT),
        (f"{DOG} at length", DOG),
    ]
    column = save(tmp_path, "p.jsonl", json.dumps({"prompt": f"{CAT} at length", "score_prompt": CAT}))
    assert load_prompts(column).prompts == prompts[:1]
    with pytest.raises(ConfigError, match="has 1 prompts for 2 prompts"):
        load_prompts(long, score_prompt=column)


@pytest.mark.slow
def test_real_lists_have_the_documented_prompt_counts() -> None:
    """Every list in the shared folder has the number of prompts that its README states."""
    folder = shared_data("lists")
    pattern = r"## (\S+)\n.*?- prompts: (\d+), distinct: (\d+)\n.*?_fingerprint`: (\w+)"
    described = re.findall(pattern, (folder / "README.md").read_text(encoding="utf-8"), re.DOTALL)
    assert len(described) >= 11
    for name, count, distinct, fingerprint in described:
        texts = [text.text for entry in read_prompts(str(folder / name)) for text in entry.texts]
        assert (len(texts), len(set(texts))) == (int(count), int(distinct)), name
        assert prompts_fingerprint(texts) == fingerprint, name


def test_prompt_changes_may_be_given_by_chunk(tmp_path: Path) -> None:
    """Chunk 3 of six (zero-based) starts in the middle of the video, regardless of its length."""
    entry = {"prompts": ["rain", "sun"], "switch_chunks": [3], "n_chunks": 6}
    (tmp_path / "p.jsonl").write_text(json.dumps(entry))
    (prompt,) = load_prompts(str(tmp_path / "p.jsonl"), num_frames=96).prompts
    assert [(change.at, change.text) for change in prompt.changes] == [(48, "sun")]
    (tmp_path / "p.jsonl").write_text(json.dumps({**entry, "n_chunks": 3}))
    with pytest.raises(ConfigError, match=r"line 1: `switch_chunks` must list .* 2 prompts, \[3\] of 3"):
        load_prompts(str(tmp_path / "p.jsonl"))


COMMENTS = ["# --- sea ---", "# 1. Sea", "## 2) Sea", "#", "# =====", "#-----", "# (old)", "# 🌊", f"# {'-' * 70}"]


@pytest.mark.parametrize("comment", COMMENTS)
@pytest.mark.parametrize(
    "layout",
    [
        "{0}\na cat\na dog\n{0}\nan owl",
        "{0}\n1. a cat\n2. a dog\n{0}\n3. an owl\n{0}",
        "{0}\na cat\n\n{0}\na dog\n\n{0}\nan owl",
        "{0}\nid|prompt\n1|a cat\n2|a dog\n{0}\n3|an owl",
    ],
)
def test_comments_are_not_prompts(tmp_path, layout, comment):
    entries = read_prompts(save(tmp_path, "p.txt", layout.format(comment)))
    assert [entry.text for entry in entries] == ["a cat", "a dog", "an owl"]


@pytest.mark.parametrize(
    ("text", "schedules"),
    [
        ("# 1. A cat\n# 2. A dog", [["# 1. A cat"], ["# 2. A dog"]]),
        ("#1 a fox\n# 2 a dog\n#3 a car", [["#1 a fox"], ["# 2 a dog"], ["#3 a car"]]),
        ("# animals\n# 1. A cat\n# ---\n# 2. A dog", [["# 1. A cat"], ["# 2. A dog"]]),
        ("# 1. Sport\n#1 fan cheers\na dog # 2", [["#1 fan cheers"], ["a dog # 2"]]),
        ("# 1\nrain\nsun\n###\n# 2\nday\nnight", [["rain", "sun"], ["day", "night"]]),
        ("prompt\n# 1. Pets\na cat\n#\n#1 fan", [["a cat"], ["#1 fan"]]),
        ("prompt\na cat\n# of birds on a wire", [["a cat"], ["# of birds on a wire"]]),
        ("prompt\n# 1. A cat\n# 2. A dog", [["# 1. A cat"], ["# 2. A dog"]]),
        ('prompt\n"# Scene\nA cat"\nA dog', [["# Scene\nA cat"], ["A dog"]]),
        (
            "# 1. Sea\nA frog floats on a pond in the warm\nsun.\n\n# 2. Sky\nA bird flies.",
            [["A frog floats on a pond in the warm sun."], ["A bird flies."]],
        ),
    ],
)
def test_prompts_are_told_from_comments(tmp_path, text, schedules):
    entries = read_prompts(save(tmp_path, "p.txt", text))
    assert [[segment.text for segment in entry.texts] for entry in entries] == schedules


@pytest.mark.parametrize(
    ("options", "may_be_time"), [("--w 832 --f 81 --d 42 --s 20", False), ("--switch_at 40", True)]
)
def test_steps_of_a_trainer_are_not_switch_times(tmp_path, capsys, options, may_be_time):
    read_prompts(save(tmp_path, "p.txt", f"a cat {options}\na dog {options}"))
    assert ("switch times" in capsys.readouterr().err) == may_be_time


def test_comments_stay_prompts_if_the_generator_made_a_video_for_every_line(tmp_path, capsys):
    lines = ["a cat", "# --- sea ---", "a whale"]
    videos = tmp_path / "videos"
    videos.mkdir()
    for number in range(3):
        (videos / f"{number}.mp4").touch()
    assert [video.prompt for video in collect([str(videos)], save(tmp_path, "p.txt", "\n".join(lines)), "")] == lines
    (message,) = capsys.readouterr().err.splitlines()
    assert "its comments count as prompts" in message
    (videos / "2.mp4").unlink()
    collect([str(videos)], str(tmp_path / "p.txt"), "")
    assert "read without comments" in capsys.readouterr().err


def test_the_table_of_comments_is_true():
    header, *rows = (re.split(" {2,}", row.strip()) for row in comments.__doc__.split("\n\n")[1].splitlines())
    for line, *answers in rows:
        for name, answer in zip(header[1:], answers, strict=True):
            assert getattr(comments, name)([line] if name.endswith("_row") else line) == (answer == "yes"), (name, line)
