"""Print the report's page, and read the PDF."""

import base64
import re
import shutil
import subprocess
from dataclasses import replace
from itertools import pairwise
from xml.etree import ElementTree

import pytest

from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.store.records import StoredScore
from metrics.api import MetricInfo
from tests.browser.conftest import open_page, skip_or_fail, write_page
from tests.support import stores
from tests.support.browser import click, find, texts, wait_for_script

pytestmark = pytest.mark.slow

PIXELS_PER_POINT = 96 / 72
MODELS = [f"model{number:02}" for number in range(30)]
METRICS = [
    MetricInfo(f"metric{letter}", f"Consistency{letter.upper()}", "unit", "higher", "1") for letter in "abcdefghi"
]


def print_pages(page, folder):
    """Print as the browser's dialog does, and return the XML of each page's texts and images, with sizes in points."""
    if shutil.which("pdftohtml") is None:
        skip_or_fail("pdftohtml")
    pdf = page.execute_cdp_cmd("Page.printToPDF", {"preferCSSPageSize": True})
    (folder / "page.pdf").write_bytes(base64.b64decode(pdf["data"]))
    command = ["pdftohtml", "-xml", "-stdout", "-i", "-zoom", "1", "-noroundcoord", "page.pdf"]
    output = subprocess.run(command, cwd=folder, capture_output=True, check=True).stdout
    return ElementTree.fromstring(output).findall("page")


def read_text(*sheets):
    """Return the text that lies entirely on the paper."""
    words = []
    for sheet in sheets:
        for text in sheet.iter("text"):
            if float(text.get("left")) + float(text.get("width")) <= float(sheet.get("width")):
                words += "".join(text.itertext()).split()
    return " ".join(words)


def find_text(sheets, wanted):
    return next(text for sheet in sheets for text in sheet.iter("text") if wanted in "".join(text.itertext()))


def read_font_pixels(sheets, wanted):
    sizes = {font.get("id"): float(font.get("size")) for sheet in sheets for font in sheet.iter("fontspec")}
    return sizes[find_text(sheets, wanted).get("font")] * PIXELS_PER_POINT


def test_the_scorecard_is_printed_with_its_closed_rows_and_the_failures_of_open_ones(browser, study, tmp_path):
    page = open_page(browser, study)
    printed = read_text(*print_pages(page, tmp_path))
    assert texts(page, ".model .finding") == ["stagnant 2/3", "blur 3/3"]
    assert [cell for cell in texts(page, ".model :is(.who, .mean, .finding)") if cell not in printed] == []
    assert "Play from" not in printed
    click(page, ".lane[data-method=blurry]")
    assert read_text(*print_pages(page, tmp_path)).count("Play from") == 3


@pytest.mark.usefixtures("blank_figures")
def test_a_wide_and_long_table_is_printed_with_all_cells_and_their_headers(browser, tmp_path):
    info = replace(stores.info("run", MODELS), metrics=tuple(METRICS))
    store = stores.run(tmp_path / "run", info, {})
    for row, model in enumerate(MODELS):
        scores = {
            metric.name: StoredScore(1000.0 * (column + 1) + row, version="1") for column, metric in enumerate(METRICS)
        }
        for prompt in info.prompts:
            store.save(stores.record(model, prompt, 0.0, scores=scores))
    options = ReportOptions(baseline=MODELS[0], metrics=",".join(metric.name for metric in METRICS))
    report = write_report(store, options=options)

    for width in (1400, 390):
        page = open_page(browser, report, width=width)
        sheets = print_pages(page, tmp_path)
        assert read_font_pixels(sheets, "9029") >= 12
        words = read_text(*sheets).split()
        for column, metric in enumerate(METRICS, start=1):
            assert f"Δ {metric.title}" in " ".join(words)
            for row in range(len(MODELS)):
                cell = rf"\b{1000 * column + row}\b"
                found = [text for text in map(read_text, sheets) if re.search(cell, text)]
                assert found
                assert all(metric.title in text and f"Model{row:02}" in text for text in found)
        assert len(texts(page, "#ablation table")) == 1
        assert not page.find_elements("css selector", ".printed")


def test_table_1_is_printed_with_legible_means(browser, table_1_page, tmp_path):
    page = open_page(browser, table_1_page)
    cells = texts(page, ".table1 tbody :is(.mean, .interval)")
    sheets = print_pages(page, tmp_path)
    assert [cell for cell in cells if cell not in read_text(*sheets)] == []
    assert read_font_pixels(sheets, cells[0]) >= 12


@pytest.mark.parametrize("name", ["table_1_page", "study"])
def test_a_phone_prints_the_pages_of_a_desktop_with_whole_charts_and_names_the_closed_sections(
    browser, request, name, tmp_path
):
    printed = []
    for width in (1400, 390):
        page = open_page(browser, request.getfixturevalue(name), width=width, height=400)
        wait_for_script(
            page, "return [...document.images].every((image) => image.loading === 'lazy' || image.complete)"
        )
        printed.append([read_text(sheet) for sheet in print_pages(page, tmp_path)])
    assert printed[0] == printed[1]
    for heading in texts(page, "h2"):
        (sheet, *_) = [text for text in printed[1] if " ".join(heading.split()) in text]
        assert not sheet.endswith(heading)
    assert "Every video (closed, and not printed)" in " ".join(printed[1])
    assert page.execute_script(
        "return [...document.querySelectorAll('section > * > figure img')].every((i) => i.complete)"
    )


def test_each_printed_page_of_curves_has_their_axis_and_no_page_has_a_hint(browser, study, tmp_path):
    page = open_page(browser, study)
    click(page, ".lane[data-method=blurry]", ".lane[data-method=steady]", "#details summary")
    axis = " ".join(texts(page, ".axis span"))
    sheets = [read_text(sheet) for sheet in print_pages(page, tmp_path)]
    with_curves = [sheet for sheet in sheets if "Share of videos not yet failed" in sheet]
    assert len(with_curves) > 1
    assert all(axis in sheet for sheet in with_curves)
    assert "Click" not in " ".join(sheets)


@pytest.fixture(scope="module")
def ablation(run, tmp_path_factory):
    options = ReportOptions(baseline="freenoise", highlight="streaming_t2v")
    return write_page(run, folder=tmp_path_factory.mktemp("ablation"), options=options)


def test_a_phone_and_a_printout_keep_the_units_and_room_for_the_highlights_bar(browser, ablation):
    page = open_page(browser, ablation, width=390)
    assert "cuts" in texts(page, "#table thead .unit")
    paddings = page.execute_script("""
        dispatchEvent(new Event("beforeprint"));
        return [...document.querySelectorAll("th.highlight")].map((th) => parseFloat(getComputedStyle(th).paddingLeft));
    """)
    assert len(paddings) >= 4
    assert min(paddings) > 5  # The bar is 3 px wide.


def test_no_page_ends_with_a_caption_without_its_table(browser, ablation, tmp_path):
    page = open_page(browser, ablation)
    title, caption = texts(page, "#ablation > p.caption")[0], texts(page, "#ablation caption")[0]
    page.execute_script("""
        const section = document.getElementById("ablation");
        const copies = Array.from({ length: 14 }, (_, step) => {
            const copy = section.cloneNode(true);
            copy.style.cssText = "break-before: page; break-inside: auto; margin: 0";
            copy.insertAdjacentHTML("afterbegin", `<p style="height: ${480 + 15 * step}px; margin: 0"></p>`);
            return copy;
        });
        section.parentElement.replaceChildren(...copies);
    """)
    sheets = [text for text in map(read_text, print_pages(page, tmp_path)) if title in text or caption in text]
    assert len(sheets) == 14
    assert all("FreeNoise" in text.partition(caption)[2] for text in sheets)


def test_the_printed_axis_keeps_its_labels_apart_and_on_the_paper(browser, study):
    page = open_page(browser, study, width=960)
    page.execute_cdp_cmd("Emulation.setEmulatedMedia", {"media": "print"})
    boxes = [label.rect for label in page.find_elements("css selector", ".lanes-head .axis span")]
    gaps = [second["x"] - first["x"] - first["width"] for first, second in pairwise(boxes)]
    assert gaps[-1] > min(gaps[:-1]) - 5 > 0
    assert boxes[-1]["x"] + boxes[-1]["width"] <= find(page, ".lanes").rect["width"]
