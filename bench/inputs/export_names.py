"""Name exported videos as VBench expects them: `PROMPT-INDEX.mp4`, where INDEX counts a prompt's samples from 0.

Source: VBench fd18b3d, `build_full_info_json` in `vbench/__init__.py`, and `vbench2_beta_long/utils.py`.
"""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import count

from bench._system.console import normalize_nfc
from bench.config.prompt import Prompt
from bench.inputs.export_receipts import identify_sample
from bench.inputs.known_lists import compute_short_hashes, load_known_lists
from bench.store.export_log import ExportedName
from bench.store.records import Record

MANIFEST_FILE, PROMPTS_SUFFIX = "manifest.jsonl", ".prompts.json"
"""The lists of an export beside the folders of its models."""

FIRST_CHUNKS_FOLDER = "first-chunks"
"""The folder of `export --first-chunks`. No model's name has a hyphen."""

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


def get_stem(name: str) -> str:
    """Return the part of an exported name that stands for the prompt."""
    return name.rpartition("-")[0]


def name_videos(
    records: Sequence[Record],
    earlier: Iterable[ExportedName] = (),
    occupied: Iterable[ExportedName] = (),
    *,
    is_case_sensitive: bool,
) -> dict[str, str]:
    """Return the file name of each record's video, by key. All models use the same stem for a prompt.

    A prompt and seed keep their earlier name. The other videos get the lowest free indices, in the order of the seeds.

    Args:
        records: All records of the run, so that a selection changes no name. A failed video leaves its index unused.
        earlier: The names from earlier exports. If two contradict each other, the first one counts.
        occupied: The other videos that stay in the output folder.
        is_case_sensitive: Whether the output folder distinguishes names that differ only in case.
    """
    taken: set[tuple[str, str]] = set()

    def claim(method: str, name: str) -> bool:
        path = (method, name if is_case_sensitive else _fold(name))
        is_free = path not in taken
        taken.add(path)
        return is_free

    for entry in occupied:
        claim(entry.method, entry.name)
    by_sample = {(record.method, identify_sample(record)): record for record in records}
    names: dict[str, str] = {}
    for entry in earlier:
        record = by_sample.get((entry.method, entry.sample))
        if record and record.key not in names and entry.name.endswith(".mp4") and claim(entry.method, entry.name):
            names[record.key] = entry.name

    texts = {record.key: format_vbench_prompt(record.prompt) for record in records}
    earlier_stems = {texts[key]: get_stem(name) for key, name in names.items()}
    stems = _assign_stems(dict.fromkeys(texts.values()), earlier_stems, is_case_sensitive=is_case_sensitive)
    for record in sorted(records, key=lambda record: record.seed):
        if record.key not in names:
            candidates = (f"{stems[texts[record.key]]}-{index}.mp4" for index in count())
            names[record.key] = next(name for name in candidates if claim(record.method, name))
    return names


def list_exported_paths(records: Sequence[Record], earlier: Sequence[ExportedName]) -> dict[str, set[str]]:
    """Return the paths that `export` gives each generated video of a whole run on any file system, by key."""
    variants = [name_videos(records, earlier, is_case_sensitive=is_sensitive) for is_sensitive in (True, False)]
    generated = [record for record in records if record.is_generated_here]
    return {record.key: {f"{record.method}/{names[record.key]}" for names in variants} for record in generated}


def _assign_stems(texts: Collection[str], earlier: Mapping[str, str], *, is_case_sensitive: bool) -> dict[str, str]:
    """Return a distinct stem for each prompt. Of new ones that collide, a prompt that needs no change keeps its name.

    Names that differ only in case collide when they are copied to macOS or Windows. VBench's own list has such a pair,
    which its standard mode finds only by the exact names, so published prompts keep them where possible.
    """
    published = {short_hash for known in load_known_lists() for short_hash in known.short_hashes}
    stems = dict(earlier)
    taken = set(map(_fold, stems.values()))
    for text in sorted((text for text in texts if text not in earlier), key=lambda text: make_stem(text) != text):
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
