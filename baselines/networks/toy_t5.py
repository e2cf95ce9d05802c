"""Training of the miniature transformers, each together with its T5 text encoder.

Every word of the grammar is one token; other text is split into letters.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn
from transformers import T5Config, T5EncoderModel, T5Tokenizer

from baselines.networks.checkpoint_files import write_checkpoint
from generators.mini.denoising import IndexArray
from generators.mini.grammar import PHRASES
from generators.training import StepRandom, TrainingTask, save_half_precision

T5_TOKENS = 28
"""Tokens of a prompt, the end token among them; of the grammar's longest sentence (28 words) the last word is cut."""

T5_WIDTH = 64
"""Channels of a text token."""

_LETTERS = "abcdefghijklmnopqrstuvwxyz0123456789.:;!?'()-"


def build_t5_tokenizer() -> T5Tokenizer:
    """Returns the tokenizer; always the same one. A piece scores the better the fewer are needed."""
    words = sorted({f"▁{word}" for phrase in PHRASES for word in phrase.split()})
    pieces = ["<pad>", "</s>", "<unk>", *words, ",", "▁", *_LETTERS]
    return T5Tokenizer(vocab=[(piece, -1.0) for piece in pieces], extra_ids=0, model_max_length=T5_TOKENS)


def build_t5_encoder() -> T5EncoderModel:
    """Returns the encoder at initialisation."""
    size = 128  # room for the pieces above, rounded up
    config = T5Config(vocab_size=size, d_model=T5_WIDTH, d_kv=16, d_ff=128, num_layers=2, num_heads=4, dropout_rate=0.0)
    return T5EncoderModel(config)


def encode_captions(encoder: Any, tokenizer: T5Tokenizer, captions: Sequence[str]) -> tuple[Tensor, Tensor]:
    """Returns text tokens [B, T5_TOKENS, WIDTH] and their mask [B, T5_TOKENS], 1 for a token and 0 for padding."""
    read = tokenizer(list(captions), max_length=T5_TOKENS, padding="max_length", truncation=True, return_tensors="pt")
    tokens, keep = read.input_ids.to(encoder.device), read.attention_mask.to(encoder.device)
    return encoder(tokens, attention_mask=keep).last_hidden_state, keep


class TransformerTask(TrainingTask):
    """A video transformer and its T5, trained together: on single frames first, then on chunks of video.

    Attributes:
        folder: where both go, below the folder of all weights.
        config: sizes of the transformer.
        still_steps: steps on single frames.
        stills_each: single frames for each chunk of the batch, so that either kind of step holds about as many tokens.
        latents: `stills` and `chunks`, [N, C, T, h, w].
        captions: likewise.
    """

    folder: str
    config: Mapping[str, Any]
    still_steps: int
    stills_per_chunk = 12
    latents: Mapping[str, Tensor]
    captions: Mapping[str, Sequence[str]]

    @cached_property
    def tokenizer(self) -> T5Tokenizer:
        """Of the T5."""
        return build_t5_tokenizer()

    def with_text_encoder(self, transformer: nn.Module, last: nn.Linear) -> nn.Module:
        """Returns a transformer, whose last layer is to say nothing at first, with a fresh T5."""
        nn.init.zeros_(last.weight)
        nn.init.zeros_(last.bias)
        return nn.ModuleDict({"transformer": transformer, "text": build_t5_encoder()})

    def draw(self, random: StepRandom) -> tuple[IndexArray, Tensor, list[str]]:
        """Returns rows, latents and captions of one batch: of `stills`, whose latents have one frame, or `chunks`."""
        kind, count = "chunks", self.recipe.batch
        if random.step < self.still_steps:
            kind, count = "stills", count * self.stills_per_chunk
        rows = random.scenes.integers(len(self.latents[kind]), size=count)
        return rows, self.latents[kind][torch.as_tensor(rows)].float(), [self.captions[kind][i] for i in rows]

    def export(self, network: Any, weights: Path) -> None:
        folder = weights / self.folder
        write_checkpoint(folder / "transformer", self.config, network["transformer"].state_dict())
        save_half_precision(network["text"], folder / "text_encoder")
        self.tokenizer.save_pretrained(folder / "text_encoder")
