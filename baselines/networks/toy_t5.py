"""The toy T5 text encoder, and the base task that trains it jointly with a toy video transformer.

Every word of the toy grammar is one token. Other text is split into characters.
"""

from collections.abc import Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn
from transformers import T5Config, T5EncoderModel, T5Tokenizer

from baselines.networks.checkpoint_files import write_checkpoint
from generators.mini.denoiser_training import IndexArray
from generators.mini.grammar import PHRASES
from generators.training import StepRandom, TrainingTask, save_half_precision

T5_TOKENS = 28
"""Tokens per prompt, including the end token. The grammar's longest sentence (28 words) loses its last word."""

T5_WIDTH = 64
"""Embedding size of a text token."""

_LETTERS = "abcdefghijklmnopqrstuvwxyz0123456789.:;!?'()-"


def build_t5_tokenizer() -> T5Tokenizer:
    """Build the tokenizer deterministically. All pieces have the same score, so the shortest segmentation wins."""
    words = sorted({f"▁{word}" for phrase in PHRASES for word in phrase.split()})
    pieces = ["<pad>", "</s>", "<unk>", *words, ",", "▁", *_LETTERS]
    return T5Tokenizer(vocab=[(piece, -1.0) for piece in pieces], extra_ids=0, model_max_length=T5_TOKENS)


def build_t5_encoder() -> T5EncoderModel:
    """Build a randomly initialized encoder."""
    size = 128  # The tokenizer's vocabulary size, rounded up.
    config = T5Config(vocab_size=size, d_model=T5_WIDTH, d_kv=16, d_ff=128, num_layers=2, num_heads=4, dropout_rate=0.0)
    return T5EncoderModel(config)


def encode_captions(encoder: Any, tokenizer: T5Tokenizer, captions: Sequence[str]) -> tuple[Tensor, Tensor]:
    """Return the embeddings [B, T5_TOKENS, T5_WIDTH] and the attention mask [B, T5_TOKENS] of captions."""
    inputs = tokenizer(list(captions), max_length=T5_TOKENS, padding="max_length", truncation=True, return_tensors="pt")
    tokens = inputs.input_ids.to(encoder.device)
    mask = inputs.attention_mask.to(encoder.device)
    return encoder(tokens, attention_mask=mask).last_hidden_state, mask


class TransformerTask(TrainingTask):
    """Joint training of a video transformer and its T5 encoder: first on still images, then on video chunks.

    Attributes:
        folder: Export folder of both models, relative to the weights folder.
        config: Configuration of the transformer.
        still_steps: Number of initial steps on still images.
        stills_per_chunk: Batch size factor for still images, so that all steps have a similar number of tokens.
        latents: Training latents [N, C, T, h, w] under the keys `stills` and `chunks`.
        captions: Training captions under the same keys.
    """

    folder: str
    config: Mapping[str, Any]
    still_steps: int
    stills_per_chunk = 12
    latents: Mapping[str, Tensor]
    captions: Mapping[str, Sequence[str]]

    @cached_property
    def tokenizer(self) -> T5Tokenizer:
        """The tokenizer of the toy T5."""
        return build_t5_tokenizer()

    def with_text_encoder(self, transformer: nn.Module, last: nn.Linear) -> nn.Module:
        """Zero-initialize the transformer's output layer `last`, and pair the transformer with a new T5 encoder."""
        nn.init.zeros_(last.weight)
        nn.init.zeros_(last.bias)
        return nn.ModuleDict({"transformer": transformer, "text": build_t5_encoder()})

    def draw(self, random: StepRandom) -> tuple[IndexArray, Tensor, list[str]]:
        """Sample a batch of stills or chunks, and return its dataset indices, latents and captions."""
        if random.step < self.still_steps:
            kind = "stills"
            count = self.recipe.batch * self.stills_per_chunk
        else:
            kind = "chunks"
            count = self.recipe.batch
        rows = random.scenes.integers(len(self.latents[kind]), size=count)
        return rows, self.latents[kind][torch.as_tensor(rows)].float(), [self.captions[kind][i] for i in rows.tolist()]

    def export(self, network: Any, weights: Path) -> None:
        folder = weights / self.folder
        write_checkpoint(folder / "transformer", self.config, network["transformer"].state_dict())
        save_half_precision(network["text"], folder / "text_encoder")
        self.tokenizer.save_pretrained(folder / "text_encoder")
