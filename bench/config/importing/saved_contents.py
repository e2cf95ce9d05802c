"""Remember the contents with which a model has overwritten a file that it had read, such as a cache or a counter.

The videos of one results folder may only have read such a file, while a run in another folder has added to it. A model
may also save the file only when it exits, after its last video. Any other content of the file is not the model's.
"""

from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from bench._system.file_state import read_state
from bench.config.importing.file_versions import UNKNOWN, get_best_hash, locate_cache_entry


class SavedContent(NamedTuple):
    """One content of a file.

    Attributes:
        changed_ns: The time at which the model gave the file this content, or 0 if the model has only replaced it.
        is_cache: Whether the file was a cache or a counter, instead of weights or a configuration that were converted.
    """

    digest: str
    changed_ns: int
    is_cache: bool


def remember_content(file: Path, fingerprint: str, changed_ns: int = 0, *, is_cache: bool = True) -> None:
    """Note a content of a file in the user's cache."""
    entry = _locate_entry(file)
    if entry is not None and fingerprint and not fingerprint.startswith(UNKNOWN):
        with suppress(OSError):  # Without the entry, only the folder that holds this video knows.
            entry.parent.mkdir(parents=True, exist_ok=True)
            with entry.open("a", encoding="ascii") as lines:
                lines.write(f"{get_best_hash(fingerprint)} {changed_ns} {is_cache:d}\n")


def list_saved_contents(file: Path) -> list[SavedContent]:
    """Return the contents of a data file that any run of this user has noted."""
    entry = _locate_entry(file)
    if entry is None or read_state(entry) is None:
        return []
    lines = map(str.split, entry.read_text("ascii", errors="replace").splitlines())
    complete = (words for words in lines if len(words) == len(SavedContent._fields) and words[1].isdecimal())
    return [SavedContent(digest, int(changed_ns), flag == "1") for digest, changed_ns, flag in complete]


def is_cache_content(file: Path, *fingerprints: str) -> bool:
    """Return whether a file was a model's cache or counter while it had one of these contents."""
    digests = set(map(get_best_hash, fingerprints))
    return any(content.is_cache and content.digest in digests for content in list_saved_contents(file))


def was_last_saved_by_model(file: Path) -> bool:
    """Return whether an entry names no content, and is newer than its file."""
    entry = _locate_entry(file)
    noted, state = entry and read_state(entry), read_state(file)
    return bool(noted and state and not noted.size and state.changed_ns <= noted.modified_ns)


def _locate_entry(file: Path) -> Path | None:
    return None if file.suffix == ".py" else locate_cache_entry("updated", str(file.resolve()))
