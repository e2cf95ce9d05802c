"""The command `list`: shows what there is to choose from."""

from __future__ import annotations

import click
import msgspec

from bench._system.console import print_output
from bench.cli.options import plugin_option


@click.command(name="list")
@click.argument("what", type=click.Choice(["methods", "metrics", "prompts", "profiles"]))
@click.argument("name", default="", metavar="[METRIC]")
@plugin_option
@click.option("--profile", default="", help="A .toml file with further methods in its sections.")
def list_(what: str, name: str, plugins: tuple[str, ...], profile: str) -> None:
    """Show what there is to choose from; of a METRIC its settings."""
    from bench.cli import listing
    from bench.config.catalog import find_plugins
    from bench.config.profile import load_profile, packaged_sections
    from bench.reporting.terminal.text_table import format_text_table

    def methods() -> listing.Rows:
        chosen = load_profile(profile or "mini")
        chosen = msgspec.structs.replace(chosen, methods=packaged_sections() | dict(chosen.methods))
        return listing.list_methods(find_plugins(plugins).with_sections(chosen.methods), chosen)

    if name:
        if what != "metrics":
            raise click.UsageError(f"of {what} there is one table alone: leave out {name!r}")
        catalog = find_plugins(plugins)
        print_output(
            "\n\n".join(listing.describe_metric(catalog.metrics[chosen]) for chosen in catalog.choose_metrics([name]))
        )
        return
    rows = {
        "methods": methods,
        "metrics": lambda: listing.list_metrics(find_plugins(plugins)),
        "prompts": listing.list_prompt_sets,
        "profiles": listing.list_profiles,
    }[what]()
    print_output(format_text_table(rows))
