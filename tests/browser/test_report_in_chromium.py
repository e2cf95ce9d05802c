"""Test the report's page in a browser, opened from disk and without a network."""

from __future__ import annotations

import shutil
import zipfile
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.store.store import Store
from tests.browser.conftest import AXE, METHODS, PROMPTS, open_page, skip_or_fail
from tests.support.browser import (
    click,
    find,
    find_dead_links,
    texts,
    wait_for_script,
    wait_for_videos,
)

pytestmark = pytest.mark.slow


if TYPE_CHECKING:
    from selenium.webdriver import Chrome

MORE_COLUMNS = """
    const cell = '<td>1234.5<span class="sign">≈</span></td>';
    document.querySelector("table.scores tbody tr").insertAdjacentHTML("beforeend", cell.repeat(20));
"""

READ_COLUMN = """
const cells = [...arguments[0].tBodies[0].rows].map((row) => row.cells[arguments[1]]).filter(Boolean);
const readWord = (cell) => cell.textContent.trim().toLowerCase().match(/^[a-z]+/)?.[0];
const read = (cell) => (cell.dataset.value ? Number(cell.dataset.value) : readWord(cell));
return cells.filter((cell) => cell.dataset.value !== "").map(read).filter((value) => value !== undefined);
"""
"""A script that returns the numbers of a table's column, or the first words of its texts."""

LONG_TITLE = """
const texts = document.createTreeWalker(document.querySelector("main"), NodeFilter.SHOW_TEXT);
while (texts.nextNode()) {
  const text = texts.currentNode;
  if (text.parentElement.tagName !== "OPTION") text.data = text.data.replace("FreeNoise", "a_long_name_".repeat(8));
}
"""
"""A script that gives a model a title as long as a checkpoint's file name."""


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
    click(page, "#prompt option[value='0/0']")
    assert page.execute_script("return document.getElementById('said').textContent") == PROMPTS[0].text
    assert "pwned" not in page.title
    assert page.execute_script("return document.querySelectorAll('main b').length > 0")
    assert (
        page.execute_script("return [...document.querySelectorAll('th b')].some((b) => b.textContent === 'Mine')")
        is False
    )


def test_every_summary_opens_its_part_and_every_header_sorts_its_column(page: Chrome) -> None:
    for summary in page.find_elements("css selector", "details:not([open], .filmstrips) > summary"):
        click(page, summary)
        assert summary.get_property("parentElement").get_property("open")
    tables = {
        table.find_element("tag name", "thead").text: table for table in page.find_elements("css selector", ".sortable")
    }
    assert len(tables) > 1
    for table in tables.values():
        last_block = table.find_elements("tag name", "tbody")[-1]
        rows = set(last_block.find_elements("tag name", "tr"))
        for column, header in enumerate(table.find_elements("css selector", "thead th")):
            is_descending = header.get_attribute("data-better") == "higher"
            for descending in (is_descending,) if column else (False, True):
                click(page, header.find_element("tag name", "button"))
                values = page.execute_script(READ_COLUMN, table, column)
                assert values == sorted(values, reverse=descending), header.text
        assert table.find_elements("css selector", "[aria-sort]") == [header]
        assert set(last_block.find_elements("tag name", "tr")) == rows  # Trivial baselines stay at the bottom.


@pytest.mark.parametrize("width", [1400, 390])
def test_navigation_links_scroll_to_their_sections(browser: Chrome, report: Path, width: int) -> None:
    page = open_page(browser, report, width=width)
    wait_for_videos(page)
    page.execute_script("document.querySelectorAll('img').forEach((i) => (i.loading = 'eager'))")
    for anchor in page.execute_script(
        "return [...document.querySelectorAll('nav a')].map((a) => a.getAttribute('href'))"
    ):
        if texts(page, f"nav a[href='{anchor}']") == []:
            continue  # A phone has room for only some links.
        find(page, f"nav a[href='{anchor}']").click()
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
    end = "return document.querySelector('table.scores tbody td').getBoundingClientRect().right"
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


@pytest.mark.usefixtures("blank_figures")
def test_a_drift_report_opens_with_curves(browser: Chrome, run: Store, tmp_path: Path) -> None:
    copy = Store(tmp_path / "run")
    shutil.copytree(run.path, copy.path, ignore=shutil.ignore_patterns("report"))
    page = open_page(browser, write_report(copy, options=ReportOptions(drift="start_end_15")))
    wait_for_videos(page)
    menu = page.execute_script("return [...document.querySelectorAll('#curve option')].map((o) => o.value)")
    assert sorted(menu) == ["clip", "scuts"]
    assert page.execute_script("return document.querySelectorAll('svg.curve').length") == len(METHODS)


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
