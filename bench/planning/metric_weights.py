"""Determine which scores this machine cannot compute for lack of pretrained models, and how to get the models."""

from collections.abc import Collection, Mapping, Sequence

from bench._system.console import count_noun, join_words
from bench._system.portability import chain_commands
from bench.config.plugin import Plugin
from bench.config.pretrained_weights import DREAMSIM
from bench.config.profile_sections import Settings
from bench.config.settings import construct, with_local_weights
from bench.planning.readiness import (
    NO_TORCH,
    describe_diagnostic_part,
    describe_skipped_metrics,
    find_optional_part,
    list_torch_networks,
    missing_weights,
)
from generators.weights import MissingWeightsError, Weights, fetch_command, required_weights
from metrics.api import MetricInfo
from metrics.errors import FULL_INSTALL_COMMAND
from metrics.features.dreamsim import CLIP_ALTERNATIVE
from metrics.registry import BUILT_IN
from metrics.runtime.availability import HasOptionalPart, is_torch_installed


def can_compute_optional_part(metric: Plugin[MetricInfo], settings: Settings, weights_dir: str) -> bool:
    """Return whether a metric has an optional part and would compute it on this machine."""
    if not hasattr(metric.cls, "optional_part"):
        return False
    name = metric.info.name
    try:
        instance = construct(metric.cls, with_local_weights(name, settings, weights_dir), name)
    except MissingWeightsError:
        return False
    return isinstance(instance, HasOptionalPart) and not instance.omits_optional_part()


def explain_missing_models(
    metrics: Mapping[str, Settings],
    weights_dir: str,
    skipped: Collection[str],
    omitted: Mapping[str, str],
    skipped_videos: int = 0,
) -> tuple[str, list[str]]:
    """Summarize the scores that one command would make available.

    Args:
        metrics: The settings of every metric of the run.
        weights_dir: The value of `--weights-dir`.
        skipped: The metrics that were skipped.
        omitted: The optional part that was omitted, by metric.
        skipped_videos: The number of videos that were not generated because torch is missing.

    Returns:
        A note for the user, which is empty if there is nothing to download, and the skipped metrics that it covers.
        Metrics that were skipped for another reason, such as a wrong path, need their own message.
    """
    if skipped:  # Beside a missing score, a missing diagnostic is not worth a mention.
        omitted = {name: part for name, part in omitted.items() if not describe_diagnostic_part(name)}
    incomplete = [name for name in metrics if name in skipped or name in omitted]
    needs_torch = skipped_videos > 0 or any(list_torch_networks(name, metrics[name]) for name in incomplete)
    lacks_torch = needs_torch and not is_torch_installed()
    downloads = {name: _find_downloads(name, metrics[name], weights_dir) for name in incomplete}
    covered = [name for name in incomplete if downloads[name] or (required_weights(name) and lacks_torch)]
    if not covered and not skipped_videos:
        return "", []

    skipped_covered = [name for name in covered if name in skipped]
    parts = [
        f"the {omitted[name]} of {name}{describe_diagnostic_part(name)}" for name in covered if name not in skipped
    ]
    videos = [count_noun(skipped_videos, "video")] if skipped_videos else []
    commands = [FULL_INSTALL_COMMAND] if lacks_torch else []
    if to_fetch := _choose_fetch_arguments(downloads):
        commands.append(fetch_command(to_fetch, weights_dir))
    cause = NO_TORCH if lacks_torch else "pretrained weights are missing"
    note = f"skipped {join_words(videos + skipped_covered + parts)}: {cause}. Run {chain_commands(commands)}."
    if DREAMSIM in to_fetch:
        note += f" {CLIP_ALTERNATIVE}."
    return note, skipped_covered


def predict_missing_models(metrics: Mapping[str, Settings], weights_dir: str, skipped_videos: int = 0) -> list[str]:
    """Return messages about the work that a run would skip, and how to enable it. Nothing is loaded.

    `skipped_videos` is the number of videos whose method needs torch, if torch is missing.
    """
    if is_torch_installed():
        return list(describe_skipped_metrics(metrics, weights_dir))
    skipped = []
    omitted = {}
    for name, settings in metrics.items():
        networks = list_torch_networks(name, settings)
        part = find_optional_part(name)
        if part is not None and networks == {part.setting}:
            omitted[name] = part.name
        elif name in BUILT_IN and (networks or _find_downloads(name, settings, weights_dir)):
            skipped.append(name)
    note, _ = explain_missing_models(metrics, weights_dir, skipped, omitted, skipped_videos)
    plugins = {name: settings for name, settings in metrics.items() if name not in BUILT_IN}
    return [*describe_skipped_metrics(plugins, weights_dir), *([f"note: {note}"] if note else [])]


def _find_downloads(name: str, settings: Settings, weights_dir: str) -> list[Weights]:
    """Return the missing weights of a metric, or [] unless `fetch NAME` and `fetch dreamsim` provide all of them."""
    entries = [missing.entry for _, missing in missing_weights(name, settings, weights_dir)]
    arguments = {name, DREAMSIM} if settings.get("between") == DREAMSIM else {name}
    fetchable = [entry for entry in entries if entry is not None and arguments & set(entry.methods)]
    return fetchable if len(fetchable) == len(entries) else []


def _choose_fetch_arguments(downloads: Mapping[str, Sequence[Weights]]) -> list[str]:
    """Return the metrics to name in a `fetch` command, leaving out those whose weights an earlier one provides."""
    names: list[str] = []
    for name, entries in downloads.items():
        for entry in entries:
            if set(names).isdisjoint(entry.methods):
                names.append(name if name in entry.methods else DREAMSIM)
    return names
