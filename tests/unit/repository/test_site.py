"""Every reference on the manual's built site leads somewhere."""

import html
import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.conftest import REPOSITORY

pytestmark = pytest.mark.slow

NOT_RENDERED = re.compile(r"^```.*?^```|<!-- functions: begin -->.*?<!-- end -->", re.MULTILINE | re.DOTALL)
"""Code blocks, and the summaries that the site replaces with whole docstrings."""

RELATIVE_LINK = re.compile(r"(?<!!)\[([^\]]*)\]\(([^)#:\s]+)(?:#[^)\s]*)?\)")
PAGES_OUTSIDE_DOCS = {
    "CONTRIBUTING.md": "contributing.html",
    "baselines/README.md": "guides/wrap-a-repository.html",
    "tests/releases/README.md": "releases.html",
}


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Build the site. A strict build fails for a link to a missing page or heading."""
    pytest.importorskip("mkdocs")
    folder = tmp_path_factory.mktemp("site")
    command = [sys.executable, "-m", "mkdocs", "build", "--strict", "--site-dir", folder]
    subprocess.run(command, cwd=REPOSITORY, check=True)
    return folder


def read_article(page: Path) -> str:
    """Return a page's HTML without the navigation."""
    return page.read_text("utf-8").partition("<article")[2].partition("</article>")[0]


def strip_tags(markup: str) -> str:
    return html.unescape(re.sub(r"<[^>]+>", "", markup))


def test_every_link_stays_a_link_or_shows_its_path(site: Path) -> None:
    docs = REPOSITORY / "docs"
    pages = {source: source.relative_to(docs).with_suffix(".html") for source in docs.rglob("*.md")}
    pages.pop(docs / "metric-cards/breaks.md", None)  # a study's output
    pages |= {REPOSITORY / source: page for source, page in PAGES_OUTSIDE_DOCS.items()}
    dead_ends = []
    for source, page in pages.items():
        article = read_article(site / page)
        link_texts = {strip_tags(text) for text in re.findall(r"<a .*?</a>", article, re.DOTALL)}
        for text, target in RELATIVE_LINK.findall(NOT_RENDERED.sub("", source.read_text("utf-8"))):
            path = (source.parent / target).resolve().relative_to(REPOSITORY.resolve()).as_posix()
            if re.sub(r"[`*]", "", text) not in link_texts and path not in strip_tags(article):
                dead_ends.append((source.name, text))
    assert dead_ends == []


def test_link_to_a_source_file_opens_its_listing(site: Path) -> None:
    path = "metrics/api.py"
    assert f'href="../source/{path}.html"' in read_article(site / "guides/add-a-metric.html")
    listing = strip_tags(read_article(site / f"source/{path}.html"))
    assert path in listing
    assert (REPOSITORY / path).read_text("utf-8") in listing


def test_search_finds_the_pages_outside_docs_but_no_listing(site: Path) -> None:
    index = json.loads((site / "search/search_index.json").read_text("utf-8"))
    locations = {entry["location"] for entry in index["docs"]}
    assert locations >= set(PAGES_OUTSIDE_DOCS.values())
    assert [location for location in locations if location.startswith("source/")] == []
