"""Tests of the weights table, of resolving weights locations, and of loading pipeline components."""

import dataclasses
import hashlib
import json
import re
import shutil
from fnmatch import fnmatch
from pathlib import Path
from types import SimpleNamespace

import pytest
import torch
from diffusers import DDIMScheduler, PNDMScheduler, StableVideoDiffusionPipeline, UNetSpatioTemporalConditionModel
from huggingface_hub import constants
from msgspec.structs import replace

from baselines.animatediff.pipeline import DDIM_SETTINGS, LINEAR_BETAS, AnimateDiffSettings, load_animatediff
from bench.config.catalog import find_plugins
from generators.pipelines import PipelineSettings, load_part
from generators.weights import (
    MissingWeightsError,
    Weights,
    download_instructions,
    find_weights,
    locations,
    required_weights,
    resolve_weights,
)
from generators.weights.download import fetch_weights
from generators.weights.entries import read_table, weights_table
from generators.weights.locations import missing_patterns, verify_checksums
from tests.conftest import REPOSITORY
from tests.support.weight_files import create_files

TABLE = weights_table()
SVD = "stabilityai/stable-video-diffusion-img2vid-xt"


@pytest.fixture(autouse=True)
def _no_hub(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Give every test an empty Hub cache and an empty torch cache."""
    monkeypatch.setattr(constants, "HF_HUB_CACHE", str(tmp_path / "hub"))
    monkeypatch.setattr(torch.hub, "get_dir", lambda: str(tmp_path / "torch"))
    monkeypatch.setattr(constants, "HF_HUB_OFFLINE", True)


def create_in_cache(cache: Path, entry: Weights) -> Path:
    repository_folder = cache / ("models--" + entry.repository.replace("/", "--"))
    (repository_folder / "refs").mkdir(parents=True)
    (repository_folder / "refs" / "main").write_text("0" * 40)
    return create_files(repository_folder / "snapshots" / ("0" * 40), entry)


def test_every_table_1_model_and_metric_is_listed() -> None:
    models = ["streaming_t2v", "svd", "i2vgen_xl", "sparsectrl", "freenoise", "freenoise_animatediff"]
    models += ["seine", "dynamicrafter_xl", "opensora", "opensora_plan"]
    for name in [*models, "first_chunk", "clip", "mawe"]:
        assert required_weights(name), name
    assert required_weights("still") == ()
    assert len({entry.repository for entry in TABLE}) == len(TABLE)
    for entry in TABLE:
        assert entry.licence
        assert entry.files
        assert entry.size_gb > 0
        assert entry.sha256.keys() <= set(entry.files), entry.repository


def test_wildcard_patterns_are_accompanied_by_file_names() -> None:
    for entry in read_table("paper.toml"):
        patterns = [name for name in entry.files if "*" in name]
        for pattern in patterns:
            named = [name for name in entry.files if name not in patterns and fnmatch(name, pattern)]
            assert named, f"{entry.repository}: an interrupted download of {pattern} would pass for a complete one"


def test_toy_weights(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    (tmp_path / "weights" / "svd" / "unet").mkdir(parents=True)
    monkeypatch.setattr(locations.importlib.resources, "files", lambda package: tmp_path)
    assert resolve_weights("mini:svd") == tmp_path / "weights" / "svd"
    assert resolve_weights("mini:svd/unet") == tmp_path / "weights" / "svd" / "unet"
    for name in ("nobody", "", "../weights/svd"):
        with pytest.raises(MissingWeightsError, match=r"docs/studies/toy-benchmark\.md"):
            resolve_weights(f"mini:{name}")


def test_plain_paths(tmp_path: Path) -> None:
    assert resolve_weights(str(tmp_path)) == tmp_path
    for location in ("", str(tmp_path / "nothing")):
        with pytest.raises(MissingWeightsError, match="hub:OWNER/NAME"):
            resolve_weights(location)


def test_hub_weights_in_the_cache(tmp_path: Path) -> None:
    (entry,) = required_weights("svd")
    folder = create_in_cache(tmp_path / "hub", entry)
    assert resolve_weights(f"hub:{SVD}") == folder
    assert resolve_weights(f"hub:{SVD}@main") == folder
    assert resolve_weights(f"hub:{SVD}/unet") == folder / "unet"
    assert find_weights(entry) == folder
    (folder / "vae" / "diffusion_pytorch_model.fp16.safetensors").unlink()
    assert find_weights(entry) is None
    with pytest.raises(MissingWeightsError, match=r"without vae/diffusion_pytorch_model\.fp16\.safetensors \(rev"):
        resolve_weights(f"hub:{SVD}")


@pytest.mark.parametrize("entry", [entry for entry in TABLE if entry.renamed_from], ids=lambda entry: entry.repository)
def test_weights_are_found_under_a_former_repository_name(entry: Weights, tmp_path: Path) -> None:
    entry = replace(entry, sha256={})
    in_cache = create_in_cache(tmp_path / "hub", replace(entry, repository=entry.renamed_from))
    in_weights_dir = create_files(tmp_path / "w" / entry.renamed_from, entry)
    for folder, weights_dir in ((in_cache, ""), (in_weights_dir, str(tmp_path / "w"))):
        assert find_weights(entry, weights_dir) == folder
        assert [resolve_weights(f"hub:{name}", weights_dir) for name in entry.names] == [folder, folder]
        assert fetch_weights(entry, weights_dir) == folder


def test_hub_weights_in_a_folder(tmp_path: Path) -> None:
    (entry,) = required_weights("svd")
    folder = create_files(tmp_path / "w" / SVD, entry)
    assert resolve_weights(f"hub:{SVD}", str(tmp_path / "w")) == folder
    assert find_weights(entry, str(tmp_path / "w")) == folder
    entry = next(entry for entry in required_weights("freenoise") if entry.files == ("model.ckpt",))
    file = create_files(tmp_path / "w" / entry.repository, entry) / "model.ckpt"
    assert resolve_weights(f"hub:{entry.repository}/model.ckpt", str(tmp_path / "w")) == file


def test_missing_weights_error_explains_the_remedy() -> None:
    with pytest.raises(MissingWeightsError) as missing:
        resolve_weights(f"hub:{SVD}", "/tmp/my weights")
    for part in (SVD, "`python -m bench fetch svd --weights-dir '/tmp/my weights'`", "4.5 GB", "Community"):
        assert part in str(missing.value), part
    for part in ("accept its license", "hf auth login", "fetch svd"):
        assert part in download_instructions(replace(required_weights("svd")[0], gated=True)), part


@pytest.mark.parametrize(
    ("location", "arguments"),
    [
        ("someone/else@v2", "someone/else --revision v2"),
        ("someone/else@v2/unet-1.5", "someone/else --include 'unet-1.5/*' --revision v2"),
        ("someone/else/loras/my style.safetensors", "someone/else 'loras/my style.safetensors' --revision main"),
        ("a/b/c/adapter_model.safetensors", "a/b c/adapter_model.safetensors c/adapter_config.json --revision main"),
        (f"{SVD}/lora.safetensors", f"{SVD} lora.safetensors --revision main"),
    ],
)
def test_the_download_command_selects_only_the_named_path(location: str, arguments: str) -> None:
    with pytest.raises(MissingWeightsError) as missing:
        resolve_weights(f"hub:{location}")
    assert f"`hf download {arguments}`" in str(missing.value)


def test_missing_patterns_ignores_hub_metadata(tmp_path: Path) -> None:
    (tmp_path / "unet").mkdir()
    (tmp_path / "unet" / "a.safetensors").touch()
    (tmp_path / ".cache" / "huggingface" / "trees").mkdir(parents=True)
    (tmp_path / ".cache" / "huggingface" / "trees" / "b.json").touch()
    assert missing_patterns(tmp_path, ("unet/*.safetensors", "*.json", "unet/a.safetensors")) == ("*.json",)


def test_verify_checksums_compares_known_hashes(tmp_path: Path) -> None:
    (tmp_path / "a.bin").write_bytes(b"abc")
    digest = hashlib.sha256(b"abc").hexdigest()
    entry = replace(TABLE[0], sha256={"a.bin": digest})
    verify_checksums(tmp_path, entry)
    verify_checksums(tmp_path / "a.bin", replace(entry, sha256={"a.bin": digest[:8]}))
    (tmp_path / "a.bin").write_bytes(b"abd")
    with pytest.raises(MissingWeightsError, match=r"a\.bin has SHA-256"):
        verify_checksums(tmp_path, entry)


def test_torchvision_weights_are_found_in_the_torch_cache(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(torch.hub, "get_dir", lambda: str(tmp_path))
    (entry,) = required_weights("mawe")
    assert find_weights(entry) is None
    (tmp_path / "w" / "torchvision").mkdir(parents=True)
    (tmp_path / "w" / "torchvision" / entry.files[0]).touch()
    assert find_weights(entry) is None
    assert find_weights(entry, str(tmp_path / "w")) == tmp_path / "w" / "torchvision" / entry.files[0]
    (tmp_path / "checkpoints").mkdir()
    (tmp_path / "checkpoints" / entry.files[0]).touch()
    assert find_weights(entry) == tmp_path / "checkpoints" / entry.files[0]


def test_the_guide_names_real_settings() -> None:
    guide = (REPOSITORY / "docs/guides/pretrained-models.md").read_text(encoding="utf-8")
    catalog = find_plugins().methods
    for name, setting in re.findall(r"methods\.(\w+)\.(\w+)", guide):
        if name in catalog:
            assert setting in {field.name for field in dataclasses.fields(catalog[name].cls)}, (name, setting)


def test_renamed_class_falls_back_on_the_pipeline_signature(tmp_path: Path) -> None:
    folder = shutil.copytree(resolve_weights("mini:svd") / "unet", tmp_path / "unet")
    config = json.loads((folder / "config.json").read_text())
    (folder / "config.json").write_text(json.dumps(config | {"_class_name": "UNetOfAnEarlierName"}))
    model = load_part(StableVideoDiffusionPipeline, "unet", folder, PipelineSettings())
    assert isinstance(model, UNetSpatioTemporalConditionModel)


def test_unexpandable_home_path_is_reported_as_missing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("HOME", raising=False)
    monkeypatch.setattr("pwd.getpwuid", lambda user: {}[user])
    with pytest.raises(MissingWeightsError, match='no weights at "~/mine"'):
        resolve_weights("~/mine")


@pytest.mark.parametrize(
    ("method", "missing"),
    [("cogvideox_5b_i2v", "tokenizer/spiece.model"), ("framepack", "diffusion_pytorch_model.safetensors.index.json")],
)
def test_essential_files_are_in_the_table(method: str, missing: str) -> None:
    assert any(fnmatch(missing, pattern) for entry in required_weights(method) for pattern in entry.files)


def test_a_tokenizer_without_its_vocabulary_is_not_complete(tmp_path: Path) -> None:
    (entry,) = required_weights("cogvideox_5b_i2v")
    for name in ("model_index.json", "tokenizer/tokenizer_config.json", "vae/config.json", "vae/a.safetensors"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()
    assert missing_patterns(tmp_path, entry.files) == ("tokenizer/spiece.model",)


def test_animatediff_last_step_leaves_no_noise() -> None:
    stored = PNDMScheduler(beta_schedule="scaled_linear", set_alpha_to_one=False, steps_offset=1).config
    assert DDIMScheduler.from_config({**stored, **LINEAR_BETAS, **DDIM_SETTINGS}).final_alpha_cumprod == 1


@pytest.mark.parametrize(
    "solver",
    [
        "DDIM",
        "PNDM",
        "EulerDiscrete",
        "EulerAncestralDiscrete",
        "DPMSolverMultistep",
        "UniPCMultistep",
        "LCM",
        "",
        "LMSDiscrete",
    ],
)
def test_animatediff_accepts_every_noise_schedule_solver(solver: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Every scheduler gets AnimateDiff's noise schedule, and those of its DDIM settings that it supports."""
    stored = PNDMScheduler(beta_schedule="scaled_linear", beta_start=0.00085, set_alpha_to_one=False)
    pipeline = SimpleNamespace(scheduler=stored, vae=SimpleNamespace(), tokenizer=SimpleNamespace(vocab_size=0))
    for name, result in (("load_pipeline", pipeline), ("load_network", None), ("resolve_weights", Path())):
        monkeypatch.setattr(f"baselines.animatediff.pipeline.{name}", lambda *_, result=result: result)
    monkeypatch.setattr("baselines.animatediff.pipeline.limit_vae_memory", lambda *_: None)
    name = f"{solver}Scheduler" if solver else ""
    scheduler = load_animatediff(None, AnimateDiffSettings(scheduler=name), {}).scheduler
    assert type(scheduler).__name__ == (name or "PNDMScheduler")
    assert (scheduler.config.beta_schedule, scheduler.config.beta_end) == ("linear", 0.012)
    assert getattr(scheduler, "final_alpha_cumprod", 1) == 1
    scheduler.set_timesteps(4)


@pytest.mark.parametrize("name", sorted(find_plugins().methods))
def test_default_hub_weights_of_each_method_are_in_the_table(name: str) -> None:
    fields = dataclasses.fields(find_plugins().methods[name].cls)
    named = [f.default for f in fields if isinstance(f.default, str) and f.default.startswith("hub:")]
    repositories = {"/".join(location.removeprefix("hub:").split("/")[:2]) for location in named}
    assert repositories <= {entry.repository for entry in required_weights(name)}


def move_branch(snapshot: Path, file: str) -> Path:
    """Download one file of a new commit, as another program would."""
    moved = snapshot.with_name("1" * 40)
    (moved / file).parent.mkdir(parents=True)
    (moved / file).write_text("{}")
    (snapshot.parents[1] / "refs" / "main").write_text(moved.name)
    return moved


@pytest.mark.parametrize("is_listed", [True, False])
@pytest.mark.parametrize("subpath", ["", "unet"])
def test_weights_stay_if_another_program_moves_their_branch(tmp_path: Path, is_listed: bool, subpath: str) -> None:
    entry = replace(locations.find_entry(SVD), repository=SVD if is_listed else "me/tuned")
    snapshot = create_in_cache(tmp_path / "hub", entry)
    move_branch(snapshot, "unet/config.json")
    with pytest.warns(UserWarning, match="the earlier commit 0000000"):
        assert resolve_weights(f"hub:{entry.repository}/{subpath}") == snapshot / subpath
    assert find_weights(entry) == snapshot


def download_commit(cache: Path, commit: str, blobs: dict[str, str], arrived: list[str], *, is_listed: bool) -> Path:
    """Leave what the Hub's client leaves of a commit of me/tuned. `blobs` has the hash of each file."""
    repository = cache / "models--me--tuned"
    snapshot = repository / "snapshots" / (commit * 40)
    for folder in (snapshot, *(repository / part for part in ("blobs", "refs", "trees"))):
        folder.mkdir(parents=True, exist_ok=True)
    for name in arrived:
        (repository / "blobs" / blobs[name]).touch()
        (snapshot / name).symlink_to(repository / "blobs" / blobs[name])
    if is_listed:
        files = {name: {"size": 0, "blob_id": "0", "lfs_sha256": blob} for name, blob in blobs.items()}
        (repository / "trees" / f"{snapshot.name}.json").write_text(json.dumps({"format_version": 1, "files": files}))
    (repository / "refs" / "main").write_text(snapshot.name)
    return snapshot


@pytest.mark.parametrize("changed", ["README.md", "LICENSE.txt", "model.pt", "config.json"])
def test_the_list_of_a_commit_decides_whether_an_earlier_snapshot_has_its_weights(tmp_path: Path, changed: str) -> None:
    blobs = {"README.md": "1", "LICENSE.txt": "5", "config.json": "2", "model.pt": "3"}
    earlier = download_commit(tmp_path / "hub", "a", blobs, list(blobs), is_listed=False)
    download_commit(tmp_path / "hub", "b", blobs | {changed: "4"}, ["README.md"], is_listed=True)
    (earlier / "model.engine").touch()
    if changed in ("README.md", "LICENSE.txt"):
        assert resolve_weights("hub:me/tuned") == earlier
    else:
        with pytest.raises(MissingWeightsError, match="hf download me/tuned"):
            resolve_weights("hub:me/tuned")


def test_a_repository_may_serve_only_for_its_tokenizer(tmp_path: Path) -> None:
    blobs = {"tokenizer.json": "1", "model.pt": "2"}
    snapshot = download_commit(tmp_path / "hub", "a", blobs, ["tokenizer.json"], is_listed=True)
    assert resolve_weights("hub:me/tuned") == snapshot


def test_without_that_list_two_versions_of_the_weights_leave_no_stand_in(tmp_path: Path) -> None:
    for commit in "ab":
        download_commit(tmp_path / "hub", commit, {"model.pt": commit}, ["model.pt"], is_listed=False)
    download_commit(tmp_path / "hub", "c", {"README.md": "1"}, ["README.md"], is_listed=False)
    with pytest.raises(MissingWeightsError):
        resolve_weights("hub:me/tuned/model.pt")


@pytest.mark.parametrize("evidence", ["new weights", "another branch", "unfinished fetch"])
def test_an_earlier_snapshot_does_not_stand_in_for_other_weights(tmp_path: Path, evidence: str) -> None:
    entry = locations.find_entry(SVD)
    snapshot = create_in_cache(tmp_path / "hub", entry)
    moved = move_branch(snapshot, "unet/model.safetensors" if evidence == "new weights" else "README.md")
    if evidence == "another branch":
        (snapshot.parents[1] / "refs" / "v1").write_text(snapshot.name)
    if evidence == "unfinished fetch":
        locations.incomplete_marker(moved).touch()
    assert find_weights(entry) is None
