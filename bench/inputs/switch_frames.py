"""Find the frames at which the prompt of an external video really switches.

Generators produce frames in blocks, so a prompt that is due after 10 s takes effect a few frames earlier or later. The
rules here follow the generators' code. Their autoencoders turn latent 0 into one frame and each later latent into four.

- LongLive and MemFlow switch at 165, 321, 477, 645 and 801 in videos of 957 frames, and likewise in SWIFT's videos of
  477 and 717 frames.
- Helios starts a blend at 264, 495, ... in videos of 1449 frames. The first prompt returns after 231 frames per prompt.
- Infinity-RoPE and Echo-Forcing ("rain[10s#] | sun[5s]") switch after whole blocks of 12 frames: at 153, 309, ... for
  10 s. Unless the video has 16 fps, the times are plain seconds.
- LongLive 2 (`a_prompts.txt` next to `a.mp4`) states block numbers.
- SVI (`prompts = ["rain", "sun"]` in `prompt.txt`) switches every 76 or 80 frames, depending on the video's length.
- DiTCtrl (its YAML file, or `params.yaml` next to the video) switches in the middle of each blend: at 47, 95, ...

The videos of LongLive, MemFlow and Helios are recognized by their length and frame rate, unless the list has times in
frames. Their segments for CLIP stay as published.

Example:
    >>> schedule = [TimedText("", text) for text in "abcdef"]
    >>> switches, _ = resolve_switches(schedule, SourceVideo("a.mp4", fps=16, num_frames=957), every="")
    >>> [change.at for change in switches.changes], switches.exact
    ([160, 320, 480, 640, 800], (165, 321, 477, 645, 801))
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import pairwise

from bench._system.console import abbreviate, pluralize
from bench.errors import ConfigError
from bench.inputs.prompt_schedules import (
    BLOCK_FRAMES,
    DEFAULT_SWITCH_INTERVAL,
    SCHEDULE_ADVICE,
    WAN_FPS,
    Generator,
    Switches,
    TimedText,
    compute_text_changes,
    convert_to_frame,
    describe_default_interval,
    describe_short_prompts,
)
from bench.inputs.times import normalize_time
from generators.api import TextChange
from metrics.decoding.rates import FrameSelector, same_rate

LONGLIVE_INTERVALS = {957: 160, 717: 120, 477: 80}
"""The frames per prompt by the video's length, in the published settings of LongLive, MemFlow and SWIFT."""

HELIOS = "Helios"
HELIOS_FPS = 24
HELIOS_FRAMES = 1449
HELIOS_CHUNK_FRAMES = 33
HELIOS_INTERVAL = 7 * HELIOS_CHUNK_FRAMES
"""The frames per prompt in Helios' interactive script. After the last interval, it returns to the first prompt."""

SVI_CLIP_FRAMES = 81
SVI_MAX_CLIPS = 10
SVI_MOTION_FRAMES = (5, 1)
"""The frames that consecutive clips share, in SVI's Film script and in its Shot and Tom scripts."""

MAX_MOTION_FRAMES = 20

MAX_LISTED_FRAMES = 10


@dataclass(frozen=True)
class SourceVideo:
    """A video as its file stores it.

    Attributes:
        name: its name in messages.
        fps: its frame rate, or 0 if that is unknown.
        num_frames: its length.
        rate: the frame rate to which it is resampled for scoring, or 0.
    """

    name: str
    fps: float
    num_frames: int
    rate: float = 0.0

    def scored_frame(self, frame: int) -> int:
        """Return the index after resampling of the first frame that is not before `frame`."""
        return FrameSelector(self.fps, self.rate).count(frame) if 0 < self.rate < self.fps else frame


def resolve_switches(schedule: Sequence[TimedText], video: SourceVideo, every: str) -> tuple[Switches, list[str]]:
    """Return the switches of a video in scored frames, and the notes and warnings about them.

    Args:
        schedule: at least two prompts.
        video: the video that was generated from them.
        every: the value of `--switch-every`.

    Raises:
        ConfigError: a time is invalid, the times do not increase, they need a frame rate that is unknown, or they
            are assumed and do not fit the video's length.
    """
    if every and schedule[0].generator in (Generator.SVI, Generator.DITCTRL):  # Their files state no times.
        schedule = [TimedText("", segment.text, segment.cut) for segment in schedule]
    frames = _find_generator_frames(schedule, video)
    if frames:
        switches = _place_at_frames(schedule, frames, video)
        shown = [frame for frame in frames if frame < video.num_frames] or frames
        messages = [f"note: the prompts switch at {_format_frames(shown)}, as in {schedule[0].generator}"]
    else:
        switches, messages = _place_at_stated_times(schedule, video, normalize_time(every))
    num_scored = video.scored_frame(video.num_frames)
    if late := [frame for frame in switches.frames if frame >= num_scored]:
        if not (frames or every or schedule[1].at):
            raise ConfigError(
                f"{video.name} has {num_scored} frames, too few for {len(schedule)} prompts of "
                f"{DEFAULT_SWITCH_INTERVAL}, and the list has no times. State how long each prompt lasts: "
                f"--switch-every {max(1, num_scored // len(schedule))} if they share the video equally, or "
                f"--switch-every {DEFAULT_SWITCH_INTERVAL} if the video ends early"
            )
        if schedule[0].generator is Generator.SVI:
            reason = f"SVI stopped after {video.num_frames} frames: it generates at most `--num_clips` clips"
        else:
            reason = (
                f"they start at {_format_frames(late)}, beyond the end of a video with {num_scored} frames. Check the "
                "times in the list, or set --switch-every"
            )
        messages.append(f"warning: {len(late)} of {len(schedule)} prompts are not scored, because {reason}")
    return switches, messages


def _format_frames(frames: Sequence[int]) -> str:
    return f"{pluralize(len(frames), 'frame')} {abbreviate(list(map(str, frames)), MAX_LISTED_FRAMES)}"


def _place_at_frames(schedule: Sequence[TimedText], frames: Sequence[int], video: SourceVideo) -> Switches:
    """Start each later prompt at a frame of the source video. Times in seconds are kept for pairing models."""
    scored = [video.scored_frame(frame) for frame in frames]
    if any(frame <= previous for previous, frame in pairwise([0, *scored])):
        raise ConfigError(f"{video.name} is too short for its prompts: they would switch at {_format_frames(scored)}")
    changes = tuple(TextChange(frame, segment.text) for frame, segment in zip(scored, schedule[1:], strict=True))
    rate = video.rate or video.fps
    nominal = [convert_to_frame(segment.at, rate, video.name) for segment in schedule[1:] if segment.at.endswith("s")]
    return replace(Switches.of(schedule, changes), nominal=tuple(nominal))


def _place_at_stated_times(schedule: Sequence[TimedText], video: SourceVideo, every: str) -> tuple[Switches, list[str]]:
    """Start the segments at the times of the list. If the video has a published setting, add its exact switches."""
    are_seconds = [(segment.at or every or DEFAULT_SWITCH_INTERVAL).endswith("s") for segment in schedule[1:]]
    if any(are_seconds) and not (video.rate or video.fps):
        raise ConfigError(f"{video.name} has no frame rate, but its prompt changes are given in seconds. Pass --fps.")
    rate, num_frames = video.rate or video.fps, video.scored_frame(video.num_frames)
    changes = compute_text_changes(schedule, rate, every, video.name, num_frames)
    generator, frames = "", list[int]()
    # Times in frames are already exact, and none of the published settings has cuts.
    if video.fps and all(are_seconds) and not any(segment.cut for segment in schedule[1:]):
        source_changes = compute_text_changes(schedule, video.fps, every, video.name)
        generator, frames = _match_published_setting([change.at for change in source_changes], video)
    if not frames:
        note = "" if every else describe_default_interval([schedule])
        note = note or describe_short_prompts(schedule, every, rate, num_frames)
        return Switches.of(schedule, changes), [f"note: {note}"] if note else []
    switches = Switches(changes, exact=tuple(map(video.scored_frame, frames)))
    assumption = f"to switch prompts at {_format_frames(frames)}"
    return_frame = HELIOS_INTERVAL * len(schedule)
    if generator == HELIOS and return_frame < video.num_frames:
        switches = _return_to_first_prompt(switches, TextChange(video.scored_frame(return_frame), schedule[0].text))
        assumption += f", and to return to the first prompt at frame {return_frame}"
    note = (
        f"note: videos of {video.num_frames} frames are assumed {assumption}, as in {generator}. For another "
        "generator, give frames instead of seconds, in the list or with --switch-every"
    )
    return switches, [note]


def _return_to_first_prompt(switches: Switches, change: TextChange) -> Switches:
    """Add a last switch that the list does not state. Videos are still paired by the listed times alone."""
    listed_times = tuple(listed.at for listed in switches.changes)
    return Switches((*switches.changes, change), exact=(*switches.exact, change.at), nominal=listed_times)


def _match_published_setting(starts: Sequence[int], video: SourceVideo) -> tuple[str, list[int]]:
    """Return the generator whose published setting has this length, frame rate and interval, and its switch frames.

    The prompt lists of these generators contain no times, so only the video identifies them.
    """

    def has_interval(interval: int) -> bool:
        return list(starts) == [interval * index for index in range(1, len(starts) + 1)]

    interval = LONGLIVE_INTERVALS.get(video.num_frames)
    if interval and same_rate(video.fps, WAN_FPS) and has_interval(interval):
        # A switch takes effect at the first block that starts at or after it.
        return "LongLive and MemFlow", [BLOCK_FRAMES * math.ceil(start / BLOCK_FRAMES) - 3 for start in starts]
    if video.num_frames == HELIOS_FRAMES and same_rate(video.fps, HELIOS_FPS) and has_interval(10 * HELIOS_FPS):
        # The first chunk of each interval still has only the old prompt.
        return HELIOS, [HELIOS_INTERVAL * index + HELIOS_CHUNK_FRAMES for index in range(1, len(starts) + 1)]
    return "", []


def _find_generator_frames(schedule: Sequence[TimedText], video: SourceVideo) -> list[int]:
    """Return the switch frames that a generator's own file implies. Raise ConfigError if the length does not fit.

    There are no frames for an ordinary list, or for Infinity-RoPE's syntax with a video of another frame rate.
    """
    later = schedule[1:]
    advice = f"Pass the frames per prompt, as in --switch-every {max(1, video.num_frames // len(schedule))}"
    match schedule[0].generator:
        case Generator.INFINITY_ROPE if not video.fps or same_rate(video.fps, WAN_FPS):
            return [segment.frame for segment in later]
        case Generator.DITCTRL:
            expected = int(later[0].at.partition("/")[2])
            if expected == video.num_frames:
                return [segment.frame for segment in later]
            problem = f"its DiTCtrl settings give {expected}"
            advice += ", or correct `overlap_size` and `num_transition_blocks` in its YAML file"
        case Generator.LONGLIVE_2:
            num_blocks = int(later[0].at.partition("/")[2])
            if not (video.num_frames + 3) % (4 * num_blocks):
                return [convert_to_frame(segment.at, 0, video.name, video.num_frames + 3) - 3 for segment in later]
            problem = f"these are not {num_blocks} whole blocks of LongLive 2"
            advice = f"Move an unfinished video out of the folder, or state the times. {SCHEDULE_ADVICE}"
        case Generator.SVI:
            if frames := find_svi_frames(len(schedule), video.num_frames):
                return frames
            problem = f"these are not whole clips of SVI, which have {SVI_CLIP_FRAMES} frames"
        case _:
            return []
    raise ConfigError(f"{video.name} has {video.num_frames} frames, but {problem}. {advice}")


def find_svi_frames(num_prompts: int, num_frames: int) -> list[int]:
    """Return SVI's switch frames, or none if no setting gives this length. Unused prompts start after the end.

    K clips that share m frames with their predecessor give (K - 1)(81 - m) + 81 frames. If there are more clips than
    prompts, each prompt was repeated.

    Example:
        >>> find_svi_frames(3, 233), find_svi_frames(3, 241), find_svi_frames(2, 309), find_svi_frames(3, 200)
        ([76, 152], [80, 160], [152], [])
    """
    steps: dict[int, int] = {}  # The frames that each clip adds, by the number of clips.
    for shared in (*SVI_MOTION_FRAMES, *range(MAX_MOTION_FRAMES + 1)):
        added, remainder = divmod(num_frames - SVI_CLIP_FRAMES, SVI_CLIP_FRAMES - shared)
        if added >= 0 and not remainder and (shared in SVI_MOTION_FRAMES or added + 1 in (num_prompts, SVI_MAX_CLIPS)):
            steps.setdefault(added + 1, SVI_CLIP_FRAMES - shared)
    if not steps:
        return []
    num_clips = num_prompts if num_prompts in steps else next(iter(steps))
    clips_per_prompt = math.ceil(num_clips / num_prompts)
    first_clips = [clips_per_prompt * index for index in range(1, num_prompts)]
    end_margin = SVI_CLIP_FRAMES - steps[num_clips]  # The last clip keeps the frames that a next clip would share.
    return [clip * steps[num_clips] + (end_margin if clip >= num_clips else 0) for clip in first_clips]
