"""List the videos of the study. All are model-labelled from their frames, and were chosen before they were scored.

`generated.csv` selects videos from the test split of `stability/labels.csv`. `footage.csv` lists camera and game videos
without cuts or titles, from repositories that played no part in the design of any rule.
"""

from dataclasses import dataclass
from pathlib import Path

import pandas as pd

from bench.studies.stability.labels import SHIPPED_LABELS, Label, read_labels

GENERATED_VIDEOS = Path(__file__).with_name("generated.csv")
FOOTAGE_VIDEOS = Path(__file__).with_name("footage.csv")

FOOTAGE_SECONDS = 60
"""Longer footage is scored up to this time."""


@dataclass(frozen=True)
class StudyVideo:
    """A labelled video, whether it is footage, and whether it is also scored in other encodings."""

    label: Label
    is_footage: bool
    is_reencoded: bool


def list_videos() -> list[StudyVideo]:
    """Return the generated videos, and then the footage."""
    labels = {label.path: label for label in read_labels(SHIPPED_LABELS)}
    videos = []
    for row in pd.read_csv(GENERATED_VIDEOS).itertuples():
        videos.append(StudyVideo(labels[row.path], is_footage=False, is_reencoded=bool(row.reencoded)))
    for row in pd.read_csv(FOOTAGE_VIDEOS).itertuples():
        label = Label(row.path, row.repo, severity=0, split="test")
        videos.append(StudyVideo(label, is_footage=True, is_reencoded=bool(row.reencoded)))
    return videos
