"""Derive the random seed of each chunk, and parse seeds from text.

Example:
    >>> chunk_seed(0, "a red ball", 1) == chunk_seed(0, "a red ball", 1)
    True
"""

import hashlib

LARGEST_SEED = 2**64 - 1
"""The largest seed that torch accepts. ComfyUI generates seeds up to this value."""


def chunk_seed(seed: int, prompt: str, chunk: int) -> int:
    """Return the seed of one chunk of a video, 0 <= seed < 2**63. Chunk 0 is the shared first chunk.

    The seed is a hash. A constant seed would repeat the same motion in every chunk, and with `seed + chunk` the second
    chunk of video 1 would use the same noise as the first chunk of video 2.
    """
    digest = hashlib.sha256(f"{seed}\n{chunk}\n{prompt}".encode()).digest()
    return int.from_bytes(digest[:8], "big") >> 1


def parse_seed(word: str) -> int | None:
    """Parse a seed written in decimal digits. Return None unless it is an integer from 0 to `LARGEST_SEED`."""
    if not (word.isascii() and word.isdigit() and len(word) <= len(str(LARGEST_SEED))):
        return None
    seed = int(word)
    return seed if seed <= LARGEST_SEED else None
