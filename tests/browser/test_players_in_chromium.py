"""Operate the synchronized players and their slider with real clicks and keys."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import pytest

from tests.browser.conftest import FPS, FRAMES, METHODS, PROMPTS, open_page
from tests.support.browser import (
    END,
    HOME,
    LEFT,
    RIGHT,
    SPACE,
    click,
    drag,
    find,
    press,
    read_settled_times,
    reveal,
    texts,
    wait_for_script,
    wait_for_videos,
)

if TYPE_CHECKING:
    from selenium.webdriver import Chrome

pytestmark = pytest.mark.slow

IS_PLAYING = "return [...document.querySelectorAll('#grid video')].some((video) => !video.paused)"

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
const createPlayer = () => Object.assign(document.createElement("div"), {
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


@pytest.fixture
def players(browser, report, locate):
    page = open_page(browser, locate(report))
    wait_for_videos(page)
    return page


def read_frame(page):
    """Return the frame at which all players have stopped, after checking that the seek bar and the time name it."""
    times = read_settled_times(page, "#compare video")
    frame = int(find(page, "#scrub").get_property("value"))
    assert times == pytest.approx([(frame + 0.5) / FPS] * len(times))
    seconds, named_frame = find(page, "#time").text.split(" s, frame ")
    assert float(seconds) == pytest.approx(frame / FPS, abs=0.051)
    assert int(named_frame) == frame
    assert not page.execute_script(IS_PLAYING)
    return frame


def list_models(page):
    return [player.get_attribute("data-method") for player in page.find_elements("css selector", ".player")]


def test_the_seek_bar_takes_clicks_drags_and_keys(players):
    drag(players, "#scrub", 0.25)
    assert read_frame(players) == pytest.approx(FRAMES / 4, abs=1)
    click(players, "#play")
    drag(players, "#scrub", 0.1, 0.4, 0.75)
    frame = read_frame(players)
    assert frame == pytest.approx(3 * FRAMES / 4, abs=1)
    assert players.current_url.endswith(f"f={frame}")
    for key, expected in ((LEFT, frame - 1), (END, FRAMES - 1), (HOME, 0), (RIGHT, 1)):
        press(players, key)
        assert read_frame(players) == expected
    press(players, SPACE)
    wait_for_script(players, IS_PLAYING)


def test_after_a_pause_all_players_show_the_frame_of_the_clock(players):
    click(players, "#pick summary", "#speed option[value='4']", "#play")
    wait_for_script(players, "return compareClock.frame > 4")
    assert find(players, "#grid video").get_property("playbackRate") == pytest.approx(4, rel=0.11)
    click(players, "#play")
    read_frame(players)


def test_buttons_keys_and_curves_select_a_frame(players):
    drag(players, "svg.curve", 0.51)
    assert read_frame(players) == FRAMES // 2
    assert players.current_url.endswith(f"f={FRAMES // 2}")
    drag(players, "svg.curve", 31.7 / FRAMES)
    assert read_frame(players) == 32  # A seam attracts the click.
    click(players, "#forth", "#forth", "#back")
    assert read_frame(players) == 33
    press(players, LEFT, LEFT, RIGHT)
    assert read_frame(players) == 32
    click(players, "#pick summary")
    find(players, "#speed").send_keys(RIGHT)
    assert (read_frame(players), find(players, "#speed").get_property("value")) == (32, "2")


def test_without_the_loop_playback_ends_on_the_last_frame_and_restarts_from_the_first(players):
    click(players, "#pick summary", "#loop", "#back", "#back", "#play")
    wait_for_script(players, "return !compareClock.playing")
    assert read_frame(players) == FRAMES - 1
    click(players, "#speed option[value='0.25']", "#play")
    wait_for_script(players, "return compareClock.playing && compareClock.frame < 24")


def test_space_scrolls_the_first_screen_and_plays_only_the_players_in_view(browser, study):
    page = open_page(browser, study, height=700)
    wait_for_videos(page)
    assert find(page, "#compare").location["y"] < 700 < find(page, "#grid").location["y"]
    press(page, SPACE)
    assert not page.execute_script("return compareClock.playing")
    wait_for_script(page, "return scrollY > 0")

    page = open_page(browser, study, height=700)
    click(page, ".filmstrips[open] .frames a")
    reveal(page, "#grid")
    press(page, SPACE)
    wait_for_script(page, IS_PLAYING)
    press(page, SPACE)
    assert not page.execute_script(IS_PLAYING)


def test_the_chosen_prompt_models_curve_and_slider_survive_a_reload(players):
    def read_view():
        dividers = [
            video.value_of_css_property("clip-path") for video in players.find_elements("css selector", "#wipe video")
        ]
        prompt = find(players, "#prompt option:checked").text
        return prompt, list_models(players), texts(players, ".player p"), dividers, read_frame(players)

    click(players, "#prompt option[value='2/0']", "#back", "#pick summary", "#curve option[value=scuts]")
    click(players, "#wipe-box summary", "#wipe-a option[value=still]", "#wipe-b option[value=mine]")
    drag(players, "#wipe", 0.2, 0.75)
    assert find(players, "#edge").get_property("value") == "75"
    find(players, "#edge").send_keys(HOME)
    click(players, "#methods [value=freenoise]", "#methods [value=streaming_t2v]")
    view = (PROMPTS[2].text, ["mine", "still"], ["SCuts 2.00", "SCuts 3.00"], ["none", "inset(0px 100% 0px 0px)"], 46)
    assert read_view() == view
    players.refresh()
    assert read_view() == view


def test_the_slider_shows_the_two_chosen_models(page):
    click(page, "#wipe-box summary", "#wipe-a option[value=still]", "#wipe-b option[value=mine]")
    sources = [find(page, f".player[data-method={name}] video").get_attribute("src") for name in ("mine", "still")]
    assert [video.get_attribute("src") for video in page.find_elements("css selector", "#wipe video")] == sources


def test_a_click_shows_the_whole_prompt(browser, study):
    page = open_page(browser, study, width=390)
    height = find(page, "#said").size["height"]
    click(page, "#said")
    assert find(page, "#said").size["height"] > 3 * height


def test_videos_play_within_one_frame_of_each_other_and_rarely_change_their_speed(page: Chrome) -> None:
    wait_for_videos(page)
    page.execute_script(COUNT_SPEED_WRITES)
    click(page, "#play")
    wait_for_script(page, "return compareClock.frame > 4")
    for _ in range(10):
        times = page.execute_async_script(AS_DRAWN)
        assert len(times) == len(METHODS)
        assert max(times) - min(times) <= 1 / FPS, times
        time.sleep(0.1)
    counts = wait_for_script(page, "return counts.synchronizations > 200 && counts")
    assert counts["writes"] < counts["synchronizations"] / 5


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


def test_the_clock_lasts_as_long_as_the_slowest_video(page: Chrome) -> None:
    length = page.execute_script("""
        const clock = new Clock(() => {});
        const items = [8, 24].map((fps) => ({ video: { fps, frames: 96 }, element: document.createElement("video") }));
        clock.show(items);
        return [clock.frames, clock.length];
    """)
    assert length == [288, 12]


def test_the_key_names_the_marks_that_the_curves_have(page: Chrome) -> None:
    assert texts(page, "#curve-key li") == ["shared first chunk", "seam between chunks", "cut, jump or other break"]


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


def test_the_players_pause_behind_the_play_bar_of_a_phone(browser, study):
    page = open_page(browser, study, width=390, height=400)
    wait_for_videos(page)
    click(page, "#play")
    reveal(page, "#grid video")
    wait_for_script(page, IS_PLAYING)
    page.execute_script(
        "const findBottom = (selector) => document.querySelector(selector).getBoundingClientRect().bottom;"
        "for (const _ of [1, 2]) scrollBy(0, findBottom('#grid video') - findBottom('.clock'));"
    )
    wait_for_script(page, "return compareClock.isSuspended")
