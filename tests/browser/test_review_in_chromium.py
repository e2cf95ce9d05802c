"""Operate the blind review with real clicks and keys, in the report and in its archive."""

import json
import shutil

import pytest

from bench.analysis.records.sources import gather
from bench.human_eval.review_import import import_review
from bench.reporting import write_report
from bench.store.reviews import merge_reviews, read_review, restore_answers
from bench.store.store import Store
from tests.browser.conftest import (
    AXE,
    open_page,
    open_study,
    serve_with_stalled_videos,
    serve_without_videos,
    skip_or_fail,
)
from tests.support import browser as actions
from tests.support.browser import (
    BACKSPACE,
    END,
    ENTER,
    ESCAPE,
    HOME,
    LEFT,
    PAGE_DOWN,
    PAGE_UP,
    RIGHT,
    SHIFT,
    SPACE,
    act,
    download,
    drag,
    find,
    is_in_window,
    read_settled_times,
    texts,
    wait_for_script,
    wait_until,
)
from tests.support.sample_run import FPS, NUM_FRAMES

pytestmark = pytest.mark.slow

SPEED = "return document.querySelector('#review video').playbackRate"
STARTS_OF_PLAYBACK = """
const { played } = document.querySelector(".playback video");
return played.length && [played.start(0)];
"""
IS_PLAYING = "return !document.querySelector('#review video').paused"
HAS_LOADED = """
const videos = [...document.querySelectorAll("#review-stage:not([hidden]) video")];
return videos.every((video) => video.readyState >= 2 || video.error);
"""


def press(page, *keys):
    """Press each key once the picture shows, as a reviewer does."""
    for key in keys:
        wait_for_script(page, HAS_LOADED)
        actions.press(page, key)


def click(page, *targets):
    for target in targets:
        wait_for_script(page, HAS_LOADED)
        actions.click(page, target)


@pytest.fixture
def review(browser, archives, locate):
    """The archive's page, which shows its first video to the reviewer Cy."""
    page = open_study(browser, locate(archives["review"]))
    press(page, "Cy")
    click(page, "#review-start button")
    return page


def enter(page, *keys):
    """Type keys, and return the reviewer's progress."""
    press(page, *keys)
    return find(page, "#review-progress").text


def read_frame(page):
    (seconds,) = read_settled_times(page, "#review video")
    frame = int(find(page, "#review-scrub").get_property("value"))
    assert seconds == pytest.approx((frame + 0.5) / FPS)
    assert find(page, "#review-time").text == f"{frame / FPS:.1f} s"
    return frame


def export(page, folder):
    with download(page, folder / "review.json"):
        click(page, "#review-export")
    return [(answer.kind, answer.frame, answer.comment) for answer in read_review(folder / "review.json").answers]


def test_a_review_by_keyboard_is_blind_and_survives_undo_and_a_reload(browser, study, locate, tmp_path):
    page = open_study(browser, locate(study), "#review")
    assert enter(page, "Ann", ENTER) == "Finished prompts: 0 of 3 · video 1 of 2"
    seen = page.title + page.find_element("tag name", "body").text
    seen += page.find_element("id", "review").get_attribute("outerHTML")
    assert not any(word in seen.lower() for word in ("blurry", "steady", "synthetic", "onset_"))

    assert enter(page, ENTER, PAGE_DOWN).endswith("video 1 of 2")  # No video can be skipped.
    read_settled_times(page, "#review video")  # Loading a video resets its speed.
    enter(page, "4")
    assert page.execute_script(SPEED) == 4
    enter(page, HOME, "2")  # A video that is paused, or has ended on a busy machine, takes a new speed too.
    assert page.execute_script(SPEED) == 2
    enter(page, RIGHT, RIGHT, RIGHT, "s")
    assert read_settled_times(page, "#review video") == [3.5 / FPS]
    enter(page, "c")
    assert enter(page, "a new dog", ENTER).endswith("video 2 of 2")
    enter(page, "n", ENTER, "b", ENTER)
    assert enter(page, "u") == "Finished prompts: 1 of 3 · video 1 of 2"

    page.refresh()
    assert enter(page, PAGE_UP) == "Finished prompts: 1 of 3 · video 2 of 2"
    assert page.find_element("id", "review-save").text.endswith("Save: no failure")
    enter(page, RIGHT, "a", ENTER)
    with download(page, tmp_path / "review.json"):
        press(page, "e")
    videos = json.loads(page.find_element("id", "review-data").get_attribute("textContent"))["prompts"]

    page.find_element("id", "review-change").click()
    assert enter(page, "Bob", ENTER) == "Finished prompts: 0 of 3 · video 1 of 2"

    review = read_review(tmp_path / "review.json")
    assert review.reviewer == "Ann"
    assert [(answer.video, answer.kind, answer.frame, answer.comment) for answer in review.answers] == [
        (videos[0][0]["id"], "scene_change", 3, "a new dog"),
        (videos[0][1]["id"], "anatomy", 1, ""),
        (videos[1][0]["id"], "withdrawn", None, ""),
    ]


def test_the_review_opens_from_the_report_and_is_accessible_on_a_phone(browser, study):
    if not AXE.is_file():
        skip_or_fail("axe-core")
    page = open_study(browser, study, "#start-review", width=390, dark=True)
    page.find_element("link text", "Review 3 prompts").click()
    wait_for_script(page, "return document.activeElement.id === 'review-name'")
    enter(page, "Ann", ENTER)
    enter(page, "d")
    assert page.execute_script("return document.documentElement.scrollWidth") <= 390
    page.execute_script(AXE.read_text(encoding="utf-8"))
    found = page.execute_async_script("axe.run().then(arguments[0])")
    assert [item["id"] for item in found["violations"] if item["impact"] in ("serious", "critical")] == []
    page.back()
    wait_for_script(page, "return document.body.innerText.includes('Steady') && document.title.includes('synthetic')")


def test_every_control_of_the_player_selects_a_frame_or_a_speed(review):
    drag(review, "#review-scrub", 0.1, 0.51)
    assert read_frame(review) == NUM_FRAMES // 2
    click(review, "#review-frames a:nth-child(4)")
    assert read_frame(review) == 9
    click(review, "[data-step='1']", "[data-step='1']", "[data-step='-1']")
    assert read_frame(review) == 10
    act(review).key_down(SHIFT).send_keys(LEFT).key_up(SHIFT).perform()
    assert read_frame(review) == 10 - FPS
    for key, frame in ((END, NUM_FRAMES - 1), (LEFT, NUM_FRAMES - 2), (HOME, 0)):
        press(review, key)
        assert read_frame(review) == frame
    for speed in (4, 2, 1):
        click(review, f"#review [data-speed='{speed}']")
        assert review.execute_script(SPEED) == speed
    for toggle in (
        lambda: click(review, "#review-play"),
        lambda: click(review, "#review video"),
        lambda: press(review, SPACE),
    ):
        toggle()
        wait_for_script(review, IS_PLAYING)
        toggle()
        assert not review.execute_script(IS_PLAYING)
        read_frame(review)


def test_every_kind_of_failure_has_a_button_and_a_key(browser, archives):
    page = open_study(browser, archives["review"])
    press(page, "Cy", ENTER)
    buttons = page.find_elements("css selector", "[data-kind]")
    assert len(buttons) == 13
    for choose in (lambda button: button.click(), lambda button: press(page, button.get_attribute("data-shortcut"))):
        for button in buttons:
            choose(button)
            assert page.find_elements("css selector", "[data-kind][aria-pressed=true]") == [button]
        press(page, ESCAPE)  # The last kind, "Other", has moved the focus to the comment.


def test_a_review_by_mouse_counts_for_the_videos_of_the_run(review, study, tmp_path):
    click(review, "#review-frames a:nth-child(4)", "[data-kind=loop]", "#review-comment")
    press(review, "again", ESCAPE)
    click(review, "#review-save", *["[data-kind=none]", "#review-save"] * 5)
    assert texts(review, "#review-progress") == ["Finished prompts: 3 of 3"]
    assert not review.find_elements("css selector", "#review-done a")
    click(review, "#review-undo", "[data-kind=broken]", "#review-save", "#review-done button")
    assert find(review, "#review-save").text.endswith("Save: broken start at 0.0 s")
    click(review, ".caption [data-move='-1']", ".caption [data-move='-1']", ".caption [data-move='1']")
    assert find(review, "#review-progress").text.endswith("video 1 of 2")
    assert export(review, tmp_path) == [("loop", 9, "again"), *[("none", None, "")] * 4, ("broken", 0, "")]
    assert [entry for entry in review.get_log("browser") if "favicon" not in entry["message"]] == []

    records = Store(study.parents[1]).records()
    answers = restore_answers(read_review(tmp_path / "review.json"), records).answers
    assert {answer.video for answer in answers} == {record.video_sha256 for record in records}


@pytest.mark.usefixtures("without_figures")
def test_a_disagreement_with_the_checks_plays_its_video(browser, study, tmp_path):
    page = open_study(browser, study, "#review")
    press(page, "Cy", ENTER, *[END, "l", ENTER] * 2)
    export(page, tmp_path)
    shutil.copytree(study.parents[1], tmp_path / "run", ignore=shutil.ignore_patterns("report"))
    import_review(read_review(tmp_path / "review.json"), gather([Store(tmp_path / "run")]))
    page = open_page(browser, write_report(Store(tmp_path / "run")))
    starts = []
    for link in page.find_elements("css selector", "#disagreements .play"):
        click(page, link)
        starts += wait_for_script(page, STARTS_OF_PLAYBACK)
    assert sorted(starts) == pytest.approx([0, 8.5])  # Three seconds before the earlier failure.


@pytest.mark.usefixtures("without_figures")
def test_a_phone_shows_every_comment_and_tells_the_review_from_the_checks(browser, study, tmp_path):
    page = open_study(browser, study, "#review")
    comments = ["one", "two", "an unfinished prompt"]
    press(page, "Cy", ENTER, *(key for comment in comments for key in ("n", "c", comment, ENTER)))
    export(page, tmp_path)
    shutil.copytree(study.parents[1], tmp_path / "run", ignore=shutil.ignore_patterns("report"))
    import_review(read_review(tmp_path / "review.json"), gather([Store(tmp_path / "run")]))
    page = open_page(browser, write_report(Store(tmp_path / "run")), width=390, height=664)
    click(page, "#people a")
    assert is_in_window(page, find(page, "#reviewed h2"))
    assert texts(page, "table.review .unit")[:4] == ["review", "review", "checks", "checks"]
    assert texts(page, "#comments q") == comments


def test_after_other_the_keys_write_the_comment(review, tmp_path):
    for choose in (
        lambda: press(review, "o"),
        lambda: click(review, "[data-kind=other]"),
        lambda: act(review).double_click(find(review, "[data-kind=other]")).perform(),
    ):
        press(review, HOME)
        choose()
        press(review, "a blue fox", ENTER)
    assert export(review, tmp_path) == [("other", 0, "a blue fox")] * 3


def test_a_double_click_undoes_one_answer_but_steps_two_frames(review):
    press(review, *["n", ENTER] * 4)
    act(review).double_click(find(review, "#review-undo")).perform()
    assert enter(review, HOME) == "Finished prompts: 1 of 3 · video 2 of 2"
    act(review).double_click(find(review, "[data-step='1']")).perform()
    assert read_frame(review) == 2


def test_without_storage_the_review_warns_and_still_exports(browser, archives, tmp_path):
    page = open_study(browser, archives["review"])
    page.execute_script("Storage.prototype.setItem = () => { throw new DOMException('denied'); }")
    press(page, "Cy", ENTER, "n", ENTER)
    assert "Export them" in find(page, "#review-warning").text
    assert export(page, tmp_path) == [("none", None, "")]


def read_form(page):
    return texts(page, "[data-kind][aria-pressed=true] b"), find(page, "#review-comment").get_property("value")


def test_a_draft_survives_a_reload_and_another_video_but_only_save_stores_it(review, tmp_path):
    press(review, "n", ENTER, "c", "no mark yet")
    review.refresh()
    assert read_form(review) == ([], "no mark yet")
    press(review, "r")
    review.refresh()
    assert read_form(review) == (["Reset"], "no mark yet")
    assert enter(review, PAGE_DOWN) == "Finished prompts: 0 of 3 · video 2 of 2"
    press(review, PAGE_UP, "f")
    review.refresh()
    assert read_form(review) == (["Freeze"], "")
    assert export(review, tmp_path) == [("none", None, "")]
    assert find(review, "#review-status").text.startswith(
        "Exported 1 answer to review-Cy.json. Finished prompts: 0 of 3. 1 answer will not count until you review all "
        "videos of the same prompt. The file lacks 2 drafts that you have not saved."
    )
    click(review, "#review-change")
    press(review, "Di", ENTER)
    assert read_form(review) == ([], "")
    click(review, "#review-change")
    press(review, "Cy", ENTER, "u", PAGE_DOWN, "b", ENTER)
    assert export(review, tmp_path) == [("none", None, ""), ("broken", 0, "no mark yet")]
    assert "will not count" not in find(review, "#review-status").text
    assert "draft" not in find(review, "#review-status").text


def test_undo_reverts_one_save_at_a_time_and_says_which(review, tmp_path):
    press(review, HOME, RIGHT, "l", "c", "again", ENTER, "n", "c", "fine", ENTER)
    press(review, PAGE_UP, PAGE_UP, RIGHT, "f", "c", END, "?", ENTER)
    export(review, tmp_path)
    revised = read_review(tmp_path / "review.json")
    review.refresh()
    click(review, "#review-undo")
    assert texts(review, "#review-status") == [
        "Undid “freeze at 1.0 s: again?”. Your answer is “loop at 0.5 s: again” again."
    ]
    assert export(review, tmp_path) == [("loop", 1, "again"), ("none", None, "fine")]
    (merged,) = merge_reviews([read_review(tmp_path / "review.json"), revised])
    assert merged.answers[0].kind == "loop"
    click(review, "#review-undo")
    assert read_form(review) == ([], "fine")
    assert export(review, tmp_path) == [("loop", 1, "again"), ("withdrawn", None, "")]


def test_the_stored_answers_of_an_earlier_release_can_be_revised_and_undone(browser, archives, tmp_path):
    page = open_study(browser, archives["review"])
    stored = {}
    for second, video in enumerate(json.loads(find(page, "#review-data").get_attribute("textContent"))["prompts"][0]):
        fields = {"kind": "loop", "frame": 2, "comment": "old", "time": f"2026-01-01T00:00:0{second}.000Z"}
        stored[video["id"]] = {"video": video["id"], "frames": video["frames"], **fields}
    page.execute_script("localStorage.setItem('longvideo-bench review by cy', arguments[0])", json.dumps(stored))
    press(page, "Cy", ENTER, PAGE_UP, PAGE_UP, "n", ENTER, "u", "u")
    assert export(page, tmp_path) == [("loop", 2, "old"), ("withdrawn", None, "")]


def test_a_retry_loads_a_served_video_and_keeps_the_comment(browser, archives, tmp_path):
    with serve_without_videos(archives["review"], tmp_path) as (url, add_videos):
        page = open_study(browser, url)
        press(page, "Cy", ENTER, "c", "wait", ESCAPE)
        wait_for_script(page, "return document.querySelector('.retry')")
        add_videos()
        click(page, ".retry")
        press(page, END)
        assert (read_frame(page), read_form(page)) == (NUM_FRAMES - 1, ([], "wait"))


@pytest.mark.parametrize(("width", "height"), [(390, 664), (844, 390)])
def test_the_video_and_the_buttons_fit_on_a_phone(browser, archives, width, height):
    page = open_study(browser, archives["review"], width=width, height=height)
    press(page, "Cy", ENTER, "s")
    page.execute_script("document.querySelector('#review video').style.aspectRatio = '832 / 480'")  # As most videos.
    controls = page.find_elements("css selector", "#review video, #review-player button, #review-answer button")
    assert len(controls) == 22
    assert [control.text for control in controls if not is_in_window(page, control)] == []
    assert "Mark the third cut or jump" in texts(page, "#review-kinds span")
    assert find(page, "#review-kinds span").value_of_css_property("font-size") == "12px"
    assert find(page, "#review video").size["height"] > 200
    prompt = find(page, "#review-prompt")
    assert is_in_window(page, prompt)
    clamped = prompt.size["height"]
    click(page, prompt)
    assert prompt.size["height"] > 2 * clamped


def test_a_stalled_video_takes_no_answer_until_a_retry_shows_it(browser, archives, tmp_path):
    with serve_with_stalled_videos(archives["review"]) as (url, recover):
        page = open_study(browser, url)
        actions.press(page, "Cy", ENTER)
        wait_until(lambda: "Loading" in find(page, "#review-load-failure").text)
        actions.press(page, "n", ENTER)
        assert find(page, "#review-progress").text.endswith("video 1 of 2")
        recover()
        actions.click(page, ".retry")
        press(page, HOME, "l", ENTER)
        assert export(page, tmp_path) == [("loop", 0, "")]
        assert texts(page, ".retry") == []


def test_a_begun_comment_keeps_the_focus_while_the_reviewer_seeks(review, tmp_path):
    press(review, "n", ENTER, "c", "blue", ENTER, " hue")
    for target in ("#review-save", "#review-scrub", "#review-frames a"):
        act(review).click(find(review, target)).perform()
        press(review, " due")
    click(review, "[data-kind=loop]")
    press(review, ENTER, "n", ENTER)
    assert export(review, tmp_path) == [("none", None, ""), ("loop", 0, "blue hue" + " due" * 3), ("none", None, "")]


def test_other_by_mistake_does_not_swallow_the_next_key(review, tmp_path):
    press(review, "o", "n", ENTER, HOME, RIGHT, "o", "f", ENTER)
    for target in ("[data-kind=loop]", "#review video"):
        press(review, "o", "fog")
        click(review, target)
        press(review, "n", ENTER)
    press(review, "o", "n")
    click(review, "[data-kind=none]", "#review-save")
    none, commented = ("none", None, ""), ("none", None, "fog")
    assert export(review, tmp_path) == [none, ("freeze", 1, ""), commented, commented, none]


def test_undo_of_a_wrong_kind_keeps_the_new_comment(review):
    press(review, "n", ENTER, PAGE_UP, "c", "a long comment")
    click(review, "[data-kind=loop]", "#review-undo")
    assert read_form(review) == (["No failure"], "a long comment")


def test_other_is_saved_only_with_a_description(review, tmp_path):
    press(review, HOME, "o", " ", ENTER)
    assert "Describe" in find(review, "#review-status").text
    press(review, "fog", ENTER)
    assert export(review, tmp_path) == [("other", 0, "fog")]


def test_the_full_screen_enlarges_the_video_and_ends_with_the_review(review):
    width = find(review, "#review video").size["width"]
    click(review, "#review-full-screen")
    wait_for_script(review, "return !!document.fullscreenElement")
    assert find(review, "#review video").size["width"] > 1.3 * width
    press(review, *["n", ENTER] * 6)
    wait_for_script(review, "return !document.fullscreenElement")
    assert is_in_window(review, find(review, "#review-export"))


CLIPPED_LABELS = """
const comment = document.getElementById("review-comment");
const style = getComputedStyle(comment);
const canvas = document.createElement("canvas").getContext("2d");
canvas.font = `${style.fontSize} ${style.fontFamily}`;
const room = comment.clientWidth - parseFloat(style.paddingLeft) - parseFloat(style.paddingRight);
const buttons = [...document.querySelectorAll("#review button")].filter((own) => own.scrollWidth > own.clientWidth);
const placeholders = [comment.placeholder].filter((text) => canvas.measureText(text).width > room);
return [...buttons.map((own) => own.textContent), ...placeholders];
"""


def test_a_phone_shows_whole_labels(browser, archives):
    page = open_study(browser, archives["review"], width=390, height=664)
    press(page, "Alexandra Smith", ENTER)
    assert page.execute_script(CLIPPED_LABELS) == []
    press(page, "o")
    assert page.execute_script(CLIPPED_LABELS) == []
    assert find(page, "#review-comment").get_attribute("placeholder") == "Describe the failure"


@pytest.mark.parametrize(("width", "height"), [(1440, 900), (390, 664), (844, 390)])
def test_an_answer_is_revised_and_undone_in_sight_in_full_screen(browser, archives, locate, tmp_path, width, height):
    page = open_study(browser, locate(archives["review"]), width=width, height=height)

    def tap(*selectors):
        """Click without scrolling, after checking that everything is in sight."""
        for selector in selectors:
            wait_for_script(page, HAS_LOADED)
            parts = "#review video, #review-answer :is(button, input), #review-undo, #review-progress, #review-prompt"
            assert [
                part.text for part in page.find_elements("css selector", parts) if not is_in_window(page, part)
            ] == []
            assert page.execute_script(CLIPPED_LABELS) == []
            act(page).click(find(page, selector)).perform()

    press(page, "Cy", ENTER)
    click(page, "#review-full-screen")
    press(page, HOME)
    tap("[data-kind=other]")
    press(page, "fog")
    tap("#review-save")
    press(page, PAGE_UP)
    tap("[data-kind=none]")
    assert read_form(page) == (["No failure"], "fog")
    assert find(page, "#review-save").text.endswith("no failure, with the comment")
    tap("#review-comment")
    press(page, END, BACKSPACE * 3)
    tap("#review-save")
    assert export(page, tmp_path) == [("none", None, "")]
    tap("#review-undo")
    assert export(page, tmp_path) == [("other", 0, "fog")]
    tap("#review-undo", "[data-kind=none]")
    assert read_form(page) == (["No failure"], "fog")
    assert export(page, tmp_path) == [("withdrawn", None, "")]
