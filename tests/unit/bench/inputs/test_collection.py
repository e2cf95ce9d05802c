"""Collect videos and their prompts from files, folders, globs and prompt lists."""

import json
from pathlib import Path

import numpy as np
import pytest

import bench
from bench.analysis.records.sources import gather
from bench.analysis.results import Results
from bench.config.prompt import serialize_prompt
from bench.errors import ConfigError
from bench.inputs.collection import collect
from bench.inputs.manifest import VideoEntry
from bench.inputs.prompt_lists import load_prompts
from bench.store.ffv1 import VideoWriter
from bench.store.store import Store


def test_external_videos_accept_changing_prompts_and_scoring_prompts(tmp_path: Path) -> None:
    prompts, short = tmp_path / "p.jsonl", tmp_path / "short.txt"
    prompts.write_text(json.dumps({"id": "a", "text": [{"at": 0, "text": "rain"}, {"at": "2s", "text": "sun"}]}) + "\n")
    short.write_text("weather\n")
    (video,) = collect(["a.mp4"], str(prompts), "", str(short))
    assert (video.prompt, [text.at for text in video.texts], video.score_prompt) == ("rain", ["0", "2s"], "weather")
    (tmp_path / "m.csv").write_text("path,prompt\na.mp4,a long text\n")
    assert collect([], "", str(tmp_path / "m.csv"), str(short))[0].score_prompt == "weather"
    with pytest.raises(ConfigError, match="--score-prompt requires the generation prompts"):
        collect(["a.mp4"], "", "", str(short))


@pytest.mark.parametrize(
    ("line", "texts"),
    [("weather", ("weather",)), ("wet | dry", ("wet", "dry")), ("wet[9s] | dry[9s]", ("wet", "dry"))],
)
def test_a_scoring_prompt_replaces_the_texts_of_a_schedule_and_keeps_its_switches(tmp_path: Path, line, texts) -> None:
    (tmp_path / "short.txt").write_text(line)
    (prompt,) = load_prompts(["rain[2s#] | sun[2s]"], score_prompt=str(tmp_path / "short.txt")).prompts
    scored = prompt.scored_text
    assert (scored.texts, scored.switch_frames, scored.cuts) == (texts, (20,), (20,))
    (original,) = load_prompts(["wet[2s] | dry[2s]" if len(texts) > 1 else "weather"]).prompts
    assert prompt.text_hash == original.text_hash, "the videos are paired with those of the original prompt"
    assert serialize_prompt(scored) == serialize_prompt(original.scored_text)


def test_a_scoring_prompt_with_another_number_of_texts_is_refused() -> None:
    with pytest.raises(ConfigError, match="has 3 texts for a video with 2 prompts"):
        collect(["a.mp4"], ["rain[2s] | sun[2s]"], "", ["wet | dry | hot"])
    with pytest.raises(ConfigError, match="has 3 texts for a video with 2 prompts"):
        load_prompts(["rain[2s] | sun[2s]"], score_prompt=["wet | dry | hot"])


@pytest.mark.parametrize("name", ["list.txt", "manifest.csv", "a.txt"])
def test_utf_16_that_was_appended_to_utf_8_is_refused(tmp_path: Path, name: str) -> None:
    path, video = tmp_path / name, tmp_path / "a.mp4"
    video.touch()
    start = b"path,prompt\na.mp4," if name == "manifest.csv" else b"a red fox\r\n"
    path.write_bytes(start + "a grey owl\r\n".encode("utf-16-le"))
    with pytest.raises(ConfigError, match=f"{name}.*NUL characters"):
        collect([str(path if name == "manifest.csv" else video)], str(path) if name == "list.txt" else "", "")


def test_videos_named_after_their_scoring_prompt_are_paired(tmp_path: Path) -> None:
    """VBench requires these file names, even if the model was given a longer prompt."""
    for name in ("a dog runs-0.mp4", "a cat sleeps-0.mp4", "a cat sleeps-1.mp4"):
        (tmp_path / name).touch()
    given = ["In golden light, a small tabby lies on a sofa", "On a snowy field, a big brown hound comes closer"]
    videos = collect([str(tmp_path)], given, "", ["a cat sleeps", "a dog runs"])
    assert {(Path(video.path).stem, video.prompt, video.score_prompt, video.seed) for video in videos} == {
        ("a cat sleeps-0", given[0], "a cat sleeps", "0"),
        ("a cat sleeps-1", given[0], "a cat sleeps", "1"),
        ("a dog runs-0", given[1], "a dog runs", "0"),
    }


def test_scoring_prompt_list_needs_one_prompt_per_video(tmp_path: Path) -> None:
    (tmp_path / "m.csv").write_text("path,prompt\na.mp4,a long text\n")
    (tmp_path / "s.jsonl").write_text('{"prompts": ["rain", "sun"]}\n')
    for words, manifest in ((["a.mp4"], ""), ([], str(tmp_path / "m.csv"))):
        prompts = ["a long text"] if words else ""
        with pytest.raises(ConfigError, match="line 1: --score-prompt has several texts for a single prompt"):
            collect(words, prompts, manifest, str(tmp_path / "s.jsonl"))
        with pytest.raises(ConfigError, match=r"--score-prompt has 2 prompts for 1 .*\. Give exactly one for each"):
            collect(words, prompts, manifest, ["a", "b"])


def test_prompts_are_paired_by_position_on_request(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name in ("clip_1.mp4", "clip_2.mp4", "clip_10.mp4", "twin_1.mp4", "twin_01.mp4"):
        Path(name).touch()
    Path("three.txt").write_text("one\ntwo\nthree\n")
    Path("two.txt").write_text("one\ntwo\n")
    expanded = ["clip_1.mp4", "clip_10.mp4", "clip_2.mp4"]  # in shell order
    with pytest.raises(ConfigError, match=r"numeric order\. .*pair them in list order with --names '\*'"):
        collect(expanded, "three.txt", "")
    for words, names in ((["clip_*.mp4"], "*"), (expanded, "*")):
        entries = collect(words, "three.txt", "", "", names)
        assert [(v.path, v.prompt) for v in entries] == [
            ("clip_1.mp4", "one"),
            ("clip_2.mp4", "two"),
            ("clip_10.mp4", "three"),
        ]
    with pytest.raises(ConfigError, match="To fix this, add the file names to the list"):
        collect(["twin_*.mp4"], "two.txt", "")
    assert collect(["twin_*.mp4"], "", "") == [VideoEntry("twin_01.mp4"), VideoEntry("twin_1.mp4")]
    with pytest.raises(ConfigError, match="nothing matches x"):
        collect(["clip_1.mp4", "x*.mp4"], "", "")


def test_folder_is_either_one_video_or_a_folder_of_videos(tmp_path: Path) -> None:
    for name in ("b.mp4", "a.webm", "notes.txt"):
        (tmp_path / name).touch()
    assert [Path(video.path).name for video in collect([str(tmp_path)], "", "")] == ["a.webm", "b.mp4"]
    (tmp_path / "sheet.PNG").touch()
    with pytest.raises(ConfigError, match=r"both videos \(2\) and images \(1\).*/\*\.mp4' '.*/\*\.webm'.*--manifest"):
        collect([str(tmp_path)], "", "")
    assert [Path(video.path).name for video in collect([f"{tmp_path}/*.mp4"], "", "")] == ["b.mp4"]
    for video in ("b.mp4", "a.webm"):
        (tmp_path / video).unlink()
    assert [video.path for video in collect([str(tmp_path)], "", "")] == [str(tmp_path)]


@pytest.mark.parametrize("subfolder", ["", "videos"])
@pytest.mark.parametrize("image", ["{}.png", "{}.thumb.jpg", "{}.mp4.jpg", "{}_frame0.png", "cover-{}.webp"])
def test_thumbnails_are_ignored(tmp_path: Path, subfolder: str, image: str) -> None:
    folder = tmp_path / subfolder
    folder.mkdir(exist_ok=True)
    for stem in ("1", "1_2"):
        (folder / f"{stem}.mp4").touch()
        (folder / image.format(stem)).touch()
    assert {Path(video.path).name for video in collect([str(tmp_path)], "", "")} == {"1.mp4", "1_2.mp4"}


def test_frames_that_are_named_after_a_video_are_not_thumbnails(tmp_path: Path) -> None:
    folder = tmp_path / "fox"
    folder.mkdir()
    for name in ("fox.mp4", "fox_1.png", "fox_2.png"):
        (folder / name).touch()
    with pytest.raises(ConfigError, match="would be scored as frames"):
        collect([str(tmp_path)], "", "")
    with pytest.raises(ConfigError, match="both videos"):
        collect([str(folder)], "", "")


def test_mistyped_or_empty_folder_is_named_in_the_error(tmp_path: Path) -> None:
    good, empty, typo = tmp_path / "good", tmp_path / "empty", tmp_path / "wan2.1"
    for folder in (good, empty):
        folder.mkdir()
    (good / "1.mp4").touch()
    (empty / "prompts.txt").write_text("a\n")
    (tmp_path / "texts").mkdir()
    (tmp_path / "texts" / "notes.md").touch()
    for prompts in (["a", "b", "c"], ""):
        for words in ([typo], [good, typo]):
            with pytest.raises(ConfigError, match=r"no such file or folder: .*wan2\.1; check the path"):
                collect([*map(str, words)], prompts, "")
        with pytest.raises(ConfigError, match="empty contains no videos"):
            collect([str(empty)], prompts, "")
    for name, reason in (("gone.mp4", "^no such file or folder: .*"), ("texts", "")):
        with pytest.raises(ConfigError, match=rf"{reason}{name}( contains no videos)?; check the path"):
            collect([str(tmp_path / name)], ["a", "b", "c"], "")


def test_missing_manifest_video_is_kept_as_an_entry(tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to(tmp_path / "not mounted")
    (tmp_path / "m.csv").write_text("path\naway\n")
    for name in ("away.mp4", "link"):
        assert [video.path for video in collect([str(tmp_path / name)], "", "")] == [str(tmp_path / name)]
    assert [video.path for video in collect([], "", str(tmp_path / "m.csv"))] == [str(tmp_path / "away")]


def test_nested_folder_is_paired_without_ambiguity(tmp_path: Path) -> None:
    for name in ("ours/videos/0.mp4", "ours/videos/1.mp4", "ours/__MACOSX/videos/._0.mp4"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / "ours" / "prompts.txt").write_text("a cat\na dog\n")
    assert [video.prompt for video in collect([str(tmp_path / "ours")], "", "")] == ["a cat", "a dog"]
    (tmp_path / "ours.zip").touch()
    with pytest.raises(ConfigError, match=r"ours\.zip is an archive\. Unpack it"):
        collect([str(tmp_path / "ours.zip")], "", "")


def test_manifest_without_prompts_can_be_combined_with_a_prompt_list(tmp_path: Path) -> None:
    for video in ("wan/0.mp4", "wan/1.mp4", "pika/0.mp4", "pika/1.mp4"):
        (tmp_path / video).parent.mkdir(exist_ok=True)
        (tmp_path / video).touch()
    rows = "wan/0.mp4,Wan,7\nwan/1.mp4,Wan,7\npika/0.mp4,Pika,\npika/1.mp4,Pika,\n"
    (tmp_path / "m.csv").write_text(f"path,method,seed\n{rows}")
    entries = collect([f"{tmp_path}/m.csv"], ["a cat", "a dog"], "")
    assert entries == collect([], ["a cat", "a dog"], f"{tmp_path}/m.csv")
    assert [(video.method, video.prompt, video.seed) for video in entries] == [
        ("Wan", "a cat", "7"),
        ("Wan", "a dog", "7"),
        ("Pika", "a cat", ""),
        ("Pika", "a dog", ""),
    ]
    (tmp_path / "names.txt").write_text("wan/0.mp4\nwan/1.mp4\n")
    assert [Path(video.path).name for video in collect([f"{tmp_path}/names.txt"], "", "")] == ["0.mp4", "1.mp4"]


def test_a_manifest_and_a_list_are_joined_by_their_ids(tmp_path: Path) -> None:
    (tmp_path / "m.csv").write_text("path,id,style,score_prompt\nx7.mp4,2,ink,cat\nk2.mp4,1,,\nx8.mp4,2,,\n")
    (tmp_path / "p.csv").write_text("id,prompt\n1,a dog\n2,a cat\n")
    entries = collect([], f"{tmp_path}/p.csv", f"{tmp_path}/m.csv")
    assert [(Path(video.path).stem, video.prompt, video.style, video.score_prompt) for video in entries] == [
        ("x7", "a cat", "ink", "cat"),
        ("k2", "a dog", "", ""),
        ("x8", "a cat", "", ""),
    ]
    for ids, sentence in ((1, 3), "no prompt with the id '2'"), ((2, 2), "several prompts with the id '2'"):
        (tmp_path / "p.csv").write_text("id,prompt\n{},a dog\n{},a cat\n".format(*ids))
        with pytest.raises(ConfigError, match=sentence):
            collect([], f"{tmp_path}/p.csv", f"{tmp_path}/m.csv")
    for name in ("x7", "k2", "x8"):
        (tmp_path / f"{name}.mp4").touch()
    with pytest.raises(ConfigError, match="the videos are not given in numeric order"):
        collect([], ["a dog", "a cat", "an owl"], f"{tmp_path}/m.csv")


@pytest.mark.parametrize("names", [["a cat-0", "a dog-0", "an owl-0"], ["0", "2", "1"]])
def test_manifest_row_numbers_are_not_used_as_prompt_ids(tmp_path: Path, names: list[str]) -> None:
    (tmp_path / "m.csv").write_text("id,path\n" + "".join(f"{row},{name}.mp4\n" for row, name in enumerate(names)))
    (tmp_path / "p.csv").write_text("id,prompt\n0,an owl\n1,a cat\n2,a dog\n")
    with pytest.raises(ConfigError, match="seem to be row numbers"):
        collect([], f"{tmp_path}/p.csv", f"{tmp_path}/m.csv")


def test_a_manifest_with_prompts_or_other_videos_next_to_it_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "m.csv").write_text("path,prompt\na.mp4,a cat\n")
    with pytest.raises(ConfigError, match=r"already contains prompts. Remove --prompts"):
        collect([f"{tmp_path}/m.csv"], ["a cat", "a dog"], "")
    with pytest.raises(ConfigError, match=r"already lists the videos. Remove the other paths"):
        collect([f"{tmp_path}/a.mp4"], "", f"{tmp_path}/m.csv")


@pytest.mark.parametrize("folder", ["p1", "2", "seed1"])
def test_number_in_a_shared_folder_name_does_not_affect_pairing(tmp_path: Path, folder: str) -> None:
    (tmp_path / folder).mkdir()
    files = [str(tmp_path / folder / f"{name}.mp4") for name in "abc"]
    for file in files:
        Path(file).touch()
    assert [video.prompt for video in collect(files, ["rain", "sun", "night"], "")] == ["rain", "sun", "night"]


@pytest.mark.parametrize(("names", "ids"), [("ab", ("10", "1e1")), ("ab", ("1", "2")), ("12", ("7", "3"))])
def test_ids_take_precedence_over_file_name_order(tmp_path: Path, names: str, ids: tuple[str, str]) -> None:
    (tmp_path / "m.csv").write_text(f"path,id\n{names[0]}.mp4,{ids[0]}\n{names[1]}.mp4,{ids[1]}\n")
    (tmp_path / "p.csv").write_text(f"id,prompt\n{ids[1]},a cat\n{ids[0]},a dog\n")
    for name in names:
        (tmp_path / f"{name}.mp4").touch()
    entries = collect([], f"{tmp_path}/p.csv", f"{tmp_path}/m.csv")
    assert [video.prompt for video in entries] == ["a dog", "a cat"]


def test_videos_without_prompts_are_paired_by_file_name(workdir, capsys):
    for model, names in {"a": "012", "b": "013"}.items():
        Path(model).mkdir()
        for name in names:
            with VideoWriter(Path(model, f"{name}.mkv"), 8) as video:
                video.write(np.full((8, 16, 16, 3), ord(model) + int(name), np.uint8))
    bench.score(["a", "b"], metrics="scuts", out="out", executor="serial")
    assert "paired by file name (4 of 6 have a partner)" in capsys.readouterr().err
    groups: dict[str, list[str]] = {}
    for record in Results(gather([Store("out")])).records:
        groups.setdefault(record.prompt_key, []).append(f"{record.method}/{Path(record.source).stem}")
    assert sorted(groups.values()) == [["a/0", "b/0"], ["a/1", "b/1"], ["a/2"], ["b/3"]]


@pytest.mark.parametrize(
    ("names", "table", "expected"),
    [
        ("0 1", "prompt,category\na fox,wild\na tram,", ["wild", None]),
        ("0 1 2", "prompt,category\na fox,wild\na tram,city\na fox,snow", ["wild", "city", "snow"]),
        ("fox tram", "prompt,category\na fox,wild\na tram,city\na fox,snow", ["wild; snow", "city"]),
        ("a b", "file,prompt,category\nb.mp4,a fox,wild\na.mp4,a fox,snow", ["snow", "wild"]),
        ("a", "id,prompt_index,prompt,category\na,0,rain,3d\na,1,sun,3d", ["3d"]),
    ],
)
def test_videos_get_the_further_columns_of_their_prompts(workdir, names, table, expected):
    Path("p.csv").write_text(table)
    videos = sorted(collect([f"{name}.mp4" for name in names.split()], "p.csv", ""), key=lambda video: video.path)
    assert [dict(video.all_extra).get("category") for video in videos] == expected


@pytest.mark.parametrize("command", ["score a.npy --fps 8", "run --methods truth --frames 4"])
def test_further_columns_reach_the_results_without_changing_a_key(workdir, run_command, command):
    np.save("a.npy", np.zeros((4, 32, 32, 3), np.uint8))
    for category in ("shapes", "toys"):
        Path("p.csv").write_text(f"prompt,category\na red circle bouncing up and down on grass,{category}\n")
        run_command(f"{command} --prompts p.csv --metrics scuts --executor serial --out out")
        assert bench.load("out")["extra.category"].tolist() == [category]
    run_command("score --metrics flickering --executor serial --out out")
    assert set(bench.load("out")["extra.category"]) == {"toys"}
    assert len(list(Path("out/cells").glob("*/*.json"))) == 1


@pytest.mark.parametrize(
    ("names", "table", "expected"),
    [
        ("fox-1 tram-2", "id,prompt\ntram-2,a tram\nfox-1,a fox", ["fox-1", "tram-2"]),
        ("0 1", "ID,prompt\nrenard/été,a fox\n,a tram", ["renard/été", None]),
        ("a b", "id,prompt\nb,a fox\na,a fox", ["a", "b"]),
        ("fox tram", "id,prompt\nx,a fox\ny,a tram\nz,a fox", ["x; z", "y"]),
        ("a", "id,prompt_index,prompt\n007,0,rain\n007,1,sun", ["007"]),
        ("0 1", "prompt\na fox\na tram", [None, None]),
    ],
)
def test_videos_get_the_ids_of_their_prompts(workdir, names, table, expected):
    Path("p.csv").write_text(table, encoding="utf-8")
    videos = sorted(collect([f"{name}.mp4" for name in names.split()], "p.csv", ""), key=lambda video: video.path)
    assert [dict(video.all_extra).get("id") for video in videos] == expected


def test_ids_reach_stored_results_without_new_work(workdir, run_command, monkeypatch):
    np.save("a.npy", np.zeros((4, 32, 32, 3), np.uint8))
    command = "score a.npy --fps 8 --prompts p.csv --metrics scuts --executor serial --out out"
    Path("p.csv").write_text("prompt\na red fox\n")
    run_command(command)
    before = bench.load("out")
    assert "extra.id" not in before
    Path("p.csv").write_text("id,prompt\nfox-7,a red fox\n")
    monkeypatch.delattr("metrics.scoring.VideoScorer.read")
    run_command(command)
    after = bench.load("out")
    assert after["extra.id"].tolist() == ["fox-7"]
    assert after.drop(columns="extra.id").equals(before)
