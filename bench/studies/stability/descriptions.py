"""Compute the shipped text embeddings of the descriptions that the SigLIP variant compares frames with."""

import numpy as np
from numpy.typing import NDArray

from bench.errors import ConfigError
from metrics.runtime.weights import load_pretrained
from metrics.stability.features.embeddings import find_checkpoint
from metrics.stability.siglip_changes import DESCRIPTIONS

TEXT_LENGTH = 64
"""SigLIP was trained on texts that are padded to this many tokens."""


def embed_descriptions(model: str) -> NDArray[np.float32]:
    """Return the mean normalized text embedding of each entry of `DESCRIPTIONS`."""
    folder = find_checkpoint(model)
    if not (folder / "tokenizer_config.json").is_file():
        raise ConfigError(f"{folder} has no tokenizer. Pass a complete copy of the model's repository as --model.")
    import torch
    from transformers import AutoTokenizer, SiglipTextModel

    tokenizer = AutoTokenizer.from_pretrained(folder, local_files_only=True)
    network = load_pretrained(SiglipTextModel, folder, use_safetensors=True)
    rows = []
    for texts in DESCRIPTIONS.values():
        tokens = tokenizer(list(texts), padding="max_length", max_length=TEXT_LENGTH, return_tensors="pt")
        with torch.inference_mode():
            embeddings = network(input_ids=tokens["input_ids"]).pooler_output
        rows.append(torch.nn.functional.normalize(embeddings, dim=1).mean(dim=0).numpy())
    return np.array(rows, np.float32)
