"""User-supplied names: any script, both Unicode normal forms, and files that other systems added or renamed."""

import unicodedata
from dataclasses import replace
from pathlib import Path

import pytest
from PIL import Image

from bench.analysis.records.sources import gather
from bench.config.profile import load_profile
from bench.config.prompt import Prompt
from bench.errors import StoreError
from bench.human_eval.judgements import load_saved_judgements
from bench.inputs.collection import collect
from bench.inputs.manifest import VideoEntry
from bench.inputs.method_names import MAX_NAME_LENGTH, assign_method_names, choose_model_titles, make_method_name
from bench.reporting.terminal.text_table import format_text_table
from bench.store.inspection.verify import verify
from bench.store.run_to_report import find_latest_run
from bench.store.store import Store
from metrics.decoding import probe
from metrics.decoding.source_checks import find_existing_spelling
from metrics.errors import VideoError
from tests.support.reports import make_report, save_judgements
from tests.support.stores import PROMPTS, info, record, run

LONG = "wan2.1_t2v_14b_480p_steps50_cfg5.0_shift3.0_solver-unipc_teacache_thr0."


@pytest.mark.parametrize(
    "titles",
    [
        ("方法1", "基线1"),
        ("Ours (w/o α)", "Ours (w/o β)"),
        ("モデル", "モデルB"),
        ("نموذج", "أساس"),
        (f"{LONG}15", f"{LONG}20"),
        ("Ours", "Ours+"),
        ("SVD", "Svd"),
        ("Modèle", "Modéle"),
    ],
)
def test_different_titles_have_different_method_names(titles: tuple[str, str]) -> None:
    together = assign_method_names(titles, {})
    assert len({*together.values()}) == 2
    assert all(len(name) <= MAX_NAME_LENGTH for name in together.values())
    first = assign_method_names(titles[:1], {})
    later = assign_method_names(titles[1:], {name: title for title, name in first.items()})
    assert not {*first.values()} & {*later.values()}
    assert assign_method_names(titles, {name: title for title, name in together.items()}) == together


def test_a_model_of_an_earlier_release_keeps_its_name() -> None:
    """The earlier name kept only the ASCII characters. `--title` may have changed the title since."""
    assert assign_method_names(["方法1", "Modèle"], {"1": "方法1", "mod_le": "Modèle"}) == {
        "方法1": "1",
        "Modèle": "mod_le",
    }
    assert assign_method_names(["Mine (v2)"], {"mine_v2": "Our best"}) == {"Mine (v2)": "mine_v2"}
    assert assign_method_names(["ours_24_fps"], {"ours_24_fps": "Ours (24 fps)"}) == {"ours_24_fps": "ours_24_fps"}
    assert make_method_name("Ours (24 fps)") == "ours_24_fps"


def test_unicode_normal_forms_are_the_same_text_and_file(tmp_path: Path) -> None:
    composed, apart = (unicodedata.normalize(form, "une forêt à Việt Nam") for form in ("NFC", "NFD"))
    assert composed != apart
    assert Prompt("a", composed).text_hash == Prompt("b", apart).text_hash
    assert make_method_name(composed) == make_method_name(apart)
    (tmp_path / apart).mkdir()
    (tmp_path / apart / "é.mp4").touch()
    assert find_existing_spelling(tmp_path / composed / "e\u0301.mp4").samefile(tmp_path / apart / "é.mp4")
    assert find_existing_spelling(tmp_path / f"{composed}\\é.mp4").exists()
    assert find_existing_spelling(tmp_path / "è.mp4") == tmp_path / "è.mp4"


def test_shards_from_two_machines_form_one_model(tmp_path: Path) -> None:
    shards = [run(tmp_path / name, info(name, ["svd", "pan"]), {}) for name in ("m1", "m2", "m3")]
    for shard, prompt in zip(shards, PROMPTS, strict=True):
        shard.save(record("svd", prompt, 4.0))
    shards[2].save(record("pan", PROMPTS[0], 1.0))
    for stores in (shards, shards[::-1]):
        sources = gather(stores)
        rows = make_report(sources.info, sources.records).rows
        counts = {row.title: (row.ok, row.planned, row.pending) for row in rows}
        assert counts == {"Svd": (3, 3, 0), "Pan": (1, 3, 2)}


def test_latest_run_is_chosen_by_recorded_time_not_folder_time(tmp_path: Path) -> None:
    """Copying gives every file a new modification time, in arbitrary order."""
    for name, day in (("a", 3), ("b", 1), ("c", 2)):
        Store(tmp_path / name).open(replace(info(name, ["svd"]), created=f"2030-01-0{day}T00:00:00+00:00"))
    assert find_latest_run(tmp_path) == tmp_path / "a"
    again = replace(info("b", ["pan"]), latest="2030-01-04T00:00:00.5+00:00")
    Store(tmp_path / "b").open(again)
    assert find_latest_run(tmp_path) == tmp_path / "b"
    (tmp_path / "b" / "run.json").write_text("torn")
    (tmp_path / "._a").mkdir()
    (tmp_path / "._a" / "run.json").write_text("{}")
    assert find_latest_run(tmp_path) == tmp_path / "a"


@pytest.mark.parametrize("name", ["._{}", ".DS_Store", "Thumbs.db", "desktop.ini", "Icon\r"])
def test_operating_system_metadata_files_are_ignored(tmp_path: Path, name: str) -> None:
    store = run(tmp_path, info("a", ["svd"]), {"svd": 4.0})
    before = verify(store).sentence()
    for folder in (tmp_path, tmp_path / "cells", tmp_path / "cells" / "svd", tmp_path / "starts"):
        (folder / name.format("svd-fox-24.json")).write_bytes(b"\0\5\x16\7")
    (tmp_path / "judgements").mkdir()
    (tmp_path / "judgements" / name.format("0123456789abcdef.json")).write_bytes(b"\0\5\x16\7")
    assert verify(store).sentence() == before
    assert load_saved_judgements(gather([store])) == ([], 0)
    assert store.unlisted_records() == []


def test_a_folder_with_brackets_is_taken_literally(tmp_path: Path) -> None:
    for folder in ("run [1]", "run 1", "My [test]"):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "x.mp4").touch()
    for word in ("run [1]/*.mp4", "run [1]", "My [test]/*.mp4", "run ?/*.mp4"):
        (video,) = collect([str(tmp_path / word)], "", "")
        assert video.path == str(tmp_path / Path(word).parts[0].replace("?", "1") / "x.mp4")


def test_broken_symlink_counts_as_a_missing_video(tmp_path: Path) -> None:
    (tmp_path / "a.mp4").touch()
    (tmp_path / "b.mp4").symlink_to(tmp_path / "not mounted" / "b.mp4")
    assert [Path(video.path).name for video in collect([str(tmp_path)], "", "")] == ["a.mp4", "b.mp4"]
    with pytest.raises(VideoError, match=r"b\.mp4 is a link to .*not mounted/b.mp4, which does not exist"):
        probe(tmp_path / "b.mp4")


def test_a_profile_with_a_byte_order_mark_is_read(tmp_path: Path) -> None:
    (tmp_path / "p.toml").write_text('extends = "mini"\n[video]\nnum_frames = 40\n', encoding="utf-8-sig")
    assert load_profile(str(tmp_path / "p.toml")).video.num_frames == 40


def test_unwritable_run_gives_a_clear_error_when_saving_judgements(tmp_path: Path) -> None:
    """A file blocks the path, because the user who runs the tests may have permission to write anywhere."""
    (tmp_path / "judge.json").write_text('{"format": "longvideo-bench judgements 1", "answers": []}')
    (tmp_path / "judgements").touch()
    with pytest.raises(StoreError, match=r"judgements cannot be saved there \(.*\)\. Copy the run"):
        save_judgements(tmp_path / "judge.json", gather([run(tmp_path, info("a", ["svd"]), {"svd": 4.0})]), tmp_path)


def test_gif_without_delays_has_an_unknown_frame_rate(tmp_path: Path) -> None:
    images = [Image.new("L", (16, 16), 40 * number) for number in range(4)]
    for delay, known in ((0, False), (200, True)):
        images[0].save(tmp_path / "a.gif", save_all=True, append_images=images[1:], duration=delay)
        assert probe(tmp_path / "a.gif").fps_known == known


def test_models_are_selected_by_title_and_wide_characters_stay_aligned(tmp_path: Path) -> None:
    store = run(tmp_path, info("a", ["svd", "pan"]), {"svd": 4.0, "pan": 1.0})
    for prompt in PROMPTS:
        store.save(record("pan", prompt, 1.0, title="方法1"))
    assert gather([store], methods="方法1").info.methods == ("pan",)
    assert format_text_table([("方法1", "1"), ("abcde", "2")]) == "方法1  1\nabcde  2"


def test_rescoring_a_manifest_keeps_its_model_name(tmp_path: Path) -> None:
    manifest, video = tmp_path / "lists" / "mine.csv", tmp_path / "videos" / "a.mp4"
    entry = VideoEntry(str(video), "a boat", folder=manifest.parent)
    (first,) = choose_model_titles([entry])
    assert choose_model_titles([entry], taken={first: [video]}) == [first]
    assert choose_model_titles([entry], taken={first: [tmp_path / "videos" / "b.mp4"]}) != [first]
