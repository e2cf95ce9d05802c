"""Read the prompts and seeds that are stored in the videos' metadata and file names."""

import math
import re
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from bench._system.console import abbreviate, escape_text, log_message
from bench.errors import ConfigError
from bench.inputs.comfyui import Generation, read_generation
from bench.inputs.file_names import find_labeled_seed, fold_text
from bench.inputs.manifest import VideoEntry
from bench.inputs.pairing.ambiguity import quote_prompt
from bench.inputs.pairing.by_list import pair_by_list
from bench.inputs.pairing.by_pattern import read_fields
from bench.inputs.pairing.types import Pairing, PromptList, VideoNames
from generators.paths import is_dir
from generators.seeds import parse_seed
from metrics.decoding.source_checks import absolute_path

BY_METADATA = "the prompts stored in the files"

METADATA_SAMPLE_SIZE = 16
"""Number of videos per model that are probed for metadata first, so that planning a large run stays fast."""


def attach_metadata(videos: Sequence[VideoEntry]) -> list[VideoEntry]:
    """Return videos with the prompts that their files store, and the seeds that their names or files mention."""
    paths_by_model: dict[tuple[Path, str], list[str]] = defaultdict(list)
    for video in videos:
        paths_by_model[video.model_folder, video.method].append(video.path)
    generations = {
        path: generation
        for paths in paths_by_model.values()
        for path, generation in _read_model_metadata(paths).items()
    }
    annotated = []
    for video in videos:
        generation = generations.get(video.path, Generation())
        named_seed = find_labeled_seed(get_relative_name(video))
        seed = parse_seed(named_seed) if named_seed else generation.seed
        annotated.append(
            replace(
                video,
                embedded_prompt=generation.prompt,
                seed_hint=seed,
                has_unread_prompts=generation.has_unread_prompts,
            )
        )
    return annotated


def _read_model_metadata(paths: Sequence[str]) -> dict[str, Generation]:
    """Return the metadata of a model's videos by path, or an empty dict if a sample of them has none."""
    sample = paths[:: math.ceil(len(paths) / METADATA_SAMPLE_SIZE)]
    if all(read_generation(Path(path)).is_empty for path in sample):
        return {}
    return {path: read_generation(Path(path)) for path in paths}


def apply_pattern_seed(video: VideoEntry, pattern: str) -> VideoEntry:
    """Return a video with the seed that `--names` finds in its name, for prompts that do not come from that name."""
    if "{seed}" not in pattern or not video.prompt or video.seed:
        return video
    return replace(video, seed=read_fields(get_relative_name(video), pattern)["seed"])


def get_relative_name(video: VideoEntry) -> str:
    """Return the path of a video relative to its model's folder, without the file extension."""
    path = absolute_path(video.path)
    name = path.relative_to(video.model_folder) if video.model_folder in path.parents else Path(path.name)
    return str(name if is_dir(path) else name.with_name(name.stem))


def pair_by_embedded_prompts(embedded: Sequence[str], videos: VideoNames, listing: PromptList) -> Pairing | None:
    """Return the pairing in which each video gets the listed prompt that its file stores.

    A stored prompt may extend the listed one, for example by a style. The result is None if a file stores no listed
    prompt, or if the list names the files itself.
    """
    if not all(embedded) or pair_by_list(videos, listing)["own"]:
        return None
    listed = set(listing.texts)
    by_words = {_normalize_words(text): text for text in listing.texts}
    texts = []
    for prompt in embedded:
        words = _normalize_words(prompt)
        exact = prompt if prompt in listed else by_words.get(words)
        candidates = [exact] if exact else [text for key, text in by_words.items() if key in words]
        if len(candidates) != 1:
            return None
        texts.append(candidates[0])
    return Pairing(tuple(texts), (), BY_METADATA)


def check_embedded_prompts(videos: Sequence[VideoEntry], inferred: bool) -> None:
    """Reject prompts that contradict those stored in the files.

    Args:
        videos: the videos, with their assigned prompts.
        inferred: whether the pairing was inferred. A user who states each video's prompt may reword it; that gives a
            warning, unless the file stores the prompt of another video.

    Raises:
        ConfigError: a video would be scored with a different prompt than it was generated from.
    """
    with_both = [video for video in videos if video.embedded_prompt and video.prompt]
    assigned = {_normalize_words(video.prompt) for video in videos} if with_both else set()
    reworded = []
    for video in with_both:
        stored = _normalize_words(video.embedded_prompt)
        given = [_normalize_words(text) for text in (video.prompt, video.score_prompt) if text]
        is_swapped = stored in assigned and stored not in given
        if not is_swapped and any(text in stored or stored in text for text in given):
            continue
        if is_swapped or inferred:
            raise ConfigError(
                f"{escape_text(video.path)} would get the prompt {quote_prompt(video.prompt)}, but the file "
                f"states that it was generated from {quote_prompt(video.embedded_prompt)}. Correct the prompts, or "
                "omit them to use the stored ones. To score with reworded prompts, list them in a manifest"
            )
        reworded.append(escape_text(video.path))
    if reworded:
        log_message(f"warning: the given prompts differ from the prompts stored in: {abbreviate(reworded)}")


def _normalize_words(text: str) -> str:
    """Return the words of a text in lower case, each between spaces, so that `in` matches whole words only."""
    words = re.findall(r"[^\W_]+", fold_text(text))
    return f" {' '.join(words)} "
