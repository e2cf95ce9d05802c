"""Hash settings into a key."""

import hashlib
import json

from bench.config.profile_sections import Settings


def content_key(parts: Settings) -> str:
    """Return a hash of `parts` as 16 hex digits. The order of the dictionary keys does not matter."""
    text = json.dumps(parts, sort_keys=True, ensure_ascii=False, separators=(",", ":"), default=list)
    return hashlib.sha256(text.encode()).hexdigest()[:16]
