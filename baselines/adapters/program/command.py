"""Runs any program as a method, configured by a section of a profile.

    [methods.longlive]
    class = "command"
    title = "LongLive"
    argv = ["python", "inference.py", "--prompts", "{prompt_file}", "--frames", "{num_frames}", "--out", "{out}"]
    cwd = "/home/me/LongLive"
    takes = "nothing"

`argv` is a list and no shell is involved, so a prompt cannot become a command. Every call has a new working folder and
a process group of its own, which is killed as a whole at a timeout. With `serve = true` the program is started once and
stays loaded (`baselines.adapters.program.served`).
"""

from __future__ import annotations

import contextlib
import json
import math
import re
import subprocess
import tempfile
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import islice
from pathlib import Path
from typing import IO, Any

import numpy as np

from baselines.adapters.program.output import ProgramOutput
from baselines.adapters.program.process_group import ProcessGroup, build_environment, read_log_tail, redact_errors
from baselines.adapters.program.served import ProgramTiming, ServedProgram, UnreadRequestError
from baselines.autoregressive import continue_video
from generators.api import ChunkTiming, Frames, InitialChunk, Request, TimedFrames, method_class
from generators.frames import resize
from generators.pipelines import check_option
from generators.video_files import write_clip, write_images
from generators.weights import MissingWeightsError

__all__ = ["Command"]

PLACEHOLDERS = (
    "prompt", "prompt_file", "start_video", "start_image", "start_dir", "num_frames", "new_frames", "latents",
    "rollouts", "seed", "height", "width", "fps", "out", "out_dir", "work",
)  # fmt: skip
"""Names of the placeholders besides file:NAME; json:NAME inserts a value as a JSON string, which is also valid YAML."""

NUMERIC_PLACEHOLDERS = frozenset({"num_frames", "new_frames", "latents", "rollouts", "seed", "height", "width", "fps"})
"""Those whose values are numbers."""

_PLACEHOLDER_PATTERN = re.compile(r"\{([a-z_]+(?::[^{}\s]+)?)\}")

PART_FRAMES = 16
"""Frames in memory at once."""

CONDITIONING_TYPES = ("nothing", "image", "video")
PLACEHOLDER_UNITS = ("frames", "latents")
LATENT_FRAMES = 4
"""Frames in a latent after the first. Source: Wan's autoencoder, which the programs that count latents share."""

PartInfo = tuple[ChunkTiming | None, bool]
"""The times of some frames, and whether the program compressed them with loss."""

STARTUP_PLACEHOLDERS = ("work",)
"""Placeholders that have a value when a program is started that stays loaded."""


def continues_start(section: Mapping[str, Any]) -> bool:
    """Returns whether the program of a section continues the shared first chunk."""
    return bool(section.get("takes", "nothing") != "nothing")


def follows_prompts(section: Mapping[str, Any]) -> bool:
    """Returns whether the videos of a section follow a text that changes: call by call, or because the program says."""
    return continues_start(section) or bool(section.get("follows_prompts"))


@method_class(name="command", continues_start=continues_start, follows_prompts=follows_prompts)
@dataclass(kw_only=True)
class Command:
    """A program that continues a video, or makes one from text.

    Attributes:
        argv: the program and its arguments; placeholders as in docs/adding-a-method.md.
        cwd: the folder it runs in; a clone of its repository. Missing: the row is skipped.
        env: variables to set; placeholders count.
        files: templates of files it reads, by name; {file:NAME} is where one lies.
        result: pattern of its output, relative to the working folder: a video or a folder of images. The newest match
            is used.
        takes: "nothing", "image" (the newest frame) or "video" (the newest frames).
        context_frames: frames of the video that it is shown, the newest ones; 0 for as many as the first chunk has.
        drop: frames at the start of its output that are not new: a number, or "context" for the conditioning frames.
        num_frames: frames asked for per call; 0 for all that are missing.
        frame_step: it makes k * frame_step + 1 frames; 1 for any number.
        unit: "frames", or "latents" where it counts those: {latents} is then a multiple of `block`.
        block: see `unit`.
        rollout: new frames of one rollout, for {rollouts}.
        height: native height in pixels; 0 for that of the request.
        width: likewise.
        fps: its own frame rate, at which {start_video} is written; 0 for the request's.
        timeout: seconds a call may take; where the program stays loaded, loading and each call.
        logs: folder that keeps what the program printed, one file per call, or per start where it stays loaded; empty
            to keep the last lines of a failure.
        serve: it is started once and reads one request after another from its standard input.
        follows_prompts: it reads the later texts of a request, too, and makes the whole video in one call.
        pad: one of `baselines.padding.PAD_MODES`.
        unpad: crop the padding off new frames before scaling them back.
    """

    argv: list[str] = field(default_factory=list)
    cwd: str = ""
    env: dict[str, str] = field(default_factory=dict)
    files: dict[str, str] = field(default_factory=dict)
    result: str = "out.mp4"
    takes: str = "nothing"
    context_frames: int = 0
    drop: int | str | None = None
    num_frames: int = 0
    frame_step: int = 1
    unit: str = "frames"
    block: int = 1
    rollout: int = 0
    height: int = 0
    width: int = 0
    fps: float = 0.0
    timeout: float = 3600.0
    logs: str = ""
    pad: str = "once"
    unpad: bool = True
    serve: bool = field(default=False, metadata={"added": "0.2.0"})
    follows_prompts: bool = field(default=False, metadata={"added": "0.2.0"})
    _program: ServedProgram | None = field(default=None, init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        if not self.argv:
            raise ValueError('argv is missing: give the program and its arguments, such as argv = ["program", "{out}"]')
        check_option("takes", self.takes, CONDITIONING_TYPES)
        check_option("unit", self.unit, PLACEHOLDER_UNITS)
        if not (self.drop in (None, "context") or (type(self.drop) is int and self.drop >= 0)):
            raise ValueError(f'drop = {self.drop!r} is no number of frames and not "context"')
        if min(self.frame_step, self.block) < 1 or self.timeout <= 0:
            raise ValueError("frame_step and block are 1 or more, and timeout is above 0")
        if self.follows_prompts and (self.num_frames or not self.serve):
            raise ValueError(
                "follows_prompts = true is for a program with serve = true that makes all frames in one call"
            )
        started = [*self.argv, *self.env.values(), *self.files.values()]
        check_placeholders(started, self.files, STARTUP_PLACEHOLDERS if self.serve else PLACEHOLDERS)
        check_placeholders([self.result], self.files)
        if self.takes == "nothing" and (shown := re.search(r"\{(json:)?start_\w+\}", " ".join(started))):
            raise ValueError(f'{shown[0]} needs takes = "image", or "video" for a program that reads several frames')

    @property
    def needs_start(self) -> bool:
        return self.takes != "nothing"

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        """Yields the new frames in parts; a call of the program is a chunk, or what it announces as one."""
        if self.cwd and not Path(self.cwd).expanduser().is_dir():
            raise MissingWeightsError(f"no folder {self.cwd}: clone the program there, or set cwd to where it lies")
        continues = self.takes != "nothing"
        given = start.frames if continues else start.frames[:0]
        keep = (1 if self.takes == "image" else self.context_frames or len(given)) if continues else 0
        heard: list[PartInfo] = []  # of the latest part: `continue_video` passes on frames alone

        # Without conditioning frames, every change of the text would start a new video: only the first text is used.
        by_call = continues and not self.follows_prompts
        size = self.height or request.height, self.width or request.width
        parts = continue_video(
            partial(self._generate_parts, request, heard), request if by_call else replace(request, changes=()), given,
            size,
            keep=keep, pad=self.pad, unpad=self.unpad,
        )  # fmt: skip
        return (TimedFrames(part, *heard.pop()) for part in parts)

    def repeated(self, context: int) -> int:
        """Returns how many frames at the start of an output are not new, given the number of conditioning frames."""
        if self.drop is None:
            return 1 if self.takes == "image" else context
        return context if self.drop == "context" else int(self.drop)

    def _generate_parts(
        self, request: Request, heard: list[PartInfo], text: str, context: Frames, seed: int, wanted: int
    ) -> Iterator[Frames]:
        """Yields the new frames of one call in parts, at native size, and puts the times of each into `heard`."""
        drop = self.repeated(len(context))
        with tempfile.TemporaryDirectory(prefix="bench_command_") as folder:
            work = Path(folder)
            texts = request.prompt_segments(request.num_frames - wanted) if self.follows_prompts else []
            values = self._write_inputs(work, texts[0].text if texts else text, request, context, seed, wanted + drop)
            changes = [{"at": later.first - texts[0].first + drop, "text": later.text} for later in texts[1:]]
            with redact_errors(self.env):
                served = (
                    self._request_video({**self._as_json(values), "changes": changes}, seed)
                    if self.serve
                    else self._run_once(values, work, seed)
                )
            output = ProgramOutput(find_newest_match(work, fill_placeholders(self.result, values)))
            answer = ChunkReader(output.frames(), served)
            for frames, times in answer.new_frames(drop, wanted):
                heard.append((times, output.lossy))
                yield resize(frames, *context.shape[1:3])
        if answer.length - drop < (1 if self.num_frames else wanted):
            repeats = f", of which {drop} at the start would repeat what it was shown" if drop else ""
            ways = "drop = 0 if all of them are new, else " if drop else ""
            raise ValueError(
                f"{self.argv[0]} made {answer.length} frames{repeats}; {wanted} new ones were asked for: set {ways}"
                "num_frames or frame_step to what it does"
            )

    def _write_inputs(
        self, work: Path, text: str, request: Request, context: Frames, seed: int, wanted: int
    ) -> dict[str, str]:
        """Returns the values of the placeholders, and writes the files they refer to."""
        height, width = context.shape[1:3]
        asked = self.num_frames or math.ceil((wanted - 1) / self.frame_step) * self.frame_step + 1
        latents = math.ceil(((asked - 1) / LATENT_FRAMES + 1) / self.block) * self.block
        if self.unit == "latents":
            asked = (latents - 1) * LATENT_FRAMES + 1
        fps = self.fps or request.fps
        (work / "out").mkdir()
        (work / "prompt.txt").write_text(" ".join(text.split()) + "\n", encoding="utf-8")
        if len(context):
            write_clip(work / "start.mp4", context, fps)
            write_images(work / "start", context)
        drop = self.repeated(len(context))
        return {
            "prompt": text,
            "prompt_file": str(work / "prompt.txt"),
            "start_video": str(work / "start.mp4"),
            "start_image": str(work / "start" / f"{max(0, len(context) - 1):05d}.png"),
            "start_dir": str(work / "start"),
            "num_frames": str(asked),
            "new_frames": str(asked - drop),
            "latents": str(latents),
            "rollouts": str(math.ceil((asked - drop) / self.rollout)) if self.rollout else "0",
            "seed": str(seed % 2**31),
            "height": str(height),
            "width": str(width),
            "fps": f"{fps:g}",
            "out": str(work / "out.mp4"),
            "out_dir": str(work / "out"),
            "work": str(work),
            **{f"file:{name}": str(work / name) for name in self.files},
        }

    def _run_once(self, values: Mapping[str, str], work: Path, seed: int) -> ProgramTiming:
        """Runs the program to its end; raises ValueError if it fails or takes too long."""
        log, began = self._log_path(f"{seed:016x}", work), time.perf_counter()
        with log.open("wb") as stream:
            code = run_program(*self._prepare_launch(values, work), stream, self.timeout)
        if code != 0:
            what = (
                f"took more than {self.timeout:g} s and was ended" if code is None else f"ended with exit code {code}"
            )
            raise ValueError(f"{self.argv[0]} {what}; it said last: {read_log_tail(log)}")
        return ProgramTiming([(time.perf_counter() - began, 0)], None, cold=True)

    def _request_video(self, request: Mapping[str, Any], seed: int) -> ProgramTiming:
        """Has the program that stays loaded make a video, and starts it where it does not run."""
        if self._program is not None and self._program.prepare_for_request():
            with contextlib.suppress(UnreadRequestError):
                return self._program.make(request)
        folder = tempfile.TemporaryDirectory(prefix="bench_served_")
        work = Path(folder.name)
        values = {"work": folder.name, **{f"file:{name}": str(work / name) for name in self.files}}
        log = self._log_path(f"served_{seed:016x}", work)
        self._program = ServedProgram(*self._prepare_launch(values, work), log, self.timeout, folder)
        return self._program.make(request)

    def _as_json(self, values: Mapping[str, str]) -> dict[str, Any]:
        """Returns the values of placeholders as a request has them: numbers as such, and only files that are there."""
        names = [name for name in PLACEHOLDERS if self.takes != "nothing" or not name.startswith("start_")]
        return {name: json.loads(values[name]) if name in NUMERIC_PLACEHOLDERS else values[name] for name in names}

    def _prepare_launch(self, values: Mapping[str, str], work: Path) -> tuple[list[str], str, dict[str, str]]:
        """Writes the program's files and returns its arguments, folder and environment."""
        for name, template in self.files.items():
            (work / name).write_text(fill_placeholders(template, values), encoding="utf-8")
        cwd = str(Path(self.cwd).expanduser()) if self.cwd else str(work)
        env = build_environment({name: fill_placeholders(value, values) for name, value in self.env.items()})
        return [fill_placeholders(word, values) for word in self.argv], cwd, env

    def _log_path(self, name: str, work: Path) -> Path:
        """Returns the file that takes what the program prints."""
        folder = Path(self.logs) if self.logs else work
        folder.mkdir(parents=True, exist_ok=True)
        return folder / f"{name}.log"


def run_program(argv: Sequence[str], cwd: str, env: Mapping[str, str], log: IO[bytes], timeout: float) -> int | None:
    """Returns the exit code of a program, or None at a timeout; ends all processes that it started."""
    program = ProcessGroup(argv, cwd, env, stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)
    try:
        return program.process.wait(timeout)
    except subprocess.TimeoutExpired:
        return None
    finally:
        program.terminate()


class ChunkReader:
    """The frames of a program's answer.

    Attributes:
        length: frames that were read so far.
    """

    def __init__(self, frames: Iterator[Frames], served: ProgramTiming) -> None:
        self._frames, self._served = frames, served
        self.length = 0

    def new_frames(self, drop: int, wanted: int) -> Iterator[tuple[Frames, ChunkTiming | None]]:
        """Yields the new frames in parts [t, H, W, 3], each with the times of its chunk.

        These are None for a part that goes on with the chunk of the one before. The answer is read to its end.
        """
        before, loading = 0.0, self._served.loading_seconds
        for seconds, count in self._served.chunks:
            times: ChunkTiming | None = ChunkTiming(seconds - before, loading, self._served.cold)
            for part in self._read_parts(count):
                begin = self.length - len(part)
                new = part[max(0, drop - begin) : max(0, drop + wanted - begin)]
                if new:
                    yield np.stack(new), times
                    times, before, loading = None, seconds, None
        self.length += sum(1 for _ in self._frames)
        announced = sum(count for _, count in self._served.chunks) or self.length
        if announced != self.length:
            raise ValueError(f"the program announced {announced} frames, and its result has {self.length}")

    def _read_parts(self, count: int) -> Iterator[list[Frames]]:
        """Yields the next `count` frames, or all for 0, a few at a time."""
        chunk = islice(self._frames, count or None)
        while part := list(islice(chunk, PART_FRAMES)):
            self.length += len(part)
            yield part


def find_newest_match(work: Path, pattern: str) -> Path:
    """Returns the file or folder that matches a pattern and was written last."""
    relative = Path(pattern).relative_to(work) if Path(pattern).is_absolute() else Path(pattern)
    found = sorted(work.glob(str(relative)), key=lambda path: (path.stat().st_mtime_ns, path.name))
    if not found:
        files = sorted(str(path.relative_to(work)) for path in work.rglob("*") if path.is_file())
        raise ValueError(f"no result matches {relative}: the program left {', '.join(files[:10]) or 'nothing'}")
    return found[-1]


def fill_placeholders(template: str, values: Mapping[str, str]) -> str:
    """Returns a template with every placeholder replaced; other braces stay as they are."""

    def value(found: re.Match[str]) -> str:
        name = found[1]
        if name.startswith("json:") and name[5:] in values:
            return json.dumps(values[name[5:]], ensure_ascii=False)
        return values.get(name, found[0])

    return _PLACEHOLDER_PATTERN.sub(value, template)


def check_placeholders(templates: Iterable[str], files: Iterable[str], names: Sequence[str] = PLACEHOLDERS) -> None:
    """Raises ValueError for an unknown placeholder, or for a name in `files` that is not a plain file name.

    Args:
        files: names that {file:NAME} may have.
        names: the placeholders that have a value there.
    """
    files_named = [f"file:{name}" for name in files]
    valid = {*names, *(f"json:{name}" for name in names), *files_named}
    for name in files:
        if not re.fullmatch(r"[A-Za-z0-9_.-]+", name) or name.startswith("."):
            raise ValueError(f"files.{name}: give a plain file name")
    for template in templates:
        for name in _PLACEHOLDER_PATTERN.findall(template):
            if name.removeprefix("json:") in PLACEHOLDERS and name not in valid:
                raise ValueError(
                    f"{{{name}}} differs from video to video: with serve = true, the program reads it in its requests"
                )
            if name not in valid:
                raise ValueError(f"{{{name}}} is no placeholder; there are {', '.join((*names, *files_named))}")
