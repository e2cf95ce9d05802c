"""MkDocs hooks: generate the reference pages, rank search results, and adapt links that are written for a git host."""

from __future__ import annotations

import inspect
import posixpath
import re
from pathlib import Path

import click
import griffe
from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

from bench._compat.page import render_tables
from bench.cli import COMMANDS_BY_PURPOSE, cli
from bench.validation.pages import render_stored_pages
from metrics._compat.table import NameTable
from metrics.cards import load_cards

REPOSITORY = Path(__file__).parents[1]

CARDS = {name: card for name, card in load_cards().items() if card.validation or card.real}
"""The cards that have results, and therefore a page. The other metrics are defined on the metrics page."""

EXTERNAL_PAGES = {
    "CHANGELOG.md": "changelog.md",
    "CONTRIBUTING.md": "contributing.md",
    "prompts/README.md": "reference/prompt-sets.md",
    "tests/golden/README.md": "golden-data.md",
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

SEARCH_BOOSTS = {
    "background/validation-status.md": 3,
    "reference/metrics.md": 3,
    "compatibility.md": 0.1,
    "golden-data.md": 0.3,
}
"""Factors for the rank of pages in search results. Front matter would do the same, but a git host displays it."""

MARK = re.compile(r"<!-- generated: (?P<section>[\w ]+) -->")
"""Matches the place in a page where a generated section is inserted."""

CODE_OR_LINK = re.compile(r"^```.*?^```|\[(?P<text>[^\]]*)\]\((?P<path>[^)#:\s]+)(?P<anchor>#[^)\s]*)?\)", re.M | re.S)
"""Matches a relative link, or a whole code block so that the links inside it are skipped."""

CODE_OR_FLAG = re.compile(r"`[^`]*`|(?P<flag>--[a-z][\w-]*)")
"""Matches a command-line flag, or inline code so that the flags inside it are skipped."""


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
    """Add the pages outside docs/ and the metric cards to the site. A rendered card replaces its committed copy."""
    for source, destination in EXTERNAL_PAGES.items():
        files.append(File.generated(config, destination, abs_src_path=str(REPOSITORY / source)))
    without_page = {f"{name}.md" for name in load_cards() if name not in CARDS}
    for name, text in render_stored_pages(REPOSITORY / "docs/metric-cards").items():
        destination = f"metric-cards/{name}"
        if stored := files.get_file_from_path(destination):
            files.remove(stored)
        if name not in without_page:
            files.append(File.generated(config, destination, content=text))
    return files


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    """Adapt a page's links, set its search rank, and insert the generated sections at their marks."""
    if page.file.src_uri in SEARCH_BOOSTS:
        page.meta["search"] = {"boost": SEARCH_BOOSTS[page.file.src_uri]}
    markdown = CODE_OR_LINK.sub(lambda match: rewrite_link(match, page.file.src_uri), markdown)
    sections = {
        "commands": format_commands,
        "definitions": format_definitions,
        "deprecated names": lambda: render_tables(NameTable.load()),
    }
    return MARK.sub(lambda match: sections[match["section"]](), markdown)


def rewrite_link(match: re.Match[str], page: str) -> str:
    """Convert a link between files of the repository into a link between pages of the site.

    A link to a file that is not part of the site, such as a source file, becomes plain text. A broken link is left
    unchanged, so that MkDocs reports it.
    """
    if match["path"] is None:
        return match[0]
    sources = {destination: source for source, destination in EXTERNAL_PAGES.items()}
    source = sources.get(page, f"docs/{page}")
    target = posixpath.normpath(posixpath.join(posixpath.dirname(source), match["path"]))
    if not (REPOSITORY / target).exists():
        return match[0]
    destinations = EXTERNAL_PAGES | GENERATED_PAGES
    if target not in destinations and not target.startswith("docs/"):
        return match["text"]
    destination = destinations.get(target, target.removeprefix("docs/"))
    relative = posixpath.relpath(destination, posixpath.dirname(page) or ".")
    return f"[{match['text']}]({relative}{match['anchor'] or ''})"


def format_definitions() -> str:
    """Return a section for each metric that has no page of its own."""
    parts = ["## Metrics without a card"]
    for name, card in load_cards().items():
        if name not in CARDS:
            parts += [f"### {name}", card.text, card.formula, f"{card.range} {card.advice}", f"Source: {card.source}"]
    return "\n\n".join(parts)


def quote_flags(text: str) -> str:
    """Format the flags in a help text as code."""
    return CODE_OR_FLAG.sub(lambda match: f"`{match[0]}`" if match["flag"] else match[0], text)


def format_commands() -> str:
    """Return a section for each command, grouped as in `--help`."""
    root = click.Context(cli, info_name="python -m bench")
    parts = []
    for purpose, commands in COMMANDS_BY_PURPOSE.items():
        parts.append(f"## {purpose}")
        parts += [format_command(click.Context(command, root, command.name)) for command in commands]
    return "\n\n".join(parts)


def format_command(context: click.Context) -> str:
    """Return the usage, description, options and examples of the context's command."""
    command = context.command
    usage = " ".join([context.command_path, *command.collect_usage_pieces(context)])
    parts = [f"### {command.name}", f"```text\n{usage}\n```", quote_flags(inspect.cleandoc(command.help or ""))]

    rows = []
    for option in command.params:
        if isinstance(option, click.Option) and (record := option.get_help_record(context)):
            flags, description = record
            description = description.replace("|", r"\|").replace("*", r"\*").replace("{_}", r"{\_}")
            rows.append(f"| `{flags}` | {quote_flags(description)} |")
    if rows:
        parts.append("\n".join(["| Option | Description |", "|---|---|", *rows]))

    examples = "\n".join(f"python -m bench {example}" for example in command.examples)
    parts.append(f"```bash\n{examples}\n```")
    return "\n\n".join(parts)
