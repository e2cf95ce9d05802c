"""Name exported videos as VBench expects them: `PROMPT-INDEX.mp4`, where INDEX counts a prompt's samples from 0.

Source: VBench fd18b3d, `build_full_info_json` in `vbench/__init__.py`, and `vbench2_beta_long/utils.py`.
"""

import re
from collections.abc import Collection, Sequence
from itertools import count

from bench._system.console import normalize_nfc
from bench._system.grouping import group_by
from bench.config.prompt import Prompt
from bench.inputs.known_lists import compute_short_hashes, load_known_lists
from bench.store.records import Record

MANIFEST_FILE, PROMPTS_SUFFIX, RECEIPTS_FOLDER = "manifest.jsonl", ".prompts.json", ".export"
"""The entries of an export beside the folders of its models."""

MAX_STEM_BYTES = 220
"""Of a name's 255 bytes, the rest is left for the numbers and for the suffixes of VBench-Long's clips.

VBench's longest prompt has 210 bytes.
"""

_FORBIDDEN = re.compile(r'[\x00-\x1f\x7f-\x9f\ud800-\udfff/\\:*?"<>|]')
"""The characters that a file name cannot have on Linux, macOS or Windows."""

_SEPARATORS = re.compile(r"_|\.(?=mp4)|-(?=Scene)")
"""The places at which VBench-Long cuts a name. It would take all videos with the same beginning for one."""

_DEVICE_NAME = re.compile(r"\A(con|prn|aux|nul|com\d|lpt\d) *\.", re.IGNORECASE)
"""The beginning of a name that Windows reserves for a device."""


def format_vbench_prompt(prompt: Prompt) -> str:
    """Return the text that a video is scored against. Bars separate the texts of a prompt that changes."""
    return prompt.score_prompt or " | ".join(prompt.texts)


def make_stem(text: str) -> str:
    """Return as much of a prompt as a portable file name can hold.

    Example:
        >>> make_stem("a cat, in B/W"), make_stem("...snow_fall?"), make_stem("???")
        ('a cat, in B W', 'snow fall', 'prompt')
    """
    words = _SEPARATORS.sub(" ", _FORBIDDEN.sub(" ", text)).split()
    stem = _DEVICE_NAME.sub(r"\1", " ".join(words).lstrip(". "))
    return stem.encode()[:MAX_STEM_BYTES].decode(errors="ignore").rstrip() or "prompt"


def name_videos(records: Sequence[Record], *, is_case_sensitive: bool) -> dict[str, str]:
    """Return the file name of each record's video, by key. All models use the same name for a prompt.

    Args:
        records: All records of the run, so that a selection changes no name. A failed video leaves its index unused.
        is_case_sensitive: Whether the output folder distinguishes names that differ only in case.
    """
    samples = group_by(records, lambda record: (record.method, format_vbench_prompt(record.prompt)))
    stems = _assign_stems(dict.fromkeys(text for _, text in samples), is_case_sensitive=is_case_sensitive)
    return {
        record.key: f"{stems[text]}-{index}.mp4"
        for (_, text), own in samples.items()
        for index, record in enumerate(sorted(own, key=lambda record: record.seed))
    }


def list_exported_paths(records: Sequence[Record]) -> dict[str, set[str]]:
    """Return the paths that `export` gives each generated video of a whole run on any file system, by key."""
    variants = [name_videos(records, is_case_sensitive=is_case_sensitive) for is_case_sensitive in (True, False)]
    generated = [record for record in records if not record.source and not record.joined_from]
    return {record.key: {f"{record.method}/{names[record.key]}" for names in variants} for record in generated}


def _assign_stems(texts: Collection[str], *, is_case_sensitive: bool) -> dict[str, str]:
    """Return a distinct stem for each prompt. Of those that collide, a prompt that needs no change keeps its name.

    Names that differ only in case collide when they are copied to macOS or Windows. VBench's own list has such a pair,
    which its standard mode finds only by the exact names, so published prompts keep them where possible.
    """
    published = {short_hash for known in load_known_lists() for short_hash in known.short_hashes}
    stems: dict[str, str] = {}
    taken: set[str] = set()
    for text in sorted(texts, key=lambda text: make_stem(text) != text):
        stem = make_stem(text)
        needs_exact_name = is_case_sensitive and stem == text and published.issuperset(compute_short_hashes([text]))
        if _fold(stem) in taken and not needs_exact_name:
            numbered = (f"{stem} ({number})" for number in count(2))
            stem = next(candidate for candidate in numbered if _fold(candidate) not in taken)
        stems[text] = stem
        taken.add(_fold(stem))
    return stems


def _fold(name: str) -> str:
    return normalize_nfc(name).casefold()
