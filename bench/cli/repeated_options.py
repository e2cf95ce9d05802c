"""Refuse an option that is given with different values, because Click silently keeps only the last one."""

from collections.abc import Sequence
from copy import copy

import click

from bench._system.console import escape_text, split_commas
from bench._system.grouping import group_by
from bench._system.portability import chain_commands
from bench.cli.command_advice import format_command
from bench.errors import ConfigError

KEYED_OPTIONS = ("--set", "--column")
"""Repeatable options of the form KEY=VALUE, which keep one value per key."""

LIST_OPTIONS = ("--methods", "--metrics", "--seeds", "--seams")
"""Options whose values are separated by commas."""

MODEL_OPTIONS = ("--method", "--fps", "--prompts")
"""The options of `score` that a user may repeat after each folder, although they apply to all videos."""


def refuse_repeated_options(context: click.Context, arguments: Sequence[str]) -> None:
    """Raise ConfigError if an option of a parsed command has conflicting values."""
    parameters = [copy(parameter) for parameter in context.command.params]
    for parameter in parameters:
        parameter.multiple = True  # The parser then keeps every value.
    values, _, _ = click.Command(None, params=parameters).make_parser(context).parse_args(list(arguments))
    conflicts = {}
    for option in context.command.params:
        given = values.get(str(option.name), [])
        if option.opts[0] in KEYED_OPTIONS:
            _refuse_repeated_keys(option.opts[0], given)
        elif isinstance(option, click.Option) and not option.multiple and len(given) > 1:
            converted = [option.type.convert(value, option, context) for value in given]
            if any(value != converted[0] for value in converted):
                conflicts[option] = given
    if conflicts:
        names = " and ".join(option.opts[0] for option in conflicts)
        advice = _advise(conflicts, context.params.get("paths", ()))
        raise ConfigError(f"{names}: given several times, with different values. {escape_text(advice)}")


def _refuse_repeated_keys(name: str, assignments: Sequence[str]) -> None:
    """The values may be secrets, and are not shown."""
    for key, texts in group_by(assignments, lambda text: text.partition("=")[0].strip()).items():
        if len({text.partition("=")[2].strip() for text in texts}) > 1:
            raise ConfigError(f"{name} {escape_text(key)}: given several times, with different values. Keep only one")


def _advise(conflicts: dict[click.Option, list[str]], paths: Sequence[str]) -> str:
    """Return the commands that use all values, or else the command that uses the last one."""
    lists = {
        str(option.name): ",".join(dict.fromkeys(split_commas(",".join(given))))
        for option, given in conflicts.items()
        if option.opts[0] in LIST_OPTIONS
    }
    others = {option: given for option, given in conflicts.items() if option.name not in lists}
    if not others:
        return f"Separate them with commas: `{format_command(**lists)}`"
    if all(option.opts[0] in MODEL_OPTIONS and len(given) == len(paths) for option, given in others.items()):
        commands = []
        for number, path in enumerate(paths):
            own = {str(option.name): given[number] for option, given in others.items()}
            commands.append(format_command(paths=[path], **lists, **own))
        return f"An option applies to all videos, so use one command per model: {chain_commands(commands)}"
    return f"Give it once. With the last value: `{format_command(**lists)}`"
