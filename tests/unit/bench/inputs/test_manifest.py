"""Manifests and video order: no value is silently truncated, merged, dropped or paired."""

import csv
import json
from pathlib import Path

import pytest

from bench.errors import ConfigError
from bench.inputs.manifest import VideoEntry, read_manifest
from bench.inputs.prompt_lists import read_prompts
from bench.store.json_files import read_json, write_json
from metrics.decoding.natural_order import natural_order
from tests.conftest import shared_data

ODD = 'a red ball,\nthen a "blue" one\u2028\x85\v\f and 😀'


def write(folder: Path, text: str, name: str = "m.csv") -> Path:
    path = folder / name
    path.write_bytes(text.encode())
    return path


def read_error_message(path: Path) -> str:
    with pytest.raises(ConfigError) as caught:
        read_manifest(path)
    assert path.name in str(caught.value)
    return str(caught.value)


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
@pytest.mark.parametrize("mark", ["", "\ufeff"])
def test_cell_values_round_trip(tmp_path: Path, mark: str, newline: str) -> None:
    quoted = ODD.replace('"', '""')
    text = newline.join([f"{mark} prompt , path,seed", f'"{quoted}",a.mp4,7', "", "short,b.mp4"])
    assert read_manifest(write(tmp_path, text)) == [
        VideoEntry(f"{tmp_path}/a.mp4", ODD, seed="7"),
        VideoEntry(f"{tmp_path}/b.mp4", "short"),
    ]


def test_unquoted_comma_is_reported(tmp_path: Path) -> None:
    row = "path,prompt,method,seed\na.mp4,a cat, running\n"
    assert (
        "row 2: a field seems to contain an unquoted comma. Enclose fields that contain commas or"
        in read_error_message(write(tmp_path, row))
    )


def test_jsonl_is_split_at_line_feeds_only(tmp_path: Path) -> None:
    rows = [{"path": "a.mp4", "prompt": ODD, "seed": 3}, {"path": "/b.mp4", "method": "x", "prompt": None}]
    text = "\n\n".join(json.dumps(row, ensure_ascii=False) for row in rows) + "\r\n"
    assert read_manifest(write(tmp_path, text, "m.jsonl")) == [
        VideoEntry(f"{tmp_path}/a.mp4", ODD, seed="3"),
        VideoEntry("/b.mp4", method="x"),
    ]


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        (
            "path,prompt\na.mp4,a cat, a dog\n",
            "row 2: 3 cells for 2 columns; 'a dog' is in column 3, which has no name",
        ),
        ("path,path\na,b\n", "row 1: the columns 'path' and 'path' could both be the path"),
        ("plik,prompt\na.mp4,a cat\n", "row 1: no column is called `path`, `file_name`, `video` or `video_path`"),
        (
            "Unsere Videos;;\n\nPlik;Prompt (EN);Wersja\na.mp4;a cat, a dog, a hen;Wan\nb.mp4;a cat;Wan\n",
            "row 3: no column is called `path`, `file_name`, `video` or `video_path`; found 'Plik', "
            "'Prompt (EN)', 'Wersja'. Rename the path column to `path`",
        ),
        ('Clips of May\nplik,tekst\na.mp4,"a cat, a dog"\n', "row 2: no column is called"),
        ("plik\na.mp4\n", "found 'plik'. Rename"),
        ("video,file_name\na.mp4,b.mp4\n", "row 1: the columns 'video' and 'file_name' could both be the path"),
        ('path,prompt\na.mp4,b\nb.mp4,"a cat\n', "row 3: invalid CSV (unexpected end of data)"),
        ("path,prompt\n,b\n", "row 2: no `path`"),
        ("path\na\0b.mp4\n", "row 2: "),
        ("", "is empty. Add a header with the column names"),
    ],
)
def test_table_errors_name_the_row(tmp_path: Path, text: str, sentence: str) -> None:
    assert sentence in read_error_message(write(tmp_path, text))


def test_unknown_keys_of_json_are_shown(tmp_path: Path) -> None:
    message = read_error_message(write(tmp_path, '[{"Plik": "a.mp4", "Wersja": "Wan"}]', "m.json"))
    assert "entry 1: no column is called `path`" in message
    assert "found 'Plik', 'Wersja'. Rename the path column to `path`" in message


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ('{"path": "a"}\n[]', "line 2: expected an object"),
        ('{"path": "a"}\n\n{', "line 3: invalid JSON"),
        ('{"path": "a", "prompt": {"b": 1}}', "line 1: `prompt` must be a string, not {'b': 1}"),
        ('{"path": "a", "seed": true}', "line 1: `seed` must be a string, not True"),
        ('{"path": ["a"]}', "line 1: `path` must be a string"),
        ('{"prompt": "a"}', "line 1: no column is called `path`"),
        ("[" * 100_000, "line 1: invalid JSON"),
    ],
)
def test_jsonl_errors_name_the_line(tmp_path: Path, text: str, sentence: str) -> None:
    assert sentence in read_error_message(write(tmp_path, text, "m.jsonl"))


def test_another_encoding_or_extension_is_reported(tmp_path: Path) -> None:
    (tmp_path / "m.csv").write_bytes("path,prompt\na.mp4,café\n".encode("latin-1"))
    assert "is not UTF-8 at byte" in read_error_message(tmp_path / "m.csv")
    assert "Use a .csv, .tsv," in read_error_message(write(tmp_path, "path\n", "m.ods"))
    assert "cannot be read" in read_error_message(tmp_path / "none.csv")


def test_shared_sample_manifests_are_read() -> None:
    folder = shared_data("inputs", "manifests")
    rows = read_manifest(folder / "newline.csv")
    assert [row.prompt for row in rows] == ['a red ball,\nthen a "blue" one', "a 😀 cat"]
    assert "row 2: 3 cells for 2 columns" in read_error_message(folder / "extra.csv")
    assert [Path(row.path).name for row in read_manifest(folder / "semicolon.csv")] == ["0.mp4"]


def test_non_utf8_file_name_round_trips_through_json(tmp_path: Path) -> None:
    write_json(tmp_path / "a.json", {"path": "caf\udce9.mp4 é"})
    assert read_json(tmp_path / "a.json") == {"path": "caf\udce9.mp4 é"}


@pytest.mark.parametrize("column", ["prompt", "method", "note"])
def test_a_lone_surrogate_is_rejected(tmp_path: Path, column: str) -> None:
    (tmp_path / "m.jsonl").write_text(json.dumps({"path": "a.mp4", column: "\ud83d"}))
    with pytest.raises(ConfigError, match=f"`{column}` contains invalid Unicode"):
        read_manifest(tmp_path / "m.jsonl")


# -- a column of videos for each model ---------------------------------------------------------------------------------

SIDE_BY_SIDE = {"rain": ("wan/1.mp4", "pika/1.mp4"), "a cat, a dog": ("wan/2.mp4", "pika/2.mp4")}


def read_assignments(file: Path) -> set[tuple[str, str, str]]:
    entries = read_manifest(file)
    return {(entry.method, entry.prompt, str(Path(entry.path).relative_to(file.parent))) for entry in entries}


def test_each_video_column_is_a_model(tmp_path: Path) -> None:
    expected = {("Wan 2.2", text, wan) for text, (wan, _) in SIDE_BY_SIDE.items()}
    expected |= {("Pika", text, pika) for text, (_, pika) in SIDE_BY_SIDE.items()}
    rows = [f'"{text}",{wan},{pika}' for text, (wan, pika) in SIDE_BY_SIDE.items()]
    links = [f"| {text} | [play]({wan}) | [play]({pika}) |" for text, (wan, pika) in SIDE_BY_SIDE.items()]
    by_prompt = {text: {"Wan 2.2": wan, "Pika": pika} for text, (wan, pika) in SIDE_BY_SIDE.items()}
    by_model = {model: {text: of[model] for text, of in by_prompt.items()} for model in ("Wan 2.2", "Pika")}
    for name, text in (
        ("m.csv", "\n".join(["Prompt,Wan 2.2,Pika", *rows])),
        ("m.md", "\n".join(["# Results", "| Prompt | Wan 2.2 | Pika |", "|---|---|---|", *links])),
        ("m.json", json.dumps([{"prompt": text, **of} for text, of in by_prompt.items()])),
        ("m.json", json.dumps([{"prompt": text, "videos": of} for text, of in by_prompt.items()])),
        ("m.json", json.dumps(by_prompt)),
        ("m.json", json.dumps(by_model)),
    ):
        assert read_assignments(write(tmp_path, text, name)) == expected, text


@pytest.mark.parametrize(
    "value",
    [
        {"a.mp4": {"source": "x.mp4"}, "b.mp4": {"source": "y.mp4"}},
        [{"video": "a.mp4", "inputs": {"video": "x.mp4"}}, {"video": "b.mp4", "inputs": {"video": "y.mp4"}}],
    ],
)
def test_auxiliary_files_are_not_scored(tmp_path: Path, value: object) -> None:
    assert read_assignments(write(tmp_path, json.dumps(value), "m.json")) == {("", "", "a.mp4"), ("", "", "b.mp4")}


@pytest.mark.parametrize("source", ["input_video", "source_video", "gt", "reference"])
def test_input_videos_are_not_scored(tmp_path: Path, source: str) -> None:
    assert read_assignments(write(tmp_path, f"prompt,{source},ours\nrain,x.mp4,a.mp4\n")) == {("ours", "rain", "a.mp4")}
    assert read_assignments(write(tmp_path, f"prompt,{source},ours\nrain,x.png,a.mp4\n")) == {("ours", "rain", "a.mp4")}
    assert read_assignments(write(tmp_path, f"prompt,{source},edited_video\nrain,x.mp4,a.mp4\n")) == {
        ("", "rain", "a.mp4")
    }


def test_model_size_is_not_mistaken_for_a_file_extension(tmp_path: Path) -> None:
    of = {model: {text: f"{model}/{text}.mp4" for text in SIDE_BY_SIDE} for model in ("Wan-1.3B", "LTX-0.9B")}
    expected = {(model, text, video) for model, videos in of.items() for text, video in videos.items()}
    assert read_assignments(write(tmp_path, json.dumps(of), "m.json")) == expected


@pytest.mark.parametrize(
    "text",
    ["Wan2.1,Kling AI\nwan/1.mp4,kling/1.mp4\nwan/2.mp4,kling/2.mp4\n", "src/1.mp4,rain,a.mp4\nsrc/2.mp4,sun,b.mp4\n"],
)
def test_videos_in_several_columns_without_a_known_name_are_rejected(tmp_path: Path, text: str) -> None:
    """One model's videos must not become the other's prompts, and the first column must not be scored alone."""
    assert "no column is called `path`" in read_error_message(write(tmp_path, text))


def test_video_columns_can_be_seeds_or_prompts(tmp_path: Path) -> None:
    seeds = read_manifest(write(tmp_path, "prompt,seed 0,seed 7\nrain,a.mp4,b.mp4\nsun,c.mp4,failed\n"))
    assert [(entry.prompt, entry.seed) for entry in seeds] == [("rain", "0"), ("sun", "0"), ("rain", "7")]
    prompts = write(tmp_path, "model,rain at sea,sun\nWan,a.mp4,b.mp4\n")
    assert read_assignments(prompts) == {("Wan", "rain at sea", "a.mp4"), ("Wan", "sun", "b.mp4")}
    assert "no column is called `path`" in read_error_message(
        write(tmp_path, "model,prompt,one,two\nWan,rain,a.mp4,b.mp4\n")
    )


def test_video_columns_can_name_a_model_a_seed_or_a_folder(tmp_path: Path) -> None:
    for model in ("wan", "pika"):
        (tmp_path / model).mkdir()
        (tmp_path / model / "1.mp4").touch()
    assert read_assignments(write(tmp_path, "prompt,Wan,Pika\nrain,1.mp4,1.mp4\n")) == {
        ("Wan", "rain", "wan/1.mp4"),
        ("Pika", "rain", "pika/1.mp4"),
    }
    entries = read_manifest(write(tmp_path, "prompt,Wan seed 3,Wan seed 4\nrain,a.mp4,b.mp4\n"))
    assert [(entry.method, entry.seed) for entry in entries] == [("Wan", "3"), ("Wan", "4")]


def test_hyperlink_cells_resolve_to_their_videos(tmp_path: Path) -> None:
    openpyxl = pytest.importorskip("openpyxl", reason="the extra `xlsx` is not installed")
    book = openpyxl.Workbook()
    for row in (["Prompt", "Wan", "Pika"], ["rain", "play", '=HYPERLINK("pika/1.mp4","play")']):
        book.active.append(row)
    book.active["B2"].hyperlink = "wan/1.mp4"
    book.active["B2"].value = "play"
    book.save(tmp_path / "m.xlsx")
    assert read_assignments(tmp_path / "m.xlsx") == {("Wan", "rain", "wan/1.mp4"), ("Pika", "rain", "pika/1.mp4")}


def test_column_may_give_the_model_of_a_video_column(tmp_path: Path) -> None:
    """Sheets for pairwise judging do this, because they assign the sides at random."""
    text = "prompt,left,right,left_model,right_model\nrain,a.mp4,b.mp4,Wan,Pika\nsun,c.mp4,d.mp4,Pika,Wan\n"
    expected = {("Wan", "rain", "a.mp4"), ("Pika", "rain", "b.mp4"), ("Pika", "sun", "c.mp4"), ("Wan", "sun", "d.mp4")}
    assert read_assignments(write(tmp_path, text)) == expected
    assert (
        read_assignments(
            write(
                tmp_path,
                text.replace("left,right", "Video A,Video B", 1).replace("left_", "a_").replace("right_", "b_"),
            )
        )
        == expected
    )


# -- manifests written on another machine ------------------------------------------------------------------------------


@pytest.mark.parametrize("root", ["https://a.org/x/", "C:\\Users\\me\\", "/home/me/runs/", "file:///data/", '"runs/'])
def test_videos_are_found_next_to_a_manifest_that_was_written_elsewhere(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], root: str
) -> None:
    names = ["wan/1.mp4", "pika/1.mp4"]
    rows = [root + name.replace("/", "\\" if "\\" in root else "/") for name in names]
    manifest = write(tmp_path, json.dumps(rows), "m.json")
    for name in names:
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).touch()
    assert [entry.path for entry in read_manifest(manifest)] == [f"{tmp_path}/{name}" for name in names]
    assert "using the videos in the manifest's folder, such as" in capsys.readouterr().err


def test_path_fallback_never_selects_a_different_video(tmp_path: Path) -> None:
    links = write(tmp_path, "prompt,Wan,Pika\nrain,https://a.org/wan/1.mp4?x=1,https://a.org/pika/1.mp4\n")
    assert "is a URL. Download the file into the manifest's folder" in read_error_message(links)
    (tmp_path / "1.mp4").touch()
    assert "several paths resolve to the same file" in read_error_message(links)
    assert read_manifest(write(tmp_path, f"path\n{'x' * 400}.mp4\n"))[0].path.endswith("x.mp4")
    missing = read_manifest(write(tmp_path, "path\n1.mp4\nfailed/1.mp4\n"))
    assert [entry.path for entry in missing] == [f"{tmp_path}/1.mp4", f"{tmp_path}/failed/1.mp4"]


def test_paths_may_omit_folder_and_extension(tmp_path: Path) -> None:
    (tmp_path / "videos").mkdir()
    for number in range(2):
        (tmp_path / "videos" / f"{number}.mp4").touch()
    entries = read_manifest(write(tmp_path, "file_name,prompt\n0,rain\n1,sun\n"))
    assert [entry.path for entry in entries] == [f"{tmp_path}/videos/{number}.mp4" for number in range(2)]


@pytest.mark.parametrize("row", ["wan/1.mp4,a cat,", "1.mp4,a cat,Wan"])
def test_path_fallback_never_selects_another_models_video(tmp_path: Path, row: str) -> None:
    (tmp_path / "pika").mkdir()
    (tmp_path / "pika" / "1.mp4").touch()
    (entry,) = read_manifest(write(tmp_path, f"path,prompt,method\n{row}\n"))
    assert entry.path == f"{tmp_path}/{row.split(',')[0]}"


# -- order -------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "names",
    [
        ["t0.png", "t0.25.png", "t0.5.png", "t0.75.png", "t1.png", "t1.25.png"],
        ["0.png", "0.167.png", "0.333.png", "0.5.png", "0.667.png", "0.833.png", "1.png"],
        [f"1.{i}.png" for i in range(1, 13)],
        [f"scene{s}.{i}.png" for s in (1, 2) for i in range(1, 13)],
        [f"run{i}/clip.mp4" for i in (1, 2, 10)],
        ["a²1.png", "a²2.png", "a²10.png"],
        ["0007.png", "0008.png", "0010.png"],
        ["a.png", "b.png"],
    ],
)
def test_names_are_sorted_numerically(names: list[str]) -> None:
    for given in (names, names[::-1], sorted(names)):
        assert natural_order(given).names == tuple(names)
        assert natural_order(given).doubt == ""


@pytest.mark.parametrize(
    ("names", "doubt"),
    [
        (["frame_1.png", "frame_01.png", "frame_2.png"], "'frame_01.png' and 'frame_1.png' have the same number"),
        (["t0.5.png", "t0.25.png", "t1.3.png"], "decimal points or separators"),
    ],
)
def test_ambiguous_order_is_reported(names: list[str], doubt: str) -> None:
    assert doubt in natural_order(names).doubt
    assert natural_order(names).names == natural_order(names[::-1]).names


def test_id_column_may_contain_model_names(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "m.csv").write_text("path,model_id\na.mp4,wan\nb.mp4,pika\n")
    assert [video.method for video in read_manifest(tmp_path / "m.csv")] == ["wan", "pika"]
    assert "'model_id' as `method`" in capsys.readouterr().err
    (tmp_path / "m.csv").write_text("path,model_a,model_b,sedd\na.mp4,wan,pika,1\n")
    assert read_manifest(tmp_path / "m.csv")[0].method == ""
    assert "'model_b' as an extra column, not as `method`" in capsys.readouterr().err


def test_python_list_syntax_in_a_cell_is_parsed(tmp_path: Path) -> None:
    texts = ['the owl\'s "hoot"', "a\xa0cat\\dog"]
    with (tmp_path / "m.csv").open("w", newline="") as file:
        csv.writer(file).writerows([("path", "prompts"), ("a.mp4", texts)])
    assert [text.text for text in read_manifest(tmp_path / "m.csv")[0].texts] == texts


@pytest.mark.parametrize("path", ['"""my a.mp4"""', "'my a.mp4'", "/elsewhere/my%20a.mp4"])
def test_copied_paths_are_normalized(tmp_path: Path, path: str) -> None:
    (tmp_path / "my a.mp4").touch()
    assert read_manifest(write(tmp_path, f"path\n{path}\n"))[0].path == f"{tmp_path}/my a.mp4"


@pytest.mark.parametrize(
    ("text", "methods"),
    [("path,model_id,Model Name\na.mp4,3,Wan\n", ["Wan"]), ("prompt,2,Pika\nrain,a.mp4,b.mp4\n", ["2", "Pika"])],
)
def test_model_column_is_found_next_to_numeric_columns(tmp_path: Path, text: str, methods: list[str]) -> None:
    assert [video.method for video in read_manifest(write(tmp_path, text))] == methods


@pytest.mark.parametrize(
    ("column", "value", "secret"),
    [
        ("api_key", "madeup7Qx91Lp2", "madeup7Qx91Lp2"),
        ("key", "0123456789abcdef0123456789abcdef", "0123456789abcdef"),
        ("origin", "https://ann:madeup7Qx@example.org", "madeup7Qx"),
        ("account", "exported7Qx91Lp2", "exported7Qx91Lp2"),
    ],
)
def test_secrets_are_masked_as_in_a_prompt_list(tmp_path, capsys, monkeypatch, column, value, secret):
    monkeypatch.setenv("SERVICE_API_KEY", "exported7Qx91Lp2")
    file = write(tmp_path, f"path,prompt,{column}\na.mp4,a cat,{value}\nb.mp4,a dog,{value}0\n")
    videos = read_manifest(file)
    messages = capsys.readouterr().err
    assert messages.count(f"the column {column!r}") == 1
    assert secret not in messages + repr(videos)
    assert dict(videos[0].extra)[column] == read_prompts(str(file))[0].prompt_extra[column]


def test_columns_that_only_resemble_secrets_keep_their_values(tmp_path, capsys):
    columns = {"sample_key": "red_fox", "prompt_id": "p001", "key": "84b0b49d193e0d53", "num_tokens": "1234567"}
    (video,) = read_manifest(write(tmp_path, json.dumps({"path": "a.mp4", **columns}), "m.jsonl"))
    assert dict(video.extra) == columns
    assert "warning" not in capsys.readouterr().err


@pytest.mark.parametrize("column", ["prompt", "text", "prompts"])
@pytest.mark.parametrize("format_cell", [json.dumps, str, lambda value: json.dumps(value, indent=1)])
@pytest.mark.parametrize("schedule", [[{"at": 0, "text": "rain"}, {"at": "5s", "text": "sun"}], ["rain", "sun"]])
def test_a_cell_with_a_list_gives_the_schedule_that_json_gives(tmp_path, column, format_cell, schedule):
    (tmp_path / "m.json").write_text(json.dumps([{"path": "a.mp4", "prompt": schedule}]))
    with (tmp_path / "m.csv").open("w", newline="") as file:
        csv.writer(file).writerows([["path", column], ["a.mp4", format_cell(schedule)]])
    (from_csv,), (from_json,) = read_manifest(tmp_path / "m.csv"), read_manifest(tmp_path / "m.json")
    assert from_csv.texts == from_json.texts
    assert [segment.text for segment in from_csv.texts] == ["rain", "sun"]


@pytest.mark.parametrize(
    ("prompt", "is_repeated"),
    [
        ('["Open", "Closed"] signs flicker [4k]', False),
        ("['80s', 'VHS'] a man dances ['grainy']", False),
        ("[wide shot] a fox", False),
        ('["Open" sign] a shop', False),
        ('[{"shot": 1}]', False),
        ('["a", "b"]', True),
    ],
)
def test_other_prompts_in_brackets_stay_whole(tmp_path, prompt, is_repeated):
    with (tmp_path / "m.csv").open("w", newline="") as file:
        csv.writer(file).writerows([["path", "prompt", "score_prompt"], ["a.mp4", prompt, prompt * is_repeated]])
    assert [(video.prompt, video.texts) for video in read_manifest(tmp_path / "m.csv")] == [(prompt, ())]


def test_a_list_with_unknown_keys_is_refused_whichever_key_comes_first(tmp_path):
    cell = json.dumps([{"start": 0, "prompt": "rain"}, {"start": 8, "prompt": "sun"}])
    with (tmp_path / "m.csv").open("w", newline="") as file:
        csv.writer(file).writerows([["path", "prompt"], ["a.mp4", cell]])
    with pytest.raises(ConfigError, match="a changing prompt must be a list"):
        read_manifest(tmp_path / "m.csv")
