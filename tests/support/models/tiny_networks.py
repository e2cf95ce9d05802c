"""Tiny, randomly initialized components of a latent diffusion model."""

from typing import Any


def tokenizer() -> Any:
    from transformers import CLIPTokenizer

    codes = [*range(33, 127), *range(161, 173), *range(174, 256)]
    letters = [chr(code) for code in codes] + [chr(256 + i) for i in range(256 - len(codes))]
    words = [*letters, *(letter + "</w>" for letter in letters), "<|startoftext|>", "<|endoftext|>"]
    return CLIPTokenizer(vocab={word: i for i, word in enumerate(words)}, merges=[], model_max_length=77)


def pretrained_tokenizer(pad_token: str) -> Any:
    """Return CLIP's real tokenizer. Those that were converted from open_clip pad with "!"."""
    from open_clip import SimpleTokenizer
    from transformers import CLIPTokenizer

    original = SimpleTokenizer()
    words = [*list(original.encoder)[:-2], "<|startoftext|>", "<|endoftext|>"]
    vocabulary = {word: i for i, word in enumerate(words)}
    return CLIPTokenizer(vocab=vocabulary, merges=list(original.bpe_ranks), pad_token=pad_token, model_max_length=77)


def text_encoder(vocab_size: int = 514) -> Any:
    from transformers import CLIPTextConfig, CLIPTextModel

    return CLIPTextModel(
        CLIPTextConfig(
            vocab_size=vocab_size, hidden_size=32, intermediate_size=64, num_attention_heads=4, num_hidden_layers=3,
            max_position_embeddings=77, bos_token_id=512, eos_token_id=513, pad_token_id=513, projection_dim=32,
        )
    )  # fmt: skip


def autoencoder() -> Any:
    from diffusers import AutoencoderKL

    return AutoencoderKL(
        layers_per_block=1, norm_num_groups=4, sample_size=64, block_out_channels=[8, 8, 8, 8],
        down_block_types=["DownEncoderBlock2D"] * 4, up_block_types=["UpDecoderBlock2D"] * 4,
    )  # fmt: skip


def tiny_unet() -> Any:
    from diffusers import UNet3DConditionModel

    return UNet3DConditionModel(
        down_block_types=("CrossAttnDownBlock3D", "DownBlock3D"), up_block_types=("UpBlock3D", "CrossAttnUpBlock3D"),
        block_out_channels=(8, 16), layers_per_block=1, norm_num_groups=4, attention_head_dim=4, cross_attention_dim=8,
    )  # fmt: skip
