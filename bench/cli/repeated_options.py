"""Warn of options that are given several times, because Click silently keeps only the last value."""

from collections.abc import Sequence
from copy import copy

import click

from bench._system.console import escape_text, log_message
from bench._system.containers import group_by

KEYED_OPTIONS = ("--set", "--column")
"""Repeatable options of the form KEY=VALUE, which keep one value per key."""

ADVICE = {
    **dict.fromkeys(("--methods", "--metrics", "--seeds", "--seams"), "Separate several values with commas"),
    **dict.fromkeys(("--method", "--fps"), "It applies to all videos, so use one command per model"),
}


def warn_of_repeated_options(context: click.Context, arguments: Sequence[str]) -> None:
    """Log a warning for each option that has conflicting values. The values may be secrets, and are not shown."""
    parameters = [copy(parameter) for parameter in context.command.params]
    for parameter in parameters:
        parameter.multiple = True  # The parser then keeps every value.
    values, _, _ = click.Command(None, params=parameters).make_parser(context).parse_args(list(arguments))
    for option in context.command.params:
        name = option.opts[0]
        given = values.get(str(option.name), [])
        if name in KEYED_OPTIONS:
            for key, assignments in group_by(given, lambda text: text.partition("=")[0].strip()).items():
                _warn_of_conflict(f"{name} {escape_text(key)}", assignments)
        elif isinstance(option, click.Option) and not option.multiple:
            _warn_of_conflict(name, given)


def _warn_of_conflict(name: str, values: Sequence[object]) -> None:
    if len(set(values)) > 1:
        advice = ADVICE.get(name, "Give it once")
        log_message(f"warning: {name} is given {len(values)} times, but only the last value is used. {advice}")
