"""Prompt encoding with a large text encoder that is unloaded after use.

T5-XXL and mT5-XXL are larger than the video models, and run only once per prompt.
"""

import gc
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import torch
from torch import Tensor

from generators.missing_keys import require_all_keys
from generators.offloading import offload_blocks
from generators.pipelines import quiet_libraries, torch_dtype
from generators.weights.quantization import check_quantization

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
        folder: Folder with a transformers encoder (T5, mT5, ...) and its tokenizer. Pickles are loaded as weights only.
        offload: Keep only one block of the encoder on the device at a time.
    """
    from transformers import AutoModelForTextEncoding, AutoTokenizer

    check_quantization(folder)
    with quiet_libraries(), torch.no_grad():
        tokenizer = AutoTokenizer.from_pretrained(folder, local_files_only=True)
        with require_all_keys(folder):
            encoder = AutoModelForTextEncoding.from_pretrained(folder, dtype=torch_dtype(dtype), local_files_only=True)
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
