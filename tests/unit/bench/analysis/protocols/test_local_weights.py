"""Local weights are recognized by their hashes, also after a report has shortened their paths."""

import pytest

from bench.analysis.protocols.local_weights import identify_local_weights
from bench.identity.comparison import without_local_paths
from bench.store.records import StoredScore
from generators.weights import find_entry

OTHER = "0123456789abcdef"
PUBLISHED = find_entry("timm/vit_base_patch16_224.dino").sha256["model.safetensors"][:16]


def identify(settings, hashes, folders=()):
    fingerprints = {name: f"{OTHER}/1/{digest}" for name, digest in hashes.items()} | dict.fromkeys(folders, "dino")
    score = StoredScore(0.9, settings=settings, fingerprints=without_local_paths(fingerprints))
    return identify_local_weights("subject_consistency_long", score)


@pytest.mark.parametrize("parent", ["~/.cache", "/data", "../project", "weights"])
@pytest.mark.parametrize("location", ["dino", "dino/", "dino/model.safetensors"])
@pytest.mark.parametrize(("digest", "expected"), [(OTHER, {"weights": f"sha256:{OTHER}"}), (PUBLISHED, {})])
def test_weights_are_identified_wherever_they_are(parent, location, digest, expected):
    folders = [] if location.endswith(".safetensors") else [f"{parent}/dino"]
    hashes = {f"{parent}/dino/model.safetensors": digest}
    assert identify({"weights": f"{parent}/{location}"}, hashes, folders) == expected


@pytest.mark.parametrize("other", [OTHER, "f" * 16])
def test_published_weights_do_not_hide_others_with_the_same_file_name(other):
    settings = {"weights": "/a/model.safetensors", "long_weights": "/b/model.safetensors"}
    identified = identify(settings, {settings["weights"]: PUBLISHED, settings["long_weights"]: other})
    assert identified["long_weights"] == f"sha256:{other}"
