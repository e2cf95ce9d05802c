"""Which files of a repository are downloaded, at which commit, and under which name."""

import hashlib
import inspect
import io
import json
import os
import re
import shutil
import tomllib
from importlib import resources

import numpy as np
import pytest
import torch
from click.testing import CliRunner
from huggingface_hub import constants
from msgspec.structs import replace
from safetensors.numpy import save

from bench.cli.fetch import fetch
from bench.config.damaged_weights import describe_damaged_weights
from bench.config.pretrained_weights import fetch_model, find_weight_files
from generators.weights import MissingWeightsError, find_entry, find_weights, resolve_weights, weights_table
from generators.weights.download import fetch_weights
from generators.weights.locations import incomplete_marker
from metrics.features.hub_models import PINNED_REVISIONS, find_model_folder
from metrics.features.openai_clip import CHECKPOINT_FILE, OPENAI_CLIP_CHECKPOINTS
from metrics.stability.variants import CHECKPOINT_SHA256, SIGLIP
from metrics.vbench.quality import AESTHETIC_HEAD_FILE
from tests.support.hub import Hub, accept_mock_files, use_hub

CHECKPOINT = (2).to_bytes(8, "little") + b"{}"
HELIOS = "hub:BestWishYsh/Helios-Distilled"
LOADED = [
    "text_encoder/config.json", "transformer/config.json", "vae/config.json",
    "model_index.json", "scheduler/scheduler_config.json", "tokenizer/spiece.model", "text_encoder/model.safetensors",
    "transformer/diffusion_pytorch_model.safetensors", "vae/diffusion_pytorch_model.safetensors",
]  # fmt: skip
SPARE = [
    "transformer_ode/config.json", "transformer_ode/diffusion_pytorch_model.safetensors", "tokenizer/tokenizer.pth",
    "vae/transformer/diffusion_pytorch_model.safetensors", "text_encoder/diffusion_pytorch_model.safetensors",
]  # fmt: skip
SECOND_TRANSFORMER = ["transformer_2/config.json", "transformer_2/diffusion_pytorch_model.safetensors"]


def make_files(names):
    return {name: CHECKPOINT if name.endswith(".safetensors") else b"{}" for name in names}


@pytest.mark.parametrize(("repository", "commit"), PINNED_REVISIONS.items())
def test_harness_and_metrics_find_the_pinned_commit(tmp_path, monkeypatch, repository, commit):
    accept_mock_files(monkeypatch)
    location = f"hub:{repository}"
    entry = find_entry(location)
    with use_hub(Hub({repository: dict.fromkeys(entry.files, b"{}")}), tmp_path):
        folder = fetch_weights(entry)
        assert folder.name == commit
        assert resolve_weights(location) == find_model_folder(location) == folder


def test_a_timeout_that_sockets_reject_is_shortened(tmp_path, monkeypatch):
    entry = replace(find_entry(SIGLIP), files=("config.json",), sha256={})
    with use_hub(Hub({entry.repository: {"config.json": b"{}"}}), tmp_path):
        monkeypatch.setattr(constants, "HF_HUB_ETAG_TIMEOUT", 1_500_000_000)
        assert (fetch_weights(entry) / "config.json").read_bytes() == b"{}"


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


@pytest.mark.parametrize(
    ("location", "loaded"), [(HELIOS, LOADED), ("hub:Wan-AI/Wan2.2-I2V-A14B-Diffusers", [*LOADED, *SECOND_TRANSFORMER])]
)
def test_only_the_components_of_a_pipeline_are_downloaded(tmp_path, location, loaded):
    entry = find_entry(location)
    with use_hub(Hub({entry.repository: make_files([*LOADED, *SPARE, *SECOND_TRANSFORMER])}), tmp_path) as hub:
        assert fetch_weights(entry) == resolve_weights(location)
        assert sorted(hub.sent) == sorted(loaded)
        with pytest.raises(MissingWeightsError, match=r"hf download .*transformer_ode/\*"):
            resolve_weights(f"{location}/transformer_ode")


def test_a_damaged_spare_network_of_an_earlier_download_is_ignored(tmp_path, monkeypatch):
    entry = find_entry(HELIOS)
    with use_hub(Hub({entry.repository: make_files(LOADED)}), tmp_path / "home"):
        folder = fetch_weights(entry, str(tmp_path))
        (folder / "transformer_ode").mkdir()
        (folder / "transformer_ode/diffusion_pytorch_model.safetensors").touch()
        with monkeypatch.context() as patch:
            patch.setattr(constants, "HF_HUB_OFFLINE", True)
            assert fetch_weights(entry, str(tmp_path)) == folder
        assert not list(describe_damaged_weights("helios", {"weights": HELIOS}, str(tmp_path)))
        (folder / LOADED[-1]).write_bytes(b"")
        assert list(describe_damaged_weights("helios", {"weights": HELIOS}, str(tmp_path)))


@pytest.mark.parametrize("place", ["", "weights"])
@pytest.mark.parametrize("owner", ["THUDM", "zai-org"])
def test_a_copy_under_either_name_of_a_repository_is_kept_and_repaired(tmp_path, owner, place):
    repository = f"{owner}/CogVideoX-5b-I2V"
    entry = find_entry(repository)
    weights_dir = str(tmp_path / place) if place else ""
    with use_hub(Hub(dict.fromkeys(entry.names, make_files(LOADED))), tmp_path / "home") as hub:
        folder = fetch_weights(replace(entry, repository=repository, renamed_from=""), weights_dir)
        hub.sent.clear()
        assert fetch_weights(entry, weights_dir) == resolve_weights("hub:THUDM/CogVideoX-5b-I2V", weights_dir) == folder
        assert hub.sent == []
        (folder / LOADED[-1]).resolve().unlink()
        (folder / LOADED[-1]).write_bytes(b"")
        assert fetch_weights(entry, weights_dir) == folder
        (folder / "model_index.json").resolve().unlink()
        assert fetch_weights(entry, weights_dir) == folder
        assert hub.sent == [LOADED[-1], "model_index.json"]


@pytest.mark.parametrize("owner", ["THUDM", "zai-org"])
def test_a_missing_component_is_named_offline_and_downloaded_online(tmp_path, monkeypatch, owner):
    repository = f"{owner}/CogVideoX-5b-I2V"
    entry = find_entry(repository)
    transformer = "transformer/diffusion_pytorch_model.safetensors"
    with use_hub(Hub(dict.fromkeys(entry.names, make_files(LOADED))), tmp_path / "home") as hub:
        folder = fetch_weights(replace(entry, repository=repository, renamed_from=""), str(tmp_path))
        (folder / transformer).unlink()
        hub.sent.clear()
        with monkeypatch.context() as patch:
            patch.setattr(constants, "HF_HUB_OFFLINE", True)
            with pytest.raises(MissingWeightsError, match="lacks 'transformer/"):
                fetch_weights(entry, str(tmp_path))
        assert fetch_weights(entry, str(tmp_path)) == folder
        assert hub.sent == [transformer]


@pytest.mark.parametrize(("names", "warns"), [(LOADED, False), (LOADED[:-1], True)])
def test_fetch_warns_of_a_component_that_the_hub_lacks(tmp_path, names, warns):
    with use_hub(Hub({find_entry(HELIOS).repository: make_files(names)}), tmp_path):
        result = CliRunner().invoke(fetch, ["helios_distilled"])
    assert result.exit_code == 0
    assert ("the model cannot load" in result.output) == warns


@pytest.mark.slow
def test_the_components_of_every_preset_are_those_of_its_pipeline_class():
    import diffusers

    presets = tomllib.loads(resources.files("bench.config.presets").joinpath("pipelines.toml").read_text("utf-8"))
    for name, preset in presets["methods"].items():
        entry = find_entry(preset["weights"])
        assert entry.select_files(["spare/config.json", "vae/vae/config.json"]) == [], name
        if entry.components:
            parameters = inspect.signature(getattr(diffusers, preset["pipeline"])).parameters.values()
            components = {each.name for each in parameters if not re.search("bool|float", str(each.annotation))}
            assert set(entry.components) == components, name


def save_safetensors(size, value=0):
    return save({"weight": np.full(size, value, np.float32)})


def save_pickle(size):
    stream = io.BytesIO()
    torch.save(torch.zeros(size), stream)
    return stream.getvalue()


PUBLISHED = {
    "config.json": b'{"steps": 30}',
    "merges.txt": b"a b\nc d\n",
    "model.safetensors": save_safetensors(400),
    "model.ckpt": save_pickle(400),
}
SMALL_ENTRY = replace(find_entry(HELIOS), repository="owner/name", files=tuple(PUBLISHED), components=(), parameters={})


@pytest.fixture
def hub(tmp_path):
    with use_hub(Hub({"owner/name": dict(PUBLISHED)}, has_real_hashes=True), tmp_path / "home") as hub:
        yield hub


def overwrite(file, content):
    """Write to a downloaded file a minute later. In the Hub cache, this changes the target of a link."""
    later = file.stat().st_mtime + 60
    file.resolve().chmod(0o644)
    file.write_bytes(content)
    os.utime(file, (later, later))


@pytest.mark.parametrize("place", ["", "weights"])
@pytest.mark.parametrize(
    ("name", "content"),
    [
        pytest.param("model.safetensors", save_safetensors(200), id="smaller"),
        pytest.param("model.safetensors", save_safetensors(800), id="larger"),
        pytest.param("model.safetensors", save_pickle(200), id="misnamed"),
        pytest.param("model.ckpt", save_pickle(200), id="pickle"),
        pytest.param("merges.txt", b"x y\n", id="vocabulary"),
    ],
)
def test_an_intact_file_of_the_user_is_kept_while_the_others_are_repaired(hub, tmp_path, place, name, content):
    weights_dir = place and str(tmp_path / place)
    folder = fetch_weights(SMALL_ENTRY, weights_dir)
    overwrite(folder / name, content)
    (folder / "config.json").unlink()
    with pytest.warns(UserWarning, match=f"differs from {name} .* is kept") as caught:
        assert fetch_weights(SMALL_ENTRY, weights_dir) == folder == find_weights(SMALL_ENTRY, weights_dir)
    assert {name: (folder / name).read_bytes() for name in PUBLISHED} == PUBLISHED | {name: content}

    shutil.move(str(caught[0].message).partition(" differs")[0], tmp_path / "mine")
    fetch_weights(SMALL_ENTRY, weights_dir)
    assert (folder / name).read_bytes() == PUBLISHED[name]


@pytest.mark.parametrize("files", [tuple(PUBLISHED), ("model.safetensors",)])
@pytest.mark.parametrize("is_offline", [False, True])
def test_a_fine_tuned_file_of_the_same_size_is_kept(hub, tmp_path, monkeypatch, is_offline, files):
    entry = replace(SMALL_ENTRY, files=files)
    file = fetch_weights(entry, str(tmp_path)) / "model.safetensors"
    overwrite(file, save_safetensors(400, value=1))
    monkeypatch.setattr(constants, "HF_HUB_OFFLINE", is_offline)
    monkeypatch.setattr("bench.cli.fetch._select_listed_weights", lambda *_: [entry])
    result = CliRunner().invoke(fetch, ["svd", "--weights-dir", str(tmp_path)])
    assert result.exit_code == 0
    assert result.output.count(f"warning: {file} differs") == 1
    assert file.read_bytes() == save_safetensors(400, value=1)


def test_a_fine_tuned_file_of_the_same_size_is_kept_in_the_cache(hub):
    file = fetch_weights(SMALL_ENTRY) / "model.safetensors"
    file.unlink()
    file.write_bytes(save_safetensors(400, value=1))
    fetch_weights(SMALL_ENTRY)
    assert file.read_bytes() == save_safetensors(400, value=1)


def read_files(folder):
    return {file.name: file.read_bytes() for file in folder.iterdir() if file.is_file()}


@pytest.mark.parametrize("content", [save_safetensors(400, value=1), save_safetensors(200), b"cut"], ids=len)
def test_a_changed_file_in_the_cache_does_not_reach_another_folder(hub, tmp_path, content):
    overwrite(fetch_weights(SMALL_ENTRY) / "model.safetensors", content)
    assert read_files(fetch_weights(SMALL_ENTRY, str(tmp_path / "weights"))) == PUBLISHED


UPDATE = {"config.json": b'{"steps": 50}', "model.safetensors": save_safetensors(400, 2), "model.ckpt": save_pickle(9)}


def test_a_new_commit_with_the_same_files_needs_no_disk_space(hub, monkeypatch):
    fetch_weights(SMALL_ENTRY)
    hub.commit = "1" * 40
    monkeypatch.setattr("shutil.disk_usage", lambda path: type("Usage", (), {"free": 0}))
    assert read_files(fetch_weights(SMALL_ENTRY)) == PUBLISHED
    hub.repositories["owner/name"] |= UPDATE
    hub.commit = "2" * 40
    with pytest.raises(MissingWeightsError, match="not enough disk space"):
        fetch_weights(SMALL_ENTRY)


@pytest.mark.parametrize("is_interrupted", [False, True])
def test_after_an_update_on_the_hub_all_files_come_from_the_new_commit(hub, tmp_path, is_interrupted):
    folder = fetch_weights(SMALL_ENTRY, str(tmp_path))
    if is_interrupted:
        (folder / "model.ckpt").unlink()
    hub.repositories["owner/name"] |= UPDATE
    hub.commit = "1" * 40
    hub.sent.clear()
    for _ in range(2):
        assert read_files(fetch_weights(SMALL_ENTRY, str(tmp_path))) == PUBLISHED | UPDATE
        assert sorted(hub.sent) == sorted(UPDATE)


@pytest.mark.parametrize("age", [0, 3600])
def test_an_update_on_the_hub_keeps_a_file_of_the_user_whatever_its_time(hub, tmp_path, age):
    file = fetch_weights(SMALL_ENTRY, str(tmp_path)) / "model.safetensors"
    file.write_bytes(save_safetensors(400, value=1))
    os.utime(file, (file.stat().st_mtime - age,) * 2)
    hub.repositories["owner/name"] |= UPDATE
    hub.commit = "1" * 40
    with pytest.warns(UserWarning, match=r"model\.safetensors differs"):
        fetch_weights(SMALL_ENTRY, str(tmp_path))
    assert read_files(file.parent) == PUBLISHED | UPDATE | {file.name: save_safetensors(400, value=1)}


def test_a_download_that_the_new_commit_lacks_is_removed_unless_access_is_denied(hub, tmp_path):
    entry = replace(SMALL_ENTRY, files=("*.safetensors",))
    folder = fetch_weights(entry, str(tmp_path))
    shutil.copy(folder / "model.safetensors", folder / "mine.safetensors")
    before = read_files(folder)
    hub.repositories["owner/name"] = {"shard.safetensors": save_safetensors(200)}
    hub.commit = "1" * 40
    hub.gated = {"owner/name"}
    with pytest.raises(MissingWeightsError, match="denied access"):
        fetch_weights(entry, str(tmp_path))
    assert (read_files(folder), incomplete_marker(folder).exists()) == (before, False)
    hub.gated = set()
    assert read_files(fetch_weights(entry, str(tmp_path))).keys() == {"mine.safetensors", "shard.safetensors"}


def test_a_pinned_file_of_the_user_is_kept_and_its_folder_stays_usable(hub, tmp_path):
    pinned = {"model.ckpt": hashlib.sha256(PUBLISHED["model.ckpt"]).hexdigest()}
    entry = replace(SMALL_ENTRY, files=("*.json", "model.ckpt"), sha256=pinned)
    folder = fetch_weights(entry, str(tmp_path))
    overwrite(folder / "model.ckpt", save_pickle(200))
    (folder / "config.json").unlink()
    with pytest.warns(UserWarning, match="is kept"), pytest.raises(MissingWeightsError, match="move this file away"):
        fetch_weights(entry, str(tmp_path))
    assert (folder / "model.ckpt").read_bytes() == save_pickle(200)
    assert find_weights(entry, str(tmp_path)) == folder


@pytest.mark.parametrize("padding", [b"", b"\0\0"], ids=["cut", "unwritten end"])
@pytest.mark.parametrize("place", ["", "weights"])
def test_truncated_files_of_every_format_are_repaired(hub, tmp_path, place, padding):
    weights_dir = place and str(tmp_path / place)
    folder = fetch_weights(SMALL_ENTRY, weights_dir)
    for name, content in PUBLISHED.items():
        overwrite(folder / name, content[: len(content) // 2] + padding)
    fetch_weights(SMALL_ENTRY, weights_dir)
    assert {name: (folder / name).read_bytes() for name in PUBLISHED} == PUBLISHED


@pytest.mark.parametrize("files", [tuple(PUBLISHED), ("model.safetensors",)])
def test_a_complete_folder_or_its_copy_is_neither_hashed_nor_downloaded(hub, tmp_path, monkeypatch, files):
    entry = replace(SMALL_ENTRY, files=files)
    fetch_weights(entry, str(tmp_path / "weights"))
    shutil.copytree(tmp_path / "weights", tmp_path / "copy")
    for file in filter(os.path.isfile, (tmp_path / "copy").rglob("*")):
        overwrite(file, file.read_bytes())
    hub.sent.clear()
    monkeypatch.setattr(hashlib, "file_digest", lambda *_: pytest.fail("a file was hashed"))
    monkeypatch.setattr("huggingface_hub.snapshot_download", lambda *_, **__: pytest.fail("the client may hash files"))
    for place in ("weights", "copy"):
        fetch_weights(entry, str(tmp_path / place))
    assert hub.sent == []


@pytest.mark.parametrize("name", ["model.ckpt", "merges.txt"])
def test_a_file_with_only_a_new_time_gets_no_warning(hub, tmp_path, name):
    folder = fetch_weights(SMALL_ENTRY, str(tmp_path))
    overwrite(folder / name, PUBLISHED[name])
    assert fetch_weights(SMALL_ENTRY, str(tmp_path)) == folder
