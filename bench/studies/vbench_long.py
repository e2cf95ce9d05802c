"""Compare our VBench-Long scores with a paper's result files, under both encodings of the clips.

    python -m bench fetch subject_consistency_long background_consistency_long aesthetic_quality
    python -m bench.studies.vbench_long DIR/vbench_long western=DIR/1_480_ori_480.mp4 piano=DIR/2_480_ori_480.mp4

DIR is `evaluation/Helios/playground/self_forcing_30s` in zju-jiyicheng/Forcing-KV (50ac1f4, Apache-2.0). Its result
files name a video after its prompt, so each video is given with a word of its prompt.

Background compares clips with CLIP here. The column "With their clip-to-clip score" removes that difference.

On one Xeon CPU with PyAV 18.1, the clips differ from the published scores by these points (mean, largest). The paper
pins PyAV 13.1, so its clips have 1,024 kbit/s. `--clips 2` and `--clips 1` give the rows of Subject and Aesthetic.

    Column      Video    Clips  crf23       1024k
    Background  western  15     0.78, 2.48  0.09, 0.31
    Background  piano    15     0.23, 0.57  0.09, 0.27
    Subject     western  2      0.02, 0.03  0.01, 0.01
    Subject     piano    2      0.01, 0.01  0.01, 0.01
    Aesthetic   western  1      0.36        0.07
    Aesthetic   piano    1      0.81        0.08

    Combined Background  Published  crf23  1024k  1024k, with their clip-to-clip score
    western              96.67      96.32  96.61  96.67
    piano                97.90      97.82  97.85  97.87

`1024k` limits x264 to AVX2. This setting was tuned on the western video, where x264's mode `cpu-independent` has an
error of 0.62 points.
"""

import argparse
import json
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import fmean
from typing import Any

import metrics
from bench.planning.scoring_settings import build_profile_metrics
from metrics.decoding import VideoReader
from metrics.vbench.clips import ENCODINGS, ClipFormat
from metrics.vbench.long import CLIP_SECONDS, fuse_scores

PROFILE = "vbench-long"

METRICS = {
    "background_consistency": "background_consistency_long",
    "subject_consistency": "subject_consistency_long",
    "aesthetic_quality": "aesthetic_quality",
}
"""Our metric for each of VBench's dimensions."""

COLUMNS = (
    *("Dimension", "Video", "Encoding", "Clips", "Mean error", "Largest error"),
    *("Published", "Ours", "With their clip-to-clip score"),
)


@dataclass(frozen=True)
class VideoResult:
    """The scores within a video's clips, its clip-to-clip score if the dimension has one, and its combined score."""

    in_clip: Sequence[float]
    clip_to_clip: float | None
    score: float


def read_published(folder: Path, dimension: str, word: str) -> VideoResult:
    """Return the published scores of the video whose name contains `word`."""
    for file in sorted(folder.glob("*_eval_results.json")):
        results = json.loads(file.read_text(encoding="utf-8"))
        entries = results[dimension][1] if dimension in results else []
        clips = [entry for entry in entries if word in Path(entry["video_path"]).name]
        if clips:
            clips.sort(key=lambda clip: clip["video_path"])
            in_clip = [clip.get("inclip_score", clip["video_results"]) for clip in clips]
            return VideoResult(in_clip, clips[0].get("clip2clip_score"), fmean(clip["video_results"] for clip in clips))
    raise SystemExit(f"no result file in {folder} has the {dimension} of a video with {word!r} in its name")


def measure(metric: Any, video: Path, num_clips: int | None) -> VideoResult:
    """Return our scores of a video, or of its first clips."""
    clip_length = ClipFormat.for_video(CLIP_SECONDS, VideoReader(video).probe().fps).num_frames
    num_frames = num_clips * clip_length if num_clips else None
    (score,) = metrics.score(video, metrics=[metric], num_frames=num_frames, profile=PROFILE).values()
    in_clip: Any = score.series["in_clip" if "in_clip" in score.series else "clip_score"]
    clip_to_clip: Any = score.parts.get("clip_to_clip")
    if score.value is None:
        raise SystemExit(f"{video} has no score: {score.reason}")
    return VideoResult(in_clip, clip_to_clip, score.value)


def compare(ours: VideoResult, published: VideoResult, table: tuple[float, ...] = ()) -> list[str]:
    """Return the cells from "Clips" on, in points. The combined scores are compared only if all clips were scored.

    Example:
        >>> compare(VideoResult([0.5], None, 0.5), VideoResult([0.51, 0.6], None, 0.555))
        ['1 of 2', '1.00', '1.00', '', '', '']
    """
    errors = [abs(value - expected) for value, expected in zip(ours.in_clip, published.in_clip, strict=False)]
    values: list[float | None] = [fmean(errors), max(errors), None, None, None]
    if len(ours.in_clip) == len(published.in_clip):
        substituted = fuse_scores(fmean(ours.in_clip), published.clip_to_clip, table) if table else None
        values[2:] = [published.score, ours.score, substituted]
    cells = ["" if value is None else f"{100 * value:.2f}" for value in values]
    return [f"{len(errors)} of {len(published.in_clip)}", *cells]


def main() -> None:
    """Print a Markdown table with one row per dimension, video and encoding."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("results", type=Path, help="the folder with VBench-Long's *_eval_results.json")
    parser.add_argument("videos", nargs="+", metavar="WORD=VIDEO")
    parser.add_argument("--dimensions", nargs="+", choices=METRICS, default=list(METRICS))
    parser.add_argument("--encodings", nargs="+", choices=ENCODINGS, default=ENCODINGS)
    parser.add_argument("--clips", type=int, help="score only the first N clips of each video")
    arguments = parser.parse_args()
    _print_row(COLUMNS)
    _print_row(["---"] * len(COLUMNS))
    for dimension in arguments.dimensions:
        metric: Any = build_profile_metrics(PROFILE, [METRICS[dimension]])[METRICS[dimension]]
        if isinstance(metric, Exception):
            raise SystemExit(str(metric))
        for word, _, video in (argument.partition("=") for argument in arguments.videos):
            published = read_published(arguments.results, dimension, word)
            for encoding in arguments.encodings:
                ours = measure(replace(metric, clip_encoding=encoding), Path(video), arguments.clips)
                _print_row([dimension, word, encoding, *compare(ours, published, getattr(metric, "table", ()))])


def _print_row(cells: Sequence[str]) -> None:
    print(f"| {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
