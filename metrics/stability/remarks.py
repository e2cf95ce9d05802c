"""Remarks on the parts of a video that the stability metrics did not treat as ordinary content.

Example:
    >>> for note in describe_notes("opening,bars"):
    ...     print(note)
    the opening looks unusual, so later frames are the reference
    bars at the border are left out of degradation, stable time and stagnation
"""

from types import MappingProxyType

CROPPING_METRICS = "degradation, stable time and stagnation"
"""The metrics that leave out bars and still images. All others score the whole frame."""

NOTES = MappingProxyType(
    {
        "opening": "the opening looks unusual, so later frames are the reference",
        "bars": f"bars at the border are left out of {CROPPING_METRICS}",
        "fixed_region": f"a part of the frame that never changes is left out of {CROPPING_METRICS}",
        "grid": "the frame looks like a grid of several videos, which should be scored separately",
    }
)
"""Texts by identifier. The identifiers are stored, comma-separated, in `parts["notes"]` and never change."""


def describe_notes(notes: object) -> tuple[str, ...]:
    """Return the text of each identifier in a score's `parts["notes"]`. Return () if it is empty or missing."""
    if not isinstance(notes, str) or not notes:
        return ()
    return tuple(NOTES.get(note, note) for note in notes.split(","))
