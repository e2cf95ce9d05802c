"""Test in a browser that a model's row opens its failures, and that each plays from just before it happens."""

import select
import socket
from dataclasses import replace

import pytest

from bench.config.prompt import Prompt
from bench.reporting import write_report
from bench.store.store import Store
from tests.browser.conftest import open_page
from tests.support.browser import ESCAPE, click, find, press, texts, wait_for_script
from tests.support.sample_run import write_video
from tests.support.stable_runs import stability_run, stability_scores

pytestmark = pytest.mark.slow

VIDEOS = {"blurry": [stability_scores(5.0), stability_scores(8.0, "noise")], "steady": [stability_scores()] * 2}

IS_CLICKABLE = """
arguments[0].scrollIntoView({ block: "center", inline: "end" });
const box = arguments[0].getBoundingClientRect();
return document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2) === arguments[0];
"""


@pytest.fixture(scope="module")
def index(tmp_path_factory):
    """The page of a run with short prompts, in which only the first failure is within the limit for evidence."""
    store = Store(tmp_path_factory.mktemp("evidence") / "run")
    info, records = stability_run(VIDEOS)
    prompts = {prompt.id: Prompt(prompt.id, prompt.id) for prompt in info.prompts}
    store.open(replace(info, prompts=tuple(prompts.values())))
    for record in records:
        store.save(write_video(store, replace(record, prompt=prompts[record.prompt.id])))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("bench.report_content.sections.failed_videos.EVIDENCE_PIXELS", 0)
        return write_report(store)


def wait_for_playback(page):
    """Return the time at which the only player started, and the length of its video."""
    script = """
        const [video, other] = document.querySelectorAll(".playback video");
        return !other && video.played.length && [video.played.start(0), video.duration];
    """
    return wait_for_script(page, script)


@pytest.mark.parametrize("width", [1400, 390])
def test_a_row_opens_its_failures_with_cause_time_file_and_frames(browser, index, width):
    page = open_page(browser, index, width=width)
    assert texts(page, ".failures li") == []
    click(page, ".lane[data-method=blurry]")
    assert texts(page, ".failures b") == ["blur at 5.0 s", "noise at 8.0 s"]
    assert texts(page, ".failures .file") == ["blurry/blurry-p0.mkv", "blurry/blurry-p1.mkv"]
    assert texts(page, ".stills span") == ["opening", "before, 2.0 s", "failure, 5.0 s", "after, 8.0 s"]
    wait_for_script(page, "return [...document.querySelectorAll('.stills img')].every((image) => image.naturalWidth)")
    assert page.execute_script("return document.documentElement.scrollWidth") <= width


def test_a_failure_plays_from_just_before_it_with_or_without_a_clip(browser, index, locate):
    page = open_page(browser, locate(index), "#failures-blurry")
    click(page, "[data-key=blurry-p0] .play")
    assert wait_for_playback(page) == pytest.approx([0, 6.5])  # The clip has the frames from 2 s to 8 s.
    click(page, "[data-key=blurry-p1] .play")
    assert wait_for_playback(page) == pytest.approx([5, 12])


@pytest.mark.parametrize("width", [1280, 390])
def test_the_list_of_videos_has_low_rows_and_a_large_player(browser, study, locate, width):
    page = open_page(browser, locate(study), "#videos", width=width)
    assert max(row.size["height"] for row in page.find_elements("css selector", "#videos tr")) < 130
    click(page, "#videos a.bad")
    assert wait_for_playback(page) == pytest.approx([2, 12])
    assert find(page, ".playback video").size["width"] > min(700, 0.8 * width)
    press(page, ESCAPE)
    wait_for_script(page, "return !document.querySelector('.playback')")
    click(page, "#videos .clamped")
    assert find(page, "#videos tbody tr").size["height"] > 300


@pytest.mark.parametrize("width", [1400, 390])
def test_no_filmstrip_covers_a_link_in_the_list_of_videos(browser, index, width):
    page = open_page(browser, index, "#videos", width=width)
    page.execute_script("document.querySelectorAll('img').forEach((image) => (image.loading = 'eager'))")
    wait_for_script(page, "return [...document.querySelectorAll('#videos img')].every((image) => image.naturalWidth)")
    links = page.find_elements("css selector", "#videos td a")
    assert len(links) == 10
    assert [link.text for link in links if not page.execute_script(IS_CLICKABLE, link)] == []


def test_a_public_video_is_requested_only_after_a_click(browser, tmp_path, blank_figures):
    with socket.create_server(("127.0.0.1", 0)) as server:
        url = f"https://127.0.0.1:{server.getsockname()[1]}/blurry/0.mp4"
        store = Store(tmp_path / "run")
        info, records = stability_run(VIDEOS)
        store.open(info)
        for record in records:
            store.save(replace(record, source="0.mp4", video_bytes=1, extra={"public_url": url}))
        page = open_page(browser, write_report(store), "#failures-blurry")
        assert texts(page, ".failures .file") == ["blurry/0.mp4"] * 2
        assert select.select([server], [], [], 1) == ([], [], [])

        click(page, "[data-key=blurry-p1] .play")
        assert page.find_element("css selector", ".playback video").get_attribute("src") == f"{url}#t=5.00"
        server.settimeout(60)
        connection, _ = server.accept()
        connection.close()
    wait_for_script(page, "return document.querySelector('.playback').textContent.includes('unavailable')")
