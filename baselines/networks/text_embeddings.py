"""Prompt encoding with a large text encoder that is unloaded after use.

T5-XXL and mT5-XXL are larger than the video models, and run only once per prompt.
"""

import gc
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

import torch
from torch import Tensor

from generators.checkpoints import index_tensors
from generators.loading_memory import loading_from
from generators.missing_keys import require_all_keys
from generators.offloading import offload_blocks
from generators.pipelines import quiet_libraries, torch_dtype
from generators.stored_tensors import LazySlice, StoredTensor
from generators.weights import MissingWeightsError
from generators.weights.integrity import list_shards
from generators.weights.quantization import check_quantization

CHECKPOINT_FILES = ("model.safetensors", "pytorch_model.bin")
"""The names of an encoder's checkpoint, in transformers' order of preference. Each may be split into shards."""

OFFLOADED_BATCH = 16
"""The number of texts that share one pass of an offloaded encoder's blocks through the GPU."""


class TextEmbedding(NamedTuple):
    """The embedding of one text, on the CPU.

    Attributes:
        tokens: The encoder's last hidden states, [1, L, C].
        mask: Attention mask [1, L]: 1 for a token, 0 for padding.
    """

    tokens: Tensor
    mask: Tensor


def encode_texts(
    folder: Path, texts: Sequence[str], max_tokens: int, dtype: str, device: str, *, offload: bool = False
) -> list[TextEmbedding]:
    """Load a text encoder, embed each text padded or truncated to `max_tokens`, and unload the encoder.

    An embedding does not depend on the other texts, not even by rounding, because the batch size is fixed.

    Args:
        folder: Folder with a transformers encoder (T5, mT5, ...) and its tokenizer.
        offload: Keep only one block of the encoder on the device at a time.
    """
    from transformers import AutoTokenizer

    with quiet_libraries(), torch.no_grad():
        tokenizer = AutoTokenizer.from_pretrained(folder, local_files_only=True)
        encoder = load_encoder(folder, dtype)
        if offload:
            offload_blocks(encoder.eval().encoder, device)
        else:
            encoder.to(device).eval()
        embeddings = []
        batch_size = OFFLOADED_BATCH if offload else 1
        for first in range(0, len(texts), batch_size):
            batch = texts[first : first + batch_size]
            filled = [*batch, *[""] * (batch_size - len(batch))]
            inputs = tokenizer(
                filled, max_length=max_tokens, padding="max_length", truncation=True, return_tensors="pt"
            ).to(device)
            states = encoder(input_ids=inputs.input_ids, attention_mask=inputs.attention_mask).last_hidden_state
            for row in range(len(batch)):
                embeddings.append(TextEmbedding(states[row, None].cpu(), inputs.attention_mask[row, None].cpu()))
    del encoder
    gc.collect()
    torch.cuda.empty_cache()
    return embeddings


def load_encoder(folder: Path, dtype: str) -> Any:
    """Load the encoder of a transformers model on the CPU, one tensor at a time.

    transformers would map the whole checkpoint, and more than half of mT5's 52 GB are a decoder that is never used.
    """
    from transformers import MODEL_FOR_TEXT_ENCODING_MAPPING, AutoConfig

    check_quantization(folder)
    config = AutoConfig.from_pretrained(folder, local_files_only=True, trust_remote_code=False)
    encoder_class = MODEL_FOR_TEXT_ENCODING_MAPPING.get(type(config), None)
    if encoder_class is None:
        raise ValueError(f"{folder} holds a model of the type {config.model_type}: use a text encoder, such as T5")
    stored = _index_checkpoint(folder)
    if "shared.weight" in stored and stored["shared.weight"] == stored.get("encoder.embed_tokens.weight"):
        del stored["encoder.embed_tokens.weight"]  # transformers would convert both, and only then tie them.
    state = {name: LazySlice(tensor) for name, tensor in stored.items()}
    with require_all_keys(folder), loading_from(folder):
        return encoder_class.from_pretrained(None, config=config, state_dict=state, dtype=torch_dtype(dtype))


def _index_checkpoint(folder: Path) -> dict[str, StoredTensor]:
    for name in CHECKPOINT_FILES:
        if (folder / name).is_file():
            return index_tensors(folder / name)
        if shards := list_shards(folder / f"{name}.index.json"):
            return {key: tensor for shard in shards for key, tensor in index_tensors(folder / shard).items()}
    raise MissingWeightsError(f"{folder} contains neither {' nor '.join(CHECKPOINT_FILES)}. Download it again")
