"""Measure the time of scoring, relative to plain programs that compute the same values.

The first table compares CLIP with a batched open_clip loop, SCuts with PySceneDetect, and MAWE with a torchvision loop,
each with one thread. It uses the first of `--videos`, or a synthetic video of 30 s. CLIP and SCuts are timed as whole
processes, and MAWE per frame pair. Run `python -m bench fetch clip` first. Without `--flow-weights`, RAFT gets random
weights, which take the same time.

With `--videos`, a second table compares `score --profile gate --no-cache` with a PyAV decoding loop, and with FFmpeg's
comparable filters if it is installed. If DINOv2 has been fetched, the gate is also timed with it.

`--cores` instead compares the wall-clock time of MAWE on one core and on several, which needs an idle machine. With
`--busy`, `score` is timed alone and beside two busy processes.

`--device cuda` instead measures the wall-clock time on an idle GPU: of MAWE per frame pair, and of `score` on all
`--videos` with Table 1's metrics and with `vbench-long-quality`. The commands' peers are timed on the first video and
scaled, so give videos of one size. All networks but RAFT get random weights, which need 3 GB of temporary disk space.

The measurements take turns, so that a busy machine slows all of them alike. Compare ratios between machines, not times.
`OPENBLAS_CORETYPE` can keep NumPy from using AVX-512, which slows MAWE, so unset it for this command.

Example:
    $ python -m bench.studies.speed
    $ python -m bench.studies.speed --videos a.mp4 b.mp4
    $ python -m bench.studies.speed --videos a.mp4 --flow-weights raft-sintel.pth --frames 5 --cores 2
    $ python -m bench.studies.speed --videos a.mp4 --flow-weights raft-sintel.pth --busy mawe_fast
    $ python -m bench.studies.speed --videos videos/*/*.mp4 --flow-weights raft-sintel.pth --device cuda
"""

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
from typing import NamedTuple

import cv2
import numpy as np
import pandas as pd
import torch
from torchvision.models.optical_flow import RAFT, raft_large

from bench.api import load
from bench.validation.invariances import write_h264
from bench.validation.templating import markdown_table
from metrics import Frames, read_frames
from metrics.features.clip import ClipSettings
from metrics.features.hub_models import find_model_folder
from metrics.features.openai_clip import OPENAI_CLIP_CHECKPOINTS
from metrics.flow.raft import load_pretrained_raft
from metrics.flow.resizing import resize_frames
from metrics.flow.warping import pair_numbers
from metrics.motion.mawe import Mawe, MaweScript
from metrics.runtime.threads import count_cores
from metrics.stability.variants import DINOV2

SYNTHETIC_SHAPE = (480, 480, 832)
"""The frames, height and width of the synthetic video: as many as in 30 s of a typical model at 16 fps."""

PROMPT = "a person plays the piano"

FLOW_SIDE = 720
"""Side length in pixels of the square frames on which MAWE estimates optical flow."""

PYAV_BASELINE = "PyAV: decode and convert to RGB"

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

SCENEDETECT_PROGRAM = """
import sys
from scenedetect import AdaptiveDetector, detect

print(len(detect(sys.argv[1], AdaptiveDetector(), start_in_scene=True)) - 1)
"""

OPEN_CLIP_PROGRAM = """
import sys
from itertools import islice
import av, open_clip, torch

path, prompt, name, checkpoint = sys.argv[1:]
model, _, transform = open_clip.create_model_and_transforms(name, pretrained=checkpoint)
model.eval()
cosines = []
with torch.inference_mode(), av.open(path) as container:
    text = model.encode_text(open_clip.get_tokenizer(name)([prompt]), normalize=True)[0]
    images = (transform(frame.to_image()) for frame in container.decode(video=0))
    while batch := list(islice(images, 16)):
        cosines.append(model.encode_image(torch.stack(batch), normalize=True) @ text)
print(100 * torch.cat(cosines).mean().item())
"""

BUSY_LOOP = "import os\nparent = os.getppid()\nwhile os.getppid() == parent: pass"
"""A program that keeps one core busy for as long as its parent lives."""

ONE_THREAD = {"OMP_NUM_THREADS": "1", "MKL_NUM_THREADS": "1"}

Command = Sequence[str]


class Measurement(NamedTuple):
    """The CPU time of a program, and the score that it computed."""

    seconds: float
    value: float | None


Program = Callable[[], Measurement]


def moving_texture(num_frames: int, height: int, width: int) -> Frames:
    """Return a video [T, H, W, 3] of a smooth texture that moves by two pixels per frame."""
    noise = np.random.default_rng(0).integers(0, 256, (height, width + 2 * num_frames, 3), np.uint8)
    texture = cv2.normalize(cv2.GaussianBlur(noise, (0, 0), 4), None, 0, 255, cv2.NORM_MINMAX)
    return np.stack([texture[:, 2 * i : 2 * i + width] for i in range(num_frames)])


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


def measure_call(call: Callable[[], float | None], pairs: int) -> Measurement:
    """Return the CPU time per frame pair of a function that computes MAWE."""
    start = time.process_time()
    value = call()
    return Measurement((time.process_time() - start) / pairs, value)


def measure_score(video: Path, metric: str) -> Measurement:
    """Run `score` with one metric and one thread."""
    with tempfile.TemporaryDirectory() as scratch:
        options = ["--metrics", metric, "--prompts", PROMPT, "--set", "run.threads=1", "--no-cache", "--out", scratch]
        seconds, _ = run_command([sys.executable, "-m", "bench", "score", str(video), *options], ONE_THREAD)
        return Measurement(seconds, float(load(scratch)["value"].item()))


def measure_program(source: str, *arguments: object) -> Measurement:
    """Run a Python program that prints a score, with one thread."""
    seconds, output = run_command([sys.executable, "-c", source, *map(str, arguments)], ONE_THREAD)
    return Measurement(seconds, float(output))


def list_peers(video: Path, flow_weights: str, flow_frames: int) -> dict[str, tuple[Program, Program]]:
    """Return our program and its peer for each comparison. CLIP is left out unless it has been fetched."""
    peers: dict[str, tuple[Program, Program]] = {}
    if checkpoint := OPENAI_CLIP_CHECKPOINTS[ClipSettings.model].find():
        peers["CLIP against open_clip, whole command"] = (
            lambda: measure_score(video, "clip"),
            lambda: measure_program(OPEN_CLIP_PROGRAM, video, PROMPT, ClipSettings.model, checkpoint),
        )
    else:
        print("note: CLIP is not measured. Run `python -m bench fetch clip`.", file=sys.stderr)
    peers["SCuts against PySceneDetect, whole command"] = (
        lambda: measure_score(video, "scuts"),
        lambda: measure_program(SCENEDETECT_PROGRAM, video),
    )
    frames = next(read_frames(video, chunk=flow_frames))
    model = load_pretrained_raft("raft_large", flow_weights)
    peers["MAWE against torchvision, per frame pair"] = (
        lambda: measure_call(prepare_mawe(frames, flow_weights, FLOW_SIDE), len(frames) - 1),
        lambda: measure_call(lambda: compute_mawe_with_torchvision(model, frames, FLOW_SIDE), len(frames) - 1),
    )
    return peers


def compare_peers(peers: Mapping[str, tuple[Program, Program]], rounds: int) -> pd.DataFrame:
    """Return the median CPU time and the score of our programs and their peers, and how many times as fast ours are."""
    torch.set_num_threads(1)
    cv2.setNumThreads(1)
    columns = ["comparison", "our CPU s", "our score", "peer's CPU s", "peer's score"]
    rows = [(name, *ours(), *peer()) for name, (ours, peer) in peers.items() for _ in range(rounds)]
    table = pd.DataFrame(rows, columns=columns).groupby("comparison", sort=False).median()
    return table.assign(speedup=table["peer's CPU s"] / table["our CPU s"])


def save_random_raft(path: Path) -> str:
    """Write a checkpoint of the large RAFT with random weights, and return its path."""
    torch.manual_seed(0)
    torch.save(raft_large().state_dict(), path)
    return str(path)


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


def run_command(command: Command, variables: Mapping[str, str]) -> tuple[float, str]:
    """Run a command with more environment variables. Return its CPU time, with that of its children, and its output."""
    before = os.times()
    result = subprocess.run(  # noqa: S603
        command,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        errors="replace",
        check=False,
        env={**os.environ, **variables},
    )
    after = os.times()
    if result.returncode:
        raise SystemExit(f"error: {command[0]} exited with code {result.returncode}:\n{result.stderr}")
    return after.children_user - before.children_user + after.children_system - before.children_system, result.stdout


def measure_cpu_seconds(command: Command) -> float:
    """Return the user and system CPU time of a command, including start-up and worker processes."""
    return run_command(command, {})[0]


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
        for label, count in (("alone", 0), ("beside two busy processes", 2)):
            with tempfile.TemporaryDirectory() as scratch, busy_processes(count):
                command = [sys.executable, "-m", "bench", "score", "--no-cache", "--out", f"{scratch}/run", *arguments]
                seconds[label] = measure_cpu_seconds(command)
        measurements.append(seconds)
    medians = pd.DataFrame(measurements).median()
    return pd.DataFrame({"CPU seconds": medians, "× alone": medians / medians["alone"]}).rename_axis("score")


def print_gpu_tables(videos: Sequence[Path], flow_weights: str, device: str) -> None:
    """Print each comparison on a GPU as soon as it is measured."""
    from bench.studies.gpu_speed.comparisons import compare_all
    from bench.studies.gpu_speed.random_weights import write_weights

    one_gpu = str(torch.device("cuda", torch.device(device).index or 0))  # Plain "cuda" would give `score` all GPUs.
    print(f"{torch.cuda.get_device_name(one_gpu)}, {count_cores()} cores, PyTorch {torch.__version__}")
    with tempfile.TemporaryDirectory() as scratch:
        settings = write_weights(Path(scratch), flow_weights or save_random_raft(Path(scratch, "raft.pth")))
        for table in compare_all(videos, settings, one_gpu, FLOW_SIDE):
            print("\n" + markdown_table(table, ".3g"), flush=True)


def main() -> None:
    """Print the measurements as Markdown tables."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--videos", type=Path, nargs="+", help="video files (default: a synthetic video)")
    parser.add_argument("--flow-weights", default="", help="a RAFT checkpoint")
    parser.add_argument("--frames", type=int, default=5, help="frames on which MAWE is timed (default: 5)")
    parser.add_argument("--cores", type=int, help="compare MAWE on one core and on this many")
    parser.add_argument("--busy", metavar="A,B", help="metrics to time on --videos beside two busy processes")
    parser.add_argument("--device", default="cpu", help="cuda compares scoring on a GPU with its peers")
    parser.add_argument("--rounds", type=int, default=3, help="repetitions (default: 3)")
    options = parser.parse_args()
    if options.frames < 2:
        parser.error("--frames must be at least 2")
    if options.device != "cpu":
        if not options.device.startswith("cuda") or not torch.cuda.is_available():
            parser.error(f"--device {options.device}: this measurement needs an NVIDIA GPU. Omit it to measure the CPU")
        if not options.videos:
            parser.error("--device needs --videos")
        print_gpu_tables(options.videos, options.flow_weights, options.device)
        return
    if options.busy:
        if not options.videos:
            parser.error("--busy needs --videos")
        arguments = [*map(str, options.videos), "--metrics", options.busy, "--flow-weights", options.flow_weights]
        print(markdown_table(compare_loads(arguments, options.rounds), ".2f"))
        return
    with tempfile.TemporaryDirectory() as scratch:
        video = options.videos[0] if options.videos else Path(scratch, "video.mp4")
        if not options.videos:
            write_h264(video, moving_texture(*SYNTHETIC_SHAPE))
        weights = options.flow_weights or save_random_raft(Path(scratch, "raft.pth"))
        if options.cores:
            frames = next(read_frames(video, chunk=options.frames))
            print(markdown_table(compare_cores(frames, weights, options.rounds, options.cores), ".6f"))
            return
        print(markdown_table(compare_peers(list_peers(video, weights, options.frames), options.rounds), ".4g"))
    if options.videos:
        print("\n" + markdown_table(compare_programs(options.videos, options.rounds), ".2f"))


if __name__ == "__main__":
    main()
