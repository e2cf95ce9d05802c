"""On generated results, every name, count and claim of the scorecard can be found in the data."""

import re
from dataclasses import dataclass, replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from bench.config.prompt import Prompt
from bench.reporting.tables.display import arrange_for_display
from bench.store.records import StoredScore
from metrics.api import MetricInfo
from metrics.stability.kinds import KINDS
from tests.support.reports import make_report
from tests.support.sample_run import FPS, record
from tests.support.stable_runs import stability_run, stability_scores

NAMES = ("Ant", "Bee", "Cat", "Dog", "Eel", "Fox")
PLAIN_METRICS = tuple(MetricInfo(name, name.title(), "px", "lower", "1") for name in ("wobble", "judder", "sway"))


@dataclass(frozen=True)
class Video:
    """The ground truth of one generated video."""

    prompt: int
    length: int
    onset: int | None
    kinds: tuple[str, ...]
    is_borderline: bool
    stagnation: str
    broken: str

    @property
    def degrades(self):
        return self.onset is not None and not self.broken

    @property
    def fails(self):
        return self.onset is not None or bool(self.broken)


@st.composite
def runs(draw):
    """Draw the videos of each model, with mixed lengths, unequal seeds, and broken or too short videos."""
    lengths = draw(st.sampled_from([(12,), (12, 30)]))
    run = {}
    for name in NAMES[: draw(st.integers(1, len(NAMES)))]:
        onsets = draw(st.sampled_from([(None,), (None, None, 3, 9), (None, 1, 3, 7, 9), (2, 5)]))
        video = st.builds(
            Video,
            prompt=st.integers(0, 3),
            length=st.sampled_from(lengths),
            onset=st.sampled_from(onsets),
            kinds=st.sampled_from([("blur",), ("blur", "noise"), ("washing_out",), ("noise", "darkening")]),
            is_borderline=st.sampled_from([False, False, True]),
            stagnation=st.sampled_from(["moves", "stagnates", "undefined"]),
            broken=st.sampled_from(draw(st.sampled_from([("",), ("",), ("", "", "blank", "noise")]))),
        )
        run[name] = draw(st.lists(video, min_size=1, max_size=6))
    return run


def make_record(name, seed, video):
    frames = round(video.length * FPS)
    stagnation = 4.0 if video.stagnation == "stagnates" else None
    scores = stability_scores(video.onset, ",".join(video.kinds), stagnation, frames)
    if video.is_borderline:
        scores["degradation"] = replace(scores["degradation"], value=1.45 if video.onset is None else 1.55)
    if video.stagnation == "undefined":
        scores["stagnation"] = replace(scores["stagnation"], value=None, parts={}, series={}, reason="too short")
    prompt = Prompt(f"p{video.prompt}", f"Prompt number {video.prompt}")
    made = record(name.lower(), prompt, 0.0, scores=scores, num_frames=frames, broken=video.broken)
    return replace(made, key=f"{made.key}-{seed}", seed=seed)


def build_report(run):
    info, _ = stability_run({name.lower(): [{}] * 4 for name in run})
    records = [make_record(name, seed, video) for name, videos in run.items() for seed, video in enumerate(videos)]
    return make_report(replace(info, cells=tuple(f"{r.method}/{r.key}" for r in records)), records)


@settings(max_examples=20, deadline=None, derandomize=True)
@given(runs())
def test_the_scorecard_matches_the_data(run):
    report = build_report(run)
    scorecard, leaders = report.scorecard, report.rankings["time_to_failure"].leaders
    for row in scorecard.rows:
        videos = run[row.model.title]
        num_failed = sum(video.fails for video in videos)
        kinds = {KINDS[kind] for video in videos if video.degrades for kind in video.kinds}

        assert row.failed_text == f"{num_failed}/{len(videos)}"
        assert not (row.holds_up and num_failed)
        assert not num_failed or f"No failure found in any video of {row.model.title}" not in scorecard.verdict
        assert row.model.method in leaders or f"{row.model.title} lasts significantly" not in scorecard.verdict
        assert ("broken" in row.finding_text) == any(video.broken for video in videos)
        named = {finding.rpartition(" ")[0] for finding in row.findings}
        assert named & {*KINDS.values()} <= kinds
        assert bool(kinds) == bool(kinds & named)
        assert ("≥" in row.time_text) == (num_failed < len(videos))
        longest = max(video.length for video in videos)
        shortest = min(0 if video.broken else video.onset or video.length for video in videos)
        assert shortest <= float(row.time_text.split()[-2]) <= longest


@pytest.mark.slow
@settings(max_examples=20, deadline=None, derandomize=True)
@given(st.lists(st.lists(st.integers(0, 3), min_size=3, max_size=3), min_size=2, max_size=5), st.sampled_from([3, 11]))
def test_the_verdict_on_other_metrics_claims_only_true_wins(levels, prompts):
    by_name = dict(zip(NAMES, levels, strict=False))
    videos = {
        name.lower(): [
            {m.name: StoredScore(level + index / 100, version="1") for m, level in zip(PLAIN_METRICS, own, strict=True)}
            for index in range(prompts)
        ]
        for name, own in by_name.items()
    }
    info, records = stability_run(videos)
    report = arrange_for_display(make_report(replace(info, metrics=PLAIN_METRICS), records))
    for index, metric in enumerate(PLAIN_METRICS):
        level = {name: own[index] for name, own in by_name.items()}
        best = [name for name in level if level[name] == min(level.values())]
        is_decided = prompts == 11 and len(best) < len(level)
        assert [row.title for row in report.rows if row.method in report.rankings[metric.name].leaders] == (
            best if is_decided else []
        )
        winners = re.findall(rf"(\w+) (?:is significantly best )?on [\w, ]*{metric.title}", report.scorecard.verdict)
        assert [name for name in winners if name in NAMES] == (best if is_decided and len(best) == 1 else [])
