"""Find the weights in which the videos of one row differ, although no file has changed under its name.

A model may select a file for each prompt, such as an embedding or a LoRA. A record also lists the files that its
process has read for earlier videos. If it has all weights of another record, the model selects the additional ones.

Example:
    >>> list_different_weights([("fox", {"step_1.pt": "1a"}), ("fox", {"step_2.pt": "2b"})])
    ['step_1.pt', 'step_2.pt']
    >>> list_different_weights([("fox", {"fox.pt": "1a"}), ("kite", {"kite.pt": "2b"})])
    []
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import combinations
from pathlib import PurePosixPath

from bench.config.importing.file_log import is_model_file
from bench.config.importing.file_versions import has_same_content
from bench.identity.comparison import PLACEHOLDERS, WRITTEN, Fingerprints, ignore_written, is_guess, strip_location

Weights = frozenset[tuple[str, str]]
"""The name and the fingerprint of each file of weights that a video has read."""

INITIAL_NOISE = re.compile(r"(?i)(^|/)((init|initial|noises?|latents?|seeds?)[_-]?)+(/[^/]+|\d+\.\w+)$")
"""Matches noise_seed0.pt and latents/0.pt. A file for each seed cannot otherwise be told from a second checkpoint."""


def list_different_weights(videos: Iterable[tuple[str, Fingerprints]]) -> list[str]:
    """Return the weights that one video has in place of another video's. Each video is given with its prompt."""
    prompts: dict[Weights, set[str]] = defaultdict(set)
    for prompt, fingerprints in videos:
        prompts[frozenset(fingerprints.items())].add(prompt)
    if len(prompts) < 2:
        return []
    recorded = [dict(items) for items in prompts]
    versions = _select_weights(ignore_written(recorded))
    written = {strip_location(name) for version in recorded for name, value in version.items() if value == WRITTEN}
    selected = _find_selected_names(versions, {name for name in written if is_model_file(PurePosixPath(name))})
    fixed: dict[Weights, set[str]] = defaultdict(set)
    users: dict[str, set[str]] = defaultdict(set)
    for version, own_prompts in zip(versions, prompts.values(), strict=True):
        fixed[frozenset((name, version[name]) for name in version.keys() - selected)] |= own_prompts
        for name in version.keys() - selected:
            users[name] |= own_prompts
    names = set()
    for first, second in combinations(fixed, 2):
        have_same_prompt = not fixed[first].isdisjoint(fixed[second])
        if have_same_prompt or any(len(users[name]) > 1 for name, _ in first ^ second):
            only_first, only_second = _subtract(first, second), _subtract(second, first)
            is_shared = have_same_prompt or any(len(users[name]) > 1 for name in only_first | only_second)
            if only_first and only_second and is_shared:
                names |= only_first | only_second
    return sorted(names)


def _select_weights(versions: Sequence[Fingerprints]) -> list[dict[str, str]]:
    """Return the weights that each video has read, by their names without locations."""
    names = {name for version in versions for name in version}
    short_names = {name: strip_location(name) for name in names if is_model_file(PurePosixPath(name))}
    short_names = {name: short for name, short in short_names.items() if not INITIAL_NOISE.search(short)}
    return [
        {
            short_names[name]: value
            for name, value in version.items()
            if name in short_names and value not in PLACEHOLDERS and not is_guess(value)
        }
        for version in versions
    ]


def _find_selected_names(versions: Iterable[Mapping[str, str]], written: set[str]) -> set[str]:
    """Return the files that a model selects for a video, and the files like these or like the entries of its caches.

    Numbered files, such as step_1.pt and step_2.pt, are not selected just because they lie beside such a file.
    """
    name_sets = sorted({frozenset(version) for version in versions if version}, key=len)
    added: set[str] = set()
    for number, names in enumerate(name_sets):
        added |= names - next((fewer for fewer in reversed(name_sets[:number]) if fewer < names), names)
    examples = added | {name for name in written if "/" in name}
    patterns = {pattern for name in examples for pattern in _list_patterns(name)}
    series = {name: re.sub(r"\d+", "0", name) for name in frozenset().union(*name_sets, examples)}
    sizes, selected_series = Counter(series.values()), {series[name] for name in examples}
    return {
        name
        for name, own in series.items()
        if own in selected_series or (sizes[own] == 1 and not patterns.isdisjoint(_list_patterns(name)))
    }


def _list_patterns(name: str) -> list[str]:
    """Return what a file has in common with those for other prompts: its folder, its name, or all but its stem."""
    path = PurePosixPath(name)
    return [f"{path.parent}/*", f"*/{path.name}", name.replace(path.stem, "*")]


def _subtract(own: Weights, other: Weights) -> set[str]:
    """Return the names of the files whose content another video has under no name."""
    return {name for name, value in own - other if not any(has_same_content(value, theirs) for _, theirs in other)}
