"""Score the study's videos and their encodings, and record each verdict."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
import pandas as pd

from bench._system.console import track_progress
from bench.errors import BenchError
from bench.studies.repeats.encodings import ENCODINGS, ORIGINAL, REENCODED_SECONDS, REENCODED_VARIANT, write_encoding
from bench.studies.repeats.video_list import StudyVideo
from metrics.decoding import probe, read_frames
from metrics.failures.time_to_failure import score_video
from metrics.features.cache import FeatureCache, default_folder
from metrics.files import ScoredFile, score_file
from metrics.motion.stillness import Stillness
from metrics.registry import resolve_metrics
from metrics.stability import DEGRADATION
from metrics.stability.degradation import Degradation
from metrics.stability.variants import DINOV2, LABELS, list_variants, view_variant


def measure_verdicts(videos: Sequence[StudyVideo], folder: Path) -> pd.DataFrame:
    """Return one row per scored file. `encoding` is empty for a whole video as it was published."""
    rows = []
    for video in track_progress(videos, "Videos", len(videos)):
        for encoding, scored in _score_encodings(video, folder):
            rows.append({"path": video.label.path, "encoding": encoding, **read_verdicts(scored)})
    return pd.DataFrame(rows)


def read_verdicts(scored: ScoredFile) -> dict[str, float | str]:
    """Return a file's duration, and its time to failure and cause with each variant of `degradation`."""
    fps = scored.probe.fps
    verdicts: dict[str, float | str] = {"seconds": round(scored.num_frames / fps, 2)}
    degradation = scored.scores[DEGRADATION]
    for variant in list_variants(degradation):
        scores = {**scored.scores, DEGRADATION: view_variant(degradation, variant)}
        score = score_video(scores, scored.num_frames, fps, is_broken=bool(scored.broken))
        if score.value is None:
            raise BenchError(f"A video of the study has no time to failure, because {score.reason}.")
        verdicts[f"{LABELS[variant]}_time"] = round(score.value, 2)
        verdicts[f"{LABELS[variant]}_cause"] = str(score.parts["cause"])
    return verdicts


def _score_encodings(video: StudyVideo, folder: Path) -> Iterator[tuple[str, ScoredFile]]:
    path = folder / video.label.path
    fps = probe(path).fps
    yield "", _score(path, DINOV2, round(video.max_seconds * fps) if video.max_seconds else None)
    if not video.is_reencoded:
        return
    num_frames = round(REENCODED_SECONDS * fps)
    yield ORIGINAL, _score(path, REENCODED_VARIANT, num_frames)
    frames = np.concatenate(list(read_frames(path, num_frames=num_frames)))
    with TemporaryDirectory() as scratch:
        copy = Path(scratch, "copy.mp4")
        for encoding in ENCODINGS:
            write_encoding(copy, frames, fps, encoding)
            yield encoding.name, _score(copy, REENCODED_VARIANT, None)


def _score(path: Path, variant: str, num_frames: int | None) -> ScoredFile:
    metrics = resolve_metrics(["scuts", "exposure", "collapse", Stillness(flow=""), Degradation(model=variant)])
    scored = score_file(path, metrics, num_frames=num_frames, cache=FeatureCache(default_folder()))
    if scored.lacking:
        raise BenchError(scored.scores[scored.lacking[0]].reason)
    return scored
