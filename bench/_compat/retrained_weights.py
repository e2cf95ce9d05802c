"""The toy weights that releases have retrained, so that videos from the earlier weights are recognized.

A video's key contains a hash of its bundled weights. A release that retrains them must record the earlier hashes here.

Example:
    >>> before_retraining({"weights": "mini:streaming_t2v#0123456789ab", "eta": 0.0}, RETRAININGS[-1])
    {'weights': 'mini:streaming_t2v#54317a1fda7e', 'eta': 0.0}
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from bench._system.console import escape_text
from bench.config.sections import Settings
from bench.config.settings import list_weight_locations
from bench.store.records import Record
from bench.store.run_info import RunInfo, settings_of_runs


@dataclass(frozen=True)
class Retraining:
    """The toy weights that one release replaced.

    Attributes:
        release: The first release with the new weights, as (major, minor).
        earlier_hashes: The hash that each of these weights had before.
        refiner_defaults: The profiles' settings that changed with the toy refiner, as (new, earlier).
    """

    release: tuple[int, int]
    earlier_hashes: Mapping[str, str]
    refiner_defaults: Mapping[str, tuple[int, int]] = field(default_factory=dict)


RETRAININGS = (
    Retraining(
        release=(0, 24),
        earlier_hashes={
            "mini:streaming_t2v": "9eaaad6798c7",
            "mini:streaming_t2v_concat": "48e6485023d4",
            "mini:streaming_t2v_no_apm": "7a13d0b83dea",
            "mini:streaming_t2v_no_cam": "fb8004644cd6",
            "mini:streaming_t2v_sparse": "50c68396b2d1",
        },
    ),
    Retraining(
        release=(0, 9),
        earlier_hashes={
            "mini:refiner": "4e30d35c24d0",
            "mini:refiner/vae": "106f99a0549e",
            "mini:streaming_t2v": "54317a1fda7e",
            "mini:streaming_t2v_concat": "49ad0eb33951",
            "mini:streaming_t2v_no_apm": "51a90d583eaa",
            "mini:streaming_t2v_no_cam": "2f50c536dd14",
            "mini:streaming_t2v_sparse": "c2464b40e393",
        },
        refiner_defaults={"refiner_start": (25, 150), "refiner_steps": (1, 4)},
    ),
)
"""All retrainings, the newest first. Undo them in this order."""


def before_retraining(settings: Settings, retraining: Retraining) -> dict[str, Any]:
    """Return settings as they were before a retraining. Weights that carry a hash get the earlier one."""
    earlier: dict[str, Any] = {}
    for name, value in settings.items():
        location, has_hash, _ = str(value).partition("#")
        if isinstance(value, Mapping):
            earlier[name] = before_retraining(value, retraining)
        elif has_hash and location in retraining.earlier_hashes:
            earlier[name] = f"{location}#{retraining.earlier_hashes[location]}"
        else:
            earlier[name] = value
    has_toy_refiner = any(str(value).startswith("mini:refiner") for value in settings.values())
    for name, (new_default, earlier_default) in retraining.refiner_defaults.items():
        if has_toy_refiner and settings.get(name) == new_default:
            earlier[name] = earlier_default
    return earlier


def describe_mixed_weights(info: RunInfo, records: Iterable[Record]) -> Iterator[str]:
    """Yield a warning for each model that has videos from before and after its toy weights were retrained."""
    retraining_releases: dict[str, set[tuple[int, int]]] = defaultdict(set)  # By method.
    for settings in settings_of_runs(info):
        for method, section in settings.get("methods", {}).items():
            locations = list_weight_locations({method: section}).values()
            for retraining in RETRAININGS:
                if not retraining.earlier_hashes.keys().isdisjoint(locations):
                    retraining_releases[method].add(retraining.release)
    versions: dict[str, set[int]] = defaultdict(set)  # By title. A version is the number of later retrainings.
    for record in records:
        if record.method in retraining_releases and record.status == "ok":
            releases = retraining_releases[record.method]
            versions[record.title].add(sum(predates_release(record, release) for release in releases))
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
