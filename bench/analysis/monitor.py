"""Scores what a model makes while it trains: each step is a row of one folder, which `report` shows.

Example:
    >>> from bench import Monitor
    >>> monitor = Monitor(out="results/train", metrics=["scuts", "stillness"])    # doctest: +SKIP
    >>> monitor.log(100, frames, prompt="a red ball")                             # doctest: +SKIP
    {'scuts': 0.0, 'stillness': 4.2}
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from bench.videos.manifest import VideoEntry
    from generators.api import Frames

VIDEO = 4
"""Dimensions of an array that is a whole video: T, H, W, 3."""


def row_of_step(step: int) -> str:
    """Returns the name of the row with the videos of a training step."""
    return f"step_{step:07d}"


def step_of(row: str) -> int | None:
    """Returns the step that the name of a row states, such as `step_500`; None if it is another row.

    Example:
        >>> step_of(row_of_step(500)), step_of("svd")
        (500, None)
    """
    found = re.fullmatch(r"step_(\d+)", row)
    return int(found[1]) if found else None


@dataclass(frozen=True)
class Monitor:
    """Scores and stores the videos of a training run in this process; nothing runs on between two calls.

    Attributes:
        out: folder of the run; later calls, and later monitors, add to it.
        profile: gives the settings of the metrics: a packaged profile or a .toml file.
        metrics: names; empty for those of the profile.
        fps: frames per second of the videos.
        device: a torch device for the metrics.
        set: settings of the profile by dotted name.
    """

    out: str | Path = "results/train"
    profile: str | Path = "paper"
    metrics: Sequence[str] = ()
    fps: float = 8.0
    device: str = "cpu"
    set: Mapping[str, object] = field(default_factory=dict)

    def log(
        self,
        step: int,
        frames: Frames | Iterable[Frames],
        prompt: str | Sequence[str] = "",
        seed: int | None = None,
    ) -> dict[str, float]:
        """Returns the mean score of all videos of a step by metric, for TensorBoard or Weights & Biases.

        Calls of one step add up, whichever process makes them. A metric that has a value for no video is left out.

        Args:
            step: of the training; names the row.
            frames: a video, uint8 RGB [T, H, W, 3], or several: a list of videos, or one array [N, T, H, W, 3].
            prompt: the text of all videos, or a list with one for each.
            seed: of the first sample of a prompt; further ones count on from it. What was logged with this prompt and
                seed is replaced. None to add further samples to those of the step.

        Raises:
            MetricError: these are no frames.
            BenchError: a setting is wrong, there are not as many prompts as videos, or the folder cannot be written.
        """
        from bench.errors import ConfigError
        from bench.store.files import locked

        videos = videos_of(frames)
        prompts = [prompt] * len(videos) if isinstance(prompt, str) else list(prompt)
        if len(videos) != len(prompts) or step < 0:
            raise ConfigError(f"step {step}: {len(videos)} videos and {len(prompts)} prompts; give one for each")
        row = row_of_step(step)
        own = self._kept(row, videos, prompts, seed)
        known = {entry.path: entry for entry in self._scored(row)} | {entry.path: entry for entry in own}
        means = self._score(step, known.values())
        with locked(Path(self.out, "logged", row, ".lock"), wait=True):
            whole = self._scored(row)
            if {entry.path for entry in whole} != known.keys():  # another process has scored others of this step
                means = self._score(step, whole)
        return means

    def _kept(
        self, row: str, videos: Sequence[Iterable[Frames]], prompts: Sequence[str], seed: int | None
    ) -> list[VideoEntry]:
        """Stores videos without loss, under names made of prompt and seed, and returns them as ones to score."""
        from bench.config.prompt import Prompt
        from bench.store.ffv1 import VideoWriter
        from bench.store.files import locked
        from bench.videos.manifest import VideoEntry
        from metrics.arrays import frame_chunks

        folder = Path(self.out, "logged", row).absolute()
        folder.mkdir(parents=True, exist_ok=True)
        entries, samples = [], Counter[str]()
        with TemporaryDirectory(dir=folder, prefix=".new-") as new:
            written = [Path(new, f"{number}.mkv") for number in range(len(videos))]
            for path, frames in zip(written, videos, strict=True):
                with VideoWriter(path, self.fps) as video:
                    for chunk in frame_chunks(frames):
                        video.write(chunk)
            with locked(folder / ".lock", wait=True):  # others may be looking for a free number, too
                for path, prompt in zip(written, prompts, strict=True):
                    name = Prompt("", prompt).text_hash
                    number = (seed or 0) + samples[prompt]
                    while seed is None and (folder / f"{name}-{number}.mkv").exists():
                        number += 1
                    samples[prompt] += 1
                    kept = path.replace(folder / f"{name}-{number}.mkv")
                    entries.append(VideoEntry(str(kept), prompt, row, str(number)))
        return entries

    def _scored(self, row: str) -> list[VideoEntry]:
        """Returns the videos of a step that have been scored, whoever did it."""
        from bench.store.store import open_store
        from bench.videos.manifest import VideoEntry

        latest = {record.source: record for record in open_store(str(self.out)).of_rows([row])}
        return [VideoEntry(path, record.prompt.text, row, str(record.seed)) for path, record in latest.items()]

    def _score(self, step: int, videos: Iterable[VideoEntry]) -> dict[str, float]:
        """Makes videos the row of a step, scores those that are not yet, and returns the means by metric."""
        from bench.analysis.statistics import mean_defined
        from bench.config.environment import offline
        from bench.config.profile import override
        from bench.execution.run import execute
        from bench.grid.options import ScoreOptions
        from bench.grid.prepare import prepare_scoring

        settings = [override(name, value) for name, value in {"run.executor": "serial", **self.set}.items()]
        with offline():
            work = prepare_scoring(
                list(videos),
                ScoreOptions(
                    title=f"step {step}",
                    out=str(self.out),
                    profile=str(self.profile),
                    overrides=settings,
                    device=self.device,
                    metrics=self.metrics,
                    cache=False,
                ),
            )
            execute(work)
        records = [record for cell in work.grid.cells if (record := work.store.find(cell)) is not None]
        means = {
            name: mean_defined([record.scores[name].value for record in records if name in record.scores])
            for name in work.grid.metrics
        }
        return {name: mean for name, mean in means.items() if mean is not None}


def videos_of(frames: Frames | Iterable[Frames]) -> list[Iterable[Frames]]:
    """Returns the videos that somebody logs: a list of videos holds several, a list or an iterator of frames is one.

    Example:
        >>> import numpy as np
        >>> video = np.zeros((8, 32, 32, 3), np.uint8)
        >>> [len(videos_of(given)) for given in (video, [video, video], np.stack([video] * 3), list(video))]
        [1, 2, 3, 1]
    """
    import numpy as np  # `import bench` answers at once without it

    if isinstance(frames, np.ndarray):
        return [frames] if frames.ndim <= VIDEO else list(frames)
    if isinstance(frames, Sequence) and any(
        isinstance(part, Sequence) or getattr(part, "ndim", 0) == VIDEO for part in frames
    ):
        return list(frames)
    return [frames]
