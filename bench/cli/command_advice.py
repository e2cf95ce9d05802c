"""Format the running command with other options, as advice that the user can paste."""

import re
from collections.abc import Container, Iterator, Mapping, Sequence
from contextlib import contextmanager

import click

from bench._system.portability import join_arguments
from bench.errors import ConflictError

REPLACED_SETTINGS = {
    "frames": ("video.num_frames",),
    "seeds": ("run.seeds",),
    "metrics": ("run.metrics",),
    "device": ("run.device",),
    "prompts": ("run.num_prompts", "run.prompts"),
}
"""The settings that an option replaces. A command that gives them different values is refused."""


def format_command(**changes: str | bool | Sequence[str]) -> str:
    """Return the current command line, with new values for some of its options. "" removes an option.

    The options and settings that the new values replace are left out.
    """
    context = click.get_current_context()
    values = {
        name: value
        for name, value in context.params.items()
        if context.get_parameter_source(name) is click.core.ParameterSource.COMMANDLINE
    }
    values |= {name: value or () for name, value in changes.items()}
    values["overrides"] = _omit_settings(values.get("overrides", ()), list_replaced_settings(changes))
    if str(changes.get("prompts")).endswith("run.json"):  # The folder's prompts have their own scoring prompts.
        values.pop("score_prompt", None)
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


def list_replaced_settings(options: Mapping[str, object]) -> set[str]:
    """Return the settings that conflict with the values of these options."""
    replaced = {key for name, value in options.items() if value for key in REPLACED_SETTINGS.get(name, ())}
    if re.fullmatch(r"all|\d+", str(options.get("prompts"))):  # A number selects from the list in `run.prompts`.
        replaced.remove("run.prompts")
    return replaced


def _omit_settings(assignments: Sequence[str], keys: Container[str]) -> list[str]:
    return [text for text in assignments if text.partition("=")[0].strip() not in keys]


def format_remedies(error: ConflictError) -> str:
    """Return the message of a conflict, with one command line for each remedy."""
    names = {parameter.opts[0]: str(parameter.name) for parameter in click.get_current_context().command.params}
    lines = [f"{error.problem}."]
    for purpose, remedy in error.remedies.items():
        if not isinstance(remedy, str):
            values = {option: _add_settings(new) if isinstance(new, Mapping) else new for option, new in remedy.items()}
            remedy = format_command(**{names[option]: value for option, value in values.items()})
        lines.append(f"{purpose}: {remedy}")
    return "\n".join(filter(None, [*lines, error.hint]))


def _add_settings(settings: Mapping[str, object]) -> list[str]:
    """Return the values of the current command's `--set`, with further or other settings."""
    kept = _omit_settings(click.get_current_context().params["overrides"], settings)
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
