"""Test the report's page in a browser, opened from disk and without a network."""

from __future__ import annotations

import json
import shutil
import time
import zipfile
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from bench.analysis.leaderboard.options import ReportOptions
from bench.reporting import write_report
from bench.store.store import Store
from tests.browser.conftest import AXE, FPS, FRAMES, METHODS, PROMPTS, open_page, serve, skip_or_fail
from tests.support.browser import find_dead_links, read_settled_times, texts, wait_for_script, wait_for_videos

pytestmark = pytest.mark.slow


if TYPE_CHECKING:
    from selenium.webdriver import Chrome

MORE_COLUMNS = """
    const cell = '<td>1234.5<span class="sign">≈</span></td>';
    document.querySelector("#table-1 tbody tr").insertAdjacentHTML("beforeend", cell.repeat(20));
"""

LONG_TITLE = """
const texts = document.createTreeWalker(document.querySelector("main"), NodeFilter.SHOW_TEXT);
while (texts.nextNode()) {
  const text = texts.currentNode;
  if (text.parentElement.tagName !== "OPTION") text.data = text.data.replace("FreeNoise", "a_long_name_".repeat(8));
}
"""
"""A script that gives a model a title as long as a checkpoint's file name."""

AS_DRAWN = """
const done = arguments[arguments.length - 1];
requestAnimationFrame(() => done([...document.querySelectorAll("#grid video")].map((v) => v.currentTime)));
"""
"""A script that reads the videos' times in an animation frame. On a busy machine they drift between frames."""

COUNT_SPEED_WRITES = """
window.counts = { writes: 0, synchronizations: 0 };
const { get, set } = Object.getOwnPropertyDescriptor(HTMLMediaElement.prototype, "playbackRate");
Object.defineProperty(HTMLMediaElement.prototype, "playbackRate", {
  get,
  set(speed) { counts.writes += 1; set.call(this, speed); },
});
const { synchronize } = compareClock;
compareClock.synchronize = (video) => { counts.synchronizations += 1; synchronize.call(compareClock, video); };
"""


SIMULATED_PLAYERS = """
const createPlayer = () => ({
  currentTime: 0, duration: 6, playbackRate: 1, readyState: 4, paused: true, seeking: false, ended: false,
  async play() { this.paused = false; },
  pause() { this.paused = true; },
});
const players = [createPlayer(), createPlayer(), createPlayer()];
const clock = new Clock(() => {});
clock.show(players.map((element) => ({ element, video: { fps: 8, frames: 48 } })));
clock.seek(8);
clock.play();
const states = arguments[0].map((changes) => {
  changes.forEach((change, index) => Object.assign(players[index], change));
  clock.tick();
  return { frame: clock.frame, times: players.map((p) => p.currentTime), paused: players.map((p) => p.paused) };
});
clock.pause();
return states;
"""
"""A script that plays three simulated videos of 6 s from frame 8. It changes their properties before each tick."""


def test_the_page_opens_and_all_links_and_images_exist(page: Chrome, report: Path) -> None:
    assert "benchmark" in page.title
    assert find_dead_links(page, report) == []
    page.execute_script("document.querySelectorAll('details').forEach((d) => (d.open = true));"
                        "document.querySelectorAll('img').forEach((i) => (i.loading = 'eager'))")  # fmt: skip
    wait_for_script(page, "return [...document.images].every((i) => i.complete && i.naturalWidth > 0)")
    errors = [entry for entry in page.get_log("browser") if entry["level"] == "SEVERE"]
    assert errors == []


def test_html_in_prompts_is_not_executed(page: Chrome) -> None:
    wait_for_videos(page)
    page.execute_script("document.getElementById('prompt').value = '0/0';"
                        "document.getElementById('prompt').dispatchEvent(new Event('change'))")  # fmt: skip
    assert page.execute_script("return document.getElementById('said').textContent") == PROMPTS[0].text
    assert "pwned" not in page.title
    assert page.execute_script("return document.querySelectorAll('main b').length > 0")
    assert (
        page.execute_script("return [...document.querySelectorAll('th b')].some((b) => b.textContent === 'Mine')")
        is False
    )


def test_videos_play_within_one_frame_of_each_other_and_rarely_change_their_speed(page: Chrome) -> None:
    wait_for_videos(page)
    page.execute_script(COUNT_SPEED_WRITES)
    page.execute_script("document.getElementById('play').click()")
    wait_for_script(page, "return compareClock.frame > 4")
    for _ in range(10):
        times = page.execute_async_script(AS_DRAWN)
        assert len(times) == len(METHODS)
        assert max(times) - min(times) <= 1 / FPS, times
        time.sleep(0.1)
    counts = wait_for_script(page, "return counts.synchronizations > 200 && counts")
    assert counts["writes"] < counts["synchronizations"] / 5
    page.execute_script("document.getElementById('play').click()")
    before = page.execute_script("return compareClock.frame")
    page.execute_script("document.getElementById('forth').click()")
    assert page.execute_script("return compareClock.frame") == min(before + 1, FRAMES - 1)


def test_videos_wait_for_the_slowest_and_for_one_that_seeks(page: Chrome) -> None:
    def at(*times: float) -> list[dict[str, float]]:
        return [{"currentTime": seconds} for seconds in times]

    ticks = [at(2, 2, 2), at(2.1, 2.2, 2.3), [{"seeking": True}], [{"seeking": False}]]
    late_tick, apart, seeking, resumed = page.execute_script(SIMULATED_PLAYERS, ticks)
    assert late_tick == {"frame": 16, "times": [2, 2, 2], "paused": [False] * 3}
    assert apart["times"] == [2.1, 2.2, 2.1]  # Only the video that is more than a frame ahead goes back.
    assert seeking["paused"] == [True] * 3
    assert resumed["paused"] == [False] * 3

    has_ended = {"currentTime": 2, "duration": 2, "ended": True, "paused": True}
    [beyond_shortest] = page.execute_script(SIMULATED_PLAYERS, [[has_ended, *at(3, 3)]])
    assert beyond_shortest == {"frame": 24, "times": [2, 3, 3], "paused": [True, False, False]}

    [after_sudden_end] = page.execute_script(SIMULATED_PLAYERS, [[{"currentTime": 6, "ended": True}] * 3])
    assert after_sudden_end["frame"] == 0  # The loop starts again, and the videos do not repeat their end.


def test_a_click_on_a_curve_seeks_all_players(page: Chrome) -> None:
    wait_for_videos(page)
    page.execute_script("""
        const svg = document.querySelector("svg.curve"), box = svg.getBoundingClientRect();
        const place = { clientX: box.left + box.width * 0.51, clientY: box.top + 5, bubbles: true };
        svg.dispatchEvent(new PointerEvent("pointerdown", place));
    """)
    wait_for_script(page, "return [...document.querySelectorAll('#grid video')].every((v) => !v.seeking)")
    times = page.execute_script("return [...document.querySelectorAll('#grid video')].map((v) => v.currentTime)")
    assert times == pytest.approx([(FRAMES // 2 + 0.5) / FPS] * len(METHODS), abs=0.6 / FPS)
    assert f"f={FRAMES // 2}" in page.current_url


def test_the_key_names_the_marks_that_the_curves_have(page: Chrome) -> None:
    assert texts(page, "#curve-key li") == ["shared first chunk", "seam between chunks", "cut, jump or other break"]


def test_a_shared_url_restores_the_view_from_a_server_without_range_requests(browser: Chrome, report: Path) -> None:
    with serve(report) as url:
        page = open_page(browser, url, "#compare?p=2&s=0&m=mine,still&k=scuts&f=20&w=mine,still,25")
        assert read_settled_times(page, "#compare video") == pytest.approx([20.5 / FPS] * 4)
        page.execute_script("document.getElementById('forth').click(); document.getElementById('back').click()")
        assert read_settled_times(page, "#compare video") == pytest.approx([20.5 / FPS] * 4)
    state = page.execute_script("""
        const methods = [...document.querySelectorAll(".player")].map((p) => p.dataset.method);
        const wiped = document.querySelectorAll("#wipe video");
        const [said, curve] = ["said", "curve"].map((id) => document.getElementById(id));
        return [said.textContent, methods, curve.value, compareClock.frame, wiped.length, wiped[1].style.clipPath];
    """)
    assert state[:5] == [PROMPTS[2].text, ["mine", "still"], "scuts", 20, 2]
    assert "75%" in state[5]
    page.execute_script("const e = document.getElementById('edge'); e.value = 60; e.dispatchEvent(new Event('input'))")
    assert (
        page.execute_script("return document.querySelectorAll('#wipe video')[1].style.clipPath")
        == "inset(0px 40% 0px 0px)"
    )
    assert "w=mine%2Cstill%2C60" in page.current_url


def test_columns_sort_and_trivial_baselines_stay_at_the_bottom(page: Chrome) -> None:
    rows = "document.querySelectorAll('#table-1 tbody th[scope=row]')"
    names = f"return [...{rows}].map((head) => head.firstChild.textContent.trim())"
    click = "document.querySelector('#table-1 thead th[data-better] button').click()"
    first = page.execute_script(names)
    page.execute_script(
        "[...document.querySelectorAll('#table-1 thead button')].find((b) => b.textContent.startsWith('SCuts')).click()"
    )
    assert page.execute_script(names)[0].startswith("StreamingT2V")
    page.execute_script(click)
    page.execute_script(click)
    assert page.execute_script(names)[-1] == "Still"
    assert sorted(page.execute_script(names)) == sorted(first)
    assert page.execute_script("return document.querySelectorAll('#table-1 [aria-sort]').length") == 1


@pytest.mark.parametrize("width", [1400, 390])
def test_navigation_links_scroll_to_their_sections(browser: Chrome, report: Path, width: int) -> None:
    page = open_page(browser, report, width=width)
    wait_for_videos(page)
    page.execute_script("document.querySelectorAll('img').forEach((i) => (i.loading = 'eager'))")
    for anchor in page.execute_script(
        "return [...document.querySelectorAll('nav a')].map((a) => a.getAttribute('href'))"
    ):
        page.execute_script("document.querySelector(`nav a[href='${arguments[0]}']`).click()", anchor)
        wait_for_script(
            page,
            f"""
            const top = document.querySelector("{anchor}").getBoundingClientRect().top;
            const bottom = document.documentElement.scrollHeight - innerHeight - scrollY;
            return Math.abs(top - 52) <= 5 || bottom <= 1;
        """,
        )
    assert page.execute_script("return document.querySelector('nav').getBoundingClientRect().height") < 50


@pytest.mark.parametrize("width", [1400, 820, 390])
def test_nothing_is_wider_than_the_window(browser: Chrome, report: Path, width: int) -> None:
    page = open_page(browser, report, width=width)
    wait_for_videos(page)
    assert page.execute_script("return document.documentElement.scrollWidth") <= width
    page.execute_script(LONG_TITLE)
    page.execute_script(MORE_COLUMNS)
    assert page.execute_script("return document.documentElement.scrollWidth") <= width
    end = "return document.querySelector('#table-1 tbody td').getBoundingClientRect().right"
    assert page.execute_script(end) <= width, "the titles leave no room for the numbers"


def test_the_table_of_breaks_is_readable_on_a_phone(browser: Chrome, report: Path) -> None:
    page = open_page(browser, report, "#breaks", width=390)
    wait_for_script(page, "return document.getElementById('breaks').open")
    heads = (
        "return [...document.querySelectorAll('#break-list th')].filter((h) => h.getBoundingClientRect().right < 390)"
    )
    shown = page.execute_script(f"{heads}.map((h) => h.textContent)")
    assert shown[:3] == ["Model", "Break", "Videos"]


@pytest.mark.parametrize(("width", "dark"), [(1400, False), (1400, True), (390, False), (390, True)])
def test_axe_finds_nothing_serious(browser: Chrome, report: Path, width: int, dark: bool) -> None:
    if not AXE.is_file():
        skip_or_fail("axe-core")
    page = open_page(browser, report, "#compare?w=mine,still,50", width=width, dark=dark)
    wait_for_videos(page)
    page.execute_script("document.querySelectorAll('details').forEach((d) => (d.open = true))")
    page.execute_script(AXE.read_text(encoding="utf-8"))
    found = page.execute_async_script("axe.run().then(arguments[0], (error) => arguments[0](String(error)))")
    assert isinstance(found, dict), found
    serious = [
        f"{violation['id']}: {node['html'][:120]} {node['failureSummary'][:160]}"
        for violation in found["violations"]
        if violation["impact"] in ("serious", "critical")
        for node in violation["nodes"]
    ]
    assert serious == []


def test_the_blind_comparison_exports_the_answers(page: Chrome) -> None:
    page.execute_script("localStorage.clear(); document.getElementById('judge-start').click()")
    text = page.execute_script("return document.getElementById('judge-stage').innerText")
    assert not any(name in text for name in ("StreamingT2V", "FreeNoise", "Mine"))
    exported = page.execute_script("""
        let caught = null;
        const make = URL.createObjectURL;
        URL.createObjectURL = (blob) => { caught = blob; return make(blob); };
        for (const word of ["a", "tie", "b"]) document.querySelector(`#judge [data-answer=${word}]`).click();
        document.getElementById("judge-export").click();
        return caught.text();
    """)
    content = json.loads(exported)
    assert content["format"] == "longvideo-bench judgements 1"
    assert [answer["answer"] for answer in content["answers"]] == ["a", "tie", "b"]
    for answer in content["answers"]:
        methods = [answer[side].rpartition("-")[0] for side in "ab"]
        assert len(set(methods)) == 2
        assert "still" not in methods  # Trivial baselines are not judged.
        assert len(answer["a_video"]) == len(answer["b_video"]) == 64
        assert answer["a"].rpartition("-")[2] == answer["b"].rpartition("-")[2]


def test_judging_shortcuts_work_only_while_visible_and_ignore_key_repeat(page: Chrome) -> None:
    page.execute_script("document.getElementById('judge').open = true; localStorage.clear()")
    page.execute_script("document.getElementById('judge-start').click(); scrollTo(0, 0)")
    press = "dispatchEvent(new KeyboardEvent('keydown', {key: 'a', repeat: arguments[0], bubbles: true}))"
    count = "return parseInt(document.getElementById('judge-count').textContent)"
    press = f"document.body.{press}; {count}"
    before = page.execute_script(count)
    assert page.execute_script(press, False) == before
    page.execute_script("document.getElementById('judge-stage').scrollIntoView()")
    assert page.execute_script(press, True) == before
    assert page.execute_script(press, False) == before + 1
    page.execute_script("document.getElementById('judge-undo').click()")
    assert page.execute_script(count) == before


def test_a_link_to_a_frame_seeks_at_any_frame_rate_and_shows_its_model(page: Chrome) -> None:
    wait_for_videos(page)
    page.execute_script("""
        for (const video of pageData.videos) if (pageData.methods[video.method].name !== "mine") video.fps = 24;
        document.querySelector("#methods input[value=mine]").click();
        document.getElementById("prompt").value = "0/0";
        document.getElementById("prompt").dispatchEvent(new Event("change"));
        location.hash = "#compare?v=mine-plain&f=20&k=clip";
    """)
    wait_for_script(page, "return document.querySelector('.player[data-method=mine]') !== null")
    assert page.execute_script("return document.getElementById('said').textContent") == PROMPTS[2].text
    assert page.execute_script("return compareClock.fps") == 24
    assert page.execute_script("return compareClock.time") == pytest.approx(20.5 / FPS, abs=0.5 / 24)


def test_play_restarts_from_the_last_frame(page: Chrome) -> None:
    wait_for_videos(page)
    last = FRAMES - 1
    page.execute_script(
        "document.getElementById('loop').click(); document.getElementById('speed').value = 4;"
        "document.getElementById('speed').dispatchEvent(new Event('change')); compareClock.seek(arguments[0]);",
        last - 8,
    )
    play = "document.getElementById('play').click()"
    page.execute_script(play)
    wait_for_script(page, "return !compareClock.playing")
    assert page.execute_script("return compareClock.frame") == last
    assert page.execute_script(f"{play}; return [compareClock.playing, compareClock.frame]") == [True, 0]


def test_arrow_keys_step_frames_unless_a_form_field_has_focus(page: Chrome) -> None:
    wait_for_videos(page)
    frame = "return compareClock.frame"
    page.find_element("id", "play").click()
    page.find_element("id", "play").click()
    before = page.execute_script("compareClock.seek(10); return compareClock.frame")
    page.find_element("id", "play").send_keys("\ue014")  # arrow right
    assert page.execute_script(frame) == before + 1
    page.find_element("id", "back").send_keys("\ue012")  # arrow left
    assert page.execute_script(frame) == before
    page.execute_script("document.getElementById('pick').open = true")
    page.find_element("id", "speed").send_keys("\ue014")
    assert page.execute_script(frame) == before
    assert page.execute_script("return document.getElementById('speed').value") == "2"


@pytest.mark.usefixtures("blank_figures")
def test_a_drift_report_opens_with_curves(browser: Chrome, run: Store, tmp_path: Path) -> None:
    copy = Store(tmp_path / "run")
    shutil.copytree(run.path, copy.path, ignore=shutil.ignore_patterns("report"))
    page = open_page(browser, write_report(copy, options=ReportOptions(drift="start_end_15")))
    wait_for_videos(page)
    menu = page.execute_script("return [...document.querySelectorAll('#curve option')].map((o) => o.value)")
    assert sorted(menu) == ["clip", "scuts"]
    assert page.execute_script("return document.querySelectorAll('svg.curve').length") == len(METHODS)


def test_undo_shows_the_pair_again(page: Chrome) -> None:
    # Identical videos share a preview, so the prompt is needed to identify a pair.
    files = "[...document.querySelectorAll('#judge-stage video')].map((v) => v.getAttribute('src')).join()"
    seen = f"return {files} + document.getElementById('judge-prompt').textContent"
    answer = "document.querySelector('#judge [data-answer=a]').click();"
    hidden = "return document.getElementById('judge-stage').hidden"
    page.execute_script("localStorage.clear(); document.getElementById('judge-start').click()")
    first = page.execute_script(seen)
    second = page.execute_script(answer + seen)
    assert first != second
    assert page.execute_script("document.getElementById('judge-undo').click();" + seen) == first
    assert page.execute_script(answer + seen) == second
    for _ in range(20):
        if page.execute_script(hidden):
            break
        last = page.execute_script(seen)
        page.execute_script(answer)
    assert page.execute_script(hidden)
    page.execute_script("document.getElementById('judge-undo').click()")
    assert not page.execute_script(hidden)
    assert page.execute_script(seen) == last
    page.execute_script("localStorage.clear()")


def test_answers_from_two_tabs_are_merged(browser: Chrome, report: Path) -> None:
    kept = "return JSON.parse(Object.values(localStorage)[0]).map((answer) => answer.answer)"
    begin = "document.getElementById('judge-start').click()"
    open_page(browser, report).execute_script("localStorage.clear()")
    first, switch = browser.current_window_handle, browser.switch_to
    page = open_page(browser, report)
    page.execute_script(begin)
    switch.new_window("tab")
    try:
        open_page(browser, report).execute_script(f"{begin}; document.querySelector('#judge [data-answer=b]').click()")
        switch.window(first)
        wait_for_script(page, "return localStorage.length === 1")  # Another tab's writes arrive after a delay.
        page.execute_script("document.querySelector('#judge [data-answer=a]').click()")
        assert page.execute_script(kept) == ["b", "a"]
        page.execute_script("document.getElementById('judge-undo').click()")
        assert page.execute_script(kept) == ["b"]
        switch.window(browser.window_handles[1])
        wait_for_script(page, "return localStorage.length === 2")  # The list of undone answers is written last.
        page.execute_script("document.querySelector('#judge [data-answer=tie]').click()")
        assert page.execute_script(kept) == ["b", "tie"]  # the undone one stays undone
    finally:
        switch.window(browser.window_handles[1])
        browser.close()
        switch.window(first)
        page.execute_script("localStorage.clear()")


def test_the_clock_lasts_as_long_as_the_slowest_video(page: Chrome) -> None:
    length = page.execute_script("""
        const clock = new Clock(() => {});
        const items = [8, 24].map((fps) => ({ video: { fps, frames: 96 }, element: document.createElement("video") }));
        clock.show(items);
        return [clock.frames, clock.length];
    """)
    assert length == [288, 12]


def test_a_bundle_unpacked_elsewhere_has_no_dead_link(browser: Chrome, report: Path, tmp_path: Path) -> None:
    with zipfile.ZipFile(report.parent.parent.parent / "run.zip") as bundle:
        bundle.extractall(tmp_path)
    page = open_page(browser, tmp_path / "report" / "index.html")
    wait_for_videos(page)
    assert find_dead_links(page, tmp_path / "report" / "index.html") == []


def test_tables_and_images_are_visible_without_javascript(browser: Chrome, report: Path) -> None:
    browser.execute_cdp_cmd("Emulation.setScriptExecutionDisabled", {"value": True})
    try:
        page = open_page(browser, report)
        body = page.find_element("tag name", "body").text
    finally:
        browser.execute_cdp_cmd("Emulation.setScriptExecutionDisabled", {"value": False})
    assert "StreamingT2V" in body
    assert "Blind comparison" not in body


@pytest.mark.usefixtures("blank_figures")
def test_seeds_above_53_bits_stay_distinct(browser: Chrome, run: Store, tmp_path: Path) -> None:
    copy, seeds = Store(tmp_path / "run"), (2**64 - 2, 2**64 - 1)
    videos = [record for record in run.records() if record.method in METHODS[:2] and record.prompt.id != "rtl"]
    info = replace(run.info(), cells=tuple(f"{r.method}/{r.key}" for r in videos), prompts=PROMPTS[2:], seeds=seeds)
    copy.open(info)
    for record in videos:  # the videos of two prompts become two seeds of one
        seed = seeds[record.prompt.id == "plain"]
        shutil.copy(run.video_path(record), copy.video_path(record))
        copy.save(replace(record, prompt=PROMPTS[2], seed=seed))
    page = open_page(browser, write_report(copy), f"#compare?p=0&s={seeds[1]}")
    wait_for_videos(page)
    chosen = "return document.getElementById('prompt').value"
    assert page.execute_script(chosen) == f"0/{seeds[1]}"
    menu = page.execute_script("return [...document.querySelectorAll('#prompt option')].map((o) => o.value)")
    assert sorted(menu) == [f"0/{seed}" for seed in seeds]
    shown = "return [...document.querySelectorAll('#grid video')].map((v) => v.getAttribute('src'))"
    assert len(page.execute_script(shown)) == 2
