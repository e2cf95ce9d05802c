"""Prompt cleaning for the pretrained T5-based models: removes links, file names, advertising and special characters.

Source: Open-Sora v1.2, opensora/models/text_encoder/t5.py, and Open-Sora-Plan 842435c,
opensora/sample/pipeline_inpaint_sp.py. Like diffusers, both took it from DeepFloyd IF through PixArt-alpha.
"""

import re
import warnings

from bs4 import MarkupResemblesLocatorWarning
from diffusers import PixArtAlphaPipeline

CHINESE_CHARACTER = re.compile(r"[\u4e00-\u9fff]")
PLACEHOLDER_CODE_POINTS = range(0x17000, 0x18800)
"""Tangut characters, which survive the cleaning and do not occur in prompts. They stand in for Chinese characters."""


def clean_prompt(prompt: str, *, keep_chinese: bool = False) -> str:
    """Clean a prompt twice and convert it to lowercase, as the official sampling scripts do.

    Args:
        keep_chinese: Keep Chinese characters, as Open-Sora-Plan does. Open-Sora and diffusers remove them.
    """
    chinese = dict.fromkeys(CHINESE_CHARACTER.findall(prompt) if keep_chinese else [])
    placeholders = dict(zip(chinese, map(chr, PLACEHOLDER_CODE_POINTS), strict=False))
    text = prompt.translate(str.maketrans(placeholders))
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", MarkupResemblesLocatorWarning)  # A prompt may look like a file name.
        for _ in range(2):  # The first pass can expose patterns that the second pass removes.
            text = PixArtAlphaPipeline._clean_caption(PixArtAlphaPipeline, text)
    originals = {placeholder: character for character, placeholder in placeholders.items()}
    return text.translate(str.maketrans(originals))
