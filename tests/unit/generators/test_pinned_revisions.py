"""Pinned repositories are downloaded and found at their commit, wherever their main branch points."""

import json

import pytest

from bench.config.pretrained_weights import fetch_model
from generators.weights import find_entry, resolve_weights
from generators.weights.download import fetch_weights
from metrics.features.hub_models import PINNED_REVISIONS, find_model_folder
from metrics.stability.variants import SIGLIP
from tests.support.hub import Hub, use_hub


@pytest.mark.parametrize(("repository", "commit"), PINNED_REVISIONS.items())
def test_harness_and_metrics_find_the_pinned_commit(tmp_path, repository, commit):
    location = f"hub:{repository}"
    entry = find_entry(location)
    with use_hub(Hub({repository: dict.fromkeys(entry.files, b"{}")}), tmp_path):
        folder = fetch_weights(entry)
        assert folder.name == commit
        assert resolve_weights(location) == find_model_folder(location) == folder


def test_siglip_fetched_for_clip_is_the_commit_that_degradation_needs(tmp_path):
    entry = find_entry(SIGLIP)
    files = dict.fromkeys(entry.files, json.dumps({"model_type": "siglip"}).encode())
    with use_hub(Hub({entry.repository: files}), tmp_path):
        folder = fetch_model(SIGLIP, "clip", "")
        assert folder.name == PINNED_REVISIONS[entry.repository]
        assert resolve_weights(SIGLIP) == folder
