r"""Read the files in which LongLive 2, Stable Video Infinity (SVI) and DiTCtrl store the prompts of one video.

`bench.inputs.switch_frames` computes the switch frames that depend on the video's length.

Example:
    >>> text = "[0,1] A fox sleeps.\n[2] The scene transitions. A fox swims.\n[3] A fox swims.\n"
    >>> [(segment.at, segment.text, segment.cut) for segment in parse_block_lines(text, "a_prompts.txt")]
    [('0/4', 'A fox sleeps.', False), ('2/4', 'A fox swims.', True)]
"""

import re
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from bench._system.console import escape_text
from bench.config.prompt import normalize_prompt
from bench.errors import ConfigError
from bench.inputs.prompt_schedules import CUT_PREFIX, Generator, Schedule, TimedText, parse_schedule
from bench.inputs.tables.file_formats import (
    PADDING_CHARS,
    decode_text,
    parse_json_or_python,
    parse_yaml,
    read_file_bytes,
)
from bench.inputs.tables.reader import build_row

LONGLIVE_SUFFIX = "_prompts.txt"
"""LongLive 2 writes the prompts of `a.mp4` to `a_prompts.txt`."""

SVI_FILE = "prompt.txt"

SVI_VIDEO_NAME = re.compile(r"i2v_.*_cfgt[\d.]+_step\d+_.*")

DITCTRL_FILE = "params.yaml"
"""DiTCtrl writes a video's settings to this file in the video's folder."""

DITCTRL_VIDEO_NAME = re.compile(r"MultiPrompt_frames\d+")

YAML_EXTENSIONS = (".yaml", ".yml")

DITCTRL_WINDOW = 13
"""The number of latent frames that DiTCtrl denoises at once."""

DITCTRL_DEFAULTS = {"overlap_size": 9, "num_transition_blocks": 2, "longer_mid_segment": 0}
"""The settings of DiTCtrl's `configs/inference.yaml`, which the file of each video may override."""

_BLOCK_LINE = re.compile(r"\[(?P<blocks>\d{1,6}(?:\s*,\s*\d{1,6})*)\]\s*(?P<text>\S.*)", re.ASCII)
"""A line of LongLive 2: `[0,1,2] A fox sleeps.`"""

_SVI_ASSIGNMENT = re.compile(r"(?:\s*#[^\r\n]*[\r\n])*\s*(?=prompts\s*=\s*\[)")
"""The comments and spaces before `prompts = [`."""


def read_generator_file(file: Path, one_video: bool) -> Schedule:
    """Return the schedule in a file of LongLive 2, SVI or DiTCtrl. It is empty if the file has another format.

    Args:
        file: any file.
        one_video: whether the file is known to describe a single video. Otherwise `prompts = [...]` and lines that
            start with `[0]`, `[1]`, ... are lists with one prompt per video.

    Raises:
        ConfigError: the file has one of these formats but invalid content.
    """
    extension = file.suffix.lower()
    if extension not in (".txt", *YAML_EXTENSIONS):
        return ()
    name = f"prompt file {escape_text(str(file))}"
    try:
        text = decode_text(read_file_bytes(file, name), name)
        document = parse_yaml(text, name) if extension in YAML_EXTENSIONS else None
    except ConfigError:  # The format is unknown, so the caller's next reader reports the problem.
        return ()
    if document is not None:
        return parse_ditctrl_config(document, name)
    if one_video and (assignment := _SVI_ASSIGNMENT.match(text)):
        (_, prompts), *_ = parse_json_or_python(text[assignment.end() :], name)
        if not (isinstance(prompts, list) and all(isinstance(prompt, str) for prompt in prompts)):
            return ()
        return tuple(replace(segment, generator=Generator.SVI) for segment in _parse_prompts(prompts, name))
    first_line = _BLOCK_LINE.match(text.lstrip(PADDING_CHARS))
    if first_line and re.match(r"0\b", first_line["blocks"]):
        is_certain = one_video and file.name.endswith(LONGLIVE_SUFFIX)
        if is_certain or any("," in line["blocks"] for line in _BLOCK_LINE.finditer(text)):
            return parse_block_lines(text, name)
    return ()


def _parse_prompts(prompts: Any, name: str) -> Schedule:
    """Validate a list of prompts without times."""
    row = build_row(name, {"prompts": prompts}, {"prompts": "prompts"})
    return parse_schedule(row.known, name)


def parse_block_lines(text: str, name: str) -> Schedule:
    """Parse LongLive 2's lines of block numbers and prompts. Each start time is a fraction of all blocks.

    Only the first block of a shot has the prefix that asks for a cut, so a shot may take two lines.

    Raises:
        ConfigError: the lines do not list the blocks 0, 1, 2, ... in order.
    """
    shots: list[tuple[int, str, bool]] = []
    num_blocks = 0
    for number, line in enumerate(text.splitlines(), start=1):
        if not line.strip(PADDING_CHARS):
            continue
        match = _BLOCK_LINE.fullmatch(line.strip(PADDING_CHARS))
        blocks = [int(block) for block in match["blocks"].split(",")] if match else []
        if match is None or blocks != list(range(num_blocks, num_blocks + len(blocks))):
            raise ConfigError(
                f"{name}, line {number}: expected consecutive block numbers and a prompt, such as "
                f"`[{num_blocks},{num_blocks + 1}] a fox`. Write each prompt on one line"
            )
        caption = normalize_prompt(match["text"])
        is_cut = bool(shots) and caption.startswith(CUT_PREFIX)
        prompt = caption.removeprefix(CUT_PREFIX).strip() or caption
        if not shots or is_cut or prompt != shots[-1][1]:
            shots.append((num_blocks, prompt, is_cut))
        num_blocks += len(blocks)
    return tuple(
        TimedText(f"{block}/{num_blocks}", prompt, is_cut, Generator.LONGLIVE_2) for block, prompt, is_cut in shots
    )


def parse_ditctrl_config(document: Any, name: str) -> Schedule:
    """Read a YAML document with `prompts` under `args`. Any other document gives an empty schedule.

    DiTCtrl has no sharp switch. Each prompt has its own window, and the windows in between blend two prompts. The
    switch frame is the middle of that blend.

    Raises:
        ConfigError: a setting is invalid, or the prompts describe separate videos.
    """
    args = document.get("args") if isinstance(document, dict) else None
    if not isinstance(args, dict) or not isinstance(args.get("prompts"), list):
        return ()
    if str(args.get("is_edit")).lower() == "true":
        raise ConfigError(f"{name}: with `is_edit`, each prompt has its own video. List the prompts in a .txt file")
    schedule = _parse_prompts(args["prompts"], name)
    overlap, num_blends, num_extra = (_parse_setting(args, key, name) for key in DITCTRL_DEFAULTS)
    if overlap >= DITCTRL_WINDOW:
        raise ConfigError(f"{name}: `overlap_size` must be below {DITCTRL_WINDOW}, not {overlap}")

    def middle_frame(window: float) -> int:
        """Return the frame in the middle of a window. Latent L > 0 covers the frames 4L - 3 to 4L."""
        return round(4 * (window * (DITCTRL_WINDOW - overlap) + DITCTRL_WINDOW // 2) - 1)

    frames = [0]
    window = 0  # The last window of the current prompt.
    for index in range(1, len(schedule)):
        frames.append(middle_frame(window + (num_blends + 1) / 2))
        window += num_blends + 1 + (num_extra if index < len(schedule) - 1 else 0)
    num_frames = 4 * (DITCTRL_WINDOW + window * (DITCTRL_WINDOW - overlap)) - 3
    return tuple(
        replace(segment, at=f"{frame}/{num_frames}", generator=Generator.DITCTRL, frame=frame)
        for frame, segment in zip(frames, schedule, strict=False)
    )


def _parse_setting(args: Mapping[str, Any], key: str, name: str) -> int:
    value = str(args.get(key, DITCTRL_DEFAULTS[key]))
    if not re.fullmatch(r"\d{1,2}", value, re.ASCII):
        raise ConfigError(f"{name}: `{key}` must be an integer from 0 to 99, not {value[:40]!r}")
    return int(value)
