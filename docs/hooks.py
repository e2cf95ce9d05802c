"""MkDocs hooks: generate the CLI reference, rank search results, and adapt links that are written for a git host."""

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

from bench.cli import COMMANDS_BY_PURPOSE, cli

REPOSITORY = Path(__file__).parents[1]

EXTERNAL_PAGES = {
    "CONTRIBUTING.md": "contributing.md",
    "prompts/README.md": "reference/prompt-sets.md",
    "tests/golden/README.md": "golden-data.md",
}
"""The pages outside docs/ that the site includes: the path in the repository, and the path in the site."""

SEARCH_BOOSTS = {
    "background/validation-status.md": 3,
    "reference/metrics.md": 3,
    "compatibility.md": 0.1,
    "golden-data.md": 0.3,
}
"""Factors for the rank of pages in search results. Front matter would do the same, but a git host displays it."""

CLI_MARK = "<!-- generated: commands -->"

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


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Add the pages outside docs/ to the site."""
    for source, destination in EXTERNAL_PAGES.items():
        files.append(File.generated(config, destination, abs_src_path=str(REPOSITORY / source)))
    return files


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    """Adapt a page's links, set its search rank, and insert the CLI reference at its mark."""
    if page.file.src_uri in SEARCH_BOOSTS:
        page.meta["search"] = {"boost": SEARCH_BOOSTS[page.file.src_uri]}
    markdown = CODE_OR_LINK.sub(lambda match: rewrite_link(match, page.file.src_uri), markdown)
    if CLI_MARK in markdown:
        markdown = markdown.replace(CLI_MARK, format_commands())
    return markdown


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
    if target not in EXTERNAL_PAGES and not target.startswith("docs/"):
        return match["text"]
    destination = EXTERNAL_PAGES.get(target, target.removeprefix("docs/"))
    relative = posixpath.relpath(destination, posixpath.dirname(page) or ".")
    return f"[{match['text']}]({relative}{match['anchor'] or ''})"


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
