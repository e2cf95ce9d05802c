"""Warn of videos that several ranks have saved. A sampler repeats prompts to give all ranks equally many."""

import filecmp
import os
import re
from collections.abc import Sequence
from itertools import combinations
from pathlib import Path

from bench._system.console import abbreviate, escape_text, log_message
from bench._system.containers import group_by
from bench.inputs.manifest import VideoEntry

RANK = re.compile(r"(?<![a-z])(?:rank|gpu|cuda|device|proc|process|worker)[-_ =]?\d+", re.IGNORECASE)


def warn_of_repeats_across_ranks(videos: Sequence[VideoEntry]) -> None:
    """Log one warning for each model whose mean counts some samples more than once."""
    ranked = [video for video in videos if RANK.search(video.path)]
    for own in group_by(ranked, lambda video: (video.method, video.model_folder, video.model_in_name)).values():
        if repeats := sorted(_find_identical_files(own) | _find_repeated_names(own)):
            log_message(
                f"warning: these videos repeat a sample of another rank: {escape_text(abbreviate(repeats))}. Each "
                "counts toward the mean. Remove them if they come from a sampler's padding or from an earlier run"
            )


def _find_identical_files(videos: Sequence[VideoEntry]) -> set[str]:
    """Return the files that have the same prompt and the same bytes as a file of another rank."""
    files = [video for video in videos if os.access(video.path, os.R_OK)]
    repeats = set()
    for (_, size), candidates in group_by(files, lambda video: (video.prompt, Path(video.path).stat().st_size)).items():
        for first, second in combinations(sorted(video.path for video in candidates), 2):
            if size and RANK.findall(first) != RANK.findall(second) and filecmp.cmp(first, second, shallow=False):
                repeats.add(second)
    return repeats


def _find_repeated_names(videos: Sequence[VideoEntry]) -> set[str]:
    """Return the files that differ from another in nothing but the rank, unless the ranks serve as seeds."""
    twins = group_by(videos, lambda video: (video.prompt, video.seed, RANK.sub("", video.path))).values()
    samples_per_prompt = [len(own) for own in group_by(videos, lambda video: (video.prompt, video.texts)).values()]
    num_ranks = len({tuple(RANK.findall(video.path)) for video in videos})
    num_on_all_ranks = sum(len(group) == num_ranks for group in twins)
    if num_on_all_ranks > len(twins) / 2 or len(set(samples_per_prompt)) == 1:
        return set()
    return {path for group in twins for path in sorted(video.path for video in group)[1:]}
