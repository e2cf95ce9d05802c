"""Name and order the releases that records come from."""

import re

FIRST_RELEASE = "0.1.0 (d6e5b39)"
"""The release that wrote neither its name nor a checksum into records."""

SECOND_RELEASE = "0.1.0 (56d0f12)"
"""The release that wrote a checksum, but not its name."""

Version = tuple[int, int]
"""The major and the minor number of a release."""


def infer_release(*, has_checksum: bool) -> str:
    """Return the release of a record that does not name it."""
    return SECOND_RELEASE if has_checksum else FIRST_RELEASE


def predates(release: str, version: Version) -> bool:
    """Return whether a record's release is older than a version.

    Example:
        >>> predates("0.9.0 (4517eaf5)", (0, 16)), predates("0.16.1", (0, 16))
        (True, False)
    """
    numbers = re.match(r"(\d{1,9})\.(\d{1,9})", release)
    return numbers is not None and (int(numbers[1]), int(numbers[2])) < version
