"""`bench.inputs.tables.reader`: tables as people, editors and spreadsheets save them."""

import json
from datetime import date
from pathlib import Path

import pandas as pd
import pytest

from bench.errors import ConfigError
from bench.inputs.tables.columns import TableSchema
from bench.inputs.tables.reader import read_table

VIDEOS = TableSchema("manifest", ("path", "prompt", "method", "seed"), ("path",))

TABLE = [
    {"path": "a.mp4", "prompt": "a red ball, then a blue one", "method": "Ours", "seed": "0"},
    {"path": "b.mp4", "prompt": "2024-03-04; 1.50 €", "method": "Ours", "seed": "1"},
]


def known(path: Path) -> list[dict[str, object]]:
    return [dict(row.known) for row in read_table(path, VIDEOS).rows]


def save(folder: Path, text: str | bytes, name: str = "m.csv") -> Path:
    (folder / name).write_bytes(text if isinstance(text, bytes) else text.encode())
    return folder / name


HEAD = "path,prompt,method,seed"
FIRST = 'a.mp4,"a red ball, then a blue one",Ours,0'
SECOND = "b.mp4,2024-03-04; 1.50 €,Ours,1"
ROWS = f"{FIRST}\n{SECOND}"

SPACES_BEFORE_COMMAS = """path,prompt,method,seed
a.mp4,"a red ball, then a blue one",Ours , 0
b.mp4,2024-03-04; 1.50 €,Ours , 1"""

SPACES_AFTER_COMMAS = """path, prompt, method, seed
a.mp4,"a red ball, then a blue one", Ours, 0
b.mp4,2024-03-04; 1.50 €, Ours, 1"""

SEMICOLONS = """path;prompt;method;seed
a.mp4;a red ball, then a blue one;Ours;0
b.mp4;"2024-03-04; 1.50 €";Ours;1"""

BARS = """path|prompt|method|seed
a.mp4|a red ball, then a blue one|Ours|0
b.mp4|2024-03-04; 1.50 €|Ours|1"""

MARKDOWN = """|path|prompt|method|seed|
|---|:-:|---|--:|
|a.mp4|a red ball, then a blue one|Ours|0|
|b.mp4|2024-03-04; 1.50 €|Ours|1"""

SILENT_VARIANTS = {
    "plain": f"{HEAD}\n{ROWS}\n",
    "Excel's separator line": f"sep=,\n{HEAD}\n{ROWS}",
    "code fence": f"```csv\n{HEAD}\n{ROWS}\n```\n",
    "empty columns and rows": f"{HEAD},,\n{ROWS}\n,,,,,\n   \n\n",
    "spaces before commas": SPACES_BEFORE_COMMAS,
    "spaces after commas": SPACES_AFTER_COMMAS,
    "common synonyms": f"Video Path,CAPTION,Model,Seed\n{ROWS}",
    "pandas index": f",{HEAD}\n0,{FIRST}\n1,{SECOND}",
    "pandas index saved twice": f"Unnamed: 0,{HEAD}\n5,{FIRST}\n3,{SECOND}",
    "pandas index of words": f",{HEAD}\nfirst,{FIRST}\nsecond,{SECOND}",
    "R index without a header": f"{HEAD}\n1,{FIRST}\n2,{SECOND}",
    "numbered videos": f"Video #,{HEAD}\n7,{FIRST}\n9,{SECOND}",
    "concatenated files": f"{HEAD}\n{FIRST}\n\n{HEAD}\n{SECOND}",
    "repeated column": f"{HEAD},note,seed\n{FIRST},x,0\n{SECOND},y,1",
    "other columns about the prompt": f"{HEAD},prompt length,negative prompt\n{ROWS}",
    "NaN in an unused column": f"{HEAD},note\n{FIRST}\n{SECOND},NaN",
    "comment at the end": f"{HEAD}\n{ROWS}\n# end,,,\n",
}
"""Texts that hold `TABLE`, and are read without a note."""

NOTED_VARIANTS = {
    "title": (f"Videos of Monday,,,\n,,,\n{HEAD}\n{ROWS}", "1 line above the header"),
    "comments": (f"# Exported: today\n# Source: a program\n{HEAD}\n{ROWS}", "2 lines above the header"),
    "column groups": (f"Files,,Made by,\n{HEAD}\n{ROWS}", "1 line above the header"),
    "semicolons": (SEMICOLONS, "semicolons"),
    "bars": (BARS, "bars"),
    "Markdown": (MARKDOWN, "bars"),
    "totals": (f"{HEAD}\n{ROWS}\nTotal,,,2\n", "without the totals at the end"),
    "merged cells": (
        f"{HEAD}\n{FIRST}\nb.mp4,2024-03-04; 1.50 €,,1",
        "with empty cells of `method` filled from the row above",
    ),
    "rare synonyms": (f"File,Text Prompt,Model Name,Seed\n{ROWS}", "'File' as `path`, 'Text Prompt' as `prompt`"),
    "longer names": (f"Save path,generated_prompt,method,seed\n{ROWS}", "'Save path' as `path`"),
    "numbers as prompts": (f"prompt,path,text,method,seed\n4,{FIRST}\n7,{SECOND}", "'text' as `prompt`, since"),
    "German": (f"Datei,Beschreibung,Modell,Seed\n{ROWS}", "'Datei' as `path`, 'Beschreibung' as `prompt`, 'Modell' as"),
    "French": (f"Fichier vidéo,Invite,Modèle,Seed\n{ROWS}", "'Fichier vidéo' as `path`"),
    "Chinese": (f"视频,提示词,模型,seed\n{ROWS}", "'视频' as `path`, '提示词' as `prompt`"),
    "Japanese": (f"動画,プロンプト,モデル,seed\n{ROWS}", "'動画' as `path`"),
}
"""Texts that hold `TABLE`, each with a part of the note that says how it was read."""

VARIANTS = {name: (text, "") for name, text in SILENT_VARIANTS.items()} | NOTED_VARIANTS


@pytest.mark.parametrize(("text", "said"), VARIANTS.values(), ids=VARIANTS)
def test_table_variants_are_parsed(tmp_path: Path, capsys: pytest.CaptureFixture[str], text: str, said: str) -> None:
    for newline in ("\n", "\r\n", "\r"):
        assert known(save(tmp_path, text.replace("\n", newline))) == TABLE
        notes = capsys.readouterr().err
        assert said in notes
        assert notes.count("note: manifest") == bool(said)


def test_workbooks_are_parsed(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    openpyxl = pytest.importorskip("openpyxl", reason="the extra `xlsx` is not installed")
    book = openpyxl.Workbook()
    book.active.append(["What is in here"])
    sheet = book.create_sheet("Videos")
    for row in (
        ["Monday"],
        [],
        [None, "File name", "Caption", "Seed", "made"],
        [7, "a.mp4", "a, b", 3.0, date(2024, 3, 4)],
    ):
        sheet.append(row)
    book.save(tmp_path / "m.xlsx")
    (row,) = read_table(tmp_path / "m.xlsx", VIDEOS).rows
    assert (row.known, row.columns["made"]) == ({"path": "a.mp4", "prompt": "a, b", "seed": "3"}, "2024-03-04")
    assert row.where.endswith("row 4")
    assert "read from its sheet 'Videos'\n" in capsys.readouterr().err
    book.create_sheet("Theirs").append(["path"])
    book.save(tmp_path / "m.xlsx")
    assert len(read_table(tmp_path / "m.xlsx", VIDEOS).rows) == 1
    assert "read from its sheet 'Videos' and not from 'Theirs'" in capsys.readouterr().err
    book = openpyxl.Workbook()
    for sheet, video in (("Wan", "a.mp4"), ("Pika", "b.mp4")):
        for cells in (["Video", "Caption", "Mood"][: len(sheet)], [video, "a cat"]):
            (book[sheet] if sheet in book.sheetnames else book.create_sheet(sheet)).append(cells)
    book.save(tmp_path / "m.xlsx")
    assert [(row["path"], row["method"]) for row in known(tmp_path / "m.xlsx")] == [("a.mp4", "Wan"), ("b.mp4", "Pika")]
    assert "read from its sheets 'Wan' and 'Pika'\n" in capsys.readouterr().err
    book["Pika"].sheet_state = "hidden"
    book.save(tmp_path / "m.xlsx")
    assert [row["path"] for row in known(tmp_path / "m.xlsx")] == ["a.mp4"]
    book["Wan"].row_dimensions[2].hidden = True
    book.save(tmp_path / "m.xlsx")
    with pytest.raises(ConfigError, match=r"sheet 'Wan': row 2 is hidden. Unhide"):
        known(tmp_path / "m.xlsx")
    with pytest.raises(ConfigError, match="invalid Excel workbook"):
        known(save(tmp_path, "path\na.mp4", "m.xlsx"))


@pytest.mark.parametrize("mark", ["", "\ufeff"], ids=["without BOM", "with BOM"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
def test_unicode_encodings_are_read(tmp_path: Path, encoding: str, mark: str) -> None:
    assert known(save(tmp_path, f"{mark}{HEAD}\n{ROWS}".encode(encoding))) == TABLE


@pytest.mark.parametrize(
    ("encoding", "prompt"),
    [
        ("cp1252", "a café"),
        ("cp1251", "кошка спит на диване у окна, собака бежит по снегу"),
        ("gbk", "A person’s hand lifts the bird’s nest. A dog’s tail—wagging. The girl’s hat"),
        ("cp932", "猫がソファで寝ています。二匹の犬が雪の中を走っています"),
    ],
)
def test_a_legacy_encoding_is_rejected(tmp_path: Path, encoding: str, prompt: str) -> None:
    with pytest.raises(ConfigError, match=r"not UTF-8 at byte \d+\. Save it as UTF-8"):
        known(save(tmp_path, f'path,prompt\na.mp4,"{prompt}"\n'.encode(encoding)))


@pytest.mark.parametrize("text", [f"videos = {TABLE!r}  # Monday", "\n".join(map(repr, TABLE))])
def test_python_literals_are_read_in_text_files_only(tmp_path: Path, text: str) -> None:
    assert known(save(tmp_path, text, "m.txt")) == TABLE
    for name in ("m.json", "m.jsonl"):
        with pytest.raises(ConfigError, match=r"invalid JSON .* double quotes"):
            known(save(tmp_path, text, name))


def test_backslashes_in_json_are_not_read_as_python_escapes(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match=r"line 1: invalid JSON \(Invalid \\escape.*write `/` in paths"):
        known(save(tmp_path, r'[{"path": "clips\001.mp4"}]', "m.json"))
    for name in ("m.json", "m.txt"):
        (row,) = known(save(tmp_path, r'[{"path": "a.mp4", "prompt": "a 24\/7 diner"},]', name))
        assert row["prompt"] == "a 24/7 diner"


@pytest.mark.parametrize("name", ["m.json", "m.jsonl"])
@pytest.mark.parametrize(
    "text",
    [
        json.dumps(TABLE),
        json.dumps({"version": 3, "data": TABLE}, indent=1),
        "\n".join(json.dumps(row) for row in TABLE),
        ",\n".join(json.dumps(row, indent=1) for row in TABLE),
        json.dumps({name: {str(n): row[name] for n, row in enumerate(TABLE)} for name in TABLE[0]}),
    ],
)
def test_every_json_layout_is_parsed(tmp_path: Path, name: str, text: str) -> None:
    assert known(save(tmp_path, text, name)) == TABLE


@pytest.mark.parametrize(
    "value",
    [
        {"path": ["a.mp4", "b.mp4"], "seed": [0, 1]},
        {"columns": ["path", "seed"], "index": [0, 1], "data": [["a.mp4", 0], ["b.mp4", 1]]},
        {"a.mp4": {"seed": 0}, "b.mp4": {"seed": 1}},
        {"x": {"path": "a.mp4", "seed": 0}, "y": {"path": "b.mp4", "seed": 1}},
        {"videos": [{"path": "a.mp4", "seed": 0}, {"path": "b.mp4", "seed": 1}]},
        [{"video": {"path": "a.mp4", "bytes": None}, "seed": 0}, {"video": {"path": "b.mp4", "size": 3}, "seed": 1}],
        {"data": {"videos": [{"path": "a.mp4", "seed": 0}, {"path": "b.mp4", "seed": 1}], "version": 2}},
        [{"path": "a.mp4", "seed": 0, "prompt": float("nan")}, {"path": "b.mp4", "seed": 1, "prompt": None}],
    ],
)
def test_json_from_python_and_pandas_is_parsed(tmp_path: Path, value: object) -> None:
    assert known(save(tmp_path, json.dumps(value), "m.json")) == [
        {"path": "a.mp4", "seed": 0},
        {"path": "b.mp4", "seed": 1},
    ]


def test_git_lfs_pointer_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match="Fetch it with `git lfs pull`"):
        known(save(tmp_path, "version https://git-lfs.github.com/spec/v1\noid sha256:1\nsize 3\n"))


def test_video_lists_are_not_read_as_prompts(tmp_path: Path) -> None:
    for value in ({"path": "a.mp4"}, {"videos": ["a.mp4"]}, {"wan": ["a.mp4"], "pika": ["b.mp4"]}):
        assert [row for row in known(save(tmp_path, json.dumps(value), "m.json")) if "prompt" in row] == []


def test_dataset_and_online_spreadsheet_exports_are_parsed(tmp_path: Path) -> None:
    rows = [["a.mp4", "a cat sleeps"], ["b.mp4", "a dog runs"]]
    expected = [dict(zip(("path", "prompt"), row, strict=True)) for row in rows]
    for value in (
        [{"id": n, "data": entry} for n, entry in enumerate(expected)],
        {"features": [{"name": "path"}], "rows": [{"row_idx": n, "row": entry} for n, entry in enumerate(expected)]},
        [{**entry, "path": {"path": entry["path"], "bytes": None}} for entry in expected],
        [["file", "caption"], *rows],
        rows,
    ):
        assert known(save(tmp_path, json.dumps(value), "m.json")) == expected
    assert (
        known(save(tmp_path, "".join(f'[[v]]\npath = "{a}"\nprompt = "{b}"\n' for a, b in rows), "m.toml")) == expected
    )
    pd.DataFrame(expected).to_parquet(tmp_path / "m.parquet")
    assert known(tmp_path / "m.parquet") == expected
    for name in ("m.toml", "m.parquet"):
        with pytest.raises(ConfigError, match=r"invalid (TOML|Parquet)"):
            known(save(tmp_path, "path,prompt", name))


@pytest.mark.parametrize("text", ['a.mp4,"a cat, a dog"\nb.mp4,rain in May', "a cat, a dog;a.mp4\nrain in May;b.mp4\n"])
def test_a_table_without_a_header(tmp_path: Path, text: str) -> None:
    assert known(save(tmp_path, text)) == [
        {"path": "a.mp4", "prompt": "a cat, a dog"},
        {"path": "b.mp4", "prompt": "rain in May"},
    ]


def test_merged_prompt_cells_are_filled_down(tmp_path: Path) -> None:
    """Groups of equal size are merged cells. Irregularly missing prompts stay unknown."""
    text = "path,prompt\na.mp4,a cat\nb.mp4,\nc.mp4,a dog\nd.mp4,\n"
    assert [row.get("prompt") for row in known(save(tmp_path, text))] == ["a cat", "a cat", "a dog", "a dog"]
    text = text.replace("b.mp4,\n", "b.mp4,rain\n")
    assert [row.get("prompt") for row in known(save(tmp_path, text))] == ["a cat", "rain", "a dog", None]


def test_null_markers_and_spreadsheet_errors_are_distinguished(tmp_path: Path) -> None:
    """R, pandas and databases write markers for missing values. A spreadsheet error is not a valid prompt."""
    assert known(save(tmp_path, '"path","prompt","seed"\n"a.mp4",NA,NULL\n')) == [{"path": "a.mp4"}]
    with pytest.raises(ConfigError, match="row 2: 'prompt' is #REF!, a formula without a result"):
        known(save(tmp_path, "path,prompt\na.mp4,#REF!\n"))


@pytest.mark.parametrize(
    ("cell", "prompt"),
    [
        ('"a ""red"" ball, then a blue one"', 'a "red" ball, then a blue one'),
        (r'"a \"red\" ball, then a blue one"', 'a "red" ball, then a blue one'),
        ('"a "red" ball"', 'a "red" ball'),
        ('"Stop" says the sign', '"Stop" says the sign'),
        ('"stop" or "go"', '"stop" or "go"'),
        ('a 5" screen', 'a 5" screen'),
        ("“a cat, a dog”", "a cat, a dog"),
        ("'a cat, a dog'", "a cat, a dog"),
        ("„Stopp“", "„Stopp“"),
        ("\"the words 'a, b', then night\"", "the words 'a, b', then night"),
    ],
)
def test_quote_inside_a_field_is_kept(tmp_path: Path, cell: str, prompt: str) -> None:
    file = save(tmp_path, f"path,prompt\r\nvideos\\a.mp4,{cell}\r\n\r\nb.mp4,a dog\r\n")
    assert known(file) == [{"path": "videos\\a.mp4", "prompt": prompt}, {"path": "b.mp4", "prompt": "a dog"}]


@pytest.mark.parametrize("cell", ['"a "red" ball, then a blue one"', '"a cat'])
def test_ambiguous_quotes_are_rejected(tmp_path: Path, cell: str) -> None:
    with pytest.raises(ConfigError, match=r"row 2: invalid CSV .*double the quotes inside it"):
        known(save(tmp_path, f"path,prompt\na.mp4,{cell}\n"))


@pytest.mark.parametrize(
    "text",
    [
        '[{"path": "a//b.mp4", "prompt": "x,]"},\n]',
        '// videos\n{"path": "a//b.mp4", /* of\nMonday */ "prompt": "x,]", }',
        '```json\n{"path": "a//b.mp4", "prompt": "x,]"}\n```\n',
    ],
)
def test_hand_written_json_is_tolerated(tmp_path: Path, text: str) -> None:
    assert known(save(tmp_path, text, "m.json")) == [{"path": "a//b.mp4", "prompt": "x,]"}]
    with pytest.raises(ConfigError, match="line 3: invalid JSON"):
        known(save(tmp_path, '{"path": "a.mp4",}\n// b\n{"path": ', "m.json"))


@pytest.mark.parametrize(
    ("name", "text"), [("m.csv", "path,promt\na.mp4,a cat\n"), ("m.jsonl", '{"path": "a.mp4", "promt": "a cat"}\n')]
)
def test_typo_in_a_column_name_is_reported(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], name: str, text: str
) -> None:
    assert known(save(tmp_path, text, name)) == [{"path": "a.mp4"}]
    assert "read 'promt' as an extra column, not as `prompt`" in capsys.readouterr().err


def test_canonical_column_name_wins_over_a_synonym(tmp_path: Path) -> None:
    row = read_table(save(tmp_path, "video,path,caption\nx,a.mp4,a cat\n"), VIDEOS).rows[0]
    assert row.known == {"path": "a.mp4", "prompt": "a cat"}
    assert row.columns == {"video": "x", "path": "a.mp4", "caption": "a cat"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "name", "words"),
    [
        ("[" * 10_000 + "]" * 10_000, "m.json", "entry 1: expected an object"),
        ("[" * 1_000_000 + "]" * 1_000_000, "m.json", "line 1: invalid JSON"),
        ('{"path": "a.mp4", "seed": ' + "7" * 5000 + "}", "m.json", ""),
        ("path,note\na.mp4," + "x" * 300_000, "m.csv", ""),
        ("path\na.mp4" + "," * 1_000_000, "m.csv", ""),
        ("path\n" + "a.mp4," * 100_000, "m.csv", "row 2: 100001 cells for 1 columns"),
        ("," * 100_000, "m.jsonl", ""),
    ],
    ids=lambda text: text[:30],
)
def test_oversized_input_is_parsed_or_clearly_rejected(tmp_path: Path, text: str, name: str, words: str) -> None:
    file = save(tmp_path, text, name)
    if not words:
        assert len(known(file)) <= 1
        return
    with pytest.raises(ConfigError, match=words):
        known(file)
