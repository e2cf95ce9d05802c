"""Prompt cleaning of the released T5-based systems: links, file names, advertising and special characters go.

Source: what Open-Sora v1.2 does in opensora/models/text_encoder/t5.py and Open-Sora-Plan 842435c in
opensora/sample/pipeline_inpaint_sp.py; both took it from DeepFloyd IF by way of PixArt-alpha, as diffusers did.
"""

from __future__ import annotations

import re
import warnings

from bs4 import MarkupResemblesLocatorWarning
from diffusers import PixArtAlphaPipeline

CHINESE_CHARACTER = re.compile(r"[\u4e00-\u9fff]")
PLACEHOLDER_CODE_POINTS = range(0x17000, 0x18800)
"""Letters that the cleaning leaves alone, and no prompt has."""


def clean_prompt(prompt: str, *, keep_chinese: bool = False) -> str:
    """Returns the prompt as the released samplers' text encoder reads it: cleaned twice, in lower case.

    Open-Sora-Plan keeps Chinese, which its text encoder knows; Open-Sora removes it, as diffusers does.
    """
    kept = (
        dict(zip(dict.fromkeys(CHINESE_CHARACTER.findall(prompt)), map(chr, PLACEHOLDER_CODE_POINTS), strict=False))
        if keep_chinese
        else {}
    )
    text = prompt.translate(str.maketrans(kept))
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", MarkupResemblesLocatorWarning)  # a prompt may look like a file's name
        for _ in range(2):  # one pass can uncover what the next one removes
            text = PixArtAlphaPipeline._clean_caption(PixArtAlphaPipeline, text)
    return text.translate(str.maketrans({letter: word for word, letter in kept.items()}))
