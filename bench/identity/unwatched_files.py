"""Match files with the entries of `run.unwatched`, and suggest entries for the files that have changed.

Example:
    >>> [matches_entry(["logs", "*.pkl"], [name], Path(name), []) for name in ("logs/a.pt", "a/b.pkl", "a/logs")]
    [True, True, False]
"""

import json
import os
import re
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path

from bench._system.console import abbreviate
from bench._system.portability import quote_argument
from bench.config.importing.file_log import COMPILED_FORMATS, holds_weights, normalize_path
from bench.identity.comparison import PLACEHOLDERS, Fingerprints, is_guess, is_inside, strip_location

MAX_SUGGESTED_CHECKPOINTS = 8


def matches_entry(entries: Iterable[str], names: Sequence[str], path: Path, folders: Sequence[Path]) -> bool:
    """Return whether an entry gives a file or its folder by one of its `names`, or by a path from one of `folders`."""
    for entry in entries:
        pairs = [(os.path.normpath(entry), os.path.normpath(own)) for own in names]
        pairs += [(str(normalize_path(folder / os.path.expanduser(entry))), str(path)) for folder in folders]  # noqa: PTH111
        if any(re.fullmatch(re.escape(pattern).replace(r"\*", ".*") + "(/.*)?", text) for pattern, text in pairs):
            return True
    return False


def advise_unwatching(
    changed: Collection[str], versions: Iterable[Fingerprints], listed: Sequence[str], *, is_program: bool = False
) -> str:
    """Return how to stop watching changed files. `listed` is the current value of `run.unwatched`.

    Known weights are never suggested, nor are the folders and variables that select them.
    """
    entries = {(strip_location(name), value) for version in versions for name, value in version.items()}
    seen = {name for name, value in entries if value not in PLACEHOLDERS and not is_guess(value)}
    guessed = {name for name, value in entries if is_guess(value)} - seen
    others = {name for name in seen.intersection(changed) if not _may_select_weights(name, dict(entries))}
    advice = "Files that affect no result can be listed in the setting run.unwatched."
    if names := sorted(others | guessed.intersection(changed)):
        value = json.dumps([*listed, *names], ensure_ascii=False)
        advice = (
            f"If no result depends on {abbreviate(names)}, write unwatched = {value} under [run] in the profile, or "
            f"pass --set {quote_argument(f'run.unwatched={value}')} from now on."
        )
    if guessed.isdisjoint(changed):
        return advice
    advice += " The script hides its reads, as after `export PYTHONPATH=.`, so every checkpoint in its folder counts."
    unchanged = sorted(guessed.difference(changed))
    paths = unchanged if 0 < len(unchanged) <= MAX_SUGGESTED_CHECKPOINTS else ["CHECKPOINT"]
    tables = ", ".join(f"{{ path = {json.dumps(path, ensure_ascii=False)} }}" for path in paths)
    return f"{advice} Or name all that it reads in its section, as in requires = [{tables}]." if is_program else advice


def _may_select_weights(name: str, known: Iterable[str]) -> bool:
    is_weights = holds_weights(Path(name)) or Path(name).suffix in COMPILED_FORMATS
    return is_weights or name.startswith("$") or any(is_inside(other, name) for other in known)
