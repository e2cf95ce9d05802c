"""Test previews, the players' data, bundles, and the import of human judgements."""

import errno
import io
import json
import random
import re
import shlex
import shutil
import zipfile
from collections import Counter
from dataclasses import replace
from pathlib import Path

import av
import numpy as np
import pandas as pd
import pytest

from bench import load
from bench.analysis.records.sources import gather
from bench.cli import main
from bench.config.prompt import Prompt
from bench.errors import ConfigError, StoreError
from bench.human_eval.answer_file_versions import identify_origin
from bench.human_eval.answer_files import Export
from bench.human_eval.answer_reader import JUDGEMENT_FORMAT
from bench.human_eval.bradley_terry import estimate_strengths
from bench.human_eval.judgements import load_exports, load_saved_judgements, read_judgements, remove_judgements
from bench.human_eval.questions import find_questions
from bench.human_eval.shared_answers import anonymize_exports
from bench.human_eval.votes import count_votes
from bench.inputs.tables.reader import read_table
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.reporting.folder import ReportFolder
from bench.reporting.html.page_data import to_script_json
from bench.reporting.html.previews import compute_preview_size
from bench.reporting.html.transcode import KEYFRAME_INTERVAL, encode_preview, wrap_rgb_frames
from bench.reporting.interchange.bundle import round_series, write_bundle, write_zip
from bench.reporting.interchange.redact_paths import PathRedactor
from bench.store.bundles import unpack
from bench.store.ffv1 import VideoWriter
from bench.store.file_operations import file_digest
from bench.store.records import Record, StoredScore, write_record
from bench.store.report_list import FILE_LIST
from bench.store.run_info import SCHEMA, RunInfo, write_info
from bench.store.store import Store
from metrics.api import MetricInfo
from tests.support.reports import save_judgements

pytestmark = pytest.mark.usefixtures("blank_figures")

PROMPTS = (Prompt("fox", "A fox </script><b>"), Prompt("crane", "纸鹤 ورقة"))
METHODS = ("one", "two")


@pytest.fixture
def store(tmp_path: Path) -> Store:
    """Two methods on two prompts. The metric is not registered, so the report has no curves."""
    store = Store(tmp_path / "run")
    cells = tuple(f"{method}/{method}-{prompt.id}" for method in METHODS for prompt in PROMPTS)
    metric = MetricInfo("wobble", "Wobble", "px", "lower", "1", "How much it wobbles.")
    store.open(
        RunInfo(
            SCHEMA, "run", "2026-01-01", "made up", METHODS, (metric,), PROMPTS, (0,), "mini",
            {"video": {"num_frames": 30}}, {"commit": None}, (), cells,
        )
    )  # fmt: skip
    for number, method in enumerate(METHODS):
        for prompt in PROMPTS:
            new_record = Record(
                f"{method}-{prompt.id}", method, method.title(), prompt, 0, "ok", start=prompt.id, num_frames=30,
                height=16, width=24, fps=10.0, seams=(8, 16),
                scores={"wobble": StoredScore(1.0 + number, version="1", profile="mini")},
            )  # fmt: skip
            with VideoWriter(store.video_path(new_record), 10.0) as video:
                video.write(np.random.default_rng(number).integers(0, 255, (30, 16, 24, 3), dtype=np.uint8))
            path = store.video_path(new_record)
            digest = file_digest(path)
            store.save(replace(new_record, video_sha256=digest, video_bytes=path.stat().st_size))
    return store


# -- previews ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("size", "preview"),
    [
        ((64, 64), (128, 128)),
        ((720, 720), (384, 384)),
        ((100, 150), (200, 300)),
        ((1080, 1920), (216, 384)),
        ((384, 9), (384, 10)),
    ],
)
def test_preview_sizes_are_even_and_upscaled_by_integer_factors(
    size: tuple[int, int], preview: tuple[int, int]
) -> None:
    assert compute_preview_size(*size) == preview


def test_a_preview_has_faststart_and_frequent_keyframes(tmp_path: Path) -> None:
    frames = np.zeros((40, 32, 40, 3), np.uint8)
    frames[np.arange(40), :, np.arange(40)] = 255  # a white column that moves by one pixel a frame
    encode_preview(wrap_rgb_frames([frames[:7], frames[7:]]), tmp_path / "a.mp4", (128, 160), 10.0)
    raw = (tmp_path / "a.mp4").read_bytes()
    assert raw.index(b"moov") < raw.index(b"mdat")
    with av.open(str(tmp_path / "a.mp4")) as video:
        decoder = video.streams.video[0].codec_context
        assert (decoder.name, decoder.width, decoder.height) == ("h264", 160, 128)
        decoded = list(video.decode(video=0))
    assert len(decoded) == 40
    assert [float(frame.time) for frame in decoded[:3]] == pytest.approx([0.0, 0.1, 0.2])
    keys = [index for index, frame in enumerate(decoded) if frame.key_frame]
    assert keys[0] == 0
    assert 0 < max(np.diff([*keys, 40])) <= KEYFRAME_INTERVAL
    gray = [frame.to_ndarray(format="rgb24").mean(axis=(0, 2)) for frame in decoded]
    assert [int(row.reshape(40, 4).mean(axis=1).argmax()) for row in gray] == list(range(40))


@pytest.mark.slow
def test_previews_are_reused_and_stale_ones_are_deleted(store: Store) -> None:
    write_report(store)
    videos = store.path / "report" / "videos"
    before = {path.name: path.stat().st_mtime_ns for path in videos.iterdir()}
    assert len(before) == 4  # a preview and a strip: both prompts of a method have the same frames
    write_report(store)
    assert {path.name: path.stat().st_mtime_ns for path in videos.iterdir()} == before
    write_report(store, options=ReportOptions(methods="one"))
    assert len(list(videos.iterdir())) == 2


def test_embedded_json_cannot_close_its_script_element() -> None:
    text = to_script_json({"a": "</script><!-- & \u2028", "b": [None, 1.5]})
    assert not {"<", ">", "&", "\u2028"} & set(text)
    assert json.loads(text) == {"a": "</script><!-- & \u2028", "b": [None, 1.5]}


# -- bundles -----------------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_rounding_changes_only_the_fractional_values_of_series(store: Store) -> None:
    record = next(record for record in store.records() if record.scores)
    score = replace(next(iter(record.scores.values())), value=1 / 3, series={"x": [2 / 3, None, 1234567.0, 1e-9 / 3]})
    rounded = round_series(replace(record, scores={"metric": score}), digits=3)
    expected = replace(score, series={"x": [0.667, None, 1234567.0, 3.33e-10]})
    assert rounded == replace(record, scores={"metric": expected})


@pytest.mark.slow
def test_a_bundle_round_trips_the_run(store: Store, tmp_path: Path) -> None:
    write_report(store, options=ReportOptions(bundle=tmp_path / "run.zip"))
    with zipfile.ZipFile(tmp_path / "run.zip") as bundle:
        names = bundle.namelist()
        assert not any(name.endswith(".mkv") for name in names)
        assert '.mkv"' not in bundle.read("report/index.html").decode()
        assert 'href="report/index.html"' in bundle.read("index.html").decode()
    shutil.copy(tmp_path / "run.zip", tmp_path / "renamed")
    main(["report", str(tmp_path / "renamed"), "--out", str(tmp_path / "page")])
    assert (tmp_path / "page" / "index.html").exists()
    again = unpack(tmp_path / "run.zip", tmp_path / "scratch")
    assert again.info() == store.info()
    assert again.records() == store.records()
    opened = load(tmp_path / "run.zip")
    assert opened.value.equals(load(store.path).value)
    assert opened.series("wobble").equals(load(store.path).series("wobble"))
    page = write_report(again, folder=tmp_path / "again")
    assert len(list((tmp_path / "again" / "videos").glob("*.mp4"))) == 2
    assert len(list((tmp_path / "again" / "videos").glob("*.jpg"))) == 2
    table = (tmp_path / "again" / "table1.csv").read_text()
    assert table == (store.path / "report" / "table1.csv").read_text()
    assert page.exists()


@pytest.mark.slow
@pytest.mark.parametrize("outer", ["", "ours/"])
def test_a_bundle_that_was_unpacked_and_zipped_again_opens(store: Store, tmp_path: Path, outer: str) -> None:
    """Desktop ZIP tools add a top-level folder, directory entries and metadata files."""
    write_report(store, options=ReportOptions(bundle=tmp_path / "run.zip"))
    with zipfile.ZipFile(tmp_path / "run.zip") as bundle, zipfile.ZipFile(tmp_path / "again.zip", "w") as again:
        for folder in ("", "report/", "cells/", "cells/one/"):
            again.writestr(f"{outer}{folder}.DS_Store", b"\0")
            if outer + folder:
                again.writestr(outer + folder, b"")
        for name in bundle.namelist():
            again.writestr(outer + name, bundle.read(name))
            again.writestr(f"__MACOSX/{outer}{Path(name).parent}/._{Path(name).name}", b"\0\5\x16\7")
    assert unpack(tmp_path / "again.zip", tmp_path / "scratch").records() == store.records()


@pytest.mark.slow
def test_a_bundle_contains_file_names_but_no_local_directories(store: Store, tmp_path: Path) -> None:
    """Video paths, reasons, tracebacks and settings all contain a directory that identifies its owner."""
    home = tmp_path / "home of Ada & <Bob>"
    home.mkdir()
    given, broken = store.records()[0], store.records()[1]
    video = home / "fox.mkv"
    shutil.copy(store.video_path(given), video)
    settings = {"weights": str(home / "scorer.pt")}
    scored = {"wobble": replace(given.scores["wobble"], settings=settings)}
    store.save(replace(given, source=str(video), lossy=False, scores=scored))
    reason, lines = f"{home}/weights.pt is missing", f'File "{home}/mine.py", line 3\n  File "/else/where/x.py", line 4'
    write_record(store.record_path(broken), replace(broken, status="failed", reason=reason, traceback=lines))
    info = replace(store.info(), plugins=(str(home / "mine.py"),), settings={"paths": [str(home / "w")]})
    write_info(store.path / "run.json", info)
    write_report(store, options=ReportOptions(bundle=tmp_path / "run.zip"))
    with zipfile.ZipFile(tmp_path / "run.zip") as bundle:
        bundle.extractall(tmp_path / "open")
        packed = {name: bundle.read(name) for name in bundle.namelist()}
    assert [name for name, content in packed.items() if b"Ada" in content or str(tmp_path).encode() in content] == []
    table = pd.read_parquet(tmp_path / "open" / "report" / "scores.parquet")
    assert not table.astype(str).map(lambda text: "Ada" in str(text)).any(axis=None)
    assert "fox.mkv" in set(table.video)
    again = unpack(tmp_path / "run.zip", tmp_path / "scratch")
    assert [r.source for r in again.records()[:1]] == ["fox.mkv"]
    assert (again.records()[1].reason, again.info().plugins) == ("weights.pt is missing", ("mine.py",))
    assert again.records()[1].traceback == 'File "mine.py", line 3\n  File "x.py", line 4'
    page = write_report(again, folder=tmp_path / "again").read_text()
    assert "If you trust mine.py, pass it with --plugin" in page
    assert "original</a>" not in page


def test_a_user_without_a_home_can_pack_a_bundle(store: Store, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Containers run users that have neither HOME nor an entry in /etc/passwd."""
    monkeypatch.delenv("HOME", raising=False)
    monkeypatch.setattr("pwd.getpwuid", lambda user: {}[user])
    write_report(store, options=ReportOptions(bundle=tmp_path / "run.zip"))
    assert zipfile.is_zipfile(tmp_path / "run.zip")


@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("run", "a folder"),
        ("bundle", "must end in .zip"),
        ("run.ZIP", "must end in .zip"),
        ("kept.zip", "this is a folder"),
    ],
)
def test_a_bundle_path_that_is_taken_or_not_a_zip_is_rejected(
    store: Store, tmp_path: Path, name: str, words: str
) -> None:
    (tmp_path / "kept.zip").mkdir()
    with pytest.raises(ConfigError, match=words):
        write_report(store, options=ReportOptions(bundle=tmp_path / name))
    assert sorted(path.name for path in tmp_path.iterdir()) == ["kept.zip", "run"]
    assert not (store.path / "report").exists()


@pytest.mark.slow
@pytest.mark.parametrize("damage", ["changed", "extra", "upward", "no zip"])
def test_a_corrupt_bundle_is_rejected(store: Store, tmp_path: Path, damage: str) -> None:
    write_report(store, options=ReportOptions(bundle=tmp_path / "run.zip"))
    with zipfile.ZipFile(tmp_path / "run.zip") as bundle:
        files = {name: bundle.read(name) for name in bundle.namelist()}
    files |= {
        "changed": {"run.json": files["run.json"].replace(b"Wobble", b"Wobbly")},
        "extra": {"cells/one/more.json": b"{}"},
        "upward": {"../outside.txt": b""},
        "no zip": {},
    }[damage]
    with zipfile.ZipFile(tmp_path / "bad.zip", "w") as bundle:
        for name, content in files.items():
            bundle.writestr(name, content)
    if damage == "no zip":
        (tmp_path / "bad.zip").write_bytes(b"PK")
    words = {"changed": "does not match its hash", "no zip": "not a report bundle"}
    with pytest.raises(StoreError, match=words.get(damage, "does not belong in a bundle")):
        unpack(tmp_path / "bad.zip", tmp_path / "scratch")
    assert not (tmp_path / "outside.txt").exists()


def test_damage_inside_a_bundle_is_told_from_a_full_disk(tmp_path, monkeypatch):
    write_zip({"run.json": b"{}"}, "run", tmp_path / "run.zip")
    content = (tmp_path / "run.zip").read_bytes()
    start = content.index(b"bundle.json") + len("bundle.json")
    (tmp_path / "hole.zip").write_bytes(content[:start] + bytes(32) + content[start + 32 :])
    with pytest.raises(StoreError, match=r"damaged.*Get a new copy"):
        unpack(tmp_path / "hole.zip", tmp_path / "first")

    def fill_disk(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr("shutil.copyfileobj", fill_disk)
    with pytest.raises(StoreError, match=r"No space left on device.*TMPDIR"):
        unpack(tmp_path / "run.zip", tmp_path / "second")


def write_export(path: Path, *answers: dict[str, object], form: str = JUDGEMENT_FORMAT) -> Path:
    path.write_text(json.dumps({"format": form, "run": "run", "judge": "", "answers": list(answers)}))
    return path


@pytest.mark.slow
def test_judge_adds_exported_answers_to_the_report(
    store: Store, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    answers = [
        {"a": f"one-{p.id}", "b": f"two-{p.id}", "answer": word} for p, word in zip(PROMPTS, ("a", "tie"), strict=True)
    ]
    file = write_export(tmp_path / "j.json", *answers)
    main(["judge", str(file), str(file), "--out", str(store.path)])  # The same export counts once.
    output = capsys.readouterr().out
    assert "One: +" in output
    assert "2 judgements" in output
    assert re.search(r"Wobble +100\n", output)
    page = (store.path / "report" / "index.html").read_text()
    assert "2 pairwise judgements" in page
    rows = page.partition('class="user-study')[2].partition("<tbody>")[2].partition("</tbody>")[0]
    assert re.sub("<.*?>", "", rows).split() == ["One", "75.0", "Two", "25.0"]
    (first, second) = estimate_strengths(count_votes(read_judgements(file, gather([store]), store.path))).items()
    assert (first[0], second[0]) == ("one", "two")


@pytest.mark.slow
@pytest.mark.parametrize("all_videos", [True, False])
def test_judge_keeps_the_video_selection_of_the_report(
    store: Store, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, all_videos: bool
) -> None:
    monkeypatch.setattr("bench.report_content.sections.preview_selection.MAX_PREVIEWS", 1)
    page = write_report(store, options=ReportOptions(all_videos=all_videos))
    answer = {"a": f"one-{PROMPTS[0].id}", "b": f"two-{PROMPTS[0].id}", "answer": "a"}
    main(["judge", str(write_export(tmp_path / "j.json", answer)), "--out", str(store.path)])
    assert "1 pairwise judgement" in page.read_text()
    assert ("For a model with more than 1 videos" in page.read_text()) != all_videos


@pytest.mark.usefixtures("without_report")
def test_answers_saved_by_a_spreadsheet_count_like_the_export(
    store: Store, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    rows = [f"{number};one-{p.id};two-{p.id};A" for number, p in enumerate(PROMPTS)]
    (tmp_path / "j.csv").write_text("\r\n".join(["id;a;b;answer", *rows]), encoding="utf-8-sig")
    main(["judge", str(tmp_path / "j.csv"), "--out", str(store.path)])
    assert capsys.readouterr().err.count("read as separated by semicolons") == 1
    assert len(load_saved_judgements(gather([store]))[0]) == len(PROMPTS)


@pytest.mark.usefixtures("without_report")
def test_an_answer_in_several_exports_of_one_judge_counts_once(store: Store, tmp_path: Path) -> None:
    answers = [
        {"id": f"{number:016x}", "a": f"one-{p.id}", "b": f"two-{p.id}", "answer": "a"}
        for number, p in enumerate(PROMPTS)
    ]
    for name, given in (("early", answers[:1]), ("late", answers)):
        main(["judge", str(write_export(tmp_path / f"{name}.json", *given)), "--out", str(store.path)])
    assert len(load_saved_judgements(gather([store]))[0]) == len(PROMPTS)


@pytest.mark.usefixtures("without_report")
@pytest.mark.parametrize("together", [True, False])
@pytest.mark.parametrize(("rows", "corrected"), [("1,b,ann 2,b,ann", "bb"), ("2,b,ann", "ab")])
def test_other_answers_under_known_ids_are_refused_with_a_command_that_corrects(
    store, tmp_path, capsys, together, rows, corrected
):
    first, second = write_table(tmp_path / "round 1.csv", "1,a,ann 2,a,ann"), write_table(tmp_path / "2.csv", rows)
    if not together:
        main(["judge", str(first), "--run", str(store.path)])
    with pytest.raises(SystemExit, match="2"):
        main(["judge", *([str(first)] if together else []), str(second), "--run", str(store.path)])
    assert join_answers(store) == ("" if together else "aa")
    for command in capsys.readouterr().err.partition("these answers, run ")[2].strip("`\n").split("&&"):
        main(shlex.split(command)[3:])
    assert join_answers(store) == corrected


@pytest.mark.parametrize("name", ["1.csv", "2.csv"])
@pytest.mark.parametrize(("column", "rows"), [("round", "1,a,ann,2"), ("round", "1,b,ann,2"), ("aspect", "1,b,ann,2")])
def test_a_stated_round_or_question_may_repeat_the_ids(store, tmp_path, capsys, name, column, rows):
    save_table(store, tmp_path / "1.csv", f"id,answer,rater,{column}", "1,a,ann,1")
    save_table(store, tmp_path / name, f"id,answer,rater,{column}", rows)
    assert join_answers(store) == f"a{rows[2]}"


def test_two_rounds_in_one_table_both_count(store, tmp_path):
    save_table(store, tmp_path / "j.csv", "id,answer,rater,round", "1,a,ann,1 1,a,ann,2 1,a,ann,2")
    assert join_answers(store) == "aa"


def test_a_reworded_question_is_a_correction(store, tmp_path):
    for question in ("qualty", "quality"):
        save_table(store, tmp_path / "j.csv", "id,answer,rater,criterion", f"1,a,ann,{question}")
    assert join_answers(store) == "a"


def test_a_download_that_repeats_another_one_can_be_corrected(store, tmp_path):
    for name, rows in (("monday", "1,a,ann"), ("friday", "1,a,ann 2,a,ann"), ("friday", "1,b,ann 2,a,ann")):
        save_table(store, tmp_path / f"{name}.csv", "id,answer,rater", rows)
    assert join_answers(store) == "ab"


@pytest.mark.slow
def test_a_report_of_fewer_models_deletes_the_images_of_the_others(store: Store) -> None:
    write_report(store)
    report = store.path / "report"
    before = set((report / "videos").iterdir())
    assert (report / "figures" / "together.png").exists()
    main(["report", "--out", str(store.path), "--methods", "one"])
    assert len(set((report / "videos").iterdir())) == len(before) / 2
    assert not (report / "figures" / "together.png").exists()


@pytest.mark.slow
def test_a_bundle_contains_only_the_files_of_this_report(store: Store, tmp_path: Path) -> None:
    write_report(store, folder=tmp_path / "page")
    own = ("curve-mine.svg", "videos/mine.jpg", "videos/mine.mp4")
    for name in own:
        (tmp_path / "page" / name).write_text("the user's own")
    listing = tmp_path / "page" / FILE_LIST
    stale = json.loads(listing.read_text())["files"]
    assert "figures/together.png" in stale
    (tmp_path / "mine.txt").write_text("the user's own")
    listing.write_text(json.dumps({"files": [*stale, "../mine.txt"]}))
    write_report(
        store, folder=tmp_path / "page", options=ReportOptions(methods="one", bundle=tmp_path / "page" / "one.zip")
    )
    assert (tmp_path / "mine.txt").is_file()
    assert not (tmp_path / "page" / "figures" / "together.png").exists()
    with zipfile.ZipFile(tmp_path / "page" / "one.zip") as bundle:
        packed = {name.removeprefix("report/") for name in bundle.namelist() if name.startswith("report/")}
    there = {p.relative_to(tmp_path / "page").as_posix() for p in (tmp_path / "page").rglob("*") if p.is_file()}
    assert packed == there - {*own, FILE_LIST, "one.zip"}


@pytest.mark.slow
def test_a_corrupt_file_list_is_rewritten(store: Store) -> None:
    listing = write_report(store).parent / FILE_LIST
    before = listing.read_text()
    for damage in ("{", "{}", '{"files": 3}'):
        listing.write_text(damage)
        write_report(store)
        assert listing.read_text() == before, damage


@pytest.fixture
def without_report(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep `judge` from rewriting the report, for tests of the stored answers."""
    monkeypatch.setattr("bench.reporting.write_report", lambda store, **options: store.path)


@pytest.mark.usefixtures("without_report")
@pytest.mark.parametrize("says", [{}, {"taken_back": f"{1:016x}"}], ids=["earlier page", "today's page"])
@pytest.mark.parametrize("shared", [True, False])
def test_an_undone_answer_is_removed_by_the_next_export(
    store: Store, tmp_path: Path, says: dict[str, object], shared: bool
) -> None:
    if not (shared or says):
        pytest.skip("nothing tells such an export from that of another judge")
    slip, other, better = (
        {"id": f"{number:016x}", "a": f"one-{prompt.id}", "b": f"two-{prompt.id}", "answer": word}
        for number, prompt, word in ((1, PROMPTS[0], "b"), (2, PROMPTS[1], "a"), (3, PROMPTS[0], "a"))
    )
    first = write_export(tmp_path / "first.json", slip, *([other] if shared else []))
    second = write_export(tmp_path / "second.json", better, *([other] if shared else []))
    second.write_text(json.dumps({**json.loads(second.read_text()), **says}))
    for file in (first, second, *([first] if says else [])):
        main(["judge", str(file), "--out", str(store.path)])
    loaded, _ = load_saved_judgements(gather([store]))
    assert [judgement.answer for judgement in loaded] == ["a"] * (1 + shared)


@pytest.mark.usefixtures("without_report")
def test_the_answers_of_a_file_can_be_removed(store: Store, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    answers = [{"a": f"one-{p.id}", "b": f"two-{p.id}", "answer": "a"} for p in PROMPTS[:2]]
    named = write_export(tmp_path / "named.json", {"id": "1", **answers[0]})
    later = write_export(tmp_path / "later.json", {"id": "1", **answers[0]}, {"id": "2", **answers[1]})
    table = write_export(tmp_path / "table.json", answers[1])
    main(["judge", str(named), str(later), str(table), "--out", str(store.path)])
    assert len(load_saved_judgements(gather([store]))[0]) == 3
    for file, removed, left in ((named, 1, 2), (table, 1, 1), (table, 0, 1), (later, 1, 0)):
        main(["judge", "--remove", str(file), "--out", str(store.path)])
        assert f"{removed} judgments of {file} removed" in capsys.readouterr().out
        assert len(load_saved_judgements(gather([store]))[0]) == left


@pytest.mark.slow
def test_judgements_of_hidden_videos_are_excluded_and_reported(
    store: Store, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    answers = [{"a": f"one-{p.id}", "b": f"two-{p.id}", "answer": "a"} for p in PROMPTS]
    kept = save_judgements(write_export(tmp_path / "j.json", *answers), gather([store]), store.path)
    export = json.loads(kept.read_text())
    export["answers"][0]["b_video"] = "regenerated since"
    kept.write_text(json.dumps(export))
    loaded, others = load_saved_judgements(gather([store]))
    assert (len(loaded), others) == (len(PROMPTS) - 1, 1)
    page = write_report(store).read_text()
    assert "Left out: 1 judgement about videos that this table does not show" in page
    main(["report", "--out", str(store.path), "--methods", "one"])
    page = (store.path / "report" / "index.html").read_text()
    assert f"All {len(PROMPTS)} judgements are about videos that this table does not show." in page
    assert load_saved_judgements(gather([store], "one")) == ([], len(PROMPTS))


@pytest.mark.parametrize(
    ("answer", "words"),
    [
        ({"a": "one-fox", "b": "gone", "answer": "a"}, "all 1 answers are about videos that this run does not have"),
        ({"a": "one-fox", "b": "two-crane", "answer": "a"}, "does not compare two different models on the same prompt"),
        ({"a": "one-fox", "b": "two-fox", "answer": "maybe"}, "must be a, b or tie"),
    ],
)
def test_invalid_judgement_files_are_rejected(
    store: Store, tmp_path: Path, answer: dict[str, object], words: str
) -> None:
    with pytest.raises(ConfigError, match=words):
        read_judgements(write_export(tmp_path / "j.json", answer), gather([store]), store.path)
    with pytest.raises(ConfigError, match="not judgements of version"):
        read_judgements(write_export(tmp_path / "k.json", form="other"), gather([store]), store.path)


@pytest.mark.usefixtures("without_report")
def test_an_outdated_answer_does_not_block_the_others(
    store: Store, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    known = {"a": "one-fox", "b": "two-fox", "answer": "a"}
    file = write_export(tmp_path / "j.json", {"a": "one-fox", "b": "made anew", "answer": "b"}, known)
    main(["judge", str(file), "--out", str(store.path)])
    output = capsys.readouterr().out
    assert "One: +" in output
    assert "1 judgement is about videos that this table does not show, and does not count" in output


@pytest.mark.parametrize("known_by", [{"id": "1"}, {}])
def test_a_judgement_in_two_folders_counts_once(store: Store, tmp_path: Path, known_by: dict[str, object]) -> None:
    shutil.copytree(store.path, tmp_path / "copy")
    file = write_export(tmp_path / "j.json", {**known_by, "a": "one-fox", "b": "two-fox", "answer": "a"})
    folders = [store.path, tmp_path / "copy"]
    for folder in folders:
        save_judgements(file, gather([store]), folder)
    loaded, others = load_saved_judgements(gather([Store(folder) for folder in folders]))
    assert (len(loaded), others) == (1, 0)


@pytest.mark.slow
def test_judgements_from_a_combined_report_are_added_to_both_runs(
    store: Store, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    shutil.copytree(store.path, tmp_path / "other")
    split = {store.path: METHODS[0], tmp_path / "other": METHODS[1]}
    for folder, method in split.items():
        info = Store(folder).info()
        cells = tuple(cell for cell in info.cells if cell.startswith(method))
        Store(folder).open(replace(info, name=folder.name, methods=(method,), cells=cells))
        shutil.rmtree(folder / "cells" / next(name for name in METHODS if name != method))
    page = tmp_path / "both" / "index.html"
    main(["report", *map(str, split), "--out", str(page.parent)])
    named = " ".join(f"--out …/{folder.name}" for folder in split)
    assert f"bench judge FILE {named}</code>" in page.read_text()
    file = write_export(tmp_path / "j.json", {"a": "one-fox", "b": "two-fox", "answer": "a"})
    with pytest.raises(SystemExit):
        main(["judge", str(file), "--out", str(store.path)])
    assert "all of the runs if the page combined several" in capsys.readouterr().err
    main(["judge", str(file), *(word for folder in split for word in ("--out", str(folder)))])
    assert "One: +" in capsys.readouterr().out
    main(["report", *map(str, split), "--out", str(page.parent)])
    assert "1 pairwise judgement by an unknown number of unnamed judges" in page.read_text()


@pytest.mark.parametrize("others", [{}, {"executor": "ray"}])
def test_a_bundle_drops_the_cluster_address(store: Store, others: dict[str, str]) -> None:
    info = replace(store.info(), settings={"run": {"address": "cluster.example:10001", **others}})
    assert PathRedactor([]).redact_run_info(info).settings == {"run": others}


@pytest.mark.usefixtures("without_report")
@pytest.mark.parametrize(("digits", "later", "total"), [(1, [1, 3], 3), (16, [1], 2)], ids=["table", "older export"])
def test_a_shared_id_does_not_delete_the_other_answers_of_a_file(
    store: Store, tmp_path: Path, digits: int, later: list[int], total: int
) -> None:
    for numbers in ([1, 2], later):
        answers = [{"id": f"{number:0{digits}}", "a": "one-fox", "b": "two-fox", "answer": "a"} for number in numbers]
        main(["judge", str(write_export(tmp_path / f"{sum(numbers)}.json", *answers)), "--out", str(store.path)])
    assert len(load_saved_judgements(gather([store]))[0]) == total


def write_table(path: Path, rows: str) -> Path:
    """Write answers on one pair of videos, from rows such as "1,a 2,b,alice"."""
    path.write_text("\n".join(["a,b,ID,Answer,rater", *(f"one-fox,two-fox,{row}" for row in rows.split())]), "utf-8")
    return path


def import_table(store: Store, path: Path, rows: str) -> str:
    """Import a table, and return all answers that count afterwards."""
    main(["judge", str(write_table(path, rows)), "--out", str(store.path)])
    return join_answers(store)


def join_answers(*stores: Store) -> str:
    return "".join(sorted(judgement.answer for judgement in load_saved_judgements(gather(stores))[0]))


@pytest.mark.usefixtures("without_report")
@pytest.mark.parametrize(
    ("rows", "counted", "warns"),
    [
        ("1,a,ann 1,b,bob 1,b,cy 1,b,cy 2,b,ann 2,b,bob", "abbbb", False),
        ("1,a,ann 1,A,bob 2,b,ann", "aab", False),
        ("1,a 1,b 1,b 2,b", "abb", True),
        ("1,,ann 1,a,ann 2,skip,ann 3,NA,ann", "a", False),
        (",a ,a NA,b NA,b", "aabb", False),
    ],
)
def test_every_distinct_row_counts_if_an_id_has_different_answers(
    store: Store, tmp_path: Path, capsys: pytest.CaptureFixture[str], rows: str, counted: str, warns: bool
) -> None:
    assert import_table(store, tmp_path / "j.csv", rows) == counted
    messages = capsys.readouterr().err
    assert f"read {len(rows.split())} rows, of which {len(counted)} count" in messages
    assert ("warning" in messages) == warns


@pytest.mark.usefixtures("without_report")
@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("1,a ,a 2,b ,b", "1,a ,a"),
        (",b,ann", ",a,ann ,a,ann"),
        (",a ,b ,a", ",a ,a"),
        ("1,a 2,a", "x1,a x2,a"),
        ("1,a 1,b", "1,a,ann 2,a,bob"),
    ],
)
def test_an_edited_table_replaces_its_earlier_version(
    store: Store, tmp_path: Path, capsys: pytest.CaptureFixture[str], before: str, after: str
) -> None:
    earlier = save_judgements(write_table(tmp_path / "j.csv", before), gather([store]), store.path)
    assert import_table(store, tmp_path / "j.csv", after) == "aa"
    assert "warning" not in capsys.readouterr().err
    assert (earlier.parent / "replaced" / earlier.name).is_file()


@pytest.mark.usefixtures("without_report")
@pytest.mark.parametrize(
    ("name", "rows", "counted"),
    [
        ("ann", "3,a 4,a", "aaab"),
        ("ann", "3,a", "aab"),
        ("ann", ",a ,a", "aaab"),
    ],
)
def test_another_table_loses_nothing_until_the_advice_is_followed(
    store: Store, tmp_path: Path, capsys: pytest.CaptureFixture[str], name: str, rows: str, counted: str
) -> None:
    import_table(store, tmp_path / "ann.csv", "1,a,ann 2,b,ann")
    assert import_table(store, tmp_path / f"{name}.csv", rows) == counted
    stored_copy = capsys.readouterr().err.partition("`judge --remove`: ")[2].splitlines()[0]
    main(["judge", "--remove", *shlex.split(stored_copy), "--out", str(store.path)])
    assert join_answers(store) == "a" * len(rows.split())


@pytest.mark.usefixtures("without_report")
@pytest.mark.parametrize(
    ("before", "name", "after", "counted", "warns"),
    [
        pytest.param("1,a,ann 2,b,ann", "new", "1,a,bob 2,b,bob", "aabb", False, id="two people agree"),
        pytest.param("1,a,ann 2,b,ann", "old", "1,b,bob 2,b,bob", "abbb", False, id="two people at one path"),
        pytest.param("1,a,ann 2,b,ann", "old", "1,a,anne 2,b,anne", "aabb", True, id="corrected name"),
        pytest.param("1,a,ann 2,b,ann", "old", "2,b,ann 3,b,ann", "abb", True, id="rolling window"),
        pytest.param("1,a,ann 2,b,ann", "new", "3,b,ann 4,b,ann", "abbb", False, id="second round with ids"),
        pytest.param("1,a,ann 2,b,ann", "old", "", "ab", True, id="empty export"),
        pytest.param("1,a,ann 2,b,ann", "new", ",a,ann ,b,ann ,b,cy", "abb", False, id="download without its ids"),
        pytest.param(",a,ann ,b,bob", "new", ",a,ann ,b,bob ,b,cy", "abb", False, id="second download"),
        pytest.param(",a,zo\u00eb", "new", ",a,Zoe\u0308 ,b,bob", "ab", False, id="another spelling of a name"),
        pytest.param(",a,ann ,b,bob", "new", ",a,ann ,a,bob", "aaab", False, id="second round without ids"),
        pytest.param(",a,ann ,b,bob", "old", ",a,ann ,b,cy", "aabb", True, id="next batch"),
        pytest.param(",a,ann ,,bob", "new", ",a,ann ,b,bob", "ab", False, id="skipped at first"),
        pytest.param(",a ,b", "new", ",a ,b ,b", "aabbb", False, id="no names and no ids"),
        pytest.param(",a ,b", "new", ",a ,b", "ab", True, id="identical files"),
    ],
)
def test_an_answer_is_identified_by_its_person_its_pair_and_its_id(
    store, tmp_path, capsys, before, name, after, counted, warns
):
    import_table(store, tmp_path / "old.csv", before)
    assert import_table(store, tmp_path / f"{name}.csv", after) == counted
    assert ("warning" in capsys.readouterr().err) == warns


@pytest.mark.usefixtures("without_report")
def test_an_edited_comment_does_not_make_a_new_answer(store, tmp_path, capsys):
    header = "a,b,id,answer,Worker ID,comment\n"
    (tmp_path / "1.csv").write_text(f"{header}one-fox,two-fox,1,a,x,blury\n")
    (tmp_path / "2.csv").write_text(f"{header}one-fox,two-fox,1,a,x,blurry\none-fox,two-fox,2,b,x,\n")
    main(["judge", str(tmp_path / "1.csv"), str(tmp_path / "2.csv"), "--out", str(store.path)])
    assert join_answers(store) == "ab"
    assert "warning" not in capsys.readouterr().err


def test_tables_without_names_that_differ_in_every_row_may_be_two_people(store, tmp_path):
    save_table(store, tmp_path / "1.csv", "id,answer,login", "1,a,ann 2,b,ann")
    with pytest.raises(ConfigError, match="under the same ids"):
        save_table(store, tmp_path / "2.csv", "id,answer,login", "1,a,bob 2,b,bob")


def judge_criterion(store, path, criterion, words, *options):
    rows = [f"one-fox,two-fox,{word},{rater},{criterion}" for word, rater in zip(words, ("ann", "bob"), strict=True)]
    path.write_text("\n".join(["a,b,answer,rater,criterion", *rows]))
    main(["judge", str(path), *options, "--out", str(store.path)])
    return join_answers(store)


@pytest.mark.usefixtures("without_report")
@pytest.mark.parametrize(("criterion", "counted"), [("looks", "aaab"), ("motion", "ab")])
def test_new_answers_at_one_path_are_a_correction_only_if_nothing_else_changed(store, tmp_path, criterion, counted):
    judge_criterion(store, tmp_path / "export.csv", "motion", "aa")
    assert judge_criterion(store, tmp_path / "export.csv", criterion, "ab") == counted


@pytest.mark.usefixtures("without_report")
def test_removing_a_table_that_is_not_stored_keeps_another_criterion(store, tmp_path):
    judge_criterion(store, tmp_path / "motion.csv", "motion", "aa")
    assert judge_criterion(store, tmp_path / "looks.csv", "looks", "ab", "--remove") == "aa"


def test_the_latest_import_wins_in_combined_folders(store, tmp_path):
    copy = Store(shutil.copytree(store.path, tmp_path / "copy"))
    for name, folder, word in [("first", store, "a"), ("first", store, "tie"), ("second", copy, "b")]:
        save_judgements(write_table(tmp_path / f"{name}.csv", f"1,{word},ann"), gather([folder]), folder.path)
    assert (join_answers(store, copy), join_answers(copy, store)) == ("b", "b")


@pytest.mark.usefixtures("without_report")
def test_versions_in_unknown_order_both_count_until_one_is_imported_again(store, tmp_path, capsys):
    save_undated_tables(store, tmp_path, "id,answer,rater", ["1,a,ann", "1,b,ann"])
    assert join_answers(store) == "ab"
    main(["judge", str(tmp_path / "1.csv"), "--out", str(store.path)])
    capsys.readouterr()
    assert (join_answers(store), capsys.readouterr().err) == ("b", "")


def save_table(store, path, header, rows, run=None):
    path.write_text("\n".join([f"a,b,{header}", *(f"one-fox,two-fox,{row}" for row in rows.split())]))
    return save_judgements(path, gather([store]), run or store.path)


def save_undated_tables(store, folder, header, tables):
    """Store tables as release 0.18 did."""
    for number, rows in enumerate(tables):
        (folder / str(number)).mkdir()
        copy = save_table(store, folder / f"{number}.csv", header, rows, run=folder / str(number))
        content = json.loads(copy.read_text())
        del content["imported_at"], content["separates_rounds"]
        content["imported_from"] = identify_origin(folder / f"{number}.csv", store.path)
        copy.write_text(json.dumps(content))
    for copy in folder.glob("[0-9]/judgements/*.json"):
        (store.path / "judgements").mkdir(exist_ok=True)
        copy.rename(store.path / "judgements" / copy.name)


@pytest.mark.parametrize(
    ("header", "tables", "counted"),
    [
        ("id,answer,rater,criterion", ["1,a,ann,x 2,a,ann,x", "1,a,ann,y 2,b,ann,y", "1,b,ann,z"], "aaabb"),
        ("id,answer,login", ["1,a,ann", "1,a,bob"], "aa"),
        ("id,answer,rater,round", ["1,a,ann,1 2,b,ann,1", "1,a,ann,2 2,b,ann,2"], "ab"),
        ("answer,rater,round", ["a,ann,1", "a,ann,2", "a,ann,3"], "a"),
        ("id,answer,rater,round", ["1,a,ann,1 1,a,ann,2 1,b,bob,1"], "ab"),
        ("id,answer,rater", ["1,a,ann", "1,a,ann 2,b,ann"], "ab"),
        ("id,answer,rater", ["1,a,ann", "1,b,bob"], "ab"),
        ("id,answer,rater", ["1,a,ann 1,a,ann 1,b,bob"], "ab"),
        ("id,answer,comment", ["1,a,x 1,a,y 2,b,x"], "ab"),
        ("id,answer,status", ["1,a,new", "1,a,approved 2,b,new"], "ab"),
    ],
)
def test_undated_tables_keep_their_counts(store, tmp_path, header, tables, counted):
    save_undated_tables(store, tmp_path, header, tables)
    assert join_answers(store) == counted


@pytest.mark.parametrize("second_id", [1, 2])
def test_importing_identical_rounds_again_counts_both(store, tmp_path, capsys, second_id):
    header = "id,answer,rater,round"
    save_undated_tables(store, tmp_path, header, ["1,a,ann,1", "1,a,ann,2"])
    save_table(store, tmp_path / "1.csv", header, f"{second_id},a,ann,2")
    capsys.readouterr()
    assert (join_answers(store), capsys.readouterr().err) == ("aa", "")


@pytest.mark.parametrize("partial_name", ["a", "z"])
def test_file_names_do_not_decide_which_undated_answers_count(store, partial_name):
    (store.path / "judgements").mkdir()
    for name, words in {partial_name: "a", "m": "aa", "n": "ab"}.items():
        answers = [{"id": task, "a": "one-fox", "b": "two-fox", "answer": word} for task, word in enumerate(words)]
        write_export(store.path / "judgements" / f"{name}.json", *answers)
    assert join_answers(store) == "aaab"


def test_a_correction_with_a_comment_replaces_its_table(store, tmp_path):
    for rows in ("a,ann,sharp a,bob,", "a,ann,sharp b,bob,misclick"):
        save_table(store, tmp_path / "j.csv", "answer,rater,comment", rows)
    assert join_answers(store) == "ab"


@pytest.mark.parametrize("column", ["rater_email", "Worker E-Mail"])
def test_an_email_address_tells_people_apart(store, tmp_path, column):
    for name in ("ann", "bob"):
        save_table(store, tmp_path / f"{name}.csv", f"id,answer,{column}", f"1,a,{name}@example.org")
    assert join_answers(store) == "aa"


def test_a_shared_email_address_does_not_merge_named_people(store, tmp_path):
    for name in ("ann", "bob"):
        save_table(store, tmp_path / f"{name}.csv", "id,answer,worker_id,rater_email", f"1,a,{name},lab@example.org")
    assert join_answers(store) == "aa"


@pytest.mark.usefixtures("without_report")
def test_many_tables_read_the_stored_ones_a_fixed_number_of_times(store, tmp_path, monkeypatch):
    reads = Counter()

    def count_reads(path, *arguments):
        reads[path] += 1
        return read_table(path, *arguments)

    monkeypatch.setattr("bench.human_eval.answer_reader.read_table", count_reads)
    files = [str(write_table(tmp_path / f"{number}.csv", f"1,a,r{number}")) for number in range(8)]
    main(["judge", *files, "--out", str(store.path)])
    assert max(reads.values()) == 2


@pytest.mark.usefixtures("without_report")
def test_an_attention_check_and_file_names_beside_the_keys_are_ignored(store, tmp_path, capsys):
    rows = ["a,b,answer,a_video,b_video", "one-fox,two-fox,b,1.mp4,2.mp4", "one-fox,one-fox,tie,1.mp4,1.mp4"]
    (tmp_path / "j.csv").write_text("\n".join(rows))
    main(["judge", str(tmp_path / "j.csv"), "--out", str(store.path)])
    assert join_answers(store) == "b"
    assert "showing one video twice: 1" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("table", "words"),
    [
        ("video_a,video_b,answer one-fox,two-fox,a", "the columns `a` and `b` must .* found 'video_a', 'video_b'"),
        ("a,b,answer one-fox,two-fox,left one-fox,two-fox,tie", "must be a, b or tie, but has 'left'"),
    ],
)
def test_a_table_with_other_columns_or_choices_is_rejected_by_name(store, tmp_path, table, words):
    (tmp_path / "j.csv").write_text(table.replace(" ", "\n"))
    with pytest.raises(ConfigError, match=words):
        read_judgements(tmp_path / "j.csv", gather([store]), store.path)


@pytest.mark.parametrize(
    ("name", "rows", "left"), [("rejected", ",a,ann ,b,cy", "aab"), ("looks", ",a,ann ,a,bob ,a,dan", "abb")]
)
def test_selected_rows_leave_every_table_but_a_table_takes_only_its_own(store, tmp_path, name, rows, left):
    for table, content in {"motion": ",a,ann ,b,bob ,b,cy", "looks": ",a,ann ,a,bob ,a,dan"}.items():
        save_judgements(write_table(tmp_path / f"{table}.csv", content), gather([store]), store.path)
    remove_judgements(write_table(tmp_path / f"{name}.csv", rows), store.path)
    assert join_answers(store) == left


def test_removing_a_file_inside_the_results_folder_keeps_its_answers(store, tmp_path):
    original = store.path / "judgements/returned.json"
    original.parent.mkdir()
    contents = set()
    for choice in "ab":
        contents.add(write_export(original, {"a": "one-fox", "b": "two-fox", "answer": choice}).read_bytes())
        assert (remove_judgements(original, store.path, tmp_path / "other run"), join_answers(store)) == (1, "")
    assert {path.read_bytes() for path in original.parent.glob("replaced/*")} == contents


def test_removing_a_corrected_row_keeps_the_earlier_answer(store, tmp_path):
    saved = save_judgements(write_table(tmp_path / "j.csv", "1,a,ann 2,a,ann"), gather([store]), store.path)
    content = saved.read_bytes()
    assert remove_judgements(write_table(tmp_path / "j.csv", "1,b,ann"), store.path) == 1
    assert (saved.parent / "replaced" / saved.name).read_bytes() == content


def read_archive(content):
    """Return the names and contents of all files in a ZIP file, including those of a workbook in it."""
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        files = {name: archive.read(name) for name in archive.namelist()}
    return b"".join(name.encode() + (read_archive(data) if ".xlsx" in name else data) for name, data in files.items())


def pack(store, path):
    """Write a compact bundle without a report, and open it."""
    write_bundle(gather([store]), ReportFolder(path / "page"), {}, None, path / "run.zip")
    return unpack(path / "run.zip", path / "bundle")


@pytest.mark.slow
def test_a_bundle_holds_only_listed_fields(store, tmp_path):
    listed = {"id": "prompt-7", "public_url": "https://example.org/1.mp4"}
    store.save(replace(store.records()[0], extra={**listed, "PRIVATE-column": "PRIVATE-value"}))
    write_info(store.path / "run.json", replace(store.info(), columns=("PRIVATE-column", "id")))
    rows = [
        {"id": "PRIVATE-1", "a": "one-fox", "b": "two-fox", "answer": "a", "rater": "PRIVATE-ann", "IP": "PRIVATE"},
        {"id": "PRIVATE-2", "a": "one-fox", "b": "two-fox", "answer": "b", "rater": "PRIVATE-bo", "Aspect": "motion"},
        {"id": "PRIVATE-3", "a": "https://example.org/PRIVATE", "b": "two-fox", "answer": "b"},
    ]
    (tmp_path / "PRIVATE.json").write_text(json.dumps({"judge": "PRIVATE-cy", "contact": "PRIVATE", "answers": rows}))
    save_judgements(tmp_path / "PRIVATE.json", gather([store]), store.path)
    write_export(store.path / "judgements/PRIVATE-dan.json", {"a": "one-crane", "b": "two-crane", "answer": "tie"})

    write_report(store, options=ReportOptions(bundle=tmp_path / "run.zip", xlsx=True))
    assert b"private" not in read_archive((tmp_path / "run.zip").read_bytes()).lower()
    assert "PRIVATE-value" in (store.path / "report/videos.csv").read_text()
    bundle = unpack(tmp_path / "run.zip", tmp_path / "bundle")
    assert bundle.records()[0].extra == listed
    with zipfile.ZipFile(tmp_path / "run.zip") as archive:
        assert b"prompt-7" in archive.read("report/videos.csv")
    answers = [row.fields for export in load_exports(gather([bundle])) for row in export.rows]
    assert {answer.get("rater") for answer in answers} == {"rater 1", "rater 2", "rater 3", None}
    assert [answer["criterion"] for answer in answers if "criterion" in answer] == ["motion"]
    assert (join_answers(bundle), load_saved_judgements(gather([bundle]))[1]) == ("abtie", 1)


@pytest.mark.parametrize(
    ("header", "tables", "counted"),
    [
        ("id,answer,login", ["1,a,ann 1,a,bob 1,b,cy"], "aab"),
        ("id,answer,login", ["1,a,ann", "1,a,bob"], "aa"),
        ("answer,rater", ["a,ann a,ann", "a,ann a,ann b,ann"], "aab"),
        ("answer,comment", ["a,x", "a,y"], "aa"),
    ],
)
def test_a_bundle_counts_like_its_folder_alone_and_together_with_it(store, tmp_path, header, tables, counted):
    save_undated_tables(store, tmp_path, header, tables)
    bundle = pack(store, tmp_path)
    again = pack(bundle, tmp_path / "0")
    for stores in ([store], [bundle], [again], [store, bundle], [bundle, store]):
        assert join_answers(*stores) == counted


@pytest.mark.parametrize("name", ["monday.csv", "friday.csv"])
def test_an_earlier_bundle_adds_nothing_to_its_folder_or_to_a_later_bundle(store, tmp_path, name):
    for folder in ("early", "late"):
        (tmp_path / folder).mkdir()
    save_table(store, tmp_path / "monday.csv", "id,answer,rater", "1,a,ann")
    early = pack(store, tmp_path / "early")
    save_table(store, tmp_path / name, "id,answer,rater", "1,a,ann 2,b,ann")
    for later in (store, pack(store, tmp_path / "late")):
        assert (join_answers(early, later), join_answers(later, early)) == ("ab", "ab")


@pytest.mark.usefixtures("without_report")
def test_a_later_export_of_a_tool_adds_only_its_new_rows(store: Store, tmp_path: Path) -> None:
    import_table(store, tmp_path / "monday.csv", "1,a,ann 1,b,bob")
    assert import_table(store, tmp_path / "friday.csv", "1,a,ann 1,b,bob 1,b,cy") == "abb"


@pytest.mark.usefixtures("without_report")
def test_equal_tables_of_two_people_both_count_after_renumbering(store: Store, tmp_path: Path) -> None:
    for name, rows, counted in (("ann", "1,a", "a"), ("bob", "1,a", "a"), ("bob", "2,a", "aa"), ("ann", "3,a", "aa")):
        assert import_table(store, tmp_path / f"{name}.csv", rows) == counted


def test_the_page_s_exports_of_two_judges_may_have_one_path(store: Store, tmp_path: Path) -> None:
    for number in range(2):
        answer = {"id": f"{number:016x}", "a": "one-fox", "b": "two-fox", "answer": "a"}
        save_judgements(write_export(tmp_path / "judgements.json", answer), gather([store]), store.path)
    assert join_answers(store) == "aa"


@pytest.mark.usefixtures("without_report")
@pytest.mark.parametrize("edited", ["j.csv", "copy/j.csv"])
def test_a_table_can_be_edited_in_a_copy_of_the_project(store: Store, tmp_path: Path, edited: str) -> None:
    import_table(store, tmp_path / "j.csv", "1,a 2,b")
    copy = Store(shutil.copytree(store.path, tmp_path / "copy" / "run"))
    assert import_table(copy, tmp_path / edited, "1,a 2,a") == "aa"
    assert (join_answers(store), join_answers(store, copy), join_answers(copy, store)) == ("ab", "aa", "aa")


@pytest.mark.parametrize("name", ["j.csv", "rejected.csv"])
def test_removing_one_row_keeps_the_others_whatever_its_status(store: Store, tmp_path: Path, name: str) -> None:
    header = "id,a,b,answer,status\n"
    (tmp_path / "j.csv").write_text(f"{header}1,one-fox,two-fox,a,new\n2,one-fox,two-fox,b,new\n")
    save_judgements(tmp_path / "j.csv", gather([store]), store.path)
    (tmp_path / name).write_text(f"{header}1,one-fox,two-fox,a,rejected\n")
    assert (remove_judgements(tmp_path / name, store.path), join_answers(store)) == (1, "b")


@pytest.mark.parametrize("seed", range(4))
def test_random_tables_count_each_person_s_answer_once(store: Store, tmp_path: Path, seed: int) -> None:
    rng = random.Random(seed)
    sources = gather([store])
    tables: dict[str, list[dict[str, object]]] = {}

    def draw_row(team: str, number: int) -> dict[str, object]:
        prompt = rng.choice(PROMPTS).id
        answer = rng.choice(["a", "b", "tie"])
        return {"id": number, "rater": f"{team} {number}", "a": f"one-{prompt}", "b": f"two-{prompt}", "answer": answer}

    for step in range(60):
        team = rng.choice(["red", "green", "blue"])
        file = tmp_path / f"{team}.csv"
        actions = ["add", "delete", "correct", "renumber", "repeat", "remove"] if team in tables else ["create"]
        action = rng.choice(actions)
        if action == "create":
            tables[team] = [draw_row(team, number) for number in range(rng.randint(2, 6))]
        elif action == "add":
            tables[team].append(draw_row(team, 1000 + step))
        elif action == "delete":
            tables[team] = rng.sample(tables[team], rng.randint(1, len(tables[team])))
        elif action == "correct":
            tables[team][0]["answer"] = rng.choice(["a", "b", "tie"])
        elif action == "renumber":
            first, rows_per_id = rng.choice([0, 1, 100]), rng.choice([0, 1, 3])
            for number, row in enumerate(tables[team]):
                row["id"] = first + number // rows_per_id if rows_per_id else ""
        if action == "remove":
            remove_judgements(file, store.path)
            del tables[team]
        else:
            pd.DataFrame(tables[team]).to_csv(file, index=False)
            save_judgements(file, sources, store.path)
        expected = Counter((row["a"], row["answer"]) for rows in tables.values() for row in rows)
        judgements, _ = load_saved_judgements(sources)
        assert Counter((judgement.first.key, judgement.answer) for judgement in judgements) == expected, (step, action)


@pytest.mark.parametrize("seed", range(4))
def test_random_overlapping_exports_count_the_latest_version_of_each_answer(store, tmp_path, seed):
    rng = random.Random(seed)
    sources = gather([store])
    tasks = [(rater, number) for rater in ("ann", "bob") for number in range(4)]
    latest = {}
    for step in range(12):
        choices = {task: rng.choice(["a", "b", "tie"]) for task in rng.sample(tasks, rng.randint(1, 4))}
        rows = " ".join(f"{number},{word},{rater}" for (rater, number), word in choices.items())
        table = write_table(tmp_path / f"{step}.csv", rows)
        if any(latest.get(task, word) != word for task, word in choices.items()):
            with pytest.raises(ConfigError, match="under the same ids"):
                save_judgements(table, sources, store.path)
            remove_judgements(table, store.path)
        save_judgements(table, sources, store.path)
        latest |= choices
        assert join_answers(store) == "".join(sorted(latest.values())), step


def judge_twice(store, path, column, values):
    """Import two answers of each of two people on each pair. `values` has a column's cells for the eight rows."""
    keys = [(rater, prompt.id, word) for rater in ("ann", "bob") for prompt in PROMPTS for word in "ab"]
    rows = [
        f"{rater},one-{prompt},two-{prompt},{word},{value}"
        for (rater, prompt, word), value in zip(keys, values, strict=True)
    ]
    path.write_text("\n".join([f"rater,a,b,answer,{column}", *rows]))
    main(["judge", str(path), "--out", str(store.path)])


@pytest.mark.usefixtures("without_report")
@pytest.mark.parametrize(
    ("column", "values", "separates"),
    [
        ("criterion", ["color", "motion"] * 4, True),
        ("Question #", [1, 2] * 4, True),
        ("asked", ["color", "motion"] * 4, True),
        ("Question #", [1, 2, 3, 4] * 2, False),
        ("wave", [1, 2] * 4, False),
        ("criterion", ["color"] * 8, False),
        ("Round No", [1, 2] * 4, False),
        ("submitted", ["2026-03-02", "2026-03-06"] * 4, False),
        ("submitted", range(1772400000, 1772400008), False),
        ("comment", ["dark", "blurry", "", "", "blurry", "dark", "", ""], False),
        ("confidence", [1, 2, 2, 1, 2, 2, 1, 1], False),
        ("id", range(8), False),
    ],
)
def test_each_question_has_its_own_answers_and_a_bundle_keeps_them(store, tmp_path, column, values, separates):
    judge_twice(store, tmp_path / "j.csv", column, values)
    sources = gather([store])
    questions = [judgement.question for judgement in load_saved_judgements(sources)[0]]
    assert sorted(Counter(questions).values()) == ([4, 4] if separates else [8])
    (shared,) = anonymize_exports(load_exports(sources)).values()
    expected = ["1", "2"] * 4 if column == "asked" else questions  # A column of the user's own stays private.
    assert [*find_questions(Export(Path("shared.json"), shared).answers).values()] == expected


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_questions_in_two_tables_get_a_result_each(store, tmp_path, capsys):
    judge_criterion(store, tmp_path / "motion.csv", "motion", "aa")
    capsys.readouterr()
    judge_criterion(store, tmp_path / "looks.csv", "looks", "bb")
    results = re.findall(r"strengths: (\w+)\n(\w+): \+", capsys.readouterr().out)
    assert results == [("looks", "Two"), ("motion", "One")]
    page = (store.path / "report" / "index.html").read_text(encoding="utf-8")
    assert re.findall(r"<li>\s*<b>(\w+):</b>", page) == ["looks", "motion"]


def test_stored_answers_with_a_column_called_at_are_not_read_as_a_prompt_schedule(store, tmp_path):
    save_table(store, tmp_path / "j.csv", "answer,at", "a,1772400000 b,1772400007")
    assert join_answers(store) == "ab"
