"""Read FETV's example clips and their ratings from checkouts of llyx97/FETV and llyx97/FETV-EVAL.

Source: Liu et al., "FETV: A Benchmark for Fine-Grained Evaluation of Open-Domain Text-to-Video Generation", NeurIPS
2023 (arXiv:2311.01813). Commits 127282c (clips, CC BY 4.0) and 1385218 (ratings).
"""

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pandas as pd

from bench.errors import ConfigError

MODELS = {
    "CogVideo": ("cogvideo", "cogvideo"),
    "Text2Video-Zero": ("text2video-zero", "text2video-zero"),
    "ModelScope": ("videofusion", "damo-text2video"),
    "ZeroScope": ("zeroscope", "zeroscope"),
}
"""Each model's name in the folders of the clips, and in the files of the ratings."""

SCORE_FILES = {
    "CogVideo": "cogvideo",
    "Text2Video-Zero": "text2video-zero",
    "ModelScope": "modelscope-t2v",
    "ZeroScope": "zeroscope",
}
"""Each model's name in the files of FETV's own scores."""

RATERS = ("human0", "human1", "human2")
ASPECTS = ("static_quality", "temporal_quality", "alignment")
"""The aspects that each rater judged, from 1 (worst) to 5 (best)."""


@dataclass(frozen=True)
class Clip:
    """A generated clip. `prompt_id` is the line of its prompt in FETV's prompt file, counted from 0."""

    model: str
    prompt_id: int
    prompt: str
    path: Path


def list_clips(checkout: Path) -> list[Clip]:
    """Return the example clips of all models, ordered by prompt. A clip that is in two folders is listed once."""
    prompts = [entry["prompt"] for entry in _read_json_lines(checkout / "fetv_data.json")]
    clips: dict[tuple[int, str], Clip] = {}
    for model, (folder, _) in MODELS.items():
        for path in sorted(checkout.glob(f"generated_video_examples/assets/*/*/{folder}/*.gif")):
            prompt_id = int(path.stem)
            clips.setdefault((prompt_id, model), Clip(model, prompt_id, prompts[prompt_id], path))
    return [clips[key] for key in sorted(clips)]


def read_ratings(checkout: Path) -> pd.DataFrame:
    """Return the ratings, with the index (model, prompt_id) and the columns (aspect, rater)."""
    rows = []
    for model, (_, name) in MODELS.items():
        for rater in RATERS:
            file = checkout / "manual_eval_results" / rater / f"manual_eval_results_{name}.json"
            for entry in _read_json_lines(file):
                for prompt_id, ratings in entry.items():
                    rows.append((model, int(prompt_id), rater, *(ratings[aspect] for aspect in ASPECTS)))
    table = pd.DataFrame(rows, columns=["model", "prompt_id", "rater", *ASPECTS])
    return table.pivot_table(index=["model", "prompt_id"], columns="rater", values=list(ASPECTS), aggfunc="last")


def read_clip_scores(checkout: Path) -> pd.Series[float]:
    """Return the CLIPScore that FETV's authors computed for every generated clip, with the index (model, prompt_id)."""
    scores: dict[tuple[str, int], float] = {}
    for model, name in SCORE_FILES.items():
        for entry in _read_json_lines(checkout / "auto_eval_results/CLIPScore" / f"auto_eval_results_{name}.json"):
            scores |= {(model, int(prompt_id)): score for prompt_id, score in entry.items()}
    return pd.Series(scores).rename_axis(["model", "prompt_id"])


def _read_json_lines(file: Path) -> list[dict[str, Any]]:
    if not file.is_file():
        raise ConfigError(f"{file} does not exist. Pass the root folder of the checkout.")
    return [json.loads(line) for line in file.read_text("utf-8").splitlines() if line.strip()]
