"""The `fetch` command: download pretrained weights."""

from __future__ import annotations

import warnings
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from bench._system.console import escape_text, join_words, log_message, print_output
from bench.cli.help import Command
from bench.cli.options import plugin_option
from bench.errors import BenchError, ConfigError

if TYPE_CHECKING:
    from generators.weights import Weights

PROFILES = ("moviegen-128", "vbench-long", "vbench-long-quality")
"""The profiles whose names stand for all weights of their metrics."""

VBENCH = "vbench"
"""The name of a group of metrics, which `fetch` downloads, and of a profile that has more metrics."""


@click.command(
    cls=Command,
    short_help="Download pretrained weights for models or metrics.",
    examples=["fetch degradation", "fetch mawe clip", "fetch table1 --weights-dir /data/weights"],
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
@plugin_option
def fetch(names: tuple[str, ...], weights_dir: str, overrides: tuple[str, ...], plugins: tuple[str, ...] = ()) -> None:
    """Download the pretrained weights of the methods or metrics NAME.

    `table1` stands for all that Table 1 needs: the first chunk's model, the paper's nine models, mawe and clip.
    `vbench-long`, `vbench-long-quality` and `moviegen-128` stand for the metrics of these profiles.
    A method with `based_on` stands for its parent. No other command downloads weights.
    """
    from bench.config.pretrained_weights import SEE_MODEL_CARD, fetch_model
    from bench.config.typed_names import resolve_fetch_arguments
    from bench.planning.exact_flow import is_exact_flow_enabled, record_flow_fetch
    from generators.weights.download import fetch_weights
    from metrics.stability.variants import DINOV2

    names, settings = resolve_fetch_arguments(_expand_profiles(_expand_table_1(names)), overrides, plugins)
    names = _replace_subclasses(names, plugins)
    _check_names(names)
    custom_models = _read_custom_models(names, settings)
    variants = _select_degradation_variants(custom_models)
    listed_weights = _select_listed_weights(names, custom_models, variants)

    downloads = {
        location: partial(fetch_model, location, metric, weights_dir)
        for location, metric in custom_models.items()
        if location not in variants
    }
    downloads |= {weights.repository: partial(fetch_weights, weights, weights_dir) for weights in listed_weights}
    licenses = {weights.repository: weights.licence for weights in listed_weights}

    errors: dict[str, Exception] = {}
    had_exact_flow = is_exact_flow_enabled(weights_dir)
    for repository, download in downloads.items():
        log_message(f"fetching {repository}")
        try:
            with _log_warnings():
                path = download()
        except Exception as error:  # noqa: BLE001 - reported at the end, after the other downloads
            errors[repository] = error
            continue
        record_flow_fetch(names, weights_dir, was_enabled=had_exact_flow)  # A later download may be interrupted.
        print_output(f"{repository}: {path} ({licenses.get(repository, SEE_MODEL_CARD)})")
        _warn_if_incomplete(repository, path)

    variant = variants[0] if variants else DINOV2
    if "degradation" in names and variant.removeprefix("hub:") not in errors:
        _make_default_variant(variant, weights_dir)
    if VBENCH in names:
        _name_remaining_metrics(listed_weights, weights_dir)
    if errors:
        failed = [weights for weights in listed_weights if weights.repository in errors]
        hints = [*_suggest_other_flow(failed), *_suggest_clip_for_dreamsim(failed)]
        messages = [_describe_failure(repository, error) for repository, error in errors.items()]
        is_usage_error = any(isinstance(error, ConfigError) for error in errors.values())
        error_class = ConfigError if is_usage_error else BenchError
        raise error_class("\n".join([*messages, *hints]))


@contextmanager
def _log_warnings() -> Iterator[None]:
    """Log each warning inside the block once, as a plain message without a line of source code."""
    with warnings.catch_warnings():
        warnings.filterwarnings("default", module="generators.weights")
        warnings.showwarning = lambda message, *_: log_message(f"warning: {escape_text(str(message))}")
        yield


def _warn_if_incomplete(repository: str, folder: Path) -> None:
    """Warn if a component lacks a file although everything was downloaded. Another `fetch` would not help."""
    from generators.weights import find_entry
    from generators.weights.completeness import list_missing_files

    entry = find_entry(repository)
    if entry and (missing := list_missing_files(folder, entry)):
        log_message(
            f"warning: {repository} has no {missing[0]!r} on the Hub, so the model cannot load. "
            "Name a local folder for this component in the method's `parts`"
        )


def _describe_failure(repository: str, error: Exception) -> str:
    from generators.weights import MissingWeightsError

    if isinstance(error, MissingWeightsError | BenchError):
        return str(error)
    return f"could not fetch {repository}: {type(error).__name__}: {error}. Fix this, and run the same command again"


def _expand_table_1(names: tuple[str, ...]) -> tuple[str, ...]:
    """Replace `table1` with its members, and announce their size, because `--metrics table1` means only the metrics."""
    from bench.config.catalog import PAPER_MODELS, TABLE_1_GROUP

    if TABLE_1_GROUP not in names:
        return names
    members = ("mawe", "clip", "first_chunk", *PAPER_MODELS)
    log_message(
        f"Table 1's models and metrics take about {_sum_sizes(members):.0f} GB. "
        "To score your own videos, `fetch mawe clip` is enough."
    )
    return (*members, *(name for name in names if name != TABLE_1_GROUP))


def _expand_profiles(names: tuple[str, ...]) -> tuple[str, ...]:
    """Replace each name in `PROFILES` with the weights of the profile's metrics, and announce their size."""
    from bench.config.pretrained_weights import DREAMSIM
    from bench.config.profile import load_profile
    from generators.weights import required_weights

    expanded = []
    for name in dict.fromkeys(names):
        if name not in PROFILES:
            expanded.append(name)
            continue
        profile = load_profile(name)
        members = [metric for metric in profile.run.metrics if required_weights(metric)]
        if any(section.get("between") == DREAMSIM for section in profile.metrics.values()):
            members.append(DREAMSIM)
        log_message(f"The metrics of {name} take about {_sum_sizes(members):.0f} GB.")
        expanded += members
    return tuple(expanded)


def _name_remaining_metrics(fetched: Sequence[Weights], weights_dir: str) -> None:
    """Name the metrics of the profile `vbench` whose weights this command does not download and the machine lacks."""
    from bench.config.profile import load_profile
    from generators.weights import fetch_command, find_weights, required_weights

    remaining = [
        metric
        for metric in load_profile(VBENCH).run.metrics
        if any(entry not in fetched and not find_weights(entry, weights_dir) for entry in required_weights(metric))
    ]
    if remaining:
        log_message(
            f"note: the profile {VBENCH} also needs {join_words(remaining)} ({_sum_sizes(remaining):.1f} GB). "
            f"Run `{fetch_command(remaining, weights_dir)}`."
        )


def _sum_sizes(names: Sequence[str]) -> float:
    """Return the GB that methods and metrics need. Weights that they share count once."""
    from generators.weights import required_weights

    return sum({weights.repository: weights.size_gb for name in names for weights in required_weights(name)}.values())


def _replace_subclasses(names: tuple[str, ...], plugins: Sequence[str]) -> tuple[str, ...]:
    """Replace each method that is based on another with that method."""
    from bench.config.catalog import find_plugins
    from bench.config.inheritance import find_base_class
    from generators.weights import required_weights

    unlisted = [name for name in names if not required_weights(name)]
    methods = find_plugins(plugins).methods if unlisted else {}  # This imports the user's code.
    parents = {}
    for name in unlisted:
        if name in methods and methods[name].info.based_on:
            parents[name] = find_base_class(methods[name].cls).info.name
            log_message(f"{name} uses the weights of {parents[name]}. `doctor` names any others that it lacks.")
    return tuple(parents.get(name, name) for name in names)


def _check_names(names: Sequence[str]) -> None:
    from bench.config.catalog import TABLE_1_GROUP
    from generators.weights import required_weights, weights_table

    for name in names:
        if not required_weights(name):
            listed = {method for weights in weights_table() for method in weights.methods}
            available = sorted({TABLE_1_GROUP, *PROFILES, *listed})
            raise ConfigError(
                f"nothing to fetch for {name!r}. Weights are available for: {', '.join(available)}. "
                "If a plugin file bases this method on one of them, pass --plugin FILE.py"
            )


def _read_custom_models(names: Sequence[str], overrides: Mapping[str, object]) -> dict[str, str]:
    """Return the "hub:" location of each model that `--set` chooses, with the metric that uses the model."""
    from bench.config.pretrained_weights import list_hub_models
    from bench.config.profile import load_profile

    if not overrides:
        return {}
    settings = load_profile("paper", overrides).metrics
    models = {location: name for name in names for location in list_hub_models(settings.get(name, {})).values()}
    if not models:
        raise ConfigError(
            "--set must choose a Hugging Face model for a metric that is fetched: metrics.clip.model=hub:OWNER/NAME"
        )
    return models


def _select_degradation_variants(custom_models: Mapping[str, str]) -> list[str]:
    """Return the locations of the models that `--set` chooses for degradation, which supports only two."""
    from bench.config.degradation_default import VARIANT_METRICS
    from metrics.stability.variants import DINOV2, SIGLIP

    variants = [location for location, metric in custom_models.items() if metric in VARIANT_METRICS]
    for location in variants:
        if location not in (DINOV2, SIGLIP):
            raise ConfigError(f"degradation cannot use {location}. Choose {DINOV2} or {SIGLIP}.")
    return variants


def _select_listed_weights(
    names: Sequence[str], custom_models: Mapping[str, str], variants: Sequence[str]
) -> list[Weights]:
    """Return the entries of the weights table to download. A custom model replaces its metric's default weights."""
    from bench.config.degradation_default import VARIANT_METRICS
    from generators.weights import find_entry, required_weights

    customized = set(custom_models.values())
    if variants:
        customized.update(VARIANT_METRICS)
    default_weights = [weights for name in names if name not in customized for weights in required_weights(name)]
    variant_weights = [weights for location in variants if (weights := find_entry(location))]
    return default_weights + variant_weights


def _make_default_variant(variant: str, weights_dir: str) -> None:
    from bench.config.degradation_default import record_fetch
    from metrics.stability.variants import LABELS

    marker = record_fetch(weights_dir, variant)
    log_message(
        f"`run` and `score` now measure degradation with {LABELS[variant]} in new results folders. "
        f"To return to the bundled detector, delete {marker}."
    )


def _suggest_other_flow(missing: Sequence[Weights]) -> list[str]:
    """Suggest substitutes for RAFT weights that failed to download: a checkpoint that the user has, and then DIS."""
    from bench.config.catalog import find_plugins
    from metrics.flow import DIS_WARNING
    from metrics.flow.estimators import ESTIMATORS

    metrics = find_plugins().metrics
    affected = [name for entry in missing if entry.known_as in ESTIMATORS for name in entry.methods if name in metrics]
    if not affected:
        return []
    hints = ["`score --flow-weights FILE` accepts any RAFT checkpoint, such as the RAFT authors' raft-things.pth"]
    supported = [name for name in dict.fromkeys(affected) if "dis" in getattr(metrics[name].cls, "flows", ESTIMATORS)]
    if supported:
        hints.append(f"Without one, `score --flow dis` computes {join_words(supported)}. {DIS_WARNING}")
    return hints


def _suggest_clip_for_dreamsim(missing: Sequence[Weights]) -> list[str]:
    from metrics.features.dreamsim import CLIP_ALTERNATIVE, REPOSITORY

    return [CLIP_ALTERNATIVE] if any(entry.repository == REPOSITORY for entry in missing) else []
