"""List the videos of the study. All are model-labelled from their frames, and were chosen before they were scored.

`generated.csv` selects videos from the test split of `stability/labels.csv`. `minute.csv` lists videos of 60 to 120 s
from further project pages, and `footage.csv` camera and game videos without cuts or titles. `fails_on_closer_look` is a
second label from dense frames, which was given where a verdict disagreed with the first.
"""

from dataclasses import dataclass
from pathlib import Path

import pandas as pd

from bench.studies.stability.labels import SHIPPED_LABELS, Label, read_labels

GENERATED_VIDEOS = Path(__file__).with_name("generated.csv")
MINUTE_VIDEOS = Path(__file__).with_name("minute.csv")
FOOTAGE_VIDEOS = Path(__file__).with_name("footage.csv")

FOOTAGE_SECONDS, MINUTE_SECONDS = 60, 120
"""Longer videos of `footage.csv` and `minute.csv` are scored up to these times."""


@dataclass(frozen=True)
class StudyVideo:
    """A labelled video, whether it is also scored in other encodings, and the time up to which it is scored."""

    label: Label
    is_footage: bool = False
    is_reencoded: bool = False
    fails_on_closer_look: bool = False
    max_seconds: int | None = None


def list_videos() -> list[StudyVideo]:
    """Return the generated videos, and then the footage."""
    labels = {label.path: label for label in read_labels(SHIPPED_LABELS)}
    videos = []
    for row in pd.read_csv(GENERATED_VIDEOS).itertuples():
        fails = bool(row.fails_on_closer_look)
        videos.append(StudyVideo(labels[row.path], is_reencoded=bool(row.reencoded), fails_on_closer_look=fails))
    for row in pd.read_csv(MINUTE_VIDEOS).itertuples():
        label = Label(row.path, row.repo, row.severity, split="test")
        videos.append(
            StudyVideo(label, fails_on_closer_look=bool(row.fails_on_closer_look), max_seconds=MINUTE_SECONDS)
        )
    for row in pd.read_csv(FOOTAGE_VIDEOS).itertuples():
        label = Label(row.path, row.repo, severity=0, split="test")
        videos.append(StudyVideo(label, is_footage=True, is_reencoded=bool(row.reencoded), max_seconds=FOOTAGE_SECONDS))
    return videos
