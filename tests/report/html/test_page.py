"""Test the HTML page of a small run: its structure, images and text."""

import io
import re
import shutil
import zipfile
from collections.abc import Iterator
from dataclasses import replace
from html.parser import HTMLParser
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from bench.config.prompt import Prompt
from bench.report_content.sections.problems import list_missing_results
from bench.report_content.sections.report import Report
from bench.report_content.sections.report_options import ReportOptions
from bench.report_content.sentences.notes import make_warnings
from bench.reporting import write_report
from bench.reporting.figures.contact_sheets import MARGIN, TEXT_WIDTH
from bench.reporting.figures.style import can_draw, create_figure, escape_label
from bench.reporting.html.page import render_page
from bench.reporting.html.previews import STRIP_GAP, STRIP_HEIGHT, Previews, choose_strip_frames
from bench.reporting.renderers.tex_source import escape_latex
from bench.store.records import StoredScore
from bench.store.store import Store
from tests.support.reports import make_report
from tests.support.sample_run import NUM_FRAMES, PROMPTS, record, run_info


def test_missing_results_are_grouped_by_reason() -> None:
    undefined = {"match": StoredScore(None, reason="too short")}
    lost = [record("alpha", Prompt(f"p{n}", f"text {n}"), 1.0, seed=n % 2, scores=undefined) for n in range(20)]
    other = record("alpha", PROMPTS[0], 1.0, status="failed", reason="no memory", scores={})
    (first, prompts), second = list_missing_results(
        make_report(run_info(("alpha",), Path("none")), [*lost, other])
    ).items()
    assert (first, len(prompts), prompts[:2]) == (
        ("alpha", "match", "undefined", "too short"),
        20,
        ["p0", "p1, seed 1"],
    )
    assert second == (("alpha", "video", "failed", "no memory"), ["fox"])


@pytest.mark.slow
def test_a_strip_shows_frames_from_first_to_last(report: Path, store: Store) -> None:
    indices = choose_strip_frames(NUM_FRAMES)
    assert indices == (0, 3, 6, 9, 12, 14, 17, 20, 23)
    page = (report / "index.html").read_text()
    strip = re.findall(r'aria-label="Beta at [^>]*><img src="(videos/[^"]+)"', page)[0]
    pixels = np.asarray(Image.open(report / strip), dtype=int)
    middles = pixels[48, 48 :: STRIP_HEIGHT + STRIP_GAP]
    assert np.abs(middles - [[10 * index, 40, 90] for index in indices]).max() <= 3


@pytest.mark.slow
def test_the_combined_contact_sheet_shows_all_models_on_the_first_prompt(report: Path) -> None:
    together = np.asarray(Image.open(report / "figures" / "together.png"), dtype=int)[..., :3]
    first = together[:, MARGIN + TEXT_WIDTH + 48]
    shown = np.abs(first - [0, 40, 90]).max(axis=1) <= 3
    assert np.diff(shown.astype(int)).tolist().count(1) == 3  # alpha, beta and delta


@pytest.mark.slow
def test_headline_table_videos_and_curves_are_visible_without_a_click(report: Path) -> None:
    """A default run may show at most 900 words without a click. This run has four models."""
    page = Links((report / "index.html").read_text().partition("</main>")[0])  # The hidden blind review follows.
    assert page.sections == ["scorecard", "table", "compare", "curves", "paper", "details"]
    assert len(page.open_words) < 260


@pytest.mark.slow
def test_curves_show_time_windows_and_the_cumulative_ones_are_a_click_away(report: Path) -> None:
    page = (report / "index.html").read_text()
    assert page.index("window-wobble.svg") < page.index('<details id="cumulative"') < page.index("curve-wobble.svg")


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_video_links_are_labeled_lossless_or_original(store: Store, report: Path, tmp_path: Path) -> None:
    assert 'alpha-fox.mkv">lossless</a>' in (report / "index.html").read_text()
    assert 'alpha-fox.mkv">original</a>' in write_report(copy_as_external(store, tmp_path)).read_text()
    write_report(store, folder=tmp_path / "page", options=ReportOptions(bundle=tmp_path / "run.zip"))
    with zipfile.ZipFile(tmp_path / "run.zip") as bundle:
        assert "lossless</a>" not in bundle.read("report/index.html").decode()


def test_figure_labels_are_not_parsed_as_math_and_have_no_missing_glyphs() -> None:
    assert escape_latex("Škoda \U0001f600 狐 é $x$ \x07") == "Škoda \U0001f600 狐 é \\$x\\$ \\textbackslash{}x07"
    figure = create_figure(2.0, 1.0)
    figure.suptitle(escape_label(r"$\frac{$"))
    assert escape_label("Ours\n(24 fps)\x1b") == r"Ours (24 fps)\x1b"
    figure.savefig(io.BytesIO())
    assert can_draw("Škoda, два\nслова")
    assert not can_draw("a hieroglyph: \U00013000")


@pytest.mark.slow
def test_the_page_escapes_untrusted_text(report: Path) -> None:
    text = (report / "index.html").read_text()
    assert "<script>alert" not in text
    assert "&lt;script&gt;" in text
    assert r"\u003cscript\u003ealert" in text  # in the data of the players
    assert "weights &amp; &lt;b&gt;bytes" in text


@pytest.mark.slow
def test_page_is_well_formed_and_every_link_leads_somewhere(report: Path) -> None:
    page = Links((report / "index.html").read_text())
    assert page.open == []
    anchors = {link[1:] for link in page.links if link.startswith("#") and "?" not in link}
    files = [link.partition("#")[0] for link in page.links if not link.startswith("#")]
    assert anchors <= page.ids
    assert any(link.endswith("alpha-fox.mkv") for link in files)
    for link in files:
        assert (report / link).is_file(), link


@pytest.mark.slow
def test_the_page_explains_missing_results(report: Path) -> None:
    text = (report / "index.html").read_text()
    assert "nothing moves" in text
    assert "1 video has not been generated or scored yet" in text
    assert "other start" in text
    assert "With 3 prompts, no difference can be significant" in text.replace("\u00a0", " ")


@pytest.mark.slow
def test_the_report_is_reproducible_and_changes_no_other_file(store: Store, report: Path) -> None:
    before = snapshot(store.path)
    shutil.rmtree(report)
    write_report(store)
    assert snapshot(store.path) == before


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_a_corrupt_video_loses_only_its_preview(store: Store, report: Path, tmp_path: Path) -> None:
    copy = Store(tmp_path / "copy")
    shutil.copytree(store.path, copy.path, ignore=shutil.ignore_patterns("report"))
    for video in copy.path.glob("cells/*/*.mkv"):
        video.write_bytes(b"torn")
    text = write_report(copy).read_text()
    assert re.search(r"\.mkv: corrupt", text)
    assert (copy.path / "report" / "table1.csv").read_bytes() == (report / "table1.csv").read_bytes()


@pytest.mark.slow
def test_a_run_without_finished_videos_can_be_reported(tmp_path: Path) -> None:
    store = Store(tmp_path / "empty")
    store.open(replace(run_info(("alpha",), tmp_path / "gone.py")))
    text = write_report(store).read_text()
    assert "3 videos have not been generated or scored yet" in text
    assert "pass it with --plugin" in text


def copy_as_external(run: Store, folder: Path, **changes: object) -> Store:
    """Return a copy of a run in which all videos are external."""
    given = Store(folder / "given")
    shutil.copytree(run.path, given.path, ignore=shutil.ignore_patterns("report"))
    for stored in run.records():
        source = str(run.video_path(stored).absolute()) if stored.status == "ok" else ""
        given.save(replace(stored, start="", seams=(), source=source, **changes))
    return given


def snapshot(folder: Path) -> dict[str, bytes]:
    files: Iterator[Path] = (path for path in folder.rglob("*") if path.is_file())
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in files}


class Links(HTMLParser):
    """Collects links, ids, sections, the words outside collapsed sections, and any unclosed tags."""

    VOID = frozenset({"meta", "img", "br", "link", "hr", "input", "source"})

    def __init__(self, text: str) -> None:
        super().__init__()
        self.links: list[str] = []
        self.ids: set[str] = set()
        self.open: list[str] = []
        self.open_words: list[str] = []
        self.sections: list[str] = []
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        given = dict(attrs)
        self.links += [link for name in ("href", "src") if (link := given.get(name))]
        if given.get("id"):
            self.ids.add(str(given["id"]))
        if tag not in self.VOID:
            self.open.append(tag)

        if tag == "section":
            self.sections.append(str(given["id"]))

    def handle_data(self, text: str) -> None:
        if not {"details", "style", "script", "title"} & set(self.open):
            self.open_words += text.split()

    def handle_endtag(self, tag: str) -> None:
        assert self.open, f"</{tag}> closes nothing"
        while (last := self.open.pop()) != tag:
            assert last in {"p", "li", "td", "tr"}, f"<{last}> is not closed before </{tag}>"


def test_a_video_without_a_prompt_is_listed_by_its_id() -> None:
    video = record("a", Prompt("clip-7", ""), 1.0)
    page = render_page(make_report(run_info(("a",), Path()), [video]), {}, Previews({}, ()), ([video.key], ""), {})
    assert ">clip-7<" in page.partition('<details id="videos">')[2].partition("</details>")[0]


def test_a_command_in_a_caveat_is_set_as_code(data: Report) -> None:
    page = render_page(
        replace(data, notes=tuple(make_warnings("Run `report` on <b>."))), {}, Previews({}, ()), ((), ""), {}
    )
    assert "<li>Run <code>report</code> on &lt;b&gt;.</li>" in page
