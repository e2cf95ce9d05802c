"""Validate break detection against ground truth: detection rate, timing and false alarms.

Example:
    $ python -m bench.validation.breaks --clips FOLDER --runs results/published/mini-50.zip
"""

from __future__ import annotations

import argparse
from collections.abc import Mapping, Sequence
from functools import cache, partial
from pathlib import Path

import numpy as np
import pandas as pd

from bench._compat import drift_rules
from bench._compat.drift_rules import GAUGES
from bench.analysis.temporal import breaks as rule
from bench.analysis.temporal import subject_change, trends
from bench.analysis.temporal.breaks import KINDS, Break, Kind, breaks_of
from bench.analysis.temporal.findings import NEIGHBORHOOD
from bench.analysis.temporal.sampled_subject import SubsampledSubjectConsistency
from bench.analysis.temporal.single_video import WEIGHT_FREE_METRICS, score_and_find_breaks
from bench.errors import ConfigError
from bench.store.bundles import open_records
from bench.validation.markdown import render_page
from bench.validation.measuring import Rows, collect_rows
from bench.validation.metrics_under_test import create_metrics
from bench.validation.real_clips import JUMPS, is_labelled_break
from bench.validation.severity_sweep import SEAMS, STRENGTHS, SWEEP_FRAMES, create_fault, sample_scene
from generators.api import Frames
from generators.mini.faults import STRENGTH_UNITS, FaultyClip, add_noise
from generators.mini.grammar import caption
from generators.mini.renderer import FPS, Clip
from metrics.api import Metric
from metrics.motion.stillness import Stillness
from metrics.scoring import VideoScorer

EXPECTED_KINDS: Mapping[str, tuple[Kind, ...]] = {
    "cut": ("cut", "flash"),
    "seam": ("seam",),
    "loop": ("loop",),
    "freeze": ("freeze",),
    "drift": ("colour",),
    "exposure": ("exposure",),
    "blur": ("sharpness",),
    "noise": ("noise",),
    "identity": ("text", "identity"),
}
"""The kinds of break that count as a correct detection of each corruption."""

FAULT_STRENGTHS = {**STRENGTHS, "noise": (1, 2, 4, 8, 16)}
"""The severities at which each corruption is tested."""

FAULT_UNITS = {**STRENGTH_UNITS, "noise": "gray levels at the end"}
"""The unit of each corruption's severity."""

TOLERANCE_FRAMES = round(FPS / 2)
"""The maximum timing error of a correct detection: half a second."""

CLEAN_FRAMES = 240
"""The length of the videos on which false alarms are counted."""


def measure_fault_detection(number: int, fault: str) -> Rows:
    """Return one row per severity that tells whether the corruption was `detected` in a scene, and if `on_time`."""
    scene, seed = sample_scene(33, number)
    clean = Clip(scene, seed).render(0, SWEEP_FRAMES)
    prompt = caption(scene) if fault == "identity" else ""
    seams = SEAMS if fault == "seam" else ()
    rows = Rows()
    for strength in FAULT_STRENGTHS[fault]:
        jumps: tuple[int, ...] = ()
        if fault == "noise":
            ramp = np.clip((np.arange(SWEEP_FRAMES) - SEAMS[0] + 1) / (SWEEP_FRAMES - SEAMS[0]), 0, 1)
            frames = add_noise(clean, strength * ramp, seed)
        else:
            clip = FaultyClip(scene, seed, create_fault(fault, strength), SWEEP_FRAMES)
            frames = clip.render(0, SWEEP_FRAMES)
            jumps = clip.jumps
        onset = jumps[0] if jumps else int((frames != clean).any(axis=(1, 2, 3)).argmax())
        breaks = detect_toy_breaks(frames, prompt, seams)
        delays = [event.frame - onset for event in breaks if event.kind in EXPECTED_KINDS[fault]]
        on_time = any(abs(delay) <= TOLERANCE_FRAMES for delay in delays)
        detected = any(delay >= -TOLERANCE_FRAMES for delay in delays)
        rows.append({"fault": fault, "strength": strength, "on_time": on_time, "detected": detected})
    return rows


def count_clean_alarms(number: int) -> Rows:
    """Count the false alarms in a toy scene without corruption."""
    scene, seed = sample_scene(33, number)
    alarms = detect_toy_breaks(Clip(scene, seed).render(0, CLEAN_FRAMES), caption(scene))
    return [{"videos": "clean toy videos", "minutes": CLEAN_FRAMES / FPS / 60, **_count_by_kind(alarms)}]


def _count_by_kind(breaks: Sequence[Break]) -> dict[str, int]:
    return {kind: sum(event.kind == kind for event in breaks) for kind in KINDS}


@cache
def _load_metrics() -> dict[str, Metric]:
    """Create the metrics once per process. Subject consistency is subsampled, as in `bench breaks`."""
    available = create_metrics()
    return available | {"subject": SubsampledSubjectConsistency(available["subject"])}


def detect_toy_breaks(frames: Frames, prompt: str, seams: Sequence[int] = ()) -> list[Break]:
    """Return the breaks in a toy video [T, 64, 64, 3], using the rules for records without `degradation`.

    That metric has its own validation. An empty `prompt` skips the slow, model-based metrics.
    """
    available = _load_metrics()
    metrics: dict[str, Metric] = {"stillness": Stillness(flow="")} | {
        name: available[name] for name in WEIGHT_FREE_METRICS
    }
    metrics |= {"seams": available["seams"]} if seams else {}
    metrics |= {"clip": available["clip"], "subject_consistency": available["subject"]} if prompt else {}
    scorer = VideoScorer(metrics, prompt, FPS)
    scorer.update(frames)
    return breaks_of({name: score.series for name, score in scorer.compute(seams).items()}, FPS, seams)


def measure_real_clip(path: Path, number: int) -> Rows:
    """Count the labelled jumps, the detected jumps and the false alarms of each kind in a real clip.

    Raises:
        ConfigError: If pretrained weights are missing.
    """
    scored, _ = score_and_find_breaks(path, num_frames=CLEAN_FRAMES)
    if scored.lacking:
        raise ConfigError(f"{path.name}: {scored.scores[scored.lacking[0]].reason}")
    breaks = breaks_of({name: score.series for name, score in scored.scores.items()}, scored.probe.fps)
    tolerance = round(scored.probe.fps / 2)
    jumps = JUMPS.get(path.name, ())
    cuts = [event.frame for event in breaks if event.kind in ("cut", "seam", "flash")]
    num_detected = sum(any(abs(cut - jump) <= tolerance for cut in cuts) for jump in jumps)
    alarms = [event for event in breaks if not is_labelled_break(path.name, event.kind, event.frame, tolerance)]
    group = "other real clips" if number % 2 else "real clips"  # Thresholds were chosen on the even clips.
    minutes = scored.num_frames / scored.probe.fps / 60
    return [{"videos": group, "minutes": minutes, "jumps": len(jumps), "found": num_detected, **_count_by_kind(alarms)}]


def measure_run_drifts(run: Path) -> Rows:
    """Compare the drifts reported for each video of a results folder with the change from its start to its end.

    A drift is clear if the first and last five seconds differ by at least twice the detection threshold. A reported
    drift is a false alarm if they differ by less than half the threshold in the reported direction.
    """
    rows = Rows()
    for video in open_records(str(run)).records():
        series = {name: score.series for name, score in video.scores.items()}
        window = round(5 * video.fps)
        reported_signs = {event.kind: np.sign(event.size) for event in breaks_of(series, video.fps, video.seams)}
        changes = []
        for drift_rule in GAUGES:
            if drift_rule.metric not in series or drift_rule.unless in series[drift_rule.metric]:
                continue
            values = np.array(series[drift_rule.metric][drift_rule.mean or drift_rule.series], dtype=float)
            scaled = np.log2(values) if drift_rule.relative else drift_rule.scale * values
            changes.append((drift_rule, (scaled[-window:].mean() - scaled[:window].mean()) / drift_rule.least))
        for kind in {drift_rule.kind for drift_rule, _ in changes}:
            signed = [
                (drift_rule.worse or np.sign(change), change)
                for drift_rule, change in changes
                if drift_rule.kind == kind
            ]
            is_clear = any(worse * change >= 2 for worse, change in signed)
            is_reported = kind in reported_signs
            is_false = is_reported and all(reported_signs[kind] * change < 0.5 for _, change in signed)
            rows.append(
                {
                    "run": f"`{run.name}`",
                    "clear drifts": is_clear,
                    "clear drifts reported": is_clear and is_reported,
                    "all reported": is_reported,
                    "false alarms": is_false,
                }
            )
    return rows


def render_card(faults: pd.DataFrame, alarms: pd.DataFrame, runs: pd.DataFrame) -> str:
    """Return the card of break detection as Markdown.

    Args:
        faults: The rows of `measure_fault_detection`.
        alarms: The rows of `count_clean_alarms` and `measure_real_clip`.
        runs: The rows of `measure_run_drifts`. May be empty.
    """
    detection_rates = {}
    for fault, fault_rows in faults.groupby("fault", sort=False):
        rates = fault_rows.groupby("strength")[["on_time", "detected"]].mean()
        strengths = ", ".join(f"{strength:g}" for strength in rates.index)
        detection_rates[f"{fault} ({strengths} {FAULT_UNITS[fault]})"] = {
            "reported as": ", ".join(EXPECTED_KINDS[fault]),
            **{f"severity {level}": rate for level, rate in enumerate(rates.on_time, start=1)},
            "at any time, severity 2": rates.detected.iloc[1],
        }
    sums = alarms.groupby("videos", sort=False).sum()
    kinds = [kind for kind in KINDS if kind not in ("structure", "stagnation")]  # These have their own cards.
    alarms_per_minute = sums[kinds].div(sums.minutes, axis=0).T.rename(lambda kind: f"{kind}: {KINDS[kind]}")
    return render_page(
        "breaks",
        scenes=faults.groupby(["fault", "strength"]).size().max(),
        frames=SWEEP_FRAMES,
        found=pd.DataFrame(detection_rates).T.rename_axis("corruption"),
        sums=sums,
        alarms=alarms_per_minute.rename_axis("kind"),
        runs=runs if runs.empty else runs.groupby("run", sort=False).sum(),
        rule=rule,
        earlier=drift_rules,
        trends=trends,
        subject=subject_change,
        neighborhood=NEIGHBORHOOD,
    )


def main() -> None:
    """Run the measurements and write the card."""
    parser = argparse.ArgumentParser(prog="python -m bench.validation.breaks", description=__doc__)
    parser.add_argument("--out", type=Path, default=Path("docs/metric-cards/breaks.md"))
    parser.add_argument("--clips", type=Path, help="folder of real clips")
    parser.add_argument(
        "--runs", type=Path, nargs="*", default=[], help="results folders or bundles whose videos drift"
    )
    parser.add_argument("--scenes", type=int, default=12, help="number of toy scenes")
    parser.add_argument("--workers", type=int, default=0, help="number of processes; 0 for one per core")
    options = parser.parse_args()
    paths = sorted(options.clips.iterdir()) if options.clips else []
    videos = [path for path in paths if path.suffix in (".mp4", ".gif", ".mkv")]
    scenes = range(1, 2 * options.scenes, 2)  # Thresholds were chosen on the even scenes.
    faults = [partial(measure_fault_detection, number, fault) for fault in EXPECTED_KINDS for number in scenes]
    clean = [partial(count_clean_alarms, number) for number in scenes]
    clean += [partial(measure_real_clip, path, number) for number, path in enumerate(videos)]
    runs = [partial(measure_run_drifts, run) for run in options.runs]
    stages = {"faults": faults, "false alarms": clean, "runs": runs}
    card = render_card(*(collect_rows(title, tasks, options.workers) for title, tasks in stages.items()))
    options.out.write_text(card, encoding="utf-8")


if __name__ == "__main__":
    main()
