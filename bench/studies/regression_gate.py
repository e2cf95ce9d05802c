"""Measure the false alarm rate and power of `compare --fail-if-worse`, for docs/guides/regression-gate.md.

The model is the miniature world itself, whose videos differ in their seeds alone, or in a fault of known strength; they
are scored with the profile `gate`. Every comparison draws its prompts, and for each of them two different seeds.

Example:
    $ python -m bench.studies.regression_gate
"""

from __future__ import annotations

import argparse
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial

import numpy as np
import pandas as pd

from bench.analysis.regression.gate import CompareOptions, VersionComparison, compare_versions
from bench.analysis.regression.runs import SIDES
from bench.analysis.sources import Sources
from bench.analysis.temporal.derived_scores import shared_break_metrics, with_breaks, with_noise_and_blur
from bench.config.catalog import find_plugins
from bench.config.prompt import Prompt
from bench.planning.scoring_settings import build_profile_metrics
from bench.store.records import Record, StoredScore
from bench.store.run_info import SCHEMA, RunInfo, external_method_info
from bench.validation.markdown import markdown_table
from bench.validation.measuring import run_in_parallel
from bench.validation.severity_sweep import STRENGTHS
from generators.mini.faults import STRENGTH_UNITS, Fault, FaultyClip, add_noise
from generators.mini.grammar import caption, random_scene
from generators.mini.renderer import FPS
from metrics.scoring import VideoScorer

PROFILE = "gate"
"""Says which metrics are compared."""

SCENES, SEEDS = 24, 12
"""Prompts, and sound videos of each."""

FRAMES, ONSET = 32, 8
"""Frames of a video, and where its fault begins."""

SEVERITIES = {kind: STRENGTHS[kind][1:4] for kind in ("freeze", "loop", "cut", "drift", "blur")} | {"noise": (1, 2, 4)}
"""Strengths by kind of fault: the second to the fourth of the five that the metric cards use, and noise in every frame.
"""

SEVERITY_UNITS = {**STRENGTH_UNITS, "noise": "grey levels (standard deviation)"}
"""Units of the strengths."""

PROMPT_COUNTS = (8, 12, 24)
"""Numbers of prompts that are compared."""

NO_FAULT = ("sound", 0.0)
"""Stands for a video without a fault."""


@dataclass(frozen=True)
class VideoSpec:
    """One video: the prompt's number, the seed, kind and strength of its fault."""

    scene: int
    seed: int
    fault: tuple[str, float] = NO_FAULT


ScoresByVideo = Mapping[VideoSpec, Mapping[str, StoredScore]]


def render_and_score(task: VideoSpec) -> dict[str, StoredScore]:
    """Returns the scores of a video, without their series."""
    scene = random_scene(np.random.default_rng([31, task.scene]))
    kind, strength = task.fault
    seed = 100 * task.scene + task.seed
    fault = Fault("freeze", 0.0) if kind in (NO_FAULT[0], "noise") else Fault(kind, strength, at=ONSET)
    frames = FaultyClip(scene, seed, fault, FRAMES).render(0, FRAMES)
    if kind == "noise":
        frames = add_noise(frames, np.full(FRAMES, strength), seed)
    scorer = VideoScorer({}, caption(scene), FPS)
    scorer.add_all(build_profile_metrics(PROFILE, ()))
    scorer.update(frames)
    scores = {name: StoredScore(score.value, score.parts, score.series) for name, score in scorer.compute().items()}
    video = Record("", "", "", Prompt("", ""), 0, "ok", num_frames=FRAMES, fps=FPS, scores=scores)
    whole = with_breaks(with_noise_and_blur(video), shared_break_metrics([video])).scores
    return {name: replace(score, series={}) for name, score in whole.items()}


def compare_videos(old: Sequence[VideoSpec], new: Sequence[VideoSpec], scores: ScoresByVideo) -> VersionComparison:
    """Returns what the gate says of the videos of two versions; each counts as the same seed of its prompt."""
    records = []
    for side, videos in zip(SIDES, (old, new), strict=True):
        for task in videos:
            prompt = Prompt(f"p{task.scene}", f"prompt {task.scene}")
            video = Record(f"{side}-{prompt.id}", side, side, prompt, 0, "ok", num_frames=FRAMES, fps=FPS)
            records.append(replace(video, scores=scores[task]))
    return compare_versions(Sources(_run_info(), tuple(records), {}), CompareOptions())


@cache
def _run_info() -> RunInfo:
    known = find_plugins().metrics
    metrics = tuple(known[name].info for name in build_profile_metrics(PROFILE, ()))
    rows = {side: external_method_info(side, side) for side in SIDES}
    return RunInfo(SCHEMA, PROFILE, "", "", SIDES, metrics, (), (0,), PROFILE, {}, {}, method_infos=rows)


def count_failures(scores: ScoresByVideo, fault: tuple[str, float], prompts: int, times: int) -> Counter[str]:
    """Returns how many comparisons fail, in all (under "") and by metric."""
    rng, found = np.random.default_rng([32, prompts]), Counter[str]()
    for _ in range(times):
        scenes = rng.permutation(SCENES)[:prompts].tolist()
        seeds = [rng.permutation(SEEDS)[:2].tolist() for _ in scenes]
        old = [VideoSpec(scene, first) for scene, (first, _) in zip(scenes, seeds, strict=True)]
        later = [
            VideoSpec(scene, second) if fault == NO_FAULT else VideoSpec(scene, SEEDS, fault)
            for scene, (_, second) in zip(scenes, seeds, strict=True)
        ]
        failed = compare_videos(old, later, scores).failures
        found.update(["", *failed] if failed else [])
    return found


def main() -> None:
    """Prints a table as Markdown: shares of comparisons that fail, other seeds first, then faults."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.regression_gate", description=__doc__)
    parser.add_argument("--comparisons", type=int, default=200, help="of other seeds; a quarter as many of each fault")
    parser.add_argument("--workers", type=int, default=0, help="processes; 0 for one per core")
    options = parser.parse_args()
    faults = [(kind, dose) for kind, doses in SEVERITIES.items() for dose in doses]
    videos = [VideoSpec(scene, seed) for scene in range(SCENES) for seed in range(SEEDS)]
    videos += [
        VideoSpec(scene, SEEDS, fault) for scene in range(SCENES) for fault in faults
    ]  # a seed that no sound one has
    scores = dict(
        zip(
            videos,
            run_in_parallel([partial(render_and_score, video) for video in videos], options.workers),
            strict=True,
        )
    )
    rows = {}
    for fault in (NO_FAULT, *faults):
        times = options.comparisons if fault == NO_FAULT else max(1, options.comparisons // 4)
        found = [count_failures(scores, fault, prompts, times) for prompts in PROMPT_COUNTS]
        seen = ", ".join(name for name, count in found[-1].most_common() if name and count > times / 2) or "–"
        name = "other seeds" if fault == NO_FAULT else f"{fault[0]}, {fault[1]:g} {SEVERITY_UNITS[fault[0]]}"
        rows[name] = [*(counts[""] / times for counts in found), seen]
    table = pd.DataFrame(rows, [*(f"{prompts} prompts" for prompts in PROMPT_COUNTS), "seen by"]).T
    print(markdown_table(table.rename_axis("new version"), ".1%"))


if __name__ == "__main__":
    main()
