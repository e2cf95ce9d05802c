"""Find the resolutions, lengths and prompts that the models of a run cannot handle, before any of them is loaded."""

import re
from itertools import chain

from baselines.adapters.program.command import Command
from bench._system.console import abbreviate, count_noun, join_words
from bench._system.containers import group_by
from bench.config.catalog import Catalog
from bench.config.environment import OUR_PACKAGES
from bench.config.profile import Settings
from bench.config.settings import construct, list_weight_locations
from bench.planning.grid import Grid
from generators.api import Request, UnsupportedRequestError
from generators.mini.grammar import PHRASES

TOY_WORDS = frozenset(word for phrase in PHRASES for word in phrase.split())

MAX_QUOTED_WORDS = 3
MAX_WORD_LENGTH = 20


def find_unsupported_sizes(grid: Grid, catalog: Catalog) -> dict[str, str]:
    """Return why each method cannot generate the grid's resolution or length. Only our classes can tell."""
    video = grid.profile.video
    problems = {}
    for name, settings in grid.methods.items():
        cls = catalog.methods[name].cls
        check = getattr(cls, "check_resolution", None)
        try:
            if check is not None and check.__module__.partition(".")[0] in OUR_PACKAGES:
                check(construct(cls, settings, name), video.height, video.width)
            if issubclass(cls, Command):
                _check_length(construct(cls, settings, name), grid)
        except (ValueError, UnsupportedRequestError) as error:
            problems[name] = str(error)
    return problems


def _check_length(program: Command, grid: Grid) -> None:
    video = grid.profile.video
    num_shared = grid.first_chunk.get("start_frames") or grid.first_chunk.get("num_frames", 0)
    for prompt in grid.prompts:
        request = Request(prompt.text, 0, video.num_frames, video.height, video.width, video.fps, prompt.changes)
        program.check_length(request, num_shared)


def describe_unsupported_sizes(grid: Grid) -> list[str]:
    """Return a warning for each reason in `Grid.unsupported_sizes`, with the methods that it applies to."""
    methods_by_reason = group_by(grid.unsupported_sizes, lambda name: grid.unsupported_sizes[name])
    return [f"{join_words(names)}: {reason}" for reason, names in methods_by_reason.items()]


def describe_unknown_words(grid: Grid, catalog: Catalog) -> list[str]:
    """Return one warning if toy networks will read prompts with words that their training captions lack."""
    sections = list(grid.methods.values())
    if any(cell.start_key for cell in grid.cells):
        sections.append(grid.first_chunk)
    readers = ["the toy models"] if any(map(has_toy_weights, sections)) else []
    for name, settings in grid.metrics.items():
        if "prompt" in catalog.metrics[name].info.inputs and has_toy_weights(settings):
            readers.append(f"the toy network of {name}")

    words_by_prompt = [_find_unknown_words(" ".join(prompt.texts)) for prompt in grid.prompts]
    num_affected = sum(map(bool, words_by_prompt))
    if not readers or not num_affected:
        return []
    quoted_words = [repr(word[:MAX_WORD_LENGTH]) for word in chain.from_iterable(words_by_prompt)]
    examples = abbreviate(list(dict.fromkeys(quoted_words)), MAX_QUOTED_WORDS)
    return [
        f"{count_noun(num_affected, 'prompt has', 'prompts have')} words outside the vocabulary of "
        f"{join_words(readers)}: {examples}. Toy networks know only captions such as "
        '"a red circle bouncing up and down on grass". For pretrained ones, pass --profile paper'
    ]


def has_toy_weights(settings: Settings) -> bool:
    """Return whether any of a method's settings names toy weights."""
    return any(location.startswith("mini:") for location in list_weight_locations({"": settings}).values())


def _find_unknown_words(text: str) -> list[str]:
    return [word for word in re.findall(r"[^\s.,;:!?]+", text.lower()) if word not in TOY_WORDS]
