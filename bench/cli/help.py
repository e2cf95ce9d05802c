"""Click classes that structure `--help`: commands and options under headings, followed by examples."""

import os
import sys
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import click

from bench._system.portability import requote_example
from bench._system.urls import check_local_arguments
from bench._system.wrapping import wrap_for
from bench.cli.command_advice import format_remedies
from bench.cli.repeated_options import refuse_repeated_options
from bench.errors import ConfigError, ConflictError

_UNBREAKABLE_HYPHEN = "\ue000"
"""A private-use character that stands for a hyphen while Click wraps a text."""


class _Formatter(click.HelpFormatter):
    """Breaks lines only at spaces. Click would also break an option such as --score-prompt at its hyphens."""

    def write_text(self, text: str) -> None:
        super().write_text(text.replace("-", _UNBREAKABLE_HYPHEN))

    def write_dl(self, rows: Iterable[tuple[str, str]], col_max: int = 30, col_spacing: int = 2) -> None:
        super().write_dl([(term, text.replace("-", _UNBREAKABLE_HYPHEN)) for term, text in rows], col_max, col_spacing)

    def getvalue(self) -> str:
        return wrap_for(sys.stdout, super().getvalue().replace(_UNBREAKABLE_HYPHEN, "-"))


class _Context(click.Context):
    formatter_class = _Formatter


class GroupedOption(click.Option):
    """An option that `--help` lists under a heading."""

    def __init__(self, *names: Any, heading: str, **settings: Any) -> None:
        super().__init__(*names, **settings)
        self.heading = heading


class Command(click.Command):
    """A command whose `--help` groups the options under headings and ends with examples.

    Args:
        examples: Command lines, without the name of the program.
    """

    context_class = _Context

    def __init__(self, *arguments: Any, examples: Sequence[str], **settings: Any) -> None:
        super().__init__(*arguments, **settings)
        self.examples = examples

    def parse_args(self, context: click.Context, arguments: list[str]) -> list[str]:
        """Parse the command line, and reject misplaced URLs and options with conflicting values."""
        remaining = super().parse_args(context, list(arguments))  # Click consumes the list.
        if not context.resilient_parsing:  # Shell completion must print nothing else.
            unconverted, _, _ = self.make_parser(context).parse_args(list(arguments))
            check_local_arguments(unconverted)
            refuse_repeated_options(context, arguments)
        return remaining

    def invoke(self, context: click.Context) -> Any:
        """Run the command. Under torchrun or accelerate, each rank is an independent command."""
        if "LOCAL_RANK" in os.environ and context.obj is not None:  # A program that calls Click sets no object.
            from bench.cli.ranks import isolate_rank

            context.with_resource(isolate_rank(context))
        try:
            return super().invoke(context)
        except ConflictError as error:
            raise ConfigError(format_remedies(error)) from error

    def format_options(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        """Write one section per heading. Options without a heading come first."""
        sections = defaultdict[str, list[tuple[str, str]]](list, Options=[])
        for option in self.get_params(context):
            if isinstance(option, click.Option) and (record := option.get_help_record(context)):
                sections[getattr(option, "heading", "Options")].append(record)
        for heading, records in sections.items():
            with formatter.section(heading):
                formatter.write_dl(records)

    def format_epilog(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the examples. Click must not wrap them, because they could then not be pasted."""
        with formatter.section("Examples"):
            for example in self.examples:
                formatter.write(f"  {context.find_root().info_name} {requote_example(example)}\n")


class CommandGroup(click.Group):
    """A group whose `--help` lists the commands by purpose.

    Args:
        sections: The commands, by heading.
        aliases: Commands by alternative name.
    """

    context_class = _Context

    def __init__(
        self,
        *arguments: Any,
        sections: Mapping[str, Sequence[click.Command]],
        aliases: Mapping[str, click.Command],
        **settings: Any,
    ) -> None:
        super().__init__(*arguments, **settings)
        self.sections = sections
        self.aliases = aliases
        for commands in sections.values():
            for command in commands:
                self.add_command(command)
        for alias, command in aliases.items():
            self.add_command(command, alias)

    def format_commands(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        """Write one section per purpose, and then the aliases."""
        width = max(len(str(command.name)) for command in self.commands.values())
        for heading, commands in self.sections.items():
            with formatter.section(heading):
                formatter.write_dl([(str(command.name).ljust(width), command.short_help or "") for command in commands])
        with formatter.section("Aliases"):
            formatter.write_text(", ".join(self.aliases))
