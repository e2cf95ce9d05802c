"""Select the prompts of a `run` command from `--prompts` and the profile."""

import re
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from bench._system.console import log_message, muted_messages
from bench.config.profile import Profile, merge_overrides
from bench.config.prompt import PromptSet
from bench.config.protocol import get_requirements
from bench.errors import ConfigError
from bench.inputs.prompt_lists import load_prompts, replace_score_prompts
from bench.planning.run_options import RunOptions
from bench.store.store import open_store


def choose_prompts(
    selection: str | Sequence[str],
    profile: Profile,
    switch_every: str = "",
    score_prompt: str | Sequence[str] = "",
) -> PromptSet:
    """Return the prompts that `--prompts` selects.

    `selection` is one of:

    - "": the profile's default number of prompts from the profile's list.
    - A number, or "all": that many prompts from the profile's list.
    - The name of a packaged list, or a path: the whole list.
    - The run.json of a results folder: the prompts of its table.
    - A sequence of strings: the prompts themselves.
    """
    video = profile.video
    load = partial(
        load_prompts, fps=video.fps, switch_every=switch_every, score_prompt=score_prompt, num_frames=video.num_frames
    )
    if not isinstance(selection, str):
        return load(selection)
    folder = selection.removesuffix("run.json")
    if Path(selection).name == "run.json" and (run := open_store(folder, records=False).info_or_none()):
        return PromptSet(run.prompt_set, replace_score_prompts(score_prompt, run.prompts))
    if not is_prompt_count(selection):
        return _select_protocol_prompts(load(selection), profile)
    prompt_set = _select_protocol_prompts(load(profile.run.prompts), profile)
    return take_first_prompts(prompt_set, selection, profile.run.num_prompts)


def is_prompt_count(selection: str) -> bool:
    """Return whether `--prompts` only says how many prompts to use: a number, "all", or "" for the default."""
    return selection in ("", "all") or re.fullmatch(r"-?\d+", selection, re.ASCII) is not None


def take_first_prompts(prompt_set: PromptSet, selection: str, default_count: int) -> PromptSet:
    """Return as many prompts of a list as `--prompts` asks for. A `default_count` of 0 stands for all."""
    available = len(prompt_set.prompts)
    count = available if selection == "all" else int(selection or default_count or available)
    if not 1 <= count <= available:
        raise ConfigError(f"--prompts {selection or count}: choose 1 to {available} prompts from {prompt_set.label}")
    if count == available:
        return prompt_set
    return replace(prompt_set, label=f"first {count} of {prompt_set.label}", prompts=prompt_set.prompts[:count])


def note_default_prompts(options: RunOptions, profile: Profile) -> None:
    """Log a note if the user has chosen no prompts, and the profile uses only some of its list."""
    count = profile.run.num_prompts
    if options.prompts or not count or "run.num_prompts" in merge_overrides(options.overrides):
        return
    with muted_messages():  # The plan has logged them.
        available = len(choose_prompts("all", profile, options.switch_every, options.score_prompt).prompts)
    if count < available:
        log_message(f"note: using {count} of the {available} prompts. For all of them, pass --prompts {available}")


def _select_protocol_prompts(prompt_set: PromptSet, profile: Profile) -> PromptSet:
    """Return only the prompts of the profile's protocol, if it selects them from this list."""
    lines = get_requirements(profile.table).select_lines([prompt.text for prompt in prompt_set.prompts])
    if not lines:
        return prompt_set
    log_message(f"note: the profile {profile.name} selects {len(lines)} of the {len(prompt_set.prompts)} prompts")
    selected = tuple(prompt_set.prompts[line] for line in lines)
    return replace(prompt_set, label=f"{len(lines)} of {prompt_set.label}", prompts=selected)


def warn_about_late_switches(prompt_set: PromptSet, num_frames: int) -> None:
    """Log a warning if a prompt changes after the video's last frame."""
    late = [prompt for prompt in prompt_set.prompts if prompt.changes and prompt.changes[-1].at >= num_frames]
    if late:
        log_message(
            f"warning: {len(late)} of {len(prompt_set.prompts)} prompts switch beyond the end of a video with "
            f"{num_frames} frames, such as {late[0].id} at frame {late[0].changes[-1].at}. Raise --frames, or switch "
            "earlier with --switch-every or in the list"
        )
