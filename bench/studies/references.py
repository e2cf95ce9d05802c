"""Write the command and Python references from the help texts and docstrings.

Run `python -m bench.studies.references`. Both are committed, so that they can be read on a git host.
A test fails if they are out of date.
"""

import inspect
import re
from pathlib import Path
from pkgutil import resolve_name

import click

from bench.cli import COMMANDS_BY_PURPOSE, cli

REPOSITORY = Path(__file__).resolve().parents[2]

PYTHON_NAMES = (
    "bench.run",
    "bench.score",
    "bench.report",
    "bench.compare",
    "bench.load",
    "bench.analysis.scores.Scores.summarize",
    "bench.analysis.scores.Scores.select_models",
    "bench.analysis.scores.Scores.over_time",
    "bench.analysis.scores.Scores.plot_over_time",
    "bench.analysis.scores.Scores.series",
    "bench.Monitor",
    "bench.Monitor.log",
    "metrics.score",
    "metrics.score_frames",
    "metrics.read_frames",
)

CODE_OR_FLAG = re.compile(r"`[^`]*`|(?P<flag>--[a-z][\w-]*)")
"""Matches a command-line flag, or inline code so that the flags inside it are skipped."""


def format_help_text(text: str) -> str:
    """Convert a help text to Markdown, with its flags as code."""
    text = text.replace("*", r"\*").replace("{_}", r"{\_}").replace("  [", " [")
    return CODE_OR_FLAG.sub(lambda match: f"`{match[0]}`" if match["flag"] else match[0], text)


def format_commands() -> str:
    """Return a section for each command, grouped as in `--help`."""
    root = click.Context(cli, info_name="python -m bench")
    first_commands: dict[tuple[str, str], str] = {}
    parts = []
    for purpose, commands in COMMANDS_BY_PURPOSE.items():
        parts.append(f"## {purpose}")
        parts += [format_command(click.Context(command, root, command.name), first_commands) for command in commands]
    return "\n\n".join(parts)


def format_command(context: click.Context, first_commands: dict[tuple[str, str], str]) -> str:
    """Return the usage, description and options of the context's command.

    An option that several commands share is explained only once. `first_commands` holds the command that explains
    each option, by its flags and help text, and receives this command's new options.
    """
    command = context.command
    command_name = str(command.name)
    options = []
    shared: dict[str, list[str]] = {}
    for option in command.params:
        if not isinstance(option, click.Option) or not (record := option.get_help_record(context)):
            continue
        first_command = first_commands.setdefault(record, command_name)
        if first_command == command_name:
            flags, description = record
            options.append(f"- `{flags}`: {format_help_text(description)}")
        else:
            shared.setdefault(first_command, []).append(f"`{option.opts[0]}`")
    options += [f"- As for [`{name}`](#{name}): {', '.join(flags)}" for name, flags in shared.items()]

    usage = " ".join([command_name, *command.collect_usage_pieces(context)])
    description = format_help_text(inspect.cleandoc(command.help or ""))
    return "\n\n".join([f"### {command_name}", f"`{usage}`", description, "\n".join(options)]).rstrip()


def format_function(name: str) -> str:
    """Return the signature and summary of a function or class, with a link to its source."""
    target = inspect.unwrap(resolve_name(name))
    signature = inspect.signature(target)
    parameters = [
        parameter.replace(annotation=inspect.Parameter.empty)
        for parameter in signature.parameters.values()
        if parameter.name != "self" and not parameter.name.startswith("_")
    ]
    source = f"../../{Path(inspect.getfile(target)).resolve().relative_to(REPOSITORY).as_posix()}"
    arguments = str(inspect.Signature(parameters)).replace("<factory>", "...")
    summary = (inspect.getdoc(target) or "").partition("\n")[0]
    return f"[`{name}`]({source})`{arguments}`\n\n{summary}"


def replace_section(page: str, section: str, text: str) -> str:
    """Replace the text between the two marks of a section. A page without these marks is returned unchanged."""
    begin, end = f"<!-- {section}: begin -->", "<!-- end -->"
    return re.sub(f"{begin}.*?{end}", lambda _: f"{begin}\n\n{text}\n\n{end}", page, flags=re.DOTALL)


def render_references(folder: Path = REPOSITORY / "docs/reference") -> dict[Path, str]:
    """Return the text that each reference page should have, by its path."""
    functions = "\n\n".join(map(format_function, PYTHON_NAMES))
    sections = {"cli.md": ("commands", format_commands()), "python-api.md": ("functions", functions)}
    pages = {}
    for name, (section, text) in sections.items():
        path = folder / name
        pages[path] = replace_section(path.read_text(encoding="utf-8"), section, text)
    return pages


if __name__ == "__main__":
    for path, text in render_references().items():
        path.write_text(text, encoding="utf-8")
