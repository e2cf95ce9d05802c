"""Time scoring on a GPU beside its peers, and compare the scores of a few frames with those of the CPU."""

import gc
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import av
import pandas as pd
import torch

from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.studies.gpu_speed import peers
from metrics import Frames, read_frames
from metrics.flow.raft import load_pretrained_raft
from metrics.motion.mawe import MaweScript
from metrics.scoring import VideoScorer

TIMED_FRAMES, CHECKED_FRAMES = 65, 3
"""The frames on which MAWE is timed per pair, and those whose scores are compared with the CPU's."""

POLLING_SECONDS = 0.2

PROMPT = "a person plays the piano"


class Row(NamedTuple):
    """One program's time, its peak GPU memory, and the largest relative difference of its scores from the CPU's."""

    program: str
    seconds: float
    gigabytes: float
    difference: float = float("nan")


def measure_call(call: Callable[[], object], device: str) -> tuple[float, float]:
    """Return the seconds of a call that waits for its results, and the peak gigabytes of its tensors."""
    torch.cuda.reset_peak_memory_stats(device)
    start = time.perf_counter()
    call()
    return time.perf_counter() - start, torch.cuda.max_memory_allocated(device) / 1e9


def measure_command(arguments: Sequence[str], device: str) -> tuple[float, float]:
    """Return the seconds of `score`, with its start-up, and the peak gigabytes that its processes take from the GPU."""
    gc.collect()
    torch.cuda.empty_cache()
    free_bytes = [torch.cuda.mem_get_info(device)[0]]
    with tempfile.TemporaryDirectory() as scratch, ThreadPoolExecutor(1) as executor:
        command = [sys.executable, "-m", "bench", "score", *arguments, "--no-cache", "--out", f"{scratch}/scores"]
        start = time.perf_counter()
        process = executor.submit(subprocess.run, command, capture_output=True, text=True, check=False)
        while wait([process], POLLING_SECONDS).not_done:
            free_bytes.append(torch.cuda.mem_get_info(device)[0])
        seconds = time.perf_counter() - start
    print(process.result().stderr, end="", file=sys.stderr)
    if process.result().returncode:
        raise SystemExit(f"error: `score` exited with code {process.result().returncode}")
    return seconds, (free_bytes[0] - min(free_bytes)) / 1e9


def score_frames(metrics: Sequence[Any], frames: Frames) -> pd.Series:
    """Return the value of each metric. The frame rate makes the frames one clip, whose pairs all count."""
    scorer = VideoScorer({metric.info.name: metric for metric in metrics}, PROMPT, fps=8.0)
    scorer.read(frames[start : start + 16] for start in range(0, len(frames), 16))
    scores = scorer.compute()
    for name, score in scores.items():
        if score.value is None:
            print(f"warning: {name} has no score to compare: {score.reason}", file=sys.stderr)
    return pd.Series({name: score.value for name, score in scores.items()}, dtype=float)


def compare_mawe(video: Path, weights: str, device: str, size: int) -> Iterator[Row]:
    """Yield the time per frame pair of our MAWE, and of torchvision's RAFT in a loop and in batches."""
    frames = next(read_frames(video, chunk=CHECKED_FRAMES))
    timed = peers.decode(video)[:TIMED_FRAMES]
    metric = MaweScript(flow_weights=weights, size=size)
    expected = score_frames([metric], frames).item()
    on_gpu = replace(metric, device=device)
    model = load_pretrained_raft("raft_large", weights).to(device).eval()
    programs: dict[str, Callable[[Frames], float]] = {
        "Ours": lambda frames: float(score_frames([on_gpu], frames).item()),
        "torchvision in a loop": partial(peers.compute_mawe, model, size=size, device=device, batch=1),
        "torchvision in batches of 8": partial(peers.compute_mawe, model, size=size, device=device, batch=8),
    }
    for name, program in programs.items():
        difference = abs(program(frames) / expected - 1)
        program(timed[:17])  # Warm up with full batches.
        seconds, gigabytes = measure_call(partial(program, timed), device)
        yield Row(name, seconds / (len(timed) - 1), gigabytes, difference)


def compare_command(
    profile: str, names: Sequence[str], videos: Sequence[Path], settings: peers.Settings, device: str
) -> Row:
    """Return the measurements of `score` with some metrics of a profile."""
    chosen = {name: settings.get(name, {}) for name in names}
    sections, plugins = load_profile(profile).metrics, find_plugins().metrics
    on_cpu = [plugins[name].cls(**{**sections.get(name, {}), **own}) for name, own in chosen.items() if own]
    frames = next(read_frames(videos[0], chunk=CHECKED_FRAMES))
    expected = score_frames(on_cpu, frames)
    differences = (score_frames([replace(metric, device=device) for metric in on_cpu], frames) - expected).abs()
    options = [f"--set=metrics.{name}.{key}={value}" for name, own in chosen.items() for key, value in own.items()]
    options += ["--profile", profile, "--metrics", ",".join(names), "--device", device]
    with tempfile.TemporaryDirectory() as scratch:
        manifest = Path(scratch, "videos.csv")
        rows = [(video.absolute(), "model", f"{PROMPT} {index}") for index, video in enumerate(videos)]
        pd.DataFrame(rows, columns=["path", "method", "prompt"]).to_csv(manifest, index=False)
        measured = measure_command(["--manifest", str(manifest), *options], device)
    return Row("Ours", *measured, (differences / expected.abs().clip(lower=sys.float_info.min)).max(skipna=False))


def extrapolate_peer(name: str, program: peers.Program, videos: Sequence[Path], device: str) -> Row:
    """Time a peer on the first video, without its start-up, and scale the time to the frames of all videos."""
    with tempfile.TemporaryDirectory() as scratch:
        peers.write_clip(warm_up := Path(scratch, "warm-up.mp4"), next(read_frames(videos[0])), 8)
        program(warm_up)
    seconds, gigabytes = measure_call(partial(program, videos[0]), device)
    counts = list(map(_count_frames, videos))
    return Row(name, seconds * sum(counts) / counts[0], gigabytes)


def _count_frames(video: Path) -> int:
    with av.open(str(video)) as container:
        return sum(packet.size > 0 for packet in container.demux(video=0))


def compare_all(videos: Sequence[Path], settings: peers.Settings, device: str, size: int) -> Iterator[pd.DataFrame]:
    """Yield one table for each comparison."""
    yield _tabulate(
        "MAWE, per frame pair", list(compare_mawe(videos[0], settings["mawe"]["flow_weights"], device, size))
    )
    settings = {**settings, "mawe": {**settings["mawe"], "size": size}}
    rows = [extrapolate_peer("Three programs", peers.load_table_1(settings, device, size), videos, device)]
    rows.insert(0, compare_command("paper", ["mawe", "scuts", "clip"], videos, settings, device))
    yield _tabulate(f"Table 1's metrics, {len(videos)} videos", rows)
    rows = [extrapolate_peer("VBench-Long's program", peers.load_vbench_long(settings, device), videos, device)]
    profile = "vbench-long-quality"
    rows.insert(0, compare_command(profile, load_profile(profile).run.metrics, videos, settings, device))
    yield _tabulate(f"{profile}, {len(videos)} videos", rows)


def _tabulate(title: str, rows: Sequence[Row]) -> pd.DataFrame:
    table = pd.DataFrame(rows, columns=[title, "seconds", "peak GB", "difference from the CPU"]).set_index(title)
    return table.assign(**{"× ours": table["seconds"] / rows[0].seconds})
