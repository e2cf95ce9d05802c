"""Runs with scores of degradation, stable time and stagnation, built from the onsets that a test chooses."""

from dataclasses import replace
from pathlib import Path

from bench.config.prompt import Prompt
from bench.store.records import StoredScore
from metrics.stability.degradation import Degradation
from metrics.stability.stable_time import StableTime
from metrics.stability.stagnation import Stagnation
from tests.support.reports import make_report
from tests.support.sample_run import FPS, NUM_FRAMES, record, run_info

STABILITY_COLUMNS = (Degradation.info, Stagnation.info, StableTime.info)


def stability_scores(onset=None, kinds="blur", stagnation=None, num_frames=NUM_FRAMES, fps=FPS):
    """Return the three scores of a video that degrades at `onset` and stagnates from `stagnation` (seconds)."""
    frames = [float(frame) for frame in range(0, num_frames, max(1, round(fps / 2)))]
    severity = [3.0 if onset is not None and frame / fps >= onset else 0.0 for frame in frames]
    stagnant = [float(stagnation is not None and frame / fps >= stagnation) for frame in frames]
    series = {"frame": frames, "severity": severity}
    parts = {"variant": "pixels", "onset_frame": None if onset is None else round(onset * fps)}
    return {
        "degradation": StoredScore(
            max(severity), {**parts, "kinds": "" if onset is None else kinds}, series, Degradation.info.version
        ),
        "stagnation": StoredScore(
            100 * sum(stagnant) / len(stagnant),
            {"onset_frame": None if stagnation is None else round(stagnation * fps)},
            {"frame": frames, "stagnant": stagnant},
            Stagnation.info.version,
        ),
        "stable_time": StoredScore(
            num_frames / fps if onset is None else onset,
            {**parts, "capped": onset is None},
            {**series, "fps": [fps]},
            StableTime.info.version,
        ),
    }


def stability_run(videos):
    """Return the info and records of a run of 12 s videos. `videos` maps a model to each video's scores."""
    prompts = tuple(Prompt(f"p{index}", f"Prompt number {index}") for index in range(max(map(len, videos.values()))))
    records = [
        record(model, prompt, 0.0, scores=scores)
        for model, own in videos.items()
        for prompt, scores in zip(prompts, own, strict=False)
    ]
    cells = tuple(f"{made.method}/{made.key}" for made in records)
    info = replace(run_info(tuple(videos), Path()), metrics=STABILITY_COLUMNS, prompts=prompts, cells=cells, plugins=())
    return info, records


def stability_report(videos, **options):
    return make_report(*stability_run(videos), **options)
