"""Operate the blind comparison with real clicks and keys, and import its answers."""

from __future__ import annotations

import json
import random
import shutil
from contextlib import contextmanager

import pytest

from bench.analysis.records.sources import gather
from bench.human_eval.judgements import load_saved_judgements, save_exports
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
    return enter_name(open_study(browser, url, "#judge", **window), name)


def enter_name(page, name):
    click(page, wait_until(lambda: find(page, "#judge-name").is_displayed() and "#judge-name"))
    press(page, name)
    click(page, "#judge-start button")
    return page


def hand_over(page, name):
    click(page, "#judge-change")
    enter_name(page, name)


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


def import_file(path, results):
    """Import an export, and return all judgements that now count."""
    save_exports([path], gather([results]), results.path)
    judgements, _ = load_saved_judgements(gather([results]))
    return judgements


def import_answers(page, results):
    return sorted(judgement.answer for judgement in import_file(export(page, results), results))


def import_by_judge(page, results):
    return sorted((judgement.judge, judgement.answer) for judgement in import_file(export(page, results), results))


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
    wait_until(lambda: read_count(page) == "3 answered")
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
    click(page, "#judge summary")
    press(page, "a")
    click(page, "#judge summary")
    assert read_count(page) == "0 answered"
    wait_for_script(page, ACCEPTS_ANSWER)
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
    assert "your next export takes them back" in find(enter_name(page, " ANN"), "#judge-advice").text
    answer(page, "b")
    assert import_answers(page, results) == ["b"]


def test_after_delete_all_the_page_needs_a_name_and_the_first_judge_still_counts(browser, archives, results):
    page = start(browser, archives["comparison"])
    answer(page, "a")
    assert import_answers(page, results) == ["a"]
    delete_all(page)
    for blank in ("", " "):
        press(page, blank, ENTER)
        assert texts(page, "#judge button") == ["Start"]
    answer(enter_name(page, "Bob"), "b")
    assert import_by_judge(page, results) == [("ann", "a"), ("bob", "b")]


def test_a_new_name_starts_a_new_judge_and_the_page_says_so(browser, archives, results):
    page = start(browser, archives["comparison"])
    answer(page, "a")
    click(page, "#judge-change")
    press(page, "Ann")
    assert texts(page, "#judge-name-note") == ["You continue with the 1 answer of “Ann”."]
    press(page, "e")
    assert find(page, "#judge-name-note").text.startswith(
        "“Anne” starts as a new judge. This browser keeps the answers of “ann”"
    )
    press(page, ENTER)
    assert read_count(page) == "0 answered"
    answer(page, "b")
    assert import_by_judge(page, results) == [("anne", "b")]


def test_a_double_click_on_undo_removes_one_answer(browser, archives):
    page = start(browser, archives["comparison"])
    answer(page, "a", "b")
    act(page).double_click(find(page, "#judge-undo")).perform()
    assert read_count(page) == "1 answered"


def test_three_judges_share_a_browser_and_no_import_changes_the_answers_of_another(browser, archives, results):
    generator = random.Random(0)
    given = {"ann": [], "bob": [], "cy": []}
    turns = generator.sample([*given] * 2, 6)
    page = open_study(browser, archives["comparison"])
    exports = []
    for name in turns:
        press(page, generator.choice([name, name.upper()]), ENTER)
        for step in generator.sample(["answer", "answer", "undo", "reload", "export", "export"], 5):
            if step == "answer" and len(given[name]) < 3:
                given[name].append(generator.choice(["a", "b", "tie"]))
                answer(page, given[name][-1])
            elif step == "undo" and given[name]:
                given[name].pop()
                find(page, "#judge-undo").click()
            elif step == "reload":
                page.refresh()
            elif step == "export" and find(page, "#judge-export").is_enabled():
                exports.append((name, sorted(given[name]), export(page, results).read_bytes()))
        assert read_count(page).startswith(f"{len(given[name])} answered")
        find(page, "#judge-change").click()
    assert {name for name, _, _ in exports} == set(given)
    assert any(json.loads(content)["taken_back"] for _, _, content in exports)

    # Whatever the order and the paths of the imports, each judge counts with their latest export so far.
    for _ in range(5):
        shutil.rmtree(results.path / "judgements", ignore_errors=True)
        imported = []
        for number in generator.choices(range(len(exports)), k=2 * len(exports)):
            path = results.path.parent / generator.choice(["first.json", "second.json"])
            path.write_bytes(exports[number][2])
            imported.append(number)
            latest = {name: answers for name, answers, _ in (exports[index] for index in sorted(imported))}
            counted = sorted((judgement.judge, judgement.answer) for judgement in import_file(path, results))
            assert counted == sorted((name, choice) for name, answers in latest.items() for choice in answers)


def test_two_tabs_answer_each_pair_once(browser, archives, locate, results):
    url = locate(archives["comparison"])
    page = start(browser, url)
    with second_tab(browser) as (first, second):
        enter_name(open_page(browser, url), "Ann")
        answer(page, "b", "b")
        browser.switch_to.window(first)
        wait_until(lambda: read_count(page) == "2 answered")
        answer(page, "a")
        assert read_count(page) == "3 answered, no pair left"
        browser.switch_to.window(second)
        wait_until(lambda: read_count(page) == "3 answered, no pair left")
        click(page, "#judge-undo")  # Each tab undoes its own answer.
        assert import_answers(page, results) == ["a", "b"]


def store_as_earlier_release(browser, archive, answers, others=()):
    """Open a page with the storage of an earlier release. `answers` has the id, the pair and the choice of each."""
    page = open_study(browser, archive)
    data = json.loads(find(page, "#judge-data").get_attribute("textContent"))
    rows = []
    for answer_id, pair, choice in answers:
        a, b = (video["id"] for video in data["groups"][pair])
        rows.append({"id": answer_id, "a": a, "b": b, "answer": choice, "seconds": 1})
    for suffix, value in {"": rows, **dict(others)}.items():
        key = f"longvideo-bench judgements of {data['study']}{suffix}"
        page.execute_script("localStorage.setItem(...arguments)", key, json.dumps(value))
    page.refresh()
    return page


def read_export(page, results):
    content = json.loads(export(page, results).read_text())
    return [row["id"] for row in content["answers"]], content["taken_back"]


def test_the_answers_of_an_earlier_release_stay_with_their_judges(browser, archives, results):
    others = {", judge": "Bob", ", taken back": ["3", "4"], ", exported by": {"1": "ann", "3": "ann", "4": ""}}
    page = store_as_earlier_release(browser, archives["comparison"], [("1", 0, "a"), ("2", 1, "b")], others)
    assert not find(page, "#judge-claim").is_displayed()
    assert read_export(enter_name(page, "Bob"), results) == (["2"], "")
    hand_over(page, "Ann")
    assert read_export(page, results) == (["1"], "3")


def test_unnamed_answers_of_an_earlier_release_wait_for_their_judge(browser, archives, results):
    answers = [("1", 0, "a"), ("2", 0, "tie"), ("3", 1, "b")]  # Two tabs could answer the same pair.
    page = store_as_earlier_release(browser, archives["comparison"], answers, {", taken back": ["4"]})
    assert read_count(enter_name(page, "Bob")) == "0 answered"
    click(page, "#judge-change", "#judge-claim")
    assert read_export(enter_name(page, "Ann"), results) == (["2", "3"], "4 1")
    click(page, "#judge-change")
    assert not find(page, "#judge-claim").is_displayed()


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
def test_the_summary_links_to_the_strengths_and_counts_the_judges(browser, study, results):
    page = start(browser, study)
    for name in ("Bob", "Cy"):
        answer(page, "tie")
        import_answers(page, results)
        hand_over(page, name)
    page = open_page(browser, write_report(results), width=390, height=664)
    assert texts(page, "#people") == ["People’s answers: blind comparison (2 pairwise judgements by 2 judges)."]
    click(page, "#people a")
    assert is_in_window(page, find(page, "[aria-label=Strengths]"))
    assert texts(page, "[aria-label=Strengths] td:first-of-type") == ["0.00", "0.00"]
