"""Keep the hashes of files that may hold a secret out of everything that is published.

The hash of a short secret reveals it to anyone who tries the candidates. Only the hashes of weights, images, and
modules and configurations without a secret are public.

Example:
    >>> hide_private_files({"token.txt": "3f", "last.pt": "9c"}, {})
    {'last.pt': '9c'}
"""

import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from pathlib import Path, PurePosixPath

from bench._system.file_state import read_state
from bench.config.importing.file_log import IMAGE_EXTENSIONS, holds_weights
from bench.identity.comparison import Fingerprints, list_mixed_files
from bench.identity.named_files import CONFIGURATION_EXTENSIONS, MAX_CONFIGURATION_BYTES
from generators.supervision.redaction import find_secrets, redact

SECRET = "secret:"  # noqa: S105 - it is only a tag
"""The tag of a module or a configuration whose text holds a secret."""

SECRET_FILE_NAME = re.compile(r"(?i)^\.|(?<![a-z])((api)?keys?|token|auth|cookies?)(?![a-z])|secret|passw|credential")

TEXT_EXTENSIONS = CONFIGURATION_EXTENSIONS | {".py"}

NAMED_STRING = re.compile(r"""\b(\w++)["'\]]*+(?:: str)? *+[=:] *+["']([^"'\n]++)["']""")
"""Matches `PASSWORD = "text"`. Unlike in a program's output, such a value need not look like a key."""

Versions = Mapping[str, Sequence[str]]
"""The fingerprints of each private file in which the results of one model or metric differ."""


@lru_cache(maxsize=2**14)  # Each video of a model has the same modules.
def tag_secret(path: Path, fingerprint: str) -> str:
    """Return a file's fingerprint, with the tag `SECRET` if its text has a key or a password."""
    state = read_state(path) if path.suffix in TEXT_EXTENSIONS else None
    if state is None or state.size > MAX_CONFIGURATION_BYTES:
        return fingerprint
    text = path.read_text("utf-8", errors="replace")
    has_secret = redact(text, {}) != text or find_secrets([dict([pair]) for pair in NAMED_STRING.findall(text)], {})
    return SECRET + fingerprint if has_secret else fingerprint


def is_private(name: str, fingerprint: str) -> bool:
    """Return whether a file may hold a secret. `name` may end in the number that `without_local_paths` adds."""
    path = PurePosixPath(re.sub(r" \(\w+\)$", "", name))
    if path.suffix in TEXT_EXTENSIONS:
        return SECRET in fingerprint or bool(SECRET_FILE_NAME.search(path.name))
    return not (path.suffix in IMAGE_EXTENSIONS or holds_weights(path))


def list_private_versions(results: Sequence[Fingerprints]) -> Versions:
    """Return the `Versions` of some results. A bundle must still show that these are mixed."""
    names = list_mixed_files(results)
    versions = {name: list(dict.fromkeys(own[name] for own in results if name in own)) for name in names}
    return {name: values for name, values in versions.items() if any(is_private(name, value) for value in values)}


def hide_private_files(fingerprints: Fingerprints, versions: Versions, plugins: Sequence[str] = ()) -> dict[str, str]:
    """Return fingerprints without the private files. Those in `versions` get a number as their name and their hash."""
    public = {name for name, value in fingerprints.items() if name not in versions and not is_private(name, value)}
    own_files = fingerprints.keys() & {Path(plugin).name for plugin in plugins}  # Their names suggest no secret.
    public |= {name for name in own_files - versions.keys() if SECRET not in fingerprints[name]}
    folders = {parent for name in public for parent in PurePosixPath(name).parents}
    kept = {name: value for name, value in fingerprints.items() if name in public or PurePosixPath(name) in folders}
    for number, (name, values) in enumerate(versions.items(), 1):
        if name in fingerprints:
            kept[f"private file {number}"] = f"version {values.index(fingerprints[name]) + 1}"
    return kept
