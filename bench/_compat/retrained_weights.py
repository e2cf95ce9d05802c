"""The toy weights that release 0.9.0 retrained, so that videos from the earlier weights are recognized.

A video's key contains a hash of its bundled weights. A release that retrains them must record the earlier hashes here.

Example:
    >>> before_retraining({"weights": "mini:streaming_t2v#0123456789ab", "eta": 0.0})
    {'weights': 'mini:streaming_t2v#54317a1fda7e', 'eta': 0.0}
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from bench._system.console import escape_text
from bench.config.profile import Settings
from bench.config.settings import list_weight_locations
from bench.store.records import Record
from bench.store.run_info import RunInfo, settings_of_runs

RETRAINING_RELEASE = (0, 9)

EARLIER_HASHES = {
    "mini:refiner": "4e30d35c24d0",
    "mini:refiner/vae": "106f99a0549e",
    "mini:streaming_t2v": "54317a1fda7e",
    "mini:streaming_t2v_concat": "49ad0eb33951",
    "mini:streaming_t2v_no_apm": "51a90d583eaa",
    "mini:streaming_t2v_no_cam": "2f50c536dd14",
    "mini:streaming_t2v_sparse": "c2464b40e393",
}

REFINER_DEFAULTS = {"refiner_start": (25, 150), "refiner_steps": (1, 4)}
"""The profiles' settings that changed with the toy refiner, as (current, earlier)."""


def before_retraining(settings: Settings) -> dict[str, Any]:
    """Return settings with the earlier defaults of the toy refiner. Weights that carry a hash get the earlier one."""
    earlier: dict[str, Any] = {}
    for name, value in settings.items():
        location, has_hash, _ = str(value).partition("#")
        if isinstance(value, Mapping):
            earlier[name] = before_retraining(value)
        elif has_hash and location in EARLIER_HASHES:
            earlier[name] = f"{location}#{EARLIER_HASHES[location]}"
        else:
            earlier[name] = value
    has_toy_refiner = any(str(value).startswith("mini:refiner") for value in settings.values())
    for name, (current_default, earlier_default) in REFINER_DEFAULTS.items():
        if has_toy_refiner and settings.get(name) == current_default:
            earlier[name] = earlier_default
    return earlier


def describe_mixed_weights(info: RunInfo, records: Iterable[Record]) -> Iterator[str]:
    """Yield a warning for each model that has videos from before and after its toy weights were retrained."""
    retrained = set()
    for settings in settings_of_runs(info):
        for method, section in settings.get("methods", {}).items():
            locations = list_weight_locations({method: section}).values()
            if not EARLIER_HASHES.keys().isdisjoint(locations):
                retrained.add(method)
    versions: dict[str, set[bool]] = defaultdict(set)
    for record in records:
        if record.method in retrained and record.status == "ok":
            versions[record.title].add(predates_release(record, RETRAINING_RELEASE))
    for title, seen in versions.items():
        if len(seen) > 1:
            yield escape_text(
                f"The videos of {title} come from the toy weights of two releases, and its means mix them. "
                "Generate them again with --redo all."
            )


def predates_release(record: Record, release: tuple[int, int]) -> bool:
    """Return whether a video was generated before a release, which is given as (major, minor)."""
    version = re.match(r"(\d+)\.(\d+)", record.release)
    return version is not None and (int(version[1]), int(version[2])) < release
