"""Apply `--switch-every` to the prompts of a command, and reject switch times that would not take effect.

Example:
    >>> rain, sun = split_at_bars([(TimedText("", "rain | sun"),)], every="5s")[0]
    >>> rain.text, sun.text
    ('rain', 'sun')
    >>> find_schedule_markup("rain (5s), then sun (5s)"), find_schedule_markup("a 1950s diner at 12:30")
    ('(5s)', '')
"""

import re
from collections.abc import Collection, Sequence
from itertools import pairwise

from bench._system.console import count_noun, escape_text, log_message
from bench._system.portability import quote_argument
from bench.config.prompt import split_score_prompt
from bench.errors import ConfigError
from bench.inputs.prompt_schedules import SCHEDULE_ADVICE, Generator, Schedule, TimedText
from bench.inputs.times import NUMBER, TIME_WITH_UNIT, UNIT

_RANGE_START = rf"(?:{TIME_WITH_UNIT}|{NUMBER}) ?[-–—] ?"
_TIME = rf"(?<![\w:.])(?:{_RANGE_START})?{TIME_WITH_UNIT}"
_AGE = r"\((?:[a-z]+ )?[2-9]0s\)"  # as in `a woman (late 30s)`

_SCHEDULE_MARKUP = re.compile(
    "|".join(
        (
            rf"(?!{_AGE})[\[({{<] ?(?:\w+ ?[=:]? ?)?{_TIME} ?[#@]?[\])}}>:]",  # `[5s]`, `(0-5s)`, `<t=5s>`
            rf"(?:@|::|=) ?{_TIME}|{_TIME} ?[:|]",  # `sun @5s`, `5s: sun`
            rf"(?<![\w:.])0+(?::00)*(?:{UNIT}|:00| ?[-–—] ?{NUMBER}{UNIT})(?=.*{_TIME})",  # `0:00 rain 0:05 sun`
            r"""(?<![\w:.])0["'\])]?: ?\D.*?(?<![\w:.])\d+["'\])]?: ?\D""",  # `"0": "rain", "40": "sun"`
            r"\[0(?: ?[-–] ?\d+)?[\]:].*?\[\d+(?: ?[-–] ?\d+)?[\]:]",  # `[0] rain [40] sun`
            r"\b(?:frames?|scene|shot|segment|prompt) ?(?:[2-9]|\d\d+)(?: ?[-–] ?\d+)?[:\]]",  # `Shot 2: sun`
            r"(?<=.)(?:\|{1,2}|-{1,2}>|=>|→|;;|(?-i:\bBREAK\b))(?=\s*\w)",  # `rain | sun`, `rain -> sun`
            r"""\A\[\s*[{"'].*[}"']\s*\]\Z""",  # a list in a table cell
        )
    ),
    re.IGNORECASE | re.DOTALL,
)
"""Signs that one text contains several prompts or their times."""

_MARKUP_CHARACTERS = re.compile(r"[\d|>→\[]|;;|BREAK")
"""Any such sign contains one of these, which are much faster to find."""

_TIME_MARK = re.compile(rf"(?<![\w:.])(?![2-9]0s){TIME_WITH_UNIT}", re.IGNORECASE)
"""A time that cannot be a decade or an age, unlike `80s`."""

_FRAME_ZERO = re.compile(r"""\[0\b|0["'\])]?: ?\D""")
"""The start of markup that gives times in frames: `[0] rain [40] sun`, `"0": "rain", "40": "sun"`."""

MAX_SEARCHED_LENGTH = 10_000


def split_at_bars(schedules: Sequence[Schedule], every: str) -> list[Schedule]:
    """Read `rain | sun` as two prompts if `--switch-every` is given and would otherwise have no effect.

    A text with loop numbers stays whole, and `check_schedules` rejects it.
    """
    if not every or any(len(schedule) > 1 for schedule in schedules):
        return list(schedules)
    split = []
    for schedule in schedules:
        texts = [text.strip() for segment in schedule for text in segment.text.split("|") if text.strip()]
        is_joined = len(texts) > 1 and not any(_has_loop_numbers(segment.text) for segment in schedule)
        split.append(tuple(TimedText("", text) for text in texts) if is_joined else schedule)
    return split


def _has_loop_numbers(text: str) -> bool:
    """Return whether numbers and prompts alternate between bars, as in Open-Sora's `|0|rain|2|sun`.

    Only the model knows at which frame a loop begins. Consecutive numbers, as in a countdown, are prompts.
    """
    is_number = [re.fullmatch(r"\s*\d{1,3}\s*", field) is not None for field in text.split("|")]
    return any(is_number[1:-1]) and not any(first and second for first, second in pairwise(is_number))


def check_schedules(schedules: Sequence[Schedule], every: str, literal: Collection[str], source: str) -> None:
    """Check that the switch times of a command take effect, and log the guesses in its schedules.

    Args:
        schedules: the prompts of each video.
        every: the value of `--switch-every`.
        literal: the prompts that are known to be one text: those with a score prompt, or from a video's metadata.
        source: the file of the prompt list, if there is one.

    Raises:
        ConfigError: a single prompt contains switch times, or `every` has no effect.
    """
    segments = [segment for schedule in schedules for segment in schedule]
    for message in dict.fromkeys(message for segment in segments for message in segment.messages):
        log_message(message)

    changing = [schedule for schedule in schedules if len(schedule) > 1]
    single = {schedule[0].text for schedule in schedules if len(schedule) == 1}
    texts = dict.fromkeys(segment.text for segment in segments if segment.text not in literal)
    suspects = {text: markup for text in texts if (markup := find_schedule_markup(text))}
    for text in texts:
        if text in single and (_has_loop_numbers(text) or _has_switch_times(text, suspects.get(text, ""))):
            fix = "repeat it in the column `score_prompt` of a prompt list or a manifest"
            if source and not changing:
                fix = f"add --score-prompt {escape_text(quote_argument(source))}"
            raise ConfigError(
                f"the prompt {escape_text(text)[:60]!r} seems to contain switch times or loop numbers, in a form that "
                f"cannot be read. {SCHEDULE_ADVICE}. To score the whole text as one prompt, {fix}"
            )
    if every and not changing:
        raise ConfigError(
            f"--switch-every has no effect, because no video has several prompts. Remove it. {SCHEDULE_ADVICE}"
        )
    if every and all(map(_states_times, changing)):
        raise ConfigError("--switch-every has no effect, because the prompts have their own times. Remove it")
    if suspects:
        text, markup = next(iter(suspects.items()))
        advice = "If bars join the prompts of a video, pass --switch-every" if "|" in markup else SCHEDULE_ADVICE
        log_message(
            f"warning: {count_noun(len(suspects), 'prompt')} may contain further prompts, such as "
            f"{escape_text(markup)[:40]!r} in {escape_text(text)[:60]!r}. Each is read as one prompt. {advice}"
        )


def check_score_prompt(score_prompt: str, num_segments: int) -> None:
    """Raise ConfigError unless the scoring prompt of a schedule has one text, or one per segment."""
    num_texts = len(split_score_prompt(score_prompt))
    if num_segments > 1 and num_texts > 1 and num_texts != num_segments:
        raise ConfigError(
            f"the scoring prompt {escape_text(score_prompt)[:60]!r} has {num_texts} texts for a video with "
            f"{num_segments} prompts. Give one text for the whole video, or one per prompt, separated by bars"
        )


def _has_switch_times(text: str, markup: str) -> bool:
    """Return whether a text with markup states when its parts begin. One duration, as in `a [5s] timer`, does not."""
    is_switch = markup.startswith(("@", "::")) and _TIME_MARK.search(markup.lstrip("@:"))
    return bool(markup and (is_switch or _FRAME_ZERO.match(markup) or len(_TIME_MARK.findall(text)) > 1))


def find_schedule_markup(text: str) -> str:
    """Return the first part of a prompt that looks like a switch time or a separator of prompts, or an empty string."""
    match = _MARKUP_CHARACTERS.search(text) and _SCHEDULE_MARKUP.search(text[:MAX_SEARCHED_LENGTH])
    return match[0] if match else ""


def _states_times(schedule: Schedule) -> bool:
    return bool(schedule[1].at) and schedule[0].generator is not Generator.DITCTRL  # DiTCtrl's times are derived.
