"""Pinned repositories are downloaded and found at their commit, wherever their main branch points."""

import hashlib
import json
import re

import pytest
from huggingface_hub import constants
from msgspec.structs import replace

from bench.config.pretrained_weights import fetch_model, find_weight_files
from generators.weights import MissingWeightsError, find_entry, find_weights, resolve_weights, weights_table
from generators.weights.download import fetch_weights
from metrics.features.hub_models import PINNED_REVISIONS, find_model_folder
from metrics.features.openai_clip import CHECKPOINT_FILE, OPENAI_CLIP_CHECKPOINTS
from metrics.stability.variants import CHECKPOINT_SHA256, SIGLIP
from metrics.vbench.quality import AESTHETIC_HEAD_FILE
from tests.support.hub import Hub, accept_mock_files, use_hub


@pytest.mark.parametrize(("repository", "commit"), PINNED_REVISIONS.items())
def test_harness_and_metrics_find_the_pinned_commit(tmp_path, monkeypatch, repository, commit):
    accept_mock_files(monkeypatch)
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


def test_every_file_of_clip_and_dino_is_pinned():
    entries = [entry for entry in weights_table() if re.match("OpenAI CLIP|DINO|LAION", entry.system)]
    assert len(entries) >= 6
    for entry in entries:
        assert re.fullmatch("[0-9a-f]{40}", entry.revision), entry.repository
        assert all(len(entry.sha256[name]) == 64 for name in entry.files), entry.repository
    for variant, digest in CHECKPOINT_SHA256.items():
        assert find_entry(variant).sha256["model.safetensors"] == digest


@pytest.mark.parametrize(("model", "checkpoint"), OPENAI_CLIP_CHECKPOINTS.items())
def test_clip_is_pinned_to_the_checkpoint_of_open_clip(model, checkpoint):
    import open_clip

    entry = find_entry(checkpoint.repository)
    assert (entry.revision, entry.sha256[CHECKPOINT_FILE]) == (checkpoint.revision, checkpoint.sha256)
    assert open_clip.get_pretrained_cfg(model, "openai")["hf_hub"] == f"{checkpoint.repository}/"


@pytest.mark.parametrize("is_shared", [True, False])
@pytest.mark.parametrize("is_same_file", [True, False])
def test_a_download_of_the_main_branch_counts_only_with_the_pinned_file(tmp_path, monkeypatch, is_same_file, is_shared):
    monkeypatch.setattr(constants, "HF_HUB_CACHE", str(tmp_path))
    checkpoint = OPENAI_CLIP_CHECKPOINTS["ViT-L-14-quickgelu"]
    cache = tmp_path / f"models--{checkpoint.repository.replace('/', '--')}"
    snapshot = cache / "snapshots" / "0a"
    blob = cache / "blobs" / (checkpoint.sha256 if is_same_file else "0" * 64)
    for folder in (snapshot, blob.parent, cache / "refs"):
        folder.mkdir(parents=True)
    blob.touch()
    if is_shared:
        blob.symlink_to(blob.rename(tmp_path / "xet-hash"))
    (cache / "refs" / "main").write_text("0a")
    (snapshot / CHECKPOINT_FILE).symlink_to(blob)
    assert find_weights(find_entry(checkpoint.repository)) == (snapshot if is_same_file else None)
    assert checkpoint.find() == (snapshot / CHECKPOINT_FILE if is_same_file else None)


@pytest.mark.parametrize("repository", ["LAION-AI/aesthetic-predictor", "timm/vit_base_patch16_224.dino"])
def test_a_download_with_another_hash_is_not_kept(tmp_path, repository):
    entry = find_entry(repository)
    with use_hub(Hub({repository: dict.fromkeys(entry.files, b"<html>Log in</html>")}), tmp_path):
        with pytest.raises(MissingWeightsError, match=r"has SHA-256 \w{64}, not \w{64}, and was removed"):
            fetch_weights(entry)
        assert find_weights(entry) is None


def test_the_aesthetic_head_is_downloaded_once_and_found(tmp_path):
    digest = hashlib.sha256(b"head").hexdigest()
    entry = replace(find_entry("LAION-AI/aesthetic-predictor"), sha256={AESTHETIC_HEAD_FILE: digest})
    weights_dir = str(tmp_path / "weights")
    with use_hub(Hub({entry.repository: {AESTHETIC_HEAD_FILE: b"head"}}), tmp_path) as hub:
        assert fetch_weights(entry) == fetch_weights(entry) == find_weights(entry)
        assert hub.sent == [AESTHETIC_HEAD_FILE]
        file = fetch_weights(entry, weights_dir)
    assert list(file.parent.iterdir()) == [file]
    assert find_weight_files("aesthetic_quality", {"head": ""}, weights_dir) == {"head": str(file)}


@pytest.mark.parametrize("folder", ["", "weights"])
def test_files_with_their_pinned_hashes_need_no_request(tmp_path, monkeypatch, folder):
    entry = find_entry("facebook/dinov2-small")
    entry = replace(entry, sha256=dict.fromkeys(entry.files, hashlib.sha256(b"{}").hexdigest()))
    weights_dir = folder and str(tmp_path / folder)
    with use_hub(Hub({entry.repository: dict.fromkeys(entry.files, b"{}")}), tmp_path):
        path = fetch_weights(entry, weights_dir)
        monkeypatch.setattr("generators.weights.download.repository_info", lambda *_: pytest.fail("asked the Hub"))
        assert fetch_weights(entry, weights_dir) == path
        monkeypatch.setattr(constants, "HF_HUB_OFFLINE", True)
        assert fetch_weights(replace(entry, files=("config.json",), sha256={}), weights_dir) == path
        (path / entry.files[0]).write_bytes(b"[]")
        with pytest.raises(MissingWeightsError, match="corrupt"):
            fetch_weights(entry, weights_dir)
        monkeypatch.undo()
