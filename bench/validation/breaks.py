"""Validate break detection against ground truth: detection rate, timing and false alarms.

Example:
    $ python -m bench.validation.breaks --clips FOLDER
"""

import argparse
from collections.abc import Mapping, Sequence
from functools import cache, partial
from pathlib import Path

import pandas as pd

from bench.analysis.temporal import subject_change
from bench.analysis.temporal.break_detection import Break, find_breaks
from bench.analysis.temporal.single_video import WEIGHT_FREE_METRICS, score_and_find_breaks
from bench.validation.measuring import Rows, collect_rows
from bench.validation.metrics_under_test import create_metrics
from bench.validation.real_clips import JUMPS, is_labelled_break
from bench.validation.severity_sweep import SEAMS, STRENGTHS, SWEEP_FRAMES, create_fault, sample_scene
from bench.validation.templating import render_page
from generators.api import Frames
from generators.mini.faults import STRENGTH_UNITS, FaultyClip
from generators.mini.renderer import FPS, Clip
from metrics.api import Metric
from metrics.failures.break_types import Kind
from metrics.motion.stillness import Stillness
from metrics.scoring import VideoScorer

EXPECTED_KINDS: Mapping[str, tuple[Kind, ...]] = {
    "cut": ("cut", "flash"),
    "seam": ("seam",),
    "loop": ("loop", "repeat"),
    "freeze": ("freeze",),
}
"""The kinds of break that count as a correct detection of each corruption. The drifts have their own study."""

MEASURED_KINDS: tuple[Kind, ...] = ("cut", "seam", "flash", "loop", "freeze")
"""The kinds of break whose false alarms are counted. Real clips are scored without the networks for the other kinds."""

TOLERANCE_FRAMES = round(FPS / 2)
"""The maximum timing error of a correct detection: half a second."""

CLEAN_FRAMES = 240
"""The length of the videos on which false alarms are counted."""


def measure_fault_detection(number: int, fault: str) -> Rows:
    """Return one row per severity that tells whether the corruption was `detected` in a scene, and if `on_time`."""
    scene, seed = sample_scene(33, number)
    clean = Clip(scene, seed).render(0, SWEEP_FRAMES)
    seams = SEAMS if fault == "seam" else ()
    rows = Rows()
    for strength in STRENGTHS[fault]:
        clip = FaultyClip(scene, seed, create_fault(fault, strength), SWEEP_FRAMES)
        frames = clip.render(0, SWEEP_FRAMES)
        onset = clip.jumps[0] if clip.jumps else int((frames != clean).any(axis=(1, 2, 3)).argmax())
        breaks = detect_toy_breaks(frames, "", seams)
        delays = [event.frame - onset for event in breaks if event.kind in EXPECTED_KINDS[fault]]
        on_time = any(abs(delay) <= TOLERANCE_FRAMES for delay in delays)
        detected = any(delay >= -TOLERANCE_FRAMES for delay in delays)
        rows.append({"fault": fault, "strength": strength, "on_time": on_time, "detected": detected})
    return rows


def count_clean_alarms(number: int) -> Rows:
    """Count the false alarms in a toy scene without corruption."""
    scene, seed = sample_scene(33, number)
    alarms = detect_toy_breaks(Clip(scene, seed).render(0, CLEAN_FRAMES), "")
    return [{"videos": "clean toy videos", "minutes": CLEAN_FRAMES / FPS / 60, **_count_by_kind(alarms)}]


def _count_by_kind(breaks: Sequence[Break]) -> dict[str, int]:
    return {kind: sum(event.kind == kind for event in breaks) for kind in MEASURED_KINDS}


_load_metrics = cache(create_metrics)
"""Creates the metrics once per process."""


def detect_toy_breaks(frames: Frames, prompt: str, seams: Sequence[int] = ()) -> list[Break]:
    """Return the breaks in a toy video [T, 64, 64, 3], without those of `degradation`.

    An empty `prompt` skips the slow, model-based metrics.
    """
    available = _load_metrics()
    metrics: dict[str, Metric] = {"stillness": Stillness(flow="")} | {
        name: available[name] for name in WEIGHT_FREE_METRICS
    }
    metrics |= {"seams": available["seams"]} if seams else {}
    metrics |= {"clip": available["clip"], "subject_consistency": available["subject"]} if prompt else {}
    scorer = VideoScorer(metrics, prompt, FPS)
    scorer.update(frames)
    return find_breaks(scorer.compute(seams), FPS, seams)


def measure_real_clip(path: Path, number: int) -> Rows:
    """Count the labelled jumps, the detected jumps and the false alarms of each kind in a real clip."""
    scored, breaks = score_and_find_breaks(path, num_frames=CLEAN_FRAMES, networks=False)
    tolerance = round(scored.probe.fps / 2)
    jumps = JUMPS.get(path.name, ())
    cuts = [event.frame for event in breaks if event.kind in ("cut", "seam", "flash")]
    num_detected = sum(any(abs(cut - jump) <= tolerance for cut in cuts) for jump in jumps)
    alarms = [event for event in breaks if not is_labelled_break(path.name, event.kind, event.frame, tolerance)]
    group = "other real clips" if number % 2 else "real clips that set the thresholds"
    minutes = scored.num_frames / scored.probe.fps / 60
    return [{"videos": group, "minutes": minutes, "jumps": len(jumps), "found": num_detected, **_count_by_kind(alarms)}]


def render_card(faults: pd.DataFrame, alarms: pd.DataFrame) -> str:
    """Return the card of break detection as Markdown.

    Args:
        faults: The rows of `measure_fault_detection`.
        alarms: The rows of `count_clean_alarms` and `measure_real_clip`.
    """
    detection_rates = {}
    for fault, fault_rows in faults.groupby("fault", sort=False):
        rates = fault_rows.groupby("strength")[["on_time", "detected"]].mean()
        strengths = ", ".join(f"{strength:g}" for strength in rates.index)
        detection_rates[f"{fault} ({strengths} {STRENGTH_UNITS[fault]})"] = {
            "reported as": ", ".join(EXPECTED_KINDS[fault]),
            **{f"severity {level}": rate for level, rate in enumerate(rates.on_time, start=1)},
            "at any time, severity 2": rates.detected.iloc[1],
        }
    sums = alarms.groupby("videos", sort=False).sum()
    return render_page(
        "breaks",
        scenes=faults.groupby(["fault", "strength"]).size().max(),
        frames=SWEEP_FRAMES,
        found=pd.DataFrame(detection_rates).T.rename_axis("corruption"),
        sums=sums,
        alarms=sums[["minutes", *MEASURED_KINDS]].rename_axis("videos"),
        subject=subject_change,
    )


def main() -> None:
    """Run the measurements and write the card."""
    parser = argparse.ArgumentParser(prog="python -m bench.validation.breaks", description=__doc__)
    parser.add_argument("--out", type=Path, default=Path("docs/metric-cards/breaks.md"))
    parser.add_argument("--clips", type=Path, help="folder of real clips")
    parser.add_argument("--scenes", type=int, default=12, help="number of toy scenes")
    parser.add_argument("--workers", type=int, default=0, help="number of processes; 0 for one per core")
    options = parser.parse_args()
    paths = sorted(options.clips.iterdir()) if options.clips else []
    videos = [path for path in paths if path.suffix in (".mp4", ".gif", ".mkv")]
    scenes = range(1, 2 * options.scenes, 2)  # Thresholds were chosen on the even scenes.
    faults = [partial(measure_fault_detection, number, fault) for fault in EXPECTED_KINDS for number in scenes]
    clean = [partial(count_clean_alarms, number) for number in scenes]
    clean += [partial(measure_real_clip, path, number) for number, path in enumerate(videos)]
    stages = {"faults": faults, "false alarms": clean}
    card = render_card(*(collect_rows(title, tasks, options.workers) for title, tasks in stages.items()))
    options.out.write_text(card, encoding="utf-8")


if __name__ == "__main__":
    main()
