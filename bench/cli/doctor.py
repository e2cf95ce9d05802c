"""The command `doctor`: reports what this machine can run."""

from __future__ import annotations

import click

from bench._system.console import print_output
from bench.cli.options import PROFILE_HELP, plugin_option, set_option


@click.command()
@click.argument("names", nargs=-1, metavar="[METHOD]...")
@click.option("--profile", default="mini", show_default=True, help=PROFILE_HELP)
@set_option
@click.option("--weights-dir", default="", help="Folder of released weights; default: the hub's cache.")
@plugin_option
def doctor(
    names: tuple[str, ...], profile: str, overrides: tuple[str, ...], weights_dir: str, plugins: tuple[str, ...]
) -> None:
    """Report what this machine can run: packages, GPU, weights, methods; of a METHOD, all that is missing."""
    from bench.cli.machine_report import describe_machine, describe_readiness
    from bench.config.catalog import find_plugins
    from bench.config.profile import load_profile

    settings = load_profile(profile, [*overrides, *([f"run.weights_dir={weights_dir}"] if weights_dir else [])])
    catalog = find_plugins(plugins)
    for line in describe_readiness(catalog, settings, names) if names else describe_machine(catalog, settings):
        print_output(line)
