"""The release that a results folder records."""

import json

import pytest

from bench.config import provenance


@pytest.mark.parametrize("commit", ["1a2b3c4d5e6f7a8b", None])
def test_an_installed_copy_knows_its_commit(commit: str | None, monkeypatch: pytest.MonkeyPatch) -> None:
    class Installed:
        def read_text(self, name: str) -> str:
            assert name == "direct_url.json"
            return json.dumps({"url": "https://example.org/x.git", "vcs_info": {"commit_id": commit} if commit else {}})

    monkeypatch.setattr(provenance, "distribution", lambda name: Installed())
    monkeypatch.setattr(provenance, "__file__", "/nowhere/bench/config/provenance.py")
    monkeypatch.setattr(provenance, "installed_version", lambda name: "0.2.0")
    provenance.current_release.cache_clear()
    assert provenance.current_release() == ("0.2.0 (1a2b3c4d5e6f)" if commit else "0.2.0")
    provenance.current_release.cache_clear()
