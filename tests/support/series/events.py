"""Build the per-frame series of videos that change at chosen frames, for the tests of a model's events."""

from dataclasses import replace

import numpy as np

from bench.analysis.model_events.model_videos import Video
from bench.analysis.model_events.pooling import pool_events
from bench.report_content.sentences.event_descriptions import name_event
from bench.store.records import StoredScore
from tests.support.stable_runs import stability_run, stability_scores

FPS, LENGTH = 16.0, 320
JOINS = (70, 151, 232)
LEVELS = {"luma": 0.4, "contrast": 0.2, "saturation": 0.3, "mean_warmth": 0.1, "edge_width": 1.0}


def make_video(prompt, *edits, length=LENGTH, **fields):
    """Return a video whose series wander at random. An edit multiplies a series between two frames."""
    rng = np.random.default_rng(prompt)
    values = {name: level * np.exp(rng.normal(0, 0.002, length).cumsum()) for name, level in LEVELS.items()}
    values |= {"motion": 4 * np.exp(rng.normal(0, 0.1, length)), "correlation": np.full(length, 0.95)}
    for name, start, stop, factor in edits:
        values[name][start:stop] *= factor
    motion, correlation = values.pop("motion")[1:], values.pop("correlation")[1:]
    stillness = {"difference": motion, "thumbnail_difference": motion, "correlation": correlation}
    return Video("a", str(prompt), FPS, length, {"stillness": stillness, "exposure": values}, **fields)


def make_videos(*edits, count=6, **fields):
    return [make_video(prompt, *edits, **fields) for prompt in range(count)]


def at_joins(name, factor, duration=LENGTH, joins=JOINS):
    return [(name, join, join + duration, factor) for join in joins]


def name_events(videos):
    return [name_event(event) for event in pool_events(videos)]


def make_jumping_run(frames):
    """Return a run whose eight videos jump at the same frames, by too little for a break in any one of them."""
    difference = np.where(np.isin(np.arange(1, LENGTH), frames), 6.0, 1.0).tolist()
    stillness = StoredScore(0.0, {}, {"difference": difference, "frozen": [0.0] * (LENGTH - 1)}, "2")
    info, records = stability_run({"a": [stability_scores(num_frames=LENGTH, fps=FPS) | {"stillness": stillness}] * 8})
    facts = {"num_frames": LENGTH, "fps": FPS, "seams": (), "source": "a.mp4"}
    return info, [replace(record, video_sha256=str(index), **facts) for index, record in enumerate(records)]
