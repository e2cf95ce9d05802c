"""Measure the false alarm rate and the detection rate of `compare --fail-if-worse`.

The toy renderer takes the place of a model. Two versions differ either only in their seeds, or by a fault of known
severity. Videos are scored with the `gate` profile. Each comparison samples its prompts, and two different seeds for
each prompt.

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

from bench.analysis.records.sources import Sources
from bench.analysis.regression.gate import CompareOptions, VersionComparison, compare_versions
from bench.analysis.regression.runs import SIDES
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
"""The profile whose metrics are compared."""

SCENES = 24
"""Number of prompts."""

SEEDS = 12
"""Number of fault-free videos per prompt."""

FRAMES = 32
"""Number of frames per video."""

ONSET = 8
"""Index of the frame at which a fault begins."""

SEVERITIES = {kind: STRENGTHS[kind][1:4] for kind in ("freeze", "loop", "cut", "drift", "blur")} | {"noise": (1, 2, 4)}
"""Severities for each kind of fault: the middle three of the metric cards' five, plus noise in every frame."""

SEVERITY_UNITS = {**STRENGTH_UNITS, "noise": "grey levels (standard deviation)"}
"""Unit of the severity for each kind of fault."""

PROMPT_COUNTS = (8, 12, 24)
"""Sample sizes at which the gate is evaluated."""

NO_FAULT = ("sound", 0.0)
"""The (kind, severity) pair of a fault-free video."""


@dataclass(frozen=True)
class VideoSpec:
    """A video to render: its prompt index, its seed, and the kind and severity of its fault."""

    scene: int
    seed: int
    fault: tuple[str, float] = NO_FAULT


ScoresByVideo = Mapping[VideoSpec, Mapping[str, StoredScore]]


def render_and_score(spec: VideoSpec) -> dict[str, StoredScore]:
    """Render a video and return its scores, without their series."""
    scene = random_scene(np.random.default_rng([31, spec.scene]))
    kind, strength = spec.fault
    seed = 100 * spec.scene + spec.seed
    fault = Fault("freeze", 0.0) if kind in (NO_FAULT[0], "noise") else Fault(kind, strength, at=ONSET)
    frames = FaultyClip(scene, seed, fault, FRAMES).render(0, FRAMES)
    if kind == "noise":
        frames = add_noise(frames, np.full(FRAMES, strength), seed)
    scorer = VideoScorer({}, caption(scene), FPS)
    scorer.add_all(build_profile_metrics(PROFILE, ()))
    scorer.update(frames)
    scores = {name: StoredScore(score.value, score.parts, score.series) for name, score in scorer.compute().items()}
    video = Record("", "", "", Prompt("", ""), 0, "ok", num_frames=FRAMES, fps=FPS, scores=scores)
    all_scores = with_breaks(with_noise_and_blur(video), shared_break_metrics([video])).scores
    return {name: replace(score, series={}) for name, score in all_scores.items()}


def compare_videos(old: Sequence[VideoSpec], new: Sequence[VideoSpec], scores: ScoresByVideo) -> VersionComparison:
    """Run the gate on the videos of two versions. Videos of the same prompt are paired regardless of their seeds."""
    records = []
    for side, videos in zip(SIDES, (old, new), strict=True):
        for spec in videos:
            prompt = Prompt(f"p{spec.scene}", f"prompt {spec.scene}")
            video = Record(f"{side}-{prompt.id}", side, side, prompt, 0, "ok", num_frames=FRAMES, fps=FPS)
            records.append(replace(video, scores=scores[spec]))
    return compare_versions(Sources(_run_info(), tuple(records), {}), CompareOptions())


@cache
def _run_info() -> RunInfo:
    plugins = find_plugins().metrics
    metrics = tuple(plugins[name].info for name in build_profile_metrics(PROFILE, ()))
    models = {side: external_method_info(side, side) for side in SIDES}
    return RunInfo(SCHEMA, PROFILE, "", "", SIDES, metrics, (), (0,), PROFILE, {}, {}, method_infos=models)


def count_failures(scores: ScoresByVideo, fault: tuple[str, float], prompts: int, times: int) -> Counter[str]:
    """Run `times` random comparisons and count the failures, by metric and in total (under the key "")."""
    rng = np.random.default_rng([32, prompts])
    counts = Counter[str]()
    for _ in range(times):
        scenes = rng.permutation(SCENES)[:prompts].tolist()
        seeds = [rng.permutation(SEEDS)[:2].tolist() for _ in scenes]
        old = [VideoSpec(scene, first) for scene, (first, _) in zip(scenes, seeds, strict=True)]
        new = [
            VideoSpec(scene, second) if fault == NO_FAULT else VideoSpec(scene, SEEDS, fault)
            for scene, (_, second) in zip(scenes, seeds, strict=True)
        ]
        failed = compare_videos(old, new, scores).failures
        counts.update(["", *failed] if failed else [])
    return counts


def main() -> None:
    """Print a Markdown table of the fraction of failed comparisons, without a fault and with each fault."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.regression_gate", description=__doc__)
    parser.add_argument(
        "--comparisons",
        type=int,
        default=200,
        help="number of comparisons without a fault; each fault gets a quarter as many",
    )
    parser.add_argument("--workers", type=int, default=0, help="number of processes (0: one per core)")
    options = parser.parse_args()
    faults = [(kind, severity) for kind, severities in SEVERITIES.items() for severity in severities]
    videos = [VideoSpec(scene, seed) for scene in range(SCENES) for seed in range(SEEDS)]
    # Faulty videos get a seed that no clean video has.
    videos += [VideoSpec(scene, SEEDS, fault) for scene in range(SCENES) for fault in faults]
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
        failure_counts = [count_failures(scores, fault, prompts, times) for prompts in PROMPT_COUNTS]
        detected_by = (
            ", ".join(name for name, count in failure_counts[-1].most_common() if name and count > times / 2) or "–"
        )
        name = "other seeds" if fault == NO_FAULT else f"{fault[0]}, {fault[1]:g} {SEVERITY_UNITS[fault[0]]}"
        rows[name] = [*(counts[""] / times for counts in failure_counts), detected_by]
    table = pd.DataFrame(rows, [*(f"{prompts} prompts" for prompts in PROMPT_COUNTS), "seen by"]).T
    print(markdown_table(table.rename_axis("new version"), ".1%"))


if __name__ == "__main__":
    main()
