"""The tokenizer of the toy text encoders: CLIP's byte-pair encoding with a vocabulary learned from the grammar.

Every word of the grammar is a single token. Other text falls back to characters, so any prompt can be tokenized.
"""

import json

from tokenizers import Tokenizer, models, pre_tokenizers, trainers
from transformers import CLIPTokenizer

from generators.mini.grammar import PHRASES

PROMPT_LENGTH = 32
"""Prompt length of the toy generators in tokens. The longest caption has 30, and CLIP's 77 would double the time."""


def build_tokenizer(length: int = PROMPT_LENGTH) -> CLIPTokenizer:
    """Build the tokenizer with a maximum length of `length`. It is deterministic, because the corpus is fixed."""
    bpe = Tokenizer(models.BPE(end_of_word_suffix="</w>"))
    bpe.pre_tokenizer = pre_tokenizers.Sequence(
        [pre_tokenizers.WhitespaceSplit(), pre_tokenizers.ByteLevel(add_prefix_space=False, use_regex=False)]
    )
    alphabet = sorted(pre_tokenizers.ByteLevel.alphabet())
    trainer = trainers.BpeTrainer(
        vocab_size=4096,
        initial_alphabet=alphabet,
        # Otherwise word endings get their ids in hash order, and ties between merges are broken by id.
        special_tokens=[f"{letter}</w>" for letter in alphabet],
        end_of_word_suffix="</w>",
        show_progress=False,
    )
    bpe.train_from_iterator([*PHRASES, "in the style of"] * 4, trainer)
    merges = [tuple(pair) for pair in json.loads(bpe.to_str())["model"]["merges"]]
    tokens = [*alphabet, *(letter + "</w>" for letter in alphabet), *("".join(pair) for pair in merges)]
    # CLIP pools the text at the token with the highest id, so the end token must come last.
    tokens = [*dict.fromkeys(tokens), "<|startoftext|>", "<|endoftext|>"]
    vocabulary = {token: token_id for token_id, token in enumerate(tokens)}
    return CLIPTokenizer(vocab=vocabulary, merges=merges, model_max_length=length)
