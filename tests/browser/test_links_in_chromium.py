"""Follow the links of the report's page, from disk and from a server, and go back."""

import json
from dataclasses import replace
from functools import partial
from pathlib import Path
from urllib.parse import parse_qs, urldefrag
from urllib.request import urlopen

import numpy as np
import pandas as pd
import pytest

from bench.reporting.html.transcode import encode_preview, wrap_rgb_frames
from bench.store.file_operations import file_digest
from bench.store.store import Store
from tests.browser.conftest import PROMPTS, STAMPS, open_page, serve, serve_without_videos, write_page
from tests.support.browser import (
    ENTER,
    SPACE,
    act,
    click,
    download,
    find,
    is_in_window,
    press,
    reveal,
    texts,
    wait_for_script,
    wait_for_videos,
    wait_until,
)
from tests.support.series.events import FPS, JOINS, LENGTH, make_jumping_run

pytestmark = pytest.mark.slow

READ_LINKS = """
const links = [...document.querySelectorAll("header a, nav a, main a")];
return links.map((link) => {
  const address = link.getAttribute("href");
  const target = address.startsWith("#") ? address.split("?")[0] : link.pathname.split(".").at(-1);
  const part = link.closest("details[id], section, nav")?.id;
  const isFile = /\\.(csv|md|pdf|tex|txt)$/.test(address);
  const isShown = !link.closest(".filmstrips:not([open]), .narrow-finding");
  return { url: link.href, kind: isShown ? [isFile || part, link.className, target].join() : null };
});
"""
"""A script that lists the links. Those of one kind differ only in their file, video or frame."""

EXPAND_TO_LINK = """
const link = document.querySelectorAll("header a, nav a, main a")[arguments[0]];
for (const details of document.querySelectorAll("details")) if (details.contains(link)) details.open = true;
return link;
"""

READ_TABLE_TOP = "return document.querySelector('#table table').getBoundingClientRect().top"

READ_TOP = """
const link = document.querySelectorAll("header a, nav a, main a")[arguments[0]];
return link.checkVisibility() && [link.getBoundingClientRect().top, link.closest("nav") ? scrollY : 0];
"""


@pytest.fixture(scope="module")
def external(tmp_path_factory):
    """The page of eight external videos that jump every 81 frames. Only some of them have a preview."""
    folder = tmp_path_factory.mktemp("external")
    store = Store(folder / "run")
    info, records = make_jumping_run(JOINS)
    store.open(info)
    for number, record in enumerate(records):
        path = folder / f"{number}.mp4"
        encode_preview(wrap_rgb_frames([np.full((LENGTH, 16, 16, 3), 20 * number, np.uint8)]), path, (16, 16), FPS)
        store.save(replace(record, source=str(path), video_sha256=file_digest(path), video_bytes=path.stat().st_size))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("bench.report_content.sections.preview_selection.PREVIEW_PIXELS", 2 * LENGTH * 16 * 16)
        return write_page(store)


def follow(page, link, downloads):
    """Click a link, assert its effect, and return whether the browser has a way back."""
    address, url = link.get_dom_attribute("href"), link.get_property("href")
    frame, classes = link.get_dom_attribute("data-frame"), set(link.get_property("className").split())
    before, files = page.current_url, set(downloads.iterdir())
    if frame is None:
        link.click()
    else:  # Another mark may cover this one, at the same frame.
        act(page).click(link).perform()
    if frame is not None:
        assert find(page, "#scrub").get_property("value") == frame
        return False
    if classes & {"play", "moment"} or address.endswith(".mkv"):
        if address.endswith(".mkv"):
            (path,) = wait_until(lambda: texts(page, ".playback code"))
            assert Path(path).as_uri() == url
        else:
            wait_for_script(page, "return document.querySelector('.playback video').played.length")
        assert is_in_window(page, find(page, ".playback > *"))
        if texts(page, "#video-dialog button"):
            click(page, "#video-dialog button")
            wait_for_script(page, "return !history.state?.hasDialog")
        return False
    if address.startswith("#compare?"):
        query = parse_qs(address.partition("?")[2])
        loop = wait_for_script(page, "return compareClock.loopRange && [compareClock.loopRange, compareClock.fps]")
        assert loop[0]["from"] == max(0, int(query["f"][0]) - loop[1])
        chosen = find(page, ".filmstrip.chosen")
        assert chosen.get_attribute("data-key") == query["v"][0]
        assert is_in_window(page, find(page, f".player[data-method={chosen.get_attribute('data-method')}] video"))
    elif address.startswith("#"):
        wait_for_script(page, f"return document.getElementById({json.dumps(address[1:])}).open !== false")
        assert is_in_window(page, find(page, f"{address} :is(h1, h2, summary)"))
    else:
        wait_until(lambda: page.current_url == url or set(downloads.iterdir()) - files, url)
        if page.current_url == url and url.endswith(".mp4"):
            wait_for_script(page, "return document.querySelector('video').readyState")
    return page.current_url != before


def is_at(page, index, place):
    return page.execute_script(READ_TOP, index) == pytest.approx(place, abs=1)


@pytest.mark.parametrize("name", ["report", "study", "external"])
def test_every_link_has_a_target_and_back_returns_to_it(browser, request, name, locate, tmp_path):
    page = open_page(browser, locate(request.getfixturevalue(name)), width=1280, height=720)
    page.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allowAndName", "downloadPath": str(tmp_path)})
    links = page.execute_script(READ_LINKS)
    for url in {urldefrag(link["url"]).url for link in links}:
        assert url.startswith(page.current_url[:5])  # A served page cannot open a file on the reader's disk.
        with urlopen(url) as response:
            assert response.read()

    last_of_kind = {link["kind"]: index for index, link in enumerate(links) if link["kind"]}
    assert len(last_of_kind) > 10
    for kind, index in last_of_kind.items():
        link = reveal(page, page.execute_script(EXPAND_TO_LINK, index))
        place = page.execute_script(READ_TOP, index)
        if follow(page, link, tmp_path):
            page.back()
            wait_until(partial(is_at, page, index, place), f"back at {kind}")


def test_a_finding_opens_its_videos_and_frames_which_are_also_in_the_csv_file(browser, external, locate):
    page = open_page(browser, locate(external))
    assert "every 81 frames (8/8)" in find(page, ".lane[data-method=a]").text
    click(page, ".lane[data-method=a]")
    assert texts(page, ".further-finding .said + span") == ["frames 70, 151, 232"] * 8
    assert sorted(name[-5:] for name in texts(page, ".further-finding .file")) == [f"{n}.mp4" for n in range(8)]
    breaks = pd.read_csv(external.parent / "breaks.csv").query("kind == 'model_event'")
    assert breaks.groupby("prompt")["frame"].agg(tuple).tolist() == [JOINS] * 8
    assert texts(page, ".further-finding b") == [f"{label}, in 8 videos" for label in set(breaks["label"])]


def test_a_model_without_failures_opens_its_stagnant_videos(browser, study):
    page = open_page(browser, study)
    click(page, ".lane[data-method=steady]")
    assert texts(page, ".further-finding .file") == ["steady/steady-p1.mkv", "steady/steady-p2.mkv"]
    assert texts(page, ".further-finding .said + span") == ["frame 8"] * 2


def test_a_finding_leads_the_keyboard_to_its_player_and_names_its_frame_also_after_a_reload(browser, study, locate):
    def assert_at_players():
        assert page.switch_to.active_element == find(page, "#play")
        assert is_in_window(page, find(page, "#play"))
        assert is_in_window(page, find(page, ".player[data-method=steady] video"))

    page = open_page(browser, locate(study), width=390, height=400)
    find(page, ".lane[data-method=steady]").send_keys(ENTER)
    link = find(page, ".further-finding a[href^='#compare']")
    link.send_keys(ENTER)
    wait_until(lambda: texts(page, "#around") == ["around frame 8"])
    assert_at_players()
    page.refresh()
    assert texts(page, "#time") == ["4.0 s, frame 8"]
    assert_at_players()
    press(page, SPACE)
    assert page.execute_script("return compareClock.playing")
    page.back()
    wait_until(lambda: page.switch_to.active_element.get_dom_attribute("href"))
    assert is_in_window(page, find(page, ".further-finding a[href^='#compare']"))


def test_back_closes_a_preview_and_leaves_the_page_in_place(browser, study):
    page = open_page(browser, study, height=500)
    click(page, "nav [href='#details']", "#videos summary")
    for close in (page.back, lambda: click(page, "#video-dialog button")):
        click(page, "#videos .play")
        top = page.execute_script("return scrollY")
        close()
        wait_for_script(page, "return !document.querySelector('#video-dialog video') && !history.state?.hasDialog")
        wait_for_script(page, f"return scrollY === {top} && location.hash === '#details'")
    page.back()
    wait_for_script(page, "return !location.hash")


def test_the_dialog_names_the_model_and_the_prompt_of_its_video(browser, report):
    page = open_page(browser, report)
    click(page, "#videos summary")
    names = set()
    for link in page.find_elements("css selector", "#videos .play")[::3]:
        click(page, link)
        names.add(tuple(texts(page, "#video-names > *")))
        click(page, "#video-dialog button")
        wait_for_script(page, "return !history.state?.hasDialog")
    assert {model.removesuffix(" †") for model, _ in names} == {stamp.title for stamp in STAMPS.values()}
    assert {prompt for _, prompt in names} == {PROMPTS[0].text}


def test_back_from_a_video_keeps_the_order_of_a_sorted_table(browser, external):
    page = open_page(browser, external, "#videos")
    unsorted = texts(page, "#videos tbody th")
    click(page, *["#videos thead button"] * 2)
    order = texts(page, "#videos tbody th")
    assert order != unsorted
    click(page, page.find_element("link text", "original"))
    wait_until(lambda: page.current_url.endswith(".mp4"))
    page.back()
    wait_until(lambda: texts(page, "#videos tbody th"))
    assert texts(page, "#videos tbody th") == order
    assert find(page, "#videos [aria-sort]").get_attribute("aria-sort") == "descending"
    assert page.switch_to.active_element.text == "original"


def test_back_twice_returns_to_the_sorted_table_and_no_video_plays_out_of_sight(browser, study, locate):
    page = open_page(browser, locate(study), width=1280, height=500)
    find(page, "nav [href='#table']").click()
    click(page, *["#table thead th:nth-child(2) button"] * 2)
    order, top = texts(page, "#table tbody th"), page.execute_script(READ_TABLE_TOP)
    find(page, "nav [href='#scorecard']").click()
    click(page, ".lane[data-method=steady]", ".further-finding a[href^='#compare']")
    wait_for_script(page, "return compareClock.playing")
    page.back()
    page.back()
    wait_until(lambda: page.execute_script(READ_TABLE_TOP) == pytest.approx(top, abs=1))
    assert texts(page, "#table tbody th") == order
    wait_for_script(page, "return !compareClock.playing")

    click(page, ".lane[data-method=blurry]", "#failures-blurry .play")
    wait_for_script(page, "return document.querySelector('.playback video').played.length")
    page.execute_script("document.querySelector('.playback video').loop = true")
    find(page, "nav [href='#details']").click()
    wait_for_script(page, "return document.querySelector('.playback video').paused")


def test_the_served_players_and_clips_offer_a_retry(browser, study, tmp_path):
    with serve_without_videos(study, tmp_path) as (url, add_videos):
        page = open_page(browser, url)
        click(page, ".lane[data-method=blurry]", "#failures-blurry .play")
        wait_until(lambda: texts(page, ".retry") == ["Retry"] * 2)
        wait_for_script(page, "return [...document.querySelectorAll('#grid video')].every((video) => video.error)")
        add_videos()
        click(page, ".playback .retry")
        wait_for_script(page, "return document.querySelector('.playback video').played.length")
        click(page, "#compare .retry")
        wait_for_videos(page)
        assert texts(page, ".retry") == []


def test_a_served_page_downloads_its_markdown_table(browser, table_1_page, tmp_path):
    with serve(table_1_page) as url:
        page = open_page(browser, url)
        with download(page, tmp_path / "table.md"):
            click(page, page.find_element("link text", "Markdown"))
    assert (tmp_path / "table.md").read_bytes() == (table_1_page.parent / "table1.md").read_bytes()
