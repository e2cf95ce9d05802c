"""Options of `run` and `score`, from the command line or from Python."""

from collections.abc import Sequence
from dataclasses import dataclass

from bench.config.profile import Overrides
from bench.config.prompt import PromptSet
from bench.errors import ConfigError
from bench.store.run_info import RunInfo

DEFAULT_RUN_PROFILE = "mini"


@dataclass(frozen=True, kw_only=True)
class RunOptions:
    """The options of `run`. See `bench.run` for a description of each.

    `overrides` change settings of the profile; see `bench.config.profile.load_profile`. An empty `profile` stands for
    that of the joined table, or else for `DEFAULT_RUN_PROFILE`.
    """

    methods: str = "all"
    prompts: str | Sequence[str] | PromptSet = ""
    profile: str = ""
    overrides: Overrides = ()
    device: str | None = None
    frames: int | None = None
    seeds: Sequence[int] = ()
    metrics: Sequence[str] = ()
    plugins: Sequence[str] = ()
    out: str = ""
    switch_every: str = ""
    score_prompt: str | Sequence[str] = ""
    redo: str = ""
    accept_changes: bool = False
    shard: str = ""
    reference: str = ""
    join: str = ""


@dataclass(frozen=True, kw_only=True)
class ScoreOptions:
    """The options of `score`. See `bench.score` for a description of each.

    `overrides` is as in `RunOptions`. `width` and `height` correspond to the argument `size`, and `num_frames` to
    `frames`. A frame rate, width or height of 0 keeps the value of each file. A new results folder gets the
    settings of `origin`; see `bench.planning.reuse.origin`.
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
    overrides: Overrides = ()
    device: str | None = None
    metrics: Sequence[str] = ()
    plugins: Sequence[str] = ()
    flow: str = ""
    flow_weights: str = ""
    cache: bool = True
    redo: str = ""
    accept_changes: bool = False
    shard: str = ""
    reference: str = ""
    origin: RunInfo | None = None

    def __post_init__(self) -> None:
        if self.redo == "mixed":
            raise ConfigError("--redo mixed generates videos, so pass it to `run`. `score` accepts failed and all")

    @property
    def only_imports(self) -> bool:
        """True if the command names result files, but neither videos nor anything to compute for the stored ones."""
        work = (self.paths, self.manifest, self.metrics, self.reference, self.timing, self.redo)
        return bool(self.imports) and not any(work)

    @property
    def describes_videos(self) -> bool:
        """True if an option would give stored videos another model, prompt or format, or replace their records."""
        labels = (self.method, self.title, self.prompts, self.names, self.score_prompt, self.switch_every)
        formats = (self.fps, self.width, self.rate, self.num_frames, self.seams)
        return any(labels) or any(formats) or self.max_damaged is not None or self.redo == "all"
