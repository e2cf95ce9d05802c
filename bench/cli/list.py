"""The `list` command: show the available methods, metrics, prompt sets and profiles."""

from __future__ import annotations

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
    examples=["list methods", "list metrics mawe"],
)
@click.argument("kind", type=click.Choice(["methods", "metrics", "prompts", "profiles"]))
@click.argument("name", default="", metavar="[METRIC]")
@plugin_option
@click.option("--profile", default="", metavar="FILE.toml", help="Also list the methods that this profile defines.")
def list_(kind: str, name: str, plugins: tuple[str, ...], profile: str) -> None:
    """List the available methods (models), metrics, prompt sets or profiles.

    `list metrics` groups the metrics by the question that they answer, and names the one to start with.
    `list metrics METRIC` shows the definition and the settings of one metric.
    """
    from bench.cli import listing
    from bench.config.catalog import find_plugins
    from bench.config.presets import PRETRAINED_PROFILE, load_presets
    from bench.config.profile import load_profile
    from bench.reporting.terminal.screen import detect_screen

    def print_methods() -> None:
        selected = load_profile(profile or "mini")
        pretrained = load_profile(PRETRAINED_PROFILE).methods
        presets = {name: section for name, section in pretrained.items() if name in load_presets()}
        selected = msgspec.structs.replace(selected, methods=presets | dict(selected.methods))
        catalog = find_plugins(plugins).with_sections(selected.methods)
        print_output(detect_screen().fit_table(listing.list_methods(catalog, selected)))
        if note := listing.describe_toy_methods(catalog, selected):
            log_message(f"note: {note}")

    if name:
        if kind != "metrics":
            raise click.UsageError(f"`list {kind}` takes no name. Remove {name!r}.")
        print_output(listing.describe_selection(find_plugins(plugins), name))
        return
    if kind == "methods":
        print_methods()
        return
    rows = {
        "metrics": lambda: listing.list_metrics(find_plugins(plugins)),
        "prompts": listing.list_prompt_sets,
        "profiles": listing.list_profiles,
    }[kind]()
    print_output(listing.format_metric_groups(rows) if kind == "metrics" else detect_screen().fit_table(rows))
