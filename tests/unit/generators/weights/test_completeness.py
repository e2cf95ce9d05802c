"""A download is complete only if every component has its weights."""

import json
import shutil

import pytest

from generators.weights import find_entry, find_in_weights_dir, resolve_weights
from generators.weights.completeness import list_missing_files
from generators.weights.entries import read_table
from generators.weights.locations import hub_snapshot
from tests.support.weight_files import SHARD_INDEX, SHARDS, create_files, write_network

COGVIDEOX = find_entry("zai-org/CogVideoX-5b-I2V")


@pytest.mark.parametrize(
    "entry", [entry for entry in read_table("modern.toml") if entry.parameters], ids=lambda entry: entry.repository
)
def test_every_network_needs_its_configuration_index_and_shards(entry, tmp_path):
    folder = create_files(tmp_path / entry.repository, entry)
    assert find_in_weights_dir(entry, str(tmp_path)) == folder
    for index in list(folder.rglob(SHARD_INDEX)):
        for names in (["config.json"], [SHARD_INDEX], SHARDS[1:], SHARDS):
            for name in names:
                index.with_name(name).unlink()
            assert find_in_weights_dir(entry, str(tmp_path)) is None, (index, names)
            write_network(index.parent)


def test_the_index_decides_which_components_are_needed(tmp_path):
    entry = find_entry("nvidia/Cosmos3-Nano")
    create_files(tmp_path, entry)
    names = ["transformer", "vae", "text_tokenizer", "safety_checker", "spare", "../outside"]
    index = {name: ["library", "Class"] for name in names} | {"sound_tokenizer": [None, None], "ratio": 0.9}
    (tmp_path / "model_index.json").write_text(json.dumps(index))
    assert list_missing_files(tmp_path, entry) == []
    index["sound_tokenizer"] = index["scheduler"] = ["library", "Class"]
    (tmp_path / "model_index.json").write_text(json.dumps(index))
    assert list_missing_files(tmp_path, entry) == ["scheduler/*", "sound_tokenizer/*.safetensors"]


@pytest.mark.parametrize("lost", ["connectors", "audio_vae", "vocoder"])
def test_a_modular_index_needs_the_components_that_were_not_loaded_when_it_was_saved(tmp_path, lost):
    entry = find_entry("jdopensource/JoyAI-Echo")
    index = {"text_encoder": [None, None, {"pretrained_model_name_or_path": "google/gemma-3-12b-it"}]}
    for name in ("transformer", "vae", "connectors", "audio_vae", "vocoder"):
        write_network(tmp_path / name)
        index[name] = [None, None, {"pretrained_model_name_or_path": entry.repository, "subfolder": name}]
    (tmp_path / "modular_model_index.json").write_text(json.dumps(index))
    assert list_missing_files(tmp_path, entry) == []
    for shard in SHARDS:
        (tmp_path / lost / shard).unlink()
    assert list_missing_files(tmp_path, entry) == [f"{lost}/*.safetensors"]


def test_a_linked_component_and_the_index_of_another_variant_are_accepted(tmp_path):
    folder = create_files(tmp_path / "pipeline", COGVIDEOX)
    (folder / "transformer").symlink_to((folder / "transformer").rename(tmp_path / "tuned"))
    (folder / "vae/model.safetensors.index.fp16.json").write_text('{"weight_map": {"a": "absent.safetensors"}}')
    assert list_missing_files(folder, COGVIDEOX) == []


def test_a_text_encoder_for_diffusers_does_not_replace_the_one_for_transformers(tmp_path):
    encoder = create_files(tmp_path, COGVIDEOX) / "text_encoder"
    for shard in SHARDS:
        (encoder / shard).replace(encoder / "diffusion_pytorch_model.safetensors")
    assert list_missing_files(tmp_path, COGVIDEOX) == ["text_encoder/*.safetensors"]


@pytest.mark.usefixtures("without_downloaded_weights")
def test_the_first_copy_with_the_needed_components_is_loaded(tmp_path):
    location = f"hub:{COGVIDEOX.repository}"
    partial = create_files(tmp_path / COGVIDEOX.repository, COGVIDEOX)
    shutil.rmtree(partial / "transformer")
    assert resolve_weights(location, str(tmp_path)) == partial  # A plugin may have its own transformer.
    complete = create_files(tmp_path / COGVIDEOX.renamed_from, COGVIDEOX)
    assert resolve_weights(location, str(tmp_path)) == complete
    assert resolve_weights(location, str(tmp_path), replaced=["transformer"]) == partial
    assert resolve_weights(f"{location}/vae", str(tmp_path)) == partial / "vae"


@pytest.mark.usefixtures("without_downloaded_weights")
def test_a_plugin_keeps_its_partial_copy_beside_a_complete_cache(tmp_path):
    location = f"hub:{COGVIDEOX.repository}"
    tuned = create_files(tmp_path / COGVIDEOX.repository, COGVIDEOX)
    shutil.rmtree(tuned / "text_encoder")
    cached = create_files(hub_snapshot(COGVIDEOX.repository, COGVIDEOX.revision), COGVIDEOX)
    assert resolve_weights(location, str(tmp_path)) == tuned
    assert resolve_weights(location, str(tmp_path), replaced=()) == cached
