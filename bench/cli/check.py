"""The `check` command: test a plugin file or a profile against the plugin interface."""

import sys
from pathlib import Path

import click

from bench._system.console import escape_lines, print_output, print_stderr, stderr_is_terminal
from bench.cli.help import Command
from bench.cli.options import (
    profile_option,
    set_option,
)
from bench.errors import PluginError, format_traceback


@click.command(
    cls=Command,
    short_help="Test a plugin or a profile that defines methods.",
    examples=["check my_method.py", "check my_models.toml --size 256"],
)
@click.argument("file", type=click.Path(path_type=Path))
@profile_option("mini", "The settings to test a plugin file with.")
@set_option
@click.option(
    "--frames", type=click.IntRange(min=17), default=27, show_default=True, metavar="N", help="Frames per test video."
)
@click.option(
    "--size",
    type=click.IntRange(min=8),
    metavar="PIXELS",
    help="Height and width of the test videos. Default: the profile's resolution.",
)
def check(file: Path, profile: str, overrides: tuple[str, ...], frames: int, size: int | None) -> None:
    """Test that the methods and metrics in FILE follow the plugin interface.

    FILE is a Python plugin, a file or package in baselines/, or a .toml profile whose sections define methods.
    Exits with 3 if a check fails.
    """
    from bench.config.catalog import find_plugins
    from bench.config.discovery import find_origin
    from bench.config.profile import is_profile_file, load_profile, merge_overrides
    from bench.config.typed_names import resolve_overrides, resolve_plugin_overrides
    from bench.execution.check import Check, check_plugins

    resolution = {} if size is None else {"video.height": size, "video.width": size}
    source = str(file) if is_profile_file(str(file)) else profile
    changes = merge_overrides(overrides, resolution)
    settings = load_profile(source, changes)
    checks: list[Check] = []
    if stderr_is_terminal():  # A spinner would erase the plugin's own output, and a debugger's prompt.
        print_stderr(f"checking {file}")
    try:
        if overrides and is_profile_file(str(file)):
            settings = load_profile(source, resolve_overrides(changes, find_plugins(), source))
        elif overrides:
            catalog = find_plugins([] if find_origin(str(file)) else [str(file)])
            settings = load_profile(source, resolve_plugin_overrides(changes, catalog, settings))
        for check in check_plugins(str(file), settings, frames):
            is_repeated = check.detail and any(check.detail == earlier.detail for earlier in checks)
            detail = ": same as above" if is_repeated else check.detail
            print_output(f"{'ok  ' if check.ok else 'FAIL'} {check.plugin}: {check.check}{detail}")
            if not is_repeated:
                _print_traceback(check.traceback)
            for line in check.note.splitlines():
                print_output(f"     {check.plugin}: {line}")
            checks.append(check)
    except PluginError as error:
        _print_traceback(format_traceback(error))
        raise
    failures = sum(not check.ok for check in checks)
    print_output(f"{file}: {len(checks) - failures} of {len(checks)} checks passed")
    sys.exit(3 if failures else 0)


def _print_traceback(traceback: str) -> None:
    """Print a traceback to standard error, without wrapping its lines."""
    if traceback:
        click.echo(escape_lines(traceback), err=True, nl=False)
