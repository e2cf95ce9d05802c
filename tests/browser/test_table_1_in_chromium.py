"""The page of a run opens with Table 1 and its curves, and plays the videos that follow them."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from bench.reporting import write_report
from bench.store.store import Store
from tests.browser.conftest import FPS, FRAMES, open_page, write_video
from tests.support.curve_runs import describe_run, make_video
from tests.support.sample_run import PROMPTS

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def page_file(tmp_path_factory: pytest.TempPathFactory) -> Path:
    store = Store(tmp_path_factory.mktemp("table-1") / "run")
    methods = ("svd", "dynamicrafter_xl", "a_model_of_the_user_with_a_long_name")
    videos = [make_video(method, error=10.0**number, num_frames=FRAMES) for number, method in enumerate(methods)]
    outliers = zip(PROMPTS[1:], (1.0, 500.0), strict=True)
    videos += [make_video("svd", error=error, num_frames=FRAMES, prompt=prompt) for prompt, error in outliers]
    videos += [make_video(methods[1], num_frames=FRAMES, prompt=prompt) for prompt in PROMPTS[1:]]
    store.open(replace(describe_run(videos), plugins=(), settings={}))
    for number, video in enumerate(videos):
        store.save(write_video(store, replace(video, fps=FPS, height=32, width=32), number))
    return write_report(store)


@pytest.mark.parametrize(
    ("width", "figure"), [(390, "curves-narrow.svg"), (768, "curves-narrow.svg"), (1400, "curves.svg")]
)
def test_no_column_is_cut_off_and_the_curves_suit_the_width(browser, page_file, width, figure):
    page = open_page(browser, page_file, width=width)
    table = page.execute_script("return document.querySelector('.table-1').getBoundingClientRect()")
    answer = page.execute_script("return document.querySelector('#table-1 .answer').getBoundingClientRect()")
    assert answer["top"] < 200
    assert 0 <= table["top"] - answer["bottom"] < 20
    assert "CLIP drift:" not in page.find_element("id", "table-1").text  # The legend is folded.
    assert table["right"] <= width
    visible = page.find_element("css selector", ".table-1").text
    assert "appendix" in visible
    assert page.find_element("css selector", ".table-1 tbody th").size["width"] > 90
    assert "median 0.11" in visible
    assert "1/3 videos" in visible
    source = page.execute_async_script(
        "const image = document.querySelector('.panels img'); image.decode().then(() => arguments[0](image.currentSrc))"
    )
    assert source.endswith(f"/{figure}")
    assert page.get_log("browser") == []


def test_the_videos_play_while_they_are_visible_until_the_user_pauses_them(browser, page_file):
    from selenium.webdriver.support.wait import WebDriverWait

    page = open_page(browser, page_file, width=390)

    def scroll_to(element: str) -> None:
        page.execute_script("document.getElementById(arguments[0]).scrollIntoView()", element)
        page.execute_async_script("requestAnimationFrame(() => requestAnimationFrame(() => setTimeout(arguments[0])))")

    def is_playing(_: object = None) -> bool:
        return page.execute_script("return compareClock.playing")

    assert not is_playing()
    scroll_to("grid")
    WebDriverWait(page, 240).until(is_playing)
    page.execute_script("document.getElementById('play').click()")
    scroll_to("table-1")
    scroll_to("grid")
    assert not is_playing()
