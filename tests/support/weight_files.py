"""Complete copies of the repositories in the table of weights, without tensors."""

import json

EMPTY_CHECKPOINT = (2).to_bytes(8, "little") + b"{}"
SHARDS = ["model-00001-of-00002.safetensors", "model-00002-of-00002.safetensors"]
SHARD_INDEX = "model.safetensors.index.json"


def write_network(folder):
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "config.json").write_text("{}")
    (folder / SHARD_INDEX).write_text(json.dumps({"weight_map": dict(enumerate(SHARDS))}))
    for shard in SHARDS:
        (folder / shard).write_bytes(EMPTY_CHECKPOINT)


def create_files(folder, entry):
    """Write the networks that an entry counts, and a file for each pattern that remains unmatched."""
    for component in entry.parameters:
        write_network(folder if "*.safetensors" in entry.files else folder / component)
    for pattern in entry.files:
        if not any(folder.glob(pattern)):
            file = folder / pattern.replace("*", "some")
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(EMPTY_CHECKPOINT if file.suffix == ".safetensors" else b"{}")
    return folder
