"""Convert settings to those that they were before the toy weights were retrained.

Example:
    >>> from bench.store.migrations.retrained_weights import RETRAININGS
    >>> before_retraining({"weights": "mini:streaming_t2v#0123456789ab", "eta": 0.0}, RETRAININGS[-1])
    {'weights': 'mini:streaming_t2v#54317a1fda7e', 'eta': 0.0}
"""

from collections.abc import Mapping
from typing import Any

from bench.config.profile_sections import Settings
from bench.store.migrations.retrained_weights import Retraining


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
