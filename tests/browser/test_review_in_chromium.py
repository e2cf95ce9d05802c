"""Test the blind review in a browser, by keyboard."""

from __future__ import annotations

import json

import pytest

from bench.reporting import write_report
from bench.store.reviews import read_review
from bench.store.store import Store
from tests.browser.conftest import AXE, open_page, serve, skip_or_fail
from tests.browser.test_report_in_chromium import read_settled_times, wait_for_script
from tests.report.sample import FPS, write_video
from tests.report.stable_runs import stability_run, stability_scores

pytestmark = pytest.mark.slow

ENTER, HOME, PAGE_UP, PAGE_DOWN, RIGHT = "\ue007", "\ue011", "\ue00e", "\ue00f", "\ue014"

EXPORT = """
let file = null;
const create = URL.createObjectURL;
URL.createObjectURL = (blob) => { file = blob; return create(blob); };
document.getElementById("review-export").click();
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
        return write_report(store)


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
        press(page, "4")
        wait_for_script(page, "return document.querySelector('#review video').playbackRate === 4")
        press(page, HOME, RIGHT, RIGHT, RIGHT, "s")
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
