"""Run one call of `Monitor.log` in a child process.

A separate process has its own modules, random number generators and GPU memory. Scoring therefore cannot change the
training run, and the training repository may use package names such as `metrics`.
"""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from functools import cache
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path
from tempfile import TemporaryDirectory
from types import ModuleType
from typing import IO, TYPE_CHECKING

import msgspec

from bench import errors
from bench._system.console import log_message
from bench.config.environment import OUR_PACKAGES, PACKAGE_ROOT, find_shadowing_file
from bench.monitoring.request import Reply, Request, end_video, write_array

if TYPE_CHECKING:
    from generators.api import Frames
    from metrics.conversion import PixelConverter

_BOOTSTRAP = f"""
import sys
root, reply, *training_path = sys.argv[1:]
sys.path.insert(0, root)
import bench, {", ".join(OUR_PACKAGES)}
del sys.path[0]
sys.path += [folder for folder in training_path if folder not in sys.path]
from bench.monitoring.scoring_process import serve
serve(reply)
"""
"""The startup code of the child process.

It imports our packages first, and then appends the search path of the training process, so that classes named in a
profile can be imported.
"""


@dataclass(frozen=True)
class ConvertedVideo:
    """A video as small uint8 chunks, so that no process copies all of it, and the converter that produces them."""

    chunks: Iterator[Frames]
    pixels: PixelConverter


def score_in_child(request: Request, videos: Sequence[ConvertedVideo]) -> dict[str, float]:
    """Store and score videos in a child process, and return the mean scores of their step.

    Raises:
        BenchError: the child process raised it, or ended without a reply.
        MetricError: the child process raised it. See `_rebuild_error`.
    """
    with TemporaryDirectory(prefix="longvideo-bench-monitor-") as folder:
        reply_path = Path(folder, "reply.json")
        output_path = Path(folder, "output.txt")
        command = [sys.executable, "-P", "-c", _BOOTSTRAP, str(PACKAGE_ROOT), str(reply_path), *map(str, sys.path)]
        with output_path.open("wb") as output:
            child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output, stderr=output)  # noqa: S603
        assert child.stdin is not None
        try:
            with suppress(BrokenPipeError):  # The child stopped reading; its reply contains the reason.
                _send(child.stdin, request, videos)
            child.wait()
        except Exception:
            child.communicate()  # Closing its input lets the child delete the unfinished video.
            raise
        finally:
            child.kill()
            child.communicate()
        printed = output_path.read_text(errors="replace").rstrip()
        if printed:
            log_message(printed)
        if not reply_path.exists():
            raise errors.BenchError(
                f"step {request.step}: the scoring process ended with exit code {child.returncode} (-9 usually means "
                "out of memory). See its output above, and log the step again."
            )
        reply = msgspec.json.decode(reply_path.read_bytes(), type=Reply)
    if reply.error:
        raise _rebuild_error(reply)
    return reply.means


def _send(stream: IO[bytes], request: Request, videos: Sequence[ConvertedVideo]) -> None:
    stream.write(json.dumps(asdict(request)).encode() + b"\n")
    for video in videos:
        for chunk in video.chunks:
            write_array(stream, chunk)
        end_video(stream, has_nonfinite=video.pixels.has_nonfinite)
    stream.flush()


def convert_videos(frames: object, layout: str, value_range: tuple[float, float] | None) -> list[ConvertedVideo]:
    """Return each video in `frames`, to be converted while it is sent."""
    conversion = _load_conversion()

    def convert(video: object, pixels: PixelConverter) -> Iterator[Frames]:
        with _raising_video_errors():
            yield from conversion.convert_video(video, pixels, layout)

    def warn(message: str) -> None:
        log_message(f"warning: {message}")

    with _raising_video_errors():
        videos = conversion.split_batch(frames)
        shared_range = conversion.detect_batch_range(frames, warn) if value_range is None else value_range
        converted = []
        for video in videos:
            pixels = conversion.PixelConverter(shared_range, allow_nonfinite=True, warn=warn)
            converted.append(ConvertedVideo(convert(video, pixels), pixels))
    return converted


@cache
def _load_conversion() -> ModuleType:
    """Load `metrics.conversion` by path, because the name `metrics` may belong to the training repository."""
    spec = spec_from_file_location("longvideo_bench_conversion", PACKAGE_ROOT / "metrics" / "conversion.py")
    assert spec is not None
    assert spec.loader is not None
    module = module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


@contextmanager
def _raising_video_errors() -> Iterator[None]:
    try:
        yield
    except _load_conversion().FramesError as error:
        raise _rebuild_error(Reply(error="VideoError", arguments=(error.reason, str(error)))) from None


def _rebuild_error(reply: Reply) -> Exception:
    """Return the error that a reply names. A MetricError becomes a ConfigError if `metrics` is the user's package."""
    error_class: type[Exception] | None = getattr(errors, reply.error, None)
    if error_class is not None:
        return error_class(*reply.arguments)
    if find_shadowing_file("metrics"):
        return errors.ConfigError(reply.arguments[-1])
    import metrics.errors

    metric_error: Exception = getattr(metrics.errors, reply.error)(*reply.arguments)
    return metric_error
