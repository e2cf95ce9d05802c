"""MkDocs hooks: add the generated pages, rank search results, and adapt links that are written for a git host."""

import posixpath
import re
from pathlib import Path

import griffe
from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page

from bench.studies.references import replace_section
from bench.validation.pages import render_stored_pages
from metrics.cards import load_cards

REPOSITORY = Path(__file__).parents[1]

CARDS = {name: card for name, card in load_cards().items() if card.validation or card.real}
"""The cards that have results, and therefore a page. The other metrics are defined on the metrics page."""

EXTERNAL_PAGES = {
    "CHANGELOG.md": "changelog.md",
    "CONTRIBUTING.md": "contributing.md",
    "baselines/README.md": "guides/wrap-a-repository.md",
    "prompts/README.md": "reference/prompt-sets.md",
    "tests/README.md": "tests.md",
    "tests/golden/README.md": "golden-data.md",
    "tests/releases/README.md": "releases.md",
}
"""The pages outside docs/ that the site includes: the path in the repository, and the path in the site."""

GENERATED_PAGES = {
    "metrics/aggregation/drift.py": "metric-cards/drift.md",
    "bench/validation/flow_error.py": "metric-cards/flow.md",
    **{f"metrics/cards/{name}.toml": f"reference/metrics.md#{name}" for name in load_cards()},
    **{f"metrics/cards/{name}.toml": f"metric-cards/{name}.md" for name in CARDS},
}
"""The place in the site that is generated from each source file.

A git host does not have these pages. The manual therefore links to the source file, and the site redirects the link.
"""

LISTINGS = "source/"
"""The site's folder with a listing of every other source file that the manual links to."""

LISTING_LANGUAGES = {".py": "python", ".toml": "toml"}

SEARCH_BOOSTS = {
    "reference/validation-status.md": 3,
    "reference/metrics.md": 3,
    "upgrading.md": 0.3,
    "golden-data.md": 0.3,
}
"""Factors for the rank of pages in search results. Front matter would do the same, but a git host displays it."""

DEFINITIONS_MARK = "<!-- generated: definitions -->"
"""The place where the definitions of the metrics without a card are inserted."""

UNLINKED_METRIC = re.compile(r"^- `(\w+)`", re.M)
"""Matches an entry of the list of metrics whose card only the site renders. A git host would show raw TOML."""

CODE_OR_LINK = re.compile(r"^```.*?^```|\[(?P<text>[^\]]*)\]\((?P<path>[^)#:\s]+)(?P<anchor>#[^)\s]*)?\)", re.M | re.S)
"""Matches a relative link, or a whole code block so that the links inside it are skipped."""

PYTHON_REFERENCE = """
::: bench.run

::: bench.score

::: bench.report

::: bench.compare

::: bench.load

::: bench.analysis.scores.Scores
    options:
      members: [summarize, select_models, over_time, plot_over_time, series]

::: bench.Monitor

::: bench.errors.BenchError

::: metrics.score

::: metrics.score_frames

::: metrics.VideoScores

::: metrics.read_frames

::: generators.api
    options:
      toc_label: generators.api

::: metrics.api
    options:
      toc_label: metrics.api

::: metrics.PerFrame

::: metrics.PerPair
"""
"""The directives of mkdocstrings. On the site, the whole docstrings replace the committed summaries."""


class DoctestExamples(griffe.Extension):
    """Render the `Example:` sections of docstrings as code. Griffe does so only for the heading `Examples:`."""

    def on_instance(self, *, obj: griffe.Object, **context: object) -> None:
        """Rename the section in the docstring of one object."""
        if obj.docstring is not None:
            obj.docstring.value = re.sub(r"^Example:$", "Examples:", obj.docstring.value, flags=re.M)


def on_config(config: MkDocsConfig) -> MkDocsConfig:
    """List the metric cards in the navigation."""
    reference = next(section["Reference"] for section in config.nav if "Reference" in section)
    cards = next(entry["Metric cards"] for entry in reference if isinstance(entry, dict) and "Metric cards" in entry)
    cards += [{name: f"metric-cards/{name}.md"} for name in sorted(CARDS)]
    return config


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Add the pages outside docs/, the metric cards and the listings. A rendered card replaces its committed copy."""
    for source, destination in EXTERNAL_PAGES.items():
        files.append(File.generated(config, destination, abs_src_path=str(REPOSITORY / source)))
    without_page = {f"{name}.md" for name in load_cards() if name not in CARDS}
    for name, text in render_stored_pages(REPOSITORY / "docs/metric-cards").items():
        destination = f"metric-cards/{name}"
        if stored := files.get_file_from_path(destination):
            files.remove(stored)
        if name not in without_page:
            files.append(File.generated(config, destination, content=text))
    for target in list_link_targets(files):
        page = find_page(target)
        if page is not None and page.startswith(LISTINGS):
            listing = format_listing(target)
            files.append(File.generated(config, page, content=listing, inclusion=InclusionLevel.NOT_IN_NAV))
    return files


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    """Adapt a page's links, set its search rank, and insert the generated sections at their marks."""
    if page.file.src_uri.startswith(LISTINGS):
        page.meta["search"] = {"exclude": True}
        page.meta["hide"] = ["navigation"]
        return markdown
    if page.file.src_uri in SEARCH_BOOSTS:
        page.meta["search"] = {"boost": SEARCH_BOOSTS[page.file.src_uri]}
    if page.file.src_uri == "reference/metrics.md":
        markdown = UNLINKED_METRIC.sub(r"- [`\1`](../../metrics/cards/\1.toml)", markdown)
    markdown = CODE_OR_LINK.sub(lambda match: rewrite_link(match, page.file.src_uri), markdown)
    markdown = replace_section(markdown, "functions", PYTHON_REFERENCE)
    return markdown.replace(DEFINITIONS_MARK, format_definitions())


def rewrite_link(match: re.Match[str], page: str) -> str:
    """Convert a link between files of the repository into a link between pages of the site.

    If the target has no page, as with a folder, the link becomes its text and the target's path. A broken link is left
    unchanged, so that MkDocs reports it.
    """
    target = resolve_link(match, page)
    if target is None:
        return match[0]
    text = match["text"]
    destination = find_page(target)
    if destination is None:
        return text if target in text else f"{text} (`{target}`)"
    relative = posixpath.relpath(destination, posixpath.dirname(page) or ".")
    if destination.startswith(LISTINGS):
        return f'[{text}]({relative} "{target}")'
    return f"[{text}]({relative}{match['anchor'] or ''})"


def resolve_link(match: re.Match[str], page: str) -> str | None:
    """Return the path of a link's target in the repository, or None for a code block or a broken link."""
    if match["path"] is None:
        return None
    sources = {destination: source for source, destination in EXTERNAL_PAGES.items()}
    source = sources.get(page, f"docs/{page}")
    target = posixpath.normpath(posixpath.join(posixpath.dirname(source), match["path"]))
    return target if (REPOSITORY / target).exists() else None


def list_link_targets(files: Files) -> list[str]:
    """Return the repository's files and folders that some page links to."""
    targets = set()
    for file in files.documentation_pages():
        for match in CODE_OR_LINK.finditer(file.content_string):
            if target := resolve_link(match, file.src_uri):
                targets.add(target)
    return sorted(targets)


def find_page(path: str) -> str | None:
    """Return the place in the site that shows a file of the repository, or None if there is none."""
    pages = EXTERNAL_PAGES | GENERATED_PAGES
    if path in pages:
        return pages[path]
    if path.startswith("docs/"):
        return path.removeprefix("docs/")
    if Path(path).suffix in LISTING_LANGUAGES:
        return f"{LISTINGS}{path}.md"
    return None


def format_listing(path: str) -> str:
    """Return a page with a source file's path and content. The long fence allows code blocks in its docstrings."""
    file = REPOSITORY / path
    return f"# `{path}`\n\n``````{LISTING_LANGUAGES[file.suffix]}\n{file.read_text('utf-8')}\n``````\n"


def format_definitions() -> str:
    """Return a section for each metric that has no page of its own."""
    parts = ["## Metrics without a card"]
    for name, card in load_cards().items():
        if name not in CARDS:
            parts += [f"### {name}", card.text, card.formula, f"{card.range} {card.advice}", f"Source: {card.source}"]
    return "\n\n".join(parts)
