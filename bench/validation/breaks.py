"""The list of breaks against ground truth: how many faults it finds, how soon, and what it finds where there is none.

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
"""Kinds of breaks that are right for each fault."""

FAULTS, FAULT_UNITS = {**STRENGTHS, "noise": (1, 2, 4, 8, 16)}, {**STRENGTH_UNITS, "noise": "grey levels at the end"}
"""Strengths of each fault, and their unit."""

TOLERANCE_FRAMES = round(FPS / 2)
"""Frames by which a found break may be off: half a second."""

CLEAN_FRAMES = 240
"""Frames of a rendering without a fault."""


def measure_fault_detection(number: int, fault: str) -> Rows:
    """Returns for every strength of a fault in one scene whether it is found `soon`, and at all from then on."""
    scene, seed = sample_scene(33, number)
    sound, rows = Clip(scene, seed).render(0, SWEEP_FRAMES), Rows()
    for strength in FAULTS[fault]:
        if fault == "noise":
            growing = np.clip((np.arange(SWEEP_FRAMES) - SEAMS[0] + 1) / (SWEEP_FRAMES - SEAMS[0]), 0, 1)
            frames, jumps = add_noise(sound, strength * growing, seed), tuple[int, ...]()
        else:
            clip = FaultyClip(scene, seed, create_fault(fault, strength), SWEEP_FRAMES)
            frames, jumps = clip.render(0, SWEEP_FRAMES), clip.jumps
        begin = jumps[0] if jumps else int((frames != sound).any(axis=(1, 2, 3)).argmax())
        found = detect_toy_breaks(
            frames, caption(scene) if fault == "identity" else "", SEAMS if fault == "seam" else ()
        )
        delays = [one.frame - begin for one in found if one.kind in EXPECTED_KINDS[fault]]
        soon, at_all = (
            any(abs(delay) <= TOLERANCE_FRAMES for delay in delays),
            any(delay >= -TOLERANCE_FRAMES for delay in delays),
        )
        rows.append({"fault": fault, "strength": strength, "soon": soon, "at_all": at_all})
    return rows


def count_clean_alarms(number: int) -> Rows:
    """Returns the false alarms in a scene without a fault."""
    scene, seed = sample_scene(33, number)
    alarms = detect_toy_breaks(Clip(scene, seed).render(0, CLEAN_FRAMES), caption(scene))
    return [{"videos": "renderings without a fault", "minutes": CLEAN_FRAMES / FPS / 60, **_count_by_kind(alarms)}]


def _count_by_kind(breaks: Sequence[Break]) -> dict[str, int]:
    return {kind: sum(one.kind == kind for one in breaks) for kind in KINDS}


@cache
def _load_metrics() -> dict[str, Metric]:
    """Returns the metrics, which keep their networks loaded; the subject is looked at as by `bench breaks`."""
    tools = create_metrics()
    return tools | {"subject": SubsampledSubjectConsistency(tools["subject"])}


def detect_toy_breaks(frames: Frames, text: str, seams: Sequence[int] = ()) -> list[Break]:
    """Return the breaks of a rendering [T, 64, 64, 3], as in a record without `degradation`.

    That metric has its own validation. An empty `text` skips the networks, which take longest.
    """
    tools = _load_metrics()
    metrics: dict[str, Metric] = {"stillness": Stillness(flow="")} | {name: tools[name] for name in WEIGHT_FREE_METRICS}
    metrics |= {"seams": tools["seams"]} if seams else {}
    metrics |= {"clip": tools["clip"], "subject_consistency": tools["subject"]} if text else {}
    scorer = VideoScorer(metrics, text, FPS)
    scorer.update(frames)
    return breaks_of({name: score.series for name, score in scorer.compute(seams).items()}, FPS, seams)


def measure_real_clip(path: Path, number: int) -> Rows:
    """Returns what the list says of a real clip: its false `alarms`, its `jumps`, and which of these are `found`.

    Raises:
        ConfigError: the weights of a network are missing.
    """
    scored, _ = score_and_find_breaks(path, num_frames=CLEAN_FRAMES)
    if scored.lacking:
        raise ConfigError(f"{path.name}: {scored.scores[scored.lacking[0]].reason}")
    breaks = breaks_of({name: score.series for name, score in scored.scores.items()}, scored.probe.fps)
    slack, jumps = round(scored.probe.fps / 2), JUMPS.get(path.name, ())
    cuts = [one.frame for one in breaks if one.kind in ("cut", "seam", "flash")]
    seen = sum(any(abs(cut - jump) <= slack for cut in cuts) for jump in jumps)
    alarms = [one for one in breaks if not is_labelled_break(path.name, one.kind, one.frame, slack)]
    where = "other real clips" if number % 2 else "real clips"  # thresholds were chosen on the first of two
    minutes = scored.num_frames / scored.probe.fps / 60
    return [{"videos": where, "minutes": minutes, "jumps": len(jumps), "found": seen, **_count_by_kind(alarms)}]


def measure_run_drifts(run: Path) -> Rows:
    """Returns for every video of a run and kind of drift whether the list agrees with the video's ends.

    A drift is plain where the first and the last five seconds differ by twice what counts; one that is listed is false
    where they do not differ its way by half of that.
    """
    rows, store = Rows(), open_records(str(run))
    for video in store.records():
        series, end = {name: score.series for name, score in video.scores.items()}, round(5 * video.fps)
        listed = {one.kind: np.sign(one.size) for one in breaks_of(series, video.fps, video.seams)}
        ends = []
        for gauge in (gauge for gauge in GAUGES if gauge.metric in series and gauge.unless not in series[gauge.metric]):
            values = np.array(series[gauge.metric][gauge.mean or gauge.series], dtype=float)
            seen = np.log2(values) if gauge.relative else gauge.scale * values
            ends.append((gauge, (seen[-end:].mean() - seen[:end].mean()) / gauge.least))
        for kind in {gauge.kind for gauge, _ in ends}:
            own = [(gauge.worse or np.sign(change), change) for gauge, change in ends if gauge.kind == kind]
            plain, found = any(worse * change >= 2 for worse, change in own), kind in listed
            false = found and all(listed[kind] * change < 0.5 for _, change in own)
            counts = {"plain drifts": plain, "of these listed": plain and found, "all listed": found, "false": false}
            rows.append({"run": f"`{run.name}`", **counts})
    return rows


def render_card(faults: pd.DataFrame, alarms: pd.DataFrame, runs: pd.DataFrame) -> str:
    """Returns the card from the rows of `measure_fault_detection`, of `count_clean_alarms` and `measure_real_clip`, and of `measure_run_drifts`."""
    found = {}
    for fault, own in faults.groupby("fault", sort=False):
        shares = own.groupby("strength")[["soon", "at_all"]].mean()
        doses = ", ".join(f"{strength:g}" for strength in shares.index)
        found[f"{fault} ({doses} {FAULT_UNITS[fault]})"] = {
            "shown as": ", ".join(EXPECTED_KINDS[fault]),
            **{f"strength {place}": share for place, share in enumerate(shares.soon, start=1)},
            "at any time, strength 2": shares.at_all.iloc[1],
        }
    sums = alarms.groupby("videos", sort=False).sum()
    kinds = [kind for kind in KINDS if kind not in ("structure", "stagnation")]  # only the new metrics report these
    often = sums[kinds].div(sums.minutes, axis=0).T.rename(lambda kind: f"{kind}: {KINDS[kind]}")
    return render_page(
        "breaks",
        scenes=faults.groupby(["fault", "strength"]).size().max(),
        frames=SWEEP_FRAMES,
        found=pd.DataFrame(found).T.rename_axis("fault"),
        sums=sums,
        alarms=often.rename_axis("kind"),
        runs=runs if runs.empty else runs.groupby("run", sort=False).sum(),
        rule=rule,
        earlier=drift_rules,
        trends=trends,
        subject=subject_change,
        neighborhood=NEIGHBORHOOD,
    )


def main() -> None:
    """Writes the card."""
    parser = argparse.ArgumentParser(prog="python -m bench.validation.breaks", description=__doc__)
    parser.add_argument("--out", type=Path, default=Path("docs/metric-cards/breaks.md"))
    parser.add_argument("--clips", type=Path, help="folder of real clips")
    parser.add_argument("--runs", type=Path, nargs="*", default=[], help="folders or bundles with real drifts")
    parser.add_argument("--scenes", type=int, default=12)
    parser.add_argument("--workers", type=int, default=0, help="processes; 0 for one per core")
    options = parser.parse_args()
    paths = sorted(options.clips.iterdir()) if options.clips else []
    videos = [path for path in paths if path.suffix in (".mp4", ".gif", ".mkv")]
    scenes = range(1, 2 * options.scenes, 2)  # thresholds were chosen on the even ones
    faults = [partial(measure_fault_detection, number, fault) for fault in EXPECTED_KINDS for number in scenes]
    sound = [partial(count_clean_alarms, number) for number in scenes]
    sound += [partial(measure_real_clip, path, number) for number, path in enumerate(videos)]
    runs = [partial(measure_run_drifts, run) for run in options.runs]
    parts = {"faults": faults, "false alarms": sound, "runs": runs}
    text = render_card(*(collect_rows(title, tasks, options.workers) for title, tasks in parts.items()))
    options.out.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
