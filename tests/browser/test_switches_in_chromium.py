"""Test how the page shows prompt switches, recoveries, borderline verdicts and broken videos."""

from dataclasses import replace

import pytest

from bench.config.prompt import Prompt
from bench.reporting import write_report
from bench.store.store import Store
from generators.api import TextChange
from tests.browser.conftest import open_page
from tests.support.browser import center, texts, wait_for_videos
from tests.support.sample_run import FPS, write_video
from tests.support.stable_runs import stability_run, stability_scores

pytestmark = pytest.mark.slow

CHANGES = (TextChange(8, "<b>dusk</b>"), TextChange(16, "a city"))
PROMPT = Prompt("p0", "noon", changes=CHANGES, cuts=(17,), exact_switches=(9, 17))


def change_degradation(scores, **changes):
    return {**scores, "degradation": replace(scores["degradation"], **changes)}


@pytest.fixture(scope="module")
def index(tmp_path_factory):
    failing = stability_scores(2.0)
    series = {**failing["degradation"].series, "degraded": [float(4 <= frame < 14) for frame in range(24)]}
    series["fps"] = [FPS]
    clean = stability_scores()
    videos = {
        "recovers": [change_degradation(failing, series=series)],
        "close": [change_degradation(clean, value=1.4, parts={**clean["degradation"].parts, "notes": "bars"})],
        "black": [clean],
    }
    info, records = stability_run(videos)
    store = Store(tmp_path_factory.mktemp("switches") / "run")
    store.open(replace(info, prompts=(PROMPT,)))
    for record in records:
        store.save(write_video(store, replace(record, prompt=PROMPT, broken="blank" * (record.method == "black"))))
    return write_report(store)


def test_the_player_shows_the_prompt_that_applies_to_the_current_frame(browser, index):
    page = open_page(browser, index)
    wait_for_videos(page)
    assert texts(page, "#active") == ["Prompt 3 of 3 a city"]
    page.find_elements("css selector", ".schedule a")[1].click()
    assert page.execute_script("return compareClock.frame") == 9
    assert texts(page, "#active") == ["Prompt 2 of 3 <b>dusk</b>"]
    page.find_element("id", "back").click()
    assert texts(page, "#active") == ["Prompt 1 of 3 noon"]
    assert texts(page, ".schedule .active > span") == ["noon"]
    assert texts(page, "#segments thead th")[1:] == ["0–4 s ↓", "4–8 s ↓", "8–12 s ↓"]


def test_the_track_marks_switches_and_ends_the_degraded_span_at_the_recovery(browser, index):
    page = open_page(browser, index)
    selector = ".filmstrip[data-method=recovers] .track"
    track, span = (page.find_element("css selector", selector + part).rect for part in ("", " .degraded"))
    positions = span["x"], span["x"] + span["width"], center(page, f"{selector} .switch")
    assert [23 * (x - track["x"]) / track["width"] for x in positions] == pytest.approx([4, 14, 9], abs=0.1)


def test_each_filmstrip_states_its_verdict(browser, index):
    page = open_page(browser, index)
    assert {name: texts(page, f".filmstrip[data-method={name}] .more") for name in ("recovers", "close", "black")} == {
        "recovers": ["blur after 2.0 s", "recovers at 7.0 s"],
        "close": [
            "no failure found (borderline)",
            "Note: bars at the border are left out of degradation, stable time and stagnation.",
        ],
        "black": ["broken from the start (blank)"],
    }
    assert (index.parent / "breaks.csv").read_text().count(",broken,") == 1
