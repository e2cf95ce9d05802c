"""With unequal lengths, missing videos and mixed releases, every claim follows from the per-video values.

The expected values come from how the videos were drawn, and from a sign-flip test that shares no code with the product.
"""

import random
import re
from dataclasses import dataclass, replace
from itertools import product

import numpy as np
import pytest

from bench.analysis.loader import LoadedResults
from bench.gate.gate import CompareOptions, compare_versions
from bench.gate.runs import combine_versions
from bench.report_content.sections.build import build_run_report
from bench.report_content.sections.failed_videos import list_failed_videos
from bench.reporting.tables.paper_table import build_paper_table
from bench.store.records import StoredScore
from tests.support.reports import make_sources
from tests.support.stable_runs import stability_run, stability_scores

pytestmark = pytest.mark.slow

NAME = "time_to_failure"
MODELS = ("Ant", "Bee", "Cat", "Dog")
PROMPTS = 10
FPS = 4
FRAMES = 160
SLIGHTLY_SHORT, TRUNCATED = 146, 60
ONSETS = [[None], [None], [None] * 4 + [120], [12, 20, 32], [12, 20, 32], [80, 100], [None, 40, 152]]
"""The kinds of model, each as the frames from which its videos draw their failure."""

MIN_PROMPTS = 6
LEVEL = 0.05


@dataclass(frozen=True)
class Video:
    """A video that degrades or freezes at `frame`. A quiet scene looks frozen from its start by the older rules."""

    length: int
    kind: str
    frame: int | None


def draw_run(rng):
    """Return the videos by model and prompt, and the models that an earlier release scored."""
    run = {}
    for model in MODELS[: rng.choice([2, 3, 4, 4])]:
        prompts = rng.sample(range(PROMPTS), rng.choice([PROMPTS] * 4 + [9, 7, 3, 1, 1]) if run else PROMPTS)
        usual_length = rng.choice([FRAMES, FRAMES, SLIGHTLY_SHORT])
        onsets = rng.choice(ONSETS)
        truncated = rng.sample(prompts, min(len(prompts), rng.choice([0] * 10 + [1, 2])))
        run[model] = {}
        for prompt in prompts:
            length = TRUNCATED if prompt in truncated else usual_length
            frame = rng.choice(onsets)
            if frame is None or frame >= length:
                video = Video(length, rng.choice(["clean"] * 9 + ["quiet"]), None)
            else:
                can_freeze = length - frame > 6 * FPS
                video = Video(length, rng.choice(["degradation", "freeze"]) if can_freeze else "degradation", frame)
            run[model][prompt] = video
    old_models = {model for model in run if rng.random() < 0.2}
    for model in old_models:
        run[model] |= {key: replace(video, frame=0) for key, video in run[model].items() if video.kind == "quiet"}
    return run, old_models


def score_video(video, is_old):
    first_repeat = {"quiet": 0, "freeze": video.frame}.get(video.kind, video.length)
    frozen = [float(frame >= first_repeat) for frame in range(1, video.length)]
    series = {"frozen": frozen, "difference": [0.0 if value else 4.0 for value in frozen]}
    if not is_old:
        still_from = video.frame - 1 + FPS if video.kind == "freeze" else video.length
        series["local_change"] = [20.0 * (frame < still_from) for frame in range(video.length)]
    onset = video.frame / FPS if video.kind == "degradation" else None
    return stability_scores(onset, num_frames=video.length, fps=FPS) | {"stillness": StoredScore(0.0, {}, series)}


def build_sources(run, old_models):
    info, templates = stability_run({model.lower(): [{}] * PROMPTS for model in run})
    records = []
    for template in templates:
        prompt = info.prompts.index(template.prompt)
        if video := run[template.title].get(prompt):
            facts = {"num_frames": video.length, "fps": float(FPS), "source": f"{prompt}.mp4", "start": "", "seams": ()}
            records.append(replace(template, scores=score_video(video, template.title in old_models), **facts))
    return make_sources(replace(info, cells=tuple(f"{record.method}/{record.key}" for record in records)), records)


def pair_times(first, second, limit=FRAMES):
    """Return the seconds of two models on their shared prompts, [2, prompts], capped at the shorter video."""
    times = []
    for prompt in first.keys() & second.keys():
        pair = first[prompt], second[prompt]
        horizon = min(limit, *(video.length for video in pair))
        onsets = [video.frame for video in pair]
        times.append([horizon if onset is None else min(onset, horizon) for onset in onsets])
    return np.reshape(times, (-1, 2)).T / FPS


def p_of_win(times):
    """Return the two-sided p-value if the first model lasts longer, and otherwise 1."""
    differences = times[0] - times[1]
    if differences.sum() <= 0:
        return 1.0
    signs = np.array(list(product([1, -1], repeat=len(differences))))
    return np.mean(np.abs(signs @ differences) >= differences.sum() - 1e-9)


def check_evidence(report, run):
    expected = {}
    for model, videos in run.items():
        for prompt, video in videos.items():
            if (onset := video.frame) is not None:
                expected[model, f"{prompt}.mp4"] = onset
    failed = list_failed_videos(report)
    assert {(video.record.title, video.record.source): video.frame for video in failed} == expected
    assert all(video.frame in video.clip for video in failed)
    for row in report.scorecard.rows:
        num_failed = sum(model == row.model.title for model, _ in expected)
        assert row.failed_text == f"{num_failed}/{len(run[row.model.title])}"
    assert report.scorecard.verdict.startswith("No failure found (") <= (not expected)


def check_leaders(report, run):
    lengths = [video.length for videos in run.values() for video in videos.values()]
    limit = FRAMES if TRUNCATED in lengths else min(lengths)
    p = {(a, b): p_of_win(pair_times(run[a], run[b], limit)) for a, b in product(run, repeat=2)}
    strict_level = LEVEL / len(p)  # Below this, a win survives any correction.
    verdict = report.scorecard.verdict
    leaders = {row.title for row in report.rows if row.method in report.rankings["time_to_failure"].leaders}
    means = {row.model.title: float(row.time_text.split()[-2]) for row in report.scorecard.rows}

    times = {row.cells[0].text.split()[0]: row.cells[1] for row in build_paper_table(report).rows}
    assert not leaders or leaders == {name for name, cell in times.items() if cell.mark == "best" or "≈" in cell.signs}
    for first, second in product(leaders, repeat=2):
        assert len(run[first].keys() & run[second].keys()) >= MIN_PROMPTS
    if leaders:
        best = max(leaders, key=means.get)
        assert any(p[leader, model] < LEVEL for leader in leaders for model in run)
        assert all(p[best, leader] >= strict_level for leader in leaders)

    claim, _, _ = verdict.partition(";")
    named = [word for word in re.findall(r"\w+", claim.partition(", but")[0]) if word in run]
    if "but not significantly" in claim:
        assert not leaders
        assert means[named[0]] >= max(means[model] for model in named)
    elif "significantly" in claim:
        winner, *losers = named
        assert leaders == {winner}
        for loser in run.keys() - {winner} if "longest" in claim else losers:
            assert p[winner, loser] < LEVEL
            assert means[winner] > means[loser]
    elif "tie for the lead" in claim:
        assert leaders == {*named}
        for other in () if "among the ranked models" in claim else run.keys() - leaders:
            assert any(p[leader, other] < LEVEL for leader in leaders)
    else:
        assert not leaders

    contenders = {model for model in run if len(run[model]) >= MIN_PROMPTS}
    for model in contenders:
        wins = [p[model, rival] < strict_level and means[model] > means[rival] for rival in contenders - {model}]
        if wins and all(wins) and TRUNCATED not in lengths:
            assert leaders == {model}


def check_gate(sources, run):
    pair = MODELS[:2]
    old, new = (run[model] for model in pair)
    versions = combine_versions(*((sources, model.lower(), model) for model in pair))
    gate = compare_versions(versions, CompareOptions(metrics=[NAME], fail_if_worse=True))

    newly_failing = {}
    for prompt, video in new.items():
        onset = video.frame
        if onset is not None and old[prompt].frame is None:
            newly_failing[f"{prompt}.mp4"] = onset / FPS
    assert {failure.video: failure.seconds for failure in gate.overview.new_failures} == newly_failing

    times = pair_times(old, new)
    (row,) = [row for row in gate.rows if row.metric == NAME]
    if row.videos and TRUNCATED in [video.length for video in (*old.values(), *new.values())]:
        assert all([row.old, row.new] <= times.mean(axis=1) + 1e-9)  # A lost video can only lower a mean.
    elif row.videos:
        assert [row.old, row.new] == pytest.approx(times.mean(axis=1))
    is_incomplete = len(new) < len(old) or any(new[prompt].length == TRUNCATED < old[prompt].length for prompt in new)
    if is_incomplete:
        assert not gate.passed
    elif row.videos:
        assert bool(row.failures) == (p_of_win(times) < LEVEL)


@pytest.mark.parametrize("seed", range(26))
def test_the_sentence_the_bold_cells_the_evidence_and_the_gate_follow_from_the_videos(seed):
    run, old_models = draw_run(random.Random(seed))
    sources = build_sources(run, old_models)
    report = build_run_report(LoadedResults(sources))
    check_evidence(report, run)
    check_leaders(report, run)
    check_gate(sources, run)
