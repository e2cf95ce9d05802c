"""Measure the CPU time of scoring, relative to a plain PyAV decoding loop or a plain torchvision loop.

With `--videos`, whole processes are compared on real videos: `score --profile gate --no-cache`, the PyAV loop and
FFmpeg with comparable filters, if installed. If DINOv2 has been fetched, the gate is also timed with it. With
`--flow-weights` too, MAWE is compared with a torchvision loop on the first frames of the first video. Adding
`--cores` compares its wall-clock time on one core and on several instead, which needs an idle machine. With `--busy`,
`score` is timed alone and beside two busy processes. Without videos, single steps are timed on synthetic frames.

The measurements take turns, so that a busy machine slows all of them alike. Compare ratios between machines, not times.

Example:
    $ python -m bench.studies.speed --videos a.mp4 b.mp4
    $ python -m bench.studies.speed --videos a.mp4 --flow-weights raft-sintel.pth --frames 6
    $ python -m bench.studies.speed --videos a.mp4 --flow-weights raft-sintel.pth --frames 5 --cores 2
    $ python -m bench.studies.speed --videos a.mp4 --flow-weights raft-sintel.pth --busy mawe_fast
    $ python -m bench.studies.speed
"""

from __future__ import annotations

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from itertools import pairwise
from pathlib import Path
from statistics import fmean

import av
import cv2
import numpy as np
import pandas as pd
import torch
from PIL import Image
from torchvision.models.optical_flow import RAFT

from bench.validation.invariances import write_h264
from bench.validation.markdown import markdown_table
from metrics import Frames, read_frames, score
from metrics.features.frame_statistics import FrameStatistics
from metrics.features.hub_models import find_model_folder
from metrics.flow.raft import load_pretrained_raft
from metrics.flow.resizing import resize_frames
from metrics.flow.warping import pair_numbers
from metrics.motion.mawe import Mawe, MaweScript
from metrics.stability.variants import DINOV2

SIZES = ((480, 832), (720, 1280))
"""Height and width of the synthetic videos, in pixels."""

FLOW_SIDE = 720
"""Side length in pixels of the square frames on which MAWE estimates optical flow."""

PYAV_BASELINE = "PyAV: decode and convert to RGB"

TORCHVISION_BASELINE = "torchvision, pair by pair"

PIXEL_METRICS = ("scuts", "exposure", "flickering", "collapse", "repetition")

GATE = "score --profile gate --no-cache"

DINOV2_OPTIONS = (
    f"--set=metrics.degradation.model={DINOV2}",
    "--metrics=scuts,stillness,exposure,collapse,degradation,stagnation,stable_time,subject_drift",
)
"""The options that add DINOv2 to the metrics of the gate profile."""

FFMPEG_FILTERS = "scdet,freezedetect,signalstats,blurdetect"
"""FFmpeg's filters for cuts, freezes, exposure and blur: the closest counterpart of the gate profile."""

DECODING_LOOP = """
import sys
import av

for path in sys.argv[1:]:
    with av.open(path) as container:
        for frame in container.decode(video=0):
            frame.to_ndarray(format="rgb24")
"""

BUSY_LOOP = "import os\nparent = os.getppid()\nwhile os.getppid() == parent: pass"
"""A program that keeps one core busy for as long as its parent lives."""

Command = Sequence[str]


def moving_texture(num_frames: int, height: int, width: int) -> Frames:
    """Return a video [T, H, W, 3] of a smooth texture that moves by two pixels per frame."""
    noise = np.random.default_rng(0).integers(0, 256, (height, width + 2 * num_frames, 3), np.uint8)
    texture = cv2.normalize(cv2.GaussianBlur(noise, (0, 0), 4), None, 0, 255, cv2.NORM_MINMAX)
    return np.stack([texture[:, 2 * i : 2 * i + width] for i in range(num_frames)])


def build_steps(path: Path, frames: Frames) -> Mapping[str, Callable[[], object]]:
    """Return the processing steps to time, by name."""
    from open_clip.transform import PreprocessCfg, image_transform_v2

    clip_transform = image_transform_v2(PreprocessCfg(), is_train=False)
    return {
        "PyAV: decode alone": lambda: decode_with_pyav(path, convert=False),
        PYAV_BASELINE: lambda: decode_with_pyav(path, convert=True),
        "read_frames: the same, exact colours": lambda: list(read_frames(path)),
        "resize for MAWE": lambda: resize_frames(frames, FLOW_SIDE),
        "resize for CLIP": lambda: [clip_transform(Image.fromarray(frame)) for frame in frames],
        "frame statistics, all": lambda: FrameStatistics().begin("").update(frames),
        "frame statistics, difference alone": lambda: FrameStatistics("difference").begin("").update(frames),
        "read, and all metrics without networks": lambda: score(path, metrics=PIXEL_METRICS),
    }


def decode_with_pyav(path: Path, *, convert: bool) -> None:
    """Decode a video with a plain single-threaded PyAV loop, optionally converting the frames to RGB."""
    with av.open(str(path)) as container:
        stream = container.streams.video[0]
        stream.codec_context.thread_count = 1
        for frame in container.decode(stream):
            if convert:
                frame.to_ndarray(format="rgb24")


def measure_best_times(calls: Mapping[str, Callable[[], object]], rounds: int) -> pd.Series[float]:
    """Return the minimum CPU time of each call. The calls alternate for `rounds` rounds plus one warm-up round."""
    best = dict.fromkeys(calls, float("inf"))
    for _ in range(rounds + 1):
        for name, call in calls.items():
            start = time.process_time()
            call()
            best[name] = min(best[name], time.process_time() - start)
    return pd.Series(best)


def compare_steps(num_frames: int, rounds: int) -> pd.DataFrame:
    """Return the CPU time per frame of each processing step, with one thread, at each of `SIZES`."""
    torch.set_num_threads(1)
    cv2.setNumThreads(1)
    table = pd.DataFrame()
    for height, width in SIZES:
        with tempfile.TemporaryDirectory() as scratch:
            frames, path = moving_texture(num_frames, height, width), Path(scratch, "video.mp4")
            write_h264(path, frames)
            seconds = measure_best_times(build_steps(path, frames), rounds)
        table[f"{width}×{height}, ms a frame"] = 1000 * seconds / num_frames
        table[f"{width}×{height}, × PyAV's reading"] = seconds / seconds[PYAV_BASELINE]
    return table.rename_axis("step")


def compute_mawe_with_torchvision(model: RAFT, frames: Frames, size: int) -> float:
    """Return MAWE from a plain loop that calls torchvision's RAFT once per frame pair, as the official script does."""
    ratios = []
    for left, right in pairwise(torch.split(resize_frames(frames, size).contiguous(), 1)):
        with torch.inference_mode():
            flow = model(left / 127.5 - 1, right / 127.5 - 1)[-1]
        numbers = pair_numbers(left, right, flow)
        ratios.append(float(numbers.warp_error / (Mawe.coeff * numbers.motion)))
    return fmean(ratios)


def prepare_mawe(frames: Frames, weights: str, size: int) -> Callable[[], float | None]:
    """Return a function that gives the script's MAWE of the frames. Time it once: a second call reuses the flow."""
    metric = MaweScript(flow_weights=weights, size=size)

    def compute_mawe(video: Frames = frames) -> float | None:
        accumulator = metric.begin("", fps=1.0)
        accumulator.update(video)
        return accumulator.compute().value

    compute_mawe(moving_texture(2, size, size))  # The first pair also transforms the network's filters.
    return compute_mawe


def compare_cores(frames: Frames, weights: str, rounds: int, cores: int, size: int = FLOW_SIDE) -> pd.DataFrame:
    """Return the value and the best wall-clock time per frame pair of `mawe`, with one thread and with several."""
    rows = []
    for threads in [1, cores] * rounds:
        torch.set_num_threads(threads)
        compute_mawe = prepare_mawe(frames, weights, size)
        start = time.perf_counter()
        value = compute_mawe()
        rows.append((threads, value, (time.perf_counter() - start) / (len(frames) - 1)))
    table = pd.DataFrame(rows, columns=["threads", "MAWE", "s per pair"]).groupby("threads").min()
    seconds = table["s per pair"]
    return table.assign(speedup=seconds[1] / seconds)


def compare_mawe(frames: Frames, weights: str, rounds: int, size: int = FLOW_SIDE) -> pd.DataFrame:
    """Return the value and the best CPU time per frame pair of `mawe` and of a torchvision loop, with one thread."""
    torch.set_num_threads(1)
    cv2.setNumThreads(1)
    model = load_pretrained_raft("raft_large", weights)
    rows = []
    for _ in range(rounds):
        calls = {
            TORCHVISION_BASELINE: lambda: compute_mawe_with_torchvision(model, frames, size),
            "mawe": prepare_mawe(frames, weights, size),
        }
        for name, call in calls.items():
            start = time.process_time()
            value = call()
            rows.append((name, value, (time.process_time() - start) / (len(frames) - 1)))
    table = pd.DataFrame(rows, columns=["program", "MAWE", "CPU s per pair"]).groupby("program", sort=False).min()
    seconds = table["CPU s per pair"]
    return table.assign(speedup=seconds[TORCHVISION_BASELINE] / seconds)


def build_commands(videos: Sequence[Path], out: Path) -> dict[str, list[Command]]:
    """Returns, for each program, the commands that process all videos. The gate writes its results to `out`."""
    paths = [str(video.absolute()) for video in videos]
    commands: dict[str, list[Command]] = {
        PYAV_BASELINE: [[sys.executable, "-c", DECODING_LOOP, *paths]],
        GATE: [[sys.executable, "-m", "bench", *GATE.split(), "--out", str(out), *paths]],
    }
    if find_model_folder(DINOV2) is not None:
        with_dinov2 = [*GATE.split(), *DINOV2_OPTIONS, "--out", f"{out}-dinov2"]
        commands["the same with DINOv2 and subject_drift"] = [[sys.executable, "-m", "bench", *with_dinov2, *paths]]
    if ffmpeg := shutil.which("ffmpeg"):
        commands[f"ffmpeg -vf {FFMPEG_FILTERS}"] = [
            [ffmpeg, "-nostdin", "-v", "error", "-i", path, "-an", "-vf", FFMPEG_FILTERS, "-f", "null", "-"]
            for path in paths
        ]
    return commands


def measure_cpu_seconds(command: Command) -> float:
    """Run a command and return its user and system CPU time, including start-up and worker processes."""
    before = os.times()
    result = subprocess.run(  # noqa: S603
        command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", check=False
    )
    after = os.times()
    if result.returncode:
        raise SystemExit(f"error: {command[0]} exited with code {result.returncode}:\n{result.stderr}")
    return after.children_user - before.children_user + after.children_system - before.children_system


def compare_programs(videos: Sequence[Path], rounds: int) -> pd.DataFrame:
    """Return the median CPU time of each program over several rounds, and its ratio to the PyAV loop."""
    measurements = []
    for _ in range(rounds):
        with tempfile.TemporaryDirectory() as scratch:
            programs = build_commands(videos, Path(scratch, "run"))
            measurements.append({name: sum(map(measure_cpu_seconds, lines)) for name, lines in programs.items()})
    seconds = pd.DataFrame(measurements).median()
    return pd.DataFrame({"CPU seconds": seconds, "× PyAV's reading": seconds / seconds[PYAV_BASELINE]}).rename_axis(
        "program"
    )


@contextmanager
def busy_processes(count: int) -> Iterator[None]:
    """Keep `count` cores busy inside the block."""
    with ExitStack() as stack:
        for _ in range(count):
            process = stack.enter_context(subprocess.Popen([sys.executable, "-c", BUSY_LOOP]))  # noqa: S603
            stack.callback(process.kill)
        yield


def compare_loads(arguments: Sequence[str], rounds: int) -> pd.DataFrame:
    """Return the median CPU time of `score` with these arguments, alone and beside two busy processes."""
    measurements = []
    for _ in range(rounds):
        seconds = {}
        for load, count in (("alone", 0), ("beside two busy processes", 2)):
            with tempfile.TemporaryDirectory() as scratch, busy_processes(count):
                command = [sys.executable, "-m", "bench", "score", "--no-cache", "--out", f"{scratch}/run", *arguments]
                seconds[load] = measure_cpu_seconds(command)
        measurements.append(seconds)
    medians = pd.DataFrame(measurements).median()
    return pd.DataFrame({"CPU seconds": medians, "× alone": medians / medians["alone"]}).rename_axis("score")


def main() -> None:
    """Print the measurements as a Markdown table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--videos", type=Path, nargs="+", help="video files on which whole programs are compared")
    parser.add_argument("--flow-weights", help="a RAFT checkpoint; times MAWE on the first of --videos")
    parser.add_argument("--frames", type=int, default=16, help="length of the synthetic videos, or frames for MAWE")
    parser.add_argument("--cores", type=int, help="with --flow-weights: compare MAWE on one core and on this many")
    parser.add_argument("--busy", metavar="A,B", help="metrics to time on --videos beside two busy processes")
    parser.add_argument("--rounds", type=int, help="repetitions (default: 3 with --videos, otherwise 10)")
    options = parser.parse_args()
    if options.busy:
        if not options.videos:
            parser.error("--busy needs --videos")
        arguments = [*map(str, options.videos), "--metrics", options.busy, "--flow-weights", options.flow_weights or ""]
        print(markdown_table(compare_loads(arguments, options.rounds or 3), ".2f"))
        return
    if options.flow_weights:
        if not options.videos or options.frames < 2:
            parser.error("--flow-weights needs --videos, and --frames of at least 2")
        frames = next(read_frames(options.videos[0], chunk=options.frames))
        if options.cores:
            table = compare_cores(frames, options.flow_weights, options.rounds or 3, options.cores)
        else:
            table = compare_mawe(frames, options.flow_weights, options.rounds or 3)
        print(markdown_table(table, ".6f"))
        return
    if options.videos:
        table = compare_programs(options.videos, options.rounds or 3)
    else:
        table = compare_steps(options.frames, options.rounds or 10)
    print(markdown_table(table, ".2f"))


if __name__ == "__main__":
    main()
