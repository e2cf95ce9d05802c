"""Decide whether two results folders have different videos for one sample of a model, or just different samples.

For one prompt:

    First folder              Second folder             Same sample
    exp1/ours/a/0.mp4         exp2/ours/a/0.mp4         yes: the subfolder and the file name are equal
    ours/a/0_monday.mp4       ours/a/0_friday.mp4       if the seeds are equal
    ours/b/0.mp4              ours/c/0.mp4              if the seeds are equal, and were stated instead of counted

Subfolders tell equal seeds apart only if both results folders keep a prompt's samples in several subfolders.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from bench._system.grouping import group_by
from bench._system.portability import parse_stored_path, remove_common_folder
from bench.store.records import Record

Subfolder = tuple[str, ...]

ANY_SUBFOLDER: Subfolder = ()


@dataclass(frozen=True)
class _Hashes:
    """The hashes of a model's videos by prompt, subfolder and file name, and by prompt, subfolder and seed."""

    by_name: Mapping[tuple[str, Subfolder, str], set[str]]
    by_seed: Mapping[tuple[str, Subfolder, int], set[str]]


def find_replacements(first: Sequence[Record], other: Sequence[Record]) -> set[str]:
    """Return the hashes of the `other` videos for whose sample `first` has another video."""
    depth = min(_count_subfolder_levels(first), _count_subfolder_levels(other))
    first_hashes = _group_hashes(first, depth, {})
    hashes = _group_hashes(other, depth, _match_subfolders(first, other, depth))
    shared = {record.video_sha256 for record in first} & {record.video_sha256 for record in other}
    replacements: set[str] = set()
    for name in hashes.by_name.keys() & first_hashes.by_name.keys():
        old, new = first_hashes.by_name[name], hashes.by_name[name]
        if len(old) == len(new) == 1:  # A bundle has no subfolders, so its file names may repeat.
            replacements |= new - old
    for seed in hashes.by_seed.keys() & first_hashes.by_seed.keys():
        old, new = first_hashes.by_seed[seed], hashes.by_seed[seed]
        if old - shared:  # An added file shifts the automatic seeds of the shared videos.
            replacements |= new - shared
    return replacements


def _count_subfolder_levels(records: Sequence[Record]) -> int:
    """Return how many folder names tell a prompt's samples apart, such as 2 for a/videos/0.mp4 and b/videos/0.mp4."""
    names = []
    for samples in group_by(records, lambda record: record.prompt_key).values():
        names += remove_common_folder([parse_stored_path(record.source) for record in samples])
    return max((name.count("/") for name in names), default=0)


def _get_subfolder(record: Record, depth: int) -> Subfolder:
    return parse_stored_path(record.source).parent.parts[-max(depth, 1) :]


def _match_subfolders(first: Sequence[Record], other: Sequence[Record], depth: int) -> dict[Subfolder, Subfolder]:
    """Map subfolders of `other` to those of `first` that have one of their videos. They may have been renamed."""
    subfolders = {(record.video_sha256, record.seed): _get_subfolder(record, depth) for record in first}
    shared = (record for record in other if (record.video_sha256, record.seed) in subfolders)
    return {_get_subfolder(record, depth): subfolders[record.video_sha256, record.seed] for record in shared}


def _group_hashes(records: Sequence[Record], depth: int, renamed: Mapping[Subfolder, Subfolder]) -> _Hashes:
    hashes = _Hashes(by_name=defaultdict(set), by_seed=defaultdict(set))
    for record in records:
        subfolder = _get_subfolder(record, depth)
        subfolder = renamed.get(subfolder, subfolder)
        hashes.by_name[record.prompt_key, subfolder, parse_stored_path(record.source).name].add(record.video_sha256)
        hashes.by_seed[record.prompt_key, subfolder, record.seed].add(record.video_sha256)
        is_seed_stated = record.by_position is not None and "seed" not in record.by_position
        if is_seed_stated or depth == 0:
            hashes.by_seed[record.prompt_key, ANY_SUBFOLDER, record.seed].add(record.video_sha256)
    return hashes
