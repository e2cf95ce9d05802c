"""The toy weights that releases have retrained, so that videos from the earlier weights are recognized.

A video's key contains a hash of its bundled weights. A release that retrains them must record the earlier hashes here.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from bench.config.settings import list_weight_locations
from bench.store.migrations.releases import Version, predates
from bench.store.migrations.stored_run import StoredRun
from bench.store.records import Record


@dataclass(frozen=True)
class Retraining:
    """The toy weights that one release replaced.

    Attributes:
        release: The first release with the new weights.
        earlier_hashes: The hash that each of these weights had before.
        refiner_defaults: The profiles' settings that changed with the toy refiner, as (new, earlier).
    """

    release: Version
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


def add_earlier_weights(record: Record, run: StoredRun) -> Record:
    """Set `earlier_weights` if a later release has retrained the toy weights that generated any of its frames."""
    for retraining in reversed(RETRAININGS):
        if record.status == "ok" and predates(record.release, retraining.release):
            first_chunk = run.video_settings.get(record.key, {}).get("first_chunk", {}) if record.start else {}
            for section in (*run.list_sections("methods", record.method), first_chunk):
                locations = list_weight_locations({record.method: section}).values()
                if replaced := sorted(retraining.earlier_hashes.keys() & locations):
                    return replace(record, earlier_weights=retraining.earlier_hashes[replaced[0]])
    return record
