"""The `doctor` command: report what this machine can run."""

from __future__ import annotations

import click

from bench._system.console import print_output
from bench.cli.help import Command
from bench.cli.options import (
    WEIGHTS_DIR_HELP,
    plugin_option,
    profile_option,
    set_option,
)


@click.command(
    cls=Command,
    short_help="Show which models and metrics can run on this machine.",
    examples=["doctor", "doctor svd --profile paper"],
)
@click.argument("names", nargs=-1, metavar="[METHOD]...")
@profile_option("mini", "The settings to check the methods with.")
@set_option
@click.option("--weights-dir", default="", metavar="DIR", help=WEIGHTS_DIR_HELP)
@plugin_option
def doctor(
    names: tuple[str, ...], profile: str, overrides: tuple[str, ...], weights_dir: str, plugins: tuple[str, ...]
) -> None:
    """Show the installed packages, the GPU, the downloaded weights, and which methods can run.

    With METHOD, list everything that this method still needs.
    """
    from bench.cli.machine_report import describe_machine, describe_readiness
    from bench.config.catalog import find_plugins
    from bench.config.profile import load_profile, merge_overrides

    settings = load_profile(
        profile, merge_overrides(overrides, {"run.weights_dir": weights_dir} if weights_dir else {})
    )
    catalog = find_plugins(plugins)
    lines = describe_readiness(catalog, settings, names) if names else describe_machine(catalog, settings)
    for line in lines:
        print_output(line)
