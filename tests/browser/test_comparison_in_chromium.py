"""Operate the blind comparison with real clicks and keys, and import its answers."""

from __future__ import annotations

import json
import shutil
from contextlib import contextmanager

import pytest

from bench.analysis.human_eval.judgements import load_saved_judgements, save_exports
from bench.analysis.records.sources import gather
from bench.reporting import write_report
from bench.store.store import Store
from tests.browser.conftest import open_page, open_study
from tests.support.browser import (
    ENTER,
    act,
    click,
    download,
    find,
    is_in_window,
    press,
    reveal,
    texts,
    wait_for_script,
    wait_until,
)

pytestmark = pytest.mark.slow

ACCEPTS_ANSWER = "return document.querySelector('[data-answer=a]').ariaDisabled === 'false'"


@pytest.fixture
def results(study, tmp_path):
    """A copy of the study's results folder, which has three pairs."""
    shutil.copytree(study.parents[1], tmp_path / "run", ignore=shutil.ignore_patterns("report"))
    return Store(tmp_path / "run")


def start(browser, url, name="Ann", **window):
    page = open_study(browser, url, "#judge", **window)
    click(page, "#judge-name")
    press(page, name)
    click(page, "#judge-start")
    return page


def answer(page, *choices):
    for choice in choices:
        wait_for_script(page, ACCEPTS_ANSWER)
        click(page, f"[data-answer={choice}]")


def delete_all(page):
    click(page, "#judge-forget")
    page.switch_to.alert.accept()


def read_count(page):
    return find(page, "#judge-count").text


def export(page, results):
    path = results.path.parent / "judgements.json"
    with download(page, path):
        click(page, "#judge-export")
    return path


def import_answers(page, results):
    """Import the page's export, and return all answers that now count."""
    save_exports([export(page, results)], gather([results]), results.path)
    judgements, _ = load_saved_judgements(gather([results]))
    return sorted(judgement.answer for judgement in judgements)


@contextmanager
def second_tab(browser):
    first = browser.current_window_handle
    browser.switch_to.new_window("tab")
    second = browser.current_window_handle
    try:
        yield first, second
    finally:
        browser.switch_to.window(second)
        browser.close()
        browser.switch_to.window(first)


def test_the_report_exports_blind_answers_under_a_name_that_survives_a_reload(browser, report, locate, tmp_path):
    page = start(browser, locate(report))
    assert not any(name in find(page, "#judge-stage").text for name in ("StreamingT2V", "FreeNoise", "Mine"))
    answer(page, "a", "tie", "b")
    page.refresh()
    with download(page, tmp_path / "judgements.json"):
        click(page, "#judge-export")
    content = json.loads((tmp_path / "judgements.json").read_text())
    assert (content["format"], content["judge"]) == ("longvideo-bench judgements 1", "Ann")
    assert [row["answer"] for row in content["answers"]] == ["a", "tie", "b"]
    for row in content["answers"]:
        (first, first_prompt), (second, second_prompt) = (row[side].split("-") for side in "ab")
        assert len({first, second} - {"still"}) == 2  # Trivial baselines are not judged.
        assert first_prompt == second_prompt
        assert len(row["a_video"]) == len(row["b_video"]) == 64


def test_the_archive_takes_one_answer_per_double_click_or_repeated_key(browser, archives, locate, results):
    page = open_study(browser, locate(archives["comparison"]))
    click(page, "#judge-name")
    press(page, "Abbot", ENTER)
    wait_for_script(page, ACCEPTS_ANSWER)
    act(page).double_click(find(page, "[data-answer=a]")).perform()
    assert read_count(page) == "1 answered"
    wait_for_script(page, ACCEPTS_ANSWER)
    press(page, "bb")
    assert read_count(page) == "2 answered"
    wait_for_script(page, ACCEPTS_ANSWER)
    press(page, "t")
    assert read_count(page) == "3 answered, no pair left"
    assert import_answers(page, results) == ["a", "b", "tie"]


def test_keys_answer_only_a_pair_in_view(browser, study):
    page = start(browser, study)
    wait_for_script(page, ACCEPTS_ANSWER)
    reveal(page, "header")
    press(page, "a")
    click(page, "#judge-name")
    press(page, "a")
    click(page, "#judge summary")
    press(page, "a")
    click(page, "#judge summary")
    assert read_count(page) == "0 answered"
    reveal(page, "#judge-a")
    press(page, "a")
    assert read_count(page) == "1 answered"


def test_undo_shows_the_pair_again_and_takes_back_an_imported_answer(browser, archives, results):
    def read_pair():
        return [video.get_attribute("src") for video in page.find_elements("css selector", "#judge video")]

    page = start(browser, archives["comparison"])
    first = read_pair()
    answer(page, "a")
    assert read_pair() != first
    assert import_answers(page, results) == ["a"]
    click(page, "#judge-undo")
    assert read_pair() == first
    assert import_answers(page, results) == []


def test_delete_all_takes_back_the_imported_answers_of_the_same_judge(browser, archives, results):
    page = start(browser, archives["comparison"])
    answer(page, "a", "a")
    assert import_answers(page, results) == ["a", "a"]
    click(page, "#judge-forget")
    page.switch_to.alert.dismiss()
    assert read_count(page) == "2 answered"
    delete_all(page)
    answer(page, "b", "b", "b")
    assert import_answers(page, results) == ["b", "b", "b"]

    click(page, "#judge-name")
    press(page, "a's colleague")
    delete_all(page)
    answer(page, "tie")
    assert import_answers(page, results) == ["b", "b", "b", "tie"]


def test_two_tabs_answer_each_pair_once(browser, archives, locate, results):
    url = locate(archives["comparison"])
    page = start(browser, url)
    with second_tab(browser) as (first, second):
        click(open_page(browser, url), "#judge-start")
        answer(page, "b", "b")
        browser.switch_to.window(first)
        wait_until(lambda: read_count(page) == "2 answered")
        answer(page, "a")
        assert read_count(page) == "3 answered, no pair left"
        browser.switch_to.window(second)
        wait_until(lambda: read_count(page) == "3 answered, no pair left")
        click(page, "#judge-undo")  # Each tab undoes its own answer.
        assert import_answers(page, results) == ["a", "b"]


def test_a_pair_that_an_earlier_page_stored_twice_is_exported_once(browser, archives, results):
    page = start(browser, archives["comparison"])
    answer(page, "a")
    assert import_answers(page, results) == ["a"]
    page.execute_script("""
        const [key] = Object.keys(localStorage).sort();
        const [first] = JSON.parse(localStorage[key]);
        localStorage[key] = JSON.stringify([first, { ...first, id: "0123456789abcdef", answer: "tie" }]);
    """)
    assert import_answers(page, results) == ["tie"]


def test_an_archive_without_its_videos_takes_no_answer(browser, archives, tmp_path):
    shutil.copy(archives["comparison"], tmp_path)
    page = start(browser, tmp_path / "index.html")
    wait_until(lambda: "Unpack" in find(page, "#judge-warning").text)
    click(page, "[data-answer=a]")
    assert read_count(page) == "0 answered"


@pytest.mark.parametrize(("width", "height"), [(1280, 720), (390, 664)])
def test_start_shows_each_video_above_its_button(browser, study, width, height):
    page = start(browser, study, width=width, height=height)
    for side in "ab":
        video, button = find(page, f"#judge-{side} video"), find(page, f"[data-answer={side}]")
        assert is_in_window(page, video)
        assert is_in_window(page, button)
        assert (button.rect["x"], button.rect["width"]) == (video.rect["x"], video.rect["width"])
        assert 0 < button.rect["y"] - video.rect["y"] - video.rect["height"] < 20


@pytest.mark.usefixtures("blank_figures")
def test_the_strengths_have_two_decimals(browser, study, results):
    page = start(browser, study)
    answer(page, "tie")
    import_answers(page, results)
    page = open_page(browser, write_report(results), "#judge")
    assert texts(page, "[aria-label=Strengths] td:first-of-type") == ["0.00", "0.00"]
