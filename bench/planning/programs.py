"""Check the clones, interpreters and checkpoints of external programs before any video is generated."""

import sys
from collections.abc import Iterator
from pathlib import Path

from baselines.adapters.program.command import Command
from baselines.adapters.program.installation import LAUNCHERS, PYTHON_COMMANDS, Problem
from bench._system.portability import quote_argument
from bench.config.catalog import Catalog
from bench.config.profile import merge_overrides
from bench.config.settings import construct
from bench.planning.grid import Grid
from bench.planning.run_options import RunOptions


def list_program_problems(name: str, grid: Grid, catalog: Catalog) -> list[Problem]:
    """Return what the installation of a method's program lacks. Other kinds of methods have no such problems."""
    command = _construct_command(name, grid, catalog)
    return [] if command is None else list(command.find_problems())


def program_skip_reasons(grid: Grid, catalog: Catalog) -> dict[str, str]:
    """Return the reason for skipping each program that cannot run."""
    reasons = {}
    for name, problems in _list_local_problems(grid, catalog):
        if fatal := [problem.message for problem in problems if problem.is_fatal]:
            reasons[name] = fatal[0]
    return reasons


def describe_incomplete_programs(grid: Grid, catalog: Catalog, options: RunOptions) -> Iterator[str]:
    """Yield a warning for each program that cannot run, and for each missing file of those that are still tried."""
    reasons = program_skip_reasons(grid, catalog)
    for name, problems in _list_local_problems(grid, catalog):
        if name in reasons:
            hint = f". {_suggest_doctor(name, options)}" if len(problems) > 1 else ""
            yield f"{name} cannot generate videos here: {reasons[name]}{hint}"
        else:
            yield from (f"{name}: {problem.message}" for problem in problems)


def _suggest_doctor(name: str, options: RunOptions) -> str:
    """Return a sentence with the command that checks a program. Values of --set are omitted: they may be secrets."""
    command = f"`doctor {name} --profile {quote_argument(str(options.profile))}`"
    if any(key.startswith("methods") for key in merge_overrides(options.overrides)):
        command += " with the same --set options"
    return f"{command} lists all that is missing"


def describe_interpreter(name: str, grid: Grid, catalog: Catalog) -> Iterator[str]:
    """Yield which executable starts a method's program, with advice if it belongs to the benchmark's environment."""
    command = _construct_command(name, grid, catalog)
    if command is None or not command.executable:
        return
    is_default = not command.python and command.argv[0] in (*PYTHON_COMMANDS, *LAUNCHERS)
    if is_default and Path(command.executable).parent == Path(sys.executable).parent:
        yield (
            f"it starts {command.executable}, from the benchmark's environment. If the program has its own, pass "
            f"--set methods.{name}.python=ENV/bin/python"
        )
    else:
        yield f"it starts {command.executable}"


def _list_local_problems(grid: Grid, catalog: Catalog) -> Iterator[tuple[str, list[Problem]]]:
    """Yield the problems of each method. The workers of a Ray cluster may have files that this machine lacks."""
    if not grid.profile.run.has_remote_workers:
        yield from ((name, list_program_problems(name, grid, catalog)) for name in grid.methods)


def _construct_command(name: str, grid: Grid, catalog: Catalog) -> Command | None:
    """Return the method if it is a plain `Command`. A user's subclass may start its program differently."""
    settings = grid.methods[name]  # External videos have no settings, and no entry in the catalog.
    if not settings or catalog.methods[name].cls is not Command:
        return None
    command: Command = construct(Command, settings, name)
    return command
