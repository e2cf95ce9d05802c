"""The `fetch` command: download pretrained weights."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

import click

from bench._system.console import join_words, log_message, print_output
from bench.cli.help import Command
from bench.errors import BenchError, ConfigError

if TYPE_CHECKING:
    from generators.weights import Weights


@click.command(
    cls=Command,
    short_help="Download pretrained weights for models or metrics.",
    examples=["fetch degradation", "fetch mawe clip", "fetch svd --weights-dir /data/weights"],
)
@click.argument("names", nargs=-1, required=True, metavar="NAME...")
@click.option("--weights-dir", default="", metavar="DIR", help="Download to DIR. Default: the Hugging Face cache.")
@click.option(
    "--set",
    "overrides",
    multiple=True,
    metavar="KEY=VALUE",
    help="Download another model for a metric: metrics.clip.model=hub:OWNER/NAME. Repeatable.",
)
def fetch(names: tuple[str, ...], weights_dir: str, overrides: tuple[str, ...]) -> None:
    """Download the pretrained weights of the methods or metrics NAME.

    No other command downloads weights.
    """
    from bench.config.degradation_default import record_fetch
    from bench.config.pretrained_weights import SEE_MODEL_CARD, fetch_model, list_hub_models
    from bench.config.profile import load_profile
    from bench.planning.exact_flow import is_exact_flow_enabled, record_flow_fetch
    from bench.planning.variants import VARIANT_METRICS
    from generators.weights import MissingWeightsError, find_entry, required_weights, weights_table
    from generators.weights.download import fetch_weights
    from metrics.stability.variants import DINOV2, LABELS, SIGLIP

    available = sorted({method for entry in weights_table() for method in entry.methods})
    for name in names:
        if not required_weights(name):
            raise ConfigError(f"nothing to fetch for {name!r}. Weights are available for: {', '.join(available)}")
    metrics = load_profile("paper", overrides).metrics if overrides else {}
    models = {location: name for name in names for location in list_hub_models(metrics.get(name, {})).values()}
    if overrides and not models:
        raise ConfigError(
            "--set must choose a Hugging Face model for a metric that is fetched: metrics.clip.model=hub:OWNER/NAME"
        )
    variants = [location for location, name in models.items() if name in VARIANT_METRICS]
    if unknown := [location for location in variants if location not in (DINOV2, SIGLIP)]:
        raise ConfigError(f"degradation cannot use {unknown[0]}. Choose {DINOV2} or {SIGLIP}.")
    models = {location: name for location, name in models.items() if name not in VARIANT_METRICS}
    tasks = {location: partial(fetch_model, location, name, weights_dir) for location, name in models.items()}
    replaced = {*models.values(), *(VARIANT_METRICS if variants else ())}
    entries = [entry for name in names if name not in replaced for entry in required_weights(name)]
    entries += filter(None, map(find_entry, variants))
    tasks |= {entry.repository: partial(fetch_weights, entry, weights_dir) for entry in entries}
    licenses = {entry.repository: entry.licence for entry in entries}
    failed = {}
    had_exact_flow = is_exact_flow_enabled(weights_dir)
    for repository, task in tasks.items():
        log_message(f"fetching {repository}")
        try:
            path = task()
        except MissingWeightsError as missing:
            failed[repository] = str(missing)
            continue
        record_flow_fetch(names, weights_dir, was_enabled=had_exact_flow)  # A later download may be interrupted.
        print_output(f"{repository}: {path} ({licenses.get(repository, SEE_MODEL_CARD)})")
    default = variants[0] if variants else DINOV2
    if "degradation" in names and default.removeprefix("hub:") not in failed:
        marker = record_fetch(weights_dir, default)
        log_message(
            f"`score` now measures degradation with {LABELS[default]} in new results folders. "
            f"To return to the bundled detector, delete {marker}."
        )
    if failed:
        hints = _suggest_other_flow([entry for entry in entries if entry.repository in failed])
        raise BenchError("\n".join([*failed.values(), *hints]))


def _suggest_other_flow(missing: Sequence[Weights]) -> list[str]:
    """Suggest substitutes for RAFT weights that failed to download: a checkpoint that the user has, and then DIS."""
    from bench.config.catalog import find_plugins
    from metrics.flow.estimators import ESTIMATORS

    metrics = find_plugins().metrics
    affected = [name for entry in missing if entry.known_as in ESTIMATORS for name in entry.methods if name in metrics]
    if not affected:
        return []
    hints = ["`score --flow-weights FILE` accepts any RAFT checkpoint, such as the RAFT authors' raft-things.pth"]
    supported = [name for name in dict.fromkeys(affected) if "dis" in getattr(metrics[name].cls, "flows", ESTIMATORS)]
    if supported:
        hints.append(
            f"Without one, `score --flow dis` computes {join_words(supported)}. "
            "DIS mistakes flicker for motion, so it can rank models differently"
        )
    return hints
