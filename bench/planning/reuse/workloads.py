"""Find the options of `run` that give the prompts, seeds and length of the models in a results folder.

A model that joins a table needs its length, and is compared with the other models only on their prompts and seeds.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Self

from bench._system.console import count_noun, muted_messages
from bench._system.portability import join_arguments
from bench.config.profile import Profile
from bench.config.prompt import Prompt
from bench.errors import ConfigError
from bench.inputs.prompt_lists import list_packaged_sets
from bench.planning.grid import Grid
from bench.planning.prompt_selection import choose_prompts
from bench.store.run_info import RunInfo


@dataclass(frozen=True)
class Workload:
    """The videos that a command generates for each model.

    Attributes:
        prompts: The hash of each prompt's text.
        num_frames: The length of the videos, or None if it is unknown.
        label: The name of the prompt list, or "" if it is unknown.
    """

    prompts: frozenset[str]
    seeds: frozenset[int]
    num_frames: int | None
    label: str = field(default="", compare=False)

    @classmethod
    def from_grid(cls, grid: Grid) -> Self:
        return cls(_hash_prompts(grid.prompts), frozenset(grid.seeds), grid.profile.video.num_frames)

    @classmethod
    def from_run_info(cls, info: RunInfo) -> Self:
        num_frames = info.settings.get("video", {}).get("num_frames")
        return cls(_hash_prompts(info.prompts), frozenset(info.seeds), num_frames, info.prompt_set)


def _hash_prompts(prompts: Iterable[Prompt]) -> frozenset[str]:
    return frozenset(prompt.text_hash for prompt in prompts)


def advise_options(workload: Workload, grid: Grid, options: Sequence[str] = ()) -> str:
    """Return "pass ..." with `options`, and with the options that change the grid's workload to the given one."""
    own = Workload.from_grid(grid)
    words = list(options)
    if workload.num_frames not in (None, own.num_frames):
        words += ["--frames", str(workload.num_frames)]
    if workload.seeds != own.seeds:
        words += ["--seeds", ",".join(map(str, sorted(workload.seeds)))]
    if workload.prompts == own.prompts:
        return f"pass {join_arguments(words)}"
    if prompt_options := _find_prompt_options(workload, grid.profile):
        return f"pass {join_arguments([*words, *prompt_options])}"
    label = f" ({workload.label})" if workload.label else ""
    prompts = f"with the list of its {count_noun(len(workload.prompts), 'prompt')}{label}"
    return f"pass {join_arguments([*words, '--prompts'])} {prompts}"


def _find_prompt_options(workload: Workload, profile: Profile) -> list[str]:
    """Return the options that select these prompts from the profile's list or a built-in one, if there are any.

    No file that run.json names is read, because run.json is not trusted.
    """
    count = len(workload.prompts)
    if _selects(str(count), profile, workload):
        return ["--prompts", str(count)]
    for name in list_packaged_sets():
        if _selects(name, profile, workload):
            return ["--prompts", name]
        if _selects(str(count), profile.with_run_settings(prompts=name), workload):
            return ["--set", f"run.prompts={name}", "--prompts", str(count)]
    return []


def _selects(selection: str, profile: Profile, workload: Workload) -> bool:
    """Return whether `--prompts SELECTION` gives the prompts of a workload."""
    try:
        with muted_messages():
            prompts = choose_prompts(selection, profile).prompts
    except ConfigError:  # The list is too short, or the profile's list is not on this machine.
        return False
    return _hash_prompts(prompts) == workload.prompts
