"""Check that every component of a downloaded pipeline has its files.

File patterns cannot tell, because one file satisfies `*/*.safetensors`. Partial copies are common: diffusers does not
download the components that its caller supplies. `generators.weights.integrity` checks the files' contents.
"""

import re
from collections.abc import Collection
from fnmatch import fnmatch
from pathlib import Path

from generators.paths import is_file
from generators.weights.entries import Weights
from generators.weights.integrity import list_shards, read_index

_WITHOUT_WEIGHTS = re.compile(r"(text_)?tokenizer(_\d)?|(\w+_)?(scheduler|processor)|feature_extractor|guider")
"""The names of the components that are not networks. Cosmos 3's `sound_tokenizer` is a network."""


def is_network(component: str) -> bool:
    """Return whether a pipeline's component has weights, unlike a tokenizer or a scheduler."""
    return not _WITHOUT_WEIGHTS.fullmatch(component)


def list_missing_files(folder: Path, entry: Weights, replaced: Collection[str] = (), subpath: str = "") -> list[str]:
    """Return the names or patterns of the files that the components in a repository's folder lack.

    Args:
        replaced: the components that are loaded from elsewhere.
        subpath: the only subfolder or file that is needed; empty for the whole repository.
    """
    if "*.safetensors" in entry.files:  # The repository is a single network.
        return [] if subpath else _list_missing_in_network(folder, entry, "")
    if not entry.parameters:  # Such an entry lists its weights by name.
        return []
    missing = []
    for component in _list_components(folder, entry):
        if component in replaced or subpath.rstrip("/") not in ("", component):
            continue
        if is_network(component):
            missing += _list_missing_in_network(folder, entry, f"{component}/")
        elif not _list_selected_files(folder, entry, f"{component}/"):
            missing.append(f"{component}/*")
    return missing


def _list_components(folder: Path, entry: Weights) -> list[str]:
    """Return the components that `fetch` downloads. The pipeline's index names them, or else the table of weights."""
    index_name = "modular_model_index.json" if "modular_model_index.json" in entry.files else "model_index.json"
    index = read_index(folder / index_name) if index_name in entry.files else {}
    # The index has [library, class] for a component, and [null, null] for an optional one that the model lacks.
    # A modular index adds where to load a component. Two nulls before that only mean that it was not loaded yet.
    indexed = [name for name, value in index.items() if isinstance(value, list) and any(value)]
    names = set(indexed or entry.parameters) - {"safety_checker"}  # The checker has repositories of its own.
    return sorted(name for name in names if entry.select_files([f"{name}/config.json"]))


def _list_selected_files(folder: Path, entry: Weights, prefix: str) -> list[str]:
    """Return the files of one component. Its folder may be a symbolic link, for example to fine-tuned weights."""
    return entry.select_files(prefix + file.name for file in sorted((folder / prefix).glob("[!.]*")) if is_file(file))


def _list_missing_in_network(folder: Path, entry: Weights, prefix: str) -> list[str]:
    """Return what a network lacks. It needs one whole checkpoint: a single file, or an index with all its shards."""
    names = _list_selected_files(folder, entry, prefix)
    checkpoints = [name for name in names if name.endswith(".safetensors")]
    if not checkpoints:
        return [f"{prefix}*.safetensors"]
    if f"{prefix}config.json" not in names:
        return [f"{prefix}config.json"]
    shards_by_index = [
        [prefix + shard for shard in list_shards(folder / name)]
        for name in names
        if fnmatch(name, "*.safetensors*.index*.json")
    ]
    unindexed = set(checkpoints).difference(*shards_by_index)
    if any(_count_shards(name) == 1 for name in unindexed):
        return []
    missing_by_index = [[shard for shard in shards if shard not in names] for shards in shards_by_index]
    return min(missing_by_index, key=len, default=[f"{prefix}*.safetensors.index.json"])


def _count_shards(name: str) -> int:
    """Return into how many files a checkpoint is split, given a name such as model-00001-of-00003.safetensors."""
    numbering = re.search(r"-\d+-of-(\d+)", name)
    return int(numbering[1]) if numbering else 1
