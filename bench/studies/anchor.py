"""Test on short toy videos whether StreamingT2V takes an object's color from its anchor frame or from its prompt.

Each trial continues a rendered first chunk of a random scene with one object. The toy CLIP model that scores the
benchmark judges the color in the last window. No generator is conditioned on that model.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass

import numpy as np
import pandas as pd

from bench.studies.attribute_accuracy import check_attributes
from generators.api import Frames, InitialChunk, Request
from generators.mini.grammar import Scene, caption, random_scene, recolor
from generators.mini.renderer import FPS, SIZE, Clip
from generators.streaming_t2v.method import StreamingT2V
from generators.training import StepRandom

FIRST_CHUNK_FRAMES = 16
WINDOW_FRAMES = 8
"""The number of frames that condition a window, and that it adds."""


@dataclass(frozen=True)
class Trial:
    """A first chunk, the prompt that continues it for some windows, and the scene that should then be visible."""

    start: Frames
    prompt: str
    expected: Scene
    seed: int
    windows: int = 1

    def generate(self, model: StreamingT2V) -> Frames:
        """Return the first chunk followed by the model's frames."""
        request = Request(self.prompt, self.seed, len(self.start) + self.windows * WINDOW_FRAMES, SIZE, SIZE, FPS)
        return np.concatenate([self.start, *model.generate(request, InitialChunk(self.start, self.start))])

    def has_expected_color(self, video: Frames) -> bool:
        """Return whether the object in the video's last window has the expected color."""
        return check_attributes(video[-WINDOW_FRAMES:], self.expected, ["colour"])["colour"]


def hide_object(scene: Scene, other: Scene, seed: int) -> Trial:
    """The object is absent from the conditioning frames, and the prompt does not name its color."""
    times = np.arange(FIRST_CHUNK_FRAMES, dtype=np.float32)
    clip = Clip(scene, seed)
    start = [clip.render_at(times[:-WINDOW_FRAMES]), clip.render_at(times[-WINDOW_FRAMES:], hide_objects=True)]
    return Trial(np.concatenate(start), caption(scene, colors=False), scene, seed)


def swap_anchor(scene: Scene, other: Scene, seed: int) -> Trial:
    """As `hide_object`, but the anchor frame alone shows the other color, which is the expected one."""
    hidden = hide_object(scene, other, seed)
    start = np.concatenate([Clip(other, seed).render(0, 1), hidden.start[1:]])
    return Trial(start, hidden.prompt, other, seed)


def switch_prompt(scene: Scene, other: Scene, seed: int) -> Trial:
    """The prompt asks for another color than the anchor and the conditioning frames show."""
    return Trial(Clip(scene, seed).render(0, FIRST_CHUNK_FRAMES), caption(other), other, seed, windows=2)


CONDITIONS: Mapping[str, Callable[[Scene, Scene, int], Trial]] = {
    "hidden object returns in its color": hide_object,
    "it takes a swapped anchor's color": swap_anchor,
    "a new prompt's color wins": switch_prompt,
}
"""The column headers, and the functions that build a trial from a scene, its recolored copy and a seed."""


def draw_trials(condition: str, count: int, seed: int = 0) -> Iterator[Trial]:
    """Yield the trials of a condition. All conditions use the same scenes, which are unrelated to the training data."""
    for number in range(count):
        rng = StepRandom.of("anchor trials", number, seed=seed).scenes
        scene = random_scene(rng, two_object_rate=0.0)
        yield CONDITIONS[condition](scene, recolor(scene, rng), int(rng.integers(2**31)))


def count_successes(models: Mapping[str, StreamingT2V], count: int, seed: int = 0) -> pd.DataFrame:
    """Return the number of trials with the expected color, with one row per model and one column per condition."""
    table = pd.DataFrame(0, index=pd.Index(models, name=f"of {count} scenes"), columns=list(CONDITIONS))
    for condition in CONDITIONS:
        for trial in draw_trials(condition, count, seed):
            for name, model in models.items():
                table.loc[name, condition] += int(trial.has_expected_color(trial.generate(model)))
    return table
