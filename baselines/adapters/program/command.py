"""Adapter that runs any external program as a method, configured by a section of a profile.

    [methods.longlive]
    class = "command"
    title = "LongLive"
    argv = ["python", "inference.py", "--prompts", "{prompt_file}", "--frames", "{num_frames}", "--out", "{out}"]
    cwd = "/home/me/LongLive"
    takes = "nothing"

`argv` is a list and no shell is involved, so a prompt cannot inject a command. Every call gets a new working folder,
and nothing that the program starts survives it. With `serve = true`, the program is started once and keeps its model
loaded between videos (see `served.py`).
"""

import contextlib
import json
import math
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from baselines.adapters.output_size import SizeRestorer
from baselines.adapters.program.calls import Launch, record_call
from baselines.adapters.program.diagnosis import explain_errors
from baselines.adapters.program.installation import (
    Problem,
    find_executable,
    find_missing_files,
    has_clone,
    parse_requirements,
    select_interpreter,
    select_used_templates,
)
from baselines.adapters.program.output import ChunkReader, find_newest_match, reject_image_sequence
from baselines.adapters.program.placeholders import (
    NUMERIC_PLACEHOLDERS,
    PLACEHOLDER_PATTERN,
    PLACEHOLDERS,
    STARTUP_PLACEHOLDERS,
    check_placeholders,
    fill_placeholders,
    find_free_port,
)
from baselines.adapters.program.process_group import (
    ProgramError,
    build_environment,
    describe_failure,
    run_program,
)
from baselines.adapters.program.served import ProgramTiming, ServedProgram, UnreadRequestError
from baselines.adapters.program.work_folder import WorkFolder
from baselines.autoregressive import continue_video
from baselines.model_output import ProgramOutput
from generators.api import (
    ChunkTiming,
    Frames,
    InitialChunk,
    Request,
    TimedFrames,
    UnsupportedRequestError,
    method_class,
)
from generators.native_format import NativeFormat, cropped_fraction
from generators.pipelines import check_option
from generators.supervision.exit_codes import describe_exit_code
from generators.supervision.output_log import OutputLog
from generators.supervision.redaction import find_env_values, find_secrets
from generators.supervision.startup.sitecustomize import TRACE_VARIABLE, enable_tracing
from generators.supervision.video_context import get_video_context
from generators.video_files import write_clip, write_images
from generators.weights import MissingWeightsError

CONDITIONING_TYPES = ("nothing", "image", "video")
PLACEHOLDER_UNITS = ("frames", "latents")
LATENT_FRAMES = 4
"""Frames per latent after the first. Source: Wan's autoencoder, which all programs that count latents use."""

KEY_VALUES = {"timeout": 3600.0, "logs": ""}
"""Settings that cannot change a frame, but that the keys of stored videos contain. Keys always get these values."""

PartInfo = tuple[ChunkTiming | None, bool]
"""The timing of a batch of frames, and whether the program saved them with lossy compression."""


def continues_start(section: Mapping[str, Any]) -> bool:
    """Return whether the program in a profile section continues the shared first chunk."""
    return bool(section.get("takes", "nothing") != "nothing")


def follows_prompts(section: Mapping[str, Any]) -> bool:
    """Return whether the program in a profile section supports prompt changes, between calls or within one call."""
    return continues_start(section) or bool(section.get("follows_prompts"))


@method_class(name="command", continues_start=continues_start, follows_prompts=follows_prompts)
@dataclass(kw_only=True)
class Command:
    """An external program that continues a video, or generates one from a prompt.

    These placeholders work in `argv`, `env`, `files` and `result`:

    - {prompt}, {prompt_file}: The prompt, and a file with the prompt on one line.
    - {start_video}, {start_dir}: The conditioning frames, as a lossless MP4 or as numbered PNGs.
    - {start_image}: The last conditioning frame as a PNG.
    - {num_frames}, {new_frames}: The number of output frames, and how many of them are new.
    - {latents}, {rollouts}: The length in latent frames or in rollouts.
    - {seed}, {height}, {width}, {fps}: Numbers.
    - {port}: A free TCP port (not in `result`). A fixed port breaks parallel workers.
    - {work}, {out}, {out_dir}: The call's new working folder, and `out.mp4` (the default `result`) and `out` inside it.
    - {file:NAME}: The path of the file that is written from the template `files.NAME`.
    - {json:...}: Any other placeholder, quoted for JSON or YAML.

    A profile may write `conditioning` for `takes`, and `drop_leading_frames` for `drop`.

    Attributes:
        argv: The program and its arguments.
        cwd: Folder to run the program in, usually a clone of its repository. If it is missing, the model is skipped.
        python: Interpreter of the program's environment. It replaces "python" at the start of `argv`, and its folder
            comes first in PATH and provides `torchrun`. If empty, PATH decides.
        repository: Where to clone the program from. It is only printed.
        requires: Files that must exist before the program starts, as tables with the keys of `Requirement`.
        env: Environment variables to set. Values may contain placeholders.
        files: Templates of input files, by file name. {file:NAME} expands to the path of such a file.
        result: Glob pattern of the output video or image folder, relative to the working folder. The newest match is
            used.
        takes: Conditioning input of the program: "nothing", "image" (the newest frame) or "video" (the newest frames).
        context_frames: Number of conditioning frames; 0 uses the length of the first chunk.
        drop: Leading output frames to discard as repeats: a number, or "context" for the number of conditioning frames.
        num_frames: Frames per call; 0 requests all missing frames.
        frame_step: The program generates k * frame_step + 1 frames; 1 allows any number.
        unit: Unit in which the program counts the video's length: "frames" or "latents".
        block: {latents} is rounded up to a multiple of this number.
        rollout: New frames per rollout, from which {rollouts} is computed.
        height: Native height in pixels; 0 uses the requested height.
        width: Native width in pixels; 0 uses the requested width.
        fps: Native frame rate, at which {start_video} is written; 0 uses the requested frame rate.
        native_fps: The model's frame rate, if neither `fps` nor the output file states it. Only notes use it.
        lossy_output: Whether the program compresses its output with loss, if that is known. Only the plan uses it.
        result_color_conversion: How the output of a program without conditioning becomes RGB: "exact" or "fast". If
            empty, `run` uses `run.color_conversion`, as `score` does. Frames that a program reads again are exact.
        max_frames: The most frames that the program can generate per call; 0 for no limit. Longer videos are skipped.
        timeout: Time limit per call in seconds. With `serve`, it also applies to loading.
        timeout_per_frame: Seconds that are added to `timeout` for each frame of a call.
        logs: Folder for a copy of the program's console output, with one file per call (with `serve`, per start).
            Unlike the logs in the results folder, it has no size limit, and redacts only those values of `env` whose
            names suggest a secret.
        serve: Start the program once and send it one request per call on its standard input.
        follows_prompts: The program reads the prompt changes in a request and generates the whole video in one call.
        pad: When to set the padding to black: "once" or "every_chunk".
        unpad: Crop the padding off new frames before resizing them.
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
    max_frames: int = field(default=0, metadata={"affects_frames": False})
    timeout_per_frame: float = field(default=0.0, metadata={"affects_frames": False})
    python: str = field(default="", metadata={"affects_frames": False})
    repository: str = field(default="", metadata={"affects_frames": False})
    requires: list[dict[str, str]] = field(default_factory=list, metadata={"affects_frames": False})
    native_fps: float = field(default=0.0, metadata={"affects_frames": False})
    lossy_output: bool | None = field(default=None, metadata={"affects_frames": False})
    result_color_conversion: str = field(default="", metadata={"affects_frames": False})
    _output_format: NativeFormat | None = field(default=None, init=False, repr=False, compare=False)
    _program: ServedProgram | None = field(default=None, init=False, repr=False, compare=False)
    _served_log: Path | None = field(default=None, init=False, repr=False, compare=False)
    _initial_problems: list[Problem] | None = field(default=None, init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        if not self.argv:
            raise ValueError('argv is missing: set the program and its arguments, such as argv = ["program", "{out}"]')
        check_option("takes", self.takes, CONDITIONING_TYPES)
        check_option("unit", self.unit, PLACEHOLDER_UNITS)
        check_option("result_color_conversion", self.result_color_conversion or "exact", ("exact", "fast"))
        if not (self.drop in (None, "context") or (type(self.drop) is int and self.drop >= 0)):
            raise ValueError(f'drop = {self.drop!r} is invalid: use a number of frames or "context"')
        if min(self.frame_step, self.block) < 1 or self.timeout <= 0:
            raise ValueError("frame_step and block must be at least 1, and timeout must be positive")
        if min(self.max_frames, self.timeout_per_frame) < 0:
            raise ValueError("max_frames and timeout_per_frame must not be negative")
        if self.follows_prompts and (self.num_frames or not self.serve):
            raise ValueError("follows_prompts = true requires serve = true and num_frames = 0 (all frames in one call)")
        parse_requirements(self.requires)
        templates = [*self.argv, *self.env.values(), *self.files.values()]
        check_placeholders(templates, self.files, STARTUP_PLACEHOLDERS if self.serve else (*PLACEHOLDERS, "port"))
        check_placeholders([self.result], self.files)
        start_match = re.search(r"\{(json:)?start_\w+\}", " ".join(templates))
        if self.takes == "nothing" and start_match:
            raise ValueError(
                f'{start_match[0]} needs takes = "image", or "video" for a program that reads several frames'
            )

    @property
    def needs_start(self) -> bool:
        return self.takes != "nothing"

    @property
    def executable(self) -> str | None:
        """The file that starts the program, or None if there is none."""
        argv, env = select_interpreter(self.argv, build_environment(self.env), self.python, self.cwd)
        return find_executable(argv[0], env, self.cwd)

    def find_problems(self) -> Iterator[Problem]:
        """Yield what the installation lacks: the clone, the interpreter, and scripts or checkpoints."""
        if missing_clone := self._describe_missing_clone():
            yield Problem(missing_clone, is_fatal=True)
        (program, *_), _ = select_interpreter(self.argv, {}, self.python, self.cwd)
        if self.executable is None and not PLACEHOLDER_PATTERN.search(program):
            message = f"{program} was not found or is not executable: correct the setting python, or argv"
            yield Problem(message, is_fatal=True)
        yield from self._find_missing_files()

    def _find_missing_files(self) -> Iterator[Problem]:
        templates = select_used_templates(self.files, self.argv, self.env)
        return find_missing_files(self.argv, templates, parse_requirements(self.requires), self.cwd)

    def _describe_missing_clone(self) -> str:
        if not self.cwd or has_clone(self.cwd):
            return ""
        advice = f"create it by cloning {self.repository}" if self.repository else "clone the program there"
        return f"folder {self.cwd} does not exist: {advice}, or correct cwd"

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        """Yield the new frames in small batches. Each call is one chunk, unless the program reports its own chunks."""
        if missing_clone := self._describe_missing_clone():
            raise MissingWeightsError(missing_clone)
        if self._initial_problems is None:
            self._initial_problems = list(self.find_problems())
        initial_frames = start.frames if self.needs_start else start.frames[:0]
        keep = self._count_context_frames(len(initial_frames))
        self._restorer = SizeRestorer()

        # The loop splits the video at prompt changes. That is wrong for a program that handles the changes itself, and
        # without conditioning frames each change would start a new video, so only the first prompt is used.
        split_at_changes = self.needs_start and not self.follows_prompts
        loop_request = request if split_at_changes else replace(request, changes=())
        size = self.height or request.height, self.width or request.width

        # `continue_video` passes on frames only, so the timing of the latest batch is passed in this list.
        part_infos: list[PartInfo] = []
        generate_parts = partial(self._generate_parts, request, part_infos)
        parts = continue_video(
            generate_parts, loop_request, initial_frames, size, keep=keep, pad=self.pad, unpad=self.unpad
        )
        return (TimedFrames(part, *part_infos.pop()) for part in parts)

    def _count_context_frames(self, num_shared: int) -> int:
        if not self.needs_start:
            return 0
        return 1 if self.takes == "image" else self.context_frames or num_shared

    def check_length(self, request: Request, num_shared: int) -> None:
        """Raise UnsupportedRequestError if a call would exceed `max_frames`. Planning calls this."""
        if not self.needs_start or self.follows_prompts:
            request = replace(request, changes=())
        for segment in request.prompt_segments(num_shared if self.needs_start else 0):
            num_context = min(segment.first, self._count_context_frames(num_shared))
            self._round_length(segment.stop - segment.first + self.repeated(num_context))

    def get_native_format(self, height: int, width: int) -> NativeFormat:
        """Return the program's own format in a video of this resolution. Its latest output overrides its settings."""
        output = self._output_format
        fps = self.native_fps or (output.fps if output else 0.0) or self.fps
        stated_size = self.height or height, self.width or width
        size = (output.height, output.width) if output else stated_size
        is_restored = output is None or self._restorer.keeps_whole_picture
        if self.needs_start and is_restored:
            return NativeFormat(fps=fps) if self.height or self.width else NativeFormat(*size, fps)
        is_cropped = self.unpad and size != (height, width)
        cropped = cropped_fraction(stated_size if is_restored else size, (height, width)) if is_cropped else 0.0
        return NativeFormat(*size, fps, cropped, "" if self.needs_start else self._color_conversion)

    @property
    def _color_conversion(self) -> str:
        """The conversion of the output. The fast one darkens frames slightly, which would add up from call to call."""
        return "exact" if self.needs_start else self.result_color_conversion or "exact"

    def repeated(self, context: int) -> int:
        """Return the number of leading output frames to discard, given the number of conditioning frames."""
        if self.drop is None:
            return 1 if self.takes == "image" else context
        return context if self.drop == "context" else int(self.drop)

    def _generate_parts(
        self, request: Request, part_infos: list[PartInfo], prompt: str, context: Frames, seed: int, num_requested: int
    ) -> Iterator[Frames]:
        """Call the program once and yield its new frames at native resolution; append each timing to `part_infos`."""
        drop = self.repeated(len(context))
        log_paths = filter(None, [get_video_context().log_path])
        settings = [get_video_context().settings, self.argv, self.files, {"env": self.env}]
        secrets = find_secrets(settings) | find_env_values(settings)
        named_secrets = find_secrets([self.argv, self.files], build_environment(self.env))
        log = OutputLog(*log_paths, secrets=secrets, copy_secrets=named_secrets)
        with (
            WorkFolder() as work,
            contextlib.closing(log),
            explain_errors(work, log, parse_requirements(self.requires), self._list_lost_parts),
        ):
            segments = request.prompt_segments(request.num_frames - num_requested) if self.follows_prompts else []
            first_prompt = segments[0].text if segments else prompt
            values = self._write_inputs(work, first_prompt, request, context, seed, num_requested + drop)
            changes = [{"at": later.first - segments[0].first + drop, "text": later.text} for later in segments[1:]]
            timing = self._call(values, changes, seed, log)
            path = find_newest_match(work, fill_placeholders(self.result, values))
            output = ProgramOutput(path, self._color_conversion)
            reader = ChunkReader(output.frames(), timing)
            for frames, chunk_timing in reader.new_frames(drop, num_requested):
                part_infos.append((chunk_timing, output.lossy))
                self._output_format = NativeFormat(*output.size, output.fps)
                is_final = not self.needs_start and output.size == (request.height, request.width)
                yield frames if is_final else self._restorer.restore(frames, context)
            # If a program rounds the length down to whole steps, another call continues the video.
            shortfall = self.frame_step - 1 if self.needs_start else 0
            min_new_frames = 1 if self.num_frames else max(1, num_requested - shortfall)
            if reader.length - drop < min_new_frames:
                if reader.length == 1:
                    reject_image_sequence(work, fill_placeholders(self.result, values))
                dropped = f", of which the first {drop} are dropped as repeats" if drop else ""
                raise ValueError(
                    f"{self.argv[0]} generated {reader.length} frames{dropped}, but {num_requested} new frames "
                    f"were requested: {self._advise_on_short_output(drop)}"
                )

    def _advise_on_short_output(self, drop: int) -> str:
        drop_hint = ", or set drop = 0 if all frames are new" if drop else ""
        if self.needs_start or self.num_frames:
            return f"set num_frames or frame_step to match the program{drop_hint}"
        length = "the request's num_frames on to the model" if self.serve else "{num_frames} on to the program"
        return (
            f"pass {length}, or request a shorter video with --frames{drop_hint}. If the program rounds the length "
            "down, set frame_step. Setting num_frames to its fixed length joins independent clips"
        )

    def _round_length(self, num_requested: int) -> tuple[int, int]:
        """Return the length of a call that yields at least this many frames, in frames and in latents."""
        steps = math.ceil((num_requested - 1) / self.frame_step)
        if self.needs_start and self.frame_step > 1:
            steps = max(1, steps)  # A single frame may be rounded down to none.
        num_frames = self.num_frames or steps * self.frame_step + 1
        latents = math.ceil(((num_frames - 1) / LATENT_FRAMES + 1) / self.block) * self.block
        if self.unit == "latents":
            num_frames = (latents - 1) * LATENT_FRAMES + 1
        if 0 < self.max_frames < num_frames:
            raise UnsupportedRequestError(
                f"the program generates at most {self.max_frames} frames per call (max_frames), but this video needs "
                f"{num_frames}: request fewer frames"
            )
        return num_frames, latents

    def _write_inputs(
        self, work: Path, prompt: str, request: Request, context: Frames, seed: int, num_requested: int
    ) -> dict[str, str]:
        """Write the prompt and the conditioning frames to `work`, and return the values of all placeholders."""
        height, width = context.shape[1:3]
        num_frames, latents = self._round_length(num_requested)
        fps = self.fps or request.fps
        (work / "out").mkdir()
        (work / "prompt.txt").write_text(" ".join(prompt.split()) + "\n", encoding="utf-8")
        if len(context):
            write_clip(work / "start.mp4", context, fps)
            write_images(work / "start", context)
        drop = self.repeated(len(context))
        return {
            "prompt": prompt,
            "prompt_file": str(work / "prompt.txt"),
            "start_video": str(work / "start.mp4"),
            "start_image": str(work / "start" / f"{max(0, len(context) - 1):05d}.png"),
            "start_dir": str(work / "start"),
            "num_frames": str(num_frames),
            "new_frames": str(num_frames - drop),
            "latents": str(latents),
            "rollouts": str(math.ceil((num_frames - drop) / self.rollout)) if self.rollout else "0",
            "seed": str(seed % 2**31),
            "height": str(height),
            "width": str(width),
            "fps": f"{fps:g}",
            "out": str(work / "out.mp4"),
            "out_dir": str(work / "out"),
            "work": str(work),
            **{f"file:{name}": str(work / name) for name in self.files},
        }

    def _call(
        self, values: Mapping[str, str], changes: list[dict[str, Any]], seed: int, log: OutputLog
    ) -> ProgramTiming:
        """Let the program generate a video. Raise ProgramError if it fails or times out."""
        timeout = self.timeout + self.timeout_per_frame * int(values["num_frames"])
        try:
            if self.serve:
                return self._request_video({**self._as_json(values), "changes": changes}, seed, log, timeout)
            return self._run_once(values, seed, log, timeout)
        except ProgramError as error:
            context = get_video_context()
            if error.timed_out and "timeout" in context.settings:
                options = f"--set methods.{context.method}.timeout={math.ceil(2 * timeout)} --redo failed"
                raise error.with_message(f"{error}. To allow more time, add {options}") from None
            raise

    def _run_once(self, values: Mapping[str, str], seed: int, log: OutputLog, timeout: float) -> ProgramTiming:
        """Run the program until it exits."""
        launch = self._prepare_launch(values)
        record_call(launch, int(values["seed"]), {}, log)
        log.unbounded_copy = self._create_log_copy(f"{seed:016x}")
        durations: list[float] = []
        code = run_program(launch.argv, launch.cwd, launch.env, log, timeout, durations.append)
        if code != 0:
            problem = f"timed out after {timeout:g} s" if code is None else describe_exit_code(code)
            raise describe_failure(f"{self.argv[0]} {problem}", log, code, timed_out=code is None)
        return ProgramTiming([(durations[0], 0)], None, cold=True)

    def _request_video(self, request: Mapping[str, Any], seed: int, log: OutputLog, timeout: float) -> ProgramTiming:
        """Request a video from the persistent program, starting the program first if it is not running."""
        if self._program is not None and self._program.prepare_for_request():
            log.unbounded_copy = self._served_log
            record_call(self._program.launch, request["seed"], request, log)
            try:
                return self._program.make(request, log, timeout)
            except UnreadRequestError:
                del get_video_context().calls[-1:]
        self._program = None  # Its folder is removed now.
        folder = WorkFolder()
        work = folder.path
        launch = self._prepare_launch({"work": str(work), **{f"file:{name}": str(work / name) for name in self.files}})
        log.unbounded_copy = self._served_log = self._create_log_copy(f"served_{seed:016x}")
        record_call(launch, request["seed"], request, log)
        self._program = ServedProgram(launch, log, folder)
        return self._program.make(request, log, timeout)

    def _as_json(self, values: Mapping[str, str]) -> dict[str, Any]:
        """Convert placeholder values to a JSON request: numbers become numeric, and unwritten files are omitted."""
        names = [name for name in PLACEHOLDERS if self.takes != "nothing" or not name.startswith("start_")]
        return {name: json.loads(values[name]) if name in NUMERIC_PLACEHOLDERS else values[name] for name in names}

    def _prepare_launch(self, values: Mapping[str, str]) -> Launch:
        """Write the files in `files`, and return what the program is started with."""
        values = {**values, "port": str(find_free_port())}
        work = Path(values["work"])
        files = {name: fill_placeholders(template, values) for name, template in self.files.items()}
        for name, content in files.items():
            (work / name).write_text(content, encoding="utf-8")
        if "prompt_file" in values:
            files["prompt.txt"] = Path(values["prompt_file"]).read_text(encoding="utf-8")
        cwd = str(Path(self.cwd).expanduser()) if self.cwd else str(work)
        env = build_environment({name: fill_placeholders(value, values) for name, value in self.env.items()})
        public_env = {name: env[name] for name, value in self.env.items() if PLACEHOLDER_PATTERN.fullmatch(value)}
        env.setdefault("PYTHONUTF8", "1")  # The prompt file is UTF-8, whatever the locale.
        if not self.serve:  # Without a buffer, other output could land inside a served program's message.
            env.setdefault("PYTHONUNBUFFERED", "1")  # Otherwise the last output is lost if the program is killed.
        if trace := env.get(TRACE_VARIABLE):
            enable_tracing(env, trace)
        argv = [fill_placeholders(word, values) for word in self.argv]
        argv, env = select_interpreter(argv, env, self.python, self.cwd)
        return Launch(argv, cwd, env, public_env, files, work)

    def _list_lost_parts(self) -> list[str]:
        """Return the parts of the installation that have vanished, and the required files that are missing."""
        new_problems = [problem for problem in self.find_problems() if problem not in (self._initial_problems or ())]
        required = [problem for problem in self._find_missing_files() if problem.is_fatal]
        return [problem.message for problem in (*new_problems, *required)]

    def _create_log_copy(self, name: str) -> Path | None:
        """Create an empty file in the folder `logs` and return it, or None without that setting."""
        if not self.logs:
            return None
        path = Path(self.logs, f"{name}.log").absolute()
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(b"")
        return path


def count_program_frames(program: Command) -> int:
    """Return the new frames of a call without conditioning, or 0 if one call generates the whole video."""
    if not program.num_frames:
        return 0
    num_frames, _ = program._round_length(program.num_frames)
    return num_frames - program.repeated(0)
