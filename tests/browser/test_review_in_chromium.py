"""Test the blind review and the archives of both blind studies in a browser, by keyboard."""

from __future__ import annotations

import json
import shutil

import pytest

from bench.analysis.human_eval.judgements import read_judgements
from bench.analysis.leaderboard.options import ReportOptions
from bench.analysis.records.sources import gather
from bench.reporting import write_report
from bench.reporting.export.blind_archives import COMPARISON_ARCHIVE, REVIEW_ARCHIVE
from bench.store.reviews import read_review, restore_answers
from bench.store.store import Store
from tests.browser.conftest import AXE, open_page, serve, skip_or_fail
from tests.support.browser import read_settled_times, wait_for_script
from tests.support.sample_run import FPS, write_video
from tests.support.stable_runs import stability_run, stability_scores

pytestmark = pytest.mark.slow

ENTER, HOME, PAGE_UP, PAGE_DOWN, RIGHT = "\ue007", "\ue011", "\ue00e", "\ue00f", "\ue014"

SPEED = "return document.querySelector('#review video').playbackRate"

EXPORT = """
let file = null;
const create = URL.createObjectURL;
URL.createObjectURL = (blob) => { file = blob; return create(blob); };
document.querySelector("#review-export, .judging #judge-export").click();
return file.text();
"""


@pytest.fixture(scope="module")
def index(tmp_path_factory):
    store = Store(tmp_path_factory.mktemp("review") / "run")
    info, records = stability_run({"blurry": [stability_scores(3.0)] * 2, "steady": [stability_scores()] * 2})
    store.open(info)
    for number, record in enumerate(records):
        store.save(write_video(store, record, blue=10 * number))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("bench.reporting.write.draw_figures", lambda report, folder: {})
        patch.setattr("bench.reporting.write.draw_time_curves", lambda report, table, folder: {})
        return write_report(store, options=ReportOptions(review_prompts=2))


def press(page, *keys):
    page.switch_to.active_element.send_keys(*keys)
    return page.find_element("id", "review-progress").text


def test_a_review_by_keyboard_is_blind_and_survives_undo_and_a_reload(browser, index, tmp_path):
    with serve(index) as url:
        page = open_page(browser, url, "#review")
        assert press(page, "Ann", ENTER) == "Finished prompts: 0 of 2 · video 1 of 2"
        seen = page.title + page.find_element("tag name", "body").text
        seen += page.find_element("id", "review").get_attribute("outerHTML")
        assert not any(word in seen.lower() for word in ("blurry", "steady", "synthetic", "onset_"))

        assert press(page, ENTER, PAGE_DOWN).endswith("video 1 of 2")  # No video can be skipped.
        read_settled_times(page, "#review video")  # Loading a video resets its speed.
        press(page, "4")
        assert page.execute_script(SPEED) == 4
        press(page, HOME, "2")  # A video that is paused, or has ended on a busy machine, takes a new speed too.
        assert page.execute_script(SPEED) == 2
        press(page, RIGHT, RIGHT, RIGHT, "s")
        assert read_settled_times(page, "#review video") == [3.5 / FPS]
        press(page, "c")
        assert press(page, "a new dog", ENTER).endswith("video 2 of 2")
        press(page, "n", ENTER, "b", ENTER)
        assert press(page, "u") == "Finished prompts: 1 of 2 · video 1 of 2"

        page.refresh()
        assert press(page, PAGE_UP) == "Finished prompts: 1 of 2 · video 2 of 2"
        assert page.find_element("id", "review-save").text.endswith("Save: no failure")
        press(page, RIGHT, "a", ENTER)
        (tmp_path / "review.json").write_text(page.execute_script(EXPORT))
        videos = json.loads(page.find_element("id", "review-data").get_attribute("textContent"))["prompts"]

        page.find_element("id", "review-reviewer").click()
        assert press(page, "Bob", ENTER) == "Finished prompts: 0 of 2 · video 1 of 2"

    review = read_review(tmp_path / "review.json")
    assert review.reviewer == "Ann"
    assert [(answer.video, answer.kind, answer.frame, answer.comment) for answer in review.answers] == [
        (videos[0][0]["id"], "scene_change", 3, "a new dog"),
        (videos[0][1]["id"], "anatomy", 1, ""),
        (videos[1][0]["id"], "withdrawn", None, ""),
    ]


def test_the_review_opens_from_the_report_and_is_accessible_on_a_phone(browser, index):
    if not AXE.is_file():
        skip_or_fail("axe-core")
    page = open_page(browser, index, "#start-review", width=390, dark=True)
    page.find_element("link text", "Review 2 prompts").click()
    wait_for_script(page, "return document.activeElement.id === 'review-name'")
    press(page, "Ann", ENTER)
    press(page, "d")
    assert page.execute_script("return document.documentElement.scrollWidth") <= 390
    page.execute_script(AXE.read_text(encoding="utf-8"))
    found = page.execute_async_script("axe.run().then(arguments[0])")
    assert [item["id"] for item in found["violations"] if item["impact"] in ("serious", "critical")] == []
    page.back()
    wait_for_script(page, "return document.body.innerText.includes('Steady') && document.title.includes('synthetic')")


def test_the_archive_of_the_review_opens_in_the_study(browser, index, tmp_path):
    shutil.unpack_archive(index.parent / REVIEW_ARCHIVE, tmp_path)
    page = open_page(browser, tmp_path / "index.html")
    page.execute_script("localStorage.clear(); sessionStorage.clear()")
    page.refresh()
    assert press(page, "Cy", ENTER) == "Finished prompts: 0 of 2 · video 1 of 2"
    press(page, HOME, RIGHT, RIGHT, "l")
    assert read_settled_times(page, "#review video") == [2.5 / FPS]
    assert press(page, ENTER, *["n", ENTER] * 3) == "Finished prompts: 2 of 2"
    assert not page.find_elements("css selector", "#review-done a")
    (tmp_path / "review.json").write_text(page.execute_script(EXPORT))
    assert not page.get_log("browser")

    records = Store(index.parents[1]).records()
    answers = restore_answers(read_review(tmp_path / "review.json"), records).answers
    assert [answer.frame for answer in answers] == [2, None, None, None]
    assert {answer.video for answer in answers} == {record.video_sha256 for record in records}


def test_the_archive_of_the_comparison_takes_answers_only_with_its_videos(browser, index, tmp_path):
    shutil.unpack_archive(index.parent / COMPARISON_ARCHIVE, tmp_path / "whole")
    shutil.copy(tmp_path / "whole" / "index.html", tmp_path)
    page = open_page(browser, tmp_path / "index.html")
    page.find_element("id", "judge-start").click()
    wait_for_script(page, "return document.getElementById('judge-warning').textContent.includes('Unpack')")
    page.switch_to.active_element.send_keys("a")
    assert page.find_element("id", "judge-count").text == "0 answered"

    page = open_page(browser, tmp_path / "whole" / "index.html")
    page.find_element("id", "judge-start").click()
    page.switch_to.active_element.send_keys("b", "t")
    assert page.find_element("id", "judge-count").text == "2 answered, no pair left"
    (tmp_path / "judged.json").write_text(page.execute_script(EXPORT))
    run = index.parents[1]
    judgements = read_judgements(tmp_path / "judged.json", gather([Store(run)]), run)
    assert [judgement.answer for judgement in judgements] == ["b", "tie"]
