"""Match the jumps in a video with the changes that its prompts request, so that these do not count as failures.

A switch is a frame at which a new prompt begins. It may request a cut. A switch back to the first prompt may also cause
a reset, which is a sudden return to the video's opening. Jumps and resets are given by their frame indices.

Example: the prompt requests a cut at frame 160. The cut at frame 163 is that cut, and the one at frame 90 is not.
    >>> Switches(frames=(80, 160), cuts=(160,)).match_cuts([90, 163], fps=16.0)
    {160: 163}
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from itertools import pairwise, product
from typing import Protocol

from metrics.failures.break_types import ASSUMED_FPS

CUT_TOLERANCE_SECONDS = 1.5
"""The largest distance between a requested cut and the cut in the video.

Generators switch prompts between blocks of frames, which can be this far from the time in the prompt list.
"""

RESPONSE_SECONDS = 5.0
"""The time that a model may take to show a new prompt."""

TRANSITION_FRAMES = 4
"""Jumps within this many frames of a cut are part of that cut. Video autoencoders decode four frames at a time."""


class Schedule(Protocol):
    """The prompts of one video. See `metrics.api.PromptSchedule`."""

    @property
    def texts(self) -> Sequence[str]: ...

    @property
    def switch_frames(self) -> Sequence[int]: ...

    @property
    def cuts(self) -> Sequence[int]: ...


class PromptedVideo(Protocol):
    """A video with its prompts, such as a record."""

    @property
    def prompt(self) -> Schedule: ...

    @property
    def num_frames(self) -> int: ...


@dataclass(frozen=True)
class Switches:
    """The prompt switches of one video.

    Attributes:
        frames: The first frame of every prompt after the first, in ascending order.
        cuts: The subset of `frames` at which the prompt requests a cut.
        returns: The subset of `frames` at which the first prompt takes over again from another prompt.
    """

    frames: tuple[int, ...] = ()
    cuts: tuple[int, ...] = ()
    returns: tuple[int, ...] = ()

    @classmethod
    def of(cls, video: PromptedVideo) -> Switches:
        """Return the switches that lie within the video's scored frames."""
        schedule = video.prompt
        frames = tuple(frame for frame in schedule.switch_frames if 0 < frame < video.num_frames)
        cuts = tuple(frame for frame in frames if frame in schedule.cuts)
        texts = [text.casefold().split() for text in schedule.texts]  # Case and spacing do not make a new prompt.
        returns = []
        # Switch i leads from text i to text i + 1.
        for frame, (old_text, new_text) in zip(schedule.switch_frames, pairwise(texts), strict=False):
            returns_to_first_prompt = new_text == texts[0] and old_text != texts[0]
            if frame in frames and returns_to_first_prompt:
                returns.append(frame)
        return cls(frames, cuts, tuple(returns))

    def match_cuts(self, jumps: Collection[int], fps: float) -> dict[int, int]:
        """Return {requested cut: nearest jump}, for the requested cuts that have a jump nearby.

        Each jump is matched with at most one requested cut.
        """
        tolerance = CUT_TOLERANCE_SECONDS * (fps or ASSUMED_FPS)
        matches: dict[int, int] = {}
        nearest_first = sorted((abs(jump - cut), cut, jump) for cut, jump in product(self.cuts, jumps))
        for distance, cut, jump in nearest_first:
            are_both_unmatched = cut not in matches and jump not in matches.values()
            if distance <= tolerance and are_both_unmatched:
                matches[cut] = jump
        return matches

    def select_requested(self, jumps: Collection[int], fps: float) -> set[int]:
        """Return the jumps that are part of a requested cut."""
        requested: set[int] = set()
        for matched_jump in self.match_cuts(jumps, fps).values():
            requested.update(jump for jump in jumps if abs(jump - matched_jump) <= TRANSITION_FRAMES)
        return requested

    def select_returns(self, resets: Collection[int], fps: float) -> set[int]:
        """Return the resets that are explained by a switch back to the first prompt.

        A reset may come up to `CUT_TOLERANCE_SECONDS` before the switch, and up to `RESPONSE_SECONDS` after it.
        """
        requested = set()
        for switch, reset in product(self.returns, resets):
            delay = (reset - switch) / (fps or ASSUMED_FPS)
            if -CUT_TOLERANCE_SECONDS <= delay <= RESPONSE_SECONDS:
                requested.add(reset)
        return requested


NO_SWITCHES = Switches()
"""The switches of a video with a single prompt."""
