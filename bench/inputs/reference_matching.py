"""Match videos with the reference videos that they are compared with, frame by frame.

Two videos are a pair only if something identifies them as the same sample:

- the same prompt and the same stated seed;
- the same prompt and the same name, if the seeds were assigned by file order;
- the same prompt, if both models have one video per prompt;
- the same name, if a prompt is unknown and the subfolders do not name different seeds.

A video's position in its folder never decides, because one lost video would shift all later pairs.

Example:
    >>> def videos(folder, names):
    ...     return [
    ...         VideoIdentity(f"{folder}/{name}", folder, "a kite", seed, f"/{folder}/{name}.mp4", ("seed",))
    ...         for seed, name in enumerate(names)
    ...     ]
    >>> match_references(videos("fast", "ac"), videos("base", "abc"))
    {'fast/a': 'base/a', 'fast/c': 'base/c'}
"""

import re
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath

from bench._system.console import normalize_nfc
from bench._system.grouping import count_common_prefix, group_by
from bench.inputs.file_names import find_labeled_seed
from bench.inputs.folders import ANIMATED_IMAGE_EXTENSIONS, VIDEO_EXTENSIONS
from bench.store.cell import Cell, Positional
from bench.store.records import Record

Name = tuple[str, ...]
"""The last parts of a video's path, without the file extension."""


@dataclass(frozen=True)
class VideoIdentity:
    """The facts by which a video can be matched.

    Attributes:
        key: the video's key.
        row: the method name of its model.
        prompt: the hash of its prompt; empty if the prompt is unknown.
        path: the absolute path of an external video; empty for a generated video.
        by_position: the fields ("prompt", "seed") that were inferred only from file order; None in records of earlier
            releases.
    """

    key: str
    row: str
    prompt: str
    seed: int
    path: str = ""
    by_position: tuple[Positional, ...] | None = ()

    @classmethod
    def from_cell(cls, cell: Cell) -> VideoIdentity:
        """Return the identity of a planned video."""
        prompt = cell.prompt.text_hash if cell.prompt.text else ""
        if cell.external is None:
            return cls(cell.key, cell.method, prompt, cell.seed)
        return cls(cell.key, cell.method, prompt, cell.seed, cell.external.path, cell.external.by_position)

    @classmethod
    def from_record(cls, record: Record) -> VideoIdentity:
        """Return the identity of a stored video."""
        prompt = record.prompt.text_hash if record.prompt.text else ""
        by_position = record.by_position if record.source else ()
        return cls(record.key, record.method, prompt, record.seed, record.source, by_position)


def match_all_models(videos: Iterable[VideoIdentity], reference_row: str) -> dict[str, str]:
    """Return the key of each video's partner among the reference model's videos. Unmatched videos are omitted."""
    models = group_by(videos, lambda video: video.row)
    references = models.pop(reference_row, [])
    return {key: partner for model in models.values() for key, partner in match_references(model, references).items()}


def match_references(videos: Sequence[VideoIdentity], references: Sequence[VideoIdentity]) -> dict[str, str]:
    """Return the key of the reference for each video of one model. Videos without a partner are left out."""
    if not videos or not references:
        return {}
    matcher = _Matcher(videos, references)
    pairs: dict[str, str] = {}
    for prompt, samples in matcher.samples.items():
        if prompt and prompt in matcher.reference_samples:
            pairs |= matcher.match_samples(samples, matcher.reference_samples[prompt])
    by_key = {video.key: video for video in (*videos, *references)}
    for key, partner in matcher.same_name.items():
        video, reference = by_key[key], by_key[partner]
        if not (video.prompt and reference.prompt) and not _differ_in_seed_folder(video, reference):
            pairs[key] = partner
    return pairs


def _differ_in_seed_folder(video: VideoIdentity, reference: VideoIdentity) -> bool:
    """Return whether the paths below the models' folders name different seeds, as in `seed_1/0.mp4`."""
    seeds = set()
    for identity in (video, reference):
        _, model_folder, below = identity.path.lower().rpartition(f"/{identity.row.lower()}/")
        seeds.add(find_labeled_seed(below) if model_folder else "")
    return len(seeds - {""}) > 1


class _Matcher:
    """The videos of one model and of the reference, indexed by prompt and by name."""

    def __init__(self, videos: Sequence[VideoIdentity], references: Sequence[VideoIdentity]) -> None:
        self.samples = group_by(videos, lambda video: video.prompt)
        self.reference_samples = group_by(references, lambda video: video.prompt)
        self._names = _make_comparable_names(videos, references)
        self.same_name = _match_by(videos, references, self._get_name)
        self._bare_names = self._strip_model_words(videos) | self._strip_model_words(references)
        groups = [*self.samples.items(), *self.reference_samples.items()]
        self._one_per_prompt = all(len(samples) == 1 for prompt, samples in groups if prompt)

    def match_samples(self, videos: Sequence[VideoIdentity], references: Sequence[VideoIdentity]) -> dict[str, str]:
        """Match the videos of one prompt."""
        both = [*videos, *references]
        if not all(video.path for video in both):
            return self._match_with_generated(videos, references)
        by_name = _match_by(videos, references, self._get_name)
        if self.same_name and any("prompt" in (video.by_position or ()) for video in both):
            return by_name  # The folders share a naming scheme, which is better evidence than the order of files.
        if not any(_has_counted_seeds(side, names_agree=bool(by_name)) for side in (videos, references)):
            return _match_by(videos, references, lambda video: video.seed)
        if by_name:
            return by_name
        if self._one_per_prompt:
            candidates = {videos[0].key: references[0].key}
        else:
            candidates = _match_by(videos, references, lambda video: self._bare_names[video.key])
        return {key: partner for key, partner in candidates.items() if not self._names_differ_in_seed(key, partner)}

    def _names_differ_in_seed(self, key: str, partner: str) -> bool:
        seeds = {find_labeled_seed("/".join(self._names[video])) for video in (key, partner)}
        return len(seeds - {""}) > 1

    @staticmethod
    def _match_with_generated(videos: Sequence[VideoIdentity], references: Sequence[VideoIdentity]) -> dict[str, str]:
        """Match by seed, because generated videos have no names.

        Seeds that were assigned by file order are used only if the prompt has a single sample.
        """
        counted = any("seed" in (video.by_position or ()) for video in (*videos, *references))
        if counted and max(len(videos), len(references)) > 1:
            return {}
        return _match_by(videos, references, lambda video: video.seed)

    def _get_name(self, video: VideoIdentity) -> Name | None:
        return self._names.get(video.key)

    def _strip_model_words(self, row: Sequence[VideoIdentity]) -> dict[str, Name | None]:
        """Return names without the words that all videos of a model share, such as `int4` in `kite_0_int4`."""
        words = {video.key: re.findall(r"[^\W_]+", "/".join(self._names.get(video.key, ()))) for video in row}
        shared = set[str].intersection(*map(set, words.values()))
        model_words = {word for word in shared if not word.isdecimal()}
        return {
            key: tuple(word for word in name_words if word not in model_words) or None
            for key, name_words in words.items()
        }


def _has_counted_seeds(samples: Sequence[VideoIdentity], names_agree: bool) -> bool:
    """Return whether the seeds of one prompt's videos were assigned by file order.

    If the records do not say, seeds are taken as assigned by order if they are 0, 1, ... and the videos
    can be matched by name.
    """
    if any(video.by_position is None for video in samples):
        return names_agree and sorted(video.seed for video in samples) == list(range(len(samples)))
    return any("seed" in (video.by_position or ()) for video in samples)


def _make_comparable_names(videos: Sequence[VideoIdentity], references: Sequence[VideoIdentity]) -> dict[str, Name]:
    """Return the name of each external video by key, with as many folders as either model needs to be unique.

    If the models have no subfolder in common and no file name repeats, the file name alone is the name.
    """
    rows = [{video.key: _split_path(video.path) for video in row if video.path} for row in (videos, references)]
    shared_depths = [_count_shared_folders(row.values()) for row in rows]
    depths = [max(map(len, row.values()), default=0) - shared for row, shared in zip(rows, shared_depths, strict=True)]
    names = [
        {key: parts[max(0, shared - (max(depths) - depth)) :] for key, parts in row.items()}
        for row, shared, depth in zip(rows, shared_depths, depths, strict=True)
    ]
    folders, reference_folders = ({name[:-1] for name in row.values()} for row in names)
    unique_files = all(len({name[-1] for name in row.values()}) == len(row) for row in names)
    if unique_files and folders.isdisjoint(reference_folders):
        return {key: name[-1:] for row in names for key, name in row.items()}
    return names[0] | names[1]


def _count_shared_folders(paths: Iterable[Name]) -> int:
    """Return how many leading folders all paths have in common."""
    return count_common_prefix(parts[:-1] for parts in paths)


def _split_path(path: str) -> Name:
    """Return the parts of a path without the file extension. A folder of frames keeps its dots, as in `cfg7.5`."""
    file = PurePosixPath(normalize_nfc(path))
    is_extension = file.suffix.lower() in VIDEO_EXTENSIONS | ANIMATED_IMAGE_EXTENSIONS or file.suffix[1:].isalpha()
    return (*file.parent.parts, file.stem if is_extension else file.name)


def _match_by(
    videos: Iterable[VideoIdentity], references: Iterable[VideoIdentity], get_value: Callable[[VideoIdentity], Hashable]
) -> dict[str, str]:
    """Match each video with the reference that has the same value, if the value is unique on both sides.

    A value of None matches nothing.
    """
    candidates = group_by(references, get_value)
    return {
        group[0].key: candidates[value][0].key
        for value, group in group_by(videos, get_value).items()
        if value is not None and len(group) == 1 and len(candidates.get(value, ())) == 1
    }
