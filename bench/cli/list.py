"""The `list` command: show the available methods, metrics, prompt sets and profiles."""

import click
import msgspec

from bench._system.console import log_message, print_output
from bench.cli.help import Command
from bench.cli.options import (
    plugin_option,
)


@click.command(
    name="list",
    cls=Command,
    short_help="List the available methods, metrics, prompts or profiles.",
    examples=["list methods", "list methods svd --profile table1", "list metrics mawe"],
)
@click.argument("kind", type=click.Choice(["methods", "metrics", "prompts", "profiles"]))
@click.argument("name", default="", metavar="[NAME]")
@plugin_option
@click.option(
    "--profile",
    default="",
    metavar="NAME|FILE.toml",
    help="The profile that gives the methods their settings, and may define further methods. Default: mini.",
)
def list_(kind: str, name: str, plugins: tuple[str, ...], profile: str) -> None:
    """List the available methods (models), metrics, prompt sets or profiles.

    `list methods NAME` shows the settings of one method, and the functions that a subclass may override.
    `list metrics` groups the metrics by the question that they answer, and names the one to start with.
    `list metrics NAME` shows the formula, range, source, blind spots and settings of one metric.
    """
    from bench.cli import listing
    from bench.config.catalog import find_plugins
    from bench.reporting.terminal.screen import detect_screen

    if kind == "methods":
        _print_methods(name, plugins, profile or "mini")
        return
    if name:
        if kind != "metrics":
            raise click.UsageError(f"`list {kind}` takes no name. Remove {name!r}.")
        print_output(listing.describe_selection(find_plugins(plugins), name))
        return
    rows = {
        "metrics": lambda: listing.list_metrics(find_plugins(plugins)),
        "prompts": listing.list_prompt_sets,
        "profiles": listing.list_profiles,
    }[kind]()
    print_output(listing.format_metric_groups(rows) if kind == "metrics" else detect_screen().fit_table(rows))


def _print_methods(selection: str, plugins: tuple[str, ...], profile: str) -> None:
    """Print the table of all methods, or describe the selected ones. Presets are included under every profile."""
    from bench.cli import listing
    from bench.config.catalog import find_plugins
    from bench.config.presets import PRETRAINED_PROFILE, load_presets
    from bench.config.profile import load_profile
    from bench.reporting.terminal.screen import detect_screen

    chosen = load_profile(profile)
    pretrained = load_profile(PRETRAINED_PROFILE)
    presets = {name: section for name, section in pretrained.methods.items() if name in load_presets()}
    with_presets = msgspec.structs.replace(chosen, methods=presets | dict(chosen.methods))
    catalog = find_plugins(plugins).with_sections(with_presets.methods)
    if not selection:
        print_output(detect_screen().fit_table(listing.list_methods(catalog, with_presets)))
        if note := listing.describe_toy_methods(catalog, with_presets):
            log_message(f"note: {note}")
        return
    descriptions = []
    for name in catalog.choose_methods(selection, chosen.run.also):
        plugin = catalog.methods[name]
        is_missing_preset = plugin.is_preset and name not in chosen.methods  # It cannot run under the chosen profile.
        descriptions.append(listing.describe_method(plugin, pretrained if is_missing_preset else with_presets))
    print_output("\n\n".join(descriptions))
