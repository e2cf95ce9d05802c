"""Captions of training videos, from text files and tables."""

import json

import pytest

from generators.training_data.captions import find_captioned_videos


def write(folder, files):
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content if isinstance(content, bytes) else content.encode())


def captions(source):
    return {video.name: caption for video, caption in find_captioned_videos(source).items()}


def test_text_files_caption_the_videos_of_the_same_name(tmp_path, capsys):
    videos = ["a.mp4", "sub/b.MOV", "c.v2.mkv", "d.mp4", "empty.mp4", "latin.mp4", "none.mp4", "._a.mp4"]
    write(tmp_path, dict.fromkeys(videos, ""))
    texts = {"a.txt": "\ufeffa cat\r\nruns\r\n", "sub/b.TXT": "é".encode("utf-16"), "c.v2.txt": "c", "d.mp4.txt": "d"}
    write(tmp_path, texts | {"empty.txt": "\n", "latin.txt": "café au lait".encode("cp1252")})
    assert captions(tmp_path) == {"a.mp4": "a cat runs", "b.MOV": "é", "c.v2.mkv": "c", "d.mp4": "d"}
    warnings = capsys.readouterr().err.splitlines()
    assert all(name in line for name, line in zip(["empty.mp4", "latin.mp4", "none.mp4"], warnings, strict=True))


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("metadata.csv", 'file_name,text\nclips/a.mp4,"a cat, running"\n'),
        ("list.CSV", "\ufeffsep=;\r\nVideo Path;Prompt;fps\r\n\r\nclips\\a.MP4;a cat, running;8\r\n;;\r\n"),
        ("list.tsv", "caption\tvideo\na cat, running\ta.mp4\n".encode("utf-16")),
        ("list.csv", 'path,text\n/another/machine/clips/a.mp4,"a cat,\nrunning"\n'),
        ("list.jsonl", '\ufeff{"video_path": "./clips/a.mp4", "caption": "a cat, running"}\r\n\r\n'),
    ],
)
def test_table_is_read_in_its_folder_or_by_name(tmp_path, name, content):
    write(tmp_path, {name: content, "clips/a.mp4": "", "clips/a.txt": "overridden", "b.mp4": "", "b.txt": "a dog"})
    assert captions(tmp_path) == {"a.mp4": "a cat, running", "b.mp4": "a dog"}
    assert captions(tmp_path / name) == {"a.mp4": "a cat, running"}


def test_paths_in_a_table_select_only_videos_below_its_folder(tmp_path, capsys):
    outside = ["../outside.mp4", str(tmp_path / "outside.mp4"), "concat:one/a.mp4"]
    entries = [*outside, "a.mp4", "three/a.mp4", "\x1b[2J", "", 7]
    table = "".join(json.dumps({"video": entry, "prompt": "text"}) + "\n" for entry in entries)
    write(tmp_path, {"outside.mp4": "", "data/one/a.mp4": "", "data/two/a.mp4": "", "data/list.jsonl": table})
    assert captions(tmp_path / "data" / "list.jsonl") == {}
    warnings = capsys.readouterr().err
    assert warnings.count("skipping") == len(entries)
    assert "\x1b" not in warnings
    write(tmp_path, {"data/list.jsonl": '{"video": "other/one/a.mp4", "prompt": "text"}'})
    assert captions(tmp_path / "data" / "list.jsonl") == {}


@pytest.mark.parametrize(
    ("files", "message"),
    [
        ({"a.csv": "video,text\na.mp4,a cat, a dog\n"}, "line 2: more cells"),
        ({"a.csv": 'video,text\na.mp4,"a cat\nb.mp4,a dog\n'}, "Quote captions"),
        ({"a.csv": "a.mp4,a cat\n"}, "needs a header"),
        ({"a.jsonl": '["a.mp4"]\n'}, "line 1 is not a JSON object"),
        ({"a.jsonl": '{"scene": 1}\n'}, "needs objects with"),
        ({"train.csv": "video,text\na.mp4,a cat", "test.csv": "video,text\na.mp4,a dog"}, "several tables"),
        ({"videos.txt": "a.mp4\nb.mp4\n", "prompt.txt": "a dog\n"}, "lists 2 videos, but prompt.txt has 1"),
        ({"metadata.json": '[{"video": "a.mp4", "caption": "a cat"},]'}, "not valid JSON"),
    ],
)
def test_ambiguous_table_is_rejected(tmp_path, files, message):
    write(tmp_path, files | {"a.mp4": ""})
    with pytest.raises(ValueError, match=message):
        find_captioned_videos(tmp_path)


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("scenes.csv", "Scene Number,Start Frame\n1,1\n"),
        ("scenes.csv", "Szene;Länge\n1;2\n".encode("cp1252")),
        ("scores.jsonl", '{"scene": 1, "score": 1}\n'),
        ("cuts.jsonl", "[1, 2]\n"),
        ("empty.tsv", ""),
    ],
)
def test_table_without_captions_is_an_error_only_if_it_is_passed(tmp_path, capsys, name, content):
    write(tmp_path, {name: content, "a.mp4": "", "a.txt": "a cat"})
    assert captions(tmp_path) == {"a.mp4": "a cat"}
    assert capsys.readouterr().err.count("warning") == 1
    write(tmp_path, {"metadata.csv": "video,text\na.mp4,a dog\n"})
    assert captions(tmp_path) == {"a.mp4": "a dog"}
    with pytest.raises(ValueError, match=name):
        find_captioned_videos(tmp_path / name)


@pytest.mark.parametrize(
    "files",
    [
        {"videos.txt": "video/b.mp4\r\nvideo/a.mp4\r\n\r\n", "prompt.txt": "a dog\na cat"},
        {"prompts.txt": "a cat\na dog\n", "videos.txt": "a.mp4\nb.mp4\n"},
        {"metadata.json": '[{"file_name": "video/a.mp4", "text": "a cat"},\n{"file_name": "b.mp4", "text": "a dog"}]'},
        {"data/train/all.csv": "video,caption\na.mp4,a cat\nb.mp4,a dog\n", "data/train/hd.csv": "video,caption\n"},
        {"lists/all.csv": "video,caption\nvideo/a.mp4,a cat\n/other/machine/video/b.mp4,a dog\n"},
        {"lists/all.csv": "video,caption\n../video/a.mp4,a cat\n../video/b.mp4,a dog\n"},
    ],
)
def test_other_layouts_are_read_in_their_folder_or_by_name(tmp_path, capsys, files):
    write(tmp_path, files | {"video/a.mp4": "", "video/b.mp4": "", "video/a.json": '{"width": 64}'})
    expected = {"a.mp4": "a cat", "b.mp4": "a dog"}
    assert captions(tmp_path) == expected
    assert captions(tmp_path / next(iter(files))) == expected
    assert "warning" not in capsys.readouterr().err
    write(tmp_path, {"video/a.txt": "as in earlier releases"})
    assert captions(tmp_path) == expected | {"a.mp4": "as in earlier releases"}


def test_list_of_paths_selects_videos_that_have_text_files(tmp_path):
    write(tmp_path, {"list.jsonl": '{"video": "a.mp4"}', "a.mp4": "", "a.txt": "a cat", "b.mp4": "", "b.txt": "a dog"})
    assert captions(tmp_path / "list.jsonl") == {"a.mp4": "a cat"}


def test_blank_prompt_does_not_shift_the_later_ones(tmp_path):
    write(tmp_path, dict.fromkeys(["a.mp4", "b.mp4", "c.mp4"], ""))
    write(tmp_path, {"videos.txt": "a.mp4\nb.mp4\nc.mp4\n", "prompt.txt": "a cat\n\na cow\n"})
    assert captions(tmp_path) == {"a.mp4": "a cat", "c.mp4": "a cow"}


def test_table_without_videos_nearby_may_give_absolute_paths(tmp_path):
    table = f"path,text\n{tmp_path / 'disk' / 'a.mp4'},a cat\n"
    write(tmp_path, {"disk/a.mp4": "", "far/away/from/it/list.csv": table})
    assert captions(tmp_path / "far/away/from/it/list.csv") == {"a.mp4": "a cat"}


def test_tables_in_subfolders_caption_the_videos_beside_them(tmp_path):
    for split in ("test", "train"):
        write(tmp_path, {f"{split}/0.mp4": "", f"{split}/metadata.csv": f"file_name,text\n0.mp4,{split}\n"})
    assert find_captioned_videos(tmp_path) == {tmp_path / split / "0.mp4": split for split in ("test", "train")}


def test_frequent_problems_get_a_few_examples_and_a_count(tmp_path, capsys):
    rows = "".join(f"{number}.mp4,a cat\n" for number in range(100))
    write(tmp_path, {"list.csv": f"video,text\n{rows}", "0.mp4": "", "bare.mp4": ""})
    assert captions(tmp_path) == {"0.mp4": "a cat"}
    warnings = capsys.readouterr().err
    assert warnings.count("warning: ") == 7
    assert "99 rows whose video is missing" in warnings
    assert "bare.mp4" in warnings


def test_the_tables_that_give_captions_are_named(tmp_path, capsys):
    tables = {"ann/train.csv": "a.mp4,a cat", "ann/test.csv": "b.mp4,a dog", "ann/unused.csv": "c.mp4,an owl"}
    write(tmp_path, {name: f"path,caption\n{row}" for name, row in tables.items()})
    write(tmp_path, {"a.mp4": "", "b.mp4": "", "c.mp4": "", "c.txt": "a fox"})
    assert captions(tmp_path) == {"a.mp4": "a cat", "b.mp4": "a dog", "c.mp4": "a fox"}
    message = capsys.readouterr().err
    assert [name in message for name in ("train.csv", "test.csv", "unused.csv")] == [True, True, False]
    assert captions(tmp_path / "ann/train.csv") == {"a.mp4": "a cat"}


def test_a_table_in_a_subfolder_adds_no_videos_to_the_folders_own_table(tmp_path):
    (tmp_path / "splits").mkdir()
    (tmp_path / "train.csv").write_text("path,caption\na.mp4,a cat\n")
    (tmp_path / "splits/test.csv").write_text("path,caption\nb.mp4,a dog\n")
    for name in ("a.mp4", "b.mp4"):
        (tmp_path / name).touch()
    assert find_captioned_videos(tmp_path) == {tmp_path / "a.mp4": "a cat"}
