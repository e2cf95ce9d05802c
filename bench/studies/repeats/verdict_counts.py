"""Count false alarms, missed failures and kept verdicts in a table of `measure_verdicts`."""

from pathlib import Path

import pandas as pd

from bench.studies.repeats.encodings import ENCODINGS, REENCODED_VARIANT
from bench.studies.repeats.video_list import list_videos
from bench.studies.stability.label_accuracy import format_rate
from metrics.failures.error_rates import LENGTH_BANDS
from metrics.stability.variants import LABELS

SHIPPED_VERDICTS = Path(__file__).with_name("verdicts.csv")
"""The verdicts behind the card of `time_to_failure` and `metrics.failures.error_rates`."""

CLEAR_SEVERITY = 2
TOLERANCE_SECONDS = 2.0


def read_verdict_file() -> pd.DataFrame:
    """Return the stored table of `measure_verdicts`."""
    return pd.read_csv(SHIPPED_VERDICTS, keep_default_na=False)


def label_whole_videos(verdicts: pd.DataFrame, variant: str) -> pd.DataFrame:
    """Return the verdicts on whole videos, with the column `is_flagged` and a column for each label."""
    is_measured = verdicts[f"{LABELS[variant]}_time"] != ""  # The stored verdicts of `minute.csv` are only DINOv2's.
    whole = verdicts[(verdicts["encoding"] == "") & is_measured]
    videos_by_path = {video.label.path: video for video in list_videos()}
    videos = [videos_by_path[path] for path in whole["path"]]
    return whole.assign(
        is_flagged=whole[f"{LABELS[variant]}_cause"] != "",
        is_clean=[video.label.severity == 0 for video in videos],
        is_failed=[video.label.severity >= CLEAR_SEVERITY for video in videos],
        fails_on_closer_look=[video.fails_on_closer_look for video in videos],
        is_footage=[video.is_footage for video in videos],
    )


def summarize_accuracy(verdicts: pd.DataFrame, variant: str) -> pd.DataFrame:
    """Return the rates of false alarms and of failures found, for all causes together, by length."""
    whole = label_whole_videos(verdicts, variant)
    by_length = {band.label: whole[whole["seconds"].between(band.start, band.stop, "left")] for band in LENGTH_BANDS}
    columns = {}
    for length, videos in {"all lengths": whole, **by_length}.items():
        clean = videos[videos.is_clean]
        outcomes = {
            "clean videos flagged": clean.is_flagged,
            "… generated": clean.is_flagged[~clean.is_footage],
            "… footage": clean.is_flagged[clean.is_footage],
            "… alarms that a closer look confirmed": clean.fails_on_closer_look[clean.is_flagged],
            "clear failures found": videos.is_flagged[videos.is_failed],
        }
        columns[length] = {name: format_rate(outcome.to_numpy(bool)) for name, outcome in outcomes.items()}
    return pd.DataFrame(columns).rename_axis(LABELS[variant])


def summarize_encodings(verdicts: pd.DataFrame) -> pd.DataFrame:
    """Return how many videos keep their verdict in each encoding, and their time within `TOLERANCE_SECONDS`."""
    time, cause = f"{LABELS[REENCODED_VARIANT]}_time", f"{LABELS[REENCODED_VARIANT]}_cause"
    is_kept = {}
    for encoding in ENCODINGS:
        if encoding.reference is None:
            continue
        copies = verdicts[verdicts["encoding"] == encoding.name].set_index("path")
        references = verdicts[verdicts["encoding"] == encoding.reference].set_index("path")
        same_verdict = (copies[cause] == "") == (references[cause] == "")
        is_kept[encoding.name] = same_verdict & (
            (copies[time].astype(float) - references[time].astype(float)).abs() <= TOLERANCE_SECONDS
        )
    is_kept["all"] = pd.concat(is_kept.values())
    rates = {name: format_rate(kept.to_numpy(bool)) for name, kept in is_kept.items()}
    return pd.DataFrame({"same verdict and time": rates}).rename_axis("encoding")
