"""The published weights that metrics find without a profile."""

import pytest
from huggingface_hub import constants

from generators.weights import find_entry
from generators.weights.locations import hub_snapshot
from metrics.features import checkpoints


@pytest.mark.parametrize("name", ["DINO", "DINOV2", "MUSIQ", "AMT", "VICLIP"])
def test_a_file_is_found_where_fetch_stores_it(name, tmp_path, monkeypatch):
    monkeypatch.setattr(constants, "HF_HUB_CACHE", str(tmp_path))
    published = getattr(checkpoints, name)
    entry = find_entry(published.repository)
    assert published.locate("") == ""
    file = hub_snapshot(entry.repository, entry.revision) / entry.files[0]
    file.parent.mkdir(parents=True)
    file.touch()
    assert published.locate("") == str(file)
    assert published.locate("mine.pth") == "mine.pth"
