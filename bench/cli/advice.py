"""Format the running command with other options, as advice that the user can paste."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager

import click

from bench._system.portability import join_arguments
from bench.errors import ConflictError


def format_command(**changes: str | bool | Sequence[str]) -> str:
    """Return the current command line, with new values for some of its options. "" removes an option."""
    context = click.get_current_context()
    values = {
        name: value
        for name, value in context.params.items()
        if context.get_parameter_source(name) is click.core.ParameterSource.COMMANDLINE
    }
    values |= {name: value or () for name, value in changes.items()}
    words = ["python", "-m", "bench", str(context.command.name)]
    for parameter in context.command.params:
        given = values.get(str(parameter.name), ())
        for value in given if isinstance(given, tuple | list) else [given]:
            if isinstance(parameter, click.Argument):
                words.append(str(value))
            elif isinstance(value, bool):
                words.append(parameter.opts[0])
            else:
                words += [parameter.opts[0], str(value)]
    return join_arguments(words)


def format_remedies(error: ConflictError) -> str:
    """Return the message of a conflict, with one command line for each remedy."""
    names = {parameter.opts[0]: str(parameter.name) for parameter in click.get_current_context().command.params}
    lines = [f"{error.problem}."]
    for purpose, remedy in error.remedies.items():
        if not isinstance(remedy, str):
            values = {option: _add_settings(new) if isinstance(new, Mapping) else new for option, new in remedy.items()}
            remedy = format_command(**{names[option]: value for option, value in values.items()})
        lines.append(f"{purpose}: {remedy}")
    return "\n".join(lines)


def _add_settings(settings: Mapping[str, object]) -> list[str]:
    """Return the values of the current command's `--set`, with further or other settings."""
    given = click.get_current_context().params["overrides"]
    kept = [text for text in given if text.partition("=")[0].strip() not in settings]
    return [*kept, *(f"{key}={value if isinstance(value, str) else repr(value)}" for key, value in settings.items())]


def format_retry_command() -> str:
    """Return the command that retries the failures of a `--redo all`, which must not be repeated. Otherwise ""."""
    return format_command(redo="failed") if click.get_current_context().params.get("redo") == "all" else ""


class LateInterrupt(KeyboardInterrupt):
    """An interruption after a `--redo all` has ended. Repeating that command would start over."""

    def __init__(self, resume_command: str) -> None:
        super().__init__()
        self.resume_command = resume_command


@contextmanager
def after_redo() -> Iterator[None]:
    """Mark the block that prints a command's results, so that an interruption does not advise repeating all videos."""
    try:
        yield
    except KeyboardInterrupt:
        if command := format_retry_command():
            raise LateInterrupt(command) from None
        raise
