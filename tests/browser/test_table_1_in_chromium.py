"""The page of a run opens with Table 1 and its curves, and plays the videos that follow them."""

import re
from dataclasses import replace

import pytest

from bench import compare
from bench.reporting import write_report
from bench.reporting.terminal.report_summary import format_run_summary
from bench.store.store import Store
from tests.browser.conftest import FPS, FRAMES, open_page, write_video
from tests.support.browser import click, find, texts, wait_for_script
from tests.support.curve_runs import describe_run, make_video
from tests.support.table_1 import TERMINAL, find_row

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("width", "figure"), [(390, "curves-narrow.svg"), (768, "curves-narrow.svg"), (1400, "curves.svg")]
)
def test_no_column_is_cut_off_and_the_curves_suit_the_width(browser, table_1_page, width, figure):
    page = open_page(browser, table_1_page, width=width)
    table = page.execute_script("return document.querySelector('.table1').getBoundingClientRect()")
    answer = page.execute_script("return document.querySelector('#table-1 .answer').getBoundingClientRect()")
    assert answer["top"] < 200
    assert 0 <= table["top"] - answer["bottom"] < 20
    assert table["right"] <= width
    visible = page.find_element("css selector", ".table1").text
    assert page.find_element("css selector", ".table1 tbody th").size["width"] > 90
    assert "median 1.00" in visible
    assert "1/3 videos" in visible
    source = page.execute_async_script(
        "const image = [...document.querySelectorAll('.panels img')].find((own) => own.checkVisibility());"
        "image.decode().then(() => arguments[0](image.currentSrc))"
    )
    assert source.endswith(f"/{figure}")
    assert page.get_log("browser") == []


def test_the_videos_play_while_they_are_visible_until_the_user_pauses_them(browser, table_1_page):
    from selenium.webdriver.support.wait import WebDriverWait

    page = open_page(browser, table_1_page, width=390)

    def scroll_to(element: str) -> None:
        page.execute_script("document.getElementById(arguments[0]).scrollIntoView()", element)
        page.execute_async_script("requestAnimationFrame(() => requestAnimationFrame(() => setTimeout(arguments[0])))")

    def is_playing(_: object = None) -> bool:
        return page.execute_script("return compareClock.playing")

    assert not is_playing()
    scroll_to("grid")
    WebDriverWait(page, 240).until(is_playing)
    click(page, "#play")
    scroll_to("table-1")
    scroll_to("grid")
    assert not is_playing()


@pytest.mark.parametrize(("error", "number"), [(5.2, "5.20"), (6.625, "6.62")])
def test_every_output_has_the_ranked_mawe_with_the_same_digits(browser, tmp_path, blank_figures, error, number):
    store = Store(tmp_path / "run")
    videos = [make_video("ours", error=error, num_frames=FRAMES), make_video("theirs", error=50.0, num_frames=FRAMES)]
    store.open(replace(describe_run(videos), plugins=(), settings={}))
    for index, video in enumerate(videos):
        store.save(write_video(store, replace(video, fps=FPS, height=32, width=32), index))
    index = write_report(store)
    page = open_page(browser, index, width=1400)

    assert find_row(format_run_summary(store, TERMINAL), "Ours").split()[1] == f"{number}*"
    assert texts(page, ".table1 [data-key=ours] .mean")[0] == number
    assert texts(page, ".player[data-method=ours] p") == [f"MAWE {number}"]
    latex = (index.parent / "table1.tex").read_text(encoding="utf-8")
    assert find_row(latex, "Ours").startswith(rf"Ours & \textbf{{{number}}}")
    comparison = repr(compare(f"{store.path}:theirs", f"{store.path}:ours"))
    assert re.findall(r"(?m)^MAWE ↓ +50.00 +(\S+)", comparison) == [number, number]


def test_the_videos_of_a_row_line_up_below_titles_of_any_length(browser, table_1_page):
    page = open_page(browser, table_1_page, width=900)
    titles, videos = (page.find_elements("css selector", f".player {tag}") for tag in ("h3", "video"))
    assert len({title.size["height"] for title in titles}) == 2
    assert len({video.location["y"] for video in videos}) == 1


def test_the_play_button_draws_its_icon(browser, table_1_page):
    page = open_page(browser, table_1_page, width=1400)
    button = page.find_element("id", "play")
    icons = {}
    for action in ("play", "pause"):  # The browser outlives this test, and must not keep playing.
        page.execute_script(f"document.getElementById('back').click(); compareClock.{action}()")
        page.execute_script("compareClock.onFrame(0)")
        (icon,) = [path for path in button.find_elements("tag name", "path") if path.is_displayed()]
        icons[button.get_attribute("aria-label")] = icon.get_attribute("class")
    assert icons == {"Play": "to-play", "Pause": "to-pause"}
    assert button.get_attribute("textContent").strip() == ""


def test_the_slider_names_a_model_that_lacks_the_prompt(browser, table_1_page):
    page = open_page(browser, table_1_page)
    click(page, "#wipe-box summary", "#wipe-a option[value^=a_model]")
    wait_for_script(page, "return document.querySelectorAll('#wipe video').length === 2")
    assert find(page, "#wipe-note").text == ""
    click(page, "#prompt option:last-child")
    assert find(page, "#wipe-note").text == f"{find(page, '#wipe-a option:checked').text} has no video of this prompt."
