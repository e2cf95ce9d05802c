"""Empty and truncated weights are recognized from their headers, and complete ones raise no alarm."""

import argparse
import json
from pathlib import Path

import pytest
import torch
from safetensors.torch import save_file

from bench.config.profile import load_profile
from bench.config.settings import list_weight_locations
from generators.weights import MissingWeightsError, find_entry, resolve_weights
from generators.weights.integrity import describe_damage, find_damaged_files

LAYER = torch.nn.BatchNorm1d(50).half()
CHECKPOINT = {"state_dict": LAYER.state_dict(), "again": LAYER.weight, "args": argparse.Namespace(sizes={1, 2})}

WRITERS = {
    "model.safetensors": lambda file: save_file(LAYER.state_dict(), file),
    "zipped.ckpt": lambda file: torch.save(CHECKPOINT, file),
    "legacy.bin": lambda file: torch.save(CHECKPOINT, file, _use_new_zipfile_serialization=False),
    "config.json": lambda file: file.write_text(json.dumps({"layers": list(range(50))})),
}


@pytest.mark.parametrize("name", WRITERS)
def test_a_file_is_damaged_wherever_it_is_cut(name, tmp_path):
    file = tmp_path / name
    WRITERS[name](file)
    assert describe_damage(file) == ""
    content = file.read_bytes()
    for length in (*range(2, len(content), 7), len(content) - 1):
        file.write_bytes(content[:length])
        assert describe_damage(file) == "is truncated or corrupt", length


@pytest.mark.parametrize("name", WRITERS)
@pytest.mark.parametrize(
    ("content", "problem"),
    [
        (b"", "is empty"),
        (b"version https://git-lfs.github.com/spec/v1\n", "Git LFS pointer"),
        (b"\n<!DOCTYPE html><title>Sign in</title>", "web page"),
        (bytes(1000), "corrupt"),
    ],
    ids=["empty", "pointer", "page", "zeros"],
)
def test_a_placeholder_is_named(name, content, problem, tmp_path):
    (tmp_path / name).write_bytes(content)
    assert problem in describe_damage(tmp_path / name)


def test_a_legacy_checkpoint_runs_no_code(tmp_path):
    class CreatesFile:
        def __reduce__(self):
            return Path.touch, (tmp_path / "created",)

    torch.save(CreatesFile(), tmp_path / "model.pt", _use_new_zipfile_serialization=False)
    assert describe_damage(tmp_path / "model.pt") == ""
    assert not (tmp_path / "created").exists()


def test_an_empty_folder_and_a_missing_shard_are_named(tmp_path):
    assert list(find_damaged_files(tmp_path)) == [(tmp_path, "is an empty folder")]
    index = {"weight_map": {"a": "1.safetensors", "b": "2.safetensors"}}
    (tmp_path / "model.safetensors.index.json").write_text(json.dumps(index))
    assert list(find_damaged_files(tmp_path)) == []  # The index of a variant that was not downloaded.
    save_file(LAYER.state_dict(), tmp_path / "1.safetensors")
    assert list(find_damaged_files(tmp_path)) == [(tmp_path / "2.safetensors", "is missing")]


def test_an_empty_file_is_damaged_only_if_its_format_cannot_be_empty(tmp_path):
    damaged = ["config.json", "merges.txt", "model.pth", "spiece.model", "wordnet.zip"]
    for name in (*damaged, "collocations.tab", "sent_starters.txt", "whitelist"):
        (tmp_path / name).touch()
    assert [file.name for file, _ in find_damaged_files(tmp_path, ["*"])] == damaged


def test_the_toy_weights_are_complete():
    for folder in resolve_weights("mini:svd").parent.iterdir():
        assert list(find_damaged_files(folder)) == []


@pytest.mark.usefixtures("without_downloaded_weights")
@pytest.mark.parametrize("profile", ["paper", "modern"])
def test_fetch_provides_every_path_that_a_profile_names(profile):
    for location in list_weight_locations(load_profile(profile).methods).values():
        if location.startswith("hub:"):
            with pytest.raises(MissingWeightsError) as missing:
                resolve_weights(location)
            assert missing.value.entry == find_entry(location), location
