"""Tell whether the local weights behind a score are the published ones, from the fingerprints that the score stores."""

import re
from collections import defaultdict
from collections.abc import Iterable
from pathlib import PurePath
from typing import Any

from bench.config.importing.file_versions import HASH_DIGITS, Fingerprint, get_best_hash
from bench.config.pretrained_weights import DREAMSIM
from bench.config.settings import WEIGHT_SCHEMES
from bench.identity.comparison import is_checkpoint, shorten_outside_path, strip_location
from bench.store.records import StoredScore
from generators.weights import Weights, required_weights
from metrics.flow.raft import HASH_PREFIX

FILE_SETTINGS = ("weights", "long_weights", "dino_weights", "head", "pretrained")
"""The settings that may name a local checkpoint or its folder. A metric resolves `flow_weights` to a hash itself."""


def identify_local_weights(metric: str, score: StoredScore) -> dict[str, Any]:
    """Return a score's settings without the paths of published weights, and with a hash in place of other paths."""
    settings = dict(score.settings)
    if not score.fingerprints:
        return settings
    entries = required_weights(metric)
    if settings.get("between") == DREAMSIM:
        entries += required_weights(DREAMSIM)
    published = _list_published_hashes(entries)
    for name in FILE_SETTINGS:
        checkpoints = _list_checkpoint_hashes(score, str(settings.get(name, "")))
        other_hashes = [[digest for digest in hashes if not digest.startswith(published)] for hashes in checkpoints]
        if not all(other_hashes):  # One checkpoint is the published one.
            del settings[name]
        elif other_hashes:
            settings[name] = f"{HASH_PREFIX}{other_hashes[0][0]}"
    return settings


def _list_checkpoint_hashes(score: StoredScore, location: str) -> list[list[str]]:
    """Return the first digits of the SHA-256 of the file at a location, or of each checkpoint in that folder.

    A report shortens the names of fingerprints outside the working folder, and numbers those that become equal; see
    `without_local_paths`. Such a checkpoint gets the hashes of all files that have its name.
    """
    if not location or location.startswith(WEIGHT_SCHEMES):
        return []
    hashes = defaultdict(list)
    for numbered_name, fingerprint in sorted(score.fingerprints.items()):
        name = re.sub(r" \(\d+\)$", "", strip_location(numbered_name))
        path = PurePath(name)
        is_named = _is_at_location(path, location) or (_is_at_location(path.parent, location) and is_checkpoint(name))
        if is_named and _has_whole_hash(fingerprint):
            hashes[name].append(get_best_hash(fingerprint))
    return list(hashes.values())


def _is_at_location(path: PurePath, location: str) -> bool:
    """Return whether the path of a fingerprint, which may be shortened, stands for a setting's location."""
    short_location = shorten_outside_path(location)
    is_outside = short_location != location
    return path == PurePath(location) or (is_outside and path.name == short_location)


def _has_whole_hash(fingerprint: str) -> bool:
    """Return False for a folder, and for a file of which only samples were hashed."""
    return len(get_best_hash(fingerprint)) == HASH_DIGITS and not Fingerprint.parse(fingerprint).has_only_samples


def _list_published_hashes(entries: Iterable[Weights]) -> tuple[str, ...]:
    digests = [digest for entry in entries for digest in (*entry.sha256.values(), entry.original_sha256)]
    return tuple(digest[:HASH_DIGITS] for digest in digests if digest)
