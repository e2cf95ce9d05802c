"""Keep `fetch mawe_fast` from turning on the metrics that run the same RAFT weights on every frame at full size.

A marker beside the weights records that they were downloaded only for the estimate. It moves with `--weights-dir`.
`stillness` reads the marker itself, and omits its motion floor.
"""

from collections.abc import Collection, Mapping
from pathlib import Path

from bench._system.console import join_words
from bench.config.pretrained_weights import list_named_weights
from bench.config.profile import Profile, is_set_by_user
from bench.config.profile_sections import Settings
from bench.errors import ConfigError
from bench.planning.run_options import ScoreOptions
from bench.store.run_info import generated_methods
from bench.store.store import Store
from generators.weights import fetch_command, find_weights, required_weights
from metrics.features.flow_statistics import FAST_ONLY_SUFFIX

ESTIMATE = "mawe_fast"
EXACT_METRICS = ("mawe", "seams")


def find_marker(weights_dir: str) -> Path | None:
    """Return the path of the marker, whether or not it exists, or None if the weights are missing."""
    (entry,) = required_weights(ESTIMATE)
    weights = find_weights(entry, weights_dir)
    return None if weights is None else Path(f"{weights}{FAST_ONLY_SUFFIX}")


def is_exact_flow_enabled(weights_dir: str) -> bool:
    """Return whether the weights are on this machine, and not only for the estimate."""
    marker = find_marker(weights_dir)
    return marker is not None and not marker.exists()


def record_flow_fetch(names: Collection[str], weights_dir: str, *, was_enabled: bool) -> None:
    """Update the marker after `fetch NAMES`. `was_enabled` is the result of `is_exact_flow_enabled` before it."""
    marker = find_marker(weights_dir)
    if marker is None or was_enabled:
        return
    try:
        if set(names) & {*EXACT_METRICS, "stillness"}:
            marker.unlink(missing_ok=True)
        elif ESTIMATE in names and not marker.exists():
            marker.touch()
    except OSError as error:
        raise ConfigError(f"cannot update {marker} ({error.strerror}). Choose the metrics with --metrics.") from error


def without_unrequested_flow(
    metrics: Mapping[str, Settings], profile: Profile, options: ScoreOptions, store: Store
) -> tuple[Mapping[str, Settings], str]:
    """Return the metrics of a `score` command without those that only `fetch mawe_fast` made possible, and a note."""
    raft_metrics = [name for name in EXACT_METRICS if list_named_weights(name, metrics.get(name, {}))]
    omitted = []
    if raft_metrics and _is_fetched_only_for_estimate(profile.run.weights_dir) and _uses_defaults(options, store):
        in_use = _list_metrics_in_use(store)  # New videos get the metrics of the videos beside them.
        omitted = [name for name in raft_metrics if name not in in_use]
    if not omitted:
        return metrics, ""
    note = (
        f"left out {join_words(omitted)}, because RAFT was fetched only for {ESTIMATE}. Choose with --metrics, or run "
        f"`{fetch_command(['mawe'], profile.run.weights_dir)}` for the exact metrics, which are slow without a GPU"
    )
    return {name: settings for name, settings in metrics.items() if name not in omitted}, note


def _is_fetched_only_for_estimate(weights_dir: str) -> bool:
    marker = find_marker(weights_dir)
    return marker is not None and marker.exists()


def _uses_defaults(options: ScoreOptions, store: Store) -> bool:
    """Return whether the metrics are the defaults of `score`: neither this command nor the folder's run chose them."""
    if options.metrics or options.profile or options.flow or is_set_by_user("run.metrics", None, options.overrides):
        return False
    run = store.info_or_none()
    return run is None or not (run.profile_named or generated_methods(run))


def _list_metrics_in_use(store: Store) -> set[str]:
    """Return the metrics that earlier commands named or scored in a results folder."""
    run = store.info_or_none()
    names = set() if run is None else set(run.named_metrics)
    for record in store.records_without_series():
        names.update(name for name, score in record.scores.items() if score.status == "ok")
    return names
