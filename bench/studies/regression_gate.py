r"""Measure the false alarm rate and the detection rate of `compare --fail-if-worse`.

Without arguments, the toy renderer takes the place of a model. Two versions differ either only in their seeds, or by a
fault of known severity: a freeze, loop, cut, blur or noise. Videos are scored with the `gate` profile. Each comparison
samples its prompts, and two different seeds for each prompt.

With `--results` and `--labels`, both versions are resampled from the stored scores of real videos. For an unchanged
prompt, the two videos come from one model. They show different scenes, so they differ more than two seeds would. For a
prompt that newly degrades, the old video is labelled clean and the new one clearly degraded.

To repeat the manual's table, score the videos under `videos/` and `originals/` in bench/studies/stability/labels.csv
with the `gate` profile, grouped by source and model. Copy that file beside the two folders, and run the second example.
It also stores the table with the versions of its metrics, which a test compares with the current ones and the manual.
The table has 400 comparisons for unchanged versions, and 100 for each other entry.

Example:
    $ python -m bench.studies.regression_gate
    $ python -m bench.studies.regression_gate --results results/real --labels VIDEOS/labels.csv --comparisons 400 \
        --out docs/guides/regression-gate.json
"""

import argparse
import json
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, partial
from pathlib import Path

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from bench.analysis.dataframes.comparisons import pair_values
from bench.analysis.loader import load_results
from bench.analysis.records.comparison_scores import add_derived_metrics
from bench.analysis.records.sources import Sources
from bench.analysis.results import Results
from bench.analysis.stats.intervals import Array
from bench.analysis.temporal.derived_scores import BREAKS
from bench.analysis.temporal.paired_qualities import QUALITY_METRICS
from bench.analysis.temporal.windows import VIDEO
from bench.config.catalog import find_plugins
from bench.config.prompt import Prompt
from bench.errors import BenchError, ConfigError
from bench.gate.gate import CompareOptions, VersionComparison, compare_versions
from bench.gate.new_failures import COUNTED_KINDS, has_failure
from bench.gate.runs import SIDES
from bench.gate.verdicts import compare_scores, is_collapse
from bench.planning.scoring_settings import build_profile_metrics
from bench.store.bundles import open_records
from bench.store.records import Record, StoredScore
from bench.store.run_info import SCHEMA, RunInfo, external_method_info
from bench.studies.stability.labels import read_labels
from bench.validation.measuring import run_in_parallel
from bench.validation.severity_sweep import STRENGTHS
from bench.validation.templating import markdown_table
from generators.mini.faults import STRENGTH_UNITS, Fault, FaultyClip, add_noise
from generators.mini.grammar import caption, random_scene
from generators.mini.renderer import FPS
from metrics.api import MetricInfo
from metrics.failures.time_to_failure import TIME_TO_FAILURE, read_checks
from metrics.scoring import VideoScorer
from metrics.stability import STABLE_TIME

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

REAL_PROMPT_COUNTS = (6, 8, 9, 12, 24, 50)
"""Sample sizes at which the gate is evaluated on real videos."""

DEGRADED_FRACTIONS = {"none": 0.0, "1/4": 1 / 4, "1/2": 1 / 2, "2/3": 2 / 3, "7/8": 7 / 8}
"""The fractions of real videos that newly degrade. Counts are rounded."""

REAL_SECONDS = 30
"""The real videos differ in length, so their stable times and times to failure are scaled to this duration."""


DERIVED_METRICS = (TIME_TO_FAILURE, BREAKS, *QUALITY_METRICS)
"""The metrics that `compare` tests besides those of the profile."""


@dataclass(frozen=True)
class VideoSpec:
    """A video to render: its prompt index, its seed, and the kind and severity of its fault."""

    scene: int
    seed: int
    fault: tuple[str, float] = NO_FAULT


ScoresByVideo = Mapping[VideoSpec, Mapping[str, StoredScore]]


def render_and_score(spec: VideoSpec) -> dict[str, StoredScore]:
    """Render a video and return its scores."""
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
    return {name: StoredScore(score.value, score.parts, score.series) for name, score in scorer.compute().items()}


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


def measure_toy_videos(comparisons: int, workers: int) -> str:
    """Return a Markdown table of the fraction of failed comparisons, without a fault and with each fault."""
    faults = [(kind, severity) for kind, severities in SEVERITIES.items() for severity in severities]
    videos = [VideoSpec(scene, seed) for scene in range(SCENES) for seed in range(SEEDS)]
    # Faulty videos get a seed that no clean video has.
    videos += [VideoSpec(scene, SEEDS, fault) for scene in range(SCENES) for fault in faults]
    video_scores = run_in_parallel([partial(render_and_score, video) for video in videos], workers)
    scores = dict(zip(videos, video_scores, strict=True))
    rows = {}
    for fault in (NO_FAULT, *faults):
        times = comparisons if fault == NO_FAULT else max(1, comparisons // 4)
        failure_counts = [count_failures(scores, fault, prompts, times) for prompts in PROMPT_COUNTS]
        detected_by = [name for name, count in failure_counts[-1].most_common() if name and count > times / 2]
        name = "other seeds" if fault == NO_FAULT else f"{fault[0]}, {fault[1]:g} {SEVERITY_UNITS[fault[0]]}"
        rows[name] = [*(counts[""] / times for counts in failure_counts), ", ".join(detected_by) or "–"]
    table = pd.DataFrame(rows, [*(f"{prompts} prompts" for prompts in PROMPT_COUNTS), "seen by"]).T
    return markdown_table(table.rename_axis("new version"), ".1%")


@dataclass(frozen=True)
class RealVideos:
    """The scores of labelled videos. The other arrays hold indices of videos.

    Attributes:
        metrics: The metrics that `compare` tests for the `gate` profile.
        scores: [metrics, videos] The scores, with NaN where undefined.
        same_model_pairs: [pairs, 2] All ordered pairs of two videos of one model.
        clean: The videos with the labelled severity 0.
        degraded: The videos with a labelled severity of 2 or more.
        failures: [videos] For each kind of failure that the gate counts, whether a video has it.
        versions: The version of every scored and derived metric.
    """

    metrics: Sequence[MetricInfo]
    scores: Array
    same_model_pairs: NDArray[np.int64]
    clean: NDArray[np.int64]
    degraded: NDArray[np.int64]
    failures: Mapping[str, NDArray[np.bool_]] = field(default_factory=dict)
    versions: Mapping[str, str] = field(default_factory=dict)


def load_real_videos(folder: str, label_file: Path) -> RealVideos:
    """Read the scores of a results folder, and a label file whose paths are relative to that file.

    Raises:
        ConfigError: A metric of the `gate` profile is missing, or the videos cannot form both kinds of pairs.
    """
    results = Results(add_derived_metrics(load_results([open_records(folder)]).whole))
    names = [*build_profile_metrics(PROFILE, ()), *(metric.name for metric in DERIVED_METRICS)]
    known = {metric.name: metric for metric in results.info.metrics}
    if missing := [name for name in names if name not in known]:
        raise ConfigError(f"{folder} has no scores for {', '.join(missing)}. Score it with `--profile {PROFILE}`.")
    metrics = [known[name] for name in names if known[name].better != "neither"]
    whole_videos = results.scores[results.scores["reading"] == VIDEO]
    table = whole_videos.pivot(index="video", columns="metric", values="value").reindex(range(len(results.records)))
    for name in (STABLE_TIME, TIME_TO_FAILURE.name):
        table[name] = REAL_SECONDS * (table[name] / results.durations).round(9)
    checks = read_checks(results.records[0].scores.get(TIME_TO_FAILURE.name))
    kinds = [kind for kind in COUNTED_KINDS if kind in checks]

    labels = {(label_file.parent / label.path).resolve(): label.severity for label in read_labels(label_file)}
    severities = np.array([labels.get(Path(record.source).resolve(), np.nan) for record in results.records])
    models = np.array([record.method for record in results.records])
    is_same_model = models[:, None] == models
    np.fill_diagonal(is_same_model, False)
    videos = RealVideos(
        metrics,
        scores=table[[metric.name for metric in metrics]].to_numpy().T,
        same_model_pairs=np.argwhere(is_same_model),
        clean=np.flatnonzero(severities == 0),
        degraded=np.flatnonzero(severities >= 2),
        failures={kind: np.array([has_failure(record, kind) for record in results.records]) for kind in kinds},
        versions={name: known[name].version for name in names},
    )
    if not (len(videos.same_model_pairs) and len(videos.clean) and len(videos.degraded)):
        raise ConfigError(
            f"{folder} needs two videos of one model, and videos that {label_file} labels with severity 0 and with "
            "severity 2 or more. Check that the label paths are relative to that file."
        )
    return videos


def resample_outcome(videos: RealVideos, prompts: int, degraded: int, rng: np.random.Generator) -> str:
    """Compare two random versions in which `degraded` videos newly degrade: "fails", "inconclusive" or "passes"."""
    unchanged = rng.choice(videos.same_model_pairs, prompts - degraded)
    changed = np.column_stack([rng.choice(videos.clean, degraded), rng.choice(videos.degraded, degraded)])
    pairs = np.concatenate([unchanged, changed]).T
    for is_failed in videos.failures.values():
        old_failed, new_failed = is_failed[pairs]
        if is_collapse(int(np.sum(new_failed & ~old_failed)), prompts):
            return "fails"
    scores = [pair_values(metric, values[pairs]) for metric, values in zip(videos.metrics, videos.scores, strict=True)]
    comparisons = compare_scores(scores, range(prompts))
    if any(comparison.verdict == "worse" for comparison in comparisons):
        return "fails"
    return "inconclusive" if any(comparison.inconclusive for comparison in comparisons) else "passes"


def measure_real_videos(videos: RealVideos, comparisons: int) -> str:
    """Return a Markdown table of the fraction of failed comparisons, with the inconclusive ones in parentheses."""
    rows: dict[str, dict[str, str]] = {}
    for name, fraction in DEGRADED_FRACTIONS.items():
        times = max(1, comparisons // 4) if fraction else comparisons
        form = ".0%" if fraction else ".1%"
        rows[name] = {}
        for prompts in REAL_PROMPT_COUNTS:
            degraded = round(fraction * prompts)
            rng = np.random.default_rng([33, prompts, degraded])
            outcomes = Counter(resample_outcome(videos, prompts, degraded, rng) for _ in range(times))
            failed = outcomes["fails"] / times
            inconclusive = outcomes["inconclusive"] / times
            rows[name][f"{prompts} prompts"] = f"{failed:{form}} ({inconclusive:.0%})"
    return markdown_table(pd.DataFrame(rows).T.rename_axis("videos that newly degrade"))


def main() -> None:
    """Print the table for toy videos, or for real videos if their scores and labels are given."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.regression_gate", description=__doc__)
    parser.add_argument(
        "--comparisons",
        type=int,
        default=200,
        help="number of comparisons without a fault; each fault gets a quarter as many",
    )
    parser.add_argument("--workers", type=int, default=0, help="processes that score toy videos (0: one per core)")
    parser.add_argument("--results", help="a results folder of real videos, with the metrics of the gate profile")
    parser.add_argument("--labels", type=Path, help="their labels, in the format of bench/studies/stability/labels.csv")
    parser.add_argument("--out", type=Path, help="a JSON file for their table and the versions of its metrics")
    options = parser.parse_args()
    if (options.results is None) != (options.labels is None):
        parser.error("pass both --results and --labels, or neither")
    if options.results is None:
        print(measure_toy_videos(options.comparisons, options.workers))
        return
    try:
        videos = load_real_videos(options.results, options.labels)
    except BenchError as error:
        parser.error(str(error))
    table = measure_real_videos(videos, options.comparisons)
    print(table)
    if options.out:
        figures = {"versions": videos.versions, "failure_kinds": [*videos.failures], "table": table.splitlines()}
        options.out.write_text(json.dumps(figures, indent=2) + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()
