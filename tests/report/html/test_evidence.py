"""Every failure is listed with its evidence, at a bounded cost."""

import shutil
import time
from dataclasses import replace
from unittest.mock import Mock

import numpy as np
import pytest
from PIL import Image

from bench.analysis.loader import load_results
from bench.analysis.records.sources import gather
from bench.cli import cli, main
from bench.report_content.sections import failed_videos, preview_selection
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.failed_videos import FailedVideo, limit_evidence, list_failed_videos
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.reporting.html import previews
from bench.reporting.html.evidence import STILL_HEIGHT, plan_evidence
from bench.reporting.html.failures import read_public_url
from bench.reporting.html.previews import STRIP_GAP
from bench.store.bundles import unpack
from bench.store.ffv1 import pick_frames
from bench.store.store import Store
from bench.studies.publish import publish
from metrics.stability.severity import CLEAR
from tests.support.sample_run import FPS, NUM_FRAMES, PROMPTS, record, write_video
from tests.support.stable_runs import stability_report, stability_run, stability_scores

pytestmark = pytest.mark.usefixtures("blank_figures")


def borderline_scores(onset):
    scores = stability_scores(onset)
    return {**scores, "degradation": replace(scores["degradation"], value=CLEAR)}


def write_run(folder, videos, **changes):
    store = Store(folder)
    info, records = stability_run(videos)
    store.open(info)
    for video in records:
        store.save(write_video(store, replace(video, **changes)))
    return store


def read_frame_numbers(image):
    """Return the index of each frame in an image. The red channel of a sample video is ten times that index."""
    reds = np.asarray(Image.open(image))[STILL_HEIGHT // 2, STILL_HEIGHT // 2 :: STILL_HEIGHT + STRIP_GAP, 0]
    return np.round(reds / 10).tolist()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("onset", "stills", "clip"),
    [
        (5.0, [0, 4, 10, 16], range(4, 17)),
        (1.0, [0, 2, 8], range(9)),
        (0.0, [0, 6], range(7)),
        (11.5, [0, 17, 23], range(17, 24)),
    ],
)
def test_the_image_and_the_clip_show_the_frames_around_the_failure(tmp_path, onset, stills, clip):
    folder = write_report(write_run(tmp_path, {"a": [stability_scores(onset)]})).parent
    (image,) = folder.glob("videos/*failure*.jpg")
    assert read_frame_numbers(image) == stills
    frames = pick_frames(image.with_suffix(".mp4"), range(NUM_FRAMES))
    assert [round(frame[..., 0].mean() / 10) for frame in frames.values()] == pytest.approx(list(clip), abs=1)


def test_a_failure_after_the_last_frame_is_shown_on_the_last_frame():
    (video,) = list_failed_videos(stability_report({"a": [stability_scores(11.0)]}))
    shortened = FailedVideo(replace(video.record, num_frames=20), video.stability)
    assert plan_evidence(shortened).stills == {0: "opening", 13: "before", 19: "failure"}


@pytest.mark.parametrize(
    ("num_frames", "keys"),
    [(0, ["a-p2", "b-p0"]), (55, ["a-p2", "b-p0", "a-p3"]), (66, ["a-p2", "b-p0", "a-p3", "b-p1"])],
)
def test_every_model_gets_evidence_and_then_borderline_failures_come_first(monkeypatch, num_frames, keys):
    clear = [stability_scores(2.0), stability_scores(3.0)]
    report = stability_report({"a": [*clear, borderline_scores(5.0), borderline_scores(7.0)], "b": clear})
    monkeypatch.setattr(failed_videos, "EVIDENCE_PIXELS", num_frames * 16 * 16)
    assert [video.record.key for video in limit_evidence(list_failed_videos(report))] == keys


def test_a_brief_degradation_follows_the_failures_and_is_not_counted():
    brief = borderline_scores(2.0)
    series = brief["degradation"].series
    severity = [CLEAR if 4 <= frame < 8 else 0.0 for frame in series["frame"]]
    series = series | {"severity": severity, "degraded": severity, "fps": [FPS]}
    brief["degradation"] = replace(brief["degradation"], series=series)
    report = stability_report({"a": [brief, stability_scores(8.0)]})
    assert report.scorecard.rows[0].failed_text == "1/2"
    assert [(video.frame, video.is_counted) for video in list_failed_videos(report)] == [(16, True), (4, False)]


@pytest.mark.slow
def test_previews_go_to_borderline_failures_and_then_to_other_failures(tmp_path, monkeypatch):
    clean = [stability_scores()] * 4
    store = write_run(tmp_path, {"a": [*clean[:2], stability_scores(2.0), borderline_scores(5.0)], "b": clean})
    monkeypatch.setattr(preview_selection, "MAX_PREVIEWS", 1)
    monkeypatch.setattr(preview_selection, "SHARED_PROMPTS", 2)
    monkeypatch.setattr(preview_selection, "pick_best_middle_worst", lambda *_: [])
    report = build_full_report(load_results([store]), ReportOptions())
    keys, _ = preview_selection.sample_videos(report)
    assert keys == {"a-p2", "b-p2", "a-p3", "b-p3"}
    monkeypatch.setattr(preview_selection, "PREVIEW_PIXELS", 0)
    assert preview_selection.limit_previews(report, keys, required=()) == {"a-p3", "b-p3"}
    assert (write_report(store).parent / "figures" / "together.png").exists()


@pytest.mark.slow
def test_failures_beyond_the_limit_are_listed_and_all_videos_adds_their_frames(tmp_path, monkeypatch):
    store = write_run(tmp_path, {"a": [stability_scores(4.0), stability_scores(), stability_scores(8.0, "noise")]})
    monkeypatch.setattr(failed_videos, "MAX_EVIDENCE_PER_MODEL", 1)
    page = write_report(store).read_text()
    assert page.count('class="stills"') == 1
    assert "noise at 8.0&nbsp;s" in page
    assert ">a/a-p2.mkv<" in page
    assert write_report(store, options=ReportOptions(all_videos=True)).read_text().count('class="stills"') == 2


def test_ctrl_c_drops_the_videos_that_have_not_been_started(monkeypatch):
    started = []

    def write_slowly():
        started.append(True)
        time.sleep(0.1)

    monkeypatch.setattr(previews, "count_usable_cores", lambda: 1)
    progress = Mock(show_step=Mock(side_effect=KeyboardInterrupt))
    jobs = {f"{number}.mp4": write_slowly for number in range(300)}
    with pytest.raises(KeyboardInterrupt):
        previews.write_in_parallel("clips", jobs, progress)
    assert len(started) < len(jobs)


@pytest.mark.parametrize(("command", "kept"), [("report", ""), ("score", "Finished videos are kept. ")])
def test_only_a_command_that_stores_videos_says_after_ctrl_c_that_they_are_kept(monkeypatch, capsys, command, kept):
    monkeypatch.setattr(cli.commands[command], "callback", Mock(side_effect=KeyboardInterrupt))
    with pytest.raises(SystemExit, match="130"):
        main([command, "ours"])
    assert capsys.readouterr().err.endswith(f"interrupted. {kept}To resume, run: python -m bench {command} ours\n")


def test_an_unexpected_end_of_file_is_not_reported_as_ctrl_c(monkeypatch):
    monkeypatch.setattr(cli.commands["report"], "callback", Mock(side_effect=EOFError("marshal data too short")))
    with pytest.raises(EOFError, match="marshal"):
        main(["report", "ours"])


@pytest.mark.slow
def test_a_corrupt_video_loses_only_its_frames(tmp_path):
    store = write_run(tmp_path, {"a": [stability_scores(4.0), stability_scores(8.0)]})
    (tmp_path / "cells/a/a-p1.mkv").write_bytes(b"torn")
    page = write_report(store).read_text()
    assert page.count('class="stills"') == 1
    assert "blur at 8.0&nbsp;s" in page
    assert page.count("a-p1.mkv: corrupt") == 1


@pytest.mark.slow
@pytest.mark.parametrize("has_evidence", [True, False])
def test_a_bundle_shows_its_stored_evidence_or_takes_it_from_its_previews(tmp_path, has_evidence):
    store = write_run(tmp_path / "run", {"a": [stability_scores(5.0)]})
    write_report(store, options=ReportOptions(bundle=tmp_path / "run.zip"))
    shutil.rmtree(store.path)
    bundle = unpack(tmp_path / "run.zip", tmp_path / "unpacked")
    for path in bundle.path.glob("report/videos/*"):
        if ("failure" in path.name) != has_evidence:
            path.unlink()
    (image,) = write_report(bundle, folder=tmp_path / "page").parent.glob("videos/*failure*.jpg")
    assert read_frame_numbers(image) == pytest.approx([0, 4, 10, 16], abs=1)


@pytest.mark.slow
def test_a_published_bundle_links_to_the_public_videos(tmp_path):
    url = 'https://videos.example/a/"><b>.mp4'
    store = write_run(tmp_path / "run", {"a": [stability_scores(5.0)]}, extra={"public_url": url})
    store.save(replace(store.records()[0], source=str(tmp_path / "gone/0.mp4")))
    publish(str(store.path), prompts=0, target=tmp_path / "run.zip")
    bundle = unpack(tmp_path / "run.zip", tmp_path / "unpacked")
    assert read_public_url(gather([bundle]).records[0]) == url
    page = write_report(bundle, folder=tmp_path / "page").read_text()
    assert 'href="https://videos.example/a/&#34;&gt;&lt;b&gt;.mp4#t=2.00">Play from 2.0&nbsp;s (videos.example)' in page
    assert 'src="https:' not in page


@pytest.mark.parametrize(
    "url",
    [
        "http://videos.example/0.mp4",
        "javascript:alert(1)",
        "file:///videos/0.mp4",
        "//videos.example/0.mp4",
        "https:///0.mp4",
        "https://[videos.example/0.mp4",
        "https://trusted.example@videos.example/0.mp4",
        "https://videos.example\\.trusted.example/0.mp4",
        "https://videos\n.example/0.mp4",
    ],
)
def test_only_a_plain_https_address_becomes_a_link(url):
    assert read_public_url(record("a", PROMPTS[0], 1.0, extra={"public_url": url})) == ""
