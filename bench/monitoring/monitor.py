"""Score a model's videos during training. Each step becomes one model in a results folder, which `report` shows.

Example:
    >>> from bench import Monitor
    >>> monitor = Monitor(out="results/train", metrics=["scuts", "stillness"])    # doctest: +SKIP
    >>> monitor.log(100, frames, prompt="a red ball")                             # doctest: +SKIP
    {'scuts': 0.0, 'stillness': 4.2}
"""

import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any


@dataclass(frozen=True)
class Monitor:
    """Stores and scores the videos of a training run.

    Each call of `log` scores in a child process that ends before the call returns. The training process keeps its
    random state and its GPU memory, and it may have its own `metrics`, `generators`, `baselines` or `prompts` module.

    Attributes:
        out: the results folder. Later calls and later monitors add to it. With a URL such as s3://bucket/run, the
            scores go there, and the videos stay in `logged-videos/` in the working directory.
        profile: a packaged profile or a .toml file with the settings of the metrics.
        metrics: metric names, as a list or separated by commas; empty for the profile's metrics.
        fps: the frame rate of the videos.
        device: the torch device for the metrics; "cuda" is the current device of the training process.
        set: settings of the profile by dotted name.
    """

    out: str | Path = "results/train"
    profile: str | Path = "paper"
    metrics: str | Sequence[str] = ()
    fps: float = 8.0
    device: str = "cpu"
    set: Mapping[str, object] = field(default_factory=dict)

    def __post_init__(self) -> None:
        from bench._system.console import log_message
        from bench._system.urls import find_url, require_local_input
        from bench.config.profile import merge_overrides
        from bench.errors import ConfigError, require_supported_platform

        require_supported_platform()
        require_local_input(self.profile)
        if keys := [key for key in merge_overrides(self.set) if key.startswith("video.")]:
            raise ConfigError(f"the setting {keys[0]} applies only to `run`. Omit it, and pass a frame rate as `fps`")
        if find_url(self.out):
            from bench.monitoring.writer import find_video_folder

            folder = find_video_folder(str(self.out))
            log_message(f"warning: the videos are not uploaded. They stay in {folder}, which all ranks must share")

    def log(
        self,
        step: int,
        frames: Any,
        prompt: str | Sequence[str] = "",
        seed: int | None = None,
        *,
        layout: str = "",
        value_range: tuple[float, float] | None = None,
    ) -> dict[str, float]:
        """Add videos to a step, and return the step's mean score per metric, for TensorBoard or Weights & Biases.

        Videos accumulate across calls, concurrent processes and ranks. Identical frames with the same
        prompt count once, so a padded sampler does not shift the mean. A resumed training run replaces the videos that
        an earlier, ended process of the same rank logged for the same step and prompt. In a process group, or if the
        prompts are divided differently among the ranks, it also replaces the other ranks' videos of that prompt.
        Their files move to `replaced/` beside `logged/`. Prompts that are not logged again keep their videos,
        but a report leaves them out.

        The result covers the videos logged so far. For the mean of all ranks, call `log(step, [])` after a barrier.
        It is empty while the step still has videos of an earlier run, or if different videos of a padded prompt would
        weigh more than the others. A warning then names the prompts. A metric is left out if its files changed between
        two videos of the step.

        With the metrics of a packaged profile, or with "time_to_failure", the result also has the mean time to failure,
        the fraction of videos that "failed", and the fraction for each cause that occurs, such as "failed_loop".

        The key "mawe" has the paper's formula, which Table 1 ranks, and "mawe_script" that of the authors' script.
        A metric that is undefined for all videos is left out of the result. If videos have NaN or infinite values,
        or are blank, noise or unrelated frames from their start, a warning names them, and the key "broken" holds their
        fraction.

        Args:
            step: the training step, which becomes the model's name in the results.
            frames: one video in any form that `metrics.score_frames` accepts, or several as a list or as a batch. A
                rank without videos may pass an empty list. An iterator yields the frames or chunks of one video,
                unless `prompt` lists several prompts.
            prompt: the prompt of all videos, or a list with one prompt per video.
            seed: the seed of each prompt's first video; further videos count up from it. A video replaces the one
                with the same prompt and seed. If None, the videos get the next free seeds.
            layout: the order of a video's axes, "THWC", "TCHW" or "CTHW", if its shape fits several of them.
            value_range: the values of black and white, such as (-1, 1). By default, the range is detected.

        Raises:
            MetricError: `frames` is not a video.
            BenchError: a setting is invalid, the numbers of prompts and videos differ, or `out` cannot be written.
        """
        from bench._system.console import split_commas
        from bench.config.profile import merge_overrides
        from bench.errors import ConfigError
        from bench.monitoring.client import convert_videos, score_in_child
        from bench.monitoring.request import Request
        from bench.monitoring.writer import find_video_folder, register_writer

        if isinstance(frames, Iterator) and not isinstance(prompt, str) and len(prompt) != 1:
            frames = list(frames)  # Only the prompts show that the iterator yields videos, not the chunks of one.
        videos = convert_videos(frames, layout, value_range)
        prompts = [prompt] * len(videos) if isinstance(prompt, str) else list(prompt)
        for text in prompts:
            if not isinstance(text, str):
                raise ConfigError(f'step {step}: a prompt must be a string, got {text!r:.60}. Pass "" for no prompt.')
        if step < 0:
            raise ConfigError(f"step must be at least 0, got {step}")
        if len(videos) != len(prompts):
            raise ConfigError(
                f"step {step}: {len(videos)} videos and {len(prompts)} prompts; pass one prompt per video"
            )
        request = Request(
            out=str(self.out),
            profile=str(self.profile),
            metrics=split_commas(self.metrics) if isinstance(self.metrics, str) else list(self.metrics),
            fps=float(self.fps),
            device=_resolve_device(str(self.device)),
            overrides=_choose_executor(merge_overrides(self.set)),
            step=int(step),
            prompts=prompts,
            seed=None if seed is None else int(seed),
            writer=register_writer(find_video_folder(str(self.out))),
        )
        return score_in_child(request, videos)


def _choose_executor(overrides: dict[str, Any]) -> dict[str, Any]:
    """Leave the cores to the training run and score in one process, unless the settings ask for workers."""
    if overrides.get("run.workers", 1) != 1 or overrides.get("run.gpus_per_worker"):
        return overrides
    return {"run.executor": "serial", **overrides}


def _resolve_device(device: str) -> str:
    """Return "cuda" with the index that this process selected, which a child process would not inherit."""
    torch = sys.modules.get("torch")
    if device == "cuda" and torch is not None and torch.cuda.is_initialized():
        return f"cuda:{torch.cuda.current_device()}"
    return device
