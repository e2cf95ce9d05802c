"""Test the scorecard, the filmstrips and the sorted table in a browser."""

from dataclasses import replace

import pytest

from bench.reporting import write_report
from bench.store.records import StoredScore
from bench.store.store import Store
from tests.browser.conftest import AXE, open_page, skip_or_fail
from tests.support.browser import center, find_dead_links, texts, wait_for_videos
from tests.support.sample_run import FPS, NUM_FRAMES, write_video
from tests.support.stable_runs import stability_run, stability_scores

pytestmark = pytest.mark.slow


VIDEOS = {
    "blurry": [stability_scores(3.0), stability_scores(6.0)],
    "steady": [stability_scores(), stability_scores(stagnation=4.0)],
    "garish": [stability_scores(8.0, "oversaturation")] * 2,
}
CUT_FRAME = 20
BLURRY = ".filmstrips[open] .filmstrip[data-method=blurry]"
PLAYER_TIMES = "return [...document.querySelectorAll('#grid video')].map((video) => video.currentTime)"


@pytest.fixture(scope="module")
def index(tmp_path_factory):
    store = Store(tmp_path_factory.mktemp("stability") / "run")
    info, records = stability_run(VIDEOS)
    store.open(info)
    cut = {"scuts": StoredScore(1.0, series={"cuts": [float(CUT_FRAME)]}, version="1")}
    for record in records:
        store.save(
            write_video(store, replace(record, scores=record.scores | cut) if record.method == "blurry" else record)
        )
    return write_report(store)


@pytest.mark.parametrize("width", [1400, 820, 390])
def test_the_first_screen_names_the_best_and_the_worst_model_and_when_it_fails(browser, index, width):
    page = open_page(browser, index, width=width)
    assert texts(page, ".model .who") == ["Steady", "Garish", "Blurry"]
    assert texts(page, ".model [data-header=Faulty]") == ["0/2", "2/2", "2/2"]
    assert texts(page, ".model [data-header^=Mean]") == ["≥ 12.0 s", "8.0 s", "4.5 s"]
    assert texts(page, ".model .finding") == ["stagnant 1/2", "oversaturation 2/2", "blur 2/2"]
    assert page.execute_script("return document.querySelector('.lanes').getBoundingClientRect().bottom") < 550
    assert page.execute_script("return document.documentElement.scrollWidth") <= width


@pytest.mark.parametrize("width", [1400, 390])
def test_a_much_longer_video_runs_off_the_time_axis_and_says_so(browser, tmp_path, blank_figures, width):
    store = Store(tmp_path / "run")
    info, records = stability_run(VIDEOS | {"long": [stability_scores(num_frames=480)]})
    store.open(replace(info, settings={}))  # The run prescribes no length.
    for record in records:
        store.save(replace(record, video_bytes=1, num_frames=480 if record.method == "long" else NUM_FRAMES))
    page = open_page(browser, write_report(store), width=width)
    assert texts(page, ".axis span")[-1] == "14 s"
    assert texts(page, ".continues") == ["continues to 240 s →"]
    assert page.execute_script("return document.documentElement.scrollWidth") <= width


def test_the_players_open_on_the_last_frame_and_a_click_on_a_frame_seeks_them_all(browser, index):
    page = open_page(browser, index)
    wait_for_videos(page)
    assert page.execute_script(PLAYER_TIMES) == pytest.approx([(NUM_FRAMES - 0.5) / FPS] * 3)
    for selector, frame in ((".frames a:nth-child(4)", 9), (".onset", 6), (".jump", CUT_FRAME)):
        link = page.find_element("css selector", f"{BLURRY} {selector}")
        page.execute_script("arguments[0].scrollIntoView({block: 'center'})", link)
        link.click()
        assert page.execute_script(PLAYER_TIMES) == pytest.approx([(frame + 0.5) / FPS] * 3)


@pytest.mark.parametrize("width", [1400, 390])
def test_the_onset_is_marked_under_the_frame_at_which_it_happens(browser, index, width):
    page = open_page(browser, index, width=width)
    onset, frame = center(page, f"{BLURRY} .onset"), center(page, f"{BLURRY} .frames a[data-frame='6']")
    assert onset == pytest.approx(frame, abs=0.02 * width)


def test_the_filmstrips_follow_the_prompt_selector(browser, index):
    page = open_page(browser, index)
    assert texts(page, "#prompt option") == ["Prompt number 0", "Prompt number 1"]
    assert texts(page, ".filmstrip .more") == ["no failure found", "oversaturation after 8.0 s", "blur after 3.0 s"]
    page.find_element("css selector", "#prompt option[value='1/0']").click()
    assert texts(page, ".filmstrip .more")[::2] == ["stagnant after 4.0 s", "blur after 6.0 s"]


def test_the_table_is_sorted_by_time_to_failure_and_explains_its_columns(browser, index):
    page = open_page(browser, index)
    assert texts(page, "table.scores tbody th") == ["Steady", "Garish", "Blurry"]
    heads = page.find_elements("css selector", "table.scores th[data-better]:not(.text)")
    assert heads[0].get_attribute("title").startswith("Seconds until")
    page.execute_script("arguments[0].querySelector('button').click()", heads[3])
    assert texts(page, "table.scores tbody th")[-1] == "Steady"


def test_without_scripts_every_prompt_has_filmstrips_that_link_into_the_videos(browser, index):
    browser.execute_cdp_cmd("Emulation.setScriptExecutionDisabled", {"value": True})
    try:
        page = open_page(browser, index)
        assert len(texts(page, ".filmstrip")) == 3
        page.find_element("css selector", ".filmstrips:not([open]) summary").click()
        assert len(texts(page, ".filmstrip")) == 6
        assert page.find_element("css selector", f"{BLURRY} .onset").get_attribute("href").endswith(".mp4#t=3.00")
    finally:
        browser.execute_cdp_cmd("Emulation.setScriptExecutionDisabled", {"value": False})


@pytest.mark.parametrize("dark", [False, True])
def test_no_link_is_dead_and_axe_finds_nothing_serious(browser, index, dark):
    if not AXE.is_file():
        skip_or_fail("axe-core")
    page = open_page(browser, index, dark=dark)
    assert find_dead_links(page, index) == []
    page.execute_script(AXE.read_text(encoding="utf-8"))
    violations = page.execute_async_script("axe.run().then(arguments[0])")["violations"]
    serious = [violation for violation in violations if violation["impact"] in ("serious", "critical")]
    assert [(one["id"], node["html"][:120]) for one in serious for node in one["nodes"]] == []
