"""Find the line that describes each video, in a list that repeats a prompt with different further columns."""

from collections.abc import Iterator
from pathlib import PureWindowsPath

from bench._system.grouping import group_by
from bench.inputs.pairing.types import Pairing, PromptList, VideoNames


def find_lines(videos: VideoNames, listing: PromptList, pairing: Pairing) -> list[list[int]]:
    """Return the lines of each video: the one with its number or its name, or else all lines with its prompt."""
    lines_by_text = group_by(range(len(listing.texts)), lambda line: listing.texts[line])
    candidates = [lines_by_text[text] for text in pairing.texts]
    if all(len(lines) == 1 for lines in candidates):
        return candidates
    for proposal in _propose_lines(videos, listing, pairing):
        if all(line in lines for line, lines in zip(proposal, candidates, strict=True)):
            return [[line] for line in proposal]
    return candidates


def _propose_lines(videos: VideoNames, listing: PromptList, pairing: Pairing) -> Iterator[list[int]]:
    """Yield one line per video, for each column that names every video once, and for the number in their names."""
    for _, cells in listing.columns():
        stems = [PureWindowsPath(cell).stem for cell in cells]  # It accepts both kinds of slashes.
        lines_by_stem = group_by(range(len(stems)), stems.__getitem__)
        if all(len(lines_by_stem.get(name, ())) == 1 for name in videos.names):
            yield [lines_by_stem[name][0] for name in videos.names]
    if pairing.number is not None and pairing.first_number is not None:
        yield [number - pairing.first_number for number in pairing.number.values]
