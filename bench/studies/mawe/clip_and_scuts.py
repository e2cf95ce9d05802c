"""Compare Table 1's other two columns, CLIP and SCuts, with the scores of the same models' original video files.

The prompts belong to the videos' authors, so the stored scores have only their hashes. Each prompt is printed next to
its video on the project page, or is the file's name.

There are 45 files, of which 35 have one known prompt. At most the first 240 frames are scored, with eight evenly spaced
frames for ViT-B/32 and two for ViT-L/14. The intervals are 95% bootstrap intervals over videos.

The sample shows the scale of both columns, but cannot reproduce their values or rank the models:

- Each page's authors chose its videos, and most prompts, lengths and resolutions are not those of Table 1.

- The intervals are too narrow, because videos share prompts and pages.
- If 0 of 7 videos have a cut, up to 35% of the model's videos may have one.
- A page may use a model's name for another version or base model.
- Another CLIP model, such as ViT-B/16, may fit equally well.
- The five models without videos have the lowest CLIP scores in Table 1, and include the four with the most cuts.
"""

import hashlib
from collections.abc import Mapping
from pathlib import Path

import numpy as np
import pandas as pd

from bench.config.protocol import packaged_protocols
from bench.errors import BenchError
from bench.studies.stability.label_accuracy import format_bootstrap, format_rate
from metrics import read_frames, score_frames
from metrics.alignment.clip import ClipScore
from metrics.decoding.headers import read_header

SHIPPED_ORIGINAL_SCORES = Path(__file__).with_name("original_scores.csv")
"""The scores behind the page on validation."""

TABLE_FRAMES = 240
"""The length of the videos in Table 1. Longer videos are cut to it."""

CLIP_FRAMES = {"ViT-B-32": 8, "ViT-L-14": 2}
"""The number of evenly spaced frames per video for each of OpenAI's models. ViT-L/14 takes seconds per frame."""

ALL_MODELS = "all"


def read_prompts(file: Path) -> dict[str, str]:
    """Return the prompts in a CSV file with the columns `sha256` and `prompt`, by the hash of the original file."""
    try:
        table = pd.read_csv(file, usecols=["sha256", "prompt"], dtype=str).dropna()
    except (OSError, ValueError) as error:
        raise BenchError(f"{file} must be a CSV file with the columns sha256 and prompt: {error}") from error
    return dict(zip(table.sha256, table.prompt, strict=True))


def load_clip_metrics() -> dict[str, ClipScore]:
    """Return the CLIP score with each model of `CLIP_FRAMES`."""
    return {name: ClipScore(model=f"{name}-quickgelu") for name in CLIP_FRAMES}


def score_original(file: Path, prompt: str, clip_metrics: Mapping[str, ClipScore]) -> dict[str, object]:
    """Return the scores of a video's first `TABLE_FRAMES` frames. Without a prompt, it gets only SCuts."""
    frames = np.concatenate(list(read_frames(file, num_frames=TABLE_FRAMES, color_conversion="fast")))
    fps = read_header(file).fps
    row: dict[str, object] = {"frames": len(frames), "scuts": score_frames(frames, fps, metrics="scuts")["scuts"].value}
    if not prompt:
        return row
    row["prompt_sha256"] = hashlib.sha256(prompt.encode()).hexdigest()
    for name, metric in clip_metrics.items():
        count = CLIP_FRAMES[name]
        midpoints = (2 * np.arange(count) + 1) * len(frames) // (2 * count)
        row[name] = score_frames(frames[midpoints], fps, prompt, [metric])["clip"].value
    return row


def score_originals(
    files: Mapping[str, Path], prompts: Mapping[str, str], clip_metrics: Mapping[str, ClipScore], output: Path
) -> None:
    """Append the scores of the files that `output` lacks. `files` and `prompts` are keyed by SHA-256."""
    scored = set(pd.read_csv(output, dtype=str).sha256) if output.exists() else set()
    columns = ["sha256", "frames", "scuts", *CLIP_FRAMES, "prompt_sha256"]
    for sha256, file in files.items():
        if sha256 not in scored:
            row = {"sha256": sha256} | score_original(file, prompts.get(sha256, ""), clip_metrics)
            table = pd.DataFrame([row], columns=columns)
            table.to_csv(output, mode="a", header=not output.exists(), index=False, float_format="%.5g")


def compare_clip(videos: pd.DataFrame) -> pd.DataFrame:
    """Return each model's mean CLIP scores with 95% bootstrap intervals over videos, and the published value."""
    rows = {}
    for model, members in _group_by_model(videos.dropna(subset="prompt_sha256")).items():
        rows[model] = {
            "videos": len(members),
            "published CLIP": _mean_published(members, "clip"),
            **{name: format_bootstrap(np.mean, members[name].to_numpy()) for name in CLIP_FRAMES},
        }
    return pd.DataFrame.from_dict(rows, orient="index").rename_axis("model")


def compare_scuts(videos: pd.DataFrame) -> pd.DataFrame:
    """Return each model's cuts per `TABLE_FRAMES` frames with a 95% bootstrap interval, and the published value.

    The bootstrap interval of a model without any cut is empty, so the share of videos with a cut is given too.
    """
    rows = {}
    for model, members in _group_by_model(videos).items():
        rows[model] = {
            "published SCuts": _mean_published(members, "scuts"),
            "SCuts": format_bootstrap(np.mean, (members.scuts * TABLE_FRAMES / members.frames).to_numpy()),
            "videos with a cut": format_rate(members.scuts.to_numpy() > 0),
        }
    return pd.DataFrame.from_dict(rows, orient="index").rename_axis("model")


def _group_by_model(videos: pd.DataFrame) -> dict[str, pd.DataFrame]:
    return dict(iter(videos.groupby("published_model"))) | {ALL_MODELS: videos}


def _mean_published(videos: pd.DataFrame, column: str) -> float:
    """Return the mean of Table 1's values, with each model weighted by its number of videos."""
    table = packaged_protocols()["table1"].published[0]
    return float(np.mean([table.rows[model][column] for model in videos.published_model]))
