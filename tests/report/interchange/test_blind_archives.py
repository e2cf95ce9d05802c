"""The archives of the blind studies reveal no model, and `judge` reads their answers into the same report."""

import io
import json
import re
import zipfile
from dataclasses import replace
from pathlib import Path

import av
import numpy as np
import pytest

from bench.errors import ConfigError
from bench.human_eval.answer_reader import JUDGEMENT_FORMAT
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.reporting.folder import ReportFolder
from bench.reporting.interchange.blind_archives import COMPARISON_ARCHIVE, REVIEW_ARCHIVE
from bench.reporting.saved_options import encode_options, read_saved_options
from bench.store.ffv1 import VideoWriter
from bench.store.file_operations import file_digest
from bench.store.report_list import FILE_LIST
from bench.store.reviews import REVIEW_FORMAT
from bench.store.store import Store
from tests.support.commands import call
from tests.support.stable_runs import stability_run, stability_scores

FORMATS = {"walrus": (2.0, 24, 16, 24), "zebra": (3.0, 35, 32, 32), "quokka": (2.0, 8, 16, 24)}
"""The frame rate, length, height and width of each model's videos."""

OPTIONS = ReportOptions(methods="walrus,zebra=Ours", metrics="time_to_failure", title="Our study", review_prompts=2)


@pytest.fixture(autouse=True)
def _without_figures(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("bench.reporting.write.draw_figures", lambda *_: {})
    monkeypatch.setattr("bench.reporting.write.draw_time_curves", lambda *_: {})
    monkeypatch.setattr("bench.reporting.write.draw_filmstrip", lambda *_: None)


@pytest.fixture
def store(blank_figures):
    """A run in which the red channel of a frame is seven times its index, and only zebra's videos are green."""
    scores = {name: [stability_scores(num_frames=length, fps=fps)] * 2 for name, (fps, length, *_) in FORMATS.items()}
    info, records = stability_run(scores)
    store = Store("secret")
    store.open(replace(info, settings={}))
    for number, record in enumerate(records):
        fps, length, height, width = FORMATS[record.method]
        path = store.video_path(record)
        with VideoWriter(path, fps) as video:
            for index in range(length):
                color = (7 * index, 200 * (record.method == "zebra"), 30 * number)
                video.write(np.full((1, height, width, 3), color, np.uint8))
        file_fields = {"video_sha256": file_digest(path), "video_bytes": path.stat().st_size}
        store.save(replace(record, fps=fps, num_frames=length, height=height, width=width, seams=(), **file_fields))
    return store


def read_archive(path):
    with zipfile.ZipFile(path) as archive:
        assert len({(entry.date_time, entry.external_attr, entry.extra) for entry in archive.infolist()}) == 1
        files = {name: archive.read(name) for name in archive.namelist()}
    return files, json.loads(re.search(rb'-data">(.*)</script>', files["index.html"])[1])


def decode(content):
    """Return the properties of a video file, and the color at the center of each frame."""
    with av.open(io.BytesIO(content)) as container:
        (stream,) = container.streams
        frames = [frame.to_ndarray(format="rgb24") for frame in container.decode(stream)]
        properties = (container.metadata, stream.metadata, stream.average_rate, stream.codec_context.extradata)
    height, width, _ = frames[0].shape
    return str((properties, height, width, len(frames))), [frame[height // 2, width // 2] for frame in frames]


def is_zebra(content):
    _, colors = decode(content)
    return colors[0][1] > 100


def test_only_the_pixels_tell_the_models_apart(store, capsys):
    folder = write_report(store, options=replace(OPTIONS, bundle=Path("bundle.zip"))).parent
    assert "differ in length" not in capsys.readouterr().err
    secrets = ["walrus", "zebra", "our study", "secret", "synthetic", Path.cwd().name, "time_to_failure"]
    secrets += [record.video_sha256[:16] for record in store.records()]
    for name, field in ((REVIEW_ARCHIVE, "prompts"), (COMPARISON_ARCHIVE, "groups")):
        files, data = read_archive(folder / name)
        assert all(re.fullmatch(r"index\.html|videos/000[1-4]\.(mp4|jpg)", name) for name in files)
        assert not [secret for secret in secrets if secret.encode() in b"".join(files.values()).lower()]
        assert len({decode(content)[0] for name, content in files.items() if name.endswith(".mp4")}) == 1
        for videos in data[field]:
            first, second = ({**video, "id": len(video["id"]), "src": "", "strip": ""} for video in videos)
            assert first == second
    with zipfile.ZipFile("bundle.zip") as bundle:
        assert not [name for name in bundle.namelist() if name.endswith(".zip")]

    archive = (folder / REVIEW_ARCHIVE).read_bytes()
    (folder / REVIEW_ARCHIVE).write_text("corrupt")
    write_report(store, options=replace(OPTIONS, methods="zebra=Theirs,walrus"))
    assert (folder / REVIEW_ARCHIVE).read_bytes() == archive


@pytest.mark.slow
@pytest.mark.parametrize("out", ["", "elsewhere"])
def test_judge_reads_the_answers_and_keeps_the_options_of_the_report(store, capsys, out):
    page = write_report(store, folder=Path(out) if out else None, options=replace(OPTIONS, seconds=8.0))
    files, data = read_archive(page.parent / REVIEW_ARCHIVE)
    answers = []
    for video in (video for videos in data["prompts"] for video in videos):
        _, colors = decode(files[video["src"]])
        first_showing_frame_12 = next(index for index, color in enumerate(colors) if color[0] > 7 * 11.5)
        mark = {"kind": "other", "frame": first_showing_frame_12, "frames": video["frames"]}
        answers.append({"video": video["id"], "time": "2026-01-01T10:00:00Z", **mark})
    Path("review.json").write_text(json.dumps({"format": REVIEW_FORMAT, "reviewer": "ann", "answers": answers}))
    files, data = read_archive(page.parent / COMPARISON_ARCHIVE)
    answers = [
        {"a": a["id"], "b": b["id"], "answer": "a" if is_zebra(files[a["src"]]) else "b"} for a, b in data["groups"]
    ]
    Path("judged.json").write_text(json.dumps({"format": JUDGEMENT_FORMAT, "answers": answers}))

    options = json.loads((page.parent / FILE_LIST).read_text()) | {"sha256": None, "files": None}
    assert call("judge", "review.json", "judged.json", "--run", "secret", *(["--report", out] if out else [])) == 0
    output = capsys.readouterr().out
    assert "Ours: +" in output
    assert "2 prompts, 1 reviewer" in output
    assert json.loads((page.parent / FILE_LIST).read_text()) | {"sha256": None, "files": None} == options
    assert "Our study" in page.read_text()
    assert "Ours & 100.0" in (page.parent / "user-study.tex").read_text()
    assert re.search(r"Ours .* 4\.0 s & 2/2", (page.parent / "paper-table.tex").read_text())
    assert re.search(r"Walrus .*6\.0 s} & 2/2", (page.parent / "paper-table.tex").read_text())


@pytest.mark.slow
def test_outdated_options_and_revealing_lengths_get_a_warning(store, capsys):
    page = write_report(store, options=ReportOptions(review_prompts=1))
    assert "can reveal their models. Pass --seconds 4 " in capsys.readouterr().err
    (page.parent / FILE_LIST).write_text(json.dumps({"methods": "gone", "review_prompts": 1}))
    Path("judged.csv").write_text("a,b,answer\nwalrus-p0,zebra-p0,a\n")
    assert call("judge", "judged.csv", "--run", "secret") == 0
    assert "is left unchanged: --methods gone" in capsys.readouterr().err


def test_a_report_folder_cannot_make_judge_load_or_write_other_files():
    named_files = {"plugins": ["evil.py"], "imports": ["a.json"], "bundle": "a.zip"}
    saved = encode_options(replace(OPTIONS, **named_files))
    assert saved.keys().isdisjoint(named_files)
    Path(FILE_LIST).write_text(json.dumps(saved | named_files))
    assert read_saved_options(Path()) == OPTIONS


def test_options_may_be_numpy_scalars_or_none():
    ReportFolder(Path()).remove_stale_files(encode_options(replace(OPTIONS, seconds=np.int64(8), highlight=None)))
    assert read_saved_options(Path()) == replace(OPTIONS, seconds=8.0)


@pytest.mark.slow
def test_with_a_question_the_comparison_has_only_the_pairs_of_the_highlighted_model(store, monkeypatch):
    options = ReportOptions(review_prompts=2, highlight="zebra", seconds=4.0)
    folder = write_report(store, options=options).parent
    assert [len(group) for group in read_archive(folder / COMPARISON_ARCHIVE)[1]["groups"]] == [3, 3]

    monkeypatch.delattr("bench.reporting.interchange.blind_videos.encode_preview")  # A new question needs no encoding.
    write_report(store, options=replace(options, questions=("Motion </script>", " motion  </script>")))
    files, data = read_archive(folder / COMPARISON_ARCHIVE)
    assert data["questions"] == ["Motion </script>"]
    assert [sorted(is_zebra(files[video["src"]]) for video in pair) for pair in data["groups"]] == [[False, True]] * 4
    assert b"zebra" not in files["index.html"].lower()


@pytest.mark.parametrize("questions", [(" ",), tuple("abcdef")])
def test_an_empty_or_a_sixth_question_is_refused(store, questions):
    with pytest.raises(ConfigError, match="--question"):
        write_report(store, options=ReportOptions(questions=questions))


@pytest.mark.slow
def test_the_archives_show_details_that_a_preview_loses_unless_a_video_is_missing(blank_figures, capsys):
    sizes = {"walrus": (432, 768), "zebra": (864, 1536)}
    info, records = stability_run({name: [stability_scores(num_frames=4, fps=2.0)] for name in sizes})
    store = Store("run")
    store.open(replace(info, settings={}))
    for record in records:
        height, width = sizes[record.method]
        stripes = np.repeat(np.arange(768) % 2 * 255, width // 768).astype(np.uint8)
        path = store.video_path(record)
        with VideoWriter(path, 2.0) as video:
            video.write(np.broadcast_to(stripes[:, None], (4, height, width, 3)).copy())
        file_fields = {"video_sha256": file_digest(path), "video_bytes": path.stat().st_size}
        store.save(replace(record, fps=2.0, num_frames=4, height=height, width=width, seams=(), **file_fields))

    def read_first_frames():
        assert call("report", "run", "--review-prompts", "1") == 0
        files, data = read_archive(Path("run/report", COMPARISON_ARCHIVE))
        for video in data["groups"][0]:
            with av.open(io.BytesIO(files[video["src"]])) as container:
                yield next(container.decode(video=0)).to_ndarray(format="gray")

    assert [(frame.shape, frame.std() > 60) for frame in read_first_frames()] == [((432, 768), True)] * 2
    assert len(re.findall(r"\.zip \(\d+\.\d MB\)", capsys.readouterr().err)) == 2
    path.unlink()
    assert [frame.shape for frame in read_first_frames()] == [(216, 384)] * 2
    assert "small previews" in capsys.readouterr().err
