"""Measure how well the faults that a model shows under different prompts are found.

python -m bench.studies.model_events false-findings RESULTS...
python -m bench.studies.model_events periods RESULTS
python -m bench.studies.model_events smallest VIDEO...
"""

import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import av
import click
import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from bench._system.console import print_output
from bench.analysis.loader import load_results
from bench.analysis.model_events.model_videos import Video, collect_videos
from bench.analysis.model_events.pooling import group_videos, pool_events
from bench.analysis.results import Results
from bench.report_content.sentences.event_descriptions import name_event
from bench.store.bundles import open_records
from bench.studies.repeats.encodings import ORIGINAL, Encoding, write_encoding
from metrics.files import score_file
from metrics.motion.stillness import Stillness
from metrics.registry import resolve_metrics

PROMPT_COUNTS = (4, 8, 13)
FPS = 16
NUM_FRAMES = 272
PERIOD = 81
FIRST_JOIN = 60

TIMES = np.arange(NUM_FRAMES)
JOINS_PASSED = (TIMES - FIRST_JOIN) // PERIOD + 1
SINCE_JOIN = np.where(JOINS_PASSED > 0, (TIMES - FIRST_JOIN) % PERIOD, PERIOD)

Clip = NDArray[np.float32]


def _blend(first: Clip, second: Clip, weights: NDArray[np.float64]) -> Clip:
    blended: Clip = first + (second - first) * weights.astype(np.float32)[:, None, None, None]
    return blended


def _resample(clip: Clip, times: NDArray[np.float64]) -> Clip:
    weights = times % 1
    return _blend(clip[times.astype(int)], clip[times.astype(int) + 1], weights)


def _pause(clip: Clip, num_frames: float) -> Clip:
    return _resample(clip, np.cumsum(np.where(num_frames > SINCE_JOIN, 0.05, 1.0)))


def _slow_down(clip: Clip, factor: float) -> Clip:
    return _resample(clip, np.cumsum(np.where(SINCE_JOIN < FPS, 1 / factor, 1.0)))


def _skip(clip: Clip, num_frames: float) -> Clip:
    return _resample(clip, TIMES + num_frames * JOINS_PASSED.astype(float))


def _cross_fade(clip: Clip, num_frames: float) -> Clip:
    weights = np.minimum(1, (SINCE_JOIN + 1) / (num_frames + 1))
    previous = clip[TIMES + int(num_frames) * np.maximum(0, JOINS_PASSED - 1)]
    return _blend(previous, _skip(clip, num_frames), weights)


def _raise_contrast(clip: Clip, percent: float) -> Clip:
    gains = ((1 + percent / 100) ** JOINS_PASSED).astype(np.float32)[:, None, None, None]
    gray = np.float32(clip[0].mean())
    raised: Clip = (clip[TIMES] - gray) * gains + gray
    return raised


def _add_steps(clip: Clip, color: tuple[float, float, float]) -> Clip:
    return clip[TIMES] + np.outer(JOINS_PASSED, color).astype(np.float32)[:, None, None]


def _blur(clip: Clip, sigma: float) -> Clip:
    blurred = clip[TIMES]
    for time in TIMES[SINCE_JOIN < FPS // 2]:
        blurred[time] = cv2.GaussianBlur(clip[time], (0, 0), sigma)
    return blurred


EDITS: Mapping[str, tuple[Callable[[Clip, float], Clip], Sequence[float]]] = {
    "skipped frames": (_skip, (1, 2, 3, 5)),
    "frames of a near stop": (_pause, (2, 4, 8)),
    "times slower for 1 s": (_slow_down, (2, 3, 4, 8)),
    "frames of a cross-fade": (_cross_fade, (4, 8, 12, 16)),
    "percent of contrast": (_raise_contrast, (3, 5, 8, 12)),
    "gray levels of brightness": (lambda clip, step: _add_steps(clip, (step, step, step)), (3, 5, 8)),
    "gray levels from blue to red": (lambda clip, step: _add_steps(clip, (step, 0, -step)), (2, 4, 6)),
    "pixels of blur for 0.5 s": (_blur, (0.3, 0.4, 0.5, 0.8)),
}
"""The faults that are edited into each of three joins, by their unit, with ascending strengths."""


def _read_clip(path: Path) -> NDArray[np.uint8]:
    with av.open(path) as container:
        frames = zip(range(2 * NUM_FRAMES), container.decode(video=0), strict=False)
        return np.stack([frame.to_ndarray(format="rgb24", width=224, height=128) for _, frame in frames])


def _encode_and_score(clip: Clip, prompt: str) -> Video:
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "edited.mp4")
        write_encoding(path, np.clip(np.rint(clip), 0, 255).astype(np.uint8), FPS, Encoding(ORIGINAL))
        scores = score_file(path, resolve_metrics([Stillness(flow=""), "exposure"], "")).scores
    return Video("edited", prompt, FPS, NUM_FRAMES, {name: score.series for name, score in scores.items()})


def _read_videos(folder: str) -> list[Video]:
    results = Results(load_results([open_records(folder)]).whole)
    return collect_videos(results, results.info.methods)


def _drop_opening(video: Video, rng: Generator) -> Video:
    """Drop up to a third of a video's frames, which misaligns its faults with those of other videos."""
    start = int(rng.integers(video.num_frames // 3))
    series = {metric: {name: row[start:] for name, row in rows.items()} for metric, rows in video.series.items()}
    breaks = {kind: [frame - start for frame in frames] for kind, frames in video.breaks.items()}
    return Video(video.method, video.prompt, video.fps, video.num_frames - start, series, breaks)


def draw_clean_reports(videos: Sequence[Video], prompts: int, trials: int) -> Iterator[list[Video]]:
    """Yield reports of five made-up models, each with misaligned videos of any real models at one frame rate."""
    rng = np.random.default_rng(0)
    candidates = max(group_videos([replace(video, method="") for video in videos]), key=len)
    for _ in range(trials):
        yield [
            replace(_drop_opening(candidates[index], rng), method=str(model), prompt=str(index))
            for model in range(5)
            for index in rng.choice(len(candidates), prompts, replace=False)
        ]


@click.group(help=__doc__)
def main() -> None:
    """Run one of the measurements."""


@main.command()
@click.argument("folders", nargs=-1, required=True)
@click.option("--trials", default=100, type=click.IntRange(min=1), help="The number of reports per figure.")
def false_findings(folders: Sequence[str], trials: int) -> None:
    """Print the findings on real videos, and how many reports on the other models' misaligned videos have one."""
    videos = []
    for folder in folders:
        own_videos = _read_videos(folder)
        events = pool_events(own_videos)
        videos += [video for video in own_videos if all(event.method != video.method for event in events)]
        for event in events:
            print_output(f"{event.method} {name_event(event)} in {event.videos} of {event.total} videos")
    for prompts in PROMPT_COUNTS:
        count = sum(bool(pool_events(report)) for report in draw_clean_reports(videos, prompts, trials))
        print_output(f"{prompts} prompts: {count} of {trials} reports have a false finding")


@main.command()
@click.argument("folder")
def periods(folder: str) -> None:
    """Hide the seams of a run, and print each finding beside the true length of the model's chunks."""
    videos = _read_videos(folder)
    chunks = {video.method: video.seams[-1] - video.seams[-2] for video in videos if len(video.seams) > 1}
    for event in pool_events([replace(video, seams=()) for video in videos]):
        print_output(f"{event.method} (chunks of {chunks.get(event.method, 'unknown length')}) {name_event(event)}")


@main.command()
@click.argument("paths", nargs=-1, required=True, type=click.Path(exists=True, path_type=Path))
def smallest(paths: Sequence[Path]) -> None:
    """Edit three joins into videos of at least 321 frames, and strengthen each fault until its period is exact."""
    clips = {str(path): _read_clip(path) for path in paths}
    for unit, (edit, strengths) in EDITS.items():
        for strength in strengths:
            videos = [_encode_and_score(edit(clip.astype(np.float32), strength), name) for name, clip in clips.items()]
            events = pool_events(videos)
            print_output(f"{strength:g} {unit}: {'; '.join(map(name_event, events)) or 'not found'}")
            if any(event.period == PERIOD for event in events):
                break


if __name__ == "__main__":
    main()
