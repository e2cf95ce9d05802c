"""Options of `run` and `score`, from the command line or from Python."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass


@dataclass(frozen=True, kw_only=True)
class RunOptions:
    """Options of `run`: `bench.run` describes them, under the same names.

    Settings of the profile are `overrides`, as `bench.config.profile.load_profile` takes them.
    """

    methods: str = "all"
    prompts: str | Sequence[str] = ""
    profile: str = "mini"
    overrides: Sequence[str] = ()
    frames: int | None = None
    seeds: Sequence[int] = ()
    metrics: Sequence[str] = ()
    plugins: Sequence[str] = ()
    out: str = ""
    switch_every: str = ""
    score_prompt: str | Sequence[str] = ""
    redo: str = ""
    shard: str = ""
    reference: str = ""


@dataclass(frozen=True, kw_only=True)
class ScoreOptions:
    """Options of `score`: `bench.score` describes them, under the same names.

    `overrides` are as in `RunOptions`; `width` and `height` are its `size`, and `num_frames` its `frames`. A rate or
    a size of 0 is that of the files.
    """

    paths: Sequence[str] = ()
    prompts: str | Sequence[str] = ""
    manifest: str = ""
    names: str = ""
    score_prompt: str | Sequence[str] = ""
    switch_every: str = ""
    method: str = ""
    title: str = ""
    fps: float = 0.0
    width: int = 0
    height: int = 0
    rate: float = 0.0
    num_frames: int | None = None
    seams: Sequence[int] = ()
    max_damaged: int | None = None
    timing: str = ""
    imports: Sequence[str] = ()
    out: str = ""
    profile: str | None = None
    overrides: Sequence[str] = ()
    device: str | None = None
    metrics: Sequence[str] = ()
    plugins: Sequence[str] = ()
    flow: str = ""
    flow_weights: str = ""
    cache: bool = True
    redo: str = ""
    shard: str = ""
    reference: str = ""
