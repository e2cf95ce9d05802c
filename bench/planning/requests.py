"""Find the resolutions, lengths and prompts that the models of a run cannot handle, before any of them is loaded."""

from dataclasses import replace

from baselines.adapters.program.command import Command
from bench._system.console import count_noun, join_words
from bench._system.grouping import group_by
from bench.config.catalog import Catalog
from bench.config.environment import OUR_PACKAGES
from bench.config.profile_sections import Settings
from bench.config.settings import construct, list_weight_locations
from bench.inputs.toy_vocabulary import find_unknown_words
from bench.planning.grid import Grid
from bench.planning.readiness import list_blocking_weights, methods_without_torch
from generators.api import Request, UnsupportedRequestError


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
    grid = without_skipped_toys(grid, catalog)
    sections = grid.select_with_first_chunk({cell.method for cell in grid.cells}).values()
    readers = ["the toy models"] if any(map(has_toy_weights, sections)) else []
    for name, settings in grid.metrics.items():
        if "prompt" in catalog.metrics[name].info.inputs and has_toy_weights(settings):
            readers.append(f"the toy network of {name}")

    unknown = find_unknown_words(grid.prompts)
    if not readers or not unknown.num_prompts or not grid.cells:
        return []
    return [
        f"{count_noun(unknown.num_prompts, 'prompt has', 'prompts have')} words outside the vocabulary of "
        f"{join_words(readers)}: {unknown.examples}. Toy networks know only captions such as "
        '"a red circle bouncing up and down on grass". For pretrained ones, pass --profile paper'
    ]


def has_toy_weights(settings: Settings) -> bool:
    """Return whether any of a method's settings names toy weights."""
    return any(location.startswith("mini:") for location in list_weight_locations({"": settings}).values())


def without_skipped_toys(grid: Grid, catalog: Catalog) -> Grid:
    """Return the grid without the videos of toy models that cannot run, even after a download."""
    without_torch = methods_without_torch(grid, catalog)
    skipped = set()
    for name, settings in grid.methods.items():
        if has_toy_weights(settings):
            is_blocked = any(error.entry is None for error in list_blocking_weights(name, grid, catalog))
            if is_blocked or name in without_torch:
                skipped.add(name)
    return replace(grid, cells=tuple(cell for cell in grid.cells if cell.method not in skipped))
