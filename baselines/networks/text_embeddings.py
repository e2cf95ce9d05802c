"""Encodes prompts with a large text encoder, which is freed after use.

T5-XXL and mT5-XXL are larger than the video networks and run once per prompt.
"""

from __future__ import annotations

import gc
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import torch
from torch import Tensor

from generators.missing_keys import require_all_keys
from generators.pipelines import quiet_libraries, torch_dtype


class TextEmbedding(NamedTuple):
    """One encoded text, on the CPU.

    Attributes:
        tokens: [1, L, C], the encoder's last hidden states.
        mask: [1, L], 1 for a token, 0 for padding.
    """

    tokens: Tensor
    mask: Tensor


def encode_texts(folder: Path, texts: Sequence[str], max_tokens: int, dtype: str, device: str) -> list[TextEmbedding]:
    """Returns the embedding of each text, padded or cut; the encoder lives no longer than this call.

    Args:
        folder: an encoder of transformers (T5, mT5, ...) with its tokenizer; pickled weights are opened as data only.
    """
    from transformers import AutoModelForTextEncoding, AutoTokenizer

    with quiet_libraries(), torch.no_grad():
        tokenizer = AutoTokenizer.from_pretrained(folder, local_files_only=True)
        with require_all_keys(folder):
            encoder = AutoModelForTextEncoding.from_pretrained(folder, dtype=torch_dtype(dtype), local_files_only=True)
        encoder.to(device).eval()
        embeddings = []
        for text in texts:
            read = tokenizer(
                text, max_length=max_tokens, padding="max_length", truncation=True, return_tensors="pt"
            ).to(device)
            states = encoder(input_ids=read.input_ids, attention_mask=read.attention_mask).last_hidden_state
            embeddings.append(TextEmbedding(states.cpu(), read.attention_mask.cpu()))
    del encoder
    gc.collect()
    torch.cuda.empty_cache()
    return embeddings
