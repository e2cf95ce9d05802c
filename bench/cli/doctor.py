"""The `doctor` command: report what this machine can run."""

from collections.abc import Sequence

import click
from click.core import ParameterSource

from bench._system.console import print_output
from bench._system.portability import join_arguments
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
    examples=["doctor", "doctor --all", "doctor svd --profile paper"],
)
@click.argument("names", nargs=-1, metavar="[METHOD]...")
@profile_option("mini", "The settings to check the methods with.")
@set_option
@click.option("--weights-dir", default="", metavar="DIR", help=WEIGHTS_DIR_HELP)
@plugin_option
@click.option("--all", "show_all", is_flag=True, help="Also list packages, methods, and weights with their licenses.")
def doctor(
    names: tuple[str, ...],
    profile: str,
    overrides: tuple[str, ...],
    weights_dir: str,
    plugins: tuple[str, ...],
    show_all: bool,
) -> None:
    """Show which metrics `score` can compute on this machine, and how to get the others.

    With --profile, also show which of the profile's methods can run, and limit --all to their weights and to those of
    its metrics. With METHOD, list everything that this method still needs.
    """
    from bench.cli import machine_report
    from bench.config.catalog import find_plugins
    from bench.config.profile import load_profile, merge_overrides
    from bench.config.typed_names import resolve_overrides
    from bench.planning.scoring_settings import scoring_profile

    changes = merge_overrides(overrides, {"run.weights_dir": weights_dir} if weights_dir else {})
    catalog = find_plugins(plugins)
    changes = resolve_overrides(changes, catalog, profile)
    settings = load_profile(profile, changes)
    if names:
        print_output("\n".join(machine_report.describe_readiness(catalog, settings, names)))
        return
    has_profile = click.get_current_context().get_parameter_source("profile") is not ParameterSource.DEFAULT
    scoring_changes = changes.select(("metrics.", "run."))
    if has_profile:
        scoring = scoring_profile(None, profile, changes, device=None)
    else:
        scoring = scoring_profile(None, None, scoring_changes, device=None)
    print_output("\n".join(machine_report.describe_scoring(catalog, scoring, changes)) + "\n")
    command = _format_command(profile if has_profile else "", overrides, weights_dir, plugins)
    if show_all:
        print_output("\n".join(machine_report.describe_machine(catalog, settings, command, only_profile=has_profile)))
    elif has_profile:
        print_output(machine_report.describe_methods(catalog, settings, command))
    else:
        print_output(f"`{command} --all` also lists the packages, the methods that generate videos, and all weights.")


def _format_command(profile: str, overrides: Sequence[str], weights_dir: str, plugins: Sequence[str]) -> str:
    """Return `doctor` with the user's options, so that a suggested command answers for the same settings."""
    words = ["doctor"]
    options = {"--profile": [profile], "--set": overrides, "--weights-dir": [weights_dir], "--plugin": plugins}
    for option, values in options.items():
        for value in filter(None, values):
            words += [option, value]
    return join_arguments(words)
