"""Operate the blind comparison with real clicks and keys, and import its answers."""

import csv
import itertools
import json
import random
import shutil
from collections import defaultdict
from contextlib import contextmanager

import pytest

from bench.analysis.records.sources import gather
from bench.human_eval.judgements import load_saved_judgements, save_exports
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.reporting.interchange.blind_archives import COMPARISON_ARCHIVE
from bench.store.reviews import make_alias
from bench.store.store import Store
from tests.browser.conftest import (
    launch_browser,
    open_page,
    open_study,
    serve_with_stalled_videos,
    serve_without_videos,
)
from tests.conftest import shared_data
from tests.support.browser import (
    DOWN,
    ENTER,
    HOME,
    RIGHT,
    SPACE,
    UP,
    act,
    click,
    download,
    drag,
    find,
    is_in_window,
    press,
    read_settled_times,
    reveal,
    texts,
    wait_for_script,
    wait_until,
)
from tests.support.commands import call
from tests.support.sample_run import FPS, NUM_FRAMES

pytestmark = pytest.mark.slow

ACCEPTS_ANSWER = "return document.querySelector('[data-answer=a]').ariaDisabled === 'false'"

QUESTIONS = ("Visual quality", "NA", "Fits <b>the prompt</b> & 100%?")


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
    return int(find(page, "#judge-count").get_property("textContent").split()[0])


def read_pair(page):
    return [video.get_attribute("src") for video in page.find_elements("css selector", "#judge video")]


def is_playing(page):
    return find(page, "#judge-play").get_attribute("aria-label") == "Pause"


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
    wait_until(lambda: read_count(page) == 3)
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
    assert read_count(page) == 1
    wait_for_script(page, ACCEPTS_ANSWER)
    press(page, "bb")
    assert read_count(page) == 2
    wait_for_script(page, ACCEPTS_ANSWER)
    press(page, "t")
    assert read_count(page) == 3
    assert import_answers(page, results) == ["a", "b", "tie"]


def test_keys_answer_only_a_pair_in_view(browser, study):
    page = start(browser, study)
    wait_for_script(page, ACCEPTS_ANSWER)
    reveal(page, "header")
    press(page, "a")
    click(page, "#judge summary")
    press(page, "a")
    click(page, "#judge summary")
    assert read_count(page) == 0
    wait_for_script(page, ACCEPTS_ANSWER)
    reveal(page, "#judge-a")
    press(page, "a")
    assert read_count(page) == 1


def test_undo_shows_the_pair_again_and_takes_back_an_imported_answer(browser, archives, results):
    page = start(browser, archives["comparison"])
    first = read_pair(page)
    answer(page, "a")
    assert read_pair(page) != first
    assert import_answers(page, results) == ["a"]
    page.refresh()  # It shuffles the sides.
    click(page, "#judge-undo")
    assert read_pair(page) == first
    assert texts(page, "#judge-status") == ["Undid “A is better” on this pair."]
    assert import_answers(page, results) == []


def test_delete_all_takes_back_the_imported_answers_of_the_same_judge(browser, archives, results):
    page = start(browser, archives["comparison"])
    answer(page, "a", "a")
    assert import_answers(page, results) == ["a", "a"]
    click(page, "#judge-forget")
    page.switch_to.alert.dismiss()
    assert read_count(page) == 2
    delete_all(page)
    assert "your next answer file takes them back" in find(enter_name(page, " ANN"), "#judge-status").text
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
    assert read_count(page) == 0
    answer(page, "b")
    assert import_by_judge(page, results) == [("anne", "b")]


def test_a_double_click_on_undo_removes_one_answer(browser, archives):
    page = start(browser, archives["comparison"])
    answer(page, "a", "b")
    act(page).double_click(find(page, "#judge-undo")).perform()
    assert read_count(page) == 1


def take_turn(page, name, given, generator, order, results):
    """Let a judge take random steps. Update `given`, their answers in this browser, and yield each export with them."""
    press(page, generator.choice([name, name.upper()]), ENTER)
    for step in ["answer", *generator.sample(["answer", "undo", "reload", "export"], 2), "export"]:
        if step == "answer" and len(given) < 3:
            given.append((next(order), frozenset(read_pair(page)), generator.choice(["a", "b", "tie"])))
            answer(page, given[-1][-1])
        elif step == "undo" and given:
            given.pop()
            click(page, "#judge-undo")
        elif step == "reload":
            page.refresh()
        elif step == "export":
            yield list(given), export(page, results).read_bytes()
    assert read_count(page) == len(given)
    click(page, "#judge-change")


def test_three_judges_share_two_browsers_and_each_counts_once_per_pair(browser, archives, results, tmp_path):
    generator = random.Random(1)
    given = {(name, number): [] for name in ("ann", "bob", "cy") for number in (0, 1)}
    order = itertools.count()
    exports = []
    with launch_browser(tmp_path / "profile") as other:
        pages = [open_study(own, archives["comparison"]) for own in (browser, other)]
        for name, number in generator.sample([*given, ("ann", 0)], 7):
            turn = take_turn(pages[number], name, given[name, number], generator, order, results)
            exports += [((name, number), answers, content) for answers, content in turn]
    assert any(json.loads(content)["taken_back"] for _, _, content in exports)
    assert len(given["ann", 0]) + len(given["ann", 1]) > 3  # However the pairs are shuffled, Ann repeats one.

    # Whatever the order and the paths of the imports, the latest export of each judge and browser so far decides.
    for _ in range(3):
        shutil.rmtree(results.path / "judgements", ignore_errors=True)
        imported = []
        for index in generator.sample([*range(len(exports))] * 2, 2 * len(exports)):
            path = tmp_path / generator.choice(["first.json", "second.json"])
            path.write_bytes(exports[index][2])
            imported.append(index)
            latest = {place: answers for place, answers, _ in (exports[own] for own in sorted(imported))}
            rows = sorted((*row, name) for (name, _), answers in latest.items() for row in answers)
            newest = {(name, pair): choice for _, pair, choice, name in rows}
            counted = sorted((judgement.judge, judgement.answer) for judgement in import_file(path, results))
            assert counted == sorted((name, choice) for (name, _), choice in newest.items())


def test_space_pauses_after_any_button_and_presses_none(browser, study, locate, tmp_path):
    page = start(browser, locate(study))
    answer(page, "a")
    page.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(tmp_path)})
    for operate, count in (
        (lambda: click(page, "[data-answer=b]"), 2),
        (lambda: click(page, "#judge-undo"), 1),
        (lambda: find(page, "[data-answer=tie]").send_keys(ENTER), 2),
        (lambda: click(page, "#judge-export"), 2),
    ):
        wait_for_script(page, ACCEPTS_ANSWER)
        operate()
        wait_for_script(page, ACCEPTS_ANSWER)
        was_playing = is_playing(page)
        press(page, SPACE)
        assert (read_count(page), is_playing(page)) == (count, not was_playing)


def test_the_play_button_changes_before_the_next_animation_frame(browser, study, locate):
    page = start(browser, locate(study))
    answer(page, "a")
    wait_for_script(page, ACCEPTS_ANSWER)
    page.execute_script(
        "window.labels = [];"
        "addEventListener('keydown', () => labels.push(document.getElementById('judge-play').ariaLabel));"
    )
    press(page, SPACE, SPACE)
    assert page.execute_script("return labels") == ["Play", "Pause"]


def test_one_seek_bar_controls_both_videos_and_the_page_counts_the_pairs(browser, archives, locate, results):
    page = start(browser, locate(archives["comparison"]))
    answer(page, "a")
    assert texts(page, "#judge-count, #judge-position") == ["1 of 3 answered", "Pair 2 of 3"]
    drag(page, "#judge-scrub", 0.1, 0.51)
    assert read_settled_times(page, "#judge video") == pytest.approx([(NUM_FRAMES // 2 + 0.5) / FPS] * 2)
    press(page, HOME, RIGHT)
    assert read_settled_times(page, "#judge video") == pytest.approx([1.5 / FPS] * 2)
    assert texts(page, "#judge .time") == ["0.5 s / 12.0 s"]
    for target in ("#judge-play", "#judge-b video"):
        click(page, target)
        assert is_playing(page)
        click(page, target)
        assert not is_playing(page)
    export(page, results)
    assert find(page, "#judge-status").text.startswith(
        "Exported 1 answer to judgements-Ann.json. 2 pairs without an answer will not count."
    )


def test_a_served_pair_that_fails_to_load_takes_an_answer_only_after_a_retry(browser, archives, tmp_path):
    with serve_without_videos(archives["comparison"], tmp_path) as (url, add_videos):
        page = start(browser, url, width=390, height=664)
        wait_for_script(page, "return [...document.querySelectorAll('video')].every((video) => video.error)")
        assert is_in_window(page, find(page, ".retry"))
        assert "Unpack" not in find(page, "#judge").text
        press(page, "a")
        assert read_count(page) == 0
        add_videos()
        click(page, ".retry")
        answer(page, "a")
        assert (read_count(page), texts(page, ".retry")) == (1, [])


def test_two_tabs_answer_each_pair_once(browser, archives, locate, results):
    url = locate(archives["comparison"])
    page = start(browser, url)
    with second_tab(browser) as (first, second):
        enter_name(open_page(browser, url), "Ann")
        answer(page, "b", "b")
        browser.switch_to.window(first)
        wait_until(lambda: read_count(page) == 2)
        answer(page, "a")
        assert read_count(page) == 3
        browser.switch_to.window(second)
        wait_until(lambda: read_count(page) == 3)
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
    assert read_count(enter_name(page, "Bob")) == 0
    click(page, "#judge-change", "#judge-claim")
    assert read_export(enter_name(page, "Ann"), results) == (["2", "3"], "4 1")
    click(page, "#judge-change")
    assert not find(page, "#judge-claim").is_displayed()


def test_an_archive_without_its_videos_takes_no_answer(browser, archives, tmp_path):
    shutil.copy(archives["comparison"], tmp_path)
    page = start(browser, tmp_path / "index.html")
    wait_until(lambda: "Unpack" in find(page, "#judge-load-failure").text)
    click(page, "[data-answer=a]")
    assert read_count(page) == 0


@pytest.mark.parametrize(("width", "height"), [(1280, 720), (390, 664)])
def test_start_shows_each_video_above_its_button(browser, study, width, height):
    page = start(browser, study, width=width, height=height)
    assert is_in_window(page, find(page, "#judge-play"))
    assert is_in_window(page, find(page, "#judge-prompt"))
    for side in "ab":
        video, button = find(page, f"#judge-{side} video"), find(page, f"[data-answer={side}]")
        assert is_in_window(page, video)
        assert is_in_window(page, button)
        assert (button.rect["x"], button.rect["width"]) == (video.rect["x"], video.rect["width"])
        assert video.rect["width"] > min(0.8 * width, 380)
        assert 0 < button.rect["y"] - video.rect["y"] - video.rect["height"] < 20


@pytest.mark.usefixtures("without_figures")
def test_the_summary_links_to_the_table_and_counts_the_judges(browser, study, results):
    page = start(browser, study)
    for name in ("Bob", "Cy"):
        answer(page, "tie")
        import_answers(page, results)
        hand_over(page, name)
    page = open_page(browser, write_report(results), width=390, height=664)
    assert texts(page, "#people") == ["People’s answers: blind comparison (2 pairwise judgements by 2 judges)."]
    click(page, "#people a")
    assert is_in_window(page, find(page, "table.user-study"))
    assert texts(page, "table.user-study td") == ["50.0", "50.0"]
    assert texts(page, "#strengths")[0].count("+0.00") == 2


def test_a_stalled_pair_says_so_and_loads_after_a_retry(browser, archives):
    with serve_with_stalled_videos(archives["comparison"]) as (url, recover):
        page = start(browser, url)
        wait_until(lambda: "Loading" in find(page, "#judge-load-failure").text)
        recover()
        click(page, ".retry")
        answer(page, "a")
        assert read_count(page) == 1


def write_archive(results, **options):
    """Write a report that asks `QUESTIONS`, and return the page of its unpacked comparison."""
    folder = write_report(results, options=ReportOptions(review_prompts=4, questions=QUESTIONS, **options)).parent
    shutil.unpack_archive(folder / COMPARISON_ARCHIVE, results.path.parent / "archive")
    return results.path.parent / "archive" / "index.html"


def read_choices(page):
    return texts(page, ".question [aria-pressed=true]")


@pytest.mark.usefixtures("without_figures")
def test_a_pair_is_stored_once_all_questions_are_answered_and_its_draft_survives_a_reload(browser, results):
    page = start(browser, write_archive(results), width=390, height=664)
    assert texts(page, ".question span") == list(QUESTIONS)
    pair = read_pair(page)
    wait_for_script(page, ACCEPTS_ANSWER)
    press(page, "a", UP, "b", DOWN, "t")
    page.refresh()
    assert (read_pair(page), read_choices(page), read_count(page)) == (pair, ["B", "Tie"], 0)
    wait_for_script(page, ACCEPTS_ANSWER)
    click(page, ".question:nth-child(2) [data-answer=a]")
    assert (read_choices(page), read_count(page)) == ([], 1)
    judgements = import_file(export(page, results), results)
    assert [(own.question, own.answer) for own in judgements] == list(zip(QUESTIONS, ["b", "a", "tie"], strict=True))

    answer(page, "a")
    click(page, "#judge-undo")
    assert (read_choices(page), read_count(page)) == ([], 1)
    click(page, "#judge-undo")
    assert (read_pair(page), import_answers(page, results)) == (pair, [])


def simulate_judge(page, methods, wins, generator):
    """Answer all pairs at random, and add each answer to `wins`, by model and question."""
    data = json.loads(find(page, "#judge-data").get_attribute("textContent"))
    aliases = {video["src"]: video["id"] for group in data["groups"] for video in group}
    while find(page, "#judge-stage").is_displayed():
        wait_for_script(page, ACCEPTS_ANSWER)
        a, b = (methods[aliases["/".join(source.split("/")[-2:])]] for source in read_pair(page))
        for question in QUESTIONS:
            key, wins_of_a = generator.choice([("a", 1), ("b", 0), ("t", 0.5)])
            press(page, key)
            wins[a, b, question].append(wins_of_a)
            wins[b, a, question].append(1 - wins_of_a)


def check_simulated_study(browser, results, highlight, num_answers):
    """Let three simulated judges answer on the page, and compare the table with a count of their keys."""
    methods = {make_alias(record): record.method for record in results.records()}
    wins = defaultdict(list)
    page = open_study(browser, write_archive(results, highlight=highlight))
    files = []
    for name in ("Simulated 1", "Simulated 2", "nan"):
        simulate_judge(enter_name(page, name), methods, wins, random.Random(name))
        files.append(export(page, results).rename(results.path.parent / f"{name}.json"))
        click(page, "#judge-change")
    assert call("judge", *map(str, files), "--run", str(results.path)) == 0

    latex = (results.path / "report" / "user-study.tex").read_text()
    assert f"3 judges gave {num_answers} answers" in latex
    rows = list(csv.DictReader((results.path / "report" / "user-study.csv").read_text().splitlines()))
    assert [row["method"] for row in rows] == [highlight] * (len(set(methods.values())) - 1)
    for row, question in itertools.product(rows, QUESTIONS):
        counted = wins[highlight, row["opponent"], question]
        assert float(row[f"{question}_percent"]) == pytest.approx(100 * sum(counted) / len(counted))
        assert f"& {100 * sum(counted) / len(counted):.1f} " in latex


@pytest.mark.usefixtures("without_figures")
def test_the_table_counts_the_answers_of_three_simulated_judges(browser, results):
    check_simulated_study(browser, results, "steady", num_answers=3 * 3 * 3)


@pytest.mark.by_hand
@pytest.mark.usefixtures("without_figures")
def test_the_table_counts_the_answers_of_three_simulated_judges_on_real_videos(browser, tmp_path):
    manifest = shared_data("real", "resampling.csv")
    assert call("score", str(manifest), "--metrics", "scuts", "--out", str(tmp_path / "run")) == 0
    check_simulated_study(browser, Store(tmp_path / "run"), "resampling_forcing", num_answers=3 * 28 * 3)
